//! The current time, and the time at which this machine first saw a file.

use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;

pub(crate) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now()).whole_seconds()
}

/// Returns how long ago `time` was. A time in the future has no age.
pub(crate) fn age(time: Timestamp) -> Duration {
    SystemTime::from(now()).duration_since(time.into()).unwrap_or_default()
}

/// Returns when this machine first saw a file, and records the current time if the file is new.
///
/// If the registry states no upload time, the file's cooldown starts at this time.
pub(crate) fn first_seen(cache: &Cache, digest: Digest) -> Timestamp {
    let name = format!("seen-{}", digest.to_hex());
    cache.own_derived(&name).and_then(|text| text.parse().ok()).unwrap_or_else(|| {
        let now = now();
        // A write error is ignored, because its only effect is that the cooldown starts again with the next scan.
        let _ = cache.put_own_derived(&name, &[now.to_string().as_bytes()]);
        now
    })
}
