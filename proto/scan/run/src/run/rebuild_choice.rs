//! Chooses the packages that `quorate scan --rebuild` builds. See `docs/reference/scan.md`, section "Rebuild generated code".

use std::collections::BTreeSet;

use quorate_manual::say;
use quorate_proto::Purl;
use quorate_proto::result::Outcome as Built;
use quorate_proto::track_record::Weight;
use quorate_report::Outcome;
use quorate_report::advice::Decision;
use quorate_report::text::count;

use super::Rebuilds;
use crate::collect::EvidenceStore;
use crate::collect::findings::CheckedFile;
use crate::collect::flagged::is_flagged;
use crate::collect::package::PackageFacts;
use crate::collect::publishers::Objection;
use crate::decide::Decided;
use crate::select::project::Packages;
use crate::work::failure::Failure;

/// Returns the packages to rebuild, given the decisions that follow from the source comparisons alone. Tells the user what is left out.
pub(super) fn after_comparisons(store: &EvidenceStore<'_>, decided: &[Decided<'_>], which: Rebuilds) -> Packages {
    let is_of_change = store.known.project.standards.since().is_some();
    let was_flagged = |file: &CheckedFile| is_flagged(&store.workspace.cache, file.digest());
    let lacks_comparison = |facts: &PackageFacts<'_>| facts.failure.as_ref().is_some_and(Failure::yields_to_rebuild);
    let worthy = packages(decided, |one| {
        could_be_settled(one, is_of_change) || one.facts.files.iter().any(was_flagged) || lacks_comparison(one.facts)
    });
    let mut wanted = store.packages_to_check();
    wanted.retain(|package, _| which == Rebuilds::All || worthy.contains(package));

    let passes_unchecked = |one: &Decided<'_>| {
        one.result.outcome() < Outcome::NotEnoughEvidence && buildable_files(one.facts).any(CheckedFile::has_unchecked_code)
    };
    let unchecked = packages(decided, passes_unchecked).into_iter().filter(|package| !wanted.contains_key(package)).count();
    if unchecked > 0 {
        let lead = if wanted.is_empty() { "nothing was rebuilt. " } else { "" };
        let passed = count(unchecked, "package");
        say!("note: {lead}{passed} passed with unchecked code, because the cooldown is over. `--rebuild=all` checks that code");
    } else if wanted.is_empty() {
        say!("note: nothing was rebuilt, because no rebuild could end a hold or a failure. `--rebuild=all` rebuilds every package");
    }
    wanted
}

fn packages<'a>(decided: &[Decided<'a>], is_wanted: impl Fn(&Decided<'a>) -> bool) -> BTreeSet<&'a Purl> {
    decided.iter().filter(|one| is_wanted(one)).filter_map(|one| one.facts.entry().purl.as_ref()).collect()
}

/// Returns whether a rebuild could clear a package that does not pass, or could find a payload in the unchecked changes of an upgrade
/// or in an action that is not pinned.
fn could_be_settled(decided: &Decided<'_>, is_of_change: bool) -> bool {
    if decided.decision == Decision::Warn {
        return false;
    }
    let is_stopped = decided.result.outcome() >= Outcome::NotEnoughEvidence;
    let has_no_cooldown = decided.facts.is_action() && decided.facts.cooldown.as_ref().is_some_and(|facts| facts.unchecked_since.is_none());
    buildable_files(decided.facts).any(|file| {
        // An action's base is named by a tag or a comment, which may lead to another commit now, so all its unchecked code counts as new.
        let has_unchecked_changes =
            if file.is_action() { file.has_unchecked_code() } else { file.code.as_ref().is_none_or(|code| code.has_unchecked_changes()) };
        let is_downgraded = file.conclusion.details.departure == Some(Weight::Downgraded);
        is_downgraded || (has_unchecked_changes && (is_stopped || is_of_change || has_no_cooldown))
    })
}

/// Returns the files of a package about which a rebuild could tell more.
fn buildable_files<'f>(facts: &'f PackageFacts<'_>) -> impl Iterator<Item = &'f CheckedFile> {
    let imported = &facts.imported;
    // What a quorum of trusted publishers has rebuilt is settled, for or against the package.
    let is_open = |file: &&CheckedFile| imported.objection() != Some(Objection::Quorum) && !imported.verified.contains(&file.digest());
    facts.files.iter().filter(is_open).filter(|file| {
        // Any other outcome means that the comparison is final: the package needs no build, or has no source to build.
        // A file that has code but no evidence was compared by the operators of a network.
        let awaits_build = file.evidence.as_ref().map_or(file.code.is_some(), |own| matches!(own.outcome, Built::NotAttempted { .. }));
        awaits_build && file.code.as_ref().is_none_or(|code| code.action_doubt.is_none())
    })
}
