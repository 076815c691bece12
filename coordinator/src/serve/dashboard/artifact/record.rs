//! Renders the track record behind a verdict: the departures, and who has worked on the release.

use maud::{Html, html};
use quorate_proto::Purl;
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, PEOPLE_LISTED_MAX, Person, TrackRecord, Weight};

use crate::serve::dashboard::words;

/// Longest clause or line about a person. Each has two texts of a track record, and words of our own.
const LINE_CHARS_MAX: usize = 500;

pub(in crate::serve::dashboard) fn render(record: &TrackRecord, package: &Purl) -> Html {
    let since = record.since.as_deref().map(|version| words::plain(version, 60));
    html! {
        @if !record.departures.is_empty() || !record.people.is_empty() {
            section aria-labelledby="record" {
                h2 id="record" class="break" { "What is new" @if let Some(version) = &since { " since " (version) } }
                article class="group account" {
                    ul class="members" {
                        @for departure in record.departures.iter().take(DEPARTURES_LISTED_MAX) {
                            li class="member" { p {
                                span class={ "kind" @if departure.weight == Weight::Downgraded { " code" } } { (words::signal(departure.weight)) }
                                span class="break" { (words::plain(&departure.clause_about(package), LINE_CHARS_MAX)) }
                            } }
                        }
                    }
                    (people(&record.people))
                }
            }
        }
    }
}

fn people(people: &[Person]) -> Html {
    html! {
        @if !people.is_empty() {
            dl {
                dt { "Committers" }
                dd class="break" {
                    @for person in people.iter().take(PEOPLE_LISTED_MAX) { div { (words::plain(&person.line(), LINE_CHARS_MAX)) } }
                    span class="detail" { "These names come from the commits and are not verified." }
                }
            }
        }
    }
}
