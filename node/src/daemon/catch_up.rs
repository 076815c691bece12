//! Queues the releases that the network judged before this node's operator joined, those with an accusation first. Then follows
//! the verdicts that stay `pending`: others may vote later on a release that appeared before this node began to watch.
//!
//! The coordinator's list of verdicts is not signed. It only chooses among the releases that the signed watch list lets this node build.
//! `docs/spec/network.md`, section "Catching up".

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::pipeline::Job;
use quorate_proto::format::Format;
use quorate_proto::network::WatchList;
use quorate_proto::{ArtifactId, OperatorId, Purl};
use quorate_registries::Http;
use quorate_registries::cache::Currency;
use quorate_tally::{Flag, State};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::share::name_of;
use crate::feed::Feeds;
use crate::network::Known;
use crate::queue::{Lane, Queue};
use crate::stored::{self, StoredError};
use crate::watch::settings::{Kind, WatchConfig};
use crate::watch::source::{Places, follows_network};

const FORMAT: Format = Format { name: "quorate-catch-up", version: 1 };

/// Most files that are queued after a join: about eight hours of building.
const FILES_MAX: usize = 1_000;

/// The verdicts in a page, and the most pages that are read of each list.
const PAGE_VERDICTS: usize = 500;
const PAGES_MAX: usize = 10;
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// The pause after a failure. A coordinator restarts for each join, so failures are usual.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// How often the newest verdicts are read afterwards, and how many are in a page.
const FOLLOW_EVERY: Duration = Duration::from_secs(15);
const FOLLOWED_PAGE_VERDICTS: usize = 50;

/// The task that catches up.
pub(super) struct CatchUp {
    pub(super) operator: OperatorId,
    pub(super) coordinator: String,
    pub(super) places: Places,
    pub(super) data_dir: PathBuf,
    pub(super) queue: Queue,
    pub(super) feeds: Feeds,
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
    #[serde(default)]
    flags: Vec<String>,
    #[serde(default)]
    differ: usize,
    /// Whether it is from the list of verdicts that need attention.
    #[serde(skip)]
    needs_attention: bool,
}

/// The part of the watch list that this node follows.
struct Followed<'w> {
    watch: &'w WatchConfig,
    /// Packages by [`name_of`], each with its version if the list pins one.
    entries: BTreeSet<(String, Option<String>)>,
    whole: BTreeSet<Kind>,
}

/// Reads `catch-up.json`. A damaged file counts as missing, but one of a newer release is an error.
fn read_done(path: &Path) -> Result<Option<Done>, StoredError> {
    fs::read(path).map_or(Ok(None), |json| stored::decode(FORMAT, path, &json))
}

impl CatchUp {
    /// Catches up once per join of the operator. Ends when the node no longer follows its network.
    pub(super) async fn run(self, mut news: watch::Receiver<Known>) {
        let Ok(http) = Http::new().inspect_err(|error| tracing::error!(%error, "the node does not catch up")) else { return };
        let path = self.data_dir.join("catch-up.json");
        let read = read_done(&path).inspect_err(|error| {
            tracing::error!(
                error = error as &dyn std::error::Error,
                "the file is left as it is, and the node looks for earlier releases again"
            );
        });
        let may_write = read.is_ok();
        let mut done = read.ok().flatten();
        let mut followed_to = 0;
        loop {
            let due = self.due(&news.borrow_and_update());
            if let Some((join, list)) = due.clone().filter(|(join, _)| done != Some(*join)) {
                if let Err(error) = self.queue_all(&http, &list).await {
                    tracing::warn!("earlier releases of the network cannot be queued yet; trying again soon: {error:#}");
                    tokio::time::sleep(RETRY_AFTER).await;
                    continue;
                }
                done = Some(join);
                if may_write && let Err(error) = quorate_durable::replace(&path, &stored::encode(FORMAT, &join)) {
                    tracing::warn!(%error, "cannot write `{}`: after a restart the node looks for earlier releases again", path.display());
                }
            }
            if let Some((_, list)) = due {
                match self.queue_pending(&http, &list, followed_to).await {
                    Ok(index) => followed_to = index,
                    // The task that submits results reports a coordinator that does not answer.
                    Err(error) => tracing::debug!("no news of pending releases: {error:#}"),
                }
            }
            if let Ok(Err(_)) = tokio::time::timeout(FOLLOW_EVERY, news.changed()).await {
                return;
            }
        }
    }

    fn due(&self, known: &Known) -> Option<(Done, WatchList)> {
        let since = known.members()?.voters().iter().find(|voter| voter.operator == self.operator)?.since()?;
        Some((Done { since }, known.list()?.clone()))
    }

    async fn queue_all(&self, http: &Http, list: &WatchList) -> anyhow::Result<()> {
        let mut rows = self.rows(http, "attention=true").await?;
        for row in &mut rows {
            row.needs_attention = true;
        }
        rows.extend(self.rows(http, "attention=false").await?);
        let files = self.queue(rows, list).await?;
        tracing::info!(files, "catching up: earlier releases of the network are queued");
        Ok(())
    }

    /// Queues the files with a `pending` verdict behind a log index, and returns the index of the newest verdict.
    async fn queue_pending(&self, http: &Http, list: &WatchList, after: u64) -> anyhow::Result<u64> {
        let (mut rows, mut before) = (Vec::new(), None);
        for _ in 0..PAGES_MAX {
            let page = self.page(http, &format!("limit={FOLLOWED_PAGE_VERDICTS}"), before).await?;
            rows.extend(page.verdicts);
            before = page.next.filter(|next| *next > after);
            if before.is_none() {
                break;
            }
        }
        let newest = rows.first().map_or(after, |row| row.log_index);
        rows.retain(|row| row.log_index > after && row.state == State::Pending.name());
        self.queue(rows, list).await.map(|_| newest)
    }

    /// Queues the files that the node follows and has not signed, and returns their number.
    async fn queue(&self, mut rows: Vec<Row>, list: &WatchList) -> anyhow::Result<usize> {
        let followed = Followed::of(&self.places.watch, list);
        rows.retain(|row| followed.has(&row.artifact.slot.package));
        for kind in rows.iter().filter_map(|row| Kind::of(&row.artifact.slot.package)).collect::<BTreeSet<_>>() {
            // The watch reports a registry that is private, or whose address is not found.
            if !follows_network(kind, &self.places).await.unwrap_or(false) {
                rows.retain(|row| Kind::of(&row.artifact.slot.package) != Some(kind));
            }
        }
        let (queue, feeds) = (self.queue.clone(), self.feeds.clone());
        let queueing = tokio::task::spawn_blocking(move || {
            let jobs = jobs(rows, |artifact| feeds.has_signed(artifact));
            jobs.iter().try_for_each(|(job, lane)| queue.enqueue(job, *lane).map(drop)).map(|()| jobs.len())
        });
        Ok(queueing.await??)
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

impl<'w> Followed<'w> {
    fn of(watch: &'w WatchConfig, list: &WatchList) -> Self {
        let entries =
            watch.share_of(list).packages.iter().map(|package| (name_of(package), package.version().map(str::to_owned))).collect();
        Self { watch, entries, whole: watch.whole(list) }
    }

    fn has(&self, release: &Purl) -> bool {
        let is_listed =
            [None, release.version()].iter().any(|version| self.entries.contains(&(name_of(release), version.map(str::to_owned))));
        // A whole registry has the same exceptions as the list.
        let alone = || WatchList { packages: [release.clone()].into(), ..WatchList::default() };
        let is_whole =
            || Kind::of(release).is_some_and(|kind| self.whole.contains(&kind)) && !self.watch.share_of(&alone()).packages.is_empty();
        release.version().is_some()
            && (Kind::of(release).is_some() || release.is_action())
            && release.qualifier("repository_url").is_none()
            && (is_listed || is_whole())
    }
}

/// The jobs in their order. Only accusations wait beside new releases of the list.
fn jobs(mut rows: Vec<Row>, is_signed: impl Fn(&ArtifactId) -> bool) -> Vec<(Job, Lane)> {
    let lane = |row: &Row| if row.needs_attention || row.differ > 0 { Lane::Watched } else { Lane::Feed };
    rows.sort_by_key(lane);
    let mut slots = BTreeSet::new();
    let is_drill = |row: &Row| row.flags.iter().any(|flag| flag == Flag::Drill.name());
    let wanted = rows.iter().filter(|row| !is_drill(row) && !is_signed(&row.artifact) && slots.insert(&row.artifact.slot));
    let job = |row: &Row| Job { file: Some(row.artifact.slot.file.clone()), ..Job::of(row.artifact.slot.package.clone()) };
    wanted.take(FILES_MAX).map(|row| (job(row), lane(row))).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_tests::artifact;

    use super::*;

    #[test]
    fn accusations_are_first_and_the_work_is_bounded() {
        let file = |number: usize| artifact("a", &number.to_string(), b"a");
        let row = |number, differ| Row {
            artifact: file(number),
            state: String::new(),
            log_index: 0,
            flags: Vec::new(),
            differ,
            needs_attention: false,
        };
        let mut rows: Vec<_> = (0..2 * FILES_MAX).map(|number| row(number, usize::from(number == 1500))).collect();
        rows[1].flags.push("drill".to_owned());
        rows.insert(0, Row { needs_attention: true, ..row(2, 0) });
        let jobs = jobs(rows, |artifact| *artifact == file(0));
        let first: Vec<_> = jobs[..3].iter().map(|(job, lane)| (job.package.version().unwrap(), *lane)).collect();
        assert_eq!((first, jobs.len()), (vec![("2", Lane::Watched), ("1500", Lane::Watched), ("3", Lane::Feed)], FILES_MAX));
    }

    #[test]
    fn a_coordinator_cannot_name_releases_outside_of_the_signed_list() {
        let purl = |text: &str| format!("pkg:{text}").parse::<Purl>().unwrap();
        let (packages, registries) = ([purl("pypi/a"), purl("pypi/b@1")].into(), [Kind::Cargo, Kind::Maven].into());
        let list = WatchList { packages, registries, ..WatchList::default() };
        let watch = WatchConfig { network_registries: vec![Kind::Cargo], ..WatchConfig::default() };
        let (followed, foreign) = (Followed::of(&watch, &list), "pypi/a@1?repository_url=https://registry.example");
        assert!(["pypi/a@7", "pypi/b@1", "cargo/c@1"].iter().all(|release| followed.has(&purl(release))));
        assert!(!["pypi/a", "pypi/b@2", "pypi/c@1", "maven/g/c@1", foreign].iter().any(|release| followed.has(&purl(release))));
        let nothing = WatchConfig { network_max: 0, ..watch.clone() };
        assert!(!["pypi/a@7", "cargo/c@1"].iter().any(|release| Followed::of(&nothing, &list).has(&purl(release))));
    }

    #[test]
    fn the_file_of_a_newer_release_is_an_error_and_a_damaged_one_is_not() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let since = |text: &str| {
            fs::write(&file, text).unwrap();
            read_done(file.path()).map(|done| done.map(|done| done.since)).map_err(|error| format!("{:#}", anyhow::Error::new(error)))
        };
        assert_eq!(since(r#"{"format":"quorate-catch-up/1","since":7}"#), Ok(Some(7)));
        assert_eq!(since(r#"{"format":"quorate-catch-up/1","si"#), Ok(None));
        for newer in [r#"{"format":"quorate-catch-up/2","since":7}"#, "quorate-catch-up/2\n7\n"] {
            let message = since(newer).unwrap_err();
            assert!(message.contains(&file.path().display().to_string()) && message.contains("quorate-catch-up/2 comes from a newer"));
        }
    }
}
