//! Decides which files a project may lead to, through includes, workspace members, patches, local actions and symbolic links.
//!
//! A pull request chooses these paths, and its author reads the report. So a file outside of the project is never opened, because it may
//! hold a secret. See `docs/reference/scan.md`, section "Choose what to scan".

use std::io;
use std::path::{Path, PathBuf};

use quorate_lockfile::project::Refusal;

use crate::git::nearest_checkout;
use crate::names::kind;
use crate::read::{is_missing, read_regular};
use crate::tracked::Tracked;

/// The most missing directories and dangling links that are passed on the way to a missing file.
const STEPS_MAX: usize = 64;

const OUTSIDE_REPOSITORY: Refusal =
    Refusal("its path or a symbolic link leads out of the repository or into `.git`: move the file into the repository");
const OUTSIDE_DIRECTORY: Refusal = Refusal(
    "its path or a symbolic link leads out of the project's directory: move the file there, or start in a directory that contains both",
);

/// The files that belong to a project. Each path is absolute and has no links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Boundary {
    /// The top directory of its git checkout.
    Repository(PathBuf),
    /// Its directory, if it has no checkout.
    Directory(PathBuf),
}

impl Boundary {
    /// Returns the boundary of the project that has this file or directory, which the user has chosen.
    pub(crate) fn around(path: &Path) -> Self {
        left_by_link(path).unwrap_or_else(|| {
            let path = Path::new(".").join(path);
            let directory = if path.is_dir() { &path } else { path.parent().unwrap_or(&path) };
            let directory = destination(directory).unwrap_or_else(|_| directory.to_owned());
            Self::of_checkout(&directory).unwrap_or_else(|| Self::Directory(widened(directory)))
        })
    }

    /// Returns the boundary of a file that a search has found within this one. A directory can hold the checkouts of several projects.
    pub(crate) fn of_found(&self, file: &Path) -> Self {
        let own = || Self::of_checkout(&file.parent()?.canonicalize().ok()?);
        matches!(self, Self::Directory(_)).then(own).flatten().unwrap_or_else(|| self.clone())
    }

    /// Reads a regular file within the boundary.
    pub(crate) fn open(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.check(path)?;
        read_regular(path)
    }

    /// Fails with a [`Refusal`] if a path leads out. That holds for a missing file too, so that a report does not tell which files exist.
    pub(crate) fn check(&self, path: &Path) -> io::Result<()> {
        let real = destination(path)?;
        match self {
            Self::Repository(top) if !is_within(&real, top) => Err(OUTSIDE_REPOSITORY.into()),
            Self::Directory(top) if !is_within(&real, top) && !is_shared(&real, top) => Err(OUTSIDE_DIRECTORY.into()),
            _ => Ok(()),
        }
    }

    /// A submodule, whose `.git` is a file, belongs to the project around it.
    fn of_checkout(directory: &Path) -> Option<Self> {
        let mut top = nearest_checkout(directory)?;
        while top.join(".git").is_file()
            && let Some(around) = top.parent().and_then(nearest_checkout)
        {
            top = around;
        }
        Some(Self::Repository(top.to_owned()))
    }
}

/// Checks a path that the user has named. It may be anywhere, but must not pass through a tracked link that leads out of its repository.
pub fn check_named(path: &Path) -> io::Result<()> {
    left_by_link(path).map_or(Ok(()), |_| Err(OUTSIDE_REPOSITORY.into()))
}

/// Returns the first repository that a path leaves through a symbolic link.
fn left_by_link(path: &Path) -> Option<Boundary> {
    let left = |link: &Path| {
        let directory = Path::new(".").join(link.parent()?).canonicalize().ok()?;
        let boundary = Boundary::of_checkout(&directory)?;
        let leads_out = boundary.check(link).is_err_and(|error| Refusal::of(&error).is_some());
        (leads_out && !is_untracked(link, &directory)).then_some(boundary)
    };
    // Without this step, a slash at the end would hide that the last component is a link.
    let path: PathBuf = path.components().collect();
    path.ancestors().filter(|part| part.is_symlink()).filter_map(left).last()
}

/// Whether a link in `directory` is untracked, as `bazel-bin` is. No pull request can have brought such a link.
fn is_untracked(link: &Path, directory: &Path) -> bool {
    let target = link.canonicalize().ok();
    // Targets are compared, because a file system may ignore the case of names. Without git, the list of files is empty.
    let lacks_it = |tracked: Tracked| !tracked.files.is_empty() && tracked.links.iter().all(|other| other.canonicalize().ok() != target);
    Tracked::around(directory).is_ok_and(lacks_it)
}

/// Returns the current directory if it contains `directory`, because people start a scan at the top of their project. The home directory
/// and the root of the file system are not the top of a project.
fn widened(directory: PathBuf) -> PathBuf {
    let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
    let current = Path::new(".").canonicalize().ok().filter(|current| current.parent().is_some() && Some(current) != home.as_ref());
    current.filter(|current| directory.starts_with(current)).unwrap_or(directory)
}

/// The directory `.git` does not count, because CI services store the job's token in its configuration.
fn is_within(real: &Path, top: &Path) -> bool {
    real.strip_prefix(top).is_ok_and(|inner| !inner.iter().any(|name| name.eq_ignore_ascii_case(".git")))
}

/// Whether a file is one that neighbouring projects share, such as `../base.txt` or `../library/go.mod`. Without a checkout, nothing says
/// where the project ends.
fn is_shared(real: &Path, top: &Path) -> bool {
    let has_requirements = real.parent() == top.parent() && real.extension().is_some_and(|it| it == "txt" || it == "in");
    top.parent().is_some_and(|parent| is_within(real, parent)) && (has_requirements || kind(real).is_some())
}

/// Returns the absolute path without links that a path leads to. A missing file is placed in the nearest directory that exists.
fn destination(path: &Path) -> io::Result<PathBuf> {
    let mut place = Path::new(".").join(path);
    for step in 0..STEPS_MAX {
        match place.canonicalize() {
            Ok(real) if step == 0 => return Ok(real),
            Ok(real) => return Ok(real.join(path.file_name().unwrap_or_default())),
            Err(error) if !is_missing(&error) => return Err(error),
            Err(_) => {}
        }
        // A dangling link counts by its target, because writing to the link would create that file.
        let target = place.read_link();
        place.pop();
        place.extend(target);
    }
    Err(io::Error::other("its path has too many missing directories or links"))
}
