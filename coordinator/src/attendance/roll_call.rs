//! Takes the attendance regularly, and raises an alarm once a shortage has lasted.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use quorate_proto::network::WatchList;
use quorate_proto::{SignerId, Timestamp};
use quorate_tally::Policy;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::{Attendance, Member, Shortage};
use crate::ingest::reloading::Reloads;
use crate::store::Store;
use crate::store::state::WATCH_LIST;

const CALL_EVERY: Duration = Duration::from_secs(2);

/// How long a change lasts before alert destinations hear of it. Nodes need some of that time after a join, or the coordinator's restart.
const ALARM_AFTER: Duration = Duration::from_mins(2);

/// The latest attendance. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct RollCall {
    latest: watch::Sender<Attendance>,
    /// `None` after a start, until the attendance has been the same for long enough.
    alarm: watch::Sender<Option<ShortageAlarm>>,
    /// `None` until it was first read.
    list: watch::Sender<Option<Arc<WatchList>>>,
}

/// The shortages that have lasted. Without any, the alarm is off.
#[derive(Clone, Debug)]
pub(crate) struct ShortageAlarm {
    pub(crate) shortages: Vec<Shortage>,
    pub(crate) since: Timestamp,
}

/// The watch list, which is verified again only after a change.
#[derive(Default)]
struct KnownList {
    signed: Option<Vec<u8>>,
    list: Option<Arc<WatchList>>,
}

impl ShortageAlarm {
    /// Returns what an alert is about, without the names, which change whenever a node comes or goes. `None` if the alarm is off.
    pub(crate) fn gist(&self) -> Option<String> {
        (!self.shortages.is_empty()).then(|| parts(&self.shortages).join(" "))
    }
}

fn parts(shortages: &[Shortage]) -> Vec<&'static str> {
    shortages.iter().map(|shortage| shortage.part).collect()
}

impl RollCall {
    pub(crate) fn latest(&self) -> Attendance {
        self.latest.borrow().clone()
    }

    pub(crate) fn alarm(&self) -> watch::Receiver<Option<ShortageAlarm>> {
        self.alarm.subscribe()
    }

    /// Returns the watch list, which is empty if the network has none. Returns `None` just after a start.
    pub(crate) fn watch_list(&self) -> Option<Arc<WatchList>> {
        self.list.borrow().clone()
    }

    /// Runs until it is dropped. `log` is the key that signs the watch list.
    pub(crate) async fn run(self, store: Arc<Store>, first: Arc<Policy>, reloads: Reloads, log: SignerId) {
        let (mut known, mut unchanged_since) = (KnownList::default(), Instant::now());
        loop {
            let policy = reloads.borrow().as_ref().map_or_else(|| Arc::clone(&first), |reloaded| Arc::clone(&reloaded.policy));
            // While the store is away, the coordinator's health reports that.
            if let Some(members) = block_in_place(|| known.update(&store, log).ok().and_then(|()| Member::all(&store, &policy).ok())) {
                let now = Timestamp::from(SystemTime::now());
                self.list.send_replace(Some(known.list.clone().unwrap_or_default()));
                self.note(Attendance::of(&policy, &members, known.list.as_deref(), now), &mut unchanged_since, Instant::now(), now);
            }
            tokio::time::sleep(CALL_EVERY).await;
        }
    }

    fn note(&self, attendance: Attendance, unchanged_since: &mut Instant, at: Instant, now: Timestamp) {
        let shortages = attendance.shortages.clone();
        if parts(&self.latest.send_replace(attendance).shortages) != parts(&shortages) {
            *unchanged_since = at;
        }
        let is_news = self.alarm.borrow().as_ref().is_none_or(|alarm| parts(&alarm.shortages) != parts(&shortages));
        if is_news && at.saturating_duration_since(*unchanged_since) >= ALARM_AFTER {
            for shortage in &shortages {
                tracing::error!("{}", shortage.text);
            }
            self.alarm.send_replace(Some(ShortageAlarm { shortages, since: now.whole_seconds() }));
        }
    }
}

impl KnownList {
    fn update(&mut self, store: &Store, log: SignerId) -> std::io::Result<()> {
        let signed = store.state().get(WATCH_LIST)?;
        if signed != self.signed {
            *self = Self { list: signed.as_ref().and_then(|bytes| WatchList::verify(bytes, &log).ok()).map(Arc::new), signed };
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_lasts_for_two_minutes_reaches_the_alarm() {
        let (roll_call, began) = (RollCall::default(), Instant::now());
        let mut unchanged_since = began;
        let steps = [(0, true, None), (60, false, None), (70, true, None), (189, true, None), (190, true, Some(1)), (200, false, Some(1))];
        for (second, is_short, alarms) in steps.into_iter().chain([(320, false, Some(0))]) {
            let shortages = is_short.then(|| Shortage { part: "quorum", text: format!("at {second}") }).into_iter().collect();
            let at = began + Duration::from_secs(second);
            roll_call.note(Attendance { active: 0, shortages }, &mut unchanged_since, at, Timestamp::from_unix_seconds(0));
            assert_eq!(roll_call.alarm().borrow().as_ref().map(|alarm| alarm.shortages.len()), alarms, "{second}");
        }
    }
}
