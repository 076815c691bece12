//! Prints a list as text and as JSON lines.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_report::text::{Paint, count, json_line, plain};
use quorate_tally::{Disposition, State};
use serde::Serialize;

use super::list::{AffectedArtifact, AffectedResult, List};
use crate::output::answer::Answer;
use crate::output::format::Format;
use crate::output::render::{artifact_heading, line};
use crate::output::view::SCHEMA_VERSION;

/// One line of JSON: a signed result about an affected artifact, or the summary at the end.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "camelCase")]
enum LineView<'a> {
    Affected {
        schema_version: u32,
        artifact: &'a ArtifactId,
        state: State,
        #[serde(flatten)]
        result: &'a AffectedResult,
        #[serde(skip_serializing_if = "<[_]>::is_empty")]
        path: &'a [ArtifactId],
    },
    Summary {
        schema_version: u32,
        exit: u8,
        policy: Digest,
        artifacts: usize,
        rows: usize,
        refused: &'a BTreeMap<String, usize>,
        unchecked: usize,
        truncated: bool,
    },
}

impl List {
    pub(super) fn answer(&self, format: Format, paint: Paint) -> Answer {
        let stdout = match format {
            Format::Human => self.human(paint),
            Format::Json => self.json(),
        };
        Answer { stdout, notes: self.notes(), exit: self.exit() }
    }

    /// One line for each signed result, and a summary.
    pub(crate) fn json(&self) -> String {
        let rows = self.artifacts.iter().flat_map(|affected| {
            let AffectedArtifact { artifact, state, path, results, .. } = affected;
            let line = |result| LineView::Affected { schema_version: SCHEMA_VERSION, artifact, state: *state, result, path };
            results.iter().map(move |result| json_line(&line(result)))
        });
        let summary = LineView::Summary {
            schema_version: SCHEMA_VERSION,
            exit: self.exit().code(),
            policy: self.policy,
            artifacts: self.artifacts.len(),
            rows: self.results(),
            refused: &self.gaps.refused,
            unchecked: self.gaps.unchecked.len(),
            truncated: self.gaps.truncated,
        };
        rows.chain([json_line(&summary)]).collect()
    }

    /// A few lines for each artifact.
    pub(crate) fn human(&self, paint: Paint) -> String {
        let mut text = String::new();
        self.artifacts.iter().for_each(|affected| affected.print(&mut text, paint));
        let last = match self.artifacts.len() {
            0 if self.gaps.are_any() => "no affected artifact was found, but the search is not complete: see the notes".to_owned(),
            0 => "the coordinator's index has no affected artifact".to_owned(),
            artifacts => format!("{} affected, by {}", count(artifacts, "artifact"), count(self.results(), "signed result")),
        };
        let _ = writeln!(text, "{last}");
        text
    }
}

impl AffectedArtifact {
    fn print(&self, text: &mut String, paint: Paint) {
        let Self { artifact, state, disposition, path, results } = self;
        text.push_str(&artifact_heading(*disposition, artifact, paint));
        let remark = if *disposition == Disposition::Met { "; it is affected, but passes until an advisory names it" } else { "" };
        line(text, "state", &format!("{state}{remark}"));
        if !path.is_empty() {
            let steps: Vec<_> = path.iter().map(|step| step.slot.package.to_string()).collect();
            line(text, "through", &format!("{} → this", steps.join(" → ")));
        }
        let mut seen: BTreeMap<(&str, String), BTreeSet<&str>> = BTreeMap::new();
        for result in results {
            for found in &result.matches {
                let shown = found.found.parse().map_or_else(|_| plain(&found.found), Timestamp::to_minute);
                seen.entry((found.place, shown)).or_default().insert(&result.name);
            }
        }
        for ((place, found), names) in seen {
            let names: Vec<_> = names.into_iter().map(plain).collect();
            line(text, place, &format!("{found}  ({})", names.join(", ")));
        }
    }
}
