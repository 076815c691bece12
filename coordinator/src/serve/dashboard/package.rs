//! Renders the page of a package, with a strip of the decisions about its releases, and that of one release, with its files.

use maud::{Html, html};
use quorate_proto::ArtifactId;
use quorate_report::advice::Decision;

use super::advised::Advised;
use super::comparisons::Comparisons;
use super::home::why;
use super::layout::{artifact_path, columns, decision_badge, decision_cell, feed_path, package_path, state_name, tally, undecided_cell};
use super::listed::Listed;
use super::package_data::{Package, STRIP_MAX};
use super::{inputs, words};
use crate::verdicts::built_with::BuiltWith;

/// Files that the table names for each release.
const FILES_NAMED: usize = 4;

impl Package {
    pub(super) fn title(&self) -> String {
        let (name, version) = words::package(&self.asked);
        if version.is_empty() { name } else { format!("{name} {version}") }
    }

    pub(super) fn render(&self, advised: &Advised, comparisons: &Comparisons, builds: Option<&BuiltWith>) -> Html {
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
            }
            (advised.render())
            @if advised.is_empty() || (version.is_empty() && !is_only_compared) { (self.banner(is_only_compared)) }
            @if !is_only_compared {
                (self.strip())
                @if self.chosen().is_some() { (self.files()) } @else { (self.table()) }
                @if self.truncated {
                    p class="quiet" { "This package has more files than this page reads. Some releases are missing." }
                }
            }
            (comparisons.render())
            (inputs::built_with(builds))
            section aria-labelledby="affected" {
                h2 id="affected" { "If this package is compromised" }
                p { "Find everything that was built with it or from it:" }
                pre tabindex="0" { code { "quorate incident affected --purl '" (words::plain(&self.asked.to_string(), 300)) "'" } }
                p { "Follow its alerts in a feed reader: " a href=(feed_path(&all)) { "Atom feed" } }
            }
        }
    }

    /// Renders the decision about the release that was asked for, or else about the newest one.
    fn banner(&self, is_only_compared: bool) -> Html {
        let version = words::package(&self.asked).1;
        let at = if version.is_empty() { (!self.releases.is_empty()).then_some(0) } else { self.chosen() };
        let decision = at.map_or(Decision::Hold, |at| self.decision(at));
        let verdict = at.and_then(|at| self.gravest.get(&at)).map(|listed| &listed.view.verdict);
        html! {
            section class={ "banner d-" (decision.name()) } aria-label="Decision" {
                div class="big" {
                    (decision_badge(decision))
                    @if let Some(at) = at.filter(|_| version.is_empty()) {
                        strong class="break" { "Newest release: " (words::plain(&self.releases[at].version, 60)) }
                    }
                    @if let Some(verdict) = verdict { (state_name(verdict.state)) }
                }
                @if let Some(verdict) = verdict {
                    p class="meaning break" { (words::headline(verdict)) "." }
                    @if decision != Decision::Pass { p { a href=(artifact_path(&verdict.artifact)) { "See the evidence and what to do →" } } }
                } @else if is_only_compared {
                    p class="meaning" { "There is no rebuild attestation about this " @if version.is_empty() { "package" } @else { "release" } "." }
                } @else if at.is_none() {
                    p class="meaning break" { "No operator has checked version " (version) ". The known releases are listed below." }
                } @else {
                    p class="meaning" { "A file of this release has no verdict yet." }
                }
            }
        }
    }

    /// Renders one link for each release, newest first.
    fn strip(&self) -> Html {
        html! {
            section aria-labelledby="releases" {
                h2 id="releases" { "Releases" span class="by" { (words::number(self.releases.len() as u64)) ", newest first" } }
                ol class="strip" { @for (at, release) in self.releases.iter().enumerate().take(STRIP_MAX) {
                    @let decision = self.decision(at);
                    li class={ "d-" (decision.name()) } {
                        a href=(package_path(&release.package)) title=(decision.word()) aria-current=[(self.chosen() == Some(at)).then_some("page")] {
                            span class="hidden" { (decision.word()) " " }
                            span class="mark" aria-hidden="true" { (words::mark(decision)) } (words::plain(&release.version, 40))
                        }
                    }
                } }
                @if self.releases.len() > STRIP_MAX { p class="quiet" { "Only the newest " (STRIP_MAX) " are shown. Search for a name with a version to find others." } }
            }
        }
    }

    /// Renders the newest releases, each with its files and what changed.
    fn table(&self) -> Html {
        html! {
            table class="list" {
                (columns(&["Decision", "Release", "Files", "Changes since the previous release"], &[]))
                tbody { @for (at, changes) in &self.shown {
                    @let release = &self.releases[*at];
                    @let gravest = self.gravest.get(at);
                    tr {
                        @if let Some(listed) = gravest { (decision_cell(listed.answer.decision, &listed.view.verdict)) } @else { (undecided_cell()) }
                        td data-label="Release" class="break" {
                            a href=(package_path(&release.package)) { strong { (words::plain(&release.version, 60)) } }
                            @if let Some(sources) = gravest.and_then(|listed| listed.sources.as_ref()) { span class="detail" { "source: " (sources) } }
                        }
                        td data-label="Files" class="pkg" {
                            @for (file, _) in release.files.iter().take(FILES_NAMED) { a class="file" href=(artifact_path(file)) { (words::plain(file.slot.file.as_str(), 120)) } }
                            @if release.files.len() > FILES_NAMED { span class="file" { "and " (release.files.len() - FILES_NAMED) " more" } }
                        }
                        td data-label="Changes" class="changes" {
                            @let headline = gravest.and_then(|listed| listed.view.verdict.quorum_headline());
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
    fn files(&self) -> Html {
        let all = self.chosen().map_or(0, |at| self.releases[at].files.len());
        html! {
            section aria-labelledby="files" {
                h2 id="files" { "Files" }
                table class="list" {
                    (columns(&["Decision", "File", "Votes", "Since (UTC)"], &[]))
                    tbody { @for (file, view) in &self.files { (row(file, view.as_ref())) } }
                }
                @if all > self.files.len() { p class="quiet" { "Only " (self.files.len()) " of " (all) " files are shown." } }
            }
            @for (_, changes) in self.shown.iter().filter(|(_, changes)| !changes.is_empty()) {
                section aria-labelledby="changes" {
                    h2 id="changes" { "Changes since the previous release" }
                    ul { @for change in changes { li class="break" { (change) } } }
                }
            }
        }
    }
}

fn row(file: &ArtifactId, listed: Option<&Listed>) -> Html {
    let view = listed.map(|listed| &listed.view);
    html! {
        tr {
            @if let Some(listed) = listed { (decision_cell(listed.answer.decision, &listed.view.verdict)) } @else { (undecided_cell()) }
            td data-label="File" class="pkg" {
                a class="break" href=(artifact_path(file)) { (words::plain(file.slot.file.as_str(), 120)) }
                @if let Some(origin) = words::origin(&file.slot.package) { span class="file" { "from " (origin) } }
                @if view.is_some_and(|view| !view.verdict.other_digests.is_empty()) { span class="file" { code { (words::short(&file.digest.to_string())) "…" } } }
                @if let Some(listed) = listed { (why(listed)) }
            }
            td data-label="Votes" class="cast" { @if let Some(listed) = listed { (tally(listed)) } @else { "–" } }
            td data-label="Since (UTC)" class="time" { @if let Some(view) = view { time datetime=(view.time) { (words::time(view.time)) } } @else { "–" } }
        }
    }
}
