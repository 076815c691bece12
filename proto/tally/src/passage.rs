//! Decides whether a file passes, waits or is blocked. The library, `quorate verify`, `quorate scan`, both audits, the gate and admission
//! all call [`decide_passage`], and only render its answer.
//!
//! [`decide`](crate::decision::decide) says what the verdicts and the policy mean for a file. This module adds the file's age and the
//! caller's settings, a [`Tolerance`]. It reads no clock. Implements `docs/spec/decision.md`.
//!
//! A risk signal (a *departure*) never blocks a file, but makes it [wait](Permission::Wait). A trust downgrade does so at any age. Any
//! other signal does so for the policy's `gate.wait_days`, unless the caller has [`Cooldowns`].
//!
//! A scan uses [`Tolerance::of_check`] with [`Tolerance::for_scan`] and [`Tolerance::with_cooldowns`]. A file without findings
//! then passes although nothing was rebuilt: at once if all its changes are checked, and otherwise after its cooldown.

mod compared;
mod opening;
mod release;
mod waits;

use std::time::Duration;

use quorate_proto::track_record::{DepartureKind, Weight};
use quorate_proto::{Purl, Timestamp};

use crate::conclusion::{Caveat, Conclusion, Details};
use crate::cooldown::{CooldownFacts, Cooldowns, DEFAULT_COOLDOWNS, NO_COOLDOWNS};
use crate::decision::Decision;
use crate::departure::Departed;
use crate::policy::{Disposition, Exception, GateRules, Policy, Unknown};
use crate::state::State;
pub use compared::ComparedCase;
pub use opening::GateAnswer;
pub use release::{Basis, ReleasePassage, decide_release};
use waits::Wait;

/// The facts about one file.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FileCase<'a> {
    disposition: Disposition,
    details: &'a Details,
    age: FileAge,
    gap: Option<Gap>,
    package: Option<&'a Purl>,
    cooldown: Option<&'a CooldownFacts>,
    /// Whether undisputed source comparisons let the file pass after its cooldown.
    is_compared: bool,
}

/// The age of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileAge {
    /// The file has been public since this time.
    Since(Timestamp),
    /// Nobody knows when the file was published. It counts as too young.
    Unknown,
    /// No rule about age applies, for example because the file comes from no registry.
    NotConsidered,
}

/// A check that the caller could not make. No file with a gap passes as verified, or by its age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gap {
    /// The verdicts were not looked up: the source of verdicts failed, or a limit was reached.
    NotLookedUp,
    /// The files of a package in an image were not compared with the published package.
    NotCompared,
    /// A file in an image can run, and no package explains it.
    Unexplained,
    /// The package may come from another host, and its bytes cannot be compared.
    OtherHost,
    /// A line of a dependency file was not read.
    NotRead,
}

/// The settings of a caller: which files it accepts although they are not verified.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent of each other")]
pub struct Tolerance<'a> {
    rules: &'a GateRules,
    now: Timestamp,
    role: CallerRole,
    /// `--min-age`: the latest time of publication that is old enough.
    published_until: Option<Timestamp>,
    /// `--allow-unknown`, or `unknown = "warn"`.
    accepts_unknown: bool,
    /// Whether a file with [`Gap::Unexplained`] is accepted.
    accepts_unexplained: bool,
    /// `--allow-unverified`.
    accepts_unverified: bool,
    /// The policy's `comparisons.accept`.
    accepts_comparisons: bool,
    /// The mildest caveat that [`Self::accepts_unknown`] does not excuse.
    holding_caveat: Caveat,
    /// The cooldowns for risk signals. Without them, every signal waits for `wait_days`.
    signal_cooldowns: Option<&'a Cooldowns>,
    /// The cooldowns for checked and unchecked changes.
    change_cooldowns: Option<&'a Cooldowns>,
    /// The `--min-age` of `quorate scan`, which every cooldown lasts at least.
    cooldown_min: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallerRole {
    /// The library, `quorate verify` and the audits. They show the caveat of a verified file, and let it pass.
    Check,
    /// The gate and admission. They obey `[gate]`, and every caveat.
    Gate,
}

/// The answer about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Passage {
    /// What happens to the file.
    pub permission: Permission,
    /// The rule that decided.
    pub clause: Clause,
    /// The exception, the departure or the age that decided, for people.
    pub remark: Option<String>,
    /// The time at which the last cooldown of a held file ends. `None` if no cooldown holds the file, or if it would not pass then.
    pub passes_from: Option<Timestamp>,
}

/// What happens to a file, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Permission {
    /// It may be used.
    Pass,
    /// It may not be used yet. Time or more evidence can change that.
    Wait,
    /// It may not be used.
    Block,
}

/// The rule that decided about a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Clause {
    /// An exception in `[gate]` names the package.
    Exception,
    /// The file or its release violates the policy.
    Violation,
    /// The file meets the policy.
    Verified,
    /// The file is not verified, but has been public for long enough.
    OldEnough,
    /// The file is not verified, and has not been public for long enough.
    TooYoung,
    /// The file is not verified, and its age does not count. A caller may accept it as unknown.
    Undecided,
    /// The file is not verified, and a caveat or gap forbids accepting it as unknown.
    Held,
    /// The file is a trust downgrade, or the cooldown of one of its risk signals has not ended. Another cooldown may end later.
    Departure,
    /// The file meets the policy, but is younger than `verified_wait_hours`, the cooldown for checked changes or a scan's `--min-age`.
    Fresh,
    /// The cooldown of one of the file's unchecked changes has not ended.
    Unchecked,
    /// The file is not verified, but a quorum has compared it with its source, and the policy accepts that.
    Compared,
}

/// The effect of a file's age. The texts are remarks.
enum AgeEffect {
    None,
    OldEnough(Option<String>),
    TooYoung(String),
}

/// Decides whether a file passes, waits or is blocked. The first rule that applies decides.
pub fn decide_passage(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Passage {
    if let Some(exception) = tolerance.exception_for(case) {
        let remark = format!("an exception until {}: {}", day(exception.until), exception.reason);
        return Passage::new(Permission::Pass, Clause::Exception, Some(remark));
    }
    let case = FileCase { is_compared: case.is_compared && case.gap.is_none(), ..case };
    let tolerance = if case.is_compared { tolerance.for_compared_file() } else { tolerance };
    let usual = by_evidence(case, tolerance);
    if usual.permission == Permission::Block {
        return usual;
    }
    // A file that waits for more evidence anyway is reported for that reason, unless it also has a risk signal.
    let passes_otherwise = usual.permission == Permission::Pass;
    let waits: Vec<_> = waits::running(case, tolerance).filter(|wait| passes_otherwise || wait.clause == Clause::Departure).collect();
    let has_signal = waits.iter().any(|wait| wait.clause == Clause::Departure);
    let Some(Wait { clause, remark, end }) = waits.into_iter().max_by_key(Wait::length) else { return usual };
    // Callers are stricter with a risk signal than with other waits, so a longer wait must not hide it.
    let clause = if has_signal { Clause::Departure } else { clause };
    Passage { passes_from: end.filter(|_| passes_otherwise), ..Passage::new(Permission::Wait, clause, Some(remark)) }
}

/// Decides as if the file had no departure, and verified files passed at once.
fn by_evidence(case: FileCase<'_>, tolerance: Tolerance<'_>) -> Passage {
    let binding_caveat = match tolerance.role {
        CallerRole::Check => None,
        CallerRole::Gate => case.details.caveat,
    };
    if case.disposition == Disposition::Violated || binding_caveat == Some(Caveat::BadRelease) {
        return Passage::new(Permission::Block, Clause::Violation, None);
    }
    if case.disposition == Disposition::Met && binding_caveat.is_none() && case.gap.is_none() {
        return Passage::new(Permission::Pass, Clause::Verified, None);
    }
    if case.is_compared {
        return Passage::new(Permission::Pass, Clause::Compared, None);
    }
    let age_effect = match tolerance.role {
        CallerRole::Check => by_min_age(case, tolerance),
        CallerRole::Gate => by_wait_days(case, tolerance),
    };
    let as_unknown = if tolerance.accepts_as_unknown(case) { Permission::Pass } else { Permission::Wait };
    match age_effect {
        AgeEffect::OldEnough(remark) => Passage::new(Permission::Pass, Clause::OldEnough, remark),
        AgeEffect::TooYoung(remark) => match tolerance.role {
            CallerRole::Check => Passage::new(Permission::Block, Clause::TooYoung, Some(remark)),
            CallerRole::Gate => Passage::new(as_unknown, Clause::TooYoung, Some(remark)),
        },
        AgeEffect::None if case.may_pass_as_unknown(tolerance) => Passage::new(as_unknown, Clause::Undecided, None),
        AgeEffect::None => Passage::new(Permission::Wait, Clause::Held, None),
    }
}

/// Applies `--min-age`. A young file is too young also if its caveat would hold it at any age.
fn by_min_age(case: FileCase<'_>, tolerance: Tolerance<'_>) -> AgeEffect {
    let Some(published_until) = tolerance.published_until else { return AgeEffect::None };
    let age = match case.gap {
        None => case.age,
        // The time is that of the release, and says nothing about the bytes of another host.
        Some(Gap::OtherHost) if case.age != FileAge::NotConsidered => FileAge::Unknown,
        Some(_) => FileAge::NotConsidered,
    };
    match age {
        FileAge::Unknown => AgeEffect::TooYoung("too young, since nobody knows when it was published".to_owned()),
        FileAge::Since(time) if time > published_until => AgeEffect::TooYoung(format!("too young, published {}", day(time))),
        FileAge::Since(time) if case.details.may_pass_by_age() => AgeEffect::OldEnough(Some(format!("published {}", day(time)))),
        FileAge::Since(_) | FileAge::NotConsidered => AgeEffect::None,
    }
}

/// Applies `wait_days`, or the cooldown for unchecked changes if a quorum has examined the file.
fn by_wait_days(case: FileCase<'_>, tolerance: Tolerance<'_>) -> AgeEffect {
    if case.gap.is_some() || !case.details.may_pass_by_age() {
        return AgeEffect::None;
    }
    let cooldown = tolerance.unverified_cooldown().filter(|_| case.cooldown.is_some_and(|facts| facts.is_examined));
    let wait = cooldown.unwrap_or_else(|| tolerance.rules.wait());
    match case.age {
        FileAge::NotConsidered => AgeEffect::None,
        _ if wait.is_zero() => AgeEffect::OldEnough(None),
        FileAge::Unknown => AgeEffect::TooYoung("the registry does not say how old it is".to_owned()),
        FileAge::Since(published) => {
            let since = format!("it has been public since {}", day(published));
            let passes_from = published.plus(wait);
            if passes_from <= tolerance.now {
                AgeEffect::OldEnough(Some(since))
            } else if cooldown.is_some() {
                AgeEffect::TooYoung(waits::unchecked_remark(passes_from))
            } else {
                AgeEffect::TooYoung(format!("{since} and passes from {}", passes_from.to_next_minute()))
            }
        }
    }
}

/// The day of a time, such as `2027-01-31`.
fn day(time: Timestamp) -> String {
    time.to_string().chars().take_while(|c| *c != 'T').collect()
}

impl Departed {
    /// Whether it holds its file at this time, under a policy without cooldowns.
    ///
    /// For any policy, use [`Verdict::cooldown_end`](crate::Verdict::cooldown_end).
    pub fn holds(&self, rules: &GateRules, now: Timestamp) -> bool {
        let details = Details { departure: Some(self.weight), public_since: Some(self.public_since), ..Details::default() };
        let case = FileCase::new(Disposition::Met, &details, FileAge::NotConsidered);
        decide_passage(case, Tolerance::of_check(rules, now)).clause == Clause::Departure
    }
}

impl Details {
    /// Whether the file may be accepted without enough evidence, by somebody who accepts unknown files.
    pub fn may_pass_as_unknown(&self) -> bool {
        self.caveat < Some(Caveat::Accused) && self.departure != Some(Weight::Downgraded)
    }

    /// Whether the file may be accepted without enough evidence, because it has been public for long enough.
    pub fn may_pass_by_age(&self) -> bool {
        self.caveat < Some(Caveat::TooDifferent) && self.departure != Some(Weight::Downgraded)
    }
}

impl<'a> FileCase<'a> {
    /// A file about which the policy says this.
    pub const fn new(disposition: Disposition, details: &'a Details, age: FileAge) -> Self {
        Self { disposition, details, age, gap: None, package: None, cooldown: None, is_compared: false }
    }

    /// The file of a decision.
    pub const fn of(decision: &'a Decision, age: FileAge) -> Self {
        Self::new(decision.disposition, &decision.details, age)
    }

    /// Names the check that the caller could not make, if there is one.
    #[must_use]
    pub const fn with_gap(self, gap: Option<Gap>) -> Self {
        Self { gap, ..self }
    }

    /// Names the file's release, so that an exception for it applies.
    #[must_use]
    pub const fn in_package(self, package: &'a Purl) -> Self {
        Self { package: Some(package), ..self }
    }

    /// Adds the facts that decide the file's cooldown. Without them, only a risk signal starts one, and the signal counts as strong.
    #[must_use]
    pub const fn with_cooldown(self, cooldown: Option<&'a CooldownFacts>) -> Self {
        Self { cooldown, ..self }
    }

    /// Adds what source comparisons say about the file. Call it after [`Self::with_cooldown`], because it can replace those facts.
    #[must_use]
    pub fn with_comparisons(self, compared: Option<&'a ComparedCase>) -> Self {
        let Some(ComparedCase { decision, accepted }) = compared else { return self };
        let cooldown = accepted.as_ref().or(self.cooldown);
        Self { disposition: decision.disposition, details: &decision.details, cooldown, is_compared: accepted.is_some(), ..self }
    }

    /// The time from which the wait of a notable or verified file counts.
    fn waits_since(self, role: CallerRole) -> Option<Timestamp> {
        self.earliest(self.cooldown.and_then(|facts| facts.public_since).or(self.details.public_since), role)
    }

    /// Returns the start of a wait, given the time that the evidence states for it.
    fn earliest(self, stated: Option<Timestamp>, role: CallerRole) -> Option<Timestamp> {
        match (role, self.age) {
            // If the registry gives no time, the gate counts from its first request. Operators may have seen the file long before.
            (CallerRole::Gate, FileAge::Since(seen)) => Some(stated.map_or(seen, |stated| stated.min(seen))),
            // Other callers may have their time from a lock file, which anybody can edit.
            _ => stated,
        }
    }

    fn may_pass_as_unknown(self, tolerance: Tolerance<'_>) -> bool {
        let is_held = self.details.caveat >= Some(tolerance.holding_caveat);
        self.details.may_pass_as_unknown() && !is_held && !matches!(self.gap, Some(Gap::OtherHost | Gap::NotRead))
    }
}

impl From<Option<Timestamp>> for FileAge {
    fn from(published: Option<Timestamp>) -> Self {
        published.map_or(Self::Unknown, Self::Since)
    }
}

impl<'a> Tolerance<'a> {
    /// The settings of the library, of `quorate verify`, and of an audit without options: only verified files pass.
    pub const fn of_check(rules: &'a GateRules, now: Timestamp) -> Self {
        Self {
            rules,
            now,
            role: CallerRole::Check,
            published_until: None,
            accepts_unknown: false,
            accepts_unexplained: false,
            accepts_unverified: false,
            accepts_comparisons: false,
            holding_caveat: Caveat::Accused,
            signal_cooldowns: None,
            change_cooldowns: None,
            cooldown_min: Duration::ZERO,
        }
    }

    /// The settings of the gate and of admission.
    pub fn of_gate(rules: &'a GateRules, now: Timestamp) -> Self {
        let accepts_unknown = rules.unknown == Unknown::Warn;
        Self {
            rules,
            now,
            role: CallerRole::Gate,
            published_until: None,
            accepts_unknown,
            accepts_unexplained: true,
            accepts_unverified: false,
            accepts_comparisons: false,
            holding_caveat: Caveat::Accused,
            signal_cooldowns: None,
            change_cooldowns: None,
            cooldown_min: Duration::ZERO,
        }
    }

    /// Adds an audit's `--min-age`: a file that is not verified passes if it was published until this time, and is blocked otherwise.
    #[must_use]
    pub const fn with_min_age(self, published_until: Timestamp) -> Self {
        Self { published_until: Some(published_until), ..self }
    }

    /// Adds an audit's `--allow-unknown`.
    #[must_use]
    pub const fn allowing_unknown(self) -> Self {
        Self { accepts_unknown: true, accepts_unexplained: true, ..self }
    }

    /// Adds an audit's `--allow-unverified`, which takes effect in [`Self::disposition_of`].
    #[must_use]
    pub const fn allowing_unverified(self) -> Self {
        Self { accepts_unverified: true, ..self }
    }

    /// Holds a file that is `too-different` even with [`Self::allowing_unknown`]. `quorate scan` sets this, because it has examined such a
    /// file and found differences that could hide a payload.
    #[must_use]
    pub const fn holding_too_different(self) -> Self {
        Self { holding_caveat: Caveat::TooDifferent, ..self }
    }

    /// Adds the rules of a plain `quorate scan`: a file without findings passes although nothing was rebuilt, unless it is `too-different`.
    #[must_use]
    pub const fn for_scan(self) -> Self {
        self.allowing_unverified().holding_too_different()
    }

    /// Lets the cooldown of each file follow the evidence about it: see [`FileCase::with_cooldown`].
    #[must_use]
    pub const fn with_cooldowns(self, cooldowns: &'a Cooldowns) -> Self {
        Self { signal_cooldowns: Some(cooldowns), change_cooldowns: Some(cooldowns), ..self }
    }

    /// Applies the tables `[cooldown]`, `[signals]` and `[comparisons]` of a network's policy, if it has them.
    ///
    /// The cooldowns for risk signals apply to every caller. Those for checked and unchecked changes apply only to the gate and to
    /// admission, as `verified_wait_hours` and `wait_days` do. No other caller accepts source comparisons.
    #[must_use]
    pub fn with_cooldowns_of(self, policy: &'a Policy) -> Self {
        let cooldowns = policy.cooldown_tables();
        let is_gate = self.role == CallerRole::Gate;
        let accepts_comparisons = is_gate && policy.accepts_comparisons();
        Self { signal_cooldowns: cooldowns, change_cooldowns: cooldowns.filter(|_| is_gate), accepts_comparisons, ..self }
    }

    /// Returns the settings for a file that passes by its comparisons. If the policy sets no cooldowns, those of a scan apply.
    fn for_compared_file(self) -> Self {
        self.with_cooldowns(self.change_cooldowns.unwrap_or(&DEFAULT_COOLDOWNS))
    }

    /// Treats every cooldown as ended, for a caller that has already applied them with the files' facts. A trust downgrade still waits.
    #[must_use]
    pub const fn after_cooldowns(self) -> Self {
        self.with_cooldowns(&NO_COOLDOWNS).with_cooldown_min(Duration::ZERO)
    }

    /// Returns how long the risk signals of a file hold it, unless it is a trust downgrade. Without facts, their kinds are unknown.
    pub fn signal_cooldown(self, facts: Option<&CooldownFacts>) -> Duration {
        let wait_days = self.rules.wait();
        let Some(cooldowns) = self.signal_cooldowns else { return wait_days };
        let longest = facts.into_iter().flat_map(|facts| &facts.signals).map(|kind| cooldowns.for_signal(*kind, wait_days)).max();
        longest.unwrap_or_else(|| cooldowns.for_signal(DepartureKind::Unknown, wait_days))
    }

    /// Returns the age at which every wait that has an end is over, whatever the file is.
    pub fn longest_wait(self) -> Duration {
        let for_changes = if self.accepts_comparisons { self.for_compared_file() } else { self }.unverified_cooldown();
        let others = [self.rules.verified_wait(), for_changes, Some(self.signal_cooldown(None)), Some(self.cooldown_min)];
        others.into_iter().flatten().fold(self.rules.wait(), Duration::max)
    }

    /// Returns how long a file with unchecked changes waits, or `None` if the caller has no cooldown for that.
    fn unverified_cooldown(self) -> Option<Duration> {
        self.change_cooldowns.map(|cooldowns| cooldowns.for_unchecked().max(cooldowns.for_checked()))
    }

    /// Adds the `--min-age` of `quorate scan`: every file that has [`CooldownFacts`] waits for at least this long, even a verified one.
    #[must_use]
    pub const fn with_cooldown_min(self, cooldown_min: Duration) -> Self {
        Self { cooldown_min, ..self }
    }

    /// The disposition of a file under these settings. Apply it to each conclusion before [`decide`](crate::decision::decide).
    ///
    /// With [`Self::allowing_unverified`], a file that was examined but not verified meets the policy, provided that it could also pass
    /// by its age. A notable file still waits, because [`decide_passage`] applies departures afterwards. With `--min-age` the age decides
    /// instead.
    pub fn disposition_of(self, file: &Conclusion) -> Disposition {
        let is_allowed = self.accepts_unverified && self.published_until.is_none();
        let is_unverified = matches!(file.state, State::Unverified | State::Unbuildable);
        if is_allowed && is_unverified && file.disposition == Disposition::NotEnoughEvidence && file.details.may_pass_by_age() {
            Disposition::Met
        } else {
            file.disposition
        }
    }

    /// Adds admission's `--strict`: a file that no package explains waits.
    #[must_use]
    pub const fn refusing_unexplained(self) -> Self {
        Self { accepts_unexplained: false, ..self }
    }

    fn exception_for(self, case: FileCase<'_>) -> Option<&'a Exception> {
        match self.role {
            CallerRole::Check => None,
            CallerRole::Gate => self.rules.exception_for(case.package?, self.now),
        }
    }

    fn accepts_as_unknown(self, case: FileCase<'_>) -> bool {
        let has_no_wait = self.role == CallerRole::Gate && self.rules.wait_days == 0;
        match case.gap {
            Some(Gap::Unexplained) => self.accepts_unexplained,
            // Without a waiting time, every unknown package passes. So does one that may be another than it claims to be.
            Some(Gap::NotCompared) if has_no_wait && case.details.may_pass_by_age() => true,
            _ => self.accepts_unknown,
        }
    }
}

impl Passage {
    const fn new(permission: Permission, clause: Clause, remark: Option<String>) -> Self {
        Self { permission, clause, remark, passes_from: None }
    }

    /// Returns whether a risk signal or a cooldown holds the file.
    pub const fn is_hold(&self) -> bool {
        matches!(self.clause, Clause::Departure | Clause::Unchecked | Clause::Fresh)
    }

    /// Whether the file passes only because the caller accepts unknown files. Callers show a warning.
    pub fn passes_as_unknown(&self) -> bool {
        self.permission == Permission::Pass && matches!(self.clause, Clause::TooYoung | Clause::Undecided)
    }

    /// The answer in the terms of exit codes.
    pub const fn disposition(&self) -> Disposition {
        match self.permission {
            Permission::Pass => Disposition::Met,
            Permission::Wait => Disposition::NotEnoughEvidence,
            Permission::Block => Disposition::Violated,
        }
    }

    /// Completes the reason of a decision. An exception replaces that reason, because it holds whatever is known.
    pub fn explain(&self, reason: &str) -> String {
        match &self.remark {
            None => reason.to_owned(),
            Some(remark) if self.clause == Clause::Exception => remark.clone(),
            Some(remark) => format!("{reason}; {remark}"),
        }
    }
}
