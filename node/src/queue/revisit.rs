//! Jobs that stay after their result is signed, because publishers often push a tag after the upload, and the inputs of a build
//! settle with time.

use std::time::Duration;

use quorate_engine::finding::Finding;
use quorate_proto::Timestamp;
use quorate_proto::account::Account;
use quorate_proto::result::{Outcome, uncounted};
use quorate_proto::track_record::Weight;
use quorate_schedule::pauses::{self, AGE_MAX, SEARCH_MAX, SEARCH_MIN, between};

use super::{Pending, Retry};

/// Each search for a downgraded release is a build. It gets the shortest pause during the default grace time, and then this part of its age.
const DOWNGRADED_PART: u32 = 4;
const GRACE: Duration = Duration::from_mins(15);

/// A finding that a later commit can change, or whose build may count later.
#[derive(Clone, Debug)]
pub struct Sourceless {
    /// What the release lacks, with the release as the subject. `None` if it only waits for its build to count.
    found: Option<&'static str>,
    /// When its build may begin to count.
    recheck_at: Option<Timestamp>,
    /// Whether an alert goes out unless the commit is found.
    is_urgent: bool,
    accuses: bool,
    published_at: Option<Timestamp>,
    searched_at: Timestamp,
    /// The repositories that may get the commit.
    pub(crate) repositories: Vec<String>,
}

impl Sourceless {
    /// Returns `None` if the finding has a source, lacks no commit or tag, and waits for no input of its build.
    pub fn of(finding: &Finding) -> Option<Self> {
        let account = finding.account.as_deref();
        // An action that is not built has this outcome too, although it has its commit.
        let has_commit = finding.package.is_action() && account.is_some_and(|account| account.commit.is_some());
        let has_source = has_commit || uncounted::because(&finding.assists).is_some();
        let unavailable = (matches!(finding.outcome, Outcome::SourceUnavailable { .. }) && !has_source).then_some("has no source");
        let (found, recheck_at) = (account.and_then(lack).or(unavailable), uncounted::recheck_at(&finding.assists));
        (found.is_some() || recheck_at.is_some()).then(|| Self {
            found,
            recheck_at,
            is_urgent: account.is_some_and(is_urgent),
            accuses: account.is_some_and(|account| account.conclusion.accuses()),
            published_at: finding.registry.published_at,
            searched_at: finding.finished_at,
            repositories: account.iter().flat_map(|account| account.repository.iter().chain(&account.named_repository)).cloned().collect(),
        })
    }

    /// Corrects the time of a search that was made while the clock was ahead. It would delay the next search, or end all searches.
    pub(crate) fn not_after(self, now: Timestamp) -> Self {
        Self { searched_at: self.searched_at.min(now), ..self }
    }

    /// Returns the same finding, as that of a search which has seen no change.
    pub(crate) fn confirmed_at(&self, now: Timestamp) -> Self {
        Self { searched_at: now, ..self.clone() }
    }

    /// Returns whether the release's build may count later. Only the stage of builds can tell, and it keeps a match meanwhile.
    pub(crate) const fn awaits_inputs(&self) -> bool {
        self.recheck_at.is_some()
    }

    /// Returns whether a commit or tag is missing.
    pub(crate) const fn awaits_push(&self) -> bool {
        self.found.is_some()
    }

    /// Returns whether the release must be compared again even if its repository has not changed.
    pub(crate) fn is_outdated(&self, job: &Pending, now: Timestamp) -> bool {
        let published = self.published_at.unwrap_or(job.added);
        self.awaits_inputs() || pauses::is_full_search_due(between(published, now), between(published, self.searched_at))
    }

    /// The next search. There is none for an old release, for an ordered build, or for a local copy, which may be gone by then.
    pub(super) fn retry(&self, job: &Pending) -> Option<Retry> {
        let search = self.found.and_then(|_| self.next(job.added));
        let recheck = self.recheck_at.map(|time| time.max(self.searched_at.plus(SEARCH_MIN)));
        let not_before = search.into_iter().chain(recheck).min().filter(|_| job.job.way.is_usual() && job.job.artifact_path.is_none())?;
        let reason = match self.found {
            Some(found) => format!("the release {found}; its source will be looked for again"),
            None => "the release's rebuild does not count yet, and will be checked again".to_owned(),
        };
        Some(Retry { attempts: 0, denials: 0, not_before, reason, standby: None })
    }

    /// The pause counts from the search and not from the signature, which may have waited for other operators.
    fn next(&self, added: Timestamp) -> Option<Timestamp> {
        let published = self.published_at.filter(|at| *at <= self.searched_at).unwrap_or(added);
        let age = between(published, self.searched_at);
        let pause = if self.accuses || (self.is_urgent && age < GRACE) {
            pauses::urgent(age)
        } else {
            (if self.is_urgent { age / DOWNGRADED_PART } else { age }).clamp(SEARCH_MIN, SEARCH_MAX)
        };
        (age < AGE_MAX).then(|| self.searched_at.plus(pause))
    }
}

/// What a release lacks that a later push can bring. `None` if it lacks nothing.
fn lack(account: &Account) -> Option<&'static str> {
    match account.conclusion {
        conclusion if conclusion.awaits_commit() => Some(conclusion.meaning()),
        _ if account.awaits_tag() => Some("lacks a tag"),
        _ => account.awaits_commit().then_some("lacks a commit or tag on the branch of earlier releases"),
    }
}

fn is_urgent(account: &Account) -> bool {
    account.conclusion.accuses() || account.departure() == Some(Weight::Downgraded)
}

#[cfg(test)]
mod tests {
    use quorate_proto::account::Conclusion;
    use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord};

    use super::*;

    #[test]
    fn a_search_while_the_clock_was_a_year_ahead_is_repeated_soon() {
        let at = Timestamp::from_unix_seconds;
        let found = Sourceless {
            found: Some(""),
            recheck_at: None,
            repositories: Vec::new(),
            is_urgent: true,
            accuses: true,
            published_at: Some(at(0)),
            searched_at: at(365 * 86_400),
        };
        assert_eq!(found.not_after(at(10)).next(at(0)), Some(at(10).plus(SEARCH_MIN)));
    }

    /// The minutes of all searches for a job that was added at minute 0.
    fn searches(conclusion: Conclusion, published_minute: Option<i64>) -> Vec<i64> {
        let at = |minute| Timestamp::from_unix_seconds(minute * 60);
        let (is_urgent, published_at) = (is_urgent(&Account { conclusion, ..Account::default() }), published_minute.map(at));
        let next = |last: &Timestamp| {
            Sourceless {
                found: Some(""),
                recheck_at: None,
                repositories: Vec::new(),
                is_urgent,
                accuses: conclusion.accuses(),
                published_at,
                searched_at: *last,
            }
            .next(at(0))
        };
        std::iter::successors(Some(at(0)), next).map(|time| time.unix_seconds() / 60).collect()
    }

    #[test]
    fn a_downgraded_release_is_looked_at_again_only_if_a_push_can_mend_it() {
        for (weight, kind, is_revisited) in [
            (Weight::Downgraded, DepartureKind::NoTag, true),
            (Weight::Downgraded, DepartureKind::NoCommit, true),
            (Weight::Downgraded, DepartureKind::MachineCode, false),
            (Weight::Notable, DepartureKind::OffBranch, false),
        ] {
            let track_record = Some(TrackRecord::of(None, vec![Departure::new(weight, kind)]));
            let account = Account { conclusion: Conclusion::TooDifferent, track_record, ..Account::default() };
            assert_eq!(lack(&account).is_some() && is_urgent(&account), is_revisited, "{kind:?}");
        }
    }

    #[test]
    fn a_downgraded_release_is_built_again_less_often_after_its_grace_time() {
        let at = |minute: i64| Timestamp::from_unix_seconds(minute * 60);
        let next = |minute| {
            Sourceless {
                found: Some(""),
                recheck_at: None,
                repositories: Vec::new(),
                is_urgent: true,
                accuses: false,
                published_at: None,
                searched_at: at(minute),
            }
            .next(at(0))
        };
        assert_eq!([14, 20, 60].map(next), [15, 25, 75].map(|minute| Some(at(minute))));
    }

    #[test]
    fn a_source_is_looked_for_after_minutes_hours_and_days() {
        let expected = searches(Conclusion::NoCommit, Some(0));
        assert!(expected.iter().copied().take(17).eq(0..=16) && (120..135).contains(&expected.len()), "{expected:?}");
        let after = |minute| expected.iter().find(|search| **search > minute).map(|search| search - minute);
        assert!(after(20) <= Some(2) && after(60) <= Some(5) && after(1440) <= Some(96), "{expected:?}");
        assert_eq!(searches(Conclusion::NoCommit, None), expected, "the registry has no times");
        assert_eq!(searches(Conclusion::NoCommit, Some(1_000_000)), expected, "the registry's clock is wrong");
        assert_eq!(searches(Conclusion::NotInRepository, Some(0))[..7], [0, 1, 2, 4, 8, 16, 32]);
        assert_eq!(searches(Conclusion::NoCommit, Some(-14 * 1440)), [0]);
    }
}
