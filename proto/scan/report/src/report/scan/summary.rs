//! The last lines of a scan's report: the counts, what was not checked, and the result with one next step.

use std::collections::BTreeSet;

use quorate_proto::track_record::DepartureKind;

use super::{Decision, Scanned};
use crate::advice::findings_id;
use crate::assessment::{CodeEvidence, OsvCheck, Prose};
use crate::report::{Report, Since};
use crate::state::RowState;
use crate::text::count;

/// The most packages of one kind that the scan of a whole project names. The scan of a change names all.
const NAMED_MAX: usize = 8;

/// The summary of a scan.
pub(super) struct Summary<'a> {
    pub(super) report: &'a Report,
    pub(super) packages: &'a [Scanned<'a>],
}

/// The scan of a change reads lock files, so it cannot speak for a client that resolves again.
fn locked_installation() -> Prose {
    let start = Prose::new("This result holds for a locked installation, as with ").quoting("npm ci").then(", ");
    start.quoting("uv sync --locked").then(" or ").quoting("cargo --locked").then(".")
}

impl<'a> Summary<'a> {
    /// Returns the counts, such as `10 upgrades: 1 failed, 1 on hold, 8 passed.`
    pub(super) fn counts(&self) -> Prose {
        let words = [
            (Decision::Fail, "failed"),
            (Decision::Hold, "on hold"),
            (Decision::Error, "not checked"),
            (Decision::Warn, "with a warning"),
            (Decision::Pass, "passed"),
        ];
        let counts = words.map(|(decision, word)| (self.with(decision).count(), word));
        let all: usize = counts.iter().map(|(number, _)| number).sum();
        let parts: Vec<_> = counts.iter().filter(|(number, _)| *number > 0).map(|(number, word)| format!("{number} {word}")).collect();
        match &self.report.since {
            Some(Since { revision, .. }) if self.packages.is_empty() => {
                Prose::new("No package was added or changed since ").quoting(revision).then(".")
            }
            _ if all == 0 && !self.private().is_empty() => Prose::new("No package was checked."),
            _ if all == 0 => Prose::new("No package needs a check."),
            Some(_) if self.packages.iter().any(|package| package.assessment.package.is_none() || package.row.before.is_empty()) => {
                Prose::new(format!("{}: {}.", count(all, "change"), parts.join(", ")))
            }
            Some(_) => Prose::new(format!("{}: {}.", count(all, "upgrade"), parts.join(", "))),
            None => Prose::new(format!("{}: {}.", count(all, "package"), parts.join(", "))),
        }
    }

    /// Returns the sentences that say what the passed packages rest on, and what the scan has left out.
    pub(super) fn details(&self) -> Vec<Prose> {
        let mut details = Vec::from_iter(self.matching());
        let passed = || self.with(Decision::Pass).filter(|package| !package.row.is_accepted);
        let with_evidence = |evidence| passed().filter(move |package| package.assessment.evidence == evidence).collect::<Vec<_>>();
        let accepted: Vec<_> = self.with(Decision::Pass).filter(|package| package.row.is_accepted).collect();
        let past_signals = passed().filter(|package| self.report.since.is_some() && package.label().is_none());
        let past_signals: Vec<_> = past_signals.filter(|package| !package.assessment.signals.is_empty()).collect();
        let unconfirmed: Vec<_> = passed().filter(|package| package.assessment.unconfirmed_repository).collect();

        details.extend(self.rebuilt_by_publishers(&with_evidence(Some(CodeEvidence::Rebuilt))));
        details.extend(self.naming("passed with unchecked code", &with_evidence(Some(CodeEvidence::Unchecked))));
        details.extend(self.naming("passed with unexplained code", &with_evidence(Some(CodeEvidence::Unexplained))));
        details.extend(self.naming("passed by a signed approval", &with_evidence(Some(CodeEvidence::Approved))));
        details.extend(self.naming("passed without any check", &with_evidence(None)));
        details.extend(self.naming("passed with a risk signal whose cooldown has ended", &past_signals));
        details.extend(self.naming("passed with an unconfirmed repository, because the registry states no upload times", &unconfirmed));
        details.extend(self.naming("passed with an accepted finding", &accepted));
        for package in self.packages {
            let Some(remark) = package.row.review.as_ref().and_then(|review| review.unchecked.as_ref()) else { continue };
            details.push(Prose::new("Not checked for ").quoting(package.name_at_version()).then(format!(": {remark}.")));
        }
        for package in passed() {
            let Some(reason) = &package.assessment.uncounted_rebuild else { continue };
            details.push(
                Prose::new("The rebuild of ")
                    .quoting(package.name_at_version())
                    .then(" does not count, because ")
                    .quoting(reason)
                    .then("."),
            );
        }
        details.extend(super::actions::unseen_moves(self.packages));
        details.extend(self.report.network_summary());
        details.extend(self.report.trust.iter().flat_map(crate::TrustCheck::warnings));
        details.extend(self.malware_check());
        details.extend(self.naming("skipped as private, without any check", &self.private()));
        details.extend(self.skipped());
        details.extend(self.report.since.as_ref().map(|_| locked_installation()));
        details
    }

    /// Returns the words that follow "Scan" in the result. Only a finding or a file that cannot be read makes a scan fail.
    pub(super) fn outcome(&self) -> &'static str {
        match self.report.exit {
            0 if self.with(Decision::Warn).next().is_some() => "passed with warnings",
            0 => "passed",
            3 if self.with(Decision::Hold).next().is_some() => "on hold",
            3 => "incomplete",
            _ => "failed",
        }
    }

    /// Returns the result, and the one thing to do next.
    pub(super) fn result(&self) -> Prose {
        let expiring: Vec<_> = self.with(Decision::Hold).filter_map(|package| package.assessment.hold_ends).collect();
        let is_off_branch = |package: Scanned<'_>| {
            package.assessment.signals.iter().any(|signal| signal.kind == DepartureKind::OffBranch && signal.subject.is_none())
        };
        let result = Prose::new(format!("Scan {}.", self.outcome()));
        let stopped: Vec<_> = self.packages.iter().filter(|package| package.status.stops()).collect();
        let (young, others): (Vec<&Scanned<'_>>, Vec<_>) = stopped.iter().partition(|package| package.assessment.is_young_finding);
        let commands: Vec<_> = others.iter().filter_map(|package| package.row.review.as_ref()?.accept.clone()).collect();
        let is_whole = self.report.since.is_none();
        match expiring.iter().max() {
            _ if self.report.exit == 0 => result,
            // A commit on no branch may come from a fork, so nobody should be invited to accept it together with the other holds.
            _ if self.with(Decision::Hold).filter(|package| package.assessment.action.is_some()).any(is_off_branch) => {
                result.then(" Review each commit that is on no branch, because it may come from a fork.")
            }
            _ if !stopped.is_empty() && stopped.iter().all(|package| package.assessment.old_finding) => result
                .then(" Only old findings remain. To make them warnings, run ")
                .quoting("quorate init")
                .then(", or set ")
                .quoting("old = \"warn\"")
                .then(" under ")
                .quoting("[findings]")
                .then(" in quorate.toml."),
            _ if is_whole && !young.is_empty() && stopped.len() > young.len() => {
                let first =
                    self.list(result.then(" Begin with what may be a recent hijack: "), &young.into_iter().copied().collect::<Vec<_>>());
                first.unwrap_or_default()
            }
            _ if is_whole && commands.len() > expiring.len().max(1) => result
                .then(format!(" To accept all {} after a review, run the same command with ", count(commands.len(), "finding")))
                .quoting(format!("--accept-all={}", findings_id(commands.into_iter()))),
            Some(_) if is_whole && young.is_empty() && self.packages.len() > 1 => {
                let holds = count(expiring.len(), "hold");
                result
                    .then(format!(" To accept the {holds} that would expire anyway, run the same command with "))
                    .quoting("--accept-holds")
            }
            Some(last) if stopped.len() == expiring.len() => result.then(format!(" Scan again after {}.", last.to_next_minute())),
            _ => result,
        }
    }

    fn with(&self, decision: Decision) -> impl Iterator<Item = Scanned<'a>> + use<'a> {
        self.packages.iter().copied().filter(move |package| package.status == decision)
    }

    fn private(&self) -> Vec<Scanned<'a>> {
        self.with(Decision::Skipped).filter(|package| package.row.is(RowState::Private)).collect()
    }

    /// Says whether OSV was asked. If the user has turned the check off, the summary makes no claim about it.
    fn malware_check(&self) -> Option<Prose> {
        match self.report.osv.as_ref()? {
            OsvCheck::Off | OsvCheck::Checked { packages: 0 } => None,
            OsvCheck::Checked { packages } => {
                Some(Prose::new(format!("Looked up in OSV's malware records: {}.", count(*packages, "public package"))))
            }
            OsvCheck::NotChecked { reason } => Some(Prose::new("Not checked: OSV's malware records (").quoting(reason).then(").")),
        }
    }

    fn matching(&self) -> Option<Prose> {
        let number = |evidence| {
            self.with(Decision::Pass).filter(|package| !package.row.is_accepted && package.assessment.evidence == Some(evidence)).count()
        };
        let rebuilt = number(CodeEvidence::Rebuilt);
        let by_publishers =
            self.with(Decision::Pass).filter(|package| !package.row.is_accepted && !package.assessment.rebuilt_by.is_empty());
        let here = rebuilt - by_publishers.count();
        let by_rebuild = if here > 0 { format!(" ({here} rebuilt)") } else { String::new() };
        match rebuilt + number(CodeEvidence::Checked) {
            0 => None,
            1 => Some(Prose::new(format!("Of those that passed, 1 matches its source{by_rebuild}."))),
            all => Some(Prose::new(format!("Of those that passed, {all} match their source{by_rebuild}."))),
        }
    }

    /// Returns one sentence for each set of publishers that has verified some of the `rebuilt` packages.
    fn rebuilt_by_publishers(&self, rebuilt: &[Scanned<'_>]) -> Vec<Prose> {
        let sets: BTreeSet<_> = rebuilt.iter().map(|package| &package.assessment.rebuilt_by).filter(|names| !names.is_empty()).collect();
        let sentence = |names: &Vec<String>| {
            let packages: Vec<_> = rebuilt.iter().copied().filter(|package| package.assessment.rebuilt_by == *names).collect();
            self.list(Prose::new(format!("{} rebuilt by ", packages.len())).listing(names).then(", not on this machine: "), &packages)
        };
        sets.into_iter().filter_map(sentence).collect()
    }

    /// Returns a sentence such as `2 passed with unchecked code: acorn@8.15.0, ruff@0.9.0 (compiled).`
    fn naming(&self, predicate: &str, packages: &[Scanned<'_>]) -> Option<Prose> {
        self.list(Prose::new(format!("{} {predicate}: ", packages.len())), packages)
    }

    /// Completes `text` with the names of `packages`. Returns `None` if there are none.
    fn list(&self, mut text: Prose, packages: &[Scanned<'_>]) -> Option<Prose> {
        let named_max = if self.report.since.is_some() { packages.len() } else { NAMED_MAX };
        for (place, package) in packages.iter().take(named_max).enumerate() {
            let kind = package.assessment.unchecked_kind.map_or_default(|kind| format!(" ({kind})"));
            text = text.then(if place == 0 { "" } else { ", " }).quoting(package.name_at_version()).then(kind);
        }
        match packages.len().saturating_sub(named_max) {
            _ if packages.is_empty() => None,
            0 => Some(text.then(".")),
            more => Some(text.then(format!(", and {more} more, which ")).quoting("--format json").then(" lists.")),
        }
    }

    fn skipped(&self) -> Vec<Prose> {
        let mut sentences = Vec::new();
        let files: BTreeSet<_> = self.report.packages.iter().filter(|row| !row.is(RowState::NotRead)).map(|row| &row.file).collect();
        if files.len() > 1 {
            sentences.push(Prose::new(format!("The packages are from {} dependency files.", files.len())));
        }
        if let Some(Since { revision, left_out: left_out @ 1.. }) = &self.report.since {
            sentences.push(
                Prose::new(format!("Skipped: {} that did not change since ", count(*left_out, "package"))).quoting(revision).then("."),
            );
        }
        if let Some(files) = self.report.excluded_files {
            let sentence = Prose::new(format!("Skipped: {} in vendored packages or excluded by ", count(files, "dependency file")));
            sentences.push(sentence.quoting("quorate.toml").then("."));
        }
        if let Some((what, target)) = self.report.left_out_counts() {
            let sentence = Prose::new(format!("Skipped: {what} not installed on ")).quoting(target);
            sentences.push(sentence.then(". To check them too, pass ").quoting("--all-files"));
        }
        sentences
    }
}
