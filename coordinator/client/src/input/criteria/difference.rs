//! Finds a text in what a result says about differences. Pure.

use quorate_normalize::compare::Detail;
use quorate_proto::Digest;
use quorate_proto::result::Outcome;

use super::{Found, Record};

/// Searches differences and the account's changes for a member by its name, the end of its path or its published digest, for a field
/// of a manifest, and for a changed line.
pub(super) fn whole(record: Record<'_>, wanted: &str) -> Found {
    let is_end = |member: &str| member.strip_suffix(wanted).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'));
    find(record, is_end, |text| text == wanted)
}

/// The same for a part of a name or line, in any letter case. `*` stands for any text.
pub(super) fn part(record: Record<'_>, wanted: &str) -> Found {
    let wanted = wanted.to_lowercase();
    let has = |text: &str| {
        let text = text.to_lowercase();
        wanted.split('*').try_fold(text.as_str(), |rest, piece| Some(rest.split_once(piece)?.1)).is_some()
    };
    find(record, has, |text| has(text) && text.parse::<Digest>().is_err())
}

fn find(record: Record<'_>, is_member: impl Fn(&str) -> bool, is_text: impl Fn(&str) -> bool) -> Found {
    let listed = match &record.statement.result().outcome {
        Outcome::Different { differences, .. } => differences.members.as_slice(),
        _ => &[],
    };
    let reported = record.report.map_or(&[][..], |report| &report.differences);
    let is_meant =
        |member: &str, published: Option<Digest>| is_member(member) || published.is_some_and(|digest| is_text(&digest.to_string()));
    let members = listed.iter().chain(reported.iter().map(|found| &found.difference)).filter(|one| is_meant(&one.member, one.published));
    let signed = record.statement.result().account.iter().flat_map(|account| &account.changes);
    let changes = signed.chain(record.changes.iter().flat_map(|report| &report.changes));
    let changes = changes.filter(|one| is_meant(&one.member, Some(one.published)) || one.field.as_deref().is_some_and(&is_text));
    let diffs = reported.iter().filter_map(|found| match &found.detail {
        Some(Detail::Diff(diff)) => Some((&found.difference.member, diff)),
        _ => None,
    });
    let diffs = diffs.chain(record.changes.iter().flat_map(|report| &report.diffs).map(|one| (&one.member, &one.diff)));
    let lines = diffs.filter_map(|(member, diff)| {
        let line = diff.lines().find(|line| line.strip_prefix(['+', '-']).is_some_and(|rest| is_text(rest.trim())))?;
        Some(format!("{member}: {line}"))
    });
    let names = members.map(|one| one.member.clone()).chain(changes.map(|one| one.member.clone()));
    names.chain(lines).map(|found| ("difference", found)).collect()
}
