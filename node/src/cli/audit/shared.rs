//! What the tasks of an audit share, and the results that the audit hands on.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use quorate_proto::{ArtifactId, Purl};
use quorate_registries::cache::Cache;
use quorate_scan::collect::findings::CheckedRelease;
use quorate_scan::collect::rebuilds::Rebuilt;
use quorate_scan::work::failure::Failures;
use quorate_tally::advisories::Notice;

use super::memo::Memo;
use super::results::Results;

/// What all tasks of an audit share.
pub(super) struct Audit {
    /// Whether a file passes that is not verified, as long as its source comparison found nothing.
    pub(super) allows_unverified: bool,
    /// Whether the verdicts of others come from a pack, as opposed to a coordinator.
    pub(super) has_pack: bool,
    /// The repository moves that the user's reviewers have approved.
    pub(super) accepted_moves: Vec<(Purl, String)>,
    /// The advisories that the user trusts. They may be about the inputs of a build.
    pub(super) advisories: Vec<Notice>,
    pub(super) results: Results,
    /// The files that need no rebuild, because the user has already published a result about them.
    pub(super) published: Vec<ArtifactId>,
    pub(super) memo: Memo,
    pub(super) cache: Cache,
    /// The options that can change an answer, in any form.
    pub(super) settings: String,
    /// The time for both passes over one package.
    pub(super) time_limit: Duration,
}

impl Audit {
    /// Returns the results about `releases`, from this run and from earlier ones.
    pub(super) fn rebuilt<'a>(&self, releases: impl Iterator<Item = &'a Purl>, mut failures: Failures) -> Rebuilt {
        let release = |package: &Purl| {
            (package.clone(), CheckedRelease::new(self.memo.names(package), self.results.files(package), failures.remove(package)))
        };
        Rebuilt { findings: releases.map(release).collect(), policy: self.results.policy().digest() }
    }

    /// Writes the signed results about `releases` to a file, and prints the commands with which others use them. Returns their number.
    pub(super) fn hand_over(&self, path: &Path, releases: &BTreeSet<Purl>, audit_arguments: &[String]) -> anyhow::Result<usize> {
        let written = self.results.write(path, releases)?;
        if written > 0 {
            let path = path.display().to_string();
            let arguments = [std::slice::from_ref(&path), audit_arguments].concat().join(" ");
            eprintln!("\nSigned results: {path}\nOthers can use them, and need no node:");
            eprintln!("  quorate trust init --operator {}={}", self.results.name(), self.results.operator());
            eprintln!("  quorate scan --verdicts-only --results {arguments}");
        }
        Ok(written)
    }
}
