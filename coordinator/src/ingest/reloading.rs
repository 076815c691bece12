//! Puts a changed policy in force while the coordinator runs.
//!
//! The writer changes first: it logs the policy, begins the recount of all verdicts, and from then on drops rounds of the earlier policy.
//! Only then do the door and all other parts get the new policy. So no entry that depends on a policy is logged before that policy.

use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::Timestamp;
use quorate_tally::Policy;
use tokio::sync::{oneshot, watch};

use super::request::PolicyChange;
use super::writing::Actor;
use super::{Ingest, Unavailable};
use crate::store::StoreError;

/// A policy that has replaced the one with which the coordinator started.
#[derive(Clone, Debug)]
pub(crate) struct Reloaded {
    pub(crate) policy: Arc<Policy>,
    /// When it took effect.
    pub(crate) at: Timestamp,
}

/// Has the policy in force. `None` until the policy changes for the first time.
pub(crate) type Reloads = watch::Receiver<Option<Reloaded>>;

impl Ingest {
    /// Puts another policy in force for the writer, the door, the tally, and all who follow [`Self::reloads`].
    pub(crate) async fn reload(&self, policy: Arc<Policy>) -> Result<Reloaded, Unavailable> {
        let (pending, answered) = oneshot::channel();
        self.policy_changes.send(PolicyChange { policy: Arc::clone(&policy), _pending: pending }).await.map_err(|_| Unavailable)?;
        let _ = answered.await;
        self.door.set_enrolled(policy.enrolled().clone());
        let reloaded = Reloaded { policy, at: Timestamp::from(SystemTime::now()).whole_seconds() };
        self.reloaded.send_replace(Some(reloaded.clone()));
        Ok(reloaded)
    }

    /// Follows the policy in force. If it has changed already, the receiver reports that as its first change.
    pub(crate) fn reloads(&self) -> Reloads {
        let mut reloads = self.reloaded.subscribe();
        reloads.mark_changed();
        reloads
    }

    /// Returns the policy in force. `None` while that is the one with which the coordinator started.
    pub(crate) fn reloaded_policy(&self) -> Option<Arc<Policy>> {
        self.reloaded.borrow().as_ref().map(|reloaded| Arc::clone(&reloaded.policy))
    }

    /// Returns the policy in force, for a part of the coordinator that was started with `at_start`.
    pub(crate) fn current_policy(&self, at_start: &Arc<Policy>) -> Arc<Policy> {
        self.reloaded_policy().unwrap_or_else(|| Arc::clone(at_start))
    }
}

impl Actor {
    /// Takes over a changed policy, if one waits. Drop the result to let the other parts of the coordinator follow.
    pub(super) fn take_policy_change(&mut self) -> Option<PolicyChange> {
        let change = self.policy_changes.try_recv().ok()?;
        self.policy = Some(change.policy.text().as_bytes().to_vec());
        self.watchers.policy = change.policy.digest();
        Some(change)
    }

    /// Has all verdicts counted again under the changed policy, and logs that policy.
    pub(super) fn log_changed_policy(&mut self) -> Result<(), StoreError> {
        self.watchers.untallied.begin_recount();
        self.publish()?;
        self.log_policy()
    }

    /// Makes the writer's policy the last one of the log, unless it is that already.
    pub(super) fn log_policy(&mut self) -> Result<(), StoreError> {
        match &self.policy {
            Some(policy) => self.writer.put_in_force(policy),
            None => Ok(()),
        }
    }
}
