//! Removes the files of a copied log that lie beyond its checkpoint.
//!
//! A mirror writes entries and tiles before their checkpoint, so an interrupted one has files that no checkpoint covers. The restored
//! log continues with other entries, and those files would then be served under names that belong to the new ones.

use std::fs;
use std::io;
use std::path::Path;

use quorate_durable::found;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, Checkpoint, TilePath, TileWidth, VerifierKey};

use crate::store::files::Paths;

/// Does nothing unless the published checkpoint is the only record of the log's size.
pub(crate) fn remove(paths: &Paths, log: &VerifierKey) -> io::Result<()> {
    if paths.index().exists() || paths.stage().exists() || paths.waiting_checkpoint().exists() {
        return Ok(());
    }
    // Opening the store reports a checkpoint that is not valid.
    let Ok(checkpoint) = Checkpoint::open(&fs::read(paths.checkpoint())?, log) else { return Ok(()) };
    remove_beyond(&paths.log(), checkpoint.size())
}

fn remove_beyond(log: &Path, size: u64) -> io::Result<()> {
    remove_in_level(log, size, |index| Some(BundlePath::new(index, TileWidth::FULL).path()))?;
    for level in 0..8 {
        let hashes = size >> (8 * u32::from(level));
        remove_in_level(log, hashes, |index| TilePath::new(level, index, TileWidth::FULL).ok().map(|path| path.path()))?;
    }
    Ok(())
}

/// Cleans one level, which has `length` entries or hashes. `name_of` gives the name of a full file.
fn remove_in_level(log: &Path, length: u64, name_of: impl Fn(u64) -> Option<String>) -> io::Result<()> {
    let mut index = length / u64::from(TILE_WIDTH);
    let mut width = length % u64::from(TILE_WIDTH);
    while let Some(name) = name_of(index) {
        let full = log.join(&name);
        let partials = log.join(format!("{name}.p"));
        if !full.exists() && !full.with_extension("gz").exists() && !partials.exists() {
            break;
        }
        // Without a file of the checkpoint's own width, a wider one holds its entries.
        if width == 0 || partials.join(width.to_string()).exists() {
            found(fs::remove_file(full.with_extension("gz")))?;
            found(fs::remove_file(full))?;
            for entry in found(fs::read_dir(partials))?.into_iter().flatten() {
                let entry = entry?;
                if entry.file_name().to_string_lossy().parse::<u64>().is_ok_and(|other| other > width) {
                    fs::remove_file(entry.path())?;
                }
            }
        }
        index += 1;
        width = 0;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_files_that_the_checkpoint_does_not_need_are_removed() {
        let files = [
            ("entries/000", true),
            ("entries/001.p/3", true),
            ("entries/001.p/44", true),
            ("entries/001.p/45", false),
            ("entries/001", false),
            ("entries/002.p/1", false),
            ("entries/003.gz", false),
            // The only file that has the checkpoint's hashes.
            ("0/001", true),
            ("0/002.p/1", false),
            ("1/000.p/1", true),
            ("1/000.p/2", false),
        ];
        let log = tempfile::tempdir().unwrap();
        let path = |name| log.path().join("tile").join(name);
        for (name, _) in files {
            fs::create_dir_all(path(name).parent().unwrap()).unwrap();
            fs::write(path(name), "").unwrap();
        }
        remove_beyond(log.path(), 300).unwrap();
        assert_eq!(files.map(|(name, _)| (name, path(name).exists())), files);
    }
}
