//! Computes the coverage figures: how many new releases a quorum has compared and rebuilt, and how soon after their upload.
//!
//! The coordinator reads no registry, so it knows only the releases that an operator has reported. One operator can therefore add to
//! their number. It cannot add to the compared or rebuilt ones, and it cannot shorten a delay by more than a fast operator would.
//! See `GET /api/v1/coverage` in `docs/reference/routes.md`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::{OperatorId, PackageType, Timestamp};
use quorate_tally::Policy;
use serde::Serialize;

use super::index::Order;
use super::rows::report::{self, Report, WINDOW_SECONDS, Work};
use super::{Store, StoreError};

/// The most reports that are read, at 40 bytes of memory each. Three operators that follow whole registries sign a tenth of this in a day.
const REPORTS_MAX: usize = 2_000_000;

/// Figures are reused for this many times as long as their computation took, so they use at most 1% of a core.
const REUSE_FACTOR: u32 = 100;

/// The longest time for which figures are reused.
const REUSE_MAX: Duration = Duration::from_mins(5);

/// An operator is behind if half of this many latest comparisons came more than [`BEHIND_SECONDS`] after the upload.
const LATEST_COMPARISONS: usize = 100;
const BEHIND_SECONDS: u32 = 3600;

/// The figures for the releases that were uploaded in the last 24 hours.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Coverage {
    pub(crate) since: Timestamp,
    pub(crate) until: Timestamp,
    /// The registries in which a release was reported.
    pub(crate) registries: Vec<RegistryCoverage>,
    /// Whether there were too many reports, so that the earliest uploads are missing.
    pub(crate) truncated: bool,
    /// The operators that have fallen behind, by name, each with the median delay of its latest comparisons in seconds. There is no
    /// delay if an operator has only reported fewer releases than the others. An overloaded node compares the newest first, so it looks quick.
    #[serde(skip)]
    pub(crate) behind: BTreeMap<String, Option<u32>>,
}

/// The figures for one type of registry.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct RegistryCoverage {
    pub(crate) registry: PackageType,
    /// The number of new releases about which any operator has signed a comparison or a result.
    pub(crate) reported: u32,
    pub(crate) compared: Covered,
    pub(crate) rebuilt: Covered,
}

/// The releases of which a quorum has compared, or rebuilt, at least one file.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Covered {
    pub(crate) releases: u32,
    /// The median time from upload to quorum. `None` without releases.
    pub(crate) median_delay_seconds: Option<u32>,
    /// The 95th percentile of that time.
    pub(crate) p95_delay_seconds: Option<u32>,
}

/// The figures for the releases of all registries that were uploaded on one day.
#[derive(Clone, Debug)]
pub(crate) struct DayCoverage {
    pub(crate) start: Timestamp,
    pub(crate) reported: u64,
    pub(crate) compared: u64,
    pub(crate) rebuilt: u64,
    /// How many files each operator has compared.
    pub(crate) comparisons: BTreeMap<OperatorId, u64>,
    /// How many files each operator has rebuilt.
    pub(crate) rebuilds: BTreeMap<OperatorId, u64>,
}

impl DayCoverage {
    /// Returns the number of a time's day since 1970.
    pub(crate) fn number_of(time: Timestamp) -> i64 {
        time.unix_seconds().div_euclid(WINDOW_SECONDS.into())
    }
}

/// Figures that were computed, and the time until which they are reused.
pub(super) struct CachedCoverage {
    coverage: Arc<Coverage>,
    reuse_until: Instant,
}

/// The quorum of a policy, for operators as reports name them.
struct Quorum<'p> {
    policy: &'p Policy,
    operators: HashMap<u64, OperatorId>,
}

impl Store {
    /// Returns the coverage figures. Callers wait for each other, so that the figures are computed only once.
    pub(crate) fn coverage(&self, policy: &Policy, now: Timestamp) -> Result<Arc<Coverage>, StoreError> {
        let mut cached = self.coverage.lock().unwrap_or_else(PoisonError::into_inner);
        let began = Instant::now();
        if let Some(cached) = cached.as_ref().filter(|cached| began < cached.reuse_until) {
            return Ok(Arc::clone(&cached.coverage));
        }
        let until = u32::try_from(now.unix_seconds()).unwrap_or(0);
        let since = until.saturating_sub(WINDOW_SECONDS);
        let quorum = Quorum::of(policy);
        let reports = self.reports(since, until)?;
        let coverage = Arc::new(Coverage {
            since: Timestamp::from_unix_seconds(since.into()),
            until: now.whole_seconds(),
            truncated: reports.len() >= REPORTS_MAX,
            behind: quorum.behind(&reports),
            registries: quorum.count(reports),
        });
        let reuse_until = Instant::now() + (began.elapsed() * REUSE_FACTOR).min(REUSE_MAX);
        *cached = Some(CachedCoverage { coverage: Arc::clone(&coverage), reuse_until });
        Ok(coverage)
    }

    /// Returns the figures for the day with this [number](DayCoverage::number_of).
    pub(crate) fn day_coverage(&self, policy: &Policy, day: i64) -> Result<DayCoverage, StoreError> {
        let since = u32::try_from(day * i64::from(WINDOW_SECONDS)).unwrap_or(0);
        let (quorum, reports) = (Quorum::of(policy), self.reports(since, since.saturating_add(WINDOW_SECONDS - 1))?);
        let (comparisons, rebuilds) =
            (quorum.files_of_operators(&reports, Work::Compared), quorum.files_of_operators(&reports, Work::Rebuilt));
        let registries = quorum.count(reports);
        let total = |count: fn(&RegistryCoverage) -> u32| registries.iter().map(count).map(u64::from).sum();
        Ok(DayCoverage {
            start: Timestamp::from_unix_seconds(since.into()),
            reported: total(|registry| registry.reported),
            compared: total(|registry| registry.compared.releases),
            rebuilt: total(|registry| registry.rebuilt.releases),
            comparisons,
            rebuilds,
        })
    }

    /// Reads the reports about files that were uploaded between two times, the latest hour first.
    fn reports(&self, since: u32, until: u32) -> Result<Vec<Report>, StoreError> {
        let mut reports = Vec::new();
        for row in self.index.range(report::hour_prefix(since / 3600), report::hour_prefix(until / 3600 + 1), Order::Descending) {
            if reports.len() >= REPORTS_MAX {
                break;
            }
            for report in Report::all_in(&row?.1) {
                reports.extend(Some(report?).filter(|report| (since..=until).contains(&report.uploaded)));
            }
        }
        Ok(reports)
    }
}

impl<'p> Quorum<'p> {
    fn of(policy: &'p Policy) -> Self {
        Self { policy, operators: policy.enrolled().iter().map(|operator| (report::operator_number(*operator), *operator)).collect() }
    }

    fn behind(&self, reports: &[Report]) -> BTreeMap<String, Option<u32>> {
        let median_delay = |number: u64| {
            let mut own: Vec<_> = reports.iter().filter(|report| report.operator == number && report.work == Work::Compared).collect();
            own.sort_unstable_by_key(|report| report.uploaded.saturating_add(report.delay));
            Covered::of(own.last_chunk::<LATEST_COMPARISONS>()?.iter().map(|report| report.delay).collect()).median_delay_seconds
        };
        let count_releases = |number: u64| {
            let own = reports.iter().filter(|report| report.operator == number);
            own.map(|report| report.release).collect::<BTreeSet<_>>().len()
        };
        let counts: BTreeMap<_, _> = self.operators.keys().map(|number| (*number, count_releases(*number))).collect();
        let mut sorted: Vec<_> = counts.values().copied().collect();
        sorted.sort_unstable();
        // The median keeps one operator from making all others look slow.
        let usual = sorted.get(sorted.len() / 2).copied().unwrap_or(0);
        let is_silent = |number: u64| reports.len() >= LATEST_COMPARISONS && counts[&number] == 0;
        let lacks_releases = |number: u64| is_silent(number) || counts[&number] + LATEST_COMPARISONS.max(usual / 10) <= usual;
        let of_operator = |(number, operator): (&u64, &OperatorId)| {
            let delay = median_delay(*number).filter(|delay| *delay > BEHIND_SECONDS);
            (delay.is_some() || lacks_releases(*number)).then(|| (self.policy.name_of(operator), delay))
        };
        self.operators.iter().filter_map(of_operator).collect()
    }

    /// Counts the distinct files for which each operator has done `work`.
    fn files_of_operators(&self, reports: &[Report], work: Work) -> BTreeMap<OperatorId, u64> {
        let done: BTreeSet<_> = reports.iter().filter(|report| report.work == work).map(|report| (report.operator, report.file)).collect();
        let count = |number: u64| done.range((number, 0)..=(number, u64::MAX)).count() as u64;
        self.operators.iter().map(|(number, operator)| (*operator, count(*number))).collect()
    }

    fn count(&self, mut reports: Vec<Report>) -> Vec<RegistryCoverage> {
        reports.retain(|report| self.operators.contains_key(&report.operator));
        reports.sort_unstable_by_key(|report| (report.registry, report.release, report.file, report.delay));
        reports.chunk_by(|one, other| one.registry == other.registry).map(|reports| self.count_registry(reports)).collect()
    }

    /// Counts the sorted reports of one registry. There is at least one.
    fn count_registry(&self, reports: &[Report]) -> RegistryCoverage {
        let releases = || reports.chunk_by(|one, other| one.release == other.release);
        let covered = |work| Covered::of(releases().filter_map(|release| self.release_delay(release, work)).collect());
        RegistryCoverage {
            registry: reports[0].registry,
            reported: u32::try_from(releases().count()).unwrap_or(u32::MAX),
            compared: covered(Work::Compared),
            rebuilt: covered(Work::Rebuilt),
        }
    }

    /// Returns the shortest delay with which a quorum has done `work` for one file of a release.
    fn release_delay(&self, reports: &[Report], work: Work) -> Option<u32> {
        reports.chunk_by(|one, other| one.file == other.file).filter_map(|file| self.file_delay(file, work)).min()
    }

    /// Returns the delay of the operator that completes the quorum. Each delay starts at the upload time that its own operator states.
    fn file_delay(&self, reports: &[Report], work: Work) -> Option<u32> {
        let mut done = BTreeSet::new();
        let mut of_work = reports.iter().filter(|report| report.work == work);
        of_work.find(|report| done.insert(self.operators[&report.operator]) && self.policy.is_quorum(&done)).map(|report| report.delay)
    }
}

impl Covered {
    fn of(mut delays: Vec<u32>) -> Self {
        delays.sort_unstable();
        let percentile = |percent: usize| delays.get((delays.len() * percent).div_ceil(100).checked_sub(1)?).copied();
        Self {
            releases: u32::try_from(delays.len()).unwrap_or(u32::MAX),
            median_delay_seconds: percentile(50),
            p95_delay_seconds: percentile(95),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::fmt::Write as _;

    use quorate_proto::SecretKey;

    use super::*;

    fn operator(seed: u8) -> OperatorId {
        SecretKey::from_seed(&[seed; 32]).operator_id()
    }

    /// A policy in which two of the operators 1 to 3 must agree.
    fn policy() -> Policy {
        let mut text = "version = 1\nthreshold = 2\n".to_owned();
        for seed in 1..=3 {
            writeln!(text, "[[operator]]\nname = \"operator-{seed}\"\nkey = \"{}\"", operator(seed)).unwrap();
        }
        Policy::parse(&text).unwrap()
    }

    fn count(reports: Vec<Report>) -> RegistryCoverage {
        Quorum::of(&policy()).count(reports).pop().unwrap()
    }

    #[test]
    fn an_operator_is_behind_until_its_latest_comparisons_are_quick_again() {
        let reports =
            |release| [compared(release, 1, 7200), compared(release, 2, 7200), Report { uploaded: 9000, ..compared(release, 2, 5) }];
        let reports: Vec<_> = (0..100).flat_map(reports).chain([compared(0, 3, 7200)]).collect();
        assert_eq!(Quorum::of(&policy()).behind(&reports), [("operator-1".to_owned(), Some(7200))].into());
        assert_eq!(Quorum::of(&policy()).behind(&reports[..300]).get("operator-3"), Some(&None));
    }

    #[test]
    fn a_quick_operator_is_behind_if_it_lacks_a_tenth_of_the_usual_releases() {
        for (counts, expected) in [([2000, 2000, 1800], "operator-3"), ([2000, 2000, 1801], ""), ([9000, 2000, 2000], "")] {
            let reports = (1..).zip(counts).flat_map(|(seed, count)| (0..count).map(move |release| compared(release, seed, 5)));
            assert_eq!(Quorum::of(&policy()).behind(&reports.collect::<Vec<_>>()).into_keys().collect::<String>(), expected);
        }
    }

    fn compared(release: u64, seed: u8, delay: u32) -> Report {
        let operator = report::operator_number(operator(seed));
        Report { registry: PackageType::Npm, release, file: release, operator, uploaded: 1, delay, work: Work::Compared }
    }

    #[test]
    fn one_operator_adds_only_to_the_reported_releases() {
        let counted = count(vec![
            // The same operator twice.
            compared(1, 1, 5),
            compared(1, 1, 6),
            // Two operators, but different files.
            compared(2, 1, 5),
            Report { file: 9, ..compared(2, 2, 5) },
            // The second operator is not in the policy.
            compared(3, 1, 5),
            compared(3, 4, 5),
            // A comparison and a rebuild.
            compared(4, 1, 5),
            Report { work: Work::Rebuilt, ..compared(4, 2, 5) },
            // Only an operator that is not in the policy.
            compared(5, 4, 5),
        ]);
        assert_eq!((counted.reported, counted.compared.releases, counted.rebuilt.releases), (4, 0, 0));
        assert_eq!(counted.compared.median_delay_seconds, None);
    }

    #[test]
    fn the_delay_is_that_of_the_operator_that_completes_the_quorum() {
        let release = |n: u32| [compared(n.into(), 3, 9_000), compared(n.into(), 2, n), compared(n.into(), 1, 0)];
        let counted = count((1..=100).flat_map(release).collect());
        assert_eq!(counted.compared, Covered { releases: 100, median_delay_seconds: Some(50), p95_delay_seconds: Some(95) });
        assert_eq!(counted.rebuilt.releases, 0);
    }
}
