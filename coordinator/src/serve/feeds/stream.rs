//! `GET /api/v1/watch`: verdicts as server-sent events. The id of an event is the log index of its verdict.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{HeaderMap, HeaderName};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt as _, stream};
use tokio::time::timeout;

use crate::alerts::follow::{Follower, Step};
use crate::alerts::news::News;
use crate::serve::site::{ApiError, App, Parsed};
use crate::verdicts::advisories::of_policy;
use crate::verdicts::filter::Filter;

/// Silence after which a client is told its place. Proxies usually close connections after a minute.
const QUIET: Duration = Duration::from_secs(15);

/// Time after which a client that has lost its connection should come back.
const COME_BACK_AFTER: Duration = Duration::from_secs(2);

/// The header with the id of the last event, which browsers send when they come back.
const LAST_EVENT_ID: &str = "last-event-id";

/// Tells nginx to pass on each event at once.
const UNBUFFERED: (HeaderName, &str) = (HeaderName::from_static("x-accel-buffering"), "no");

/// Parameters of a query, in order. Some may be repeated.
pub(super) type Pairs = Parsed<Vec<(String, String)>>;

pub(super) async fn watch(State(app): State<App>, headers: HeaderMap, query: Pairs) -> Result<Response, ApiError> {
    let Query(pairs) = query?;
    let (mut filter, mut last, mut with_advisories) = (Filter::default(), None, false);
    for (name, value) in &pairs {
        match name.as_str() {
            "after" => last = Some(index(name, value)?),
            // Only on request: readers that do not know them would take them for verdicts.
            "advisories" => with_advisories = value.parse().map_err(|_| ApiError::query("advisories: expected `true` or `false`"))?,
            _ if filter.read(name, value)? => {}
            _ => return Err(unknown(name)),
        }
    }
    // The address of a reconnecting browser still says where it began at first.
    if let Some(seen) = headers.get(LAST_EVENT_ID) {
        last = Some(index(LAST_EVENT_ID, seen.to_str().unwrap_or_default())?);
    }
    let follower = app.follow_after(last)?;
    // Before the first verdict, so that a client that loses its connection meanwhile goes on from here.
    let first = place(&follower).retry(COME_BACK_AFTER);
    let standing = of_policy(&app.policy).filter(|bulletin| with_advisories && filter.wants(bulletin));
    let standing: Vec<_> = standing.map(|bulletin| with_news(Event::default(), &News::Advised(bulletin, app.started))).collect();
    let state = (follower, Arc::new(filter), Arc::clone(&app.policy), Arc::clone(app.store()));
    let rest = stream::unfold(state, move |(mut follower, filter, policy, store)| async move {
        let is_wanted = |news: &News| with_advisories && news.bulletin().is_some_and(|bulletin| filter.wants(bulletin));
        let news = match timeout(QUIET, follower.step(&filter)).await {
            Ok(Ok(Some(Step::Verdict(view)))) => Some(News::of_verdict(view, &policy, &store)),
            Ok(Ok(Some(Step::Declaration(declared)))) => News::of_declaration(&declared, &policy, &store).filter(is_wanted),
            Ok(Ok(Some(Step::Passed))) | Err(_) => None,
            Ok(Ok(None)) => return None,
            Ok(Err(error)) => {
                tracing::error!(error = &error as &dyn std::error::Error, "reading the log for a stream failed; its client comes back");
                return None;
            }
        };
        let event = news.iter().fold(place(&follower), with_news);
        Some((event, (follower, filter, policy, store)))
    });
    let events = stream::iter([first]).chain(stream::iter(standing)).chain(rest).map(Ok::<_, Infallible>);
    Ok(([UNBUFFERED], Sse::new(events)).into_response())
}

/// Adds news to an event. Verdicts have the default type.
fn with_news(event: Event, news: &News) -> Event {
    let event = if news.bulletin().is_some() { event.event(news.kind()) } else { event };
    event.data(news.data().to_string())
}

/// An event without data. Clients remember its id and show nothing.
fn place(follower: &Follower) -> Event {
    // The first entry of a log is its policy, so there is one.
    Event::default().id(follower.next().saturating_sub(1).to_string())
}

fn index(name: &str, value: &str) -> Result<u64, ApiError> {
    value.parse().map_err(|_| ApiError::query(format!("{name}: `{value}` is not a log index")))
}

pub(super) fn unknown(name: &str) -> ApiError {
    ApiError::query(format!("there is no parameter `{name}`"))
}
