//! The sentences that say what to do about a package that fails or is held.

use quorate_proto::account::Account;
use quorate_proto::result::{NotAttemptedReason, Outcome as Built};
use quorate_proto::track_record::Weight;
use quorate_report::advice::{CHECK_AFFECTED, DO_NOT_INSTALL, REPORT_TO_REGISTRY, REVIEW_FIRST, ROTATE_CREDENTIALS, search_command};
use quorate_report::{Outcome, Prose, RowState};
use quorate_tally::State;
use quorate_tally::conclusion::Caveat;
use quorate_tally::passage::{Clause, Passage};

use crate::collect::findings::{CheckedFile, Evidence, Method};
use crate::collect::tenure::Tenure;
use crate::decide::{Decided, FindingAge};
use crate::settings::accepted::Acceptance;
use crate::work::failure::Failure;

/// Says what to do about a finding, and when its hold ends. `change` has the arguments that select the scanned change.
pub(super) fn advice(decided: &Decided<'_>, file: Option<&CheckedFile>, change: Option<&str>) -> Vec<Prose> {
    if matches!(decided.finding_age, Some(FindingAge::Old | FindingAge::LikelyMistake)) {
        let unpinned = "Such a finding can be a warning only if git has a commit in which the lock file pins its hash.";
        let why_it_blocks = (decided.facts.tenure == Tenure::Unpinned).then(|| Prose::new(unpinned));
        return [of_old_finding(decided)].into_iter().chain(why_it_blocks).collect();
    }
    let clause = decided.clause();
    let is_failure = decided.result.outcome() == Outcome::Violated;
    let mut steps = if is_failure { of_failure(decided, clause) } else { Vec::from_iter(of_hold(decided, file).map(Prose::new)) };
    if !is_failure && decided.acceptance.as_ref().is_some_and(Acceptance::is_suspect) {
        steps.push(Prose::new("It may be hijacked. If you accept it, it passes even after it has become suspect."));
    }
    if file.and_then(|file| file.evidence.as_ref()).is_some_and(|evidence| evidence.method == Method::RememberedRebuild) {
        steps.push(rescan("An earlier rebuild on this machine found this. To repeat the rebuild", "--rebuild --again", change));
    }
    if !is_failure && (clause == Some(Clause::Unchecked) || decided.lacks_rebuild) && file.is_some_and(could_be_rebuilt) {
        steps.push(rescan("To check the files now", "--rebuild", change));
    }
    if decided.finding_age == Some(FindingAge::Uncommitted) {
        steps.push(Prose::new("The release is old, but it counts as a change, because git has no commit with its entry in the lock file."));
    }
    steps.extend(decided.result.instead.iter().map(|instead| Prose::default().quoting(instead.advice())));
    steps
}

/// Somebody would probably have noticed a hijack by now, so this advice does not send users to rotate their credentials.
fn of_old_finding(decided: &Decided<'_>) -> Prose {
    let published = decided.facts.files.iter().filter_map(|file| file.conclusion.published).max();
    let since = published.map_or_default(|time| format!(" since {:.10}", time.to_string()));
    Prose::new(format!("It has been public{since}, so a packaging mistake is the likely cause. Review the differences to be sure."))
}

/// Says how to scan the same packages again with more `options`.
fn rescan(purpose: &str, options: &str, change: Option<&str>) -> Prose {
    match change {
        Some(arguments) => Prose::new(format!("{purpose}: ")).quoting(format!("quorate scan {options}{arguments}")),
        None => Prose::new(format!("{purpose}, run the same command with ")).quoting(options),
    }
}

fn of_failure(decided: &Decided<'_>, clause: Option<Clause>) -> Vec<Prose> {
    let state = decided.result.state();
    let record = decided.facts.malware.first();
    if record.is_none() && clause == Some(Clause::TooYoung) {
        return vec![Prose::new("Wait until the release is as old as --min-age requires.")];
    }
    let (avoid, rotate, report) = if decided.facts.is_action() {
        (
            "Do not run it.",
            "If it has run, rotate the secrets that those workflows could read.",
            "Report it to its maintainers and to GitHub.",
        )
    } else {
        (DO_NOT_INSTALL, ROTATE_CREDENTIALS, REPORT_TO_REGISTRY)
    };
    let mut steps = vec![Prose::new(avoid)];
    if record.is_some() || matches!(state, RowState::Verdict(State::Suspect | State::Compromised)) {
        let search = search_command(&decided.result.name(decided.facts.entry()));
        steps.push(Prose::new(format!("{CHECK_AFFECTED} ")).quoting(search));
        steps.push(Prose::new(rotate));
        steps.push(match record {
            Some(record) => Prose::new("Details: ").quoting(format!("https://osv.dev/vulnerability/{record}")),
            None => Prose::new(report),
        });
        let if_false = "If a review shows that a record is false, its ID can be accepted in a separate change.";
        steps.extend(record.map(|_| Prose::new(if_false)));
    } else if state == RowState::OtherBytes {
        steps.push(Prose::new("Find out where the lock file's hash came from, and regenerate the entry from the registry."));
    }
    steps
}

fn of_hold(decided: &Decided<'_>, file: Option<&CheckedFile>) -> Option<String> {
    let words = match decided.result.state() {
        _ if decided.result.passage.as_ref().is_some_and(Passage::passes_as_unknown) => "It passes only because of --allow-unknown.",
        RowState::NotLookedAt if decided.facts.any_failure().is_some_and(Failure::has_remedy) => {
            "Nothing is known about it, so it cannot be accepted."
        }
        RowState::NotLookedAt => "Nothing is known about it, so no option passes it. Scan again.",
        RowState::Unpinned => "Pin its version in a lock file, or skip the file with --exclude.",
        RowState::NotRead if decided.acceptance.is_some() => "Fix the cause, or review the change and accept it.",
        RowState::NotRead => "Fix the cause and scan again, or skip the file with --exclude.",
        _ if decided.lacks_rebuild => "With --require rebuilt, it cannot pass or be accepted until a rebuild verifies it.",
        RowState::Unknown | RowState::Partly => return None,
        _ if decided.clause() == Some(Clause::Fresh) => {
            return Some(format!("Every new release has this cooldown, so you only need to wait. {}", end_of_hold(decided, file)));
        }
        _ => return Some(format!("{} {}", review_first(decided), end_of_hold(decided, file))),
    };
    Some(words.to_owned())
}

/// Returns the first advice about a held package.
pub(super) fn review_first(decided: &Decided<'_>) -> &'static str {
    if decided.facts.is_action() { "Do not run it until somebody has reviewed what is new." } else { REVIEW_FIRST }
}

fn end_of_hold(decided: &Decided<'_>, file: Option<&CheckedFile>) -> String {
    if let Some(end) = decided.hold_ends() {
        return format!("The hold ends on {}.", end.to_next_minute());
    }
    let details = &decided.result.details;
    let account = file.and_then(CheckedFile::account);
    let is_downgrade = details.departure == Some(Weight::Downgraded);
    let words = match decided.result.state() {
        _ if account.is_some_and(Account::awaits_commit) => {
            "The hold lasts until a branch has its tagged commit, or until somebody accepts it."
        }
        _ if decided.facts.imported.objection().is_some() && !is_downgrade => {
            "The hold ends by itself if the publishers' next rebuilds match. Otherwise it lasts until somebody accepts it."
        }
        _ if details.caveat == Some(Caveat::Accused) && account.is_none() => {
            "The hold ends by itself if a late commit or tag explains the release. Otherwise it lasts until somebody accepts it."
        }
        // The verdict of a network does not say whether the commit is all that is missing.
        _ if is_downgrade && account.is_none() => {
            "This is a trust downgrade, so the hold lasts until its missing commit appears, or until somebody accepts it."
        }
        _ if is_downgrade => "This is a trust downgrade, so the hold lasts until somebody accepts it.",
        RowState::Verdict(State::Pending) => "The hold lasts until enough operators have rebuilt it, or until somebody accepts it.",
        RowState::Verdict(_) if details.caveat < Some(Caveat::TooDifferent) => {
            "The hold lasts until a rebuild verifies it, or until somebody accepts it."
        }
        _ => "The hold lasts until somebody accepts it.",
    };
    words.to_owned()
}

fn could_be_rebuilt(file: &CheckedFile) -> bool {
    let is_unbuilt = |evidence: &Evidence| evidence.outcome == Built::NotAttempted { reason: NotAttemptedReason::UnsupportedKind };
    if file.uncounted_because().is_some() {
        return false;
    }
    let has_recipe = file.code.as_ref().is_none_or(|code| !code.has_generated_manifest && code.action_doubt.is_none());
    has_recipe && file.evidence.as_ref().is_some_and(is_unbuilt) && file.account().is_some_and(|account| account.commit.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_to_rebuild_covers_the_same_packages() {
        assert_eq!(rescan("Now", "--rebuild", Some(" --since='HEAD~1'")).for_terminal(), "Now: quorate scan --rebuild --since='HEAD~1'");
        assert_eq!(rescan("Now", "--rebuild", None).for_terminal(), "Now, run the same command with --rebuild");
    }
}
