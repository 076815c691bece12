//! Renders what to do about a verdict, and says how long a hold lasts.

use maud::{Html, html};
use quorate_proto::Timestamp;
use quorate_report::advice::Step;
use quorate_tally::Verdict;

use super::words;

/// Renders the section "What to do", or nothing if there are no steps.
pub(super) fn render(steps: &[Step]) -> Html {
    html! {
        @if !steps.is_empty() {
            section aria-labelledby="advice" class="advice" {
                h2 id="advice" { "What to do" }
                ol { @for step in steps { li {
                    (step.text)
                    @if let Some(command) = &step.command { pre tabindex="0" { code { (words::plain(command, 2_000)) } } }
                } } }
                @if steps.iter().any(|step| step.needs_policy) {
                    p class="quiet" { "Commands that ask the network " a href="#policy" { "need a policy" } "." }
                }
            }
        }
    }
}

/// Renders the commands that connect a fresh installation to this network. Behind a proxy, the server does not know its own URL.
pub(super) fn policy_setup() -> Html {
    html! {
        p id="policy" { "If you have no policy yet, adopt that of this network. Replace " code { "URL" } " with this site's URL:" }
        pre tabindex="0" { code { "export QUORATE_SERVER=URL\nquorate trust init" } }
    }
}

/// Says how long a risk signal holds the file. `cooldown_end` comes from [`Verdict::cooldown_end`].
pub(super) fn wait(verdict: &Verdict, is_held: bool, cooldown_end: Option<Timestamp>) -> Option<String> {
    words::departure(verdict)?;
    let end = cooldown_end.map(Timestamp::to_next_minute);
    Some(match end {
        None if verdict.is_moved_tag() => "The moved tag is blocked until a reviewer approves it.".to_owned(),
        None => "A trust downgrade stays blocked until a reviewer approves it or its commit appears.".to_owned(),
        Some(end) if is_held => {
            format!(
                "The cooldown lasts until {end} at a gate, unless a reviewer approves the release earlier. It can be shorter in a scan."
            )
        }
        Some(end) => format!("The cooldown for this risk signal ended at {end}."),
    })
}
