//! `GET /api/v1/watch`: verdicts as server-sent events. The id of an event is the log index of its verdict.

use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::{HeaderMap, HeaderName};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt as _, stream};
use quorate_proto::ArtifactId;
use quorate_tally::Policy;
use tokio::time::timeout;

use crate::alerts::early::Role;
use crate::alerts::follow::{Follower, Step};
use crate::alerts::news::News;
use crate::ingest::reloading::{Reloaded, Reloads};
use crate::serve::site::{ApiError, App, Parsed};
use crate::store::{Store, StoreError, VerdictView};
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

/// Early warnings of which one connection learns the end. Of more, the oldest are forgotten.
const WARNED_MAX: usize = 256;

/// Parameters of a query, in order. Some may be repeated.
pub(super) type Pairs = Parsed<Vec<(String, String)>>;

/// The state of one connection.
struct Reader {
    follower: Follower,
    filter: Filter,
    /// The verdicts that the follower passes on: all, if one that the filter leaves out may be a warning or end one.
    read: Arc<Filter>,
    with_advisories: bool,
    /// The files with an early warning that has not ended, the oldest first.
    warned: VecDeque<ArtifactId>,
    policy: Arc<Policy>,
    reloads: Reloads,
    /// Advisories that a changed policy has added, and that are not sent yet.
    advised: VecDeque<News>,
    store: Arc<Store>,
}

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
    let standing: Vec<_> = standing.map(|bulletin| with_news(Event::default(), &News::Advised(bulletin, app.started, None))).collect();
    let read = Arc::new(if filter.early { Filter::default() } else { filter.clone() });
    let (policy, store) = (Arc::clone(&app.policy), Arc::clone(app.store()));
    let reloads = app.ingest.reloads();
    let reader =
        Reader { follower, filter, read, with_advisories, warned: VecDeque::new(), policy, reloads, advised: VecDeque::new(), store };
    let rest = stream::unfold(reader, |mut reader| async move {
        let event = match timeout(QUIET, reader.next()).await {
            Ok(Ok(event)) => event?,
            Ok(Err(error)) => {
                tracing::error!(error = &error as &dyn std::error::Error, "reading the log for a stream failed; its client comes back");
                return None;
            }
            Err(_) => place(&reader.follower),
        };
        Some((event, reader))
    });
    let events = stream::iter([first]).chain(stream::iter(standing)).chain(rest).map(Ok::<_, Infallible>);
    Ok(([UNBUFFERED], Sse::new(events)).into_response())
}

impl Reader {
    /// Waits for the next event. `None`: the coordinator stops. Can be cancelled at any time.
    async fn next(&mut self) -> Result<Option<Event>, StoreError> {
        let news = loop {
            if let Some(news) = self.advised.pop_front() {
                return Ok(Some(with_news(Event::default(), &news)));
            }
            let step = tokio::select! {
                // The policy goes first, because the next entry may depend on it.
                biased;
                Ok(()) = self.reloads.changed() => {
                    self.use_reloaded_policy();
                    continue;
                }
                step = self.follower.step(&self.read) => step?,
            };
            match step {
                Some(Step::Verdict(view)) => {
                    if let Some(news) = self.consider(view) {
                        break Some(news);
                    }
                }
                Some(Step::Declaration(declared)) => {
                    let is_wanted = |news: &News| self.with_advisories && news.bulletin().is_some_and(|one| self.filter.wants(one));
                    break News::of_declaration(&declared, &self.policy, &self.store).filter(is_wanted);
                }
                Some(Step::Passed | Step::BuildWithout(_)) => break None,
                None => return Ok(None),
            }
        };
        Ok(Some(news.iter().fold(place(&self.follower), with_news)))
    }

    /// Takes over the policy in force, and queues the advisories that it has added.
    fn use_reloaded_policy(&mut self) {
        let Some(Reloaded { policy, at }) = self.reloads.borrow_and_update().clone() else { return };
        if self.with_advisories {
            let known: BTreeSet<_> = of_policy(&self.policy).map(|bulletin| bulletin.key()).collect();
            let added = of_policy(&policy).filter(|bulletin| !known.contains(&bulletin.key()) && self.filter.wants(bulletin));
            self.advised.extend(added.map(|bulletin| News::Advised(bulletin, at, None)));
        }
        self.policy = policy;
    }

    fn consider(&mut self, view: Arc<VerdictView>) -> Option<News> {
        let verdict = &view.verdict;
        let warning = self.warned.iter().position(|file| *file == verdict.artifact).and_then(|at| self.warned.remove(at));
        let role = if warning.is_some() { Role::after_warning(verdict, &self.filter) } else { Role::of(verdict, &self.filter) };
        if role == Role::Warning || role == Role::Interim {
            self.warned.push_back(verdict.artifact.clone());
            self.warned.drain(..self.warned.len().saturating_sub(WARNED_MAX));
        }
        let is_sent = match role {
            Role::Warning | Role::Clearing => true,
            Role::Plain => warning.is_some() || self.filter.matches(verdict),
            Role::Interim => self.filter.matches(verdict),
        };
        is_sent.then(|| News::in_role(role, view, &self.policy, &self.store))
    }
}

/// Adds news to an event. Verdicts have the default type.
fn with_news(event: Event, news: &News) -> Event {
    let event = if matches!(news, News::Verdict(..)) { event } else { event.event(news.kind()) };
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
