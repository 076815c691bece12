//! Where Linux, macOS and Windows keep a user's settings and programs.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// The extensions of the files that Windows can start, in the order in which its shell prefers them.
const WINDOWS_EXTENSIONS: [&str; 3] = ["exe", "bat", "cmd"];

/// The user's home directory: `HOME`, or `USERPROFILE` on Windows.
pub fn home() -> Option<PathBuf> {
    std::env::var_os(if cfg!(windows) { "USERPROFILE" } else { "HOME" }).map(PathBuf::from)
}

/// The path to pass to `Command::new` to start the program `name`.
///
/// On Windows, clients such as `npm` and `mvn` are batch files, and `Command` only looks for `NAME.exe`. This function searches `PATH`
/// for both kinds. On other systems, and if nothing is found, it returns `name` unchanged.
pub fn program(name: impl AsRef<Path>) -> PathBuf {
    let name = name.as_ref();
    let search_path = std::env::var_os("PATH").filter(|_| cfg!(windows));
    search_path.and_then(|search_path| find_windows_program(name, &search_path)).unwrap_or_else(|| name.to_owned())
}

fn find_windows_program(name: &Path, search_path: &OsStr) -> Option<PathBuf> {
    if name.file_name() != Some(name.as_os_str()) {
        return None;
    }
    // A relative entry would find a program in the project that is being checked.
    let directories = std::env::split_paths(search_path).filter(|directory| directory.is_absolute());
    let candidates = |directory: PathBuf| WINDOWS_EXTENSIONS.map(|extension| directory.join(name).with_added_extension(extension));
    directories.flat_map(candidates).find(|path| path.is_file())
}

/// The directory that an environment variable such as `APPDATA` names, if it is an absolute path.
pub(crate) fn directory_in(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute())
}

/// The working directory for package clients: one that only an administrator can write to, so that no project's files affect them.
pub fn neutral_directory() -> PathBuf {
    let windows = directory_in("SystemRoot").filter(|_| cfg!(windows));
    windows.unwrap_or_else(|| PathBuf::from("/"))
}

/// A machine-wide path such as `/etc/apt`. Returns `None` on Windows, where it would mean `C:\etc\apt`, which any user can create.
pub(crate) fn unix_path(path: &str) -> Option<&Path> {
    cfg!(unix).then(|| Path::new(path))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_batch_file_is_found_in_the_first_absolute_directory_of_the_search_path() {
        let project = tempfile::tempdir_in(".").unwrap();
        let first = tempfile::tempdir().unwrap();
        let second = tempfile::tempdir().unwrap();
        // Node.js installs a shell script `npm` beside `npm.cmd`. Windows cannot start the script.
        for (directory, name) in [(&project, "npm.exe"), (&first, "npm"), (&first, "npm.cmd"), (&second, "npm.exe")] {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        let relative = Path::new(project.path().file_name().unwrap());
        let search_path = std::env::join_paths([relative, first.path(), second.path()]).unwrap();
        assert_eq!(find_windows_program(Path::new("npm"), &search_path), Some(first.path().join("npm.cmd")));
        assert_eq!(find_windows_program(Path::new("mvn"), &search_path), None);
        assert_eq!(find_windows_program(Path::new("./npm"), &search_path), None);
    }

    #[cfg(windows)]
    #[tokio::test]
    async fn a_client_that_is_a_batch_file_answers() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("npm.cmd"), "@echo https://registry.example/%3\r\n").unwrap();
        let npm = find_windows_program(Path::new("npm"), directory.path().as_os_str()).unwrap();
        let answer = crate::answer(npm.to_str().unwrap(), &["config", "get", "registry"]).await.unwrap();
        assert_eq!(answer.trim(), "https://registry.example/registry");
    }
}
