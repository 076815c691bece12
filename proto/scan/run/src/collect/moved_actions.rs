//! Finds the actions that a change leaves as they are, but whose tags have moved. SPEC actions: Nested actions.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_proto::action::{ActionRef, CommitId};
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;

use super::network::Network;
use super::network::lookup::NetworkLookup;
use crate::clock::{age, now};
use crate::select::actions::{MovedActions, Resolved, resolve};
use crate::select::project::Packages;
use crate::settings::advice::Advice;
use crate::settings::options::Invocation;
use crate::settings::withheld;
use crate::work::workspace::LazyWorkspace;

/// How long a reference is checked after its tag has moved to a newer release. This is the default cooldown of a strong risk signal.
const CHECKED_FOR: Duration = Duration::from_hours(14 * 24);

/// An action whose tag this machine or the network has seen before.
struct KnownTag {
    item: Item,
    reference: ActionRef,
    /// The commit that this machine remembers.
    remembered: Option<CommitId>,
}

/// Returns those of the `unchanged` actions whose tag has left the commit that this machine or the network knows, or that use such an action.
///
/// An action that cannot be resolved is returned too. A repository is not contacted if neither knows the tag.
pub(crate) async fn among(
    unchanged: Vec<Item>,
    invocation: Invocation<'_>,
    coordinator: Option<&dyn NetworkLookup>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<MovedActions> {
    let options = invocation.options;
    let mut private = options.settings()?.private;
    withheld::add(&mut private, unchanged.iter().map(|item| Path::new(&item.file)))?;
    let public = public_references(unchanged, &private);
    let mut network = Network::default();
    if coordinator.is_some() || options.pack.is_some() {
        let mut packages = Packages::new();
        for (item, reference) in &public {
            packages.extend(tag_of(reference).map(|tag| (tag, vec![item.entry.clone()])));
        }
        let mut advice = Advice::load(invocation.policy, options.pack.as_ref(), coordinator.is_some())?;
        network = Network::ask(packages, &mut advice, coordinator).await?;
    }
    let inspector = &workspace.get()?.inspector;
    let mut known = Vec::new();
    for (item, reference) in public {
        let tags = inspector.tag_memory(&reference.name().package()).read().context("reading the remembered tags")?;
        let remembered = tags.and_then(|tags| tags.get(reference.reference()).cloned());
        if remembered.is_some() || tag_of(&reference).is_some_and(|tag| network.knows(&tag)) {
            known.push(KnownTag { item, reference, remembered });
        }
    }
    let Resolved { items, mut references } =
        resolve(known.iter().map(|tag| tag.item.clone()).collect(), &private, options, workspace).await?;
    network.find_moves(&mut references);
    let cache = &workspace.get()?.cache;
    let mut moved = MovedActions::default();
    for tag in known {
        let earlier = references.resolution(&tag.item.entry).and_then(|now| tag.lately_moved_from(&now.commit, cache));
        // The actions that this one uses have its file and its line.
        let mut with_nested = items.iter().filter(|item| item.file == tag.item.file && item.entry.line == tag.item.entry.line);
        if earlier.is_some() || with_nested.any(|item| references.may_have_moved(&item.entry)) {
            moved.earlier_commits.extend(earlier.map(|commit| (tag.reference, commit)));
            moved.items.push(tag.item);
        }
    }
    Ok(moved)
}

/// Returns the actions that no `[[private]]` table lists, each with its reference.
fn public_references(items: Vec<Item>, private: &PrivateScopes) -> Vec<(Item, ActionRef)> {
    let with_reference = |mut item: Item| {
        private.apply(&mut item.entry);
        let reference = item.entry.action()?.reference()?.clone();
        item.entry.privacy().is_none().then_some((item, reference))
    };
    items.into_iter().filter_map(with_reference).collect()
}

/// Returns the release under which a network files what it knows about the tag of a reference.
fn tag_of(reference: &ActionRef) -> Option<Purl> {
    reference.name().release(reference.reference()).ok()
}

impl KnownTag {
    /// Returns the commit from which the tag has moved to `commit`, if that was noticed recently.
    ///
    /// The memory of tags follows a permitted move at once. So the move is noted here too, or a second scan would skip a held release.
    fn lately_moved_from(&self, commit: &CommitId, cache: &Cache) -> Option<CommitId> {
        let name = format!("seen-move-{}", Digest::of(self.reference.to_string().as_bytes()).to_hex());
        let recent = |note: String| {
            let (time, from) = note.split_once(' ')?;
            from.parse().ok().filter(|_| time.parse().is_ok_and(|time| age(time) < CHECKED_FOR))
        };
        let noted = cache.own_derived(&name).and_then(recent);
        let Some(remembered) = self.remembered.clone().filter(|remembered| remembered != commit) else { return noted };
        // After a second move, the first commit is still the last one that the project has used for long.
        let from = noted.unwrap_or(remembered);
        // A write error is ignored, because this scan checks the action anyway.
        let _ = cache.put_own_derived(&name, &[format!("{} {from}", now()).as_bytes()]);
        Some(from)
    }
}
