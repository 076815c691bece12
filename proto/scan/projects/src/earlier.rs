//! Finds and opens the dependency files of an earlier revision, by the rules of the search in the working tree.
//!
//! A file that an audit of that revision would have passed over must not make a package look known.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_lockfile::decode;
use quorate_lockfile::project::ProjectError;
use quorate_proto::Digest;

use crate::checkout::{Blob, Checkout, top_of};
use crate::git::{GitError, nearest_checkout};
use crate::search::{Found, Root};
use crate::{Error, File};

/// One revision, in each checkout that has a path of the audit.
pub(crate) struct Revision<'n> {
    name: &'n str,
    /// By the nearest folder that has a `.git`.
    checkouts: BTreeMap<PathBuf, Rc<Checkout>>,
}

/// A folder at the revision.
pub(crate) struct Earlier {
    checkout: Rc<Checkout>,
    /// The folder as the user has spelt it. The paths of files begin with it.
    spelt: PathBuf,
    /// The same folder, absolute and without links.
    real: PathBuf,
}

impl<'n> Revision<'n> {
    pub(crate) fn named(name: &'n str) -> Result<Self, GitError> {
        // Git would take it for an option.
        if name.is_empty() || name.starts_with('-') {
            return Err(GitError::Malformed(name.to_owned()));
        }
        Ok(Self { name, checkouts: BTreeMap::new() })
    }

    /// The root itself if it is a folder, else the folder that has it.
    pub(crate) fn folder_of(&mut self, root: &Root) -> Result<Earlier, Error> {
        let spelt = if root.excluded.is_some() { root.path.clone() } else { root.path.with_file_name("") };
        let real = Path::new(".").join(&spelt).canonicalize().map_err(|source| ProjectError::Io { path: root.path.clone(), source })?;
        let nearest = nearest_checkout(&real).unwrap_or(&real);
        let checkout = match self.checkouts.get(nearest) {
            Some(checkout) => Rc::clone(checkout),
            None => Rc::new(Checkout::open(top_of(nearest)?, self.name)?),
        };
        self.checkouts.insert(nearest.to_owned(), Rc::clone(&checkout));
        Ok(Earlier { checkout, spelt, real })
    }
}

impl Earlier {
    /// The top folder of the same checkout.
    pub(crate) fn top(&self) -> Self {
        Self { checkout: Rc::clone(&self.checkout), spelt: self.checkout.top.clone(), real: self.checkout.top.clone() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.spelt
    }

    /// The number of directories between the top of the checkout and this one.
    pub(crate) fn depth(&self) -> usize {
        self.real.strip_prefix(&self.checkout.top).map_or(0, |inner| inner.iter().count())
    }

    /// Whether the submodule with this absolute path had the same `commit`.
    pub(crate) fn has_submodule_at(&self, path: &Path, commit: &str) -> bool {
        self.checkout.submodule_commit(path) == Some(commit)
    }

    /// The files that a root in this folder had. `now` are its files in the working tree.
    pub(crate) fn files(&self, root: &Root, now: &[File]) -> Found {
        if root.excluded.is_none() {
            let is_missing = self.blob(&root.path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
            return if is_missing { Found::default() } else { root.files() };
        }
        let all = self.checkout.files_below(&self.real);
        let all: BTreeSet<_> = all.iter().filter_map(|path| Some(self.spelt.join(path.strip_prefix(&self.real).ok()?))).collect();
        // Git lists no file below a link to a directory. A file that is now found there counts if the link led to it then, too.
        let is_below_link = |path: &&PathBuf| path.ancestors().skip(1).any(|folder| all.contains(folder)) && self.blob(path).is_ok();
        let linked = now.iter().map(|file| &file.path).filter(is_below_link);
        let found = all.iter().chain(linked).filter(|path| root.wants(path)).cloned();
        root.files_among(&found.collect(), &|path| self.open(path))
    }

    /// Lists the absolute paths of all files in the checkout, without those of submodules.
    pub(crate) fn all_files(&self) -> Result<Vec<PathBuf>, GitError> {
        self.checkout.all_files()
    }

    pub(crate) fn open(&self, path: &Path) -> io::Result<Vec<u8>> {
        let bytes = self.blob(path)?.bytes.ok_or_else(|| io::Error::new(io::ErrorKind::FileTooLarge, "it is too long"))?;
        if pointed_at(&bytes).is_some() { Err(io::Error::other("git has only a pointer of Git LFS")) } else { Ok(bytes) }
    }

    /// Whether a file had the content that it has `now`, or was missing as it is now. Git may have changed the line ends.
    pub(crate) fn has_same(&self, path: &Path, now: &io::Result<Vec<u8>>) -> bool {
        match (self.blob(path), now) {
            (Ok(Blob { bytes: Some(then), .. }), Ok(now)) => {
                then == *now
                    || pointed_at(&then).is_some_and(|digest| digest == Digest::of(now))
                    || ((then.contains(&b'\r') || now.contains(&b'\r')) && decode(&then).is_some_and(|text| Some(text) == decode(now)))
            }
            (Ok(Blob { id, bytes: None }), Err(now)) if now.kind() == io::ErrorKind::FileTooLarge => {
                self.checkout.id_of(&self.absolute(path)) == Some(id)
            }
            (Err(then), Err(now)) => then.kind() == io::ErrorKind::NotFound && now.kind() == io::ErrorKind::NotFound,
            _ => false,
        }
    }

    fn blob(&self, path: &Path) -> io::Result<Blob> {
        self.checkout.read(&self.absolute(path))
    }

    fn absolute(&self, path: &Path) -> PathBuf {
        self.real.join(path.strip_prefix(&self.spelt).unwrap_or(path))
    }
}

/// The digest of the content that a pointer of Git LFS stands for.
fn pointed_at(bytes: &[u8]) -> Option<Digest> {
    let text = std::str::from_utf8(bytes.strip_prefix(b"version https://git-lfs.")?).ok()?;
    text.lines().find_map(|line| line.strip_prefix("oid ")?.parse().ok())
}
