//! Passes a token to git, and reads the git host's HTTP responses from git's trace output.
//!
//! The trace is needed because git's error messages do not distinguish a refused ref listing from a refused download, and omit
//! `Retry-After`. The token is configured as an HTTP header for a single host. It is passed in git's environment, which other users
//! cannot read.

use std::cell::RefCell;
use std::fmt;

use data_encoding::BASE64;
use quorate_proto::Digest;

/// The text that precedes a response header in git's trace, in lower case.
const RECEIVED: &str = " <= recv header: ";
/// The content type of a ref advertisement, which is the first response that a git server sends for a repository.
const ADVERTISEMENT: &str = "application/x-git-upload-pack-advertisement";

tokio::task_local! {
    static OBSERVED: (Option<Login>, RefCell<Exchange>);
}

/// A token, and the host that it may be sent to.
#[derive(Clone)]
pub(crate) struct Login {
    /// The origin `https://host`, including the port if it is not the default.
    origin: String,
    token: String,
    /// `user:token` in Base64, as sent in the `Authorization` header.
    encoded: String,
}

/// A summary of the HTTP responses that a git host sent during one git command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exchange {
    /// The HTTP status of the last response.
    pub(crate) status: Option<u16>,
    /// Whether the git host sent a ref advertisement, which proves that the repository exists even if later requests failed.
    pub(crate) has_repository: bool,
    /// The `Retry-After` header of the last response.
    pub(crate) retry_after: Option<String>,
    /// Whether the command was stopped because the git host had sent almost nothing within its time limit.
    pub(crate) is_stalled: bool,
}

impl Login {
    pub(crate) fn new(origin: &str, user: &str, token: &str) -> Self {
        Self { origin: origin.to_owned(), token: token.to_owned(), encoded: BASE64.encode(format!("{user}:{token}").as_bytes()) }
    }

    /// Returns a digest that identifies the token without revealing it.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(self.encoded.as_bytes())
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Login({})", self.origin)
    }
}

impl Exchange {
    fn in_trace(trace: &str) -> Self {
        let mut exchange = Self::default();
        for line in trace.lines().filter(|line| is_trace(line)) {
            let Some(at) = line.to_ascii_lowercase().find(RECEIVED) else { continue };
            let header = &line[at + RECEIVED.len()..];
            if header.starts_with("HTTP/") {
                exchange.status = header.split(' ').nth(1).and_then(|status| status.trim().parse().ok());
                exchange.retry_after = None;
                continue;
            }
            let Some((name, value)) = header.split_once(':') else { continue };
            if name.eq_ignore_ascii_case("retry-after") {
                exchange.retry_after = Some(value.trim().to_owned());
            } else if name.eq_ignore_ascii_case("content-type") && exchange.status == Some(200) {
                exchange.has_repository |= value.trim().starts_with(ADVERTISEMENT);
            }
        }
        exchange
    }
}

/// Runs git `commands` against one git host with HTTP tracing on, authenticating with `login` if given.
///
/// Returns their output, and the host's responses to the last command.
pub(crate) async fn observed<F: Future>(login: Option<Login>, commands: F) -> (F::Output, Exchange) {
    let run = async {
        let output = commands.await;
        (output, last())
    };
    OBSERVED.scope((login, RefCell::default()), run).await
}

/// Returns the git host's responses to the last command that ran inside [`observed`].
pub(crate) fn last() -> Exchange {
    OBSERVED.try_with(|(_, exchange)| exchange.borrow().clone()).unwrap_or_default()
}

/// Returns the environment variables that turn on tracing. Empty outside [`observed`].
pub(super) fn variables() -> &'static [(&'static str, &'static str)] {
    if OBSERVED.try_with(|_| ()).is_ok() { &[("GIT_TRACE_CURL", "1"), ("GIT_TRACE_CURL_NO_DATA", "1")] } else { &[] }
}

/// Returns the name and value of the git setting that sends the token, if the command runs inside [`observed`] and has one.
pub(super) fn token_setting() -> Option<(String, String)> {
    let login = OBSERVED.try_with(|(login, _)| login.clone()).ok()??;
    Some((format!("http.{}/.extraHeader", login.origin), format!("Authorization: Basic {}", login.encoded)))
}

/// Records the HTTP responses traced in a git command's standard error (`complaint`).
///
/// Returns the text with the token redacted, because a git host may echo the token in an error message.
pub(super) fn note(complaint: &[u8]) -> Vec<u8> {
    let mut text = String::from_utf8_lossy(complaint).into_owned();
    // `try_with` fails outside `observed`. That can be ignored, because the command then had no token and no trace.
    let _ = OBSERVED.try_with(|(login, exchange)| {
        exchange.replace(Exchange::in_trace(&text));
        if let Some(login) = login {
            text = text.replace(&login.encoded, "***").replace(&login.token, "***");
        }
    });
    text.into_bytes()
}

/// Records that the last command has stalled. Does nothing outside [`observed`].
pub(super) fn note_stall() {
    let _ = OBSERVED.try_with(|(_, exchange)| exchange.borrow_mut().is_stalled = true);
}

/// Returns whether a line of git's standard error is trace output. Trace lines begin with a time, such as `05:25:02.312008`.
pub(super) fn is_trace(line: &str) -> bool {
    let time = line.split(' ').next().unwrap_or_default();
    time.len() == "05:25:02.312008".len() && time.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exchange(headers: &[&str]) -> Exchange {
        let lines: Vec<_> = headers.iter().map(|header| format!("05:25:02.312008 http.c:684   <= Recv header: {header}")).collect();
        Exchange::in_trace(&lines.join("\n"))
    }

    #[test]
    fn a_refused_download_is_told_from_a_refused_listing() {
        let shown = format!("content-type: {ADVERTISEMENT}");
        let download = exchange(&["HTTP/1.1 200 Connection established", "HTTP/2 200", &shown, "HTTP/2 401", "Retry-After: 7"]);
        assert_eq!(download, Exchange { status: Some(401), has_repository: true, retry_after: Some("7".to_owned()), is_stalled: false });
        assert_eq!(exchange(&["HTTP/2 404", &shown]), Exchange { status: Some(404), ..Exchange::default() });
        assert!(!exchange(&["HTTP/2 200", "content-type: text/html"]).has_repository);
        assert_eq!(Exchange::in_trace("remote: x <= Recv header: HTTP/2 200"), Exchange::default());
    }
}
