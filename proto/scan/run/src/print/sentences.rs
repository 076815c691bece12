//! The sentences that explain why a package fails or is held.

use std::time::Duration;

use quorate_inspect::comparison::account::is_only_indexed;
use quorate_inspect::inspector::changes::{FileOrigin, FileStatus};
use quorate_proto::Timestamp;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::Outcome as Built;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_report::text::{count, short_commit};
use quorate_report::{Prose, Reason, RowState, sentence_of};
use quorate_tally::State;
use quorate_tally::conclusion::Caveat;
use quorate_tally::passage::Clause;

use crate::clock::age;
use crate::collect::findings::{CheckedFile, Evidence};
use crate::decide::Decided;

/// For how long after an upload a maintainer may still be about to push its commit.
const PUSH_DELAY: Duration = Duration::from_mins(15);
/// How many subjects of one kind of risk signal are named.
const SUBJECTS_NAMED_MAX: usize = 4;

const UNEXPLAINED_BUNDLE: &str = "The bundle contains code that its source and lock file do not produce. The previous release does not match \
    its rebuild either, so either both releases were tampered with, or Quorate builds them differently than their maintainers do.";
const UNKNOWN_ORDER: &str = " The registry states no upload times, so the scan cannot tell whether this release is false, or the lower \
    versions that name the other repository.";

/// Explains a package's finding. `file` is its published file with the weakest evidence.
pub(super) fn explanation(decided: &Decided<'_>, file: Option<&CheckedFile>) -> Vec<Prose> {
    if !decided.facts.malware.is_empty() {
        return vec![Prose::new("OSV lists this release as malware: ").quoting(decided.facts.malware.join(", ")).then(".")];
    }
    let result = &decided.result;
    let about_files = result.reasons().iter().rfind(|reason| !matches!(reason, Reason::Reference(_)));
    if let Some(Reason::WrongHash(published)) = about_files.filter(|_| result.state() == RowState::OtherBytes) {
        let text = Prose::new("The lock file's hash differs from that of the published file, which is ");
        return vec![text.quoting(published.to_string()).then(".")];
    }
    let clause = decided.clause();
    let as_stated = || vec![Prose::default().quoting(capitalised(&result.sentence()))];
    let Some(file) = file.filter(|_| !result.is_compromised()) else { return as_stated() };
    if let Some(accusation) = accusation(file) {
        let artifact = &file.conclusion.artifact;
        let elsewhere =
            Prose::new("The file ").quoting(artifact.slot.file.to_string()).then(" is not installed here, but blocks its release.");
        let elsewhere = decided.facts.not_installed.contains(&artifact.digest).then_some(elsewhere);
        return elsewhere.into_iter().chain([accusation]).chain(of_uncounted_rebuild(file)).collect();
    }
    if has_unexplained_bundle(file) && decided.result.details.departure != Some(Weight::Downgraded) {
        return vec![Prose::new(UNEXPLAINED_BUNDLE)];
    }
    if let Some(left_out) = file.evidence.as_ref().and_then(|evidence| evidence.left_out_part.as_ref()) {
        let text = Prose::new("The package has code that its rebuild lacks. Nobody can tell whether that is a payload, because ");
        return [text.quoting(left_out).then(".")].into_iter().chain(of_signals(decided)).collect();
    }
    let signals = of_signals(decided);
    let mut paragraphs = match clause {
        Some(Clause::Departure) if !signals.is_empty() => signals,
        Some(Clause::Unchecked) => vec![unchecked_changes(file).then(release_age(decided, file))],
        Some(Clause::Fresh) => vec![Prose::new("Your settings require a minimum age.").then(release_age(decided, file))],
        Some(Clause::Undecided) if decided.lacks_rebuild && file.evidence.is_some() => {
            vec![Prose::new("This scan has no rebuild that verifies it.")]
        }
        _ => return as_stated().into_iter().chain(of_uncounted_rebuild(file)).collect(),
    };
    paragraphs.extend(of_rebuild(decided, file));
    paragraphs
}

/// Returns whether a bundle has code that its rebuild lacks, although the control build could not confirm that.
fn has_unexplained_bundle(file: &CheckedFile) -> bool {
    let is_inconclusive = file.evidence.as_ref().is_some_and(|evidence| evidence.inconclusive_because.is_some());
    is_inconclusive && file.conclusion.details.caveat == Some(Caveat::TooDifferent)
}

/// Says why a rebuild did not verify a file, if one was made.
pub(super) fn of_rebuild(decided: &Decided<'_>, file: &CheckedFile) -> Option<Prose> {
    if let Some(cause) = file.evidence.as_ref().and_then(|evidence| evidence.inconclusive_because.as_ref()) {
        let text = Prose::new("The bundle differs from its rebuild. That is not a failure, because ");
        return Some(text.quoting(cause).then("."));
    }
    let was_built = file.evidence.as_ref().is_some_and(is_unsuccessful_build);
    let failed = was_built.then(|| Prose::new("The rebuild did not verify it: ").quoting(sentence_of(decided.result.reasons())));
    failed.or_else(|| of_uncounted_rebuild(file))
}

fn of_uncounted_rebuild(file: &CheckedFile) -> Option<Prose> {
    Some(Prose::new("Its rebuild does not count, because ").quoting(file.uncounted_because()?).then("."))
}

/// Returns one sentence for each kind of risk signal.
pub(super) fn of_signals(decided: &Decided<'_>) -> Vec<Prose> {
    let mut signals: Vec<&Departure> = Vec::new();
    for signal in decided.facts.files.iter().flat_map(CheckedFile::signals) {
        if !signals.contains(&signal) {
            signals.push(signal);
        }
    }
    signals.chunk_by(|one, other| one.kind == other.kind).map(|signals| of_kind(signals, decided.facts.is_action())).collect()
}

fn of_kind(signals: &[&Departure], is_action: bool) -> Prose {
    let first = signals[0];
    let subjects: Vec<_> = signals.iter().filter_map(|signal| signal.subject.as_deref()).collect();
    if is_action && first.kind == DepartureKind::MovedTag {
        return Prose::new("The tag ").listing(&subjects).then(".");
    }
    if is_action && first.kind == DepartureKind::OffBranch && first.weight == Weight::Downgraded {
        return Prose::new("Its commit is on no branch, and does more than add build output. It may come from a fork or a moved tag.");
    }
    // The signal names the release's first file, which must not be taken for the late one.
    if first.kind == DepartureKind::LateFile {
        let text = Prose::new("A file was added to the release over a day after ").listing(&subjects);
        return text.then(". The added file has code that is not checked against a tag.");
    }
    let mut text = Prose::new(capitalised(first.kind.description()));
    let lead = if first.kind == DepartureKind::OffBranch { ", but on " } else { ": " };
    for (place, subject) in subjects.iter().take(SUBJECTS_NAMED_MAX).enumerate() {
        text = text.then(if place == 0 { lead } else { ", " }).quoting(*subject);
    }
    if subjects.len() > SUBJECTS_NAMED_MAX {
        text = text.then(" and more");
    }
    if let Some(commit) = &first.commit {
        text = text.then(" (commit ").quoting(short_commit(commit)).then(if first.by_newcomer { ", by a new committer)" } else { ")" });
    }
    text.then(".")
}

/// Says why the source comparison flags a release, if it does.
fn accusation(file: &CheckedFile) -> Option<Prose> {
    let evidence = file.evidence.as_ref().filter(|_| file.conclusion.state != State::Explained)?;
    let account = evidence.account.as_ref()?;
    let text = match account.conclusion {
        Conclusion::UnexplainedCode if file.is_action() => {
            Prose::new("The action's committed bundle contains code that a rebuild from its source and lock file does not produce.")
        }
        Conclusion::UnexplainedCode => unexplained_code(evidence, account),
        Conclusion::NoCommit => Prose::new("The package contains new code, and its repository has no commit for this release."),
        Conclusion::OtherRepository => Prose::new("The package names the repository ")
            .quoting(account.named_repository.clone().unwrap_or_default())
            .then(". Earlier releases came from ")
            .quoting(account.repository.clone().unwrap_or_default())
            .then(", which has no commit for this one."),
        _ => return None,
    };
    if file.conclusion.published.is_none() && account.named_repository.is_some() && account.repository.is_some() && !is_module(evidence) {
        return Some(text.then(UNKNOWN_ORDER));
    }
    let may_be_pushed = account.awaits_commit() && file.conclusion.published.is_some_and(|time| age(time) < PUSH_DELAY);
    Some(if may_be_pushed { text.then(" It is only minutes old, so its commit may still be pushed.") } else { text })
}

fn unexplained_code(evidence: &Evidence, account: &Account) -> Prose {
    if is_only_indexed(&evidence.outcome) {
        return Prose::new("The registry's metadata installs or runs something that the package's own manifest does not declare.");
    }
    let text = Prose::new("The package contains code that is not in its ");
    let tag = evidence.source.as_ref().and_then(|source| source.reference.as_deref());
    let text = match (tag, &account.commit) {
        (Some(tag), _) => text.then("git tag ").quoting(tag.trim_start_matches("refs/tags/")),
        (None, Some(commit)) => text.then("commit ").quoting(short_commit(commit)),
        (None, None) => text.then("source"),
    };
    let is_rebuilt = evidence.outcome.rebuilt().is_some() && !is_module(evidence);
    text.then(if is_rebuilt { ", nor in a rebuild from it." } else { "." })
}

fn unchecked_changes(file: &CheckedFile) -> Prose {
    let changes = file.code.as_ref().and_then(|code| code.changes.as_ref());
    let origins = changes.iter().flat_map(|changes| &changes.files).filter_map(|changed| changed.origin);
    let origins: Vec<_> = origins.filter(|origin| origin.status() == FileStatus::Unchecked).collect();
    let files = |kind: &str| count(origins.len(), &format!("{kind}file"));
    let them = if origins.len() == 1 { "it" } else { "them" };
    let are_all = |kinds: &[FileOrigin]| origins.iter().all(|origin| kinds.contains(origin));
    let was_built = file.evidence.as_ref().is_some_and(is_unsuccessful_build);
    let is_unread = file.code.as_ref().is_some_and(|code| code.is_repository_unread);
    let lacks_commit = file.evidence.as_ref().is_some_and(|evidence| evidence.source.is_none())
        && file.account().is_some_and(|account| account.commit.is_none());
    let without_commit = || format!("{} changed, and there is no commit to compare {them} with.", files(""));
    Prose::new(match origins.len() {
        0 => "The package has code that nobody has checked against its source.".to_owned(),
        _ if is_unread => format!("{} changed, and the package's repository is not readable.", files("")),
        _ if origins.contains(&FileOrigin::NoCommit) => without_commit(),
        _ if was_built => format!("{} changed that neither the commit nor the rebuild contains.", files("")),
        _ if file.uncounted_because().is_some() => format!("{} changed, and no rebuild has verified {them}.", files("")),
        _ if are_all(&[FileOrigin::Compiled]) => format!("{} changed, and nobody has rebuilt {them}.", files("compiled ")),
        _ if are_all(&[FileOrigin::Generated, FileOrigin::Compiled]) => {
            format!("{} changed, and nobody has rebuilt {them}.", files("generated "))
        }
        _ if lacks_commit => without_commit(),
        _ => format!("{} changed that the release's commit does not confirm.", files("")),
    })
}

fn release_age(decided: &Decided<'_>, file: &CheckedFile) -> String {
    let Some(since) = decided.facts.cooldown.as_ref().and_then(|facts| facts.public_since) else { return String::new() };
    let span = age_in_words(since);
    if file.conclusion.published.is_some() {
        format!(" The release is {span} old.")
    } else {
        format!(" Its registry states no upload time, and it was first seen {span} ago.")
    }
}

/// Returns how long ago a time was, such as `5 hours`.
pub(super) fn age_in_words(since: Timestamp) -> String {
    let minutes = usize::try_from(age(since).as_secs() / 60).unwrap_or(usize::MAX);
    match minutes {
        0..120 => count(minutes, "minute"),
        120..2880 => count(minutes / 60, "hour"),
        _ => count(minutes / (24 * 60), "day"),
    }
}

fn is_unsuccessful_build(evidence: &Evidence) -> bool {
    !is_module(evidence) && matches!(evidence.outcome, Built::Different { .. } | Built::BuildFailed { .. } | Built::SandboxViolation { .. })
}

/// Returns whether the package is a Go module, which is compared with a copy of its commit and is never built.
fn is_module(evidence: &Evidence) -> bool {
    evidence.account.as_ref().is_some_and(|account| account.sum.is_some())
}

/// Capitalises the first word of a reason, unless that is a name, a version or a path.
fn capitalised(text: &str) -> String {
    let is_word = text.split(' ').next().is_some_and(|first| !first.is_empty() && first.bytes().all(|byte| byte.is_ascii_lowercase()));
    if is_word { text[..1].to_ascii_uppercase() + &text[1..] } else { text.to_owned() }
}
