//! Policies: which operators and results count, how many must agree, and what each state means for the consumer.
//!
//! A policy is a TOML file. Every consumer has one, and so has a coordinator. Verdicts identify a policy by the SHA-256 of its
//! exact bytes. Unknown keys are errors, because a misspelt rule would otherwise have no effect.
//!
//! Vouches, advisories, retractions and revocations are either entries of the file, or signed
//! [declarations](quorate_proto::declaration) of people and operators that the policy names.

mod basis;
mod error;
mod file;
mod gate;
mod joins;
mod members;
mod people;
mod rules;
mod threshold;
mod voters;

use std::collections::BTreeSet;

use quorate_proto::format::Format;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl, RebuilderKey, SignerId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::attribute::Attribute;
use crate::clearing::Terms;
use crate::cooldown::Cooldowns;
use crate::groups::Group;
use crate::verdict::Verdict;
pub use error::PolicyError;
pub(crate) use file::May;
pub use file::{Advisory, Consequence, LogPolicy, Rebuilder};
use file::{PackageVouch, PolicyFile, Revocation, Versioned, Vouch};
pub use gate::{Exception, GateMode, GateRules, Unknown};
pub use joins::Join;
pub use members::{EditError, Taken};
pub(crate) use people::is_within;
pub(crate) use rules::Rules;
pub use voters::Voter;

/// Largest policy, in bytes.
pub const POLICY_BYTES_MAX: usize = 256 * 1024;

const FORMAT: Format = Format { name: "quorate-policy", version: 7 };

/// The text of [`Policy::without_operators`].
const WITHOUT_OPERATORS: &str = "version = 5\nthreshold = 1\noperator = []\n";

/// A valid policy.
#[derive(Clone, Debug)]
pub struct Policy {
    file: PolicyFile,
    version: u32,
    voters: Vec<Voter>,
    rebuilders: Vec<Rebuilder>,
    enrolled: BTreeSet<OperatorId>,
    /// The groups, outer ones first. The first is the policy itself.
    groups: Vec<Group>,
    joins: Vec<Join>,
    cooldowns: Option<Cooldowns>,
    /// The rules for packages in the order of the file, then the general rules.
    rules: Vec<Rules>,
    retracted: BTreeSet<Digest>,
    digest: Digest,
    text: std::sync::Arc<str>,
}

/// What a verdict means for the owner of the policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disposition {
    /// The policy is met.
    Met,
    /// The policy is violated.
    Violated,
    /// There is too little evidence to decide.
    NotEnoughEvidence,
}

impl Policy {
    /// Parses and checks a policy.
    pub fn parse(text: &str) -> Result<Self, PolicyError> {
        let policy = Self::read(text)?;
        policy.check()?;
        people::check(&policy.file)?;
        Ok(policy)
    }

    /// The policy of a [local scan](crate::local) for a user who has none: no operators, advisories or vouches, and the default rules.
    ///
    /// No verdict can meet it, so [`Self::parse`] refuses its text.
    #[expect(clippy::missing_panics_doc, reason = "the text is a constant, which a test reads")]
    pub fn without_operators() -> Self {
        Self::read(WITHOUT_OPERATORS).expect("the constant text is well-formed")
    }

    /// Parses a policy without checking that its rules can be met.
    fn read(text: &str) -> Result<Self, PolicyError> {
        if text.len() > POLICY_BYTES_MAX {
            return Err(PolicyError::TooLarge { got: text.len(), limit: POLICY_BYTES_MAX });
        }
        let malformed = |error| PolicyError::Malformed(Box::new(error));
        // The version is read first: this release would take the new keys of a later version for misspelt ones.
        let Versioned { version } = toml::from_str(text).map_err(malformed)?;
        let version = version.map_or(Ok(FORMAT.version), |version| FORMAT.accept(version.get())).map_err(PolicyError::Version)?;
        let mut file: PolicyFile = toml::from_str(text).map_err(malformed)?;
        file.compose_names();
        if let Some((key, needed)) = file.newest_keys().filter(|(_, needed)| version < *needed) {
            return Err(PolicyError::Since { key, version: needed });
        }
        let voters = voters::voters(&file.operator)?;
        let rebuilders = voters::rebuilders(&file, &voters)?;
        let groups = voters::groups(&file, &voters, &rebuilders)?;
        Ok(Self {
            enrolled: voters.iter().map(|voter| voter.operator).collect(),
            joins: joins::joins(&file, &voters, &groups[0]),
            groups,
            cooldowns: file.cooldowns(),
            rules: Rules::of(&file, version),
            version,
            retracted: file.retraction.iter().map(|retraction| retraction.result).collect(),
            digest: Digest::of(text.as_bytes()),
            text: text.into(),
            voters,
            rebuilders,
            file,
        })
    }

    /// Checks that every rule can be met, and that every entry has an effect.
    fn check(&self) -> Result<(), PolicyError> {
        for rules in &self.rules {
            if !rules.take_a_grade() {
                return Err(PolicyError::Grades);
            }
            let (threshold, operators) = (rules.threshold, self.size());
            if !(1..=operators).contains(&threshold) {
                return Err(PolicyError::Threshold { threshold, operators });
            }
            if let Some((&attribute, &needed)) = rules.distinct.iter().find(|(attribute, needed)| self.values(**attribute) < **needed) {
                return Err(PolicyError::Distinct { attribute, needed });
            }
        }
        if let Some(advisory) = self.file.advisory.iter().find(|entry| entry.digest.is_some() == entry.package.is_some()) {
            return Err(PolicyError::Advisory(advisory.id.chars().take(100).collect()));
        }
        let is_void = |entry: &PackageVouch| entry.members.is_empty() && entry.repository.is_none() && entry.digest.is_none();
        if let Some(vouch) = self.file.package_vouch.iter().find(|entry| entry.package.version().is_some() || is_void(entry)) {
            return Err(PolicyError::PackageVouch(vouch.id.chars().take(100).collect()));
        }
        for entry in &self.file.revocation {
            let whole = entry.operator.as_ref().filter(|_| entry.since.is_none()).is_some_and(|name| self.named(name).is_some());
            if entry.node.is_some() == entry.operator.is_some() || (entry.operator.is_some() && !whole) {
                return Err(PolicyError::Revocation(entry.reason.chars().take(100).collect()));
            }
        }
        Ok(())
    }

    /// Counts the different values of an attribute among all operators.
    fn values(&self, attribute: Attribute) -> usize {
        self.voters.iter().filter_map(|voter| voter.attribute(attribute)).collect::<BTreeSet<_>>().len()
    }

    /// The version that the file states.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// The policy's own advisories, in the order of the file.
    pub fn all_advisories(&self) -> &[Advisory] {
        &self.file.advisory
    }

    /// SHA-256 of the policy's exact bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// How many members, operators or groups, must agree, unless a package rule says otherwise.
    pub fn threshold(&self) -> usize {
        self.file.needed()
    }

    /// How many members the policy has: groups, and operators outside of groups.
    pub fn size(&self) -> usize {
        self.groups[0].len()
    }

    /// The enrolled operators.
    pub fn enrolled(&self) -> &BTreeSet<OperatorId> {
        &self.enrolled
    }

    /// The enrolled operators with their names and attributes, sorted by name.
    pub fn voters(&self) -> &[Voter] {
        &self.voters
    }

    /// The rebuilders outside of this network, sorted by name.
    pub fn rebuilders(&self) -> &[Rebuilder] {
        &self.rebuilders
    }

    /// The rebuilder that signs with this key.
    pub fn rebuilder(&self, key: &RebuilderKey) -> Option<&Rebuilder> {
        self.rebuilders.iter().find(|rebuilder| rebuilder.key == *key)
    }

    /// How many seats the policy has: one for each operator, and behind them one for each rebuilder.
    pub(crate) fn seats(&self) -> usize {
        self.voters.len() + self.rebuilders.len()
    }

    /// The name of the operator or rebuilder with this seat.
    pub(crate) fn name_at(&self, seat: usize) -> &str {
        self.voters.get(seat).map_or_else(|| &self.rebuilders[seat - self.voters.len()].name, |voter| &voter.name)
    }

    /// Finds an operator by its name.
    pub fn named(&self, name: &str) -> Option<OperatorId> {
        self.voters.iter().find(|voter| voter.name == name).map(|voter| voter.operator)
    }

    /// The name that this policy gives to an operator, or the key of an unknown one.
    pub fn name_of(&self, operator: &OperatorId) -> String {
        let voter = self.voters.iter().find(|voter| voter.operator == *operator);
        voter.map_or_else(|| operator.to_string(), |voter| voter.name.clone())
    }

    /// The names of people who may declare something.
    pub(crate) fn people_who_may(&self, what: May) -> impl Iterator<Item = &str> {
        self.file.people_who_may(what)
    }

    /// The name that this policy gives to a signer of declarations, or the key of an unknown one.
    pub fn name_of_signer(&self, signer: &SignerId) -> String {
        let person = self.file.person.iter().find(|person| person.key == *signer).map(|person| person.name.clone());
        let operator = || self.voters.iter().find(|voter| SignerId::from(voter.operator) == *signer).map(|voter| voter.name.clone());
        person.or_else(operator).unwrap_or_else(|| signer.to_string())
    }

    fn is_operator(&self, signer: SignerId) -> bool {
        OperatorId::from_bytes(*signer.as_bytes()).is_ok_and(|operator| self.enrolled.contains(&operator))
    }

    /// The log that must contain a verdict, if the policy names one.
    pub fn log(&self) -> Option<&LogPolicy> {
        self.file.log.as_ref()
    }

    /// Whose provenance nodes verify.
    pub fn signers(&self) -> quorate_proto::attested::Signers {
        self.file.provenance.clone().unwrap_or_default()
    }

    /// What `quorate gate` does with files that this policy does not decide.
    pub fn gate(&self) -> GateRules {
        self.file.gate.clone().unwrap_or_default()
    }

    /// Returns how long a publisher may take to push a release's commit, unless a `[[package]]` rule sets another time.
    pub fn grace(&self) -> std::time::Duration {
        self.rules().last().map_or_default(|rules| rules.grace)
    }

    /// Returns the tables `[cooldown]` and `[signals]`, or `None` if the policy has neither. Even an empty table switches cooldowns on.
    pub fn cooldowns(&self) -> Option<Cooldowns> {
        self.cooldowns.clone()
    }

    /// Returns whether the gate and admission let a file pass by its source comparisons while it has no verdict from rebuilds.
    pub fn accepts_comparisons(&self) -> bool {
        self.file.comparisons.is_some_and(|table| table.accept)
    }

    /// Returns the tables `[cooldown]` and `[signals]`, if the policy has any of them.
    pub const fn cooldown_tables(&self) -> Option<&Cooldowns> {
        self.cooldowns.as_ref()
    }

    /// Whether the policy's version has `gate.verified_wait_hours`. Packs and remembered verdicts outlast a change of its value.
    pub(crate) fn lets_verified_files_wait(&self) -> bool {
        self.version >= 6
    }

    /// Whether the policy names `signer` as a person whose packs of verdicts count.
    pub fn takes_packs_of(&self, signer: SignerId) -> bool {
        self.file.person_may(signer, May::Pack)
    }

    /// The keys of people who may order rebuilds.
    pub fn who_may_order(&self) -> impl Iterator<Item = SignerId> {
        self.file.person.iter().filter(|person| person.may.contains(&May::Order)).map(|person| person.key)
    }

    /// Removes the votes of an operator. It still counts as a member, so the threshold does not become easier to reach.
    #[must_use]
    pub fn distrusting(mut self, operator: OperatorId) -> Self {
        let (name, reason) = (Some(self.name_of(&operator)), "not trusted".to_owned());
        self.file.revocation.push(Revocation { node: None, since: None, operator: name, reason });
        // These are other rules, so they need another name. Otherwise a verdict under the written policy would look false.
        self.digest = Digest::of(format!("{} without {operator}", self.digest).as_bytes());
        self
    }

    /// Takes over the vouches of another policy, and its people who may vouch. Everything else stays as it is.
    #[must_use]
    pub fn with_vouches_of(mut self, other: &Self) -> Self {
        if !other.takes_vouches() && other.all_vouches().next().is_none() {
            return self;
        }
        let reviewers = other.file.person.iter().filter(|person| person.may.contains(&May::Vouch));
        self.file.person.extend(reviewers.map(|person| file::Person { may: [May::Vouch].into(), ..person.clone() }));
        self.file.vouch.extend_from_slice(&other.file.vouch);
        self.file.package_vouch.extend_from_slice(&other.file.package_vouch);
        self.digest = Digest::of(format!("{} with the vouches of {}", self.digest, other.digest).as_bytes());
        self
    }

    /// What the consumer should do about a verdict.
    pub fn consequence(&self, verdict: &Verdict) -> Consequence {
        self.rules_for(&verdict.artifact.slot.package).consequence_of(verdict)
    }

    /// Whether a verdict meets this policy. A state that blocks only for lack of evidence is not a violation, because more evidence
    /// may change it.
    pub fn disposition(&self, verdict: &Verdict) -> Disposition {
        match (self.consequence(verdict), verdict.state) {
            (Consequence::Allow | Consequence::Warn, _) => Disposition::Met,
            (Consequence::Block, state) if state.is_undecided() => Disposition::NotEnoughEvidence,
            (Consequence::Block, _) => Disposition::Violated,
        }
    }

    /// The rules for a package: the first package rule of the file that matches, or else the general rules.
    pub(crate) fn rules_for(&self, package: &Purl) -> &Rules {
        let meant = |rules: &&Rules| rules.pattern.as_ref().is_none_or(|pattern| pattern.matches(package));
        self.rules.iter().find(meant).expect("the last rules are for every package")
    }

    pub(crate) fn rules(&self) -> &[Rules] {
        &self.rules
    }

    pub(crate) fn groups(&self) -> &[Group] {
        &self.groups
    }

    /// Whether the verdict on an artifact depends on the time for which it is computed.
    pub(crate) fn depends_on_time(&self, artifact: &ArtifactId) -> bool {
        self.rules_for(&artifact.slot.package).ages() || self.file.vouch.iter().any(|vouch| vouch.digest == artifact.digest)
    }

    /// Whether the policy itself, not a declaration, revokes or retracts a result.
    pub fn excludes(&self, result: &VerifiedStatement) -> bool {
        self.is_retracted(result.digest()) || self.is_revoked(result.operator(), result.node(), result.position().sequence)
    }

    /// Whether the policy revokes or retracts anything.
    pub(crate) fn excludes_anything(&self) -> bool {
        !self.file.revocation.is_empty() || !self.retracted.is_empty()
    }

    /// Whether the policy retracts a result.
    pub(crate) fn is_retracted(&self, result: Digest) -> bool {
        self.retracted.contains(&result)
    }

    /// Whether the policy revokes the operator with this seat completely.
    pub(crate) fn is_silent(&self, seat: usize) -> bool {
        self.file.revocation.iter().any(|entry| entry.operator.as_deref() == Some(self.name_at(seat)))
    }

    /// Whether the policy revokes a position in a feed. Its entry does not count.
    pub(crate) fn is_revoked(&self, operator: OperatorId, node: NodeId, sequence: u64) -> bool {
        self.file.revocation.iter().any(|entry| match (&entry.node, &entry.operator) {
            (Some(revoked), _) => *revoked == node && sequence >= entry.since.unwrap_or(0),
            (None, Some(name)) => self.named(name) == Some(operator),
            (None, None) => false,
        })
    }

    /// The ids and reasons of the policy's advisories about an artifact.
    pub(crate) fn advisories<'p>(&'p self, artifact: &'p ArtifactId) -> impl Iterator<Item = (&'p str, &'p str)> {
        let about = |entry: &&Advisory| match (&entry.digest, &entry.package) {
            (Some(digest), _) => *digest == artifact.digest,
            (None, Some(pattern)) => pattern.matches_artifact(artifact),
            (None, None) => false,
        };
        self.file.advisory.iter().filter(about).map(|entry| (entry.id.as_str(), entry.reason.as_str()))
    }

    /// The ids and reasons of all vouches of the policy.
    pub(crate) fn all_vouches(&self) -> impl Iterator<Item = (&str, &str)> {
        let of_packages = self.file.package_vouch.iter().map(|vouch| (vouch.id.as_str(), vouch.reason.as_str()));
        self.file.vouch.iter().map(|vouch| (vouch.id.as_str(), vouch.reason.as_str())).chain(of_packages)
    }

    /// The repositories that the policy's own entries accept, each with its package and its end.
    pub(crate) fn own_moves(&self) -> impl Iterator<Item = (&Purl, &String, Option<Timestamp>)> {
        self.file.package_vouch.iter().filter_map(|entry| Some((&entry.package, entry.repository.as_ref()?, entry.until)))
    }

    /// The policy's package vouches about the package of a release.
    pub(crate) fn package_vouches<'p>(&'p self, release: &'p Purl) -> impl Iterator<Item = Terms<'p>> {
        let about = move |entry: &&PackageVouch| entry.package.name() == release.name() && entry.package == release.without_version();
        self.file.package_vouch.iter().filter(about).map(|entry| Terms {
            id: &entry.id,
            by: None,
            until: entry.until,
            members: &entry.members,
            repository: entry.repository.as_deref(),
            digest: entry.digest,
        })
    }

    /// The ids of the policy's vouches for the difference `rebuilt` of an artifact that are valid at `as_of`. Without a time no vouch is
    /// valid.
    pub(crate) fn vouches(&self, artifact: &ArtifactId, rebuilt: &str, as_of: Option<Timestamp>) -> impl Iterator<Item = &str> {
        let in_force = move |vouch: &Vouch| as_of.is_some_and(|now| now <= vouch.until);
        let about = move |vouch: &&Vouch| vouch.digest == artifact.digest && vouch.rebuilt == rebuilt && in_force(vouch);
        self.file.vouch.iter().filter(about).map(|vouch| vouch.id.as_str())
    }
}
