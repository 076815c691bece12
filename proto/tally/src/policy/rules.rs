//! Rules for packages: which results count, how many must agree, and what each state means.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::account::Conclusion;
use quorate_proto::comparison::{Level, PassUse, Risk};
use quorate_proto::outside::Agreement;
use quorate_proto::result::{Assist, Outcome, SourceKind};
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::{PurlPattern, Timestamp};

use super::file::{Accept, Allow, Consequence, PackageRule, PolicyFile};
use crate::assessor::ResultView;
use crate::attribute::Attribute;
use crate::ballot::{Ballot, other_file};
use crate::finding::accusation;
use crate::grade::Grade;
use crate::severity::Severity;
use crate::state::State;
use crate::verdict::Verdict;
use crate::version::TallyVersion;

/// The time that a publisher has to push a commit after the upload. About one tag in a hundred comes later.
const GRACE: Duration = Duration::from_mins(15);

/// The rules for some packages.
#[derive(Clone, Debug)]
pub(crate) struct Rules {
    /// The pattern of the packages; absent for the general rules.
    pub(crate) pattern: Option<PurlPattern>,
    /// How many members of the policy must agree.
    pub(crate) threshold: usize,
    /// Whether a package rule states the threshold. It is then the same before and after a join.
    pub(crate) has_own_threshold: bool,
    /// For each attribute, how many different values the agreeing operators must have.
    pub(crate) distinct: BTreeMap<Attribute, usize>,
    /// The time after an upload in which a missing commit accuses nobody.
    pub(crate) grace: Duration,
    /// The version of the policy.
    version: u32,
    max_age_days: Option<u32>,
    /// The accepted grades.
    grades: BTreeSet<Grade>,
    allow: Allow,
    accept: BTreeSet<State>,
    states: BTreeMap<State, Consequence>,
    severities: BTreeMap<Severity, Consequence>,
}

impl Rules {
    /// The rules of a policy: those for packages in the order of the file, then the general ones.
    pub(super) fn of(file: &PolicyFile, version: u32) -> Vec<Self> {
        let base = Self {
            pattern: None,
            threshold: file.needed(),
            has_own_threshold: false,
            distinct: file.distinct.clone(),
            max_age_days: file.max_age_days,
            grades: file.grades.as_deref().unwrap_or(&Grade::ALL).iter().copied().collect(),
            allow: file.allow.clone(),
            accept: states(&file.accept),
            states: file.states.clone(),
            severities: file.severities.clone().unwrap_or_default(),
            grace: file.grace_minutes.map_or(GRACE, minutes),
            version,
        };
        let mut rules: Vec<_> = file.package.iter().map(|rule| base.with(rule)).collect();
        rules.push(base);
        rules
    }

    fn with(&self, rule: &PackageRule) -> Self {
        Self {
            pattern: Some(rule.pattern.clone()),
            threshold: rule.threshold.unwrap_or(self.threshold),
            has_own_threshold: rule.threshold.is_some(),
            distinct: rule.distinct.clone().unwrap_or_else(|| self.distinct.clone()),
            max_age_days: rule.max_age_days.or(self.max_age_days),
            grades: rule.grades.as_ref().map_or_else(|| self.grades.clone(), |grades| grades.iter().copied().collect()),
            allow: rule.allow.clone().unwrap_or_else(|| self.allow.clone()),
            accept: rule.accept.as_ref().map_or_else(|| self.accept.clone(), states),
            states: rule.states.clone().unwrap_or_else(|| self.states.clone()),
            severities: rule.severities.clone().unwrap_or_else(|| self.severities.clone()),
            grace: rule.grace_minutes.map_or(self.grace, minutes),
            version: self.version,
        }
    }

    /// Whether the rules limit the age of results.
    pub(super) fn ages(&self) -> bool {
        self.max_age_days.is_some()
    }

    /// Whether at least one grade is accepted.
    pub(super) fn take_a_grade(&self) -> bool {
        !self.grades.is_empty()
    }

    /// Whether a match with a source of this kind confirms a file.
    pub(crate) fn allows_source(&self, kind: SourceKind) -> bool {
        self.allow.sources.as_deref().unwrap_or(self.default_sources()).contains(&kind)
    }

    fn default_sources(&self) -> &'static [SourceKind] {
        match self.version {
            ..5 => &[SourceKind::Git, SourceKind::SourceArchive, SourceKind::SourceDistribution],
            _ => &[SourceKind::Git, SourceKind::SourceArchive],
        }
    }

    /// Returns whether a comparison may count in a file's favour. It has the lowest grade, because no commitment precedes it.
    pub(crate) fn accepts_comparison(&self, comparison: &VerifiedComparison, as_of: Option<Timestamp>) -> bool {
        let is_recent = self.max_age_days.is_none_or(|days| as_of.is_some_and(|now| !is_older(comparison.signed_at(), days, now)));
        let source = comparison.findings().source.as_ref().map_or(SourceKind::Git, |source| source.kind);
        is_recent && self.grades.contains(&Grade::Follower) && self.allows_source(source)
    }

    /// Returns the conclusion of a result's account if it decides the ballot. `None`: the outcome decides.
    pub(crate) fn deciding(&self, engine: TallyVersion, result: ResultView<'_>) -> Option<Conclusion> {
        let (account, outcome) = (engine.account(result)?, result.outcome);
        let conclusion = account.conclusion;
        match (conclusion, outcome) {
            (Conclusion::TooDifferent, _) if engine.track_record(result).is_some() => Some(account.plain_conclusion()),
            (Conclusion::NoObjection, _) | (Conclusion::NoRepository, Outcome::Different { .. }) => None,
            (Conclusion::NoRepository, _) if outcome.reproduces() && self.allows_source(SourceKind::SourceDistribution) => None,
            _ => Some(conclusion),
        }
    }

    // The reasons below become part of signed verdicts. Changing a wording changes verdicts, and needs a new `ENGINE`.

    /// The reason why a vote of this grade does not count yet. `None` if the grade is accepted.
    pub(crate) fn waits_for_grade(&self, grade: Grade) -> Option<String> {
        if self.grades.contains(&grade) {
            return None;
        }
        let asked: Vec<_> = self.grades.iter().rev().map(|grade| grade.name()).collect();
        Some(format!("graded {grade}, asked for is {}", asked.join(" or ")))
    }

    /// Computes the ballot of a single result at a time. Without a time every result is too old.
    pub(crate) fn ballot(&self, engine: TallyVersion, result: ResultView<'_>, as_of: Option<Timestamp>) -> Ballot {
        if let Some(days) = self.max_age_days
            && as_of.is_none_or(|now| is_older(result.finished_at, days, now))
        {
            return Ballot::NotCounted { reason: format!("older than {days} days") };
        }
        // An account needs no build, so the rules for builds do not apply to it.
        match self.deciding(engine, result) {
            Some(conclusion) if conclusion.accuses() => return Ballot::Different { rebuilt: accusation(conclusion) },
            Some(conclusion) => return Ballot::Unverified { reason: conclusion.name().to_owned() },
            None => {}
        }
        let own_upload = SourceKind::SourceDistribution;
        let matches_own_upload = result.outcome.reproduces() && result.source.is_some_and(|source| source.kind == own_upload);
        if engine >= TallyVersion::V12 && self.version >= 5 && matches_own_upload && !self.allows_source(own_upload) {
            return Ballot::Unverified { reason: "source-distribution".to_owned() };
        }
        if let Some(reason) = self.objection(result) {
            return Ballot::NotCounted { reason };
        }
        match (result.outcome, other_file(result.outcome)) {
            (_, Some(rebuilt)) => Ballot::Different { rebuilt },
            (Outcome::Identical { .. }, _) => Ballot::Identical,
            (Outcome::Equivalent { level, .. }, _) => Ballot::Equivalent { level: *level },
            (other, _) => Ballot::NotBuilt { class: other.class().to_owned() },
        }
    }

    /// Computes the ballot of a rebuilder outside of this network. Its attestation names neither a time, nor a source, assists or
    /// passes, so it does not count where a rule asks for one of them.
    pub(crate) fn outside_ballot(&self, agreement: Agreement) -> Ballot {
        let unknown = PassUse { name: "outside".to_owned(), version: 1, risk: Risk::Medium, members: 0 };
        let takes_any_source = self.default_sources().iter().all(|kind| self.allows_source(*kind));
        let objection = if let Some(days) = self.max_age_days {
            Some(format!("it has no time, and may be older than {days} days"))
        } else if !takes_any_source {
            Some("it names no source".to_owned())
        } else if self.allow.assists.is_some() || self.allow.assist_risk_max.is_some() {
            Some("it names no assists".to_owned())
        } else if agreement == Agreement::Equivalent {
            self.objection_to_passes(Level::Normal, &[unknown])
        } else {
            None
        };
        match (objection, agreement) {
            (Some(reason), _) => Ballot::NotCounted { reason },
            (None, Agreement::Identical) => Ballot::Identical,
            (None, Agreement::Equivalent) => Ballot::Equivalent { level: Level::Normal },
        }
    }

    /// The reason why a result's build does not count. `None` if it counts.
    pub(crate) fn objection(&self, result: ResultView<'_>) -> Option<String> {
        // A failed build counts as failed, whatever its source was.
        let source = result.source.filter(|_| result.outcome.rebuilt().is_some());
        // Since version 5 a file that differs from its own upload is always accused, even where a match would prove nothing.
        let is_heard = |kind| {
            self.allows_source(kind) || (self.version >= 5 && kind == SourceKind::SourceDistribution && !result.outcome.reproduces())
        };
        if let Some(source) = source.filter(|source| !is_heard(source.kind)) {
            return Some(format!("source kind {:?} is not allowed", source.kind));
        }
        if let Some(assist) = result.assists.iter().find(|assist| result.outcome.rebuilt().is_some() && !self.allows(assist)) {
            return Some(format!("assist {} is not allowed", assist.name.chars().take(64).collect::<String>()));
        }
        match result.outcome {
            Outcome::Equivalent { level, passes, .. } => self.objection_to_passes(*level, passes),
            _ => None,
        }
    }

    fn allows(&self, assist: &Assist) -> bool {
        self.allow.assists.as_ref().is_none_or(|names| names.contains(&assist.name))
            && self.allow.assist_risk_max.is_none_or(|risk_max| assist.risk() <= risk_max)
    }

    fn objection_to_passes(&self, level: Level, passes: &[PassUse]) -> Option<String> {
        let risk = passes.iter().map(|pass| pass.risk).max();
        if !self.allow.levels.contains(&level) || risk.is_some_and(|risk| risk > self.allow.risk_max) {
            return Some(format!("level {level:?} with risk {risk:?} is not allowed"));
        }
        let allowed = self.allow.passes.as_ref()?;
        let named = |pass: &PassUse, text: &String| match text.split_once('/') {
            Some((name, version)) => name == pass.name && version == pass.version.to_string(),
            None => *text == pass.name,
        };
        let other = passes.iter().find(|pass| !allowed.iter().any(|text| named(pass, text)))?;
        let name: String = other.name.chars().take(64).collect();
        Some(format!("pass {name}/{} is not allowed", other.version))
    }

    /// What the consumer should do about a verdict.
    pub(crate) fn consequence_of(&self, verdict: &Verdict) -> Consequence {
        if let Some(consequence) = verdict.severity.and_then(|severity| self.severities.get(&severity)) {
            return *consequence;
        }
        // Earlier versions cannot name `unverified`. What they say of `unbuildable` still holds for the files that had this state.
        let mut conclusions = verdict.votes.iter().filter_map(|vote| vote.conclusion);
        let was_unbuildable = self.version < 5
            && verdict.state == State::Unverified
            && verdict.finding.is_some()
            && conclusions.all(|one| {
                one == Conclusion::NotRebuilt || (one == Conclusion::NoRepository && self.allows_source(SourceKind::SourceDistribution))
            });
        let usual = self.consequence(if was_unbuildable { State::Unbuildable } else { verdict.state });
        // A payload can hide in a file that is downgraded or too different, so only a vouch or a matching rebuild lets it pass.
        let is_too_different = verdict.votes.iter().any(|vote| vote.conclusion == Some(Conclusion::TooDifferent) && !vote.cleared);
        if (verdict.is_downgraded() || is_too_different) && verdict.state.is_undecided() {
            return Consequence::Block;
        }
        // Leniency with files that nobody has decided about does not extend to accused ones.
        if verdict.accused && verdict.state.is_undecided() {
            return self.severities.values().copied().fold(usual.max(self.consequence(State::Suspect)), Consequence::max);
        }
        usual
    }

    /// What the consumer should do about a state.
    pub(crate) fn consequence(&self, state: State) -> Consequence {
        let usual = if self.accept.contains(&state) { Consequence::Allow } else { Consequence::Block };
        self.states.get(&state).copied().unwrap_or(usual)
    }
}

fn minutes(count: u32) -> Duration {
    Duration::from_mins(count.into())
}

fn states(accept: &Accept) -> BTreeSet<State> {
    accept.states.iter().copied().collect()
}

fn is_older(signed_at: Timestamp, days: u32, now: Timestamp) -> bool {
    now.unix_seconds().saturating_sub(signed_at.unix_seconds()) > i64::from(days) * 24 * 60 * 60
}

#[cfg(test)]
mod tests {
    use quorate_proto::track_record::DepartureKind;
    use quorate_tests::example::documented_default;
    use quorate_tests::{Member, policy};

    use super::*;
    use crate::Policy;

    /// Returns the values that apply under a policy with these keys and tables.
    fn in_effect(keys: &str, tables: &str) -> String {
        let members = policy(1, &[Member::new(1)]).replace("version = 1", &format!("version = 7\n{keys}"));
        let policy = Policy::parse(&format!("{members}\n{tables}")).expect("a valid policy");
        let (rules, gate, cooldowns) = (&policy.rules()[0], policy.gate(), policy.cooldowns().unwrap_or_default());
        let sources = [SourceKind::Git, SourceKind::SourceArchive, SourceKind::SourceDistribution].map(|kind| rules.allows_source(kind));
        let signals = [DepartureKind::Unsigned, DepartureKind::InstallScript].map(|kind| cooldowns.for_signal(kind, gate.wait()));
        let waits = [rules.grace, gate.verified_wait().unwrap_or_default(), cooldowns.for_checked(), cooldowns.for_unchecked()];
        format!("{sources:?} {signals:?} {waits:?}")
    }

    #[test]
    fn the_manual_states_the_defaults_that_apply() {
        let table = |name: &str, keys: &[&str]| {
            let line = |key: &&str| format!("{key} = {}\n", documented_default(&format!("`[{name}]` in policy.toml"), key));
            format!("[{name}]\n{}", keys.iter().map(line).collect::<Vec<_>>().concat())
        };
        let cooldowns = table("cooldown", &["checked", "unchecked", "weak_signal", "strong_signal"]);
        let tables = [table("allow", &["sources"]), table("gate", &["verified_wait_hours"]), cooldowns].concat();
        let grace = format!("grace_minutes = {}", documented_default("Policy", "grace_minutes"));
        assert_eq!(in_effect(&grace, &tables), in_effect("", ""));
    }
}
