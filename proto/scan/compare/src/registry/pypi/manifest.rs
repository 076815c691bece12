//! Reads the package name, version and build system from `pyproject.toml`, `setup.cfg` and `setup.py`.
//!
//! Only static values are read. No code from the source tree is run.

pub use crate::source::ManifestError;
use pep440_rs::Version;
use quorate_registries::pypi::project_name::normal_name;
use serde::Deserialize;

/// Facts about a package, from the manifests of its source tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The normalised package name, if a manifest states it.
    pub name: Option<String>,
    /// The package version, if a manifest states it.
    pub version: Option<String>,
    /// The build system.
    pub build: BuildSystem,
    /// The concatenated text of all manifests, which is searched for the versioning tools that the package uses.
    pub text: String,
}

/// The `[build-system]` table of PEP 518, or the defaults of PEP 517.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildSystem {
    /// Packages to install before the build.
    pub requires: Vec<String>,
    /// The build backend, such as `flit_core.buildapi`.
    pub backend: String,
    /// The `backend-path` key: the directories that contain an in-tree build backend.
    pub backend_path: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct PyProject {
    build_system: Option<Table>,
    project: Named,
    tool: Tools,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct Table {
    requires: Vec<String>,
    build_backend: Option<String>,
    backend_path: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Named {
    name: Option<String>,
    version: Option<toml::Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Tools {
    poetry: Named,
}

impl Default for BuildSystem {
    fn default() -> Self {
        Self { requires: vec!["setuptools>=40.8.0".to_owned(), "wheel".to_owned()], backend: LEGACY.to_owned(), backend_path: Vec::new() }
    }
}

const LEGACY: &str = "setuptools.build_meta:__legacy__";

impl Manifest {
    /// Parses the contents of `pyproject.toml`, `setup.cfg` and `setup.py`. Pass an empty string for a file that does not exist.
    pub fn parse(pyproject: &str, setup_cfg: &str, setup_py: &str) -> Result<Self, ManifestError> {
        let parsed: PyProject = toml::from_str(pyproject).map_err(|error| ManifestError::Malformed(error.message().to_owned()))?;
        let [project, poetry] = [parsed.project, parsed.tool.poetry];
        let build = parsed.build_system.map_or_else(BuildSystem::default, |table| BuildSystem {
            requires: table.requires,
            backend: table.build_backend.unwrap_or_else(|| LEGACY.to_owned()),
            backend_path: table.backend_path,
        });
        let version = project.version.or(poetry.version).and_then(|version| version.as_str().map(str::to_owned));
        Ok(Self {
            name: project.name.or(poetry.name).or_else(|| cfg_value(setup_cfg, "name")).map(|name| normal_name(&name)),
            // Treat `0` and `0.0.0` as no version: many projects use them as placeholders that a tool replaces at release time.
            version: version.or_else(|| cfg_value(setup_cfg, "version")).filter(|version| version != "0" && version != "0.0.0"),
            build,
            text: format!("{pyproject}\n{setup_cfg}\n{setup_py}"),
        })
    }

    /// Fails if the manifest states a name or version that differs from the given one. A missing name or version is accepted.
    pub fn check(&self, name: &str, version: &Version) -> Result<(), ManifestError> {
        if let Some(got) = self.name.as_ref().filter(|got| *got != name) {
            return Err(ManifestError::OtherPackage { got: got.clone(), expected: name.to_owned() });
        }
        let parsed = self.version.as_ref().and_then(|text| text.parse::<Version>().ok());
        match (parsed, &self.version) {
            (Some(parsed), Some(got)) if parsed != *version => {
                Err(ManifestError::OtherVersion { got: got.clone(), expected: version.clone() })
            }
            _ => Ok(()),
        }
    }
}

/// Returns the value of `key` in the `[metadata]` section of `setup.cfg`. A value that starts with `attr:` or `file:` is treated as absent,
/// because resolving it needs code or other files.
fn cfg_value(text: &str, key: &str) -> Option<String> {
    let mut in_metadata = false;
    for line in text.lines() {
        if line.starts_with('[') {
            in_metadata = line.trim() == "[metadata]";
        } else if let Some((name, value)) = line.split_once('=').filter(|_| in_metadata)
            && name.trim() == key
        {
            let value = value.trim();
            let is_static = !value.is_empty() && !value.starts_with("attr:") && !value.starts_with("file:");
            return is_static.then(|| value.to_owned());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_tree_without_a_build_system_is_built_by_setuptools() {
        let manifest = Manifest::parse("", "[metadata]\nname = Demo_X\nversion = attr: demo.v\n", "").unwrap();
        assert_eq!(manifest.build, BuildSystem::default());
        assert_eq!((manifest.name.as_deref(), manifest.version), (Some("demo-x"), None));
        let manifest = Manifest::parse("[build-system]\nrequires=['setuptools']\n", "", "").unwrap();
        assert_eq!((manifest.build.requires.len(), manifest.build.backend.as_str()), (1, LEGACY));
    }
}
