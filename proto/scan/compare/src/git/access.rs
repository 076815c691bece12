//! Sends requests for one repository to its git host. Implements `docs/reference/git-hosts.md`.
//!
//! This module makes two decisions:
//! - Whether to believe a denial, i.e. a response that says the repository is private or does not exist. Git hosts use the same HTTP
//!   statuses for throttling, so a denial is believed only if the host still serves a *witness*: another repository that is known to be
//!   public. A host that has denied a witness is not believed for a while, and a scan that has a token confirms the denial with it.
//! - Whether to send the operator's token. The token may be able to read private repositories, so it is sent only for repositories that
//!   the host also serves anonymously, and for those of the user's own private packages.

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::secret::redacted;

use super::forges::private_advice;
use super::host::{Advice, DENIALS, Failure, FailureKind, Host};
use super::scope;
use crate::notes::{Note, now};
use crate::repository::GitError;
use crate::repository::exchange::{self, Login};
use crate::repository::remote::{self, Advertised};

/// How long a repository is assumed to be public after the git host has served it without a token.
const PUBLIC_FOR: Duration = Duration::from_hours(1);
/// While the git host throttles anonymous requests, a repository is assumed to be public for this long after the host last served it
/// without a token.
const PUBLIC_IN_NEED_FOR: Duration = Duration::from_hours(30 * 24);
/// Maximum number of public repositories to remember per host. They are requested to check whether a "not found" is really throttling.
const WITNESSES_MAX: usize = 3;

const UNPROVEN: Advice = Advice {
    in_error: "; that may be throttling, because the forge shows no public repository either. \
               Name one with `source.git_public_repositories` or `--git-public-repository`, or give the node a token",
    in_report: None,
};
/// The same advice for a host on which no public repository is known. A missing repository is then as likely as throttling.
const NO_PUBLIC_REPOSITORY: Advice = Advice {
    in_report: Some(
        "If the host needs a token, pass `--git-token HOST=FILE`. \
         If not, name one of its public repositories with `--git-public-repository URL`.",
    ),
    ..UNPROVEN
};
const TOKEN_REFUSED: &str = "; check whether the token has expired";

/// A git host's answer to the request for a repository's branches and tags.
pub(super) enum Listed {
    Refs(Advertised),
    /// The host refuses this repository, for the given reason. That says nothing about the package.
    Refused(String),
}

/// A client for one repository on a git host, or on a mirror that is reached by URL.
#[derive(Clone, Copy)]
pub(super) struct Access<'a> {
    pub(super) url: &'a str,
    pub(super) cache: &'a Cache,
}

impl<'a> Access<'a> {
    /// Lists the repository's branches and tags.
    ///
    /// Reports the repository as private or missing only after [`Self::weigh`] has ruled out throttling.
    pub(super) async fn list(self) -> Result<Listed, GitError> {
        let Some(host) = Host::of(self.url, self.cache) else { return remote::advertised(self.url).await.map(Listed::Refs) };
        if let Some(message) = scope::denial(self.url) {
            return Err(GitError::Forge { command: "ls-remote".to_owned(), message });
        }
        match Box::pin(self.request(&host, || remote::advertised(self.url))).await {
            Ok((advertised, _)) => Ok(Listed::Refs(advertised)),
            Err(failure) if failure.kind == FailureKind::Denied && scope::is_private() => {
                Ok(Listed::Refused(private_advice(&host.origin, scope::forges().login(&host.origin).await.is_some())))
            }
            Err(failure) if failure.kind == FailureKind::Denied && scope::forges().is_own(&host.origin) => Ok(Listed::Refused(
                "it is private or missing: if the package is yours, list it under [[private]] in quorate.toml".to_owned(),
            )),
            Err(failure) if failure.kind == FailureKind::Denied => Err(Box::pin(self.weigh(&host, failure)).await),
            // A node keeps trying, but a scan has a reviewer who can accept the package.
            Err(failure) => match failure.prohibition().filter(|_| host.is_interactive) {
                Some(notice) if Box::pin(self.answering_witness(&host, failure.login.as_ref())).await.is_some() => {
                    Ok(Listed::Refused(format!("its host serves other repositories, but refuses this one ({notice})")))
                }
                _ => Err(failure.error),
            },
        }
    }

    /// Returns the URL to which the git host redirects requests for this repository.
    pub(super) async fn redirection(self) -> Option<String> {
        let host = Host::of(self.url, self.cache)?;
        let login = Box::pin(self.login(&host)).await;
        let ask = || async move {
            let target = remote::redirection(self.url).await;
            match exchange::last().status {
                Some(429 | 500..) => Err(GitError::Forge { command: "ls-remote".to_owned(), message: "the host is busy".to_owned() }),
                _ => Ok(target),
            }
        };
        host.send(login.as_ref(), ask).await.ok().flatten()
    }

    /// Returns whether the git host may be redirecting every request to another host, for example to a notice that the client is
    /// blocked.
    ///
    /// This is suspected when no known public repository on the host responds. After a day the function returns `false`, on the
    /// assumption that the whole host has moved.
    pub(super) async fn may_send_all_away(self) -> bool {
        let Some(host) = Host::of(self.url, self.cache).filter(|host| !self.witnesses(host).is_empty()) else { return false };
        Box::pin(self.answering_witness(&host, None)).await.is_none() && !self.denial_note().count_refusal(now())
    }

    /// Runs a download `command` for a repository whose branches and tags the git host has already listed.
    ///
    /// The repository is known to exist, so a redirect or a "private or not found" response is treated as a temporary error.
    pub(super) async fn download<F: Future<Output = Result<(), GitError>>>(self, command: impl Fn() -> F) -> Result<(), GitError> {
        match (self.try_download(command).await, Host::of(self.url, self.cache)) {
            (Err(failure), Some(host)) if failure.kind != FailureKind::Settled => Err(host.pause(&failure, Advice::NONE)),
            (done, _) => done.map_err(|failure| failure.error),
        }
    }

    /// Runs a download `command` for a repository that may have been deleted or moved.
    ///
    /// The caller decides what a redirect or a "private or not found" response means.
    pub(super) async fn try_download<F: Future<Output = Result<(), GitError>>>(self, command: impl Fn() -> F) -> Result<(), Failure> {
        let Some(host) = Host::of(self.url, self.cache) else { return Ok(Box::pin(command()).await?) };
        let ((), login) = Box::pin(self.request(&host, command)).await?;
        host.relax(login.as_ref());
        Ok(())
    }

    /// Runs `command` with the token if the token may be sent, and retries anonymously if the git host rejects the token.
    ///
    /// Returns the command's output, and the token if the successful request used one.
    async fn request<T, F>(self, host: &Host, command: impl Fn() -> F) -> Result<(T, Option<Login>), Failure>
    where
        F: Future<Output = Result<T, GitError>>,
    {
        let login = self.login(host).await;
        let failure = match host.send(login.as_ref(), &command).await {
            Ok(answer) => {
                self.note_answer(host, login.as_ref());
                return Ok((answer, login));
            }
            Err(failure) => failure,
        };
        // An organisation can refuse tokens with a 403 even though its repositories are public.
        let is_rejection = failure.status.is_some_and(|status| status == 403 || DENIALS.contains(&status));
        let Some(login) = login.filter(|_| is_rejection) else { return Err(failure) };
        if host.has_long_pause(Some(&login)) {
            return Err(failure);
        }
        if failure.status == Some(401) {
            host.report_refused_token();
        }
        match host.send(None, &command).await {
            Ok(answer) => {
                if failure.status == Some(401) {
                    host.reject(&login);
                }
                // The token caused the failure, not an overloaded host, so reset the backoff.
                host.relax(Some(&login));
                self.note_answer(host, None);
                Ok((answer, None))
            }
            Err(_) if scope::forges().is_all_public(&host.origin) => Err(failure),
            Err(anonymous) => Err(anonymous),
        }
    }

    /// Returns the token to send, or `None` if the host has no usable token or the repository may be private.
    async fn login(self, host: &Host) -> Option<Login> {
        let (forges, has_password) = (scope::forges(), redacted(self.url) != self.url);
        let login = forges.login(&host.origin).await.filter(|login| !has_password && !host.rejects(login))?;
        if scope::is_private() || forges.is_all_public(&host.origin) || self.was_public_within(PUBLIC_FOR) {
            return Some(login);
        }
        let Err(failure) = self.greet(host, None).await else { return Some(login) };
        if !self.was_public_within(PUBLIC_IN_NEED_FOR) {
            return None;
        }
        let is_throttled = match failure.kind {
            FailureKind::Settled => true,
            FailureKind::Redirected => false,
            FailureKind::Denied => !self.witnesses(host).is_empty() && self.answering_witness(host, None).await.is_none(),
        };
        if !is_throttled {
            self.public_note().remove();
        }
        is_throttled.then_some(login)
    }

    /// Checks whether the git host's "private or not found" response is true, or is the result of throttling.
    ///
    /// Returns the original error if the response is confirmed. Otherwise backs off and returns a temporary error.
    async fn weigh(self, host: &Host, failure: Failure) -> GitError {
        let (forges, login) = (scope::forges(), failure.login.as_ref());
        let is_token_refused = login.is_some() && failure.status == Some(401);
        let by_token = Box::pin(self.confirm_with_token(host, &failure)).await;
        let witness = if by_token.is_none() { self.answering_witness(host, login).await } else { None };
        let (is_believed, advice) = match witness {
            _ if by_token.is_some() => (by_token == Some(true), Advice::TOKEN_WITHHELD),
            Some(witness) => (self.is_denied_beside(&witness, host, login).await, Advice::NONE),
            None if is_token_refused => (false, Advice { in_error: TOKEN_REFUSED, in_report: None }),
            None => {
                // A small git host may have no known public repository to probe. In that case, believe the response once the host has kept
                // giving it for a day.
                let knows_none = forges.public_at(&host.origin).is_empty();
                let has_lasted = knows_none && self.denial_note().count_refusal(now());
                let is_withheld = login.is_none() && forges.login(&host.origin).await.is_some();
                let without_token = if knows_none { NO_PUBLIC_REPOSITORY } else { UNPROVEN };
                (has_lasted, if is_withheld { Advice::TOKEN_WITHHELD } else { without_token })
            }
        };
        if !is_believed {
            return host.pause(&failure, advice);
        }
        self.public_note().remove();
        if let GitError::Forge { message, .. } = &failure.error {
            scope::note_denial(self.url, message);
        }
        failure.error
    }

    /// Asks again with the token of a scan, because hosts do not answer throttled tokens with a denial. Nothing is read with it.
    ///
    /// Returns whether the host denies the repository then too, or `None` if there is no token that the host accepts.
    async fn confirm_with_token(self, host: &Host, denial: &Failure) -> Option<bool> {
        if !host.is_interactive || denial.status != Some(401) || denial.login.is_some() || redacted(self.url) != self.url {
            return None;
        }
        let login = scope::forges().login(&host.origin).await.filter(|login| !host.rejects(login))?;
        let witness = self.answering_witness(host, Some(&login)).await?;
        Some(self.is_denied_beside(&witness, host, Some(&login)).await)
    }

    /// Returns whether the host denies the repository again, while it still serves `witness`. Both requests are repeated, because
    /// throttling may have started or stopped between the first two.
    async fn is_denied_beside(self, witness: &str, host: &Host, login: Option<&Login>) -> bool {
        let Some(denial) = self.greet(host, login).await.err().filter(|again| again.kind == FailureKind::Denied) else { return false };
        Access { url: witness, cache: self.cache }.greet(host, login).await.is_ok() && !host.may_throttle(&denial)
    }

    /// Returns the URLs of other repositories on the same host that are known to be public.
    fn witnesses(self, host: &Host) -> Vec<String> {
        let read: Vec<String> = self.witness_note(host).read().unwrap_or_default();
        let all = scope::forges().public_at(&host.origin).into_iter().chain(read);
        let own = redacted(self.url);
        let others = all.filter(|other| !other.trim_end_matches(".git").eq_ignore_ascii_case(own.trim_end_matches(".git")));
        others.filter_map(|other| on_same_host(self.url, &other)).take(WITNESSES_MAX).collect()
    }

    /// Returns the first known public repository that the git host currently serves, if any.
    async fn answering_witness(self, host: &Host, login: Option<&Login>) -> Option<String> {
        for witness in self.witnesses(host) {
            let access = Access { url: &witness, cache: self.cache };
            match access.greet(host, login).await.map_err(|failure| failure.kind) {
                Ok(()) => return Some(witness),
                Err(FailureKind::Settled) => break,
                Err(FailureKind::Denied | FailureKind::Redirected) => {}
            }
        }
        None
    }

    /// Checks with a single request whether the git host serves the repository.
    async fn greet(self, host: &Host, login: Option<&Login>) -> Result<(), Failure> {
        let greeted = host.send(login, || remote::greet(self.url)).await;
        let is_denied = greeted.as_ref().is_err_and(|failure| failure.status == Some(401) && login.is_none());
        // A repository that the host has merely served before does not count, because it may have been deleted since.
        if is_denied && scope::forges().public_at(&host.origin).contains(&redacted(self.url)) {
            host.note_throttling();
        }
        greeted?;
        self.note_answer(host, login);
        Ok(())
    }

    /// Records that the git host has served the repository. If that proves the repository public, adds it to the repositories that are
    /// requested to detect throttling.
    fn note_answer(self, host: &Host, login: Option<&Login>) {
        self.denial_note().remove();
        if login.is_none() {
            self.public_note().write(&now());
        } else if !scope::forges().is_all_public(&host.origin) {
            return;
        }
        let (note, own) = (self.witness_note(host), redacted(self.url));
        let mut witnesses: Vec<String> = note.read().unwrap_or_default();
        if !witnesses.contains(&own) {
            witnesses.insert(0, own);
            witnesses.truncate(WITNESSES_MAX);
            note.write(&witnesses);
        }
    }

    fn was_public_within(self, age: Duration) -> bool {
        self.public_note().read::<Timestamp>().is_some_and(|at| Currency::Within(age).allows(at, now()))
    }

    fn public_note(self) -> Note<'a> {
        Note::of(self.cache, "public", self.url)
    }

    fn denial_note(self) -> Note<'a> {
        Note::of(self.cache, "denied", self.url)
    }

    fn witness_note(self, host: &Host) -> Note<'a> {
        Note::of(self.cache, "witnesses", &host.origin)
    }
}

/// Returns `to` with the credentials of `url` added, or `None` if the two URLs differ in host or port.
pub(super) fn on_same_host(url: &str, to: &str) -> Option<String> {
    let (url, mut to) = (url::Url::parse(url).ok()?, url::Url::parse(to).ok()?);
    to.set_username(url.username()).ok()?;
    to.set_password(url.password()).ok()?;
    ((url.host_str()?, url.port()) == (to.host_str()?, to.port())).then(|| to.into())
}
