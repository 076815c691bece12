//! Sends a request to a registry through the host's [`Limiter`], and describes the host's problem if the request fails.

use std::error::Error;
use std::time::{Duration, SystemTime};

use quorate_proto::Timestamp;
use url::Url;

use super::limiter::{Cause, Failed, HostProblem, Limiter, Mode, Service, Unanswered, forget_idle};
use super::{boxed, rest};
use crate::{RegistryError, interactive};

/// A failed attempt at a request.
pub(super) struct FailedAttempt {
    pub(super) error: RegistryError,
    /// The wait that the response's `Retry-After` header asks for.
    retry_after: Option<Duration>,
    /// Whether a node may repeat the request at once.
    is_repeatable: bool,
}

impl From<RegistryError> for FailedAttempt {
    fn from(error: RegistryError) -> Self {
        Self::new(error, None)
    }
}

/// Runs `attempt` until it succeeds or no retry is left.
pub(super) async fn repeated<T, F>(url: &Url, attempt: impl Fn() -> F) -> Result<T, RegistryError>
where
    F: Future<Output = Result<T, FailedAttempt>>,
{
    let (url, now) = (boxed(url), Timestamp::from(SystemTime::now()));
    let origin = url.origin().ascii_serialization();
    forget_idle(now);
    let limiter = if interactive::is_enabled() { Limiter::of(&origin, Service::Registry, Mode::Interactive) } else { rest::limiter(&url) };
    let sent = Box::pin(limiter.send(url.as_str(), attempt)).await;
    match sent {
        Ok(answer) => {
            limiter.served(url.as_str());
            answer.map_err(|failed| failed.error)
        }
        Err(Unanswered::Paused(until)) => Err(RegistryError::Paused { url, until }),
        Err(Unanswered::Closed(problem)) => {
            problem.file_under(url.as_str());
            Err(RegistryError::Paused { url, until: Timestamp::from(SystemTime::now()).whole_seconds() })
        }
        Err(Unanswered::Refused(failed, cause, _permit)) => {
            if interactive::is_enabled() {
                let problem = failed.problem(&origin, cause);
                limiter.give_up(url.as_str(), cause, &problem);
                problem.file_under(url.as_str());
            }
            Err(failed.error)
        }
    }
}

impl RegistryError {
    /// Returns the problem of the host that has caused this error in an interactive command.
    pub fn host_problem(&self) -> Option<HostProblem> {
        match self {
            Self::Status { url, .. }
            | Self::Paused { url, .. }
            | Self::Unreachable { url, .. }
            | Self::Truncated { url, .. }
            | Self::Unreadable { url, .. } => HostProblem::filed_under(url.as_str()),
            _ => None,
        }
    }
}

impl Failed for FailedAttempt {
    fn is_brief(&self) -> bool {
        self.is_repeatable && self.error.is_brief()
    }

    fn cause(&self) -> Option<Cause> {
        match &self.error {
            RegistryError::Status { status, .. } if *status == 429 || self.retry_after.is_some() => {
                Some(Cause::RateLimit(self.retry_after))
            }
            RegistryError::Unreachable { source, .. } if source.is_timeout() => Some(Cause::Timeout),
            error if error.is_brief() => Some(Cause::Temporary),
            RegistryError::Status { .. } => Some(Cause::Denied),
            _ => None,
        }
    }
}

impl FailedAttempt {
    pub(super) fn new(error: RegistryError, retry_after: Option<Duration>) -> Self {
        Self { error, retry_after, is_repeatable: true }
    }

    /// Leaves the next attempt to the caller if this process is a node.
    pub(super) fn once_in_node(self) -> Self {
        Self { is_repeatable: false, ..self }
    }

    fn problem(&self, origin: &str, cause: Cause) -> HostProblem {
        let behind_proxy = || HostProblem::behind_proxy(origin, "`HTTPS_PROXY`");
        match &self.error {
            RegistryError::Status { status: 407, .. } => behind_proxy(),
            RegistryError::Unreachable { source, .. } if root_cause(source).to_string().contains("proxy authentication") => behind_proxy(),
            RegistryError::Status { status, .. } if matches!(cause, Cause::RateLimit(_)) => {
                let remedy = format!("{}, or name a mirror with `--registry TYPE=URL`.", try_again(self.retry_after));
                HostProblem::new(origin, format!("limits requests (HTTP {status})"), remedy)
            }
            RegistryError::Status { status, .. } if cause == Cause::Denied => {
                let remedy = "Check the credentials for this host in your package manager's configuration.";
                HostProblem::new(origin, format!("refuses requests (HTTP {status})"), remedy)
            }
            RegistryError::Status { status, .. } => HostProblem::new(origin, format!("fails with HTTP {status}"), "Try again later."),
            RegistryError::Unreachable { source, .. } => {
                let detail = root_cause(source).to_string();
                let remedy = if detail.contains("certificate") {
                    "If your company has its own certificate authority, name its PEM file in `SSL_CERT_FILE`."
                } else {
                    "Check your network. If you need a proxy, set `HTTPS_PROXY`."
                };
                HostProblem::new(origin, format!("cannot be reached ({detail})"), remedy)
            }
            _ => HostProblem::new(origin, "sends incomplete or invalid responses", "Check whether a proxy or a login page is in the way."),
        }
    }
}

fn root_cause<'e>(error: &'e (dyn Error + 'static)) -> &'e (dyn Error + 'static) {
    error.source().map_or(error, root_cause)
}

/// Returns the advice to try again, without a full stop. It names the wait that a host has asked for.
pub fn try_again(retry_after: Option<Duration>) -> String {
    match retry_after.map(|wait| wait.as_secs().div_ceil(60)) {
        Some(minutes @ 2..) => format!("Try again in {minutes} minutes"),
        _ => "Try again later".to_owned(),
    }
}
