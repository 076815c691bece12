//! The verified file that a user can install in place of one that nobody can verify, such as a compiled wheel.

use std::path::Path;

use quorate_proto::Digest;
use serde::{Deserialize, Serialize};

/// A verified file that the dependency file pins too, and that the target does not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Substitute {
    /// Its name.
    pub name: String,
    /// Its SHA-256.
    pub digest: Digest,
    /// The option or setting with which the installer of the dependency file takes it.
    pub option: String,
}

impl Substitute {
    /// Whether an option can make an installer take the file with this name. That holds for source distributions.
    pub fn can_be(name: &str) -> bool {
        [".tar.gz", ".zip"].iter().any(|suffix| name.ends_with(suffix))
    }

    /// The file as a substitute for the Python package `package` of the dependency file `lock`. `None` if no option installs it.
    pub(crate) fn of(name: &str, digest: Digest, lock: &Path, package: &str) -> Option<Self> {
        let option = match lock.file_name().unwrap_or_default().to_string_lossy().as_ref() {
            name if name == "uv.lock" || name.ends_with(".py.lock") => format!("--no-binary-package {package}"),
            "poetry.lock" => format!("POETRY_INSTALLER_NO_BINARY={package}"),
            "pdm.lock" => format!("PDM_NO_BINARY={package}"),
            "Pipfile.lock" => format!("PIP_NO_BINARY={package}"),
            _ => format!("--no-binary {package}"),
        };
        Self::can_be(name).then(|| Self { name: name.to_owned(), digest, option })
    }

    /// One sentence for people. Publishers wrote the names in it.
    pub fn advice(&self) -> String {
        format!("{} is pinned too, and verified: {} installs it", self.name, self.option)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_installer_gets_its_own_option_and_only_for_a_source_distribution() {
        let option = |name, lock| Substitute::of(name, Digest::of(b""), Path::new(lock), "fast").map(|found| found.option);
        for (lock, expected) in [
            ("requirements.txt", "--no-binary fast"),
            ("pylock.toml", "--no-binary fast"),
            ("api/uv.lock", "--no-binary-package fast"),
            ("tool.py.lock", "--no-binary-package fast"),
            ("poetry.lock", "POETRY_INSTALLER_NO_BINARY=fast"),
            ("pdm.lock", "PDM_NO_BINARY=fast"),
            ("Pipfile.lock", "PIP_NO_BINARY=fast"),
        ] {
            assert_eq!(option("fast-1.0.tar.gz", lock).as_deref(), Some(expected));
        }
        assert_eq!(option("fast-1.0-cp312-cp312-win_amd64.whl", "uv.lock"), None);
    }
}
