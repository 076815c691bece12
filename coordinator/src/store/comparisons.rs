//! Looks up comparison attestations. `docs/spec/storage.md`, section "Leaves".

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{OperatorId, Purl, Timestamp};

use super::index::{IndexError, Order, Scan, behind};
use super::leaf::{self, LeafError};
use super::rows::comparison::{self, ComparedRow, Latest, RELEASES_PREFIX};
use super::rows::numbers;
use super::{NodeSummary, Store, StoreError};

/// The most bytes of one operator's comparisons that are read for a release. That is about 500 comparisons of the usual size. An operator
/// that invents files can therefore neither make a look-up slow, nor displace the comparisons of others.
const OPERATOR_BYTES_MAX: usize = 2 << 20;

/// A comparison attestation in the log.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LoggedComparison {
    /// Its position in the log.
    pub log_index: u64,
    /// The exact bytes of the attestation and of its node's certificate.
    pub item: FeedItem,
}

/// The comparisons of one release.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ReleaseComparisons {
    /// Each node's latest comparison of each file, in the order of the log.
    pub comparisons: Vec<LoggedComparison>,
    /// Whether some files of an operator were left out, because it has compared too many.
    pub truncated: bool,
}

impl LoggedComparison {
    /// Verifies the attestation. Its operator was enrolled when it was logged, and the count decides whether it still is.
    pub fn verify(&self) -> Result<VerifiedComparison, StoreError> {
        let certificate = leaf::certificate(&self.item.certificate)?;
        Ok(VerifiedComparison::verify(&self.item.envelope, &certificate).map_err(LeafError::Entry)?)
    }
}

impl Store {
    /// Returns the comparisons of a release. Qualifiers are ignored, and a package URL without a version has no comparisons.
    pub fn comparisons_of(&self, release: &Purl) -> Result<ReleaseComparisons, StoreError> {
        self.read_comparisons(release, &mut HashMap::new())
    }

    /// Returns the comparisons of each release, in order. The list ends early once it has more than `bytes_max` bytes of envelopes.
    pub fn comparisons_of_all(&self, releases: &[Purl], bytes_max: usize) -> Result<Vec<ReleaseComparisons>, StoreError> {
        let mut certificates = HashMap::new();
        let mut answers = Vec::new();
        let mut bytes = 0;
        for release in releases {
            let answer = self.read_comparisons(release, &mut certificates)?;
            bytes += answer.comparisons.iter().map(|logged| logged.item.envelope.len()).sum::<usize>();
            answers.push(answer);
            if bytes > bytes_max {
                break;
            }
        }
        Ok(answers)
    }

    /// Lists the releases that have comparisons, without qualifiers and in a stable order. `after` is the end of the previous page.
    pub fn compared_releases(&self, after: Option<&Purl>, limit: usize) -> Result<Vec<Purl>, StoreError> {
        let from = after.map_or_else(|| RELEASES_PREFIX.to_vec(), |release| behind(&comparison::release(release)));
        releases_in(self.index.range(from, behind(RELEASES_PREFIX), Order::Ascending), limit)
    }

    /// Lists the releases of a package that have comparisons. If `package` has a version, only that release can be listed.
    pub(crate) fn compared_releases_of(&self, package: &Purl, limit: usize) -> Result<Vec<Purl>, StoreError> {
        releases_in(self.index.scan(&comparison::release(package), Order::Ascending), limit)
    }

    /// Returns the time of one comparison of a release. Only one row is read, because a release can have thousands.
    pub(crate) fn compared_at(&self, release: &Purl) -> Result<Option<Timestamp>, StoreError> {
        let Some(row) = self.index.scan(&comparison::files_prefix(release), Order::Ascending).next() else { return Ok(None) };
        Ok(ComparedRow::read(&row?.1)?.nodes.iter().map(Latest::signed_at).max())
    }

    /// Returns an operator's nodes as [`Self::nodes_of`] does, but a comparison also counts as the last sign of a node.
    pub(crate) fn nodes_last_seen(&self, operator: OperatorId) -> Result<Vec<NodeSummary>, StoreError> {
        let mut nodes = self.nodes_of(operator)?;
        for node in &mut nodes {
            let value = self.index.get(&comparison::last_signed(node.node))?.unwrap_or_default();
            let compared = numbers(&value).first().map(|seconds| Timestamp::from_unix_seconds(seconds.cast_signed()));
            node.last = node.last.max(compared);
        }
        Ok(nodes)
    }

    /// `certificates` keeps the certificates that were read, by their leaves.
    fn read_comparisons(&self, release: &Purl, certificates: &mut HashMap<u64, Vec<u8>>) -> Result<ReleaseComparisons, StoreError> {
        if release.version().is_none() {
            return Ok(ReleaseComparisons::default());
        }
        let (mut latest, truncated) = self.latest_comparisons(release)?;
        latest.sort_unstable_by_key(|latest| latest.leaf);
        // A row that names an unpublished leaf has forgotten the comparison before it. An answer without either would hide a vote.
        if let Some(last) = latest.last().filter(|last| !self.is_published(last.leaf)) {
            return Err(StoreError::Unpublished(last.leaf));
        }
        let mut comparisons = Vec::with_capacity(latest.len());
        for place in latest {
            let certificate = match certificates.entry(place.certificate) {
                Entry::Occupied(known) => known.get().clone(),
                Entry::Vacant(unknown) => unknown.insert(self.leaf(place.certificate)?).clone(),
            };
            let envelope = self.reader.leaf_in(place.leaf, place.range()).map_err(StoreError::io("reading a comparison"))?;
            comparisons.push(LoggedComparison { log_index: place.leaf, item: FeedItem { certificate, envelope } });
        }
        Ok(ReleaseComparisons { comparisons, truncated })
    }

    /// Returns the places of a release's comparisons in the log, and whether some were left out.
    fn latest_comparisons(&self, release: &Purl) -> Result<(Vec<Latest>, bool), StoreError> {
        let prefix = comparison::files_prefix(release);
        let mut rows = self.index.scan(&prefix, Order::Ascending);
        let mut found = Vec::new();
        let mut truncated = false;
        let mut operator = Vec::new();
        let mut bytes = 0;
        while let Some((key, value)) = rows.next().transpose()? {
            if comparison::operator_part(&key) != operator {
                operator = comparison::operator_part(&key).to_vec();
                bytes = 0;
            }
            let row = ComparedRow::read(&value)?;
            bytes += row.nodes.iter().map(|latest| usize::from(latest.bytes)).sum::<usize>();
            if bytes <= OPERATOR_BYTES_MAX {
                found.extend(row.nodes);
            } else {
                truncated = true;
                rows = self.index.range(behind(&operator), behind(&prefix), Order::Ascending);
            }
        }
        Ok((found, truncated))
    }
}

fn releases_in(rows: Scan, limit: usize) -> Result<Vec<Purl>, StoreError> {
    let read = |value: &[u8]| std::str::from_utf8(value).ok()?.parse::<Purl>().ok();
    rows.take(limit).map(|row| Ok(read(&row?.1).ok_or(IndexError::Row("compared release"))?)).collect()
}
