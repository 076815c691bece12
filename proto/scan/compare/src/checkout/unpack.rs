//! Unpacks an untrusted source archive into an empty directory, and rejects paths that would lead out of it.
//!
//! The archive's top-level directory is stripped from all paths. Symlinks are created last, so that no file is written through a symlink.
//! Devices and other special files are rejected.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

use tar::{Entry, EntryType};

use crate::tarball::{Limits, UnpackError, reader, walk_tar};

/// The last second of the year 9999, in Unix seconds. Later modification times are treated as invalid and ignored.
const TIME_MAX: u64 = 253_402_300_799;

/// Metadata that was collected while unpacking an archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unpacked {
    /// The modification time of the newest file, in Unix seconds.
    pub newest: Option<i64>,
}

/// Unpacks the archive at `path` into the empty directory `into`. `name` is the archive's file name, which determines the compression
/// format.
pub fn unpack(path: &Path, name: &str, into: &Path) -> Result<Unpacked, UnpackError> {
    unpack_within(path, name, into, Limits::default())
}

/// Unpacks an archive as [`unpack`] does, but enforces `limits` instead of the default limits.
pub fn unpack_within(path: &Path, name: &str, into: &Path, limits: Limits) -> Result<Unpacked, UnpackError> {
    let mut unpacking = Unpacking { into, left: limits.bytes, limits, links: BTreeMap::new(), newest: None };
    walk_tar(reader(path, name)?, limits, |entry| unpacking.entry(entry))?;
    unpacking.link()?;
    crate::tree::reset_modes(into)?;
    Ok(Unpacked { newest: unpacking.newest })
}

struct Unpacking<'a> {
    into: &'a Path,
    left: u64,
    limits: Limits,
    links: BTreeMap<PathBuf, PathBuf>,
    newest: Option<i64>,
}

impl Unpacking<'_> {
    fn entry(&mut self, entry: &mut Entry<'_, impl Read>) -> Result<(), UnpackError> {
        let name = entry.path()?.into_owned();
        let kind = entry.header().entry_type();
        let refused = |reason| UnpackError::Refused { entry: name.display().to_string(), reason };
        if matches!(kind, EntryType::XGlobalHeader | EntryType::XHeader) {
            return Ok(());
        }
        let inside = below_top(&name).ok_or_else(|| refused("its path leads out of the archive"))?;
        if inside.as_os_str().is_empty() {
            return Ok(());
        }
        let path = self.into.join(&inside);
        match kind {
            EntryType::Directory => fs::create_dir_all(&path)?,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => self.file(entry, &path)?,
            EntryType::Symlink => {
                let target = entry.link_name()?.ok_or_else(|| refused("a link without a target"))?.into_owned();
                stays_inside(&inside, &target).then_some(()).ok_or_else(|| refused("a link that leads out of the archive"))?;
                self.links.insert(inside, target);
            }
            EntryType::Link => {
                let target = entry.link_name()?.ok_or_else(|| refused("a link without a target"))?.into_owned();
                let target = below_top(&target).ok_or_else(|| refused("a link that leads out of the archive"))?;
                let target = self.into.join(target);
                let met = target.symlink_metadata().ok().filter(fs::Metadata::is_file);
                self.count(met.ok_or_else(|| refused("a hard link to a file that does not come before it"))?.len())?;
                // Copying a file onto itself would empty it.
                (target != path).then_some(()).ok_or_else(|| refused("a link to itself"))?;
                make_parent(&path)?;
                fs::copy(target, &path)?;
            }
            _ => return Err(refused("it is not a file, folder or link")),
        }
        Ok(())
    }

    fn count(&mut self, bytes: u64) -> Result<(), UnpackError> {
        self.left = self.left.checked_sub(bytes).ok_or(UnpackError::TooLarge { what: "bytes", limit: self.limits.bytes })?;
        Ok(())
    }

    fn file(&mut self, entry: &mut Entry<'_, impl Read>, path: &Path) -> Result<(), UnpackError> {
        self.count(entry.size())?;
        make_parent(path)?;
        let mode = entry.header().mode().unwrap_or(0o644);
        let mtime = entry.header().mtime().ok().filter(|mtime| *mtime <= TIME_MAX);
        let mut file = File::create(path)?;
        io::copy(entry, &mut file)?;
        file.set_permissions(fs::Permissions::from_mode(if mode & 0o100 == 0 { 0o644 } else { 0o755 }))?;
        // Build tools copy file times into archives, so the files keep the times of the source.
        if let Some(time) = mtime.and_then(|mtime| std::time::UNIX_EPOCH.checked_add(std::time::Duration::from_secs(mtime))) {
            file.set_modified(time)?;
        }
        self.newest = self.newest.max(mtime.and_then(|mtime| i64::try_from(mtime).ok()));
        Ok(())
    }

    fn link(&self) -> Result<(), UnpackError> {
        for (inside, target) in &self.links {
            let refused = |reason| UnpackError::Refused { entry: inside.display().to_string(), reason };
            // Reject a symlink whose parent directory is also a symlink. Its relative target would be resolved from a different directory
            // than its path suggests, so it could escape although `stays_inside` accepted it.
            if inside.ancestors().skip(1).any(|parent| self.links.contains_key(parent)) {
                return Err(refused("a link below a link"));
            }
            if goes_up_through(inside, target, |path| self.links.contains_key(path)) {
                return Err(refused("a link that goes up after another link"));
            }
            let path = self.into.join(inside);
            make_parent(&path)?;
            if path.symlink_metadata().is_ok() {
                return Err(refused("another entry has the same path as this link"));
            }
            symlink(target, &path)?;
        }
        Ok(())
    }
}

fn make_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

/// Returns whether following `target` from the symlink at `link` never leaves the root, not even temporarily. Only the text of the paths is
/// checked.
fn stays_inside(link: &Path, target: &Path) -> bool {
    let mut depth = link.components().count() - 1;
    for part in target.components() {
        match part {
            Component::CurDir => {}
            Component::Normal(_) => depth += 1,
            Component::ParentDir if depth > 0 => depth -= 1,
            _ => return false,
        }
    }
    true
}

/// Returns whether `target` has a `..` after a component that is itself a symlink.
///
/// Such a target can escape although its text seems to stay inside the root. For example, if `x/y` links to `..`, then `x/y/../secret` is
/// outside the root.
fn goes_up_through(link: &Path, target: &Path, is_link: impl Fn(&Path) -> bool) -> bool {
    let mut at = link.parent().map_or_default(Path::to_owned);
    for part in target.components() {
        match part {
            Component::ParentDir if at.ancestors().any(&is_link) => return true,
            Component::ParentDir => drop(at.pop()),
            part => at.push(part),
        }
    }
    false
}

/// Strips the archive's top-level directory from `name`, which leaves an empty path for that directory itself. Returns `None` if `name` is
/// absolute or contains `..`.
fn below_top(name: &Path) -> Option<PathBuf> {
    let mut parts = Vec::new();
    for part in name.components() {
        match part {
            Component::CurDir => {}
            Component::Normal(part) => parts.push(part),
            Component::RootDir | Component::ParentDir | Component::Prefix(_) => return None,
        }
    }
    Some(parts.iter().skip(1).collect())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::tarball::{is_ours, is_source_distribution, walk};

    fn archive(entries: &[(&str, EntryType, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let mut builder = tar::Builder::new(File::create(dir.path().join("a.tar")).unwrap());
        for (name, kind, content) in entries {
            let mut header = tar::Header::new_gnu();
            header.as_gnu_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(*kind);
            header.set_mode(0o755);
            header.set_mtime(1000);
            let is_link = matches!(kind, EntryType::Symlink | EntryType::Link);
            if is_link {
                header.as_gnu_mut().unwrap().linkname[..content.len()].copy_from_slice(content.as_bytes());
            }
            let content = if is_link { "" } else { content };
            if let Some(size) = content.strip_prefix("hole ") {
                let fields = header.as_gnu_mut().unwrap();
                let number = [&[0x80, 0, 0, 0][..], &size.parse::<u64>().unwrap().to_be_bytes()].concat();
                fields.realsize.copy_from_slice(&number);
                fields.sparse[0].offset.copy_from_slice(&number);
                fields.sparse[0].numbytes = *b"00000000000\0";
            }
            let content = if *kind == EntryType::GNUSparse { "" } else { content };
            header.set_size(content.len() as u64);
            header.set_cksum();
            builder.append(&header, content.as_bytes()).unwrap();
        }
        builder.finish().unwrap();
        dir
    }

    fn unpacked(entries: &[(&str, EntryType, &str)]) -> Result<tempfile::TempDir, UnpackError> {
        let dir = archive(entries);
        fs::create_dir(dir.path().join("out")).unwrap();
        unpack(&dir.path().join("a.tar"), "a.tar", &dir.path().join("out")).map(|_| dir)
    }

    #[test]
    fn the_top_folder_is_left_out_and_links_inside_are_kept() {
        let dir = unpacked(&[
            ("demo-1.0/", EntryType::Directory, ""),
            ("demo-1.0/a/b.py", EntryType::Regular, "code"),
            ("demo-1.0/c", EntryType::Symlink, "a/b.py"),
            ("demo-1.0/d", EntryType::Link, "demo-1.0/a/b.py"),
        ])
        .unwrap();
        for name in ["a/b.py", "c", "d"] {
            assert_eq!(fs::read(dir.path().join("out").join(name)).unwrap(), b"code");
        }
    }

    #[test]
    fn hard_links_count_with_the_bytes_that_they_copy() {
        let dir = archive(&[("demo/a", EntryType::Regular, "code"), ("demo/b", EntryType::Link, "demo/a")]);
        let out = dir.path().join("out");
        fs::create_dir(&out).unwrap();
        let mut unpacking = Unpacking { into: &out, left: 7, limits: Limits::default(), links: BTreeMap::new(), newest: None };
        let error = walk(&dir.path().join("a.tar"), "a.tar", |entry| unpacking.entry(entry)).unwrap_err();
        assert!(matches!(error, UnpackError::TooLarge { what: "bytes", .. }), "{error:?}");
    }

    #[test]
    fn a_time_after_the_year_9999_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        let mut header = tar::Header::new_gnu();
        header.set_path("demo/a").unwrap();
        header.set_size(0);
        header.set_mode(0o644);
        header.as_gnu_mut().unwrap().mtime = [0x80, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff];
        header.set_cksum();
        let mut builder = tar::Builder::new(File::create(dir.path().join("a.tar")).unwrap());
        builder.append(&header, io::empty()).unwrap();
        builder.finish().unwrap();
        fs::create_dir(dir.path().join("out")).unwrap();
        let unpacked = unpack(&dir.path().join("a.tar"), "a.tar", &dir.path().join("out")).unwrap();
        assert_eq!(unpacked.newest, None);
        assert!(dir.path().join("out/a").exists());
    }

    #[test]
    fn a_name_or_header_of_megabytes_is_rejected_before_it_fills_memory() {
        for kind in [EntryType::GNULongName, EntryType::GNULongLink, EntryType::XHeader, EntryType::XGlobalHeader] {
            let long = "a".repeat(3 << 20);
            let error = unpacked(&[("././@LongLink", kind, &long), ("demo/x", EntryType::Regular, "")]).unwrap_err();
            assert!(error.to_string() == "unpacking failed" || matches!(error, UnpackError::TooLarge { .. }), "{kind:?}: {error:?}");
            assert!(!error.is_ours());
        }
    }

    #[test]
    fn a_sparse_file_of_exabytes_is_rejected_before_it_is_read() {
        let dir = archive(&[("demo/a", EntryType::GNUSparse, "hole 4611686018427387904")]);
        let error = is_source_distribution(&dir.path().join("a.tar"), "a.tar").unwrap_err();
        assert!(matches!(error, UnpackError::TooLarge { what: "bytes", .. }), "{error:?}");
        let dir = unpacked(&[("demo/a", EntryType::GNUSparse, "hole 8192")]).unwrap();
        assert_eq!(fs::read(dir.path().join("out/a")).unwrap(), [0; 8192]);
    }

    #[test]
    fn xz_that_asks_for_gigabytes_of_memory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        // An xz stream header, followed by a block header that declares a 4 GiB dictionary.
        let mut bytes = b"\xfd7zXZ\0\0\x04\xe6\xd6\xb4\x46".to_vec();
        let block = [2, 0, 0x21, 1, 40, 0, 0, 0];
        bytes.extend(block);
        bytes.extend(crc32fast::hash(&block).to_le_bytes());
        fs::write(dir.path().join("a.tar.xz"), bytes).unwrap();
        let mut reader = reader(&dir.path().join("a.tar.xz"), "a.tar.xz").unwrap();
        let error = reader.read(&mut [0]).unwrap_err();
        assert!(error.kind() == io::ErrorKind::InvalidData && !is_ours(&error), "{error:?}");
    }

    #[test]
    fn an_archive_with_metadata_at_its_top_is_a_source_distribution() {
        for (name, expected) in [("demo-1.0/PKG-INFO", true), ("demo-1.0/x/PKG-INFO", false), ("demo-1.0/setup.py", false)] {
            let dir = archive(&[(name, EntryType::Regular, "x")]);
            assert_eq!(is_source_distribution(&dir.path().join("a.tar"), "a.tar").unwrap(), expected, "{name}");
        }
    }

    #[test]
    fn a_full_disk_says_nothing_about_an_archive() {
        assert!(is_ours(&rustix::io::Errno::NOSPC.into()));
        assert!(!is_ours(&io::Error::other("corrupt")) && !is_ours(&rustix::io::Errno::NAMETOOLONG.into()));
    }

    #[test]
    fn paths_and_links_that_lead_out_are_refused() {
        for entries in [
            &[("demo/../../x", EntryType::Regular, "")][..],
            &[("/demo/x", EntryType::Regular, "")],
            &[("demo/x", EntryType::Symlink, "../../etc")],
            &[("demo/x", EntryType::Symlink, "/etc")],
            &[("demo/x", EntryType::Link, "/etc/passwd")],
            // Each link stays inside on its own, but the second one passes through the first and then goes up, out of the root.
            &[("demo/x/y", EntryType::Symlink, ".."), ("demo/x/a", EntryType::Symlink, "y/../secret")],
            &[("demo/x", EntryType::Regular, "code"), ("demo/x", EntryType::Link, "demo/x")],
            &[("demo/x", EntryType::Fifo, "")],
            &[("demo/a", EntryType::Symlink, "b"), ("demo/a/x", EntryType::Symlink, "..")],
            &[("demo/a", EntryType::Symlink, "b"), ("demo/a/x", EntryType::Regular, "")],
        ] {
            assert!(matches!(unpacked(entries), Err(UnpackError::Refused { .. })), "{entries:?}");
        }
    }
}
