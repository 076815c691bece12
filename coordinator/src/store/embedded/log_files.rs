//! Writes the files of the log in the configured form, and decompresses the entry bundles of a log that should be plain.
//!
//! If a bundle exists in both forms, readers take the compressed one.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use quorate_durable::found;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, TileWidth};

use super::compressed;
use crate::store::files::{BundleForm, Disk, Paths, Point};

/// Writes a tile or an entry bundle without a sync, and returns its path. `name` is relative to the log's directory.
pub(in crate::store) fn write(disk: &Disk, paths: &Paths, name: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let plain = paths.log().join(name);
    let Some(gzip) = compressed::name_of(name).map(|name| paths.log().join(name)) else {
        return disk.write_atomic(Point::Publish, &plain, bytes).map(|()| plain);
    };
    let (written, other) = match paths.bundle_form() {
        BundleForm::Plain => disk.write_atomic(Point::Publish, &plain, bytes).map(|()| (plain, gzip))?,
        BundleForm::Compressed => disk.write_atomic(Point::Publish, &gzip, &compressed::compress(bytes)?).map(|()| (gzip, plain))?,
    };
    // An interrupted mirror, or a run with the other setting, may have left a file with other content.
    found(fs::remove_file(other))?;
    Ok(written)
}

/// Decompresses the entry bundles of a log of this size, unless it is configured to be compressed.
///
/// A failure is only logged, because the coordinator can serve both forms. The next start continues the work.
pub(in crate::store) fn restore_plain_bundles(disk: &Disk, paths: &Paths, size: u64) {
    if paths.bundle_form() == BundleForm::Compressed {
        return;
    }
    let names = (0..size / u64::from(TILE_WIDTH)).filter_map(|index| compressed::name_of(&BundlePath::new(index, TileWidth::FULL).path()));
    let files: Vec<_> = names.map(|name| paths.log().join(name)).filter(|path| path.exists()).collect();
    if files.is_empty() {
        return;
    }
    tracing::info!(bundles = files.len(), "decompressing the log's entry bundles, because `log.compress` is off");
    let problems = match check_space(&paths.log(), &files) {
        Ok(()) => {
            files.iter().filter_map(|file| decompress(disk, file).err().map(|error| format!("`{}`: {error}", file.display()))).collect()
        }
        Err(error) => vec![error.to_string()],
    };
    if let Some(first) = problems.first() {
        tracing::error!(
            "some entry bundles stay compressed, so a plain web server cannot publish the log: {first}; correct this and restart, or set \
             `compress = true` under `[log]`"
        );
    }
}

/// Fails unless the disk can hold both forms of these bundles, so that the log still has room to grow afterwards.
fn check_space(log: &Path, files: &[PathBuf]) -> io::Result<()> {
    // An unreadable file is reported when it is decompressed.
    let sizes = files.iter().filter_map(|path| compressed::plain_size(&File::open(path).ok()?).ok());
    let needed: u64 = sizes.sum();
    let space = rustix::fs::statvfs(log)?;
    let free = space.f_bavail.saturating_mul(space.f_frsize);
    if needed > free {
        return Err(io::Error::other(format!("they need {} MiB, and the disk has {} MiB free", needed.div_ceil(1 << 20), free >> 20)));
    }
    Ok(())
}

/// The compressed file is removed last, so a crash leaves at least one whole form.
fn decompress(disk: &Disk, file: &Path) -> io::Result<()> {
    let bundle = compressed::read(File::open(file)?)?;
    disk.write_durable(Point::Publish, &file.with_extension(""), &bundle)?;
    fs::remove_file(file)
}
