//! Reads the tracked files that a sparse checkout leaves out, because a change to them is merged like any other.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use quorate_programs::MissingObjects;

use crate::checkout::Reader;
use crate::read::is_missing;

/// The files that git leaves out of the working tree, by their absolute paths.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Sparse(pub(crate) Arc<BTreeMap<PathBuf, LeftOut>>);

/// A file that only git has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LeftOut {
    /// The top directory of its checkout.
    pub(crate) top: Arc<Path>,
    pub(crate) is_link: bool,
}

impl Sparse {
    /// Returns what `opened` has found in the working tree, or else git's copy of a file that is left out.
    pub(crate) fn or_from_git(&self, path: &Path, opened: io::Result<Vec<u8>>) -> io::Result<Vec<u8>> {
        let is_absent = !self.0.is_empty() && opened.as_ref().is_err_and(is_missing);
        let Some((path, LeftOut { top, is_link })) = is_absent.then(|| self.0.get_key_value(&absolute(path)?)).flatten() else {
            return opened;
        };
        let names: Vec<_> = path.strip_prefix(top).unwrap_or(path).iter().map(std::ffi::OsStr::as_encoded_bytes).collect();
        let mut reader = Reader::start(top, MissingObjects::Download).map_err(io::Error::other)?;
        // An empty name stands for the index, in which git follows no link.
        let blob = reader.read(if *is_link { "HEAD" } else { "" }, &names.join(&b'/'));
        let blob =
            blob.map_err(|error| io::Error::other(format!("it is outside of the sparse checkout, and git cannot read it: {error}")))?;
        blob.bytes.ok_or_else(|| io::Error::new(io::ErrorKind::FileTooLarge, "it is too long"))
    }
}

/// Returns the absolute path of a file that need not exist, without links in the directories that do.
pub(crate) fn absolute(path: &Path) -> Option<PathBuf> {
    let path = Path::new(".").join(path);
    let (existing, mut real) = path.ancestors().skip(1).find_map(|directory| Some((directory, directory.canonicalize().ok()?)))?;
    for part in path.strip_prefix(existing).ok()?.components() {
        match part {
            Component::ParentDir => _ = real.pop(),
            part => real.push(part),
        }
    }
    Some(real)
}
