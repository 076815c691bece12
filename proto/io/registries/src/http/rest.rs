//! Remembers pauses that servers asked for with `Retry-After`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_proto::Timestamp;
use reqwest::header::{HeaderMap, RETRY_AFTER};
use url::Url;

use super::date::rfc2822;

/// Longest pause that a server can ask for.
pub const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

/// The pauses, by host and port. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Pauses(Arc<Mutex<BTreeMap<String, Timestamp>>>);

impl Pauses {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Timestamp>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers the pause that an answer asks for, if any.
    pub(super) fn keep(&self, url: &Url, headers: &HeaderMap, now: Timestamp) {
        if let Some(until) = asked_for(headers, now) {
            let mut all = self.all();
            all.retain(|_, until| *until > now);
            all.insert(host(url), until);
        }
    }

    /// The end of a host's pause, if it is not over.
    pub(super) fn until(&self, url: &Url, now: Timestamp) -> Option<Timestamp> {
        self.all().get(&host(url)).copied().filter(|until| *until > now)
    }
}

fn host(url: &Url) -> String {
    format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or_default())
}

/// The time until which an answer asks for no further requests.
pub fn asked_for(headers: &HeaderMap, now: Timestamp) -> Option<Timestamp> {
    headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()).and_then(|text| retry_after(text, now))
}

/// Reads `Retry-After`, which has seconds or a date. The result is at most a day from now.
pub fn retry_after(text: &str, now: Timestamp) -> Option<Timestamp> {
    let text = text.trim();
    let at = match text.parse::<u64>() {
        Ok(seconds) => now.plus(Duration::from_secs(seconds.min(RETRY_AFTER_MAX.as_secs()))),
        Err(_) => rfc2822(text)?,
    };
    Some(at.max(now).min(now.plus(RETRY_AFTER_MAX)))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        let now = Timestamp::from_unix_seconds(1_700_000_000);
        let after = |text| retry_after(text, now).map(|at| at.unix_seconds() - 1_700_000_000);
        assert_eq!(after("120"), Some(120));
        assert_eq!(after("Tue, 14 Nov 2023 22:23:20 GMT"), Some(600));
        assert_eq!(after("Tue, 14 Nov 2000 22:23:20 GMT"), Some(0), "a time that has passed");
        assert_eq!(after("99999999999"), Some(86_400), "no longer than a day");
        assert_eq!(after("soon"), None);
    }

    #[test]
    fn a_host_is_left_alone_until_its_pause_is_over() {
        let (pauses, now) = (Pauses::default(), Timestamp::from_unix_seconds(1_700_000_000));
        let (busy, other): (Url, Url) = ("http://a.example/x".parse().unwrap(), "http://b.example/x".parse().unwrap());
        pauses.keep(&busy, &[(RETRY_AFTER, "7200".parse().unwrap())].into_iter().collect(), now);
        let end = now.plus(Duration::from_hours(2));
        assert_eq!(pauses.until(&busy, now), Some(end));
        assert_eq!((pauses.until(&other, now), pauses.until(&busy, end)), (None, None));
    }
}
