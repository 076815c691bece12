//! The simulator: runs the real code of Quorate on a simulated network and clock.
//!
//! A run depends only on its scenario, its seed and its size. At the end certain promises must hold. Each promise is a function whose
//! name is the promise ([`invariants`] and the scenarios). After a broken promise the simulator prints the command that repeats the run.
//! Failed runs are listed in `seeds/failed.txt`, and a test repeats them.
//!
//! # Real
//!
//! The code that the daemons run makes every decision, with real keys, certificates, signatures and statements:
//!
//! - verifying items, the chain of a feed, proofs of two histories, commit and reveal, and the choice of build witnesses to
//!   check (`quorate-proto`);
//! - feed sync with its timers, rate limits, and the rules for passing items on and for blaming peers (`quorate-gossip`);
//! - the tally with its grades and marks, and the sharing of releases (`quorate-tally`);
//! - trees, tiles, checkpoints, proofs, quorums, and witnesses that store their state before they cosign (`quorate-tlog`).
//!
//! # Modelled
//!
//! - **Gossip** sends each new item over all connections of a random graph, with about eight connections per node. Honest nodes can reach
//!   each other without the dishonest ones. The model has none of gossipsub's mesh, scores and repeated announcements, so a lost message is
//!   not announced again.
//! - **The network** draws the delay of each message. Messages do not share bandwidth: each one gets 100 or 10 Mbit/s.
//!   - On streams (`speed`, `crowd`, `flood`, `joiner`, `halves`, `parrots`, `crews`) a lost message is sent again after 200 ms. The pause doubles
//!     with each loss, and later messages wait.
//!   - In half of the runs of `storm` and `views`, messages are lost for good, delivered twice and reordered.
//! - **Disks**: a durable write takes 5 ms at a node, and 15 ms per batch at the coordinator. It always succeeds. Writes that fail halfway
//!   are tested by `coordinator/src/store/faults.rs`.
//! - **The code around the real code** follows the daemons. A test compares the time limits in [`timing`] with the daemons' sources.
//! - **Builds** take 5 to 90 s and leave 40 files. In seven tasks of ten, all builders get the same files except for one. In the
//!   others, no two builders have a file in common.
//! - **Addresses** of peers are not exchanged. Every node knows its connections from the start.
//! - **Computing takes no time.** `docs/benchmarks.md` has the real times.
//!
//! # Limits
//!
//! A successful seed says nothing about the next one. Attackers have the roles in [`roles`] and do not work together, except for the
//! two trees of `views` and the colluders of [`comparisons`].
//!
//! Proofs of two histories arrive within seconds after a connection was lost and made again, because peers ask
//! each other when they connect. Connections that survive a short split ask every 30 s.
//!
//! # Reading order
//!
//! 1. The basis: [`random`], [`schedule`], [`network`], [`timing`].
//! 2. The nodes: [`roles`], [`node`], [`store`], [`items`].
//! 3. The log: [`log`], [`witness`], [`cosigning`], [`coordinator`].
//! 4. The [`task`]s, and the [`audit`] that detects cheaters.
//! 5. The [`world`], the [`invariants`] and the scenarios ([`scenario`]).
//! 6. Source [`comparisons`] and the [`week`] of a whole registry, which have small worlds of their own.

pub mod audit;
pub mod comparisons;
pub mod coordinator;
pub mod cosigning;
pub mod failed_runs;
pub mod invariants;
pub mod items;
pub mod log;
pub mod measurements;
pub mod network;
pub mod node;
pub mod random;
pub mod roles;
pub mod scenario;
pub mod schedule;
pub mod store;
pub mod task;
pub mod timing;
pub mod week;
pub mod witness;
pub mod world;
