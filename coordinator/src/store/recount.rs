//! Lists the slots that have a verdict, page by page, so that the tally can count them again after a change of the policy.

use quorate_proto::Digest;

use super::index::Order;
use super::rows::{self, SlotKey};
use super::{Store, StoreError};

impl Store {
    /// Returns the leaf before which verdicts cover every result, and whether all of those verdicts hold under `policy`.
    pub(crate) fn tallied(&self, policy: Digest) -> Result<(u64, bool), StoreError> {
        Ok(self.index.get(rows::TALLIED_KEY)?.and_then(|value| rows::read_tallied(&value, policy)).unwrap_or((0, true)))
    }

    /// Returns up to `count` slots whose latest verdict is at the leaf `from` or later, each with that leaf, the oldest first.
    pub(crate) fn slots_with_verdicts(&self, from: u64, count: usize) -> Result<Vec<(SlotKey, u64)>, StoreError> {
        let end = [rows::listing(rows::LISTING_PREFIX, from), vec![0]].concat();
        let mut slots = Vec::new();
        for row in self.index.range(rows::LISTING_PREFIX.to_vec(), end, Order::Descending).take(count) {
            let (key, value) = row?;
            slots.push((rows::read_listing(&value)?.0.slot, rows::listed_leaf(&key)?));
        }
        Ok(slots)
    }
}
