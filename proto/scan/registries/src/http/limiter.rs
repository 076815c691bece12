//! Limits the concurrent requests of an [interactive](crate::interactive) command to each host, and decides when to repeat a refused one.
//!
//! An isolated refusal delays only the refused request. Several rate limits in a row pause all requests to the host. If the host keeps
//! failing, or asks for a long wait, it is *closed*: the remaining requests fail at once, until [`reopen_hosts`] is called. Registries and
//! git hosts share these rules. See "Rate limits and outages" in `docs/reference/git-hosts.md`.

mod health;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use health::Health;
pub use health::{Attempts, Cause};

static LIMITERS: Mutex<BTreeMap<(String, Service), Limiter>> = Mutex::new(BTreeMap::new());
/// The URLs whose last request has failed, each with the reason.
static PROBLEMS: Mutex<BTreeMap<String, HostProblem>> = Mutex::new(BTreeMap::new());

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
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HostProblem {
    /// The host's name, with its port if that is not the default.
    pub host: String,
    /// What the host does, such as `limits requests (HTTP 429)`. It may quote the host.
    pub problem: String,
    /// What the user can do about it, as a sentence.
    pub remedy: String,
}

/// The limiter of one service of one host. All clones share their state.
#[derive(Clone, Debug)]
pub struct Limiter {
    slots: Arc<Semaphore>,
    health: Arc<Mutex<Health>>,
}

impl Service {
    /// Returns the maximum number of concurrent requests to one host.
    const fn concurrency(self) -> usize {
        match self {
            Self::Registry => 16,
            Self::AnonymousGit | Self::AuthenticatedGit => 12,
        }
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

    /// Returns the problem behind an error message, if the message names a URL whose last request has failed.
    ///
    /// The message is searched because several layers between a request and its package keep only the text of an error.
    pub fn behind(message: &str) -> Option<Self> {
        let problems = locked(&PROBLEMS);
        let named = problems.iter().filter(|(url, _)| message.contains(url.as_str()));
        named.max_by_key(|(url, _)| url.len()).map(|(_, problem)| problem.clone())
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
    pub fn of(origin: &str, service: Service) -> Self {
        let new = || Self { slots: Arc::new(Semaphore::new(service.concurrency())), health: Arc::default() };
        locked(&LIMITERS).entry((origin.to_owned(), service)).or_insert_with(new).clone()
    }

    /// Waits until a request for `url` may be sent. Hold the permit until the response has been read. Fails if the host is closed.
    pub async fn admit(&self, url: &str) -> Result<OwnedSemaphorePermit, HostProblem> {
        let permit = Arc::clone(&self.slots).acquire_owned().await.expect("the semaphore is never closed");
        loop {
            let admission = locked(&self.health).pause(Instant::now());
            match admission {
                Ok(None) => return Ok(permit),
                Ok(Some(pause)) => tokio::time::sleep(pause).await,
                Err(problem) => {
                    locked(&PROBLEMS).insert(url.to_owned(), problem.clone());
                    return Err(problem);
                }
            }
        }
    }

    /// Records that the host has answered a request without refusing it.
    pub fn answered(&self) {
        locked(&self.health).answered();
    }

    /// Records that the host has served `url` completely, which shows that the host works.
    pub fn served(&self, url: &str) {
        locked(&self.health).served(url, Instant::now());
        locked(&PROBLEMS).remove(url);
    }

    /// Records a failed attempt. Returns how long to wait before the next one, or `None` if the caller must [give up](Self::give_up).
    pub fn retry_in(&self, url: &str, cause: Cause, attempts: &mut Attempts) -> Option<Duration> {
        locked(&self.health).retry_in(url, cause, attempts, Instant::now())
    }

    /// Records that a request for `url` has failed and will not be repeated. This may close the host.
    pub fn give_up(&self, url: &str, cause: Cause, problem: HostProblem) {
        locked(&self.health).give_up(url, cause, &problem, Instant::now());
        locked(&PROBLEMS).insert(url.to_owned(), problem);
    }

    /// Returns whether the host has answered any request.
    pub fn has_answered(&self) -> bool {
        locked(&self.health).has_answered()
    }
}

/// Gives closed hosts another chance, except those that have asked for a longer wait or have only ever timed out.
pub fn reopen_hosts() {
    for limiter in locked(&LIMITERS).values() {
        locked(&limiter.health).reopen(Instant::now());
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
