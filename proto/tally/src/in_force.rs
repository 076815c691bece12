//! Advisories, vouches, revocations and retractions that are in force for an artifact.
//!
//! They come from the policy, and from signed declarations; both have the same effect. Declarations of signers that the policy
//! does not name are left out, and so are advisories and vouches that their signers have retracted. Implements
//! `docs/spec/tally.md`, section "Declarations".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::declaration::{Advisory, Declaration, Revocation, VerifiedDeclaration, Vouch};
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, FileName, NodeId, OperatorId, Purl, SignerId, Timestamp};

use crate::clearing::Terms;
use crate::policy::Policy;
use crate::version::TallyVersion;

/// How many declarations with the same effect a verdict names: those with the smallest digests. One is enough for the effect, and
/// the limit keeps verdicts short if somebody signs very many.
pub(crate) const NAMED_MAX: usize = 4;

/// The advisories, vouches, revocations and retractions in force for one artifact.
pub(crate) struct InForce<'c> {
    /// The version of the rules.
    pub(crate) engine: TallyVersion,
    pub(crate) policy: &'c Policy,
    artifact: &'c ArtifactId,
    /// The slot whose results count as well.
    former: Option<ArtifactSlot>,
    declarations: BTreeMap<Digest, &'c VerifiedDeclaration>,
    /// Sorted by digest.
    advisories: Vec<(Digest, &'c Advisory)>,
    vouches: Vec<(Digest, &'c Vouch)>,
    /// Those without an end first. Among equals those of the policy, then by digest.
    package_vouches: Vec<Terms<'c>>,
    revocations: BTreeMap<SignerId, Vec<(Digest, &'c Revocation)>>,
    /// For each retracted statement and its signer, the first retraction.
    retractions: BTreeMap<(Digest, SignerId), Digest>,
}

impl<'c> InForce<'c> {
    /// Selects the declarations that count. Their order and duplicates have no effect.
    pub(crate) fn of(
        engine: TallyVersion,
        policy: &'c Policy,
        artifact: &'c ArtifactId,
        declarations: &'c [Arc<VerifiedDeclaration>],
    ) -> Self {
        let counted = declarations.iter().map(Arc::as_ref).filter(|one| policy.hears_about(one.declaration(), &artifact.slot.package));
        let declarations = counted.map(|one| (one.digest(), one)).collect();
        let none = (Vec::new(), Vec::new(), BTreeMap::new(), BTreeMap::new());
        let (advisories, vouches, revocations, retractions) = none;
        let former = artifact.slot.former().filter(|_| engine >= TallyVersion::V8);
        let package_vouches = policy.package_vouches(&artifact.slot.package).collect();
        let mut in_force =
            Self { engine, policy, artifact, former, declarations, advisories, vouches, package_vouches, revocations, retractions };
        in_force.sort_out();
        in_force
    }

    /// Sorts the declarations by kind. Retractions come first, because they remove advisories and vouches.
    fn sort_out(&mut self) {
        for (digest, one) in &self.declarations {
            match one.declaration() {
                Declaration::Retraction(back) => {
                    self.retractions.entry((back.statement, back.signer)).or_insert(*digest);
                }
                Declaration::Revocation(revocation) => {
                    self.revocations.entry(revocation.signer).or_default().push((*digest, revocation));
                }
                Declaration::Advisory(_) | Declaration::Vouch(_) | Declaration::PackageVouch(_) => {}
            }
        }
        for (digest, one) in &self.declarations {
            match one.declaration() {
                _ if self.retractions.contains_key(&(*digest, one.signer())) => {}
                Declaration::Advisory(advisory) if advisory.names(self.artifact) => self.advisories.push((*digest, advisory)),
                Declaration::Vouch(vouch) if vouch.digest == self.artifact.digest => self.vouches.push((*digest, vouch)),
                Declaration::PackageVouch(vouch) if self.engine >= TallyVersion::V12 && vouch.names(&self.artifact.slot.package) => {
                    self.package_vouches.push(Terms {
                        id: &vouch.id,
                        by: Some(*digest),
                        until: vouch.until,
                        members: &vouch.members,
                        repository: vouch.repository.as_deref(),
                        digest: vouch.digest,
                    });
                }
                _ => {}
            }
        }
        self.package_vouches.sort_by_key(|terms| terms.until.is_some());
        self.advisories.truncate(NAMED_MAX);
    }

    /// Whether entries about a file count for the artifact's slot.
    pub(crate) fn covers(&self, package: &Purl, file: &FileName) -> bool {
        let is_it = |slot: &ArtifactSlot| (&slot.package, &slot.file) == (package, file);
        is_it(&self.artifact.slot) || self.former.as_ref().is_some_and(is_it)
    }

    /// The advisories about the artifact.
    pub(crate) fn advisories(&self) -> Cited {
        let of_policy = self.policy.advisories(self.artifact).map(|(id, _)| id);
        Cited::of(of_policy, self.advisories.iter().map(|(digest, advisory)| (*digest, advisory.id.as_str())))
    }

    /// The vouches for the difference `rebuilt` that are valid at `as_of`. Without a time no vouch is valid.
    pub(crate) fn vouches(&self, rebuilt: &str, as_of: Option<Timestamp>) -> Cited {
        let in_force = |vouch: &Vouch| vouch.rebuilt == rebuilt && as_of.is_some_and(|now| now <= vouch.until);
        let declared = self.vouches.iter().filter(|(_, vouch)| in_force(vouch)).take(NAMED_MAX);
        Cited::of(self.policy.vouches(self.artifact, rebuilt, as_of), declared.map(|(digest, vouch)| (*digest, vouch.id.as_str())))
    }

    /// The package vouches that are valid at `as_of`. Without a time only those without an end are.
    pub(crate) fn package_vouches(&self, as_of: Option<Timestamp>) -> impl Iterator<Item = Terms<'c>> {
        self.package_vouches.iter().copied().filter(move |terms| terms.until.is_none_or(|until| as_of.is_some_and(|now| now <= until)))
    }

    /// Whether the verdict depends on the time for which it is computed.
    pub(crate) fn depends_on_time(&self) -> bool {
        self.policy.depends_on_time(self.artifact) || !self.vouches.is_empty()
    }

    /// Whether a result was retracted.
    pub(crate) fn is_retracted(&self, result: &VerifiedStatement) -> bool {
        self.policy.is_retracted(result.digest()) || self.retractions.contains_key(&(result.digest(), result.operator().into()))
    }

    /// Whether a position in a feed was revoked. Its entry does not count.
    pub(crate) fn is_revoked(&self, operator: OperatorId, node: NodeId, sequence: u64) -> bool {
        self.policy.is_revoked(operator, node, sequence) || self.revocations(operator, node, sequence).next().is_some()
    }

    /// Whether a node's key is revoked, from any position of its feed on.
    pub(crate) fn is_node_revoked(&self, operator: OperatorId, node: NodeId) -> bool {
        self.is_revoked(operator, node, u64::MAX)
    }

    /// Returns whether a comparison was retracted, or its node's key revoked. A comparison has no position in a feed, so a revocation from
    /// any position excludes it.
    pub(crate) fn excludes_comparison(&self, comparison: &VerifiedComparison) -> bool {
        let is_retracted =
            |digest| self.policy.is_retracted(digest) || self.retractions.contains_key(&(digest, comparison.operator().into()));
        is_retracted(comparison.digest())
            || comparison.findings().restates.is_some_and(is_retracted)
            || self.is_node_revoked(comparison.operator(), comparison.node())
    }

    /// Whether a result was retracted or revoked.
    pub(crate) fn is_excluded(&self, result: &VerifiedStatement) -> bool {
        self.is_retracted(result) || self.is_revoked(result.operator(), result.node(), result.position().sequence)
    }

    /// The declaration that excludes a result, if the policy itself does not. Of several the one with the smallest digest.
    pub(crate) fn excluded_by(&self, result: &VerifiedStatement) -> Option<Digest> {
        let (operator, node, sequence) = (result.operator(), result.node(), result.position().sequence);
        // The policy itself excludes the result, so no declaration needs to be named.
        if self.policy.is_retracted(result.digest()) || self.policy.is_revoked(operator, node, sequence) {
            return None;
        }
        let retraction = self.retractions.get(&(result.digest(), operator.into())).copied();
        self.revocations(operator, node, sequence).chain(retraction).min()
    }

    /// Finds a declaration that counts.
    pub(crate) fn declaration(&self, digest: &Digest) -> Option<&'c VerifiedDeclaration> {
        self.declarations.get(digest).copied()
    }

    fn revocations(&self, operator: OperatorId, node: NodeId, sequence: u64) -> impl Iterator<Item = Digest> {
        let of_operator = self.revocations.get(&SignerId::from(operator)).into_iter().flatten();
        of_operator.filter(move |(_, revocation)| revocation.covers(operator, node, sequence)).map(|(digest, _)| *digest)
    }
}

/// Advisories or vouches with the same effect: their ids, and the envelope digests of those that are declarations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cited {
    pub(crate) ids: BTreeSet<String>,
    pub(crate) by: BTreeSet<Digest>,
}

impl Cited {
    fn of<'t>(entries: impl Iterator<Item = &'t str>, declared: impl Iterator<Item = (Digest, &'t str)> + Clone) -> Self {
        let ids = entries.chain(declared.clone().map(|(_, id)| id)).map(str::to_owned).collect();
        Self { ids, by: declared.map(|(digest, _)| digest).collect() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// The ids as a list for people.
    pub(crate) fn listed(&self) -> String {
        self.ids.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
    }
}
