//! Sends git's requests to one host. All jobs of the process that use the same cache share the host's pause.
//!
//! Forges limit requests without a token separately, so those have a pause of their own. So has each repository that the forge
//! refuses: one that is blocked or broken must not keep the others from being read.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_registries::http::rest::retry_after;
use quorate_registries::secret::redacted;

use super::pause::{Pauses, Refusal};
use crate::git::repository::GitError;
use crate::git::repository::exchange::{self, Login};
use crate::git::repository::remote::is_lacking;
use crate::notes::now;

/// Longest rest of a pause that a job waits for. With a longer one it fails, and its queue tries again.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a token that the forge has rejected is not sent.
const REJECTED_FOR: Duration = Duration::from_mins(5);
/// The statuses by which a forge says that a repository is private or does not exist.
pub(super) const DENIALS: [u16; 3] = [401, 404, 410];

/// The state of each host, by the cache's folder and the host's origin.
static STATES: Mutex<BTreeMap<(PathBuf, String), State>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct State {
    anonymous: Pauses,
    with_token: Pauses,
    /// The digest of a token that is not sent before this time.
    rejected: Option<(Digest, Timestamp)>,
}

/// A forge or a mirror that is reached over HTTP or HTTPS, and the repository that is asked for there.
pub(super) struct Host {
    /// The scheme, the host and the port.
    pub(super) origin: String,
    repository: String,
    cache_dir: PathBuf,
}

/// A request without a result.
pub(super) struct Failure {
    pub(super) error: GitError,
    pub(super) kind: FailureKind,
    pub(super) status: Option<u16>,
    /// The token that was sent.
    pub(super) login: Option<Login>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// The forge says that the repository is private or does not exist. It may only be throttling.
    Denied,
    /// The forge redirects.
    Redirected,
    /// The error can be passed on as it is.
    Settled,
}

impl From<GitError> for Failure {
    fn from(error: GitError) -> Self {
        Self { error, kind: FailureKind::Settled, status: None, login: None }
    }
}

impl Host {
    /// The host of an address. `None` for a repository on this machine.
    pub(super) fn of(url: &str, cache: &Cache) -> Option<Self> {
        let url = url::Url::parse(url).ok().filter(|url| ["https", "http"].contains(&url.scheme()))?;
        Some(Self { origin: url.origin().ascii_serialization(), repository: url.path().to_owned(), cache_dir: cache.derived("") })
    }

    /// Runs a git command, unless the host is paused. Any refusal but a denial or a redirect pauses the host.
    pub(super) async fn send<T>(&self, login: Option<&Login>, command: impl Future<Output = Result<T, GitError>>) -> Result<T, Failure> {
        self.wait(login).await?;
        let (done, exchange) = exchange::observed(login.cloned(), command).await;
        let error = match done {
            Err(error @ GitError::Forge { .. }) if !is_lacking(&error) => error,
            done => return Ok(done?),
        };
        let asked = exchange.retry_after.as_deref().and_then(|text| retry_after(text, now()));
        let kind = match exchange.status.filter(|_| !exchange.has_repository && asked.is_none()) {
            Some(status) if DENIALS.contains(&status) => FailureKind::Denied,
            Some(300..400) => FailureKind::Redirected,
            _ => FailureKind::Settled,
        };
        let failure = Failure { error, kind, status: exchange.status, login: login.cloned() };
        if kind != FailureKind::Settled {
            return Err(failure);
        }
        let error = self.pause(&failure, asked, "");
        Err(Failure { error, ..failure })
    }

    /// Pauses the host after a failure. Returns a temporary error, which ends with `advice`.
    pub(super) fn pause(&self, failure: &Failure, asked: Option<Timestamp>, advice: &str) -> GitError {
        let refusal = if asked.is_some() || failure.status == Some(429) { Refusal::Limit(asked) } else { Refusal::Other };
        let until = self.with_pauses(failure.login.as_ref(), |pauses| pauses.begin(&self.repository, refusal, now())).whole_seconds();
        let status = failure.status.filter(|status| *status != 200).map(|status| format!(" with status {status}")).unwrap_or_default();
        let (command, said) = match &failure.error {
            GitError::Forge { command, message } => (command.clone(), message.clone()),
            error => ("fetch".to_owned(), error.to_string()),
        };
        // In one line, git's words no longer read as an answer about the repository.
        let said = redacted(&said.replace(['\n', '\r'], " "));
        let message = format!("{}{} has failed{status}, and is left alone until {until} ({said}){advice}", self.origin, self.repository);
        GitError::Forge { command, message }
    }

    /// Notes that a download has succeeded.
    pub(super) fn relax(&self, login: Option<&Login>) {
        self.with_pauses(login, |pauses| pauses.relax(&self.repository));
    }

    /// Stops sending a token for some minutes. Forges block addresses that keep sending a wrong one.
    pub(super) fn reject(&self, login: &Login) {
        self.with_state(|state| state.rejected = Some((login.digest(), now().plus(REJECTED_FOR))));
    }

    pub(super) fn rejects(&self, login: &Login) -> bool {
        self.with_state(|state| state.rejected.is_some_and(|(digest, until)| digest == login.digest() && now() < until))
    }

    /// Whether the host is paused for longer than a job waits.
    pub(super) fn has_long_pause(&self, login: Option<&Login>) -> bool {
        self.paused_until(login).is_some_and(|until| until > now().plus(WAIT_MAX))
    }

    /// The end of the pause, if it is not over.
    fn paused_until(&self, login: Option<&Login>) -> Option<Timestamp> {
        self.with_pauses(login, |pauses| pauses.until(&self.repository, now()))
    }

    async fn wait(&self, login: Option<&Login>) -> Result<(), GitError> {
        let latest = now().plus(WAIT_MAX);
        // Another job may prolong the pause meanwhile.
        while let Some(until) = self.paused_until(login) {
            if until > latest {
                let message = format!(
                    "{}{} is left alone until {}, because the forge has refused a request",
                    self.origin,
                    self.repository,
                    until.whole_seconds()
                );
                return Err(GitError::Forge { command: "fetch".to_owned(), message });
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        Ok(())
    }

    fn with_pauses<T>(&self, login: Option<&Login>, change: impl FnOnce(&mut Pauses) -> T) -> T {
        self.with_state(|state| change(if login.is_some() { &mut state.with_token } else { &mut state.anonymous }))
    }

    fn with_state<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut states = STATES.lock().unwrap_or_else(PoisonError::into_inner);
        change(states.entry((self.cache_dir.clone(), self.origin.clone())).or_default())
    }
}
