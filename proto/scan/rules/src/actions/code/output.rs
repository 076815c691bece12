//! Tells a release commit that only adds build output to a branch from one that changes the action. SPEC action-comparison: Risk signals.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::action::VersionTag;
use serde_json::{Value, json};

use super::kinds;
use super::{ActionCode, Blobs};
use crate::contents::file_kinds::{extension, file_name, parent};
use crate::git::{Entry, EntryKind};

/// The most changed files that are read in order to compare their versions.
const MANIFESTS_MAX: usize = 16;
/// The directories at the root whose files a release may leave out, because a build does not use them.
const DEVELOPMENT_DIRECTORIES: [&str; 4] = [".github/workflows/", "__tests__/", "test/", "tests/"];

/// The changes of a commit, compared with its nearest ancestor on a branch.
#[derive(Debug)]
pub struct BranchChanges<'a> {
    /// Whether the names of the changed files already show that the commit changes more than build output.
    changes_source: bool,
    /// Whether the commit changes or removes build output that its ancestor has.
    replaces_output: bool,
    /// The files that npm reads, each with its earlier state. Only a file beside the build output may lack one.
    manifests: Vec<(&'a Entry, Option<&'a Entry>)>,
}

/// The files of an action, indexed for the questions about one change.
struct Layout<'a> {
    runs: BTreeSet<&'a str>,
    generated: BTreeSet<&'a str>,
    /// The directories that have generated files, apart from the root of the repository.
    outputs: BTreeSet<&'a str>,
}

impl<'a> BranchChanges<'a> {
    /// Compares the files of a commit with those of its ancestor `base`. `code` is what the action runs at that commit.
    pub fn of(code: &ActionCode, entries: &'a [Entry], base: &'a [Entry]) -> Self {
        let layout = Layout::of(code);
        let mut earlier: BTreeMap<_, _> = base.iter().map(|file| (file.path.as_str(), file)).collect();
        let (mut changes_source, mut replaces_output) = (false, false);
        let mut manifests = Vec::new();
        for file in entries {
            let before = earlier.remove(file.path.as_str());
            replaces_output |= layout.generated.contains(file.path.as_str()) && before.is_some_and(|before| before != file);
            if before == Some(file) || layout.generated.contains(file.path.as_str()) || layout.cannot_run(file) {
                continue;
            }
            let is_manifest = file.kind == EntryKind::File && ["package.json", "package-lock.json"].contains(&file_name(&file.path));
            let is_comparable = before.map_or(layout.is_output(file), |before| before.kind == file.kind);
            if is_manifest && is_comparable && manifests.len() < MANIFESTS_MAX {
                manifests.push((file, before));
            } else {
                changes_source = true;
            }
        }
        replaces_output |= earlier.values().any(|removed| layout.is_earlier_output(removed));
        changes_source |= !earlier.into_values().all(|removed| layout.may_be_removed(removed));
        Self { changes_source, replaces_output, manifests }
    }

    /// Returns whether the commit changes or removes build output that its ancestor has.
    pub const fn replaces_output(&self) -> bool {
        self.replaces_output
    }

    /// Lists the IDs of the blobs that [`Self::is_only_output`] reads.
    pub fn wanted(&self) -> Vec<&'a str> {
        let manifests = self.manifests.iter().filter(|_| !self.changes_source);
        manifests.flat_map(|(file, before)| [Some(*file), *before]).flatten().map(|file| file.id.as_str()).collect()
    }

    /// Returns whether the commit only adds build output, so that the source of everything that runs is on a branch.
    pub fn is_only_output(&self, blobs: &Blobs) -> bool {
        let text = |file: &Entry| str::from_utf8(blobs.get(&file.id)?.as_deref()?).ok();
        let is_harmless = |file: &Entry, before: Option<&Entry>| match before {
            Some(before) => Some(differs_only_in_version(text(file)?, text(before)?)),
            // Bundlers write this file beside an ES module.
            None => Some(serde_json::from_str::<Value>(text(file)?).ok()? == json!({"type": "module"})),
        };
        !self.changes_source && self.manifests.iter().all(|(file, before)| is_harmless(file, *before) == Some(true))
    }
}

impl<'a> Layout<'a> {
    fn of(code: &'a ActionCode) -> Self {
        let paths = |files: &'a [Entry]| files.iter().map(|file| file.path.as_str()).collect::<BTreeSet<_>>();
        let generated = paths(&code.generated);
        let outputs = generated.iter().copied().map(output_of).filter(|directory| !directory.is_empty()).collect();
        Self { runs: paths(&code.runs), generated, outputs }
    }

    fn is_output(&self, file: &Entry) -> bool {
        self.outputs.contains(output_of(&file.path))
    }

    fn is_earlier_output(&self, file: &Entry) -> bool {
        self.is_output(file) && (kinds::is_javascript(&file.path) || kinds::is_dependency(&file.path))
    }

    fn cannot_run(&self, file: &Entry) -> bool {
        // A script may read its settings from `version.txt`, and Node.js loads a file `changelog` in place of `changelog.js`.
        let is_ambiguous = ["", "txt"].iter().any(|ending| extension(&file.path).eq_ignore_ascii_case(ending)) && !self.is_output(file);
        let is_passive = file_name(&file.path) == ".gitignore" || (kinds::is_passive(file) && !is_ambiguous);
        is_passive && file.kind == EntryKind::File && !self.runs.contains(file.path.as_str())
    }

    /// Returns whether a file's absence changes nothing. Without a lock file or a module, for example, a build may use other code.
    fn may_be_removed(&self, file: &Entry) -> bool {
        let is_unused = |directory: &str| file.path.starts_with(directory) && !self.runs.iter().any(|path| path.starts_with(directory));
        self.cannot_run(file)
            || self.is_earlier_output(file)
            || (!self.generated.is_empty() && DEVELOPMENT_DIRECTORIES.into_iter().any(is_unused))
    }
}

/// Returns the directory that a build would write as a whole, if the file at `path` were generated.
fn output_of(path: &str) -> &str {
    let modules = path.find("node_modules/").map(|start| &path[..start + kinds::MODULES.len()]);
    modules.or(kinds::output_directory(path)).unwrap_or(parent(path))
}

/// Returns whether two states of a `package.json` or `package-lock.json` differ only in the project's own version.
fn differs_only_in_version(after: &str, before: &str) -> bool {
    let (Some((after_rest, after_version)), Some((before_rest, before_version))) = (split_version(after), split_version(before)) else {
        return false;
    };
    // Parsed objects are equal in any order, but the order of `exports` decides which file is loaded.
    let masked = |text: &str| {
        let text = text.replace(&format!("\"{after_version}\""), "").replace(&format!("\"{before_version}\""), "");
        text.split_whitespace().collect::<String>()
    };
    after_rest == before_rest && masked(after) == masked(before)
}

/// Parses a manifest, and takes its version out. Fails if that is not a plain version, because a build may copy it into code.
fn split_version(text: &str) -> Option<(Value, String)> {
    let mut manifest: Value = serde_json::from_str(text).ok()?;
    let version = manifest.get_mut("version")?.take().as_str()?.to_owned();
    if let Some(repeated) = manifest.pointer_mut("/packages//version").filter(|repeated| repeated.as_str() == Some(version.as_str())) {
        *repeated = Value::Null;
    }
    let is_plain = version.chars().all(|c| c.is_ascii_alphanumeric() || ".-+".contains(c)) && VersionTag::of(&version).is_some();
    is_plain.then_some((manifest, version))
}
