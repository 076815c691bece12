//! Compares what a workspace needs with what it needed before a change, and asks only for the index entries that the change affects.

use std::collections::{BTreeMap, BTreeSet};

use super::resolution::{Crate, Gap, Resolution, Workspace};
use super::{LockGraph, Patch, Release, Summary};

/// One state of a cargo project.
#[derive(Debug)]
pub struct Snapshot {
    /// Its local crates.
    pub workspace: Workspace,
    /// Its lock file.
    pub lock: LockGraph,
}

/// A cargo project before and after a change.
#[derive(Debug)]
pub struct Change {
    now: Snapshot,
    then: Snapshot,
    /// The releases below which something has changed. Any other release needs what it needed before, unless it gets a new feature.
    affected: BTreeSet<Release>,
}

/// What the registries' indexes have answered so far.
pub type Index = BTreeMap<Release, IndexAnswer>;

/// What an index says about a release.
#[derive(Debug)]
pub enum IndexAnswer {
    /// Its dependencies and features.
    Listed(Summary),
    /// No index was asked, because the crate is private or comes from git.
    NotAsked,
    /// The index does not list it.
    Absent,
    /// The index could not be read, for this reason.
    Failed(String),
}

/// What a change does to a lock file, as far as the answers of the indexes show.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Effect {
    /// The dependencies that the lock file newly fails to satisfy.
    pub gaps: BTreeSet<Gap>,
    /// The new features whose dependencies are not known, as `CRATE/FEATURE`.
    pub unknown_features: BTreeSet<String>,
    /// Whether the change affects a crate for which only the lock file says what it needs.
    pub has_unknown_crates: bool,
    /// Why a needed index entry is missing.
    pub failure: Option<String>,
    /// The releases about which the indexes should be asked next.
    pub questions: BTreeSet<Release>,
}

impl Change {
    /// Prepares the comparison.
    pub fn new(now: Snapshot, then: Snapshot) -> Self {
        // A patch can apply to any crate, also if it has been unused and gets another version.
        let mut patched = now.workspace.patches.iter().filter_map(Patch::manifest);
        let has_other_patches = now.workspace.patches != then.workspace.patches
            || patched.any(|path| now.workspace.crates.get(path) != then.workspace.crates.get(path));
        let has_other_manifests = now.workspace != then.workspace;
        let (mut parents, mut left) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (release, children) in &now.lock.0 {
            for child in children {
                parents.entry(child).or_default().push(release);
            }
            if has_other_patches || then.lock.0.get(release) != Some(children) || (has_other_manifests && release.source.is_none()) {
                left.push(release);
            }
        }
        let mut affected = BTreeSet::new();
        while let Some(release) = left.pop() {
            affected.insert(release.clone());
            left.extend(parents.remove(release).into_iter().flatten());
        }
        Self { now, then, affected }
    }

    /// Compares the two states. Call it again with the answers to its questions, until it has none.
    pub fn effect(&self, index: &Index) -> Effect {
        let summaries = |release: &Release| if let IndexAnswer::Listed(summary) = index.get(release)? { Some(summary) } else { None };
        let [now, then] = [&self.now, &self.then].map(|Snapshot { workspace, lock }| Resolution::of(workspace, lock, &summaries));
        let mut effect = Effect { gaps: &now.gaps - &then.gaps, ..Effect::default() };
        // A lock file has only the URL of a registry, so another name may mean another registry.
        for (names, earlier) in now.from_named.iter().filter_map(|(release, names)| Some((names, then.from_named.get(release)?))) {
            effect.gaps.extend(names.iter().filter(|(name, _)| !earlier.contains_key(*name)).map(|(_, gap)| gap.clone()));
        }
        for (one, features) in &now.features {
            let Crate::Downloaded(release @ Release { name, .. }) = one else { continue };
            let earlier = then.features.get(one);
            if earlier.is_some_and(|earlier| features.is_subset(earlier)) && !self.affected.contains(release) {
                continue;
            }
            match index.get(release) {
                Some(IndexAnswer::Listed(_)) => continue,
                Some(IndexAnswer::Failed(reason)) => effect.failure = Some(reason.clone()),
                // An added release that its registry lacks has its own finding.
                Some(IndexAnswer::Absent) if earlier.is_some() => {
                    effect.failure = Some(format!("the registry does not list {name} {}", release.version));
                }
                Some(IndexAnswer::Absent | IndexAnswer::NotAsked) => {}
                None => _ = effect.questions.insert(release.clone()),
            }
            effect.has_unknown_crates = true;
            let replaced = || self.then.lock.releases_of(name).filter(|other| !self.now.lock.0.contains_key(other));
            // What the replaced version switched on is not new, which saves further questions.
            effect.questions.extend(replaced().filter(|other| !index.contains_key(other)).cloned());
            let earlier = earlier.or_else(|| replaced().find_map(|other| then.features.get(&Crate::Downloaded(other.clone()))));
            let new_features = earlier.into_iter().flat_map(|earlier| features.difference(earlier));
            effect.unknown_features.extend(new_features.map(|feature| format!("{name}/{feature}")));
        }
        effect
    }
}
