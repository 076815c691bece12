//! Connects the node's feeds, logs and peer book with the mesh, through `quorate_gossip::FeedStore`.

pub mod status;

use std::fs;
use std::path::{Path, PathBuf};

use quorate_durable as durable;
use quorate_gossip::{Accepted, FeedStore};
use quorate_proto::feed::FeedHead;
use quorate_proto::verified::FeedItem;
use quorate_proto::wire::{Beginning, BeginningWanted, Notice, Told};
use quorate_proto::{Digest, NodeId};

use crate::feed::Feeds;
use crate::logs::Logs;

/// The data of a node that the mesh reads and writes.
#[derive(Clone, Debug)]
pub struct MeshStore {
    feeds: Feeds,
    logs: Logs,
    book: PathBuf,
}

impl MeshStore {
    /// Makes a store from the node's feeds and logs. The peer book is in the data folder.
    pub fn new(feeds: Feeds, logs: Logs, data_dir: &Path) -> Self {
        Self { feeds, logs, book: book_path(data_dir) }
    }

    /// Runs blocking work in a thread for it. Returns `failed` if the work panics.
    async fn blocking<T: Send + 'static>(&self, failed: T, work: impl FnOnce(&Self) -> T + Send + 'static) -> T {
        let store = self.clone();
        tokio::task::spawn_blocking(move || work(&store)).await.unwrap_or(failed)
    }
}

/// The path of the peer book.
pub fn book_path(data_dir: &Path) -> PathBuf {
    data_dir.join("peers")
}

impl FeedStore for MeshStore {
    async fn heads(&self) -> Vec<(NodeId, FeedHead)> {
        self.feeds.heads().await
    }

    async fn entries(&self, node: NodeId, from: u64, bytes_max: usize) -> Vec<FeedItem> {
        self.feeds.entries(node, from, bytes_max).await
    }

    async fn blob(&self, digest: Digest) -> Option<Vec<u8>> {
        self.feeds.blob(digest).await
    }

    async fn accept(&self, items: Vec<FeedItem>) -> Vec<Accepted> {
        self.feeds.accept(items).await
    }

    async fn accept_comparisons(&self, items: Vec<FeedItem>) -> Vec<Accepted> {
        self.feeds.accept_comparisons(items).await
    }

    async fn wanted_blobs(&self) -> Vec<Digest> {
        self.feeds.wanted_blobs().await
    }

    async fn put_blob(&self, bytes: Vec<u8>) {
        self.feeds.put_blob(bytes).await;
    }

    async fn notices(&self) -> Vec<Told> {
        self.blocking(Vec::new(), |store| {
            let proofs = store.feeds.equivocations().into_iter().map(|proof| Told::feed_equivocation(proof.node(), proof.items().clone()));
            store.logs.notices().into_iter().chain(proofs).collect()
        })
        .await
    }

    async fn accept_notice(&self, notice: Notice) -> Accepted {
        self.blocking(Accepted::Unavailable, move |store| match notice {
            Notice::Checkpoint(note) => store.logs.hear(&note),
            Notice::LogEquivocation(proof) => store.logs.convict(&proof),
            Notice::FeedEquivocation(items) => store.feeds.accept_proof(*items),
        })
        .await
    }

    async fn wanted_beginnings(&self) -> Vec<BeginningWanted> {
        self.logs.wanted_beginnings()
    }

    async fn accept_beginning(&self, wanted: BeginningWanted, beginning: Beginning) -> Accepted {
        self.blocking(Accepted::Unavailable, move |store| store.logs.accept_beginning(&wanted, beginning)).await
    }

    async fn peer_book(&self) -> Option<Vec<u8>> {
        self.blocking(None, |store| fs::read(&store.book).ok()).await
    }

    async fn keep_peer_book(&self, bytes: Vec<u8>) {
        self.blocking((), move |store| {
            if let Err(error) = durable::replace(&store.book, &bytes) {
                tracing::warn!(%error, "cannot write the peer book; the old one stays");
            }
        })
        .await;
    }
}
