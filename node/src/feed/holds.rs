//! Stores the results that the node has committed to and not yet revealed.
//!
//! The file `holds/<task>.json` is durable before its commitment is signed, so that a restart does not lose the nonce.
//! [`quorate_proto::hold`] decides when a result is revealed. This module gives it its files, and the entries of all feeds at
//! a start. `docs/spec/commit-reveal.md`, `docs/spec/storage.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_durable as durable;
use quorate_proto::commitment::{Nonce, Promise, Reveals, Secret};
use quorate_proto::entry::{EntryStatement, VerifiedEntry};
use quorate_proto::format::Format;
use quorate_proto::hold::{Decision, Sighting, Sightings, Terms};
use quorate_proto::{ArtifactSlot, Digest, NodeId, OperatorId, TaskId, Timestamp};
use serde::{Deserialize, Serialize};

use super::FeedError;
use crate::stored;

/// The newest version of a hold's file.
const FORMAT: Format = Format { name: "quorate-hold", version: 1 };

/// The next step for a result that is ready to be signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Sign and publish this commitment first.
    Commit(Promised),
    /// Wait.
    Wait {
        /// When to ask again. A new entry may change the answer earlier.
        until: Timestamp,
    },
    /// Sign the result. It opens this commitment, if there is one.
    Sign(Option<Reveals>),
}

/// A commitment that the node is about to sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promised {
    /// The values that the commitment binds.
    pub secret: Secret,
    /// The time by which the node reveals the result.
    pub promise: Promise,
}

/// A result that is ready to be signed.
#[derive(Clone, Copy, Debug)]
pub struct Due<'a> {
    /// The artifact, without its digest.
    pub slot: &'a ArtifactSlot,
    /// The digest of the outcome.
    pub outcome: Digest,
    /// The terms of the node's commitments; `None` if the node does not commit.
    pub terms: Option<&'a Terms>,
}

/// All holds of a node.
#[derive(Debug)]
pub(super) struct Holds {
    dir: PathBuf,
    own: (OperatorId, NodeId),
    held: BTreeMap<TaskId, Held>,
    sightings: Sightings,
    /// Tasks whose hold is lost: the node has committed to them and cannot reveal. It does not commit to them again.
    lost: BTreeSet<TaskId>,
    /// Commitments in the feeds at a start. They count only if no feed has a result for their task.
    found: Vec<(TaskId, OperatorId, Digest)>,
}

#[derive(Debug)]
struct Held {
    record: Record,
    /// Sequence number and promise of the commitment, once the own feed has it.
    placed: Option<(u64, Promise)>,
}

/// The content of a hold's file.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Record {
    slot: ArtifactSlot,
    outcome: Digest,
    nonce: Nonce,
    sighting: Sighting,
}

impl Holds {
    /// Reads the folder. The caller then passes the entries of all feeds to [`Self::load`].
    pub(super) fn open(data_dir: &Path, operator: OperatorId, node: NodeId) -> Result<Self, FeedError> {
        let dir = data_dir.join("holds");
        let failed = |source| FeedError::Io { path: dir.clone(), source };
        // A nonce reveals the result that is held back, so other users must not read the files.
        durable::private_dir(&dir).and_then(|()| durable::sweep(&dir)).map_err(failed)?;
        let mut holds = Self {
            own: (operator, node),
            held: BTreeMap::new(),
            sightings: Sightings::new(operator),
            lost: BTreeSet::new(),
            found: Vec::new(),
            dir: dir.clone(),
        };
        for entry in fs::read_dir(&dir).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path.extension().is_some_and(|ending| ending == "json") {
                holds.read(&path)?;
            }
        }
        Ok(holds)
    }

    /// Renames a damaged file. Its commitment stays unrevealed in the feed, where everybody sees it.
    fn read(&mut self, path: &Path) -> Result<(), FeedError> {
        let failed = |source| FeedError::Io { path: path.to_owned(), source };
        let record = stored::decode::<Record>(FORMAT, path, &fs::read(path).map_err(failed)?)?;
        let named = record.filter(|record| path == self.path(&TaskId::of(&record.slot)));
        let Some(record) = named else {
            tracing::error!(
                path = %path.display(),
                "hold is damaged: its commitment can never be revealed; renaming the file to `.malformed`"
            );
            return fs::rename(path, path.with_extension("malformed")).map_err(failed);
        };
        let task = TaskId::of(&record.slot);
        self.sightings.restore(task, record.sighting.clone());
        self.held.insert(task, Held { record, placed: None });
        Ok(())
    }

    /// Takes an entry that a feed has at a start. The entries of one feed come in their order.
    pub(super) fn load(&mut self, entry: &EntryStatement, digest: Digest) -> Result<(), FeedError> {
        match entry {
            EntryStatement::Result(statement) => {
                let task = TaskId::of(&statement.artifact().slot);
                TaskId::ended_by(&statement.artifact().slot).for_each(|task| self.sightings.saw_result(task, digest));
                self.lost.remove(&task);
                if statement.predicate.feed.node == self.own.1 && self.held.get(&task).is_some_and(|held| held.placed.is_some()) {
                    self.end(&task)?;
                }
            }
            EntryStatement::Commitment(statement) => {
                let (commitment, task) = (&statement.predicate, statement.predicate.task());
                self.found.push((task, commitment.operator, digest));
                if commitment.feed.node == self.own.1
                    && !self.place(&task, commitment.commitment, (commitment.feed.sequence, commitment.promise))
                {
                    self.lost.insert(task);
                }
            }
            EntryStatement::Check(_) => {}
        }
        Ok(())
    }

    /// Ends the loading, after the entries of all feeds.
    pub(super) fn loaded(&mut self) {
        let long_ago = Timestamp::from_unix_seconds(0);
        for (task, operator, digest) in std::mem::take(&mut self.found) {
            self.sightings.saw_commitment(task, operator, digest, long_ago);
        }
    }

    /// Takes an entry that has become durable, of this node or another.
    pub(super) fn saw(&mut self, entry: &VerifiedEntry, now: Timestamp) -> Result<(), FeedError> {
        let tasks: Vec<_> = match entry {
            VerifiedEntry::Result(result) => TaskId::ended_by(&result.artifact().slot).collect(),
            VerifiedEntry::Commitment(entry) => vec![entry.task()],
            VerifiedEntry::Check(_) => return Ok(()),
        };
        let task = tasks[0];
        self.sightings.saw(entry, now);
        if entry.node() != self.own.1 {
            return tasks.iter().try_for_each(|task| self.save(task));
        }
        match entry {
            VerifiedEntry::Result(_) => self.end(&task),
            VerifiedEntry::Commitment(entry) => {
                let commitment = entry.commitment();
                self.place(&task, commitment.commitment, (commitment.feed.sequence, commitment.promise));
                Ok(())
            }
            VerifiedEntry::Check(_) => Ok(()),
        }
    }

    /// Decides the next step for a result.
    pub(super) fn step(&mut self, due: &Due<'_>, now: Timestamp) -> Result<Step, FeedError> {
        let task = TaskId::of(due.slot);
        let Some(held) = self.held.get(&task) else {
            return match due.terms {
                Some(terms) if !self.lost.contains(&task) && self.sightings.hold(task) => self.begin(task, due, terms.promise(now)),
                _ => Ok(Step::Sign(None)),
            };
        };
        let same = held.record.outcome == due.outcome;
        match held.placed {
            None => match due.terms.filter(|_| self.sightings.may_commit(&task)) {
                Some(terms) if same => Ok(Step::Commit(Promised { secret: self.secret(&task, &held.record), promise: terms.promise(now) })),
                Some(terms) => self.begin(task, due, terms.promise(now)),
                None => self.give_up(&task),
            },
            Some((sequence, promise)) if same => {
                let settle = due.terms.map_or(Duration::ZERO, |terms| terms.settle);
                Ok(match self.sightings.decide(&task, &promise, settle, now) {
                    Decision::Wait { until } => Step::Wait { until },
                    Decision::Reveal(sighting) => Step::Sign(Some(sighting.reveals(sequence, held.record.nonce))),
                })
            }
            // Another build of this task had a different outcome, and its commitment can still be revealed until then.
            Some((_, promise)) if now < promise.reveal_by => Ok(Step::Wait { until: promise.reveal_by }),
            Some(_) => self.give_up(&task),
        }
    }

    /// Whether [`Self::step`] may have a new answer for a task that was to wait until a time.
    pub(super) fn is_due(&self, task: &TaskId, until: Timestamp, settle: Duration, now: Timestamp) -> bool {
        let placed = self.held.get(task).and_then(|held| held.placed);
        now >= until || placed.is_none_or(|(_, promise)| matches!(self.sightings.decide(task, &promise, settle, now), Decision::Reveal(_)))
    }

    /// The sequence number and the promise of each own commitment that is not revealed yet.
    pub(super) fn commitments(&self) -> impl Iterator<Item = (u64, Promise)> {
        self.held.values().filter_map(|held| held.placed)
    }

    /// Removes the holds whose commitments come before entry `end` of the own feed.
    pub(super) fn end_before(&mut self, end: u64) -> Result<(), FeedError> {
        let ended = self.held.iter().filter(|(_, held)| held.placed.is_some_and(|(sequence, _)| sequence < end));
        let tasks: Vec<_> = ended.map(|(task, _)| *task).collect();
        tasks.iter().try_for_each(|task| self.end(task))
    }

    fn begin(&mut self, task: TaskId, due: &Due<'_>, promise: Promise) -> Result<Step, FeedError> {
        let mut nonce = [0; 32];
        getrandom::fill(&mut nonce).map_err(|error| FeedError::Random(error.to_string()))?;
        let sighting = self.sightings.sighting(&task).cloned().unwrap_or_default();
        let record = Record { slot: due.slot.clone(), outcome: due.outcome, nonce: Nonce::from_bytes(nonce), sighting };
        self.write(&task, &record)?;
        let secret = self.secret(&task, &record);
        self.held.insert(task, Held { record, placed: None });
        Ok(Step::Commit(Promised { secret, promise }))
    }

    fn give_up(&mut self, task: &TaskId) -> Result<Step, FeedError> {
        self.end(task)?;
        Ok(Step::Sign(None))
    }

    fn secret(&self, task: &TaskId, record: &Record) -> Secret {
        let (operator, node) = self.own;
        Secret { operator, node, task: *task, outcome: record.outcome, nonce: record.nonce }
    }

    /// Marks the hold of a task as committed. Returns false if the commitment is not that of the hold.
    fn place(&mut self, task: &TaskId, commitment: Digest, placed: (u64, Promise)) -> bool {
        let is_ours = self.held.get(task).is_some_and(|held| self.secret(task, &held.record).commitment() == commitment);
        if let Some(held) = self.held.get_mut(task).filter(|_| is_ours) {
            held.placed = Some(placed);
        }
        is_ours
    }

    /// Makes what the node has seen of a task durable, before its result names it.
    fn save(&mut self, task: &TaskId) -> Result<(), FeedError> {
        let (Some(held), Some(sighting)) = (self.held.get_mut(task), self.sightings.sighting(task)) else { return Ok(()) };
        if held.record.sighting == *sighting {
            return Ok(());
        }
        held.record.sighting = sighting.clone();
        let record = held.record.clone();
        self.write(task, &record)
    }

    fn write(&self, task: &TaskId, record: &Record) -> Result<(), FeedError> {
        durable::replace(&self.path(task), &stored::encode(FORMAT, record))
            .map_err(|source| FeedError::Io { path: self.path(task), source })
    }

    fn end(&mut self, task: &TaskId) -> Result<(), FeedError> {
        self.sightings.release(task);
        if self.held.remove(task).is_none() {
            return Ok(());
        }
        let path = self.path(task);
        durable::found(fs::remove_file(&path)).map(drop).map_err(|source| FeedError::Io { path, source })
    }

    fn path(&self, task: &TaskId) -> PathBuf {
        self.dir.join(format!("{}.json", task.to_hex()))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// A file from before holds had a format.
    const FIRST: &str = r#"{"slot":{"package":"pkg:pypi/pycparser@2.20","file":"pycparser-2.20-py2.py3-none-any.whl"},"outcome":"sha256:6770ddf563dab11b36962dd4b669b35fb1f42ea988cab7b89f86bf985b9aa166","nonce":"978d05d5015b8f4eb6d3f311be4c63a2399b8de7a28d1588ac0e3138594ec8fe","sighting":{"seen":{}}}"#;

    #[test]
    fn the_bytes_of_a_hold_stay_the_same() {
        let written = |json: &str| {
            let record: Record = stored::decode(FORMAT, Path::new("hold.json"), json.as_bytes()).unwrap().unwrap();
            String::from_utf8(stored::encode(FORMAT, &record)).unwrap()
        };
        let golden = FIRST.replacen('{', r#"{"format":"quorate-hold/1","#, 1);
        assert_eq!([written(FIRST), written(&golden)], [golden.clone(), golden.clone()]);
        let operator = "ed25519:67442a25559cb3ff07a324eea156c377c169340f5c591ef5789d437c8b1cd612";
        let seen = format!(r#"{{"seen":{{"{operator}":"sha256:{0}"}},"after":"sha256:{0}"}}"#, "ab".repeat(32));
        let golden = golden.replace(r#"{"seen":{}}"#, &seen);
        assert_eq!(written(&golden), golden);
        assert_eq!(written(&golden.replace(r#""nonce""#, r#""new":{"a":[1]},"nonce""#)), golden, "unknown members are ignored");
    }
}
