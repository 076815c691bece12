//! The result of inspecting one published file.

use quorate_proto::account::Account;
use quorate_proto::comparison::Anomaly;
use quorate_proto::result::{Outcome, RegistryView, Source};
use quorate_proto::{ArtifactId, ArtifactSlot};

use crate::release::Release;

/// What an inspection has found out about one published file. Nobody has signed it.
#[derive(Clone, Debug)]
pub struct Inspection {
    /// The release, the name of its file, and the file's SHA-256.
    pub artifact: ArtifactId,
    /// What the registry says about the file.
    pub registry: RegistryView,
    /// The release's commit, if the repository gives a commit this version.
    pub source: Option<Source>,
    /// Why nothing was built. For a Go module, how it compares with the zip file of its commit.
    pub outcome: Outcome,
    /// The structural faults of a Go module's zip file.
    pub anomalies: Vec<Anomaly>,
    /// The conclusion, with its evidence and risk signals. `None` if the file could not be read.
    pub account: Option<Account>,
    /// The changed lines of the unexplained files, as the JSON of a [`Report`](quorate_proto::account::Report).
    pub report: Option<Vec<u8>>,
    /// How a Go module differs from the zip file of its commit, as JSON.
    pub differences: Option<Vec<u8>>,
}

impl Inspection {
    /// An inspection that has no evidence yet.
    pub(crate) fn new(artifact: ArtifactId, registry: RegistryView, outcome: Outcome) -> Self {
        Self { artifact, registry, source: None, outcome, anomalies: Vec::new(), account: None, report: None, differences: None }
    }

    /// An inspection of a downloaded release that has no evidence yet.
    pub(crate) fn of<F>(release: &Release<F>, outcome: Outcome) -> Self {
        let slot = ArtifactSlot { package: release.package.clone(), file: release.file.clone() };
        Self::new(ArtifactId { slot, digest: release.digest }, release.registry.clone(), outcome)
    }
}
