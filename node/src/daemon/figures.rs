//! The figures of a node for Prometheus.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_proto::Timestamp;
use quorate_schedule::List;
use quorate_tally::comparisons::ComparisonAnswer;

use super::health::{Free, Problem, Signing, problems};
use super::sight::Sight;
use crate::farm::Figures;
use crate::farm::service::Service;
use crate::queue::Counts;

/// Every outcome of a result. Counters start at 0 for each, because Prometheus sees no increase in the first value of a series.
const OUTCOMES: [&str; 8] = [
    "identical",
    "equivalent",
    "different",
    "build-failed",
    "source-unavailable",
    "artifact-unavailable",
    "sandbox-violation",
    "not-attempted",
];

/// Figures of one kind, by the value of one label.
type ByLabel<Figure> = Family<[(&'static str, &'static str); 1], Figure>;

/// Counts what the work has given. Clones share the same numbers.
#[derive(Clone, Debug)]
pub(super) struct Results {
    signed: ByLabel<Counter>,
    queue_errors: Counter,
    postponed: Counter,
    comparisons: ByLabel<Counter>,
    given_up: Counter,
    declined_calls: Counter,
    journal_bytes: Gauge,
}

/// The state of the node at one moment.
pub(super) struct Seen {
    pub(super) now: Timestamp,
    pub(super) signing: Signing,
    pub(super) sight: Sight,
    pub(super) jobs: Counts,
    pub(super) free: Vec<Free>,
    pub(super) peers: usize,
    /// Why the queue cannot be used.
    pub(super) outage: Option<String>,
    /// The work of each task that has stopped.
    pub(super) stopped: Vec<&'static str>,
}

impl Default for Results {
    fn default() -> Self {
        let counters = ByLabel::<Counter>::default();
        for outcome in OUTCOMES {
            drop(counters.get_or_create(&[("outcome", outcome)]));
        }
        let comparisons = ByLabel::<Counter>::default();
        for answer in [ComparisonAnswer::Checked, ComparisonAnswer::Unchecked, ComparisonAnswer::Flagged] {
            drop(comparisons.get_or_create(&[("answer", answer.name())]));
        }
        Self {
            signed: counters,
            queue_errors: Counter::default(),
            postponed: Counter::default(),
            comparisons,
            given_up: Counter::default(),
            declined_calls: Counter::default(),
            journal_bytes: Gauge::default(),
        }
    }
}

impl Results {
    pub(super) fn queue_failed(&self) {
        self.queue_errors.inc();
    }

    pub(super) fn count_comparison(&self, answer: &'static str) {
        self.comparisons.get_or_create(&[("answer", answer)]).inc();
    }

    pub(super) fn build_given_up(&self) {
        self.given_up.inc();
    }

    pub(super) fn call_declined(&self) {
        self.declined_calls.inc();
    }

    pub(super) fn journal_has(&self, size_bytes: u64) {
        self.journal_bytes.set(size_bytes.try_into().unwrap_or(i64::MAX));
    }

    pub(super) fn job_postponed(&self) {
        self.postponed.inc();
    }

    pub(super) fn count(&self, outcome: &'static str) {
        debug_assert!(OUTCOMES.contains(&outcome), "`{outcome}` is missing in the list of outcomes");
        self.signed.get_or_create(&[("outcome", outcome)]).inc();
    }
}

impl Seen {
    /// Describes the node in figures.
    pub(super) fn figures(&self, results: &Results) -> Registry {
        let problems = problems(&self.signing, &self.free, &self.sight, self.outage.clone(), &self.stopped);
        let problems = Problem::NAMES.map(|name| (name, usize::from(problems.iter().any(|problem| problem.name() == name))));
        let free = self.free.iter().map(|free| (free.folder, free.bytes));

        let mut registry = Registry::with_prefix("quorate_node");
        registry.register("results", "Signed results, by outcome", results.signed.clone());
        registry.register("comparisons", "Signed source comparisons, by answer", results.comparisons.clone());
        registry.register("comparison_journal_bytes", "Size of the journal of signed comparisons", results.journal_bytes.clone());
        registry.register("given_up_builds", "Builds that were given up because the queue was full", results.given_up.clone());
        registry.register("declined_calls", "Mismatches of unlisted files beyond the daily limit", results.declined_calls.clone());
        registry.register("queue_errors", "Times that the database of the queue has failed", results.queue_errors.clone());
        registry.register(
            "postponed_jobs",
            "Attempts that gave no result because a git host, a registry or this machine failed",
            results.postponed.clone(),
        );
        registry.register("jobs", "Jobs in the queue, by state", by_label("state", self.jobs.states));
        registry.register("ready_jobs", "Jobs that could be built now, by who wants them and by ecosystem", self.ready_jobs());
        let load = self.sight.load;
        let lengths = List::ALL.map(|list| (list.name(), load.length(list)));
        registry.register("feed_jobs", "Jobs from change feeds, by what they wait for", by_label("list", lengths));
        registry.register("comparison_delay_seconds", "Longest wait of a job for its first comparison", gauge(load.delay.as_secs()));
        registry.register("build_delay_seconds", "Longest wait of a requested or new listed release", gauge(load.build_delay.as_secs()));
        let age = self.now.unix_seconds().saturating_sub(self.jobs.oldest.unwrap_or(self.now).unix_seconds());
        registry.register("oldest_job_seconds", "Seconds since the oldest job in the queue was added", gauge(age));
        registry.register("problem", "1 for each part that keeps the node from its work, as /readyz says", by_label("part", problems));
        let failing = by_label("ecosystem", self.sight.failing_seconds());
        registry.register("watch_failing_seconds", "Seconds since the watch of a registry or of an action began to fail", failing);
        let missing = by_label("ecosystem", self.sight.missing());
        registry.register("watch_missing_packages", "Listed packages that their registry lacks", missing);
        let end = self.signing.certificate.end.unix_seconds();
        registry.register("certificate_end_timestamp_seconds", "When the certificate ends, in Unix time", gauge(end));
        registry.register("peers", "Connected peers", gauge(self.peers));
        registry.register("disk_free_bytes", "Free space of the disk that a folder is on", by_label("folder", free));
        registry
    }

    fn ready_jobs(&self) -> Family<[(&'static str, &'static str); 2], Gauge> {
        let gauges = Family::<_, Gauge>::default();
        for ([lane, ecosystem], count) in &self.jobs.ready {
            gauges.get_or_create(&[("lane", *lane), ("ecosystem", *ecosystem)]).set(i64::try_from(*count).unwrap_or(i64::MAX));
        }
        gauges
    }
}

/// Adds the figures of the workers.
pub(super) fn of_workers(registry: &mut Registry, service: &Service) {
    let (members, Figures { workers, leases_lost, checks }) = (service.members(), service.farm.figures());
    let shut_out = Family::<[(&str, String); 1], Gauge>::default();
    for (name, member) in &members {
        shut_out.get_or_create(&[("worker", name.clone())]).set(member.shut_out.is_some().into());
    }
    let (lost, checked) = (Counter::<u64>::default(), ByLabel::<Counter>::default());
    lost.inc_by(leases_lost);
    for outcome in Figures::CHECKS {
        checked.get_or_create(&[("outcome", outcome)]).inc_by(checks.get(outcome).copied().unwrap_or_default());
    }
    registry.register("workers", "Connected workers", gauge(workers.values().filter(|worker| worker.connected).count()));
    registry.register("worker_shut_out", "1 for each worker that is shut out", shut_out);
    registry.register("leases", "Builds that run on workers", gauge(workers.values().map(|worker| worker.building).sum::<usize>()));
    registry.register("leases_lost", "Leases that ran out because their worker fell silent", lost);
    registry.register("second_builds", "Findings of workers that were to be built again, by outcome", checked);
}

fn gauge(value: impl TryInto<i64>) -> Gauge {
    let gauge = Gauge::default();
    gauge.set(value.try_into().unwrap_or(i64::MAX));
    gauge
}

fn by_label(label: &'static str, values: impl IntoIterator<Item = (&'static str, impl TryInto<i64>)>) -> ByLabel<Gauge> {
    let gauges = Family::<_, Gauge>::default();
    for (name, value) in values {
        gauges.get_or_create(&[(label, name)]).set(value.try_into().unwrap_or(i64::MAX));
    }
    gauges
}
