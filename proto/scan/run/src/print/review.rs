//! The members `review` and `look` of a row: a package's risk signals, its commits, and the diffs that no source explains.

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_inspect::registry::go::{UNREAD_HISTORY, has_unread_history};
use quorate_proto::account::{MemberDiff, Report};
use quorate_proto::result::Outcome as Built;
use quorate_report::{AcceptedBy, Look, Outcome, Review};
use serde_json::Value;

use crate::collect::findings::{CheckedFile, Evidence, Method};
use crate::decide::Decided;
use crate::settings::options::Mode;

/// Collects the details for a reviewer. Diffs are included only if the package has a finding.
pub(super) fn of(decided: &Decided<'_>, mode: Mode) -> Review {
    let Decided { facts, result, acceptance, .. } = decided;
    let evidence = || facts.files.iter().filter_map(|file| file.evidence.as_ref());
    let clauses = |file: &CheckedFile| Some(file.account()?.track_record.as_ref()?.clauses_about(&file.conclusion.artifact.slot.package));
    let mut departures: Vec<_> = facts.files.iter().filter_map(clauses).flatten().collect();
    departures.dedup();
    let mut sources = evidence().filter_map(|one| one.source.as_ref());
    let unchecked = if facts.entry().patched {
        Some("the project patches it, and the patch was not examined")
    } else {
        sources.any(has_unread_history).then_some(UNREAD_HISTORY)
    };
    Review {
        departures,
        commits: facts.commits.clone(),
        unexplained: evidence().filter(|_| result.outcome() >= Outcome::NotEnoughEvidence).flat_map(Evidence::lines).collect(),
        unchecked: unchecked.map(str::to_owned),
        accept: acceptance.as_ref().filter(|_| result.accepted_by != Some(AcceptedBy::Review)).map(|line| line.command(mode.command())),
    }
}

/// Returns how much of a package's code was found in its commit, or `None` if the package was rebuilt or never compared.
pub(super) fn look(decided: &Decided<'_>) -> Option<Look> {
    let of_file = |file: &CheckedFile| {
        let look = Look::of(file.evidence.as_ref().filter(|evidence| evidence.method == Method::Comparison)?.account.as_ref()?);
        // The signed comparison does not list the files that were only tolerated.
        let only_lacks_code = file.code.as_ref().is_some_and(|code| code.worst == FileOrigin::Incomplete);
        Some(if look == Look::Source && file.has_unchecked_code() && !only_lacks_code { Look::Generated } else { look })
    };
    decided.facts.files.iter().filter_map(of_file).max().filter(|_| decided.result.state().is_undecided())
}

impl Evidence {
    /// Returns the diffs of the files in the package that caused a finding or a risk signal.
    ///
    /// If there are none and the rebuild differs, returns the diffs between the rebuilt and the published package instead.
    pub(super) fn lines(&self) -> Vec<MemberDiff> {
        let Report { changes, mut diffs } = self.untraced();
        // The report of such a rebuild has exactly the lines that the rebuild lacks.
        if self.inconclusive_because.is_some() {
            return diffs;
        }
        let named: Vec<_> = self.signals().iter().filter_map(|one| one.subject.as_deref()).collect();
        diffs.retain(|MemberDiff { member, .. }| {
            named.iter().any(|path| member.ends_with(path)) || changes.iter().any(|one| one.member == *member && one.effect.accuses())
        });
        if !diffs.is_empty() || !matches!(self.outcome, Built::Different { .. }) {
            return diffs;
        }
        let report: Value = self.differences.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
        let diff = |one: &Value| {
            let (member, diff) = (one["difference"]["member"].as_str()?, one["detail"]["diff"].as_str()?);
            Some(MemberDiff { member: member.to_owned(), diff: quorate_normalize::reversed_diff(diff) })
        };
        report["differences"].as_array().into_iter().flatten().filter_map(diff).collect()
    }
}
