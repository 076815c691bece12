//! Assesses a single result under a policy's rules and the vouches in force.
//!
//! The tally assesses signed results, and a [local scan](crate::local) assesses its own unsigned one. Both pass a [`ResultView`] to an
//! [`Assessor`], so they cannot disagree about what a result means. The assessor's methods for package vouches are in `clearing.rs`, and
//! those for accounts in `finding.rs`.

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::comparison::Anomaly;
use quorate_proto::result::{Assist, Outcome, Source};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Timestamp};

use crate::ballot::Ballot;
use crate::in_force::InForce;
use crate::policy::Rules;

/// The parts of a result that decide what it says about a file. It has no signer and no position in a feed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResultView<'r> {
    pub(crate) artifact: &'r ArtifactId,
    pub(crate) outcome: &'r Outcome,
    pub(crate) source: Option<&'r Source>,
    pub(crate) account: Option<&'r Account>,
    pub(crate) anomalies: &'r [Anomaly],
    pub(crate) assists: &'r [Assist],
    /// The time of the upload, according to the registry.
    pub(crate) published_at: Option<Timestamp>,
    /// The time at which the examination ended.
    pub(crate) finished_at: Timestamp,
}

/// The rules and vouches that apply to the results about one file.
#[derive(Clone, Copy)]
pub(crate) struct Assessor<'c> {
    pub(crate) rules: &'c Rules,
    pub(crate) in_force: &'c InForce<'c>,
    /// The time at which vouches must be valid.
    pub(crate) as_of: Option<Timestamp>,
}

impl<'r> From<&'r VerifiedStatement> for ResultView<'r> {
    fn from(statement: &'r VerifiedStatement) -> Self {
        let result = statement.result();
        Self {
            artifact: statement.artifact(),
            outcome: &result.outcome,
            source: result.source.as_ref(),
            account: result.account.as_deref(),
            anomalies: &result.anomalies,
            assists: &result.assists,
            published_at: result.registry.published_at,
            finished_at: result.finished_at,
        }
    }
}

impl Assessor<'_> {
    /// The ballot of a result, whatever its grade is.
    pub(crate) fn ballot(&self, result: ResultView<'_>) -> Ballot {
        match self.rules.ballot(self.in_force.engine, result, self.as_of) {
            objected @ Ballot::NotCounted { .. } => objected,
            _ if self.accepted_move(result).is_some() => Ballot::Unverified { reason: Conclusion::NewRepository.name().to_owned() },
            ballot => ballot,
        }
    }
}
