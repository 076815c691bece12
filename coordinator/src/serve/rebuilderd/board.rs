//! The newest verdict on every Debian package, kept in memory.
//!
//! The index finds packages by name only, and clients of rebuilderd ask for all of them. The first question reads all verdicts, and
//! each later one those that are new.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_tally::Policy;
use tokio::sync::Mutex;

use super::package::{Package, Place};
use crate::serve::site::{ApiError, Site};
use crate::store::{Store, StoreError, VerdictFilter};

/// Verdicts that are read at once, some KiB each.
const READ_AT_ONCE: usize = 500;

/// A handle to the packages. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Board(Arc<Mutex<Packages>>);

#[derive(Debug, Default)]
struct Packages {
    known: BTreeMap<Place, Package>,
    /// Size of the log of which all verdicts are known.
    seen: u64,
}

impl Board {
    /// Reads the packages, sorted by name.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        app: &Site,
        read: impl FnOnce(&BTreeMap<Place, Package>) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        // Waits here, because the places for long reads are few. A client that goes away does not end the read, so what it
        // has found serves the next one.
        let mut packages = Arc::clone(&self.0).lock_owned().await;
        let policy = Arc::clone(&app.policy);
        app.read_long(move |store| {
            packages.catch_up(store, &policy)?;
            Ok(read(&packages.known))
        })
        .await
    }
}

impl Packages {
    fn catch_up(&mut self, store: &Store, policy: &Policy) -> Result<(), StoreError> {
        // Verdicts that are replaced while others are read stand behind the end: another round finds them.
        while let Some(end) = Some(store.log().published().head.size).filter(|size| *size > self.seen) {
            self.read_before(store, policy, end)?;
            self.seen = end;
        }
        Ok(())
    }

    /// Reads the verdicts from the last one that is known up to `end`, the newest first.
    fn read_before(&mut self, store: &Store, policy: &Policy, end: u64) -> Result<(), StoreError> {
        let mut next = Some(end);
        while let Some(before) = next.filter(|before| *before > self.seen) {
            let page = store.verdicts(&VerdictFilter { before: Some(before), limit: READ_AT_ONCE, ..VerdictFilter::default() })?;
            let new = page.verdicts.iter().take_while(|view| view.log_index >= self.seen);
            self.known.extend(new.filter_map(|view| Package::of(policy, view)).map(|package| (package.place.clone(), package)));
            next = page.next;
        }
        Ok(())
    }
}
