//! The signed source comparisons in a pack. Unlike its verdicts, they are verified and counted by the reader.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Purl};

use super::section::{self, Section};
use super::{Pack, PackError, end_of_lines, unreadable};
use crate::file_comparisons::FileComparisons;
use crate::policy::Policy;

/// The beginning of a certificate's line. Its envelope follows.
const CERTIFICATE: &str = "certificate\t";

/// The beginning of a comparison's line.
const COMPARISON: &str = "comparison\t";

/// Where the certificates and the comparisons are in a pack's text.
#[derive(Debug)]
pub(super) struct PackedComparisons {
    certificates: Vec<PackedCertificate>,
    lines: Section,
}

#[derive(Debug)]
struct PackedCertificate {
    envelope: Range<usize>,
    /// The certificate, verified when a comparison first needs it. `None` if it is not valid.
    verified: OnceLock<Option<VerifiedCertificate>>,
}

impl PackedComparisons {
    /// Finds the certificates and the comparisons that begin at `start`. Also returns where they end.
    pub(super) fn find(text: &str, start: usize) -> (Self, usize) {
        let mut certificates = Vec::new();
        let mut start = start;
        for line in text[start..].split_inclusive('\n').take_while(|line| line.starts_with(CERTIFICATE)) {
            let envelope = start + CERTIFICATE.len()..start + line.trim_end_matches('\n').len();
            certificates.push(PackedCertificate { envelope, verified: OnceLock::new() });
            start += line.len();
        }
        let end = end_of_lines(text, start, COMPARISON);
        (Self { certificates, lines: Section::new(start..end, COMPARISON) }, end)
    }
}

impl Pack {
    /// Verifies and counts the source comparisons of a release's files. `policy` is the one with which the pack was opened.
    pub fn comparisons_of(&self, policy: &Policy, release: &Purl) -> Result<Vec<FileComparisons>, PackError> {
        let mut files = self.comparisons_in_any_registry(policy, release)?;
        files.retain(|file| file.verdict.artifact.slot.is_of(release));
        Ok(files)
    }

    /// Answers as [`Self::comparisons_of`] does, but ignores the qualifiers of package URLs.
    pub fn comparisons_in_any_registry(&self, policy: &Policy, release: &Purl) -> Result<Vec<FileComparisons>, PackError> {
        let is_of_release = |line: &&str| {
            let package = section::sorted_part(line).split('\t').next().and_then(|text| text.parse::<Purl>().ok());
            // The lines of `1.0.1` begin like those of `1.0`, and need not be verified.
            package.is_none_or(|package| release.version().is_none() || package.version() == release.version())
        };
        let lines = self.comparisons.lines.near(&self.text, release).filter(is_of_release);
        let signed = lines.map(|line| self.verify(policy, line).ok_or_else(|| unreadable(line)));
        // No declarations are needed, because the pack's signer has left out the comparisons that are retracted or revoked.
        Ok(FileComparisons::count(policy, signed.collect::<Result<_, _>>()?, &[]))
    }

    fn verify(&self, policy: &Policy, line: &str) -> Option<(VerifiedComparison, FeedItem)> {
        let (rest, envelope) = line.rsplit_once('\t')?;
        let (file, number) = rest.rsplit_once('\t')?;
        let packed = self.comparisons.certificates.get(number.parse::<usize>().ok()?)?;
        let certificate = self.text[packed.envelope.clone()].as_bytes();
        let verified = packed.verified.get_or_init(|| VerifiedCertificate::verify(certificate, policy.enrolled()).ok());
        let comparison = VerifiedComparison::verify(envelope.as_bytes(), verified.as_ref()?).ok()?;
        let item = FeedItem { certificate: certificate.to_vec(), envelope: envelope.as_bytes().to_vec() };
        (file == file_columns(comparison.artifact())).then_some((comparison, item))
    }
}

/// Returns the lines for the certificates, followed by those for the comparisons.
///
/// A verified envelope is canonical JSON, so it contains neither a tab nor a line feed.
pub(super) fn to_lines(files: &[FileComparisons]) -> Vec<String> {
    let certificates: BTreeSet<_> = files.iter().flat_map(|file| &file.items).map(|item| &item.certificate).collect();
    let certificates = Vec::from_iter(certificates);
    let mut lines = Vec::new();
    for file in files {
        let columns = file_columns(&file.verdict.artifact);
        for FeedItem { certificate, envelope } in &file.items {
            let number = certificates.partition_point(|other| *other < certificate);
            lines.push(format!("{columns}\t{number}\t{}\n", String::from_utf8_lossy(envelope)));
        }
    }
    section::sort(&mut lines);
    let certificates = certificates.into_iter().map(|envelope| format!("{CERTIFICATE}{}\n", String::from_utf8_lossy(envelope)));
    certificates.chain(lines.into_iter().map(|line| format!("{COMPARISON}{line}"))).collect()
}

fn file_columns(ArtifactId { slot, digest }: &ArtifactId) -> String {
    format!("{}\t{}\t{}", digest.to_hex(), slot.package, slot.file)
}
