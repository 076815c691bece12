//! Finds the policies in the log.

use std::io;

use quorate_proto::Digest;

use super::formats::{POLICY, split_version};
use super::index::{IndexError, Order};
use super::leaf::LeafError;
use super::{Store, StoreError, rows};

impl Store {
    /// The last leaf with this policy.
    pub(crate) fn policy_leaf(&self, digest: Digest) -> Result<Option<u64>, StoreError> {
        self.index.get(&rows::policy(digest))?.map(|value| leaf_of(&value)).transpose()
    }

    /// The exact bytes of a policy in the log.
    pub(crate) fn policy(&self, digest: Digest) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(leaf) = self.policy_leaf(digest)?.filter(|leaf| *leaf < self.log().published().head.size) else { return Ok(None) };
        self.policy_at(leaf).map(Some)
    }

    /// The exact bytes of all policies in the log, each at the place where it was logged last.
    pub(crate) fn policies(&self) -> Result<Vec<Vec<u8>>, StoreError> {
        let rows = self.index.scan(&rows::policy(Digest::of(b""))[..1], Order::Ascending);
        let mut leaves = rows.map(|row| leaf_of(&row?.1)).collect::<Result<Vec<_>, _>>()?;
        leaves.sort_unstable();
        let size = self.log().published().head.size;
        leaves.into_iter().filter(|leaf| *leaf < size).map(|leaf| self.policy_at(leaf)).collect()
    }

    fn policy_at(&self, leaf: u64) -> Result<Vec<u8>, StoreError> {
        let bytes = self.leaf(leaf)?;
        let (_, policy) = split_version(&POLICY, &bytes).map_err(LeafError::Policy)?;
        Ok(policy.to_vec())
    }

    /// The leaf of this policy, if the log has no other one after it.
    pub(crate) fn leaf_if_last_policy(&self, digest: Digest) -> Result<Option<u64>, StoreError> {
        let Some(own) = self.policy_leaf(digest)? else { return Ok(None) };
        Ok((own == self.last_policy_leaf()?).then_some(own))
    }

    /// The leaf of the last policy, or 0. No membership begins after it.
    pub(crate) fn last_policy_leaf(&self) -> Result<u64, StoreError> {
        let mut rows = self.index.scan(&rows::policy(Digest::from_bytes([0; 32]))[..1], Order::Ascending);
        rows.try_fold(0, |last, row| Ok(leaf_of(&row?.1)?.max(last)))
    }

    /// Whether another policy than `running` waits to take effect.
    pub(crate) fn is_policy_replaced(&self, running: &[u8]) -> io::Result<bool> {
        self.state.has_replaced_policy(running)
    }

    /// The size of the log, also if another process writes it.
    pub(crate) fn present_size(&self) -> Result<u64, StoreError> {
        self.register.load(self.log().published().head.size)
    }
}

fn leaf_of(value: &[u8]) -> Result<u64, StoreError> {
    Ok(u64::from_be_bytes(value.try_into().map_err(|_| IndexError::Row("policy"))?))
}
