//! Finds what an installation or a script has changed in a build directory, and carries it to another one. Blocks.
//!
//! Strangers' code wrote these trees. Every path comes from a walk that follows no link, made while no command runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_proto::Digest;
use sha2::{Digest as _, Sha256};

use crate::intermediates::Stamp;
use crate::sandbox::remove_tree;

const SOURCE: &str = "src";
/// The folders that an installation writes to.
const FOLDERS: [&str; 2] = [SOURCE, "tools"];
/// The node makes this folder anew for each build.
const GIT: &str = "src/.git";
/// Folders in `node_modules` whose loss changes no build.
const CACHES: [&str; 4] = [".cache", ".tmp", ".vite", ".vite-temp"];
/// Most entries of a listing.
const ENTRIES_MAX: usize = 500_000;
/// Most bytes of one copy.
const COPIED_BYTES_MAX: u64 = 256 << 20;

/// The entries of a build directory, by their paths in it. A folder comes before its entries.
#[derive(Debug, Default)]
pub(super) struct Listing(BTreeMap<PathBuf, Entry>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    Folder,
    File(Stamp),
    Link(Stamp),
}

/// The uppermost entries that an installation has added, such as each `node_modules`.
#[derive(Debug)]
pub(super) struct Added(BTreeSet<PathBuf>);

impl Listing {
    pub(super) fn of(root: &Path) -> io::Result<Self> {
        let mut entries = BTreeMap::new();
        let mut folders: Vec<_> = FOLDERS.iter().map(PathBuf::from).filter(|folder| root.join(folder).is_dir()).collect();
        while let Some(folder) = folders.pop() {
            for found in fs::read_dir(root.join(&folder))? {
                let found = found?;
                let (path, entry) = (folder.join(found.file_name()), Entry::of(&found.metadata()?)?);
                match entry {
                    _ if path == Path::new(GIT) => {}
                    Entry::Folder => folders.push(path),
                    Entry::File(_) | Entry::Link(_) => drop(entries.insert(path, entry)),
                }
            }
            entries.insert(folder, Entry::Folder);
            if entries.len() + folders.len() > ENTRIES_MAX {
                return Err(io::Error::other(format!("the build has more than {ENTRIES_MAX} files")));
            }
        }
        Ok(Self(entries))
    }

    /// A digest of the source's paths, types and sizes. It tells apart the forms in which one commit is laid out.
    pub(super) fn shape(&self) -> Digest {
        let mut hash = Sha256::new();
        for (path, entry) in self.0.iter().filter(|(path, _)| path.starts_with(SOURCE)) {
            let kind = match entry {
                Entry::Folder => "folder".to_owned(),
                Entry::File(stamp) => format!("file {}", stamp.size_bytes),
                Entry::Link(stamp) => format!("link {}", stamp.size_bytes),
            };
            hash.update([path.as_os_str().as_bytes(), b"\0", kind.as_bytes(), b"\0"].concat());
        }
        Digest::from_bytes(hash.finalize().into())
    }

    /// What an installation has added since `before`. An error if it has removed something, or changed its type.
    pub(super) fn added(&self, before: &Self) -> io::Result<Added> {
        let is_kept = |(path, entry): (&PathBuf, &Entry)| self.0.get(path).is_some_and(|now| now.is_folder() == entry.is_folder());
        if !before.0.iter().all(is_kept) {
            return Err(io::Error::other("the installation has removed files"));
        }
        let is_uppermost = |path: &&PathBuf| !before.0.contains_key(*path) && path.parent().is_some_and(|one| before.0.contains_key(one));
        Ok(Added(self.0.keys().filter(is_uppermost).cloned().collect()))
    }

    /// The entries outside of `added` that are new or changed since `before`.
    pub(super) fn changed(&self, before: &Self, added: &Added) -> Self {
        let changed = self.0.iter().filter(|(path, entry)| before.0.get(*path) != Some(entry) && !added.holds(path));
        Self(changed.map(|(path, entry)| (path.clone(), *entry)).collect())
    }

    /// Whether [`Self::changed`] has all that happened since `before`: nothing is gone, and `added` has gained only caches.
    pub(super) fn is_told_by_changes(&self, before: &Self, added: &Added) -> bool {
        let is_cache = |path: &Path| path.iter().any(|name| CACHES.iter().any(|cache| name == *cache));
        let mut gained = self.0.keys().filter(|path| !before.0.contains_key(*path) && added.holds(path));
        before.0.keys().all(|path| self.0.contains_key(path)) && gained.all(|path| is_cache(path))
    }

    /// The entries in these folders of the source.
    pub(super) fn within(mut self, folders: &[PathBuf]) -> Self {
        self.0.retain(|path, _| path.strip_prefix(SOURCE).is_ok_and(|inner| folders.iter().any(|folder| inner.starts_with(folder))));
        self
    }

    /// The entries that another listing lacks.
    pub(super) fn without(mut self, other: &Self) -> Self {
        self.0.retain(|path, _| !other.0.contains_key(path));
        self
    }

    /// Copies these entries from one root to another, in place of what is there.
    pub(super) fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        let sizes = self.0.values().map(|entry| if let Entry::File(stamp) = entry { stamp.size_bytes } else { 0 });
        if sizes.fold(0, u64::saturating_add) > COPIED_BYTES_MAX {
            return Err(io::Error::other(format!("the changed files have more than {COPIED_BYTES_MAX} bytes")));
        }
        fs::create_dir_all(to)?;
        for (path, entry) in &self.0 {
            let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { continue };
            let Some(folder) = tree::make_folder(to, parent)? else { continue };
            entry.copy(&from.join(path), &folder.join(name))?;
        }
        Ok(())
    }
}

impl Entry {
    fn of(data: &Metadata) -> io::Result<Self> {
        let stamp = Stamp::of(data);
        match data.file_type() {
            kind if kind.is_dir() => Ok(Self::Folder),
            kind if kind.is_file() => Ok(Self::File(stamp)),
            kind if kind.is_symlink() => Ok(Self::Link(stamp)),
            _ => Err(io::Error::other("the build has a socket or a pipe")),
        }
    }

    fn is_folder(&self) -> bool {
        *self == Self::Folder
    }

    fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        if self.is_folder() && to.symlink_metadata().is_ok_and(|data| data.is_dir()) {
            return Ok(());
        }
        remove_tree(to)?;
        match self {
            Self::Folder => fs::create_dir(to).and_then(|()| fs::set_permissions(to, Permissions::from_mode(0o755))),
            Self::Link(_) => symlink(fs::read_link(from)?, to),
            Self::File(_) => {
                let (mut file, mut copy) = (File::open(from)?, File::create_new(to)?);
                io::copy(&mut file, &mut copy)?;
                // The mask drops set-user bits.
                copy.set_permissions(Permissions::from_mode(file.metadata()?.mode() & 0o777))
            }
        }
    }
}

impl Added {
    /// Whether a folder of the source has got requirements of its own.
    pub(super) fn has_modules_of(&self, folder: &Path) -> bool {
        self.0.contains(&Path::new(SOURCE).join(folder).join("node_modules"))
    }

    /// Whether a build directory has a free place for each entry.
    pub(super) fn fits(&self, listing: &Listing) -> bool {
        let has_folder = |path: &Path| path.parent().and_then(|parent| listing.0.get(parent)).is_some_and(Entry::is_folder);
        self.0.iter().all(|path| has_folder(path) && !listing.0.contains_key(path))
    }

    /// Moves the entries from `store` into a build directory that they fit.
    pub(super) fn move_in(&self, store: &Path, root: &Path) -> io::Result<()> {
        self.0.iter().enumerate().try_for_each(|(at, path)| fs::rename(store.join(at.to_string()), root.join(path)))
    }

    /// Moves the entries out of a build directory, as they were when it had the listing `then`. Deletes what scripts have put into
    /// them, such as caches. An error if scripts have changed or removed an installed file.
    pub(super) fn move_out(&self, then: &Listing, root: &Path, store: &Path) -> io::Result<()> {
        let now = Listing::of(root)?;
        if let Some((path, _)) = then.0.iter().find(|(path, entry)| now.0.get(*path) != Some(entry) && self.holds(path)) {
            return Err(io::Error::other(format!("the build has changed {}", path.display())));
        }
        let is_new = |path: &&PathBuf| !then.0.contains_key(*path) && self.holds(path);
        now.0.keys().filter(is_new).try_for_each(|path| remove_tree(&root.join(path)))?;
        self.0.iter().enumerate().try_for_each(|(at, path)| fs::rename(root.join(path), store.join(at.to_string())))
    }

    fn holds(&self, path: &Path) -> bool {
        path.ancestors().any(|one| self.0.contains(one))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn write(root: &Path, path: &str, text: &str) {
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Installs a package, lets `build` act, and moves the installation out into the returned folder.
    fn moved_out(build: impl FnOnce(&Path)) -> io::Result<tempfile::TempDir> {
        let (root, store) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        write(root.path(), "src/demo/package.json", "{}");
        let before = Listing::of(root.path()).unwrap();
        write(root.path(), "src/demo/node_modules/a/index.js", "1");
        let then = Listing::of(root.path()).unwrap();
        build(root.path());
        then.added(&before).unwrap().move_out(&then, root.path(), store.path()).map(|()| store)
    }

    #[test]
    fn an_installation_is_kept_without_caches_and_only_if_it_is_unchanged() {
        let store = moved_out(|root| write(root, "src/demo/node_modules/.cache/built", "1")).unwrap();
        assert!(store.path().join("0/a/index.js").exists() && !store.path().join("0/.cache").exists());
        assert!(moved_out(|root| write(root, "src/demo/node_modules/a/index.js", "22")).is_err());
        assert!(moved_out(|root| fs::remove_file(root.join("src/demo/node_modules/a/index.js")).unwrap()).is_err());
    }

    #[test]
    fn links_that_a_build_leaves_are_not_followed() {
        let (outside, from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        write(outside.path(), "node_modules/a/index.js", "1");
        let moved = moved_out(|root| {
            fs::remove_dir_all(root.join("src/demo")).unwrap();
            symlink(outside.path(), root.join("src/demo")).unwrap();
        });
        assert!(moved.is_err() && outside.path().join("node_modules/a/index.js").exists());
        write(from.path(), "src/dist/index.js", "1");
        fs::create_dir(to.path().join("src")).unwrap();
        symlink(outside.path(), to.path().join("src/dist")).unwrap();
        Listing::of(from.path()).unwrap().copy(from.path(), to.path()).unwrap();
        assert!(to.path().join("src/dist/index.js").exists() && !outside.path().join("index.js").exists());
    }
}
