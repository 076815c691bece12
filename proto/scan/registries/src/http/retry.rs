//! Repeats a failed request to a registry: briefly in a node, and as the host's [`Limiter`] allows in an interactive command.

use std::error::Error;
use std::time::{Duration, SystemTime};

use quorate_proto::Timestamp;
use url::Url;

use super::boxed;
use super::limiter::{Attempts, Cause, HostProblem, Limiter, Service};
use crate::{RegistryError, interactive};

/// A failed attempt at a request.
pub(super) struct FailedAttempt {
    pub(super) error: RegistryError,
    /// The wait that the response's `Retry-After` header asks for.
    pub(super) retry_after: Option<Duration>,
}

impl From<RegistryError> for FailedAttempt {
    fn from(error: RegistryError) -> Self {
        Self { error, retry_after: None }
    }
}

/// Runs `attempt` until it succeeds or no retry is left. `node_waits` has the waits before a node's retries after a brief error.
pub(super) async fn repeated<T, F>(url: &Url, node_waits: &[Duration], attempt: impl Fn() -> F) -> Result<T, RegistryError>
where
    F: Future<Output = Result<T, FailedAttempt>>,
{
    if interactive::is_enabled() {
        return Box::pin(limited(url, attempt)).await;
    }
    let mut waits = node_waits.iter();
    loop {
        match (attempt().await.map_err(|failed| failed.error), waits.next()) {
            (Err(error), Some(wait)) if error.is_brief() => tokio::time::sleep(*wait).await,
            (answer, _) => return answer,
        }
    }
}

async fn limited<T, F: Future<Output = Result<T, FailedAttempt>>>(url: &Url, attempt: impl Fn() -> F) -> Result<T, RegistryError> {
    let url = boxed(url);
    let origin = url.origin().ascii_serialization();
    let limiter = Limiter::of(&origin, Service::Registry);
    let mut attempts = Attempts::default();
    loop {
        let Ok(permit) = limiter.admit(url.as_str()).await else {
            return Err(RegistryError::Paused { url, until: Timestamp::from(SystemTime::now()).whole_seconds() });
        };
        let (cause, failed) = match attempt().await {
            Err(failed) if let Some(cause) = failed.cause() => (cause, failed),
            answer => {
                limiter.served(url.as_str());
                return answer.map_err(|failed| failed.error);
            }
        };
        let Some(wait) = limiter.retry_in(url.as_str(), cause, &mut attempts) else {
            limiter.give_up(url.as_str(), cause, failed.problem(&origin, cause));
            return Err(failed.error);
        };
        drop(permit);
        tokio::time::sleep(wait).await;
    }
}

impl FailedAttempt {
    /// Returns how the host has failed, or `None` if the error is not the host's fault, such as a page that does not exist.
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
