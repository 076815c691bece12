//! Finds the settings of package clients that choose sources, patches or hooks.
//!
//! A scan cannot follow such a setting, so a change to one needs a review.
//!
//! Settings that allow install scripts do not count, because a scan checks every package as if its scripts ran. A report names the changed
//! keys and never their values, because a value may be a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use crate::declared::{is_script, script_metadata, split_requirement};
use crate::python::normal;
use crate::syntax::{from_toml, from_yaml, members, strings};
use crate::{decode, without_secrets};

/// The names of the files that package clients read in a project's directory, or in one above it.
pub const FILE_NAMES: [&str; 19] = [
    ".npmrc",
    ".yarnrc",
    ".yarnrc.yml",
    "pnpm-workspace.yaml",
    "bunfig.toml",
    ".pnpmfile.cjs",
    ".pnpmfile.mjs",
    "pnpmfile.js",
    ".cargo/config",
    ".cargo/config.toml",
    "uv.toml",
    "pdm.toml",
    "poetry.toml",
    "pip.conf",
    "pip.ini",
    "pyproject.toml",
    "Pipfile",
    ".mvn/extensions.xml",
    ".mvn/settings.xml",
];

/// The most characters of a key that a report shows.
const KEY_CHARS_MAX: usize = 60;

/// The build requirements that most Python projects have. No lock file pins a build requirement, so any other one needs a review.
const USUAL_BUILD_REQUIREMENTS: [&str; 18] = [
    "cffi",
    "cython",
    "flit-core",
    "hatch-fancy-pypi-readme",
    "hatch-vcs",
    "hatchling",
    "maturin",
    "meson-python",
    "numpy",
    "packaging",
    "pdm-backend",
    "poetry-core",
    "pybind11",
    "scikit-build-core",
    "setuptools",
    "setuptools-scm",
    "uv-build",
    "wheel",
];

const BUN_VARIABLES: [&str; 4] = ["BUN_CONFIG_REGISTRY", "BUN_INSTALL_CACHE_DIR", "NPM_CONFIG_REGISTRY", "npm_config_registry"];

/// The keys that count in one client's settings. Both lists are in lower case, and have only letters.
struct Keys {
    containing: &'static [&'static str],
    exactly: &'static [&'static str],
}

const NPM: Keys = Keys {
    containing: &[
        "cachedir",
        "cachefolder",
        "cafile",
        "checksum",
        "configdependencies",
        "globalconfig",
        "host",
        "injectenvironment",
        "integrity",
        "lockfile",
        "mirror",
        "networksettings",
        "nodegyp",
        "nodeoptions",
        "onload",
        "packagelock",
        "plugins",
        "pnpmfile",
        "preload",
        "proxy",
        "registr",
        "scopes",
        "scriptshell",
        "site",
        "storedir",
        "strictssl",
        "unsafehttp",
        "url",
        "userconfig",
        "yarnpath",
    ],
    exactly: &["ca", "cache", "git", "security", "shrinkwrap"],
};
const CARGO: Keys = Keys {
    containing: &["registr", "wrapper"],
    exactly: &["cainfo", "credentialalias", "include", "patch", "paths", "proxy", "rustc", "source"],
};
const PYTHON: Keys = Keys {
    containing: &[
        "excludenewer",
        "extrabuild",
        "findlinks",
        "host",
        "index",
        "mirror",
        "nobinary",
        "proxy",
        "requiresplugins",
        "upgrade",
        "verify",
    ],
    exactly: &["cachedir", "cert", "forkstrategy", "nosources", "prerelease", "pypi", "repositories", "resolution", "source"],
};

/// The settings of uv that choose no package, or that the scan compares with the lock file. Any other one counts, because uv resolves
/// again by itself after most changes to its settings.
const UNDERSTOOD_OF_UV: &[&str] = &[
    "add-bounds",
    "build-backend",
    "cache-keys",
    "check-url",
    "compile-bytecode",
    "concurrent-builds",
    "concurrent-downloads",
    "concurrent-installs",
    "constraint-dependencies",
    "default-groups",
    "dependency-groups",
    "dev-dependencies",
    "environments",
    "link-mode",
    "native-tls",
    "no-build",
    "no-build-package",
    "no-cache",
    "offline",
    "override-dependencies",
    "package",
    "pip",
    "publish-url",
    "python-downloads",
    "python-preference",
    "reinstall",
    "reinstall-package",
    "required-version",
    "sources",
    "trusted-publishing",
    "workspace",
];

enum Syntax {
    /// Each line has a key and a value.
    Lines(&'static Keys),
    Yaml(&'static Keys),
    /// The keys count in the tables at these JSON pointers.
    Toml(&'static Keys, &'static [&'static str]),
    UvToml,
    /// A `.env` file, from which Bun takes its registry.
    Environment,
    /// The client runs the file, or the scan knows none of its keys.
    Whole,
}

/// How two states of a settings file differ in what decides an installation.
#[derive(Debug, PartialEq, Eq)]
pub enum SettingsChange {
    /// These keys were added, changed or removed.
    Keys(BTreeSet<String>),
    /// The file is a program or cannot be parsed, so any change counts.
    Whole,
}

/// Returns whether a package client takes settings or code from the file at `path`.
pub fn is_settings_file(path: &Path) -> bool {
    Syntax::of(path).is_some()
}

/// Compares two different states of a file. A missing file is empty. Returns `None` if only harmless settings differ.
pub fn change(path: &Path, before: &[u8], after: &[u8]) -> Option<SettingsChange> {
    if is_script(path) {
        let [before, after] =
            [before, after].map(|bytes| script_metadata(&decode(bytes).unwrap_or_else(|| String::from_utf8_lossy(bytes).into())));
        return change("pyproject.toml".as_ref(), before.as_bytes(), after.as_bytes());
    }
    let syntax = Syntax::of(path)?;
    let Some(after) = syntax.settings(after) else { return Some(SettingsChange::Whole) };
    // A client cannot have used a file that does not parse, and its repair must not need a review.
    let before = syntax.settings(before).unwrap_or_default();
    let changed = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
    let keys: BTreeSet<_> = changed.map(|key| without_secrets(key).chars().take(KEY_CHARS_MAX).collect()).collect();
    (!keys.is_empty()).then_some(SettingsChange::Keys(keys))
}

impl Syntax {
    fn of(path: &Path) -> Option<Self> {
        let is_in = |directory: &str| path.ancestors().skip(1).take(2).any(|above| above.ends_with(directory));
        Some(match path.file_name()?.to_string_lossy().to_ascii_lowercase().as_str() {
            ".npmrc" | ".yarnrc" => Self::Lines(&NPM),
            ".yarnrc.yml" | "pnpm-workspace.yaml" => Self::Yaml(&NPM),
            "bunfig.toml" => Self::Toml(&NPM, &["", "/install"]),
            "config" | "config.toml" if is_in(".cargo") => Self::Toml(&CARGO, &["", "/build", "/http"]),
            "uv.toml" => Self::UvToml,
            "pdm.toml" | "poetry.toml" | "pipfile" => Self::Toml(&PYTHON, &["", "/installer"]),
            "pyproject.toml" => Self::Toml(&PYTHON, &["/tool/uv/pip", "/tool/poetry", "/tool/pdm"]),
            "pip.conf" | "pip.ini" => Self::Lines(&PYTHON),
            ".pnpmfile.cjs" | ".pnpmfile.mjs" | "pnpmfile.js" => Self::Whole,
            ".env" | ".env.local" | ".env.production" | ".env.production.local" => Self::Environment,
            "extensions.xml" | "settings.xml" if is_in(".mvn") => Self::Whole,
            name if name.ends_with("js") && (is_in(".yarn/releases") || is_in(".yarn/plugins")) => Self::Whole,
            _ => return None,
        })
    }

    /// Returns the settings that count, or `None` if the file as a whole does. A removed program has none.
    fn settings(&self, bytes: &[u8]) -> Option<BTreeMap<String, String>> {
        // Projects commit encrypted `.env` files, which are not text.
        let text = decode(bytes).or_else(|| matches!(self, Self::Environment).then(|| String::from_utf8_lossy(bytes).into()))?;
        match self {
            _ if text.trim().is_empty() => Some(BTreeMap::new()),
            Self::Lines(keys) => Some(keys.in_lines(&text)),
            Self::Yaml(keys) => match from_yaml::<Value>(&text).ok()?.as_slice() {
                [] => Some(BTreeMap::new()),
                [document] => Some(keys.in_tables(document, &[""])),
                _ => None,
            },
            Self::Toml(keys, tables) => {
                let document = from_toml(&text).ok()?;
                let of_python = unusual_build_requirements(&document).chain(settings_of_uv(&document["tool"]["uv"], "tool.uv."));
                Some(keys.in_tables(&document, tables).into_iter().chain(of_python).collect())
            }
            Self::UvToml => {
                let document = from_toml(&text).ok()?;
                Some(settings_of_uv(&document, "").chain(PYTHON.in_tables(&document, &["/pip"])).collect())
            }
            // Any other line can change the value, through a variable or through quotes.
            Self::Environment => {
                Some(BUN_VARIABLES.iter().filter(|name| text.contains(**name)).map(|name| ((*name).to_owned(), text.clone())).collect())
            }
            Self::Whole => None,
        }
    }
}

impl Keys {
    fn has(&self, key: &str) -> bool {
        let letters: String = key.chars().filter(char::is_ascii_alphabetic).map(|letter| letter.to_ascii_lowercase()).collect();
        // A variable or an escape can spell any key.
        let is_listed =
            key.contains(['$', '\\']) || self.exactly.contains(&&*letters) || self.containing.iter().any(|part| letters.contains(part));
        // npm's credentials begin with the registry's address.
        let is_credential = key.trim_start_matches('"').starts_with("//");
        is_listed && !is_credential && !letters.starts_with("npmpublish") && letters != "lockfileversion"
    }

    fn in_tables(&self, document: &Value, tables: &[&str]) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::new();
        for table in tables {
            for (key, value) in document.pointer(table).and_then(Value::as_object).into_iter().flatten().filter(|(key, _)| self.has(key)) {
                let path: Vec<_> = table.split('/').skip(1).chain([key.as_str()]).collect();
                settings.insert(path.join("."), value.to_string());
            }
        }
        settings
    }

    /// A value includes its section, its repetitions and the indented lines after it, because each of these can change its meaning.
    fn in_lines(&self, text: &str) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::<String, String>::new();
        let mut section = "";
        let mut continued = None;
        for line in text.split(['\r', '\n']).filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', ';'])) {
            if line.starts_with('[') && line.trim_end().ends_with(']') {
                section = line.trim_end();
                continue;
            }
            let key = line.trim_start().split(|c: char| c == '=' || c.is_whitespace()).next().unwrap_or_default();
            continued = Some(key).filter(|key| self.has(key)).or(continued.filter(|_| line.starts_with(char::is_whitespace)));
            if let Some(key) = continued {
                let value = settings.entry(key.to_owned()).or_default();
                value.extend([section].into_iter().chain(line.split_whitespace()).chain(["\n"]));
            }
        }
        settings
    }
}

fn settings_of_uv(table: &Value, prefix: &str) -> impl Iterator<Item = (String, String)> {
    let counted = members(table).filter(|(key, _)| !UNDERSTOOD_OF_UV.contains(&key.as_str()));
    counted.map(move |(key, value)| (format!("{prefix}{key}"), value.to_string()))
}

/// Returns a setting for each build requirement that is unusual or has an address. Its versions do not count, because none is pinned.
fn unusual_build_requirements(document: &Value) -> impl Iterator<Item = (String, String)> {
    strings(&document["build-system"]["requires"]).filter_map(|line| {
        let name = normal(split_requirement(line).0);
        let address = line.contains(['@', '/']).then_some(line);
        let is_usual = address.is_none() && USUAL_BUILD_REQUIREMENTS.contains(&name.as_str());
        (!is_usual).then(|| (format!("build-system.requires.{name}"), address.unwrap_or_default().to_owned()))
    })
}
