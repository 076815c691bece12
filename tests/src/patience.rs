//! The time that a test waits for something that must happen.

use std::time::Duration;

/// The longest wait for an expected event. It only ends a test that hangs, so it is far longer than a busy machine needs.
pub const PATIENCE: Duration = Duration::from_mins(5);
