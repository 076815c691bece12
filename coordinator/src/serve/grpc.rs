//! The gRPC services. Nodes submit their results and comparisons here.
//!
//! Bounds what a call costs before the call is decoded, because anybody can connect.

mod standard;

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, State};
use axum::middleware::{Next, from_fn_with_state};
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt as _, stream};
use prost::Message as _;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use quorate_gossip::Accepted;
use quorate_listen::Share;
use quorate_proto::api;
use quorate_proto::api::submit_outcome::Status as Outcome;
use quorate_proto::provenance::BLOB_BYTES_MAX;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, ArtifactSlot, NodeId};
use tokio::time::timeout;
use tokio_stream::wrappers::BroadcastStream;
use tonic::{Request, Response, Status};

use super::{evidence, json};
use crate::alerts::follow::{Follower, Step};
use crate::ingest::views::VerdictEvent;
use crate::rpc::comparisons_server::{Comparisons, ComparisonsServer};
use crate::rpc::coordinator_server::{Coordinator, CoordinatorServer};
use crate::serve::site::{ApiError, App, Site, SlotQuery, digest, pick};
use crate::store::VerdictView;
use crate::verdicts::filter::Filter;

/// Largest number of items in a submission.
const SUBMIT_ITEMS_MAX: usize = 1_000;

/// Largest submission, in bytes.
const SUBMIT_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Largest number of files in a request. [`REQUEST_BYTES_MAX`] bounds their total size.
const BLOBS_MAX: usize = 8;

/// Bytes before a gRPC message: one flag and a length of four bytes.
const FRAME_BYTES: usize = 5;

/// Memory that is reserved for a call before its first byte arrives.
const CALL_BYTES: usize = 256 * 1024;

/// Largest request, in bytes: two files of the largest size with their framing.
const REQUEST_BYTES_MAX: usize = 2 * BLOB_BYTES_MAX + 64 * 1024;

/// The metadata with the last log entry that a watching client has seen. It has the same name over HTTP.
const LAST_EVENT_ID: &str = "last-event-id";

/// Builds the gRPC routes.
pub(super) fn routes(app: &App) -> axum::Router {
    let service = CoordinatorServer::new(Service { app: Arc::clone(app) })
        .max_decoding_message_size(REQUEST_BYTES_MAX)
        .max_encoding_message_size(quorate_proto::bundle::BUNDLE_BYTES_MAX + 1024);
    let comparisons = ComparisonsServer::new(Service { app: Arc::clone(app) }).max_decoding_message_size(REQUEST_BYTES_MAX);
    let guarded = from_fn_with_state(Arc::clone(app), guard);
    let guarded = standard::route(service).merge(standard::route(comparisons)).merge(standard::health(app)).layer(guarded);
    // Outermost, so that the limits see the decoded request. Plain gRPC passes unchanged.
    guarded.route_layer(tonic_web::GrpcWebLayer::new()).merge(standard::reflection())
}

/// Limits calls before they are decoded: their number, duration, size and items. A stream of verdicts is not limited once it
/// has begun.
async fn guard(
    State(app): State<App>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    request: axum::extract::Request,
    next: Next,
) -> axum::response::Response {
    let call = async {
        let (parts, body) = request.into_parts();
        let (share, lost) = app.limits.arriving.take(from.ip(), CALL_BYTES);
        // Waits for its turn only when it has arrived whole. A slow sender keeps no other call waiting.
        let coming = async {
            let body = whole(body, &share).await?;
            let turn =
                app.limits.calls.acquire().await.map_err(|_| Status::unavailable("the coordinator is stopping: submit again later"))?;
            Ok::<_, Status>((body, turn))
        };
        let (body, _turn) = tokio::select! {
            arrived = coming => arrived?,
            () = lost.told() => {
                app.ingest.metrics().reject("crowded-out");
                return Err(Status::unavailable("too many calls arrive at once: submit again"));
            }
        };
        // From here on the limit on concurrent calls bounds its memory.
        drop(share);
        if !has_few_fields(body.get(FRAME_BYTES..).unwrap_or_default()) {
            app.ingest.metrics().reject("oversized-submission");
            return Err(Status::invalid_argument("a request can have at most 1,000 items: send fewer at once"));
        }
        Ok(next.run(axum::extract::Request::from_parts(parts, body.into())).await)
    };
    match timeout(app.request_timeout, call).await {
        Ok(Ok(response)) => response,
        Ok(Err(status)) => status.into_http(),
        Err(_) => Status::deadline_exceeded("the call took too long: submit again").into_http(),
    }
}

/// Reads a whole request body.
async fn whole(body: Body, share: &Share) -> Result<Bytes, Status> {
    let mut chunks = body.into_data_stream();
    let mut whole = BytesMut::new();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.ok().filter(|chunk| whole.len() + chunk.len() <= REQUEST_BYTES_MAX + FRAME_BYTES);
        let chunk = chunk.ok_or_else(|| Status::resource_exhausted("the request is larger than 8 MiB, or its connection broke"))?;
        share.grow(chunk.len());
        whole.extend_from_slice(&chunk);
    }
    Ok(whole.freeze())
}

/// Whether a message has at most [`SUBMIT_ITEMS_MAX`] fields at its top level. An empty item has two bytes on the wire and
/// dozens in memory, so a small request could fill the memory. Malformed messages pass: the decoder refuses them.
fn has_few_fields(mut message: &[u8]) -> bool {
    for _ in 0..SUBMIT_ITEMS_MAX {
        if message.is_empty() {
            return true;
        }
        let Ok((tag, wire_type)) = decode_key(&mut message) else { return true };
        if skip_field(wire_type, tag, &mut message, DecodeContext::default()).is_err() {
            return true;
        }
    }
    message.is_empty()
}

struct Service {
    app: App,
}

type Answer<T> = Result<Response<T>, Status>;

impl Service {
    /// Returns the items of a submission, unless it is too large.
    fn items_of(&self, request: &api::SubmitRequest) -> Result<Vec<FeedItem>, Status> {
        if request.encoded_len() > SUBMIT_BYTES_MAX {
            self.app.ingest.metrics().reject("oversized-submission");
            return Err(Status::invalid_argument("a submission can have at most 4 MiB: send fewer items at once"));
        }
        Ok(request.items.iter().map(FeedItem::from_message).collect())
    }

    /// The checkpoint that clients get.
    fn checkpoint(&self) -> Result<Bytes, Status> {
        let note = self.app.store().log().shown().note;
        if note.is_empty() { Err(Status::unavailable("the witnesses have not cosigned a checkpoint yet")) } else { Ok(note) }
    }
}

#[tonic::async_trait]
impl Comparisons for Service {
    async fn submit(&self, request: Request<api::SubmitRequest>) -> Answer<api::SubmitResponse> {
        if !self.app.ingest.logs_comparisons() {
            return Err(Status::unimplemented("this coordinator does not log source comparisons: its owner can set `log.comparisons`"));
        }
        let accepted = self.app.ingest.accept_comparisons(self.items_of(request.get_ref())?).await;
        if accepted.contains(&Accepted::Unavailable) {
            return Err(Status::unavailable(
                "the store is recovering, or the operator has used up its daily allowance of comparisons: submit all items again later",
            ));
        }
        Ok(Response::new(api::SubmitResponse { outcomes: accepted.into_iter().map(outcome).collect() }))
    }
}

#[tonic::async_trait]
impl Coordinator for Service {
    async fn submit(&self, request: Request<api::SubmitRequest>) -> Answer<api::SubmitResponse> {
        let accepted = self.app.ingest.accept(self.items_of(request.get_ref())?).await;
        if accepted.contains(&Accepted::Unavailable) {
            // Some items may be stored already. The next submission gets `Duplicate` for them.
            return Err(Status::unavailable("the store is recovering: submit all items again"));
        }
        Ok(Response::new(api::SubmitResponse { outcomes: accepted.into_iter().map(outcome).collect() }))
    }

    async fn submit_blobs(&self, request: Request<api::SubmitBlobsRequest>) -> Answer<api::SubmitBlobsResponse> {
        let blobs = request.into_inner().blobs;
        if blobs.len() > BLOBS_MAX {
            self.app.ingest.metrics().reject("oversized-submission");
            return Err(Status::invalid_argument("a request can have at most 8 files: send fewer at once"));
        }
        let blobs = blobs.into_iter().map(Vec::from).collect();
        let taken = self.app.ingest.keep_blobs(blobs).await.map_err(|error| Status::unavailable(error.to_string()))?;
        let taken = taken.into_iter().flatten().map(|digest| digest.as_bytes().to_vec().into()).collect();
        Ok(Response::new(api::SubmitBlobsResponse { taken }))
    }

    async fn get_verdict(&self, request: Request<api::GetVerdictRequest>) -> Answer<api::VerdictView> {
        let api::GetVerdictRequest { artifact, package, file } = request.into_inner();
        let artifact = find(&self.app, &artifact, slot(package, file)?).await?;
        let view = self.app.read(move |store| store.verdict(&artifact)).await?;
        let view = view.ok_or_else(no_verdict_yet)?;
        Ok(Response::new(verdict(&view)))
    }

    async fn list_results(&self, request: Request<api::ListResultsRequest>) -> Answer<api::ListResultsResponse> {
        let api::ListResultsRequest { artifact, package, file } = request.into_inner();
        let artifact = find(&self.app, &artifact, slot(package, file)?).await?;
        let found = self.app.read(move |store| {
            let size = store.log().published().head.size;
            store.results(&artifact.slot, size)
        });
        let found = found.await?;
        let items = found
            .results
            .iter()
            .map(|(_, item, _)| item)
            .chain(&found.commitments)
            .chain(&found.checks)
            .map(FeedItem::to_message)
            .collect();
        let declarations = found.declared().map(|bytes| bytes.to_vec().into()).collect();
        Ok(Response::new(api::ListResultsResponse { items, declarations }))
    }

    async fn get_checkpoint(&self, _: Request<api::GetCheckpointRequest>) -> Answer<api::CheckpointView> {
        Ok(Response::new(api::CheckpointView { note: self.checkpoint()? }))
    }

    async fn get_tile(&self, request: Request<api::GetTileRequest>) -> Answer<api::TileView> {
        let path = request.into_inner().path;
        let content = self.app.read(move |store| Ok(evidence::log_file(store.log(), &path))).await??;
        Ok(Response::new(api::TileView { content: content.into() }))
    }

    async fn prove_entry(&self, request: Request<api::ProveEntryRequest>) -> Answer<api::EntryProofView> {
        let api::ProveEntryRequest { node, sequence } = request.into_inner();
        let node = <[u8; 32]>::try_from(node.as_ref()).ok().and_then(|node| NodeId::from_bytes(node).ok());
        let node = node.ok_or_else(|| Status::invalid_argument("`node` must be the 32 bytes of a public key"))?;
        let checkpoint = self.checkpoint()?;
        let proof = self.app.read(move |store| store.entry_proof(node, sequence)).await?;
        let proof = proof.map_or_else(Default::default, |proof| proof.to_string().into());
        Ok(Response::new(api::EntryProofView { note: checkpoint, proof }))
    }

    async fn get_bundle(&self, request: Request<api::GetBundleRequest>) -> Answer<api::BundleView> {
        let api::GetBundleRequest { artifact, package, file } = request.into_inner();
        let artifact = find(&self.app, &artifact, slot(package, file)?).await?;
        let bundle = self.app.read(move |store| json::bundle(store, &artifact)).await?;
        let bundle = bundle.ok_or_else(no_verdict_yet)?;
        Ok(Response::new(api::BundleView { bundle: json::readable(bundle)? }))
    }

    type WatchVerdictsStream = Pin<Box<dyn Stream<Item = Result<api::VerdictView, Status>> + Send>>;

    async fn watch_verdicts(&self, request: Request<api::WatchVerdictsRequest>) -> Answer<Self::WatchVerdictsStream> {
        if let Some(last) = request.metadata().get(LAST_EVENT_ID) {
            let last = last.to_str().ok().and_then(|text| text.parse().ok());
            let last = last.ok_or_else(|| Status::invalid_argument("`last-event-id` is not a log index"))?;
            return Ok(Response::new(Box::pin(verdicts(self.app.follow_after(Some(last))?))));
        }
        let events = BroadcastStream::new(self.app.views.watch()).map(|event| match event {
            Ok(VerdictEvent::Published(view)) => Ok(verdict(&view)),
            // An error ends the stream, so that no client misses a verdict unnoticed.
            Ok(VerdictEvent::Gap) => Err(Status::data_loss("verdicts may be missing after a recovery: read the list of verdicts")),
            Err(lagged) => Err(Status::data_loss(format!("this client is too slow, {lagged}: read the list of verdicts"))),
        });
        Ok(Response::new(Box::pin(events)))
    }
}

/// Every verdict from a place in the log on.
fn verdicts(follower: Follower) -> impl Stream<Item = Result<api::VerdictView, Status>> {
    let everything = Arc::new(Filter::default());
    stream::unfold((follower, everything), async |(mut follower, everything)| {
        loop {
            let event = match follower.step(&everything).await {
                Ok(Some(Step::Verdict(view))) => Ok(verdict(&view)),
                Ok(Some(Step::Passed | Step::Declaration(_) | Step::BuildWithout(_))) => continue,
                Ok(None) => return None,
                Err(error) => Err(ApiError::from(error).into()),
            };
            return Some((event, (follower, everything)));
        }
    })
}

fn no_verdict_yet() -> Status {
    Status::not_found("there are results, but no verdict yet: try again in a moment")
}

/// Reads the slot that a request names. Protobuf sends a missing field as an empty text.
fn slot(package: String, file: String) -> Result<Option<ArtifactSlot>, Status> {
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    Ok(SlotQuery { package: given(package), file: given(file) }.slot()?)
}

async fn find(app: &Arc<Site>, text: &str, slot: Option<ArtifactSlot>) -> Result<ArtifactId, Status> {
    let digest = digest(text)?;
    Ok(pick(app.read(move |store| store.artifacts(digest, slot.as_ref())).await?)?)
}

fn verdict(view: &VerdictView) -> api::VerdictView {
    let artifact = &view.verdict.artifact;
    api::VerdictView {
        artifact: artifact.digest.to_string(),
        package: artifact.slot.package.to_string(),
        file: artifact.slot.file.to_string(),
        state: view.verdict.state.name().to_owned(),
        envelope: view.envelope.clone().into(),
        log_index: view.log_index,
    }
}

fn outcome(accepted: Accepted) -> api::SubmitOutcome {
    let (status, reason, expected_sequence) = match accepted {
        Accepted::New => (Outcome::Accepted, "", 0),
        Accepted::Duplicate => (Outcome::Duplicate, "", 0),
        Accepted::Gap { expected } => (Outcome::Gap, "", expected),
        Accepted::Equivocation => (Outcome::Rejected, "equivocation", 0),
        Accepted::Rejected(reason) => (Outcome::Rejected, reason, 0),
        Accepted::Unavailable => (Outcome::Unspecified, "unavailable", 0),
    };
    api::SubmitOutcome { status: status.into(), reason: reason.to_owned(), expected_sequence }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_empty_items_are_refused_before_they_are_decoded() {
        let message = |items: usize| api::SubmitRequest { items: vec![api::FeedItem::default(); items] }.encode_to_vec();
        assert!(has_few_fields(&message(0)) && has_few_fields(&message(1_000)));
        assert!(!has_few_fields(&message(1_001)) && !has_few_fields(&message(1 << 20)));
        assert!(has_few_fields(&[0xff; 40]), "malformed messages are left to the decoder");
    }
}
