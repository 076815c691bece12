//! Computes how long the jobs of a node back off from a host that has refused a request. Does no I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::Timestamp;

use super::Cause;

/// The initial backoff. It is short because the problem may affect only one repository.
const FIRST: Duration = Duration::from_secs(2);
/// The maximum backoff, unless the host asks for a longer one with `Retry-After`.
const LONGEST: Duration = Duration::from_mins(15);
/// A backoff doubles only if the host refuses again soon after the last one ended: within that backoff's length plus this time.
const CALM: Duration = Duration::from_mins(1);
/// How long to remember that the git host refused to serve a repository, counted from the end of that repository's backoff.
const REMEMBERED: Duration = Duration::from_hours(24);
/// How far the clock may go back before the start of a pause. Concurrent requests read it in any order.
const SET_BACK_MAX: Duration = Duration::from_secs(5);

/// The backoff state of one host and of its repositories.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    host: Pause,
    /// The backoff of each repository that the git host has refused to serve since the repository was last downloaded.
    refused: BTreeMap<String, Pause>,
}

impl Pauses {
    /// Returns when `repository` may be requested again, or `None` if it may be requested now.
    pub(super) fn until(&self, repository: &str, now: Timestamp) -> Option<Timestamp> {
        self.host.until(now).max(self.refused.get(repository).and_then(|own| own.until(now)))
    }

    /// Starts a backoff after a refusal, and returns when it ends.
    ///
    /// If the host reports a rate limit, or refuses this repository for the first time, all requests to the host are paused. If it refuses
    /// the same repository again, only requests for that repository are paused.
    pub(super) fn begin(&mut self, repository: &str, cause: Cause, now: Timestamp) -> Timestamp {
        self.refused.retain(|_, pause| pause.until.is_some_and(|until| now < until.plus(REMEMBERED)));
        match cause {
            Cause::RateLimit(asked) => self.host.begin(asked.map(|wait| now.plus(wait)), now),
            Cause::Temporary | Cause::Timeout | Cause::Blocked | Cause::Denied => {
                let of_host = (!self.refused.contains_key(repository)).then(|| self.host.begin(None, now));
                let own = self.refused.entry(repository.to_owned()).or_default().begin(None, now);
                of_host.map_or(own, |of_host| of_host.max(own))
            }
        }
    }

    /// Resets the backoff after a successful download.
    ///
    /// A successful ref listing is not enough to reset it, because git hosts throttle downloads before they throttle listings.
    pub(super) fn relax(&mut self, repository: &str) {
        self.host.length = Duration::ZERO;
        self.refused.remove(repository);
    }
}

/// An exponential backoff, which doubles with each consecutive refusal.
#[derive(Clone, Copy, Debug, Default)]
struct Pause {
    began: Option<Timestamp>,
    until: Option<Timestamp>,
    /// The length of the last computed backoff. Reset to zero by a successful download.
    length: Duration,
}

impl Pause {
    /// Returns when the backoff ends, or `None` if it has already ended.
    fn until(self, now: Timestamp) -> Option<Timestamp> {
        self.until.filter(|until| self.began.is_some_and(|began| is_running(began, *until, now)))
    }

    /// Starts a backoff after a refusal, and returns when it ends. `asked` is the time from the `Retry-After` header.
    fn begin(&mut self, asked: Option<Timestamp>, now: Timestamp) -> Timestamp {
        let until = match (self.until(now), asked) {
            // A backoff is already running. Do not double it, so that concurrent requests count as a single refusal.
            (Some(running), asked) => asked.map_or(running, |asked| asked.max(running)),
            (None, Some(asked)) => asked,
            (None, None) => {
                let is_repeated = self.until.is_some_and(|last| now < last.plus(self.length + CALM));
                self.length = if is_repeated { (self.length * 2).clamp(FIRST, LONGEST) } else { FIRST };
                now.plus(self.length)
            }
        };
        self.began = Some(now);
        *self.until.insert(until)
    }
}

/// Whether a pause is running at `now`. One that starts in the future is over, because the clock was set back since it began.
pub fn is_running(start: Timestamp, end: Timestamp, now: Timestamp) -> bool {
    start <= now.plus(SET_BACK_MAX) && now < end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backoff_ends_when_the_clock_is_set_back() {
        let at = Timestamp::from_unix_seconds;
        let mut pauses = Pauses::default();
        pauses.begin("a", Cause::Temporary, at(10_000));
        assert_eq!([10_001, 2_800].map(|now| pauses.until("a", at(now))), [Some(at(10_002)), None]);
    }

    #[test]
    fn only_limits_and_refusals_of_further_repositories_prolong_the_pause_of_a_host() {
        let after = |refusals: &[(&str, Cause)]| {
            let (mut pauses, mut now, mut began) = (Pauses::default(), Timestamp::from_unix_seconds(0), Timestamp::from_unix_seconds(0));
            for (repository, refusal) in refusals {
                (began, now) = (now, pauses.begin(repository, *refusal, now));
            }
            ["a", "healthy"].map(|name| pauses.until(name, began).map_or(0, |until| until.unix_seconds() - began.unix_seconds()))
        };
        assert_eq!(after(&[("a", Cause::Temporary); 4]), [16, 0]);
        assert_eq!(after(&["b", "c", "d", "a"].map(|name| (name, Cause::Temporary))), [16, 16]);
        assert_eq!(after(&[("a", Cause::RateLimit(None)); 4]), [16, 16]);
    }

    #[test]
    fn a_pause_doubles_until_a_download_succeeds_and_obeys_the_forge() {
        let at = Timestamp::from_unix_seconds;
        let (mut pause, mut now, mut lengths) = (Pause::default(), 0, Vec::new());
        for _ in 0..11 {
            let end = pause.begin(None, at(now));
            assert_eq!((pause.begin(None, at(now)), pause.until(at(now)), pause.until(end)), (end, Some(end), None));
            lengths.push(end.unix_seconds() - now);
            now = end.unix_seconds();
        }
        assert_eq!(lengths, [2, 4, 8, 16, 32, 64, 128, 256, 512, 900, 900]);
        assert_eq!({ pause }.begin(None, at(now + 3600)), at(now + 3602));
        pause.length = Duration::ZERO;
        assert_eq!(pause.begin(None, at(now)), at(now + 2));
        assert_eq!(pause.begin(Some(at(now + 7200)), at(now)), at(now + 7200));
    }
}
