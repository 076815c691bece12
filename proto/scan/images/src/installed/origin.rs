//! Reads where an image says that a package comes from. The answer can spare a comparison, and never explains a file.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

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
    /// A wheel at a path or an address, or another npm registry than this machine's. Its name may be private.
    Private,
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
            Self::Private => Some(
                "the image got it from a file or another registry, and it has no verdicts, so its name may be private: \
                 pass `--all-public` to ask for it",
            ),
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
            Some(url) if url.rsplit('.').next() == Some("whl") => Self::Private,
            Some(url) if url.starts_with("file:") => Self::Own,
            Some(_) => Self::Url,
            // setuptools leaves this folder in the project that it builds.
            None if info.ends_with(".egg-info") && !info.contains("-packages/") => Self::Own,
            None => Self::Registry,
        }
    }

    /// The origin of the npm package in this folder.
    pub(super) fn of_npm(tree: &Tree, folder: &str) -> Self {
        match resolved(tree, folder) {
            Some("git:") => Self::Git,
            Some("file:") => Self::Own,
            _ if is_local_to_pnpm(folder) => Self::Own,
            _ if is_of_system(tree, folder) => Self::System,
            _ => Self::Registry,
        }
    }
}

/// Whether pnpm has copied this package from a folder. Its store then has it as `NAME@file+PATH`, or before version 9 as `file+PATH`.
fn is_local_to_pnpm(folder: &str) -> bool {
    let entry = folder.rsplit_once("/.pnpm/").and_then(|(_, rest)| rest.split_once('/')).map_or("", |(entry, _)| entry);
    // A later `@` begins the version of a peer.
    let version = entry.strip_prefix('@').unwrap_or(entry).split_once('@').map_or("", |(_, version)| version);
    entry.starts_with("file+") || version.starts_with("file+")
}

/// Where npm says that it got the package in this folder: `git:`, `file:`, or a host.
pub(super) fn resolved<'t>(tree: &'t Tree, folder: &str) -> Option<&'t str> {
    let (project, within) = folder.split_at(folder.find("node_modules/")?);
    let lock = tree.text(&format!("{project}node_modules/.package-lock.json"))?;
    lock.lines().find_map(|line| line.strip_prefix(within)?.strip_prefix('\t'))
}

/// The part of npm's `.package-lock.json` that [`resolved`] reads: a line for each folder.
pub(super) fn places_in(lock: &str) -> String {
    let lock: Value = lock.parse().unwrap_or_default();
    let line = |(folder, package): (&String, &Value)| {
        let place = match package["resolved"].as_str()? {
            address if address.starts_with("git") => "git:".to_owned(),
            address if address.starts_with("file:") => "file:".to_owned(),
            address => Url::parse(address).ok()?.host_str()?.to_owned(),
        };
        Some(format!("{folder}\t{place}\n"))
    };
    lock["packages"].as_object().into_iter().flatten().filter_map(line).collect()
}

/// Whether a path is where apk or rpm installs, in an image that has one of them.
fn is_of_system(tree: &Tree, path: &str) -> bool {
    ["usr/lib/", "usr/lib64/"].iter().any(|folder| path.starts_with(folder)) && DATABASES.iter().any(|path| tree.get(path).is_some())
}
