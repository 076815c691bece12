//! Wall clock time for what outlives the process, such as the peer book and bans, and for peers that ask for it.

use std::time::SystemTime;

/// Seconds since the Unix epoch; 0 if the clock is set to an earlier time.
pub(crate) fn unix_seconds() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}
