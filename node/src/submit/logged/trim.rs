//! Keeps the own feed and its evidence near a limit, by removing entries that the transparency log has. SPEC feed: Pruning.
//!
//! Nothing that is stored counts as a proof, because the search for missing entries skips old ones, and a coordinator may have been
//! restored or replaced since. So each entry gets a new inclusion proof before it is removed, and its evidence is submitted again.

use std::collections::HashSet;
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::api::SubmitBlobsRequest;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, Timestamp};

use super::{Answer, LookError, READ_BYTES_MAX, Seeker};
use crate::feed::{FeedError, Feeds};
use crate::submit::named_by;

/// The disk space of the own feed and its evidence above which old entries are removed.
const OWN_BYTES_MAX: u64 = 1 << 30;

/// The pause between two warnings that the limit is exceeded.
const WARN_EVERY: Duration = Duration::from_hours(1);

/// The progress of the removal.
pub(super) struct Trimming {
    bytes_max: u64,
    /// The log has all entries of the feed file before this one, and the coordinator has their evidence.
    proved: u64,
    warned_at: Option<Instant>,
}

/// Why the oldest entries cannot be removed.
#[derive(Debug, thiserror::Error)]
enum TrimError {
    #[error("the transparency log does not have entry {0}")]
    NotLogged(u64),
    #[error("the coordinator does not store the evidence file {digest} of entry {sequence}")]
    NotStored { sequence: u64, digest: Digest },
    #[error(transparent)]
    Look(#[from] LookError),
}

impl Default for Trimming {
    fn default() -> Self {
        Self { bytes_max: OWN_BYTES_MAX, proved: 0, warned_at: None }
    }
}

impl Seeker {
    /// Runs one round of the removal, and logs what prevents it.
    pub(super) async fn trim(&mut self) {
        let Err(error) = self.trim_at(SystemTime::now().into()).await else { return };
        if self.trimming.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.trimming.warned_at = Some(Instant::now());
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "the own feed and its evidence exceed 1 GiB, but the oldest entries cannot be removed yet");
        }
    }

    async fn trim_at(&mut self, now: Timestamp) -> Result<(), TrimError> {
        if self.on_feeds(|feeds| Ok(feeds.own_bytes())).await? <= self.trimming.bytes_max {
            return Ok(());
        }
        // The entries before one that cannot be proved are removed nevertheless.
        let outcome = self.prove_oldest(now).await;
        let proved = self.trimming.proved;
        self.on_feeds(move |feeds| feeds.trim_own(proved, now)).await?;
        outcome
    }

    /// Proves the next entries that are old enough.
    async fn prove_oldest(&mut self, now: Timestamp) -> Result<(), TrimError> {
        let removable = self.on_feeds(move |feeds| Ok(feeds.own_removable(now))).await?;
        let proved = self.trimming.proved;
        let (from, items) = self.on_feeds(move |feeds| feeds.own_items_since(proved, READ_BYTES_MAX)).await?;
        let mut stored = HashSet::new();
        for (sequence, item) in (from..removable.end).zip(&items) {
            if self.prove(sequence, item).await? != Answer::Logged {
                return Err(TrimError::NotLogged(sequence));
            }
            self.store_evidence(sequence, item, &mut stored).await?;
            self.trimming.proved = sequence + 1;
        }
        Ok(())
    }

    /// Submits the evidence of an entry, except the files in `stored`. A file that this node lacks is skipped, because it cannot be lost.
    async fn store_evidence(&mut self, sequence: u64, item: &FeedItem, stored: &mut HashSet<Digest>) -> Result<(), TrimError> {
        for digest in named_by(item).into_iter().filter(|digest| stored.insert(*digest)) {
            let Some(bytes) = self.on_feeds(move |feeds| feeds.blobs().get(digest).map_err(FeedError::from)).await? else { continue };
            let answer = self.client.submit_blobs(SubmitBlobsRequest { blobs: vec![bytes.into()] }).await;
            let taken = answer.map_err(|status| LookError::Rpc(Box::new(status)))?.into_inner().taken;
            if !taken.iter().any(|taken| taken[..] == digest.as_bytes()[..]) {
                return Err(TrimError::NotStored { sequence, digest });
            }
        }
        Ok(())
    }
}

/// Warns while the own feed exceeds its limit. For a node that cannot prove that a log has its entries, and so never removes any.
pub(crate) async fn warn_without_log(feeds: Feeds) {
    loop {
        let feeds = feeds.clone();
        let bytes = tokio::task::spawn_blocking(move || feeds.own_bytes()).await.unwrap_or_default();
        if bytes > OWN_BYTES_MAX {
            tracing::warn!(
                bytes,
                "the own feed and its evidence exceed 1 GiB and keep growing, because the node removes only entries that a transparency \
                 log has: set `coordinator.submit`, and name the log in the policy"
            );
        }
        tokio::time::sleep(WARN_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;
    use std::sync::{Arc, Mutex};

    use axum::http;
    use quorate_proto::api::{EntryProofView, ProveEntryRequest, SubmitBlobsResponse, SubmitOutcome, submit_outcome};
    use quorate_tally::LogPolicy;
    use quorate_tests::{Member, SIGNED_AT, artifact, failed};
    use quorate_tlog::{Checkpoint, MemoryTiles, Signer, TlogProof, Tree, TreeView, leaf_hash};
    use tokio::sync::watch;
    use tonic::body::Body;
    use tonic::server::Grpc;
    use tonic::{Request, Response, Status};
    use tonic_prost::ProstCodec;
    use tower::service_fn;

    use super::*;
    use crate::blob::BlobStore;
    use crate::feed::{self, Own};
    use crate::logs::Logs;
    use crate::submit::Submitter;
    use crate::submit::client::coordinator_client::CoordinatorClient;
    use crate::submit::link::Link;
    use crate::submit::logged::{Log, Subject};

    /// A coordinator that can leave an entry out of its log, or refuse an evidence file.
    #[derive(Default)]
    struct Coordinator {
        envelopes: Vec<Vec<u8>>,
        left_out: Option<u64>,
        refused: Option<Digest>,
        stored: HashSet<Digest>,
    }

    fn signer() -> Signer {
        Signer::from_seed("log.example".parse().unwrap(), &[1; 32])
    }

    impl Coordinator {
        fn prove(&self, sequence: u64) -> EntryProofView {
            let leaves: Vec<_> = self.envelopes.iter().map(|envelope| leaf_hash(envelope)).collect();
            let appended = Tree::new().append(&leaves).unwrap();
            let head = appended.tree.head();
            let mut tiles = MemoryTiles::default();
            tiles.0.extend(appended.tiles.into_iter().map(|tile| (tile.path, tile.bytes)));
            let note = Checkpoint::new("log.example".parse().unwrap(), head).unwrap().sign(&signer()).unwrap();
            let (_, inclusion) = TreeView::new(head, &tiles).unwrap().inclusion(sequence).unwrap();
            let proof = TlogProof::new(inclusion, note.clone()).unwrap().to_string();
            let proof = if self.left_out == Some(sequence) { String::new() } else { proof };
            EntryProofView { note: note.to_string().into(), proof: proof.into() }
        }

        fn store(&mut self, request: &SubmitBlobsRequest) -> SubmitBlobsResponse {
            let taken: Vec<_> = request.blobs.iter().map(|blob| Digest::of(blob)).filter(|digest| Some(*digest) != self.refused).collect();
            self.stored.extend(&taken);
            SubmitBlobsResponse { taken: taken.iter().map(|digest| digest.as_bytes().to_vec().into()).collect() }
        }
    }

    async fn serve(coordinator: Arc<Mutex<Coordinator>>, call: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        if call.uri().path().ends_with("/ProveEntry") {
            let prove = service_fn(move |request: Request<ProveEntryRequest>| {
                std::future::ready(Ok::<_, Status>(Response::new(coordinator.lock().unwrap().prove(request.get_ref().sequence))))
            });
            return Ok(Grpc::new(ProstCodec::<EntryProofView, ProveEntryRequest>::default()).unary(prove, call).await);
        }
        let store = service_fn(move |request: Request<SubmitBlobsRequest>| {
            std::future::ready(Ok::<_, Status>(Response::new(coordinator.lock().unwrap().store(request.get_ref()))))
        });
        Ok(Grpc::new(ProstCodec::<SubmitBlobsResponse, SubmitBlobsRequest>::default()).unary(store, call).await)
    }

    fn evidence(sequence: u64) -> Digest {
        Digest::of(&sequence.to_le_bytes())
    }

    /// A node with 20 results and a limit of one byte, and a coordinator that has logged them. The search begins at entry 0.
    fn network(dir: &Path) -> (Seeker, Arc<Mutex<Coordinator>>) {
        let mut member = Member::new(1);
        let node = member.node();
        feed::begin(dir, &node).unwrap();
        let blobs = BlobStore::open(&dir.join("blobs")).unwrap();
        let feeds = Feeds::open(dir, Own { node, operator: member.operator() }, [member.operator()].into(), blobs).unwrap();
        let mut coordinator = Coordinator::default();
        for sequence in 0..20_u64 {
            let file = artifact("a", &sequence.to_string(), b"a");
            let mut result = member.result(&file, failed(), member.position());
            result.provenance = Some(feeds.blobs().put(&sequence.to_le_bytes()).unwrap());
            coordinator.envelopes.push(feeds.sign(|_| Ok(member.enters(&file, result))).unwrap().envelope);
        }
        let coordinator = Arc::new(Mutex::new(coordinator));
        let served = Arc::clone(&coordinator);
        let link = Link::new(service_fn(move |call| serve(Arc::clone(&served), call)));
        let log = Log::of(&LogPolicy { origin: "log.example".to_owned(), key: signer().verifier().to_string(), witnesses: None }).unwrap();
        let subject = Subject { feeds, node, log, logs: Logs::open(dir, &[log_key()]).unwrap() };
        let (mut seeker, _) = Seeker::new(subject, CoordinatorClient::new(link), watch::channel(20).1, dir.join("logged"));
        seeker.search.next = 0;
        seeker.trimming.bytes_max = 1;
        (seeker, coordinator)
    }

    fn log_key() -> quorate_tlog::VerifierKey {
        signer().verifier().to_string().parse().unwrap()
    }

    fn day(day: i64) -> Timestamp {
        Timestamp::from_unix_seconds(SIGNED_AT + day * 86_400)
    }

    fn first(seeker: &Seeker) -> u64 {
        seeker.subject.feeds.own_first()
    }

    #[tokio::test]
    async fn an_entry_is_removed_only_with_an_inclusion_proof_and_stored_evidence() {
        let dir = tempfile::tempdir().unwrap();
        let (mut seeker, coordinator) = network(dir.path());
        coordinator.lock().unwrap().left_out = Some(5);
        coordinator.lock().unwrap().refused = Some(evidence(10));
        assert!(matches!(seeker.trim_at(day(4)).await, Err(TrimError::NotLogged(5))));
        assert_eq!(first(&seeker), 5);

        coordinator.lock().unwrap().left_out = None;
        assert!(matches!(seeker.trim_at(day(4)).await, Err(TrimError::NotStored { sequence: 10, .. })));
        assert_eq!(first(&seeker), 10);
        assert_eq!([9, 10].map(|sequence| seeker.subject.feeds.blobs().has(evidence(sequence))), [false, true]);

        coordinator.lock().unwrap().refused = None;
        coordinator.lock().unwrap().envelopes[15] = b"another entry".to_vec();
        assert!(matches!(seeker.trim_at(day(4)).await, Err(TrimError::Look(LookError::Proof(_)))));
        assert_eq!(first(&seeker), 15);
        assert_eq!(coordinator.lock().unwrap().stored, (0..15).map(evidence).collect());
    }

    #[tokio::test]
    async fn nothing_is_removed_below_the_limit_or_too_early_and_the_search_skips_removed_entries() {
        let dir = tempfile::tempdir().unwrap();
        let (mut seeker, coordinator) = network(dir.path());
        seeker.trim_at(day(2)).await.unwrap();
        seeker.trimming.bytes_max = seeker.subject.feeds.own_bytes();
        seeker.trim_at(day(4)).await.unwrap();
        assert_eq!((first(&seeker), coordinator.lock().unwrap().stored.len()), (0, 0));

        seeker.trimming.bytes_max -= 1;
        seeker.trim_at(day(4)).await.unwrap();
        assert_eq!(first(&seeker), 19);
        seeker.look().await.unwrap();
        assert_eq!(seeker.search.next, 20);
    }

    #[tokio::test]
    async fn a_coordinator_that_asks_for_a_removed_entry_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let (seeker, coordinator) = network(dir.path());
        let feeds = seeker.subject.feeds;
        feeds.trim_own(10, day(4)).unwrap();
        let link = Link::new(service_fn(move |call| serve(Arc::clone(&coordinator), call)));
        let mut submitter = Submitter::new(feeds.clone(), link, dir.path().join("submitted"), Arc::default());
        submitter.next = 19;
        let items = feeds.own_items(19, usize::MAX).unwrap();
        let gap =
            |expected_sequence| [SubmitOutcome { status: submit_outcome::Status::Gap.into(), reason: String::new(), expected_sequence }];
        let error = submitter.settle(&items, &gap(9)).unwrap_err().to_string();
        assert!(error.contains("lacks the entries from 9 on") && error.contains("newer backup"), "{error}");
        assert_eq!(submitter.next, 19);
        submitter.settle(&items, &gap(10)).unwrap_err();
        assert_eq!(submitter.next, 10, "entries that the node still has are submitted again");
    }
}
