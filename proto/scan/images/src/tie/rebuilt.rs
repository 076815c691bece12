//! Recognizes a Python package that was built from its source distribution although the index has a wheel with the same tags.
//!
//! Installers do not record that they built a package, so the only evidence is that the files which the build tool writes differ.

use std::collections::{BTreeMap, HashSet};

use super::{Ties, name};
use crate::contents::Oddity;
use crate::installed::{Installed, Kind};
use crate::published::Listing;

/// The files of a `.dist-info` directory that depend on the version of the build tool, and that make no code run.
const DESCRIPTIONS: [&str; 3] = ["WHEEL", "METADATA", "top_level.txt"];
/// The beginnings of the names of the license files that build tools copy there.
const LICENSES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "NOTICE", "AUTHORS"];
/// The modules that setuptools-scm, hatch-vcs and versioneer generate.
const VERSION_MODULES: [&str; 3] = ["_version.py", "version.py", "__version__.py"];

impl<'t> Ties<'t> {
    /// If only files that a build tool writes differ from the wheel, returns why the package counts as not compared.
    ///
    /// Only the image suggests such a build. So every file that can run code and is not in the wheel still needs an explanation.
    pub(super) fn built_locally(
        &mut self,
        installed: &Installed,
        listing: &Listing,
        equal: &HashSet<&'t str>,
        differing: &BTreeMap<&'t str, Oddity>,
    ) -> Option<String> {
        let (info, _) = installed.record.rsplit_once('/').filter(|_| matches!(installed.kind, Kind::Wheel { .. }))?;
        let in_info = |path: &'t str| path.strip_prefix(info)?.strip_prefix('/');
        let is_description = |path: &'t str| {
            let is_license = LICENSES.iter().any(|start| name(path).starts_with(start));
            let is_code = self.tree.get(path).is_none_or(|(_, node)| node.is_code(path));
            !is_code && in_info(path).is_some_and(|within| DESCRIPTIONS.contains(&within) || is_license)
        };
        let is_generated = |path: &'t str| in_info(path) == Some("entry_points.txt") || VERSION_MODULES.contains(&name(path));
        let changed = differing.iter().filter(|(_, oddity)| matches!(oddity, Oddity::Changed(_))).map(|(path, _)| *path);
        let (descriptions, others): (Vec<_>, Vec<_>) = changed.partition(|path| is_description(path));
        if descriptions.is_empty() || !others.into_iter().all(is_generated) {
            return None;
        }
        self.close(installed, listing, equal);
        let recorded = installed.claimed(self.tree);
        let recorded = recorded.iter().filter_map(|path| self.tree.get(path));
        let recorded = recorded.filter(|(path, node)| match in_info(path) {
            Some(within) => within == "entry_points.txt" || node.is_code(path),
            None => crate::bytecode::source_of(path).is_none(),
        });
        let unexplained = recorded.map(|(path, _)| path).chain(differing.keys().copied());
        let unexplained = unexplained.filter(|path| !equal.contains(path) && !descriptions.contains(path));
        self.differing.extend(unexplained.map(|path| (path, Oddity::Unowned)));
        Some(format!(
            "its metadata differs from that of {}, so it was probably built from source: install the wheel to have it verified",
            listing.file.name
        ))
    }
}
