//! Decides whether the node sees new releases, from the health of its watches. Reads no clock.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_proto::Purl;
use quorate_schedule::Load;

use crate::watch::Health;
use crate::watch::pulse::Failure;
use crate::watch::settings::Kind;

/// Intervals of polling that a watch may fail for. One failed poll is retried after one, so this takes at least two failures in a row.
const INTERVALS_MAX: u32 = 2;

/// The name of GitHub Actions among the ecosystems.
const ACTIONS: &str = "github";
/// How long the node's main loop may take for one round. It looks at the watches every second.
const LOOK_WITHIN: Duration = Duration::from_mins(5);

/// The watches as they were seen last.
#[derive(Clone, Debug, Default)]
pub(super) struct Sight {
    /// The watches that fail, by ecosystem and address.
    failing: BTreeMap<(&'static str, String), Failing>,
    /// Listed packages that their registry lacks, by ecosystem.
    missing: BTreeMap<&'static str, usize>,
    /// Why entries of the watch lists are not followed.
    pub(super) unfollowed: Vec<String>,
    /// How far the comparisons are behind the watches.
    pub(super) load: Load,
    /// Why the coordinator has refused a volunteer's latest report.
    pub(super) refusal: Option<String>,
    /// Whether a node that votes has used up its downloads for today.
    pub(super) is_at_limit: bool,
    looked_at: Option<Instant>,
}

#[derive(Clone, Debug)]
struct Failing {
    since: Instant,
    lasted: Duration,
    is_blind: bool,
    reason: String,
}

impl Sight {
    /// The sight after another look at the watches, which poll `every` so often.
    pub(super) fn after(&self, watches: Vec<Health>, actions: Vec<(Purl, Failure)>, every: Duration, now: Instant) -> Self {
        let mut next = Self { looked_at: Some(now), ..Self::default() };
        let mut add = |key: (&'static str, String), reason: String, failed_for: Duration| {
            let since = self.failing.get(&key).map_or(now, |before| before.since);
            let lasted = now.duration_since(since).max(failed_for);
            next.failing.insert(key, Failing { since, lasted, is_blind: lasted >= every * INTERVALS_MAX, reason });
        };
        for Health { kind, address, failing, failed_for, missing } in watches {
            *next.missing.entry(kind.as_str()).or_default() += missing;
            if let Some(reason) = failing {
                add((kind.as_str(), address), reason, failed_for);
            }
        }
        for (repository, failure) in actions {
            let lasted = failure.lasted();
            add((ACTIONS, repository.to_string()), failure.reason, lasted);
        }
        next
    }

    /// Whether the main loop has stopped looking at the watches, and so has stopped all its other work too.
    pub(super) fn is_stale(&self, now: Instant) -> bool {
        self.looked_at.is_some_and(|at| now.saturating_duration_since(at) > LOOK_WITHIN)
    }

    /// One line for each watch that has failed for so long that releases may pass unseen.
    pub(super) fn blind(&self) -> impl Iterator<Item = String> {
        self.failing.iter().filter(|(_, failing)| failing.is_blind).map(|((kind, address), failing)| {
            // A registry may have written a part of the reason.
            format!("{}: {}", format!("{kind} {address}").trim_end(), failing.reason).replace(char::is_control, " ")
        })
    }

    /// Whether a watch of this registry has failed for so long that releases may pass unseen.
    pub(super) fn is_blind_to(&self, kind: Kind) -> bool {
        self.failing.iter().any(|((name, _), failing)| *name == kind.as_str() && failing.is_blind)
    }

    /// For each ecosystem, the seconds since its watch began to fail.
    pub(super) fn failing_seconds(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Kind::ALL.into_iter().map(Kind::as_str).chain([ACTIONS]).map(|kind| {
            let of_kind = self.failing.iter().filter(|((name, _), _)| *name == kind);
            (kind, of_kind.map(|(_, failing)| failing.lasted.as_secs()).max().unwrap_or_default())
        })
    }

    /// For each ecosystem, the listed packages that the registry lacks.
    pub(super) fn missing(&self) -> impl Iterator<Item = (&'static str, usize)> {
        Kind::ALL.into_iter().map(|kind| (kind.as_str(), self.missing.get(kind.as_str()).copied().unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_does_not_end_blindness() {
        let (failing, every) = (Some("status 503".to_owned()), Duration::from_secs(10));
        let health = Health { kind: Kind::Npm, address: String::new(), failing, failed_for: every * 2, missing: 0 };
        assert_eq!(Sight::default().after(vec![health], Vec::new(), every, Instant::now()).blind().count(), 1);
    }

    #[test]
    fn a_main_loop_that_hangs_makes_the_sight_stale() {
        let began = Instant::now();
        let sight = Sight::default().after(Vec::new(), Vec::new(), Duration::from_secs(10), began);
        assert_eq!([300, 301].map(|seconds| sight.is_stale(began + Duration::from_secs(seconds))), [false, true]);
    }

    #[test]
    fn one_failed_poll_is_not_blindness_and_a_missing_name_never_is() {
        let (began, every) = (Instant::now(), Duration::from_secs(10));
        let mut sight = Sight::default();
        for (second, fails, is_blind) in [(0, true, false), (11, true, false), (12, false, false), (31, true, false), (61, true, true)] {
            let failing = fails.then(|| "status\n503".to_owned());
            let health =
                Health { kind: Kind::Npm, address: "registry.example".to_owned(), failing, failed_for: Duration::ZERO, missing: 2 };
            sight = sight.after(vec![health], Vec::new(), every, began + Duration::from_secs(second));
            assert_eq!(sight.blind().next().as_deref(), is_blind.then_some("npm registry.example: status 503"), "{second}");
        }
        assert!(sight.failing_seconds().any(|figure| figure == ("npm", 30)) && sight.missing().any(|figure| figure == ("npm", 2)));
    }
}
