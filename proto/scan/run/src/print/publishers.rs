//! Says who has rebuilt a package, and shows both sides if the trusted publishers have found something.

use quorate_report::{Assessment, CodeEvidence, Prose, PublisherResult, PublisherVote, RowState};
use quorate_tally::State;
use quorate_tally::passage::Clause;

use super::sentences;
use crate::collect::publishers::{ImportEffect, Objection};
use crate::decide::Decided;

/// Adds the publishers' results to an assessment that is otherwise complete.
pub(super) fn describe(assessment: &mut Assessment, decided: &Decided<'_>) {
    let effect = &decided.facts.imported;
    assessment.publishers = effect.files.iter().flat_map(|file| file.votes.clone()).collect();
    if assessment.evidence == Some(CodeEvidence::Rebuilt) {
        let verified = effect.files.iter().filter(|file| effect.verified.contains(&file.digest()));
        assessment.rebuilt_by = verified.flat_map(|file| file.publishers_with(PublisherResult::Match)).map(str::to_owned).collect();
        assessment.rebuilt_by.sort();
        assessment.rebuilt_by.dedup();
    }
    if assessment.evidence == Some(CodeEvidence::Unchecked) && effect.objection().is_none() && !assessment.explanation.is_empty() {
        let matching: Vec<_> = effect.files.iter().flat_map(|file| file.publishers_with(PublisherResult::Match)).collect();
        if !matching.is_empty() {
            assessment.explanation.push(Prose::new("Too few trusted publishers have rebuilt it so far: ").listing(&matching).then("."));
        }
    }
    // A package that passes, or whose finding was accepted earlier, has no explanation.
    let Some(objection) = effect.objection().filter(|_| !assessment.explanation.is_empty()) else { return };
    let is_verdict = matches!(decided.result.state(), RowState::Verdict(state) if state != State::Compromised);
    let is_by_objection = matches!(decided.clause(), Some(Clause::Held | Clause::Violation));
    if effect.is_only_objection && is_verdict && is_by_objection && assessment.flagged_by.is_empty() {
        // The explanation so far only repeats the objection in one line.
        assessment.explanation = sentences::of_signals(decided);
    }
    assessment.explanation.splice(..0, explanation(effect, objection));
    if effect.lacks_comparison && is_verdict {
        assessment.advice = vec![Prose::new("Do not install it. This machine could not compare it, so it cannot be accepted yet.")];
    }
}

/// Returns the paragraphs about the publishers' objection.
fn explanation(effect: &ImportEffect, objection: Objection) -> Vec<Prose> {
    let files: Vec<_> = effect.files.iter().filter(|file| file.objection.is_some()).collect();
    let disagree = files.iter().any(|file| !file.publishers_with(PublisherResult::Match).is_empty());
    let headline = Prose::new(match objection {
        Objection::Quorum => "A quorum of your trusted publishers found that the package does not match its source.",
        Objection::Finding => "A trusted publisher found that the package does not match its source.",
        Objection::TooDifferent => "A trusted publisher's rebuild differs too widely to tell whether the package has new code.",
    });
    let mut paragraphs = vec![if disagree { headline.then(" The publishers disagree:") } else { headline }];
    for file in &files {
        if effect.files.len() > 1 || !file.conclusion.artifact.slot.package.has_one_file() {
            paragraphs.push(Prose::new("For the file ").quoting(file.conclusion.artifact.slot.file.to_string()).then(":"));
        }
        let mut votes: Vec<_> = file.votes.iter().collect();
        votes.sort_by_key(|vote| (vote.result, &vote.detail));
        paragraphs.extend(votes.chunk_by(|one, other| (one.result, &one.detail) == (other.result, &other.detail)).map(side));
    }
    paragraphs
}

/// Describes publishers that have the same result.
fn side(votes: &[&PublisherVote]) -> Prose {
    let label = match votes[0].result {
        PublisherResult::Mismatch => "Mismatch, according to ",
        PublisherResult::TooDifferent => "Too different, according to ",
        PublisherResult::Match => "Match, according to ",
        _ => "Not verified by ",
    };
    let names: Vec<_> = votes.iter().map(|vote| vote.publisher.as_str()).collect();
    let text = Prose::new(label).listing(&names);
    match &votes[0].detail {
        Some(detail) => text.then(": ").quoting(detail).then("."),
        None => text.then("."),
    }
}
