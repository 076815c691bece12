//! Remembers why the database of the queue cannot be used, for the log and `/readyz`.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use quorate_postgres::DatabaseError;

use super::work::WARN_EVERY;

/// The present failure of the database, if there is one. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Outage(Arc<Mutex<Option<Failing>>>);

struct Failing {
    reason: String,
    logged_at: Instant,
}

impl Outage {
    /// Notes a failure, and logs it unless that was done lately.
    pub(super) fn note(&self, error: &DatabaseError) {
        let mut failing = self.failing();
        let lately = failing.as_ref().map(|failing| failing.logged_at).filter(|at| at.elapsed() < WARN_EVERY);
        if lately.is_none() {
            tracing::error!(%error, "the queue cannot be used: builds go on, and their findings wait");
        }
        *failing = Some(Failing { reason: error.to_string(), logged_at: lately.unwrap_or_else(Instant::now) });
    }

    /// Notes that the database works.
    pub(super) fn end(&self) {
        if self.failing().take().is_some() {
            tracing::info!("the queue can be used again");
        }
    }

    pub(super) fn reason(&self) -> Option<String> {
        self.failing().as_ref().map(|failing| failing.reason.clone())
    }

    fn failing(&self) -> MutexGuard<'_, Option<Failing>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
