//! Classifies a failed request to a git host, and tells the user of an interactive command what to do about it. Does no I/O.

use std::time::Duration;

use quorate_registries::http::limiter::{Cause, HostProblem};
use quorate_registries::http::try_again;

use crate::git::forges::token_advice;

/// The most characters of git's message that a problem quotes.
const DETAIL_CHARS_MAX: usize = 120;
/// Phrases with which git reports that a host did not answer in time.
const TIMEOUT_WORDS: [&str; 2] = ["timed out", "Timeout was reached"];

/// What is known about a failed request.
#[derive(Clone, Copy)]
pub(super) struct Symptoms<'a> {
    /// The HTTP status of the last response.
    pub(super) status: Option<u16>,
    pub(super) retry_after: Option<Duration>,
    /// Whether this process has stopped waiting for the host.
    pub(super) is_silent: bool,
    pub(super) has_token: bool,
    /// Git's error message.
    pub(super) message: &'a str,
}

impl Symptoms<'_> {
    pub(super) fn cause(self) -> Cause {
        match self.status {
            status if status == Some(429) || self.retry_after.is_some() => Cause::RateLimit(self.retry_after),
            // An organisation can refuse tokens for its own repositories, and a takedown notice affects a single one.
            Some(403) if self.has_token => Cause::Denied,
            Some(451) => Cause::Denied,
            Some(status @ 300..500) if status != 408 => Cause::Blocked,
            _ if self.is_silent || TIMEOUT_WORDS.iter().any(|words| self.message.contains(words)) => Cause::Timeout,
            _ => Cause::Temporary,
        }
    }

    /// Describes the failure of the host at `origin`. `remedy` replaces the advice to use a token.
    pub(super) fn problem(self, origin: &str, remedy: Option<&str>) -> HostProblem {
        let requests = if self.has_token { "requests with your token" } else { "anonymous requests" };
        let problem = match self.status {
            Some(status) if matches!(self.cause(), Cause::RateLimit(_)) => format!("limits {requests} (HTTP {status})"),
            Some(status @ 500..) => return HostProblem::new(origin, format!("fails with HTTP {status}"), "Try again later."),
            Some(407) | None => return self.unreachable(origin),
            Some(status @ (404 | 410)) => format!("answers {requests} with \"not found\" (HTTP {status})"),
            Some(status @ 300..) => format!("refuses {requests} (HTTP {status})"),
            // A proxy's answer to `CONNECT` has status 200 too.
            Some(_) if self.message.contains("unable to access") => return self.unreachable(origin),
            Some(_) => format!("does not complete {requests} ({})", self.detail()),
        };
        let remedy = match (remedy, token_advice(origin)) {
            (Some(remedy), _) => remedy.to_owned(),
            (None, _) if self.has_token && self.status == Some(401) => "Check whether the token has expired.".to_owned(),
            (None, Some(advice)) if !self.has_token => format!("Run the command again with a token: {advice}."),
            (None, _) => format!("{}.", try_again(self.retry_after)),
        };
        let mirror =
            if matches!(self.status, Some(404 | 410)) { "If this host is a mirror, check its URL in `--git-mirror`. " } else { "" };
        HostProblem::new(origin, problem, format!("{mirror}{remedy}"))
    }

    fn unreachable(self, origin: &str) -> HostProblem {
        if self.status == Some(407) || self.detail().split(' ').any(|word| word == "407") {
            return HostProblem::behind_proxy(origin, "git's `http.proxy` or in `HTTPS_PROXY`");
        }
        let remedy = if self.message.contains("certificate") {
            "If your company has its own certificate authority, name its PEM file in git's `http.sslCAInfo` or in `GIT_SSL_CAINFO`."
        } else {
            "Check your network. If you need a proxy, set git's `http.proxy` or `HTTPS_PROXY`."
        };
        HostProblem::new(origin, format!("cannot be reached ({})", self.detail()), remedy)
    }

    /// Returns the first line of git's message, without the repository's URL.
    fn detail(self) -> String {
        let line = self.message.lines().next().unwrap_or_default();
        let line = line.split_once("': ").map_or(line, |(_, reason)| reason);
        line.trim_start_matches("fatal: ").chars().take(DETAIL_CHARS_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_has_its_own_cause_and_remedy() {
        let untrusted = "fatal: unable to access 'https://github.com/o/n/': server certificate verification failed";
        let silent = "fatal: unable to access 'https://github.com/o/n/': Connection timed out";
        for (status, has_token, message, cause, words) in [
            (Some(429), false, "", Cause::RateLimit(None), "set `GH_TOKEN`"),
            (Some(429), true, "", Cause::RateLimit(None), "limits requests with your token (HTTP 429). Try again later."),
            (Some(401), false, "", Cause::Blocked, "set `GH_TOKEN`"),
            (Some(401), true, "", Cause::Blocked, "has expired"),
            (Some(403), true, "", Cause::Denied, "HTTP 403"),
            (Some(404), false, "", Cause::Blocked, "\"not found\" (HTTP 404). If this host is a mirror, check its URL"),
            (Some(407), false, "", Cause::Blocked, "your proxy rejected the credentials"),
            (None, false, "fatal: CONNECT tunnel failed, response 407", Cause::Temporary, "your proxy rejected the credentials"),
            (Some(200), false, "fatal: remote error: log in", Cause::Temporary, "(remote error: log in). Run the command again with a"),
            (Some(503), false, "", Cause::Temporary, "fails with HTTP 503. Try again later."),
            (Some(200), false, untrusted, Cause::Temporary, "http.sslCAInfo"),
            (None, false, silent, Cause::Timeout, "cannot be reached (Connection timed out). Check your network."),
        ] {
            let symptoms = Symptoms { status, retry_after: None, is_silent: false, has_token, message };
            let HostProblem { problem, remedy, .. } = symptoms.problem("https://github.com", None);
            assert_eq!(symptoms.cause(), cause, "{status:?} {message}");
            assert!(format!("{problem}. {remedy}").contains(words), "{problem}. {remedy}");
        }
    }
}
