//! Finds the risk signals of a Go module. The rules are specified in `docs/spec/risk-signals.md`, section "Go modules".
//!
//! Nobody uploads a Go module: the proxy copies it from a tag. So most signals are about the repository, not about the files.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind, TrackRecord, Weight};

use super::commits::CommitFacts;
use crate::capability::Capability;

/// The facts about one version of a Go module.
#[derive(Debug)]
pub struct GoModule {
    /// The previous version that the proxy serves, or else the lower version that the user's project had pinned.
    pub previous_version: Option<String>,
    /// Whether the version is a pseudo-version, which names a commit instead of a tag.
    pub is_pseudo_version: bool,
    /// The module's commit.
    pub commit: ModuleCommit,
    /// The two copies of the module's `go.mod`.
    pub manifests: ModuleManifests,
}

/// The two copies of a module's `go.mod`.
///
/// Go resolves dependencies with the proxy's `.mod` file, but only the zip is compared with a commit.
#[derive(Clone, Debug)]
pub struct ModuleManifests {
    /// The module path.
    pub module_path: String,
    /// The text of the `.mod` file, or `None` if the proxy has no such file.
    pub served: Option<String>,
    /// The text of the `go.mod` in the zip, or `None` if the zip has no such file.
    pub packed: Option<String>,
}

/// The result of the search for a module's commit.
#[derive(Debug)]
pub enum ModuleCommit {
    /// No commit in the repository matches the module.
    Missing {
        /// The paths of the code files that no branch or tag contains.
        uncommitted_code: Vec<String>,
    },
    /// The repository has the module's commit.
    Found {
        /// The state of the version's tag.
        tag: ModuleTag,
        /// The repository's history since the previous version.
        history: ModuleHistory,
    },
}

/// The state of the tag that a module's version names.
#[derive(Debug)]
pub enum ModuleTag {
    /// The tag exists.
    Present {
        /// The paths of the code files in which the tag differs from the module.
        differing_code: Vec<String>,
    },
    /// The tag is missing, although the previous version has one.
    Removed,
    /// There is no tag, and none is expected.
    NotExpected,
}

/// What a repository's history says about a module.
#[derive(Debug)]
pub enum ModuleHistory {
    /// The git host refused to serve the history, or it could be read before and has now exceeded a limit.
    NotRead,
    /// The history is too large to fetch, and nothing shows that it could be fetched before. The additions come from comparing the zips.
    Oversized(Additions),
    /// The repository has no commit of an earlier version.
    NoPreviousCommit,
    /// The history was read.
    Read {
        /// The commits since the previous version.
        commits: Arc<CommitFacts>,
        /// What those commits add.
        additions: Additions,
    },
}

/// What a module has added since its previous version.
#[derive(Debug, Default)]
pub struct Additions {
    /// The capabilities that the module uses for the first time, each with the path of a file that uses it.
    pub capabilities: Vec<(Capability, String)>,
    /// The newly required modules that are less than 30 days old.
    pub young_dependencies: Vec<String>,
    /// The signals about [hidden code](super::hidden_code) in the changed files.
    pub hidden_code: Vec<Departure>,
}

/// Finds all risk signals of a module.
pub(super) fn detect(module: &GoModule) -> TrackRecord {
    let mut found = match &module.commit {
        ModuleCommit::Missing { uncommitted_code } => without_commit(module, uncommitted_code),
        ModuleCommit::Found { tag, history } => [of_tag(module, tag), of_history(module, history)].concat(),
    };
    found.extend(of_manifests(&module.manifests));
    let mut record = TrackRecord::of(module.previous_version.clone(), found);
    if let ModuleCommit::Found { history: ModuleHistory::Read { commits, .. }, .. } = &module.commit {
        record.people = commits.people();
    }
    record
}

/// Returns the module path that the `module` directive of a `go.mod` declares.
pub fn declared_path(manifest: &str) -> Option<&str> {
    manifest.lines().find_map(module_directive)
}

/// Returns the module path in a line of a `go.mod`, if that line is a `module` directive.
fn module_directive(line: &str) -> Option<&str> {
    let directive = line.split_once("//").map_or(line, |(directive, _comment)| directive);
    let ["module", path] = directive.split_whitespace().collect::<Vec<_>>()[..] else { return None };
    Some(path.trim_matches('"'))
}

/// Returns a trust downgrade if the proxy's `.mod` file differs from the `go.mod` in the zip. The signals quote the lines that it adds.
fn of_manifests(manifests: &ModuleManifests) -> Vec<Departure> {
    let Some(served) = &manifests.served else { return Vec::new() };
    let is_consistent = match &manifests.packed {
        // Line endings are ignored, because `.gitattributes` converts them in the zip but not in the `.mod` file.
        Some(packed) => served.lines().eq(packed.lines()),
        // For a module without a `go.mod`, the proxy makes up a file that has only a `module` directive.
        None => served.trim().lines().map(module_directive).eq([Some(manifests.module_path.as_str())]),
    };
    if is_consistent {
        return Vec::new();
    }
    let packed: BTreeSet<_> = manifests.packed.iter().flat_map(|text| text.lines()).map(str::trim).collect();
    let is_added = |line: &&str| !line.is_empty() && !packed.contains(line) && module_directive(line) != Some(&manifests.module_path);
    let added: Vec<_> = served.lines().map(str::trim).filter(is_added).map(str::to_owned).collect();
    let signal = Departure::new(Weight::Downgraded, DepartureKind::RegistryEntry);
    if added.is_empty() { vec![signal.about("go.mod")] } else { about_each(&signal, &added) }
}

fn without_commit(module: &GoModule, uncommitted_code: &[String]) -> Vec<Departure> {
    // Only a pseudo-version needs signals for uncommitted code. For a tagged version, the judge already flags the module for that code.
    if !module.is_pseudo_version {
        return module.previous_version.is_none().then(|| notable(DepartureKind::FirstRelease)).into_iter().collect();
    }
    let mut found = about_each(&Departure::new(Weight::Downgraded, DepartureKind::UnexplainedMember), uncommitted_code);
    if !found.is_empty() {
        found.push(Departure::new(Weight::Downgraded, DepartureKind::NoCommit));
    }
    found
}

fn of_tag(module: &GoModule, tag: &ModuleTag) -> Vec<Departure> {
    match tag {
        ModuleTag::Present { differing_code } => about_each(&notable(DepartureKind::MovedTag), differing_code),
        ModuleTag::Removed if !module.is_pseudo_version => vec![notable(DepartureKind::NoTag)],
        ModuleTag::Removed | ModuleTag::NotExpected => Vec::new(),
    }
}

fn of_history(module: &GoModule, history: &ModuleHistory) -> Vec<Departure> {
    match (history, &module.previous_version) {
        (ModuleHistory::NotRead, _) => vec![notable(DepartureKind::HistoryNotRead)],
        (ModuleHistory::NoPreviousCommit, Some(version)) => vec![notable(DepartureKind::RewrittenHistory).about(version)],
        (ModuleHistory::NoPreviousCommit, None) => vec![notable(DepartureKind::FirstRelease)],
        (ModuleHistory::Oversized(additions), _) => [vec![notable(DepartureKind::LargeHistory)], of_additions(additions)].concat(),
        (ModuleHistory::Read { commits, additions }, _) => [commits.departures(), of_additions(additions)].concat(),
    }
}

fn of_additions(additions: &Additions) -> Vec<Departure> {
    let capabilities: Vec<_> = additions.capabilities.iter().map(|(capability, path)| capability.used_in(path)).collect();
    let mut found = about_each(&notable(DepartureKind::Capability), &capabilities);
    found.extend(about_each(&notable(DepartureKind::YoungDependency), &additions.young_dependencies));
    found.extend(additions.hidden_code.iter().cloned());
    found
}

/// Returns one copy of `signal` for each subject (such as a file path), up to the number of signals that a `TrackRecord` can list.
fn about_each(signal: &Departure, subjects: &[String]) -> Vec<Departure> {
    subjects.iter().take(DEPARTURES_LISTED_MAX).map(|subject| signal.clone().about(subject)).collect()
}

const fn notable(kind: DepartureKind) -> Departure {
    Departure::new(Weight::Notable, kind)
}
