//! Collects the details that help a person review a package: its risk signals, its commits, and the diffs of the files that could not be
//! traced to its source.

use std::cmp::Ordering;

use futures::StreamExt as _;
use quorate_inspect::Inspector;
use quorate_inspect::inspector::upgrade::Upgrade;
use quorate_inspect::registry::go::UNREAD_HISTORY;
use quorate_proto::Purl;
use quorate_proto::account::{MemberDiff, Report};
use quorate_proto::result::{Outcome as Built, SourceKind};
use quorate_proto::result::{SignatureState, Source};
use quorate_proto::track_record::TrackRecord;
use quorate_report::text::{plain, with_causes};
use quorate_report::{Commits, Outcome, Review, Row};
use serde_json::Value;

use crate::cooldown::now;
use crate::findings::{Evidence, Findings};

/// The maximum number of repositories that are queried concurrently.
const AT_ONCE: usize = 4;

/// Builds the review details of a package from the evidence about its files. Diffs are included only if the package does not pass.
pub(crate) fn of(results: &[Evidence], outcome: Outcome) -> Review {
    let records = results.iter().filter_map(|one| one.account.as_ref()?.track_record.as_ref());
    let mut departures: Vec<_> = records.flat_map(TrackRecord::clauses).collect();
    departures.dedup();
    let unexplained = results.iter().filter(|_| outcome >= Outcome::NotEnoughEvidence).flat_map(Evidence::lines).collect();
    let mut sources = results.iter().filter_map(|one| one.source.as_ref()?.evidence.as_deref());
    let unchecked = sources.any(|evidence| evidence.contains(UNREAD_HISTORY)).then(|| UNREAD_HISTORY.to_owned());
    Review { departures, unexplained, unchecked, ..Review::default() }
}

impl Evidence {
    /// Returns the diffs of the files in the package that caused a finding or a risk signal.
    ///
    /// If there are none and the rebuild differs, returns the diffs between the rebuilt and the published package instead.
    pub(crate) fn lines(&self) -> Vec<MemberDiff> {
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
        let report: Value = self.differences.as_deref().and_then(|bytes| serde_json::from_slice(bytes).ok()).unwrap_or_default();
        let diff = |one: &Value| {
            let (member, diff) = (one["difference"]["member"].as_str()?, one["detail"]["diff"].as_str()?);
            Some(MemberDiff { member: member.to_owned(), diff: quorate_normalize::reversed_diff(diff) })
        };
        report["differences"].as_array().into_iter().flatten().filter_map(diff).collect()
    }
}

/// For each upgraded package, adds to its row the commits between the version that the project used before and the current version.
///
/// An error only prints a note, because no verdict depends on these commits.
pub(crate) async fn add_commits(rows: &mut [Row], findings: &dyn Findings, inspector: &Inspector) {
    let asked = futures::stream::iter(rows).for_each_concurrent(AT_ONCE, async |row| {
        let Ok(package) = row.package.parse::<Purl>() else { return };
        let Some(since) = replaced_version(&package, &row.before).filter(|version| is_lower(version, &package)) else { return };
        let Some(source) = source_of(&package, findings).filter(|source| source.kind == SourceKind::Git) else { return };
        if let Some(commits) = findings.fact_cache().and_then(|facts| facts.commits(&package, &source, &since, now())) {
            row.review.get_or_insert_default().commits = Some(commits);
            return;
        }
        match inspector.upgrade(&package, &source, &since).await {
            Ok(Some(Upgrade { commits: count, has_more, people, comparison, .. })) => {
                let commits = Commits { since, count, has_more, people, comparison };
                if let Some(facts) = findings.fact_cache() {
                    facts.store_commits(&package, &source, &commits);
                }
                row.review.get_or_insert_default().commits = Some(commits);
            }
            Ok(None) => {}
            Err(error) => eprintln!("note: the commits of {package} are not shown: {}", plain(&with_causes(&error))),
        }
    });
    asked.await;
}

/// Returns whether a release's commit or tag has a signature that was not verified.
///
/// An unverified signature proves nothing, because an attacker can sign a commit too.
pub(crate) fn has_unverified_signature(package: &Purl, findings: &dyn Findings) -> bool {
    source_of(package, findings).and_then(|source| source.signature).is_some_and(|signature| signature.state != SignatureState::Verified)
}

/// Returns the source that this machine has found for a release, if any.
fn source_of(package: &Purl, findings: &dyn Findings) -> Option<Source> {
    findings.conclusions(package).iter().find_map(|file| findings.evidence(package, file.artifact.digest)?.source)
}

/// Returns the version that `package` replaces, among those that the project had pinned `before`: the highest version that is lower than
/// its own, or else the lowest other one.
pub(crate) fn replaced_version(package: &Purl, before: &[String]) -> Option<String> {
    let compare =
        |one: &&String, other: &&String| package.version_order().and_then(|order| order.compare(one, other)).unwrap_or(Ordering::Equal);
    let others = || before.iter().filter(|version| Some(version.as_str()) != package.version());
    others().filter(|version| is_lower(version, package)).max_by(compare).or_else(|| others().min_by(compare)).cloned()
}

/// Returns whether `version` is lower than the version of `package`.
pub(crate) fn is_lower(version: &str, package: &Purl) -> bool {
    let order = package.version_order().zip(package.version()).and_then(|(order, own)| order.compare(version, own));
    order.is_some_and(Ordering::is_lt)
}
