//! Connections to PostgreSQL, for the queue of a node and the shared store of coordinators.
//!
//! In scope: TLS, time limits, versions of schemas, and errors that name their cause and no secret. Out of scope: the tables.
//! Every call blocks, as reading a file does, and works on any thread.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod settings;

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use deadpool_postgres::{Manager, Object, Pool, PoolError};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_postgres::error::SqlState;

pub use deadpool_postgres::ClientWrapper as Client;
pub use settings::Settings;
pub use tokio_postgres::Row;
pub use tokio_postgres::types::ToSql;

/// Most connections of one process.
const CONNECTIONS_MAX: usize = 12;

/// Time limits for getting a connection, and for a statement.
const CONNECT_MAX: Duration = Duration::from_secs(5);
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
    /// The server cannot be reached, or refuses.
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
        let (config, tls) = settings.load().map_err(DatabaseError::Settings)?;
        let place = settings::place(&config).into();
        let pool = Pool::builder(Manager::new(config, tls)).max_size(CONNECTIONS_MAX).build().expect("the pool has no timers");
        let database = Self { pool, place };
        let found = database.with(STATEMENT_MAX, async |client| schema.create(client).await)?;
        if found == schema.version { Ok(database) } else { Err(DatabaseError::Version { place: database.place, schema, found }) }
    }

    /// Runs one statement as a transaction, and returns its rows.
    pub fn query(&self, statement: &str, values: &[&(dyn ToSql + Sync)]) -> Result<Vec<Row>, DatabaseError> {
        self.with(STATEMENT_MAX, async |client| client.query(&client.prepare_cached(statement).await?, values).await)
    }

    /// Runs one statement as a transaction, and returns the number of rows that it changed.
    pub fn execute(&self, statement: &str, values: &[&(dyn ToSql + Sync)]) -> Result<u64, DatabaseError> {
        self.with(STATEMENT_MAX, async |client| client.execute(&client.prepare_cached(statement).await?, values).await)
    }

    /// Does some work on one connection. After an error, the work may have taken effect all the same.
    pub fn with<T>(
        &self,
        limit: Duration,
        work: impl AsyncFnOnce(&mut Client) -> Result<T, tokio_postgres::Error>,
    ) -> Result<T, DatabaseError> {
        let failed = |cause| DatabaseError::Failed { place: Arc::clone(&self.place), cause };
        let silent = |limit: Duration| failed(format!("no answer within {} seconds: check the address and the server", limit.as_secs()));
        wait(async {
            let mut client =
                timeout(CONNECT_MAX, self.pool.get()).await.map_err(|_| silent(CONNECT_MAX))?.map_err(|error| match error {
                    PoolError::Backend(error) => failed(cause(&error)),
                    other => failed(other.to_string()),
                })?;
            let Ok(outcome) = timeout(limit, work(&mut client)).await else {
                // Its answer may never come.
                drop(Object::take(client));
                return Err(silent(limit));
            };
            outcome.map_err(|error| failed(cause(&error)))
        })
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
        let found = transaction.query_opt("select version from quorate_schemas where name = $1", &[&self.name]).await?;
        if found.is_none() {
            transaction.batch_execute(self.tables).await?;
            transaction.execute("insert into quorate_schemas values ($1, $2)", &[&self.name, &self.version]).await?;
        }
        transaction.commit().await?;
        Ok(found.map_or(self.version, |row| row.get(0)))
    }
}

/// The cause of an error, with advice. The server's details are left out: they may quote a row with a secret.
fn cause(error: &tokio_postgres::Error) -> String {
    let Some(refusal) = error.as_db_error() else {
        let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
        let text = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
        let advice = match &text {
            text if text.contains("certificate") => "check the host's name and `authority_file`",
            text if text.contains("TLS") => "switch TLS on in the server, or add `?sslmode=disable` to `url`",
            text if text.contains("password") => "set `password_file`",
            _ => "check `url` and the server",
        };
        return format!("{text}: {advice}");
    };
    let advice = match *refusal.code() {
        SqlState::INVALID_PASSWORD => ": check the user in `url`, and `password_file`",
        SqlState::INVALID_CATALOG_NAME => ": create it, or correct `url`",
        SqlState::INSUFFICIENT_PRIVILEGE => ": make the user the owner of the database",
        _ => "",
    };
    format!("{}{advice}", refusal.message())
}
