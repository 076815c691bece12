//! The retry policy for all requests to registries and git hosts. [`Limiter::send`] decides when a request is sent or repeated.
//!
//! The policy depends on who waits for the answer, which [`Mode`] says:
//!
//! - In an [interactive](crate::interactive) command, an isolated refusal delays only the refused request. Several rate limits in a row
//!   pause all requests to the host. If the host keeps failing, or asks for a long wait, it is *closed*: the remaining requests fail at
//!   once, until [`reopen_hosts`] is called.
//! - A node has a queue that retries jobs. A refusal starts a backoff, and a job fails instead of waiting long for the backoff to end.
//!
//! See "Rate limits and outages" in `docs/reference/git-hosts.md`.

mod backoff;
mod health;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, SemaphorePermit};

use backoff::Pauses;
pub use backoff::is_running;
pub use health::Cause;
use health::{Attempts, Health};

/// The longest that a node's job waits for the backoff of a git host to end. If more time remains, its queue retries the job later.
const GIT_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long the requests that are under way may at least go on after their host was closed. A success reopens the host.
const CLOSING_GRACE: Duration = Duration::from_secs(5);

static LIMITERS: Mutex<BTreeMap<(String, Service, Mode), Arc<Limiter>>> = Mutex::new(BTreeMap::new());
/// The problems behind the failed requests of an interactive command, by the keys that [`HostProblem::file_under`] was given.
static PROBLEMS: Mutex<BTreeMap<String, HostProblem>> = Mutex::new(BTreeMap::new());

/// Who waits for a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Mode {
    /// A person or a CI job.
    Interactive,
    /// A job of a node. The jobs that name the same cache directory share their backoff.
    Queued(PathBuf),
}

/// The kinds of requests that a host limits separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Service {
    /// Pages and files of a registry.
    Registry,
    /// Git commands without a token.
    AnonymousGit,
    /// Git commands with a token.
    AuthenticatedGit,
}

/// Why a host did not serve a request, in words for the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostProblem {
    /// The host's name, with its port if that is not the default.
    pub host: String,
    /// What the host does, such as `limits requests (HTTP 429)`. It may quote the host.
    pub problem: String,
    /// What the user can do about it, as a sentence.
    pub remedy: String,
}

/// The limiter of one service of one host.
#[derive(Debug)]
pub struct Limiter {
    service: Service,
    is_interactive: bool,
    slots: Semaphore,
    health: Mutex<Health>,
    pauses: Mutex<Pauses>,
}

/// A failed attempt at a request.
pub trait Failed {
    /// Returns how the host has failed, or `None` if the error is not the host's fault, such as a page that does not exist.
    fn cause(&self) -> Option<Cause>;

    /// Returns whether a node repeats the attempt within a second, which costs less than a new try of the whole job.
    fn is_brief(&self) -> bool;
}

/// Why a host has not answered a request.
#[derive(Debug)]
pub enum Unanswered<'a, E> {
    /// The request was not sent, because an interactive command has given up on the host.
    Closed(HostProblem),
    /// The request was not sent, because a node backs off from the host until this time.
    Paused(Timestamp),
    /// The last attempt has failed. The caller keeps the permit until it has recorded that, because the failure may close the host.
    Refused(E, Cause, Option<SemaphorePermit<'a>>),
}

impl Service {
    /// Returns the maximum number of concurrent requests to one host.
    const fn concurrency(self) -> usize {
        match self {
            Self::Registry => 16,
            Self::AnonymousGit | Self::AuthenticatedGit => 12,
        }
    }

    /// Returns the longest that a node's job waits for a backoff to end.
    const fn wait_max(self) -> Duration {
        if matches!(self, Self::Registry) { Duration::ZERO } else { GIT_WAIT_MAX }
    }
}

impl HostProblem {
    /// Describes a problem of the host at `origin`, such as `https://registry.example`.
    pub fn new(origin: &str, problem: impl Into<String>, remedy: impl Into<String>) -> Self {
        let host = origin.split_once("://").map_or(origin, |(_, host)| host);
        Self { host: host.to_owned(), problem: problem.into(), remedy: remedy.into() }
    }

    /// Describes a host that cannot be reached because the proxy answers with 407. `settings` names the places that configure the proxy.
    pub fn behind_proxy(origin: &str, settings: &str) -> Self {
        let problem = "cannot be reached, because your proxy rejected the credentials (HTTP 407)";
        Self::new(origin, problem, format!("Check the user name and password in {settings}."))
    }

    /// Remembers this problem as the reason for an error. `key` is the field that identifies the error, such as its URL.
    ///
    /// The errors of registries and of git are public types that cannot gain a field for the problem.
    pub fn file_under(self, key: &str) {
        locked(&PROBLEMS).insert(key.to_owned(), self);
    }

    /// Returns the problem that was [filed](Self::file_under) under exactly this key.
    pub fn filed_under(key: &str) -> Option<Self> {
        locked(&PROBLEMS).get(key).cloned()
    }

    /// Returns whether the host is closed.
    pub fn has_closed_host(&self) -> bool {
        locked(&LIMITERS).values().filter_map(|limiter| limiter.closure()).any(|problem| problem.host == self.host)
    }

    /// Returns whether the host is closed, and [`reopen_hosts`] would still leave it closed after `wait`.
    pub fn closes_host_for(&self, wait: Duration) -> bool {
        let then = Instant::now() + wait;
        locked(&LIMITERS)
            .values()
            .any(|limiter| locked(&limiter.health).lasting_problem(then).is_some_and(|problem| problem.host == self.host))
    }
}

impl Limiter {
    /// Returns the limiter for `service` at `origin`, such as `https://registry.example`.
    pub fn of(origin: &str, service: Service, mode: Mode) -> Arc<Self> {
        let is_interactive = mode == Mode::Interactive;
        let new = || Self {
            service,
            is_interactive,
            slots: Semaphore::new(service.concurrency()),
            health: Mutex::default(),
            pauses: Mutex::default(),
        };
        Arc::clone(locked(&LIMITERS).entry((origin.to_owned(), service, mode)).or_insert_with(|| Arc::new(new())))
    }

    /// Runs `attempt` once the host may be asked for `url`, and repeats it for as long as the policy allows.
    ///
    /// The inner result is the host's answer, which may be an error such as "not found".
    pub async fn send<T, E: Failed, F>(&self, url: &str, attempt: impl Fn() -> F) -> Result<Result<T, E>, Unanswered<'_, E>>
    where
        F: Future<Output = Result<T, E>>,
    {
        let mut attempts = Attempts::default();
        loop {
            let permit = self.admit(url).await?;
            let ended = tokio::select! {
                ended = attempt() => ended,
                problem = self.abandoned(), if self.is_interactive => return Err(Unanswered::Closed(problem)),
            };
            let (cause, failed) = match ended {
                Err(failed) if let Some(cause) = failed.cause() => (cause, failed),
                answer => {
                    locked(&self.health).answered();
                    return Ok(answer);
                }
            };
            let wait = if self.is_interactive {
                locked(&self.health).retry_in(url, cause, &mut attempts, Instant::now())
            } else {
                attempts.next_wait(Cause::Temporary).filter(|_| failed.is_brief())
            };
            let Some(wait) = wait else { return Err(Unanswered::Refused(failed, cause, permit)) };
            drop(permit);
            tokio::time::sleep(wait).await;
        }
    }

    /// Completes once the host has been closed for a while, so that a request that hangs does not keep the command from ending.
    async fn abandoned(&self) -> HostProblem {
        loop {
            let was_closed = self.closure().is_some();
            tokio::time::sleep(CLOSING_GRACE).await;
            if let Some(problem) = self.closure().filter(|_| was_closed) {
                return problem;
            }
        }
    }

    /// Returns the problem that has closed the host, if it is closed.
    fn closure(&self) -> Option<HostProblem> {
        locked(&self.health).pause(Instant::now()).err()
    }

    /// Waits until a request for `url` may be sent. Only an interactive command limits its concurrent requests, and so gets a permit.
    async fn admit<E>(&self, url: &str) -> Result<Option<SemaphorePermit<'_>>, Unanswered<'_, E>> {
        // Both loops check again after each sleep, because another request may have extended the pause.
        if self.is_interactive {
            let permit = self.slots.acquire().await.expect("the semaphore is never closed");
            loop {
                let pause = locked(&self.health).pause(Instant::now()).map_err(Unanswered::Closed)?;
                let Some(pause) = pause else { return Ok(Some(permit)) };
                tokio::time::sleep(pause).await;
            }
        }
        let latest = now().plus(self.service.wait_max());
        while let Some(until) = self.paused_until(url, now()) {
            if until > latest {
                return Err(Unanswered::Paused(until));
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        Ok(None)
    }

    /// Returns when a node's backoff for `url` ends, or `None` if there is no backoff.
    pub(super) fn paused_until(&self, url: &str, now: Timestamp) -> Option<Timestamp> {
        locked(&self.pauses).until(url, now)
    }

    /// Returns whether a node's backoff for `url` lasts longer than a job is willing to wait.
    pub fn has_long_pause(&self, url: &str) -> bool {
        self.paused_until(url, now()).is_some_and(|until| until > now().plus(self.service.wait_max()))
    }

    /// Starts a node's backoff after the host has refused `url`, and returns when the backoff ends.
    pub fn back_off(&self, url: &str, cause: Cause, now: Timestamp) -> Timestamp {
        locked(&self.pauses).begin(url, cause, now)
    }

    /// Records that the host has served `url` completely, which shows that the host works.
    pub fn served(&self, url: &str) {
        locked(&self.health).served(url, Instant::now());
        locked(&self.pauses).relax(url);
        locked(&PROBLEMS).remove(url);
    }

    /// Records that an interactive command's request for `url` has failed and will not be repeated. This may close the host.
    pub fn give_up(&self, url: &str, cause: Cause, problem: &HostProblem) {
        locked(&self.health).give_up(url, cause, problem, Instant::now());
    }

    /// Returns whether the host has answered any request.
    pub fn has_answered(&self) -> bool {
        locked(&self.health).has_answered()
    }

    /// Returns whether a new limiter would behave in the same way. A node only remembers the current pause of a registry.
    fn is_idle(&self, now: Timestamp) -> bool {
        !self.is_interactive && self.service == Service::Registry && self.paused_until("", now).is_none()
    }
}

/// Gives closed hosts another chance, except those that have asked for a longer wait or have timed out.
pub fn reopen_hosts() {
    for limiter in locked(&LIMITERS).values() {
        locked(&limiter.health).reopen(Instant::now());
    }
}

/// Drops the limiters that know nothing, because a node runs for months and packages can name any number of web hosts.
pub(super) fn forget_idle(now: Timestamp) {
    locked(&LIMITERS).retain(|_, limiter| Arc::strong_count(limiter) > 1 || !limiter.is_idle(now));
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn now() -> Timestamp {
    SystemTime::now().into()
}
