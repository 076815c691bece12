//! The source comparisons on the page of a package or release.
//!
//! A comparison is weaker than a rebuild, so this section uses neither the states, nor the symbols, nor the green of a verdict.

use std::collections::BTreeSet;
use std::sync::Arc;

use maud::{Html, html};
use quorate_proto::Purl;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::source_comparison::{FileList, VerifiedComparison};
use quorate_proto::version::list_order;
use quorate_tally::Policy;
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict, tally_comparisons};

use super::layout::{columns, operator_path, package_path};
use super::{git_links, words};
use crate::store::rows::unqualified;
use crate::store::{LoggedComparison, Store, StoreError};

/// The most releases of a package that are listed to find the newest ones.
const RELEASES_READ_MAX: usize = 5_000;

/// The most releases on the page of a package.
const RELEASES_SHOWN: usize = 20;

/// No further release is read once this many comparisons were verified for a page.
const COMPARISONS_READ_MAX: usize = 1_000;

/// The most files that are shown for a release, on its own page and on that of its package.
const FILES_SHOWN: usize = 70;
const FILES_NAMED: usize = 4;

/// The most paths that are shown of one list.
const PATHS_SHOWN: usize = 5;

/// The comparisons of a package or release.
pub(super) struct Comparisons {
    /// The compared files of each release, the newest release first. The files with the worst answers come first.
    releases: Vec<Vec<ComparedFile>>,
    /// Whether the page is about the one release in `releases`.
    is_release: bool,
    /// Whether there are comparisons that were not read.
    truncated: bool,
}

struct ComparedFile {
    verdict: ComparisonVerdict,
    /// The comparisons behind the votes, each with its position in the log.
    counted: Vec<(u64, VerifiedComparison)>,
}

impl Comparisons {
    /// Reads the comparisons of a release, or of the newest releases if `asked` has no version.
    pub(super) fn load(store: &Store, policy: &Policy, asked: &Purl) -> Result<Self, StoreError> {
        let mut listed = store.compared_releases_of(asked, RELEASES_READ_MAX)?;
        listed.sort_by(|one, other| list_order(asked.version_order(), version(other), version(one)));
        let declarations = exclusions(store);
        let is_qualified = unqualified(asked) != asked.to_string();
        let mut page = Self { releases: Vec::new(), is_release: asked.version().is_some(), truncated: false };
        let mut read = 0;
        for (at, release) in listed.iter().enumerate() {
            if at == RELEASES_SHOWN || read >= COMPARISONS_READ_MAX {
                page.truncated = true;
                break;
            }
            let found = store.comparisons_of(release)?;
            page.truncated |= found.truncated;
            read += found.comparisons.len();
            let verify = |logged: &LoggedComparison| Ok((logged.log_index, logged.verify()?.logged_at(logged.log_index)));
            let verified = found.comparisons.iter().map(verify).collect::<Result<Vec<_>, StoreError>>()?;
            let artifacts: BTreeSet<_> = verified.iter().map(|(_, comparison)| comparison.artifact()).collect();
            let meant = artifacts.into_iter().filter(|artifact| !is_qualified || artifact.slot.is_of(asked));
            let verdicts = meant.map(|artifact| tally_comparisons(policy, artifact, verified.iter().map(|(_, one)| one), &declarations));
            let voted = verdicts.filter(|verdict| !verdict.votes.is_empty());
            let mut files: Vec<_> = voted.map(|verdict| ComparedFile::of(verdict, &verified)).collect();
            files.sort_by_key(|file| std::cmp::Reverse(file.verdict.votes.iter().map(|vote| vote.answer).max()));
            page.releases.extend((!files.is_empty()).then_some(files));
        }
        Ok(page)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.releases.is_empty()
    }

    pub(super) fn render(&self) -> Html {
        html! {
            @if !self.is_empty() {
                section aria-labelledby="comparisons" {
                    h2 id="comparisons" { "Source comparisons" span class="by" { "nothing was built" } }
                    p class="sub" {
                        "Operators have compared the published files with the release's commit. A comparison cannot confirm generated or "
                        "compiled code. An advisory, or a verdict from rebuilds, takes precedence over it."
                    }
                    @if self.is_release { @for files in &self.releases { (release(files)) } } @else { (self.table()) }
                    @if self.truncated { p class="quiet" { "Some comparisons are not shown. Search for a name with a version to find a release." } }
                }
            }
        }
    }

    fn table(&self) -> Html {
        html! {
            table class="list" {
                (columns(&["Release", "File", "Comparison"], &[]))
                tbody { @for files in &self.releases { @for (at, file) in files.iter().enumerate().take(FILES_NAMED) {
                    @let slot = &file.verdict.artifact.slot;
                    tr {
                        td data-label="Release" class="break" { a href=(package_path(&slot.package)) { strong { (words::plain(version(&slot.package), 60)) } } }
                        td data-label="File" class="break" {
                            (words::plain(slot.file.as_str(), 120))
                            @if let Some(origin) = words::origin(&slot.package) { span class="detail" { "from " (origin) } }
                            @if at + 1 == FILES_NAMED && files.len() > FILES_NAMED { span class="detail" { "and " (files.len() - FILES_NAMED) " more" } }
                        }
                        td data-label="Comparison" { (file.summary()) }
                    }
                } } }
            }
        }
    }
}

impl ComparedFile {
    fn of(verdict: ComparisonVerdict, verified: &[(u64, VerifiedComparison)]) -> Self {
        let digests: BTreeSet<_> = verdict.votes.iter().flat_map(|vote| &vote.comparisons).collect();
        let counted = verified.iter().filter(|(_, comparison)| digests.contains(&comparison.digest())).cloned().collect();
        Self { verdict, counted }
    }

    /// Renders the answer of the quorum. One operator's flag is shown in its place, because it blocks a clean answer.
    fn summary(&self) -> Html {
        let verdict = &self.verdict;
        let objections = verdict.objections().count();
        html! {
            @match (verdict.state, objections) {
                (Some(ComparisonAnswer::Flagged), _) => (badge(ComparisonAnswer::Flagged)),
                (_, 1..) => span class="badge flag" { "flagged by " (objections) " of " (verdict.votes.len()) },
                (Some(answer), 0) => (badge(answer)),
                (None, 0) => span class="badge v-absent" { "no quorum yet" },
            }
            @if !verdict.signals.is_empty() { " " span class="badge flag notable" { "risk signal" } }
            span class="detail" { "Operators that compared it: " (verdict.votes.len()) ". Quorum: " (verdict.threshold) "." }
            @for signal in &verdict.signals { span class="detail" { "Risk signal: " (signal.meaning()) "." } }
        }
    }

    fn render(&self) -> Html {
        let artifact = &self.verdict.artifact;
        html! {
            div class="group" {
                h3 class="break" { (words::plain(artifact.slot.file.as_str(), 120)) @if let Some(origin) = words::origin(&artifact.slot.package) { " from " (origin) } }
                p class="digest" { code { (artifact.digest) } }
                p { (self.summary()) }
                table class="list" {
                    (columns(&["Operator", "Answer", "Code files", "Signed (UTC)"], &[]))
                    tbody { @for vote in &self.verdict.votes {
                        @for (log_index, comparison) in self.counted.iter().filter(|(_, one)| one.operator() == vote.operator) {
                            (row(&vote.name, *log_index, comparison))
                        }
                    } }
                }
            }
        }
    }
}

/// Returns the declarations that can exclude a comparison from the count.
fn exclusions(store: &Store) -> Vec<Arc<VerifiedDeclaration>> {
    let known = store.declarations();
    let all = known.all().map(|(_, declared)| declared);
    all.filter(|declared| matches!(declared.declaration(), Declaration::Revocation(_) | Declaration::Retraction(_))).cloned().collect()
}

fn version(release: &Purl) -> &str {
    release.version().unwrap_or_default()
}

fn release(files: &[ComparedFile]) -> Html {
    html! {
        @for file in files.iter().take(FILES_SHOWN) { (file.render()) }
        @if files.len() > FILES_SHOWN { p class="quiet" { "Only " (FILES_SHOWN) " of " (files.len()) " files are shown." } }
    }
}

fn badge(answer: ComparisonAnswer) -> Html {
    let (style, text) = match answer {
        ComparisonAnswer::Checked => ("v-absent", "code is in its commit"),
        ComparisonAnswer::Unchecked => ("v-failed", "some code not checked"),
        _ => ("v-differ", "flagged"),
    };
    html! { span class={ "badge " (style) } { (text) } }
}

fn row(operator: &str, log_index: u64, comparison: &VerifiedComparison) -> Html {
    let findings = comparison.findings();
    html! {
        tr {
            td data-label="Operator" class="break" { a href=(operator_path(&comparison.operator())) { (words::plain(operator, 80)) } }
            td data-label="Answer" {
                (badge(ComparisonAnswer::of(findings)))
                span class="detail break" {
                    @if let Some(commit) = &findings.account.commit {
                        "commit " (git_links::commit(findings.account.repository.as_deref(), commit))
                    } @else { "no commit" }
                }
            }
            td data-label="Code files" class="break" {
                (words::number(findings.files.checked.count.into())) " checked"
                (paths("unexplained", &findings.files.unexplained))
                (paths("not checked", &findings.files.unchecked))
            }
            td data-label="Signed (UTC)" class="time" { (words::time(comparison.signed_at())) span class="detail" { "log entry " (log_index) } }
        }
    }
}

fn paths(status: &str, list: &FileList) -> Html {
    html! {
        @if !list.is_empty() {
            span class="detail" {
                (words::number(list.count.into())) " " (status)
                @for (at, path) in list.paths.iter().enumerate().take(PATHS_SHOWN) { @if at == 0 { ": " } @else { ", " } code { (words::plain(path, 120)) } }
                @if list.count as usize > list.paths.len().min(PATHS_SHOWN) && !list.paths.is_empty() { ", …" }
            }
        }
    }
}
