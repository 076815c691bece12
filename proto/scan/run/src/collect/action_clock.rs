//! Finds the times by which the commits of a project's actions existed. Git has no time that a publisher cannot set.

use std::collections::BTreeMap;

use quorate_lockfile::Entry;
use quorate_lockfile::actions::{ActionUse, UseTarget};
use quorate_lockfile::project::Item;
use quorate_proto::{Digest, Timestamp};

use super::network::Network;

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
        // The project's line determines a nested action only if every link of the chain is a commit ID.
        let is_fixed = fixed_text(action).is_some() && action.used_by().iter().all(|link| link.commit().is_some());
        let Some(digest) = digest(&item.entry) else { continue };
        let signed = item.entry.purl.as_ref().and_then(|package| network.public_since(package, digest));
        let earlier = times.get(&digest).copied();
        times.extend([line_pinned_at.filter(|_| is_fixed), signed, earlier].into_iter().flatten().min().map(|time| (digest, time)));
    }
    times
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
