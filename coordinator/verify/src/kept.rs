//! Keeps the signed findings that a reader has verified, so that a coordinator cannot take one back by leaving it out.
//!
//! Kept attestations are added to every later answer, and are verified and counted like the others. Only a signed retraction, a
//! revocation or a later attestation removes one. A policy that ignores it does not, because commands with other policies share the
//! directory. See "Client" in `docs/spec/storage.md`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use quorate_durable::found;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::result::RebuildResult;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl};
use quorate_tally::Verdict;
use quorate_tally::word::is_finding;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::evidence::Evidence;

/// The name of the directory, which has the version of its format.
const DIRECTORY: &str = "findings-1";

/// The subdirectory for advisories and their retractions.
const ADVISORIES: &str = "advisories";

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
#[serde(rename_all = "camelCase")]
pub(crate) struct Finding {
    kind: Kind,
    pub(crate) artifact: ArtifactId,
    pub(crate) certificate: String,
    pub(crate) envelope: String,
    /// A log index by which the attestation is proved to have been logged. Without it, a later join would raise its threshold.
    ///
    /// The index of a comparison may be lower, because the reader also knows which joins came after it first saw the flag.
    pub(crate) logged_by: Option<u64>,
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

    /// Returns by which log index each rebuild that objects to a file was logged.
    pub(crate) fn log_indexes_of(&self, artifact: &ArtifactId) -> BTreeMap<Digest, u64> {
        let findings = self.of_bytes(artifact.digest).into_iter();
        findings.filter_map(|finding| Some((Digest::of(finding.envelope.as_bytes()), finding.logged_by?))).collect()
    }

    /// Returns the kept advisories and retractions.
    pub(crate) fn advisories(&self) -> Vec<VerifiedDeclaration> {
        let envelopes = self.read_all::<Vec<String>>(ADVISORIES).into_iter().flatten();
        envelopes.filter_map(|envelope| VerifiedDeclaration::verify(envelope.as_bytes()).ok()).collect()
    }

    /// Keeps the advisories and retractions among `declarations`. They share one file, because a log can have thousands.
    pub(crate) fn keep_advisories(&self, declarations: &[Arc<VerifiedDeclaration>]) {
        let wanted = declarations.iter().filter(|one| matches!(one.declaration(), Declaration::Advisory(_) | Declaration::Retraction(_)));
        let envelopes: Vec<_> = wanted.map(|declared| String::from_utf8_lossy(declared.bytes())).collect();
        let Some((root, warn)) = self.0.as_ref().filter(|_| !envelopes.is_empty()) else { return };
        let path = root.join(ADVISORIES).join(format!("{}.json", Digest::of(envelopes.concat().as_bytes()).to_hex()));
        if let Err(error) = write(&path, &envelopes) {
            warn(&path, &error);
        }
    }

    /// Keeps the findings behind the votes of a verdict, and forgets those that have been replaced or withdrawn.
    pub(crate) fn follow(&self, verdict: &Verdict, evidence: &Evidence) {
        let counted = || verdict.votes.iter().flat_map(|vote| &vote.results).filter_map(|digest| evidence.statement(digest));
        for statement in evidence.statements().iter().filter(|one| *one.artifact() == verdict.artifact && is_kept(one.result())) {
            let (node, sequence) = (statement.node(), statement.position().sequence);
            let counts = counted().any(|other| other.digest() == statement.digest());
            let is_replaced = counted().any(|other| other.node() == node && other.position().sequence > sequence);
            if counts || is_replaced || is_withdrawn(evidence.declarations(), statement.operator(), node, sequence, &[statement.digest()]) {
                let logged_by = statement.log_index().or_else(|| evidence.logged_by.get(&statement.digest()).copied());
                self.update(Kind::Rebuild, &verdict.artifact, &evidence.items[&statement.digest()], logged_by, counts);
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
            self.update(Kind::Comparison, flagged.artifact(), item, flagged.log_index(), counts);
        }
    }

    /// Stores a verified finding if it `counts`, and removes it otherwise.
    fn update(&self, kind: Kind, artifact: &ArtifactId, item: &FeedItem, logged_by: Option<u64>, counts: bool) {
        let Some((root, warn)) = &self.0 else { return };
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        let finding =
            Finding { kind, artifact: artifact.clone(), certificate: text(&item.certificate), envelope: text(&item.envelope), logged_by };
        for key in [artifact.digest, key_of(&artifact.slot.package)] {
            let path = root.join(key.to_hex()).join(format!("{}.json", Digest::of(&item.envelope).to_hex()));
            let updated = if counts { store(&path, &finding) } else { found(fs::remove_file(&path)).map(drop) };
            if let Err(error) = updated {
                return warn(&path, &error);
            }
        }
    }

    fn listed(&self, kind: Kind, key: Digest) -> Vec<Finding> {
        self.read_all::<Finding>(&key.to_hex()).into_iter().filter(|finding| finding.kind == kind).collect()
    }

    fn read_all<T: DeserializeOwned>(&self, subdirectory: &str) -> Vec<T> {
        let Some((root, warn)) = &self.0 else { return Vec::new() };
        let directory = root.join(subdirectory);
        let entries = found(fs::read_dir(&directory)).inspect_err(|error| warn(&directory, error)).ok().flatten();
        let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
        let paths = paths.filter(|path| path.extension().is_some_and(|extension| extension == "json"));
        paths.filter_map(|path| found(read(&path)).inspect_err(|error| warn(&path, error)).ok()?).collect()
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

/// Returns whether a reader keeps a result. A risk signal counts too, because only a build can raise some signals.
///
/// A match with a mere signal is not kept, because it could verify its file after a retraction that the reader has not seen.
fn is_kept(result: &RebuildResult) -> bool {
    let has_signal = result.account.as_ref().is_some_and(|account| account.departure().is_some());
    is_finding(result) || (has_signal && !result.outcome.reproduces())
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

fn read<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

fn store(path: &Path, finding: &Finding) -> io::Result<()> {
    let index = |finding: &Finding| finding.logged_by.unwrap_or(u64::MAX);
    if read(path).is_ok_and(|stored| index(&stored) <= index(finding)) { Ok(()) } else { write(path, finding) }
}

fn write(path: &Path, content: &impl Serialize) -> io::Result<()> {
    fs::create_dir_all(quorate_durable::parent(path))?;
    quorate_durable::replace(path, &serde_json::to_vec(content)?)
}
