//! Writes the evidence for a source comparison: the unexplained changes and their diffs. Does no I/O.

pub mod draft;
pub mod versionless;

use std::collections::HashSet;

use quorate_normalize::published_diff;
use quorate_proto::Digest;
use quorate_proto::account::{Account, CHANGES_LISTED_MAX, Change, Conclusion, Effect, MemberDiff, Report};
use quorate_proto::provenance::BLOB_BYTES_MAX;

use crate::contents::{Contents, PackageFile};
use crate::origins::{Evidence, FileOrigins, UnexplainedChange};

/// The maximum number of changes in a report.
pub const CHANGES_MAX: usize = 1000;
/// The maximum number of diffs in a report.
pub const DIFFS_MAX: usize = 16;
/// The maximum length of one diff, in bytes.
pub const DIFF_BYTES_MAX: usize = 8 << 10;
/// The maximum length of a name in a report, in bytes.
pub const NAME_BYTES_MAX: usize = 300;

/// Lists the unexplained files and fields, with diffs for the first few.
///
/// Each diff is against the file in the rebuild, or else in the commit, or else in the previous release.
pub fn report(origins: &FileOrigins, conclusion: Conclusion, evidence: &Evidence<'_>, predecessor: Option<&Contents>) -> Report {
    // `is_judged` says when a file is reported with its real effect although it looks generated: if there is no commit to generate it from,
    // or if a rebuild produced something else.
    let made: HashSet<_> = evidence.rebuilt.iter().flat_map(|rebuilt| &rebuilt.members).map(|member| &member.packed.name).collect();
    let is_judged = |change: &Change| match conclusion {
        Conclusion::NoCommit | Conclusion::OtherRepository => true,
        Conclusion::UnexplainedCode => made.contains(&change.member),
        Conclusion::NoObjection | Conclusion::NoRepository => evidence.rebuilt.is_some(),
        _ => false,
    };
    let shown = |UnexplainedChange { change, is_generated, .. }: &UnexplainedChange| Change {
        effect: if *is_generated && !is_judged(change) { Effect::Generated } else { change.effect },
        ..change.clone()
    };
    let mut changes: Vec<_> = origins.open.iter().map(shown).collect();
    changes.sort();
    changes.dedup();
    changes.truncate(CHANGES_MAX);
    let mut diffs: Vec<MemberDiff> = Vec::new();
    for change in changes.iter().take(DIFFS_MAX) {
        let is_it = |member: &&PackageFile| member.packed.name == change.member && member.packed.digest == change.published;
        let member = evidence.published.members.iter().find(is_it).filter(|_| diffs.iter().all(|known| known.member != change.member));
        diffs.extend(member.and_then(|member| diff(member, evidence, predecessor)));
    }
    for change in &mut changes {
        change.field.iter_mut().for_each(|name| clip(name, NAME_BYTES_MAX));
    }
    Report { changes, diffs }
}

fn diff(member: &PackageFile, evidence: &Evidence<'_>, predecessor: Option<&Contents>) -> Option<MemberDiff> {
    let [rebuilt, earlier] =
        [evidence.rebuilt, predecessor].map(|file| file?.members.iter().find(|other| other.key == member.key).map(PackageFile::content));
    let source = evidence.tree.originals.get(&member.path).and_then(Option::as_deref);
    let before = [rebuilt, source, earlier].into_iter().flatten().find(|before| *before != member.content()).unwrap_or_default();
    let diff = published_diff(before, member.packed.content.as_deref()?, DIFF_BYTES_MAX)?;
    Some(MemberDiff { member: member.packed.name.clone(), diff })
}

/// Stores the first changes of `report`, and the report's digest, in `account`.
///
/// Returns the serialized report, shortened to fit an evidence file. Returns `None` if the report has no changes.
pub fn attach(account: &mut Account, mut report: Report) -> Option<Vec<u8>> {
    account.changes = report.changes.iter().take(CHANGES_LISTED_MAX).cloned().collect();
    while !report.changes.is_empty() {
        let bytes = serde_json::to_vec(&report).expect("a report holds nothing that JSON cannot say");
        if bytes.len() <= BLOB_BYTES_MAX {
            account.report = Some(Digest::of(&bytes));
            return Some(bytes);
        }
        report.changes.truncate(report.changes.len() / 2);
        report.diffs.truncate(report.diffs.len() / 2);
    }
    None
}

/// Shortens a text to at most `bytes_max` bytes, and marks the cut with an ellipsis.
pub fn clip(text: &mut String, bytes_max: usize) {
    const CUT: &str = " …";
    if text.len() > bytes_max {
        let at = (0..=bytes_max.saturating_sub(CUT.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text.truncate(at);
        text.push_str(CUT);
    }
}
