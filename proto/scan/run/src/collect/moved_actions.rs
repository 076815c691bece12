//! Finds the actions that a change leaves as they are, but whose tags have moved. SPEC action-comparison: Tags.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::actions::ActionUse;
use quorate_lockfile::project::Item;
use quorate_manual::say;
use quorate_projects::settings::withheld;
use quorate_proto::Purl;
use quorate_proto::action::ActionRef;
use quorate_report::text::count;

use super::network::Network;
use super::network::lookup::NetworkLookup;
use crate::select::actions::{Resolved, resolve};
use crate::select::project::Packages;
use crate::settings::advice::Advice;
use crate::settings::options::Invocation;
use crate::work::workspace::LazyWorkspace;

/// Returns those of the `unchanged` actions whose tag has left the commit that this machine or the network knows, or that use such an action.
///
/// An action that cannot be resolved is returned too. A repository is not contacted if neither knows the tag. A pinned action is
/// resolved if this machine has seen its repository, because it may use tags itself.
pub(crate) async fn among(
    unchanged: Vec<Item>,
    invocation: Invocation<'_>,
    coordinator: Option<&dyn NetworkLookup>,
    workspace: &LazyWorkspace<'_>,
) -> anyhow::Result<Vec<Item>> {
    let options = invocation.options;
    let mut private = invocation.sources.private();
    withheld::add(&mut private, unchanged.iter().map(|item| Path::new(&item.file)))?;
    let public = public_references(unchanged, &private);
    let mut network = Network::default();
    if coordinator.is_some() || options.pack.is_some() {
        let mut packages = Packages::new();
        for (item, reference) in public.iter().filter(|(item, _)| !is_pinned(item)) {
            packages.extend(tag_of(reference).map(|tag| (tag, vec![item.entry.clone()])));
        }
        let mut advice = Advice::load(invocation.policy, options.pack.as_ref(), coordinator.is_some())?;
        network = Network::ask(packages, &mut advice, coordinator).await?;
    }
    let inspector = &workspace.get()?.inspector;
    let mut known = Vec::new();
    let mut unknown = BTreeSet::new();
    for (item, reference) in public {
        let tags = inspector.tag_memory(&reference.name().package()).read().context("reading the remembered tags")?;
        let is_remembered = tags.is_some_and(|tags| is_pinned(&item) || tags.get(reference.reference()).is_some());
        if is_remembered || tag_of(&reference).is_some_and(|tag| network.knows(&tag)) {
            known.push(item);
        } else if !is_pinned(&item) {
            unknown.insert(reference);
        }
    }
    if !unknown.is_empty() {
        let actions = count(unknown.len(), "unchanged action");
        say!("note: {actions} without a pin may have moved, and the cache has no earlier commit: also scan without --since");
    }
    let Resolved { items, mut references } = resolve(known.clone(), &private, options, workspace).await?;
    network.find_moves(&mut references);
    let may_run_other_code =
        |item: &&Item| references.failure(&item.entry).is_some() || (!is_pinned(item) && references.has_moved(&item.entry));
    // The actions that another one uses have its file and its line.
    let moved: BTreeSet<_> = items.iter().filter(may_run_other_code).map(|item| (&item.file, item.entry.line)).collect();
    known.retain(|item| moved.contains(&(&item.file, item.entry.line)));
    Ok(known)
}

fn is_pinned(item: &Item) -> bool {
    item.entry.action().is_some_and(ActionUse::is_pinned)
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
