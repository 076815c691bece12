//! The selected packages of a project, with the settings that apply to them.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use quorate_audit::Comparison;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::{Choice, Names};
use quorate_lockfile::{Entry, Target};
use quorate_proto::Purl;
use quorate_report::{Baseline, Facts, Reason};
use quorate_tally::conclusion::Conclusion;

use super::actions::References;
use crate::settings::accepted::Accepted;
use crate::settings::advice::Advice;
use crate::settings::standards::Standards;

/// A map from each release to all entries in the dependency files that name it.
pub type Packages = BTreeMap<Purl, Vec<Entry>>;

/// The packages to check, together with the project's accepted findings and the user's settings.
pub struct Project {
    /// The packages, and an item for each line or file that could not be read.
    pub items: Vec<Item>,
    /// The target platforms, which determine the files of each release that are checked.
    pub target: Target,
    /// The user's policy, advisories and approvals.
    pub advice: Advice,
    pub(crate) standards: Standards,
    pub(crate) accepted: Accepted,
    /// The findings that the `--since` revision had accepted. `None` without that option.
    pub(crate) accepted_before: Option<Accepted>,
    pub(crate) baseline: Baseline,
    /// Where the references to actions lead.
    pub(crate) references: References,
    pub(crate) comparison: Comparison,
}

impl Project {
    /// Returns all of the project's releases that can be looked up in a registry.
    pub fn packages(&self) -> Packages {
        by_package(self.items.iter())
    }

    /// Returns the versions that an item's package had at the `--since` revision.
    pub(crate) fn before(&self, item: &Item) -> Vec<String> {
        // The revision's files do not say what an action used at that time.
        let is_nested = item.entry.action().is_some_and(|action| !action.used_by().is_empty());
        if is_nested { Vec::new() } else { self.comparison.before(item) }
    }

    /// Returns for each changed release the version that it replaces.
    pub(crate) fn replaced_versions(&self) -> BTreeMap<Purl, String> {
        let replaced = |item: &Item| {
            let package = item.entry.purl.clone()?;
            let moved_from = self.references.moved_from(&item.entry).map(ToString::to_string);
            let advanced_from = || Some(self.references.resolution(&item.entry)?.advanced_from.as_ref()?.to_string());
            moved_from.or_else(|| replaced_version(&package, &self.before(item))).or_else(advanced_from).map(|version| (package, version))
        };
        self.items.iter().filter_map(replaced).collect()
    }

    /// Splits the files of a package into those that the target platform installs and those that it does not.
    pub fn choice(&self, entry: &Entry, known: &[Conclusion], names: &Names) -> Choice {
        self.facts(known).choice(entry, &self.target, names)
    }

    /// Combines the `known` conclusions about a release with the user's policy and advisories.
    pub(crate) fn facts<'a>(&'a self, known: &'a [Conclusion]) -> Facts<'a> {
        Facts { policy: &self.advice.policy, advisories: &self.advice.advisories, known }
    }
}

/// Groups the entries by release, so that each release is checked only once, even if several dependency files name it.
pub(crate) fn by_package<'i>(items: impl Iterator<Item = &'i Item>) -> Packages {
    let mut packages = Packages::new();
    for Item { entry, .. } in items.filter(|item| Reason::outside(&item.entry).is_none()) {
        if let Some(purl) = entry.purl.clone().filter(|purl| purl.version().is_some()) {
            packages.entry(purl).or_default().push(entry.clone());
        }
    }
    packages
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
