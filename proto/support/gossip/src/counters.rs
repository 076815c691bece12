//! Counters of events on the mesh, by activity and outcome.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use quorate_proto::verified::RejectError;

use crate::store::reason;

/// The part of the mesh that a counter belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// Frames received over gossip.
    Gossip,
    /// Items and files received over feed sync.
    Sync,
    /// Requests of peers.
    Serve,
    /// Own items and notices passed to gossip.
    Publish,
    /// Connections and dialling.
    Connection,
    /// Received checkpoints and proofs of equivocation.
    Notice,
    /// Received address records of peers.
    Peers,
}

impl Activity {
    /// Returns the value of the metrics label `place`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Gossip => "gossip",
            Self::Sync => "sync",
            Self::Serve => "serve",
            Self::Publish => "publish",
            Self::Connection => "connection",
            Self::Notice => "notice",
            Self::Peers => "peers",
        }
    }
}

/// Outcomes of received items, beside the names of [`RejectError`]. Their counters start at 0, because Prometheus sees no increase in
/// the first value of a series.
const JUDGED: [&str; 8] = ["new", "duplicate", "gap", "equivocation", "store-unavailable", reason::FORK, reason::FUTURE, reason::OWN_FEED];

/// Counters by activity and outcome. Clones share the same numbers.
#[derive(Clone, Debug)]
pub struct Counters {
    counts: Arc<Mutex<BTreeMap<(Activity, &'static str), u64>>>,
    /// Received comparisons by outcome.
    comparisons: Arc<Mutex<BTreeMap<&'static str, u64>>>,
    traffic: Arc<Traffic>,
}

/// Bytes of feed sync, counted before encryption, with the length before each frame.
#[derive(Debug, Default)]
struct Traffic {
    received: AtomicU64,
    sent: AtomicU64,
}

impl Default for Counters {
    fn default() -> Self {
        let outcomes = || RejectError::NAMES.into_iter().chain(JUDGED);
        let judged = [Activity::Gossip, Activity::Sync].into_iter().flat_map(|place| outcomes().map(move |outcome| ((place, outcome), 0)));
        let comparisons = Arc::new(Mutex::new(RejectError::NAMES.into_iter().chain(["new"]).map(|outcome| (outcome, 0)).collect()));
        Self { counts: Arc::new(Mutex::new(judged.collect())), comparisons, traffic: Arc::default() }
    }
}

impl Counters {
    /// Adds a received frame of feed sync.
    pub(crate) fn received(&self, bytes: usize) {
        self.traffic.received.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Adds a sent frame of feed sync.
    pub(crate) fn sent(&self, bytes: usize) {
        self.traffic.sent.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Returns the received and sent bytes of feed sync.
    pub fn sync_bytes(&self) -> (u64, u64) {
        (self.traffic.received.load(Ordering::Relaxed), self.traffic.sent.load(Ordering::Relaxed))
    }

    /// Adds one to a counter.
    pub fn count(&self, place: Activity, outcome: &'static str) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        *counts.entry((place, outcome)).or_default() += 1;
    }

    /// Returns the value of a counter.
    pub fn get(&self, place: Activity, outcome: &str) -> u64 {
        self.snapshot().into_iter().filter(|((p, o), _)| *p == place && *o == outcome).map(|(_, n)| n).sum()
    }

    /// Counts a received comparison.
    pub(crate) fn count_comparison(&self, outcome: &'static str) {
        *self.comparisons.lock().unwrap_or_else(PoisonError::into_inner).entry(outcome).or_default() += 1;
    }

    /// Returns the number of received comparisons with this outcome. In metrics their place is `comparison`.
    pub fn comparisons(&self, outcome: &str) -> u64 {
        self.comparisons.lock().unwrap_or_else(PoisonError::into_inner).get(outcome).copied().unwrap_or_default()
    }

    /// Returns the counters of all activities.
    pub fn snapshot(&self) -> BTreeMap<(Activity, &'static str), u64> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns all counters as `OpenMetrics` text, without the line that ends it.
    ///
    /// They are described under their full names, which people look up. For a counter the format wants the name without
    /// `_total`, so their type is `unknown`.
    pub fn open_metrics(&self) -> String {
        let mut text = String::from("# HELP quorate_mesh_total What happened on the mesh.\n# TYPE quorate_mesh_total unknown\n");
        let activities = self.snapshot().into_iter().map(|((place, outcome), count)| (place.name(), outcome, count));
        let comparisons = self.comparisons.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for (place, outcome, count) in activities.chain(comparisons.into_iter().map(|(outcome, count)| ("comparison", outcome, count))) {
            let _ = writeln!(text, "quorate_mesh_total{{place=\"{place}\",outcome=\"{outcome}\"}} {count}");
        }
        text.push_str("# HELP quorate_mesh_sync_bytes_total Bytes of feed sync.\n# TYPE quorate_mesh_sync_bytes_total unknown\n");
        let (received, sent) = self.sync_bytes();
        for (direction, bytes) in [("in", received), ("out", sent)] {
            let _ = writeln!(text, "quorate_mesh_sync_bytes_total{{direction=\"{direction}\"}} {bytes}");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_share_their_numbers_and_print_as_metrics() {
        let counters = Counters::default();
        assert!(counters.open_metrics().contains("quorate_mesh_total{place=\"sync\",outcome=\"bad-signature\"} 0\n"));
        counters.clone().count(Activity::Gossip, "unknown-operator");
        counters.count(Activity::Gossip, "unknown-operator");
        assert_eq!(counters.get(Activity::Gossip, "unknown-operator"), 2);
        assert_eq!(counters.get(Activity::Sync, "unknown-operator"), 0);
        assert!(counters.open_metrics().contains("quorate_mesh_total{place=\"gossip\",outcome=\"unknown-operator\"} 2\n"));
        counters.count_comparison("new");
        assert!(counters.open_metrics().contains("quorate_mesh_total{place=\"comparison\",outcome=\"new\"} 1\n"));
    }
}
