//! The journal of the comparison attestations that this node has signed. SPEC storage: Node.
//!
//! An attestation is stored here before it is published, and is removed only after the coordinator has confirmed that its log has it. The
//! journal is a directory of numbered segments. Each has a version marker, and then one JSON record on each line.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_durable as durable;
use quorate_proto::format::Format;
use quorate_proto::source_comparison::ComparisonFindings;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_schedule::BuildNeed;
use serde::{Deserialize, Serialize};

use crate::queue::JobId;
use crate::stored::StoredError;

const SEGMENT: Format = Format { name: "quorate-comparisons", version: 1 };
/// The file name extension of a segment.
const OPEN: &str = "journal";
/// The extension of a segment with an attestation that the coordinator has refused. It is offered again after the next start.
const REFUSED: &str = "refused";

/// The sizes of a journal, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The size at which a new segment begins. A segment must fit into one request.
    pub(crate) segment: u64,
    /// The size above which the oldest segments are removed. Until then, a coordinator that is restored from a backup can get them again.
    pub(crate) kept: u64,
    /// The size at which the journal accepts no more attestations.
    pub(crate) full: u64,
}

/// The journal. Clones share the same state. Every method blocks.
#[derive(Clone, Debug)]
pub(crate) struct Journal {
    dir: PathBuf,
    limits: Limits,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The durable size of each segment, by its number.
    segments: BTreeMap<u64, u64>,
    /// The size of the segments that were set aside.
    refused_bytes: u64,
    /// The segment that is being written. After a restart or an error a new one begins, so nothing is appended to a torn line.
    current: Option<(u64, File)>,
    next_number: u64,
    /// For each job, the segment and the gist of its latest attestation.
    latest: HashMap<JobId, (u64, Digest)>,
}

/// One line of a segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    #[serde(flatten)]
    pub(crate) ranking: Ranking,
    /// A digest of the parts that decide the attestation's vote.
    pub(crate) gist: Digest,
    /// The envelope of the node's certificate.
    pub(crate) certificate: String,
    /// The envelope of the attestation.
    pub(crate) envelope: String,
}

/// What the scheduler needs to know about a comparison after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ranking {
    pub(crate) job: JobId,
    /// The job's turn in which it was compared.
    pub(crate) turn: Timestamp,
    pub(crate) need: BuildNeed,
}

/// A place in the journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    pub(crate) segment: u64,
    pub(crate) offset: u64,
}

/// Consecutive attestations of one segment.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) items: Vec<FeedItem>,
    /// The place after the last of them.
    pub(crate) end: Cursor,
}

impl Limits {
    /// About 60,000 attestations are kept, which covers the waiting builds. The coordinator may be away for two more days of npm.
    pub(crate) const DEFAULT: Self = Self { segment: 768 << 10, kept: 256 << 20, full: 640 << 20 };
}

impl Record {
    pub(crate) fn item(&self) -> FeedItem {
        FeedItem { certificate: self.certificate.clone().into_bytes(), envelope: self.envelope.clone().into_bytes() }
    }
}

impl Journal {
    /// Opens the journal in `dir`, and returns the rankings of its jobs, the oldest first.
    pub(crate) fn open(dir: &Path, limits: Limits) -> Result<(Self, Vec<Ranking>), StoredError> {
        let mut state = State::default();
        let mut rankings = Vec::new();
        for (number, path) in segments_in(dir).map_err(StoredError::io(dir))? {
            let bytes = fs::read(&path).map_err(StoredError::io(&path))?;
            SEGMENT.read_first_line(&bytes).map_err(StoredError::format(&path))?;
            fs::rename(&path, path.with_extension(OPEN)).map_err(StoredError::io(&path))?;
            for record in records(&bytes) {
                state.latest.insert(record.ranking.job, (number, record.gist));
                rankings.push(record.ranking);
            }
            state.segments.insert(number, bytes.len() as u64);
            state.next_number = number + 1;
        }
        Ok((Self { dir: dir.to_owned(), limits, state: Arc::new(Mutex::new(state)) }, rankings))
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns whether the job's latest attestation already says the same.
    pub(crate) fn has(&self, job: JobId, gist: Digest) -> bool {
        self.state().latest.get(&job).is_some_and(|(_, latest)| *latest == gist)
    }

    /// Returns `number` if the journal has that segment, and otherwise 0, from which all segments are read.
    pub(crate) fn known_segment(&self, number: Option<u64>) -> u64 {
        number.filter(|number| self.state().segments.contains_key(number)).unwrap_or_default()
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        let state = self.state();
        state.segments.values().sum::<u64>() + state.refused_bytes
    }

    pub(crate) fn is_full(&self) -> bool {
        self.size_bytes() >= self.limits.full
    }

    /// Stores a record durably.
    pub(crate) fn append(&self, record: &Record) -> io::Result<()> {
        let mut state = self.state();
        let open = state.current.take().filter(|(number, _)| state.segments.get(number).is_some_and(|size| *size < self.limits.segment));
        let (number, mut file) = open.map_or_else(|| self.begin_segment(&mut state), Ok)?;
        let mut line = serde_json::to_vec(record)?;
        line.push(b'\n');
        file.write_all(&line)?;
        file.sync_data()?;
        *state.segments.entry(number).or_default() += line.len() as u64;
        state.latest.insert(record.ranking.job, (number, record.gist));
        state.current = Some((number, file));
        Ok(())
    }

    /// Returns the next attestations from `cursor` on, or `None` at the end of the journal.
    pub(crate) fn read(&self, cursor: Cursor) -> io::Result<Option<Batch>> {
        let begin_of = |segment: u64| if segment == cursor.segment { cursor.offset } else { 0 };
        let next = self
            .state()
            .segments
            .range(cursor.segment..)
            .map(|(number, size)| (*number, *size))
            .find(|(number, size)| begin_of(*number) < *size);
        let Some((segment, size)) = next else { return Ok(None) };
        let mut file = File::open(self.path(segment, OPEN))?;
        file.seek(SeekFrom::Start(begin_of(segment)))?;
        let mut bytes = Vec::new();
        file.take(size - begin_of(segment)).read_to_end(&mut bytes)?;
        Ok(Some(Batch { items: records(&bytes).map(|record| record.item()).collect(), end: Cursor { segment, offset: size } }))
    }

    /// Returns the oldest segment if the journal has more than it keeps. The newest segment always stays.
    pub(crate) fn surplus(&self) -> Option<u64> {
        let state = self.state();
        let has_surplus = state.segments.len() > 1 && state.segments.values().sum::<u64>() > self.limits.kept;
        state.segments.keys().next().copied().filter(|_| has_surplus)
    }

    /// Removes a segment. Call this only if the log has all of its attestations.
    pub(crate) fn remove(&self, segment: u64) -> io::Result<()> {
        fs::remove_file(self.path(segment, OPEN))?;
        self.state().forget(segment);
        Ok(())
    }

    /// Keeps a segment out of the way until the next start. It still counts towards the journal's size.
    pub(crate) fn set_aside(&self, segment: u64) -> io::Result<()> {
        fs::rename(self.path(segment, OPEN), self.path(segment, REFUSED))?;
        let mut state = self.state();
        state.refused_bytes += state.forget(segment);
        Ok(())
    }

    fn begin_segment(&self, state: &mut State) -> io::Result<(u64, File)> {
        let number = state.next_number;
        state.next_number += 1;
        let path = self.path(number, OPEN);
        let marker = format!("{}\n", SEGMENT.marker());
        durable::create(&path, marker.as_bytes(), 0o644)?;
        state.segments.insert(number, marker.len() as u64);
        Ok((number, OpenOptions::new().append(true).open(path)?))
    }

    fn path(&self, segment: u64, extension: &str) -> PathBuf {
        self.dir.join(format!("{segment:012}.{extension}"))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Forgets a segment, and returns its size.
    fn forget(&mut self, segment: u64) -> u64 {
        self.latest.retain(|_, (number, _)| *number != segment);
        self.segments.remove(&segment).unwrap_or_default()
    }
}

/// Returns a digest of the parts of a comparison that decide its vote. Two comparisons with one gist say the same.
pub(crate) fn gist(artifact: &ArtifactId, findings: &ComparisonFindings) -> Digest {
    let ComparisonFindings { registry, checksums, account, files, .. } = findings;
    let signals = account.track_record.iter().flat_map(|record| &record.departures);
    let signals: BTreeSet<_> = signals.map(|signal| (signal.weight, signal.kind)).collect();
    let parts = (artifact, registry.published_at, checksums, account.conclusion, &account.commit, files.status, signals);
    Digest::of(&serde_json::to_vec(&parts).expect("texts and lists always serialise"))
}

/// Lists the segments by their number, and creates the directory if it is missing.
fn segments_in(dir: &Path) -> io::Result<BTreeMap<u64, PathBuf>> {
    fs::create_dir_all(dir)?;
    durable::sync_dir(durable::parent(dir))?;
    let mut segments = BTreeMap::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let is_segment = path.extension().is_some_and(|extension| extension == OPEN || extension == REFUSED);
        if let Some(number) = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok()).filter(|_| is_segment) {
            segments.insert(number, path);
        }
    }
    Ok(segments)
}

/// Parses the records in a part of a segment. This skips the marker, and a last line that a crash has torn before it was published.
fn records(bytes: &[u8]) -> impl Iterator<Item = Record> {
    bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok())
}
