//! Finds what the manifests of a project declare and its lock files lack, in the working tree or at a revision.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::{Catalogs, Declared, Locked, Manifest, OwnPackages, Place, is_script};
use quorate_lockfile::decode;
use quorate_proto::PackageType;
use serde_json::Value;

use crate::exclusion::matcher;
use crate::linked::{self, Linked};
use crate::locks::{project_of, script_of};
use crate::manifest::mentions;
use crate::names::{self, Family, Kind, lock_family};
use crate::search::Found;
use crate::{File, Origin};

/// Opens a file that the given dependency file leads to.
type Opener<'a> = &'a dyn Fn(&File, &Path) -> io::Result<Vec<u8>>;

/// One state of a project's manifests and lock files.
pub(crate) struct Coverage<'a> {
    open: Opener<'a>,
    manifests: BTreeMap<&'a Path, Manifest>,
    /// What the files declare from which a manifest takes its dependencies.
    included: BTreeMap<&'a Path, Vec<Declared>>,
    /// The catalogs, each with the file that defines them.
    catalogs: Vec<(&'a Path, Catalogs)>,
    locks: Vec<Lock<'a>>,
    own: BTreeMap<Family, OwnPackages>,
}

/// What the lock files lack to install one manifest.
#[derive(Default)]
pub(crate) struct Missing {
    /// The first of those lock files.
    pub(crate) lock: PathBuf,
    /// Each requirement, with the manifest that declares it.
    pub(crate) requirements: BTreeSet<(PathBuf, Declared)>,
    /// The [switches](Manifest::switches) of all manifests that are installed with it. A change to them can switch on such a requirement.
    pub(crate) switches: BTreeMap<PathBuf, Value>,
    /// The manifests of local dependencies that were read, apart from the members of the workspace.
    pub(crate) linked: BTreeSet<PathBuf>,
    /// The files of local dependencies whose requirements were not read.
    pub(crate) unread: BTreeSet<PathBuf>,
}

/// A lock file, which is parsed when it is first needed.
struct Lock<'a> {
    file: &'a File,
    family: Family,
    contents: OnceCell<Locked>,
}

impl<'a> Coverage<'a> {
    pub(crate) fn of(found: &'a Found, open: Opener<'a>) -> Self {
        let parsed = |file: &'a File| Some((file.path.as_path(), parse(&file.path, &open(file, &file.path).ok()?)?));
        let manifests: BTreeMap<_, _> = found.compared.iter().chain(&found.excluded_manifests).filter_map(parsed).collect();
        let mut own = BTreeMap::<_, OwnPackages>::new();
        for manifest in found.compared.iter().filter_map(|file| manifests.get(file.path.as_path())) {
            own.entry(family_of(manifest)).or_default().add(manifest);
        }
        let has = |path: &Path| found.files.iter().any(|file| file.path == path);
        let is_ignored_by_npm = |path: &Path| path.ends_with("package-lock.json") && has(&path.with_file_name("npm-shrinkwrap.json"));
        let lock = |file: &'a File| {
            let family = lock_family(&file.path).filter(|_| file.origin == Origin::Found && !is_ignored_by_npm(&file.path))?;
            Some(Lock { file, family, contents: OnceCell::new() })
        };
        let included = |file: &'a File| {
            let paths = requirement_files(&file.path, manifests.get(file.path.as_path())?);
            let texts: Vec<_> = paths.iter().filter_map(|path| decode(&open(file, path).ok()?)).collect();
            Some((file.path.as_path(), texts.iter().flat_map(|text| Manifest::of_requirements(text).declared()).collect()))
        };
        let included = found.compared.iter().chain(&found.excluded_manifests).filter_map(included).collect();
        let catalogs = manifests.iter().filter_map(|(path, manifest)| Some((*path, Catalogs::of(manifest)?))).collect();
        Self { open, manifests, included, catalogs, locks: found.files.iter().filter_map(lock).collect(), own }
    }

    /// Returns the ecosystem of a manifest, and the directory of its nearest lock file.
    pub(crate) fn project_of<'p>(&self, path: &'p Path) -> Option<(PackageType, &'p Path)> {
        let manifest = self.manifests.get(path)?;
        let has_lock = |directory: &&Path| self.locks_of(path).any(|lock| project_of(&lock.file.path) == *directory);
        Some((manifest.kind(), path.ancestors().find(has_lock)?))
    }

    /// Returns whether the manifest at `path` may install others that are not below its directory.
    pub(crate) fn may_lead_out(&self, path: &Path) -> bool {
        self.manifests.get(path).is_some_and(|manifest| {
            // The settings of cargo can name local directories too.
            manifest.kind() == PackageType::Cargo || !manifest.local_patterns().is_empty() || !manifest.local_dependencies().is_empty()
        })
    }

    /// Returns what is missing to install the manifest at `path`.
    ///
    /// The members of its workspace and its local dependencies count too, even if they are excluded from the scan or outside of it.
    pub(crate) fn missing(&self, path: &Path) -> Missing {
        let mut missing = Missing::default();
        let (Some((&path, manifest)), Some((kind, nearest))) = (self.manifests.get_key_value(path), self.project_of(path)) else {
            return missing;
        };
        let contents = |lock: &'_ Lock<'a>| self.contents(lock, kind);
        let mut locks: Vec<_> = self.locks_of(path).filter(|lock| path.starts_with(project_of(&lock.file.path))).collect();
        // A lock file further up counts if it names the manifest's directory.
        locks.retain(|lock| {
            project_of(&lock.file.path) == nearest
                || lock.member(path).is_some_and(|it| mentions(lock.contents.get_or_init(|| contents(lock)).text(), &it))
        });
        let Some(opener) = locks.first().map(|lock| lock.file) else { return missing };
        let open = |path: &Path| (self.open)(opener, path);
        let members = self.installed_with(path).into_iter().filter(|member| member.starts_with(nearest));
        let members: Vec<_> = members.map(|member| (member, linked::resolved(nearest, member, &self.manifests[member], &open))).collect();
        // npm only links a directory outside of the project, and installs nothing for it.
        let follows_links = path.parent() == Some(nearest) && !locks.iter().all(|lock| is_of_npm(&lock.file.path));
        let Linked { manifests: linked, unread } = if follows_links { Linked::of(nearest, &members, &open) } else { Linked::default() };
        missing = Missing { lock: opener.path.clone(), linked: linked.keys().cloned().collect(), unread, ..missing };
        let of_members = members.iter().map(|(member, its)| (*member, its, &self.declared_in(member) | &its.declared()));

        let mut own = self.own.get(&family_of(manifest)).cloned().unwrap_or_default();
        for its in linked.values() {
            own.add(its);
        }
        for (member, its, declared) in of_members.chain(linked.iter().map(|(other, its)| (other.as_path(), its, its.declared()))) {
            missing.switches.extend((kind != PackageType::Npm).then(|| (member.to_owned(), its.switches())));
            let place_in = |lock: &Lock<'_>| {
                let beside = self.manifests.iter().filter(|(root, _)| root.parent() == Some(project_of(&lock.file.path)));
                let beside = beside.filter(|(root, _)| **root == path || !(is_script(root) || is_script(path)));
                Some(Place { member: lock.member(member)?, manifest: its, roots: beside.map(|(_, root)| root).collect(), own: &own })
            };
            let places: Vec<_> =
                locks.iter().filter_map(|lock| Some((lock.contents.get_or_init(|| contents(lock)), place_in(lock)?))).collect();
            let is_covered = |declared: &Declared| places.iter().any(|(locked, place)| locked.covers(declared, place));
            missing
                .requirements
                .extend(declared.into_iter().filter(|declared| !is_covered(declared)).map(|declared| (member.to_owned(), declared)));
            if member == path && path.parent() == Some(nearest) && matches!(names::kind(path), Some(Kind::Manifest(_))) {
                let removed = places.iter().flat_map(|(locked, place)| locked.removed_overrides(&place.roots));
                missing.requirements.extend(removed.map(|declared| (member.to_owned(), declared)));
            }
        }
        missing
    }

    /// Returns what the manifest at `path` declares. All catalogs of its workspace count, because clients read catalogs from different files.
    fn declared_in(&self, path: &Path) -> BTreeSet<Declared> {
        let manifest = &self.manifests[path];
        let is_workspace = |directory: &&Path| self.manifests.contains_key(directory.join("pnpm-workspace.yaml").as_path());
        let top = self.project_of(path).and_then(|(_, project)| project.ancestors().find(is_workspace).or(Some(project)));
        let of_workspace = self.catalogs.iter().filter(|(file, _)| file.parent() == top);
        let through_catalogs = of_workspace.flat_map(|(_, catalogs)| catalogs.applied_to(manifest).declared());
        manifest.declared().into_iter().chain(through_catalogs).chain(self.included[path].iter().cloned()).collect()
    }

    /// Returns `path` and the manifests that it leads to, also through others.
    fn installed_with(&self, path: &'a Path) -> BTreeSet<&'a Path> {
        let mut reached = BTreeSet::from([path]);
        let mut left = vec![path];
        while let Some(path) = left.pop() {
            let manifest = &self.manifests[path];
            let directory = path.parent().unwrap_or(path);
            let patterns: Vec<_> = manifest.local_patterns().into_iter().map(anchored).collect();
            let Some(patterns) = matcher(Path::new(""), &patterns).ok().filter(|patterns| !patterns.is_empty()) else { continue };
            for (&other, its) in &self.manifests {
                let inner = other.strip_prefix(directory).ok().and_then(Path::parent);
                if its.kind() == manifest.kind()
                    && inner.is_some_and(|inner| patterns.matched(inner, true).is_ignore())
                    && reached.insert(other)
                {
                    left.push(other);
                }
            }
        }
        reached
    }

    /// Returns the lock files that may serve the manifest at `path`. A script has only its own, which serves no other manifest.
    fn locks_of(&self, path: &Path) -> impl Iterator<Item = &Lock<'a>> {
        let family = family_of(&self.manifests[path]);
        let script = is_script(path).then_some(path);
        self.locks.iter().filter(move |lock| lock.family == family && script_of(&lock.file.path).as_deref() == script)
    }

    fn contents(&self, Lock { file, .. }: &Lock<'_>, kind: PackageType) -> Locked {
        let open = |path: &Path| (self.open)(file, path);
        let text = open(&file.path).ok().and_then(|bytes| decode(&bytes)).unwrap_or_default();
        let entries = file.items_from(&open).ok().map(|items| items.into_iter().map(|item| item.entry).collect());
        Locked::new(kind, &file.path.file_name().unwrap_or_default().to_string_lossy(), &text, entries)
    }
}

impl Lock<'_> {
    /// Returns the directory of a manifest, relative to the project of this lock file.
    fn member(&self, manifest: &Path) -> Option<String> {
        Some(manifest.parent()?.strip_prefix(project_of(&self.file.path)).ok()?.to_string_lossy().replace('\\', "/"))
    }
}

pub(crate) fn parse(path: &Path, bytes: &[u8]) -> Option<Manifest> {
    Manifest::parse(&path.file_name()?.to_string_lossy(), &decode(bytes)?)
}

/// Returns the paths of the files from which the manifest at `path` takes its dependencies.
pub(crate) fn requirement_files(path: &Path, manifest: &Manifest) -> Vec<PathBuf> {
    manifest.requirement_files().into_iter().map(|name| path.with_file_name(name)).collect()
}

fn is_of_npm(lock: &Path) -> bool {
    lock.ends_with("package-lock.json") || lock.ends_with("npm-shrinkwrap.json")
}

const fn family_of(manifest: &Manifest) -> Family {
    match manifest.kind() {
        PackageType::Npm => Family::Npm,
        PackageType::Cargo => Family::Cargo,
        _ => Family::Python,
    }
}

/// Converts a pattern such as `./packages/*` or `!packages/old` into a line of a `.gitignore` file that matches the same directories.
fn anchored(pattern: &str) -> String {
    let (negation, pattern) = pattern.strip_prefix('!').map_or(("", pattern), |rest| ("!", rest));
    let mut parts = Vec::new();
    for part in pattern.split(['/', '\\']) {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    format!("{negation}/{}", parts.join("/"))
}
