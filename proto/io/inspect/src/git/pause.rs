//! Decides how long a forge that has refused a request is left alone. Does no I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::Timestamp;

/// The first pause. It is short, because the fault may be that of one repository.
const FIRST: Duration = Duration::from_secs(2);
/// Longest pause that the forge has not asked for.
const LONGEST: Duration = Duration::from_mins(15);
/// A refusal that comes this long after a pause and its length starts with the first pause again.
const CALM: Duration = Duration::from_mins(1);
/// How long a refused repository is remembered after its pause.
const REMEMBERED: Duration = Duration::from_hours(24);

/// The pauses of one host and its repositories.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    host: Pause,
    /// The repositories that were refused since their last download.
    refused: BTreeMap<String, Pause>,
}

/// How a forge has refused a request.
#[derive(Clone, Copy, Debug)]
pub(super) enum Refusal {
    /// It names its limit, perhaps with the time in `Retry-After`.
    Limit(Option<Timestamp>),
    /// The fault may be that of one repository.
    Other,
}

impl Pauses {
    /// The time before which the repository is not asked for, if that is still to come.
    pub(super) fn until(&self, repository: &str, now: Timestamp) -> Option<Timestamp> {
        self.host.until(now).max(self.refused.get(repository).and_then(|own| own.until(now)))
    }

    /// Begins a pause, and returns its end. A repository that is refused again pauses only itself.
    pub(super) fn begin(&mut self, repository: &str, refusal: Refusal, now: Timestamp) -> Timestamp {
        self.refused.retain(|_, pause| pause.until.is_some_and(|until| now < until.plus(REMEMBERED)));
        match refusal {
            Refusal::Limit(asked) => self.host.begin(asked, now),
            Refusal::Other => {
                let of_host = (!self.refused.contains_key(repository)).then(|| self.host.begin(None, now));
                let own = self.refused.entry(repository.to_owned()).or_default().begin(None, now);
                of_host.map_or(own, |of_host| of_host.max(own))
            }
        }
    }

    /// Notes that a download has succeeded. A listing proves less, because forges limit downloads first.
    pub(super) fn relax(&mut self, repository: &str) {
        self.host.relax();
        self.refused.remove(repository);
    }
}

/// A pause that grows with each refusal.
#[derive(Clone, Copy, Debug, Default)]
struct Pause {
    until: Option<Timestamp>,
    /// The length that the node chose last. Zero after a download has succeeded.
    length: Duration,
}

impl Pause {
    /// The end of the pause, if it is not over.
    fn until(self, now: Timestamp) -> Option<Timestamp> {
        self.until.filter(|until| *until > now)
    }

    /// Begins a pause after a refusal, and returns its end. `asked` is the time in `Retry-After`.
    fn begin(&mut self, asked: Option<Timestamp>, now: Timestamp) -> Timestamp {
        let until = match (self.until(now), asked) {
            // Requests that were under way together count as one.
            (Some(running), asked) => asked.map_or(running, |asked| asked.max(running)),
            (None, Some(asked)) => asked,
            (None, None) => {
                let is_repeated = self.until.is_some_and(|last| now < last.plus(self.length + CALM));
                self.length = if is_repeated { (self.length * 2).clamp(FIRST, LONGEST) } else { FIRST };
                now.plus(self.length)
            }
        };
        *self.until.insert(until)
    }

    fn relax(&mut self) {
        self.length = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_limits_and_refusals_of_further_repositories_prolong_the_pause_of_a_host() {
        let after = |refusals: &[(&str, Refusal)]| {
            let (mut pauses, mut now, mut began) = (Pauses::default(), Timestamp::from_unix_seconds(0), Timestamp::from_unix_seconds(0));
            for (repository, refusal) in refusals {
                (began, now) = (now, pauses.begin(repository, *refusal, now));
            }
            ["a", "healthy"].map(|name| pauses.until(name, began).map_or(0, |until| until.unix_seconds() - began.unix_seconds()))
        };
        assert_eq!(after(&[("a", Refusal::Other); 4]), [16, 0]);
        assert_eq!(after(&["b", "c", "d", "a"].map(|name| (name, Refusal::Other))), [16, 16]);
        assert_eq!(after(&[("a", Refusal::Limit(None)); 4]), [16, 16]);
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
        pause.relax();
        assert_eq!(pause.begin(None, at(now)), at(now + 2));
        assert_eq!(pause.begin(Some(at(now + 7200)), at(now)), at(now + 7200));
    }
}
