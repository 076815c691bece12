//! Copies what a stage has changed in a build directory, and puts it into another one. Blocks.
//!
//! Strangers' code wrote these trees. Every path comes from a walk that follows no link, made while no command runs. Installed packages are
//! many and seldom change, so they get hard links instead of copies, and a snapshot in which one has changed is not used.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_inspect::checkout::tree;
use quorate_proto::Digest;
use sha2::{Digest as _, Sha256};

use crate::build_dir::{BuildDir, Tools};
use crate::sandbox::remove_tree;

/// The maximum number of entries in a listing.
const ENTRIES_MAX: usize = 500_000;
/// The maximum size of the files that one snapshot copies.
const COPIED_BYTES_MAX: u64 = 256 << 20;

/// The entries in some folders of a build directory, by their paths in it. A folder comes before its entries.
#[derive(Debug)]
pub(super) struct Listing {
    root: PathBuf,
    folders: &'static [&'static str],
    entries: BTreeMap<PathBuf, Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    Folder,
    File(Stamp),
    Link(Stamp),
}

/// What changes when a file is written. A new owner or a further hard link changes none of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    inode: u64,
    size_bytes: u64,
    mode: u32,
    written: SystemTime,
}

/// The changes to a build directory since its listing.
#[derive(Debug)]
pub(super) struct Snapshot {
    store: BuildDir,
    changed: Vec<(PathBuf, Entry)>,
    removed: Vec<PathBuf>,
}

impl Listing {
    pub(super) fn of(root: &Path, folders: &'static [&'static str]) -> io::Result<Self> {
        let mut entries = BTreeMap::new();
        let mut open: Vec<_> = folders.iter().map(PathBuf::from).filter(|folder| root.join(folder).is_dir()).collect();
        while let Some(folder) = open.pop() {
            for found in fs::read_dir(root.join(&folder))? {
                let found = found?;
                match (folder.join(found.file_name()), Entry::of(&found.metadata()?)?) {
                    (path, Entry::Folder) => open.push(path),
                    (path, entry) => drop(entries.insert(path, entry)),
                }
            }
            entries.insert(folder, Entry::Folder);
            if entries.len() + open.len() > ENTRIES_MAX {
                return Err(io::Error::other(format!("the build has more than {ENTRIES_MAX} files")));
            }
        }
        Ok(Self { root: root.to_owned(), folders, entries })
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns a digest of the source's paths, sizes and modes. It tells apart the forms in which one commit is laid out.
    pub(super) fn shape(&self) -> Digest {
        let mut hash = Sha256::new();
        for (path, entry) in self.entries.iter().filter(|(path, _)| path.starts_with("src") && !path.starts_with("src/.git")) {
            let kind = match entry {
                Entry::Folder => "folder".to_owned(),
                Entry::File(stamp) => format!("file {} {}", stamp.size_bytes, stamp.mode),
                Entry::Link(stamp) => format!("link {}", stamp.size_bytes),
            };
            hash.update([path.as_os_str().as_bytes(), b"\0", kind.as_bytes(), b"\0"].concat());
        }
        Digest::from_bytes(hash.finalize().into())
    }
}

impl Snapshot {
    pub(super) fn take(base: &Listing, tools: Tools) -> io::Result<Self> {
        let now = Listing::of(&base.root, base.folders)?.entries;
        let removed = base.entries.keys().filter(|path| !now.contains_key(*path)).cloned().collect();
        let changed: Vec<_> = now.into_iter().filter(|(path, entry)| base.entries.get(path) != Some(entry)).collect();
        let copied = changed.iter().filter(|(path, _)| !is_installed(path)).map(|(_, entry)| entry.size_bytes());
        if copied.fold(0, u64::saturating_add) > COPIED_BYTES_MAX {
            return Err(io::Error::other(format!("the changed files have more than {COPIED_BYTES_MAX} bytes")));
        }
        let store = BuildDir::new(base.root.parent().ok_or(io::ErrorKind::NotFound)?, tools)?;
        transfer(&changed, &base.root, store.folder())?;
        Ok(Self { store, changed, removed })
    }

    /// Applies the changes to a build directory in which nothing has run. Returns `false` and changes nothing if a file was written since.
    pub(super) fn restore(&self, root: &Path) -> io::Result<bool> {
        let is_intact = |(path, entry): &(PathBuf, Entry)| {
            let now = || self.store.folder().join(path).symlink_metadata().and_then(|data| Entry::of(&data)).ok();
            !matches!(entry, Entry::File(_)) || !is_installed(path) || now() == Some(*entry)
        };
        if !self.changed.iter().all(is_intact) {
            return Ok(false);
        }
        for path in self.removed.iter().rev() {
            if let Some(folder) = tree::make_folder(root, path.parent().unwrap_or(path))? {
                remove_tree(&folder.join(path.file_name().unwrap_or_default()))?;
            }
        }
        transfer(&self.changed, self.store.folder(), root).map(|()| true)
    }
}

impl Entry {
    fn of(data: &Metadata) -> io::Result<Self> {
        // The mask drops set-user bits.
        let stamp = Stamp { inode: data.ino(), size_bytes: data.len(), mode: data.mode() & 0o777, written: data.modified()? };
        match data.file_type() {
            kind if kind.is_dir() => Ok(Self::Folder),
            kind if kind.is_file() => Ok(Self::File(stamp)),
            kind if kind.is_symlink() => Ok(Self::Link(stamp)),
            _ => Err(io::Error::other("the build has a socket or a pipe")),
        }
    }

    fn size_bytes(&self) -> u64 {
        if let Self::File(stamp) = self { stamp.size_bytes } else { 0 }
    }
}

/// Returns whether a file is part of an installed package or of a package manager's store.
fn is_installed(path: &Path) -> bool {
    let has = |names: &[&str]| path.iter().any(|part| names.iter().any(|name| part == *name));
    // Builds write to the others, and to the state files at the top of a store.
    let is_in_store = path.parent().is_some_and(|folder| !["tools", "node_modules", ".yarn"].iter().any(|name| folder.ends_with(name)));
    (path.starts_with("tools") || has(&["node_modules", ".yarn"])) && is_in_store && !has(&[".cache", ".tmp"])
}

/// Puts entries from one root into another, in place of what is there.
fn transfer(entries: &[(PathBuf, Entry)], from: &Path, to: &Path) -> io::Result<()> {
    // The last folder that was checked for links, and whether it is new and so has no entries to replace.
    let mut checked: Option<(&Path, bool)> = None;
    for (path, entry) in entries {
        let parent = path.parent().unwrap_or(path);
        if checked.is_none_or(|(folder, is_new)| !(parent == folder || is_new && parent.starts_with(folder))) {
            tree::make_folder(to, parent)?.ok_or_else(|| io::Error::other(format!("{} is no folder", parent.display())))?;
            checked = Some((parent, false));
        }
        let (from, to) = (from.join(path), to.join(path));
        if checked.is_some_and(|(_, is_new)| !is_new) {
            if *entry == Entry::Folder && to.symlink_metadata().is_ok_and(|data| data.is_dir()) {
                continue;
            }
            remove_tree(&to)?;
            checked = if *entry == Entry::Folder { Some((path, true)) } else { checked };
        }
        match entry {
            Entry::Folder => fs::create_dir(&to).and_then(|()| fs::set_permissions(&to, Permissions::from_mode(0o755)))?,
            Entry::Link(_) => symlink(fs::read_link(from)?, to)?,
            Entry::File(_) if is_installed(path) => fs::hard_link(from, to)?,
            Entry::File(Stamp { mode, written, .. }) => {
                let mut copy = File::create_new(to)?;
                io::copy(&mut File::open(from)?, &mut copy)?;
                copy.set_permissions(Permissions::from_mode(*mode))?;
                copy.set_modified(*written)?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::sandbox::{Config, Limits, Sandbox};

    const INSTALLED: &str = "src/node_modules/tool/index.js";

    fn write(root: &Path, path: &str, text: &str) {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), text).unwrap();
    }

    /// Returns two build directories with one source, and the snapshot of a build in the first.
    fn built(work: &Path) -> ([PathBuf; 2], Snapshot) {
        let roots = ["first", "second"].map(|name| work.join(name));
        for root in &roots {
            write(root, "src/old/file", "old");
        }
        let base = Listing::of(&roots[0], &["src"]).unwrap();
        fs::remove_dir_all(roots[0].join("src/old")).unwrap();
        symlink(work, roots[0].join("src/old")).unwrap();
        write(&roots[0], "src/dist/out.js", "built");
        write(&roots[0], INSTALLED, "installed");
        let tools = Tools { sandbox: Sandbox::detect(&Config::default()).unwrap(), limits: Limits::default(), decoys: Vec::new() };
        let snapshot = Snapshot::take(&base, tools).unwrap();
        (roots, snapshot)
    }

    #[test]
    fn a_snapshot_restores_the_changes_and_follows_no_link() {
        let work = tempfile::tempdir().unwrap();
        write(work.path(), "file", "outside");
        let ([first, second], snapshot) = built(work.path());
        write(&first, "src/dist/out.js", "changed by a later command");
        assert!(snapshot.restore(&second).unwrap());
        let texts = ["src/dist/out.js", INSTALLED, "src/old/file"].map(|path| fs::read_to_string(second.join(path)).unwrap());
        assert_eq!(texts, ["built", "installed", "outside"]);
    }

    #[test]
    fn a_snapshot_is_not_used_once_an_installed_file_has_changed() {
        let work = tempfile::tempdir().unwrap();
        let ([first, second], snapshot) = built(work.path());
        write(&first, INSTALLED, "patched by a later command");
        assert!(!snapshot.restore(&second).unwrap());
        assert!(!second.join("src/dist").exists());
    }
}
