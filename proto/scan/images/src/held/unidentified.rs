//! What an image has that may be or contain a package, and that could not be identified.
//!
//! This module reports what is known about each such thing. The caller decides whether it matters for a list.

mod owners;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use quorate_proto::Purl;

pub use super::java::Classes;
use super::java::{self, Jar};
use super::survey::{Records, Survey, python};
use super::{Held, Holding, locks, system};
use crate::Tree;
use crate::installed::{self, Installed};
use crate::layer::Kind;
use owners::{Owner, Owners};

/// The types of package URLs that something may be or contain. Empty means any.
pub(super) type Ecosystems = &'static [&'static str];

pub(super) const ANY: Ecosystems = &[];
pub(super) const CARGO: Ecosystems = &["cargo"];
pub(super) const GEM: Ecosystems = &["gem"];
pub(super) const GO: Ecosystems = &["golang"];
pub(super) const MAVEN: Ecosystems = &["maven"];
pub(super) const NPM: Ecosystems = &["npm"];
pub(super) const PYPI: Ecosystems = &["pypi"];

/// A file or directory that may be or contain a package.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unidentified {
    /// Its path. `!/` joins the names within archives.
    pub path: String,
    /// Why it is not identified.
    pub reason: String,
    /// The types of the package URLs that it may be or contain. Empty means any.
    pub ecosystems: &'static [&'static str],
    /// What is known about it.
    pub known: Known,
    /// Whether it is damaged, unsupported or past a limit. Otherwise it was read, but does not name its release.
    pub is_unread: bool,
    /// Whether it belongs to an identified package or to a language runtime. Never true if `ecosystems` is empty.
    pub is_in_package: bool,
}

/// What is known about something that is not identified.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Known {
    /// It may be or contain any package of its ecosystems.
    Nothing,
    /// It is this package, in an unknown version.
    Package(Purl),
    /// It may be one of some packages, and no other.
    Hints {
        /// The packages that its name or its metadata suggest.
        names: Vec<Candidate>,
        /// Its Java classes.
        classes: Classes,
    },
}

/// A package that something may be.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Candidate {
    /// The name, without a Maven group or a distribution.
    pub name: String,
    /// The version. `None` if it may be any.
    pub version: Option<String>,
}

impl Candidate {
    pub(super) fn new(name: &str, version: Option<&str>) -> Self {
        Self { name: name.to_owned(), version: version.map(str::to_owned) }
    }
}

impl Known {
    pub(super) fn one_of(names: Vec<Candidate>) -> Self {
        Self::Hints { names, classes: Classes::default() }
    }

    pub(super) fn maybe(name: &str, version: Option<&str>) -> Self {
        Self::one_of(vec![Candidate::new(name, version)])
    }

    /// A name that is not valid rules nothing out.
    pub(super) fn package(package_type: &str, name: &str) -> Self {
        Purl::of(package_type, name, None).map_or(Self::Nothing, Self::Package)
    }
}

impl Unidentified {
    pub(super) fn new(path: &str, reason: &str, ecosystems: Ecosystems, known: Known) -> Self {
        Self { path: path.to_owned(), reason: reason.to_owned(), ecosystems, known, is_unread: false, is_in_package: false }
    }

    pub(super) fn unread(path: &str, reason: &str, ecosystems: Ecosystems) -> Self {
        Self { is_unread: true, ..Self::new(path, reason, ecosystems, Known::Nothing) }
    }

    /// The same thing, with the path of what contains it in front of its own.
    pub(super) fn within(self, outer: &str) -> Self {
        Self { path: format!("{outer}{}", self.path), ..self }
    }

    /// Roughly the memory that it takes.
    pub(super) fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.path.len() + self.reason.len()
    }

    /// Takes into account which package has the file.
    fn owned_by(self, owner: Option<Owner>) -> Self {
        let Some(owner) = owner else { return self };
        // A distribution's archives and Python modules are identified by its package. Its programs still link libraries statically.
        let is_program = self.ecosystems == GO || self.ecosystems == CARGO;
        let is_explained = owner == Owner::System && !is_program && self.known == Known::Nothing;
        let known = if is_explained { Known::one_of(java::candidates(&self.path)) } else { self.known };
        Self { known, is_in_package: !self.ecosystems.is_empty(), ..self }
    }
}

/// Everything in an image that may be or contain a package, and that neither [`installed::all`] nor [`super::all`] identifies.
pub fn all(tree: &Tree) -> Vec<Unidentified> {
    let installed = installed::all(tree);
    let held = super::all(tree);
    let owners = Owners::of(tree, &installed);
    let found = in_directories(tree, &installed, &held).into_iter().chain(in_files(tree, &owners));
    let owned = found.filter_map(|one| {
        let owner = owners.of_path(&one.path);
        // The scripts of an identified package are its own code.
        (owner.is_none() || one.reason != python::LOOSE).then(|| one.owned_by(owner))
    });
    let releases = held.iter().filter_map(|held| if let Holding::Release(release) = &held.holding { Some(release) } else { None });
    let locked = locks::unidentified(tree, installed.iter().map(|one| &one.package).chain(releases));
    let locked = locked.into_iter().filter(|one| owners.of_path(&one.path).is_none());
    let mut all: Vec<_> = owned.chain(locked).chain(system::unidentified(tree, &held)).chain(held.iter().filter_map(unread)).collect();
    all.sort_by(|a, b| a.path.cmp(&b.path));
    all.dedup();
    all
}

fn unread(held: &Held) -> Option<Unidentified> {
    match &held.holding {
        // `system` reports the entries of apk with their names.
        Holding::NotRead(reason) if reason == super::APK_ENTRY_FAULT => None,
        Holding::NotRead(reason) => Some(Unidentified::unread(&held.path, reason, ANY)),
        Holding::ForeignDatabase => Some(Unidentified::unread(&held.path, super::RPM_FAULT, system::RPM)),
        Holding::Release(_) | Holding::Archive(_) | Holding::NamelessJar => None,
    }
}

/// What the search of each archive and program has left open.
fn in_files(tree: &Tree, owners: &Owners<'_>) -> Vec<Unidentified> {
    // A store may keep a jar under its digest, and only a link has its name.
    let mut link_names = BTreeMap::<_, Vec<_>>::new();
    for (link, _) in tree.nodes().filter(|(path, node)| matches!(node.kind, Kind::Link(_)) && java::has_jar_name(path)) {
        if let Some((real, _)) = tree.file(link) {
            link_names.entry(real).or_default().push(link);
        }
    }
    let mut all = Vec::new();
    for (path, inside) in tree.nodes().filter_map(|(path, node)| Some((path, node.content()?.inside.as_deref()?))) {
        let file = format!("/{path}");
        let is_packaged = owners.of_path(&file) == Some(Owner::System);
        all.extend(inside.unidentified.iter().map(|one| one.clone().within(&file)));
        all.extend(inside.jars.iter().flat_map(|(place, jar): &(String, Jar)| {
            let links = link_names.get(path).filter(|_| place.is_empty()).map_or(&[][..], Vec::as_slice);
            jar.unidentified(&format!("{file}{place}"), links, is_packaged)
        }));
    }
    all
}

/// The package directories without usable metadata, under their real paths and under those that links give them.
fn in_directories(tree: &Tree, installed: &[Installed], held: &[Held]) -> Vec<Unidentified> {
    let mut survey = Survey::default();
    let mut followed = HashSet::new();
    for (path, node) in tree.nodes().filter(|(path, node)| node.kind != Kind::Folder && !system::is_read(path)) {
        if node.content().is_some() || tree.file(path).is_some() {
            survey.see(path);
            continue;
        }
        survey.see(&format!("{path}/"));
        let target = tree.get(&format!("{path}/.")).map(|(real, _)| real);
        if let Some(real) = target.filter(|real| Survey::is_renamed_by(path, real) && followed.insert(*real)) {
            for (below, _) in tree.below(real).filter(|(_, node)| node.kind != Kind::Folder) {
                survey.see(&format!("{path}{}", &below[real.len()..]));
            }
        }
    }
    let releases = held.iter().filter(|held| matches!(held.holding, Holding::Release(_))).map(|held| held.path[1..].to_owned());
    let identified: BTreeSet<_> = installed.iter().map(|one| one.record.clone()).chain(releases).collect();
    let records = Records { text: &|path| tree.text(path), identified: &identified };
    let classes = survey.class_directories(&records).into_iter().flat_map(|(root, jar)| jar.unidentified(root, &[], false));
    survey.unidentified(&records).into_iter().chain(classes).map(|one| one.within("/")).collect()
}
