//! Connections to PostgreSQL, for the queue of a node and the shared store of coordinators.
//!
//! In scope: TLS, time limits, versions of schemas, and errors that name their cause and no secret. Out of scope: the tables.
//! Every call blocks, as reading a file does, and works on any thread.
//!
//! Only a server that takes writes is used. Prepared statements are three times as fast as unnamed ones, but a pooler loses them
//! between two transactions. So they are used only on connections that lead straight to the server.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod address;
mod connector;
mod settings;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use deadpool_postgres::{Manager, ManagerConfig, Object, Pool, PoolError};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use address::Address;
use connector::Connector;

pub use deadpool_postgres::ClientWrapper as Client;
pub use settings::Settings;
pub use tokio_postgres::Row;
pub use tokio_postgres::types::ToSql;

/// Most connections of one process.
const CONNECTIONS_MAX: usize = 12;

/// Time limit for a statement.
const STATEMENT_MAX: Duration = Duration::from_secs(15);

/// Drives the connections. Callers may block the threads of any other runtime.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(2).thread_name("connections").enable_all().build().expect("two threads can be started")
});

/// A database. Broken connections are made again. Cheap to clone.
#[derive(Clone)]
pub struct Database {
    pool: Pool,
    place: Arc<str>,
    connect_max: Duration,
    is_pooled: Arc<AtomicBool>,
    /// Behind a pooler, the types of the parameters of each statement so far. The programs have a fixed number of statements.
    types: Arc<Mutex<HashMap<String, Arc<[Type]>>>>,
}

/// Tables that belong together, with their version.
#[derive(Clone, Copy, Debug)]
pub struct Schema {
    /// Their name in the table `quorate_schemas`.
    pub name: &'static str,
    /// The version that this release reads and writes.
    pub version: i32,
    /// The statements that create them.
    pub tables: &'static str,
}

/// Why a database cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DatabaseError {
    /// The settings cannot work.
    #[error("the settings of PostgreSQL are not valid: {0}")]
    Settings(String),
    /// The server cannot be reached, is busy, or takes no writes. That may pass.
    #[error("PostgreSQL at `{place}`: {cause}")]
    Away {
        /// User, host, port and database.
        place: Arc<str>,
        /// What happened, and what to do.
        cause: String,
    },
    /// The server refuses, or is not trusted.
    #[error("PostgreSQL at `{place}`: {cause}")]
    Failed {
        /// User, host, port and database.
        place: Arc<str>,
        /// What happened, and what to do.
        cause: String,
    },
    /// Another release made the tables.
    #[error("PostgreSQL at `{place}` has schema `{}` in version {found}, but this release knows version {}: run the newer release", schema.name, schema.version)]
    Version {
        /// User, host, port and database.
        place: Arc<str>,
        /// The tables.
        schema: Schema,
        /// Their version there.
        found: i32,
    },
}

/// Blocks until a future is done. Its sockets and timers belong to a runtime that nobody blocks.
pub fn wait<T>(future: impl Future<Output = T>) -> T {
    let _entered = RUNTIME.enter();
    // The caller may be a task that has used up its turn.
    futures::executor::block_on(tokio::task::unconstrained(future))
}

/// Runs a future in the background, on the same runtime.
pub fn spawn(future: impl Future<Output = ()> + Send + 'static) {
    RUNTIME.spawn(future);
}

impl Database {
    /// Connects, and creates the tables if the database lacks them.
    pub fn open(settings: &Settings, schema: Schema) -> Result<Self, DatabaseError> {
        let database = Self::new(settings)?;
        database.create(schema).map(|()| database)
    }

    /// Checks the settings, and does not connect yet.
    pub fn new(settings: &Settings) -> Result<Self, DatabaseError> {
        let address = Address::parse(&settings.url, settings.authority_file.clone()).map_err(DatabaseError::Settings)?;
        let (place, connect_max, config) = (address.place().into(), address.connect_max(), address.config.clone());
        let connector = Connector::new(address, settings.password_file.clone()).map_err(DatabaseError::Settings)?;
        let is_pooled = Arc::clone(&connector.is_pooled);
        let manager = Manager::from_connect(config, connector, ManagerConfig::default());
        let pool = Pool::builder(manager).max_size(CONNECTIONS_MAX).build().expect("the pool has no timers");
        Ok(Self { pool, place, connect_max, is_pooled, types: Arc::default() })
    }

    /// Creates the tables if the database lacks them, and refuses those of another version.
    pub fn create(&self, schema: Schema) -> Result<(), DatabaseError> {
        let found = self.with(STATEMENT_MAX, async |client| schema.create(client).await)?;
        if found == schema.version { Ok(()) } else { Err(DatabaseError::Version { place: Arc::clone(&self.place), schema, found }) }
    }

    /// Runs one statement as a transaction, and returns its rows.
    pub fn query(&self, statement: &str, values: &[&(dyn ToSql + Sync)]) -> Result<Vec<Row>, DatabaseError> {
        self.with(STATEMENT_MAX, async |client| {
            if !self.is_pooled.load(Ordering::Relaxed) {
                return client.query(&client.prepare_cached(statement).await?, values).await;
            }
            let values = self.typed(client, statement, values).await?;
            client.query_typed(statement, &values).await
        })
    }

    /// Runs one statement as a transaction, and returns the number of rows that it changed.
    pub fn execute(&self, statement: &str, values: &[&(dyn ToSql + Sync)]) -> Result<u64, DatabaseError> {
        self.with(STATEMENT_MAX, async |client| {
            if !self.is_pooled.load(Ordering::Relaxed) {
                return client.execute(&client.prepare_cached(statement).await?, values).await;
            }
            let values = self.typed(client, statement, values).await?;
            client.execute_typed(statement, &values).await
        })
    }

    /// Does some work on one connection. After an error, the work may have taken effect all the same.
    ///
    /// The work must use the client's `_typed` methods. The others prepare a named statement, which a pooler loses.
    pub fn with<T>(
        &self,
        limit: Duration,
        work: impl AsyncFnOnce(&mut Client) -> Result<T, tokio_postgres::Error>,
    ) -> Result<T, DatabaseError> {
        let away = |cause| DatabaseError::Away { place: Arc::clone(&self.place), cause };
        let silent = |limit: Duration| away(format!("no answer within {} seconds: check the address and the server", limit.as_secs()));
        wait(async {
            let client = timeout(self.connect_max, self.pool.get()).await.map_err(|_| silent(self.connect_max))?;
            let mut client = client.map_err(|error| match error {
                PoolError::Backend(error) => self.failure(&error),
                other => away(other.to_string()),
            })?;
            let error = match timeout(limit, work(&mut client)).await {
                Ok(Ok(done)) => return Ok(done),
                Ok(Err(error)) => self.failure(&error),
                Err(_) => silent(limit),
            };
            // The idle connections lead to the same server. New ones find the one that has taken its place.
            if matches!(error, DatabaseError::Away { .. }) {
                drop(Object::take(client));
                drop(self.pool.retain(|_, _| false));
            }
            Err(error)
        })
    }

    /// Pairs values with their types, so that the statement needs no name. The server is asked once for each statement.
    async fn typed<'v>(
        &self,
        client: &mut Client,
        statement: &str,
        values: &[&'v (dyn ToSql + Sync)],
    ) -> Result<Vec<(&'v (dyn ToSql + Sync), Type)>, tokio_postgres::Error> {
        let known = || self.types.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = known().get(statement).cloned();
        let types = if let Some(types) = cached {
            types
        } else {
            // The transaction keeps a pooler on one connection until the prepared statement is closed again.
            let transaction = client.transaction().await?;
            let types: Arc<[Type]> = transaction.prepare(statement).await?.params().into();
            transaction.commit().await?;
            known().insert(statement.to_owned(), Arc::clone(&types));
            types
        };
        Ok(values.iter().copied().zip(types.iter().cloned()).collect())
    }

    /// Names the cause, with advice. The server's details are left out: they may quote a row with a secret.
    fn failure(&self, error: &tokio_postgres::Error) -> DatabaseError {
        const READ_ONLY: &str = "promote a standby, or name the primary in `url`";
        let place = || Arc::clone(&self.place);
        let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
        let text = match error.as_db_error() {
            Some(refusal) => refusal.message().to_owned(),
            None => causes.map(ToString::to_string).collect::<Vec<_>>().join(": "),
        };
        let away = |advice: &str| DatabaseError::Away { place: place(), cause: format!("{text}: {advice}") };
        let failed = |advice: &str| DatabaseError::Failed { place: place(), cause: format!("{text}: {advice}") };
        match error.code() {
            None if text.contains("certificate") => failed("check the host's name and `authority_file`"),
            None if text.contains("not support TLS") => failed("switch TLS on in the server, or add `?sslmode=disable` to `url`"),
            None if text.contains("password") => failed("set `password_file`"),
            None if text.contains("not allow writes") => away(READ_ONLY),
            None => away("check `url` and the server"),
            Some(&SqlState::READ_ONLY_SQL_TRANSACTION) => away(READ_ONLY),
            Some(&SqlState::INSUFFICIENT_PRIVILEGE) => failed("make the user the owner of the database"),
            // A pooler has one code for all its errors.
            Some(code) if *code == SqlState::INVALID_PASSWORD || text.contains("authentication failed") => {
                failed("check the user in `url`, and `password_file`")
            }
            Some(code) if *code == SqlState::INVALID_CATALOG_NAME || text.contains("no such database") => {
                failed("create it, or correct `url`")
            }
            // The classes of connections, of resources, and of a server that starts or stops.
            Some(code) if ["08", "53", "57"].iter().any(|class| code.code().starts_with(class)) => away("check the server"),
            Some(_) => DatabaseError::Failed { place: place(), cause: text.clone() },
        }
    }
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.place)
    }
}

impl Schema {
    /// Returns the version in the database. Processes that start together take turns.
    async fn create(self, client: &mut Client) -> Result<i32, tokio_postgres::Error> {
        let transaction = client.transaction().await?;
        let begin = "set local client_min_messages = warning; set local idle_in_transaction_session_timeout = '5s';
            select pg_advisory_xact_lock(hashtext('quorate_schemas'));
            create table if not exists quorate_schemas (name text primary key, version integer not null)";
        transaction.batch_execute(begin).await?;
        let found = transaction.query_typed_opt("select version from quorate_schemas where name = $1", &[(&self.name, Type::TEXT)]).await?;
        if found.is_none() {
            transaction.batch_execute(self.tables).await?;
            let insert = "insert into quorate_schemas values ($1, $2)";
            transaction.execute_typed(insert, &[(&self.name, Type::TEXT), (&self.version, Type::INT4)]).await?;
        }
        transaction.commit().await?;
        Ok(found.map_or(self.version, |row| row.get(0)))
    }
}
