//! Recomputes `.pyc` files from the sources beside them, with a Python of this machine. The sources are compiled, and not run.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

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
    compiled_as: &'t str,
}

/// The path of the source of `folder/__pycache__/name.cpython-311.pyc`.
pub(crate) fn source_of(path: &str) -> Option<String> {
    let (folder, name) = path.rsplit_once("__pycache__/")?;
    Some(format!("{folder}{}.py", name.split_once(".cpython-")?.0))
}

/// Finds the path under which a source was compiled: a text of at most 255 bytes, after its type and its length.
pub(crate) fn compiled_as(name: &str, body: &[u8]) -> Option<Box<str>> {
    let ending = format!("{}.py", name.split_once(".cpython-")?.0);
    let texts = memchr::memmem::find_iter(body, &ending).take(64).filter_map(|at| {
        let end = at + ending.len();
        let is_start = |length: &usize| {
            end.checked_sub(length + 2)
                .is_some_and(|head| matches!(body[head] & 0x7f, b'z' | b'Z') && usize::from(body[head + 1]) == *length)
        };
        std::str::from_utf8(&body[end - (ending.len()..=255).find(is_start)?..end]).ok()
    });
    texts.max_by_key(|text| text.len()).map(Box::from)
}

/// Selects the files that their sources give. `python` is tried before the interpreters in `PATH`.
pub(crate) fn recomputed(paths: &[&str], tree: &Tree, layers: &[Layer], python: Option<&Path>) -> Result<HashSet<String>, ImageError> {
    let mut by_version: BTreeMap<&str, Vec<Task<'_>>> = BTreeMap::new();
    for path in paths {
        let (Some((path, content)), Some((_, source))) = (tree.file(path), source_of(path).and_then(|source| tree.file(&source))) else {
            continue;
        };
        let Form::Bytecode { magic, body, source: Some(compiled_as) } = &content.form else { continue };
        let version = path.rsplit(".cpython-3").next().and_then(|rest| rest.split('.').next()).filter(|minor| minor.parse::<u8>().is_ok());
        let task = Task { path, magic: *magic, body: *body, source: source.digest, compiled_as };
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
            let mut bodies = bodies.lines();
            tasks.retain(|task| !(bodies.next() == Some(&task.body.to_hex()) && same.insert(task.path.to_owned())));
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

/// Returns a line for each task, with the digest of its bytecode. An interpreter that is missing or fails returns fewer.
fn compile(interpreter: &Path, tasks: &[Task<'_>], folder: &Path) -> io::Result<String> {
    let level =
        |path: &str| ["opt-1", "opt-2"].iter().position(|mark| path.ends_with(&format!(".{mark}.pyc"))).map_or(0, |place| place + 1);
    let rows = tasks.iter().map(|task| json!([folder.join(task.source.to_hex()), task.compiled_as, task.magic, level(task.path)]));
    let list = folder.join("tasks.json");
    std::fs::write(&list, json!(rows.collect::<Vec<_>>()).to_string())?;
    let ended = Command::new(interpreter).args(["-I", "-S", "-c", COMPILE]).arg(list).stdin(Stdio::null()).stderr(Stdio::null()).output();
    Ok(ended.map(|ended| String::from_utf8_lossy(&ended.stdout).into_owned()).unwrap_or_default())
}
