//! All that the tasks of an audit share, and what it knows about a release.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_lockfile::Entry;
use quorate_lockfile::target::{Choice, Names};
use quorate_proto::{ArtifactId, Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_scan::failure::Failures;
use quorate_scan::findings::{Evidence, Findings};
use quorate_scan::given::Given;
use quorate_scan::project::Checked;
use quorate_scan::project::Project;
use quorate_tally::conclusion::Conclusion;

use super::memo::Memo;
use super::results::Results;

/// What all tasks of an audit share.
pub(super) struct Audit {
    pub(super) project: Arc<Project>,
    /// Whether a file passes that is not verified, as long as its source comparison found nothing.
    pub(super) allows_unverified: bool,
    pub(super) results: Results,
    pub(super) given: Given,
    /// The files that need no rebuild, because the user has already published a result about them.
    pub(super) published: Vec<ArtifactId>,
    pub(super) memo: Memo,
    pub(super) cache: Cache,
    /// The options that can change an answer, in any form.
    pub(super) settings: String,
    /// The time for both passes over one package.
    pub(super) time_limit: Duration,
}

/// The results of earlier audits that are not due to be repeated, for an audit without builds.
pub(super) struct LastingResults(pub(super) Results);

impl Audit {
    /// Returns what the report needs from this audit.
    pub(super) fn checked<'a>(&'a self, failures: &'a Failures) -> Checked<'a> {
        Checked { findings: self, failures, cache: &self.cache, policy: self.results.policy().digest() }
    }

    /// Writes the signed results for the project's packages to a file, and returns their number.
    pub(super) fn write_results(&self, path: &Path) -> anyhow::Result<usize> {
        self.results.write(path, &self.project.packages().into_keys().collect())
    }

    /// Divides the files of a package into those that the target installs and the others.
    pub(super) fn choice(&self, entry: &Entry) -> Choice {
        self.project.choice(entry, self)
    }

    /// Whether there is a lasting answer about each pinned file, or about the release if none is pinned.
    pub(super) fn has(&self, package: &Purl, pinned: &BTreeSet<Digest>) -> bool {
        let [own, due] = self.results.digests(package);
        let mut settled = &own | &self.given.digests(package);
        settled.extend(self.published.iter().filter(|artifact| artifact.slot.is_of(package)).map(|artifact| artifact.digest));
        if pinned.is_empty() { !settled.is_empty() && due.is_subset(&settled) } else { pinned.is_subset(&settled) }
    }

    /// Whether a changed checksum must be compared with a file that the cache does not have.
    pub(super) fn lacks_bytes(&self, package: &Purl) -> bool {
        self.project.lacks_bytes(package, &self.conclusions(package), &self.cache)
    }
}

impl Findings for Audit {
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        self.given.with(package, self.results.conclusions(package))
    }

    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        self.results.evidence(package, digest)
    }

    fn file_names(&self, package: &Purl) -> Names {
        self.memo.names(package)
    }
}

impl Findings for LastingResults {
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        self.0.lasting_conclusions(package)
    }

    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        self.0.evidence(package, digest)
    }
}
