//! Clearing: holds the package vouches in force against the results about a file, and proposes the vouch that is missing.
//!
//! Implements `docs/spec/tally.md`, section "Package approvals".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::declaration::{Declaration, VerifiedDeclaration, VouchedMember};
use quorate_proto::result::Outcome;
use quorate_proto::track_record::{TrackRecord, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, Purl, Timestamp};
use serde::Serialize;

use crate::assessor::{Assessor, ResultView};
use crate::ballot::{Ballot, Vote};
use crate::count::Case;
use crate::groups::Side;
use crate::in_force::InForce;
use crate::policy::{Policy, Rules};
use crate::quorum::Quorum;
use crate::review::{Item, Obstacle, departure_items, items, other_repository};
use crate::state::State;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// A package vouch, from the policy or from a declaration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms<'c> {
    pub(crate) id: &'c str,
    /// The envelope digest of the declaration.
    pub(crate) by: Option<Digest>,
    pub(crate) until: Option<Timestamp>,
    pub(crate) members: &'c [VouchedMember],
    pub(crate) repository: Option<&'c str>,
    pub(crate) digest: Option<Digest>,
}

/// What a reviewer would have to vouch for, besides the vouches in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "clears", rename_all = "kebab-case")]
pub enum Proposal {
    /// Members and a repository, in all releases of the package.
    Releases {
        /// The members that no vouch covers yet.
        members: Vec<VouchedMember>,
        /// The repository that no vouch accepts yet.
        repository: Option<String>,
    },
    /// This file as a whole, and no other.
    File {
        /// Why it cannot hold for other releases.
        because: Obstacle,
    },
}

impl Terms<'_> {
    fn covers(&self, item: &Item) -> bool {
        match item {
            Item::Member(found) => self.members.iter().any(|member| member.covers(found)),
            Item::Repository(address) => self.repository.is_some_and(|accepted| accepted.eq_ignore_ascii_case(address)),
        }
    }
}

impl Policy {
    /// The new repositories that vouches accept at a time, each with its package. Nodes look for releases there.
    pub fn accepted_moves(&self, declarations: &[Arc<VerifiedDeclaration>], now: Timestamp) -> Vec<(Purl, String)> {
        let retracted = |one: &Arc<VerifiedDeclaration>| match one.declaration() {
            Declaration::Retraction(back) => Some((back.statement, back.signer)),
            _ => None,
        };
        let retracted: BTreeSet<_> = declarations.iter().filter_map(retracted).collect();
        let standing =
            declarations.iter().filter(|one| self.hears(one.declaration()) && !retracted.contains(&(one.digest(), one.signer())));
        let signed = standing.filter_map(|one| match one.declaration() {
            Declaration::PackageVouch(vouch) => Some((&vouch.package, vouch.repository.as_ref()?, vouch.until)),
            _ => None,
        });
        let valid = self.own_moves().chain(signed).filter(|(.., until)| until.is_none_or(|until| now <= until));
        valid.map(|(package, address, _)| (package.clone(), address.clone())).collect()
    }
}

impl<'c> Case<'c, '_> {
    /// The vouches that clear an operator's results. `None` unless they clear all that speak against the file.
    pub(crate) fn clearing(&self, vote: &Vote) -> Option<Vec<Terms<'c>>> {
        self.in_force.package_vouches(self.circumstances.as_of).next()?;
        let latest = || self.selection.latest(&vote.operator, self.artifact.digest);
        let assessor = self.assessor();
        let against = latest().map(ResultView::from).filter(|result| !assessor.names_against(*result).is_empty());
        let mut used = against.map(|result| assessor.clear(result)).collect::<Option<Vec<_>>>()?.concat();
        if matches!(vote.ballot, Ballot::Unverified { .. }) {
            let mut unverified = latest().filter(|result| matches!(self.ballot(result), Ballot::Unverified { .. }));
            used.extend(unverified.find_map(|result| assessor.clear(result.into()))?);
        }
        (!used.is_empty()).then_some(used)
    }

    /// The vouches that accept the repositories of an operator's results.
    pub(crate) fn accepted_moves(&self, vote: &Vote) -> impl Iterator<Item = Terms<'c>> {
        self.selection.latest(&vote.operator, self.artifact.digest).filter_map(|result| self.assessor().accepted_move(result.into()))
    }

    /// The vouches that excuse the departures of an operator's results.
    pub(crate) fn excuses(&self, vote: &Vote) -> impl Iterator<Item = Terms<'c>> {
        self.selection.latest(&vote.operator, self.artifact.digest).filter_map(|result| self.assessor().excusing(result.into())).flatten()
    }
}

impl<'c> Assessor<'c> {
    /// The vouch that accepts the repository for which a result accuses the file. Code that runs unasked stays accused.
    pub(crate) fn accepted_move(&self, result: ResultView<'_>) -> Option<Terms<'c>> {
        let named = other_repository(result)?;
        let is_calm = result.account?.changes.iter().all(|change| !change.effect.runs_unasked());
        self.in_force.package_vouches(self.as_of).find(|terms| is_calm && terms.covers(&named))
    }

    /// The vouches that excuse all departures of a result. `None` if it has no departure.
    pub(crate) fn excusing(&self, result: ResultView<'_>) -> Option<Vec<Terms<'c>>> {
        self.in_force.engine.track_record(result)?.weight()?;
        self.covering(departure_items(self.in_force.engine, result), result.artifact.digest)
    }

    /// The vouches that clear a result. For a downgraded file, vouches for members count only if they excuse its departures too.
    pub(crate) fn clear(&self, result: ResultView<'_>) -> Option<Vec<Terms<'c>>> {
        let items = match self.in_force.engine.track_record(result).and_then(TrackRecord::weight) {
            Some(Weight::Downgraded) => with_departures(self.in_force.engine, self.rules, result).ok(),
            _ => items(self.rules, result).ok(),
        };
        self.covering(items, result.artifact.digest)
    }

    /// For each item the first vouch that covers it, or else the first for the whole file.
    fn covering(&self, items: Option<BTreeSet<Item>>, file: Digest) -> Option<Vec<Terms<'c>>> {
        let valid = || self.in_force.package_vouches(self.as_of);
        let first = |item: &Item| valid().find(|terms| terms.covers(item));
        let by_items = items.and_then(|items| items.iter().map(first).collect::<Option<Vec<_>>>());
        by_items.or_else(|| Some(vec![valid().find(|terms| terms.digest == Some(file))?]))
    }
}

impl Proposal {
    /// Proposes the vouch that would change a verdict. `None` if the file needs none, or if too few operators have examined it.
    ///
    /// A single operator could list the payload of a future release. So each proposed item must come from a quorum.
    pub fn of<'s>(
        policy: &Policy,
        verdict: &Verdict,
        statements: impl IntoIterator<Item = &'s VerifiedStatement>,
        declarations: &[Arc<VerifiedDeclaration>],
        now: Timestamp,
    ) -> Option<Self> {
        let statements: Vec<_> = statements.into_iter().collect();
        let is_held = verdict.departure.is_some() && verdict.cooldown_end(policy, statements.iter().copied()).is_none_or(|end| now < end);
        if verdict.state == State::Compromised || (verdict.state.is_verified() && !is_held) {
            return None;
        }
        let in_force = InForce::of(TallyVersion::NEWEST, policy, &verdict.artifact, declarations);
        let rules = policy.rules_for(&verdict.artifact.slot.package);
        let is_vouched = |item: &Item| in_force.package_vouches(Some(now)).any(|terms| terms.covers(item));
        let (mut support, mut open) = (Vec::new(), Vec::new());
        for (seat, voter) in policy.voters().iter().enumerate() {
            let Some(vote) = verdict.votes.iter().find(|vote| vote.operator == voter.operator) else { continue };
            let results = statements.iter().copied().filter(|result| vote.results.contains(&result.digest()));
            match vote.ballot {
                _ if is_held && vote.departure.is_some() => open.push((seat, unexcused(rules, results, is_vouched))),
                Ballot::Different { .. } | Ballot::Unverified { .. } if !vote.cleared => {
                    open.push((seat, unvouched(rules, results, is_vouched)));
                }
                Ballot::Identical | Ballot::Equivalent { .. } | Ballot::Different { .. } | Ballot::Unverified { .. } => support.push(seat),
                _ => {}
            }
        }
        let is_quorum = |seats: &mut dyn Iterator<Item = usize>| {
            let mut side = Side::empty(policy.seats());
            for seat in seats {
                side.add(seat);
            }
            Quorum::of(policy, rules).holds(&side)
        };
        let listed = || open.iter().filter_map(|(seat, found)| Some((*seat, found.as_ref().ok()?)));
        let is_shared = |item: &Item| is_quorum(&mut listed().filter(|(_, items)| items.contains(item)).map(|(seat, _)| seat));
        let shared: Vec<_> = listed().filter(|(_, items)| items.iter().all(is_shared)).collect();
        let wanted: BTreeSet<_> = shared.iter().flat_map(|(_, items)| *items).collect();
        if !wanted.is_empty() && is_quorum(&mut shared.iter().map(|(seat, _)| *seat).chain(support.iter().copied())) {
            return Some(Self::releases(wanted));
        }
        if is_held {
            return Some(Self::File { because: Obstacle::Departure });
        }
        let because = open.iter().find_map(|(_, found)| found.as_ref().err().copied()).unwrap_or(Obstacle::Disagreement);
        (!open.is_empty() && is_quorum(&mut open.iter().map(|(seat, _)| *seat).chain(support))).then_some(Self::File { because })
    }

    /// The members whose vouch makes a file's departures usual for later releases, if a quorum has listed the same ones.
    ///
    /// They complete a [`Self::File`]. A later release with these members is not verified by that, and waits like any unknown file.
    pub fn usual_members<'s>(
        policy: &Policy,
        verdict: &Verdict,
        statements: impl IntoIterator<Item = &'s VerifiedStatement>,
    ) -> Vec<VouchedMember> {
        let mut sides: BTreeMap<BTreeSet<Item>, Side> = BTreeMap::new();
        for statement in statements {
            let is_its_vote = |vote: &Vote| vote.departure.is_some() && vote.results.contains(&statement.digest());
            if let Some((seat, items)) =
                verdict.votes.iter().position(is_its_vote).zip(departure_items(TallyVersion::NEWEST, statement.into()))
            {
                sides.entry(items).or_insert_with(|| Side::empty(policy.seats())).add(seat);
            }
        }
        let quorum = Quorum::of(policy, policy.rules_for(&verdict.artifact.slot.package));
        let shared = sides.into_iter().find(|(_, side)| quorum.holds(side)).map_or_default(|(items, _)| items);
        shared.into_iter().filter_map(|item| if let Item::Member(member) = item { Some(member) } else { None }).collect()
    }

    /// Whether to point people to it. A file that is merely not verified has nothing in particular to review.
    pub fn is_advisable(&self, verdict: &Verdict) -> bool {
        use Obstacle::{CutShort, Departure, Disagreement, Structure};
        matches!(self, Self::Releases { .. } | Self::File { because: CutShort | Structure | Disagreement | Departure })
            || verdict.state.is_voted_against()
    }

    /// What the reviewer would say, as the beginning of an instruction.
    pub fn instruction(&self) -> &'static str {
        match self {
            Self::Releases { repository: Some(_), .. } => "If the publisher confirms the new repository, accept it for all releases",
            Self::Releases { .. } => "If you have read the differences and they are harmless, approve them for all releases",
            Self::File { .. } => "If you have read the whole file and it is harmless, approve this one file",
        }
    }

    /// The command that signs the proposal. It names the release, unless it is about one file or a shell would need quotes.
    pub fn command(&self, artifact: &ArtifactId) -> String {
        let release = artifact.slot.package.to_string();
        let is_plain = release.chars().all(|c| c.is_ascii_alphanumeric() || ":/@.%-_+".contains(c));
        let target = if is_plain && matches!(self, Self::Releases { .. }) { release } else { artifact.digest.to_string() };
        format!("quorate incident vouch {target}")
    }

    fn releases(items: BTreeSet<&Item>) -> Self {
        let (mut members, mut repository) = (Vec::new(), None);
        for item in items {
            match item {
                Item::Member(member) => members.push(member.clone()),
                Item::Repository(address) => repository = Some(address.clone()),
            }
        }
        Self::Releases { members, repository }
    }
}

/// Lists everything that keeps a result from being a match, and the items of its departures.
fn with_departures(engine: TallyVersion, rules: &Rules, result: ResultView<'_>) -> Result<BTreeSet<Item>, Obstacle> {
    let mut all = departure_items(engine, result).ok_or(Obstacle::Departure)?;
    match result.account.map(Account::plain_conclusion) {
        Some(Conclusion::NoObjection) if result.outcome.reproduces() => {}
        // The signed conclusion of a downgraded file hides that it has no source.
        Some(Conclusion::NoRepository | Conclusion::NotInRepository) => return Err(Obstacle::NoSource),
        _ => all.extend(items(rules, result)?),
    }
    Ok(all)
}

/// The items of an operator's departing results that no vouch covers.
fn unexcused<'s>(
    rules: &Rules,
    results: impl Iterator<Item = &'s VerifiedStatement>,
    is_vouched: impl Fn(&Item) -> bool,
) -> Result<BTreeSet<Item>, Obstacle> {
    let mut open = BTreeSet::new();
    for statement in results.filter(|one| one.result().account.as_ref().is_some_and(|account| account.departure().is_some())) {
        open.extend(with_departures(TallyVersion::NEWEST, rules, statement.into())?);
    }
    open.retain(|item| !is_vouched(item));
    Ok(open)
}

/// The items of an operator's results that no vouch covers.
fn unvouched<'s>(
    rules: &Rules,
    results: impl Iterator<Item = &'s VerifiedStatement>,
    is_vouched: impl Fn(&Item) -> bool,
) -> Result<BTreeSet<Item>, Obstacle> {
    let mut open = BTreeSet::new();
    for result in results.map(ResultView::from) {
        let objects = result.account.is_some_and(|account| account.conclusion != Conclusion::NoObjection);
        match other_repository(result).filter(|named| !is_vouched(named)) {
            Some(named) => open.extend([named]),
            None if objects || matches!(result.outcome, Outcome::Different { .. }) => open.extend(items(rules, result)?),
            None => {}
        }
    }
    open.retain(|item| !is_vouched(item));
    if open.is_empty() { Err(Obstacle::NoSource) } else { Ok(open) }
}
