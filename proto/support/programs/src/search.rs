//! Finds a program in those directories of `PATH` that are not the scanned project's.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, PoisonError, RwLock};

/// The extensions of the files that Windows can start, in the order in which its shell prefers them.
const WINDOWS_EXTENSIONS: [&str; 3] = ["exe", "bat", "cmd"];
/// The directories that the C library searches if `PATH` is not set.
const DEFAULT: &str = "/bin:/usr/bin";

static PROJECT: LazyLock<RwLock<Project>> = LazyLock::new(|| {
    let real = |path: PathBuf| path.canonicalize().ok();
    let environment = std::env::var_os("VIRTUAL_ENV").map(PathBuf::from).and_then(real);
    let mut project = Project { checkouts: BTreeSet::new(), home: std::env::home_dir().and_then(real), environment };
    project.add(Path::new("."));
    RwLock::new(project)
});

/// The project that this process runs in or scans. All paths are canonical.
struct Project {
    /// The top of each of its git checkouts.
    checkouts: BTreeSet<PathBuf>,
    home: Option<PathBuf>,
    /// The Python environment that the user has activated. Its interpreter decides which wheels are checked, wherever it is.
    environment: Option<PathBuf>,
}

impl Project {
    /// Adds all checkouts around `path`, because a submodule or a worktree may lie in another one. A checkout that contains the home
    /// directory holds the user's own settings and programs, so it is no project.
    fn add(&mut self, path: &Path) {
        let Ok(path) = path.canonicalize() else { return };
        let is_project = |top: &&Path| top.join(".git").exists() && self.home.as_ref().is_none_or(|home| !home.starts_with(top));
        self.checkouts.extend(path.ancestors().filter(is_project).map(Path::to_owned));
    }

    /// Returns whether the project or its dependencies choose the programs in an entry of `PATH`.
    fn controls(&self, directory: &Path) -> bool {
        let is_within = |outer: &PathBuf| directory.ancestors().any(|above| above.canonicalize().is_ok_and(|real| real.starts_with(outer)));
        let is_in_checkout = self.checkouts.iter().any(is_within) && !self.environment.as_ref().is_some_and(is_within);
        !directory.is_absolute() || directory.ends_with("node_modules/.bin") || is_in_checkout
    }
}

/// Stops taking programs from the git checkouts around `path`, a file or directory that is scanned.
pub fn distrust_checkout_of(path: &Path) {
    PROJECT.write().unwrap_or_else(PoisonError::into_inner).add(path);
}

/// Returns the absolute path of a program. A relative path with a directory in it starts in the current directory, as the user expects.
pub fn find(program: impl AsRef<Path>) -> io::Result<PathBuf> {
    let program = program.as_ref();
    if program.file_name() != Some(program.as_os_str()) {
        return std::path::absolute(program);
    }
    let file_names = if cfg!(windows) { windows_names(program) } else { vec![program.to_owned()] };
    first_of(&file_names, &std::env::var_os("PATH").unwrap_or_else(|| DEFAULT.into())).ok_or_else(|| {
        io::Error::new(io::ErrorKind::NotFound, format!("`{}` is in no absolute directory of PATH outside the project", program.display()))
    })
}

/// Returns `PATH` without the project's entries, because a program may start further programs.
pub(crate) fn for_child() -> Option<OsString> {
    std::env::join_paths(directories(&std::env::var_os("PATH")?)).ok()
}

/// On Windows, clients such as `npm` and `mvn` are batch files, while the standard library only looks for `NAME.exe`.
fn windows_names(name: &Path) -> Vec<PathBuf> {
    let is_complete = name.extension().is_some_and(|own| WINDOWS_EXTENSIONS.iter().any(|extension| own.eq_ignore_ascii_case(extension)));
    if is_complete { vec![name.to_owned()] } else { WINDOWS_EXTENSIONS.map(|extension| name.with_added_extension(extension)).into() }
}

fn first_of(file_names: &[PathBuf], search_path: &OsStr) -> Option<PathBuf> {
    directories(search_path).find_map(|directory| file_names.iter().map(|name| directory.join(name)).find(|path| is_program(path)))
}

fn directories(search_path: &OsStr) -> impl Iterator<Item = PathBuf> {
    std::env::split_paths(search_path).filter(|directory| !PROJECT.read().unwrap_or_else(PoisonError::into_inner).controls(directory))
}

#[cfg(unix)]
fn is_program(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;

    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_program(path: &Path) -> bool {
    path.is_file()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_program_is_found_in_the_first_absolute_directory_of_the_search_path() {
        let project = tempfile::tempdir_in(".").unwrap();
        let first = tempfile::tempdir().unwrap();
        let second = tempfile::tempdir().unwrap();
        // Node.js installs a shell script `npm` beside `npm.cmd`. Windows cannot start the script.
        for (directory, name) in [(&project, "npm"), (&project, "npm.exe"), (&first, "npm"), (&first, "npm.cmd"), (&second, "npm.exe")] {
            std::fs::write(directory.path().join(name), "").unwrap();
            #[cfg(unix)]
            std::fs::set_permissions(directory.path().join(name), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        }
        let relative = Path::new(project.path().file_name().unwrap());
        let search_path = std::env::join_paths([relative, Path::new(""), first.path(), second.path()]).unwrap();
        assert_eq!(first_of(&["npm".into()], &search_path), Some(first.path().join("npm")));
        let on_windows = |name: &str| first_of(&windows_names(Path::new(name)), &search_path);
        assert_eq!(on_windows("npm"), Some(first.path().join("npm.cmd")));
        assert_eq!(on_windows("npm.exe"), Some(second.path().join("npm.exe")));
        assert_eq!(on_windows("mvn"), None);
    }

    #[test]
    fn a_project_controls_its_checkout_and_its_packages_but_not_the_activated_environment() {
        let folder = tempfile::tempdir().unwrap();
        let outside = folder.path().canonicalize().unwrap();
        let top = outside.join("app");
        for directory in [".git", "submodule/.git", "bin", ".venv/bin"] {
            std::fs::create_dir_all(top.join(directory)).unwrap();
        }
        let with_home = |home: &Path| {
            let mut project = Project { checkouts: BTreeSet::new(), home: Some(home.to_owned()), environment: Some(top.join(".venv")) };
            project.add(&top.join("submodule"));
            project
        };
        let project = with_home(&outside);
        let controlled = ["app", "app/bin", "app/missing/bin", "node_modules/.bin"];
        assert!(controlled.iter().all(|directory| project.controls(&outside.join(directory))));
        assert!(!project.controls(&top.join(".venv/bin")) && !project.controls(&outside.join("bin")));
        assert!(!with_home(&top).controls(&top.join("bin")), "the checkout is the home directory");
    }

    #[test]
    fn a_relative_path_keeps_its_meaning_and_a_missing_name_is_an_error() {
        assert_eq!(find(".venv/bin/python").unwrap(), std::env::current_dir().unwrap().join(".venv/bin/python"));
        assert_eq!(find("Cargo.toml").unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
