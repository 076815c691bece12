//! Finds the [`FileOrigin`] of each file in a release. Only equal content or a parsed fact makes a file checked.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::account::{Account, Change};
use quorate_proto::comparison::{Difference, DifferenceClass};
use quorate_proto::result::{DifferenceList, Outcome, Source, SourceKind};
use quorate_proto::source_comparison::{CodeStatus, ComparedFiles};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{FileOrigin, FileStatus};
use crate::actions::code::{ActionCode, ActionKind};
use crate::contents::file_kinds::{extension, is_compiled, is_inert};
use crate::contents::{Contents, Declared, Field, PackageFile, REGISTRY_ENTRY, Role};
use crate::origins::{Evidence, FileOrigins};
use crate::packaging::npm::{self, MANIFEST};

/// The name under which a fault of the whole package is listed. No path in an archive begins with a slash.
const WHOLE_ARCHIVE: &str = "/archive";

/// The origins of the files in one package. In the default value, no file is checked.
#[derive(Clone, Debug, Default)]
pub struct FileChecks {
    /// The origin of every file that `listed` does not have.
    others: FileOrigin,
    /// The files with another origin, by their full name in the archive.
    listed: BTreeMap<String, FileCheck>,
    /// The paths of the files that the commit contains, by their full name in the archive.
    committed_paths: BTreeMap<String, String>,
}

/// What is known about one file.
#[derive(Clone, Debug, Default)]
struct FileCheck {
    origin: FileOrigin,
    /// The file's path without the package's top-level directory, as risk signals name it.
    path: String,
    /// The content that the commit has at the file's path, if that differs.
    committed: Option<Vec<u8>>,
    /// For a manifest, the fields that the commit does not declare.
    undeclared: Vec<Field>,
    /// For a manifest, the keys of the settings that differ from the commit.
    differing_settings: BTreeSet<String>,
    /// Whether the manifest differs from the commit in a setting that is not known to be harmless.
    has_unknown_setting: bool,
}

/// The final result for a package, from a source comparison or from a rebuild.
#[derive(Clone, Copy)]
pub struct Concluded<'a> {
    /// The outcome of the rebuild, or the reason why there was none.
    pub outcome: &'a Outcome,
    /// The source that was rebuilt or compared.
    pub source: Option<&'a Source>,
    /// The conclusion and the risk signals.
    pub account: &'a Account,
    /// The complete list of changes that belongs to `account`.
    pub changes: &'a [Change],
}

/// The inputs from which the origin of each file follows.
struct Checker<'a> {
    evidence: &'a Evidence<'a>,
    origins: &'a FileOrigins,
    commit: Option<&'a str>,
    inert: BTreeSet<usize>,
    /// The top-level directories that have committed code.
    module_folders: BTreeSet<&'a str>,
}

impl FileChecks {
    /// Checks the files of a package against the release's `commit`, if it has one. No file is unexplained before [`Self::concluded`].
    pub fn of(evidence: &Evidence<'_>, origins: &FileOrigins, commit: Option<&str>) -> Self {
        let inert = evidence.inert_files();
        let code = evidence.published.members.iter().enumerate().filter(|(place, file)| file.is_code() && !inert.contains(place));
        let committed = code.filter(|(_, file)| evidence.tree.has_in_place(file));
        let module_folders = committed.map(|(_, file)| file.top()).filter(|top| !top.is_empty()).collect();
        let checker = Checker { evidence, origins, commit, inert, module_folders };
        let mut listed = BTreeMap::new();
        let mut committed_paths = BTreeMap::new();
        for (place, file) in evidence.published.members.iter().enumerate() {
            let check = checker.check(place, file);
            // An archive can have several files with one name, and installers differ in which of them they keep.
            let is_worse = listed.get(&file.packed.name).is_none_or(|known: &FileCheck| known.origin.status() < check.origin.status());
            if check.origin == FileOrigin::Commit {
                committed_paths.insert(file.packed.name.clone(), check.path);
            } else if is_worse {
                listed.insert(file.packed.name.clone(), check);
            }
        }
        Self { others: FileOrigin::Commit, listed, committed_paths }
    }

    /// Checks the files of a Go module, given how it compares with the zip file that was made from its commit.
    ///
    /// `commit` has the files of that zip file. It is only needed if the module differs from it.
    pub fn of_module(outcome: &Outcome, commit: Option<&Contents>) -> Self {
        let differing = match outcome {
            _ if outcome.reproduces() => Some(Vec::new()),
            Outcome::Different { differences, .. } => published_differences(differences),
            _ => None,
        };
        let Some(differing) = differing else { return Self::default() };
        let check = |name: &str| {
            let committed = commit.and_then(|commit| commit.members.iter().find(|file| file.packed.name == name));
            (
                name.to_owned(),
                FileCheck { origin: FileOrigin::Edited, committed: committed.map(|file| file.content().to_vec()), ..FileCheck::default() },
            )
        };
        Self { others: FileOrigin::Commit, listed: differing.into_iter().map(check).collect(), ..Self::default() }
    }

    /// Checks the files of a GitHub Action. All of them are in its commit, but that does not check a generated one.
    pub fn of_action(code: &ActionCode) -> Self {
        let origin = if code.kind == ActionKind::Image { FileOrigin::Compiled } else { FileOrigin::Generated };
        let check = |path: &str| (path.to_owned(), FileCheck { origin, path: path.to_owned(), ..FileCheck::default() });
        Self {
            others: FileOrigin::Commit,
            listed: code.unchecked().into_keys().map(check).collect(),
            committed_paths: code.runs.iter().map(|file| (file.path.clone(), file.path.clone())).collect(),
        }
    }

    /// Applies the final result: files that a rebuild produced become checked, and those that count against the release unexplained.
    #[must_use]
    pub fn concluded(mut self, result: Concluded<'_>) -> Self {
        let Concluded { outcome, source, account, changes } = result;
        let differing = if let Outcome::Different { differences, .. } = outcome { published_differences(differences) } else { None };
        let signals = account.track_record.iter().flat_map(|record| &record.departures);

        // Committed code can read any key of the manifest. So a harmless key is trusted only if the maintainers have made the release.
        if !outcome.reproduces() && signals.clone().any(Departure::lacks_tag_or_provenance) {
            for check in self.listed.values_mut().filter(|check| check.origin == FileOrigin::Manifest) {
                check.origin = FileOrigin::Edited;
            }
        }

        // A build from the published source distribution checks nothing, because the uploader has written that too.
        let is_from_commit = source.is_some_and(|source| source.kind == SourceKind::Git) && account.commit.is_some();
        if let Some(differing) = differing.as_ref().filter(|_| is_from_commit && !lacks_rebuilt_code(outcome)) {
            let rebuilt = self.listed.iter_mut().filter(|(name, _)| *name != REGISTRY_ENTRY && !differing.contains(&name.as_str()));
            for (_, check) in rebuilt.filter(|(_, check)| check.origin.status() == FileStatus::Unchecked) {
                check.origin = FileOrigin::Rebuild;
            }
        }

        let downgraded: Vec<_> =
            signals.clone().filter(|one| one.weight == Weight::Downgraded).filter_map(|one| one.subject.as_deref()).collect();
        for check in self.listed.values_mut().filter(|check| downgraded.contains(&check.path.as_str())) {
            check.origin = FileOrigin::Unexplained;
        }
        for signal in signals {
            if signal.kind == DepartureKind::UnknownSetting {
                for check in self.listed.values_mut().filter(|check| check.has_unknown_setting) {
                    check.origin = FileOrigin::Unexplained;
                }
            }
            let origin = match signal.kind {
                DepartureKind::AmbiguousArchive | DepartureKind::UnknownSetting => FileOrigin::Unexplained,
                DepartureKind::RemovedMember => FileOrigin::Incomplete,
                _ => continue,
            };
            let whole = self.listed.entry(WHOLE_ARCHIVE.to_owned()).or_insert_with(|| FileCheck { origin, ..FileCheck::default() });
            whole.origin = whole.origin.max(origin);
        }
        let flagged = changes.iter().filter(|change| account.conclusion.accuses() && change.effect.accuses());
        // If the source comparison has no finding of its own, a rebuild that differs counts against the release.
        let mismatched = differing.into_iter().flatten().filter(|name| account.conclusion.admits_a_match() && !is_inert(name, b""));
        for name in flagged.map(|change| change.member.as_str()).chain(mismatched) {
            self.listed.entry(name.to_owned()).or_default().origin = FileOrigin::Unexplained;
        }
        self
    }

    /// Returns the most urgent origin of any file.
    pub fn worst(&self) -> FileOrigin {
        self.listed.values().map(|check| check.origin).fold(self.others, FileOrigin::max)
    }

    /// Lists the package's code files by their status, for a comparison attestation.
    pub fn compared_files(&self) -> ComparedFiles {
        let mut files = ComparedFiles::new(code_status(self.others).unwrap_or(CodeStatus::Checked));
        for (name, check) in &self.listed {
            if let Some(status) = code_status(check.origin) {
                files.add(if check.path.is_empty() { name } else { &check.path }, status);
            }
        }
        for (_, path) in self.committed_paths.iter().filter(|(name, _)| !self.listed.contains_key(*name)) {
            files.add(path, CodeStatus::Checked);
        }
        files
    }

    /// Returns the origin of a file of the package.
    pub fn origin_of(&self, file: &PackageFile) -> FileOrigin {
        self.listed.get(&file.packed.name).map_or(self.others, |check| check.origin)
    }

    /// Returns the content that the commit has at the path of `file`, if that differs from the published content.
    pub(super) fn committed(&self, file: &PackageFile) -> Option<&[u8]> {
        self.listed.get(&file.packed.name)?.committed.as_deref()
    }

    /// Returns the fields of the manifest `file` that the commit does not declare.
    pub(super) fn undeclared(&self, file: &PackageFile) -> &[Field] {
        self.listed.get(&file.packed.name).map_or(&[], |check| &check.undeclared)
    }

    /// Returns the keys of the settings in which the manifest `file` differs from the commit.
    pub(super) fn differing_settings(&self, file: &PackageFile) -> impl Iterator<Item = &String> {
        self.listed.get(&file.packed.name).into_iter().flat_map(|check| &check.differing_settings)
    }
}

const fn code_status(origin: FileOrigin) -> Option<CodeStatus> {
    match origin.status() {
        FileStatus::NotCode => None,
        FileStatus::Checked => Some(CodeStatus::Checked),
        FileStatus::Unchecked => Some(CodeStatus::Unchecked),
        FileStatus::Unexplained => Some(CodeStatus::Unexplained),
    }
}

/// Returns the names of the published files that differ from the rebuild, or `None` if the list of differences is not complete.
fn published_differences(differences: &DifferenceList) -> Option<Vec<&str>> {
    let is_complete = usize::try_from(differences.count) == Ok(differences.members.len());
    let is_published = |one: &&Difference| one.class != DifferenceClass::OnlyRebuilt;
    is_complete.then(|| differences.members.iter().filter(is_published).map(|one| one.member.as_str()).collect())
}

/// Returns whether the package lacks code that its rebuild has. Removing a module can disable a check in the remaining code.
fn lacks_rebuilt_code(outcome: &Outcome) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    differences.members.iter().any(|one| one.class == DifferenceClass::OnlyRebuilt && !is_inert(&one.member, b""))
}

impl Checker<'_> {
    fn check(&self, place: usize, file: &PackageFile) -> FileCheck {
        let Evidence { packer, tree, published, .. } = *self.evidence;
        let is_undeclared = |field: &&Field| file.path == REGISTRY_ENTRY || self.evidence.declares(field) != Declared::Yes;
        let is_committed = self.is_committed(place, file);
        let is_rewritten_manifest = !is_committed && matches!(file.role, Role::Manifest(_));
        let undeclared: Vec<_> = file.fields().iter().filter(|_| is_rewritten_manifest).filter(is_undeclared).cloned().collect();
        let declarations = is_rewritten_manifest.then(|| tree.declarations(packer)).flatten();
        let differing_settings = declarations.map_or_default(|parsed| parsed.differing_settings(published, file));
        let has_unknown_setting = declarations.is_some_and(|parsed| !parsed.unknown_settings(published, file).is_empty());
        let committed = tree.originals.get(&file.path).cloned().flatten();

        let origin = match &file.role {
            Role::Metadata => FileOrigin::NotCode,
            _ if !is_committed && self.can_affect_other_code(file) => self.unchecked_origin(place, file),
            _ if self.inert.contains(&place) || is_marker(file) => FileOrigin::NotCode,
            _ if is_committed => FileOrigin::Commit,
            Role::Manifest(_) if undeclared.is_empty() && differing_settings.is_empty() && self.commit.is_some() => FileOrigin::Manifest,
            _ if self.commit.is_some() && self.evidence.only_states_the_version(file, self.commit) => FileOrigin::Version,
            _ => self.unchecked_origin(place, file),
        };
        FileCheck { origin, path: file.path.clone(), committed, undeclared, differing_settings, has_unknown_setting }
    }

    /// Returns whether the release's commit contains the file. Code must also be at its own path, because its path decides which
    /// imports load it.
    fn is_committed(&self, place: usize, file: &PackageFile) -> bool {
        let tree = self.evidence.tree;
        let is_in_its_place = tree.has_in_place(file) || (!file.is_code() && tree.has_by_name(file));
        self.commit.is_some() && !self.origins.unproven.contains(&place) && tree.has(file) && is_in_its_place
    }

    /// Returns whether a file that is no code itself can change what other code does.
    ///
    /// All wheels share one directory, so a file outside of the package's own directories can overwrite one of another package. The `type`
    /// in a nested `package.json` decides how Node.js parses the modules below it.
    fn can_affect_other_code(&self, file: &PackageFile) -> bool {
        let Evidence { packer, published, tree, .. } = *self.evidence;
        if !published.has_top_folder {
            let is_data = file.role == Role::Plain && !file.top().ends_with(".dist-info");
            return packer.is_unpacked() && is_data && !self.module_folders.contains(file.top());
        }
        let Some(folder) = file.path.strip_suffix(MANIFEST).filter(|folder| folder.ends_with('/')) else { return false };
        let is_module = |other: &PackageFile| other.path.starts_with(folder) && extension(&other.path) == "js" && tree.has_in_place(other);
        npm::settings::of(file.content()).contains_key("type") && published.members.iter().any(is_module)
    }

    fn unchecked_origin(&self, place: usize, file: &PackageFile) -> FileOrigin {
        let tree = self.evidence.tree;
        let is_in_other_commit = file.blobs.iter().any(|blob| tree.elsewhere.contains(blob) || tree.former.contains(blob));
        match self.commit {
            _ if is_compiled(&file.path, file.content()) => FileOrigin::Compiled,
            None if tree.has_content(file) || is_in_other_commit => FileOrigin::OtherCommit,
            None => FileOrigin::NoCommit,
            Some(_) if self.origins.stray.contains(&place) => FileOrigin::Unreferenced,
            Some(_) if file.is_empty() || (tree.has_content(file) && !self.origins.unproven.contains(&place)) => FileOrigin::Copy,
            Some(_) if is_in_other_commit => FileOrigin::OtherCommit,
            Some(_) if tree.originals.contains_key(&file.path) => FileOrigin::Edited,
            Some(_) => FileOrigin::Generated,
        }
    }
}

/// Returns whether `file` is empty, and nothing can import it in place of a module. An example is `py.typed`.
fn is_marker(file: &PackageFile) -> bool {
    file.is_empty() && ["typed", "keep", "gitkeep"].contains(&extension(&file.path))
}
