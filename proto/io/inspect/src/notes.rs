//! Small facts about other hosts that the node keeps in its cache. Losing one only makes the node ask or wait again.

use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_registries::secret::redacted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// How long a refusal must last until it counts as an answer, and how often it must be seen. Two short outages are not enough.
const LASTING: Duration = Duration::from_hours(24);
const SIGHTINGS_MIN: u32 = 4;
/// Refusals that are nearer to each other count as one.
const SIGHTINGS_APART: Duration = Duration::from_hours(1);

/// The place of one fact. Each user has their own.
pub(crate) struct Note<'a> {
    cache: &'a Cache,
    name: String,
}

/// How long an address has refused, without an answer in between.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Refusals {
    first: Timestamp,
    last: Timestamp,
    count: u32,
}

impl<'a> Note<'a> {
    /// The fact of this kind about an address or a name.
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
        // Mostly there is none.
        let _ = std::fs::remove_file(self.cache.derived(&self.name));
    }

    /// Counts a refusal. Returns whether the refusals have lasted for a day. An answer must [remove](Self::remove) the note.
    pub(crate) fn count_refusal(&self, now: Timestamp) -> bool {
        let refusals = match self.read::<Refusals>() {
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
