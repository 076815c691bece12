//! The interface through which a scan asks a coordinator. The program that runs the scan implements it, and verifies every answer.

use std::collections::BTreeMap;
use std::path::PathBuf;

use futures::future::LocalBoxFuture;
use quorate_proto::{ArtifactId, Digest, Purl};
use quorate_tally::advisories::Notice;
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::conclusion::{Caveat, Conclusion};
use quorate_tally::cooldown::{CooldownIndex, KnownFiles};

use crate::collect::findings::Evidence;

/// Asks a coordinator, and verifies its evidence under the user's policy.
pub trait NetworkLookup {
    /// Answers a query. A failure is a part of the answer, because what was verified before it still counts.
    fn look_up<'a>(&'a self, query: &'a NetworkQuery) -> LocalBoxFuture<'a, NetworkAnswer>;
}

/// What a scan wants to know.
#[derive(Debug)]
#[non_exhaustive]
pub struct NetworkQuery {
    /// The file with the user's policy.
    pub policy: PathBuf,
    /// The project's public releases.
    pub releases: Vec<Purl>,
}

/// The verified answer to a [`NetworkQuery`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct NetworkAnswer {
    /// The signed advisories in force. `None` if they could not be fetched.
    pub advisories: Option<Vec<Notice>>,
    /// The advisories that earlier commands have verified. They count if `advisories` could not be fetched.
    pub kept_advisories: Vec<Notice>,
    /// The envelopes of the signed approvals, and of their retractions.
    pub vouches: Vec<String>,
    /// One element for each release of the query, in the same order. After an error, they have only the findings that were kept.
    pub releases: Vec<KnownRelease>,
    /// The number of attestations that did not verify.
    pub rejected: usize,
    /// The error that has ended the lookup, if any.
    pub error: Option<String>,
}

/// What the policy's operators have attested about one release.
#[derive(Debug, Default)]
pub struct KnownRelease {
    /// The verdicts from rebuilds.
    pub(super) conclusions: Vec<Conclusion>,
    /// The facts that decide the cooldowns of `conclusions`.
    pub(super) cooldowns: CooldownIndex,
    pub(super) comparisons: Vec<ComparisonVerdict>,
    /// What an operator has found in each flagged file.
    pub(super) objections: BTreeMap<Digest, Evidence>,
}

impl NetworkAnswer {
    /// Creates the answer of a lookup that has verified nothing.
    pub fn failed(error: String) -> Self {
        Self { error: Some(error), ..Self::default() }
    }
}

impl KnownRelease {
    /// Combines the verdicts from rebuilds with those from source comparisons.
    pub fn new(rebuilt: KnownFiles, comparisons: Vec<ComparisonVerdict>) -> Self {
        Self { conclusions: rebuilt.conclusions, cooldowns: rebuilt.cooldowns, comparisons, objections: BTreeMap::new() }
    }

    /// Returns the files that rebuilds have flagged, or have found too different to pass.
    pub fn flagged_files(&self) -> Vec<ArtifactId> {
        let has_finding = |file: &&Conclusion| file.is_against() || file.details.caveat == Some(Caveat::TooDifferent);
        self.conclusions.iter().filter(has_finding).map(|file| file.artifact.clone()).collect()
    }

    /// Adds what an operator has found in a file, so that the report can show the lines.
    pub fn add_objection(&mut self, file: Digest, evidence: Evidence) {
        self.objections.insert(file, evidence);
    }
}
