//! Applies the layers of an image to a folder, with their whiteouts.
//!
//! Links of the image mean places in the image, so this module resolves them itself and the kernel follows none. Owners, set-id bits
//! and devices are dropped: builds run as one user, and the sandbox has its own `/dev`.

use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use quorate_inspect::tarball::{Limits, UnpackError, walk_tar};
use tar::{Entry, EntryType};

/// Begins the name of an entry that removes a file of the lower layers.
const WHITEOUT: &[u8] = b".wh.";
/// What follows [`WHITEOUT`] in the entry that removes all files of the lower layers from its folder.
const OPAQUE: &[u8] = b".wh..opq";
/// Most links in one path, as in Linux.
const LINKS_MAX: usize = 40;
const LEAVES: &str = "its path leads out of the image";

/// The layers that were applied so far.
pub(super) struct Stack<'a> {
    root: &'a Path,
    limits: Limits,
    entries: usize,
    bytes: u64,
    /// What the current layer has written, with the folders above. Its own whiteouts leave these alone.
    written: HashSet<PathBuf>,
}

/// Refuses an image with more entries or bytes than the limits.
pub(super) fn check(entries: usize, bytes: u64, limits: Limits) -> Result<(), UnpackError> {
    if entries > limits.entries {
        return Err(UnpackError::TooLarge { what: "entries", limit: limits.entries as u64 });
    }
    if bytes > limits.bytes {
        return Err(UnpackError::TooLarge { what: "bytes", limit: limits.bytes });
    }
    Ok(())
}

impl<'a> Stack<'a> {
    /// `root` is an empty folder.
    pub(super) fn new(root: &'a Path, limits: Limits) -> Result<Self, UnpackError> {
        fs::set_permissions(root, Permissions::from_mode(0o755))?;
        Ok(Self { root, limits, entries: 0, bytes: 0, written: HashSet::new() })
    }

    /// Applies the next layer, an uncompressed tar.
    pub(super) fn apply(&mut self, tar: impl Read + 'static) -> Result<(), UnpackError> {
        self.written.clear();
        // The limits hold for all layers together, so `entry` counts.
        walk_tar(tar, Limits { entries: usize::MAX, bytes: u64::MAX }, |entry| self.entry(entry))
    }

    fn entry(&mut self, entry: &mut Entry<'_, impl Read>) -> Result<(), UnpackError> {
        (self.entries, self.bytes) = (self.entries + 1, self.bytes.saturating_add(entry.size()));
        check(self.entries, self.bytes, self.limits)?;
        let (name, kind) = (entry.path()?.into_owned(), entry.header().entry_type());
        let refused = |reason| UnpackError::Refused { entry: name.display().to_string(), reason };
        let Some(path) = self.place(&name).map_err(refused)?.filter(|_| kind != EntryType::XGlobalHeader) else { return Ok(()) };
        let folder = path.parent().unwrap_or(self.root);
        match path.file_name().and_then(|file| file.as_bytes().strip_prefix(WHITEOUT)) {
            Some(OPAQUE) => return Ok(self.hide_children(folder)?),
            Some(b"" | b"." | b"..") => return Err(refused("it is a whiteout that names no file")),
            Some(hidden) => return Ok(self.hide(&folder.join(OsStr::from_bytes(hidden)))?),
            None => {}
        }
        self.make_folders(folder)?;
        if kind != EntryType::Directory || !is_folder(&path) {
            remove(&path)?;
        }
        let target = entry.link_name()?.map(std::borrow::Cow::into_owned).ok_or_else(|| refused("a link without a target"));
        match kind {
            EntryType::Directory => self.make_folders(&path)?,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => write(entry, &path)?,
            EntryType::Symlink => symlink(target?, &path)?,
            EntryType::Link => {
                let original = self.place(&target?).map_err(refused)?.filter(|original| original.symlink_metadata().is_ok());
                fs::hard_link(original.ok_or_else(|| refused("a hard link to a file that does not come before it"))?, &path)?;
            }
            _ => {}
        }
        self.written.insert(path);
        Ok(())
    }

    /// The path on this machine for a name in the image, without a link among its folders. `None` for the root itself.
    fn place(&self, name: &Path) -> Result<Option<PathBuf>, &'static str> {
        if name.components().any(|part| part == Component::ParentDir) {
            return Err(LEAVES);
        }
        let (Some(folder), Some(file)) = (name.parent(), name.file_name()) else { return Ok(None) };
        let (mut place, mut open, mut links) = (self.root.to_owned(), steps(folder), 0);
        while let Some(step) = open.pop() {
            if step == "/" {
                self.root.clone_into(&mut place);
            } else if step == ".." {
                (place != self.root && place.pop()).then_some(()).ok_or(LEAVES)?;
            } else if let Ok(target) = fs::read_link(place.join(&step)) {
                links += 1;
                (links <= LINKS_MAX).then_some(()).ok_or("its path has too many links")?;
                open.extend(steps(&target));
            } else {
                place.push(step);
            }
        }
        Ok(Some(place.join(file)))
    }

    /// Makes a folder and those above it. Their modes must not depend on the node's umask, or the build user could not enter them.
    fn make_folders(&mut self, folder: &Path) -> io::Result<()> {
        let above: Vec<&Path> = folder.ancestors().take_while(|above| *above != self.root).collect();
        for folder in above.into_iter().rev() {
            if !is_folder(folder) {
                fs::create_dir(folder)?;
                fs::set_permissions(folder, Permissions::from_mode(0o755))?;
            }
            self.written.insert(folder.to_owned());
        }
        Ok(())
    }

    /// Removes what the lower layers have at `path`.
    fn hide(&self, path: &Path) -> io::Result<()> {
        if self.written.contains(path) { self.hide_children(path) } else { remove(path) }
    }

    fn hide_children(&self, folder: &Path) -> io::Result<()> {
        if !is_folder(folder) {
            return Ok(());
        }
        let children = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
        children.iter().try_for_each(|child| self.hide(&child.path()))
    }
}

/// The parts of a path, the last one first.
fn steps(path: &Path) -> Vec<OsString> {
    path.components().rev().filter(|part| *part != Component::CurDir).map(|part| part.as_os_str().to_owned()).collect()
}

fn is_folder(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|data| data.is_dir())
}

fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(data) if data.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

fn write(entry: &mut Entry<'_, impl Read>, path: &Path) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    io::copy(entry, &mut file)?;
    file.set_permissions(Permissions::from_mode(if entry.header().mode()? & 0o111 == 0 { 0o644 } else { 0o755 }))?;
    // Python uses its compiled modules only if their sources have the recorded times.
    let time = entry.header().mtime().ok().and_then(|seconds| UNIX_EPOCH.checked_add(Duration::from_secs(seconds)));
    time.map_or(Ok(()), |time| file.set_modified(time))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// A layer of `folder/`, `file=content`, `link->target` and `hard link=>original`.
    fn layer(entries: &[&str]) -> io::Cursor<Vec<u8>> {
        let mut tar = tar::Builder::new(Vec::new());
        for entry in entries {
            let kinds = [("->", EntryType::Symlink), ("=>", EntryType::Link), ("=", EntryType::Regular)];
            let found = kinds.into_iter().find_map(|(mark, kind)| Some((entry.split_once(mark)?, kind)));
            let ((name, rest), kind) = found.unwrap_or(((*entry, ""), EntryType::Directory));
            let (content, target) = if kind == EntryType::Regular { (rest, "") } else { ("", rest) };
            let mut header = tar::Header::new_old();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
            header.set_entry_type(kind);
            header.set_size(content.len() as u64);
            header.set_mode(0o4700);
            header.set_cksum();
            tar.append(&header, content.as_bytes()).unwrap();
        }
        io::Cursor::new(tar.into_inner().unwrap())
    }

    fn files(root: &Path, folder: &Path) -> Vec<String> {
        let of = |path: PathBuf| match fs::read_link(&path) {
            Ok(target) => vec![format!("{}->{}", path.strip_prefix(root).unwrap().display(), target.display())],
            Err(_) if path.is_dir() => files(root, &path),
            Err(_) => vec![format!("{}={}", path.strip_prefix(root).unwrap().display(), fs::read_to_string(&path).unwrap())],
        };
        let mut all: Vec<String> = fs::read_dir(folder).unwrap().flat_map(|entry| of(entry.unwrap().path())).collect();
        all.sort();
        all
    }

    /// Applies layers in a folder next to the file `outside`, which must stay the only other one.
    fn applied(layers: &[&[&str]], limits: Limits) -> Result<Vec<String>, UnpackError> {
        let folder = tempfile::tempdir().unwrap();
        let (root, outside) = (folder.path().join("root"), folder.path().join("outside"));
        fs::create_dir(&root).unwrap();
        fs::write(&outside, "kept").unwrap();
        let mut stack = Stack::new(&root, limits).unwrap();
        let outcome = layers.iter().try_for_each(|entries| stack.apply(layer(entries)));
        assert_eq!((fs::read_dir(folder.path()).unwrap().count(), fs::read_to_string(outside).unwrap().as_str()), (2, "kept"));
        outcome.map(|()| files(&root, &root))
    }

    #[test]
    fn a_layer_replaces_and_removes_files_of_lower_layers_only() {
        let lower = ["./", "a/b/old=1", "a/gone=1", "c/x=1", "d=1", "e=1", "f=>e", "g/x=1"];
        let upper = ["a/b/new=2", "a/.wh..wh..opq=", ".wh.c=", "d/", "d/x=2", "d/.wh.x=", "e=2", "g=2", ".wh.absent="];
        assert_eq!(applied(&[&lower, &upper], Limits::default()).unwrap(), ["a/b/new=2", "d/x=2", "e=2", "f=1", "g=2"]);
    }

    #[test]
    fn links_lead_to_places_in_the_image() {
        let entries = ["usr/lib/", "lib->/usr/lib", "usr/up->..", "out->../outside", "lib/a=1", "usr/up/b=1", "/c=1", "out=1"];
        let expected = ["b=1", "c=1", "lib->/usr/lib", "out=1", "usr/lib/a=1", "usr/up->.."];
        assert_eq!(applied(&[&entries], Limits::default()).unwrap(), expected);
    }

    #[test]
    fn paths_that_leave_the_root_are_refused() {
        for entries in [
            &["../outside=changed"][..],
            &["up->..", "up/outside=changed"],
            &["up->..", "up/.wh.outside="],
            &["copy=>../outside"],
            &["up->..", "copy=>up/outside"],
            &[".wh...="],
            &["loop->loop", "loop/a=1"],
        ] {
            assert!(matches!(applied(&[entries], Limits::default()), Err(UnpackError::Refused { .. })), "{entries:?}");
        }
    }

    #[test]
    fn the_limits_hold_for_all_layers_together() {
        let layers: [&[&str]; 2] = [&["a=123"], &["b=123"]];
        assert!(applied(&layers, Limits { entries: 2, bytes: 6 }).is_ok());
        for limits in [Limits { entries: 1, bytes: 6 }, Limits { entries: 2, bytes: 5 }] {
            assert!(matches!(applied(&layers, limits), Err(UnpackError::TooLarge { .. })));
        }
    }
}
