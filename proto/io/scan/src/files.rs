//! Chooses the files of a release that are checked: those that the project's target machine would install.

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_proto::result::Outcome;
use quorate_proto::{Digest, FileName, PackageType, Purl};

use crate::failure::PackageProblem;

/// A file to check. `None` stands for the release's only or usual file.
pub type ChosenFile = Option<FileName>;

/// Chooses the files without asking the registry. Returns `None` for a Python release, whose files only its index knows.
pub fn without_index(package: &Purl, entries: &[Entry]) -> anyhow::Result<Option<Vec<ChosenFile>>> {
    let named: BTreeSet<_> = entries.iter().flat_map(Entry::maven_files).collect();
    if !named.is_empty() {
        return named.iter().map(|name| Ok(Some(name.parse()?))).collect::<anyhow::Result<_>>().map(Some);
    }
    let needs_index = package.kind() == Some(PackageType::Pypi) && package.qualifier("file_name").is_none();
    Ok((!needs_index).then(|| vec![None]))
}

/// Chooses among the files that a Python index lists. `has_result` says whether all of the given files already have a result.
pub fn among_listed(
    listed: Vec<(FileName, Digest)>,
    entries: &[Entry],
    installed: &BTreeSet<Digest>,
    has_result: impl Fn(&BTreeSet<Digest>) -> bool,
) -> Result<Vec<ChosenFile>, PackageProblem> {
    if listed.is_empty() && entries.iter().all(|entry| entry.sha256().is_empty()) {
        // Either the index states no digests, or it lacks the version. Asking for the usual file shows which.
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

/// The digests of the files that would be installed. Empty if the release has one file, and that is not pinned by its SHA-256.
pub fn installed(entries: &[Entry], choice: impl Fn(&Entry) -> Choice) -> BTreeSet<Digest> {
    entries.iter().flat_map(|entry| if entry.has_several_files() { choice(entry).installed } else { entry.sha256() }).collect()
}

/// Whether the release may have files that the entries do not pin, so that its registry must be asked for the list.
pub fn may_have_unpinned(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.has_several_files() && entry.sha256().is_empty())
}

/// Fails if an outcome says that the file itself could not be had.
pub fn require_available(outcome: &Outcome) -> Result<(), PackageProblem> {
    match outcome {
        Outcome::ArtifactUnavailable { summary } => Err(PackageProblem(format!("its registry does not serve the file: {summary}"))),
        _ => Ok(()),
    }
}
