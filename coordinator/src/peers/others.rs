//! Asks peers, witnesses and mirrors at a start how much of the log they have seen. Signing begins when enough have answered.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use quorate_gossip::Mesh;
use quorate_tlog::note::NOTE_BYTES_MAX;
use quorate_tlog::{Checkpoint, VerifierKey};
use tokio::time::sleep;

use super::confirmers::Confirmers;
use super::old_copy::{Elsewhere, OldCopy};
use super::witnesses::Witnesses;
use crate::outbound::read_body;
use crate::store::Store;

/// Pause between two rounds of questions to witnesses and mirrors, and the time limit of a mirror's answer.
const ASK_EVERY: Duration = Duration::from_secs(2);
const MIRROR_WAIT: Duration = Duration::from_secs(10);

/// Why a coordinator signs nothing yet.
pub(crate) const WAITING: &str = "nothing is signed: too few peers, witnesses or mirrors have answered, so the data directory may be an \
    old copy. If they no longer exist, and no newer copy does, start once with `run --alone`";

/// Time for the checkpoints of a peer to arrive after its first answer.
const SETTLE: Duration = Duration::from_millis(300);

/// Those who may have seen more of the log than the data folder has.
pub(crate) struct Others {
    /// The mesh, if it knows a peer.
    pub(crate) peers: Option<Mesh>,
    /// For a log that was copied into the folder: the peers that must answer. A mirror or a witness may be as old as the copy.
    pub(crate) peers_for_copy: Option<Confirmers>,
    pub(crate) witnesses: Option<Witnesses>,
    /// Addresses or folders.
    pub(crate) mirrors: Vec<String>,
    pub(crate) log: VerifierKey,
    pub(crate) store: Arc<Store>,
}

impl Others {
    pub(crate) fn is_empty(&self) -> bool {
        self.peers.is_none() && self.witnesses.is_none() && self.mirrors.is_empty()
    }

    /// Waits until enough of them have answered and have no more entries. If one has more, `elsewhere` learns it and this never ends.
    pub(crate) async fn confirm(&self, elsewhere: &Elsewhere) {
        let mut round = 0_u32;
        loop {
            let heard = self.ask().await;
            if let Some(Err(longer)) = heard.clone() {
                elsewhere.report(longer);
            }
            let has_peer = self.hear_peer(if heard.is_some() { Duration::ZERO } else { ASK_EVERY }).await;
            if (heard.is_some() || has_peer) && !elsewhere.is_found() {
                tracing::info!("others have seen no more of the log than the data directory has: signing begins");
                return;
            }
            if round.is_multiple_of(30) && heard.is_none() {
                tracing::error!("{WAITING}");
            }
            round = round.wrapping_add(1);
            tokio::task::yield_now().await;
        }
    }

    /// Whether enough peers tell their newest checkpoints within this time.
    async fn hear_peer(&self, patience: Duration) -> bool {
        let Some(mut status) = self.peers.as_ref().map(Mesh::status) else {
            sleep(patience).await;
            return false;
        };
        let heard = status.wait_for(|status| match &self.peers_for_copy {
            Some(confirmers) => confirmers.are_enough(&status.answered),
            None => status.heads_heard > 0,
        });
        let is_heard = matches!(tokio::time::timeout(patience, heard).await, Ok(Ok(_)));
        if is_heard {
            sleep(SETTLE).await;
        }
        is_heard
    }

    /// Asks all witnesses and mirrors. `None` if no answer decides.
    async fn ask(&self) -> Option<Result<(), OldCopy>> {
        let mut heard = futures::future::join_all(self.mirrors.iter().map(|mirror| self.ask_mirror(mirror))).await;
        if let Some(witnesses) = &self.witnesses {
            heard.push(witnesses.hear(&self.store).await.ok().flatten());
        }
        heard.retain(|answer| self.peers_for_copy.is_none() || matches!(answer, Some(Err(_))));
        heard.into_iter().flatten().reduce(Result::and)
    }

    async fn ask_mirror(&self, mirror: &str) -> Option<Result<(), OldCopy>> {
        let place = format!("{}/checkpoint", mirror.trim_end_matches('/'));
        let note = if mirror.contains("://") {
            let client = reqwest::Client::builder().timeout(MIRROR_WAIT).build().ok()?;
            read_body(client.get(&place).send().await.ok()?, NOTE_BYTES_MAX).await?
        } else {
            fs::read(&place).ok()?
        };
        let (theirs, ours) = (Checkpoint::open(&note, &self.log).ok()?.head().size, self.store.log().published().head.size);
        Some(if self.store.is_shorter_than(theirs)? { Err(OldCopy { who: format!("mirror `{mirror}`"), theirs, ours }) } else { Ok(()) })
    }
}
