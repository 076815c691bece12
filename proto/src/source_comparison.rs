//! Comparison attestations, `urn:quorate:source-comparison/v1`: what one node found when it compared a published file with its source.
//!
//! Nothing was built, so a comparison is never a rebuild attestation. It is not part of the node's feed either, because earlier releases
//! stop reading a feed at an entry that they do not know. Implements `docs/spec/comparisons.md`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::account::{Account, CHANGES_LISTED_MAX, Conclusion};
use crate::certificate::VerifiedCertificate;
use crate::dsse::{DsseError, Envelope};
use crate::position::FeedItem;
use crate::result::{Builder, RESULT_ENVELOPE_BYTES_MAX, RegistryView, Source, is_commit};
use crate::statement::{Predicate, Statement, Subject};
use crate::track_record::{Departure, Weight};
use crate::verified::{CLOCK_SKEW_MAX, RejectError, open};
use crate::{ArtifactId, ArtifactSlot, Digest, FileName, NodeId, OperatorId, Purl, SecretKey, Timestamp};

/// The version of the rules by which this program compares a package with its source.
pub const COMPARISON_RULES: u32 = 2;

/// The most paths that a [`FileList`] names.
pub const PATHS_LISTED_MAX: usize = 32;
/// The longest path that a [`FileList`] names, in bytes. A file with a longer path is only counted.
pub const PATH_BYTES_MAX: usize = 200;
/// The most checksums that a comparison states.
const CHECKSUMS_MAX: usize = 4;
/// The longest checksum, in bytes. A SHA-512 has 135.
const CHECKSUM_BYTES_MAX: usize = 160;

/// The predicate of a comparison attestation. Its subject is the published file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ComparisonAttestation {
    /// The release.
    #[serde(deserialize_with = "crate::purl::deserialize_canonical")]
    pub package: Purl,
    /// The operator that is responsible for the node.
    pub operator: OperatorId,
    /// The node that signed the attestation.
    pub node: NodeId,
    /// What the node found.
    pub findings: ComparisonFindings,
    /// The program that compared.
    pub builder: Builder,
    /// The time of signing. The node's certificate must be valid then.
    pub signed_at: Timestamp,
}

/// What a source comparison found about one published file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ComparisonFindings {
    /// The version of the rules that the node compared by. It is absent in version 1, whose `checked` may be wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<u32>,
    /// The published file, as the node saw it on the registry.
    pub registry: RegistryView,
    /// The file's other checksums, such as `sha512:` and hex digits, because npm's lock files do not pin a SHA-256.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub checksums: BTreeSet<String>,
    /// The release's commit, if one was found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The conclusion and the risk signals.
    pub account: Account,
    /// Which of the package's code files the commit confirms.
    pub files: ComparedFiles,
    /// The envelope digest of the rebuild attestation that this comparison restates. A retraction of that one withdraws both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restates: Option<Digest>,
}

/// The code files of a package, by how far a comparison has checked them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ComparedFiles {
    /// The worst status of any file. It can be worse than the lists show, for example if the package was too large to read.
    pub status: CodeStatus,
    /// The files that the commit confirms.
    #[serde(default, skip_serializing_if = "FileList::is_empty")]
    pub checked: FileList,
    /// The files that only a rebuild could confirm.
    #[serde(default, skip_serializing_if = "FileList::is_empty")]
    pub unchecked: FileList,
    /// The files that should be in the commit, and are not.
    #[serde(default, skip_serializing_if = "FileList::is_empty")]
    pub unexplained: FileList,
}

/// How far a comparison has checked some code, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CodeStatus {
    /// The commit confirms the code.
    Checked,
    /// Nothing confirms the code, and nothing speaks against it.
    Unchecked,
    /// The code should be in the commit, and is not.
    Unexplained,
}

/// A number of files, with the paths of the first ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FileList {
    /// The number of files.
    pub count: u32,
    /// At most [`PATHS_LISTED_MAX`] of their paths. The publisher chose these texts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
}

/// The node that signs a comparison, and the time at which it does.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct ComparisonSigner<'a> {
    key: &'a SecretKey,
    operator: OperatorId,
    builder: &'a Builder,
    now: Timestamp,
}

/// A comparison attestation that a certified node of an enrolled operator has signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedComparison {
    attestation: ComparisonAttestation,
    artifact: ArtifactId,
    digest: Digest,
    log_index: Option<u64>,
}

impl ComparisonFindings {
    /// Creates findings without a commit or further checksums.
    pub fn new(registry: RegistryView, account: Account, files: ComparedFiles) -> Self {
        Self { rules: Some(COMPARISON_RULES), registry, checksums: BTreeSet::new(), source: None, account, files, restates: None }
    }

    /// Returns whether the comparison speaks against the file: it found unexplained code or a trust downgrade.
    pub fn is_flagged(&self) -> bool {
        let Account { conclusion, .. } = self.account;
        conclusion.accuses()
            || conclusion == Conclusion::TooDifferent
            || self.account.departure() == Some(Weight::Downgraded)
            || self.files.status == CodeStatus::Unexplained
    }

    /// Returns whether the commit confirms all of the file's code, and nothing speaks against the file. It may still have risk signals.
    pub fn is_checked(&self) -> bool {
        self.files.status == CodeStatus::Checked && !self.is_flagged()
    }

    /// Returns whether the findings say as much as a comparison by this program would: they follow its rules, and name a commit.
    pub fn is_conclusive(&self) -> bool {
        self.rules >= Some(COMPARISON_RULES) && self.account.commit.is_some()
    }

    /// Removes the details that decide nothing. A publisher can make them long on purpose.
    fn remove_details(&mut self) {
        for list in [&mut self.files.checked, &mut self.files.unchecked, &mut self.files.unexplained] {
            list.paths.clear();
        }
        // The kind of source stays, because a policy can refuse it.
        if let Some(source) = &mut self.source {
            source.uri.clear();
            source.commit.take_if(|id| !is_commit(id));
            source.tree = None;
            source.reference = None;
            source.directory = None;
            source.evidence = None;
            source.signature = None;
        }
        if let Some(record) = &mut self.account.track_record {
            record.since = None;
            for departure in &mut record.departures {
                *departure = Departure::new(departure.weight, departure.kind);
            }
        }
        self.registry.url.clear();
        self.account.commit.take_if(|id| !is_commit(id));
        self.account.changes.clear();
        self.account.unstamped.clear();
        self.account.repository = None;
        self.account.named_repository = None;
        self.account.predecessor = None;
        self.account.attested = None;
    }
}

impl ComparedFiles {
    /// Creates empty lists. `status` is that of the files which will not be [added](Self::add).
    pub fn new(status: CodeStatus) -> Self {
        Self { status, checked: FileList::default(), unchecked: FileList::default(), unexplained: FileList::default() }
    }

    /// Counts a file, and names it if its list has room.
    pub fn add(&mut self, path: &str, status: CodeStatus) {
        self.status = self.status.max(status);
        let list = match status {
            CodeStatus::Checked => &mut self.checked,
            CodeStatus::Unchecked => &mut self.unchecked,
            CodeStatus::Unexplained => &mut self.unexplained,
        };
        list.count = list.count.saturating_add(1);
        if list.paths.len() < PATHS_LISTED_MAX && path.len() <= PATH_BYTES_MAX {
            list.paths.push(path.to_owned());
        }
    }

    fn check(&self) -> Result<(), String> {
        let lists =
            [(&self.checked, CodeStatus::Checked), (&self.unchecked, CodeStatus::Unchecked), (&self.unexplained, CodeStatus::Unexplained)];
        for (list, status) in lists {
            if list.paths.len() > PATHS_LISTED_MAX.min(list.count as usize) {
                return Err(format!("a list in `files` has more paths than its `count`, or more than {PATHS_LISTED_MAX}"));
            }
            if list.paths.iter().any(|path| path.len() > PATH_BYTES_MAX) {
                return Err(format!("a path in `files` has more than {PATH_BYTES_MAX} bytes"));
            }
            if !list.is_empty() && status > self.status {
                return Err("`files.status` is better than the status of a listed file".to_owned());
            }
        }
        Ok(())
    }
}

impl FileList {
    /// Returns whether there are no files.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }
}

impl<'a> ComparisonSigner<'a> {
    /// Creates a signer from a node's key, its operator and its program.
    pub fn new(key: &'a SecretKey, operator: OperatorId, builder: &'a Builder, now: Timestamp) -> Self {
        Self { key, operator, builder, now: now.whole_seconds() }
    }

    /// Signs the findings about `artifact`. If they exceed a limit, the details that decide nothing are left out, because peers would
    /// otherwise refuse the attestation and penalise the node for a publisher's texts.
    pub fn sign(self, artifact: &ArtifactId, mut findings: ComparisonFindings) -> Envelope {
        // A comparison has no evidence files, and a whole registry's committers do not belong in a log that is never pruned.
        findings.account.report = None;
        if let Some(record) = &mut findings.account.track_record {
            record.people.clear();
        }
        let attestation = ComparisonAttestation {
            package: artifact.slot.package.clone(),
            operator: self.operator,
            node: self.key.node_id(),
            findings,
            builder: self.builder.clone(),
            signed_at: self.now,
        };
        let mut statement = Statement::new(vec![Subject::new(artifact.slot.file.as_str(), artifact.digest)], attestation);
        let envelope = Envelope::sign(statement.to_payload(), self.key);
        if envelope.bytes().len() <= RESULT_ENVELOPE_BYTES_MAX && statement.predicate.check(&statement.subject).is_ok() {
            return envelope;
        }
        statement.predicate.findings.remove_details();
        Envelope::sign(statement.to_payload(), self.key)
    }
}

impl Predicate for ComparisonAttestation {
    const TYPE: &'static str = "urn:quorate:source-comparison/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let [subject] = subject else {
            return Err(format!("a source comparison must have one subject, not {}", subject.len()));
        };
        subject.name.parse::<FileName>().map_err(|error| error.to_string())?;
        if self.package.version().is_none() {
            return Err(format!("package URL {} has no version", self.package));
        }
        if !self.signed_at.is_whole_seconds() {
            return Err("`signedAt` has a fraction of a second".to_owned());
        }
        let ComparisonFindings { checksums, source, account, files, .. } = &self.findings;
        if checksums.len() > CHECKSUMS_MAX {
            return Err(format!("`checksums` has {} elements, limit {CHECKSUMS_MAX}", checksums.len()));
        }
        if checksums.iter().any(|checksum| checksum.len() > CHECKSUM_BYTES_MAX) {
            return Err(format!("an element of `checksums` has more than {CHECKSUM_BYTES_MAX} bytes"));
        }
        if account.changes.len() > CHANGES_LISTED_MAX {
            return Err(format!("`account` lists {} changes, limit {CHANGES_LISTED_MAX}", account.changes.len()));
        }
        source.iter().try_for_each(Source::check)?;
        files.check()
    }
}

impl Statement<ComparisonAttestation> {
    /// Returns the published file that was compared.
    pub fn artifact(&self) -> ArtifactId {
        let subject = &self.subject[0];
        let file = subject.name.parse().expect("`check` accepted the name when the statement was parsed");
        ArtifactId { slot: ArtifactSlot { package: self.predicate.package.clone(), file }, digest: subject.digest.sha256 }
    }
}

impl VerifiedComparison {
    /// Verifies an attestation together with its node's certificate.
    pub fn verify_item(item: &FeedItem, enrolled: &BTreeSet<OperatorId>) -> Result<Self, RejectError> {
        let certificate = VerifiedCertificate::verify(&item.certificate, enrolled).map_err(RejectError::Certificate)?;
        Self::verify(&item.envelope, &certificate)
    }

    /// Verifies an envelope of a node whose certificate is known.
    pub fn verify(envelope: &[u8], certificate: &VerifiedCertificate) -> Result<Self, RejectError> {
        let envelope = open(envelope, certificate)?;
        let statement = Statement::<ComparisonAttestation>::parse(envelope.payload()).map_err(RejectError::Statement)?;
        let artifact = statement.artifact();
        let attestation = statement.predicate;
        if attestation.node != certificate.node() {
            return Err(RejectError::Envelope(DsseError::Signature));
        }
        // Otherwise another operator could certify the same node key, and claim its comparisons.
        if attestation.operator != certificate.operator() {
            return Err(RejectError::ForeignOperator(attestation.operator));
        }
        if !certificate.covers(attestation.signed_at) {
            return Err(RejectError::ExpiredCertificate { signed_at: attestation.signed_at, not_after: certificate.not_after() });
        }
        Ok(Self { attestation, artifact, digest: envelope.digest(), log_index: None })
    }

    /// Sets the index in the log that decides which operators had joined before this comparison.
    #[must_use]
    pub fn logged_at(self, index: u64) -> Self {
        Self { log_index: Some(index), ..self }
    }

    /// Returns the index that [`Self::logged_at`] has set.
    pub const fn log_index(&self) -> Option<u64> {
        self.log_index
    }

    /// Returns the published file that was compared.
    pub const fn artifact(&self) -> &ArtifactId {
        &self.artifact
    }

    /// Returns what the node found.
    pub const fn findings(&self) -> &ComparisonFindings {
        &self.attestation.findings
    }

    /// Returns the operator that is responsible for the node.
    pub const fn operator(&self) -> OperatorId {
        self.attestation.operator
    }

    /// Returns the node that signed the attestation.
    pub const fn node(&self) -> NodeId {
        self.attestation.node
    }

    /// Returns the time of signing, by the node's own clock.
    pub const fn signed_at(&self) -> Timestamp {
        self.attestation.signed_at
    }

    /// Returns the SHA-256 of the envelope.
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns whether the attestation was signed further in the future than clocks may differ. A receiver refuses such an attestation.
    pub fn is_ahead_of(&self, now: Timestamp) -> bool {
        self.signed_at() > now.plus(CLOCK_SKEW_MAX)
    }
}
