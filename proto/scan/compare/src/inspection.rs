//! The result of inspecting one published file.

use std::fmt;
use std::path::PathBuf;

use quorate_lockfile::actions::Definition;
use quorate_proto::account::Account;
use quorate_proto::action::{ActionName, CommitId};
use quorate_proto::comparison::Anomaly;
use quorate_proto::result::{Outcome, RegistryView, Source};
use quorate_proto::{ArtifactId, ArtifactSlot};
use quorate_rules::actions::code::ActionCode;
use quorate_rules::upgrade::checks::FileChecks;

use crate::registry::{Artifact, go};
use crate::release::Release;
use crate::repository::Entry;
use crate::source::Candidate;

/// The findings of an inspection of one published file. They are local and unsigned.
#[derive(Clone)]
pub struct Inspection {
    /// The release, the name of its file, and the file's SHA-256.
    pub artifact: ArtifactId,
    /// What the registry says about the file.
    pub registry: RegistryView,
    /// The release's commit, if it was identified by version, as with a tag or a manifest, and not only by similar content.
    pub source: Option<Source>,
    /// The reason why the package was not rebuilt or, for a Go module, the result of comparing it with the zip file made from its commit.
    pub outcome: Outcome,
    /// The structural faults of a Go module's zip file.
    pub anomalies: Vec<Anomaly>,
    /// The source comparison: its conclusion, evidence and risk signals. `None` if the file could not be read.
    pub account: Option<Account>,
    /// The diffs of the package's files that could not be traced to its source, as a JSON-encoded
    /// [`Report`](quorate_proto::account::Report).
    pub report: Option<Vec<u8>>,
    /// The differences between a Go module and the zip file made from its commit, as JSON.
    pub differences: Option<Vec<u8>>,
    /// Which of the package's files the commit confirms.
    pub checks: FileChecks,
    /// Whether the release names a repository that could not be read, for example because its host says that it is private or missing.
    pub is_repository_unread: bool,
    /// Whether the release's tooling generates its manifest, so that no rebuild of its commit can produce the package.
    pub has_generated_manifest: bool,
    /// Whether this is a package's first release, and has no capability, install script or hidden code.
    pub is_plain_first_release: bool,
    /// The downloaded package, for comparing it with other releases. `None` if it was not downloaded.
    pub(crate) published: Option<Published>,
    /// The commit of a GitHub Action, which has nothing to download.
    pub(crate) action: Option<Box<ActionRelease>>,
}

/// A downloaded package.
#[derive(Clone)]
pub(crate) enum Published {
    Package(Artifact),
    /// A Go module, by the path of its zip file and its place on a proxy.
    Module(PathBuf, Box<go::Listing>),
}

/// An action at a commit of its repository.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ActionRelease {
    /// The action.
    pub name: ActionName,
    /// The action at this commit, under `version`.
    pub artifact: ArtifactId,
    /// A full tag of the commit, or else the commit's ID.
    pub version: String,
    /// The commit.
    pub commit: CommitId,
    /// The commit as a source. Its blobs may be missing until [`action_source`](crate::Inspector::action_source) has fetched them.
    pub candidate: Candidate,
    /// All files of the commit.
    pub entries: Vec<Entry>,
    /// The files that run.
    pub code: ActionCode,
    /// The parsed manifest or reusable workflow.
    pub definition: Definition,
}

impl fmt::Debug for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { artifact, outcome, account, .. } = self;
        f.debug_struct("Inspection").field("artifact", artifact).field("outcome", outcome).field("account", account).finish_non_exhaustive()
    }
}

impl Inspection {
    /// Returns the commit and the files of a GitHub Action. `None` for a package, and for a commit that no branch or tag has.
    pub fn action(&self) -> Option<&ActionRelease> {
        self.action.as_deref()
    }

    /// Creates an inspection with the given outcome and no evidence yet.
    pub(crate) fn new(artifact: ArtifactId, registry: RegistryView, outcome: Outcome) -> Self {
        Self {
            artifact,
            registry,
            source: None,
            outcome,
            anomalies: Vec::new(),
            account: None,
            report: None,
            differences: None,
            checks: FileChecks::default(),
            is_repository_unread: false,
            has_generated_manifest: false,
            is_plain_first_release: false,
            published: None,
            action: None,
        }
    }

    /// Creates an inspection of a downloaded release, with the given outcome and no evidence yet.
    pub(crate) fn of<F>(release: &Release<F>, outcome: Outcome) -> Self {
        let slot = ArtifactSlot { package: release.package.clone(), file: release.file.clone() };
        Self::new(ArtifactId { slot, digest: release.digest }, release.registry.clone(), outcome)
    }
}
