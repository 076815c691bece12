//! Asks the coordinator whether it has more own entries than this node, and what its clock shows.
//!
//! A node needs both before it signs: its feed may be an old copy, and its clock may be wrong. Nothing here is proven, so an
//! answer can only hold back a signature.

use std::time::Duration;

use quorate_gossip::snapshot::Clock;
use quorate_proto::NodeId;
use quorate_proto::api::ProveEntryRequest;
use quorate_registries::http::date::rfc2822;
use tokio::sync::watch;

use super::client::coordinator_client::CoordinatorClient;
use super::link::Link;

/// Longest time for an answer. A slower one would make its time useless.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// The pause after an answer. It limits how long a machine that was suspended takes its own clock for wrong: the clock in
/// [`Clock`] stands still meanwhile.
const ASK_EVERY: Duration = Duration::from_mins(1);

/// The last answer of the coordinator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Standing {
    /// Whether its log has the entry that follows the own ones. Valid until the node signs that entry.
    pub(crate) has_more: bool,
    /// Its clock.
    pub(crate) clock: Clock,
}

impl Standing {
    /// Asks about the entry `next` until the receiver is dropped.
    pub(super) async fn follow(mut client: CoordinatorClient<Link>, node: NodeId, next: u64, known: watch::Sender<Option<Self>>) {
        while !known.is_closed() {
            let answer = tokio::time::timeout(ANSWER_MAX, ask(&mut client, node, next)).await.ok().flatten();
            let pause = if answer.is_some() { ASK_EVERY } else { RETRY_AFTER };
            known.send_if_modified(|standing| {
                *standing = answer.or(*standing);
                answer.is_some()
            });
            tokio::time::sleep(pause).await;
        }
    }
}

/// Asks once; `None` if the coordinator does not answer.
async fn ask(client: &mut CoordinatorClient<Link>, node: NodeId, next: u64) -> Option<Standing> {
    let request = ProveEntryRequest { node: node.as_bytes().to_vec().into(), sequence: next };
    let answer = client.prove_entry(request).await;
    // A coordinator without a published log answers with an error. Errors of this machine have no date.
    let (metadata, has_more) = match &answer {
        Ok(answer) => (answer.metadata(), !answer.get_ref().proof.is_empty()),
        Err(status) => (status.metadata(), false),
    };
    let time = rfc2822(metadata.get("date")?.to_str().ok()?)?;
    Some(Standing { has_more, clock: Clock::showing(time) })
}
