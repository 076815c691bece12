//! Lists what a cache holds, so that the parts that were not used for the longest time can be removed.

use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::Cache;

/// A file or folder that can be removed by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// When it was last used.
    pub used_at: SystemTime,
    /// The size of its files.
    pub size_bytes: u64,
    /// Its path.
    pub path: PathBuf,
}

/// The parts that were not used for the longest time, so many that the others have at most `bytes_max` bytes together.
pub fn surplus(mut parts: Vec<Part>, bytes_max: u64) -> Vec<Part> {
    parts.sort_by_key(|part| part.used_at);
    let mut left: u64 = parts.iter().map(|part| part.size_bytes).sum();
    let mut is_surplus = |part: &Part| {
        let is_over = left > bytes_max;
        left -= if is_over { part.size_bytes } else { 0 };
        is_over
    };
    parts.into_iter().take_while(|part| is_surplus(part)).collect()
}

impl Cache {
    /// Removes the files that were not used for the longest time, until the rest has at most `bytes_max` bytes.
    pub fn trim(&self, bytes_max: u64) -> io::Result<()> {
        surplus(self.parts()?, bytes_max).iter().try_for_each(|part| match std::fs::remove_file(&part.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        })
    }

    /// Everything in the cache except its locks and its [memory](super::memory). Leaves out what other processes remove meanwhile.
    pub fn parts(&self) -> io::Result<Vec<Part>> {
        let mut parts = Vec::new();
        self.for_each_path(|path| parts.extend(self.part(path)))?;
        Ok(parts)
    }

    /// Returns the size of all [parts](Self::parts) without listing them, so that a larger cache needs no more memory.
    pub fn size_bytes(&self) -> io::Result<u64> {
        let mut bytes = 0;
        self.for_each_path(|path| bytes += path.symlink_metadata().map_or(0, |meta| size_of(&path, &meta)))?;
        Ok(bytes)
    }

    fn for_each_path(&self, mut visit: impl FnMut(PathBuf)) -> io::Result<()> {
        let toolchains = self.toolchains();
        for folder in ["sha256", "incoming", "derived"] {
            for entry in fs::read_dir(self.root.join(folder))? {
                let path = entry?.path();
                if path != toolchains {
                    visit(path);
                }
            }
        }
        // Toolchains are in a folder for each kind.
        for kind in children(&toolchains).unwrap_or_default() {
            children(&kind).unwrap_or_default().into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    pub(super) fn part(&self, path: PathBuf) -> Option<Part> {
        let meta = path.symlink_metadata().ok()?;
        let name = path.file_name()?.to_string_lossy();
        // Users of a folder write a file in it, or take the lock of the same name.
        let within = children(&path).unwrap_or_default();
        let touched = within.iter().filter_map(|path| path.symlink_metadata().ok()?.modified().ok()).max();
        let used_at = touched.into_iter().chain([used_at(&meta), self.locked_at(&name)]).max()?;
        Some(Part { used_at, size_bytes: size_of(&path, &meta), path })
    }
}

/// The time of the last use of a file, or of the last change in a folder. Reading a folder is no use of it: this module does.
fn used_at(meta: &Metadata) -> SystemTime {
    let accessed = meta.accessed().ok().filter(|_| meta.is_file());
    accessed.into_iter().chain(meta.modified().ok()).max().unwrap_or(SystemTime::UNIX_EPOCH)
}

fn size_of(path: &Path, meta: &Metadata) -> u64 {
    let mut bytes = meta.len();
    let mut folders = if meta.is_dir() { vec![path.to_owned()] } else { Vec::new() };
    while let Some(folder) = folders.pop() {
        for path in children(&folder).unwrap_or_default() {
            let Ok(meta) = path.symlink_metadata() else { continue };
            bytes += meta.len();
            if meta.is_dir() {
                folders.push(path);
            }
        }
    }
    bytes
}

fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}
