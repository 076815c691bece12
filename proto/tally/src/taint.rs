//! Decides whether builds without a compromised tool show that the tool has changed a file. Implements `docs/spec/orders.md`, section
//! "Tainted files".
//!
//! Such builds are evidence and no votes, so this changes no verdict. Otherwise the right to request rebuilds would be enough to block a file.

use std::sync::Arc;

use quorate_proto::ArtifactId;
use quorate_proto::account::Conclusion;
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::verified::VerifiedStatement;

use crate::groups::Side;
use crate::in_force::InForce;
use crate::policy::Policy;
use crate::quorum::Quorum;
use crate::version::TallyVersion;

/// Lists the differences of a result that are code which the published file has, and which the rebuild lacks.
pub fn foreign_code(result: &RebuildResult) -> impl Iterator<Item = &Difference> {
    let differences = if let Outcome::Different { differences, .. } = &result.outcome { &differences.members[..] } else { &[] };
    differences.iter().filter(|difference| {
        let is_published = matches!(difference.class, DifferenceClass::Content | DifferenceClass::OnlyPublished | DifferenceClass::Opaque);
        is_published && difference.executable == Executable::Code
    })
}

/// Returns whether the published file has code that a result's build does not give.
pub fn differs_in_code(result: &RebuildResult) -> bool {
    use Conclusion::{LikePredecessor, NoObjection, NoRepository, TooDifferent};
    match result.account.as_ref().map_or(NoObjection, |account| account.plain_conclusion()) {
        conclusion if conclusion.accuses() => matches!(result.outcome, Outcome::Different { .. }),
        // The previous release may have been built with the same tool, so it excuses nothing here.
        NoObjection | NoRepository | TooDifferent | LikePredecessor => foreign_code(result).next().is_some(),
        // The node has found that the differences are harmless, or that its own build was incomplete.
        _ => false,
    }
}

/// Returns those of the results about `artifact` that [differ in code](differs_in_code), if their operators are a quorum. Otherwise
/// returns none. `without` must have only builds that went without the tool.
pub fn evidence<'s>(
    policy: &Policy,
    artifact: &ArtifactId,
    without: impl IntoIterator<Item = &'s VerifiedStatement>,
    declarations: &[Arc<VerifiedDeclaration>],
) -> Vec<&'s VerifiedStatement> {
    let in_force = InForce::of(TallyVersion::NEWEST, policy, artifact, declarations);
    let (mut side, mut differing) = (Side::empty(policy.seats()), Vec::new());
    for result in
        without.into_iter().filter(|one| one.artifact() == artifact && !in_force.is_excluded(one) && differs_in_code(one.result()))
    {
        if let Some(seat) = policy.voters().iter().position(|voter| voter.operator == result.operator()) {
            side.add(seat);
            differing.push(result);
        }
    }
    if Quorum::of(policy, policy.rules_for(&artifact.slot.package)).holds(&side) { differing } else { Vec::new() }
}
