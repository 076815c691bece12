//! Writes the evidence of an account: its changes, and their lines. Does no I/O.

use std::collections::HashSet;

use quorate_normalize::published_diff;
use quorate_proto::Digest;
use quorate_proto::account::{Account, CHANGES_LISTED_MAX, Change, Conclusion, Effect, MemberDiff, Report};
use quorate_proto::provenance::BLOB_BYTES_MAX;

use super::inventory::{Inventory, Member};
use super::ledger::{Evidence, Ledger, Open};
use crate::build_dir::clip;

/// Most changes and diffs in a report, and the longest diff and name in bytes.
pub(crate) const CHANGES_MAX: usize = 1000;
pub(crate) const DIFFS_MAX: usize = 16;
pub(crate) const DIFF_BYTES_MAX: usize = 8 << 10;
pub(crate) const NAME_BYTES_MAX: usize = 300;

/// Lists what is unexplained. Lines are compared with the rebuilt file, else with the source, else with the predecessor.
pub fn report(ledger: &Ledger, conclusion: Conclusion, evidence: &Evidence<'_>, predecessor: Option<&Inventory>) -> Report {
    // Being generated is no excuse without a commit to generate it from, or after a rebuild that gave something else.
    let made: HashSet<_> = evidence.rebuilt.iter().flat_map(|rebuilt| &rebuilt.members).map(|member| &member.packed.name).collect();
    let is_judged = |change: &Change| match conclusion {
        Conclusion::NoCommit | Conclusion::OtherRepository => true,
        Conclusion::UnexplainedCode => made.contains(&change.member),
        Conclusion::NoObjection | Conclusion::NoRepository => evidence.rebuilt.is_some(),
        _ => false,
    };
    let shown = |Open { change, is_generated, .. }: &Open| Change {
        effect: if *is_generated && !is_judged(change) { Effect::Generated } else { change.effect },
        ..change.clone()
    };
    let mut changes: Vec<_> = ledger.open.iter().map(shown).collect();
    changes.sort();
    changes.dedup();
    changes.truncate(CHANGES_MAX);
    let mut diffs: Vec<MemberDiff> = Vec::new();
    for change in changes.iter().take(DIFFS_MAX) {
        let is_it = |member: &&Member| member.packed.name == change.member && member.packed.digest == change.published;
        let member = evidence.published.members.iter().find(is_it).filter(|_| diffs.iter().all(|known| known.member != change.member));
        diffs.extend(member.and_then(|member| diff(member, evidence, predecessor)));
    }
    for change in &mut changes {
        change.field.iter_mut().for_each(|name| clip(name, NAME_BYTES_MAX));
    }
    Report { changes, diffs }
}

fn diff(member: &Member, evidence: &Evidence<'_>, predecessor: Option<&Inventory>) -> Option<MemberDiff> {
    let [rebuilt, earlier] =
        [evidence.rebuilt, predecessor].map(|file| file?.members.iter().find(|other| other.key == member.key).map(Member::content));
    let source = evidence.tree.originals.get(&member.path).and_then(Option::as_deref);
    let before = [rebuilt, source, earlier].into_iter().flatten().find(|before| *before != member.content()).unwrap_or_default();
    let diff = published_diff(before, member.packed.content.as_deref()?, DIFF_BYTES_MAX)?;
    Some(MemberDiff { member: member.packed.name.clone(), diff })
}

/// Puts the first changes and the report's digest into an account. Returns the report as an evidence file, unless it is empty.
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
