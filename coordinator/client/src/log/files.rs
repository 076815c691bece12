//! Reads the files of a log from a server or a folder. Both use the same names, and the content is verified by the
//! caller.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use futures::future::try_join_all;
use quorate_proto::format::FormatError;
use quorate_tlog::bundle::BUNDLE_BYTES_MAX;
use quorate_tlog::note::NOTE_BYTES_MAX;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{BundlePath, Entry, EntryBundle, SignedNote};
use quorate_verify::Server;

use crate::log::backup::BackupClient;
use crate::log::formats::{MIRROR, MIRROR_MARKER};

/// Number of bundles that are requested at once, so that latency does not limit the speed. Each has at most 16 MiB.
const AT_ONCE: u64 = 8;

/// Entries per bundle. SPEC tlog-tiles: a full entry bundle has as many entries as a tile has hashes.
pub(crate) const ENTRIES_PER_BUNDLE: u64 = TILE_WIDTH as u64;

/// The source of a log's files.
#[derive(Clone, Debug)]
pub(crate) enum LogFiles {
    /// A coordinator, or another server of the same files.
    Served(Server),
    /// A coordinator that serves its backup. It has only entry bundles.
    Backup(BackupClient),
    /// A mirror.
    Folder(PathBuf),
}

impl LogFiles {
    /// The log in a mirror's folder.
    pub(crate) fn mirror(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join(MIRROR_MARKER);
        if let Some(marker) = read(&path, NOTE_BYTES_MAX)? {
            let version = MIRROR.read_first_line(&marker).and_then(|found| found.ok_or(FormatError::Foreign { name: MIRROR.name }));
            version.with_context(|| format!("reading `{}`", path.display()))?;
        }
        Ok(Self::Folder(folder.to_owned()))
    }

    /// A file of the log by its path. `None` if it does not exist.
    pub(crate) async fn file(&self, path: &str, limit: usize) -> anyhow::Result<Option<Vec<u8>>> {
        match self {
            Self::Served(server) => Ok(server.log_file(path, limit).await?),
            Self::Backup(client) => client.file(path, limit).await,
            Self::Folder(folder) => read(&folder.join(path), limit),
        }
    }

    /// The newest checkpoint. Its signature is not verified yet.
    pub(crate) async fn checkpoint(&self) -> anyhow::Result<Option<SignedNote>> {
        let bytes = self.file("checkpoint", NOTE_BYTES_MAX).await?;
        bytes.map(|bytes| SignedNote::parse(&bytes)).transpose().context("reading the checkpoint")
    }

    /// The newest checkpoint of a log that must have one. The error says where it is missing, because that may be the wrong place.
    pub(crate) async fn required_checkpoint(&self) -> anyhow::Result<SignedNote> {
        self.checkpoint().await?.with_context(|| match self {
            Self::Served(_) | Self::Backup(_) => "the server has no checkpoint: check that `--server` is the address of a log".to_owned(),
            Self::Folder(folder) => {
                format!("`{}` has no checkpoint: `--mirror` takes the directory of a copy, and `--server` its URL", folder.display())
            }
        })
    }

    /// Reads up to [`AT_ONCE`] entry bundles of a log with `size` entries, beginning with bundle number `first`.
    pub(crate) async fn bundles(&self, first: u64, size: u64) -> anyhow::Result<Vec<(BundlePath, Vec<Entry>)>> {
        let all = (first..size.div_ceil(ENTRIES_PER_BUNDLE).min(first.saturating_add(AT_ONCE))).map(async |index| {
            let path = BundlePath::in_tree(index, size).context("the log has more entries than a tree can hold")?;
            let mut entries = self.bundle(&path).await?.into_entries();
            let width = usize::from(path.width().get());
            ensure!(entries.len() >= width, "{} has {} entries, expected {width}", path.path(), entries.len());
            // A full bundle may have replaced the partial one. Its other entries are not part of this tree.
            entries.truncate(width);
            Ok((path, entries))
        });
        try_join_all(all).await
    }

    /// Reads a partial bundle, or the full bundle that has replaced it.
    async fn bundle(&self, path: &BundlePath) -> anyhow::Result<EntryBundle> {
        let name = path.path();
        let mut bytes = self.file(&name, BUNDLE_BYTES_MAX).await?;
        // SPEC tlog-tiles: a log may delete a partial bundle once the full one exists.
        let full = name.split(".p/").next().unwrap_or(&name);
        if bytes.is_none() {
            bytes = self.file(full, BUNDLE_BYTES_MAX).await?;
        }
        // A coordinator's own directory has full bundles only in this form.
        if bytes.is_none()
            && let Ok(Some(compressed)) = self.file(&format!("{full}.gz"), BUNDLE_BYTES_MAX).await
        {
            let mut decoder = flate2::read::GzDecoder::new(compressed.as_slice()).take(BUNDLE_BYTES_MAX as u64 + 1);
            decoder.read_to_end(bytes.insert(Vec::new())).with_context(|| format!("decompressing {full}.gz"))?;
        }
        let bytes = bytes.with_context(|| format!("the log has no file `{name}`"))?;
        EntryBundle::parse(&bytes).with_context(|| format!("reading {name}"))
    }
}

fn read(path: &Path, limit: usize) -> anyhow::Result<Option<Vec<u8>>> {
    let said = || format!("reading `{}`", path.display());
    let file = match std::fs::File::open(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        file => file.with_context(said)?,
    };
    let mut bytes = Vec::new();
    // One more byte is enough to see that the file is too long.
    file.take(limit as u64 + 1).read_to_end(&mut bytes).with_context(said)?;
    if bytes.len() > limit {
        bail!("`{}` has more than {limit} bytes", path.display());
    }
    Ok(Some(bytes))
}
