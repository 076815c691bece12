//! Renders what rebuilders outside of this network say about an artifact, apart from the operators' votes.

use maud::{Html, html};
use quorate_report::advice::Decision;
use quorate_tally::Verdict;

use super::super::words;

pub(super) fn render(verdict: &Verdict, decision: Decision) -> Html {
    html! {
        @if !verdict.outside.is_empty() {
            section aria-labelledby="outside" {
                h2 id="outside" { "Outside this network" }
                p { "These services rebuild packages too. They have no vote of their own, and count only in groups of the policy." }
                ul { @for vote in &verdict.outside {
                    @let (style, mark, says) = words::ballot_on(decision, &vote.ballot);
                    li {
                        strong { (words::plain(&vote.name, 64)) } ": "
                        span class={ "says v-" (style) } { span class="mark" aria-hidden="true" { (mark) } (says) }
                        @if let Some(detail) = words::ballot_detail(&vote.ballot) { span class="detail" { (detail) } }
                    }
                } }
            }
        }
    }
}
