//! The first two lines of the file: its format marker, and the statement in which the publisher signs the rest.

use quorate_proto::dsse::Envelope;
use quorate_proto::format::{Format, FormatError};
use quorate_proto::statement::{Predicate, Statement, Subject};
use quorate_proto::verified::CLOCK_SKEW_MAX;
use quorate_proto::{Digest, OperatorId, SecretKey, Timestamp};
use serde::{Deserialize, Serialize};

use crate::error::ReadError;

const FORMAT: Format = Format { name: "quorate-publication", version: 1 };

/// The size limit of the marker and the header together.
pub(crate) const HEADER_BYTES_MAX: usize = 2048;

/// The name of the header's subject, which is everything after the second line.
const SUBJECT: &str = "entries";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Signing {
    operator: OperatorId,
    signed_at: Timestamp,
}

impl Predicate for Signing {
    const TYPE: &'static str = "urn:quorate:publication/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if !matches!(subject, [only] if only.name == SUBJECT) {
            return Err(format!("the only subject must be `{SUBJECT}`"));
        }
        if self.signed_at.is_whole_seconds() { Ok(()) } else { Err("a time has a fraction of a second".to_owned()) }
    }
}

/// What a reader requires of a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Expected {
    /// The publisher's key. `None` accepts the key that the file names.
    pub(crate) key: Option<OperatorId>,
    /// The time of the newest file that the reader has seen.
    pub(crate) seen: Option<Timestamp>,
    pub(crate) now: Timestamp,
}

/// A header with a valid signature.
#[derive(Clone, Debug)]
pub(crate) struct Header {
    pub(crate) operator: OperatorId,
    pub(crate) signed_at: Timestamp,
    /// The digest of the entries.
    pub(crate) entries: Digest,
    /// The position of the first entry in the file [as it was written](as_written).
    pub(crate) end: usize,
}

impl Header {
    /// Returns the first two lines of a file with these entries.
    pub(crate) fn sign(entries: &[u8], root: &SecretKey, signed_at: Timestamp) -> Vec<u8> {
        let subject = Subject::new(SUBJECT, Digest::of(entries));
        let statement = Statement::new(vec![subject], Signing { operator: root.operator_id(), signed_at });
        [FORMAT.marker().as_bytes(), b"\n", Envelope::sign(statement.to_payload(), root).bytes(), b"\n"].concat()
    }

    /// Verifies the header of a file. The first [`HEADER_BYTES_MAX`] bytes are enough for that.
    pub(crate) fn verify(file: &[u8], expected: Expected) -> Result<Self, ReadError> {
        let start = &as_written(file[..file.len().min(HEADER_BYTES_MAX)].to_vec())[..];
        match FORMAT.read_first_line(start) {
            Ok(Some(_)) => {}
            Err(newer @ FormatError::Newer { .. }) => return Err(ReadError::NewerFormat(newer)),
            _ => return Err(ReadError::OtherContent),
        }
        let malformed = || ReadError::forged("its header is malformed");
        let lines: Vec<_> = start.splitn(3, |byte| *byte == b'\n').collect();
        let [marker, header, _] = lines[..] else { return Err(malformed()) };
        let envelope = Envelope::parse(header, HEADER_BYTES_MAX).map_err(|_| malformed())?;
        let statement = Statement::<Signing>::parse(envelope.payload()).map_err(|_| malformed())?;
        let Signing { operator, signed_at } = statement.predicate;
        if expected.key.is_some_and(|key| key != operator) || envelope.verify(&operator).is_err() {
            return Err(ReadError::forged("the publisher's key did not sign it"));
        }
        if signed_at > expected.now.plus(CLOCK_SKEW_MAX) {
            return Err(ReadError::Future { signed_at });
        }
        if let Some(seen) = expected.seen.filter(|seen| signed_at < *seen) {
            return Err(ReadError::Older { signed_at, seen });
        }
        Ok(Self { operator, signed_at, entries: statement.subject[0].digest.sha256, end: marker.len() + header.len() + 2 })
    }
}

/// Removes a byte order mark and carriage returns, which git or a host may have added. A publisher never writes either.
pub(crate) fn as_written(mut file: Vec<u8>) -> Vec<u8> {
    if file.starts_with(BYTE_ORDER_MARK) {
        file.drain(..BYTE_ORDER_MARK.len());
    }
    file.retain(|byte| *byte != b'\r');
    file
}
