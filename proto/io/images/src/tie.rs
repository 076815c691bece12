//! Holds the files of an image against the members of published packages. Does no I/O.

use std::collections::{BTreeMap, HashMap, HashSet};

use quorate_proto::Digest;

use crate::Tree;
use crate::contents::{Counts, Finding, Oddity};
use crate::installed::{Installed, Kind};
use crate::layer::{self, Form, Node, has_code_name};
use crate::published::{Body, Listing, Member, Role};

/// The lines of the scripts that pip and uv write for entry points, besides the import and the call.
const LAUNCHER: [&str; 12] = [
    "",
    "# -*- coding: utf-8 -*-",
    "import re",
    "import sys",
    "if __name__ == '__main__':",
    "sys.argv[0] = re.sub(r'(-script\\.pyw|\\.exe)?$', '', sys.argv[0])",
    "sys.argv[0] = sys.argv[0].removesuffix('.exe')",
    "if sys.argv[0].endswith('-script.pyw'):",
    "sys.argv[0] = sys.argv[0][:-11]",
    "if sys.argv[0].endswith('.exe'):",
    "elif sys.argv[0].endswith('.exe'):",
    "sys.argv[0] = sys.argv[0][:-4]",
];

/// What is known about each path so far.
pub(crate) struct Ties<'t> {
    tree: &'t Tree,
    /// Files and links that equal a member of a package.
    tied: HashSet<&'t str>,
    /// Those that differ from one.
    differing: BTreeMap<&'t str, Oddity>,
    /// Those that the image gives to a package which could not be compared.
    claimed: HashSet<&'t str>,
    /// The paths of the members of wheels within Debian packages, by their digests.
    inner: HashMap<Digest, Vec<String>>,
}

impl<'t> Ties<'t> {
    pub(crate) fn new(tree: &'t Tree) -> Self {
        Self { tree, tied: HashSet::new(), differing: BTreeMap::new(), claimed: HashSet::new(), inner: HashMap::new() }
    }

    /// Whether the package came within another one that was compared. Then it is only a part of that one.
    pub(crate) fn is_part(&self, installed: &Installed) -> bool {
        let Some((path, node)) = self.tree.get(&installed.record) else { return false };
        // Debian patches the pip that `venv` installs, and leaves its metadata as it is.
        let is_inner = self.is_inner(path, node)
            && installed.claimed(self.tree).iter().filter_map(|path| self.tree.get(path)).all(|(path, node)| {
                !node.is_code(path)
                    || self.is_inner(path, node)
                    || node
                        .content()
                        .is_some_and(|it| matches!(it.form, Form::Bytecode { .. }) || self.is_launcher(it.text.as_deref(), installed))
            });
        !matches!(installed.kind, Kind::Deb { .. }) && (self.tied.contains(path) || is_inner)
    }

    /// Notes a package whose published file is not at hand.
    pub(crate) fn claim(&mut self, installed: &Installed) {
        self.claimed.extend(installed.claimed(self.tree).iter().filter_map(|path| Some(self.tree.get(path)?.0)));
    }

    /// Compares a package's members with the image. Returns how many are equal. A member that the image lacks is passed over.
    pub(crate) fn compare(&mut self, installed: &Installed, listing: &Listing) -> usize {
        let mut equal = 0;
        for member @ Member(name, role, body) in &listing.members {
            if let (Role::Inner, Body::File(digest)) = (role, body) {
                self.inner.entry(*digest).or_default().push(format!("/{name}"));
            }
            for (path, node) in places(installed, member).iter().filter_map(|path| self.tree.get(path)) {
                let is_equal = match (body, &node.kind) {
                    // A folder may take the place of a link to one, and has its own files.
                    (_, layer::Kind::Folder) => continue,
                    (Body::Link(published), layer::Kind::Link(target)) => published == target,
                    (Body::Link(_), _) => false,
                    (Body::File(digest), _) => self.tree.file(path).is_some_and(|(_, content)| content.digest == *digest),
                };
                if is_equal {
                    self.tied.insert(path);
                    equal += 1;
                } else {
                    let package = installed.package.clone();
                    self.differing
                        .insert(path, if *role == Role::Setting { Oddity::Configured(package) } else { Oddity::Changed(package) });
                }
            }
        }
        equal
    }

    /// Ties the scripts that an installer wrote for a wheel's entry points.
    pub(crate) fn tie_launchers(&mut self, installed: &Installed) {
        for (path, node) in installed.claimed(self.tree).iter().filter_map(|path| self.tree.get(path)) {
            if self.is_launcher(node.content().and_then(|content| content.text.as_deref()), installed) {
                self.tied.insert(path);
            }
        }
    }

    fn is_launcher(&self, script: Option<&str>, installed: &Installed) -> bool {
        let Some((first, rest)) = script.and_then(|script| script.split_once('\n')) else { return false };
        let Some(points) = self.tree.text(&installed.record.replace("/METADATA", "/entry_points.txt")) else { return false };
        let is_python = first.starts_with("#!/")
            && !first.contains([' ', '\r'])
            && first.rsplit('/').next().is_some_and(|name| name.starts_with("python"));
        let rest = rest.replace('"', "'");
        let own: Vec<_> = rest.split(['\n', '\r']).map(str::trim).filter(|line| !LAUNCHER.contains(line)).collect();
        let mut targets = points.lines().filter_map(|line| line.split_once('=')?.1.split('[').next()?.trim().split_once(':'));
        is_python
            && targets.any(|(module, function)| {
                own == [
                    format!("from {module} import {}", function.split('.').next().unwrap_or_default()),
                    format!("sys.exit({function}())"),
                ]
            })
    }

    fn is_inner(&self, path: &str, node: &Node) -> bool {
        let names = node.content().and_then(|content| self.inner.get(&content.digest));
        names.is_some_and(|names| names.iter().any(|name| path.ends_with(name)))
    }

    /// Sorts all files. Bytecode with a source is left as not checked.
    pub(crate) fn conclude(self) -> (Counts, Vec<Finding>) {
        // An install script may put another package's program in the place of its own launcher, as esbuild does.
        let programs = self.tied.iter().filter_map(|path| self.tree.file(path)).filter(|(_, content)| content.form == Form::Elf);
        let programs: HashSet<_> = programs.map(|(path, content)| (name(path), content.digest)).collect();
        let (mut counts, mut findings) = (Counts::default(), Vec::new());
        for (path, node) in self.tree.nodes().filter(|(_, node)| node.kind != layer::Kind::Folder) {
            let content = node.content();
            let is_moved =
                content.is_some_and(|content| path.contains("node_modules/") && programs.contains(&(name(path), content.digest)));
            let is_tied = self.tied.contains(path) || is_moved || self.is_inner(path, node);
            let target = content.is_none().then(|| self.tree.file(path)).flatten();
            let oddity = match (self.differing.get(path), content.map(|content| &content.form)) {
                _ if is_tied => None,
                // Installers compile again what a package brought, and alternatives lead a link to another package.
                (_, Some(Form::Bytecode { .. })) if crate::bytecode::source_of(path).is_some() => Some(Oddity::NotChecked),
                (Some(Oddity::Changed(package)), None) if target.is_some_and(|(real, _)| self.tied.contains(real)) => {
                    Some(Oddity::Configured(package.clone()))
                }
                (Some(oddity), _) => Some(oddity.clone()),
                _ if self.claimed.contains(path) => None,
                _ => {
                    let is_hidden = |real: &str| !self.tied.contains(real) && !self.claimed.contains(real) && !has_code_name(real);
                    (node.is_code(path) || (has_code_name(path) && target.is_some_and(|(real, _)| is_hidden(real))))
                        .then_some(Oddity::Unowned)
                }
            };
            if content.is_some() {
                counts.files += 1;
                counts.of_packages += u64::from(is_tied);
                counts.not_compared += u64::from(!is_tied && oddity.is_none() && self.claimed.contains(path));
            }
            let is_program = content.is_some_and(|content| content.form == Form::Elf || name(path).rsplit('.').next() == Some("jar"));
            findings.extend(oddity.map(|oddity| Finding {
                path: format!("/{path}"),
                digest: content.map(|content| content.digest),
                is_program,
                oddity,
            }));
        }
        (counts, findings)
    }
}

fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The paths at which an installer may put a member.
fn places(installed: &Installed, Member(member, role, _): &Member) -> Vec<String> {
    match (&installed.kind, role) {
        (_, Role::Inner) => Vec::new(),
        (_, Role::Control) => installed.control_paths(member).into(),
        (Kind::Deb { .. }, _) => vec![member.clone()],
        (Kind::Npm { folder }, _) => vec![format!("{folder}/{member}")],
        // Installers add to `RECORD`, and change the first line of scripts.
        (Kind::Wheel { .. }, _) if member.ends_with(".dist-info/RECORD") => Vec::new(),
        (Kind::Wheel { site, .. }, _) => {
            match member.split_once(".data/").filter(|(top, _)| !top.contains('/')).and_then(|(_, rest)| rest.split_once('/')) {
                None => vec![format!("{site}/{member}")],
                Some(("purelib" | "platlib", path)) => vec![format!("{site}/{path}")],
                Some(("data", path)) => vec![format!("{site}/../../../{path}")],
                Some(_) => Vec::new(),
            }
        }
    }
}
