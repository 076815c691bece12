//! Decides what a run keeps of the published file, and what it adds. That file is the only state of a publisher's job.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_node::feed::Word;
use quorate_proto::result::{RebuildResult, uncounted};
use quorate_proto::statement::Statement;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, NodeId, Purl, Timestamp};
use quorate_publishers::{KEPT_FOR, Publication, Run, is_finding};
use quorate_registries::private;

use crate::cli::audit::may_change;

/// For how long every run repeats a build that gave no file, because the failure may have been temporary.
const RETRIED_FOR: Duration = Duration::from_hours(3 * 24);

/// The published results that stay in the next file.
pub(super) type Kept<'p> = BTreeMap<&'p ArtifactId, &'p VerifiedStatement>;

/// Returns the runs that name a package that is now private, and the old ones whose packages are no longer used.
///
/// A feed cannot have gaps, so a run is dropped as a whole. A run with one used package stays, because a transparency log counts only a
/// few nodes of an operator for each file, and every new rebuild takes one of those places.
pub(super) fn runs_to_drop(previous: &Publication, used: &BTreeSet<Purl>, now: Timestamp) -> Vec<NodeId> {
    let current: BTreeSet<_> = previous.results().map(VerifiedStatement::digest).collect();
    let is_obsolete = |run: &Run| {
        let standing: Vec<_> = run.results().filter(|result| current.contains(&result.digest())).collect();
        // A team stops using a package that it has flagged, but its readers still need the warning.
        let has_finding = standing.iter().any(|result| is_finding(result.result()));
        let is_old = run.results().all(|result| result.signed_at().plus(KEPT_FOR) < now);
        let is_used = |result: &&VerifiedStatement| used.iter().any(|package| result.artifact().slot.is_of(package));
        is_old && !has_finding && !standing.iter().any(is_used)
    };
    let is_dropped = |run: &&Run| run.results().any(|result| is_private(&result.result().package)) || is_obsolete(run);
    previous.runs().iter().filter(is_dropped).map(Run::node).collect()
}

/// Returns the envelope digests of the published results about packages that are now private.
pub(super) fn results_to_withdraw(previous: &Publication) -> impl Iterator<Item = Digest> {
    previous.results().filter(|result| is_private(&result.result().package)).map(VerifiedStatement::digest)
}

fn is_private(package: &Purl) -> bool {
    package.kind().is_some_and(|kind| private::is_declared(kind, &package.path()))
}

pub(super) fn kept_results<'p>(previous: Option<&'p Publication>, dropped: &BTreeSet<NodeId>) -> Kept<'p> {
    let kept = previous.into_iter().flat_map(Publication::results).filter(|result| !dropped.contains(&result.node()));
    kept.map(|result| (result.artifact(), result)).collect()
}

/// Returns whether a published result makes another rebuild unnecessary. `again` is the option `--again`.
pub(super) fn is_lasting(result: &RebuildResult, again: bool, now: Timestamp) -> bool {
    let has_failed = result.outcome.rebuilt().is_none() && uncounted::because(&result.assists).is_none();
    let is_retried = if again { !result.outcome.reproduces() } else { has_failed && now < result.finished_at.plus(RETRIED_FOR) };
    !is_retried && !may_change(result, now)
}

/// Returns whether a finding says more than the published result about its artifact, by the rule that nodes use for their own feed.
pub(super) fn is_news(finding: &Statement<RebuildResult>, kept: &Kept<'_>) -> bool {
    let artifact = finding.artifact();
    let word = |result: &RebuildResult| Word::with_account(&artifact, &result.outcome, &result.assists, result.account.as_deref());
    kept.get(&artifact).is_none_or(|published| word(&finding.predicate).replaces(word(published.result())))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use quorate_proto::SecretKey;
    use quorate_proto::account::Conclusion;
    use quorate_proto::result::Outcome;
    use quorate_proto::statement::Subject;
    use quorate_publishers::{Findings, publish};
    use quorate_tests::accounts::{account, no_source};
    use quorate_tests::{Member, SIGNED_AT, artifact, different, failed, identical};

    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_unix_seconds(SIGNED_AT + number * 86_400)
    }

    fn file(number: i64) -> ArtifactId {
        artifact(&format!("p{number}"), "1.0", &number.to_be_bytes())
    }

    fn finding(file: &ArtifactId, outcome: Outcome) -> Statement<RebuildResult> {
        let builder = Member::new(9);
        Statement::new(vec![Subject::new(file.slot.file.as_str(), file.digest)], builder.result(file, outcome, builder.position()))
    }

    fn sign(findings: Findings, previous: Option<Publication>, number: i64) -> Publication {
        let node = SecretKey::from_seed(Digest::of(&number.to_be_bytes()).as_bytes());
        publish(findings, previous, &SecretKey::from_seed(&[1; 32]), &node, day(number)).unwrap()
    }

    #[test]
    fn a_year_of_upgrades_keeps_the_file_small_and_signs_each_result_once() {
        let mut previous = None;
        let mut signed: BTreeMap<ArtifactId, usize> = BTreeMap::new();
        for number in (0..=365).step_by(5) {
            // Package -1 is never upgraded, and the two others are upgraded before every run.
            let files = [file(-1), file(number), file(number + 1)];
            let used = files.iter().map(|file| file.slot.package.clone()).collect();
            let mut findings = Findings::new(files.iter().map(|file| finding(file, identical(file))).collect());
            findings.drop_runs = previous.iter().flat_map(|previous| runs_to_drop(previous, &used, day(number))).collect();
            let kept = kept_results(previous.as_ref(), &findings.drop_runs);
            findings.results.retain(|result| is_news(result, &kept));
            for result in &findings.results {
                *signed.entry(result.artifact()).or_default() += 1;
            }
            let next = sign(findings, previous, number);
            assert!(files.iter().all(|file| next.results().any(|result| result.artifact() == file)), "day {number}");
            assert!(next.runs().len() <= 20 && next.retractions().is_empty(), "day {number}");
            previous = Some(next);
        }
        assert!(signed.values().all(|times| *times == 1));
    }

    #[test]
    fn a_run_with_a_finding_is_kept_although_nothing_in_it_is_used() {
        let mut flagged = finding(&file(1), no_source());
        flagged.predicate.account = Some(Box::new(account(Conclusion::NoCommit, &[])));
        let first = sign(Findings::new(vec![flagged]), None, 0);
        let second = sign(Findings::new(vec![finding(&file(2), identical(&file(2)))]), Some(first), 1);
        assert_eq!(runs_to_drop(&second, &BTreeSet::new(), day(91)), []);
        assert_eq!(runs_to_drop(&second, &BTreeSet::new(), day(92)), [second.runs()[1].node()]);
    }

    #[test]
    fn a_failed_build_replaces_no_result_and_is_repeated_for_three_days() {
        let mismatch = || different("clean", "extra.py");
        let previous = sign(Findings::new(vec![finding(&file(1), mismatch()), finding(&file(2), failed())]), None, 0);
        let kept = kept_results(Some(&previous), &BTreeSet::new());
        let news = [mismatch(), failed(), identical(&file(1))].map(|outcome| is_news(&finding(&file(1), outcome), &kept));
        assert_eq!(news, [false, false, true]);
        let lasts = |number, again, now| is_lasting(kept[&file(number)].result(), again, day(now));
        assert_eq!([lasts(1, false, 1), lasts(1, true, 1), lasts(2, false, 2), lasts(2, false, 3)], [true, false, false, true]);
    }
}
