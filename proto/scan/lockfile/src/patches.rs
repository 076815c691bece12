//! Finds the patches that npm, pnpm, Yarn, Bun, cargo and Go apply to packages, and makes their contents part of the packages' entries.
//!
//! The lock file alone is not enough. `npm install` applies the current content of a patch file, whatever hash the lock file has. Bun
//! stores no hash, and even with `--frozen-lockfile` applies a patch that only `package.json` declares.

mod cargo;
mod go;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::Path;

use quorate_proto::{Digest, PackageType};
use serde::Deserialize;

use crate::npm::split;
use crate::npm::yarn::ranges::ignored_entries;
use crate::project::{Item, Open, Refusal};
use crate::syntax::{from_json, from_yaml};
use crate::{Entry, decode};

/// The files beside a lock file that can declare patches.
const MANIFESTS: [&str; 2] = ["package.json", "pnpm-workspace.yaml"];
/// The maximum number of patch files that are read for one lock file. Further ones count as unreadable.
const FILES_MAX: usize = 1000;

/// A `patchedDependencies` table, by package name.
#[derive(Default, Deserialize)]
#[serde(from = "Option<BTreeMap<String, String>>")]
pub(crate) struct Declarations(HashMap<String, Vec<Declaration>>);

struct Declaration {
    /// The only version that the patch applies to. `None` for a range or a pre-release, which are assumed to match every version.
    version: Option<[u64; 3]>,
    path: String,
}

#[derive(Deserialize)]
struct Manifest {
    #[serde(default, rename = "patchedDependencies")]
    patches: Declarations,
    pnpm: Option<PnpmSettings>,
}

#[derive(Deserialize)]
struct PnpmSettings {
    #[serde(default, rename = "patchedDependencies")]
    patches: Declarations,
}

/// Marks the packages that the manifests beside `lock_file` patch, and records the content of each package's patch files, so that
/// [`Entry::is_covered_by`] notices when a patch changes.
///
/// Returns an item for each manifest that may declare patches and cannot be read, for each patch file that `open` refuses, and for
/// each entry that Yarn 1 ignores.
pub fn mark(lock_file: &Path, items: &mut [Item], open: Open<'_>) -> Vec<Item> {
    cargo::mark(lock_file, items, open);
    go::mark(lock_file, items, open);
    let is_npm = |entry: &Entry| entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Npm));
    let entries: Vec<_> = items.iter_mut().map(|item| &mut item.entry).filter(|entry| is_npm(entry)).collect();
    if entries.is_empty() {
        return Vec::new();
    }
    let mut tables = Vec::new();
    let mut unread = ignored_entries(lock_file, open);
    for path in MANIFESTS.map(|name| lock_file.with_file_name(name)) {
        let content = read(&path, open);
        if let Some(refusal) = content.as_ref().err().and_then(Refusal::of) {
            unread.push(refusal.item(&path));
            continue;
        }
        match declarations_in(&path, content) {
            Ok(found) => tables.extend(found),
            Err(reason) => unread.push(Item::unread(&path, None, format!("its `patchedDependencies` cannot be read: {reason}"))),
        }
    }
    let directory = lock_file.with_file_name("");
    let mut digests = HashMap::new();
    for entry in entries {
        for table in &tables {
            table.add_to(entry);
        }
        for path in &entry.installation.patch_files {
            let may_read = digests.len() < FILES_MAX;
            let digest = digests.entry(path.clone()).or_insert_with(|| {
                let file = directory.join(path);
                let digest = may_read.then(|| digest_of(&file, open))?;
                digest.inspect_err(|error| unread.extend(Refusal::of(error).map(|refusal| refusal.item(&file)))).ok()
            });
            // An unreadable patch must differ from a missing one, which is how an earlier revision reports every failure.
            entry.installation.fingerprints.insert(digest.unwrap_or_else(|| Digest::of(b"\0unreadable patch")));
        }
    }
    unread
}

fn declarations_in(path: &Path, content: io::Result<Vec<u8>>) -> Result<Vec<Declarations>, String> {
    let text = decode(&content.map_err(|error| error.to_string())?).unwrap_or_default();
    // A manifest matters only if it can have the key, which may also be spelt with escapes.
    if !["patchedDependencies", "\\u", "\\x", "\\U"].iter().any(|mark| text.contains(mark)) {
        return Ok(Vec::new());
    }
    let is_json = path.extension().is_some_and(|extension| extension == "json");
    let manifests: Vec<Manifest> = if is_json { vec![from_json(&text)?] } else { from_yaml(&text)? };
    Ok(manifests.into_iter().flat_map(|manifest| [Some(manifest.patches), manifest.pnpm.map(|pnpm| pnpm.patches)]).flatten().collect())
}

/// Returns the digest of a patch file. Line endings do not count, because git may convert them.
fn digest_of(path: &Path, open: Open<'_>) -> io::Result<Digest> {
    let content = read(path, open)?;
    let lines: Vec<_> = content.split(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line)).collect();
    Ok(Digest::of(&lines.join(&b'\n')))
}

/// Reads a file. A missing file counts as empty.
fn read(path: &Path, open: Open<'_>) -> io::Result<Vec<u8>> {
    match open(path) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(Vec::new()),
        content => content,
    }
}

/// Parses a version that consists of exactly three numbers.
fn exact_version(text: &str) -> Option<[u64; 3]> {
    text.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<u64>>>()?.try_into().ok()
}

impl From<Option<BTreeMap<String, String>>> for Declarations {
    fn from(table: Option<BTreeMap<String, String>>) -> Self {
        let mut by_name = HashMap::<_, Vec<_>>::new();
        for (selector, path) in table.unwrap_or_default() {
            let (name, versions) = split(&selector);
            by_name.entry(name.to_owned()).or_default().push(Declaration { version: exact_version(versions), path });
        }
        Self(by_name)
    }
}

impl Declarations {
    /// Adds the patches that may apply to `entry`. npm selects a package by its alias, and Bun by its real name.
    pub(crate) fn add_to(&self, entry: &mut Entry) {
        let own = entry.version.as_deref().and_then(exact_version);
        let of_names: Vec<_> = [&entry.name, &entry.alias].into_iter().filter_map(|name| self.0.get(name.as_ref()?)).flatten().collect();
        for Declaration { version, path } in of_names {
            if version.zip(own).is_none_or(|(wanted, own)| wanted == own) {
                entry.add_patch(path);
            }
        }
    }
}

impl Entry {
    /// Records that the project applies the patch file at `path` to this package.
    pub(crate) fn add_patch(&mut self, path: &str) {
        self.patched = true;
        self.installation.patch_files.insert(path.to_owned());
    }
}
