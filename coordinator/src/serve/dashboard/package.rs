//! The page of a package, which is a timeline of its releases, and the page of one release, with its files.

use std::collections::BTreeSet;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::result::RebuildResult;
use quorate_proto::{Purl, Timestamp};
use quorate_report::advice::Decision;
use quorate_tally::Policy;

use super::advised::Advised;
use super::join::Owner;
use super::layout::{artifact_path, columns, decision_badge, feed_path, package_path, state_name};
use super::{badge, comparisons, inputs, maintainers, release, review, words};
use crate::store::{Store, StoreError};
use crate::verdicts::built_with::BuiltWith;
use crate::verdicts::release::{Newest, RebuiltFile, Release, ReleaseReader};

/// The most releases in the timeline, and the number of attestations after which it ends earlier.
const RELEASES_SHOWN: usize = 20;
const ATTESTATIONS_READ: usize = 300;

/// The most releases that are only linked.
const OTHERS_SHOWN: usize = 80;

/// The most files on the page of a release.
const FILES_SHOWN: usize = 70;

/// The data of the page of a package or a release.
pub(super) struct Package {
    /// The package, with the version that was asked for.
    pub asked: Purl,
    /// The release that was asked for, or else the newest ones.
    timeline: Vec<Arc<Release>>,
    /// The release that was asked for, or else the newest, which need not be the highest.
    subject: Newest,
    /// The other known releases, the newest first.
    others: Vec<Purl>,
    is_truncated: bool,
    /// Whether the log names no release, not even one of a canary test.
    is_unlogged: bool,
    advised: Advised,
    /// The change to review in that release.
    change: Html,
    builds: Option<BuiltWith>,
}

impl Package {
    pub(super) fn load(store: &Store, policy: &Policy, asked: Purl, now: Timestamp) -> Result<Self, StoreError> {
        let reader = ReleaseReader::new(store, policy, now);
        let versions = reader.versions_of(&asked)?;
        let (is_truncated, is_unlogged) = (versions.is_truncated, versions.releases.is_empty());
        let subject = if asked.version().is_some() { reader.read(&asked)?.into() } else { reader.newest_of(&versions)? };
        let first = subject.release();
        let (timeline, others) = if asked.version().is_some() {
            let others = versions.releases.into_iter().filter(|release| release.version() != asked.version());
            (first.into_iter().cloned().collect(), others.collect())
        } else {
            read_timeline(&reader, versions.releases, first)?
        };
        let advised = Advised::about(store, policy, |one| one.concerns(&asked));
        let builds = match first.and_then(|first| first.worst_rebuilt()) {
            _ if !advised.is_empty() => BuiltWith::of_package(store, &asked)?,
            Some(file) if asked.version().is_some() => BuiltWith::of_verdict(store, &file.view.verdict)?,
            _ => None,
        };
        let change = first.map_or_else(|| Ok(html! {}), |first| review::render(store, first))?;
        Ok(Self { asked, timeline, subject, others, is_truncated, is_unlogged, advised, change, builds })
    }

    /// Returns whether an operator has checked any release.
    pub(super) fn has_releases(&self) -> bool {
        !self.others.is_empty() || self.timeline.iter().any(|release| release.answer.file.is_some())
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.is_unlogged && self.timeline.is_empty() && self.advised.is_empty()
    }

    pub(super) fn title(&self) -> String {
        let (name, version) = words::package(&self.asked);
        if version.is_empty() { name } else { format!("{name} {version}") }
    }

    pub(super) fn render(&self, owner: &Owner) -> Html {
        if !self.has_releases() && !self.advised.is_empty() {
            return self.advised.page(&self.title(), self.builds.as_ref());
        }
        let ((name, version), all) = (words::package(&self.asked), self.asked.without_version());
        let first = self.subject.release();
        html! {
            nav class="crumbs" aria-label="Where you are" {
                a href="/" { "Overview" } " / "
                @if version.is_empty() { (name) } @else { a href=(package_path(&all)) { (name) } " / " (version) }
            }
            section class="lead" {
                h1 { (name) @if !version.is_empty() { " " span class="ver" { (version) } } }
                p class="file" { span class="eco" { (words::plain(self.asked.package_type(), 20)) } " " code class="break" { (words::plain(&self.asked.to_string(), 300)) } }
            }
            (self.advised.render())
            @if self.advised.is_empty() || version.is_empty() { (self.banner()) }
            (self.change)
            @if !self.timeline.is_empty() { (self.table()) }
            @if let Some(release) = first.filter(|_| !version.is_empty()) { (files(release)) (comparisons::render(&release.compared)) }
            (self.other_releases())
            (inputs::built_with(self.builds.as_ref()))
            @if let Some(release) = first.filter(|release| release.needs_maintainer() && self.advised.is_empty()) {
                (maintainers::advice(&release.package, owner))
            }
            (badge::section(&all, version.is_empty().then_some(&self.subject), owner))
            section aria-labelledby="affected" {
                h2 id="affected" { "If this package is compromised" }
                p { "Find everything that was built with it or from it:" }
                pre tabindex="0" { code { "quorate incident affected --purl '" (words::plain(&self.asked.to_string(), 300)) "'" } }
                p { "Follow its alerts in a feed reader: " a href=(feed_path(&all)) { "Atom feed" } }
            }
        }
    }

    /// Renders the decision about the release that was asked for, or else about the newest one.
    fn banner(&self) -> Html {
        let Some(first) = self.subject.release() else {
            return html! {
                section class="banner d-hold" aria-label="Decision" {
                    @if self.asked.version().is_some() && !self.others.is_empty() {
                        p class="meaning break" { "No operator has checked version " (words::package(&self.asked).1) ". The known releases are listed below." }
                    } @else if matches!(self.subject, Newest::Unclear) {
                        p class="meaning" {
                            "It is not known which release is the newest, because "
                            @if self.is_truncated { "this package has too many releases." } @else { "a held or failed release may have been uploaded after the highest version." }
                            " Choose a release below, or search for the package's name with a version."
                        }
                    } @else if self.timeline.is_empty() {
                        p class="meaning" { "There is no verdict on it yet. Canary tests are not counted." }
                    } @else { p class="meaning" { "The newest release has no verdict yet. Other releases are listed below." } }
                }
            };
        };
        let which = if self.asked.version().is_some() { "Release" } else { "Newest release:" };
        let stopped =
            self.timeline.iter().filter(|release| release.decision() != Decision::Pass && release.package != first.package).count();
        html! {
            (release::banner(first, &format!("{which} {}", words::package(&first.package).1)))
            @if self.asked.version().is_none() { p class="quiet" { "The registry may have a newer release, which no operator has checked yet." } }
            @if stopped > 0 { p class="warn" { "The list below also has " (words::counted(stopped, "held or failed release")) "." } }
        }
    }

    fn table(&self) -> Html {
        html! {
            section aria-labelledby="releases" {
                h2 id="releases" {
                    @if self.asked.version().is_some() { "Checks" } @else {
                        "Releases" span class="by" { (words::number((self.timeline.len() + self.others.len()) as u64)) ", highest version first" }
                    }
                }
                table class="list" {
                    (columns(&["Decision", "Release", "Uploaded (UTC)", "Checks", "Reason"], &[]))
                    tbody { @for (at, release) in self.timeline.iter().enumerate() { (row(release, self.timeline.get(at + 1).map(Arc::as_ref))) } }
                }
            }
        }
    }

    fn other_releases(&self) -> Html {
        html! {
            @if !self.others.is_empty() {
                section aria-labelledby="others" {
                    h2 id="others" { @if self.asked.version().is_some() { "Other releases" } @else { "Older releases" } }
                    ul class="versions" { @for release in self.others.iter().take(OTHERS_SHOWN) {
                        li { a href=(package_path(release)) { (words::package(release).1) } }
                    } }
                }
            }
            @if self.is_truncated || self.others.len() > OTHERS_SHOWN {
                p class="quiet" { "Some releases are not shown. Search for a name with a version to find one." }
            }
        }
    }
}

/// Reads the first releases, and returns the others unread. The timeline has `newest` wherever that stands.
fn read_timeline(
    reader: &ReleaseReader<'_>,
    releases: Vec<Purl>,
    newest: Option<&Arc<Release>>,
) -> Result<(Vec<Arc<Release>>, Vec<Purl>), StoreError> {
    let (mut timeline, mut others) = (Vec::<Arc<Release>>::new(), Vec::new());
    for release in releases {
        let attestations: usize = timeline.iter().map(|release| release.attestations()).sum();
        if let Some(newest) = newest.filter(|newest| newest.package == release) {
            timeline.push(Arc::clone(newest));
        } else if timeline.len() < RELEASES_SHOWN && attestations < ATTESTATIONS_READ {
            timeline.extend(reader.read(&release)?.map(Arc::new));
        } else {
            others.push(release);
        }
    }
    Ok((timeline, others))
}

fn row(release: &Release, before: Option<&Release>) -> Html {
    html! {
        tr {
            td data-label="Decision" { (decision_badge(release.decision())) }
            td data-label="Release" class="break" { a href=(package_path(&release.package)) { strong { (words::package(&release.package).1) } } }
            td data-label="Uploaded (UTC)" class="time" {
                @if let Some(time) = release.uploaded() { time datetime=(time) { (words::time(time)) } } @else { "not stated" }
            }
            td data-label="Checks" class="changes" { (release::checks(release)) }
            td data-label="Reason" class="changes" {
                span { (release::explanation(release)) }
                @for change in before.map_or_default(|before| changed_build(before, release)) { span class="detail" { (change) } }
            }
        }
    }
}

/// Returns how the source and the tools of a release's rebuild differ from those of the release before it.
fn changed_build(before: &Release, release: &Release) -> Vec<String> {
    fn build(release: &Release) -> Option<(&str, BTreeSet<&str>)> {
        let result: &RebuildResult =
            release.rebuilt.first()?.results.iter().map(|one| one.result()).find(|result| result.source.is_some())?;
        Some((result.source.as_ref()?.uri.as_str(), result.toolchain.iter().map(|tool| tool.name.as_str()).collect()))
    }
    let Some(((source_before, tools_before), (source, tools))) = build(before).zip(build(release)) else { return Vec::new() };
    let mut changes = Vec::new();
    if source != source_before {
        changes.push(format!("source: {} → {}", words::plain(source_before, 100), words::plain(source, 100)));
    }
    // A release without a build names no tools.
    if !tools.is_empty() && !tools_before.is_empty() {
        for (change, names) in [("new tools", &tools - &tools_before), ("tools no longer used", &tools_before - &tools)] {
            let names = words::plain(&names.into_iter().collect::<Vec<_>>().join(", "), 100);
            changes.extend((!names.is_empty()).then(|| format!("{change}: {names}")));
        }
    }
    changes
}

/// Renders the rebuilt files of a release, the deciding one first.
fn files(release: &Release) -> Html {
    let worst = release.worst_rebuilt().filter(|_| release.decision() != Decision::Pass);
    let others = release.rebuilt.iter().filter(|file| Some(file.artifact()) != worst.map(RebuiltFile::artifact));
    html! {
        @if !release.rebuilt.is_empty() {
            section aria-labelledby="files" {
                h2 id="files" { "Rebuilds" }
                table class="list" {
                    (columns(&["File", "State", "Votes", "Since (UTC)"], &[]))
                    tbody { @for file in worst.into_iter().chain(others).take(FILES_SHOWN) { (file_row(file)) } }
                }
                @if release.rebuilt.len() > FILES_SHOWN { p class="quiet" { "Only " (FILES_SHOWN) " of " (release.rebuilt.len()) " files are shown." } }
            }
        }
    }
}

fn file_row(file: &RebuiltFile) -> Html {
    let (artifact, verdict) = (file.artifact(), &file.view.verdict);
    html! {
        tr {
            td data-label="File" class="pkg" {
                a class="break" href=(artifact_path(artifact)) { (words::plain(artifact.slot.file.as_str(), 120)) }
                @if let Some(origin) = words::origin(&artifact.slot.package) { span class="file" { "from " (origin) } }
                @if !verdict.other_digests.is_empty() { span class="file" { code { (words::short(&artifact.digest.to_string())) "…" } } }
            }
            td data-label="State" { (state_name(verdict.state)) }
            td data-label="Votes" class="cast" { span class="tally" { (verdict.vote_summary()) } }
            td data-label="Since (UTC)" class="time" { time datetime=(file.view.time) { (words::time(file.view.time)) } }
        }
    }
}
