//! Searches folders for dependency files. See `docs/reference/scan.md`, section "Choose what to scan".

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::Gitignore;
use ignore::{DirEntry, WalkBuilder};
use quorate_lockfile::client_settings::is_settings_file;
use quorate_lockfile::declared::is_lock_of_uv;
use quorate_lockfile::project::{NAMES, Open};

use crate::actions::{ActionFile, ActionSource, repository_of};
use crate::boundary::Boundary;
use crate::exclusion::{Exclusion, matcher};
use crate::ignored::IgnoreFiles;
use crate::locks::{Locks, script_of};
use crate::names::{Kind, is_installed_by_yarn, is_look_alike, is_no_project, is_searched_lock, is_unknown_lock, kind};
use crate::read::is_missing;
use crate::sparse::{LeftOut, Sparse};
use crate::tracked::Tracked;
use crate::{File, Origin, open_regular, workspace};

const HERE: &str = ".";

const POM: &str = "a pom.xml cannot be read: audit the output of `mvn dependency:list` in its place, and pass --exclude";
const FOREIGN: &str = "files of this format cannot be read: audit a bill of materials in its place, and pass --exclude";
const NO_LOCK: &str = "it has dependencies that no lock file pins in or above its directory: make or update one, or scan its whole workspace. \
    If it is only a local dependency of another project, name its directory in --exclude";
const MAYBE_TRACKED: &str =
    "it must be scanned if git tracks it, but `git ls-files` fails in its checkout: fix that error, or pass --exclude";

/// Why a folder could not be searched.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// A folder has no file with a known name.
    #[error(
        "`{}` has no lock file, such as package-lock.json, pnpm-lock.yaml, yarn.lock, uv.lock, poetry.lock, requirements.txt, Cargo.lock, \
         go.sum or gradle.lockfile: run the command in your project, or name a lock file or an SBOM",
        std::path::absolute(.0).as_deref().unwrap_or(.0).display()
    )]
    NoFile(PathBuf),
    /// A pattern is not valid.
    #[error("a pattern of --exclude, or of `exclude` in quorate.toml, is not valid")]
    Pattern(#[source] ignore::Error),
}

/// The files among `paths`, and the dependency files at any depth of the folders among them. Without paths, those of the current folder.
pub fn find(paths: &[PathBuf], excluded: &[String]) -> Result<Vec<File>, SearchError> {
    Search::new(paths, excluded).find()
}

/// The paths to search, and what to look for in them.
#[derive(Debug, Clone, Copy)]
pub struct Search<'a> {
    pub(crate) paths: &'a [PathBuf],
    excluded: &'a [String],
    includes_actions: bool,
    exclusion: Option<&'a Exclusion>,
    /// Whether the files are compared with a revision, for which those outside of a sparse checkout count too.
    is_for_changes: bool,
}

/// What a search has found below one root.
#[derive(Default)]
pub(crate) struct Found {
    /// The dependency files.
    pub(crate) files: Vec<File>,
    /// The files in which a change can decide what is installed without adding a package: manifests, settings and some lock files.
    pub(crate) compared: Vec<File>,
    /// The files beside a manifest that the scan does not read, although their names suggest that a client does.
    pub(crate) look_alikes: Vec<File>,
    /// The manifests that the project's settings exclude. Another manifest can still make them a part of its installation.
    pub(crate) excluded_manifests: Vec<File>,
    /// The dependency files that the project's settings exclude, and those of vendored packages.
    pub(crate) excluded: Vec<File>,
    /// The submodules that are not checked out, each with its absolute path and its commit.
    pub(crate) absent_submodules: Vec<(PathBuf, String)>,
    /// The files that a sparse checkout leaves out.
    pub(crate) sparse: Sparse,
}

impl<'a> Search<'a> {
    /// Starts a search for dependency files in `paths`, or in the current directory. `excluded` has patterns of `.gitignore`.
    pub const fn new(paths: &'a [PathBuf], excluded: &'a [String]) -> Self {
        Self { paths, excluded, includes_actions: false, exclusion: None, is_for_changes: false }
    }

    /// Sets whether directories are also searched for workflows and action manifests. One that is among the paths is always read.
    #[must_use]
    pub const fn with_actions(self, includes_actions: bool) -> Self {
        Self { includes_actions, ..self }
    }

    /// Leaves out the files in directories that the project's settings exclude. One that is among the paths is always read.
    #[must_use]
    pub const fn without(self, exclusion: &'a Exclusion) -> Self {
        Self { exclusion: Some(exclusion), ..self }
    }

    /// Returns the files among the paths, and those at any depth of the directories among them.
    pub fn find(self) -> Result<Vec<File>, SearchError> {
        self.find_and_count_excluded().map(|(files, _)| files)
    }

    /// Like [`Self::find`], but also returns the number of files that [`Self::without`] has left out.
    pub fn find_and_count_excluded(self) -> Result<(Vec<File>, usize), SearchError> {
        let found: Vec<_> = self.roots()?.iter().map(Root::files).collect();
        let excluded = found.iter().map(|found| found.excluded.len()).sum();
        let files: Vec<_> = found.into_iter().flat_map(|found| found.files).collect();
        if files.is_empty() && excluded == 0 { Err(SearchError::no_file(self.paths)) } else { Ok((files, excluded)) }
    }

    pub(crate) const fn for_changes(self) -> Self {
        Self { is_for_changes: true, ..self }
    }

    pub(crate) fn roots(self) -> Result<Vec<Root>, SearchError> {
        if self.paths.is_empty() {
            return Ok(vec![Root { is_default: true, ..self.root(Path::new(HERE))? }]);
        }
        self.paths.iter().map(|path| self.root(path)).collect()
    }

    pub(crate) fn root(self, path: &Path) -> Result<Root, SearchError> {
        let Self { includes_actions, is_for_changes, .. } = self;
        let exclusion = self.exclusion.cloned().unwrap_or_default();
        Ok(Root { exclusion, includes_actions, is_for_changes, ..Root::new(path, self.excluded)? })
    }
}

impl SearchError {
    pub(crate) fn no_file(paths: &[PathBuf]) -> Self {
        Self::NoFile(paths.first().map_or_else(|| HERE.into(), PathBuf::clone))
    }
}

/// A path that the user has named, or the current folder.
pub(crate) struct Root {
    pub(crate) path: PathBuf,
    /// The patterns of `--exclude`. `None` if the path is not a folder.
    pub(crate) excluded: Option<Gitignore>,
    patterns: Vec<String>,
    boundary: Boundary,
    exclusion: Exclusion,
    is_default: bool,
    includes_actions: bool,
    is_for_changes: bool,
}

impl Root {
    pub(crate) fn new(path: &Path, excluded: &[String]) -> Result<Self, SearchError> {
        let matcher = path.is_dir().then(|| matcher(path, excluded)).transpose()?;
        Ok(Self {
            path: path.to_owned(),
            excluded: matcher,
            patterns: excluded.to_vec(),
            boundary: Boundary::around(path),
            exclusion: Exclusion::default(),
            is_default: false,
            includes_actions: false,
            is_for_changes: false,
        })
    }

    /// Its files in the working tree.
    pub(crate) fn files(&self) -> Found {
        let Some(excluded) = &self.excluded else {
            let file = |path, origin| File::new(path, origin, self.boundary.clone());
            let open = |path: &Path| if path == self.path { open_regular(path) } else { self.boundary.open(path) };
            let members = workspace::files(&self.path, &open).into_iter().map(|path| file(path, Origin::Found));
            let workflow = ActionFile::of_named(&self.path).map(|kind| self.with_actions(&self.path, Origin::Named, kind));
            let files = [workflow.unwrap_or_else(|| file(self.path.clone(), Origin::Named))].into_iter().chain(members).collect();
            let compared = (self.is_for_changes && is_searched_lock(&self.path)).then(|| file(self.path.clone(), Origin::Named));
            return Found { files, compared: compared.into_iter().collect(), ..Found::default() };
        };
        let Walk { mut found, checkouts } = walk(&self.path, excluded.clone(), Skip::Ignored);
        found.extend(self.usual().filter(|path| path.exists()));
        let mut maybe_tracked = BTreeSet::new();
        let mut absent = Absent::default();
        let mut unlisted: BTreeSet<_> = checkouts.into_iter().chain([self.path.clone()]).collect();
        // A submodule sorts after the checkout that contains it, so each directory is listed once.
        while let Some(directory) = unlisted.pop_first() {
            match self.add_tracked(&directory, &mut found, &mut absent) {
                Some(submodules) => unlisted.extend(submodules),
                None => maybe_tracked.extend(walk(&directory, excluded.clone(), Skip::OnlyExcluded).found),
            }
        }
        let is_unlisted = |path: &PathBuf| is_read(path) && self.wants(path) && !found.contains(path);
        let maybe_tracked = maybe_tracked.into_iter().filter(|path| is_unlisted(path) && !self.exclusion.matches(&self.path, path));
        let sparse = Sparse(Arc::new(absent.files));
        let mut all = self.files_among(&found, &|path| sparse.or_from_git(path, self.boundary.open(path)));
        all.files.extend(maybe_tracked.map(|path| File::new(path, Origin::Unreadable(MAYBE_TRACKED), self.boundary.clone())));
        all.files
            .iter_mut()
            .chain(&mut all.compared)
            .chain(&mut all.excluded_manifests)
            .chain(&mut all.look_alikes)
            .for_each(|file| file.sparse = sparse.clone());
        Found { absent_submodules: absent.submodules, sparse, ..all }
    }

    /// Sorts the paths that were found below this root.
    pub(crate) fn files_among(&self, found: &BTreeSet<PathBuf>, open: Open<'_>) -> Found {
        // A workflow can have the name of a dependency file, and is then read as both.
        let others = found.iter().filter(|path| kind(path).is_some() || !has_known_name(path));
        let mut files = sorted_out(&others.cloned().collect(), open, &self.boundary);
        files.extend(found.iter().filter_map(|path| Some(self.with_actions(path, Origin::Found, self.action_file(path)?))));
        let is_of_uv =
            |path: &&PathBuf| is_unknown_lock(path) && open(path).is_ok_and(|bytes| is_lock_of_uv(&String::from_utf8_lossy(&bytes)));
        files.extend(found.iter().filter(is_of_uv).map(|path| self.file_at(path.clone())));
        let is_excluded =
            |file: &File| self.exclusion.matches(&self.path, &file.path) || self.exclusion.is_vendored(&self.path, &file.path, found, open);
        let excluded = files.extract_if(.., |file| is_excluded(file)).collect();
        let is_compared =
            |path: &&PathBuf| is_settings_file(path) || is_searched_lock(path) || matches!(kind(path), Some(Kind::Manifest(_)));
        let compared = found.iter().filter(is_compared).cloned().chain(files.iter().filter_map(|file| script_of(&file.path)));
        let compared = compared.filter(|_| self.is_for_changes).map(|path| self.file_at(path));
        let (mut excluded_manifests, compared): (Vec<_>, Vec<_>) = compared.partition(is_excluded);
        excluded_manifests.retain(|file| matches!(kind(&file.path), Some(Kind::Manifest(_))));
        let manifests = compared.iter().filter(|file| matches!(kind(&file.path), Some(Kind::Manifest(_))));
        let projects: BTreeSet<_> = manifests.map(|file| file.path.parent()).collect();
        let is_of_project = |path: &Path| projects.contains(&path.parent()) || (self.is_for_changes && is_installed_by_yarn(path));
        let is_unread = |path: &&PathBuf| is_look_alike(path) && is_of_project(path) && files.iter().all(|file| file.path != **path);
        let look_alikes = found.iter().filter(is_unread).map(|path| self.file_at(path.clone())).filter(|file| !is_excluded(file)).collect();
        Found { files, compared, look_alikes, excluded_manifests, excluded, ..Found::default() }
    }

    /// Returns a file of this root's project that the user did not name.
    pub(crate) fn file_at(&self, path: PathBuf) -> File {
        let boundary = self.boundary.of_found(&path);
        File::new(path, Origin::Found, boundary)
    }

    fn action_file(&self, path: &Path) -> Option<ActionFile> {
        self.includes_actions.then(|| ActionFile::of_found(path, &self.path))?
    }

    /// Returns a workflow or manifest. Its project begins where its local paths do, also without a checkout.
    fn with_actions(&self, path: &Path, origin: Origin, kind: ActionFile) -> File {
        let actions = Some(ActionSource { kind, root: self.path.clone(), excluded: self.patterns.clone() });
        File { actions, ..File::new(path.to_owned(), origin, Boundary::around(&repository_of(path))) }
    }

    /// Adds the dependency files that git tracks below a directory of this root, and returns the submodules below it. Returns `None` if
    /// git fails.
    ///
    /// `.gitignore` has no effect on a tracked file, which is merged and installed like any other.
    fn add_tracked(&self, directory: &Path, found: &mut BTreeSet<PathBuf>, absent: &mut Absent) -> Option<Vec<PathBuf>> {
        let real = directory.canonicalize().ok()?;
        let tracked = Tracked::around(&real).ok()?;
        let spelt = |path: &Path| Some(directory.join(path.strip_prefix(&real).ok()?));
        let is_left_out = |path: &Path| self.is_for_changes && tracked.left_out.contains_key(path);
        let wanted = |real: &Path| spelt(real).filter(|path| self.wants(path) && (is_left_out(real) || is_file_or_unknown(path)));
        found.extend(tracked.files.iter().filter_map(|path| wanted(path)));
        // A link can give a file the path of a dependency file, while its real path is excluded, is outside the root, or has no known name.
        for link in tracked.links.iter().filter(|link| link.starts_with(&real)) {
            let hidden =
                tracked.behind(link).into_iter().filter(|(file, _)| wanted(file).is_none_or(|it| self.exclusion.matches(&self.path, &it)));
            found.extend(hidden.filter_map(|(_, through_link)| wanted(&through_link)));
        }
        absent.files.extend(tracked.left_out.into_iter().filter(|_| self.is_for_changes));
        absent
            .submodules
            .extend(tracked.absent_submodules.into_iter().filter(|(path, _)| spelt(path).is_some_and(|it| !self.excludes(&it))));
        let submodules = tracked.submodules.iter().filter(|path| !path.is_symlink()).filter_map(|path| spelt(path));
        Some(submodules.filter(|path| path != directory).collect())
    }

    /// Whether a tracked file below this root is a dependency file or a client's settings, and the user has not excluded it.
    pub(crate) fn wants(&self, path: &Path) -> bool {
        let kind = kind(path);
        if self.excluded.is_none()
            || (kind.is_none()
                && !is_settings_file(path)
                && !is_unknown_lock(path)
                && !is_look_alike(path)
                && self.action_file(path).is_none())
        {
            return false;
        }
        // Projects that commit their installed packages also commit each package's manifest, which nothing is installed from.
        !self.excludes(path) && (matches!(kind, Some(Kind::Lock(_))) || !self.folders_above(path).any(is_no_project))
    }

    /// Returns whether a pattern of `--exclude` matches a file below this root, or one of the directories that contain it.
    pub(crate) fn excludes(&self, path: &Path) -> bool {
        let Some(excluded) = self.excluded.as_ref().filter(|_| path.starts_with(&self.path)) else { return false };
        excluded.matched(path, false).is_ignore() || self.folders_above(path).any(|folder| excluded.matched(folder, true).is_ignore())
    }

    /// Returns whether `--exclude` or the project's settings exclude a file.
    pub(crate) fn leaves_out(&self, path: &Path) -> bool {
        self.excludes(path) || self.exclusion.matches(&self.path, path)
    }

    fn folders_above<'p>(&self, path: &'p Path) -> impl Iterator<Item = &'p Path> {
        path.ancestors().skip(1).take_while(|folder| *folder != self.path)
    }

    /// The untracked files that count in spite of `.gitignore`. Libraries keep their own lock file out of git, and it is still the one that
    /// is meant.
    fn usual(&self) -> impl Iterator<Item = PathBuf> {
        let names = NAMES.iter().chain(&[workspace::NAME, workspace::SUMS]);
        names.filter(|_| self.is_default).map(|name| self.path.join(name)).filter(|path| self.wants(path))
    }
}

/// What git tracks below a root, and the working tree lacks.
#[derive(Default)]
struct Absent {
    files: BTreeMap<PathBuf, LeftOut>,
    submodules: Vec<(PathBuf, String)>,
}

/// Whether a tracked file is still in the working tree. A file that cannot be inspected counts, so that the report can say why.
fn is_file_or_unknown(path: &Path) -> bool {
    !path.symlink_metadata().is_err_and(|error| is_missing(&error)) && !path.is_dir()
}

/// What a walk leaves out.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Skip {
    /// What `--exclude` matches, what `.gitignore` matches, and installed packages.
    Ignored,
    /// Only what `--exclude` matches.
    OnlyExcluded,
}

/// The result of a walk below a folder.
#[derive(Default)]
struct Walk {
    /// The dependency files, and the folders that could not be listed.
    found: BTreeSet<PathBuf>,
    /// The folders that have a `.git`.
    checkouts: Vec<PathBuf>,
}

fn walk(folder: &Path, excluded: Gitignore, skip: Skip) -> Walk {
    let mut builder = WalkBuilder::new(folder);
    let ignore_files = IgnoreFiles::default();
    builder.standard_filters(false).filter_entry(move |entry| {
        let is_foreign =
            if skip == Skip::Ignored { is_no_project(entry.path()) || ignore_files.ignore(entry) } else { entry.file_name() == ".git" };
        !is_foreign && !excluded.matched(entry.path(), is_folder(entry)).is_ignore()
    });
    let mut walk = Walk::default();
    for entry in builder.build() {
        match entry {
            Ok(entry) if is_folder(&entry) => walk.checkouts.extend(entry.path().join(".git").exists().then(|| entry.into_path())),
            Ok(entry) => walk.found.extend((has_known_name(entry.path()) && !entry.path().is_dir()).then(|| entry.into_path())),
            Err(error) => walk.found.extend([path_of(&error).unwrap_or(folder).to_owned()]),
        }
    }
    walk
}

/// Returns whether a path is that of a file that a scan reads or compares.
pub(crate) fn has_known_name(path: &Path) -> bool {
    is_read(path) || is_settings_file(path) || is_unknown_lock(path) || is_look_alike(path)
}

/// Returns whether a path is that of a dependency file, a workflow or an action manifest.
fn is_read(path: &Path) -> bool {
    kind(path).is_some() || ActionFile::by_path(path).is_some()
}

fn is_folder(entry: &DirEntry) -> bool {
    entry.file_type().is_some_and(|kind| kind.is_dir())
}

fn path_of(error: &ignore::Error) -> Option<&Path> {
    match error {
        ignore::Error::WithPath { path, .. } => Some(path),
        ignore::Error::WithDepth { err, .. } => path_of(err),
        _ => None,
    }
}

/// Leaves out the files that a lock file stands for, and adds the members of Go workspaces in other folders.
fn sorted_out(paths: &BTreeSet<PathBuf>, open: Open<'_>, boundary: &Boundary) -> Vec<File> {
    let mut locks = Locks::among(paths, open);
    let origin = |path| match kind(path) {
        Some(Kind::Manifest(family)) => (!locks.cover(family, path)).then_some(Origin::Unreadable(NO_LOCK)),
        Some(Kind::Foreign) => Some(Origin::Unreadable(if path.ends_with("pom.xml") { POM } else { FOREIGN })),
        // pip-compile has pinned it.
        Some(Kind::Lock(_)) if path.extension().is_some_and(|it| it == "in") && paths.contains(&path.with_extension("txt")) => None,
        Some(Kind::Lock(_)) if locks.include(path) => None,
        Some(Kind::Lock(_)) => Some(Origin::Found),
        None => Some(Origin::Unreadable("the folder cannot be listed")),
    };
    let origins = paths.iter().map(PathBuf::as_path).map(origin);
    let files = paths.iter().zip(origins).filter_map(|(path, origin)| Some(File::new(path.clone(), origin?, boundary.of_found(path))));
    let members = paths.iter().flat_map(|path| {
        workspace::files_outside(path, open).into_iter().map(|member| File::new(member, Origin::Found, boundary.of_found(path)))
    });
    files.chain(members).collect()
}
