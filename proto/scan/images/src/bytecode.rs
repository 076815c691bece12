//! Recomputes `.pyc` files from the sources beside them, with a Python of this machine. The sources are compiled, and not run.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_proto::Digest;
use serde_json::json;

use crate::layer::{Form, TEXT_BYTES_MAX};
use crate::{ImageError, Layer, Tree};

const COMPILE: &str = include_str!("bytecode.py");

/// A `.pyc` file, and what it should follow from.
struct Task<'t> {
    path: &'t str,
    magic: u16,
    body: Digest,
    source: Digest,
}

/// The path of the source of `folder/__pycache__/name.cpython-311.pyc`.
pub(crate) fn source_of(path: &str) -> Option<String> {
    let (folder, name) = path.rsplit_once("__pycache__/")?;
    Some(format!("{folder}{}.py", name.split_once(".cpython-")?.0))
}

/// Selects the files that their sources give. `python` is tried before the interpreters in `PATH`.
pub(crate) fn recomputed(paths: &[&str], tree: &Tree, layers: &[Layer], python: Option<&Path>) -> Result<HashSet<String>, ImageError> {
    let mut by_version: BTreeMap<&str, Vec<Task<'_>>> = BTreeMap::new();
    for path in paths {
        let (Some((path, content)), Some((_, source))) = (tree.file(path), source_of(path).and_then(|source| tree.file(&source))) else {
            continue;
        };
        let Form::Bytecode { magic, body } = &content.form else { continue };
        let version = path.rsplit(".cpython-3").next().and_then(|rest| rest.split('.').next()).filter(|minor| minor.parse::<u8>().is_ok());
        let task = Task { path, magic: *magic, body: *body, source: source.digest };
        by_version.entry(version.unwrap_or_default()).or_default().push(task);
    }
    let (folder, mut same) = (tempfile::tempdir()?, HashSet::new());
    if !by_version.is_empty() {
        extract(layers, &by_version.values().flatten().map(|task| task.source).collect(), folder.path())?;
    }
    for (minor, mut tasks) in by_version {
        let named = [format!("python3.{minor}"), format!("/usr/bin/python3.{minor}"), "python3".to_owned()].map(PathBuf::from);
        // Patch releases compile some sources differently, so each interpreter gets what the ones before it have left.
        for interpreter in python.into_iter().chain(named.iter().map(PathBuf::as_path)) {
            let bodies = if tasks.is_empty() { break } else { compile(interpreter, &tasks, folder.path())? };
            let mut bodies = bodies.into_iter();
            tasks.retain(|task| !(bodies.next() == Some(Some(task.body)) && same.insert(task.path.to_owned())));
        }
    }
    Ok(same)
}

/// Writes the sources with these digests into a folder, each under its digest.
fn extract(layers: &[Layer], wanted: &BTreeSet<Digest>, folder: &Path) -> io::Result<()> {
    for layer in layers {
        for entry in tar::Archive::new(layer.open()?).entries()? {
            let (mut entry, mut source) = (entry?, Vec::new());
            if entry.path_bytes().ends_with(b".py") && entry.size() <= TEXT_BYTES_MAX {
                entry.read_to_end(&mut source)?;
                if let Some(digest) = wanted.get(&Digest::of(&source)) {
                    std::fs::write(folder.join(digest.to_hex()), &source)?;
                }
            }
        }
    }
    Ok(())
}

/// Returns the digest of each task's code. An interpreter that is missing or fails returns fewer.
fn compile(interpreter: &Path, tasks: &[Task<'_>], folder: &Path) -> io::Result<Vec<Option<Digest>>> {
    let level =
        |path: &str| ["opt-1", "opt-2"].iter().position(|mark| path.ends_with(&format!(".{mark}.pyc"))).map_or(0, |place| place + 1);
    let rows = tasks.iter().map(|task| json!([folder.join(task.source.to_hex()), task.magic, level(task.path)]));
    let list = folder.join("tasks.json");
    std::fs::write(&list, json!(rows.collect::<Vec<_>>()).to_string())?;
    let ended = quorate_programs::command(interpreter)
        .and_then(|mut python| python.args(["-I", "-S", "-c", COMPILE]).arg(list).stdin(Stdio::null()).stderr(Stdio::null()).output());
    let (output, mut bodies) = (ended.map_or_default(|ended| ended.stdout), Vec::new());
    let mut rest = &output[..];
    while let Some((length, more)) = rest.split_first_chunk()
        && let Some((body, more)) = more.split_at_checked(u32::from_le_bytes(*length) as usize)
        && let Some(task) = tasks.get(bodies.len())
    {
        bodies.push(crate::marshal::meaning(task.magic, body));
        rest = more;
    }
    Ok(bodies)
}
