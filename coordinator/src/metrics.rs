//! The counters that `/metrics` prints.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};
use quorate_proto::verified::RejectError;
use quorate_tally::State;

use crate::store::rows::VerdictRow;

/// Every value of [`Reason`], beside the names of [`RejectError`]. Counters start at 0 for each, because Prometheus sees no increase
/// in the first value of a series.
const REASONS: [&str; 13] = [
    // About a result or a declaration.
    "future",
    "gap",
    "fork",
    "equivocation",
    "unknown-signer",
    "too-many",
    // About an evidence file.
    "oversized-blob",
    "unnamed-blob",
    "foreign-provenance",
    "unavailable",
    // About a whole submission.
    "oversized-submission",
    "crowded-out",
    // About the log.
    "log-equivocation",
];

/// The same for the outcomes of items and of questions to witnesses.
const ITEMS: [&str; 3] = ["new", "duplicate", "unavailable"];
const WITNESSES: [&str; 10] =
    ["cosigned", "ahead", "conflict", "inconsistent", "unknown-log", "no-proof", "unreachable", "unreadable", "bad-cosignature", "failed"];

/// The label of counters of refusals.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct Reason {
    /// One of a closed list.
    pub reason: &'static str,
}

/// The label of counters of outcomes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct Outcome {
    /// One of a closed list.
    pub outcome: &'static str,
}

/// The label of counters of verdicts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct InState {
    /// The name of a [`State`].
    pub state: &'static str,
}

/// The label of problems.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct Part {
    /// The part of the coordinator that needs attention.
    pub part: &'static str,
}

/// The label of counters of alerts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ToReceiver {
    /// The receiver's name in the configuration.
    pub receiver: String,
}

/// The counters. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Metrics {
    /// Refused items, by the name of the error.
    pub rejected: Family<Reason, Counter>,
    /// Items by outcome: new, duplicate or unavailable.
    pub items: Family<Outcome, Counter>,
    /// Seconds from the start of a batch until it was durable.
    pub commit_seconds: Histogram,
    /// Items in a batch.
    pub batch_items: Histogram,
    /// Signed verdicts.
    pub verdicts: Counter,
    /// Published verdicts, by state.
    pub states: Family<InState, Counter>,
    /// Published verdicts that put an artifact on the list of those that need attention.
    pub attention: Counter,
    /// Verdicts that are too large for a log entry.
    pub oversized_verdicts: Counter,
    /// Stored evidence files.
    pub blobs: Counter,
    /// Size of the published log.
    pub log_size: Gauge,
    /// Size of the log that enough witnesses have cosigned. Clients get this one.
    pub witnessed_size: Gauge,
    /// Answers of witnesses, by outcome.
    pub witnesses: Family<Outcome, Counter>,
    /// Slots that wait for a tally.
    pub untallied: Gauge,
    /// Number of recoveries after a failed write.
    pub recoveries: Counter,
    /// 1 for each part that keeps the coordinator from its work.
    pub problems: Family<Part, Gauge>,
    /// Alerts that a receiver has accepted.
    pub alerts: Family<ToReceiver, Counter>,
    /// Failed attempts to send a receiver's next alert. 0 while it accepts them.
    pub alerts_refused: Family<ToReceiver, Gauge>,
}

impl Metrics {
    /// Makes the counters and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            rejected: new(registry, "quorate_rejected", "Refused items, by the name of the error"),
            items: new(registry, "quorate_items", "Items by outcome: new, duplicate or unavailable"),
            commit_seconds: added(
                registry,
                "quorate_commit_seconds",
                "Seconds from the start of a batch until it was durable",
                Histogram::new(exponential_buckets(0.0005, 2.0, 14)),
            ),
            batch_items: added(registry, "quorate_batch_items", "Items in a batch", Histogram::new(exponential_buckets(1.0, 2.0, 11))),
            verdicts: new(registry, "quorate_verdicts", "Signed verdicts"),
            states: new(registry, "quorate_verdict_states", "Published verdicts, by state"),
            attention: new(
                registry,
                "quorate_attention_verdicts",
                "Published verdicts that put an artifact on the list of those that need attention",
            ),
            oversized_verdicts: new(
                registry,
                "quorate_oversized_verdicts",
                "Verdicts that are too large for the log: the artifacts keep their previous verdict",
            ),
            blobs: new(registry, "quorate_blobs", "Stored evidence files"),
            log_size: new(registry, "quorate_log_size", "Entries in the published log"),
            witnessed_size: new(registry, "quorate_witnessed_log_size", "Entries in the log that enough witnesses have cosigned"),
            witnesses: new(registry, "quorate_witness_answers", "Answers of witnesses, by outcome"),
            untallied: new(registry, "quorate_untallied_slots", "Slots that wait for a tally"),
            recoveries: new(registry, "quorate_store_recoveries", "Recoveries of the store after a failed write"),
            problems: new(registry, "quorate_problem", "1 for each part that keeps the coordinator from its work, as /readyz says"),
            alerts: new(registry, "quorate_alerts", "Alerts that a receiver has accepted"),
            alerts_refused: new(registry, "quorate_alert_failed_attempts", "Failed attempts to send a receiver's next alert"),
        };
        metrics.begin();
        metrics
    }

    /// Lets each series with a closed list of labels begin at 0.
    fn begin(&self) {
        for reason in RejectError::NAMES.into_iter().chain(REASONS) {
            drop(self.rejected.get_or_create(&Reason { reason }));
        }
        for (counters, outcomes) in [(&self.items, ITEMS.as_slice()), (&self.witnesses, &WITNESSES)] {
            for outcome in outcomes {
                drop(counters.get_or_create(&Outcome { outcome }));
            }
        }
        for state in State::ORDER {
            drop(self.states.get_or_create(&InState { state: state.name() }));
        }
    }

    /// Counts a refusal.
    pub fn reject(&self, reason: &'static str) {
        debug_assert!(RejectError::NAMES.contains(&reason) || REASONS.contains(&reason), "`{reason}` is missing in the list of reasons");
        self.rejected.get_or_create(&Reason { reason }).inc();
    }

    /// Returns how many items were refused for this reason.
    pub fn rejected_for(&self, reason: &'static str) -> u64 {
        self.rejected.get_or_create(&Reason { reason }).get()
    }

    /// Counts a published verdict. `before` is the one that it replaces.
    pub fn published(&self, before: Option<&VerdictRow>, verdict: &VerdictRow) {
        self.states.get_or_create(&InState { state: verdict.state.name() }).inc();
        if verdict.needs_attention() && !before.is_some_and(VerdictRow::needs_attention) {
            self.attention.inc();
        }
    }

    /// Counts files that have begun to need attention only for a departure, which the row of a verdict does not show.
    pub fn departed(&self, files: u64) {
        self.attention.inc_by(files);
    }

    /// Counts an item by its outcome.
    pub fn item(&self, outcome: &'static str) {
        self.items_of(outcome, 1);
    }

    /// Counts items by their outcome.
    pub fn items_of(&self, outcome: &'static str, count: u64) {
        self.items.get_or_create(&Outcome { outcome }).inc_by(count);
    }
}

/// Counts submitted comparisons by outcome. They are apart from [`Metrics::items`], because a comparison is not a result.
#[derive(Clone, Debug)]
pub(crate) struct ComparisonCounters(Family<Outcome, Counter>);

impl ComparisonCounters {
    pub(crate) fn new() -> Self {
        let counters = Family::<Outcome, Counter>::default();
        for outcome in ITEMS {
            drop(counters.get_or_create(&Outcome { outcome }));
        }
        Self(counters)
    }

    pub(crate) fn count(&self, outcome: &'static str) {
        self.0.get_or_create(&Outcome { outcome }).inc();
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        registry.register("quorate_comparisons", "Comparison attestations by outcome: new, duplicate or unavailable", self.0.clone());
    }
}

fn new<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    added(registry, name, help, M::default())
}

fn added<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
    registry.register(name, help, metric.clone());
    metric
}
