//! Lays out what the entries of all reports for a terminal share: their label, and the limit on equal ones.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::SHOWN_MAX;
use crate::advice::Decision;
use crate::text::{Paint, Tone, count};

/// The indentation of the lines below an entry's first line, which leaves room for the longest label.
pub(super) const INDENT: &str = "      ";

/// Counts the entries without a finding. An outage or a project without lock files gives hundreds of equal ones.
#[derive(Default)]
pub(super) struct PlainEntries<'a>(BTreeMap<(Reverse<Decision>, &'a str, &'a str), usize>);

impl<'a> PlainEntries<'a> {
    /// Counts an entry, and returns whether it is among the first of its kind.
    pub(super) fn admit(&mut self, decision: Decision, label: &'a str, state: &'a str) -> bool {
        let number = self.0.entry((Reverse(decision), label, state)).or_default();
        *number += 1;
        *number <= SHOWN_MAX
    }

    /// Returns one line for each kind of entry that was left out.
    pub(super) fn left_out(self, paint: Paint) -> String {
        let mut text = String::new();
        for ((Reverse(decision), label, state), number) in self.0.into_iter().filter(|(_, number)| *number > SHOWN_MAX) {
            let more = count(number - SHOWN_MAX, "more package");
            let _ = writeln!(text, "{}{more} in the state `{state}`, which `--format csv` lists\n", labelled(decision, label, paint));
        }
        text
    }
}

/// Returns the start of an entry's first line.
pub(super) fn labelled(decision: Decision, label: &str, paint: Paint) -> String {
    let tone = if matches!(decision, Decision::Fail | Decision::Error) { Tone::Bad } else { Tone::Unsure };
    paint.tone(tone, label) + &INDENT[label.len()..]
}
