//! Writes a release's source to disk for a rebuild, and reads files from that source tree.
//!
//! The file names in a source tree are untrusted, and opening them safely needs Linux's `openat2`. This module therefore exists only on
//! Linux, and the source comparison, which runs on every platform, never uses it.

pub mod python_manifest;
pub mod unpack;

use std::path::Path;

use crate::repository::GitError;
use crate::repository::adopt::Head;
use crate::repository::remote::Depth;
use crate::source::{Candidate, Material, ResolveError, Submodule};
use crate::tarball::UNPACKED_BYTES_MAX;
pub use crate::tree;

impl Candidate {
    /// Writes the files of this source (a commit, an archive or a list of files) to the empty directory `into`.
    ///
    /// Returns the source's timestamp in Unix seconds, if known. For an archive with no known timestamp, returns the modification time of
    /// its newest file.
    pub async fn lay_out(&self, into: &Path) -> Result<Option<i64>, ResolveError> {
        match &self.material {
            Material::Commit { repository, commit, submodules } => {
                let mut bytes_left = repository.export(commit, into, UNPACKED_BYTES_MAX).await?;
                for submodule in submodules {
                    bytes_left = submodule.lay_out(into, bytes_left).await?;
                }
                Ok(self.time)
            }
            Material::Archive { path, name } => {
                let (path, name, into) = (path.clone(), name.clone(), into.to_owned());
                let unpacked = tokio::task::spawn_blocking(move || unpack::unpack(&path, &name, &into)).await;
                Ok(self.time.or(unpacked.map_err(std::io::Error::other)??.newest))
            }
            Material::Files(files) => {
                let copies = files.iter().map(|(name, path)| (path.clone(), into.join(name.as_str()))).collect::<Vec<_>>();
                let copy = move || copies.iter().try_for_each(|(from, to)| std::fs::copy(from, to).map(|_| ()));
                tokio::task::spawn_blocking(copy).await.map_err(std::io::Error::other)??;
                Ok(self.time)
            }
        }
    }

    /// Returns the commit and tag that `HEAD` has in a shallow checkout of this source. Returns `None` if the source is not a git commit.
    pub fn head(&self) -> Option<Head> {
        let Material::Commit { repository, commit, .. } = &self.material else { return None };
        Some(Head { repository: repository.clone(), commit: commit.clone(), tag: self.source.reference.clone(), depth: Depth::Tips })
    }
}

impl Submodule {
    /// Writes the submodule's files to its directory in the source tree `tree`. Writes at most `bytes_left` bytes, and returns how many of
    /// those bytes are still unused.
    async fn lay_out(&self, tree: &Path, bytes_left: u64) -> Result<u64, ResolveError> {
        let occupied = || ResolveError::None(format!("submodule {} has the same path as another file", self.path));
        let folder = tree::make_folder(tree, Path::new(&self.path))?.ok_or_else(occupied)?;
        Ok(self.repository.export(&self.commit, &folder, bytes_left).await?)
    }

    /// Turns the submodule's directory below `tree` into a git repository, as it would be in a clone. `tree` must already be a git
    /// repository.
    pub async fn adopt(&self, tree: &Path) -> Result<(), GitError> {
        self.repository.adopt(&self.commit, &tree.join(&self.path)).await
    }
}
