//! Finds the package or language runtime that a file belongs to, according to the image's own records.

use std::collections::HashMap;

use crate::Tree;
use crate::held::system;
use crate::installed::{Installed, Kind};

/// Where rpm installs. Its lists of files are not read.
const RPM_DIRECTORIES: [&str; 5] = ["usr/bin/", "usr/sbin/", "usr/lib/python", "usr/lib64/", "usr/libexec/"];

/// What a file belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// A package of the distribution, a Java runtime or Node.js.
    System,
    /// A package of PyPI or npm.
    Library,
}

pub(super) struct Owners<'t> {
    tree: &'t Tree,
    files: HashMap<&'t str, Owner>,
    has_rpm: bool,
}

impl<'t> Owners<'t> {
    pub(super) fn of(tree: &'t Tree, installed: &[Installed]) -> Self {
        let mut files = HashMap::new();
        let mut add = |paths: Vec<String>, owner| {
            files.extend(paths.iter().filter_map(|path| Some((tree.get(path)?.0, owner))));
        };
        // System packages come first in `installed`, and take precedence.
        for one in installed.iter().rev() {
            add(one.claimed(tree), if matches!(one.kind, Kind::Deb { .. }) { Owner::System } else { Owner::Library });
        }
        add(system::files_of_apk(tree), Owner::System);
        Self { tree, files, has_rpm: system::has_rpm(tree) }
    }

    /// The owner of a file, of the archive around it, or of all files in a directory.
    pub(super) fn of_path(&self, path: &str) -> Option<Owner> {
        let path = path.split("!/").next().unwrap_or(path).trim_start_matches('/');
        let is_of_rpm = self.has_rpm && RPM_DIRECTORIES.iter().any(|directory| path.starts_with(directory));
        if is_of_rpm || self.is_of_runtime(path) {
            return Some(Owner::System);
        }
        if self.tree.file(path).is_some() {
            return self.files.get(path).copied();
        }
        let files = self.tree.below(path).filter(|(below, node)| node.content().is_some() && !below.contains("/__pycache__/"));
        let mut owners = files.map(|(below, _)| self.files.get(below).copied());
        let first = owners.next()??;
        owners.all(|owner| owner == Some(first)).then_some(first)
    }

    fn is_of_runtime(&self, path: &str) -> bool {
        let has = |home: &str, file: &str| self.tree.get(&format!("{home}/{file}")).is_some();
        // `/usr` has a `bin/java` too, but none of these files.
        let is_java_home = |home: &str| has(home, "lib/jrt-fs.jar") || has(home, "lib/rt.jar") || has(home, "jre/lib/rt.jar");
        let mut homes = path.match_indices("/lib/").chain(path.match_indices("/jmods/")).map(|(end, _)| &path[..end]);
        path.ends_with("/bin/node") || homes.any(is_java_home)
    }
}
