//! Decides when the writer's thread may write: at its start, and after a failed write.
//!
//! With the embedded store that is at once. With a shared store the thread follows the log while another front end sequences, passes
//! requests on, and takes over when the lease is free.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::inbox::Posted;
use super::request::Request;
use super::writing::{Actor, Next, resume_tally};
use crate::store::StoreError;
use crate::store::shared::Shared;

/// How often the register is read, and the inbox while an answer is awaited.
const FOLLOW_EVERY: Duration = Duration::from_millis(100);
const ANSWER_EVERY: Duration = Duration::from_millis(10);

/// Longest wait for the sequencer's answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(8);

/// Pause after a takeover that failed, in which others can try. It doubles up to the second value.
const RETRY: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(5)];

/// Pause between two log lines about a store that stays away.
const WARN_EVERY: Duration = Duration::from_mins(1);

impl Actor {
    /// Waits for `start` and for the turn to write, and puts the policy in force. Returns false if the process stops meanwhile.
    pub(super) fn begin(&mut self, queue: &mut mpsc::Receiver<Request>, start: oneshot::Receiver<()>) -> Result<bool, StoreError> {
        if let Some(shared) = self.writer.store().shared().map(Arc::clone) {
            return self.await_turn(&shared, queue, Some(start));
        }
        if self.runtime.block_on(start).is_err() {
            return Ok(false);
        }
        self.log_policy()?;
        Ok(true)
    }

    /// Recovers the store after a failed write, and waits for the turn to write. Returns false if the process stops meanwhile.
    pub(super) fn begin_again(&mut self, cause: &str, queue: &mut mpsc::Receiver<Request>) -> Result<bool, StoreError> {
        if let Some(shared) = self.writer.store().shared().map(Arc::clone) {
            shared.doubt(cause);
            return self.await_turn(&shared, queue, None);
        }
        self.writer.recover()?;
        self.log_policy()?;
        self.watchers.views.forget_all();
        // Verdicts of the failed batch may be in the log now, and no message announces them.
        self.watchers.views.tell_of_a_gap();
        resume_tally(&self.writer, &self.watchers.untallied, self.watchers.policy)?;
        Ok(true)
    }

    /// Returns true when this process sequences, which it does not before `start`, and false when it is told to stop.
    fn await_turn(
        &mut self,
        shared: &Arc<Shared>,
        queue: &mut mpsc::Receiver<Request>,
        mut start: Option<oneshot::Receiver<()>>,
    ) -> Result<bool, StoreError> {
        let mut warned_at: Option<Instant> = None;
        let mut failed_at: Option<Instant> = None;
        let mut pause = RETRY[0];
        loop {
            match start.as_mut().map(oneshot::Receiver::try_recv) {
                Some(Ok(())) => start = None,
                Some(Err(TryRecvError::Closed)) => return Ok(false),
                Some(Err(TryRecvError::Empty)) | None => {}
            }
            // Whoever sequences logs the policy. This front end needs it only to take over.
            drop(self.take_policy_change());
            let may_try = start.is_none() && failed_at.is_none_or(|at| at.elapsed() >= pause);
            match self.step(shared, may_try) {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error @ (StoreError::Deposed | StoreError::Elsewhere(_))) => return Err(error),
                Err(error) => {
                    shared.doubt(&error.chain());
                    self.watchers.views.forget_all();
                    if may_try {
                        pause = (2 * pause).min(RETRY[1]);
                        failed_at = Some(Instant::now());
                    }
                    if warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                        tracing::error!(error = error.chain(), "the shared store cannot be used; trying again");
                        warned_at = Some(Instant::now());
                    }
                }
            }
            match self.next(queue, FOLLOW_EVERY) {
                Next::Closed => return Ok(false),
                Next::Quiet => {}
                // A request that is dropped is answered with "unavailable".
                Next::Request(first) => {
                    let requests = self.gather(first, queue);
                    if !shared.has_led()
                        && let Err(error) = self.forward(shared, requests)
                    {
                        tracing::debug!(error = error.chain(), "requests were not passed on");
                    }
                }
            }
        }
    }

    /// Follows the log, and tries to take over if nobody else sequences. Returns whether this process does now.
    fn step(&mut self, shared: &Arc<Shared>, may_try: bool) -> Result<bool, StoreError> {
        if shared.has_led() {
            self.watchers.views.forget_all();
        } else {
            self.follow(shared)?;
        }
        let is_free = shared.has_led() || shared.seen().sequencer.is_none_or(|name| name == shared.name);
        if !(may_try && is_free && self.writer.take_over(shared, self.policy.as_deref())?) {
            return Ok(false);
        }
        self.log_policy()?;
        self.watchers.views.forget_all();
        // The batch that was published last may have verdicts that no message has announced.
        self.watchers.views.tell_of_a_gap();
        let untallied = resume_tally(&self.writer, &self.watchers.untallied, self.watchers.policy)?;
        tracing::info!(size = self.writer.store().log().published().head.size, untallied, "this front end sequences");
        self.writer.lead();
        Ok(true)
    }

    fn follow(&mut self, shared: &Shared) -> Result<(), StoreError> {
        let size = |actor: &Self| actor.writer.store().log().published().head.size;
        let before = size(self);
        let verdicts = self.writer.follow(shared)?;
        if size(self) != before {
            self.watchers.views.forget_all();
            self.watchers.views.announce(self.writer.store(), verdicts);
        }
        Ok(())
    }

    /// Has the sequencer write the requests. Their senders find them in this front end's log when they get the answer.
    fn forward(&mut self, shared: &Shared, requests: Vec<Request>) -> Result<(), StoreError> {
        let (sequencer, began) = (shared.seen().sequencer, Instant::now());
        if sequencer.is_none() {
            return Ok(());
        }
        let mut posted = Posted::new(shared, requests)?;
        while began.elapsed() < ANSWER_WITHIN && shared.seen().sequencer == sequencer {
            std::thread::sleep(ANSWER_EVERY);
            let answer = posted.answer()?;
            self.follow(shared)?;
            if let Some(answer) = answer {
                posted.deliver(answer);
                break;
            }
        }
        Ok(())
    }
}
