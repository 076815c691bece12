//! What a file is, by its name. Pure.

use std::path::Path;

use quorate_lockfile::client_settings::is_settings_file;

/// The package managers whose manifests need a lock file in their folder or above it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Family {
    Python,
    Npm,
    Cargo,
    Gradle,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A file that can be read.
    Lock(Option<Family>),
    /// May name dependencies, and does not pin them.
    Manifest(Family),
    /// A dependency file of a format that cannot be read.
    Foreign,
}

/// Lock files of other package managers, and manifests that have none.
const FOREIGN: [&str; 38] = [
    "bun.lockb",
    "vlt-lock.json",
    "deno.lock",
    "shrinkwrap.yaml",
    "pom.xml",
    "gemfile.lock",
    "composer.lock",
    "packages.lock.json",
    "conda-lock.yml",
    "environment.yml",
    "environment.yaml",
    "pixi.lock",
    "mix.lock",
    "pubspec.lock",
    "podfile.lock",
    "package.resolved",
    "conan.lock",
    "renv.lock",
    "gopkg.lock",
    "glide.lock",
    "godeps.json",
    "build.sbt",
    "ivy.xml",
    "project.clj",
    "deps.edn",
    "maven_install.json",
    "cargo.bazel.lock",
    "bower.json",
    "gems.locked",
    "paket.lock",
    "packages.config",
    "cabal.project.freeze",
    "stack.yaml.lock",
    "rebar.lock",
    "cartfile.resolved",
    "cpanfile.snapshot",
    "shard.lock",
    "conda-lock.yaml",
];

/// The names of package clients and their manifests.
const CLIENTS: [&str; 12] = ["bun", "cargo", "npm", "package", "pdm", "pip", "pnpm", "poetry", "pyproject", "uv", "vlt", "yarn"];
/// The extensions of a project's own code, which reviewers read in the diff.
const CODE: [&str; 6] = ["go", "js", "py", "rs", "sh", "ts"];

/// The kind of the file at this path. `None` if it is not a dependency file.
pub(crate) fn kind(path: &Path) -> Option<Kind> {
    let name = path.file_name()?.to_string_lossy().to_ascii_lowercase();
    let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    let is_in_requirements = path.ancestors().skip(1).take(2).any(|folder| folder.ends_with("requirements"));
    Some(match name.as_str() {
        "cargo.lock" => Kind::Lock(Some(Family::Cargo)),
        "uv.lock" | "poetry.lock" | "pdm.lock" | "pipfile.lock" => Kind::Lock(Some(Family::Python)),
        _ if (name.starts_with("pylock.") && ends(&[".toml"])) || ends(&[".py.lock"]) => Kind::Lock(Some(Family::Python)),
        _ if (name.contains("requirements") || name.contains("constraints") || is_in_requirements) && ends(&[".txt", ".lock", ".in"]) => {
            Kind::Lock(Some(Family::Python))
        }
        "package-lock.json" | "npm-shrinkwrap.json" | "yarn.lock" | "bun.lock" => Kind::Lock(Some(Family::Npm)),
        // pnpm can keep a lock file for each branch, such as `pnpm-lock.feature.yaml`.
        _ if name.starts_with("pnpm-lock.") && ends(&[".yaml"]) => Kind::Lock(Some(Family::Npm)),
        _ if ends(&[".lockfile"]) || name == "verification-metadata.xml" => Kind::Lock(Some(Family::Gradle)),
        "go.mod" | "go.sum" | "go.work" | "go.work.sum" | "bom.json" | "bom.xml" | "sbom.json" => Kind::Lock(None),
        _ if ends(&[".cdx.json", ".cdx.xml", ".spdx.json", ".spdx"]) => Kind::Lock(None),
        "package.json" => Kind::Manifest(Family::Npm),
        "cargo.toml" => Kind::Manifest(Family::Cargo),
        "pyproject.toml" | "pipfile" | "setup.py" | "setup.cfg" => Kind::Manifest(Family::Python),
        "build.gradle" | "build.gradle.kts" => Kind::Manifest(Family::Gradle),
        name if FOREIGN.contains(&name) => Kind::Foreign,
        _ => return None,
    })
}

/// Returns whether only its content can show if a file is a lock file. uv locks a script `NAME` in `NAME.lock`.
pub(crate) fn is_unknown_lock(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "lock") && kind(path).is_none()
}

/// Returns whether a file of no known kind is named like a lock file, or like a package client or its manifest.
///
/// New clients and new features bring such files, as in `aube-lock.yaml`, `.npm-extension.mjs` and `package.yaml`.
pub(crate) fn is_look_alike(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let words: Vec<_> = name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let Some((&first, &last)) = words.first().zip(words.last()) else { return false };
    let is_lock = words.iter().any(|word| ["lock", "lockb", "lockfile", "shrinkwrap"].contains(word)) && !CODE.contains(&last);
    let is_of_client =
        if name.starts_with('.') { names_client(first) } else { CLIENTS.contains(&first) && words.len() > 1 && !CODE.contains(&last) };
    (is_lock || is_of_client || is_installed_by_yarn(path)) && last != "md" && kind(path).is_none() && !is_settings_file(path)
}

/// Returns whether a file belongs to the installation that a project of Yarn 2 or later may commit: its loader, or a package in its cache.
pub(crate) fn is_installed_by_yarn(path: &Path) -> bool {
    let is_in_cache = path.parent().is_some_and(|directory| directory.ends_with(".yarn/cache"));
    (is_in_cache && path.extension().is_some_and(|extension| extension == "zip"))
        || path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(".pnp."))
}

/// Returns whether the first word of a hidden file's name is that of a package client, as in `.npmfile` but not in `.npmignore`.
fn names_client(word: &str) -> bool {
    let has_start = ["npm", "pnpm", "yarn"].iter().any(|client| word.starts_with(client));
    (has_start || CLIENTS.contains(&word.trim_end_matches("rc"))) && !word.ends_with("ignore")
}

/// Returns whether the file at `path` is a lock file that clients complete if it lacks a package.
pub(crate) fn is_searched_lock(path: &Path) -> bool {
    path.file_name().is_some_and(|name| quorate_lockfile::unanswered::is_searched(&name.to_string_lossy()))
}

/// Returns the family of a file that a search has taken for a lock file.
pub(crate) fn lock_family(path: &Path) -> Option<Family> {
    if let Some(Kind::Lock(family)) = kind(path) { family } else { is_unknown_lock(path).then_some(Family::Python) }
}

/// Returns the family of a manifest or a lock file.
pub(crate) fn family(path: &Path) -> Option<Family> {
    if let Some(Kind::Manifest(family)) = kind(path) { Some(family) } else { lock_family(path) }
}

/// Whether a directory holds installed packages or a history, so that its manifests and untracked files are not the project's own.
pub(crate) fn is_no_project(folder: &Path) -> bool {
    [".git", "node_modules", "site-packages", "dist-packages"].iter().any(|name| folder.ends_with(name))
}
