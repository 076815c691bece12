//! Runs git commands against one host, and backs off when the host refuses them.
//!
//! All jobs in the process that use the same cache share the backoff state. Anonymous and authenticated requests back off separately,
//! because git hosts rate-limit them separately. Each repository that the host refuses to serve also has its own backoff, so that one
//! blocked or broken repository does not prevent reading the others.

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

/// The longest that a job waits for a backoff to end. If more time remains, the job fails and its queue retries it later.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long to stop sending a token after the git host has rejected it.
const REJECTED_FOR: Duration = Duration::from_mins(5);
/// The HTTP statuses with which a git host says that a repository is private or does not exist.
pub(super) const DENIALS: [u16; 3] = [401, 404, 410];

/// The state of each host, keyed by cache directory and host origin.
static STATES: Mutex<BTreeMap<(PathBuf, String), State>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct State {
    anonymous: Pauses,
    with_token: Pauses,
    /// The digest of a token that the host rejected, and the time until which that token is not sent.
    rejected: Option<(Digest, Timestamp)>,
}

/// A git host or mirror that is reached over HTTP or HTTPS, together with the repository being requested from it.
pub(super) struct Host {
    /// The URL origin: scheme, host and port.
    pub(super) origin: String,
    repository: String,
    cache_dir: PathBuf,
}

/// A failed request to a git host.
pub(super) struct Failure {
    pub(super) error: GitError,
    pub(super) kind: FailureKind,
    pub(super) status: Option<u16>,
    /// The token that was sent with the request, if any.
    pub(super) login: Option<Login>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// The git host says that the repository is private or does not exist. Throttling can produce the same response.
    Denied,
    /// The git host responded with a redirect.
    Redirected,
    /// Any other failure. The error needs no further checks and can be returned to the caller unchanged.
    Settled,
}

impl From<GitError> for Failure {
    fn from(error: GitError) -> Self {
        Self { error, kind: FailureKind::Settled, status: None, login: None }
    }
}

impl Host {
    /// Returns the host of `url`, or `None` if `url` is not an HTTP or HTTPS URL, as for a local repository.
    pub(super) fn of(url: &str, cache: &Cache) -> Option<Self> {
        let url = url::Url::parse(url).ok().filter(|url| ["https", "http"].contains(&url.scheme()))?;
        Some(Self { origin: url.origin().ascii_serialization(), repository: url.path().to_owned(), cache_dir: cache.derived("") })
    }

    /// Runs a git command once the current backoff has ended, or fails if the backoff lasts longer than [`WAIT_MAX`].
    ///
    /// If the host refuses the request, a new backoff starts, unless the response is a redirect or says "private or not found".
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

    /// Starts a backoff after `failure`, and returns a temporary error whose message ends with `advice`.
    ///
    /// `asked` is the time from the host's `Retry-After` header.
    pub(super) fn pause(&self, failure: &Failure, asked: Option<Timestamp>, advice: &str) -> GitError {
        let refusal = if asked.is_some() || failure.status == Some(429) { Refusal::Limit(asked) } else { Refusal::Other };
        let until = self.with_pauses(failure.login.as_ref(), |pauses| pauses.begin(&self.repository, refusal, now())).whole_seconds();
        let status = failure.status.filter(|status| *status != 200).map(|status| format!(" with status {status}")).unwrap_or_default();
        let (command, said) = match &failure.error {
            GitError::Forge { command, message } => (command.clone(), message.clone()),
            error => ("fetch".to_owned(), error.to_string()),
        };
        // Put git's message on one line, inside other text, so that `Answer::in_message` cannot mistake it for a definitive answer such
        // as "repository not found".
        let said = redacted(&said.replace(['\n', '\r'], " "));
        let message = format!("{}{} has failed{status}, and is left alone until {until} ({said}){advice}", self.origin, self.repository);
        GitError::Forge { command, message }
    }

    /// Resets the backoff after a successful download.
    pub(super) fn relax(&self, login: Option<&Login>) {
        self.with_pauses(login, |pauses| pauses.relax(&self.repository));
    }

    /// Stops sending this token for [`REJECTED_FOR`], because git hosts block IP addresses that keep sending an invalid token.
    pub(super) fn reject(&self, login: &Login) {
        self.with_state(|state| state.rejected = Some((login.digest(), now().plus(REJECTED_FOR))));
    }

    pub(super) fn rejects(&self, login: &Login) -> bool {
        self.with_state(|state| state.rejected.is_some_and(|(digest, until)| digest == login.digest() && now() < until))
    }

    /// Returns whether the current backoff lasts longer than a job is willing to wait.
    pub(super) fn has_long_pause(&self, login: Option<&Login>) -> bool {
        self.paused_until(login).is_some_and(|until| until > now().plus(WAIT_MAX))
    }

    /// Returns when the current backoff ends, or `None` if there is no backoff.
    fn paused_until(&self, login: Option<&Login>) -> Option<Timestamp> {
        self.with_pauses(login, |pauses| pauses.until(&self.repository, now()))
    }

    async fn wait(&self, login: Option<&Login>) -> Result<(), GitError> {
        let latest = now().plus(WAIT_MAX);
        // Check again after each sleep, because another job may have extended the backoff.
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
