//! Takes in comparison attestations, from gRPC and from the mesh.

use std::sync::Arc;
use std::time::SystemTime;

use quorate_gossip::Accepted;
use quorate_proto::verified::FeedItem;

use super::Ingest;
use super::request::Request;
use super::under_way::UnderWay;
use crate::metrics::ComparisonCounters;

impl Ingest {
    /// Returns whether this coordinator logs comparisons.
    pub fn logs_comparisons(&self) -> bool {
        self.door.admits_comparisons()
    }

    /// Verifies comparisons and logs the valid ones. Returns one outcome for each item, in order, once they are durable.
    ///
    /// An item is `Unavailable` if the store fails, if comparisons are not logged, or if its operator has used up its daily allowance.
    pub async fn accept_comparisons(&self, items: Vec<FeedItem>) -> Vec<Accepted> {
        let unavailable = vec![Accepted::Unavailable; items.len()];
        if !self.logs_comparisons() {
            return unavailable;
        }
        let door = Arc::clone(&self.door);
        let now = SystemTime::now().into();
        let check = move |share: Vec<FeedItem>| share.into_iter().map(|item| door.check_comparison(item, now)).collect();
        let under_way = UnderWay::begin(&self.under_way, items.len());
        let outcomes = self.try_accept(items, under_way, check, Request::Comparisons).await.unwrap_or(unavailable);
        for outcome in &outcomes {
            match outcome {
                Accepted::New => self.comparisons.count("new"),
                Accepted::Duplicate => self.comparisons.count("duplicate"),
                Accepted::Rejected(reason) => self.metrics.reject(reason),
                _ => self.comparisons.count("unavailable"),
            }
        }
        outcomes
    }

    /// Returns the counters of comparisons.
    pub(crate) fn comparison_counters(&self) -> &ComparisonCounters {
        &self.comparisons
    }
}
