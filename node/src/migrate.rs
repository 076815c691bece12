//! The version of a node's data folder, and the steps that bring an older folder to the newest version.
//!
//! The file `format` names the version, such as `quorate-node-data/1`. It covers every file without a version of its own,
//! for example the mark of a feed. A folder without `format` has version 1. `docs/spec/storage.md`, section "Versions".

use std::fs;
use std::path::{Path, PathBuf};

use quorate_durable as durable;
use quorate_proto::format::Format;

use crate::stored::{self, StoredError};

/// The newest version of a data folder.
const FOLDER: Format = Format { name: "quorate-node-data", version: 1 };

/// Brings a data folder to the next version. A kill may repeat a step, so its second run must have the same result.
type Step = fn(&Path) -> Result<(), StoredError>;

/// Index `n - 1` holds the step from version `n` to `n + 1`. The length makes the compiler refuse a new version without a
/// step.
const STEPS: [Step; FOLDER.version as usize - 1] = [];

/// Refuses a data folder of a newer release. Changes nothing, so it may run while a node uses the folder.
pub fn check(data_dir: &Path) -> Result<(), StoredError> {
    read_version(FOLDER, data_dir).map(drop)
}

/// Brings a data folder to the newest version. Only for the process that holds the folder's lock.
pub(crate) fn run(data_dir: &Path) -> Result<(), StoredError> {
    apply(FOLDER, &STEPS, data_dir)
}

fn apply(folder: Format, steps: &[Step], data_dir: &Path) -> Result<(), StoredError> {
    let found = read_version(folder, data_dir)?;
    if found.is_none() {
        write_version(1, data_dir)?;
    }
    for (version, step) in (1..).zip(steps).skip_while(|(version, _)| *version < found.unwrap_or(1)) {
        tracing::info!(from = version, to = version + 1, "migrating the data directory");
        step(data_dir)?;
        // A kill before this write repeats the step.
        write_version(version + 1, data_dir)?;
    }
    Ok(())
}

fn marker_path(data_dir: &Path) -> PathBuf {
    data_dir.join("format")
}

/// The version that the folder names, if it names one.
fn read_version(folder: Format, data_dir: &Path) -> Result<Option<u32>, StoredError> {
    let path = marker_path(data_dir);
    let Some(bytes) = durable::found(fs::read(&path)).map_err(StoredError::io(&path))? else { return Ok(None) };
    stored::first_line(folder, &bytes).map(Some).map_err(StoredError::format(&path))
}

fn write_version(version: u32, data_dir: &Path) -> Result<(), StoredError> {
    let (path, marker) = (marker_path(data_dir), Format { version, ..FOLDER }.marker());
    durable::replace(&path, format!("{marker}\n").as_bytes()).map_err(StoredError::io(&path))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// Adds a letter to a file, so that a test sees which steps ran.
    fn note(data_dir: &Path, letter: &str) -> Result<(), StoredError> {
        let path = data_dir.join("steps");
        let noted = fs::read_to_string(&path).unwrap_or_default();
        fs::write(&path, noted + letter).map_err(StoredError::io(&path))
    }

    #[test]
    fn a_folder_without_a_version_has_version_1_and_gets_its_marker() {
        let dir = tempfile::tempdir().unwrap();
        check(dir.path()).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "a check writes nothing");
        run(dir.path()).unwrap();
        run(dir.path()).unwrap();
        assert_eq!(fs::read_to_string(marker_path(dir.path())).unwrap(), "quorate-node-data/1\n");
    }

    #[test]
    fn each_step_runs_once_unless_it_was_interrupted() {
        let dir = tempfile::tempdir().unwrap();
        let folder = Format { version: 3, ..FOLDER };
        let killed: [Step; 2] =
            [|dir| note(dir, "a"), |dir| note(dir, "b").and(Err(StoredError::io(dir)(std::io::Error::other("killed"))))];
        let whole: [Step; 2] = [|dir| note(dir, "a"), |dir| note(dir, "b")];
        apply(folder, &killed, dir.path()).unwrap_err();
        apply(folder, &whole, dir.path()).unwrap();
        apply(folder, &whole, dir.path()).unwrap();
        assert_eq!(fs::read_to_string(dir.path().join("steps")).unwrap(), "abb");
        let error = apply(FOLDER, &[], dir.path()).unwrap_err();
        assert!(!error.is_foreign(), "an older release leaves the folder alone: {error}");
    }
}
