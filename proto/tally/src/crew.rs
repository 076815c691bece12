//! Shares out releases in a large network: who builds at once, who steps in later, and when nobody else has to.
//!
//! Rendezvous hashing puts the operators in an order for each package. The first ones are its **crew**. Everybody else stands by, and
//! believes only operators who come earlier in that order. So votes out of turn keep nobody from building.
//!
//! Out of scope: queues and clocks. Implements `docs/spec/network.md`, section "Sharing the work".

mod answers;

use std::time::Duration;

use quorate_proto::{Digest, FileName, OperatorId, Purl};
use serde::{Deserialize, Serialize};

use crate::groups::Side;
use crate::policy::Policy;
use crate::quorum::Quorum;
pub use answers::{Answers, Release};

/// Operators in a crew beyond a quorum.
pub const MARGIN: usize = 2;

/// How long a release with a quorum is kept in mind, in case somebody dissents.
pub const DISSENT_WITHIN: Duration = Duration::from_hours(72);

/// The rules by which one operator takes its share.
#[derive(Clone, Copy, Debug)]
pub struct Sharing<'p> {
    /// The policy with the network's operators.
    pub policy: &'p Policy,
    /// The value of the network's [beacon](quorate_proto::beacon).
    pub beacon: Digest,
    /// The time that each wave of operators gets before the next one steps in.
    pub deadline: Duration,
}

/// What an operator that stands by waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standby {
    /// The end of the time of those before it.
    Turn,
    /// A dissent from the quorum that exists.
    Dissent,
}

/// What an operator does about a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    /// It builds now.
    Build,
    /// It asks again after this time, or as soon as the release is [disputed](Answers::disputed).
    StandBy(Standby, Duration),
    /// Nothing any more.
    Done,
}

/// The operators in their order for one package.
#[derive(Clone, Debug)]
pub struct Roster {
    /// All operators.
    pub order: Vec<OperatorId>,
    /// How many of them are the crew.
    pub crew: usize,
}

impl Sharing<'_> {
    /// The order for a package, or `None` if its crew would be more than half of all operators. Then everybody builds.
    ///
    /// Version and file name play no part, because a publisher chooses them.
    pub fn roster(&self, package: &Purl) -> Option<Roster> {
        let name = format!("{}/{}/{}", package.package_type(), package.namespace(), package.name());
        let score = |operator: &OperatorId| {
            Digest::of(&[b"quorate-crew/v1\0".as_slice(), self.beacon.as_bytes(), operator.as_bytes(), name.as_bytes()].concat())
        };
        let mut order: Vec<_> = self.policy.enrolled().iter().copied().collect();
        order.sort_by_cached_key(score);
        let most = (order.len() / 2).saturating_sub(MARGIN);
        let quorum = (1..=most).find(|count| self.is_quorum(package, &order[..*count]))?;
        Some(Roster { order, crew: quorum + MARGIN })
    }

    /// Decides about a release, or one file of it. `waited` is what the last decision said to wait for. Pass the answers that are
    /// [counted](Answers::counted).
    pub fn duty(&self, own: OperatorId, (package, file): (&Purl, Option<&FileName>), waited: Option<Standby>, answers: &Answers) -> Duty {
        let release = Release::of(package);
        if answers.is_disputed(release) {
            return Duty::Build;
        }
        if waited == Some(Standby::Dissent) {
            return Duty::Done;
        }
        let Some(Roster { order, crew }) = self.roster(package) else { return Duty::Build };
        let Some(place) = order.iter().position(|operator| *operator == own).filter(|place| *place >= crew) else { return Duty::Build };
        // A failure may be that of a machine, and would hide a hijack. So it takes as many as a whole crew.
        let is_settled = |(confirms, agreeing): (bool, Vec<OperatorId>)| {
            let earlier: Vec<_> = agreeing.into_iter().filter(|operator| order[..place].contains(operator)).collect();
            (confirms || earlier.len() >= crew) && self.is_quorum(package, &earlier)
        };
        match waited {
            _ if answers.agreeing(release, file).any(is_settled) => Duty::StandBy(Standby::Dissent, DISSENT_WITHIN),
            // Each wave is as large as all before it together.
            None => Duty::StandBy(Standby::Turn, self.deadline * ((place / crew).ilog2() + 1)),
            Some(_) => Duty::Build,
        }
    }

    fn is_quorum(&self, package: &Purl, operators: &[OperatorId]) -> bool {
        let mut side = Side::empty(self.policy.seats());
        let seats = self.policy.voters().iter().enumerate().filter(|(_, voter)| operators.contains(&voter.operator));
        seats.for_each(|(seat, _)| side.add(seat));
        Quorum::of(self.policy, self.policy.rules_for(package)).holds(&side)
    }
}
