//! The keys of a policy file. Only `version`, `threshold` and `operator` are required. Reference: `docs/spec/tally.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU64, NonZeroUsize};

use quorate_proto::attested::Signers;
use quorate_proto::comparison::{Level, Risk};
use quorate_proto::declaration::VouchedMember;
use quorate_proto::result::SourceKind;
use quorate_proto::{Digest, NodeId, OperatorId, Purl, PurlPattern, RebuilderKey, SignerId, Timestamp};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::gate::GateRules;
use super::threshold::Threshold;
use crate::attribute::Attribute;
use crate::cooldown::{CooldownTable, Cooldowns, SignalTable};
use crate::grade::Grade;
use crate::severity::Severity;
use crate::state::State;

/// The version of a policy file, whatever else the file holds. [`PolicyFile`] reports a missing one.
#[derive(Deserialize)]
pub(super) struct Versioned {
    pub(super) version: Option<NonZeroU64>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PolicyFile {
    #[expect(dead_code, reason = "`Versioned` has read it; here it only has to be a known key")]
    version: IgnoredAny,
    pub(super) threshold: Threshold,
    pub(super) grace_minutes: Option<u32>,
    pub(super) max_age_days: Option<u32>,
    pub(super) grades: Option<Vec<Grade>>,
    pub(super) operator: Vec<Operator>,
    #[serde(default)]
    pub(super) join: Vec<Join>,
    #[serde(default)]
    pub(super) rebuilder: Vec<Rebuilder>,
    #[serde(default)]
    pub(super) group: Vec<Group>,
    #[serde(default)]
    pub(super) distinct: BTreeMap<Attribute, usize>,
    #[serde(default)]
    pub(super) allow: Allow,
    #[serde(default)]
    pub(super) accept: Accept,
    #[serde(default)]
    pub(super) states: BTreeMap<State, Consequence>,
    pub(super) severities: Option<BTreeMap<Severity, Consequence>>,
    #[serde(default)]
    pub(super) package: Vec<PackageRule>,
    #[serde(default)]
    pub(super) person: Vec<Person>,
    #[serde(default)]
    pub(super) vouch: Vec<Vouch>,
    #[serde(default)]
    pub(super) package_vouch: Vec<PackageVouch>,
    #[serde(default)]
    pub(super) advisory: Vec<Advisory>,
    #[serde(default)]
    pub(super) retraction: Vec<Retraction>,
    #[serde(default)]
    pub(super) revocation: Vec<Revocation>,
    pub(super) log: Option<LogPolicy>,
    pub(super) gate: Option<GateRules>,
    cooldown: Option<CooldownTable>,
    signals: Option<SignalTable>,
    pub(super) comparisons: Option<Comparisons>,
    pub(super) provenance: Option<Signers>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Operator {
    pub(super) name: String,
    pub(super) key: OperatorId,
    /// The index in the log at which its membership begins. Absent: it has always been a member.
    pub(super) since: Option<u64>,
    pub(super) organisation: Option<String>,
    pub(super) country: Option<String>,
    pub(super) network: Option<String>,
    pub(super) environment: Option<String>,
    pub(super) implementation: Option<String>,
}

/// How many were enough before a join. It outlasts the removal of operators, which therefore cannot lower that number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Join {
    pub(super) index: u64,
    /// The number of members before it.
    pub(super) members: usize,
    /// The threshold before it, if that is a number and has risen since.
    pub(super) threshold: Option<NonZeroUsize>,
}

/// A rebuilder outside of this network. It counts only as a member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rebuilder {
    /// Its name in the policy.
    pub name: String,
    /// The key that signs its attestations.
    pub key: RebuilderKey,
}

/// The log that must contain a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogPolicy {
    /// The log's origin line.
    pub origin: String,
    /// Its C2SP verifier key.
    pub key: String,
    /// A C2SP `tlog-policy` text with the witnesses that must have cosigned the checkpoint. Its `log` lines are ignored.
    pub witnesses: Option<String>,
}

/// The table `[comparisons]`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Comparisons {
    /// Whether the gate and admission let a file pass by its source comparisons.
    pub(super) accept: bool,
}

/// What a state means for the consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consequence {
    /// The artifact may be used.
    Allow,
    /// The artifact may be used, but somebody should examine it.
    Warn,
    /// The artifact must not be used.
    Block,
}

/// Members, operators or groups, that count as one: the group agrees if `k` of them agree.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Group {
    pub(super) name: String,
    pub(super) k: usize,
    pub(super) members: Vec<String>,
}

/// The results that count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Allow {
    pub(super) levels: Vec<Level>,
    /// Allowed kinds of source. The default depends on the policy's version.
    pub(super) sources: Option<Vec<SourceKind>>,
    pub(super) risk_max: Risk,
    /// Allowed normalisation passes, as `name` or `name/version`. All if absent.
    pub(super) passes: Option<Vec<String>>,
    /// Allowed assists, by name. All if absent.
    pub(super) assists: Option<Vec<String>>,
    /// Highest allowed risk of an assist. No limit if absent.
    pub(super) assist_risk_max: Option<Risk>,
}

/// The states that meet the policy.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Accept {
    pub(super) states: Vec<State>,
}

/// Other rules for some packages. Absent keys are taken from the general rules.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageRule {
    #[serde(rename = "match")]
    pub(super) pattern: PurlPattern,
    pub(super) threshold: Option<usize>,
    pub(super) grace_minutes: Option<u32>,
    pub(super) max_age_days: Option<u32>,
    pub(super) grades: Option<Vec<Grade>>,
    pub(super) distinct: Option<BTreeMap<Attribute, usize>>,
    pub(super) allow: Option<Allow>,
    pub(super) accept: Option<Accept>,
    pub(super) states: Option<BTreeMap<State, Consequence>>,
    pub(super) severities: Option<BTreeMap<Severity, Consequence>>,
}

/// A person whose declarations count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Person {
    pub(super) name: String,
    pub(super) key: SignerId,
    pub(super) may: BTreeSet<May>,
    /// The only packages on which the person has an effect. All if absent.
    pub(super) packages: Option<Vec<PurlPattern>>,
}

/// What a person may declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum May {
    /// Advisories: a file or a package is compromised.
    Advise,
    /// Vouches: a difference is benign.
    Vouch,
    /// Packs: verdicts of many files, for use without a server.
    Pack,
    /// Orders: nodes rebuild releases now.
    Order,
}

/// A difference that the policy's owner has examined and found benign.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Vouch {
    pub(super) id: String,
    /// The published file.
    pub(super) digest: Digest,
    /// The other result that rebuilds give, as in [`Ballot::Different`](crate::Ballot::Different).
    pub(super) rebuilt: String,
    pub(super) until: Timestamp,
    pub(super) reason: String,
}

/// Parts of a package that the policy's owner has examined, as in a [signed one](quorate_proto::declaration::PackageVouch).
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageVouch {
    pub(super) id: String,
    pub(super) package: Purl,
    #[serde(default)]
    pub(super) members: Vec<VouchedMember>,
    pub(super) repository: Option<String>,
    pub(super) digest: Option<Digest>,
    pub(super) until: Option<Timestamp>,
    pub(super) reason: String,
}

/// A file or packages that the policy's owner knows to be compromised.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advisory {
    /// Its id.
    pub id: String,
    /// The file, unless it names packages.
    pub digest: Option<Digest>,
    /// The packages, unless it names a file.
    pub package: Option<PurlPattern>,
    /// What is wrong with them.
    pub reason: String,
}

/// A result that does not count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Retraction {
    /// The result's envelope digest.
    pub(super) result: Digest,
    #[serde(rename = "reason")]
    pub(super) _reason: Option<String>,
}

/// A key that is no longer trusted.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Revocation {
    pub(super) node: Option<NodeId>,
    /// The first sequence number of the node's feed that no longer counts.
    pub(super) since: Option<u64>,
    /// An operator, by name: nothing counts that any of its nodes ever signed.
    pub(super) operator: Option<String>,
    pub(super) reason: String,
}

impl PolicyFile {
    /// Returns the tables `[cooldown]` and `[signals]`, or `None` if the file has neither.
    pub(super) fn cooldowns(&self) -> Option<Cooldowns> {
        let has_table = self.cooldown.is_some() || self.signals.is_some();
        has_table.then(|| Cooldowns::new(self.cooldown.unwrap_or_default(), self.signals.clone().unwrap_or_default()))
    }

    /// The keys in it that earlier versions do not have, with the version that brought them.
    pub(super) fn newest_keys(&self) -> Option<(&'static str, u32)> {
        let mut all = self.package.iter().filter_map(|rule| rule.allow.as_ref()).chain([&self.allow]);
        let has_assists = all.any(|allow| allow.assists.is_some() || allow.assist_risk_max.is_some());
        let has = |what| self.person.iter().any(|person| person.may.contains(&what));
        let accepted = self.package.iter().filter_map(|rule| rule.accept.as_ref()).chain([&self.accept]).flat_map(|accept| &accept.states);
        let meant = self.package.iter().filter_map(|rule| rule.states.as_ref()).chain([&self.states]).flat_map(BTreeMap::keys);
        let keys = [
            (self.cooldown.is_some(), "cooldown", 7),
            (self.signals.is_some(), "signals", 7),
            (self.comparisons.is_some(), "comparisons", 7),
            (self.gate.as_ref().is_some_and(|gate| gate.verified_wait_hours.is_some()), "gate.verified_wait_hours", 6),
            (self.operator.iter().any(|operator| operator.since.is_some()), "operator.since", 6),
            (!self.join.is_empty(), "join", 6),
            (self.threshold == Threshold::Majority, "threshold = \"majority\"", 5),
            (self.grace_minutes.is_some() || self.package.iter().any(|rule| rule.grace_minutes.is_some()), "grace_minutes", 5),
            (self.severities.is_some() || self.package.iter().any(|rule| rule.severities.is_some()), "severities", 5),
            (accepted.chain(meant).any(|state| *state == State::Unverified), "unverified", 5),
            (!self.package_vouch.is_empty(), "package_vouch", 5),
            (self.person.iter().any(|person| person.packages.is_some()), "person.packages", 5),
            (self.provenance.is_some(), "provenance", 5),
            (!self.rebuilder.is_empty(), "rebuilder", 4),
            (self.gate.is_some(), "gate", 3),
            (has(May::Pack), "person.may = [\"pack\"]", 3),
            (has(May::Order), "person.may = [\"order\"]", 3),
            (has_assists, "allow.assists", 2),
        ];
        keys.into_iter().find_map(|(is_there, key, version)| is_there.then_some((key, version)))
    }
}

impl Operator {
    /// The operator's attributes.
    pub(super) fn attributes(&self) -> BTreeMap<Attribute, String> {
        let values = [&self.organisation, &self.country, &self.network, &self.environment, &self.implementation];
        Attribute::ALL.into_iter().zip(values).filter_map(|(attribute, value)| Some((attribute, value.clone()?))).collect()
    }
}

impl Default for Allow {
    fn default() -> Self {
        Self {
            levels: vec![Level::Stream, Level::Normal, Level::Manifest],
            sources: None,
            risk_max: Risk::Medium,
            passes: None,
            assists: None,
            assist_risk_max: None,
        }
    }
}

impl Default for Accept {
    fn default() -> Self {
        Self { states: vec![State::Reproduced, State::Equivalent, State::Explained] }
    }
}
