//! Checks that the log contains every own entry that the coordinator has acknowledged.
//!
//! The search begins at the newest entry when the node first starts, and asks the coordinator for one inclusion proof after
//! another. Each answer has a checkpoint, which is compared with those that the log shows to others.
//!
//! An entry is *missing* if it is overdue and the log has grown since without it. A coordinator that does not answer, or a log
//! that does not grow, proves nothing. `quorate monitor` checks the verdicts. `docs/spec/witness.md`, section 8.

mod trim;

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use quorate_durable as durable;
use quorate_proto::api::{EntryProofView, ProveEntryRequest};
use quorate_proto::verified::FeedItem;
use quorate_proto::{NodeId, Timestamp};
use quorate_tally::LogPolicy;
use quorate_tlog::checkpoint::CheckpointError;
use quorate_tlog::note::NoteError;
use quorate_tlog::policy::PolicyError;
use quorate_tlog::proof::ProofError;
use quorate_tlog::{Checkpoint, SignedNote, TlogPolicy, TlogProof, VerifierKey};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::client::coordinator_client::CoordinatorClient;
use super::link::Link;
use crate::feed::{FeedError, Feeds};
use crate::logs::Logs;
use trim::Trimming;
pub(crate) use trim::warn_without_log;

/// The pause between two rounds.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// When an absent entry is overdue. Publication takes a second, but witnesses may be offline for a while.
const OVERDUE_AFTER: Duration = Duration::from_hours(1);

/// Most bytes of entries that one round reads from the feed.
const READ_BYTES_MAX: usize = 256 * 1024;

/// How much of the own feed is in the log. `sync-status` shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Logged {
    /// Number of entries that the coordinator has acknowledged.
    pub acknowledged: u64,
    /// The next entry to look for. Earlier ones were found, or are older than the search.
    pub next: u64,
    /// The next entry, if it is missing.
    pub missing: Option<u64>,
}

/// The coordinator's answer about the next entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    /// The log contains it.
    Logged,
    /// The tree of this size does not contain it.
    Absent { size: u64 },
}

/// The progress of the search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Search {
    /// All entries before this one were found.
    next: u64,
    absent: Option<Absent>,
}

/// What is known about an entry that the log lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Absent {
    since: Timestamp,
    /// The size of the log when the entry was first overdue.
    overdue_at: Option<u64>,
    is_missing: bool,
}

/// Why an answer proves nothing.
#[derive(Debug, thiserror::Error)]
enum LookError {
    #[error("coordinator does not answer, or refuses")]
    Rpc(#[source] Box<tonic::Status>),
    #[error("checkpoint is not a signed note")]
    Note(#[source] NoteError),
    #[error("checkpoint is not signed by the log in the policy")]
    Checkpoint(#[source] CheckpointError),
    #[error("checkpoint lacks cosignatures that the policy requires")]
    Witnesses(#[source] PolicyError),
    #[error("inclusion proof is not valid")]
    Proof(#[source] ProofError),
    #[error("a task of the node has ended")]
    Task,
    #[error(transparent)]
    Feed(#[from] FeedError),
}

impl Search {
    /// Reads the text of [`Self::to_text`] up to the first damaged word. Returns `None` if that is the first one.
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let next = words.next()?.parse().ok()?;
        let since = words.next().and_then(|word| word.parse().ok());
        let overdue_at = words.next().and_then(|word| word.parse().ok());
        Some(Self { next, absent: since.map(|since| Absent { since, overdue_at, is_missing: false }) })
    }

    /// The next entry, since when it is absent, and the size of the log when it was first overdue. Whether it is missing is left
    /// out, because the next answer shows it again.
    fn to_text(self) -> String {
        let since = self.absent.map_or_else(String::new, |absent| format!(" {}", absent.since));
        let overdue_at = self.absent.and_then(|absent| absent.overdue_at).map_or_else(String::new, |size| format!(" {size}"));
        format!("{}{since}{overdue_at}\n", self.next)
    }

    /// Applies an answer about the next entry.
    fn apply(&mut self, answer: Answer, now: Timestamp) {
        let Answer::Absent { size } = answer else {
            *self = Self { next: self.next + 1, absent: None };
            return;
        };
        let absent = self.absent.get_or_insert(Absent { since: now, overdue_at: None, is_missing: false });
        // If the clock was ahead and has been set back, the wait begins now.
        absent.since = absent.since.min(now);
        if now >= absent.since.plus(OVERDUE_AFTER) {
            let overdue_at = *absent.overdue_at.get_or_insert(size);
            absent.is_missing |= size > overdue_at;
        }
    }

    fn missing(&self) -> Option<u64> {
        self.absent.filter(|absent| absent.is_missing).map(|_| self.next)
    }
}

/// The log in the policy, and the witnesses whose cosignatures its checkpoints need.
pub(crate) struct Log {
    key: VerifierKey,
    witnesses: Option<TlogPolicy>,
}

impl Log {
    /// Returns `None` if the policy's key or witnesses are not valid: no proof could be checked.
    pub(crate) fn of(policy: &LogPolicy) -> Option<Self> {
        let witnesses = policy.witnesses.as_ref().map(|text| TlogPolicy::parse(text.as_bytes())).transpose().ok()?;
        Some(Self { key: policy.key.parse().ok()?, witnesses })
    }

    /// Verifies an answer. Returns it with its checkpoint.
    fn read(&self, view: &EntryProofView, envelope: &[u8]) -> Result<(Answer, SignedNote), LookError> {
        if view.proof.is_empty() {
            let note = SignedNote::parse(&view.note).map_err(LookError::Note)?;
            let size = self.open(&note)?.size();
            return Ok((Answer::Absent { size }, note));
        }
        let proof = TlogProof::parse(&view.proof).map_err(LookError::Proof)?;
        self.open(proof.checkpoint())?;
        proof.verify(envelope, &self.key).map_err(LookError::Proof)?;
        Ok((Answer::Logged, proof.checkpoint().clone()))
    }

    fn open(&self, note: &SignedNote) -> Result<Checkpoint, LookError> {
        match &self.witnesses {
            Some(witnesses) => Ok(witnesses.accept_of(&self.key, note).map_err(LookError::Witnesses)?.checkpoint),
            None => Checkpoint::from_note(note, &self.key).map_err(LookError::Checkpoint),
        }
    }
}

/// What to search for, and where.
pub(crate) struct Subject {
    /// The own feed.
    pub(crate) feeds: Feeds,
    /// The node whose feed it is.
    pub(crate) node: NodeId,
    /// The log that the entries must be in.
    pub(crate) log: Log,
    /// Receives the checkpoint of every answer.
    pub(crate) logs: Logs,
}

/// The state of the task.
pub(crate) struct Seeker {
    subject: Subject,
    client: CoordinatorClient<Link>,
    acknowledged: watch::Receiver<u64>,
    shown: watch::Sender<Logged>,
    search: Search,
    /// A file with the progress. It is a hint: without it the search begins at the newest entry.
    remembered: PathBuf,
    heard: Option<SignedNote>,
    trimming: Trimming,
}

impl Seeker {
    /// Continues the search in the file `remembered`, or begins at the newest acknowledged entry.
    pub(super) fn new(
        subject: Subject,
        client: CoordinatorClient<Link>,
        acknowledged: watch::Receiver<u64>,
        remembered: PathBuf,
    ) -> (Self, watch::Receiver<Logged>) {
        let hint = fs::read_to_string(&remembered).ok().and_then(|text| Search::parse(&text));
        let search = hint.unwrap_or_else(|| Search { next: acknowledged.borrow().saturating_sub(1), absent: None });
        let (shown, receiver) = watch::channel(Logged::default());
        (Self { subject, client, acknowledged, shown, search, remembered, heard: None, trimming: Trimming::default() }, receiver)
    }

    /// Searches, and removes old entries that the log has, until it is dropped.
    pub(crate) async fn run(mut self) {
        self.remember();
        loop {
            let before = self.search;
            match self.look().await {
                Ok(()) => {}
                // The submitter logs this error.
                Err(LookError::Rpc(status)) => tracing::debug!(%status, "cannot look for own entries in the log"),
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(error, sequence = self.search.next, "an answer about an own entry in the log is not valid");
                }
            }
            if self.search != before {
                self.remember();
            }
            self.show();
            self.trim().await;
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Looks for acknowledged entries until one is absent, or until the entries of this round are checked.
    async fn look(&mut self) -> Result<(), LookError> {
        let next = self.search.next;
        if next >= *self.acknowledged.borrow() {
            return Ok(());
        }
        let (from, items) = self.on_feeds(move |feeds| feeds.own_items_since(next, READ_BYTES_MAX)).await?;
        // Removed entries were proved to be in the log.
        if from > next {
            self.search = Search { next: from, absent: None };
        }
        let due = usize::try_from(self.acknowledged.borrow().saturating_sub(from)).unwrap_or(usize::MAX);
        for item in items.iter().take(due) {
            if self.ask(item).await? != Answer::Logged {
                break;
            }
        }
        Ok(())
    }

    /// Runs work on the feeds in a thread that may wait for the disk.
    async fn on_feeds<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Feeds) -> Result<T, FeedError> + Send + 'static,
    ) -> Result<T, LookError> {
        let feeds = self.subject.feeds.clone();
        Ok(tokio::task::spawn_blocking(move || work(&feeds)).await.map_err(|_| LookError::Task)??)
    }

    /// Asks whether the log has the own entry `item`, and verifies the answer.
    async fn prove(&mut self, sequence: u64, item: &FeedItem) -> Result<Answer, LookError> {
        let request = ProveEntryRequest { node: self.subject.node.as_bytes().to_vec().into(), sequence };
        let view = self.client.prove_entry(request).await.map_err(|status| LookError::Rpc(Box::new(status)))?.into_inner();
        let (answer, note) = self.subject.log.read(&view, &item.envelope)?;
        self.hear(note).await?;
        Ok(answer)
    }

    async fn ask(&mut self, item: &FeedItem) -> Result<Answer, LookError> {
        let answer = self.prove(self.search.next, item).await?;
        let before = self.search.missing();
        self.search.apply(answer, SystemTime::now().into());
        match (before, self.search.missing()) {
            (None, Some(sequence)) => {
                tracing::error!(sequence, "an own entry is MISSING from the log: it was acknowledged, and the log has grown without it");
            }
            (Some(sequence), None) => tracing::warn!(sequence, "an own entry that was missing is now in the log"),
            _ => {}
        }
        Ok(answer)
    }

    /// Passes a new checkpoint to [`Logs`], which compares it with what the log shows to others.
    async fn hear(&mut self, note: SignedNote) -> Result<(), LookError> {
        if self.heard.as_ref() != Some(&note) {
            let (logs, told) = (self.subject.logs.clone(), note.to_string());
            tokio::task::spawn_blocking(move || logs.hear(told.as_bytes())).await.map_err(|_| LookError::Task)?;
            self.heard = Some(note);
        }
        Ok(())
    }

    fn show(&self) {
        let next = self.search.next;
        // Without the file `submitted` the count begins at 0 again, but every entry that was found had been acknowledged.
        let acknowledged = next.max(*self.acknowledged.borrow());
        let shown = Logged { acknowledged, next, missing: self.search.missing() };
        self.shown.send_if_modified(|held| std::mem::replace(held, shown) != shown);
    }

    fn remember(&self) {
        if let Err(error) = durable::replace(&self.remembered, self.search.to_text().as_bytes()) {
            tracing::warn!(%error, "cannot write the progress of the search in the log: after a restart it is repeated");
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_tlog::{Cosigner, MemoryTiles, Signer, Tree, TreeView, leaf_hash};

    use super::*;

    /// A time in minutes after a fixed one.
    fn minute(minute: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_800_000_000 + minute * 60)
    }

    fn signer(seed: u8) -> Signer {
        Signer::from_seed("log.example".parse().unwrap(), &[seed; 32])
    }

    fn cosigner() -> Cosigner {
        Cosigner::from_seed("witness.example/w1".parse().unwrap(), &[61; 32])
    }

    /// The log in the policy, which may require a witness.
    fn log(witnesses: Option<String>) -> Log {
        Log::of(&LogPolicy { origin: "log.example".to_owned(), key: signer(1).verifier().to_string(), witnesses }).unwrap()
    }

    /// The answer of a coordinator about leaf 2 of a log with `size` leaves. `leaves_out` makes it say that the leaf is absent.
    fn answer(size: u64, signer: &Signer, leaves_out: bool, cosigned: bool) -> EntryProofView {
        let leaves: Vec<_> = (0..size).map(|n| leaf_hash(format!("entry {n}").as_bytes())).collect();
        let appended = Tree::new().append(&leaves).unwrap();
        let mut tiles = MemoryTiles::default();
        tiles.0.extend(appended.tiles.into_iter().map(|tile| (tile.path, tile.bytes)));
        let head = appended.tree.head();
        let mut note = Checkpoint::new("log.example".parse().unwrap(), head).unwrap().sign(signer).unwrap();
        if cosigned {
            let cosignature = cosigner().cosign(note.unverified_text(), 1).unwrap();
            note = note.with_signature(cosignature).unwrap();
        }
        let bytes = note.to_string().into();
        if leaves_out {
            return EntryProofView { note: bytes, proof: Vec::new().into() };
        }
        let (_, inclusion) = TreeView::new(head, &tiles).unwrap().inclusion(2).unwrap();
        EntryProofView { note: bytes, proof: TlogProof::new(inclusion, note).unwrap().to_string().into() }
    }

    #[test]
    fn an_acknowledged_entry_that_the_log_lacks_is_reported_as_missing() {
        let log = log(None);
        let mut search = Search { next: 7, absent: None };
        let mut says = |size, leaves_out, now| {
            let (answer, note) = log.read(&answer(size, &signer(1), leaves_out, false), b"entry 2").unwrap();
            assert!(note.unverified_text().contains("log.example"));
            search.apply(answer, now);
            search.missing()
        };
        assert_eq!(says(5, true, minute(0)), None);
        assert_eq!(says(6, true, minute(60)), None);
        assert_eq!(says(7, true, minute(61)), Some(7));
        assert_eq!(says(8, false, minute(120)), None, "the log contains it at last");
    }

    #[test]
    fn an_answer_counts_only_with_the_signatures_that_the_policy_requires() {
        let plain = log(None);
        for leaves_out in [true, false] {
            assert!(plain.read(&answer(5, &signer(1), leaves_out, false), b"entry 2").is_ok());
            assert!(plain.read(&answer(5, &signer(2), leaves_out, true), b"entry 2").is_err());
            let witnessed = log(Some(format!("witness w1 {}\nquorum w1\n", cosigner().verifier())));
            assert!(witnessed.read(&answer(5, &signer(1), leaves_out, true), b"entry 2").is_ok());
            let unseen = witnessed.read(&answer(5, &signer(1), leaves_out, false), b"entry 2");
            assert!(matches!(unseen, Err(LookError::Witnesses(PolicyError::Quorum { .. }))));
        }
        assert!(matches!(plain.read(&answer(5, &signer(1), false, false), b"entry 3"), Err(LookError::Proof(_))));
        let nothing = EntryProofView { note: Vec::new().into(), proof: Vec::new().into() };
        assert!(matches!(plain.read(&nothing, b"entry 2"), Err(LookError::Note(_))));
    }

    /// Whether entry 0 is missing after answers that do not contain it. Each has a minute and the size of the log. The result must
    /// be the same if the node restarts before each answer.
    fn missing_after(answers: &[(i64, u64)]) -> bool {
        let [without, with] = [false, true].map(|restarts| {
            let mut search = Search::default();
            for (at, size) in answers {
                if restarts {
                    search = Search::parse(&search.to_text()).unwrap();
                }
                search.apply(Answer::Absent { size: *size }, minute(*at));
            }
            search.missing()
        });
        assert_eq!(without, with, "a restart changes nothing");
        with == Some(0)
    }

    #[test]
    fn an_entry_is_missing_if_it_is_overdue_and_the_log_has_grown_since() {
        assert!(missing_after(&[(5, 10), (65, 10), (66, 11)]));
        // An entry that is not overdue, one that has just become overdue, and a log that does not grow.
        assert!(!missing_after(&[(5, 10), (20, 11), (64, 500)]));
        assert!(!missing_after(&[(5, 10), (65, 500)]));
        assert!(!missing_after(&[(5, 10), (65, 10), (600, 10)]));
        // After a day without answers the entry is overdue, but the log has to grow once more.
        assert!(!missing_after(&[(5, 10), (1_440, 10)]));
        assert!(missing_after(&[(5, 10), (1_440, 10), (1_441, 12)]));
        assert!(!missing_after(&[(1_440, 10), (1_441, 12)]), "the first answer after a long silence begins the wait");
    }

    #[test]
    fn the_search_continues_with_the_next_entry_after_one_is_found() {
        let mut search = Search { next: 7, absent: None };
        search.apply(Answer::Absent { size: 10 }, minute(0));
        search.apply(Answer::Absent { size: 11 }, minute(60));
        search.apply(Answer::Absent { size: 12 }, minute(120));
        assert_eq!(search.missing(), Some(7));
        search.apply(Answer::Logged, minute(180));
        assert_eq!(search, Search { next: 8, absent: None });
        search.apply(Answer::Absent { size: 13 }, minute(540));
        assert_eq!(search.missing(), None, "each entry has its own wait");
    }

    #[test]
    fn frequent_restarts_do_not_prevent_that_an_entry_is_missing() {
        let found: Vec<_> = (0..4_u64).map(|run| (i64::try_from(run).unwrap() * 50, 10 + run)).collect();
        assert!(!missing_after(&found[..3]), "overdue after 100 minutes, but the log has not grown since");
        assert!(missing_after(&found));
    }

    #[test]
    fn a_clock_that_was_ahead_does_not_prolong_the_wait() {
        assert!(missing_after(&[(9_000_000, 10), (0, 10), (60, 10), (61, 11)]));
    }

    #[test]
    fn stored_progress_is_read_up_to_the_first_damaged_word() {
        assert_eq!(Search::parse("7\n"), Some(Search { next: 7, absent: None }), "earlier releases wrote only the number");
        assert_eq!(Search::parse("7 soon 9\n"), Some(Search { next: 7, absent: None }));
        let absent = Absent { since: minute(0), overdue_at: Some(12), is_missing: true };
        let text = Search { next: 7, absent: Some(absent) }.to_text();
        assert_eq!(text, "7 2027-01-15T08:00:00Z 12\n");
        assert_eq!(Search::parse(&text).unwrap().absent, Some(Absent { is_missing: false, ..absent }));
        assert_eq!((Search::parse(""), Search::parse("x")), (None, None));
    }
}
