//! Gives the files of a source tree the form in which they were published.
//!
//! Git on Windows ends lines of text files with CR LF, and writes symbolic links as text files with their targets. No file there
//! has an executable bit. A package that was published there differs from its commit in this form only. Contents never change: a
//! file is written again only if git's own conversion gives exactly the published bytes.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate_proto::Digest;
pub use quorate_rules::git::blob::converted;

/// Largest file that is read, and the limit for all files together, in bytes.
const FILE_BYTES_MAX: u64 = 16 << 20;
const TREE_BYTES_MAX: u64 = 1 << 30;

/// The form of the files in a published archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Published {
    /// The digests of their contents.
    pub contents: BTreeSet<Digest>,
    /// Whether any of them is executable.
    pub has_executables: bool,
}

/// The files that were changed, by their paths in the tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rewritten {
    /// Text files with other line endings.
    pub texts: Vec<String>,
    /// Symbolic links that became text files.
    pub links: Vec<String>,
    /// Files that lost their executable bits.
    pub modes: Vec<String>,
}

impl Rewritten {
    /// Whether the tree is as before.
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty() && self.links.is_empty()
    }
}

/// Writes each file of `tree` again that was published in its other form only. If there is one, and no published file is
/// executable, all files lose their executable bits. No code of the tree may have run yet: it could replace a folder by a link.
pub fn follow(tree: &Path, published: &Published) -> io::Result<Rewritten> {
    let mut rewritten = Rewritten::default();
    let mut executables = Vec::new();
    let mut left = TREE_BYTES_MAX;
    let mut folders = vec![tree.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (kind, path) = (entry.file_type()?, entry.path());
            let name = || path.strip_prefix(tree).unwrap_or(&path).to_string_lossy().into_owned();
            if kind.is_symlink() {
                if unlink(&path, &published.contents)? {
                    rewritten.links.push(name());
                }
            } else if kind.is_dir() {
                folders.extend(Some(path).filter(|path| !path.ends_with(".git")));
            } else if let Some(rest) = left.checked_sub(entry.metadata()?.len()) {
                left = rest;
                if entry.metadata()?.permissions().mode() & 0o111 != 0 {
                    executables.push((path.clone(), name()));
                }
                if convert(&path, &published.contents)? {
                    rewritten.texts.push(name());
                }
            }
        }
    }
    if !rewritten.is_empty() && !published.has_executables {
        for (path, name) in executables {
            fs::set_permissions(path, fs::Permissions::from_mode(0o644))?;
            rewritten.modes.push(name);
        }
    }
    for names in [&mut rewritten.texts, &mut rewritten.links, &mut rewritten.modes] {
        names.sort();
    }
    Ok(rewritten)
}

/// Replaces a link by a text file with its target, if that was published.
fn unlink(path: &Path, published: &BTreeSet<Digest>) -> io::Result<bool> {
    let target = fs::read_link(path)?;
    let text = target.as_os_str().as_bytes();
    if !published.contains(&Digest::of(text)) {
        return Ok(false);
    }
    fs::remove_file(path)?;
    fs::write(path, text)?;
    Ok(true)
}

fn convert(path: &Path, published: &BTreeSet<Digest>) -> io::Result<bool> {
    if path.symlink_metadata()?.len() > FILE_BYTES_MAX {
        return Ok(false);
    }
    let text = fs::read(path)?;
    let other = converted(&text).filter(|other| published.contains(&Digest::of(other)) && !published.contains(&Digest::of(&text)));
    // Writing in place keeps the mode.
    other.map(|other| fs::write(path, other)).transpose().map(|written| written.is_some())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_file_takes_its_published_form_and_no_other_byte() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::create_dir_all(at("src")).unwrap();
        fs::create_dir_all(at(".git")).unwrap();
        for name in ["src/a.py", ".git/a.py"] {
            fs::write(at(name), "a = 1\nb = 2\n").unwrap();
        }
        fs::write(at("both.py"), "both\n").unwrap();
        fs::write(at("changed.py"), "c = 1\n").unwrap();
        std::os::unix::fs::symlink("../LICENSE", at("LICENSE")).unwrap();
        std::os::unix::fs::symlink("../README", at("README")).unwrap();
        fs::set_permissions(at("changed.py"), fs::Permissions::from_mode(0o755)).unwrap();
        let contents = ["a = 1\r\nb = 2\r\n", "both\n", "both\r\n", "c = 2\r\n", "../LICENSE"].map(|text| Digest::of(text.as_bytes()));
        let published = Published { contents: contents.into(), has_executables: true };
        let names = |name: &str| vec![name.to_owned()];
        let rewritten = follow(folder.path(), &published).unwrap();
        assert_eq!(rewritten, Rewritten { texts: names("src/a.py"), links: names("LICENSE"), modes: Vec::new() });
        assert_eq!(fs::read(at("src/a.py")).unwrap(), b"a = 1\r\nb = 2\r\n");
        assert_eq!(fs::read(at("LICENSE")).unwrap(), b"../LICENSE");
        assert_eq!(fs::read(at("changed.py")).unwrap(), b"c = 1\n");
        assert!(at("README").symlink_metadata().unwrap().is_symlink());
        assert!(follow(folder.path(), &published).unwrap().is_empty());
    }

    #[test]
    fn files_lose_their_executable_bits_only_if_all_were_published_so_by_windows() {
        let folder = tempfile::tempdir().unwrap();
        let tool = folder.path().join("tool");
        let modes = |contents: &str, has_executables| {
            fs::write(&tool, "run\n").unwrap();
            fs::set_permissions(&tool, fs::Permissions::from_mode(0o755)).unwrap();
            let published = Published { contents: [Digest::of(contents.as_bytes())].into(), has_executables };
            let rewritten = follow(folder.path(), &published).unwrap();
            (rewritten.modes, fs::metadata(&tool).unwrap().permissions().mode() & 0o777)
        };
        assert_eq!(modes("run\r\n", false), (vec!["tool".to_owned()], 0o644));
        assert_eq!(modes("run\r\n", true), (Vec::new(), 0o755));
        assert_eq!(modes("run\n", false), (Vec::new(), 0o755));
    }
}
