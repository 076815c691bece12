//! Serves the feeds to the mesh. Every call runs on a thread that may block, because entries are flushed to disk under the
//! one lock that all calls need.

use quorate_gossip::store::WANTED_MAX;
use quorate_gossip::{Accepted, FeedStore};
use quorate_proto::feed::FeedHead;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, NodeId, Timestamp};

use super::Feeds;

impl FeedStore for Feeds {
    async fn heads(&self) -> Vec<(NodeId, FeedHead)> {
        self.blocking(Self::heads_held).await.unwrap_or_default()
    }

    async fn entries(&self, node: NodeId, from: u64, bytes_max: usize) -> Vec<FeedItem> {
        self.blocking(move |feeds| feeds.0.items(node, from, bytes_max).map_err(log).ok()).await.flatten().unwrap_or_default()
    }

    async fn blob(&self, digest: Digest) -> Option<Vec<u8>> {
        self.blocking(move |feeds| feeds.blobs().get(digest).map_err(log).ok().flatten()).await.flatten()
    }

    async fn accept(&self, items: Vec<FeedItem>) -> Vec<Accepted> {
        let now = Timestamp::from(std::time::SystemTime::now());
        self.blocking(move |feeds| feeds.accept_items(&items, now)).await.unwrap_or_default()
    }

    async fn accept_comparisons(&self, items: Vec<FeedItem>) -> Vec<Accepted> {
        let now = Timestamp::from(std::time::SystemTime::now());
        let check =
            move |feeds: &Self| items.iter().map(|item| Accepted::of_comparison(&feeds.0.door.verify_comparison(item), now)).collect();
        self.blocking(check).await.unwrap_or_default()
    }

    async fn wanted_blobs(&self) -> Vec<Digest> {
        self.blocking(|feeds| feeds.0.lock().wanted.some(WANTED_MAX, feeds.0.began.elapsed())).await.unwrap_or_default()
    }

    async fn put_blob(&self, bytes: Vec<u8>) {
        self.blocking(move |feeds| {
            let digest = Digest::of(&bytes);
            let mut state = feeds.0.lock();
            if state.wanted.contains(digest) && feeds.blobs().put(&bytes).map_err(log).is_ok() {
                state.wanted.remove(digest);
                if state.own_evidence.contains(digest) {
                    state.keep_as_own(digest, Some(bytes.len() as u64));
                } else {
                    state.evidence.insert(digest, bytes.len() as u64);
                }
            }
        })
        .await;
    }
}

impl Feeds {
    fn heads_held(&self) -> Vec<(NodeId, FeedHead)> {
        let state = self.0.lock();
        state.feeds.iter().map(|(node, feed)| (*node, feed.head())).filter(|(_, head)| head.next() > 0).collect()
    }

    /// Runs `work` on a thread that may block. Returns `None` if `work` panics.
    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce(&Self) -> T + Send + 'static) -> Option<T> {
        let feeds = self.clone();
        tokio::task::spawn_blocking(move || work(&feeds)).await.ok()
    }
}

fn log(error: impl std::error::Error) {
    tracing::error!(%error, "cannot read or write the stored feeds");
}

#[cfg(test)]
mod tests {
    use quorate_gossip::store::reason;
    use quorate_proto::source_comparison::CodeStatus;
    use quorate_tests::compared::{findings, signed};
    use quorate_tests::{Member, artifact};

    use super::*;
    use crate::blob::BlobStore;
    use crate::feed::{Own, begin};

    #[tokio::test]
    async fn comparisons_of_peers_are_verified_and_not_stored() {
        let now = crate::feed::now().unix_seconds();
        let [own, other, stranger] = [1, 2, 3].map(|seed| Member::with_validity(seed, 0, now - 86_400, now + 86_400));
        let dir = tempfile::tempdir().expect("a temporary directory");
        begin(dir.path(), &own.node()).expect("an empty feed");
        let blobs = BlobStore::open(&dir.path().join("blobs")).expect("an empty store");
        let enrolled = [own.operator(), other.operator()].into();
        let feeds = Feeds::open(dir.path(), Own { node: own.node(), operator: own.operator() }, enrolled, blobs).expect("empty feeds");
        let sign = |node: &Member, at| signed(node, &artifact("click", "8.1.8", b""), findings(CodeStatus::Checked), at);
        let items = vec![sign(&other, now), sign(&stranger, now), sign(&other, now + 3600), sign(&other, now - 3600)];
        let outcomes = feeds.accept_comparisons(items).await;
        assert_eq!(outcomes[0], Accepted::New);
        assert_eq!(outcomes[1..], ["unknown-operator", reason::FUTURE, reason::STALE].map(Accepted::Rejected));
        assert_eq!(feeds.heads().await, []);
    }
}
