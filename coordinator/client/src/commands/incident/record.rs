//! The file `incident.json`: what an incident is about, and how its list has changed.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, ensure};
use quorate_proto::format::Format;
use quorate_proto::{Digest, Timestamp};
use quorate_verify::file::read_file;
use serde::{Deserialize, Serialize};

use super::standing::{Decision, Standing};
use crate::input::criteria::Commit;

/// The format of the file.
const INCIDENT: Format = Format { name: "quorate-incident", version: 2 };

/// The file in the folder.
pub(super) const RECORD: &str = "incident.json";

/// Largest file that is read. One answer takes less than 200 bytes.
const RECORD_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The content of the file.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    format: String,
    pub(super) name: String,
    /// The options of `affected`, as they were typed.
    pub(super) question: Vec<String>,
    /// The identifier of the advisory.
    pub(super) advisory: Option<String>,
    /// Digests of orders for rebuilds.
    pub(super) orders: Vec<Digest>,
    /// Commits whose ordered builds count. Since version 2.
    #[serde(default)]
    pub(super) good_commits: BTreeSet<Commit>,
    /// One for each time that the question was asked.
    pub(super) answers: Vec<Count>,
}

/// Numbers of affected artifacts at one time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Count {
    pub(super) asked_at: Timestamp,
    pub(super) open: usize,
    pub(super) condemned: usize,
    pub(super) cleared: usize,
}

impl Record {
    pub(super) fn exists(folder: &Path) -> bool {
        folder.join(RECORD).exists()
    }

    /// A record without an answer. The last part of the path is the name.
    pub(super) fn new(folder: &Path, question: &[String], advisory: Option<String>) -> anyhow::Result<Self> {
        let name = folder.file_name().with_context(|| format!("`{}` is not a name", folder.display()))?.to_string_lossy().into_owned();
        let (format, question) = (INCIDENT.marker(), question.to_vec());
        Ok(Self { format, name, question, advisory, orders: Vec::new(), good_commits: BTreeSet::new(), answers: Vec::new() })
    }

    pub(super) fn read(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join(RECORD);
        ensure!(Self::exists(folder), "`{0}` is not an incident: quorate incident new {0} CRITERIA", folder.display());
        let bytes = read_file(&path, RECORD_BYTES_MAX)?;
        let reading = || format!("reading `{}`", path.display());
        INCIDENT.read_json(&bytes, "format").with_context(reading)?;
        let record = serde_json::from_slice(&bytes).with_context(reading)?;
        Ok(Self { format: INCIDENT.marker(), ..record })
    }

    /// Adds what was done since. Another advisory replaces the one before.
    pub(super) fn add(&mut self, advisory: Option<String>, orders: &[Digest], good_commits: Vec<Commit>) {
        self.advisory = advisory.or(self.advisory.take());
        self.good_commits.extend(good_commits);
        for order in orders {
            if !self.orders.contains(order) {
                self.orders.push(*order);
            }
        }
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = serde_json::to_vec_pretty(self).expect("a record holds nothing that JSON cannot say");
        bytes.push(b'\n');
        bytes
    }
}

impl Count {
    pub(super) fn of(asked_at: Timestamp, decisions: &[Decision]) -> Self {
        let number = |wanted| decisions.iter().filter(|decision| decision.standing == wanted).count();
        Self {
            asked_at: asked_at.whole_seconds(),
            open: number(Standing::Open),
            condemned: number(Standing::Condemned),
            cleared: number(Standing::Cleared),
        }
    }

    pub(super) const fn all(&self) -> usize {
        self.open + self.condemned + self.cleared
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn version_1_is_read_and_written_as_2_and_a_newer_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let text = r#"{"format": "quorate-incident/1", "name": "flit", "question": ["--tool=flit-core"], "advisory": "A-1", "orders": [],
            "answers": [{"askedAt": "2026-01-15T00:00:00Z", "open": 3, "condemned": 1, "cleared": 0}]}"#;
        std::fs::write(folder.path().join(RECORD), text).unwrap();
        let record = Record::read(folder.path()).unwrap();
        assert_eq!((record.name.as_str(), record.answers[0].all()), ("flit", 4));
        std::fs::write(folder.path().join(RECORD), record.to_bytes()).unwrap();
        assert_eq!(Record::read(folder.path()).unwrap(), record);
        std::fs::write(folder.path().join(RECORD), text.replace("incident/1", "incident/3")).unwrap();
        assert!(format!("{:#}", Record::read(folder.path()).unwrap_err()).contains("comes from a newer release"));
    }
}
