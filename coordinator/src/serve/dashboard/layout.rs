//! Renders the frame around every page, and the pieces that several pages use.

use maud::{DOCTYPE, Html, html};
use quorate_proto::{ArtifactId, OperatorId, Purl, SignerId};
use quorate_report::advice::Decision;
use quorate_report::page;
use quorate_tally::{Flag, Policy, State, Verdict};

use super::listed::Listed;
use super::words;

/// The pages in the navigation.
const PAGES: [(&str, &str); 4] = [("/", "Overview"), ("/incidents", "Incidents"), ("/operators", "Operators"), ("/join", "Join")];

/// The pages in the footer.
const FURTHER_PAGES: [(&str, &str); 4] =
    [("/verdicts", "Verdicts"), ("/coverage", "Coverage"), ("/registries", "Registries"), ("/network", "Network")];

/// Votes that are drawn beside a verdict. The numbers count all.
const DOTS_SHOWN: usize = 20;

/// The frame: the head, the navigation, the search field and the footer.
pub(super) struct Frame<'a> {
    pub title: &'a str,
    /// The text in the search field.
    pub search: &'a str,
    pub style: &'static str,
    pub log_size: u64,
    pub vkey: &'a str,
}

impl Frame<'_> {
    pub(super) fn render(&self, body: &Html) -> Html {
        html! {
            (DOCTYPE)
            html lang="en" {
                (page::head(&format!("{} · Quorate", words::plain(self.title, 160)), self.style, None))
                body {
                    a class="skip" href="#content" { "Skip to the content" }
                    header class="top" {
                        div class="wide" {
                            a class="brand" href="/" { span class="seal" aria-hidden="true" { "◉" } "Quorate" }
                            nav aria-label="Pages" {
                                @for (path, name) in PAGES { a href=(path) { (name) } }
                            }
                            form class="search" action="/search" role="search" {
                                input type="search" name="q" value=(self.search) aria-label="Package, file or digest" placeholder="Package, file or digest" autocomplete="off" spellcheck="false" autocapitalize="off";
                                button { "Search" }
                            }
                            a class="logsize" href="/checkpoint" title="The signed checkpoint of the transparency log" {
                                "Log " strong { (words::number(self.log_size)) } " entries"
                            }
                        }
                    }
                    main id="content" class="wide" { (body) }
                    footer class="wide" {
                        nav class="links" aria-label="Further pages" { @for (path, name) in FURTHER_PAGES { a href=(path) { (name) } } }
                        p { "You do not have to trust this page: " code { "quorate verify" } " computes every verdict again from the signed rebuild attestations." }
                        p { "Key of the transparency log: " code class="break" { (self.vkey) } }
                    }
                }
            }
        }
    }
}

/// Renders a page with one message.
pub(super) fn message(title: &str, text: &str) -> Html {
    html! {
        section class="message" {
            h1 { (title) }
            p { (words::plain(text, 400)) }
            p { a href="/" { "Back to the overview" } }
        }
    }
}

/// Renders a decision. It comes before the state, and is the only badge that can be green.
pub(super) fn decision_badge(decision: Decision) -> Html {
    html! { span class={ "badge decision d-" (decision.name()) } { span class="mark" aria-hidden="true" { (words::mark(decision)) } (decision.word()) } }
}

/// Renders the name of a state, without colour.
pub(super) fn state_name(state: State) -> Html {
    html! { span class="state" title=(state.meaning()) { (state.name()) } }
}

/// Renders the first cell of a row: the decision, then the state, the severity and the warnings.
pub(super) fn decision_cell(decision: Decision, verdict: &Verdict) -> Html {
    html! {
        td data-label="Decision" {
            (decision_badge(decision)) " " (state_name(verdict.state)) (departure_badge(verdict))
            @if let Some(alarm) = verdict.alarm() { " " span class="alarm" title=[words::severity(verdict)] { (alarm) } }
            @for flag in &verdict.flags { " " (flag_badge(*flag)) }
        }
    }
}

/// Renders the first cell of a row about a file that has no verdict yet.
pub(super) fn undecided_cell() -> Html {
    html! { td data-label="Decision" { (decision_badge(Decision::Hold)) " " span class="state" { "no verdict yet" } } }
}

/// Renders the head of a table. The columns named in `numeric` are aligned as numbers.
pub(super) fn columns(names: &[&str], numeric: &[&str]) -> Html {
    html! { thead { tr { @for name in names { th scope="col" class=[numeric.contains(name).then_some("num")] { (name) } } } } }
}

/// Renders a flag.
pub(super) fn flag_badge(flag: Flag) -> Html {
    html! { span class="badge flag" title=(words::alarm(flag)) { span class="mark" aria-hidden="true" { "⚑" } (words::flag(flag)) } }
}

/// Renders the weight of a verdict's departure. Empty if there is none.
pub(super) fn departure_badge(verdict: &Verdict) -> Html {
    html! {
        @if let Some(weight) = words::departure(verdict).map(|departure| departure.weight) {
            " " span class={ "badge flag " (weight.name()) } title=(words::weight(weight)) { (words::signal(weight)) }
        }
    }
}

/// Renders one dot for each vote, and the votes in words.
pub(super) fn votes(listed: &Listed) -> Html {
    html! {
        span class="votes" aria-hidden="true" {
            @for vote in listed.view.verdict.votes.iter().take(DOTS_SHOWN) {
                span class={ "dot v-" (words::ballot_on(listed.answer.decision, &vote.ballot).0) } {}
            }
        }
        (tally(listed))
    }
}

/// Renders the name that the policy has for a key, or else its first digits.
pub(super) fn signer(policy: &Policy, key: SignerId) -> Html {
    let name = policy.name_of_signer(&key);
    html! { @if name == key.to_string() { code title=(name) { (words::short(&name)) "…" } } @else { (words::plain(&name, 80)) } }
}

/// Renders the votes in words, and the source that the operators used.
pub(super) fn tally(listed: &Listed) -> Html {
    html! {
        span class="tally" { (listed.view.verdict.vote_summary()) }
        @if let Some(sources) = &listed.sources { span class="detail" { "source: " (sources) } }
    }
}

/// Returns the address of the page of a package or release. A canonical package URL needs no encoding.
pub(super) fn package_path(package: &Purl) -> String {
    format!("/package/{package}")
}

/// Returns the address of the feed of alerts about a package.
pub(super) fn feed_path(package: &Purl) -> String {
    format!("/api/v1/alerts.atom?package={}", encoded(&package.to_string()))
}

/// Returns the address at which an advisory is shown with all that it names.
pub(super) fn advisory_path(id: &str) -> String {
    format!("/search?q={}", encoded(id))
}

/// Returns the address of an operator's page.
pub(super) fn operator_path(operator: &OperatorId) -> String {
    format!("/operator/{operator}")
}

/// Returns the address of an artifact's page. It names the slot: otherwise anybody could break the link by publishing the same file
/// in a second place.
pub(super) fn artifact_path(artifact: &ArtifactId) -> String {
    format!("/artifact/{}?{}", artifact.digest, slot_query(artifact))
}

/// Returns the query parameters that name the slot.
pub(super) fn slot_query(artifact: &ArtifactId) -> String {
    format!("package={}&file={}", encoded(&artifact.slot.package.to_string()), encoded(artifact.slot.file.as_str()))
}

fn encoded(text: &str) -> String {
    let byte = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(byte).collect()
}
