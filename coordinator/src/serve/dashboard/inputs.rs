//! Renders what a compromised input means: the releases that were built with it, and a file that it has changed.

use maud::{Html, html};

use super::layout::package_path;
use super::words;
use crate::verdicts::built_with::BuiltWith;
use crate::verdicts::taint::Taint;

/// The longest name of a release or file that is shown, and the longest command, in characters.
const NAME_CHARS: usize = 300;
const COMMAND_CHARS: usize = 2_000;

/// Renders the releases that were built with a flagged package, or nothing if there are none.
pub(super) fn built_with(builds: Option<&BuiltWith>) -> Html {
    html! {
        @if let Some(builds) = builds {
            section aria-labelledby="built-with" {
                h2 id="built-with" { "Releases that were built with it" }
                p { "It may have added code to them, and their rebuilds would match anyway, because those installed it too." }
                ul class="break" {
                    @for release in &builds.releases { li { a href=(package_path(release)) { (words::plain(&release.to_string(), NAME_CHARS)) } } }
                    @if builds.truncated { li { "and more" } }
                }
                p { "Request their rebuilds without it:" }
                pre tabindex="0" { code { (words::plain(&builds.command, COMMAND_CHARS)) } }
            }
        }
    }
}

/// Renders the warning about a tainted file, with the command that blocks it unless it is blocked already.
pub(super) fn taint(taint: &Taint, is_blocked: bool) -> Html {
    let without = taint.without.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    html! {
        section class="banner d-fail" aria-label="Tainted" {
            div class="big" { strong { "Tainted" } }
            p class="meaning break" { "This file has code that a quorum of rebuilds does not produce without " (words::plain(&without, NAME_CHARS)) "." }
            p { "The verdict below ignores those rebuilds, because somebody requested them. Review " a href="#differences" { "the differences" } "." }
            @if !is_blocked {
                p { "Only an advisory blocks the file:" }
                pre tabindex="0" { code { (taint.command) } }
            }
        }
    }
}
