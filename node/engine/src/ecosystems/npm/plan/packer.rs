//! Finds out which tool packed a tarball, from its manifest and headers. Pure.
//!
//! - npm packs the manifest unchanged.
//! - pnpm rewrites it: without scripts that only publishing runs, with the values of `publishConfig`, and without a
//!   newline at the end. It uses zlib's default compression, which npm has not used since version 7.
//! - yarn 1 writes an entry for the top folder. Later versions write a fixed time of their own.
//! - lerna adds the commit to the manifest and then packs with npm.

use std::ops::RangeInclusive;

use quorate_inspect::registry::npm::release::{Archive, GzipHeader};
use quorate_registries::npm::packument::word;
use semver::Version;

use super::installer::{Manager, own, pnpm};
use crate::ecosystems::npm::source::{IGNORE_FILE, Project};
use crate::recipe::{NodePack, Output};

/// The tool that packs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Packer {
    /// npm, which also builds.
    #[default]
    Npm,
    /// This version of pnpm, or the nearest one.
    Pnpm(Version),
    /// This version of yarn, or the nearest one.
    Yarn(Version),
}

impl Packer {
    pub(super) fn output(&self, step: NodePack) -> Output {
        match self {
            Self::Npm => Output::NpmPack(step),
            Self::Pnpm(_) => Output::PnpmPack(step),
            Self::Yarn(_) => Output::YarnPack(step),
        }
    }

    /// The tool, unless it is npm.
    pub fn manager(&self) -> Option<Manager> {
        match self {
            Self::Npm => None,
            Self::Pnpm(version) => Some(Manager::Pnpm(version.clone())),
            Self::Yarn(version) => Some(Manager::Yarn(version.clone())),
        }
    }
}

/// A tool that copies a package without what only its developers need, and publishes the copy.
pub const CLEANER: &str = "clean-publish";

/// Finds the tool that packed a published tarball of this project.
pub fn packer(archive: &Archive, project: &Project, date: Option<i64>) -> Packer {
    let is_anew = archive.manifest_text != project.manifest_text && !archive.manifest_text.ends_with(b"\n");
    match own(project, date) {
        _ if archive.has_npm_times && !archive.gzip.is_strongest() && is_anew => Packer::Pnpm(pnpm(project, date)),
        Some(Manager::Yarn(version)) if version.major > 1 && archive.has_yarn_times => Packer::Yarn(version),
        Some(Manager::Yarn(version)) if version.major == 1 && archive.has_top_entry => Packer::Yarn(version),
        _ => Packer::Npm,
    }
}

/// Whether `clean-publish` prepared the package: the project requires it, and what it removes was not published.
///
/// A project that names the directory to publish starts the tool in a script of its own.
pub fn is_cleaned(archive: &Archive, project: &Project) -> bool {
    let is_gone = !project.manifest["devDependencies"].is_null() && archive.manifest["devDependencies"].is_null();
    is_gone && archive.manifest.is_object() && cleaner(project).is_some() && project.manifest["publishConfig"]["directory"].is_null()
}

/// The requirement for `clean-publish`, as `name@range`.
pub fn cleaner(project: &Project) -> Option<String> {
    let mut manifests = [Some(&project.manifest), project.workspace.as_ref()].into_iter().flatten();
    let range = manifests.find_map(|manifest| word(&manifest["devDependencies"][CLEANER]))?;
    Some(format!("{CLEANER}@{range}"))
}

/// The major versions of npm that could have packed these files.
///
/// Before version 5, npm packed `.npmignore` and `package-lock.json` too. The earliest versions also packed `.npmrc`.
pub fn majors(archive: &Archive, project: &Project) -> RangeInclusive<u64> {
    let has = |name: &str| archive.members.keys().any(|path| path.rsplit('/').next() == Some(name));
    if has(".npmrc") {
        0..=1
    } else if has(IGNORE_FILE) {
        0..=4
    } else if project.has_ignore_file && project.manifest["files"].is_null() {
        5..=u64::MAX
    } else if archive.members.contains_key("package-lock.json") && project.manifest["files"].is_null() && !archive.has_npm_times {
        0..=4
    } else {
        0..=u64::MAX
    }
}

/// The gzip header for choosing node and npm. The header of another tool says nothing about npm, so it is replaced.
pub fn gzip_of_npm(archive: &Archive, packer: &Packer) -> GzipHeader {
    match packer {
        Packer::Npm => archive.gzip,
        Packer::Pnpm(_) | Packer::Yarn(_) => GzipHeader { extra_flags: 2, ..archive.gzip },
    }
}

/// The commit to write into the manifest, if the published manifest names one and the source does not. It is always the
/// commit that is built, not the published one.
pub fn stamp(archive: &Archive, project: &Project, commit: Option<&str>) -> Option<String> {
    let is_stamped = word(&archive.manifest["gitHead"]).is_some() && project.manifest["gitHead"].is_null();
    commit.filter(|_| is_stamped).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ecosystems::npm::plan::era::newest_of;
    use serde_json::json;

    fn project(text: &str) -> Project {
        Project { manifest: serde_json::from_str(text).unwrap_or_default(), manifest_text: text.as_bytes().to_vec(), ..Project::default() }
    }

    fn archive(text: &str, extra_flags: u8) -> Archive {
        let manifest = serde_json::from_str(text).unwrap_or_default();
        let gzip = GzipHeader { extra_flags, system: 19 };
        Archive { gzip, has_npm_times: true, manifest, manifest_text: text.as_bytes().to_vec(), ..Archive::default() }
    }

    #[test]
    fn pnpm_is_recognised_by_a_rewritten_manifest() {
        let source = project("{\n  \"name\": \"demo\"\n}\n");
        let anew = "{\n  \"name\": \"demo\"\n}";
        assert_eq!(packer(&archive(anew, 0), &source, Some(1_700_000_000)), Packer::Pnpm(newest_of(8)));
        assert_eq!(packer(&archive(anew, 0), &source, Some(1_000_000_000)), Packer::Pnpm(newest_of(6)));
        // The newer clients of npm compress otherwise, and the older ones take the manifest as it is.
        assert_eq!(packer(&archive(anew, 2), &source, None), Packer::Npm);
        assert_eq!(packer(&archive(anew, 0), &project(anew), None), Packer::Npm);
        assert_eq!(packer(&Archive { has_npm_times: false, ..archive(anew, 0) }, &source, None), Packer::Npm);
    }

    #[test]
    fn ignore_files_show_the_age_of_npm() {
        let member = crate::ecosystems::npm::release::Member { size_bytes: 0, digest: quorate_proto::Digest::of(b"") };
        let of = |names: &[&str], project: &Project| {
            let members = names.iter().map(|name| ((*name).to_owned(), member)).collect();
            majors(&Archive { members, ..Archive::default() }, project)
        };
        let ignoring = Project { has_ignore_file: true, ..project("{}") };
        assert_eq!(of(&["index.js", ".npmignore"], &ignoring), 0..=4);
        assert_eq!(of(&["lib/.npmrc", ".npmignore"], &ignoring), 0..=1);
        assert_eq!(of(&["index.js"], &ignoring), 5..=u64::MAX);
        assert_eq!(of(&["index.js", "package-lock.json"], &project("{}")), 0..=4);
        // A list of files leaves out the ignore file with every version.
        let listing = Project { has_ignore_file: true, ..project(r#"{"files":["lib"]}"#) };
        assert_eq!(of(&["index.js"], &listing), 0..=u64::MAX);
        assert_eq!(of(&["index.js"], &project("{}")), 0..=u64::MAX);
    }

    #[test]
    fn the_version_that_the_project_asks_for_comes_first() {
        let own = |text: &str| pnpm(&project(text), Some(1_700_000_000)).to_string();
        assert_eq!(own(r#"{"packageManager":"pnpm@8.14.0+sha256.abc"}"#), "8.14.0");
        assert_eq!(own(r#"{"packageManager":"yarn@1.22.0"}"#), "8.999.0");
        let workspace = Project { workspace: Some(json!({ "packageManager": "pnpm@9.1.0" })), ..project("{}") };
        assert_eq!(pnpm(&workspace, None).to_string(), "9.1.0");
    }

    #[test]
    fn the_built_commit_replaces_a_published_one() {
        let published = archive(r#"{"gitHead":"aaaa"}"#, 0);
        assert_eq!(stamp(&published, &project("{}"), Some("bbbb")).as_deref(), Some("bbbb"));
        assert_eq!(stamp(&published, &project(r#"{"gitHead":"cccc"}"#), Some("bbbb")), None);
        assert_eq!(stamp(&archive("{}", 0), &project("{}"), Some("bbbb")), None);
        assert_eq!(stamp(&published, &project("{}"), None), None);
    }
}
