//! Notices that others have more of this log than the data folder, such as one from a backup.
//!
//! Going on from an old copy would sign a second history, which can never be taken back. So a coordinator that knows peers,
//! witnesses or mirrors signs nothing until one of them has told the newest checkpoint that it has seen.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_gossip::Mesh;
use quorate_tlog::{Checkpoint, SignedNote, VerifierKey};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::peers::witnesses::Witnesses;
use crate::store::Store;
use crate::store::files::Paths;

/// Pause between two rounds of questions to witnesses and mirrors, and the time limit of a mirror's answer.
const ASK_EVERY: Duration = Duration::from_secs(2);
const MIRROR_WAIT: Duration = Duration::from_secs(10);

/// Why a coordinator signs nothing yet.
pub(crate) const WAITING: &str = "nothing is signed: no peer, witness or mirror has answered, so the data folder may be an old copy. If \
    none of them exists any more, and nothing was restored, start once with `run --alone`";

/// Time for the checkpoints of a peer to arrive after its first answer.
const SETTLE: Duration = Duration::from_millis(300);

/// The log is longer elsewhere.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "{who} has seen {theirs} entries of this log, and the data folder has {ours}: it is an old copy, or somebody else uses the log's \
     key. Going on could sign a second history"
)]
pub struct OldCopy {
    /// Who says so.
    pub who: String,
    /// Number of entries there.
    pub theirs: u64,
    /// Number of entries here.
    pub ours: u64,
}

/// The newest checkpoint of this log that others have, if it is larger than the log here.
#[derive(Debug)]
pub struct Elsewhere {
    /// Keeps the checkpoint, so that the next start refuses too.
    path: PathBuf,
    found: watch::Sender<Option<OldCopy>>,
}

impl Elsewhere {
    /// Refuses a data folder that was found to be an old copy before, unless a newer one has replaced it.
    pub fn check(paths: &Paths, log: &VerifierKey, ours: u64) -> Result<Self, OldCopy> {
        let path = paths.longer_checkpoint();
        let held = fs::read(&path).ok().and_then(|note| Checkpoint::open(&note, log).ok());
        match held.map(|checkpoint| checkpoint.head().size) {
            Some(theirs) if theirs > ours => Err(OldCopy { who: format!("a peer (`{}`)", path.display()), theirs, ours }),
            _ => Ok(Self { path, found: watch::channel(None).0 }),
        }
    }

    /// Compares a verified checkpoint of a peer with the log.
    pub(crate) fn compare(&self, note: &SignedNote, store: &Store) {
        let ours = store.log().published().head.size;
        let theirs = Checkpoint::parse(note.unverified_text()).map_or(0, |checkpoint| checkpoint.head().size);
        if store.is_shorter_than(theirs) != Some(true) {
            return;
        }
        if let Err(error) = fs::write(&self.path, note.to_string()) {
            tracing::error!(%error, "the proof that this data folder is an old copy could not be written: do not start it again");
        }
        self.found.send_replace(Some(OldCopy { who: "a peer".to_owned(), theirs, ours }));
    }

    /// Resolves when the log is found to be longer elsewhere.
    pub async fn found(&self) -> OldCopy {
        let mut found = self.found.subscribe();
        match found.wait_for(Option::is_some).await.map(|found| found.clone()) {
            Ok(Some(found)) => found,
            // The sender lives as long as `self`.
            _ => std::future::pending().await,
        }
    }
}

/// Those who may have seen more of the log than the data folder has.
pub(crate) struct Others {
    /// The mesh, if it knows a peer.
    pub(crate) peers: Option<Mesh>,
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

    /// Waits until one of them has answered and has no more entries. If one has more, `elsewhere` learns it and this never ends.
    pub(crate) async fn confirm(&self, elsewhere: &Elsewhere) {
        let mut round = 0_u32;
        loop {
            let heard = self.ask().await;
            if let Some(Err(longer)) = heard.clone() {
                elsewhere.found.send_replace(Some(longer));
            }
            let has_peer = self.hear_peer(if heard.is_some() { Duration::ZERO } else { ASK_EVERY }).await;
            if (heard.is_some() || has_peer) && elsewhere.found.borrow().is_none() {
                tracing::info!("others have seen no more of the log than the data folder has: signing begins");
                return;
            }
            if round.is_multiple_of(30) && heard.is_none() {
                tracing::error!("{WAITING}");
            }
            round = round.wrapping_add(1);
            tokio::task::yield_now().await;
        }
    }

    /// Whether a peer tells its newest checkpoint within this time.
    async fn hear_peer(&self, patience: Duration) -> bool {
        let Some(mut status) = self.peers.as_ref().map(Mesh::status) else {
            sleep(patience).await;
            return false;
        };
        let is_heard = matches!(tokio::time::timeout(patience, status.wait_for(|status| status.heads_heard > 0)).await, Ok(Ok(_)));
        if is_heard {
            sleep(SETTLE).await;
        }
        is_heard
    }

    /// Asks all witnesses and mirrors. `None` if none has answered.
    async fn ask(&self) -> Option<Result<(), OldCopy>> {
        let mut heard = futures::future::join_all(self.mirrors.iter().map(|mirror| self.ask_mirror(mirror))).await;
        if let Some(witnesses) = &self.witnesses {
            heard.push(witnesses.hear(&self.store).await.ok().flatten());
        }
        heard.into_iter().flatten().reduce(Result::and)
    }

    async fn ask_mirror(&self, mirror: &str) -> Option<Result<(), OldCopy>> {
        let place = format!("{}/checkpoint", mirror.trim_end_matches('/'));
        let note = if mirror.contains("://") {
            let client = reqwest::Client::builder().timeout(MIRROR_WAIT).build().ok()?;
            client.get(&place).send().await.ok()?.chunk().await.ok()??.to_vec()
        } else {
            fs::read(&place).ok()?
        };
        let (theirs, ours) = (Checkpoint::open(&note, &self.log).ok()?.head().size, self.store.log().published().head.size);
        Some(if self.store.is_shorter_than(theirs)? { Err(OldCopy { who: format!("mirror `{mirror}`"), theirs, ours }) } else { Ok(()) })
    }
}
