//! The report of one pass, as JSON and as text.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_proto::{ArtifactId, ArtifactSlot, Digest, NodeId, OperatorId, Timestamp};
use quorate_report::advice::Decision;
use quorate_report::text::plain;
use quorate_tally::{Mark, MarkKind, Policy};
use quorate_tlog::Checkpoint;
use serde::Serialize;

use super::audit::{Audit, AuditError, DrillOutcome};
use super::own::OwnReport;
use crate::output::exit::Exit;
use crate::output::view::SCHEMA_VERSION;

/// Greatest number of marks in the JSON. All of them are counted.
const MARKS_LISTED_MAX: usize = 1_000;

/// Greatest number of marks in the text.
const MARKS_SHOWN: usize = 20;

/// Greatest number of overdue verdicts listed. All of them are counted.
const DUE_LISTED_MAX: usize = 20;

/// The report of one pass. `docs/reference/json.md` describes the JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PassView {
    schema_version: u32,
    command: &'static str,
    exit: u8,
    origin: String,
    pub(super) size: u64,
    root: String,
    results: u64,
    comparisons: u64,
    verdicts: u64,
    other_engines: u64,
    unknown_engines: u64,
    due_count: usize,
    due: Vec<ArtifactId>,
    outdated_count: usize,
    outdated: Vec<Finding>,
    pub(super) views: Vec<OtherCheckpoint>,
    own: Vec<OwnReport>,
    followers: Vec<FollowerView>,
    hidden_drills: usize,
    drills: Vec<DrillView>,
    mark_count: usize,
    marks: Vec<MarkView>,
    findings: Vec<Finding>,
}

/// An operator that may have copied every result.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FollowerView {
    operator: OperatorId,
    name: String,
    tasks: usize,
}

/// An opened drill.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DrillView {
    #[serde(flatten)]
    artifact: ArtifactId,
    reason: String,
    announced: Option<u64>,
    opened: u64,
    /// The reason, if the drill proves nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    void: Option<String>,
}

/// A mark that the log shows.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct MarkView {
    operator: OperatorId,
    name: String,
    node: NodeId,
    kind: MarkKind,
    #[serde(flatten)]
    slot: ArtifactSlot,
    shown_by: Vec<Digest>,
}

/// A checkpoint from another source, compared with the log's.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OtherCheckpoint {
    pub(super) from: String,
    pub(super) size: Option<u64>,
    pub(super) standing: CheckpointRelation,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) why: Option<String>,
}

/// Relation of another checkpoint to the log's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum CheckpointRelation {
    /// The log continues it.
    Consistent,
    /// It is larger than the log that the coordinator serves, so it cannot be checked yet.
    Ahead,
    /// It belongs to another history.
    Contradicts,
    /// The log did not sign it.
    NotOfThisLog,
    /// It could not be fetched or compared.
    Unreadable,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Finding {
    entry: Option<u64>,
    says: String,
}

impl PassView {
    pub(super) fn new(checkpoint: &Checkpoint) -> Self {
        Self {
            schema_version: SCHEMA_VERSION,
            command: "monitor",
            exit: Exit::Met.code(),
            origin: checkpoint.origin().as_str().to_owned(),
            size: checkpoint.size(),
            root: checkpoint.root().to_string(),
            results: 0,
            comparisons: 0,
            verdicts: 0,
            other_engines: 0,
            unknown_engines: 0,
            due_count: 0,
            due: Vec::new(),
            outdated_count: 0,
            outdated: Vec::new(),
            views: Vec::new(),
            own: Vec::new(),
            followers: Vec::new(),
            hidden_drills: 0,
            drills: Vec::new(),
            mark_count: 0,
            marks: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// Adds a violation.
    pub(super) fn find(&mut self, entry: Option<u64>, says: String) {
        self.findings.push(Finding { entry, says });
        self.exit = Exit::Violated.code();
    }

    pub(super) fn count(&mut self, audit: &Audit) {
        self.results = audit.counts.results;
        self.comparisons = audit.counts.comparisons;
        self.verdicts = audit.counts.verdicts;
        self.other_engines = audit.counts.other_engines;
        self.unknown_engines = audit.counts.unknown_engines;
        self.outdated_count = audit.rules.outdated.len();
        let outdated = audit.rules.outdated.values().take(DUE_LISTED_MAX);
        self.outdated = outdated.map(|(entry, says)| Finding { entry: Some(*entry), says: says.clone() }).collect();
        for (entry, says) in &audit.findings {
            self.find(Some(*entry), says.clone());
        }
    }

    /// Adds followers, drills and marks. They concern operators and not the log, so the exit code stays the same.
    pub(super) fn add_operators(&mut self, audit: &mut Audit, names: &Policy, now: Timestamp) -> Result<(), AuditError> {
        let follower = |(operator, tasks): (OperatorId, usize)| FollowerView { operator, name: names.name_of(&operator), tasks };
        self.followers = audit.followers().into_iter().map(follower).collect();
        self.hidden_drills = audit.hidden_drills();
        let drill = |(opened, shows): DrillOutcome<'_>| DrillView {
            artifact: opened.artifact.clone(),
            reason: opened.reason.clone(),
            announced: opened.announcement.map(|place| place.leaf),
            opened: opened.opening.leaf,
            void: shows.err().map(|void| void.to_string()),
        };
        self.drills = audit.drills()?.into_iter().map(drill).collect();
        let marks = audit.marks(now)?;
        self.mark_count = marks.len();
        let mark = |(slot, mark): (ArtifactSlot, Mark)| MarkView {
            operator: mark.operator,
            name: names.name_of(&mark.operator),
            node: mark.node,
            kind: mark.kind,
            slot,
            shown_by: mark.shown_by,
        };
        self.marks = marks.into_iter().take(MARKS_LISTED_MAX).map(mark).collect();
        Ok(())
    }

    /// Adds overdue verdicts.
    pub(super) fn add_overdue(&mut self, due: BTreeSet<ArtifactId>) {
        self.due_count = due.len();
        self.due = due.into_iter().take(DUE_LISTED_MAX).collect();
        self.exit = self.exit().code();
    }

    /// Adds the report on the operator's own results. Missing entries may still arrive; contradictions are violations.
    pub(super) fn add_own(&mut self, report: OwnReport) {
        for says in &report.contradictions {
            self.find(None, says.clone());
        }
        self.own.push(report);
        self.exit = self.exit().code();
    }

    pub(super) fn exit(&self) -> Exit {
        // If all verdicts are by other rules, none was recomputed, and the audit proves nothing about them.
        let all_made = self.unknown_engines == 0 && (self.verdicts == 0 || self.verdicts > self.other_engines);
        let all_there = self.due_count == 0 && self.outdated_count == 0 && self.own.iter().all(|report| report.missing_count == 0);
        match (self.findings.is_empty(), all_made && all_there) {
            (false, _) => Exit::Violated,
            (true, false) => Exit::NotEnoughEvidence,
            (true, true) => Exit::Met,
        }
    }

    pub(super) fn human(&self) -> String {
        let outcome = match self.exit() {
            Exit::Met => Decision::Pass,
            Exit::NotEnoughEvidence => Decision::Hold,
            Exit::Violated => Decision::Fail,
            Exit::Failed => Decision::Error,
        };
        let made = self.verdicts - self.other_engines;
        let mut text = format!(
            "{}  {} at size {}: {} results, {made} of {} verdicts recomputed\n",
            outcome.label(),
            plain(&self.origin),
            self.size,
            self.results,
            self.verdicts
        );
        // Violations come first, then missing items, and last what concerns single operators.
        for finding in &self.findings {
            let at = finding.entry.map_or(String::new(), |entry| format!("entry {entry}: "));
            let _ = writeln!(text, "  {at}{}", plain(&finding.says));
        }
        if self.unknown_engines > 0 {
            let _ = writeln!(
                text,
                "  {} verdicts use rules that this program does not know: a newer release can check them",
                self.unknown_engines
            );
        }
        for finding in &self.outdated {
            let _ = writeln!(text, "  OUTDATED: {}", plain(&finding.says));
        }
        if self.outdated_count > 0 {
            let _ = writeln!(
                text,
                "  {} verdicts are outdated: the coordinator needs an upgrade, or avoids the newer rules",
                self.outdated_count
            );
        }
        for artifact in &self.due {
            let (file, package) = (plain(artifact.slot.file.as_str()), plain(&artifact.slot.package.to_string()));
            let _ = writeln!(text, "  OVERDUE verdict on {file} of {package}, {}", artifact.digest);
        }
        if self.due_count > self.due.len() {
            let _ = writeln!(text, "  and {} more verdicts", self.due_count - self.due.len());
        }
        for report in &self.own {
            let _ = writeln!(text, "  {}", report.words());
        }
        for drill in &self.drills {
            drill.write(&mut text);
        }
        for FollowerView { name, tasks, .. } in &self.followers {
            let _ = writeln!(
                text,
                "WARN  The operator {} may copy other operators: none of its votes on {tasks} files is proven to be independent",
                plain(name)
            );
        }
        for mark in self.marks.iter().take(MARKS_SHOWN) {
            mark.write(&mut text);
        }
        if self.mark_count > MARKS_SHOWN {
            let _ = writeln!(text, "  and {} more warnings", self.mark_count - MARKS_SHOWN);
        }
        for view in &self.views {
            let size = view.size.map_or(String::new(), |size| format!(" (size {size})"));
            let why = view.why.as_ref().map_or(String::new(), |why| format!(": {}", plain(why)));
            let _ = writeln!(text, "  {}{size} {}{why}", plain(&view.from), view.standing.words());
        }
        text
    }
}

impl DrillView {
    fn write(&self, text: &mut String) {
        let (file, package) = (plain(self.artifact.slot.file.as_str()), plain(&self.artifact.slot.package.to_string()));
        let state = self.void.as_ref().map_or_else(
            || format!("{} known to be wrong: {}", self.artifact.digest, plain(&self.reason)),
            |void| format!("void: {}", plain(void)),
        );
        let _ = writeln!(text, "  canary test with {file} of {package}, opened as entry {}; {state}", self.opened);
    }
}

impl MarkView {
    fn write(&self, text: &mut String) {
        let (file, package) = (plain(self.slot.file.as_str()), plain(&self.slot.package.to_string()));
        let shown_by = self.shown_by.last().map_or(String::new(), |digest| format!(", shown by {digest}"));
        let _ = writeln!(text, "WARN  The operator {} {}: {file} of {package}{shown_by}", plain(&self.name), self.kind.meaning());
    }
}

impl CheckpointRelation {
    const fn words(self) -> &'static str {
        match self {
            Self::Consistent => "agrees with the log",
            Self::Ahead => "is newer than the served log, so it cannot be checked yet",
            Self::Contradicts => "CONTRADICTS the log",
            Self::NotOfThisLog => "is not signed by this log",
            Self::Unreadable => "could not be compared",
        }
    }
}
