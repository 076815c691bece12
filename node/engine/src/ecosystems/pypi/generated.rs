//! Finds the files of a published Python package that its source lacks, because a step before the backend may have to make them.

use std::cell::OnceCell;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::read_members;
use quorate_inspect::tarball;
use quorate_rules::contents::file_kinds::extension;

/// The maximum number of published files of one kind that are looked for, and of the directories below which they may lie.
const NAMES_MAX: usize = 2000;
const PARENTS_MAX: usize = 64;

/// A published wheel or source distribution, beside its source.
pub(super) struct Published<'a> {
    tree: &'a Path,
    /// The directories of the tree that may correspond to the top of the archive, such as `src`.
    parents: Vec<PathBuf>,
    file: &'a Path,
    /// The names of its members. A source distribution must be unpacked for them, so they are read only when they are needed.
    names: OnceCell<Vec<String>>,
}

impl<'a> Published<'a> {
    /// `folder` is the package's directory in the tree. A `file` that cannot be read has no members.
    pub(super) fn new(tree: &'a Path, folder: &Path, file: &'a Path) -> Self {
        let top = tree.join(folder);
        let inner = tree::levels(&top, &[".git", "node_modules"]).take(2).flatten().take(PARENTS_MAX);
        Self { tree, parents: inner.map(|inner| folder.join(inner)).collect(), file, names: OnceCell::new() }
    }

    /// Returns the members with one of these extensions that the source lacks.
    pub(super) fn generated(&self, extensions: &[&str]) -> impl Iterator<Item = &Path> {
        let names = self.names.get_or_init(|| names_in(self.file).unwrap_or_default());
        let of_kind = names.iter().filter(|name| extensions.contains(&extension(name))).take(NAMES_MAX);
        of_kind.map(Path::new).filter(|name| self.in_source(name).is_none())
    }

    /// Returns the first `limit` bytes of a member. A member that cannot be read is empty.
    pub(super) fn content(&self, name: &Path, limit: u64) -> Vec<u8> {
        let mut content = Vec::new();
        if let Some(mut wheel) = File::open(self.file).ok().and_then(|file| zip::ZipArchive::new(file).ok()) {
            let _ = wheel.by_name(&name.to_string_lossy()).map(|member| member.take(limit).read_to_end(&mut content));
        } else {
            let _ = tarball::walk(self.file, "published.tar.gz", |entry| {
                if content.is_empty() && entry.path().is_ok_and(|path| path.iter().skip(1).eq(name)) {
                    let _ = entry.take(limit).read_to_end(&mut content);
                }
                Ok(())
            });
        }
        content
    }

    /// Returns the path in the tree of the file that the archive would have under this name.
    pub(super) fn in_source(&self, name: &Path) -> Option<PathBuf> {
        self.parents.iter().map(|parent| parent.join(name)).find(|path| matches!(tree::open(self.tree, path), Ok(Some(_))))
    }
}

/// Lists a wheel, or a source distribution without its top directory.
fn names_in(file: &Path) -> Option<Vec<String>> {
    match zip::ZipArchive::new(File::open(file).ok()?) {
        Ok(wheel) => Some(wheel.file_names().flatten().map(String::from).collect()),
        Err(_) => Some(read_members(MultiGzDecoder::new(File::open(file).ok()?)).ok()?.members.into_keys().collect()),
    }
}
