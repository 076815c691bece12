//! The keys of a policy file. Only `version`, `threshold` and `operator` are required. Reference: `docs/reference/settings.md`.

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
    /// The version of the format, from 1 to 7. A key that needs a later version is refused.
    #[expect(dead_code, reason = "`Versioned` has read it; here it only has to be a known key")]
    version: IgnoredAny,
    /// How many members must agree, from 1 to their number. The members are the operators and groups that are in no group. `"majority"`
    /// needs version 5.
    pub(super) threshold: Threshold,
    /// How long after an upload a maintainer may still push the release's commit. Needs version 5. Default: `15`.
    pub(super) grace_minutes: Option<u32>,
    /// Attestations that are older than this do not count. Default: no limit.
    pub(super) max_age_days: Option<u32>,
    /// The evidence of independence that a vote needs: sealed first (`blind`), `witnessed`, or unproven (`follower`). Default: all.
    pub(super) grades: Option<Vec<Grade>>,
    /// The operators whose nodes may vote.
    pub(super) operator: Vec<Operator>,
    /// The size of the network before each join, so that a new operator does not undo earlier verdicts. Needs version 6.
    #[serde(default)]
    pub(super) join: Vec<Join>,
    /// Rebuilders outside the network, such as a distribution's rebuilderd. Each must be in a group. Needs version 4.
    #[serde(default)]
    pub(super) rebuilder: Vec<Rebuilder>,
    /// Members that together have one vote.
    #[serde(default)]
    pub(super) group: Vec<Group>,
    /// How many different values of an attribute the agreeing operators must have, such as `country = 2`.
    #[serde(default)]
    pub(super) distinct: BTreeMap<Attribute, usize>,
    /// Which rebuild attestations count.
    #[serde(default)]
    pub(super) allow: Allow,
    /// Which verdicts meet the policy.
    #[serde(default)]
    pub(super) accept: Accept,
    /// The consequence of each state, such as `suspect = "warn"`. It overrides `[accept]`.
    #[serde(default)]
    pub(super) states: BTreeMap<State, Consequence>,
    /// The consequence of `suspect` at each severity, such as `low = "warn"`. It overrides `[states]`. Needs version 5.
    pub(super) severities: Option<BTreeMap<Severity, Consequence>>,
    /// Other rules for some packages. The first entry that matches applies, and each of its keys replaces the general one as a whole.
    #[serde(default)]
    pub(super) package: Vec<PackageRule>,
    /// The trusted signers whose declarations count.
    #[serde(default)]
    pub(super) person: Vec<Person>,
    /// Your approvals of one exact difference in one file.
    #[serde(default)]
    pub(super) vouch: Vec<Vouch>,
    /// Your approvals for a package, which `quorate incident vouch --entry` prints. Each needs `members`, `repository` or `digest`. Needs
    /// version 5.
    #[serde(default)]
    pub(super) package_vouch: Vec<PackageVouch>,
    /// The files or packages that you know to be compromised.
    #[serde(default)]
    pub(super) advisory: Vec<Advisory>,
    /// Single attestations that do not count.
    #[serde(default)]
    pub(super) retraction: Vec<Retraction>,
    /// The nodes or operators that you no longer trust.
    #[serde(default)]
    pub(super) revocation: Vec<Revocation>,
    /// The transparency log that must contain a verdict.
    pub(super) log: Option<LogPolicy>,
    /// What the gate and admission do with files that have too little evidence. Needs version 3.
    pub(super) gate: Option<GateRules>,
    /// How long new releases are held. Even an empty table switches cooldowns on; see `docs/reference/results.md`. Needs version 7.
    cooldown: Option<CooldownTable>,
    /// The cooldown for each risk signal, with the same values as in `quorate.toml`. Needs version 7.
    signals: Option<SignalTable>,
    /// How the network's source comparisons count. Needs version 7.
    pub(super) comparisons: Option<Comparisons>,
    /// Whose provenance a node verifies. A node takes this from its own policy file, never from the network. Needs version 5.
    pub(super) provenance: Option<Signers>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Operator {
    /// The name in reports: 1 to 64 letters, digits, spaces, `-`, `_` or `.`.
    pub(super) name: String,
    /// The operator's root key.
    pub(super) key: OperatorId,
    /// The log index at which the operator's membership begins. Needs version 6. Default: always a member.
    pub(super) since: Option<u64>,
    /// The operator's organisation, for `distinct`.
    pub(super) organisation: Option<String>,
    /// The operator's country, such as `DE`, for `distinct`.
    pub(super) country: Option<String>,
    /// The operator's network, such as `AS64500`, for `distinct`.
    pub(super) network: Option<String>,
    /// The lineage of the operator's build environment, such as `debian`, for `distinct`.
    pub(super) environment: Option<String>,
    /// The operator's node software, such as `quorate-node`, for `distinct`.
    pub(super) implementation: Option<String>,
}

/// How many were enough before a join. It outlasts the removal of operators, which therefore cannot lower that number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Join {
    /// The log index of the join.
    pub(super) index: u64,
    /// The number of members before the join.
    pub(super) members: usize,
    /// The threshold before the join, if that is a number and has risen since.
    pub(super) threshold: Option<NonZeroUsize>,
}

/// A rebuilder outside of this network. It counts only as a member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rebuilder {
    /// The rebuilder's name, with the same limits as an operator's.
    pub name: String,
    /// The key that signs its attestations. It may also be `p256:` and 128 hex digits, or the PEM that the rebuilder publishes.
    pub key: RebuilderKey,
}

/// The log that must contain a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogPolicy {
    /// The log's origin line.
    pub origin: String,
    /// The log's C2SP verifier key.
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
    /// The group's name.
    pub(super) name: String,
    /// How many of the group's members must agree, from 1 to their number.
    pub(super) k: usize,
    /// The names of operators, rebuilders and other groups. Each can be in only one group.
    pub(super) members: Vec<String>,
}

/// The results that count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Allow {
    /// The comparison levels at which an `equivalent` rebuild counts.
    pub(super) levels: Vec<Level>,
    /// The allowed kinds of source. Default: `["git", "source-archive"]`, and all kinds before version 5.
    pub(super) sources: Option<Vec<SourceKind>>,
    /// The highest allowed risk of a normalisation pass.
    pub(super) risk_max: Risk,
    /// The allowed normalisation passes, as `name` or `name/version`, such as `zip-times`. Default: all.
    pub(super) passes: Option<Vec<String>>,
    /// The allowed inferred build settings, such as `source-date-epoch`. Needs version 2. Default: all.
    pub(super) assists: Option<Vec<String>>,
    /// The highest allowed risk of an inferred build setting. Needs version 2. Default: no limit.
    pub(super) assist_risk_max: Option<Risk>,
}

/// The states that meet the policy.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Accept {
    /// The states that pass. Here and in `[states]`, `unverified` needs version 5.
    pub(super) states: Vec<State>,
}

/// Other rules for some packages. Absent keys are taken from the general rules.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageRule {
    /// The packages to which the entry applies.
    #[serde(rename = "match")]
    pub(super) pattern: PurlPattern,
    /// How many members must agree. Default: the general rule.
    pub(super) threshold: Option<usize>,
    /// How long after an upload the commit may still be pushed. Default: the general rule.
    pub(super) grace_minutes: Option<u32>,
    /// The maximum age of an attestation. Default: the general rule.
    pub(super) max_age_days: Option<u32>,
    /// The evidence of independence that a vote needs. Default: the general rule.
    pub(super) grades: Option<Vec<Grade>>,
    /// How diverse the agreeing operators must be. Default: the general rule.
    pub(super) distinct: Option<BTreeMap<Attribute, usize>>,
    /// Which rebuild attestations count. Default: the general rule.
    pub(super) allow: Option<Allow>,
    /// Which verdicts meet the policy. Default: the general rule.
    pub(super) accept: Option<Accept>,
    /// The consequence of each state. Default: the general rule.
    pub(super) states: Option<BTreeMap<State, Consequence>>,
    /// The consequence of `suspect` at each severity. Default: the general rule.
    pub(super) severities: Option<BTreeMap<Severity, Consequence>>,
}

/// A person whose declarations count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Person {
    /// The signer's name, with the same limits as an operator's.
    pub(super) name: String,
    /// The signer's key.
    pub(super) key: SignerId,
    /// At least one right: to sign advisories, approvals, and from version 3 offline verdict databases (`pack`) or rebuild requests.
    pub(super) may: BTreeSet<May>,
    /// The only packages for which the signer counts. It cannot be combined with `pack`. Needs version 5. Default: all.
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
    /// The approval's name in reports.
    pub(super) id: String,
    /// The published file.
    pub(super) digest: Digest,
    /// The rebuilt file's digest or the finding, as the votes name it, such as `nf1:…`.
    pub(super) rebuilt: String,
    /// When the approval expires.
    pub(super) until: Timestamp,
    /// Why the difference is benign.
    pub(super) reason: String,
}

/// Parts of a package that the policy's owner has examined, as in a [signed one](quorate_proto::declaration::PackageVouch).
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PackageVouch {
    /// The approval's name in reports.
    pub(super) id: String,
    /// The package, without a version.
    pub(super) package: Purl,
    /// The reviewed files inside the package, which are approved in every release.
    #[serde(default)]
    pub(super) members: Vec<VouchedMember>,
    /// The URL of the repository to which the package has moved.
    pub(super) repository: Option<String>,
    /// One published file that is approved as a whole.
    pub(super) digest: Option<Digest>,
    /// When the approval expires. Default: never.
    pub(super) until: Option<Timestamp>,
    /// Why the finding is benign.
    pub(super) reason: String,
}

/// A file or packages that the policy's owner knows to be compromised.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advisory {
    /// The advisory's name in reports.
    pub id: String,
    /// The compromised file. Set either this key or `package`.
    pub digest: Option<Digest>,
    /// The compromised packages.
    pub package: Option<PurlPattern>,
    /// What is wrong with them.
    pub reason: String,
}

/// A result that does not count.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Retraction {
    /// The digest of the attestation's envelope, or of an outside rebuilder's log entry.
    pub(super) result: Digest,
    /// A note for readers of the policy.
    #[serde(rename = "reason")]
    pub(super) _reason: Option<String>,
}

/// A key that is no longer trusted.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Revocation {
    /// The revoked node. Set either this key or `operator`.
    pub(super) node: Option<NodeId>,
    /// With `node`, the first sequence number of its journal that no longer counts. Default: `0`.
    pub(super) since: Option<u64>,
    /// The revoked operator's name. Nothing that its nodes ever signed counts, so this key cannot be combined with `since`.
    pub(super) operator: Option<String>,
    /// Why the key is revoked.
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
