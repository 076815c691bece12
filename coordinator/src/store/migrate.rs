//! Opens data folders of earlier releases: the one place for migrations.
//!
//! The file `format` holds the version of the folder. It is read before every other file, so that an older release stops
//! at a newer folder before it changes anything there. Therefore a release that writes any file of the folder in a new
//! format also raises [`DATA`]'s version and adds a step here.

use std::fs;

use quorate_durable::found;

use super::StoreError;
use super::files::{Disk, Paths, Point};
use super::formats::{DATA, MARKER_BYTES_MAX, split_version};

/// Changes a folder of version `n` into one of version `n + 1`. A crash leaves the old version in `format`, and the next
/// start runs the step again: it must accept its own half-finished work.
type Step = fn(&Paths) -> Result<(), StoreError>;

/// The step at place `n` starts from version `n`. Folders without the file `format` have version 0.
const STEPS: [Step; DATA.version as usize] = [
    // Up to commit af580ee folders had no version. All that stands in one is read as it is.
    |_| Ok(()),
    // The index has a new version. Opening it derives its rows from the log again.
    |_| Ok(()),
    // The same once more, for rows in fjall. The file `shared` is new: an older release would begin a second log beside it.
    |_| Ok(()),
    // The log may have comparisons, which an older release cannot read. The index has a new version for the rows of the coverage figures.
    |_| Ok(()),
    // Full entry bundles may be compressed. Plain ones are read as they are.
    |_| Ok(()),
];

/// Reads the version of a data folder, and refuses a newer one. Changes nothing.
pub(super) fn version(paths: &Paths) -> Result<usize, StoreError> {
    let path = paths.format();
    let Some(text) = found(fs::read(&path)).map_err(StoreError::io("reading the version of the data directory"))? else { return Ok(0) };
    let head = &text[..text.len().min(MARKER_BYTES_MAX)];
    let (version, _) = split_version(&DATA, head).map_err(|source| StoreError::Format { path, source })?;
    Ok(version as usize)
}

/// Brings a data folder to this release's version. The caller holds the folder's lock.
pub(super) fn run(disk: &Disk, paths: &Paths) -> Result<(), StoreError> {
    let steps = &STEPS[version(paths)?..];
    if steps.is_empty() {
        return Ok(());
    }
    steps.iter().try_for_each(|step| step(paths))?;
    // Last, so that a crash before this line repeats the steps.
    let marker = format!("{}\n", DATA.marker());
    disk.write_durable(Point::Format, &paths.format(), marker.as_bytes())
        .map_err(StoreError::io("writing the version of the data directory"))
}
