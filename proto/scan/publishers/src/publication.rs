//! A publisher's file, once every signature in it has been verified.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::feed::{FeedHead, FeedStep};
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{Digest, NodeId, OperatorId, Timestamp};

use crate::FILE_BYTES_MAX;
use crate::error::ReadError;
use crate::header::as_written;
use crate::header::{Expected, Header};

pub(crate) const CERTIFICATE: &[u8] = b"certificate ";
pub(crate) const RESULT: &[u8] = b"result ";
pub(crate) const RETRACTION: &[u8] = b"retraction ";

/// A verified file of a publisher.
#[derive(Clone, Debug)]
pub struct Publication {
    header: Header,
    bytes: Vec<u8>,
    runs: Vec<Run>,
    retractions: Vec<VerifiedDeclaration>,
}

/// The results that one run of the publisher's job has signed. They are the whole feed of a node key that is never used again.
#[derive(Clone, Debug)]
pub struct Run {
    certificate: VerifiedCertificate,
    head: FeedHead,
    results: Vec<(VerifiedStatement, Vec<u8>)>,
}

impl Publication {
    /// Verifies a file under the publisher's `key`. `seen` is the time of the newest file of this publisher that the caller has seen.
    pub fn verify(bytes: &[u8], key: OperatorId, seen: Option<Timestamp>, now: Timestamp) -> Result<Self, ReadError> {
        Self::read(bytes.to_vec(), Expected { key: Some(key), seen, now })
    }

    /// Returns the time of a file, after verifying only its header.
    pub fn time_of(bytes: &[u8], key: OperatorId, now: Timestamp) -> Result<Timestamp, ReadError> {
        Ok(Header::verify(bytes, Expected { key: Some(key), seen: None, now })?.signed_at)
    }

    pub(crate) fn read(bytes: Vec<u8>, expected: Expected) -> Result<Self, ReadError> {
        if bytes.len() > FILE_BYTES_MAX {
            return Err(ReadError::Oversized);
        }
        let bytes = as_written(bytes);
        let header = Header::verify(&bytes, expected)?;
        let entries = &bytes[header.end..];
        if Digest::of(entries) != header.entries {
            return Err(ReadError::forged("its entries are not those that the publisher signed"));
        }
        let mut publication = Self { header, bytes: Vec::new(), runs: Vec::new(), retractions: Vec::new() };
        let mut nodes = BTreeSet::new();
        for (index, line) in entries.split_inclusive(|byte| *byte == b'\n').enumerate() {
            let added = line.strip_suffix(b"\n").and_then(|line| publication.add(line, &mut nodes));
            added.ok_or_else(|| ReadError::Forged(format!("line {} is not a valid entry", index + 3)))?;
        }
        Ok(Self { bytes, ..publication })
    }

    /// Verifies a line and adds its entry. `nodes` has the keys of the runs so far. Returns `None` if the line is not valid.
    fn add(&mut self, line: &[u8], nodes: &mut BTreeSet<NodeId>) -> Option<()> {
        let Header { operator, signed_at, .. } = self.header;
        if let Some(envelope) = line.strip_prefix(CERTIFICATE) {
            let certificate = VerifiedCertificate::verify(envelope, &BTreeSet::from([operator])).ok()?;
            nodes.insert(certificate.node()).then(|| self.runs.push(Run { certificate, head: FeedHead::default(), results: Vec::new() }))
        } else if let Some(envelope) = line.strip_prefix(RESULT) {
            let run = self.runs.last_mut()?;
            let result = VerifiedStatement::verify(envelope, &run.certificate).ok().filter(|result| result.signed_at() <= signed_at)?;
            let FeedStep::Append(head) = run.head.step(&result.position(), result.digest()) else { return None };
            run.head = head;
            run.results.push((result, envelope.to_vec()));
            Some(())
        } else {
            let declared = VerifiedDeclaration::verify(line.strip_prefix(RETRACTION)?).ok()?;
            let is_valid = retracted_by(&declared).is_some() && declared.declaration().signed_at() <= signed_at;
            (is_valid && declared.signer() == operator.into()).then(|| self.retractions.push(declared))
        }
    }

    /// Returns the publisher's key.
    pub const fn operator(&self) -> OperatorId {
        self.header.operator
    }

    /// Returns the time at which the file was signed.
    pub const fn signed_at(&self) -> Timestamp {
        self.header.signed_at
    }

    /// Returns the latest result about each artifact, unless it is retracted.
    pub fn results(&self) -> impl Iterator<Item = &VerifiedStatement> {
        let retracted: BTreeSet<_> = self.retractions.iter().filter_map(retracted_by).collect();
        let latest: BTreeMap<_, _> = self.runs.iter().flat_map(Run::results).map(|result| (result.artifact(), result)).collect();
        latest.into_values().filter(move |result| !retracted.contains(&result.digest()))
    }

    /// Returns the runs, the oldest first.
    pub fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// Returns the retractions of results that the publisher has corrected.
    pub fn retractions(&self) -> &[VerifiedDeclaration] {
        &self.retractions
    }

    /// Returns the file.
    pub fn bytes(&self) -> Vec<u8> {
        self.bytes.clone()
    }
}

impl Run {
    /// Returns the run's node key.
    pub fn node(&self) -> NodeId {
        self.certificate.node()
    }

    /// Returns all results of the run, including those that were replaced later.
    pub fn results(&self) -> impl Iterator<Item = &VerifiedStatement> {
        self.results.iter().map(|(result, _)| result)
    }

    /// Returns the same results as the items of a feed.
    pub fn items(&self) -> Vec<FeedItem> {
        let certificate = self.certificate.bytes();
        self.results.iter().map(|(_, envelope)| FeedItem { certificate: certificate.to_vec(), envelope: envelope.clone() }).collect()
    }

    /// Returns the run's lines in the file.
    pub(crate) fn lines(&self) -> Vec<u8> {
        let results = self.results.iter().map(|(_, envelope)| line(RESULT, envelope));
        std::iter::once(line(CERTIFICATE, self.certificate.bytes())).chain(results).collect::<Vec<_>>().concat()
    }
}

/// Returns the digest of the statement that a declaration retracts, if it is a retraction.
pub(crate) fn retracted_by(declared: &VerifiedDeclaration) -> Option<Digest> {
    if let Declaration::Retraction(retraction) = declared.declaration() { Some(retraction.statement) } else { None }
}

pub(crate) fn line(kind: &[u8], envelope: &[u8]) -> Vec<u8> {
    [kind, envelope, b"\n"].concat()
}
