//! The node and its rebuild engine, tested from outside. All suites share one binary, which is linked once.
#![expect(clippy::unwrap_used, reason = "tests")]

mod counted;
mod crates;
mod daemon;
mod debian;
mod environment;
mod git_ladder;
mod peer;
mod pipeline;
mod publish;
mod queue;
mod registries;
mod sandbox;
mod stored;
mod toolchains;
mod trimmed;
mod two_views;
mod watch;
