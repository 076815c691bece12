//! Shares builds out between the node and its workers, which have no key. `docs/scale.md`.
//!
//! The node vouches for whatever it signs, so it trusts no single worker: `dispatch` decides who builds what and how often, and
//! `opinions` what is signed. `remembered` is the memory of earlier releases that goes with a job. `stage` tells accounts from builds.
//! [`roster`] says who may join, [`service`] is the node's end of a connection, and [`link`] the worker's.

mod dispatch;
pub mod link;
mod opinions;
mod refs;
mod remembered;
pub mod roster;
pub mod service;
mod stage;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_engine::account::memory::{Origin, Precedent};
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::ComparisonDetails;
use quorate_engine::pipeline::Job;
use quorate_inspect::memory::tags::KnownTags;
use quorate_proto::ArtifactId;
use quorate_proto::Purl;
use quorate_proto::attested::Signers;
use quorate_proto::network::DebianAddresses;
use quorate_proto::source_comparison::ComparisonFindings;
use quorate_tally::advisories::Notice;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};

use crate::queue::{Failure, JobId, Pending};
pub use dispatch::{Activity, Figures};
pub(crate) use dispatch::{Builder, Settled};
use dispatch::{Dispatch, Offer};
pub(crate) use refs::RefsCheck;
pub(crate) use remembered::{Places, Remembered};
pub(crate) use stage::{ACCOUNTS_MAX, Stage, is_suspicious};

/// Generated gRPC code.
#[allow(missing_docs, unreachable_pub, clippy::pedantic, reason = "generated code")]
mod rpc {
    include!(concat!(env!("OUT_DIR"), "/quorate.farm.v1.rs"));
}

/// Largest message, in bytes. A finding usually has 90 KB, and each of its files of evidence at most 4 MiB.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// `[workers]`: other machines that build for this node.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WorkersConfig {
    /// Where workers connect, with mutual TLS. Without this key, the node has no workers.
    pub listen: Option<SocketAddr>,
    /// The host and port at which workers reach the node, for their invitations. Default: those of `listen`.
    pub address: Option<String>,
    /// How long a worker may be silent before its job goes to another one, from 3 to 3,600.
    pub lease_seconds: u64,
    /// The percentage of workers' builds that another builder repeats. A build that flags a release is always repeated.
    pub check_percent: u8,
}

/// A job, with what the node knows about its package.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    /// The artifact to rebuild.
    pub job: Job,
    /// New repositories that reviewers have accepted.
    pub moves: Vec<(Purl, String)>,
    /// The release that the node remembers. An uploader may have deleted it, and this worker may never have seen it.
    pub precedent: Option<Precedent>,
    /// Whose provenance verifies.
    #[serde(default)]
    pub signers: Signers,
    /// The addresses of Debian's services that the network hands out.
    #[serde(default)]
    pub debian: DebianAddresses,
}

/// What a builder hands in.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The finding, or why there is none.
    pub outcome: Result<Finding, Failure>,
    /// The release to remember from now on.
    pub precedent: Option<Precedent>,
}

/// All that a builder gets for a job.
#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) assignment: Assignment,
    /// The release that the node remembers of a release file or image.
    pub(crate) origin: Option<Origin>,
    /// The commits that the node remembers for the version tags of an action.
    pub(crate) tags: Option<KnownTags>,
    /// The advisories in force, which may be about the inputs of the build.
    pub(crate) advisories: Arc<Vec<Notice>>,
    /// Set if the release is compared again only after a change of its repository.
    pub(crate) refs: Option<RefsCheck>,
}

/// All that a builder hands in for a job.
#[derive(Debug)]
pub(crate) struct Delivery {
    pub(crate) outcome: Result<Finding, Failure>,
    /// The release to remember from now on. Empty for the node's own builds, which write its memory themselves.
    pub(crate) remembered: Remembered,
    /// What the node needs besides the finding to sign a source comparison. A build has none.
    pub(crate) comparison: Option<ComparisonDetails>,
}

/// The jobs that are out for building. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Farm(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    dispatch: Mutex<Dispatch>,
    check_percent: u8,
    /// Wakes the workers that wait for a job, for each [`Stage`].
    offered: [watch::Sender<()>; 2],
    /// Wakes the node: a worker waits, or a job is settled.
    wanted: Notify,
}

impl Task {
    pub(crate) fn job(&self) -> &Job {
        &self.assignment.job
    }

    /// What the node remembered when it offered the job.
    pub(crate) fn remembered(&self) -> Remembered {
        Remembered { precedent: self.assignment.precedent.clone(), origin: self.origin.clone() }
    }
}

impl Delivery {
    /// An outcome with nothing to remember.
    pub(crate) fn of(outcome: Result<Finding, Failure>) -> Self {
        Self { outcome, remembered: Remembered::default(), comparison: None }
    }

    /// Returns the compared file and the findings of its comparison attestation, if there are any.
    pub(crate) fn compared(&self) -> Option<(ArtifactId, ComparisonFindings)> {
        let finding = self.outcome.as_ref().ok()?;
        Some((finding.artifact(), self.comparison.as_ref()?.findings(finding)?))
    }
}

impl Default for WorkersConfig {
    fn default() -> Self {
        Self { listen: None, address: None, lease_seconds: 30, check_percent: 2 }
    }
}

impl WorkersConfig {
    /// Refuses values that cannot work. Returns the key and the reason.
    pub(crate) fn check(&self) -> Result<(), (&'static str, String)> {
        if !(3..=3600).contains(&self.lease_seconds) {
            return Err(("workers.lease_seconds", "must be from 3 to 3600".to_owned()));
        }
        if self.check_percent > 100 {
            return Err(("workers.check_percent", "must be from 0 to 100".to_owned()));
        }
        self.address.as_deref().map_or(Ok(()), |address| link::check_address(address).map_err(|reason| ("workers.address", reason)))
    }
}

impl Farm {
    /// `builds_itself`: whether the node has builds of its own.
    pub(crate) fn new(config: &WorkersConfig, builds_itself: bool) -> Self {
        // Leases of an earlier process must not fit.
        let first_fence = getrandom::u64().unwrap_or_default() >> 1;
        let dispatch = Mutex::new(Dispatch::new(Duration::from_secs(config.lease_seconds), builds_itself, first_fence));
        Self(Arc::new(Shared { dispatch, check_percent: config.check_percent, offered: Default::default(), wanted: Notify::new() }))
    }

    /// Whether a worker waits for which there is no job yet.
    pub(crate) fn wants_job(&self, stage: Stage) -> bool {
        self.dispatch().wants_job(stage, self.0.offered[stage as usize].receiver_count())
    }

    /// Puts a claimed job out for an account or a build.
    pub(crate) fn offer(&self, pending: &Pending, task: Task, stage: Stage) {
        let is_drawn = getrandom::u32().map_or(true, |lot| lot % 100 < u32::from(self.0.check_percent));
        let is_doubted = pending.retry.as_ref().is_some_and(|retry| retry.reason.starts_with(opinions::UNCONFIRMED));
        self.dispatch().offer(Offer { id: pending.id, task, stage, is_checked: is_drawn || is_doubted }, Instant::now());
        self.0.offered[stage as usize].send_replace(());
    }

    /// Takes a job for the node itself. Returns the fence of its lease too.
    pub(crate) fn lease_own(&self, stage: Stage) -> Option<(u64, JobId, Arc<Task>)> {
        self.dispatch().lease(&Builder::Own, stage, Instant::now())
    }

    /// Ends a lease. Without a delivery the job goes to another builder. Returns false if the lease had ended before.
    pub(crate) fn hand_in(&self, builder: &Builder, fence: u64, delivery: Option<Delivery>) -> bool {
        let fits = self.dispatch().hand_in(builder, fence, delivery, Instant::now());
        self.changed();
        fits
    }

    /// Takes back a job that the node itself is building. Returns false if the build must go on.
    pub(crate) fn withdraw(&self, fence: u64) -> bool {
        self.dispatch().withdraw(fence)
    }

    /// Takes out the jobs that need no further build.
    pub(crate) fn settled(&self) -> Vec<Settled> {
        self.dispatch().take_settled()
    }

    /// Resolves when the node has something to do.
    pub(crate) async fn wanted(&self) {
        self.0.wanted.notified().await;
    }

    /// The state of the workers, and what they have done.
    pub(crate) fn figures(&self) -> Figures {
        self.dispatch().figures(Instant::now())
    }

    fn changed(&self) {
        for offered in &self.0.offered {
            offered.send_replace(());
        }
        self.0.wanted.notify_one();
    }

    fn dispatch(&self) -> MutexGuard<'_, Dispatch> {
        self.0.dispatch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
