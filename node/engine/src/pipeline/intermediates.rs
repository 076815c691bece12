//! Finds the intermediate files that a build left in its build directory and that nobody publishes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_inspect::release::ARTIFACT_BYTES_MAX;
use quorate_inspect::release::Release;
use quorate_normalize::{Limits, content_digests};
use quorate_proto::Digest;
use quorate_proto::build_witness::Intermediates;

use super::Engine;
use crate::build_dir::BuildDir;
use crate::ecosystem::{Given, SHARED_BUILD};
use crate::intermediates::{Before, Unrecorded};
use crate::rebuild::Built;

/// Packages that a build makes beside the wanted one, by file ending. They are published too, so their contents are not
/// secret.
const PACKAGES: [&str; 3] = ["deb", "udeb", "ddeb"];

/// Lists the build directory's files, if all inputs are there at this point. If that fails, the build only loses its witness.
pub(super) async fn before(build_dir: &BuildDir, given: Given, now: Given) -> Option<Before> {
    if given != now {
        return None;
    }
    let folder = build_dir.folder().to_owned();
    let before = tokio::task::spawn_blocking(move || Before::look(&folder)).await.ok()?;
    before.inspect_err(|error| tracing::debug!(%error, "cannot list the intermediate files of a build")).ok()
}

impl Engine {
    /// Finds the files that the build left and that are in no published archive.
    pub(super) async fn intermediates<F>(
        &self,
        before: Option<Before>,
        build_dir: &BuildDir,
        release: &Release<F>,
        built: &Built,
    ) -> Option<Intermediates> {
        // A shared build leaves other files than a build from nothing, so no other node could confirm them.
        let before = before.filter(|_| built.assists.iter().all(|assist| assist.name != SHARED_BUILD))?;
        let other = Some(built.digest).filter(|digest| *digest != release.digest);
        let archives = [Some(release.path.clone()), other.and_then(|digest| self.cache().get(digest))];
        let (folder, name) = (build_dir.folder().to_owned(), release.file.to_string());
        let task = tokio::task::spawn_blocking(move || {
            before.left(&folder, || {
                let archives = archives.into_iter().flatten().map(|path| (path, name.clone()));
                published(archives.chain(packages(&folder.join("src"))))
            })
        });
        task.await.ok()?.inspect_err(|error| tracing::debug!(%error, "cannot list the intermediate files of a build")).ok()
    }
}

/// Lists the packages in a folder, with path and name.
fn packages(folder: &Path) -> Vec<(PathBuf, String)> {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_package = |path: &PathBuf| {
        let ending = path.extension().and_then(|ending| ending.to_str());
        let is_plain = |data: fs::Metadata| data.is_file() && data.len() <= ARTIFACT_BYTES_MAX;
        ending.is_some_and(|ending| PACKAGES.contains(&ending)) && path.symlink_metadata().is_ok_and(is_plain)
    };
    paths.filter(is_package).filter_map(|path| Some((path.clone(), path.file_name()?.to_str()?.to_owned()))).collect()
}

/// The digests of archives and of everything in them.
fn published(archives: impl Iterator<Item = (PathBuf, String)>) -> Result<BTreeSet<Digest>, Unrecorded> {
    let mut all = BTreeSet::new();
    for (path, name) in archives {
        let unreadable = |source: io::Error| Unrecorded::Unreadable { path: path.clone(), source };
        let bytes = fs::read(&path).map_err(unreadable)?;
        all.insert(Digest::of(&bytes));
        all.extend(content_digests(&bytes, &name, &Limits::default())?);
    }
    Ok(all)
}
