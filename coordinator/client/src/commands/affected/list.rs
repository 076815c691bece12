//! The answer to a question about an incident: the affected artifacts, and the signed results that show it.
//!
//! Everything in a [`List`] is verified. Outputs, advisories and reports are made from it, and need nothing else.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_report::text::count;
use quorate_tally::{Disposition, State};
use quorate_verify::session::Session;
use serde::Serialize;

use super::query::QueryError;
use crate::input::criteria::{Criteria, Match};
use crate::output::exit::Exit;

/// The answer to a question.
#[derive(Clone, Debug)]
pub(crate) struct List {
    /// The question in words, such as `tool xz-utils@5.6.0, since 2026-01-31 00:00 UTC`.
    pub(crate) question: String,
    pub(crate) criteria: Criteria,
    /// Whether what was built with an affected artifact is affected too.
    pub(crate) follows_builds: bool,
    /// When it was asked.
    pub(crate) asked_at: Timestamp,
    /// The policy that says whose results count.
    pub(crate) policy: Digest,
    /// The affected artifacts, in the order of their packages and files.
    pub(crate) artifacts: Vec<AffectedArtifact>,
    /// What the list may lack.
    pub(crate) gaps: Gaps,
    /// Further notes for the user, one line each.
    pub(crate) notes: Vec<String>,
}

/// An affected artifact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AffectedArtifact {
    pub(crate) artifact: ArtifactId,
    pub(crate) state: State,
    /// What the user's policy says about the artifact today.
    pub(crate) disposition: Disposition,
    /// The affected artifacts between the question and this one. The first matches the question, and each was used by the build of
    /// the next; the last one by the build of this artifact. Empty: this artifact matches the question itself.
    pub(crate) path: Vec<ArtifactId>,
    /// The signed results that show it, at least one.
    pub(crate) results: BTreeSet<AffectedResult>,
}

/// A signed result that shows that an artifact is affected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AffectedResult {
    pub(crate) operator: OperatorId,
    /// The operator's name in the policy.
    pub(crate) name: String,
    pub(crate) node: NodeId,
    pub(crate) finished_at: Timestamp,
    /// Digest of the result's envelope.
    pub(crate) result: Digest,
    /// The outcome's class, such as `identical`.
    pub(crate) class: &'static str,
    /// Digest of the provenance's envelope.
    pub(crate) provenance: Option<Digest>,
    /// The parts of the evidence that matched.
    pub(crate) matches: BTreeSet<Match>,
    /// The source package of Debian that was built.
    #[serde(skip)]
    pub(crate) source_package: Option<Purl>,
}

/// What a list may lack.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gaps {
    /// Rows of the coordinator that are wrong, by reason.
    pub(crate) refused: BTreeMap<String, usize>,
    /// The artifacts of rows whose evidence is not available, one for each row.
    pub(crate) unchecked: Vec<ArtifactId>,
    /// Whether the coordinator has found more than it returned.
    pub(crate) truncated: bool,
    /// Whether a part of the question has no answer: the coordinator does not know the name, or a file does not say enough.
    pub(crate) unknown: bool,
}

/// The reason for not listing a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RowFault {
    /// The row is wrong.
    Refused(String),
    /// The evidence is not available.
    Unchecked,
}

impl List {
    pub(super) fn empty(session: &Session, criteria: Criteria) -> Self {
        Self {
            question: criteria.to_string(),
            criteria,
            follows_builds: false,
            asked_at: session.times.clock,
            policy: session.trust.policy.digest(),
            artifacts: Vec::new(),
            gaps: Gaps::default(),
            notes: Vec::new(),
        }
    }

    /// The answer to a question about something that the coordinator does not know. Other errors are returned.
    pub(crate) fn of_unknown(session: &Session, error: QueryError) -> Result<Self, QueryError> {
        if !error.is_unknown() {
            return Err(error);
        }
        let notes = [Some(error.to_string()), error.hint()].into_iter().flatten().collect();
        Ok(Self { gaps: Gaps { unknown: true, ..Gaps::default() }, notes, ..Self::empty(session, Criteria::default()) })
    }

    /// Number of signed results in the list.
    pub(crate) fn results(&self) -> usize {
        self.artifacts.iter().map(|affected| affected.results.len()).sum()
    }

    /// Only complete evidence can show that nothing is affected. Otherwise the command has failed, even without a match.
    pub(crate) fn exit(&self) -> Exit {
        if !self.artifacts.is_empty() {
            Exit::Violated
        } else if self.gaps.are_any() {
            Exit::Failed
        } else {
            Exit::Met
        }
    }

    /// All notes for the user, those about gaps included.
    pub(crate) fn notes(&self) -> Vec<String> {
        self.notes.iter().cloned().chain(self.gaps.notes()).collect()
    }
}

impl Gaps {
    /// Whether more may be affected than the list has. What is refused is not.
    pub(crate) fn are_any(&self) -> bool {
        self.unknown || !self.unchecked.is_empty() || self.truncated
    }

    pub(super) fn add(&mut self, artifact: ArtifactId, fault: RowFault) {
        match fault {
            RowFault::Refused(reason) => *self.refused.entry(reason).or_default() += 1,
            RowFault::Unchecked => self.unchecked.push(artifact),
        }
    }

    fn notes(&self) -> Vec<String> {
        let refused = self.refused.iter().map(|(reason, rows)| format!("{} from the coordinator refused: {reason}", count(*rows, "row")));
        let unchecked = (!self.unchecked.is_empty())
            .then(|| format!("{} could not be checked: the evidence is not available", count(self.unchecked.len(), "row")));
        let truncated = "there may be more: the coordinator lacks evidence of some builds, or has more results than it returned";
        let truncated = self.truncated.then(|| truncated.to_owned());
        refused.chain(unchecked).chain(truncated).collect()
    }
}
