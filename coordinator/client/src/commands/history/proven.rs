//! Reads verdicts from a log, and proves that they are in it.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use quorate_proto::ArtifactId;
use quorate_proto::dsse::Envelope;
use quorate_proto::statement::Statement;
use quorate_tally::VerdictSummary;
use quorate_tlog::bundle::ENTRY_BYTES_MAX;
use quorate_tlog::merkle::inclusion_tiles;
use quorate_tlog::tile::TILE_WIDTH;
use quorate_tlog::{Entry, MemoryTiles, TilePath, Tree, TreeView};
use quorate_verify::Server;
use quorate_verify::trusted_log::{TrustedLog, VerifiedCheckpoint, Witnessed};

use super::Verdicts;
use crate::log::files::{ENTRIES_PER_BUNDLE, LogFiles};
use crate::output::progress::progress;

/// Length of a full tile.
const TILE_BYTES_MAX: usize = 32 * TILE_WIDTH as usize;

/// The log of a coordinator, up to a checkpoint that the policy's log has signed.
pub(super) struct ProvenLog {
    files: LogFiles,
    opened: VerifiedCheckpoint,
    tiles: MemoryTiles,
    /// The verdicts of the bundles that were read.
    read: BTreeMap<u64, Verdicts>,
}

/// The number of the bundle with an entry.
pub(super) const fn bundle_of(index: u64) -> u64 {
    index / ENTRIES_PER_BUNDLE
}

impl ProvenLog {
    /// Fetches the newest checkpoint.
    pub(super) async fn open(server: &Server, log: &TrustedLog) -> anyhow::Result<Self> {
        let files = LogFiles::Served(server.clone());
        let note = files.required_checkpoint().await?;
        let opened = log.open(&note).context("checking the checkpoint")?;
        Ok(Self { files, opened, tiles: MemoryTiles::default(), read: BTreeMap::new() })
    }

    pub(super) fn origin(&self) -> &str {
        self.opened.checkpoint.origin().as_str()
    }

    /// Number of entries.
    pub(super) fn size(&self) -> u64 {
        self.opened.checkpoint.size()
    }

    pub(super) fn witnessed(&self) -> &Witnessed {
        &self.opened.witnessed
    }

    /// The verdicts on an artifact in a bundle.
    pub(super) async fn verdicts(&mut self, bundle: u64, artifact: &ArtifactId) -> anyhow::Result<Verdicts> {
        if !self.read.contains_key(&bundle) {
            let verdicts = self.read(bundle).await?;
            self.read.insert(bundle, verdicts);
        }
        let about = self.read[&bundle].iter().filter(|(_, summary)| summary.verdict.artifact == *artifact);
        Ok(about.map(|(index, summary)| (*index, summary.clone())).collect())
    }

    async fn read(&mut self, bundle: u64) -> anyhow::Result<Verdicts> {
        let first = bundle * ENTRIES_PER_BUNDLE;
        // The end of the bundle, because more than one would be read up to the end of the log.
        let end = self.size().min(first + ENTRIES_PER_BUNDLE);
        let entries: Vec<Entry> = self.files.bundles(bundle, end).await?.into_iter().flat_map(|(_, entries)| entries).collect();
        self.prove(bundle, &entries).await.with_context(|| format!("checking entries {first} to {end} of the log"))?;
        Ok((first..).zip(&entries).filter_map(|(index, entry)| Some((index, verdict_in(entry)?))).collect())
    }

    /// Proves that the tree has these entries. One proof is enough for a bundle: the hashes of its other entries are in the path.
    async fn prove(&mut self, bundle: u64, entries: &[Entry]) -> anyhow::Result<()> {
        let (first, size) = (bundle * ENTRIES_PER_BUNDLE, self.size());
        let own = TilePath::in_tree(0, bundle, size).context("the log has fewer entries")?;
        self.tiles.0.insert(own, entries.iter().flat_map(|entry| *entry.leaf_hash().as_bytes()).collect());
        for path in inclusion_tiles(first, size) {
            if !self.tiles.0.contains_key(&path) {
                let bytes = self.tile(&path).await?;
                self.tiles.0.insert(path, bytes);
            }
        }
        TreeView::new(*self.opened.checkpoint.head(), &self.tiles)?.inclusion(first)?;
        Ok(())
    }

    /// Reads a tile, or the full one that has replaced a partial one.
    async fn tile(&self, path: &TilePath) -> anyhow::Result<Vec<u8>> {
        let name = path.path();
        let full = name.split(".p/").next().unwrap_or(&name);
        let bytes = match self.files.file(&name, TILE_BYTES_MAX).await? {
            None => self.files.file(full, TILE_BYTES_MAX).await?,
            bytes => bytes,
        };
        bytes.with_context(|| format!("the log has no file `{name}`"))
    }

    /// Adds every verdict of the log to the history of its artifact. All entries together must give the root of the checkpoint.
    pub(super) async fn all(&self, histories: &mut BTreeMap<&ArtifactId, Verdicts>) -> anyhow::Result<()> {
        let (mut tree, mut next) = (Tree::new(), 0);
        let bar = progress(usize::try_from(self.size())?);
        while next < self.size().div_ceil(ENTRIES_PER_BUNDLE) {
            let read = self.files.bundles(next, self.size()).await?;
            next += read.len() as u64;
            let entries: Vec<Entry> = read.into_iter().flat_map(|(_, entries)| entries).collect();
            for (index, summary) in (tree.size()..).zip(&entries).filter_map(|(index, entry)| Some((index, verdict_in(entry)?))) {
                if let Some(history) = histories.get_mut(&summary.verdict.artifact) {
                    history.insert(index, summary);
                }
            }
            tree = tree.append(&entries.iter().map(Entry::leaf_hash).collect::<Vec<_>>())?.tree;
            bar.set_position(tree.size());
        }
        bar.finish_and_clear();
        ensure!(tree.head() == *self.opened.checkpoint.head(), "the log's entries do not match its checkpoint");
        Ok(())
    }
}

/// The verdict in an entry. `None` for other entries.
fn verdict_in(entry: &Entry) -> Option<VerdictSummary> {
    let envelope = Envelope::parse(entry.as_bytes(), ENTRY_BYTES_MAX).ok()?;
    Some(Statement::parse(envelope.payload()).ok()?.predicate)
}
