//! The badge for a package's README, which shows the decision about its newest release.

use maud::{Html, html};
use quorate_proto::Purl;
use quorate_report::advice::Decision;

use super::join::Owner;
use super::layout::package_path;
use super::words;
use crate::verdicts::release::Release;

const NAME: &str = "quorate";

/// The width of a character, and the space around each text, in pixels.
const CHARACTER_WIDTH: usize = 7;
const PADDING: usize = 12;

/// Renders the badge as an SVG image.
pub(super) fn render(release: Option<&Release>) -> Html {
    let colour = match release.map(Release::decision) {
        Some(Decision::Pass) => "#17663a",
        Some(Decision::Fail) => "#a8201a",
        Some(_) => "#8a5300",
        None => "#5d5a54",
    };
    let said = |release: &Release| format!("{} {}", words::plain(&words::package(&release.package).1, 24), release.decision().name());
    let text = release.map_or_else(|| "not checked".to_owned(), said);
    let [left, right] = [NAME, &text].map(|text| text.chars().count() * CHARACTER_WIDTH + PADDING);
    html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(left + right) height="20" role="img" aria-label={ (NAME) ": " (text) } {
            rect width=(left) height="20" fill="#33322f" {}
            rect x=(left) width=(right) height="20" fill=(colour) {}
            g fill="#fff" font-family="DejaVu Sans Mono,Menlo,Consolas,monospace" font-size="11" text-anchor="middle" {
                text x=(left / 2) y="14" { (NAME) }
                text x=(left + right / 2) y="14" { (text) }
            }
        }
    }
}

/// Renders the Markdown for a README. `newest` is the newest release, if the page has read it.
pub(super) fn section(package: &Purl, newest: Option<&Release>, owner: &Owner) -> Html {
    let address = &owner.address;
    let markdown = format!("[![Quorate]({address}/badge/{package})]({address}{})", package_path(package));
    html! {
        section aria-labelledby="badge" class="advice" {
            h2 id="badge" { "Badge" @if newest.is_some() { (render(newest)) } }
            p { "This line shows the decision about the newest release in a README:" }
            pre tabindex="0" { code { (words::plain(&markdown, 1_000)) } }
        }
    }
}
