//! Reads verdicts and declarations out of the log, one by one and in order, and waits at its end.
//!
//! A follower holds its place and nothing else. However slow its reader is, it costs no memory, and it misses nothing.

use std::io;
use std::sync::Arc;

use quorate_proto::ArtifactId;
use quorate_proto::declaration::VerifiedDeclaration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use crate::ingest::views::{Logged, Views};
use crate::store::leaves::Published;
use crate::store::{Store, StoreError, VerdictView};
use crate::verdicts::filter::Filter;

/// Entries after which a follower reports its place although it has found nothing.
const STRIDE: u64 = 256;

/// A place in the log from which verdicts are read.
pub(crate) struct Follower {
    store: Arc<Store>,
    views: Arc<Views>,
    published: watch::Receiver<Arc<Published>>,
    stopping: watch::Receiver<bool>,
    next: u64,
}

/// What a follower has found.
pub(crate) enum Step {
    /// A verdict that the filter selects.
    Verdict(Arc<VerdictView>),
    /// A declaration. It is the entry before the follower's new place.
    Declaration(Arc<VerifiedDeclaration>),
    /// A requested build of this artifact that went without some release. It is the entry before the follower's new place.
    BuildWithout(Arc<ArtifactId>),
    /// None of them, up to the follower's new place.
    Passed,
}

impl Follower {
    /// Begins at log entry `next`.
    pub(crate) fn at(next: u64, store: &Arc<Store>, views: &Arc<Views>) -> Self {
        let (published, stopping) = (store.log().follow(), views.stopping());
        Self { store: Arc::clone(store), views: Arc::clone(views), published, stopping, next }
    }

    /// The log entry that is read next.
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Waits for the next declaration, requested build, or verdict that `filter` selects. `None`: the coordinator stops. Can be cancelled at any time.
    pub(crate) async fn step(&mut self, filter: &Arc<Filter>) -> Result<Option<Step>, StoreError> {
        loop {
            let next = self.next;
            let size = tokio::select! {
                grown = self.published.wait_for(|published| published.head.size > next) => grown.map(|published| published.head.size),
                _ = self.stopping.wait_for(|stopping| *stopping) => return Ok(None),
            };
            let Ok(size) = size else { return Ok(None) };
            let end = size.min((next / STRIDE + 1) * STRIDE);
            let found = self.first_in(next, end, filter).await?;
            self.next = found.as_ref().map_or(end, |(leaf, _)| leaf + 1);
            if let Some((_, step)) = found {
                return Ok(Some(step));
            }
            if end.is_multiple_of(STRIDE) {
                return Ok(Some(Step::Passed));
            }
        }
    }

    async fn first_in(&self, from: u64, end: u64, filter: &Arc<Filter>) -> Result<Option<(u64, Step)>, StoreError> {
        let (store, views, filter) = (Arc::clone(&self.store), Arc::clone(&self.views), Arc::clone(filter));
        let _turn = self.views.turn().await;
        let read = move || {
            for leaf in from..end {
                match views.logged(&store, leaf)? {
                    Some(Logged::Verdict(view)) if filter.matches(&view.verdict) => return Ok(Some((leaf, Step::Verdict(view)))),
                    Some(Logged::Declaration(declared)) => return Ok(Some((leaf, Step::Declaration(declared)))),
                    Some(Logged::BuildWithout(artifact)) => return Ok(Some((leaf, Step::BuildWithout(artifact)))),
                    _ => {}
                }
            }
            Ok(None)
        };
        let failed = |error| StoreError::Io { activity: "reading the log", source: io::Error::other(error) };
        spawn_blocking(read).await.map_err(failed)?
    }
}
