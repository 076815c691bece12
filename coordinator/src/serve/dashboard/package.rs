//! Renders the page of a package, with a strip of the states of its releases, and that of one release, with its files.

use maud::{Markup, html};
use quorate_proto::ArtifactId;

use super::advised::Advised;
use super::comparisons::Comparisons;
use super::layout::{artifact_path, columns, departure_badge, feed_path, flag_badge, package_path, state_badge, tally};
use super::listed::Listed;
use super::package_data::Package;
use super::words;

/// Releases in the strip.
const STRIP_MAX: usize = 80;

/// Files that the table names for each release.
const FILES_NAMED: usize = 4;

impl Package {
    pub(super) fn title(&self) -> String {
        let (name, version) = words::package(&self.asked);
        if version.is_empty() { name } else { format!("{name} {version}") }
    }

    pub(super) fn render(&self, advised: &Advised, comparisons: &Comparisons) -> Markup {
        let (name, version) = words::package(&self.asked);
        let all = self.asked.without_version();
        // The verdicts of other releases are left out then, so that nobody takes them for this one's.
        let is_only_compared =
            !comparisons.is_empty() && if version.is_empty() { self.releases.is_empty() } else { self.chosen().is_none() };
        html! {
            nav class="crumbs" aria-label="Where you are" {
                a href="/" { "Verdicts" } " / "
                @if version.is_empty() { (name) } @else { a href=(package_path(&all)) { (name) } " / " (version) }
            }
            section class="lead" {
                h1 { (name) @if !version.is_empty() { " " span class="ver" { (version) } } }
                p class="file" { span class="eco" { (words::plain(self.asked.package_type(), 20)) } " " code class="break" { (words::plain(&self.asked.to_string(), 300)) } }
                @if is_only_compared {
                    p { strong { "There is no rebuild attestation about this " @if version.is_empty() { "package" } @else { "release" } "." } }
                } @else if self.chosen().is_none() && !version.is_empty() {
                    p { strong { "There are no results about version " (version) "." } " These releases are known:" }
                }
            }
            (advised.render())
            @if !is_only_compared {
                (self.strip())
                @if self.chosen().is_some() { (self.files()) } @else { (self.table()) }
                @if self.truncated {
                    p class="quiet" { "This package has more files than this page reads. Some releases are missing." }
                }
            }
            (comparisons.render())
            section aria-labelledby="affected" {
                h2 id="affected" { "If this package is compromised" }
                p { "Find everything that was built with it or from it:" }
                pre tabindex="0" { code { "quorate affected --purl '" (words::plain(&self.asked.to_string(), 300)) "'" } }
                p { "Get the news about it in a feed reader: " a href=(feed_path(&all)) { "Atom feed" } }
            }
        }
    }

    /// Renders one link for each release, newest first.
    fn strip(&self) -> Markup {
        html! {
            section aria-labelledby="releases" {
                h2 id="releases" { "Releases" span class="by" { (words::number(self.releases.len() as u64)) ", newest first" } }
                ol class="strip" { @for (at, release) in self.releases.iter().enumerate().take(STRIP_MAX) {
                    @let state = release.state();
                    li class={ "s-" (state.name()) } {
                        a href=(package_path(&release.package)) title=(state.meaning()) aria-current=[(self.chosen() == Some(at)).then_some("page")] {
                            span class="mark" aria-hidden="true" { (words::mark(state)) } (words::plain(&release.version, 40))
                            span class="hidden" { " " (state.name()) }
                        }
                    }
                } }
                @if self.releases.len() > STRIP_MAX { p class="quiet" { "Only the newest " (STRIP_MAX) " are shown. Search for a name with a version to find others." } }
            }
        }
    }

    /// Renders the newest releases, each with its files and what changed.
    fn table(&self) -> Markup {
        html! {
            table class="list" {
                (columns(&["Release", "Verdict", "Files", "Changes since the release before"], &[]))
                tbody { @for (at, changes) in &self.shown {
                    @let release = &self.releases[*at];
                    tr {
                        td data-label="Release" class="break" { a href=(package_path(&release.package)) { strong { (words::plain(&release.version, 60)) } } }
                        td data-label="Verdict" {
                            (state_badge(release.state()))
                            @if let Some(Listed { view, sources }) = self.gravest.get(at) {
                                (departure_badge(&view.verdict))
                                @if let Some(alarm) = view.verdict.alarm() { " " span class="alarm" { (alarm) } }
                                span class="detail" { "source: " (sources) }
                            }
                        }
                        td data-label="Files" class="pkg" {
                            @for (file, _) in release.files.iter().take(FILES_NAMED) { a class="file" href=(artifact_path(file)) { (words::plain(file.slot.file.as_str(), 120)) } }
                            @if release.files.len() > FILES_NAMED { span class="file" { "and " (release.files.len() - FILES_NAMED) " more" } }
                        }
                        td data-label="Changes" class="changes" {
                            @let headline = self.gravest.get(at).and_then(|listed| listed.view.verdict.headline());
                            @if let Some(headline) = &headline { span class="break" { (words::plain(headline, 240)) } }
                            @if changes.is_empty() && headline.is_none() { "–" }
                            @for change in changes { span { (change) } }
                        }
                    }
                } }
            }
            @if self.releases.len() > self.shown.len() {
                p class="quiet" { "Only the newest " (self.shown.len()) " of " (self.releases.len()) " releases are in this table. Choose another one in the strip." }
            }
        }
    }

    /// Renders the files of the release that was asked for.
    fn files(&self) -> Markup {
        let all = self.chosen().map_or(0, |at| self.releases[at].files.len());
        html! {
            section aria-labelledby="files" {
                h2 id="files" { "Files" }
                table class="list" {
                    (columns(&["Verdict", "File", "Votes", "Since (UTC)"], &[]))
                    tbody { @for (file, view) in &self.files { (row(file, view.as_ref())) } }
                }
                @if all > self.files.len() { p class="quiet" { "Only " (self.files.len()) " of " (all) " files are shown." } }
            }
            @for (_, changes) in self.shown.iter().filter(|(_, changes)| !changes.is_empty()) {
                section aria-labelledby="changes" {
                    h2 id="changes" { "Changes since the release before" }
                    ul { @for change in changes { li class="break" { (change) } } }
                }
            }
        }
    }
}

fn row(file: &ArtifactId, listed: Option<&Listed>) -> Markup {
    let view = listed.map(|listed| &listed.view);
    html! {
        tr {
            td data-label="Verdict" {
                @if let Some(view) = view {
                    (state_badge(view.verdict.state)) (departure_badge(&view.verdict))
                    @if let Some(alarm) = view.verdict.alarm() { " " span class="alarm" { (alarm) } }
                    @for flag in &view.verdict.flags { " " (flag_badge(*flag)) }
                } @else { span class="quiet" { "not counted yet" } }
            }
            td data-label="File" class="pkg" {
                a class="break" href=(artifact_path(file)) { (words::plain(file.slot.file.as_str(), 120)) }
                @if let Some(origin) = words::origin(&file.slot.package) { span class="file" { "from " (origin) } }
                @if view.is_some_and(|view| !view.verdict.other_digests.is_empty()) { span class="file" { code { (words::short(&file.digest.to_string())) "…" } } }
                @if let Some(headline) = view.and_then(|view| view.verdict.headline()) { span class="file" { (words::plain(&headline, 160)) } }
            }
            td data-label="Votes" class="cast" { @if let Some(Listed { view, sources }) = listed { (tally(&view.verdict)) span class="detail" { "source: " (sources) } } @else { "–" } }
            td data-label="Since (UTC)" class="time" { @if let Some(view) = view { time datetime=(view.time) { (words::time(view.time)) } } @else { "–" } }
        }
    }
}
