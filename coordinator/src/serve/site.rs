//! The state that all request handlers share: the store, the policy, the counters and the limits.
//!
//! The routes ([`crate::serve`]) and the dashboard ([`crate::serve::dashboard`]) read the store only through [`Site::read`].

mod error;
mod lookup;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use quorate_gossip::Counters;
use quorate_listen::Shares;
use quorate_proto::dsse::Envelope;
use quorate_proto::{SecretKey, Timestamp};
use quorate_tally::{Policy, Verifier};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub use error::ApiError;
pub(crate) use error::PROBLEM;
pub(crate) use error::Parsed;
pub(crate) use lookup::{SlotQuery, digest, pick};

use crate::alerts::follow::Follower;
use crate::attendance::roll_call::RollCall;
use crate::ingest::Ingest;
use crate::ingest::reloading::Reloaded;
use crate::ingest::views::Views;
use crate::members::joining::Joining;
use crate::serve::survey::Surveyor;
use crate::store::{Store, StoreError, VerdictView};

/// The state that all request handlers share. Each policy gets a new one, so that a request sees one policy from start to end.
pub struct Site {
    /// Accepts submissions, and gives access to the store.
    pub ingest: Ingest,
    /// Cached answers, and the stream of new verdicts.
    pub views: Arc<Views>,
    /// The policy that verdicts are made under.
    pub policy: Arc<Policy>,
    /// The policy file's exact bytes.
    pub policy_bytes: Bytes,
    /// When the policy was read.
    pub started: Timestamp,
    /// The log's verifier key.
    pub vkey: String,
    /// The last beacon that was served.
    pub(crate) beacon: std::sync::Mutex<Option<quorate_proto::beacon::Beacon>>,
    /// The log's key. It signs verdicts for other people's tools, whose users know it from their policy.
    pub log_key: SecretKey,
    /// The name of this coordinator in verdicts.
    pub id: String,
    /// The coordinator's counters. Only the first site of a process has them.
    pub registry: Registry,
    /// The mesh's counters. Empty until the mesh runs.
    pub mesh: OnceLock<Counters>,
    /// Lets invited operators join. Empty until the coordinator listens.
    pub joining: OnceLock<Arc<Joining>>,
    /// Set once the data folder is known not to be an old copy. Nothing is signed before.
    pub confirmed: OnceLock<()>,
    /// Time after which an answer is given up.
    pub request_timeout: Duration,
    /// Limits on concurrent work for clients.
    pub limits: Limits,
    /// The slots that wait for the tally.
    pub(crate) untallied: Arc<crate::ingest::untallied::Untallied>,
    /// The site with which the process started, unless this is that one.
    pub(crate) first: Option<App>,
    /// Whether the policy file has changed to something that cannot be used.
    pub(crate) is_policy_refused: Arc<AtomicBool>,
    /// Whether enough operators are at work.
    pub(crate) roll_call: RollCall,
    /// The figures of the front page.
    pub(crate) surveyor: Surveyor,
    /// The coordinator's public URL. Empty until the coordinator listens.
    pub(crate) address: OnceLock<String>,
}

/// Largest number of concurrent reads of the store. Each blocks one of tokio's 512 threads, and ingest needs some too.
const READS_MAX: usize = 64;

/// Largest number of concurrent reads that can take seconds. They have places of their own, so that short ones are never refused
/// because of them.
const LONG_READS_MAX: usize = 4;

/// How long a long read waits for its place. They are given in the order in which they were asked for, so nobody can keep them all.
const LONG_READ_WAIT: Duration = Duration::from_secs(4);

/// Largest number of gRPC calls that are answered at once. Each holds its request in memory, up to 8 MiB.
const CALLS_MAX: usize = 64;

/// Memory for gRPC requests that are arriving or waiting for their turn, in bytes.
const ARRIVING_BYTES_MAX: usize = 512 << 20;

/// Limits on concurrent work for clients.
#[derive(Clone, Debug)]
pub struct Limits {
    reads: Arc<Semaphore>,
    long_reads: Arc<Semaphore>,
    pub(crate) calls: Arc<Semaphore>,
    pub(crate) arriving: Shares,
    pub(crate) volunteers: Arc<Semaphore>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            reads: Arc::new(Semaphore::new(READS_MAX)),
            long_reads: Arc::new(Semaphore::new(LONG_READS_MAX)),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
            arriving: Shares::new(ARRIVING_BYTES_MAX),
            volunteers: Arc::new(Semaphore::new(1)),
        }
    }
}

/// A handle to the shared state. Cheap to clone.
pub type App = Arc<Site>;

impl Site {
    /// The store.
    pub fn store(&self) -> &Arc<Store> {
        self.ingest.store()
    }

    /// Returns the site for a changed policy, which shares everything else with this one.
    pub(crate) fn with_policy(self: &Arc<Self>, reloaded: Reloaded) -> App {
        Arc::new(Self {
            ingest: self.ingest.clone(),
            views: Arc::clone(&self.views),
            untallied: Arc::clone(&self.untallied),
            policy_bytes: Bytes::from(reloaded.policy.text().to_owned()),
            policy: reloaded.policy,
            started: reloaded.at,
            vkey: self.vkey.clone(),
            beacon: std::sync::Mutex::default(),
            log_key: SecretKey::from_seed(&self.log_key.seed()),
            id: self.id.clone(),
            registry: Registry::default(),
            mesh: self.mesh.clone(),
            joining: self.joining.clone(),
            confirmed: self.confirmed.clone(),
            request_timeout: self.request_timeout,
            limits: self.limits.clone(),
            first: Some(Arc::clone(self.first.as_ref().unwrap_or(self))),
            is_policy_refused: Arc::clone(&self.is_policy_refused),
            roll_call: self.roll_call.clone(),
            surveyor: self.surveyor.clone(),
            address: self.address.clone(),
        })
    }

    /// The coordinator's counters, which outlast a change of the policy.
    pub(crate) fn counters(&self) -> &Registry {
        self.first.as_ref().map_or(&self.registry, |first| &first.registry)
    }

    /// Signs a logged verdict for other people's tools. The same verdict always gives the same bytes.
    pub(crate) fn summary(&self, view: &VerdictView) -> Bytes {
        let verifier = Verifier { id: self.id.clone(), time: view.time, log_size: view.log_size };
        Envelope::sign(view.verdict.to_summary(&verifier).to_payload(), &self.log_key).into_bytes().into()
    }

    /// Follows the log from after the last entry that a client has seen, or from its end.
    pub(crate) fn follow_after(&self, last: Option<u64>) -> Result<Follower, ApiError> {
        let end = self.store().log().published().head.size;
        let next = last.map_or(end, |last| last.saturating_add(1));
        if next > end {
            return Err(ApiError::query(format!("the log has {end} entries, so nobody can have seen entry {}", next - 1)));
        }
        Ok(Follower::at(next, self.store(), &self.views))
    }

    /// Reads from the store without blocking the runtime. With too many concurrent reads it refuses at once.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Store) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let place = Arc::clone(&self.limits.reads).try_acquire_owned().map_err(|_| ApiError::unavailable())?;
        self.read_in(place, read).await
    }

    /// Reads as [`Self::read`] does, with the policy at hand.
    pub(crate) async fn read_with_policy<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Store, &Policy) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let policy = Arc::clone(&self.policy);
        self.read(move |store| read(store, &policy)).await
    }

    /// Reads as [`Self::read`] does, for an answer that can take seconds.
    pub(crate) async fn read_long<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Store) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let place = tokio::time::timeout(LONG_READ_WAIT, Arc::clone(&self.limits.long_reads).acquire_owned()).await;
        let place = place.ok().and_then(Result::ok).ok_or_else(ApiError::unavailable)?;
        self.read_in(place, read).await
    }

    async fn read_in<T: Send + 'static>(
        &self,
        place: OwnedSemaphorePermit,
        read: impl FnOnce(&Store) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let store = Arc::clone(self.store());
        if store.is_stale() {
            return Err(ApiError::away());
        }
        // The closure owns the place. A client that goes away does not end the read, so the place must stay taken.
        let answer = tokio::task::spawn_blocking(move || {
            let answer = read(&store);
            drop(place);
            answer
        })
        .await;
        answer.map_err(|_| ApiError::internal())?.map_err(ApiError::from)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::daemon::{Core, Parts, PolicyText};

    #[tokio::test(flavor = "multi_thread")]
    async fn too_many_readers_block_others_of_their_kind_but_neither_the_other_kind_nor_ingest() {
        // 512 threads are tokio's default.
        assert!(Limits::default().reads.available_permits() <= 512 / 4);
        let folder = tempfile::tempdir().unwrap();
        let key = SecretKey::from_seed(&[7; 32]);
        let policy = format!("version = 1\nthreshold = 1\n[[operator]]\nname = \"alpha\"\nkey = \"{}\"\n", key.operator_id());
        let parts = Parts {
            data_dir: folder.path().to_path_buf(),
            origin: "quorate.example/test".into(),
            log_key: SecretKey::from_seed(&key.seed()),
            policy: PolicyText::parse(policy.into_bytes()).unwrap(),
            statement_key: key,
            request_timeout: Duration::from_secs(10),
            witnesses: None,
        };
        let core = tokio::task::spawn_blocking(move || Core::start(parts)).await.unwrap().unwrap();
        let places = u32::try_from(READS_MAX).unwrap();
        let all = Arc::clone(&core.app.limits.reads).try_acquire_many_owned(places).unwrap();
        let refused = core.app.read(|_| Ok(())).await.unwrap_err();
        assert_eq!(refused, ApiError::unavailable());
        assert_eq!(tonic::Status::from(refused).code(), tonic::Code::Unavailable);
        assert_eq!(core.app.ingest.keep_blobs(vec![b"nobody names this".to_vec()]).await, Ok(vec![None]));
        assert_eq!(core.app.read_long(|_| Ok(7)).await, Ok(7));
        drop(all);
        let all = Arc::clone(&core.app.limits.long_reads).try_acquire_many_owned(u32::try_from(LONG_READS_MAX).unwrap()).unwrap();
        assert_eq!(core.app.read_long(|_| Ok(())).await, Err(ApiError::unavailable()));
        assert_eq!(core.app.read(|_| Ok(7)).await, Ok(7));
        drop(all);
        tokio::task::spawn_blocking(move || core.stop()).await.unwrap();
    }
}
