//! `GET /api/v1/alerts.atom`: the newest alerts as an Atom feed (RFC 4287).
//!
//! Its address says which alerts are wanted, so a feed reader keeps nothing else, and the coordinator nothing at all.

use std::cmp::Reverse;
use std::sync::Arc;

use axum::extract::{OriginalUri, Query, State};
use axum::http::header;
use axum::response::IntoResponse;
use maud::{Html, html};
use quorate_proto::Timestamp;
use quorate_tally::{Severity, State as VerdictState};

use super::in_force::InForce;
use super::stream::{Pairs, unknown};
use crate::alerts::early::Role;
use crate::alerts::news::News;
use crate::alerts::receivers::lines;
use crate::serve::site::{ApiError, App};
use crate::verdicts::advisories::{in_force, without_verdicts};
use crate::verdicts::filter::Filter;

const ENTRIES_MAX: usize = 50;

/// Alerts among which those of a feed are looked for.
const LOOKS_MAX: usize = 4_000;

pub(super) async fn feed(State(app): State<App>, OriginalUri(uri): OriginalUri, query: Pairs) -> Result<impl IntoResponse, ApiError> {
    let Query(pairs) = query?;
    let mut filter = Filter::of_alerts();
    for (name, value) in &pairs {
        if name == "attention" || !filter.read(name, value)? {
            return Err(unknown(name));
        }
    }
    let (policy, started) = (Arc::clone(&app.policy), app.started);
    let found = app.read(move |store| {
        let mut found =
            InForce::read(store, &filter, [ENTRIES_MAX, LOOKS_MAX], |view| News::of_verdict(Arc::new(view), &policy, store))?.alerts;
        if filter.early {
            let warnings = store.in_grace(LOOKS_MAX)?.into_iter().filter(|view| Role::of(&view.verdict, &filter) == Role::Warning);
            found.extend(warnings.take(ENTRIES_MAX).map(|view| News::in_role(Role::Warning, Arc::new(view), &policy, store)));
        }
        let known = store.declarations();
        let wanted = in_force(&policy, &known).filter(|bulletin| filter.wants(bulletin)).take(LOOKS_MAX);
        for bulletin in without_verdicts(store, wanted, ENTRIES_MAX)? {
            let time = bulletin.time(started);
            found.push(News::Advised(bulletin, time, None));
        }
        found.sort_by_key(|news| Reverse(news.time()));
        Ok(found)
    });
    let body = render(&app.id, uri.query().unwrap_or_default(), &found.await?);
    Ok(([(header::CONTENT_TYPE, "application/atom+xml; charset=utf-8")], body.into_string()))
}

/// Renders the feed. Its links are relative to its own address, because the coordinator may not know under which one it is read.
fn render(coordinator: &str, query: &str, alerts: &[News]) -> Html {
    let updated = alerts.iter().map(News::time).max().unwrap_or(Timestamp::from_unix_seconds(0));
    html! {
        (Html::from_already_escaped_const("<?xml version=\"1.0\" encoding=\"utf-8\"?>\n"))
        feed xmlns="http://www.w3.org/2005/Atom" {
            id { (coordinator) ":alerts?" (query) }
            title { "Quorate alerts" }
            updated { (updated) }
            author { name { (coordinator) } }
            link rel="self" href={ "alerts.atom?" (query) } {}
            @for news in alerts {
                (entry(coordinator, news))
            }
        }
    }
}

fn entry(coordinator: &str, news: &News) -> Html {
    let lines = lines(news, None);
    let (id, state, alarm) = match news {
        News::Verdict(view, ..) | News::Warned(view, _) | News::Cleared(view, _) => {
            (format!("verdict:{}", view.log_index), view.verdict.state, view.verdict.alarm())
        }
        News::Advised(..) | News::Withdrawn(..) => (news.id(), VerdictState::Compromised, Some(Severity::Critical)),
        // Only alert destinations get these.
        News::Backup(..) | News::Operators(..) | News::Tainted(_) => return html! {},
    };
    html! {
        entry {
            id { (coordinator) ":" (id) }
            title { (lines[0]) }
            updated { (news.time()) }
            link href={ "../../" (news.page()) } {}
            category term=(state.name()) {}
            @if let Some(alarm) = alarm {
                category term={ "alarm-" (alarm.name()) } {}
            }
            content type="text" { (lines[1..].join("\n")) }
        }
    }
}
