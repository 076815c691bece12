//! Adds comparison attestations to a batch. They belong to no feed and to no slot, so they never cause a tally.

use std::sync::Arc;

use quorate_gossip::Accepted;
use quorate_proto::NodeId;
use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::source_comparison::VerifiedComparison;

use super::{Batch, Leaves};
use crate::store::StoreError;
use crate::store::leaf::LeafError;
use crate::store::rows::comparison::{self, ComparedRow, Latest};
use crate::store::rows::report::{Report, Work};
use crate::store::rows::{numbers, unqualified};

/// A comparison attestation that the door has verified.
#[derive(Clone, Debug)]
pub(crate) struct AdmittedComparison {
    pub(crate) certificate: Arc<VerifiedCertificate>,
    pub(crate) comparison: VerifiedComparison,
    /// Its exact bytes.
    pub(crate) envelope: Vec<u8>,
}

impl Batch<'_> {
    /// Adds a comparison, unless the log has it. `has_room` is asked only about a new comparison, and can put it off.
    pub(crate) fn offer_comparison(
        &mut self,
        item: AdmittedComparison,
        has_room: impl FnOnce(&AdmittedComparison) -> bool,
    ) -> Result<Accepted, StoreError> {
        if self.rows.contains(&comparison::logged(item.comparison.digest()))? {
            return Ok(Accepted::Duplicate);
        }
        if !has_room(&item) {
            return Ok(Accepted::Unavailable);
        }
        let certificate = self.certificate_for(&item.certificate, item.comparison.signed_at())?;
        let bytes = item.envelope.len();
        let leaf = self.push(item.envelope)?;
        self.apply_comparison(Leaves { leaf, certificate, bytes }, &item.comparison)?;
        Ok(Accepted::New)
    }

    pub(super) fn replay_comparison(&mut self, leaf: u64, node: NodeId, bytes: &[u8]) -> Result<(), StoreError> {
        let state = self.state(node).ok_or(LeafError::OutOfPlace(node))?;
        let comparison = VerifiedComparison::verify(bytes, &state.certificate).map_err(LeafError::Entry)?;
        let leaves = Leaves { leaf, certificate: state.row.certificate, bytes: bytes.len() };
        self.apply_comparison(leaves, &comparison)
    }

    /// Adds the rows of the comparison in the batch's last leaf.
    fn apply_comparison(&mut self, leaves: Leaves, comparison: &VerifiedComparison) -> Result<(), StoreError> {
        let artifact = comparison.artifact();
        let release = &artifact.slot.package;
        self.rows.put(comparison::logged(comparison.digest()), leaves.leaf.to_be_bytes().to_vec());
        self.rows.put(comparison::release(release), unqualified(release).into_bytes());

        let key = comparison::file(artifact, comparison.operator());
        let mut row = ComparedRow::read(&self.rows.get(&key)?.unwrap_or_default())?;
        let end = self.bundle_bytes()?.and_then(|end| u32::try_from(end).ok()).unwrap_or(0);
        row.insert(Latest::of(comparison, leaves.leaf, leaves.certificate, leaves.bytes, end));
        self.rows.put(key, row.write());

        let key = comparison::last_signed(comparison.node());
        let signed = u64::try_from(comparison.signed_at().unix_seconds()).unwrap_or(0);
        let last = numbers(&self.rows.get(&key)?.unwrap_or_default()).into_iter().fold(signed, u64::max);
        self.rows.put(key, last.to_be_bytes().to_vec());

        let uploaded = comparison.findings().registry.published_at;
        self.add_report(Report::of(artifact, comparison.operator(), Work::Compared, uploaded, comparison.signed_at()))
    }

    /// Adds a report to the rows behind the coverage figures.
    pub(super) fn add_report(&mut self, report: Option<Report>) -> Result<(), StoreError> {
        if let Some(report) = report {
            self.rows.append(&report.list(), &report.write())?;
        }
        Ok(())
    }
}
