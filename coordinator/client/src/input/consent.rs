//! Asks the user before something signed is sent.

use std::io::{BufRead as _, IsTerminal as _};

use anyhow::Context as _;

/// Shows what would be sent, and asks on a terminal. Elsewhere nobody can answer, which means no. All of it goes to stderr, because
/// stdout may be read by a program.
pub(crate) fn agreed(draft: &str) -> anyhow::Result<bool> {
    eprint!("{}", quorate_manual::wrap::for_stderr(draft));
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return Ok(false);
    }
    eprint!("Send this? [y/N] ");
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer).context("reading the answer")?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
