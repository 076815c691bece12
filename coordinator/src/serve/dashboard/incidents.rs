//! The page `/incidents`: what needs people now, the gravest first, then what people declared, then drills.

use std::collections::BTreeMap;

use maud::{Html, html};
use quorate_proto::Timestamp;
use quorate_report::advice::steps;
use quorate_tally::{Policy, Severity, State};

use super::advised::Advised;
use super::declared::Declared;
use super::layout::{artifact_path, columns, decision_badge};
use super::listed::Listed;
use super::verdict_list::{VERDICTS_READ, needing_attention, table};
use super::words;
use crate::store::{Store, StoreError, VerdictView};
use crate::verdicts::drill::{DrillView, Status, in_log};

/// Artifacts that are shown for each urgency.
const SHOWN: usize = 5;

/// Largest number of drills on the page.
const DRILLS_SHOWN: usize = 10;

/// How urgent a verdict is, the most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Compromised,
    Critical,
    High,
    Downgraded,
    RunsUnasked,
    Medium,
    Low,
    Contested,
    Flagged,
}

/// The data of the page.
pub(super) struct Incidents {
    advised: Advised,
    /// The number of files of each urgency, and the first of them.
    urgent: BTreeMap<Urgency, (usize, Vec<Listed>)>,
    more: bool,
    declared: Declared,
    drills: Vec<DrillView>,
    all_drills: usize,
}

impl Urgency {
    fn of(view: &VerdictView) -> Self {
        match (view.verdict.state, view.verdict.alarm()) {
            (State::Compromised, _) => Self::Compromised,
            (_, Some(Severity::Critical)) => Self::Critical,
            (_, Some(Severity::High)) => Self::High,
            (_, Some(Severity::Medium)) => Self::Medium,
            (_, Some(Severity::Low)) => Self::Low,
            (State::Contested, None) => Self::Contested,
            _ if view.verdict.departure_alerts() && view.verdict.is_downgraded() => Self::Downgraded,
            _ if view.verdict.departure_alerts() => Self::RunsUnasked,
            _ => Self::Flagged,
        }
    }

    /// Returns the heading and the meaning.
    fn words(self) -> [&'static str; 2] {
        match self {
            Self::Compromised => ["Compromised", "An advisory from a trusted signer says that these files are malicious."],
            Self::Critical => [
                "Critical severity",
                "These files contain code that is not in their source, or they are the first mismatch of a package that always matched.",
            ],
            Self::High => ["High severity", "The code in these files differs from their source."],
            Self::Downgraded => [
                "Trust downgrades",
                "These releases are less verifiable than earlier releases, which a stolen registry token could have caused.",
            ],
            Self::RunsUnasked => [
                "First install scripts and start-up files",
                "These releases are the first of their packages with code that runs without an import. Their repositories contain that code too.",
            ],
            Self::Medium => {
                ["Medium severity", "These files differ from their source in file types, links or data that cannot be unpacked."]
            }
            Self::Low => ["Low severity", "These files differ from their source only in data."],
            Self::Contested => ["Contested", "Two groups of operators got different results, and each group is large enough for a quorum."],
            Self::Flagged => ["Warnings", "These files have a warning besides their verdict, such as two different files with one name."],
        }
    }
}

impl Incidents {
    pub(super) fn load(store: &Store, policy: &Policy) -> Result<Self, StoreError> {
        let page = needing_attention(store, VERDICTS_READ)?;
        let mut urgent: BTreeMap<_, (usize, Vec<_>)> = BTreeMap::new();
        for view in page.verdicts {
            let (count, shown) = urgent.entry(Urgency::of(&view)).or_default();
            *count += 1;
            if shown.len() < SHOWN {
                shown.push(Listed::load(store, policy, view)?);
            }
        }
        let (drills, all_drills) = in_log(store, policy, DRILLS_SHOWN)?;
        let advised = Advised::about(store, policy, |_| true);
        Ok(Self { advised, urgent, more: page.next.is_some(), declared: Declared::load(store, |_| true), drills, all_drills })
    }

    pub(super) fn render(&self, policy: &Policy, now: Timestamp) -> Html {
        let count: usize = self.urgent.values().map(|(count, _)| count).sum();
        html! {
            section class="lead" {
                h1 { "Incidents" }
                p class="sub" {
                    @if count == 0 && !self.advised.is_empty() { "Advisories are in force." }
                    @else if count == 0 { "No file needs attention now." } @else { strong { (count) @if self.more { " and more" } } @if count == 1 { " file needs" } @else { " files need" } " attention now. The most urgent come first." }
                    " " a href="#declared" { "Declarations" } " and " a href="#drills" { "canary tests" } " follow below. "
                    a href="/api/v1/alerts.atom" { "Atom feed" }
                }
            }
            (self.advised.render())
            @for (urgency, (count, shown)) in &self.urgent { (group(*urgency, *count, shown)) }
            @if self.more { p class="quiet" { "Older files may be missing. " a href="/?attention=true" { "All files that need attention" } } }
            (self.declarations(policy, now))
            (self.drills())
        }
    }

    fn declarations(&self, policy: &Policy, now: Timestamp) -> Html {
        html! {
            section aria-labelledby="declared" {
                h2 id="declared" { "Advisories, approvals and revocations" }
                @if self.declared.is_empty() { p class="quiet" { "Nothing has been declared yet." } } @else { (self.declared.render(policy, now)) }
                details { summary { "What each declaration means" } dl {
                    dt { "advisory" } dd { "A file or package is compromised. Remove it, and find what was built with it: " code { "quorate incident affected --advisory ID" } }
                    dt { "approval for a package" } dd { "A trusted signer has reviewed certain files of a package, or its new repository. A release that differs in nothing else gets the state " strong { "explained" } "." }
                    dt { "approval of a file" } dd { "A trusted signer has reviewed one exact difference and found it harmless. The file has the state " strong { "explained" } " until the approval expires." }
                    dt { "revocation" } dd { "An operator no longer trusts one of its keys. The key's attestations stop counting from the named entry on, so check the verdicts that have changed." }
                    dt { "retraction" } dd { "The signer withdraws an earlier statement. If you acted on that statement, check your decision again." }
                } }
            }
        }
    }

    fn drills(&self) -> Html {
        html! {
            section aria-labelledby="drills" {
                h2 id="drills" { "Canary tests" }
                p class="quiet" { "The coordinator's operator publishes wrong files on purpose, to find operators that report a match without rebuilding. No real package is affected." }
                @if !self.drills.is_empty() {
                    table class="list" {
                        (columns(&["Status", "File", "Operators that reported a match"], &[]))
                        tbody { @for drill in &self.drills { (drill_row(drill)) } }
                    }
                }
                @if self.all_drills > self.drills.len() { p class="quiet" { "Only the newest " (self.drills.len()) " of " (self.all_drills) " are shown. " a href="/api/v1/drills" { "All canary tests (JSON)" } } }
            }
        }
    }
}

fn group(urgency: Urgency, count: usize, shown: &[Listed]) -> Html {
    let [heading, meaning] = urgency.words();
    let worst = shown.iter().max_by_key(|listed| listed.answer.decision);
    let decision = worst.map(|listed| listed.answer.decision);
    let first_step = worst.and_then(|listed| steps(&listed.view.verdict, listed.answer.is_held, None).into_iter().next());
    html! {
        section class={ "attention" @if let Some(decision) = decision { " d-" (decision.name()) } } {
            h2 { @if let Some(decision) = decision { (decision_badge(decision)) } (heading) span class="by" { (count) @if count == 1 { " file" } @else { " files" } } }
            p { (meaning) }
            p {
                @if let Some(step) = first_step.filter(|step| step.command.is_none()) { "What to do with such a file: " strong { (step.text) } " " }
                "Each file's page shows the evidence and all steps."
            }
            (table(shown))
            @if count > SHOWN { p class="quiet" { "Only the newest " (SHOWN) " are shown. " a href="/?attention=true" { "All files that need attention" } } }
        }
    }
}

fn drill_row(drill: &DrillView) -> Html {
    let status = match drill.status {
        Status::Kept | Status::Announced => "announced, still secret",
        Status::Opened => "revealed",
        Status::Void => "revealed, but proves nothing",
    };
    let agreed = words::plain(&drill.agreed.join(", "), 300);
    html! {
        tr {
            td data-label="Status" { (status) }
            td data-label="File" class="break" {
                @match &drill.artifact {
                    Some(artifact) => a href=(artifact_path(artifact)) { (words::plain(artifact.slot.file.as_str(), 120)) },
                    None => span class="quiet" { "not known yet" },
                }
            }
            td data-label="Matched" class="break" { @if agreed.is_empty() { "none" } @else { strong class="warn" { (agreed) } } }
        }
    }
}
