//! Finds out whether requested builds without a tool have tainted a file, for its alert and its page. No verdict says so.

use std::collections::BTreeSet;

use quorate_proto::order::way::ORDERED_WITHOUT;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_report::advice::advise_command;
use quorate_tally::{Policy, taint};
use serde::Serialize;

use crate::store::SlotResults;

/// A file that has code which a quorum of builds without some releases does not give.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Taint {
    #[serde(skip)]
    pub(crate) artifact: ArtifactId,
    /// When the last of those builds was signed.
    #[serde(skip)]
    pub(crate) time: Timestamp,
    /// The releases that the builds went without.
    pub(crate) without: BTreeSet<String>,
    /// The files inside the artifact whose code differs.
    pub(crate) members: BTreeSet<String>,
    /// The command that blocks the artifact.
    pub(crate) command: String,
}

impl Taint {
    /// Decides by the results that stand before the log entry `end`.
    pub(crate) fn before(end: u64, policy: &Policy, artifact: &ArtifactId, found: &SlotResults) -> Option<Self> {
        let results = found.results.iter().filter(|(leaf, ..)| *leaf < end).map(|(_, _, statement)| statement.as_ref());
        // Only a responder knows whether a requested commit is good.
        let without = results.filter(|one| left_out(one).next().is_some() && !one.result().is_of_ordered_commit());
        let differing = taint::evidence(policy, artifact, without, &found.declarations);
        Some(Self {
            artifact: artifact.clone(),
            time: differing.iter().map(|one| one.signed_at()).max()?,
            without: differing.iter().flat_map(|one| left_out(one)).cloned().collect(),
            members: differing.iter().flat_map(|one| taint::foreign_code(one.result())).map(|one| one.member.clone()).collect(),
            command: advise_command(artifact.digest),
        })
    }
}

fn left_out(statement: &VerifiedStatement) -> impl Iterator<Item = &String> {
    statement.result().assists.iter().filter(|assist| assist.name == ORDERED_WITHOUT).map(|assist| &assist.value)
}
