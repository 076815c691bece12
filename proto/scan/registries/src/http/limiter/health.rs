//! Decides, from a host's recent responses, whether an interactive command repeats a request, pauses the host or closes it. Does no I/O.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::HostProblem;

/// The wait before the first retry of a rate-limited request. It doubles with each retry.
const FIRST_BACKOFF: Duration = Duration::from_millis(125);
const RATE_LIMIT_RETRIES_MAX: u32 = 7;
/// The longest `Retry-After` that is waited out.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(1);
/// The longest that one request waits for all of its retries.
const WAITED_MAX: Duration = Duration::from_secs(90);
/// The waits before the retries after a temporary error.
const TEMPORARY_WAITS: [Duration; 2] = [Duration::from_millis(200), Duration::from_millis(800)];
/// This many rate limits without an answer between them show that the host refuses all requests, and not just an occasional one.
const LIMITS_BEFORE_PAUSE: u32 = 3;
/// A host is closed once this many different URLs have failed without a success between them.
const FAILURES_BEFORE_CLOSING: usize = 5;
/// How long a host stays closed after timeouts, because another try would take as long as the first one.
const SILENT_FOR: Duration = Duration::from_mins(10);

/// Why a request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The host limits requests. Holds the wait that its `Retry-After` header asks for.
    RateLimit(Option<Duration>),
    /// A server error or a broken connection.
    Temporary,
    /// The host did not answer in time.
    Timeout,
    /// The host may be refusing this client, and would give the same response again.
    Blocked,
    /// The host refuses this URL, which says nothing about its other URLs.
    Denied,
}

/// The retries that one request has used.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Attempts {
    rate_limits: u32,
    temporary_errors: usize,
    waited: Duration,
}

/// What a host's recent responses show.
#[derive(Debug, Default)]
pub(super) struct Health {
    has_answered: bool,
    limits_in_a_row: u32,
    paused_until: Option<Instant>,
    /// The URLs that have used up their retries. They get single attempts, because many packages can share one URL.
    exhausted: BTreeSet<String>,
    /// The URLs that have failed since the last success.
    failed_in_a_row: BTreeSet<String>,
    closure: Option<Closure>,
}

#[derive(Debug)]
struct Closure {
    /// The earliest time at which the host may be reopened.
    until: Instant,
    problem: HostProblem,
}

impl Health {
    /// Returns how long all requests must still wait. Fails if the host is closed.
    pub(super) fn pause(&self, now: Instant) -> Result<Option<Duration>, HostProblem> {
        match &self.closure {
            Some(closure) => Err(closure.problem.clone()),
            None => Ok(self.paused_until.filter(|until| *until > now).map(|until| until - now)),
        }
    }

    /// Returns the problem that has closed the host, if the host cannot be reopened at `time`.
    pub(super) fn lasting_problem(&self, time: Instant) -> Option<&HostProblem> {
        self.closure.as_ref().filter(|closure| closure.until > time).map(|closure| &closure.problem)
    }

    pub(super) const fn has_answered(&self) -> bool {
        self.has_answered
    }

    pub(super) const fn answered(&mut self) {
        self.has_answered = true;
        self.limits_in_a_row = 0;
    }

    pub(super) fn served(&mut self, url: &str, now: Instant) {
        self.answered();
        self.exhausted.remove(url);
        self.reopen(now);
    }

    pub(super) fn reopen(&mut self, now: Instant) {
        self.failed_in_a_row.clear();
        self.closure.take_if(|closure| closure.until <= now);
    }

    pub(super) fn retry_in(&mut self, url: &str, cause: Cause, attempts: &mut Attempts, now: Instant) -> Option<Duration> {
        let is_rate_limit = matches!(cause, Cause::RateLimit(_));
        self.limits_in_a_row += u32::from(is_rate_limit);
        if self.closure.is_some() || self.exhausted.contains(url) {
            return None;
        }
        let wait = attempts.next_wait(cause)?;
        if is_rate_limit && self.limits_in_a_row >= LIMITS_BEFORE_PAUSE {
            self.paused_until = self.paused_until.max(Some(now + wait));
        }
        Some(wait)
    }

    pub(super) fn give_up(&mut self, url: &str, cause: Cause, problem: &HostProblem, now: Instant) {
        if cause == Cause::Denied {
            return;
        }
        self.exhausted.insert(url.to_owned());
        self.failed_in_a_row.insert(url.to_owned());
        let keeps_failing = self.failed_in_a_row.len() >= FAILURES_BEFORE_CLOSING;
        let closed_for = match cause {
            Cause::RateLimit(Some(asked)) if asked > RETRY_AFTER_MAX || self.limits_in_a_row >= LIMITS_BEFORE_PAUSE => asked,
            Cause::Timeout if !self.has_answered || keeps_failing => SILENT_FOR,
            _ if keeps_failing => Duration::ZERO,
            _ => return,
        };
        let until = now + closed_for;
        if self.closure.as_ref().is_none_or(|closure| closure.until < until) {
            self.closure = Some(Closure { until, problem: problem.clone() });
        }
    }
}

impl Attempts {
    pub(super) fn next_wait(&mut self, cause: Cause) -> Option<Duration> {
        let wait = match cause {
            Cause::RateLimit(asked) if self.rate_limits < RATE_LIMIT_RETRIES_MAX => {
                let backoff = FIRST_BACKOFF * 2_u32.pow(self.rate_limits);
                self.rate_limits += 1;
                backoff.max(asked.unwrap_or_default())
            }
            Cause::Temporary => {
                self.temporary_errors += 1;
                *TEMPORARY_WAITS.get(self.temporary_errors - 1)?
            }
            _ => return None,
        };
        self.waited += wait;
        (wait <= RETRY_AFTER_MAX && self.waited <= WAITED_MAX).then_some(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem() -> HostProblem {
        HostProblem::new("https://registry.example", "fails", "Try again later.")
    }

    fn asking(seconds: u64) -> Cause {
        Cause::RateLimit(Some(Duration::from_secs(seconds)))
    }

    #[test]
    fn the_retries_of_a_request_depend_on_the_cause_and_are_bounded() {
        let waits = |cause| {
            let mut attempts = Attempts::default();
            std::iter::from_fn(|| attempts.next_wait(cause)).map(|wait| wait.as_millis()).collect::<Vec<_>>()
        };
        assert_eq!(waits(Cause::RateLimit(None)), [125, 250, 500, 1000, 2000, 4000, 8000]);
        assert_eq!(waits(asking(20)), [20_000; 4]);
        assert_eq!(waits(asking(60)), [60_000]);
        assert_eq!(waits(Cause::Temporary), [200, 800]);
        for cause in [asking(61), Cause::Timeout, Cause::Blocked, Cause::Denied] {
            assert!(waits(cause).is_empty(), "{cause:?}");
        }
    }

    #[test]
    fn only_rate_limits_in_a_row_pause_other_requests() {
        let now = Instant::now();
        let mut health = Health::default();
        for _ in 0..10 {
            health.retry_in("a", asking(3), &mut Attempts::default(), now);
            health.answered();
        }
        assert_eq!(health.pause(now), Ok(None));
        for url in ["a", "b", "c"] {
            health.retry_in(url, asking(3), &mut Attempts::default(), now);
        }
        assert_eq!(health.pause(now), Ok(Some(Duration::from_secs(3))));
    }

    #[test]
    fn a_host_is_closed_by_failures_of_different_urls_without_a_success() {
        let now = Instant::now();
        let is_closed_after = |urls: &str, cause| {
            let mut health = Health::default();
            for url in urls.split(' ') {
                if url == "served" {
                    health.served(url, now);
                } else {
                    health.give_up(url, cause, &problem(), now);
                }
            }
            health.pause(now).is_err()
        };
        assert!(is_closed_after("a b c d e", Cause::Temporary));
        assert!(!is_closed_after("a a a a a a", Cause::Temporary));
        assert!(!is_closed_after("a b c d served e", Cause::Temporary));
        assert!(!is_closed_after("a b c d e", Cause::Denied));
        assert!(is_closed_after("a", Cause::Timeout));
        assert!(!is_closed_after("served a", Cause::Timeout));
    }

    #[test]
    fn a_long_limit_outlasts_successes_and_the_second_pass() {
        let now = Instant::now();
        let mut health = Health::default();
        health.give_up("a", asking(600), &problem(), now);
        health.served("b", now);
        assert_eq!([599, 600].map(|seconds| health.lasting_problem(now + Duration::from_secs(seconds)).is_some()), [true, false]);
        health.reopen(now + Duration::from_secs(599));
        assert_eq!(health.pause(now), Err(problem()));
        health.reopen(now + Duration::from_mins(10));
        assert_eq!(health.pause(now), Ok(None));
    }

    #[test]
    fn a_url_that_has_used_up_its_retries_gets_no_more_until_it_is_served() {
        let now = Instant::now();
        let mut health = Health::default();
        health.give_up("a", Cause::Temporary, &problem(), now);
        assert_eq!(health.retry_in("a", Cause::Temporary, &mut Attempts::default(), now), None);
        health.served("a", now);
        assert_eq!(health.retry_in("a", Cause::Temporary, &mut Attempts::default(), now), Some(TEMPORARY_WAITS[0]));
    }
}
