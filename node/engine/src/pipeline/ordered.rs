//! Enforces the build overrides of an order, and names them in the result.
//!
//! The registry's proxy hides releases that a build must not use, so that a build chooses other versions. Some builds get a release in another way, such as a
//! package of the system. Such a build fails here.

use quorate_proto::Purl;
use quorate_proto::order::way::BuildOverrides;

use super::record::Record;
use super::trial::Trial;
use crate::environment::Inventory;
use crate::finding::Finding;
use crate::without::named;

impl Record {
    /// Finds a release that an attempt has and must not use: a tool, a fetched file, or a package of the system.
    pub(super) fn forbidden<'w>(&self, without: &'w [Purl], trial: &Trial) -> Option<&'w Purl> {
        if without.is_empty() {
            return None;
        }
        let Inventory { packages, tools, .. } = Inventory::parse(&self.surroundings(trial).inventory).ok()?;
        let used = trial.described.tools.iter().map(|tool| (&tool.name, &tool.version));
        let fetched = trial.inputs.files.values().map(|file| (&file.project, &file.version));
        let installed = packages.iter().map(|package| (&package.name, &package.version));
        let others = tools.iter().map(|tool| (&tool.name, &tool.version));
        used.chain(fetched).chain(installed).chain(others).find_map(|(name, version)| named(without, name, version))
    }
}

/// Names the overrides in the result. Its intermediates are left out: they differ with the tools, and would contradict other nodes.
pub(super) fn marked(overrides: &BuildOverrides, finding: Finding) -> Finding {
    if overrides.is_usual() {
        return finding;
    }
    let assists = overrides.assists().into_iter().chain(finding.assists).collect();
    Finding { assists, intermediates: None, ..finding }
}
