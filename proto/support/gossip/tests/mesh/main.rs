//! Tests of the mesh with real swarms on loopback. `tests/sim` tests the sync state machine in a simulated network.
#![expect(clippy::unwrap_used, reason = "tests")]

mod author;
mod bad_input;
mod comparisons;
mod economy;
mod memory;
mod neighbours;
mod notices;
mod proxy;
mod relays;
mod routing;
mod slow_reader;
mod swarms;
mod vectors;
