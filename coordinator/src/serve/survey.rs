//! Computes the figures of the front page in the background, because a full watch list takes many seconds to read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::network::WatchList;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_report::advice::Decision;
use quorate_tally::Policy;
use tokio::sync::watch;
use tokio::task::{block_in_place, yield_now};

use crate::attendance::roll_call::RollCall;
use crate::ingest::reloading::Reloads;
use crate::store::{Coverage, DayCoverage, Store, StoreError};
use crate::verdicts::release::{Newest, ReleaseReader};

/// The days in the chart.
pub(crate) const DAYS: i64 = 30;

/// The survey rests for this many times as long as it has worked, so that it uses at most 5% of a core.
const REST_FACTOR: u32 = 19;
const REST_MIN: Duration = Duration::from_secs(1);

/// Cooldowns end without a new entry in the log, so even an unchanged network is surveyed again after this time.
const AGE_MAX: Duration = Duration::from_mins(5);

/// The entries that are read between two chances to stop.
const ENTRIES_AT_ONCE: usize = 100;

/// The most flagged releases that are remembered.
const FLAGGED_MAX: usize = 100;

/// The figures of one moment.
pub(crate) struct Survey {
    pub(crate) at: Timestamp,
    pub(crate) list: ListSurvey,
    pub(crate) coverage: Arc<Coverage>,
    /// The oldest day is first, and today is last.
    pub(crate) days: Vec<DayCoverage>,
}

/// The entries of the watch list, by the decision about their pinned or newest release.
#[derive(Default)]
pub(crate) struct ListSurvey {
    pub(crate) entries: u64,
    pub(crate) verified: u64,
    /// Those that pass although not all of their files have a matching rebuild.
    pub(crate) passed: u64,
    pub(crate) held: u64,
    pub(crate) failed: u64,
    pub(crate) flagged: Vec<Purl>,
}

/// The latest survey. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Surveyor {
    latest: watch::Sender<Option<Arc<Survey>>>,
}

/// The days whose figures no longer change, by policy and by their number since 1970.
type FinalDays = BTreeMap<(Digest, i64), DayCoverage>;

impl Surveyor {
    /// Returns `None` until the first survey after a start has ended.
    pub(crate) fn latest(&self) -> Option<Arc<Survey>> {
        self.latest.borrow().clone()
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(self, store: Arc<Store>, first: Arc<Policy>, reloads: Reloads, roll_call: RollCall) {
        let (mut final_days, mut surveyed, mut ended) = (FinalDays::new(), None, Instant::now());
        loop {
            let policy = reloads.borrow().as_ref().map_or_else(|| Arc::clone(&first), |reloaded| Arc::clone(&reloaded.policy));
            let (list, began) = (roll_call.watch_list(), Instant::now());
            let inputs = list.as_ref().map(|list| (store.log().published().head.size, policy.digest(), list.serial));
            if let Some(list) = list.filter(|_| inputs != surveyed || ended.elapsed() >= AGE_MAX) {
                match survey(&store, &policy, &list, &mut final_days).await {
                    Ok(survey) => {
                        self.latest.send_replace(Some(Arc::new(survey)));
                        (surveyed, ended) = (inputs, Instant::now());
                    }
                    // The coordinator's health reports a store that is away or damaged, and the page gives the time of its figures.
                    Err(error) => tracing::debug!(%error, "the figures of the front page cannot be computed"),
                }
            }
            tokio::time::sleep((began.elapsed() * REST_FACTOR).max(REST_MIN)).await;
        }
    }
}

async fn survey(store: &Store, policy: &Policy, list: &WatchList, final_days: &mut FinalDays) -> Result<Survey, StoreError> {
    let at = Timestamp::from(SystemTime::now());
    let (reader, mut counted) = (block_in_place(|| ReleaseReader::new(store, policy, at)), ListSurvey::default());
    for entries in list.packages.iter().collect::<Vec<_>>().chunks(ENTRIES_AT_ONCE) {
        block_in_place(|| entries.iter().try_for_each(|entry| counted.add(&reader, entry)))?;
        yield_now().await;
    }
    let today = DayCoverage::number_of(at);
    final_days.retain(|(digest, day), _| *digest == policy.digest() && today - day < DAYS);
    let mut days = Vec::new();
    for day in today - DAYS + 1..=today {
        let known = final_days.get(&(policy.digest(), day)).cloned();
        let figures = known.map_or_else(|| block_in_place(|| store.day_coverage(policy, day)), Ok)?;
        // Only work within a day of an upload counts.
        if today - day > 1 {
            final_days.insert((policy.digest(), day), figures.clone());
        }
        days.push(figures);
        yield_now().await;
    }
    Ok(Survey { at, list: counted, coverage: block_in_place(|| store.coverage(policy, at))?, days })
}

impl ListSurvey {
    fn add(&mut self, reader: &ReleaseReader<'_>, entry: &Purl) -> Result<(), StoreError> {
        self.entries += 1;
        let Newest::Known(release) = reader.newest(entry)? else { return Ok(()) };
        match release.decision() {
            Decision::Pass if release.is_matched() => self.verified += 1,
            Decision::Pass => self.passed += 1,
            Decision::Fail => self.failed += 1,
            _ => self.held += 1,
        }
        if release.is_flagged() && self.flagged.len() < FLAGGED_MAX {
            self.flagged.push(release.package.clone());
        }
        Ok(())
    }

    /// Returns the number of entries about which the network knows nothing yet.
    pub(crate) const fn unknown(&self) -> u64 {
        self.entries - self.verified - self.passed - self.held - self.failed
    }
}
