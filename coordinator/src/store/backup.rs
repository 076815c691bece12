//! Tracks the continuous backup of the log, and makes the writer wait for it.
//!
//! A log cannot continue from a copy that lacks a checkpoint which somebody has seen. So the backup gets each checkpoint first, and the
//! writer publishes it once the backup has confirmed it. `docs/spec/storage.md`.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::{Digest, Timestamp};
use quorate_tlog::TreeHead;
use tokio::sync::watch;

use super::Store;
use super::leaves::Shown;

/// The longest time for which the writer waits for the backup.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The coordinator's side of the connection to its backup.
pub(crate) struct Backup {
    /// `None` unless a backup is enabled.
    link: Mutex<Option<Link>>,
    confirmed: Condvar,
    /// The last checkpoint that the writer was about to publish.
    offered: watch::Sender<Shown>,
    /// `None` after a start, until the backup has reported or is late.
    alarm: watch::Sender<Option<Alarm>>,
}

/// What a backup has stored durably, or is asked to store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Holding {
    pub(crate) head: TreeHead,
    /// The digest of the access list.
    pub(crate) access_list: Digest,
}

/// How far the backup is behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lag {
    pub(crate) entries: u64,
    /// The age of the newest state that the backup has confirmed. It also grows if the backup dies while the log is idle.
    pub(crate) time: Duration,
    /// Whether the backup has confirmed anything since it was enabled or this process started. If not, `time` counts from then.
    pub(crate) has_reported: bool,
    /// The number of checkpoints that were published before the backup had them.
    pub(crate) missed: u64,
}

/// Whether the backup is too far behind, and since when that answer holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alarm {
    pub(crate) is_raised: bool,
    pub(crate) since: Timestamp,
}

struct Link {
    /// The digest of the backup's token.
    token: Digest,
    /// The number of entries that the backup has confirmed.
    size: u64,
    /// Set after a timeout. The writer does not wait again until the backup has this many entries, so a dead backup costs one wait.
    skipped_until: Option<u64>,
    /// The last answer to the backup, and when it was the newest state.
    sent: Option<(Holding, Instant)>,
    current_at: Instant,
    has_reported: bool,
    missed: u64,
}

impl Default for Backup {
    fn default() -> Self {
        Self {
            link: Mutex::default(),
            confirmed: Condvar::new(),
            offered: watch::Sender::new(Shown { head: TreeHead::empty(), note: bytes::Bytes::new() }),
            alarm: watch::Sender::new(None),
        }
    }
}

impl Backup {
    /// Expects a backup whose token has this digest, or none.
    pub(crate) fn set_token(&self, token: Option<Digest>) {
        let mut link = self.link();
        if link.as_ref().map(|link| link.token) != token {
            *link = token.map(|token| Link {
                token,
                size: 0,
                skipped_until: None,
                sent: None,
                current_at: Instant::now(),
                has_reported: false,
                missed: 0,
            });
            self.confirmed.notify_all();
        }
    }

    /// Whether this is the backup's token. Digests are compared, so the time that it takes reveals nothing about the token.
    pub(crate) fn accepts(&self, token: &str) -> bool {
        let digest = Digest::of(token.as_bytes());
        self.link().as_ref().is_some_and(|link| link.token == digest)
    }

    /// Offers a checkpoint to the backup, and blocks until it is confirmed or the time is up. Its entries must be readable.
    pub(super) fn offer(&self, checkpoint: Shown) {
        self.offer_within(checkpoint, WAIT_MAX);
    }

    fn offer_within(&self, checkpoint: Shown, wait: Duration) {
        let size = checkpoint.head.size;
        self.offered.send_replace(checkpoint);
        let is_awaited = |link: &mut Option<Link>| link.as_ref().is_some_and(|link| link.skipped_until.is_none() && link.size < size);
        let (mut link, _) = self.confirmed.wait_timeout_while(self.link(), wait, is_awaited).unwrap_or_else(PoisonError::into_inner);
        let Some(link) = link.as_mut().filter(|link| link.size < size) else { return };
        link.missed += 1;
        if link.skipped_until.is_none() {
            link.skipped_until = Some(size);
            tracing::warn!(size, "the backup has not confirmed a checkpoint in time: the log continues without waiting for it");
        }
    }

    /// A channel of the checkpoints that are offered from now on.
    pub(crate) fn offers(&self) -> watch::Receiver<Shown> {
        self.offered.subscribe()
    }

    /// Records an answer to the backup.
    pub(crate) fn note_sent(&self, holding: Holding) {
        if let Some(link) = self.link().as_mut() {
            link.sent = Some((holding, Instant::now()));
        }
    }

    /// Takes the backup's report. Returns whether it confirms the last answer. No other report counts, because it could be about
    /// another history.
    pub(crate) fn confirm(&self, holding: Holding) -> bool {
        let mut link = self.link();
        let Some(link) = link.as_mut() else { return false };
        let Some((_, at)) = link.sent.filter(|(sent, _)| *sent == holding) else { return false };
        link.size = holding.head.size;
        link.current_at = at;
        link.has_reported = true;
        link.skipped_until = link.skipped_until.filter(|size| *size > holding.head.size);
        self.confirmed.notify_all();
        true
    }

    /// The lag behind a log of `size` entries. `None` unless a backup is enabled.
    pub(crate) fn lag(&self, size: u64) -> Option<Lag> {
        self.link().as_ref().map(|link| Lag {
            entries: size.saturating_sub(link.size),
            time: link.current_at.elapsed(),
            has_reported: link.has_reported,
            missed: link.missed,
        })
    }

    /// Raises or clears the alarm. Returns whether that is a change.
    pub(crate) fn set_alarm(&self, is_raised: bool, now: Timestamp) -> bool {
        self.alarm.send_if_modified(|alarm| {
            let is_change = alarm.is_none_or(|alarm| alarm.is_raised != is_raised);
            if is_change {
                *alarm = Some(Alarm { is_raised, since: now });
            }
            is_change
        })
    }

    /// A channel of the alarm.
    pub(crate) fn alarm(&self) -> watch::Receiver<Option<Alarm>> {
        self.alarm.subscribe()
    }

    fn link(&self) -> MutexGuard<'_, Option<Link>> {
        self.link.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store {
    /// The connection to the continuous backup.
    pub(crate) fn backup(&self) -> &Backup {
        &self.backup
    }

    /// The newest checkpoint, even if it is not published yet. Only the backup may see it.
    pub(crate) fn checkpoint_for_backup(&self) -> Shown {
        let offered = self.backup.offered.borrow().clone();
        let published = self.log().published();
        if offered.head.size > published.head.size { offered } else { Shown { head: published.head, note: published.note.clone() } }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// A wait that only a confirmation can end.
    const FOREVER: Duration = Duration::from_hours(24);

    fn holding(size: u64) -> Holding {
        Holding { head: TreeHead { size, ..TreeHead::empty() }, access_list: Digest::of(b"list") }
    }

    fn checkpoint(size: u64) -> Shown {
        Shown { head: holding(size).head, note: bytes::Bytes::new() }
    }

    fn enabled() -> Backup {
        let backup = Backup::default();
        backup.set_token(Some(Digest::of(b"token")));
        backup
    }

    #[test]
    fn nothing_waits_or_lags_unless_a_backup_is_enabled() {
        let backup = Backup::default();
        backup.offer_within(checkpoint(1), FOREVER);
        assert_eq!(backup.lag(1), None);
        assert!(!backup.accepts(""));
    }

    #[test]
    fn only_a_report_of_the_last_answer_counts() {
        let backup = enabled();
        assert!(backup.accepts("token") && !backup.accepts("other"));
        assert!(!backup.confirm(holding(5)));
        backup.note_sent(holding(5));
        assert!(!backup.confirm(holding(9)));
        assert!(!backup.confirm(Holding { access_list: Digest::of(b"older list"), ..holding(5) }));
        assert_eq!(backup.lag(7).unwrap().entries, 7);
        assert!(backup.confirm(holding(5)));
        assert_eq!(backup.lag(7).unwrap().entries, 2);
    }

    #[test]
    fn a_silent_backup_costs_one_wait_and_is_awaited_again_once_it_has_caught_up() {
        let backup = enabled();
        backup.offer_within(checkpoint(1), Duration::ZERO);
        backup.offer_within(checkpoint(2), FOREVER);
        assert_eq!(backup.lag(2).unwrap().missed, 2);
        backup.note_sent(holding(2));
        backup.confirm(holding(2));

        let mut offers = backup.offers();
        std::thread::scope(|scope| {
            scope.spawn(|| backup.offer_within(checkpoint(3), FOREVER));
            futures::executor::block_on(offers.changed()).unwrap();
            assert_eq!(backup.link().as_ref().unwrap().skipped_until, None);
            backup.note_sent(holding(3));
            backup.confirm(holding(3));
        });
        assert_eq!(backup.lag(3).unwrap().missed, 2);
    }
}
