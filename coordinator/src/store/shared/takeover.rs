//! Makes a front end the sequencer, and brings database and bucket into line. The same runs after a failed write.
//!
//! The bucket may lack the last batch, which the register still has. A database from a backup may lack any number of batches, which
//! the bucket has. Everything else stops the takeover, because a guess could sign a second history.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_tlog::{TreeHead, TreeView};

use super::follow::in_parts;
use super::lease::Taken;
use super::{CHECKPOINTS, Shared};
use crate::store::batch::{Batch, BatchParts};
use crate::store::leaf::POLICY_MAGIC;
use crate::store::log::{Log, sign};
use crate::store::stage::Stage;
use crate::store::state::POLICY;
use crate::store::{StoreError, Writer};

impl Shared {
    /// Whether the bucket has a log, whatever the database says.
    pub(crate) fn has_log(&self) -> Result<bool, StoreError> {
        Ok(!self.newest_note()?.is_empty())
    }
}

impl Writer {
    /// Returns whether this process sequences now. It does not while another one has the lease, or another `policy` is in force.
    pub(crate) fn take_over(&mut self, shared: &Arc<Shared>, policy: Option<&[u8]>) -> Result<bool, StoreError> {
        let has_led = shared.has_led();
        let Some(taken) = shared.take(policy, self.store.log())? else {
            let seen = shared.look()?;
            seen.refuse_moved()?;
            return if has_led && seen.holder.as_ref() != Some(&shared.name) { Err(StoreError::Deposed) } else { Ok(false) };
        };
        self.resume(shared, taken, has_led).inspect_err(|error| shared.doubt(&error.chain()))?;
        // Catching up may have brought a later policy.
        let in_force = shared.state().get(POLICY).map_err(StoreError::io("reading the policy"))?;
        Ok(policy.is_none_or(|policy| in_force.as_deref() == Some(policy)))
    }

    /// Lets the tasks begin that only the sequencer runs.
    pub(crate) fn lead(&self) {
        self.store.leading.send_replace(true);
    }

    fn resume(&mut self, shared: &Shared, Taken { head: committed, stage, seen }: Taken, has_led: bool) -> Result<(), StoreError> {
        let published = self.head_of(&shared.newest_note()?)?;
        let known = self.store.log().published().head.size.max(self.head_of(&seen.note)?.size);
        let stage = Stage::decode(&stage).ok().filter(|stage| (stage.start, stage.root) == (published.size, published.root));
        let reached = stage.as_ref().map_or(published.size, Stage::end);
        if reached < committed.size.max(known) {
            return Err(StoreError::Resume(format!(
                "the bucket has {} entries, but the log had {}: it is an old copy, or another bucket. Restore it from a mirror",
                published.size,
                committed.size.max(known)
            )));
        }
        let mut log = Log::resume(&published, self.store.log())?;
        if let Some(stage) = stage.filter(|_| published.size < committed.size) {
            let grown = log.grow(&stage)?;
            if grown.log.head() != committed {
                return Err(StoreError::Resume("the last batch in the register does not lead to its root".to_owned()));
            }
            self.store.objects.put_batches(&self.store.disk, &[grown.batch_files(stage.start)], &sign(&self.key, committed)?)?;
            log = grown.log;
        }
        let before = self.store.log().published().head;
        let note = sign(&self.key, log.head())?;
        self.log = log.clone();
        [before, committed].into_iter().filter(|head| head.size > 0).try_for_each(|head| self.refuse_second_root(head))?;
        let was_behind = shared.is_behind.fetch_or(committed.size < log.size(), Ordering::Relaxed);
        self.advance(shared, &note)?;
        self.store.lock_census().clone_from(&seen.census);
        self.ledger = self.load_ledger()?;
        if committed.size < log.size() {
            self.catch_up(shared, committed)?;
        }
        if has_led || was_behind || committed.size < log.size() {
            self.load_known()?;
        }
        shared.announce(&note)?;
        let shown = shared.bucket.get(CHECKPOINTS[0]).map_err(StoreError::io("reading the checkpoint"))?;
        self.store.resume_shown(shown.unwrap_or_default().into(), self.key.signer.verifier());
        shared.is_behind.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// After a database restore, indexes the published entries that follow `committed`.
    fn catch_up(&mut self, shared: &Shared, mut committed: TreeHead) -> Result<(), StoreError> {
        let store = Arc::clone(&self.store);
        let head = self.log.head();
        tracing::warn!(
            database = committed.size,
            bucket = head.size,
            "the database is older than the log: reading the rest from the bucket. Withdraw invitations again that were withdrawn since"
        );
        let view = TreeView::new(head, store.log()).map_err(|error| StoreError::Resume(error.to_string()))?;
        for leaves in in_parts(committed.size..head.size) {
            let mut batch = Batch::new(&self.ledger, &store.index, leaves.start);
            for entry in self.entries(&leaves, head.size)? {
                // Otherwise an operator that was removed since the backup would count again.
                if let Some(policy) = entry.as_bytes().strip_prefix(POLICY_MAGIC) {
                    shared.state().put(POLICY, policy).map_err(StoreError::io("writing the policy"))?;
                }
                batch.replay(entry)?;
            }
            let BatchParts { rows, effects, .. } = batch.into_parts();
            let root = view.root_at(leaves.end).map_err(|error| StoreError::Resume(error.to_string()))?;
            store.lock_census().apply(&effects);
            let next = TreeHead { size: leaves.end, root };
            shared.commit(&store.disk, [committed, next], None, &rows, &store.census())?;
            self.ledger.nodes.extend(effects.nodes);
            committed = next;
        }
        self.adopt_blobs().map(drop)
    }
}
