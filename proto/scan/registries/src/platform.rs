//! Where Linux, macOS and Windows keep a user's settings.

use std::path::{Path, PathBuf};

/// The user's home directory: `HOME`, or `USERPROFILE` on Windows.
pub fn home() -> Option<PathBuf> {
    std::env::var_os(if cfg!(windows) { "USERPROFILE" } else { "HOME" }).map(PathBuf::from)
}

/// The directory that an environment variable such as `APPDATA` names, if it is an absolute path.
pub(crate) fn directory_in(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute())
}

/// A machine-wide path such as `/etc/apt`. Returns `None` on Windows, where it would mean `C:\etc\apt`, which any user can create.
pub(crate) fn unix_path(path: &str) -> Option<&Path> {
    cfg!(unix).then(|| Path::new(path))
}

#[cfg(all(test, windows))]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    #[tokio::test]
    async fn a_client_that_is_a_batch_file_answers() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("npm.cmd"), "@echo https://registry.example/%3\r\n").unwrap();
        let answer = crate::answer(directory.path().join("npm.cmd"), &["config", "get", "registry"]).await.unwrap();
        assert_eq!(answer.trim(), "https://registry.example/registry");
    }
}
