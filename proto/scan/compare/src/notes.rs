//! Stores small facts about remote hosts in the cache. A machine that loses a note behaves like one with a new cache.

use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_registries::secret::redacted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// How long a host must keep refusing a request before the refusal is treated as permanent.
///
/// The host must also refuse at least [`SIGHTINGS_MIN`] times, so that two short outages a day apart are not enough.
const LASTING: Duration = Duration::from_hours(24);
const SIGHTINGS_MIN: u32 = 4;
/// If a host refuses the same request twice within this time, it counts as one refusal.
const SIGHTINGS_APART: Duration = Duration::from_hours(1);

/// The cache entry for one fact. Each operating system user has separate entries.
pub(crate) struct Note<'a> {
    cache: &'a Cache,
    name: String,
}

/// An unbroken series of refused requests to one URL: the times of the first and last counted refusals, and their number.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Refusals {
    first: Timestamp,
    last: Timestamp,
    count: u32,
}

impl<'a> Note<'a> {
    /// Returns the note of the given `kind` about `subject`, which is a URL or a name.
    pub(crate) fn of(cache: &'a Cache, kind: &'static str, subject: &str) -> Self {
        let subject = Digest::of(redacted(subject).as_bytes()).to_hex();
        Self { cache, name: format!("{kind}-{}-{subject}", quorate_registries::owner::user_id()) }
    }

    pub(crate) fn read<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&self.cache.own_derived_bytes(&self.name)?).ok()
    }

    pub(crate) fn write(&self, fact: &impl Serialize) {
        let written = serde_json::to_vec(fact).map_err(Into::into).and_then(|bytes| self.cache.put_own_derived(&self.name, &[&bytes]));
        if let Err(error) = written {
            tracing::warn!(%error, file = self.name, "cannot write to the cache");
        }
    }

    pub(crate) fn remove(&self) {
        // The error is ignored because the note usually does not exist.
        let _ = std::fs::remove_file(self.cache.derived(&self.name));
    }

    /// Records a refusal, and returns whether refusals have been seen often enough, and for long enough, to be treated as permanent.
    ///
    /// When a request succeeds, the caller must [remove](Self::remove) the note to reset the count.
    pub(crate) fn count_refusal(&self, now: Timestamp) -> bool {
        // Refusals from the future were seen while the clock was ahead, and would keep all later ones from counting.
        let refusals = match self.read::<Refusals>().filter(|known| known.last <= now.plus(SIGHTINGS_APART)) {
            Some(known) if now < known.last.plus(SIGHTINGS_APART) => known,
            Some(known) => Refusals { last: now, count: known.count.saturating_add(1), ..known },
            None => Refusals { first: now, last: now, count: 1 },
        };
        self.write(&refusals);
        refusals.count >= SIGHTINGS_MIN && refusals.first.plus(LASTING) <= now
    }
}

pub(crate) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}
