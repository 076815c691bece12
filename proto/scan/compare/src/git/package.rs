//! Decides whether a commit contains the wanted package and version, and finds the package's directory.
//!
//! Only values that are written in a manifest are read, using the ecosystem's [`ManifestRule`]. A manifest may leave its name or
//! version to be computed at build time, which does not rule out the commit. A commit is ruled out if it declares a different version,
//! or contains only other packages.

use std::collections::BTreeMap;

use quorate_rules::commit_files::CommitReader;

use super::Wanted;
use super::blobs::Blobs;
use crate::repository::{Entry, EntryKind, GitError};
use crate::source::Candidate;

/// Maximum number of manifests to read in one commit.
const MANIFESTS_MAX: usize = 1000;
/// Maximum directory depth at which to look for manifests.
const DEPTH_MAX: usize = 6;
const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// A directory of a commit, with the contents of its manifests by file name.
pub(super) type Folder<'a> = (&'a str, BTreeMap<&'a str, Vec<u8>>);

/// Reads the package name and version from an ecosystem's manifests.
pub trait ManifestRule: Sync {
    /// Returns the file names of the ecosystem's manifests, the most reliable first.
    fn files(&self) -> &[&str];

    /// Parses a manifest. Returns `None` if the manifest does not describe a package.
    ///
    /// `workspace` is the content of a manifest with the same file name in a parent directory, from which values may be inherited.
    fn read(&self, file: &str, bytes: &[u8], workspace: Option<&[u8]>) -> Option<Named>;

    /// If this rule simulates a release tool that changes names or versions, returns the rule that reads manifests as they are committed.
    fn as_committed(&self) -> Option<&dyn ManifestRule> {
        None
    }
}

/// The name and version that a manifest declares. A field is `None` if a tool sets it, or if its inherited value cannot be resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Named {
    /// The package's name.
    pub name: Option<String>,
    /// The package's version.
    pub version: Option<String>,
}

/// How certain it is that a commit belongs to the release. Variants are ordered from most to least certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sureness {
    /// A manifest declares both the wanted name and the wanted version.
    NameAndVersion,
    /// A manifest declares the wanted name, and leaves the version to a tool.
    Name,
    /// The manifest declares no name, so it could belong to any package.
    Open,
}

/// Where the wanted package is in a commit, and how certain the match is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Package {
    pub(super) directory: String,
    pub(super) sureness: Sureness,
    /// Whether another package's manifest declares the wanted version, while this package's manifest declares none.
    pub(super) is_version_of_sibling: bool,
}

/// Why a commit cannot be the source.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Contradiction {
    #[error("is of version {0}")]
    OtherVersion(String),
    #[error("holds {}", if .0.is_empty() { "no package of this kind".to_owned() } else { format!("only other packages ({})", .0.join(", ")) })]
    OtherPackages(Vec<String>),
}

/// Looks for the wanted package among a commit's files.
pub(super) async fn find(blobs: &Blobs, entries: &[Entry], wanted: &Wanted<'_>) -> Result<Result<Package, Contradiction>, GitError> {
    let hint = wanted.directory.map_or("", |directory| directory.trim_matches('/'));
    let manifests = manifests(entries, hint, |file| wanted.manifest.files().contains(&file));
    Ok(judge(&read_folders(blobs, &manifests).await?, wanted))
}

/// Returns whether a manifest in `folder` of `commit` has the name of the wanted package, with any version.
pub(super) async fn is_in(blobs: &Blobs, commit: &str, folder: &str, wanted: &Wanted<'_>) -> Result<bool, GitError> {
    let rule = wanted.manifest.as_committed().unwrap_or(wanted.manifest);
    let entries = blobs.repository.entries(commit).await?;
    let mut manifests = manifests(&entries, folder, |file| rule.files().contains(&file));
    manifests.retain(|entry| split(&entry.path).0 == folder);
    let folders = read_folders(blobs, &manifests).await?;
    let mut names = folders.iter().flat_map(|(_, contents)| contents).filter_map(|(file, bytes)| rule.read(file, bytes, None)?.name);
    Ok(names.any(|name| wanted.is_named(&name)))
}

/// Returns the names of all packages of the wanted one's ecosystem that have a manifest in a commit.
pub(crate) async fn package_names(commit: &Candidate, wanted: &Wanted<'_>) -> Result<Vec<String>, GitError> {
    let entries = commit.listing().await?.unwrap_or_default().entries;
    let folders = folders_of(commit, &entries, wanted).await?;
    let manifests = folders.iter().flat_map(|(_, contents)| contents);
    Ok(manifests.filter_map(|(file, bytes)| wanted.manifest.read(file, bytes, None)?.name).collect())
}

/// Returns whether the package's own manifest in a commit has the wanted version, or inherits it from a workspace.
pub(crate) async fn has_version(commit: &Candidate, wanted: &Wanted<'_>) -> Result<bool, GitError> {
    let entries = commit.listing().await?.unwrap_or_default().entries;
    let package = judge(&folders_of(commit, &entries, wanted).await?, wanted);
    Ok(package.is_ok_and(|package| package.sureness == Sureness::NameAndVersion))
}

/// Reads the manifests of the wanted package's ecosystem in a commit that the search has already returned.
async fn folders_of<'e>(commit: &Candidate, entries: &'e [Entry], wanted: &Wanted<'_>) -> Result<Vec<Folder<'e>>, GitError> {
    let own = commit.directory.clone().unwrap_or_default();
    let manifests = manifests(entries, &own.to_string_lossy(), |file| wanted.manifest.files().contains(&file));
    let ids: Vec<_> = manifests.iter().map(|entry| entry.id.as_str()).collect();
    Ok(by_folder(&manifests, CommitReader::contents(commit, &ids, MANIFEST_BYTES_MAX).await?))
}

/// Selects the manifests among a commit's files. Those in the directory `first` come first, and then the shallowest.
pub(super) fn manifests<'e>(entries: &'e [Entry], first: &str, is_manifest: impl Fn(&str) -> bool) -> Vec<&'e Entry> {
    let is_wanted = |entry: &&Entry| {
        let (folder, file) = split(&entry.path);
        // Skip `node_modules`: some projects commit their dependencies, whose manifests describe other packages.
        is_manifest(file) && depth(folder) <= DEPTH_MAX && !folder.split('/').any(|part| part == "node_modules")
    };
    let files = entries.iter().filter(|entry| matches!(entry.kind, EntryKind::File | EntryKind::Executable));
    let mut manifests: Vec<&Entry> = files.filter(is_wanted).collect();
    manifests.sort_by_key(|entry| {
        let (folder, _) = split(&entry.path);
        (folder != first, depth(folder), folder)
    });
    manifests.truncate(MANIFESTS_MAX);
    manifests
}

/// Reads the files that [`manifests`] selected, and groups them by directory.
pub(super) async fn read_folders<'e>(blobs: &Blobs, manifests: &[&'e Entry]) -> Result<Vec<Folder<'e>>, GitError> {
    let ids: Vec<_> = manifests.iter().map(|entry| entry.id.as_str()).collect();
    blobs.fetch(&ids).await?;
    Ok(by_folder(manifests, blobs.repository.objects(&ids, MANIFEST_BYTES_MAX).await?))
}

fn by_folder<'e>(manifests: &[&'e Entry], contents: Vec<Option<Vec<u8>>>) -> Vec<Folder<'e>> {
    let mut folders: Vec<Folder<'e>> = Vec::new();
    for (entry, content) in manifests.iter().zip(contents) {
        let (folder, file) = split(&entry.path);
        if folders.last().is_none_or(|(last, _)| *last != folder) {
            folders.push((folder, BTreeMap::new()));
        }
        if let (Some((_, contents)), Some(content)) = (folders.last_mut(), content) {
            contents.insert(file, content);
        }
    }
    folders
}

/// Splits a path into its directory and its file name.
pub(super) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

fn depth(folder: &str) -> usize {
    folder.split('/').filter(|part| !part.is_empty()).count()
}

fn judge(folders: &[Folder<'_>], wanted: &Wanted<'_>) -> Result<Package, Contradiction> {
    let mut best: Option<Package> = None;
    let (mut other_version, mut others) = (None, Vec::new());
    let mut declares_version = false;
    let mut is_version_of_sibling = false;
    for (place, (folder, contents)) in folders.iter().enumerate() {
        let Some(named) = read(folder, contents, folders, wanted) else { continue };
        let version = named.version.filter(|version| !wanted.versions.is_placeholder(version, &wanted.version));
        let has_version = version.is_some();
        let sureness = match (named.name, version) {
            (Some(name), version) if !wanted.is_named(&name) => {
                is_version_of_sibling |= version.is_some_and(|version| wanted.versions.is_same(&version, &wanted.version));
                others.push(name);
                continue;
            }
            (_, Some(version)) if !wanted.versions.is_same(&version, &wanted.version) => {
                other_version.get_or_insert(version);
                continue;
            }
            (Some(_), Some(_)) => Sureness::NameAndVersion,
            (Some(_), None) => Sureness::Name,
            // Accept a manifest without a name only in the first directory, which is the one that the publisher names or else the
            // shallowest. Anywhere else, such a manifest could belong to any package.
            (None, _) if place == 0 => Sureness::Open,
            (None, _) => continue,
        };
        if best.as_ref().is_none_or(|best| sureness < best.sureness) {
            best = Some(Package { directory: (*folder).to_owned(), sureness, is_version_of_sibling: false });
            declares_version = has_version;
        }
    }
    others.truncate(5);
    // If one manifest names the package with another version, reject the commit even though a manifest without a name matched.
    match (best, other_version) {
        (Some(package), Some(version)) if package.sureness == Sureness::Open => Err(Contradiction::OtherVersion(version)),
        (Some(package), _) => Ok(Package { is_version_of_sibling: is_version_of_sibling && !declares_version, ..package }),
        (None, Some(version)) => Err(Contradiction::OtherVersion(version)),
        (None, None) => Err(Contradiction::OtherPackages(others)),
    }
}

/// Merges the name and version from all manifests in one directory. Each value comes from the most reliable manifest that has it.
pub(super) fn read(folder: &str, contents: &BTreeMap<&str, Vec<u8>>, folders: &[Folder<'_>], wanted: &Wanted<'_>) -> Option<Named> {
    let mut all: Option<Named> = None;
    for file in wanted.manifest.files() {
        let Some(bytes) = contents.get(file) else { continue };
        let Some(mut named) = wanted.manifest.read(file, bytes, None) else { continue };
        if named.name.as_deref().is_some_and(|name| wanted.is_named(name)) && named.version.is_none() {
            named.version = inherited(folder, file, bytes, folders, wanted);
        }
        let all = all.get_or_insert_default();
        all.name = all.name.take().or(named.name);
        all.version = all.version.take().or(named.version);
    }
    all
}

fn inherited(folder: &str, file: &str, bytes: &[u8], folders: &[Folder<'_>], wanted: &Wanted<'_>) -> Option<String> {
    let mut above = Some(folder);
    while let Some(parent) =
        above.filter(|folder| !folder.is_empty()).map(|folder| folder.rsplit_once('/').map_or("", |(parent, _)| parent))
    {
        let workspace = folders.iter().find(|(place, _)| *place == parent).and_then(|(_, contents)| contents.get(file));
        let named = workspace.and_then(|workspace| wanted.manifest.read(file, bytes, Some(workspace)));
        if let Some(version) = named.and_then(|named| named.version) {
            return Some(version);
        }
        above = Some(parent);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::Settings;
    use crate::git::VersionRule;

    /// A manifest format for tests: `name version`, with a hyphen for a value that is inherited or set by a tool.
    struct Words;

    impl ManifestRule for Words {
        fn files(&self) -> &[&str] {
            &["words"]
        }

        fn read(&self, _: &str, bytes: &[u8], workspace: Option<&[u8]>) -> Option<Named> {
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let (name, version) = text(bytes).split_once(' ').map(|(a, b)| (a.to_owned(), b.to_owned()))?;
            let inherited = workspace.and_then(|bytes| text(bytes).strip_prefix("all ").map(str::to_owned));
            let some = |word: String| Some(word).filter(|word| word != "-");
            Some(Named { name: some(name), version: some(version).or(inherited) })
        }
    }

    fn judged(folders: &[(&str, &str)], directory: Option<&str>) -> Result<(String, Sureness), String> {
        let wanted = Wanted {
            repositories: &[],
            directory,
            commit: None,
            names: vec!["demo".to_owned()],
            version: "1.2.3".to_owned(),
            published_at: None,
            settings: &Settings::new(),
            members: Vec::new(),
            versions: VersionRule::Semver,
            manifest: &Words,
        };
        let folders: Vec<_> =
            folders.iter().map(|(folder, text)| (*folder, BTreeMap::from([("words", text.as_bytes().to_vec())]))).collect();
        judge(&folders, &wanted).map(|package| (package.directory, package.sureness)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_manifest_must_name_the_package_and_the_version() {
        assert_eq!(judged(&[("", "demo 1.2.3")], None), Ok((String::new(), Sureness::NameAndVersion)));
        assert_eq!(judged(&[("", "demo 1.2.4")], None), Err("is of version 1.2.4".to_owned()));
        assert_eq!(judged(&[("", "other 1.2.3")], None), Err("holds only other packages (other)".to_owned()));
        assert_eq!(judged(&[], None), Err("holds no package of this kind".to_owned()));
    }

    #[test]
    fn a_version_that_a_tool_sets_is_allowed() {
        assert_eq!(judged(&[("", "demo -")], None), Ok((String::new(), Sureness::Name)));
        assert_eq!(judged(&[("", "demo 0.0.0-development")], None), Ok((String::new(), Sureness::Name)));
        assert_eq!(judged(&[("", "- 1.2.3")], None), Ok((String::new(), Sureness::Open)));
        assert_eq!(judged(&[("", "- -"), ("a", "demo 1.2.4")], None), Err("is of version 1.2.4".to_owned()));
    }

    #[test]
    fn a_version_is_inherited_from_the_workspace_above() {
        let found = judged(&[("", "all 1.2.3"), ("crates/a", "other -"), ("crates/b", "demo -")], None);
        assert_eq!(found, Ok(("crates/b".to_owned(), Sureness::NameAndVersion)));
        assert_eq!(judged(&[("", "all 2.0.0"), ("b", "demo -")], None), Err("is of version 2.0.0".to_owned()));
    }
}
