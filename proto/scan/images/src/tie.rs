//! Holds the files of an image against the members of published packages. Does no I/O. `rest` then sorts the other files.

mod activate;
mod inert;
mod rebuilt;
mod rest;
mod setting;
mod shim;
mod written;

use std::collections::{BTreeMap, HashMap, HashSet};

use quorate_proto::Digest;

use crate::Tree;
use crate::contents::Oddity;
use crate::installed::{DPKG, Installed, Kind, Origin};
use crate::layer::{self, Form, Node, has_code_name};
use crate::published::{Body, Listing, Member, Role};

/// The folders of a source distribution in which projects keep their modules.
const SOURCE_ROOTS: [&str; 4] = ["", "src/", "lib/", "python/"];

/// What is known about each path so far.
pub(crate) struct Ties<'t> {
    tree: &'t Tree,
    /// Files and links that equal a member of a package.
    tied: HashSet<&'t str>,
    /// Those that differ from one.
    differing: BTreeMap<&'t str, Oddity>,
    /// Those that equal a member which dpkg has diverted there. Another package may still object to them.
    diverted: HashSet<&'t str>,
    /// Those that the image gives to a package which could not be compared.
    claimed: HashSet<&'t str>,
    /// Those of them that it gives to a system package.
    of_system: HashSet<&'t str>,
    /// The folders of compared packages, in which every file needs an explanation. A single file may stand here too.
    closed: HashSet<&'t str>,
    /// The paths of the members of wheels within Debian packages, by their digests.
    inner: HashMap<Digest, Vec<String>>,
}

impl<'t> Ties<'t> {
    pub(crate) fn new(tree: &'t Tree) -> Self {
        Self {
            tree,
            tied: HashSet::new(),
            differing: BTreeMap::new(),
            diverted: HashSet::new(),
            claimed: HashSet::new(),
            of_system: HashSet::new(),
            closed: HashSet::new(),
            inner: HashMap::new(),
        }
    }

    /// Whether the package came within another one that was compared. Then it is only a part of that one.
    pub(crate) fn is_part(&self, installed: &Installed) -> bool {
        let Some((path, node)) = self.tree.get(&installed.record) else { return false };
        // Debian patches the pip that `venv` installs, and leaves its metadata as it is.
        let is_inner = self.is_inner(path, node)
            && installed.claimed(self.tree).iter().filter_map(|path| self.tree.get(path)).all(|(path, node)| {
                !node.is_code(path)
                    || self.is_inner(path, node)
                    || node.content().is_some_and(|it| matches!(it.form, Form::Bytecode { .. }) || self.is_launcher(it, installed))
            });
        !matches!(installed.kind, Kind::Deb { .. }) && (self.tied.contains(path) || is_inner)
    }

    /// Whether the image gives this package to a system package that could not be compared.
    pub(crate) fn is_of_system(&self, installed: &Installed) -> bool {
        !matches!(installed.kind, Kind::Deb { .. }) && self.of_system.contains(&*installed.record)
    }

    /// Notes a package whose published file is not at hand.
    pub(crate) fn claim(&mut self, installed: &Installed) {
        let paths: Vec<_> = installed.claimed(self.tree).iter().filter_map(|path| Some(self.tree.get(path)?.0)).collect();
        if matches!(installed.kind, Kind::Deb { .. }) {
            self.of_system.extend(&paths);
        }
        self.claimed.extend(paths);
    }

    /// Compares a package's members with the image. Returns how many are equal. A member that the image lacks is passed over.
    ///
    /// Another distribution's file and a source distribution cannot accuse. If the image differs from one, the error says so.
    pub(crate) fn compare(&mut self, installed: &Installed, listing: &Listing) -> Result<usize, String> {
        let (mut equal, mut differing) = (HashSet::new(), BTreeMap::new());
        let (diversions, mut displaced) = (self.diversions(installed), Vec::new());
        for member in &listing.members {
            let aside = self.put_aside(&diversions, member);
            self.diverted.extend(aside);
            for (path, node) in places(installed, member).iter().filter_map(|path| self.tree.get(path)) {
                // A folder may take the place of a link to one, and has its own files.
                if node.kind == layer::Kind::Folder {
                    continue;
                }
                if self.is_equal(path, node, &member.2) {
                    equal.insert(path);
                } else if aside.is_some() {
                    displaced.push(path);
                } else if let Some(oddity) = self.difference(installed, member, path, node) {
                    differing.insert(path, oddity);
                }
            }
        }
        equal.extend(self.cached_tarball(installed, listing));
        // The file in the place of a diverted one needs a package of its own.
        for path in displaced {
            self.differing.entry(path).or_insert(Oddity::Unowned);
        }
        if let Some(reason) = self.why_it_may_differ(installed, listing)
            && (equal.is_empty() || differing.values().any(|oddity| matches!(oddity, Oddity::Changed(_))))
        {
            // Only the image says that these files are a distribution's, so they need an explanation of their own.
            self.differing.extend(differing.into_keys().map(|path| (path, Oddity::Unowned)));
            return Err(reason);
        }
        if let Some(reason) = self.built_locally(installed, listing, &equal, &differing) {
            return Err(reason);
        }
        if listing.is_source() {
            self.check_build(installed, &equal).map_err(|what| format!("it was built from source, and {} {what}", listing.file.name))?;
        }
        for Member(name, role, body) in &listing.members {
            if let (Role::Inner, Body::File(digest)) = (role, body) {
                self.inner.entry(*digest).or_default().push(format!("/{name}"));
            }
        }
        self.close(installed, listing, &equal);
        self.differing.extend(differing);
        self.tied.extend(&equal);
        Ok(equal.len())
    }

    /// The paths that dpkg has diverted for this package, each with its new path. That may only add an ending which runs nothing.
    fn diversions(&self, installed: &Installed) -> HashMap<&'t str, &'t str> {
        let text = self.tree.text(&format!("{DPKG}/diversions")).filter(|_| matches!(installed.kind, Kind::Deb { .. }));
        let lines: Vec<_> = text.unwrap_or_default().lines().map(|line| line.trim_start_matches('/')).collect();
        let is_beside = |from, to: &str| to.strip_prefix(from).is_some_and(|ending| ending.starts_with('.') && !ending.contains('/'));
        let entries = lines.as_chunks().0.iter().filter(|[from, to, by]| *by != installed.package.name() && is_beside(*from, to));
        entries.filter(|[_, to, _]| !has_code_name(to)).map(|[from, to, _]| (*from, *to)).collect()
    }

    /// The path to which a member was diverted, if it is unchanged there.
    fn put_aside(&self, diversions: &HashMap<&str, &str>, Member(name, _, body): &Member) -> Option<&'t str> {
        let (path, node) = self.tree.get(diversions.get(name.as_str())?)?;
        self.is_equal(path, node, body).then_some(path)
    }

    /// The copy of the published file that Yarn 1 keeps among a package's files in its cache.
    fn cached_tarball(&self, installed: &Installed, listing: &Listing) -> Option<&'t str> {
        let Kind::Npm { folder } = &installed.kind else { return None };
        let (path, node) = self.tree.get(&format!("{folder}/.yarn-tarball.tgz"))?;
        (node.content()?.digest == listing.file.digest).then_some(path)
    }

    /// Why an honest image may differ from this published file. `None` if it may not.
    fn why_it_may_differ(&self, installed: &Installed, listing: &Listing) -> Option<String> {
        if let Some(other) = listing.foreign_to(installed) {
            let own = installed.package.namespace();
            return Some(format!(
                "only the file of {other} is at hand, and it differs: name an archive of {own} with `--registry apt=URL`"
            ));
        }
        let Kind::Wheel { site, .. } = &installed.kind else { return None };
        let settings = self.tree.text(&format!("{site}/../../../pyvenv.cfg"))?;
        let is_seed = matches!(installed.package.name(), "pip" | "setuptools") && settings.lines().any(|line| line == "home = /usr/bin");
        is_seed.then(|| {
            "it differs from the index's wheel, as the one does that a distribution's `venv` installs: upgrade or remove it".to_owned()
        })
    }

    fn is_equal(&self, path: &str, node: &Node, body: &Body) -> bool {
        match (body, &node.kind) {
            (Body::Link(published), layer::Kind::Link(target)) => published == target,
            (Body::Link(_), _) => false,
            (Body::File(digest), _) => self.tree.file(path).is_some_and(|(_, content)| content.digest == *digest),
            (Body::Script(rest), _) => self.tree.file(path).is_some_and(|(_, content)| written::is_script(content, rest)),
        }
    }

    /// What it means that a file differs from a member. `None` if the member says nothing against it.
    fn difference(&self, installed: &Installed, Member(_, role, body): &Member, path: &str, node: &Node) -> Option<Oddity> {
        let package = installed.package.clone();
        let content = self.tree.file(path).map(|(_, content)| content);
        match (role, body) {
            (Role::Rewritten | Role::Source, _) => None,
            (_, Body::Script(_)) if content.is_some_and(written::is_wrapped) => Some(Oddity::Unowned),
            _ if package.name() == "base-files" && content.is_some_and(|content| setting::is_plain_release(path, content)) => {
                Some(Oddity::Configured(package))
            }
            (Role::Setting, _) if node.is_code(path) || !setting::is_plain(path, node) => Some(Oddity::Unowned),
            (Role::Setting, _) => Some(Oddity::Configured(package)),
            _ => Some(Oddity::Changed(package)),
        }
    }

    /// Checks that each module of a wheel that was built from source equals a member of the source distribution.
    fn check_build(&mut self, installed: &Installed, equal: &HashSet<&str>) -> Result<(), String> {
        let recorded = installed.claimed(self.tree);
        let modules = recorded.iter().filter(|path| !path.contains(".dist-info/") && !path.contains("/../"));
        let modules = modules.filter(|path| crate::bytecode::source_of(path).is_none()).filter_map(|path| self.tree.get(path));
        let others: Vec<_> = modules.map(|(path, _)| path).filter(|path| !equal.contains(path)).collect();
        self.differing.extend(others.iter().map(|path| (*path, Oddity::Unowned)));
        match others.first() {
            Some(path) => Err(format!("does not have the bytes of /{path}")),
            None if equal.is_empty() => Err("has none of its files".to_owned()),
            None => Ok(()),
        }
    }

    /// Notes the folders of a compared package. Debian's packages share theirs.
    fn close(&mut self, installed: &Installed, listing: &Listing, equal: &HashSet<&'t str>) {
        let (info, _) = installed.record.rsplit_once('/').unwrap_or_default();
        let mut closed = HashSet::new();
        match &installed.kind {
            Kind::Deb { .. } => {}
            Kind::Npm { folder } => closed.extend([folder.clone()]),
            Kind::Wheel { site, .. } => {
                let tops = equal.iter().filter_map(|path| Some(path.strip_prefix(site)?.trim_start_matches('/').split_once('/')?.0));
                // `pip install --target` puts the scripts of all packages there.
                closed.extend(tops.filter(|top| *top != "bin").map(|top| format!("{site}/{top}")));
            }
        }
        if listing.is_source() {
            // The build writes the metadata. Of that, only the entry points make code run.
            closed.remove(info);
            closed.insert(format!("{info}/entry_points.txt"));
        }
        self.closed.extend(closed.iter().filter_map(|path| Some(self.tree.get(path)?.0)));
    }

    /// Ties the scripts that an installer wrote for a wheel's entry points, and the search path of an own project.
    pub(crate) fn tie_launchers(&mut self, installed: &Installed) {
        let recorded = installed.claimed(self.tree);
        // `pip install --target` moves the scripts into `bin` of its folder, and leaves `RECORD` as it is.
        let moved: Vec<_> =
            recorded.iter().filter_map(|path| path.split_once("/../../bin/")).map(|(site, name)| format!("{site}/bin/{name}")).collect();
        for (path, node) in recorded.iter().chain(&moved).filter_map(|path| self.tree.get(path)) {
            let is_editable = |content| installed.origin == Origin::Own && written::is_search_path(path, content);
            if node.content().is_some_and(|content| self.is_launcher(content, installed) || is_editable(content)) {
                self.tied.insert(path);
            }
        }
    }

    fn is_launcher(&self, script: &layer::Content, installed: &Installed) -> bool {
        let points = self.tree.text(&installed.record.replace("/METADATA", "/entry_points.txt"));
        points.is_some_and(|points| written::is_launcher(script, points))
    }

    fn is_inner(&self, path: &str, node: &Node) -> bool {
        let names = node.content().and_then(|content| self.inner.get(&content.digest));
        names.is_some_and(|names| names.iter().any(|name| path.ends_with(name)))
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
        (Kind::Wheel { .. }, Role::Source) if member.ends_with(".egg-info/entry_points.txt") => {
            vec![installed.record.replace("/METADATA", "/entry_points.txt")]
        }
        (Kind::Wheel { site, .. }, Role::Source) => {
            SOURCE_ROOTS.iter().filter_map(|root| member.strip_prefix(root)).map(|path| format!("{site}/{path}")).collect()
        }
        // Installers add to `RECORD`.
        (Kind::Wheel { .. }, _) if member.ends_with(".dist-info/RECORD") => Vec::new(),
        (Kind::Wheel { site, .. }, _) => {
            match member.split_once(".data/").filter(|(top, _)| !top.contains('/')).and_then(|(_, rest)| rest.split_once('/')) {
                None => vec![format!("{site}/{member}")],
                Some(("purelib" | "platlib", path)) => vec![format!("{site}/{path}")],
                Some(("data", path)) => vec![format!("{site}/../../../{path}")],
                Some(("scripts", path)) if site.ends_with("-packages") => vec![format!("{site}/../../../bin/{path}")],
                Some(("scripts", path)) => vec![format!("{site}/bin/{path}")],
                Some(_) => Vec::new(),
            }
        }
    }
}
