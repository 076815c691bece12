//! Decides which dependency files a scan leaves out: those that the project's settings exclude, and those of vendored packages.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use quorate_lockfile::project::Open;

use crate::locks::project_of;
use crate::manifest::parse;
use crate::names::{Kind, family, kind};
use crate::search::SearchError;
use crate::vendored::VENDOR_DIRECTORIES;

/// The paths that a project's settings exclude. Unlike those of `--exclude`, the files are still found, so that a report can count them.
///
/// The default value excludes nothing, not even the files of vendored packages.
#[derive(Debug, Clone, Default)]
pub struct Exclusion(Option<Arc<(PathBuf, Gitignore)>>);

impl Exclusion {
    /// Reads `patterns` as the lines of a `.gitignore` file in `directory`.
    pub fn new(directory: &Path, patterns: &[String]) -> Result<Self, SearchError> {
        let Ok(directory) = Path::new(".").join(directory).canonicalize() else { return Ok(Self(None)) };
        Ok(Self(Some(Arc::new((directory, matcher(Path::new(""), patterns)?)))))
    }

    /// Returns whether a pattern matches a file, or a directory above it.
    ///
    /// `root` is the directory that was searched. Links below it are not followed, because a pull request could otherwise hide a file
    /// behind a link into an excluded directory.
    pub(crate) fn matches(&self, root: &Path, file: &Path) -> bool {
        let Some((directory, patterns)) = self.0.as_deref().filter(|(_, patterns)| !patterns.is_empty()) else { return false };
        let below = file.strip_prefix(root).ok().filter(|below| below.iter().all(|name| name != ".."));
        let real = below.and_then(|below| Some(Path::new(".").join(root).canonicalize().ok()?.join(below)));
        let inner = real.as_ref().and_then(|real| real.strip_prefix(directory).ok());
        inner.is_some_and(|inner| patterns.matched_path_or_any_parents(inner, false).is_ignore())
    }

    /// Returns whether a file below `root` came with a vendored package, and nothing is installed from it.
    ///
    /// That holds for the packages that cargo or Go has copied. Any other package may be a project of its own if it has a lock file.
    pub(crate) fn is_vendored(&self, root: &Path, file: &Path, found: &BTreeSet<PathBuf>, open: Open<'_>) -> bool {
        let is_vendor = |directory: &&Path| VENDOR_DIRECTORIES.iter().any(|name| directory.ends_with(name));
        let above = file.ancestors().skip(1).take_while(|directory| *directory != root && directory.starts_with(root));
        let package_in_vendor = above.clone().zip(above.skip(1)).filter(|(_, parent)| is_vendor(parent)).last();
        let Some((package, vendor)) = package_in_vendor.filter(|_| self.0.is_some()) else { return false };
        let is_lock_above = |other: &PathBuf| matches!(kind(other), Some(Kind::Lock(_))) && file.starts_with(project_of(other));
        let has_lock = || found.range(package.to_owned()..).take_while(|other| other.starts_with(package)).any(is_lock_above);
        let is_manifest = matches!(kind(file), Some(Kind::Manifest(_))) || file.ends_with("pom.xml") || file.ends_with("bower.json");
        let lists = [("Cargo.lock", package.join(".cargo-checksum.json")), ("go.mod", vendor.join("modules.txt"))];
        // `Cargo.lock` has the dependencies of a local crate, but not those for its tests, so it would seem incomplete.
        let is_installed = || !file.ends_with("Cargo.toml") && is_named_by_project(file, package, found, open);
        (is_manifest && !has_lock() && !is_installed())
            || lists.iter().any(|(lock, list)| found.contains(&vendor.with_file_name(lock)) && open(list).is_ok())
    }
}

/// Returns whether one of the project's own dependency files may install the vendored `package` that has this `manifest`.
fn is_named_by_project(manifest: &Path, package: &Path, found: &BTreeSet<PathBuf>, open: Open<'_>) -> bool {
    let vendor = package.parent().unwrap_or(package);
    let [directory, name] = [vendor, package].map(|path| path.file_name().unwrap_or_default().to_string_lossy());
    let is_own =
        |other: &&PathBuf| !other.starts_with(vendor) && (family(other) == family(manifest) || other.ends_with("pnpm-workspace.yaml"));
    // One vendored package can install the next, so any way into the directory counts. A manifest also names it in a linter's settings.
    let may_enter = |pattern: &str| pattern.contains(&*directory) || pattern.trim_start_matches("./").starts_with('*');
    found.iter().filter(is_own).any(|other| {
        let bytes = open(other).unwrap_or_default();
        let text = quorate_lockfile::decode(&bytes).unwrap_or_default().replace('\\', "/");
        match parse(other, &bytes) {
            Some(own) => {
                text.contains(&format!("{directory}/{name}")) || own.member_patterns().chain(own.local_dependencies()).any(may_enter)
            }
            None => text.contains(&format!("{directory}/")),
        }
    })
}

/// Compiles the lines of a `.gitignore` file in `directory`.
pub(crate) fn matcher(directory: &Path, patterns: &[String]) -> Result<Gitignore, SearchError> {
    let mut builder = GitignoreBuilder::new(directory);
    let added = patterns.iter().try_for_each(|pattern| builder.add_line(None, pattern).map(drop));
    added.and_then(|()| builder.build()).map_err(SearchError::Pattern)
}
