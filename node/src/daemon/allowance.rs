//! Keeps the node within its share of the processor and its daily downloads. A limit only keeps new jobs from beginning.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_proto::Timestamp;
use quorate_proto::format::Format;
use serde::{Deserialize, Serialize};

use crate::config::Participation;
use crate::stored::{self, StoredError};

const FORMAT: Format = Format { name: "quorate-downloads", version: 1 };

/// How much rest the node may owe before it takes any, so that comparisons can still run side by side.
const REST_OWED_MAX: Duration = Duration::from_mins(1);

/// How many bytes a restart may forget, unless they have reached the limit.
const UNSAVED_BYTES_MAX: u64 = 1 << 20;

const DAY_SECONDS: i64 = 24 * 60 * 60;

pub(super) struct Allowance {
    limits: Participation,
    rest_owed: Duration,
    path: PathBuf,
    downloads: Downloads,
    saved: Downloads,
    last: Usage,
}

/// The file `downloads.json`.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Downloads {
    /// In days since 1970.
    day: i64,
    bytes: u64,
}

/// What the node uses at one moment.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) at: Instant,
    pub(super) time: Timestamp,
    pub(super) is_busy: bool,
    /// The downloads since the process has started.
    pub(super) bytes: u64,
}

impl Usage {
    pub(super) fn now(is_busy: bool) -> Self {
        Self { at: Instant::now(), time: super::work::now(), is_busy, bytes: quorate_registries::traffic::process_bytes() }
    }
}

impl Allowance {
    /// A damaged file counts as missing.
    pub(super) fn open(data_dir: &Path, limits: Participation, first: Usage) -> Result<Self, StoredError> {
        let path = data_dir.join("downloads.json");
        let saved = fs::read(&path).map_or(Ok(None), |json| stored::decode(FORMAT, &path, &json))?.unwrap_or_default();
        let mut allowance = Self { limits, rest_owed: Duration::ZERO, path, downloads: saved, saved, last: first };
        allowance.note(first);
        Ok(allowance)
    }

    pub(super) fn note(&mut self, usage: Usage) {
        let last = std::mem::replace(&mut self.last, usage);
        let (passed, percent) = (usage.at.saturating_duration_since(last.at), u32::from(self.limits.processor_percent));
        self.rest_owed =
            if last.is_busy { self.rest_owed + passed * (100 - percent) / percent } else { self.rest_owed.saturating_sub(passed) };

        let day = usage.time.unix_seconds().div_euclid(DAY_SECONDS);
        let earlier = if day == self.downloads.day { self.downloads.bytes } else { 0 };
        self.downloads = Downloads { day, bytes: earlier + (usage.bytes - last.bytes) };
        let is_news = |limit: u64| {
            let (bytes, saved) = (self.downloads.bytes, if self.saved.day == day { self.saved.bytes } else { 0 });
            bytes.abs_diff(saved) >= UNSAVED_BYTES_MAX || (saved < limit && bytes >= limit)
        };
        if self.limits.download_bytes_per_day.is_some_and(is_news) {
            self.saved = self.downloads;
            if let Err(error) = quorate_durable::replace(&self.path, &stored::encode(FORMAT, &self.downloads)) {
                tracing::warn!(%error, "cannot write `{}`: a restart forgets today's downloads", self.path.display());
            }
        }
    }

    pub(super) fn has_used_downloads(&self) -> bool {
        self.limits.download_bytes_per_day.is_some_and(|limit| self.downloads.bytes >= limit)
    }

    pub(super) fn must_rest(&self) -> bool {
        self.rest_owed > REST_OWED_MAX || self.has_used_downloads()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn usage(began: Instant, second: u32, is_busy: bool, bytes: u64) -> Usage {
        Usage { at: began + Duration::from_secs(second.into()), time: Timestamp::from_unix_seconds(second.into()), is_busy, bytes }
    }

    #[test]
    fn a_node_with_endless_work_is_busy_for_its_share_of_the_time() {
        let (folder, began) = (tempfile::tempdir().unwrap(), Instant::now());
        for processor_percent in [10, 50, 100] {
            let limits = Participation { processor_percent, ..Participation::default() };
            let mut allowance = Allowance::open(folder.path(), limits, usage(began, 0, false, 0)).unwrap();
            let (mut busy_until, mut busy_seconds) = (0, 0_u32);
            for second in 0..100_000 {
                if second >= busy_until && !allowance.must_rest() {
                    busy_until = second + 200;
                }
                busy_seconds += u32::from(second < busy_until);
                allowance.note(usage(began, second, second < busy_until, 0));
            }
            assert!(busy_seconds.abs_diff(1_000 * u32::from(processor_percent)) <= 300, "{processor_percent} %: {busy_seconds}");
        }
    }

    #[test]
    fn the_downloads_of_a_day_outlast_a_restart_and_end_at_midnight() {
        let (folder, began) = (tempfile::tempdir().unwrap(), Instant::now());
        let limits = Participation { download_bytes_per_day: Some(5 << 20), ..Participation::default() };
        let open = || Allowance::open(folder.path(), limits, usage(began, 0, false, 0)).unwrap();
        let mut allowance = open();
        allowance.note(usage(began, 1, true, 3 << 20));
        assert!(!allowance.must_rest());
        let mut allowance = open();
        allowance.note(usage(began, 2, true, (2 << 20) - 1));
        allowance.note(usage(began, 3, true, 2 << 20));
        assert!(allowance.must_rest() && open().has_used_downloads());
        allowance.note(usage(began, 86_400, false, 2 << 20));
        assert!(!allowance.must_rest());
    }
}
