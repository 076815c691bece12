//! The index of the artifacts that this node has signed a result for.
//!
//! The index decides whether a new result adds anything to the own feed. When old entries are removed from that feed, two files beside it
//! preserve what this decision still needs:
//!
//! - `<node>.kept` has the last result for each listed release and for the newest flagged artifacts. They stay in the index.
//! - `<node>.digests` has a digest of each other result, so that a repeated search for a source does not sign the same result again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use quorate_durable::{self as durable, Access, Draft, Flush};
use quorate_proto::entry::EntryStatement;
use quorate_proto::format::Format;
use quorate_proto::result::RebuildResult;
use quorate_proto::{ArtifactId, Digest, Purl};

use super::FeedError;
use super::file::{self, FeedFile};
use super::record::{self, Reader};
use crate::stored::{self, StoredError};
use quorate_tally::word::{Said, Word};

/// The newest version of the file of digests.
const DIGESTS: Format = Format { name: "quorate-result-digests", version: 1 };

/// Most flagged artifacts that stay in the index after their results are removed from the feed.
const FLAGGED_MAX: usize = 32_768;

/// Most digests of removed results. This covers the 14 days of searches for a source at 37,000 results a day.
const DIGESTS_MAX: usize = 1 << 19;

/// What the own feed says about each artifact. A file whose bytes have changed is a different artifact.
#[derive(Debug)]
pub(super) struct Index {
    artifacts: BTreeMap<ArtifactId, Indexed>,
    /// The digests of removed results, the oldest first.
    digests: Vec<Digest>,
    /// The releases in the watch lists, by package name.
    listed: BTreeMap<String, Vec<Purl>>,
    kept_path: PathBuf,
    digests_path: PathBuf,
}

#[derive(Clone, Copy, Debug)]
struct Indexed {
    said: Said,
    /// The sequence number of the last vote.
    sequence: u64,
}

impl Index {
    /// Reads what is preserved of the feed at `feed_path`. The caller then passes the results of that feed to [`Self::note`].
    pub(super) fn open(feed_path: &Path) -> Result<Self, FeedError> {
        let digests_path = feed_path.with_extension("digests");
        let kept_path = feed_path.with_extension("kept");
        let mut index = Self {
            artifacts: BTreeMap::new(),
            digests: read_digests(&digests_path)?,
            listed: BTreeMap::new(),
            kept_path: kept_path.clone(),
            digests_path,
        };
        read_kept(&kept_path, |entry, _| {
            if let EntryStatement::Result(statement) = entry {
                index.note(statement.artifact(), &statement.predicate);
            }
            Ok(())
        })?;
        Ok(index)
    }

    /// Adds an own result.
    pub(super) fn note(&mut self, artifact: ArtifactId, result: &RebuildResult) {
        let word = Word::with_account(&artifact, &result.outcome, &result.assists, result.account.as_deref());
        let before = self.artifacts.get(&artifact).copied();
        let sequence = before.filter(|_| word.is_ordered()).map_or(result.feed.sequence, |before| before.sequence);
        self.artifacts.insert(artifact, Indexed { said: word.after(before.map(|before| before.said)), sequence });
    }

    pub(super) fn has(&self, artifact: &ArtifactId) -> bool {
        self.artifacts.contains_key(artifact)
    }

    /// Whether a result about this artifact would add to what the node has signed.
    pub(super) fn is_news(&self, artifact: &ArtifactId, word: Word) -> bool {
        match self.artifacts.get(artifact) {
            Some(indexed) => word.adds_to(Some(indexed.said)),
            None => word.adds_to(None) && !self.digests.contains(&word.digest(artifact)),
        }
    }

    pub(super) fn last_word(&self, artifact: &ArtifactId) -> Option<Word> {
        self.artifacts.get(artifact).map(|indexed| indexed.said.last)
    }

    pub(super) fn sequence_of(&self, artifact: &ArtifactId) -> Option<u64> {
        self.artifacts.get(artifact).map(|indexed| indexed.sequence)
    }

    /// Each artifact, and whether the last vote has reproduced it, even by a build that does not count yet.
    pub(super) fn reproduced(&self) -> BTreeMap<ArtifactId, bool> {
        self.artifacts.iter().map(|(artifact, indexed)| (artifact.clone(), indexed.said.last.rests_on_inputs())).collect()
    }

    /// Replaces the listed releases. A package without a version is left out, because its watch remembers which files it has queued.
    pub(super) fn set_listed(&mut self, packages: impl IntoIterator<Item = Purl>) {
        self.listed.clear();
        for release in packages.into_iter().filter(|package| package.version().is_some()) {
            self.listed.entry(release.name().to_owned()).or_default().push(release);
        }
    }

    /// Preserves what is needed of the entries of `feed` before `end`, and drops the other artifacts of those entries from the index.
    pub(super) fn preserve(&mut self, feed: &FeedFile, end: u64) -> Result<(), FeedError> {
        let kept = self.votes_to_keep(end, FLAGGED_MAX);
        self.write_kept(feed, &kept)?;
        let is_dropped = |indexed: &Indexed| indexed.sequence < end && !kept.contains(&indexed.sequence);
        let dropped = self.artifacts.iter().filter(|(_, indexed)| is_dropped(indexed));
        // A flagged result gets no digest: it must be signed again if a later result has replaced it.
        let unflagged = dropped.filter(|(_, indexed)| !indexed.said.last.is_flagged());
        let added: Vec<_> = unflagged.map(|(artifact, indexed)| indexed.said.last.digest(artifact)).collect();
        let surplus = (self.digests.len() + added.len()).saturating_sub(DIGESTS_MAX);
        let digests: Vec<_> = self.digests.iter().copied().chain(added).skip(surplus).collect();
        write_digests(&self.digests_path, &digests)?;
        self.digests = digests;
        self.artifacts.retain(|_, indexed| !is_dropped(indexed));
        Ok(())
    }

    /// The sequence numbers before `end` of the votes about listed releases, and of the newest `flagged_max` other votes that flag a file.
    fn votes_to_keep(&self, end: u64, flagged_max: usize) -> BTreeSet<u64> {
        let mut listed = BTreeSet::new();
        let mut flagged = BTreeSet::new();
        for (artifact, indexed) in self.artifacts.iter().filter(|(_, indexed)| indexed.sequence < end) {
            let mut releases = self.listed.get(artifact.slot.package.name()).into_iter().flatten();
            if releases.any(|release| artifact.slot.is_of(release)) {
                listed.insert(indexed.sequence);
            } else if indexed.said.last.is_flagged() {
                flagged.insert(indexed.sequence);
            }
        }
        flagged.into_iter().rev().take(flagged_max).chain(listed).collect()
    }

    /// Replaces the kept results by those with these sequence numbers.
    fn write_kept(&self, feed: &FeedFile, sequences: &BTreeSet<u64>) -> Result<(), FeedError> {
        let failed = |source| FeedError::Io { path: self.kept_path.clone(), source };
        let draft = Draft::new(durable::parent(&self.kept_path), Access::Umask).map_err(failed)?;
        let mut writer = BufWriter::new(draft.file());
        writer.write_all(record::MAGIC).map_err(failed)?;
        read_kept(&self.kept_path, |entry, content| {
            let sequence = entry.position().sequence;
            // After an interrupted removal the feed has some of them too, and those are written below.
            if sequence < feed.first() && sequences.contains(&sequence) { writer.write_all(&record::encode(content)) } else { Ok(()) }
        })?;
        for sequence in sequences.range(feed.first()..) {
            let item = feed.item_at(*sequence).ok_or_else(|| failed(io::Error::other("an own entry cannot be read")))?;
            writer.write_all(&record::encode(&item.encode())).map_err(failed)?;
        }
        writer.flush().map_err(failed)?;
        drop(writer);
        draft.replace(&self.kept_path, Flush::ContentAndName).map_err(failed)
    }
}

/// Passes each kept result to `visit`, with its encoded item. Stops with a warning where the file is damaged.
fn read_kept(path: &Path, mut visit: impl FnMut(EntryStatement, &[u8]) -> io::Result<()>) -> Result<(), FeedError> {
    let failed = |source| FeedError::Io { path: path.to_owned(), source };
    let mut reader = match Reader::open(path) {
        Ok(Some(reader)) => reader,
        Ok(None) => return Ok(()),
        Err(error) if error.is_foreign() => {
            warn_about_damage(path);
            return Ok(());
        }
        Err(error) => return Err(error.into()),
    };
    while let Some(found) = reader.next_record().map_err(failed)? {
        match file::parse(found.content) {
            Ok((_, entry)) => visit(entry, found.content).map_err(failed)?,
            Err(_) => warn_about_damage(path),
        }
    }
    if reader.tail_bytes() > 0 {
        warn_about_damage(path);
    }
    Ok(())
}

fn read_digests(path: &Path) -> Result<Vec<Digest>, FeedError> {
    let Some(bytes) = durable::found(fs::read(path)).map_err(StoredError::io(path))? else { return Ok(Vec::new()) };
    match stored::first_line(DIGESTS, &bytes).map_err(StoredError::format(path)) {
        Ok(_) => {
            let content = bytes.splitn(2, |byte| *byte == b'\n').nth(1).unwrap_or_default();
            Ok(content.as_chunks::<32>().0.iter().copied().map(Digest::from_bytes).collect())
        }
        Err(error) if error.is_foreign() => {
            warn_about_damage(path);
            Ok(Vec::new())
        }
        Err(error) => Err(error.into()),
    }
}

fn write_digests(path: &Path, digests: &[Digest]) -> Result<(), FeedError> {
    let mut bytes = format!("{}\n", DIGESTS.marker()).into_bytes();
    bytes.extend(digests.iter().flat_map(Digest::as_bytes));
    durable::replace(path, &bytes).map_err(|source| FeedError::Io { path: path.to_owned(), source })
}

fn warn_about_damage(path: &Path) {
    tracing::warn!(path = %path.display(), "the record of removed own results is damaged, so some releases may be signed again");
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_tests::{Member, artifact, different, failed};

    use super::*;

    #[test]
    fn the_newest_flagged_votes_are_kept_and_cannot_push_out_a_listed_release() {
        let dir = tempfile::tempdir().unwrap();
        let mut index = Index::open(&dir.path().join("own.feed")).unwrap();
        let mut member = Member::new(1);
        for name in ["listed", "plain", "flagged-1", "flagged-2", "flagged-3", "flagged-4"] {
            let file = artifact(name, "1", b"a");
            let outcome = if name.starts_with("flagged") { different("b", "m") } else { failed() };
            let result = member.result(&file, outcome, member.position());
            index.note(file.clone(), &result);
            member.enters(&file, result);
        }
        index.set_listed(["pkg:pypi/listed@1", "pkg:pypi/plain", "pkg:pypi/plain@2"].map(|text| text.parse().unwrap()));
        assert_eq!(index.votes_to_keep(5, 2), [0, 3, 4].into());
    }
}
