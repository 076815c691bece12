//! Describes a root folder, which has neither a digest nor a configuration of its own.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_inspect::tarball::{Limits, UnpackError};
use quorate_proto::Digest;
use quorate_registries::cache::digest_of_file;
use sha2::{Digest as _, Sha256};

use super::{ImageError, PATH};

/// Top folders that builds do not see.
const UNSEEN: [&str; 6] = ["dev", "home", "proc", "run", "sys", "tmp"];

/// Hashes the name, type, executable bit, and content or link target of everything that a build can see. Follows no links.
pub(super) fn digest(root: &Path, limits: Limits) -> Result<Digest, ImageError> {
    let (mut hash, mut entries, mut bytes) = (Sha256::new(), 0, 0u64);
    let mut open = children(root).map_err(ImageError::read(root))?;
    open.retain(|path| !UNSEEN.iter().any(|name| path.ends_with(name)));
    while let Some(path) = open.pop() {
        let data = path.symlink_metadata().map_err(ImageError::read(&path))?;
        (entries, bytes) = (entries + 1, bytes.saturating_add(data.len()));
        super::layer::check(entries, bytes, limits)?;
        let (kind, content) = if data.is_dir() {
            open.extend(unless_closed(children(&path)).map_err(ImageError::read(&path))?);
            (b'd', Vec::new())
        } else if data.is_symlink() {
            (b'l', fs::read_link(&path).map_err(ImageError::read(&path))?.as_os_str().as_bytes().to_vec())
        } else if data.is_file() {
            let kind = if data.permissions().mode() & 0o111 == 0 { b'f' } else { b'x' };
            (kind, unless_closed(digest_of_file(&path).map(|(digest, _)| digest.to_hex().into_bytes())).map_err(ImageError::read(&path))?)
        } else {
            continue;
        };
        let name = path.strip_prefix(root).map_err(|error| UnpackError::Io(io::Error::other(error)))?;
        hash.update([[kind].as_slice(), name.as_os_str().as_bytes(), b"\0", &content, b"\0"].concat());
    }
    Ok(Digest::from_bytes(hash.finalize().into()))
}

/// What the node may not read counts as empty, because its builds may not read it either.
fn unless_closed<T>(read: io::Result<Vec<T>>) -> io::Result<Vec<T>> {
    read.or_else(|error| if error.kind() == io::ErrorKind::PermissionDenied { Ok(Vec::new()) } else { Err(error) })
}

/// The entries of a folder, the last name first.
fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort_by(|one, other| other.cmp(one));
    Ok(paths)
}

/// The variables that the configuration of a manylinux image sets: its compiler is a software collection below `/opt/rh`.
pub(super) fn variables(root: &Path) -> BTreeMap<String, String> {
    let collections = children(&root.join("opt/rh")).unwrap_or_default();
    let names = collections.iter().filter(|path| path.join("root/usr/bin").is_dir()).filter_map(|path| path.file_name()?.to_str());
    let prefixes: Vec<String> = names.map(|name| format!("/opt/rh/{name}/root/usr")).collect();
    let programs: Vec<String> = prefixes.iter().map(|prefix| format!("{prefix}/bin")).chain([PATH.to_owned()]).collect();
    let libraries: Vec<String> = prefixes.iter().map(|prefix| format!("{prefix}/lib64:{prefix}/lib")).collect();
    let lists = [("PATH", programs), ("LD_LIBRARY_PATH", libraries)];
    lists.into_iter().filter(|(_, list)| !list.is_empty()).map(|(name, list)| (name.to_owned(), list.join(":"))).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_digest_follows_what_a_build_sees_and_not_the_place() {
        let of = |change: fn(&Path)| {
            let root = tempfile::tempdir().unwrap();
            for folder in ["usr", "tmp"] {
                fs::create_dir(root.path().join(folder)).unwrap();
            }
            fs::write(root.path().join("usr/cc"), "1").unwrap();
            change(root.path());
            digest(root.path(), Limits::default()).unwrap()
        };
        assert_eq!(of(|_| ()), of(|root| fs::write(root.join("tmp/left"), "").unwrap()));
        let changes: [fn(&Path); 4] = [
            |root| fs::write(root.join("usr/cc"), "2").unwrap(),
            |root| fs::rename(root.join("usr/cc"), root.join("usr/c")).unwrap(),
            |root| fs::set_permissions(root.join("usr/cc"), fs::Permissions::from_mode(0o755)).unwrap(),
            |root| std::os::unix::fs::symlink("/nowhere", root.join("usr/tmp")).unwrap(),
        ];
        for change in changes {
            assert_ne!(of(change), of(|_| ()));
        }
    }
}
