//! Prints the warnings and log messages of the libraries on standard error.

use std::io::IsTerminal as _;

use tracing_subscriber::EnvFilter;

/// Starts logging. `RUST_LOG` selects the messages, and `default_filter` applies if it is not set.
pub(crate) fn start(default_filter: &str) {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| default_filter.into());
    let messages = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    messages.with_ansi(std::io::stderr().is_terminal()).with_target(false).init();
}
