//! Finds the risk signals of a Go module. The rules are specified in `docs/spec/build-golang.md`.
//!
//! Nobody uploads a Go module: the proxy copies it from a tag. So most signals are about the repository, not about the files.

use std::sync::Arc;

use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind, TrackRecord, Weight};

use super::capability::Capability;
use super::commits::CommitFacts;

/// The facts about one version of a Go module.
#[derive(Debug)]
pub struct GoModule {
    /// The previous version that the proxy lists.
    pub previous_version: Option<String>,
    /// Whether the version is a pseudo-version, which names a commit instead of a tag.
    pub is_pseudo_version: bool,
    /// The module's commit.
    pub commit: ModuleCommit,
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
    /// The history is too large, or the git host refused to serve it.
    NotRead,
    /// The repository has no commit of an earlier version.
    NoPreviousCommit,
    /// The history was read.
    Read {
        /// The commits since the previous version.
        commits: Arc<CommitFacts>,
        /// The capabilities that the module uses for the first time, each with the path of a file that uses it.
        new_capabilities: Vec<(Capability, String)>,
        /// The newly required modules that are less than 30 days old.
        young_dependencies: Vec<String>,
    },
}

/// Finds all risk signals of a module.
pub(super) fn detect(module: &GoModule) -> TrackRecord {
    let found = match &module.commit {
        ModuleCommit::Missing { uncommitted_code } => without_commit(module, uncommitted_code),
        ModuleCommit::Found { tag, history } => [of_tag(module, tag), of_history(module, history)].concat(),
    };
    let mut record = TrackRecord::of(module.previous_version.clone(), found);
    if let ModuleCommit::Found { history: ModuleHistory::Read { commits, .. }, .. } = &module.commit {
        record.people = commits.people();
    }
    record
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
        (ModuleHistory::Read { commits, new_capabilities, young_dependencies }, _) => {
            let capabilities: Vec<_> = new_capabilities.iter().map(|(capability, path)| capability.used_in(path)).collect();
            let mut found = commits.departures();
            found.extend(about_each(&notable(DepartureKind::Capability), &capabilities));
            found.extend(about_each(&notable(DepartureKind::YoungDependency), young_dependencies));
            found
        }
    }
}

/// Returns one copy of `signal` for each subject (such as a file path), up to the number of signals that a `TrackRecord` can list.
fn about_each(signal: &Departure, subjects: &[String]) -> Vec<Departure> {
    subjects.iter().take(DEPARTURES_LISTED_MAX).map(|subject| signal.clone().about(subject)).collect()
}

const fn notable(kind: DepartureKind) -> Departure {
    Departure::new(Weight::Notable, kind)
}
