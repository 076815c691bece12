//! The node and its rebuild engine, tested from outside. All suites share one binary, which is linked once.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests, which start programs of their own choice")]

mod counted;
mod crates;
mod daemon;
mod debian;
mod definition;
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
