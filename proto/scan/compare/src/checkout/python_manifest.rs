//! Finds and reads the manifests of a Python package in a source directory.

use std::path::Path;

use pep440_rs::Version;

use crate::registry::pypi::manifest::{Manifest, ManifestError};
use crate::tree;

const MANIFEST_BYTES_MAX: u64 = 4 << 20;

impl Manifest {
    /// Reads `pyproject.toml`, `setup.cfg` and `setup.py` from `folder`, which is relative to the source tree `root`. Fails if none of them
    /// exists.
    pub fn read(root: &Path, folder: &Path) -> Result<Self, ManifestError> {
        let text = |name: &'static str| {
            let bytes = tree::read(root, folder.join(name), MANIFEST_BYTES_MAX).map_err(|error| ManifestError::Io(name, error))?;
            Ok::<_, ManifestError>(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
        };
        let (pyproject, setup_cfg, setup_py) = (text("pyproject.toml")?, text("setup.cfg")?, text("setup.py")?);
        if pyproject.is_none() && setup_cfg.is_none() && setup_py.is_none() {
            return Err(ManifestError::NoPackage);
        }
        Self::parse(pyproject.as_deref().unwrap_or(""), setup_cfg.as_deref().unwrap_or(""), setup_py.as_deref().unwrap_or(""))
    }
}

/// Finds the directory of the Python package `name` in the source tree `root`, and returns it with its parsed manifest.
///
/// Directories whose manifest states a different name or version are skipped. A manifest that states the name is preferred to one without a
/// name. Among equal matches, the directory closest to `root` wins.
pub fn find(root: &Path, name: &str, version: &Version) -> Result<(std::path::PathBuf, Manifest), ManifestError> {
    let mut first_error = None;
    let mut nameless = None;
    for folder in tree::package_folders(root) {
        let checked = Manifest::read(root, &folder).and_then(|manifest| manifest.check(name, version).map(|()| manifest));
        match checked {
            Ok(manifest) if manifest.name.is_some() => return Ok((folder, manifest)),
            Ok(manifest) => nameless = nameless.or(Some((folder, manifest))),
            Err(error) => first_error = first_error.or(Some(error)),
        }
        // Keep searching: a manifest without a name is only the fallback if no other manifest states the name.
    }
    nameless.ok_or_else(|| first_error.unwrap_or(ManifestError::NoPackage))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_source_of_another_version_or_package_is_refused() {
        let manifest = Manifest::parse("[project]\nname='demo'\nversion='1.0'\n", "", "").unwrap();
        let check = |name, version: &str| manifest.check(name, &version.parse().unwrap());
        assert!(check("demo", "1.0.0").is_ok());
        assert!(matches!(check("demo", "1.1"), Err(ManifestError::OtherVersion { .. })));
        assert!(matches!(check("other", "1.0"), Err(ManifestError::OtherPackage { .. })));
    }

    #[test]
    fn the_package_of_a_monorepo_is_found_by_its_name() {
        let dir = tempfile::tempdir().unwrap();
        for (folder, name) in [("", "root"), ("packages/a", "a"), ("packages/b", "b")] {
            std::fs::create_dir_all(dir.path().join(folder)).unwrap();
            let text = format!("[project]\nname='{name}'\nversion='1'\n");
            std::fs::write(dir.path().join(folder).join("pyproject.toml"), text).unwrap();
        }
        let (folder, _) = find(dir.path(), "b", &"1".parse().unwrap()).unwrap();
        assert_eq!(folder, Path::new("packages/b"));
        assert!(find(dir.path(), "c", &"1".parse().unwrap()).is_err());
    }
}
