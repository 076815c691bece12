//! The rows of the index in PostgreSQL.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use quorate_postgres::Database;

use super::Shared;
use crate::store::index::{Index, IndexError, Order, Row, Source};

#[derive(Clone)]
struct Table(Database);

/// Notes which rows are asked for, and says that there are none.
#[derive(Default)]
struct Rehearsal {
    keys: Mutex<Vec<Vec<u8>>>,
    lists: Mutex<Vec<Vec<u8>>>,
}

/// The rows that a batch will read. One request for each would make it twenty times as slow.
struct Fetched {
    table: Table,
    values: HashMap<Vec<u8>, Option<Vec<u8>>>,
    lists: HashMap<Vec<u8>, Option<Row>>,
}

impl Shared {
    pub(in crate::store) fn index(&self) -> Index {
        Index(Arc::new(Table(self.database.clone())))
    }

    /// Only for the sequencer, and for one batch: nobody else changes rows.
    pub(super) fn fetch_rehearsed(&self, rehearse: impl FnOnce(&Index)) -> Result<Index, IndexError> {
        let rehearsal = Arc::new(Rehearsal::default());
        rehearse(&Index(rehearsal.clone()));
        let [keys, lists] = [&rehearsal.keys, &rehearsal.lists].map(|asked| {
            let mut asked = std::mem::take(&mut *asked.lock().unwrap_or_else(PoisonError::into_inner));
            asked.sort_unstable();
            asked.dedup();
            asked
        });
        let statement =
            "select asked, null::bytea, (select value from quorate_rows where key = asked), false from unnest($1::bytea[]) asked
            union all select asked, key, value, true from unnest($2::bytea[]) asked left join lateral (
                select key, value from quorate_rows where key between asked and asked || '\\xffffffff'::bytea order by key desc limit 1
            ) last on true";
        let mut fetched = Fetched { table: Table(self.database.clone()), values: HashMap::new(), lists: HashMap::new() };
        for row in self.database.query(statement, &[&keys, &lists])? {
            if row.get(3) {
                fetched.lists.insert(row.get(0), row.get::<_, Option<_>>(1).zip(row.get(2)));
            } else {
                fetched.values.insert(row.get(0), row.get(2));
            }
        }
        Ok(Index(Arc::new(fetched)))
    }
}

impl Source for Table {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        Ok(self.0.query("select value from quorate_rows where key = $1", &[&key])?.first().map(|row| row.get(0)))
    }

    fn page(&self, from: &[u8], to: &[u8], order: Order, limit: usize) -> Result<Vec<Row>, IndexError> {
        let order = if order == Order::Ascending { "asc" } else { "desc" };
        // There are few limits, and with a fixed one the server keeps its plan.
        let statement = format!("select key, value from quorate_rows where key >= $1 and key < $2 order by key {order} limit {limit}");
        Ok(self.0.query(&statement, &[&from, &to])?.iter().map(|row| (row.get(0), row.get(1))).collect())
    }
}

impl Source for Rehearsal {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner).push(key.to_vec());
        Ok(None)
    }

    fn page(&self, _: &[u8], _: &[u8], _: Order, _: usize) -> Result<Vec<Row>, IndexError> {
        Ok(Vec::new())
    }

    fn last(&self, prefix: &[u8]) -> Result<Option<Row>, IndexError> {
        self.lists.lock().unwrap_or_else(PoisonError::into_inner).push(prefix.to_vec());
        Ok(None)
    }
}

impl Source for Fetched {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.values.get(key).map_or_else(|| self.table.get(key), |value| Ok(value.clone()))
    }

    fn page(&self, from: &[u8], to: &[u8], order: Order, limit: usize) -> Result<Vec<Row>, IndexError> {
        self.table.page(from, to, order, limit)
    }

    fn last(&self, prefix: &[u8]) -> Result<Option<Row>, IndexError> {
        self.lists.get(prefix).map_or_else(|| self.table.last(prefix), |row| Ok(row.clone()))
    }
}
