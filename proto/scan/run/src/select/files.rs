//! Chooses the files of a release that are checked: those that the project's target machine would install.

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_proto::result::Outcome;
use quorate_proto::{Digest, FileName, PackageType, Purl};

use crate::work::failure::PackageProblem;

/// The name of a file to check. `None` means the release's only file, or its default file if it has several.
pub type ChosenFile = Option<FileName>;

/// Chooses the files to check without asking the registry.
///
/// Returns `None` for a Python release whose package URL has no `file_name`, because only the package index knows which files the release
/// has.
pub fn without_index(package: &Purl, entries: &[Entry]) -> anyhow::Result<Option<Vec<ChosenFile>>> {
    if package.is_action() {
        let actions = entries.iter().filter_map(|entry| entry.action()?.reference());
        let files: BTreeSet<_> = actions.map(|reference| Some(reference.name().file_name())).collect();
        anyhow::ensure!(!files.is_empty(), PackageProblem("it is a GitHub Action, and actions are checked only with --actions".to_owned()));
        return Ok(Some(files.into_iter().collect()));
    }
    let named: BTreeSet<_> = entries.iter().flat_map(Entry::maven_files).collect();
    if !named.is_empty() {
        return named.iter().map(|name| Ok(Some(name.parse()?))).collect::<anyhow::Result<_>>().map(Some);
    }
    let needs_index = package.kind() == Some(PackageType::Pypi) && package.qualifier("file_name").is_none();
    Ok((!needs_index).then(|| vec![None]))
}

/// Chooses the files to check from those that a Python index lists: the files that would be installed and have no result yet.
///
/// `has_result` returns whether all files in a set of digests already have a result.
pub fn among_listed(
    listed: Vec<(FileName, Digest)>,
    entries: &[Entry],
    installed: &BTreeSet<Digest>,
    has_result: impl Fn(&BTreeSet<Digest>) -> bool,
) -> Result<Vec<ChosenFile>, PackageProblem> {
    if listed.is_empty() && entries.iter().all(|entry| entry.sha256().is_empty()) {
        // The list is empty either because the index publishes no digests or because it does not have this version. Requesting the default
        // file tells the two cases apart.
        return Ok(if has_result(installed) { Vec::new() } else { vec![None] });
    }
    if installed.is_empty() {
        return Err(PackageProblem("none of its files can be installed on the target".to_owned()));
    }
    let wanted: Vec<_> = listed.into_iter().filter(|(_, digest)| installed.contains(digest)).collect();
    if wanted.is_empty() {
        return Err(PackageProblem("its registry has none of the pinned files that would be installed".to_owned()));
    }
    Ok(wanted.into_iter().filter(|(_, digest)| !has_result(&[*digest].into())).map(|(name, _)| Some(name)).collect())
}

/// Returns the digests of the files that would be installed.
///
/// The set is empty if the release has a single file and the dependency file does not pin that file's SHA-256.
pub fn installed(entries: &[Entry], choice: impl Fn(&Entry) -> Choice) -> BTreeSet<Digest> {
    entries.iter().flat_map(|entry| if entry.has_several_files() { choice(entry).installed } else { entry.sha256() }).collect()
}

/// Returns whether the release may have files that `entries` do not pin, in which case the registry must be asked for the list of files.
pub fn may_have_unpinned(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.has_several_files() && entry.sha256().is_empty())
}

/// Returns an error if `outcome` says that the registry does not serve the published file.
pub fn require_available(outcome: &Outcome) -> Result<(), PackageProblem> {
    match outcome {
        Outcome::ArtifactUnavailable { summary } => Err(PackageProblem(format!("its registry does not serve the file: {summary}"))),
        _ => Ok(()),
    }
}
