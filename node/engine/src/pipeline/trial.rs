//! The record of one attempt to build a source. Does no I/O.

use std::path::Path;

use quorate_inspect::rebuilt;
use quorate_inspect::source::Candidate;
use quorate_proto::Digest;
use quorate_proto::build_witness::Intermediates;
use quorate_proto::comparison::Anomaly;
use quorate_proto::result::{Assist, Outcome, Source};

use crate::build_dir::{Cause, Failure, is_look_up};
use crate::ecosystem::{Described, LEFT_OUT_STEP, assist};
use crate::fetch::Inputs;
use crate::rebuild::Built;

/// Longest text about a failed attempt.
const FAILURE_CHARS_MAX: usize = 300;
/// The name of an assist that reports parts which a source references but does not contain.
const INCOMPLETE_SOURCE: &str = "incomplete-source";

/// One attempt to build a candidate, with its outcome.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub(super) source: Source,
    pub(super) fetched_from: Option<String>,
    pub(super) described: Described,
    pub(super) inputs: Inputs,
    pub(super) built: Option<Built>,
    pub(super) outcome: Outcome,
    /// The cause that ended the build, if it gave no file.
    pub(super) cause: Option<Cause>,
    pub(super) anomalies: Vec<Anomaly>,
    pub(super) report: Option<Vec<u8>>,
    pub(super) assists: Vec<Assist>,
    pub(super) violations: Vec<String>,
    /// Intermediate files of the build, which nobody publishes.
    pub(super) intermediates: Option<Intermediates>,
    /// Stands for all that the build depends on besides its source, if the ecosystem can tell.
    pub(super) recipe: Option<Digest>,
}

impl Trial {
    /// Begins an attempt with the package in the candidate's own folder.
    pub(super) fn of(candidate: &Candidate) -> Self {
        Self::in_folder(candidate, candidate.directory.as_deref().unwrap_or(Path::new("")))
    }

    /// Begins an attempt with the package in `folder` of the candidate.
    pub(super) fn in_folder(candidate: &Candidate, folder: &Path) -> Self {
        let reason = "the commit references it but does not contain it, so the build ran without it";
        let lacks = candidate.lacks.iter().map(|lack| assist(INCOMPLETE_SOURCE, &lack.to_string(), reason));
        let directory = Some(folder.to_string_lossy().into_owned()).filter(|folder| !folder.is_empty());
        Self {
            source: Source { directory, ..candidate.source.clone() },
            fetched_from: candidate.fetched_from.clone(),
            described: Described::default(),
            inputs: Inputs::default(),
            built: None,
            outcome: Outcome::SourceUnavailable { summary: String::new() },
            cause: None,
            anomalies: Vec::new(),
            report: None,
            assists: lacks.collect(),
            violations: Vec::new(),
            intermediates: None,
            recipe: None,
        }
    }

    /// The digest of an ecosystem's recipe together with the outcome of the fetch.
    pub(super) fn with_inputs(&self, recipe: &str) -> Digest {
        let files: Vec<_> = self.inputs.files.iter().map(|(name, file)| (name, file.digest)).collect();
        Digest::of(format!("{:?}", (recipe, files, &self.violations)).as_bytes())
    }

    /// The earlier attempt with the same recipe.
    pub(super) fn repeated<'a>(&self, earlier: &'a [Self]) -> Option<&'a Self> {
        earlier.iter().find(|one| self.recipe.is_some() && one.recipe == self.recipe)
    }

    pub(super) fn take(&mut self, inputs: Inputs) {
        self.violations.extend(inputs.violations.iter().cloned());
        if !inputs.unfiltered.is_empty() {
            let reason = "no moment of upload is known or kept to, so newer build tools could not be left out".to_owned();
            self.assists.push(Assist { name: "unfiltered-registry".to_owned(), value: inputs.unfiltered.join(" "), reason });
        }
        self.inputs = inputs;
    }

    /// Records a failure. If the build tried to leave the sandbox, it is reported as a violation and not as a failed build.
    pub(super) fn failed(mut self, failure: Failure) -> Self {
        self.violations.extend(failure.violations);
        self.cause = Some(failure.cause);
        let lacks = self.assists.iter().filter(|assist| assist.name == INCOMPLETE_SOURCE);
        let lacks: String = lacks.flat_map(|lack| ["\n", lack.value.as_str()]).collect();
        let (phase, summary) = (failure.phase, failure.summary + &lacks);
        self.outcome = if self.violations.is_empty() {
            Outcome::BuildFailed { phase, summary }
        } else if self.violations.iter().all(|violation| is_look_up(violation)) {
            Outcome::BuildFailed { phase, summary: format!("the build looked for a server, and builds have no network\n{summary}") }
        } else {
            Outcome::SandboxViolation { phase, summary: format!("{}\n{summary}", self.violations.join("; ")) }
        };
        self
    }

    pub(super) fn compared(mut self, built: Built, compared: rebuilt::Comparison) -> Self {
        self.violations.extend(built.violations.iter().cloned());
        self.assists.extend(built.assists.iter().cloned());
        self.assists.retain(|assist| assist.name != LEFT_OUT_STEP || !compared.outcome.reproduces());
        let is_built = compared.outcome.rebuilt().is_some();
        self.built = Some(built).filter(|_| is_built);
        self.intermediates = self.intermediates.take().filter(|_| is_built);
        self.outcome = compared.outcome;
        self.anomalies = compared.anomalies;
        self.report = compared.report;
        self
    }

    /// The phase and the reason of a failure, in a few words.
    pub(super) fn failure(&self) -> Option<String> {
        let (Outcome::BuildFailed { phase, summary } | Outcome::SandboxViolation { phase, summary }) = &self.outcome else { return None };
        Some(format!("{phase}: {summary}").chars().take(FAILURE_CHARS_MAX).collect())
    }

    /// Whether this attempt reached a later phase with the same source, or a file with fewer differences. It tells more.
    pub(super) fn got_further(&self, other: &Self) -> bool {
        self.source == other.source
            && match (&self.outcome, &other.outcome) {
                (Outcome::BuildFailed { phase, .. }, Outcome::BuildFailed { phase: reached, .. })
                | (Outcome::SandboxViolation { phase, .. }, Outcome::SandboxViolation { phase: reached, .. }) => phase > reached,
                (Outcome::Different { differences, .. }, Outcome::Different { differences: others, .. }) => {
                    differences.count < others.count
                }
                _ => false,
            }
    }

    /// Whether it has built this source, in whichever folder, to another file than the published one.
    pub(super) fn differs_with(&self, source: &Source) -> bool {
        matches!(self.outcome, Outcome::Different { .. }) && (&self.source.uri, &self.source.commit) == (&source.uri, &source.commit)
    }

    pub(super) fn description(&self) -> String {
        let commit = self.source.commit.as_deref().map_or_default(|commit| format!(" at {commit}"));
        format!("{}{commit}", self.source.uri)
    }
}
