//! Dependency files. The first byte selects a name; the content decides the format where it can.

use std::collections::BTreeSet;

use quorate_lockfile::cargo::{LockGraph, Release, Summary};
use quorate_lockfile::declared::{Manifest, literal_requirements};
use quorate_lockfile::read;

const NAMES: [&str; 14] = [
    "Cargo.lock",
    "poetry.lock",
    "pdm.lock",
    "uv.lock",
    "pylock.toml",
    "Pipfile.lock",
    "package-lock.json",
    "yarn.lock",
    "pnpm-lock.yaml",
    "bun.lock",
    "go.mod",
    "gradle.lockfile",
    "status",
    "requirements.txt",
];

pub(super) fn run(bytes: &[u8]) {
    let Some((name, bytes)) = bytes.split_first() else { return };
    read_for_changes(&String::from_utf8_lossy(bytes));
    let Ok(reading) = read(NAMES[usize::from(*name) % NAMES.len()], bytes) else { return };
    // No entry is there twice.
    let keys = reading.entries.iter().map(|entry| (&entry.purl, &entry.name, &entry.version, entry.source, &entry.location));
    assert_eq!(keys.collect::<BTreeSet<_>>().len(), reading.entries.len());
}

/// Runs the parsers that only a scan of changes uses. None of them may panic.
fn read_for_changes(text: &str) {
    let _ = (LockGraph::parse(text), Summary::of_index_line(text, &Release::default()), Manifest::of_pip_directories(text, 0));
    let _ = Manifest::parse("pyproject.toml", text).map(|manifest| manifest.with_requirement_files(&|_| Some(text.to_owned())));
    let _ = ["setup.py", "setup.cfg"].map(|name| literal_requirements(name, text));
}
