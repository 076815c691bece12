//! Lists the values that the build of an npm package can take from its upload. Each is checked against the source here. Pure.

use quorate_inspect::registry::npm::release::Facts;

use super::manifest_edits;
use super::packer::{self, Packer};
use crate::ecosystem::assist;
use crate::ecosystems::npm::source::{Source, stamped};
use crate::executor::subject::{FileList, Taken, UploadValue};

/// What the rest of the recipe does.
pub(super) struct Build<'a> {
    /// Whether commands run before packing.
    pub(super) is_built: bool,
    /// Whether a tool writes the published manifest.
    pub(super) writes_manifest: bool,
    pub(super) packer: &'a Packer,
}

pub(super) fn values(facts: &Facts, source: &Source, build: &Build<'_>) -> Vec<Taken> {
    let (Source { project, files, .. }, archive, mut values) = (source, &facts.archive, Vec::new());
    if !files.licences.is_empty() {
        let reason = "tools that publish from a workspace copy this file into packages without one";
        let paths = files.licences.iter().map(|name| project.root.join(name)).collect();
        values.push(UploadValue::Licences(paths).with(files.licences.iter().map(|name| assist("workspace-licence", name, reason))));
    }
    if project.is_placeholder {
        let version = facts.version.to_string();
        let said = assist("version", &version, "the release process sets the version in the source's manifest");
        values.push(UploadValue::Version(version).with([said]));
        let newlines = archive.manifest_text.iter().rev().take(2).take_while(|byte| **byte == b'\n').count();
        values.extend(build.is_built.then(|| UploadValue::FinalNewlines(newlines).with([])));
    }
    if let Some(placeholder) = stamped::placeholder(project).filter(|_| !source.stamps.versioned.is_empty()) {
        values.push(UploadValue::StampedFiles { placeholder: placeholder.to_owned(), names: source.stamps.versioned.clone() }.with([]));
    }
    let mut assists = Vec::new();
    if let Some(edits) = manifest_edits::find(project, &archive.manifest, &mut assists).filter(|_| !build.writes_manifest) {
        values.push(UploadValue::PackageJsonEdits(edits).with(assists));
    }
    if let Some(id) = packer::stamp(archive, project, source.commit.as_deref()) {
        let said = assist("git-head", &id, "the published manifest names a commit, and the one in the source does not");
        values.push(UploadValue::Commit { id, is_dirty: false }.with([said]));
    }
    if files.has_executables && !archive.has_executables {
        let reason = "no file was published as executable, as on Windows, which has no such files";
        values.push(UploadValue::PlainModes.with([assist("file-modes", "none", reason)]));
    }
    if matches!(build.packer, Packer::Pnpm(_)) {
        values.push(UploadValue::DependencyOrder(archive.manifest_text.clone()).with([]));
    }
    if let Some(time) = source.stamps.time.filter(|_| build.is_built) {
        let reason = "a generated file has the year of the release, so the build's clock starts on the release's day";
        values.push(UploadValue::Time(time).with([assist("source-date-epoch", &time.to_string(), reason)]));
    }
    if build.is_built {
        let list =
            FileList { package: facts.name.to_string(), all: archive.members.keys().cloned().collect(), missing: files.missing.clone() };
        values.push(UploadValue::FileList(list).with([]));
        values.extend((!files.same.is_empty()).then(|| UploadValue::UnchangedFiles(files.same.iter().cloned().collect()).with([])));
    }
    values
}
