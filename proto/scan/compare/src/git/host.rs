//! Runs git commands against one host, through the host's [`Limiter`].
//!
//! Anonymous and authenticated requests have separate limiters, because git hosts rate-limit them separately. In a node, each repository
//! that the host refuses to serve also has its own backoff, so that one blocked or broken repository does not prevent reading the others.

mod problem;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_registries::http::limiter::{Cause, Failed, Limiter, Mode, Service, Unanswered, is_running};
use quorate_registries::http::rest::{retry_after, wait_until};
use quorate_registries::interactive;
use quorate_registries::secret::redacted;

use super::scope;
use crate::notes::now;
use crate::repository::GitError;
use crate::repository::exchange::{self, Login};
use crate::repository::remote::{self, is_lacking};
use problem::Symptoms;

/// How long to stop sending a token after the git host has rejected it.
const REJECTED_FOR: Duration = Duration::from_mins(5);
/// How long a host counts as throttling after it has denied a public repository.
const THROTTLED_FOR: Duration = Duration::from_hours(1);

/// If a host has never answered, it is probed once a command has run for this long, and the probe gets the same time.
///
/// Git has no setting for a connection timeout, and waits for minutes if a firewall drops its packets.
const FIRST_ANSWER_MAX: Duration = Duration::from_secs(15);
/// How often a scan repeats an anonymous request that the host answers with 401, and how long it waits in between.
const ANONYMOUS_RETRIES: usize = 8;
const ANONYMOUS_PAUSE: Duration = Duration::from_millis(100);
/// The HTTP statuses with which a git host says that a repository is private or does not exist.
pub(super) const DENIALS: [u16; 3] = [401, 404, 410];

/// What each host has said about its token and its public repositories, keyed by cache directory and host origin.
static STATES: Mutex<BTreeMap<(PathBuf, String), State>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct State {
    /// The digest of a token that the host rejected, and the time of the rejection.
    rejected: Option<(Digest, Timestamp)>,
    /// Whether the user of an interactive command has been told that the host answers the token with 401.
    has_reported_token: bool,
    /// When the host last denied an anonymous request for a repository that is known to be public.
    throttled_at: Option<Timestamp>,
}

/// A git host or mirror that is reached over HTTP or HTTPS, together with the repository being requested from it.
pub(super) struct Host {
    /// The URL origin: scheme, host and port.
    pub(super) origin: String,
    repository: String,
    cache_dir: PathBuf,
    /// Whether the URL has credentials, with which git answers a 401 itself.
    has_password: bool,
    pub(super) is_interactive: bool,
}

/// What the user can do about a refusal.
#[derive(Clone, Copy)]
pub(super) struct Advice {
    /// The end of the error message.
    pub(super) in_error: &'static str,
    /// The sentence in a scan's report, if the usual one about a token does not apply.
    pub(super) in_report: Option<&'static str>,
}

impl Advice {
    pub(super) const NONE: Self = Self { in_error: "", in_report: None };
    pub(super) const TOKEN_WITHHELD: Self = Self {
        in_error: "; the token was not sent, because the repository may be private. If the token can read only public ones, \
                   name the host in `source.git_all_public` or `--git-all-public`",
        in_report: Some("The token was not sent, because the repository may be private. To send it, pass `--git-all-public HOST`."),
    };
    const CHECK_LIMITED: Self = Self {
        in_report: Some(
            "The token was not sent, because the anonymous request that checks whether a repository is public is rate limited too. \
             To send it without that check, pass `--git-all-public HOST`.",
        ),
        ..Self::TOKEN_WITHHELD
    };
    const TOKEN_REJECTED: Self =
        Self { in_report: Some("The host has also rejected your token. Check whether it has expired."), ..Self::NONE };
}

/// A failed request to a git host.
pub(super) struct Failure {
    pub(super) error: GitError,
    pub(super) kind: FailureKind,
    pub(super) status: Option<u16>,
    /// The wait that the `Retry-After` header asks for.
    retry_after: Option<Duration>,
    /// Whether this process has stopped waiting for the host.
    is_silent: bool,
    /// The first line of the host's response, as git has printed it.
    notice: Option<String>,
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
        Self { error, kind: FailureKind::Settled, status: None, retry_after: None, is_silent: false, notice: None, login: None }
    }
}

impl Failure {
    /// Returns the status and the host's own words, if it has forbidden the request and has not asked the client to wait.
    pub(super) fn prohibition(&self) -> Option<String> {
        let status = self.status.filter(|status| matches!(status, 403 | 451) && self.retry_after.is_none())?;
        Some(self.notice.as_ref().map_or_else(|| format!("HTTP {status}"), |notice| format!("HTTP {status}: {notice}")))
    }

    /// Returns the name of the git command, and its message without passwords.
    fn command_and_message(&self) -> (String, String) {
        match &self.error {
            GitError::Forge { command, message } => (command.clone(), redacted(message)),
            error => ("fetch".to_owned(), redacted(&error.to_string())),
        }
    }

    fn symptoms<'a>(&self, message: &'a str) -> Symptoms<'a> {
        Symptoms { status: self.status, retry_after: self.retry_after, is_silent: self.is_silent, has_token: self.login.is_some(), message }
    }
}

impl Failed for Failure {
    fn cause(&self) -> Option<Cause> {
        // The other failures are answers of the host, or faults of this machine.
        let is_refusal = self.kind == FailureKind::Settled && matches!(self.error, GitError::Forge { .. }) && !is_lacking(&self.error);
        is_refusal.then(|| self.symptoms(&self.command_and_message().1).cause())
    }

    fn is_brief(&self) -> bool {
        false
    }
}

impl Host {
    /// Returns the host of `url`, or `None` if `url` is not an HTTP or HTTPS URL, as for a local repository.
    pub(super) fn of(url: &str, cache: &Cache) -> Option<Self> {
        let url = url::Url::parse(url).ok().filter(|url| ["https", "http"].contains(&url.scheme()))?;
        Some(Self {
            origin: url.origin().ascii_serialization(),
            repository: url.path().to_owned(),
            cache_dir: cache.derived(""),
            has_password: !url.username().is_empty() || url.password().is_some(),
            is_interactive: interactive::is_enabled(),
        })
    }

    /// Runs a git command when the host's limiter admits it, and repeats it for as long as the limiter allows.
    ///
    /// If the host refuses the request, that is recorded, unless the response is a redirect or says "private or not found".
    pub(super) async fn send<T, F>(&self, login: Option<&Login>, command: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, GitError>>,
    {
        let (limiter, url) = (self.limiter(login), self.url());
        let once = || async {
            tokio::select! {
                done = self.attempt_patiently(login, &command) => done,
                error = Box::pin(self.silence(&limiter)), if self.is_interactive => {
                    Err(Failure { login: login.cloned(), is_silent: true, ..Failure::from(error) })
                }
            }
        };
        let sent = Box::pin(limiter.send(&url, once)).await;
        let message = match sent {
            Ok(answer) => return answer,
            Err(Unanswered::Refused(failure, cause, _permit)) => {
                let advice =
                    if self.is_interactive && login.is_none() { Box::pin(self.advice_without_token(cause)).await } else { Advice::NONE };
                return Err(Failure { error: self.pause(&failure, advice), ..failure });
            }
            Err(Unanswered::Paused(until)) => {
                format!("{url} is left alone until {}, because the forge has refused a request", until.whole_seconds())
            }
            Err(Unanswered::Closed(problem)) => {
                let message = format!("{url} was not requested, because its host {}", problem.problem);
                problem.file_under(&message);
                message
            }
        };
        Err(GitError::Forge { command: "fetch".to_owned(), message }.into())
    }

    /// Runs a git command, and repeats it while the host answers an anonymous request of an interactive command with 401.
    ///
    /// GitHub refuses a share of such requests at random. One success shows that the repository is public, so that the token may be sent.
    async fn attempt_patiently<T, F>(&self, login: Option<&Login>, command: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, GitError>>,
    {
        let is_anonymous = login.is_none() && !self.has_password;
        for _ in (0..ANONYMOUS_RETRIES).filter(|_| is_anonymous && self.is_interactive) {
            match attempt(login, Box::pin(command())).await {
                Err(Failure { status: Some(401), retry_after: None, .. }) => tokio::time::sleep(ANONYMOUS_PAUSE).await,
                done => return done,
            }
        }
        attempt(login, Box::pin(command())).await
    }

    /// Explains why a refused request was anonymous, if the user has a token for the host.
    async fn advice_without_token(&self, cause: Cause) -> Advice {
        let forges = scope::forges();
        if !matches!(cause, Cause::RateLimit(_) | Cause::Blocked) || forges.login(&self.origin).await.is_none() {
            Advice::NONE
        } else if forges.is_all_public(&self.origin) || self.with_state(|state| state.has_reported_token) {
            Advice::TOKEN_REJECTED
        } else if cause == Cause::Blocked {
            Advice::TOKEN_WITHHELD
        } else {
            Advice::CHECK_LIMITED
        }
    }

    /// Reports that the host answers the token with 401. An interactive command prints one note for the host.
    pub(super) fn report_refused_token(&self) {
        if !self.is_interactive {
            tracing::warn!(host = %self.origin, "the git host answers its token with status 401; check whether the token has expired");
        } else if !self.with_state(|state| std::mem::replace(&mut state.has_reported_token, true)) {
            eprintln!(
                "note: {} rejects your token (HTTP 401), so it is asked without one; check whether the token has expired",
                self.origin
            );
        }
    }

    /// Completes with an error if the host has never answered, and does not answer a probe either. Otherwise never completes.
    async fn silence(&self, limiter: &Limiter) -> GitError {
        tokio::time::sleep(FIRST_ANSWER_MAX).await;
        let url = self.url();
        let probe = exchange::observed(None, remote::greet(&url));
        if limiter.has_answered() || tokio::time::timeout(FIRST_ANSWER_MAX, probe).await.is_ok() || limiter.has_answered() {
            return std::future::pending().await;
        }
        GitError::Forge { command: "fetch".to_owned(), message: "the connection timed out".to_owned() }
    }

    /// Records `failure` and starts a backoff. Returns a temporary error whose message ends with `advice`.
    pub(super) fn pause(&self, failure: &Failure, advice: Advice) -> GitError {
        let (command, said) = failure.command_and_message();
        let (limiter, url, symptoms) = (self.limiter(failure.login.as_ref()), self.url(), failure.symptoms(&said));
        let until = (!self.is_interactive).then(|| limiter.back_off(&url, symptoms.cause(), now()));
        let backoff = until.map_or_default(|until| format!(", and is left alone until {}", until.whole_seconds()));
        let status = failure.status.filter(|status| *status != 200).map_or_default(|status| format!(" with status {status}"));
        // Put git's message on one line, inside other text, so that `Answer::in_message` cannot mistake it for a definitive answer such
        // as "repository not found".
        let said = said.replace(['\n', '\r'], " ");
        let message = format!("{url} has failed{status}{backoff} ({said}){}", advice.in_error);
        if self.is_interactive {
            let problem = symptoms.problem(&self.origin, advice.in_report);
            limiter.give_up(&url, symptoms.cause(), &problem);
            problem.file_under(&message);
        }
        GitError::Forge { command, message }
    }

    /// Resets the backoff after a successful download.
    pub(super) fn relax(&self, login: Option<&Login>) {
        self.limiter(login).served(&self.url());
    }

    /// Returns the repository's URL, without credentials.
    fn url(&self) -> String {
        format!("{}{}", self.origin, self.repository)
    }

    fn limiter(&self, login: Option<&Login>) -> Arc<Limiter> {
        let mode = if self.is_interactive { Mode::Interactive } else { Mode::Queued(self.cache_dir.clone()) };
        Limiter::of(&self.origin, if login.is_some() { Service::AuthenticatedGit } else { Service::AnonymousGit }, mode)
    }

    /// Stops sending this token for [`REJECTED_FOR`], because git hosts block IP addresses that keep sending an invalid token.
    pub(super) fn reject(&self, login: &Login) {
        self.with_state(|state| state.rejected = Some((login.digest(), now())));
    }

    pub(super) fn rejects(&self, login: &Login) -> bool {
        let rejected = self.with_state(|state| state.rejected);
        rejected.is_some_and(|(digest, at)| digest == login.digest() && is_running(at, at.plus(REJECTED_FOR), now()))
    }

    /// Records that the host has denied an anonymous request for a repository that is known to be public.
    pub(super) fn note_throttling(&self) {
        self.with_state(|state| state.throttled_at = Some(now()));
    }

    /// Returns whether `denial` could be throttling, because the host has recently denied a public repository in the same way.
    pub(super) fn may_throttle(&self, denial: &Failure) -> bool {
        let is_recent = |at: Timestamp| is_running(at, at.plus(THROTTLED_FOR), now());
        denial.status == Some(401) && denial.login.is_none() && self.with_state(|state| state.throttled_at).is_some_and(is_recent)
    }

    /// Returns whether the current backoff lasts longer than a job is willing to wait.
    pub(super) fn has_long_pause(&self, login: Option<&Login>) -> bool {
        self.limiter(login).has_long_pause(&self.url())
    }

    fn with_state<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut states = STATES.lock().unwrap_or_else(PoisonError::into_inner);
        change(states.entry((self.cache_dir.clone(), self.origin.clone())).or_default())
    }
}

/// Runs a git command once, and classifies its failure by the host's HTTP responses.
async fn attempt<T>(login: Option<&Login>, command: impl Future<Output = Result<T, GitError>>) -> Result<T, Failure> {
    let (done, exchange) = exchange::observed(login.cloned(), command).await;
    let error = match done {
        Err(error @ GitError::Forge { .. }) if !is_lacking(&error) => error,
        done => return Ok(done?),
    };
    let now = now();
    let asked = exchange.retry_after.as_deref().and_then(|text| retry_after(text, now)).map(|until| wait_until(until, now));
    let kind = match exchange.status.filter(|_| !exchange.has_repository && asked.is_none()) {
        Some(status) if DENIALS.contains(&status) => FailureKind::Denied,
        Some(300..400) => FailureKind::Redirected,
        _ => FailureKind::Settled,
    };
    let notice = error.to_string().split_once("remote: ").and_then(|(_, said)| said.lines().next()).map(redacted);
    Err(Failure { error, kind, status: exchange.status, retry_after: asked, is_silent: exchange.is_stalled, notice, login: login.cloned() })
}
