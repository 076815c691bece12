//! Finds the times by which the commits of a project's actions existed. Git has no time that a publisher cannot set.

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::Entry;
use quorate_lockfile::actions::{ActionUse, UseTarget};
use quorate_lockfile::project::Item;
use quorate_proto::{Digest, Timestamp};

use super::network::Network;
use crate::select::named::COMMAND_LINE;

/// Returns the digest that an action's clock and its acceptance belong to: that of its commit, or else that of the text of its image or path.
pub(crate) fn digest(entry: &Entry) -> Option<Digest> {
    match entry.action()?.target() {
        UseTarget::Remote(_) => entry.sha256().first().copied(),
        target => Some(Digest::of(target.to_string().as_bytes())),
    }
}

/// Returns for each action the earliest time that a quorum has signed, or at which the project pinned it.
///
/// Each action in `items` must be followed by its nested ones. `first_pinned` returns when the file of an item first contained a text.
pub(crate) fn known_since(
    items: &[Item],
    network: &Network,
    first_pinned: impl Fn(&Item, &str) -> Option<Timestamp>,
) -> BTreeMap<Digest, Timestamp> {
    let mut times = BTreeMap::new();
    let mut line_pinned_at = None;
    for item in items {
        let Some(action) = item.entry.action() else { continue };
        if action.used_by().is_empty() {
            line_pinned_at = fixed_text(action).and_then(|text| first_pinned(item, text));
        }
        let Some(digest) = digest(&item.entry) else { continue };
        let signed = item.entry.purl.as_ref().and_then(|package| network.public_since(package, digest));
        let earlier = times.get(&digest).copied();
        times.extend([line_pinned_at.filter(|_| is_fixed(action)), signed, earlier].into_iter().flatten().min().map(|time| (digest, time)));
    }
    times
}

/// Returns the actions whose unchecked code waits for its cooldown: those that the project pins, or that the user has named.
///
/// Any other action would be held again on each new machine, although the project may have run it for years.
pub(crate) fn dated(items: &[Item]) -> BTreeSet<Digest> {
    let is_dated = |item: &&Item| item.file == COMMAND_LINE || item.entry.action().is_some_and(is_fixed);
    items.iter().filter(is_dated).filter_map(|item| digest(&item.entry)).collect()
}

/// Returns whether the project's own line determines an action. For a nested one, every link of the chain must be a commit ID.
fn is_fixed(action: &ActionUse) -> bool {
    fixed_text(action).is_some() && action.used_by().iter().all(|link| link.commit().is_some())
}

/// Returns the text that a clock may belong to: a commit ID or an image's reference, but never a tag or a branch of a repository.
fn fixed_text(action: &ActionUse) -> Option<&str> {
    match action.target() {
        UseTarget::Image(_) => Some(action.written()),
        _ if action.is_pinned() => action.written().rsplit('@').next(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_lockfile::actions::Use;

    use super::*;

    #[test]
    fn a_pin_dates_a_nested_action_only_through_a_chain_of_pins() {
        let commit = "a".repeat(40);
        let pinned_at = Timestamp::from_unix_seconds(1000);
        let table =
            [([commit.as_str(); 3], 3), ([&commit, &commit, "v1"], 2), ([&commit, "v1", &commit], 1), (["v1", &commit, &commit], 0)];
        for (references, dated) in table {
            let mut items: Vec<Item> = Vec::new();
            for (level, reference) in references.into_iter().enumerate() {
                let used = Use::remote(format!("team/tools/level{level}@{reference}").parse().unwrap(), None);
                let mut entry =
                    items.last().map_or_else(|| Entry::of_action(used.clone()), |parent| parent.entry.nested_action(used.clone()));
                entry.resolve_action(&commit.parse().unwrap(), "v1.0.0", &[]).unwrap();
                items.push(Item { file: "ci.yml".to_owned(), entry });
            }
            let times = known_since(&items, &Network::default(), |_, _| Some(pinned_at));
            let expected = items[..dated].iter().map(|item| (digest(&item.entry).unwrap(), pinned_at)).collect();
            assert_eq!(times, expected, "{references:?}");
        }
    }
}
