//! Reads the pauses that servers ask for, with `Retry-After` or status 429, and passes them to a node's [`Limiter`].

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Timestamp;
use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::{Response, StatusCode};
use url::Url;

use super::date::rfc2822;
use super::limiter::{Cause, Limiter, Mode, Service};

/// Longest pause that a server can ask for.
pub const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);
/// The pause after status 429 without `Retry-After`.
const OVERLOADED_REST: Duration = Duration::from_mins(1);
/// Shortest pause after status 429.
const OVERLOADED_REST_MIN: Duration = Duration::from_secs(1);

/// Remembers the pause that a refused request for `url` asks for, if any, and returns its end.
pub fn keep(url: &Url, refusal: &Response, now: Timestamp) -> Option<Timestamp> {
    let until = pause(refusal.status(), refusal.headers(), now)?;
    // After a redirect the pause is for both hosts, because the first one leads to the second one.
    for url in [url, refusal.url()] {
        extend(url, until, now);
    }
    Some(until)
}

/// The end of the pause of an address's host, if it is not over.
pub fn until(url: &Url, now: Timestamp) -> Option<Timestamp> {
    limiter(url).paused_until("", now)
}

/// Returns a node's limiter for the host of `url`. Servers count requests by the sender's address, so it is for the whole process.
pub(super) fn limiter(url: &Url) -> Arc<Limiter> {
    Limiter::of(&url.origin().ascii_serialization(), Service::Registry, Mode::Queued(PathBuf::new()))
}

/// Starts a pause. One that ends later stays.
fn extend(url: &Url, until: Timestamp, now: Timestamp) {
    limiter(url).back_off("", Cause::RateLimit(Some(wait_until(until, now))), now);
}

fn pause(status: StatusCode, headers: &HeaderMap, now: Timestamp) -> Option<Timestamp> {
    let asked = asked_for(headers, now);
    if status != StatusCode::TOO_MANY_REQUESTS {
        return asked;
    }
    Some(asked.map_or(now.plus(OVERLOADED_REST), |asked| asked.max(now.plus(OVERLOADED_REST_MIN))))
}

/// The time until which an answer asks for no further requests.
pub fn asked_for(headers: &HeaderMap, now: Timestamp) -> Option<Timestamp> {
    headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()).and_then(|text| retry_after(text, now))
}

/// Returns the time from `now` to `until`, in whole seconds.
pub fn wait_until(until: Timestamp, now: Timestamp) -> Duration {
    Duration::from_secs((until.unix_seconds() - now.unix_seconds()).try_into().unwrap_or(0))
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
    fn any_status_429_asks_for_a_pause() {
        let now = Timestamp::from_unix_seconds(0);
        for (status, header, seconds) in
            [(429, None, Some(60)), (429, Some("soon"), Some(60)), (429, Some("0"), Some(1)), (503, Some("9"), Some(9)), (503, None, None)]
        {
            let headers = header.map(|text| (RETRY_AFTER, text.parse().unwrap())).into_iter().collect();
            let until = pause(StatusCode::from_u16(status).unwrap(), &headers, now);
            assert_eq!(until.map(Timestamp::unix_seconds), seconds, "{status} {header:?}");
        }
    }

    #[test]
    fn a_host_is_left_alone_until_its_longest_pause_is_over() {
        let now = Timestamp::from_unix_seconds(1_700_000_000);
        let (busy, other): (Url, Url) = ("http://a.example/x".parse().unwrap(), "http://b.example/x".parse().unwrap());
        let end = now.plus(Duration::from_hours(2));
        extend(&busy, end, now);
        extend(&busy, now.plus(OVERLOADED_REST), now);
        assert_eq!(until(&busy, now), Some(end));
        assert_eq!((until(&other, now), until(&busy, end)), (None, None));
        let set_back = Timestamp::from_unix_seconds(now.unix_seconds() - 7200);
        assert_eq!(until(&busy, set_back), None);
    }
}
