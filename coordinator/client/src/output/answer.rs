//! The answer of a command: data goes to stdout, notes and errors to stderr.

use std::io::{self, Write as _};

use quorate_manual::wrap;
use quorate_report::text::visible;
use quorate_verify::trust::TrustError;

use crate::output::exit::Exit;

/// The output of a command, and its exit code.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The data.
    pub(crate) stdout: String,
    /// Notes for the user, one line each. They are escaped when printed.
    pub(crate) notes: Vec<String>,
    /// The exit code.
    pub(crate) exit: Exit,
}

impl Answer {
    /// Wraps the data at the terminal's width.
    pub(crate) fn wrapped(self) -> Self {
        Self { stdout: wrap::for_stdout(&self.stdout), ..self }
    }

    /// Prints the answer. If the reader closes the pipe early (`| head`), the exit code stays the same.
    pub(crate) fn print(&self) -> Exit {
        for note in &self.notes {
            say(&format!("note: {}", visible(note)));
        }
        let mut stdout = io::stdout().lock();
        match stdout.write_all(self.stdout.as_bytes()).and_then(|()| stdout.flush()) {
            // A reader such as `head` closes the pipe when it has enough.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                say(&format!("error: writing the answer: {error}"));
                Exit::Failed
            }
            _ => self.exit,
        }
    }
}

/// Prints an error with its causes on one line, then a hint.
pub(crate) fn report(error: &anyhow::Error, hint: Option<&str>) {
    let causes: Vec<_> = error.chain().map(ToString::to_string).collect();
    let text = causes.join(": ");
    // An error in a policy shows the place in the file, on lines of its own. Other errors may quote a stranger's text.
    let is_own = error.downcast_ref::<TrustError>().is_some();
    let text = if is_own { text.trim_end().lines().map(visible).collect::<Vec<_>>().join("\n") } else { visible(&text) };
    say(&format!("error: {text}"));
    if let Some(hint) = hint {
        say(&format!("hint: {hint}"));
    }
}

/// Prints a line to stderr. Failures are ignored, since there is nowhere left to report them.
pub(crate) fn say(line: &str) {
    let _ = writeln!(io::stderr(), "{}", wrap::for_stderr(line));
}
