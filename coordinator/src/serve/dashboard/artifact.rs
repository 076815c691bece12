//! Renders the page of one artifact: the verdict, the votes, the differences and the proof.

pub(super) mod changes;
mod outside;
pub(super) mod record;

use std::sync::Arc;
use std::time::SystemTime;

use maud::{Html, html};
use quorate_proto::declaration::Declaration;
use quorate_proto::result::{RebuildResult, Source, SourceKind};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_report::advice::{Decision, steps_since};
use quorate_tally::{Flag, Proposal, State, Verdict, Vote};

use super::artifact_data::ArtifactData;
use super::join::Owner;
use super::layout::{artifact_path, columns, decision_badge, departure_badge, flag_badge, operator_path, package_path, state_name};
use super::listed::{Answer, shared_sources};
use super::{advice, advised, declared, evidence, git_links, inputs, maintainers, proof, release, words};
use crate::serve::site::Site;
use crate::store::VerdictView;
use crate::verdicts::advisories::{Bulletin, behind};
use crate::verdicts::release::Release;
use crate::verdicts::taint::Taint;

/// Largest number of votes on a page. Usual policies have far fewer operators.
const VOTES_SHOWN: usize = 200;

/// Largest number of tools that are shown for a vote.
const TOOLS_SHOWN: usize = 8;

/// What the banner shows besides the verdict itself.
struct Summary {
    answer: Answer,
    advisories: Vec<Bulletin>,
    sources: Option<String>,
    cooldown_end: Option<Timestamp>,
}

impl ArtifactData {
    pub(super) fn title(&self) -> String {
        let (name, version) = words::package(&self.artifact.slot.package);
        let verdict = self.view.as_ref().map(|view| &view.verdict).filter(|verdict| !verdict.flags.contains(&Flag::Drill));
        // One operator can report a trust downgrade, but only a quorum raises an alert.
        let alerting = verdict.filter(|verdict| verdict.departure_alerts());
        match verdict.map(|verdict| verdict.state) {
            Some(State::Compromised) => format!("{name} {version} is compromised"),
            Some(State::Suspect) => format!("{name} {version} does not match its source"),
            Some(State::Contested) => format!("Operators disagree about {name} {version}"),
            _ if alerting.is_some_and(Verdict::is_moved_tag) => format!("The tag {version} of {name} has moved"),
            _ if alerting.is_some_and(Verdict::is_downgraded) => format!("{name} {version} is less verifiable than earlier releases"),
            _ => format!("{name} {version}"),
        }
    }

    pub(super) fn render(&self, site: &Site, release: Option<&Release>, owner: &Owner) -> Html {
        let (name, version) = words::package(&self.artifact.slot.package);
        html! {
            nav class="crumbs" aria-label="Where you are" {
                a href="/" { "Overview" } " / "
                a href=(package_path(&self.artifact.slot.package.without_version())) { (name) } " / "
                a href=(package_path(&self.artifact.slot.package)) { (version) }
            }
            section class="lead" {
                h1 { (name) " " span class="ver" { (version) } }
                p class="file" { (words::plain(&words::file(&self.artifact.slot), 255)) }
                @if let Some(origin) = words::origin(&self.artifact.slot.package) { p class="from" { "from " (origin) } }
                p class="digest" { code class="break" { (self.artifact.digest) } }
            }
            @match &self.view {
                Some(view) => (self.verdict(view, site, release, owner)),
                None => section class="banner d-hold" {
                    div class="big" { (decision_badge(Decision::Hold)) }
                    p { "Operators have checked this file, but there is no verdict yet. Reload this page in a moment." }
                }
            }
        }
    }

    /// Renders the decision, the code to review, what to do, and then the evidence.
    fn verdict(&self, view: &VerdictView, site: &Site, release: Option<&Release>, owner: &Owner) -> Html {
        let verdict = &view.verdict;
        let results: Vec<_> = self.found.results.iter().map(|(_, _, result)| Arc::clone(result)).collect();
        let answer = Answer::of(&site.policy, verdict, &results);
        let summary = Summary {
            answer,
            advisories: behind(verdict, &site.policy, &site.store().declarations()),
            sources: shared_sources(verdict, &results),
            cooldown_end: verdict.cooldown_end(&site.policy, results.iter().map(Arc::as_ref)),
        };
        let taint = Taint::before(u64::MAX, &site.policy, &self.artifact, &self.found);
        html! {
            @if let Some(taint) = &taint { (inputs::taint(taint, verdict.state == State::Compromised)) }
            (banner(view, &summary))
            @if let Some(release) = release.filter(|release| release.decision() != answer.decision) {
                p class="break" {
                    "That is the answer of " code { "quorate verify" } " about this file, which counts only rebuilds. A scan of "
                    a href=(package_path(&release.package)) { "the whole release" } " gives " strong { (release.decision().word()) } ". "
                    (release::explanation(release))
                }
            }
            (self.declared(verdict, site))
            @if verdict.finding.is_some() && verdict.quorum_headline().is_none() {
                p class="quiet" { "The details below come from fewer operators than a quorum, so the network has not confirmed them." }
            }
            (self.news(verdict))
            @let base = self.track_record().and_then(|record| record.since.as_deref());
            (advice::render(&steps_since(verdict, answer.is_held, self.proposal(verdict, site).as_ref(), base)))
            @if answer.decision != Decision::Pass && verdict.state != State::Compromised && !verdict.flags.contains(&Flag::Drill) {
                (maintainers::advice(&self.artifact.slot.package, owner))
            }
            (inputs::built_with(self.builds.as_ref()))
            (self.vote_table(verdict, answer.decision))
            (outside::render(verdict, answer.decision))
            (evidence::recipes(self))
            (evidence::anomalies(self))
            (evidence::passes(self))
            (proof::render(self, view, site))
        }
    }

    /// Renders what is new about the release. Injected lines go before departures.
    pub(super) fn news(&self, verdict: &Verdict) -> Html {
        let record = html! { @if let Some(record) = self.track_record() { (record::render(record, &self.artifact.slot.package)) } };
        let members = html! {
            @if let Some((account, report)) = &self.account { (changes::render(account, report.as_ref())) }
            (evidence::differences(self))
        };
        // Nodes report the lines of unexplained files only, so a committed install script has no diff here.
        let lacks_code = verdict.departure.is_some() && self.account.as_ref().is_some_and(|(account, _)| account.changes.is_empty());
        html! {
            @if verdict.is_accused() { (members) (record) } @else {
                (record)
                @if lacks_code { p { "The attestations name these changes, but do not contain their code. To read the code, use " code { "quorate diff" } "." } }
                (members)
            }
        }
    }

    /// Returns the newest result behind a vote, with its log entry.
    fn result_of(&self, vote: &Vote) -> Option<(u64, &Arc<VerifiedStatement>)> {
        let own = self.found.results.iter().filter(|(_, _, statement)| vote.results.contains(&statement.digest()));
        own.max_by_key(|(leaf, ..)| *leaf).map(|(leaf, _, statement)| (*leaf, statement))
    }

    /// The vouch that a reviewer could sign.
    fn proposal(&self, verdict: &Verdict, site: &Site) -> Option<Proposal> {
        let statements = self.found.results.iter().map(|(_, _, statement)| statement.as_ref());
        let proposal = Proposal::of(&site.policy, verdict, statements, &self.found.declarations, SystemTime::now().into());
        proposal.filter(|proposal| proposal.is_advisable(verdict))
    }

    /// Renders the declarations that the verdict depends on. Advisories stand in the banner.
    fn declared(&self, verdict: &Verdict, site: &Site) -> Html {
        let named = self.found.declarations.iter().filter(|one| verdict.declarations.contains(&one.digest()));
        html! {
            @for one in named.filter(|one| !matches!(one.declaration(), Declaration::Advisory(_))) {
                @let (said, signer) = (one.declaration(), site.policy.name_of_signer(&one.signer()));
                p class="break" {
                    strong { (declared::kind(said)) } " by " (words::plain(&signer, 64)) ", " (said.signed_at().to_minute()) ": " (words::plain(said.reason(), 500))
                    @if let Declaration::PackageVouch(vouch) = said { br; "The approval covers " (declared::cleared(vouch)) "." }
                }
            }
        }
    }

    fn vote_table(&self, verdict: &Verdict, decision: Decision) -> Html {
        html! {
            section aria-labelledby="votes" {
                h2 id="votes" { "Votes" }
                table class="list votes-table" {
                    (columns(&["Operator", "Result", "Source", "Tools", "Finished (UTC)", "Log entry"], &["Log entry"]))
                    tbody { @for vote in verdict.votes.iter().take(VOTES_SHOWN) { (self.vote_row(verdict, decision, vote)) } }
                }
            }
        }
    }

    fn vote_row(&self, verdict: &Verdict, decision: Decision, vote: &Vote) -> Html {
        let (style, mark, says) = words::ballot_on(decision, &vote.ballot);
        let rests_on = self.result_of(vote);
        html! {
            tr class={ "v-" (style) } {
                td data-label="Operator" class="who" { a href=(operator_path(&vote.operator)) { strong { (words::plain(&vote.name, 64)) } } }
                td data-label="Result" {
                    span class={ "says v-" (style) } { span class="mark" aria-hidden="true" { (mark) } (says) }
                    @if let Some(detail) = words::vote_detail(vote) { span class="detail" { (detail) } }
                    @if verdict.dissent().any(|other| other.operator == vote.operator) { span class="detail warn" { "disagrees with the quorum" } }
                }
                @if let Some((leaf, statement)) = rests_on {
                    @let result = statement.result();
                    td data-label="Source" {
                        (source(result.source.as_ref()))
                        @if let Some(sum) = result.sum() { span class="detail break" { (sum) } }
                    }
                    td data-label="Tools" class="tools" { (toolchain(result)) }
                    td data-label="Finished (UTC)" class="time" { time datetime=(result.finished_at) { (words::time(result.finished_at)) } }
                    td data-label="Log entry" class="num" { (words::number(leaf)) }
                } @else {
                    td data-label="Source" class="quiet" { "–" }
                    td data-label="Tools" class="quiet" { "–" }
                    td data-label="Finished (UTC)" class="quiet" { "–" }
                    td data-label="Log entry" class="quiet num" { "–" }
                }
            }
        }
    }
}

fn banner(view: &VerdictView, summary: &Summary) -> Html {
    let Answer { decision, is_held } = summary.answer;
    let verdict = &view.verdict;
    let is_action = verdict.artifact.slot.package.is_action();
    html! {
        section class={ "banner d-" (decision.name()) } aria-labelledby="verdict" {
            div class="big" id="verdict" {
                (decision_badge(decision)) (state_name(verdict.state)) (departure_badge(verdict)) @for flag in &verdict.flags { (flag_badge(*flag)) }
            }
            p class="meaning break" { (words::headline(verdict)) "." }
            @if let Some(wait) = advice::wait(verdict, is_held, summary.cooldown_end) { p { (wait) } }
            @for bulletin in &summary.advisories { p class="break" { (advised::said(bulletin)) } }
            p class="reason" {
                "Votes: " (verdict.vote_summary()) ". The quorum is " (verdict.threshold) "."
                @if let Some(sources) = &summary.sources { " Source: " (sources) "." }
            }
            @if let Some(end) = verdict.grace_until { p { "The publisher has until " (words::time(end)) " UTC to push the commit." } }
            @if let Some(severity) = words::severity(verdict) { p class="alarm" { (severity) } }
            @for flag in verdict.flags.iter().filter(|flag| !is_action || !matches!(flag, Flag::RegistrySplit | Flag::Mutated)) {
                p class="alarm" { (words::alarm(*flag)) }
            }
            @if !verdict.other_digests.is_empty() {
                p class="alarm" {
                    @if is_action { "This tag has also pointed to other commits: " } @else { "Other files were published with the same name: " }
                    @for digest in verdict.other_digests.iter().take(5) {
                        @let other = ArtifactId { digest: *digest, ..verdict.artifact.clone() };
                        a class="break" href=(artifact_path(&other)) { (digest) } " " }
                }
            }
            p class="since" { "Since " time datetime=(view.time) { (words::time(view.time)) } " UTC. Log entry " (words::number(view.log_index)) "." }
        }
    }
}

fn source(source: Option<&Source>) -> Html {
    html! {
        @if let Some(source) = source {
            span class="src" { (words::source_kind(source.kind)) }
            @if let Some(reference) = &source.reference { " " code { (words::plain(reference, 60)) } }
            @let repository = (source.kind == SourceKind::Git).then_some(source.uri.as_str());
            @if let Some(commit) = &source.commit { " " (git_links::commit(repository, commit)) }
            span class="detail break" {
                @if let Some(url) = repository { (git_links::repository(url)) } @else { (words::plain(&source.uri, 160)) }
            }
            span class="detail" { "found by: " (words::found_by(source.found_by)) }
        } @else {
            span class="quiet" { "no source" }
        }
    }
}

fn toolchain(result: &RebuildResult) -> Html {
    html! {
        @for tool in result.toolchain.iter().take(TOOLS_SHOWN) {
            span class="tool" { (words::plain(&tool.name, 40)) " " span class="ver" { (words::plain(&tool.version, 40)) } }
        }
        @if result.toolchain.len() > TOOLS_SHOWN { span class="detail" { "and " (result.toolchain.len() - TOOLS_SHOWN) " more" } }
        @for assist in result.assists.iter().take(4) {
            span class="detail" { "inferred setting: " (words::plain(&assist.name, 40)) " = " (words::plain(&assist.value, 60)) }
        }
        @for violation in result.violations.iter().take(3) {
            span class="detail warn" { "sandbox: " (words::plain(violation, 120)) }
        }
        span class="detail" { (words::plain(&result.builder.name, 40)) " " (words::plain(&result.builder.version, 20)) }
    }
}
