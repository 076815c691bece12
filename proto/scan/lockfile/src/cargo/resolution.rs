//! Follows the dependencies and features of a workspace as cargo does, and finds those that its lock file does not satisfy.
//!
//! Cargo locks the dependencies of all platforms, with every feature of the workspace's members switched on.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::json;

use super::summary::{Dependency, Patch, Source, Summary};
use super::{LockGraph, Release};

/// The local part of a cargo project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workspace {
    /// The manifests of its members.
    pub members: BTreeSet<PathBuf>,
    /// The members and all other local crates that they may need, by manifest.
    pub crates: BTreeMap<PathBuf, Summary>,
    /// The patches of its root manifest and of cargo's settings.
    pub patches: Vec<Patch>,
}

/// A crate in the graph of dependencies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Crate {
    /// The crate with this manifest.
    Local(PathBuf),
    /// A crate from a registry or a git repository.
    Downloaded(Release),
}

/// A dependency for which cargo would choose a release that is not in the lock file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Gap {
    /// The crate that has the dependency.
    pub parent: Crate,
    /// The name of the required crate.
    pub name: String,
    /// The version, source and features that are required, as a text that is the same on every machine.
    pub request: String,
}

/// What a workspace needs.
#[derive(Default)]
pub(super) struct Resolution {
    /// The crates that it reaches, with the features that are switched on.
    pub(super) features: BTreeMap<Crate, BTreeSet<String>>,
    pub(super) gaps: BTreeSet<Gap>,
    /// The releases that manifests take from a named registry. Each has that name, and the gap that opens if the name has changed.
    pub(super) from_named: BTreeMap<Release, BTreeMap<String, Gap>>,
}

pub(super) type Summaries<'a> = &'a dyn Fn(&Release) -> Option<&'a Summary>;

struct Resolver<'a> {
    workspace: &'a Workspace,
    lock: &'a LockGraph,
    summaries: Summaries<'a>,
    found: Resolution,
    /// The crates and features that are switched on, and have not been followed yet.
    left: Vec<(Crate, Option<String>)>,
}

impl Resolution {
    /// Resolves a workspace. A release without a summary gets the dependencies that the lock file lists for it.
    pub(super) fn of<'a>(workspace: &'a Workspace, lock: &'a LockGraph, summaries: Summaries<'a>) -> Self {
        let mut resolver = Resolver { workspace, lock, summaries, found: Self::default(), left: Vec::new() };
        for (manifest, summary) in workspace.crates.iter().filter(|(manifest, _)| workspace.members.contains(*manifest)) {
            resolver.switch_on(&Crate::Local(manifest.clone()), summary.features.keys().map(String::as_str));
        }
        while let Some((parent, feature)) = resolver.left.pop() {
            match (resolver.summary_of(&parent), feature) {
                (Some(summary), Some(feature)) => resolver.follow_feature(&parent, summary, &feature),
                (Some(summary), None) => {
                    for dependency in summary.dependencies.iter().filter(|dependency| !dependency.is_optional) {
                        resolver.require(&parent, dependency, None);
                    }
                }
                (None, None) => resolver.follow_lock(&parent),
                (None, Some(_)) => {}
            }
        }
        resolver.found
    }
}

impl<'a> Resolver<'a> {
    fn summary_of(&self, one: &Crate) -> Option<&'a Summary> {
        match one {
            Crate::Local(manifest) => self.workspace.crates.get(manifest),
            Crate::Downloaded(release) => (self.summaries)(release),
        }
    }

    fn switch_on<'f>(&mut self, one: &Crate, features: impl IntoIterator<Item = &'f str>) {
        let known = self.found.features.entry(one.clone()).or_insert_with(|| {
            self.left.push((one.clone(), None));
            BTreeSet::new()
        });
        for feature in features.into_iter().filter(|feature| known.insert((*feature).to_owned())) {
            self.left.push((one.clone(), Some(feature.to_owned())));
        }
    }

    fn follow_feature(&mut self, parent: &Crate, summary: &Summary, feature: &str) {
        for value in summary.features.get(feature).into_iter().flatten() {
            let (key, its_feature) = match (value.strip_prefix("dep:"), value.split_once('/')) {
                (Some(key), _) => (key, None),
                (None, Some((key, its_feature))) => (key, Some(its_feature)),
                (None, None) => {
                    self.switch_on(parent, [value.as_str()]);
                    continue;
                }
            };
            // Cargo locks the dependency in `name?/feature` too, although it builds it only if something else switches it on.
            for dependency in summary.dependencies.iter().filter(|dependency| dependency.key == key.trim_end_matches('?')) {
                self.require(parent, dependency, its_feature);
                if dependency.is_optional && its_feature.is_some() && !key.ends_with('?') {
                    self.switch_on(parent, [key]);
                }
            }
        }
    }

    fn follow_lock(&mut self, parent: &Crate) {
        let Crate::Downloaded(release) = parent else { return };
        for child in self.lock.0.get(release).into_iter().flatten() {
            match child.source {
                Some(_) => self.switch_on(&Crate::Downloaded(child.clone()), []),
                None => self.require(parent, &Dependency::on_patched(child), None),
            }
        }
    }

    fn require(&mut self, parent: &Crate, dependency: &Dependency, extra_feature: Option<&str>) {
        if dependency.is_for_development && !matches!(parent, Crate::Local(manifest) if self.workspace.members.contains(manifest)) {
            return;
        }
        let features = || dependency.features.iter().map(String::as_str).chain(extra_feature);
        if let Some(manifest) = dependency.manifest() {
            return self.switch_on(&Crate::Local(manifest.clone()), features());
        }
        let gap = |unmet: &Dependency| Gap {
            parent: parent.clone(),
            name: dependency.name.clone(),
            request: json!([unmet, extra_feature]).to_string(),
        };
        let mut answers = self.locked_for(parent, dependency);
        for patch in self.workspace.patches.iter().filter(|patch| patch.applies_to(dependency)) {
            let local = patch.manifest().map(|manifest| vec![Crate::Local(manifest.clone())]);
            let replacements = local.unwrap_or_else(|| self.locked_for(parent, &patch.replacement));
            self.found.gaps.extend(replacements.is_empty().then(|| gap(&patch.replacement)));
            // `[replace]` only swaps a release that cargo has already chosen.
            if patch.patched.is_some() || !answers.is_empty() {
                answers.extend(replacements.into_iter().filter(|one| self.version_of(one).is_none_or(|it| dependency.allows(it))));
            }
        }
        // Cargo looks for another version if the locked one lacks a feature.
        answers.retain(|one| self.summary_of(one).is_none_or(|summary| features().all(|feature| summary.features.contains_key(feature))));
        self.found.gaps.extend(answers.is_empty().then(|| gap(dependency)));
        for answer in answers {
            self.switch_on(&answer, features());
            if let (Crate::Downloaded(release), Source::Named(registry)) = (answer, &dependency.source) {
                self.found.from_named.entry(release).or_default().insert(registry.clone(), gap(dependency));
            }
        }
    }

    /// Returns the locked releases that cargo may keep for a dependency. It prefers those that the lock file lists for the parent.
    fn locked_for(&self, parent: &Crate, dependency: &Dependency) -> Vec<Crate> {
        let listed = match parent {
            Crate::Downloaded(release) => self.lock.0.get(release),
            Crate::Local(_) => self.summary_of(parent).and_then(|summary| self.lock.0.get(&summary.release)),
        };
        let matching = self.lock.releases_of(&dependency.name).filter(|release| dependency.is_met_by(release));
        let (preferred, others): (Vec<_>, _) = matching.partition(|release| listed.is_some_and(|listed| listed.contains(release)));
        (if preferred.is_empty() { others } else { preferred }).into_iter().cloned().map(Crate::Downloaded).collect()
    }

    /// Returns `None` for a local crate that was not read, such as one outside of the repository.
    fn version_of<'c>(&'c self, one: &'c Crate) -> Option<&'c str> {
        match one {
            Crate::Local(_) => Some(&self.summary_of(one)?.release.version),
            Crate::Downloaded(release) => Some(&release.version),
        }
    }
}
