//! Finds what the manifests of a JavaScript or Python project declare and its lock files lack, in the working tree or at a revision.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::{Catalogs, Declared, Locked, Manifest, OwnPackages, Place, Switches, is_script};
use quorate_lockfile::decode;
use quorate_proto::PackageType;

use crate::directories::matching;
use crate::linked::Linked;
use crate::locks::{project_of, script_of};
use crate::manifest::{mentions, read_manifest};
use crate::names::{self, Family, Kind, lock_family};
use crate::search::Found;
use crate::{File, Origin};

/// Opens a file that the given dependency file leads to.
type Opener<'a> = &'a dyn Fn(&File, &Path) -> io::Result<Vec<u8>>;

/// One state of a project's manifests and lock files.
pub(crate) struct Coverage<'a> {
    open: Opener<'a>,
    manifests: BTreeMap<&'a Path, Manifest>,
    /// The catalogs, each with the file that defines them.
    catalogs: Vec<(&'a Path, Catalogs)>,
    locks: Vec<Lock<'a>>,
    own: BTreeMap<Family, OwnPackages>,
}

/// What the lock files lack to install one manifest.
#[derive(Default)]
pub(crate) struct Missing {
    /// Those lock files. A finding names the first one.
    pub(crate) locks: Vec<PathBuf>,
    /// Each requirement, with the manifest that declares it.
    pub(crate) requirements: BTreeSet<(PathBuf, Declared)>,
    /// The packages in those lock files that are requirements files.
    pub(crate) pins: BTreeSet<String>,
    /// The switches of all manifests that are installed with it.
    pub(crate) switches: BTreeMap<PathBuf, Switches>,
    /// Its local dependencies, apart from the members of the workspace.
    pub(crate) linked: Linked,
}

/// A lock file, which is parsed when it is first needed.
struct Lock<'a> {
    file: &'a File,
    family: Family,
    contents: OnceCell<Locked>,
}

impl<'a> Coverage<'a> {
    pub(crate) fn of(found: &'a Found, open: Opener<'a>) -> Self {
        let parsed = |file: &'a File| Some((file.path.as_path(), read_manifest(&file.path, &|path| open(file, path))?));
        let mut manifests: BTreeMap<_, _> = found.compared.iter().chain(&found.excluded_manifests).filter_map(parsed).collect();
        for file @ File { path, .. } in Self::files_of_pip(found) {
            let levels = path.ancestors().skip(1).take_while(|directory| *directory != project_of(path)).count();
            let manifest = open(file, path).ok().and_then(|bytes| Manifest::of_pip_directories(&decode(&bytes)?, levels));
            manifests.extend(manifest.map(|manifest| (path.as_path(), manifest)));
        }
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
        let catalogs = manifests.iter().filter_map(|(path, manifest)| Some((*path, Catalogs::of(manifest)?))).collect();
        Self { open, manifests, catalogs, locks: found.files.iter().filter_map(lock).collect(), own }
    }

    /// Lists the requirements files. One that names local directories counts as a manifest too, because pip adds what they require.
    pub(crate) fn files_of_pip(found: &Found) -> impl Iterator<Item = &File> {
        found.files.iter().filter(|file| file.origin == Origin::Found && is_of_pip(&file.path))
    }

    pub(crate) fn manifest(&self, path: &Path) -> Option<&Manifest> {
        self.manifests.get(path)
    }

    /// Returns the directory of the nearest lock file of a JavaScript or Python manifest.
    pub(crate) fn project_of<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        self.manifests.get(path).filter(|manifest| manifest.kind() != PackageType::Cargo)?;
        path.ancestors().find(|directory| self.locks_of(path).any(|lock| project_of(&lock.file.path) == *directory))
    }

    /// Returns whether an installation starts with the manifest at `path`.
    pub(crate) fn is_root(&self, path: &Path) -> bool {
        is_of_pip(path) || path.parent() == self.project_of(path)
    }

    /// Returns whether files that the search does not compare may add to the requirements of the manifest at `path`.
    pub(crate) fn may_need_other_files(&self, path: &Path) -> bool {
        let manifest = &self.manifests[path];
        let installs_others = manifest.member_patterns().chain(manifest.local_dependencies()).next().is_some();
        manifest.has_dynamic_requirements() || (installs_others && self.is_root(path))
    }

    /// Returns what is missing to install the manifest at `path`.
    ///
    /// The members of its workspace and its local dependencies count too, even if they are excluded from the scan or outside of it.
    pub(crate) fn missing(&self, path: &Path) -> Missing {
        let mut missing = Missing::default();
        let (Some((&path, manifest)), Some(nearest)) = (self.manifests.get_key_value(path), self.project_of(path)) else {
            return missing;
        };
        let kind = manifest.kind();
        let locks = self.locks_for(path, nearest);
        let members = self.members_of(path, nearest);
        let linked = self.linked(path, self.open, &mut BTreeSet::new());
        let roots_of = |lock: &Lock<'_>| {
            let beside = self.manifests.iter().filter(|(root, _)| root.parent() == Some(project_of(&lock.file.path)));
            beside.filter(|(root, _)| **root == path || !(is_script(root) || is_script(path))).map(|(_, root)| root).collect()
        };
        let roots: Vec<Vec<&Manifest>> = locks.iter().copied().map(roots_of).collect();
        let of_members = members.iter().map(|(member, its)| (*member, *its, self.declared_in(member)));

        // pip takes only the packages of the directories that its file names.
        let mut own = self.own.get(&family_of(manifest)).filter(|_| !is_of_pip(path)).cloned().unwrap_or_default();
        for its in linked.manifests.values() {
            own.add(its);
        }
        let is_downloaded = |name: &str| locks.iter().any(|lock| self.contents(lock).downloads(name));
        for (member, its, mut declared) in
            of_members.chain(linked.manifests.iter().map(|(other, its)| (other.as_path(), its, its.declared())))
        {
            declared.retain(|declared| !(is_of_pip(path) && own.has_python_package(&declared.name)));
            missing.switches.extend((kind == PackageType::Pypi).then(|| (member.to_owned(), its.switches(&is_downloaded))));
            let place_in = |lock: &Lock<'_>, roots| Some(Place { member: lock.member(member)?, manifest: its, roots, own: &own });
            let places = locks.iter().zip(&roots).filter_map(|(lock, roots)| Some((self.contents(lock), place_in(lock, roots.clone())?)));
            let places: Vec<_> = places.collect();
            let is_covered = |declared: &Declared| places.iter().any(|(locked, place)| locked.covers(declared, place));
            missing
                .requirements
                .extend(declared.into_iter().filter(|declared| !is_covered(declared)).map(|declared| (member.to_owned(), declared)));
            if member == path && path.parent() == Some(nearest) && (is_script(path) || matches!(names::kind(path), Some(Kind::Manifest(_))))
            {
                let workspace: Vec<_> = members.iter().map(|(_, member)| *member).collect();
                for (locked, Place { roots, .. }) in &places {
                    let unresolved = locked.other_settings(&workspace, roots).into_iter();
                    missing.requirements.extend(unresolved.map(|declared| (member.to_owned(), declared)));
                }
            }
        }
        missing.pins = locks.iter().flat_map(|lock| self.contents(lock).requirement_names()).cloned().collect();
        Missing { locks: locks.iter().map(|lock| lock.file.path.clone()).collect(), linked, ..missing }
    }

    /// Lists the requirements files that may cover the manifest at `path`.
    pub(crate) fn requirements_files_of(&self, path: &Path) -> impl Iterator<Item = &Path> {
        let locks = self.project_of(path).map_or_default(|nearest| self.locks_for(path, nearest));
        locks.into_iter().map(|lock| lock.file.path.as_path()).filter(|lock| is_of_pip(lock))
    }

    /// Returns the lock files that may cover the manifest at `path`, whose nearest one is in the directory `nearest`.
    fn locks_for(&self, path: &Path, nearest: &Path) -> Vec<&Lock<'a>> {
        let mut locks: Vec<_> = self.locks_of(path).filter(|lock| path.starts_with(project_of(&lock.file.path))).collect();
        // A lock file further up counts if it names the manifest's directory.
        locks.retain(|lock| {
            project_of(&lock.file.path) == nearest || lock.member(path).is_some_and(|it| mentions(self.contents(lock).text(), &it))
        });
        // pip reads only requirements files, and uv reads none of them.
        let has_lock_of_uv = locks.iter().any(|lock| lock.file.path.ends_with("uv.lock"));
        locks.retain(|lock| is_of_pip(&lock.file.path) == is_of_pip(path) || !(is_of_pip(path) || has_lock_of_uv));
        locks.sort_by_key(|lock| lock.file.path != path);
        locks
    }

    /// Returns the manifests in the directory `nearest` that are installed with the one at `path`.
    fn members_of(&self, path: &'a Path, nearest: &Path) -> Vec<(&'a Path, &Manifest)> {
        let members = self.installed_with(path).into_iter().filter(|member| member.starts_with(nearest));
        members.map(|member| (member, &self.manifests[member])).collect()
    }

    /// Returns what a client reads besides the declarations of the project at `path`, apart from the manifests that were `seen` already.
    pub(crate) fn linked(&self, path: &Path, open: Opener<'_>, seen: &mut BTreeSet<PathBuf>) -> Linked {
        let found = self.manifests.get_key_value(path).zip(self.project_of(path)).filter(|_| self.is_root(path));
        let Some(((&path, _), project)) = found else { return Linked::default() };
        let (members, locks) = (self.members_of(path, project), self.locks_for(path, project));
        let has_lock = |name: &str| locks.iter().any(|lock| lock.file.path.ends_with(name));
        // npm only links a directory outside of the project, and Poetry installs nothing but its lock file.
        if locks.iter().all(|lock| is_of_npm(&lock.file.path)) || (has_lock("poetry.lock") && !has_lock("uv.lock")) {
            return Linked::default();
        }
        let open = |path: &Path| open(locks[0].file, path);
        let mut linked = Linked::of(project, &members, &open, seen);
        for (path, manifest) in members.iter().filter(|(_, manifest)| manifest.has_dynamic_requirements()) {
            linked.add_unknown_requirements(path, Some(manifest), &open);
        }
        linked
    }

    /// Returns what the manifest at `path` declares. All catalogs of its workspace count, because clients read catalogs from different files.
    fn declared_in(&self, path: &Path) -> BTreeSet<Declared> {
        let manifest = &self.manifests[path];
        let is_workspace = |directory: &&Path| self.manifests.contains_key(directory.join("pnpm-workspace.yaml").as_path());
        let top = self.project_of(path).and_then(|project| project.ancestors().find(is_workspace).or(Some(project)));
        let of_workspace = self.catalogs.iter().filter(|(file, _)| file.parent() == top);
        let through_catalogs = of_workspace.flat_map(|(_, catalogs)| catalogs.applied_to(manifest).declared());
        manifest.declared().into_iter().chain(through_catalogs).collect()
    }

    /// Returns `path` and the manifests that it leads to, also through others.
    fn installed_with(&self, path: &'a Path) -> BTreeSet<&'a Path> {
        let mut reached = BTreeSet::from([path]);
        let mut left = vec![path];
        while let Some(path) = left.pop() {
            let manifest = &self.manifests[path];
            // A JavaScript client treats a directory inside the project like a member, and installs its development dependencies.
            let directories = manifest.local_dependencies().into_iter().filter(|_| manifest.kind() == PackageType::Npm);
            let candidates = self.manifests.iter().filter(|(other, its)| its.kind() == manifest.kind() && !is_of_pip(other));
            let others = matching(path, manifest.member_patterns().chain(directories), candidates.map(|(other, _)| *other));
            let excluded = matching(path, manifest.excluded_members(), others.iter().copied());
            left.extend(others.into_iter().filter(|other| !excluded.contains(other) && reached.insert(other)));
        }
        reached
    }

    /// Returns the lock files that may serve the manifest at `path`. A script has only its own, which serves no other manifest.
    fn locks_of(&self, path: &Path) -> impl Iterator<Item = &Lock<'a>> {
        let family = family_of(&self.manifests[path]);
        let script = is_script(path).then_some(path);
        self.locks.iter().filter(move |lock| lock.family == family && script_of(&lock.file.path).as_deref() == script)
    }

    fn contents<'l>(&self, Lock { file, family, contents }: &'l Lock<'_>) -> &'l Locked {
        contents.get_or_init(|| {
            let kind = if *family == Family::Npm { PackageType::Npm } else { PackageType::Pypi };
            let open = |path: &Path| (self.open)(file, path);
            let text = open(&file.path).ok().and_then(|bytes| decode(&bytes)).unwrap_or_default();
            let entries = file.items_from(&open).ok().map(|items| items.into_iter().map(|item| item.entry).collect());
            Locked::new(kind, &file.path.file_name().unwrap_or_default().to_string_lossy(), &text, entries)
        })
    }
}

impl Lock<'_> {
    /// Returns the directory of a manifest, relative to the project of this lock file.
    fn member(&self, manifest: &Path) -> Option<String> {
        Some(manifest.parent()?.strip_prefix(project_of(&self.file.path)).ok()?.to_string_lossy().replace('\\', "/"))
    }
}

impl Missing {
    /// Returns the requirements that ask for extras of local packages.
    pub(crate) fn requested_extras(&self) -> BTreeSet<&String> {
        self.switches.values().flat_map(|switches| &switches.requested).collect()
    }
}

pub(crate) fn is_of_pip(path: &Path) -> bool {
    lock_family(path) == Some(Family::Python) && path.extension().is_some_and(|extension| extension == "txt")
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
