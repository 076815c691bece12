//! The normal form: a canonical listing of members, and its digest.
//!
//! The listing has one line per member, sorted by name. Two archives are equal at the level `normal` exactly when
//! their listings are equal. SPEC normal-form: The listing.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_proto::comparison::{Anomaly, Side};
use quorate_proto::{Digest, NormalDigest};
use sha2::{Digest as _, Sha256};

use crate::archive;
use crate::limits::{LimitError, Limits};
use crate::names;
use crate::reading::{Kind, Member, ReadState, Reading, Summary};

/// First word of every listing. It separates the digest from other SHA-256 digests, and names the version of the
/// profile.
const DOMAIN: &str = "quorate-normal-form/1";

/// First word of listings that have generated files in canonical form.
const MANIFEST_DOMAIN: &str = "quorate-manifest-form/1";

/// The normal form of one archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NormalForm {
    /// The canonical listing, ASCII text.
    pub listing: Vec<u8>,
    /// SHA-256 over the listing.
    pub digest: NormalDigest,
    /// Structural faults that the lint found. An archive with a normal form can have some.
    pub anomalies: Vec<Anomaly>,
}

/// Reasons why an archive has no normal form.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormError {
    /// The archive exceeds a limit.
    #[error("archive exceeds a limit of this comparison")]
    Limit(#[from] LimitError),
    /// The file name does not stand for a known kind of archive.
    #[error("`{file_name}` does not have the file name extension of a supported archive")]
    Opaque {
        /// The file's name.
        file_name: String,
    },
    /// Part of the archive cannot be read.
    #[error("archive is damaged or uses an unsupported feature: {} anomalies found", anomalies.len())]
    Unreadable {
        /// What the lint found.
        anomalies: Vec<Anomaly>,
    },
}

/// Returns the normal form of one archive. The file name decides which format is expected.
pub fn normal_form(bytes: &[u8], file_name: &str, limits: &Limits) -> Result<NormalForm, FormError> {
    let reading = archive::read(bytes, file_name, limits, None)?;
    let anomalies = reading.findings.all(Side::Published);
    match (listing(&reading), reading.state) {
        (Some(listing), _) => Ok(NormalForm { digest: digest(&listing), listing, anomalies }),
        (None, ReadState::Complete) => Err(FormError::Opaque { file_name: names::display(file_name.as_bytes()) }),
        (None, _) => Err(FormError::Unreadable { anomalies }),
    }
}

/// Returns the digests of all files in an archive, as far as it can be read. The file name decides which format is
/// expected. The two tar archives of a Debian package are opened; other nested archives count as files.
pub fn content_digests(bytes: &[u8], file_name: &str, limits: &Limits) -> Result<BTreeSet<Digest>, LimitError> {
    Ok(archive::read(bytes, file_name, limits, None)?.members.iter().filter_map(content_digest).collect())
}

/// The digest of a listing.
pub(crate) fn digest(listing: &[u8]) -> NormalDigest {
    NormalDigest::from_bytes(Sha256::digest(listing).into())
}

/// Returns the listing, or `None` if the archive was not read completely.
pub(crate) fn listing(reading: &Reading<'_>) -> Option<Vec<u8>> {
    let mut listing = Vec::new();
    write_listing(reading, DOMAIN, |member| Some(member.normal()), |line| listing.extend_from_slice(line)).then_some(listing)
}

/// Returns the digest of the listing without holding the listing in memory.
pub(crate) fn normal_digest(reading: &Reading<'_>) -> Option<NormalDigest> {
    digest_of(reading, DOMAIN, |member| Some(member.normal()))
}

/// Returns the digest of the listing that has generated files in canonical form, and lacks the `dropped` folders or signatures.
pub(crate) fn manifest_digest(reading: &Reading<'_>, dropped: &BTreeSet<&[u8]>) -> Option<NormalDigest> {
    digest_of(reading, MANIFEST_DOMAIN, |member| (!dropped.contains(&*member.name)).then(|| member.manifest()))
}

fn digest_of(reading: &Reading<'_>, domain: &str, summary: impl Fn(&Member<'_>) -> Option<Summary>) -> Option<NormalDigest> {
    let mut hash = Sha256::new();
    write_listing(reading, domain, summary, |line| hash.update(line)).then(|| NormalDigest::from_bytes(hash.finalize().into()))
}

/// Passes the line of each member that has a `summary` to `out`. Returns false, without a call of `out`, if there is no listing.
fn write_listing(
    reading: &Reading<'_>,
    domain: &str,
    summary: impl Fn(&Member<'_>) -> Option<Summary>,
    mut out: impl FnMut(&[u8]),
) -> bool {
    if reading.state != ReadState::Complete || reading.container == crate::Container::Opaque {
        return false;
    }
    let mut line = format!("{domain} {}\n", reading.container.word());
    out(line.as_bytes());
    for (_, member) in reading.by_name() {
        let Some(summary) = summary(member) else { continue };
        line.clear();
        write_line(member, summary, &mut line);
        out(line.as_bytes());
    }
    true
}

fn write_line(member: &Member<'_>, Summary { size, digest }: Summary, line: &mut String) {
    line.push(letter(member.kind));
    line.push_str(if member.executable { " x" } else { " -" });
    if let Some(access) = &member.access {
        line.push(':');
        escape(access.as_bytes(), line);
    }
    // Writing to a String cannot fail.
    let _ = write!(line, " {size} ");
    data_encoding::HEXLOWER.encode_append(digest.as_bytes(), line);
    match &member.link {
        Some(target) => {
            line.push_str(" =");
            escape(target, line);
        }
        None => line.push_str(" -"),
    }
    line.push(' ');
    escape(&member.name, line);
    line.push('\n');
}

fn letter(kind: Kind) -> char {
    match kind {
        Kind::File => 'f',
        Kind::Directory => 'd',
        Kind::Symlink => 'l',
        Kind::Hardlink => 'h',
        Kind::Special => 's',
        Kind::Archive => 'a',
    }
}

/// Appends bytes so that a space always ends a field: printable ASCII except `%` stays, all else becomes `%XX`.
fn escape(bytes: &[u8], text: &mut String) {
    for &byte in bytes {
        if byte.is_ascii_graphic() && byte != b'%' {
            text.push(char::from(byte));
        } else {
            // Writing to a String cannot fail.
            let _ = write!(text, "%{byte:02X}");
        }
    }
}

/// Returns the digest of a member's content as results state it. `None` stands for a member without content, or with
/// one that cannot be read.
pub(crate) fn content_digest(member: &Member<'_>) -> Option<Digest> {
    (member.kind == Kind::File && member.content.is_read).then_some(member.content.summary.digest)
}
