//! Finds a published npm package and its files in a source tree. Runs nothing from it.

pub(super) mod stamped;

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::{Archive, Facts, manifest as release_manifest};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, ResolveError};
use quorate_registries::cache::digest_of;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{version, word};
use semver::Version;

pub use crate::executor::npm_lock as lock;
pub use crate::node_project::{IGNORE_FILE, Project, declared_in, siblings};
use crate::node_project::{MANIFEST_BYTES_MAX, bun, checkout_path, folders, manifest_in, project_in};
use stamped::{Stamps, Wanted};

/// What a source says about one published npm package.
#[derive(Clone, Debug, Default)]
pub struct Source {
    pub(crate) project: Project,
    /// The folder of the package in the tree.
    pub(crate) folder: PathBuf,
    pub(crate) files: SourceFiles,
    pub(crate) commit: Option<String>,
    /// Where the publisher has probably checked out the repository.
    pub(crate) checkout: Option<PathBuf>,
    /// The time of the source, in Unix seconds.
    pub(crate) time: Option<i64>,
    /// The version of Bun, if the project uses it.
    pub(crate) bun: Option<String>,
    pub(crate) stamps: Stamps,
}

/// Where the source has the published files. Each is named by its path in the package.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SourceFiles {
    /// Those in the package's folder.
    pub(crate) all: BTreeSet<String>,
    /// Those of them whose content is the same in both.
    pub(crate) same: BTreeSet<String>,
    /// The licence files that only the workspace has.
    pub(crate) licences: Vec<String>,
    /// The others, which a build must make.
    pub(crate) missing: Vec<String>,
    /// Whether the source has one of them as an executable file.
    pub(crate) has_executables: bool,
}

impl Source {
    /// Finds the published package in the files of a candidate.
    pub(super) fn read(tree: &Path, candidate: &Candidate, release: &Release<Facts>) -> Result<Self, ResolveError> {
        let Facts { name, version, directory, archive, .. } = &release.facts;
        let (folder, project) = match candidate.directory.as_deref().and_then(Path::to_str) {
            Some(folder) => chosen(tree, name, version, folder)?,
            None => find(tree, name, version, directory.as_deref())?,
        };
        let (files, commit) = (SourceFiles::of(tree, &folder, &project, archive), candidate.source.commit.clone());
        let (version, time) = (version.to_string(), candidate.time.filter(|_| files.needs_build()));
        let times = time.map_or_default(|time| stamped::build_times(time, release.registry.published_at));
        let wanted = Wanted { version: stamped::placeholder(&project).map(|text| (version.as_str(), text)), times: &times };
        let is_made = |name: &str| {
            archive.members.contains_key(name) && !files.same.contains(name) && !files.licences.iter().any(|licence| licence == name)
        };
        // The comparison reports an archive that cannot be read.
        let stamps = File::open(&release.path).and_then(|tarball| stamped::search(tarball, &wanted, is_made)).unwrap_or_default();
        let (bun, checkout) = (bun::version(tree, &project), checkout_path(candidate));
        Ok(Self { project, folder, files, commit, checkout, time: candidate.time, bun, stamps })
    }
}

impl SourceFiles {
    pub(super) fn of(tree: &Path, folder: &Path, project: &Project, archive: &Archive) -> Self {
        let mut files = Self::default();
        for (path, member) in &archive.members {
            let Ok(Some(file)) = tree::open(tree, &folder.join(path)) else {
                if project.licences.contains(path) { &mut files.licences } else { &mut files.missing }.push(path.clone());
                continue;
            };
            files.all.insert(path.clone());
            let Ok(meta) = file.metadata() else { continue };
            files.has_executables |= meta.permissions().mode() & 0o111 != 0;
            // Most changed files differ in size, and then need no hashing.
            if meta.len() == member.size_bytes && digest_of(file).is_ok_and(|(digest, _)| digest == member.digest) {
                files.same.insert(path.clone());
            }
        }
        files
    }

    /// Returns whether published files are missing from the source or differ from it. Packers change the manifest themselves.
    pub(crate) fn needs_build(&self) -> bool {
        !self.missing.is_empty() || self.all.difference(&self.same).any(|path| path != "package.json")
    }
}

/// Finds the package in a tree: in the folder that the publisher names, then at the top, then in folders below.
pub fn find(tree: &Path, name: &PackageName, wanted: &Version, named: Option<&str>) -> Result<(PathBuf, Project), ResolveError> {
    let mut others = Vec::new();
    for folder in named.map(PathBuf::from).into_iter().chain(folders(tree)) {
        let Some(bytes) = tree::read(tree, folder.join("package.json"), MANIFEST_BYTES_MAX)? else { continue };
        let manifest = release_manifest(&bytes);
        if word(&manifest["name"]) != Some(name.as_str()) {
            others.push(word(&manifest["name"]).unwrap_or("a package without a name").to_owned());
            continue;
        }
        let found = word(&manifest["version"]).unwrap_or_default();
        let is_placeholder = is_placeholder(found) && version(found).as_ref() != Some(wanted);
        if version(found).as_ref() != Some(wanted) && !is_placeholder {
            return Err(ResolveError::None(format!("the source has version {found}, not {wanted}")));
        }
        let project = Project { is_placeholder, ..project_in(tree, &folder, bytes)? };
        return Ok((folder, project));
    }
    others.truncate(3);
    Err(ResolveError::None(format!(
        "the source has no package {name}; it has {}",
        if others.is_empty() { "none".to_owned() } else { others.join(", ") }
    )))
}

/// Reads the package in a folder that a search has chosen. Its manifest may have another version, which the release process replaces.
pub fn chosen(tree: &Path, name: &PackageName, wanted: &Version, folder: &str) -> Result<(PathBuf, Project), ResolveError> {
    let manifest = manifest_in(tree, Path::new(folder))?.unwrap_or_default();
    let stated = word(&manifest["version"]).and_then(version).unwrap_or_else(|| wanted.clone());
    let (folder, project) = find(tree, name, &stated, Some(folder))?;
    Ok((folder, Project { is_placeholder: project.is_placeholder || stated != *wanted, ..project }))
}

/// Whether the version in a manifest is only a placeholder.
fn is_placeholder(text: &str) -> bool {
    text.is_empty() || text == "0.0.0" || text.starts_with("0.0.0-")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::fs;

    use super::*;

    fn tree(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::create_dir_all(dir.path().join(name).parent().unwrap()).unwrap();
            fs::write(dir.path().join(name), text).unwrap();
        }
        dir
    }

    fn found(files: &[(&str, &str)], named: Option<&str>) -> Result<(PathBuf, Project), String> {
        find(tree(files).path(), &"demo".parse().unwrap(), &Version::new(1, 0, 0), named).map_err(|error| error.to_string())
    }

    #[test]
    fn a_package_is_found_in_a_workspace_with_the_lock_of_its_root() {
        let files = [
            ("package.json", r#"{"name":"root","workspaces":["packages/*"]}"#),
            ("package-lock.json", r#"{"packages":{"node_modules/a":{"version":"1.2.3"}}}"#),
            ("packages/demo/package.json", r#"{"name":"demo","version":"1.0.0"}"#),
            ("packages/other/package.json", r#"{"name":"other","version":"1.0.0"}"#),
        ];
        let (folder, project) = found(&files, None).unwrap();
        assert_eq!((folder, project.root), (PathBuf::from("packages/demo"), PathBuf::new()));
        assert!(project.lock.unwrap().pins.contains_key(&"a".parse().unwrap()));
        assert_eq!(found(&files, Some("packages/demo")).unwrap().0, PathBuf::from("packages/demo"));
        assert!(found(&files, Some("../..")).is_ok());
    }

    #[test]
    fn build_tools_may_be_required_in_a_folder_above() {
        let above = r#"{"name":"root","devDependencies":{"rollup":"3"}}"#;
        let root = |own: &str| found(&[("package.json", above), ("LICENSE", ""), ("demo/package.json", own)], None).unwrap().1;
        let built_above = root(r#"{"name":"demo","version":"1.0.0"}"#);
        assert_eq!((built_above.root.to_str(), built_above.licences), (Some(""), vec!["LICENSE".to_owned()]));
        assert_eq!(built_above.workspace.unwrap()["name"], "root");
        let own = root(r#"{"name":"demo","version":"1.0.0","devDependencies":{"tsc":"1"}}"#);
        assert_eq!((own.root.to_str(), own.workspace), (Some("demo"), None));
    }

    #[test]
    fn the_tools_of_a_workspace_are_installed_although_the_package_has_a_lock_file() {
        let lock = |name: &str| format!(r#"{{"packages":{{"node_modules/{name}":{{"version":"1.0.0"}}}}}}"#);
        let (own, shared) = (lock("own"), lock("typescript"));
        let files = [
            ("package.json", r#"{"name":"root","devDependencies":{"typescript":"^1.0.0"}}"#),
            ("lerna.json", r#"{"packages":["packages/*"]}"#),
            ("package-lock.json", &shared),
            ("packages/demo/package.json", r#"{"name":"demo","version":"1.0.0","devDependencies":{"own":"1"}}"#),
            ("packages/demo/package-lock.json", &own),
        ];
        let project = found(&files, None).unwrap().1;
        assert_eq!(project.root, PathBuf::new());
        assert!(!project.is_locked());
        assert_eq!(project.lock.unwrap().pins.keys().map(PackageName::as_str).collect::<Vec<_>>(), ["own", "typescript"]);
    }

    #[test]
    fn a_lock_file_without_a_requirement_does_not_count_for_npm() {
        let project = |required: &str| {
            let manifest = format!(r#"{{"name":"demo","version":"1.0.0","devDependencies":{{"{required}":"1"}}}}"#);
            let lock = r#"{"packages":{"node_modules/a":{"version":"1.0.0"},"node_modules/sibling":{"link":true}}}"#;
            found(&[("package.json", &manifest), ("package-lock.json", lock)], None).unwrap().1
        };
        assert!(project("a").is_locked() && project("sibling").is_locked());
        assert!(!project("b").is_locked());
    }

    #[test]
    fn another_version_or_only_other_packages_are_refused() {
        assert!(found(&[("package.json", r#"{"name":"demo","version":"1.0.1"}"#)], None).unwrap_err().contains("1.0.1"));
        assert!(found(&[("package.json", r#"{"name":"other","version":"1.0.0"}"#)], None).unwrap_err().contains("other"));
        assert!(found(&[("README", "")], None).is_err());
    }

    #[test]
    fn a_version_that_is_set_at_release_is_a_placeholder() {
        for text in [r#"{"name":"demo","version":"0.0.0-development"}"#, r#"{"name":"demo"}"#] {
            assert!(found(&[("package.json", text)], None).unwrap().1.is_placeholder, "{text}");
        }
        assert!(!found(&[("package.json", r#"{"name":"demo","version":"1.0.0"}"#)], None).unwrap().1.is_placeholder);
    }
}
