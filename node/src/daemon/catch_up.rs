//! Queues the releases that the network judged before this node's operator joined, those with an accusation first. Then follows the
//! [`calls`] of other operators and of volunteers.
//!
//! The coordinator's list of verdicts is not signed. It only chooses among the releases that the node follows anyway.
//! `docs/spec/network.md`, section "Catching up".

mod calls;
mod followed;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::pipeline::Job;
use quorate_proto::format::Format;
use quorate_proto::network::WatchList;
use quorate_proto::node_report::sample::Call;
use quorate_proto::{ArtifactId, OperatorId, Timestamp};
use quorate_registries::Http;
use quorate_registries::cache::Currency;
use quorate_tally::Flag;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};

use self::calls::Calls;
use self::followed::{Followed, Interest};
use super::figures::Results;
use super::work::now;
use crate::feed::Feeds;
use crate::network::Known;
use crate::queue::{JobId, Lane, Queue};
use crate::stored::{self, StoredError};
use crate::watch::settings::Kind;
use crate::watch::source::{Places, follows_network};

const FORMAT: Format = Format { name: "quorate-catch-up", version: 1 };

/// Most files that are queued after a join: about eight hours of building.
const FILES_MAX: usize = 1_000;

/// The verdicts in a page, and the most pages that are read of each list after a join.
const PAGE_VERDICTS: usize = 500;
const PAGES_MAX: usize = 10;
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// How often the newest verdicts are read.
const FOLLOW_EVERY: Duration = Duration::from_secs(15);

/// The task that catches up.
pub(super) struct CatchUp {
    pub(super) operator: OperatorId,
    pub(super) coordinator: String,
    pub(super) places: Places,
    pub(super) data_dir: PathBuf,
    pub(super) queue: Queue,
    pub(super) feeds: Feeds,
    pub(super) results: Results,
    /// Tells the scheduler which jobs were called.
    pub(super) called: mpsc::UnboundedSender<JobId>,
}

/// The file `catch-up.json`: the join after which the releases were queued.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Done {
    since: u64,
}

#[derive(Deserialize)]
struct Page {
    verdicts: Vec<Row>,
    next: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    #[serde(flatten)]
    artifact: ArtifactId,
    state: String,
    log_index: u64,
    time_verified: Timestamp,
    #[serde(default)]
    flags: Vec<String>,
    #[serde(default)]
    differ: usize,
}

/// A file that others have rebuilt.
struct Wanted {
    artifact: ArtifactId,
    reason: Reason,
}

/// Why a file is queued, from the most to the least urgent reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// An operator has voted against it.
    Mismatch,
    /// A volunteer has reported a mismatch.
    VolunteerMismatch,
    /// It has a verdict without this node's vote.
    Vote,
}

/// Reads one of the task's files. A damaged file counts as missing, but one of a newer release is an error.
fn read<T: DeserializeOwned>(format: Format, path: &Path) -> Result<Option<T>, StoredError> {
    fs::read(path).map_or(Ok(None), |json| stored::decode(format, path, &json))
}

/// A file that the task reads once, and then only writes.
struct Progress<T> {
    format: Format,
    /// `None` if a newer release has written the file.
    path: Option<PathBuf>,
    value: Option<T>,
}

impl<T: DeserializeOwned + Serialize + PartialEq> Progress<T> {
    fn open(format: Format, path: PathBuf) -> Self {
        let read = read(format, &path).inspect_err(|error| {
            tracing::error!(
                error = error as &dyn std::error::Error,
                "the file is left as it is, and the node reads earlier verdicts again"
            );
        });
        Self { format, path: read.is_ok().then_some(path), value: read.ok().flatten() }
    }

    fn set(&mut self, value: T) {
        if let Some(path) = self.path.as_ref().filter(|_| self.value.as_ref() != Some(&value))
            && let Err(error) = quorate_durable::replace(path, &stored::encode(self.format, &value))
        {
            tracing::warn!(%error, "cannot write `{}`: after a restart the node reads earlier verdicts again", path.display());
        }
        self.value = Some(value);
    }
}

impl Row {
    /// Returns `None` for a canary test.
    fn wanted(self, needs_attention: bool) -> Option<Wanted> {
        let reason = if needs_attention || self.differ > 0 { Reason::Mismatch } else { Reason::Vote };
        self.flags.iter().all(|flag| flag != Flag::Drill.name()).then_some(Wanted { artifact: self.artifact, reason })
    }
}

impl Wanted {
    fn job(&self) -> Job {
        Job { file: Some(self.artifact.slot.file.clone()), ..Job::of(self.artifact.slot.package.clone()) }
    }
}

impl CatchUp {
    /// Catches up once per join of the operator, and follows calls for as long as the node runs.
    pub(super) async fn run(self, mut news: watch::Receiver<Known>, mut of_volunteers: mpsc::UnboundedReceiver<Vec<Call>>) {
        let Ok(http) = Http::new().inspect_err(|error| tracing::error!(%error, "the node does not catch up")) else { return };
        let mut done = Progress::open(FORMAT, self.data_dir.join("catch-up.json"));
        let (mut calls, no_list) = (Calls::open(&self.data_dir), WatchList::default());
        loop {
            let known = news.borrow_and_update().clone();
            // A policy that was written by hand may name no log, and then the node knows neither the members nor a list.
            let is_member = known.members().is_none_or(|policy| policy.enrolled().contains(&self.operator));
            let list = known.list().unwrap_or(&no_list);
            if let Some(join) = self.join(&known).filter(|join| done.value != Some(*join)) {
                match self.queue_all(&http, list, &mut calls).await {
                    Ok(()) => done.set(join),
                    Err(error) => tracing::warn!("earlier releases of the network cannot be queued yet; trying again soon: {error:#}"),
                }
            }
            if is_member && let Err(error) = self.follow_verdicts(&http, list, &mut calls).await {
                // The task that submits results reports a coordinator that does not answer.
                tracing::debug!("no news of pending releases: {error:#}");
            }
            tokio::select! {
                () = tokio::time::sleep(FOLLOW_EVERY) => {}
                Ok(()) = news.changed() => {}
                Some(new) = of_volunteers.recv() => self.follow_volunteers(new, list, &mut calls).await,
            }
        }
    }

    /// Returns the operator's join, once the node knows the watch list.
    fn join(&self, known: &Known) -> Option<Done> {
        let since = known.members()?.voters().iter().find(|voter| voter.operator == self.operator)?.since()?;
        known.list().map(|_| Done { since })
    }

    async fn queue_all(&self, http: &Http, list: &WatchList, calls: &mut Calls) -> anyhow::Result<()> {
        let mut wanted = Vec::new();
        for needs_attention in [true, false] {
            let rows = self.rows(http, &format!("attention={needs_attention}")).await?;
            wanted.extend(rows.into_iter().filter_map(|row| row.wanted(needs_attention)));
        }
        let mut chosen = self.choose(wanted, list).await;
        chosen.truncate(FILES_MAX);
        let files = self.queue(chosen, calls).await?;
        tracing::info!(files, "catching up: earlier releases of the network are queued");
        Ok(())
    }

    /// Returns the files that the node follows and has not signed, the most urgent first.
    async fn choose(&self, wanted: Vec<Wanted>, list: &WatchList) -> Vec<(Wanted, Interest)> {
        if wanted.is_empty() {
            return Vec::new();
        }
        let followed = Followed::of(&self.places.watch, list);
        let mut chosen = choose(wanted, &followed, |artifact| self.feeds.has_signed(artifact));
        let kind_of = |(wanted, _): &(Wanted, Interest)| Kind::of(&wanted.artifact.slot.package);
        for kind in chosen.iter().filter_map(kind_of).collect::<BTreeSet<_>>() {
            // The watch reports a registry that is private, or whose address is not found.
            if !follows_network(kind, &self.places).await.unwrap_or(false) {
                chosen.retain(|file| kind_of(file) != Some(kind));
            }
        }
        chosen
    }

    /// Queues files as far as the daily limits of calls allow, and returns their number.
    async fn queue(&self, chosen: Vec<(Wanted, Interest)>, calls: &mut Calls) -> anyhow::Result<usize> {
        let mut count = 0;
        for (wanted, interest) in chosen {
            let (job, is_call) = (wanted.job(), wanted.reason != Reason::Vote);
            if interest == Interest::Unlisted && !calls.admits(JobId::of(&job), wanted.reason) {
                self.results.call_declined();
                continue;
            }
            let lane = if wanted.reason == Reason::VolunteerMismatch { Lane::Feed } else { Lane::Watched };
            // A called file counts as a new release, so that it is compared at once, also after a restart.
            let queue = self.queue.clone();
            let (id, _) = tokio::task::spawn_blocking(move || queue.enqueue_released(&job, lane, is_call.then(now))).await??;
            if is_call {
                tracing::info!(package = %wanted.artifact.slot.package, job = %id, reason = ?wanted.reason, "a mismatch calls this node");
                // Fails only while the node stops.
                let _ = self.called.send(id);
            }
            count += 1;
        }
        Ok(count)
    }

    async fn page(&self, http: &Http, query: &str, before: Option<u64>) -> anyhow::Result<Page> {
        let before = before.map_or_default(|before| format!("&before={before}"));
        let url = format!("{}/api/v1/verdicts?{query}{before}", self.coordinator.trim_end_matches('/'));
        Ok(serde_json::from_slice(&http.bytes(&url.parse()?, "application/json", Currency::Now, PAGE_BYTES_MAX).await?.bytes)?)
    }

    /// The newest verdicts of a list.
    async fn rows(&self, http: &Http, filter: &str) -> anyhow::Result<Vec<Row>> {
        let query = format!("{filter}&limit={PAGE_VERDICTS}");
        let page = |before: Option<u64>| self.page(http, &query, before);
        let Page { verdicts: mut rows, mut next } = page(None).await?;
        if next.is_none() {
            return Ok(rows);
        }
        for _ in 1..PAGES_MAX {
            let Some(before) = next else { break };
            let older = page(Some(before)).await?;
            rows.extend(older.verdicts);
            next = older.next;
        }
        // A verdict that was replaced meanwhile has moved to the first page.
        Ok(page(None).await?.verdicts.into_iter().chain(rows).collect())
    }
}

/// An unlisted file that merely has a vote is left to the sample, and a volunteer's call changes nothing about a listed one.
fn choose(mut wanted: Vec<Wanted>, followed: &Followed<'_>, is_signed: impl Fn(&ArtifactId) -> bool) -> Vec<(Wanted, Interest)> {
    wanted.sort_by_key(|wanted| wanted.reason);
    let mut slots = BTreeSet::new();
    let chosen = wanted.into_iter().filter_map(|wanted| {
        let interest = followed.interest_in(&wanted.artifact.slot.package)?;
        let is_left =
            matches!((wanted.reason, interest), (Reason::Vote, Interest::Unlisted) | (Reason::VolunteerMismatch, Interest::Listed));
        (!is_left && !is_signed(&wanted.artifact) && slots.insert(wanted.artifact.slot.clone())).then_some((wanted, interest))
    });
    chosen.collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_tests::artifact;

    use super::*;
    use crate::watch::settings::WatchConfig;

    #[test]
    fn mismatches_are_first_and_an_unlisted_match_calls_nobody() {
        use Reason::{Mismatch, VolunteerMismatch, Vote};
        let list = WatchList { packages: ["pkg:pypi/listed".parse().unwrap()].into(), ..WatchList::default() };
        let watch = WatchConfig { feeds: vec![Kind::Pypi], ..WatchConfig::default() };
        let wanted = [
            ("listed", "1", Vote),
            ("other", "2", Vote),
            ("other", "3", VolunteerMismatch),
            ("listed", "4", VolunteerMismatch),
            ("other", "5", Mismatch),
            ("other", "5", Mismatch),
            ("listed", "signed", Mismatch),
        ];
        let wanted = wanted.map(|(name, version, reason)| Wanted { artifact: artifact(name, version, b"a"), reason });
        let chosen = choose(wanted.into(), &Followed::of(&watch, &list), |file| file.slot.package.version() == Some("signed"));
        let versions: Vec<_> = chosen.iter().map(|(wanted, _)| wanted.artifact.slot.package.version().unwrap()).collect();
        assert_eq!(versions, ["5", "3", "1"]);
    }

    #[test]
    fn the_file_of_a_newer_release_is_an_error_and_a_damaged_one_is_not() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let since = |text: &str| {
            fs::write(&file, text).unwrap();
            read::<Done>(FORMAT, file.path())
                .map(|done| done.map(|done| done.since))
                .map_err(|error| format!("{:#}", anyhow::Error::new(error)))
        };
        assert_eq!(since(r#"{"format":"quorate-catch-up/1","since":7}"#), Ok(Some(7)));
        assert_eq!(since(r#"{"format":"quorate-catch-up/1","si"#), Ok(None));
        for newer in [r#"{"format":"quorate-catch-up/2","since":7}"#, "quorate-catch-up/2\n7\n"] {
            let message = since(newer).unwrap_err();
            assert!(message.contains(&file.path().display().to_string()) && message.contains("quorate-catch-up/2 comes from a newer"));
        }
    }
}
