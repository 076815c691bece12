//! Reads where an image says that a package comes from. The answer can spare a comparison, and never explains a file.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::Tree;

/// The databases of the system package managers whose lists of files are not read.
const DATABASES: [&str; 3] = ["lib/apk/db/installed", "var/lib/rpm", "usr/lib/sysimage/rpm"];

/// Where a package comes from, by the image's own word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    /// Its registry or archive.
    #[default]
    Registry,
    /// A folder or file of the machine that built the image.
    Own,
    /// A repository.
    Git,
    /// A source archive at an address.
    Url,
    /// A package of the distribution, which may have patched it.
    System,
}

impl Origin {
    /// Why no registry is asked for such a package. `None` if one is asked.
    pub const fn why_unasked(self) -> Option<&'static str> {
        match self {
            Self::Registry => None,
            Self::Own => Some("the image says that it is your own project"),
            Self::Git => Some("the image says that it comes from a repository"),
            Self::Url => Some("the image says that it was built from an archive at an address"),
            Self::System => Some("it is part of a system package, which may have patched it"),
        }
    }

    /// The origin of the Python package with this `.dist-info` or `.egg-info` folder.
    pub(super) fn of_python(tree: &Tree, info: &str) -> Self {
        let direct: Value = tree.text(&format!("{info}/direct_url.json")).and_then(|text| text.parse().ok()).unwrap_or_default();
        let installer = tree.text(&format!("{info}/INSTALLER")).unwrap_or_default().trim();
        match direct["url"].as_str() {
            _ if is_of_system(tree, info) && (direct.is_null() && !matches!(installer, "pip" | "uv") || installer == "rpm") => Self::System,
            Some(_) if direct["vcs_info"].is_object() => Self::Git,
            // Builds in two stages install the published wheels from a folder.
            Some(url) if url.rsplit('.').next() == Some("whl") => Self::Registry,
            Some(url) if url.starts_with("file:") => Self::Own,
            Some(_) => Self::Url,
            // setuptools leaves this folder in the project that it builds.
            None if info.ends_with(".egg-info") && !info.contains("-packages/") => Self::Own,
            None => Self::Registry,
        }
    }

    /// The origin of the npm package in this folder.
    pub(super) fn of_npm(tree: &Tree, folder: &str) -> Self {
        let (project, within) = folder.split_at(folder.find("node_modules/").unwrap_or_default());
        let lock = tree.text(&format!("{project}node_modules/.package-lock.json"));
        let resolved: Value = lock.and_then(|text| text.parse().ok()).unwrap_or_default();
        match resolved[within].as_str() {
            Some(address) if address.starts_with("git") => Self::Git,
            Some(_) => Self::Own,
            None if is_of_system(tree, folder) => Self::System,
            None => Self::Registry,
        }
    }
}

/// The folders in npm's `.package-lock.json` that come from no registry, with their addresses, as JSON.
pub(super) fn outside_registries(lock: &str) -> String {
    let lock: Value = lock.parse().unwrap_or_default();
    let mut outside = Map::new();
    for (folder, package) in lock["packages"].as_object().into_iter().flatten() {
        if package["resolved"].as_str().is_some_and(|address| address.starts_with("git") || address.starts_with("file:")) {
            outside.insert(folder.clone(), package["resolved"].clone());
        }
    }
    Value::Object(outside).to_string()
}

/// Whether a path is where apk or rpm installs, in an image that has one of them.
fn is_of_system(tree: &Tree, path: &str) -> bool {
    ["usr/lib/", "usr/lib64/"].iter().any(|folder| path.starts_with(folder)) && DATABASES.iter().any(|path| tree.get(path).is_some())
}
