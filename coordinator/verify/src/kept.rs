//! Keeps the signed findings that a reader has verified, so that a coordinator cannot take one back by leaving it out.
//!
//! Kept attestations are added to every later answer, and are verified and counted like the others. Only a signed retraction, a
//! revocation or a later attestation removes one. A policy that ignores it does not, because commands with other policies share the
//! directory. See "Findings of a network" in `docs/spec/cache.md`.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use quorate_durable::found;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl};
use quorate_tally::Verdict;
use quorate_tally::word::is_finding;
use serde::{Deserialize, Serialize};

use crate::evidence::Evidence;

/// The name of the directory, which has the version of its format.
const DIRECTORY: &str = "findings-1";

/// Is told about a file that cannot be read or written.
pub(crate) type Warn = fn(&Path, &io::Error);

/// The kept findings. The default value keeps none.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeptFindings(Option<(PathBuf, Warn)>);

/// The kind of an attestation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Rebuild,
    Comparison,
}

/// One kept attestation.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Finding {
    kind: Kind,
    pub(crate) artifact: ArtifactId,
    pub(crate) certificate: String,
    pub(crate) envelope: String,
}

impl KeptFindings {
    pub(crate) fn below(directory: &Path, warn: Warn) -> Self {
        Self(Some((directory.join(DIRECTORY), warn)))
    }

    /// Returns the findings about a release in any registry, or about all releases if `package` has no version.
    pub(crate) fn of_package(&self, kind: Kind, package: &Purl) -> Vec<Finding> {
        let mut findings = self.listed(kind, key_of(package));
        findings.retain(|finding| package.version().is_none() || finding.artifact.slot.package.is_same_release(package));
        findings
    }

    /// Returns the rebuilds that object to the files with these bytes.
    pub(crate) fn of_bytes(&self, digest: Digest) -> Vec<Finding> {
        self.listed(Kind::Rebuild, digest)
    }

    /// Returns the rebuilds that object to a file.
    pub(crate) fn items_of(&self, artifact: &ArtifactId) -> Vec<FeedItem> {
        let own = self.of_bytes(artifact.digest).into_iter().filter(|finding| finding.artifact == *artifact);
        own.map(|finding| FeedItem { certificate: finding.certificate.into_bytes(), envelope: finding.envelope.into_bytes() }).collect()
    }

    /// Keeps the findings behind the votes of a verdict, and forgets those that have been replaced or withdrawn.
    pub(crate) fn follow(&self, verdict: &Verdict, evidence: &Evidence) {
        let counted = || verdict.votes.iter().flat_map(|vote| &vote.results).filter_map(|digest| evidence.statement(digest));
        for statement in evidence.statements().iter().filter(|one| *one.artifact() == verdict.artifact && is_finding(one.result())) {
            let (node, sequence) = (statement.node(), statement.position().sequence);
            let counts = counted().any(|other| other.digest() == statement.digest());
            let is_replaced = counted().any(|other| other.node() == node && other.position().sequence > sequence);
            if counts || is_replaced || is_withdrawn(evidence.declarations(), statement.operator(), node, sequence, &[statement.digest()]) {
                self.update(Kind::Rebuild, &verdict.artifact, &evidence.items[&statement.digest()], counts);
            }
        }
    }

    /// Does the same for a flagged comparison. `counted` are the comparisons that have a vote.
    pub(crate) fn follow_comparison(
        &self,
        flagged: &VerifiedComparison,
        item: &FeedItem,
        counted: &[&VerifiedComparison],
        declarations: &[Arc<VerifiedDeclaration>],
    ) {
        let counted = || counted.iter().copied().filter(|other| other.artifact() == flagged.artifact());
        let counts = counted().any(|other| other == flagged);
        let is_replaced = counted().any(|other| other.node() == flagged.node() && other.signed_at() > flagged.signed_at());
        let digests: Vec<_> = flagged.findings().restates.into_iter().chain([flagged.digest()]).collect();
        if counts || is_replaced || is_withdrawn(declarations, flagged.operator(), flagged.node(), u64::MAX, &digests) {
            self.update(Kind::Comparison, flagged.artifact(), item, counts);
        }
    }

    /// Stores a verified finding if it `counts`, and removes it otherwise.
    fn update(&self, kind: Kind, artifact: &ArtifactId, item: &FeedItem, counts: bool) {
        let Some((root, warn)) = &self.0 else { return };
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let finding = Finding { kind, artifact: artifact.clone(), certificate: text(&item.certificate), envelope: text(&item.envelope) };
        for key in [artifact.digest, key_of(&artifact.slot.package)] {
            let path = root.join(key.to_hex()).join(format!("{}.json", Digest::of(&item.envelope).to_hex()));
            let updated = if counts { store(&path, &finding) } else { found(fs::remove_file(&path)).map(drop) };
            if let Err(error) = updated {
                return warn(&path, &error);
            }
        }
    }

    fn listed(&self, kind: Kind, key: Digest) -> Vec<Finding> {
        let Some((root, warn)) = &self.0 else { return Vec::new() };
        let directory = root.join(key.to_hex());
        let entries = found(fs::read_dir(&directory)).inspect_err(|error| warn(&directory, error)).ok().flatten();
        let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
        let paths = paths.filter(|path| path.extension().is_some_and(|extension| extension == "json"));
        let findings = paths.filter_map(|path| found(read(&path)).inspect_err(|error| warn(&path, error)).ok()?);
        findings.filter(|finding| finding.kind == kind).collect()
    }
}

/// Adds the files of `findings` that a coordinator's list lacks. They come first, because a reader cuts a long list.
pub(crate) fn complete(files: &mut Vec<ArtifactId>, findings: Vec<Finding>) {
    for finding in findings {
        if !files.contains(&finding.artifact) {
            files.insert(0, finding.artifact);
        }
    }
}

/// Returns whether an operator has retracted one of `digests`, or has revoked its node's entry at `sequence`.
fn is_withdrawn(declarations: &[Arc<VerifiedDeclaration>], operator: OperatorId, node: NodeId, sequence: u64, digests: &[Digest]) -> bool {
    declarations.iter().filter(|declared| declared.signer() == operator.into()).any(|declared| match declared.declaration() {
        Declaration::Retraction(retraction) => digests.contains(&retraction.statement),
        Declaration::Revocation(revocation) => revocation.covers(operator, node, sequence),
        _ => false,
    })
}

fn key_of(package: &Purl) -> Digest {
    Digest::of(format!("{}/{}", package.package_type(), package.path()).to_lowercase().as_bytes())
}

fn read(path: &Path) -> io::Result<Finding> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

fn store(path: &Path, finding: &Finding) -> io::Result<()> {
    if read(path).is_ok() {
        return Ok(());
    }
    fs::create_dir_all(quorate_durable::parent(path))?;
    quorate_durable::replace(path, &serde_json::to_vec(finding)?)
}
