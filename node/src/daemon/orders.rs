//! Follows orders: asks the coordinator for them, and queues the releases that they name.
//!
//! Only orders of the [`Signers`] count, and only as many builds a day as the node's owner gives. A coordinator can withhold an order, but
//! cannot make one unless the node follows the signers in its log. `docs/spec/orders.md`.

mod held;
mod signers;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_durable as durable;
use quorate_engine::pipeline::Job;
use quorate_proto::format::Format;
use quorate_proto::node_report::{LISTED_MAX, RequestTerms};
use quorate_proto::order::{Order, VerifiedOrder};
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_registries::cache::Currency;
use quorate_registries::{Http, RegistryError};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use url::Url;

use self::held::Held;
pub(super) use self::signers::Signers;
use self::signers::Sorted;
use super::work::now;
use crate::config::Config;
use crate::feed::Feeds;
use crate::queue::{Enqueued, Lane, Queue, QueueError, is_done};
use crate::stored::{self, StoredError};

/// The newest version of the file.
const FORMAT: Format = Format { name: "quorate-orders", version: 2 };

/// The work of this task, as `/readyz` names it.
pub(super) const FOLLOWS_ORDERS: &str = "follows orders";

/// The pause between two questions.
const ASK_EVERY: Duration = Duration::from_secs(20);

/// Largest list of orders.
const LIST_BYTES_MAX: u64 = 16 << 20;

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// The task that follows orders.
pub(super) struct Orders {
    http: Http,
    url: Url,
    signers: Signers,
    /// What the node reports about rebuild requests.
    terms: watch::Sender<RequestTerms>,
    feeds: Feeds,
    desk: Desk,
    held: Held,
}

/// Decides what is queued, and remembers it.
struct Desk {
    queue: Queue,
    builds_per_day: u32,
    path: PathBuf,
    done: Done,
    /// The length of the own feed at the last look at releases that wait.
    looked_at: Option<u64>,
    /// See [`Sorted::left_out`].
    left_out: BTreeSet<(Digest, usize)>,
}

/// How far orders were followed: the file `orders.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Done {
    orders: BTreeMap<Digest, Taken>,
    /// The last day with an ordered build, in days since 1970, and the number of these builds.
    day: i64,
    builds: u32,
}

/// How far one order was followed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Taken {
    /// The end of the order. Then this is forgotten.
    until: Timestamp,
    /// The number of its releases that were queued or left out, from the first on.
    packages: usize,
    /// The places of those that wait for their first result. Since version 2.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    waiting: BTreeSet<usize>,
}

/// The answer of a coordinator. Only the envelopes are trusted.
#[derive(Deserialize)]
struct List {
    orders: Vec<Row>,
}

#[derive(Deserialize)]
struct Row {
    envelope: String,
}

impl Orders {
    /// Returns `None` if there is no coordinator to ask, or nobody whose orders count.
    pub(super) fn begin(
        config: &Config,
        signers: Signers,
        terms: watch::Sender<RequestTerms>,
        queue: &Queue,
        feeds: &Feeds,
    ) -> Option<Self> {
        let builds_per_day = config.coordinator.orders_per_day;
        terms.send_modify(|terms| terms.builds_per_day = builds_per_day);
        let address = config.coordinator.submit.as_ref().filter(|_| builds_per_day > 0 && signers.may_have_any())?;
        let url = Url::parse(&format!("{}/api/v1/orders", address.trim_end_matches('/')));
        let problem = |error: &(dyn std::error::Error + 'static)| {
            tracing::error!(error, "the node follows no orders");
            super::tasks::fail(FOLLOWS_ORDERS);
        };
        let (url, http) = (url.inspect_err(|error| problem(error)).ok()?, Http::new().inspect_err(|error| problem(error)).ok()?);
        let desk = Desk::open(queue.clone(), &config.data_dir, builds_per_day).inspect_err(|error| problem(error)).ok()?;
        let held = Held::open(&config.data_dir).inspect_err(|error| problem(error)).ok()?;
        let orders = Self { http, url, signers, terms, feeds: feeds.clone(), desk, held };
        orders.update_terms();
        Some(orders)
    }

    /// Follows orders until it is dropped.
    pub(super) async fn run(mut self) {
        loop {
            match self.ask().await {
                Ok(orders) => {
                    let Sorted { followed: orders, left_out, declined } = self.signers.sort(orders).await;
                    self.desk.left_out = left_out;
                    self.terms.send_modify(|terms| terms.declined = declined.into_iter().take(LISTED_MAX).collect());
                    self.held.compare(&orders, &self.http, &self.url, now()).await;
                    self = self.follow(orders).await;
                }
                // The task that submits results reports a coordinator that does not answer.
                Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "no list of orders"),
            }
            self.update_terms();
            // A responder who has just been added to the policy will not wait.
            let _no_change = tokio::time::timeout(ASK_EVERY, self.signers.changed()).await;
        }
    }

    fn update_terms(&self) {
        let today = now().unix_seconds().div_euclid(DAY_SECONDS);
        self.terms.send_modify(|terms| {
            terms.signers = self.signers.all().into_iter().take(LISTED_MAX).collect();
            terms.builds_today = if self.desk.done.day == today { self.desk.done.builds } else { 0 };
        });
    }

    async fn ask(&self) -> Result<Vec<VerifiedOrder>, RegistryError> {
        let answer = self.http.bytes(&self.url, "application/json", Currency::Now, LIST_BYTES_MAX).await?;
        let unreadable =
            |error: serde_json::Error| RegistryError::Unreadable { url: Box::new(self.url.clone()), reason: error.to_string() };
        let list: List = serde_json::from_slice(&answer.bytes).map_err(unreadable)?;
        Ok(list.orders.iter().filter_map(|row| VerifiedOrder::verify(row.envelope.as_bytes()).ok()).collect())
    }

    /// Works in a thread that may wait for the disk.
    async fn follow(mut self, orders: Vec<VerifiedOrder>) -> Self {
        let task = tokio::task::spawn_blocking(move || {
            let entries = self.feeds.own_end().0;
            if let Err(error) = self.desk.follow(&orders, entries, || self.feeds.signed(), now()) {
                tracing::error!(error = &error as &dyn std::error::Error, "an ordered release cannot be queued; trying again soon");
            }
            self
        });
        task.await.expect("following orders does not panic")
    }
}

impl Desk {
    /// A damaged file counts as missing: then the orders in force are followed once more.
    fn open(queue: Queue, data_dir: &Path, builds_per_day: u32) -> Result<Self, StoredError> {
        let path = data_dir.join("orders.json");
        let done = fs::read(&path).map_or(Ok(None), |json| stored::decode(FORMAT, &path, &json))?.unwrap_or_default();
        Ok(Self { queue, builds_per_day, path, done, looked_at: None, left_out: BTreeSet::new() })
    }

    /// Queues releases until the orders or the builds of the day are used up. `entries` is the length of the own feed, and `signed` gives
    /// the files that have a result there, and whether they were reproduced.
    fn follow(
        &mut self,
        orders: &[VerifiedOrder],
        entries: u64,
        signed: impl FnOnce() -> BTreeMap<ArtifactId, bool>,
        now: Timestamp,
    ) -> Result<(), QueueError> {
        let (before, now) = (self.done.clone(), now.whole_seconds());
        let today = now.unix_seconds().div_euclid(DAY_SECONDS);
        if self.done.day != today {
            (self.done.day, self.done.builds) = (today, 0);
        }
        self.done.orders.retain(|_, taken| taken.until >= now);
        let orders: Vec<_> = orders.iter().filter(|order| !order.has_ended(now) && !order.is_ahead_of(now)).collect();
        // Only a new result can end the wait of a release.
        let is_news = self.looked_at != Some(entries) && self.done.orders.values().any(|taken| !taken.waiting.is_empty());
        if self.next(&orders).is_none() && !is_news {
            return Ok(());
        }
        let outcome = self.take_all(&orders, &signed());
        self.looked_at = Some(entries).filter(|_| outcome.is_ok() && self.done.builds < self.builds_per_day);
        // A crash before this write repeats the round, which finds its jobs in the queue.
        if self.done != before {
            let written = durable::replace(&self.path, &stored::encode(FORMAT, &self.done));
            written.map_err(|source| QueueError::Io { path: self.path.clone(), source })?;
        }
        outcome
    }

    /// Takes releases that have waited, then new ones.
    fn take_all(&mut self, orders: &[&VerifiedOrder], signed: &BTreeMap<ArtifactId, bool>) -> Result<(), QueueError> {
        for order in orders {
            let waiting = self.done.orders.get(&order.digest()).map_or_default(|taken| taken.waiting.clone());
            for place in waiting {
                if self.done.builds < self.builds_per_day {
                    self.take(order, place, signed)?;
                }
            }
        }
        while let Some((order, place)) = self.next(orders) {
            self.take(order, place, signed)?;
        }
        Ok(())
    }

    /// The next new release, as an order and a place in it. Orders take turns, so that a long one does not hold up the others.
    fn next<'o>(&self, orders: &[&'o VerifiedOrder]) -> Option<(&'o VerifiedOrder, usize)> {
        let place = |order: &VerifiedOrder| self.done.orders.get(&order.digest()).map_or(0, |taken| taken.packages);
        let open = orders.iter().map(|order| (*order, place(order))).filter(|(order, place)| *place < order.order().packages.len());
        open.min_by_key(|(order, place)| (*place, order.order().signed_at, order.digest()))
            .filter(|_| self.done.builds < self.builds_per_day)
    }

    /// Queues a release, leaves it out, or lets it wait for its first result.
    fn take(&mut self, order: &VerifiedOrder, place: usize, signed: &BTreeMap<ArtifactId, bool>) -> Result<(), QueueError> {
        let builds = if self.left_out.contains(&(order.digest(), place)) {
            tracing::warn!(package = %order.order().packages[place], "a requested release is left out, because it may be private");
            Some(0)
        } else {
            self.queue(order.order(), place, signed)?
        };
        let new = Taken { until: order.order().until, packages: 0, waiting: BTreeSet::new() };
        let taken = self.done.orders.entry(order.digest()).or_insert(new);
        taken.packages = taken.packages.max(place + 1);
        match builds {
            Some(builds) => {
                taken.waiting.remove(&place);
                self.done.builds += builds;
            }
            None => {
                taken.waiting.insert(place);
            }
        }
        Ok(())
    }

    /// Queues a release, and returns the number of builds that this adds. One that the node cannot rebuild is left out. `None` if it has to
    /// wait for its first result.
    fn queue(&self, order: &Order, place: usize, signed: &BTreeMap<ArtifactId, bool>) -> Result<Option<u32>, QueueError> {
        let package = &order.packages[place];
        let job = Job { way: order.way.clone(), ..Job::of(package.clone()) };
        // Only a node's own operator has it build images and release files. An action is built only in the usual way.
        let may_be_ordered = package.kind().is_some() || (package.is_action() && order.way.is_usual());
        let (Ok(job), true) = (job.with_chosen_file(), may_be_ordered) else { return Ok(Some(0)) };
        let is_wanted = match (order.way.is_usual(), is_done(&job, signed.keys())) {
            (true, is_done) => order.again || !is_done,
            // A build in another way only confirms that a file was reproduced.
            (false, true) => is_done(&job, signed.iter().filter(|(_, is_reproduced)| **is_reproduced).map(|(file, _)| file)),
            (false, false) => return Ok(None),
        };
        if !is_wanted {
            return Ok(Some(0));
        }
        match self.queue.enqueue(&job, Lane::Asked) {
            Ok((id, enqueued)) => {
                tracing::info!(%package, job = %id, ?enqueued, "ordered release queued");
                Ok(Some(u32::from(enqueued == Enqueued::New)))
            }
            Err(error @ (QueueError::Kind(_) | QueueError::NoVersion(_))) => {
                tracing::info!(%error, "an ordered release is left out");
                Ok(Some(0))
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::order::way::BuildOverrides;
    use quorate_proto::{ArtifactSlot, SecretKey};

    use super::*;

    const NOON: i64 = 1_768_478_400;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(NOON + seconds)
    }

    fn order(packages: &[&str], again: bool) -> VerifiedOrder {
        let packages = packages.iter().map(|name| format!("pkg:{name}").parse().unwrap()).collect();
        let (key, signed_at, until) = (SecretKey::from_seed(&[60; 32]), at(0), at(3 * DAY_SECONDS));
        Order { signer: key.signer_id(), signed_at, until, packages, again, way: BuildOverrides::default(), reason: "a test".to_owned() }
            .sign(&key)
            .unwrap()
    }

    fn files(reproduced: &[&str], others: &[&str]) -> BTreeMap<ArtifactId, bool> {
        let file = |name: &&str| {
            let slot =
                ArtifactSlot { package: format!("pkg:pypi/{name}@1").parse().unwrap(), file: format!("{name}-1.tar.gz").parse().unwrap() };
            ArtifactId { slot, digest: Digest::of(name.as_bytes()) }
        };
        let others = others.iter().map(|name| (file(name), false));
        reproduced.iter().map(|name| (file(name), true)).chain(others).collect()
    }

    /// A node that gives two builds a day, has reproduced `pypi/old@1`, and has got something else for `pypi/other@1`.
    struct Bench(tempfile::TempDir);

    impl Bench {
        /// Follows orders after a restart, and returns what is queued then. All of it is then done.
        fn follow(&self, orders: &[VerifiedOrder], now: Timestamp) -> Vec<String> {
            let queue = Queue::open(self.0.path()).unwrap();
            Desk::open(queue.clone(), self.0.path(), 2).unwrap().follow(orders, 2, || files(&["old"], &["other"]), now).unwrap();
            let queued = queue.pending(now).unwrap();
            for job in &queued {
                queue.finish(job.id).unwrap();
            }
            let mut queued: Vec<_> = queued.iter().map(|job| format!("{} {}", job.lane.name(), job.job.package)).collect();
            queued.sort();
            queued
        }
    }

    #[test]
    fn each_release_is_queued_once_within_the_builds_of_a_day_and_orders_take_turns() {
        let bench = Bench(tempfile::tempdir().unwrap());
        let orders = [order(&["pypi/old@1", "gem/no@1", "pypi/a@1", "pypi/b@1", "pypi/c@1"], false), order(&["npm/d@1"], false)];
        assert_eq!(bench.follow(&orders, at(0)), ["asked pkg:npm/d@1", "asked pkg:pypi/a@1"]);
        assert_eq!(bench.follow(&orders, at(60)), [""; 0], "the builds of this day are used up");
        assert_eq!(bench.follow(&orders, at(DAY_SECONDS)), ["asked pkg:pypi/b@1", "asked pkg:pypi/c@1"]);
        assert_eq!(bench.follow(&orders, at(2 * DAY_SECONDS)), [""; 0], "nothing is left");
    }

    #[test]
    fn a_release_with_a_result_is_built_again_only_if_the_order_says_so_and_an_ended_order_does_nothing() {
        let bench = Bench(tempfile::tempdir().unwrap());
        assert_eq!(bench.follow(&[order(&["pypi/old@1"], false)], at(0)), [""; 0]);
        assert_eq!(bench.follow(&[order(&["pypi/old@1"], true)], at(3 * DAY_SECONDS + 1)), [""; 0]);
        assert_eq!(bench.follow(&[order(&["pypi/old@1"], true)], at(-3600)), [""; 0], "signed in the future");
        assert_eq!(bench.follow(&[order(&["pypi/old@1"], true)], at(0)), ["asked pkg:pypi/old@1"]);
    }

    fn without(packages: &[&str]) -> VerifiedOrder {
        let without = vec!["pkg:pypi/flit-core@3.10.1".parse().unwrap()];
        let order = Order { way: BuildOverrides { without, ..BuildOverrides::default() }, ..order(packages, false).order().clone() };
        order.sign(&SecretKey::from_seed(&[60; 32])).unwrap()
    }

    #[test]
    fn only_a_reproduced_release_is_built_without_a_tool() {
        let bench = Bench(tempfile::tempdir().unwrap());
        assert_eq!(bench.follow(&[without(&["pypi/new@1", "pypi/other@1", "pypi/old@1"])], at(0)), ["asked pkg:pypi/old@1"]);
    }

    #[test]
    fn a_build_without_a_tool_waits_for_the_first_result_and_holds_up_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let queue = Queue::open(folder.path()).unwrap();
        let orders = [without(&["pypi/new@1", "pypi/old@1"])];
        // Each time after a restart.
        for (reproduced, queued) in [(&["old"][..], 1), (&["old"], 1), (&["new", "old"], 2), (&["new", "old"], 2)] {
            let signed = || files(reproduced, &[]);
            Desk::open(queue.clone(), folder.path(), 9).unwrap().follow(&orders, reproduced.len() as u64, signed, at(0)).unwrap();
            assert_eq!(queue.pending(at(0)).unwrap().len(), queued, "{reproduced:?}");
        }
    }

    #[test]
    fn version_1_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let old = format!(
            r#"{{"format":"quorate-orders/1","orders":{{"{}":{{"until":"2026-02-01T00:00:00Z","packages":3}}}},"day":20467,"builds":2}}"#,
            Digest::of(b"an order")
        );
        fs::write(folder.path().join("orders.json"), old).unwrap();
        let desk = Desk::open(Queue::open(folder.path()).unwrap(), folder.path(), 9).unwrap();
        assert_eq!((desk.done.builds, desk.done.orders[&Digest::of(b"an order")].packages), (2, 3));
    }
}
