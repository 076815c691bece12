//! Reports the state of all watches: position, last poll and problems. Reads their files, so the node need not run.

use std::fmt::Write as _;
use std::io;
use std::path::Path;

use quorate_engine::doctor::{Finding, Weight};
use serde_json::json;

use super::store::{self, StateFile, StoreError};
use crate::migrate;

/// The version of the JSON format.
const SCHEMA: &str = "quorate-watch-status/v1";

/// The state of all watches in a data folder.
#[derive(Debug)]
pub struct Status {
    watches: Vec<Result<StateFile, StoreError>>,
}

impl Status {
    /// Reads the files of all watches.
    pub fn read(data_dir: &Path) -> io::Result<Self> {
        migrate::check(data_dir).map_err(io::Error::other)?;
        Ok(Self { watches: store::read_all(data_dir)? })
    }

    /// Whether the last poll of every watch succeeded.
    pub fn is_well(&self) -> bool {
        self.watches.iter().all(|watch| watch.as_ref().is_ok_and(|file| file.state.problem.is_none()))
    }

    /// Writes the state as text.
    pub fn render_human(&self) -> String {
        let mut text = String::new();
        if self.watches.is_empty() {
            text.push_str("nothing is watched yet\n");
        }
        for watch in &self.watches {
            // Writing to a string cannot fail.
            let _ = match watch {
                Ok(file) => describe(&mut text, file),
                Err(error) => writeln!(text, "failing  {}", explain(error)),
            };
        }
        text
    }

    /// Writes the state as JSON.
    pub fn render_json(&self) -> String {
        let view = |watch: &Result<StateFile, StoreError>| match watch {
            Ok(StateFile { watched, state, .. }) => json!({
                "kind": watched.kind, "address": watched.address, "suite": watched.suite,
                "ok": state.problem.is_none(), "cursor": state.position, "began": state.began,
                "polledAt": state.polled_at, "succeededAt": state.succeeded_at, "failures": state.failures,
                "problem": state.problem, "queued": state.queued, "owed": state.owed.len(), "remarks": state.remarks,
            }),
            Err(error) => json!({ "ok": false, "damaged": error.path(), "error": explain(error) }),
        };
        json!({ "schema": SCHEMA, "ok": self.is_well(), "watches": self.watches.iter().map(view).collect::<Vec<_>>() }).to_string()
    }

    /// One finding per watch for `doctor`.
    pub fn findings(&self) -> Vec<Finding> {
        let finding = |watch: &Result<StateFile, StoreError>| {
            let found = match watch {
                Ok(file) => match &file.state.problem {
                    None => Ok(headline(file)),
                    Some(problem) => Err(format!("{}: {}", headline(file), problem.words)),
                },
                Err(error) => Err(explain(error)),
            };
            Finding { need: "watch", weight: Weight::Optional, found, install: None, why: "finds new releases automatically" }
        };
        self.watches.iter().map(finding).collect()
    }
}

/// An error and its cause in one line.
pub(super) fn explain(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

fn headline(file: &StateFile) -> String {
    let suite = file.watched.suite.as_ref().map_or_else(String::new, |suite| format!(" {suite}"));
    format!("{} {}{suite}", file.watched.kind, file.watched.address)
}

fn describe(text: &mut String, file: &StateFile) -> std::fmt::Result {
    let state = &file.state;
    let time = |at: &Option<quorate_proto::Timestamp>| at.map_or_else(|| "never".to_owned(), |at| at.to_string());
    let word = if state.problem.is_none() { "ok     " } else { "failing" };
    writeln!(text, "{word}  {}", headline(file))?;
    let cursor = state.position.as_ref().map_or_else(|| "none (watch list only)".to_owned(), |position| format!("{:.40}", position.token));
    writeln!(
        text,
        "         cursor {cursor}, since {}; {} files queued, {} packages postponed",
        state.began,
        state.queued,
        state.owed.len()
    )?;
    writeln!(text, "         last poll {}, last without a problem {}", time(&state.polled_at), time(&state.succeeded_at))?;
    if let Some(problem) = &state.problem {
        let hold = problem.not_before.map_or_else(String::new, |at| format!("; not before {at}"));
        writeln!(text, "         {} failures: {}{hold}", state.failures, problem.words)?;
    }
    for remark in &state.remarks {
        writeln!(text, "         {}: {}", remark.at, remark.words)?;
    }
    Ok(())
}
