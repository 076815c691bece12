//! The gate's clock.

use std::time::SystemTime;

use quorate_proto::Timestamp;

/// The time now, in whole seconds.
pub(crate) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now()).whole_seconds()
}
