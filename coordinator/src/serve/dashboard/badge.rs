//! The badge for a package's README, which shows the decision about its newest release.

use maud::{Html, html};
use quorate_proto::Purl;
use quorate_report::advice::Decision;

use super::join::Owner;
use super::layout::package_path;
use super::words;
use crate::verdicts::release::Newest;

const NAME: &str = "quorate";

/// The width of a character, and the space around each text, in pixels.
const CHARACTER_WIDTH: usize = 7;
const PADDING: usize = 12;

/// Renders the badge as an SVG image.
pub(super) fn render(newest: &Newest) -> Html {
    let colour = match newest.release().map(|release| release.decision()) {
        Some(Decision::Pass) => "#17663a",
        Some(Decision::Fail) => "#a8201a",
        Some(_) => "#8a5300",
        None => "#5d5a54",
    };
    let text = match newest {
        Newest::Known(release) => format!("{} {}", words::plain(&words::package(&release.package).1, 24), release.decision().name()),
        Newest::Unchecked => "not checked".to_owned(),
        Newest::Unclear => "newest release unknown".to_owned(),
    };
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
pub(super) fn section(package: &Purl, newest: Option<&Newest>, owner: &Owner) -> Html {
    let address = &owner.address;
    let markdown = format!("[![Quorate]({address}/badge/{package})]({address}{})", package_path(package));
    html! {
        section aria-labelledby="badge" class="advice" {
            h2 id="badge" { "Badge" @if let Some(newest) = newest { (render(newest)) } }
            p { "This line shows the decision about the newest release in a README:" }
            pre tabindex="0" { code { (words::plain(&markdown, 1_000)) } }
        }
    }
}
