//! The current time.

use std::time::{Duration, SystemTime};

use quorate_proto::Timestamp;

pub(crate) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now()).whole_seconds()
}

/// Returns how long ago `time` was. A time in the future has no age.
pub(crate) fn age(time: Timestamp) -> Duration {
    SystemTime::from(now()).duration_since(time.into()).unwrap_or_default()
}
