//! Time limits of the daemons, and assumed times of disk accesses.
//!
//! The constants of the daemons are private. A test compares the values here with the text of their sources.

use std::time::Duration;

/// Time limit of a sync request (`proto/support/gossip/src/behaviour.rs`).
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Largest size of the entries in a sync answer (`proto/support/gossip/src/actor/serve.rs`).
pub const ENTRIES_BYTES_MAX: usize = 1 << 20;

/// Pause before a round of checks (`QUEUE_EVERY` in `node/src/daemon.rs`).
pub const CHECK_ROUND_EVERY: Duration = Duration::from_millis(150);

/// Largest number of checks in a round (`node/src/daemon/work/checks.rs`).
pub const CHECKS_PER_ROUND: usize = 16;

/// Longest time that a batch of the coordinator waits for items (`GROUP_MAX` in `coordinator/src/ingest/writing.rs`).
pub const BATCH_OPEN_MAX: Duration = Duration::from_millis(50);

/// Longest time that the tally waits for a busy writer (`YIELD` in `coordinator/src/verdicts.rs`).
pub const TALLY_WAIT_MAX: Duration = Duration::from_millis(600);

/// Time within which a witness must answer (`coordinator/src/config.rs`).
pub const WITNESS_TIMEOUT: Duration = Duration::from_secs(5);

/// Shortest pause after a round of witnesses without a quorum (`coordinator/src/peers/witnesses.rs`).
pub const WITNESS_RETRY_FIRST: Duration = Duration::from_millis(250);
/// Longest pause after a round of witnesses without a quorum.
pub const WITNESS_RETRY_LAST: Duration = Duration::from_secs(15);

/// Largest number of requests to one witness for one checkpoint (`coordinator/src/peers/witnesses/ask.rs`).
pub const WITNESS_REQUESTS_MAX: u8 = 3;

/// Assumed time of a durable write of a node.
pub const NODE_WRITE: Duration = Duration::from_millis(5);

/// Assumed time to write a batch of the coordinator.
pub const BATCH_WRITE: Duration = Duration::from_millis(15);

/// Assumed time to read the store.
pub const STORE_READ: Duration = Duration::from_millis(2);

/// Assumed time until a node notices a dead connection. libp2p sends a ping every 15 s, and waits 20 s for the answer.
pub const CONNECTION_DEAD_AFTER: Duration = Duration::from_secs(20);

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    #[test]
    fn the_time_limits_are_those_of_the_daemons() {
        let lines = [
            ("proto/support/gossip/src/behaviour.rs", "REQUEST_TIMEOUT: Duration = Duration::from_secs(20);"),
            ("proto/support/gossip/src/actor/serve.rs", "ENTRIES_BYTES_MAX: usize = 1 << 20;"),
            ("node/src/daemon.rs", "QUEUE_EVERY: Duration = Duration::from_millis(150);"),
            ("node/src/daemon/work/checks.rs", "CHECKS_A_ROUND: usize = 16;"),
            ("coordinator/src/ingest/writing.rs", "GROUP_MAX: Duration = Duration::from_millis(50);"),
            ("coordinator/src/verdicts.rs", "YIELD: Duration = Duration::from_millis(600);"),
            ("coordinator/src/config.rs", "5_000"),
            ("coordinator/src/peers/witnesses.rs", "RETRY_FIRST: Duration = Duration::from_millis(250);"),
            ("coordinator/src/peers/witnesses.rs", "RETRY_LAST: Duration = Duration::from_secs(15);"),
            ("coordinator/src/peers/witnesses/ask.rs", "QUESTIONS_MAX: usize = 3;"),
        ];
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for (file, line) in lines {
            let source = std::fs::read_to_string(root.join(file)).unwrap();
            assert!(source.contains(line), "{file} does not contain `{line}`: change the value in tests/sim/src/timing.rs too");
        }
    }
}
