//! Collects the settings and the facts from which `quorate_tally` decides how long a package is held. It decides nothing itself.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_audit::AuditOptions;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::SignalStrength;
use quorate_tally::Policy;
use quorate_tally::cooldown::{CooldownFacts, Cooldowns};
use quorate_tally::passage::{FileCase, Passage, Tolerance, decide_passage};
use quorate_tally::policy::GateRules;

use crate::findings::CheckedFile;
use crate::options::{Invocation, Mode};
use crate::settings::Settings;
use crate::settings::trust::TrustSettings;

/// The default cooldown of a strong risk signal. Shorter cooldowns do not settle a release earlier, so its signals are still reported.
const SETTLED_AGE_MIN: Duration = Duration::from_hours(14 * 24);

/// Everything in the user's options and settings that decides whether a package passes.
pub(crate) struct Standards {
    pub(crate) mode: Mode,
    pub(crate) cooldowns: Cooldowns,
    pub(crate) private: PrivateScopes,
    pub(crate) trust: TrustSettings,
    /// Whether the checkout's settings and commit dates count. `--no-config` is for a checkout that a pull request's author controls.
    trusts_checkout: bool,
    /// For each action, the earliest time that a quorum has signed or at which the project pinned it.
    pub(crate) known_since: BTreeMap<Digest, Timestamp>,
    options: AuditOptions,
    rules: GateRules,
    /// The `--min-age` of `quorate scan`.
    cooldown_min: Duration,
    /// Whether `--all-history` was given.
    reads_all_history: bool,
}

impl Standards {
    /// Reads `quorate.toml`, and completes it with the tables of the user's policy.
    pub(crate) fn read(invocation: Invocation<'_>, policy: &Policy) -> anyhow::Result<Self> {
        let mut options = invocation.options.audit.clone();
        let trusts_checkout = !invocation.options.no_config;
        let settings = Settings::for_scan(invocation.options)?;
        let min_age = options.min_age.take_if(|_| invocation.mode == Mode::Scan);
        Ok(Self {
            mode: invocation.mode,
            private: settings.private.clone(),
            trust: settings.trust.clone(),
            cooldowns: settings.cooldowns().or(policy.cooldowns().unwrap_or_default()),
            trusts_checkout,
            known_since: BTreeMap::new(),
            options,
            rules: policy.gate(),
            reads_all_history: invocation.options.all_history,
            cooldown_min: min_age.map_or(Duration::ZERO, |min_age| age(min_age.since(now()))),
        })
    }

    /// Returns the revision that `--since` names.
    pub(crate) fn since(&self) -> Option<&str> {
        self.options.since.as_deref()
    }

    /// Returns the age at which a release is settled: no cooldown and no minimum age holds it any longer.
    pub(crate) fn longest_cooldown(&self) -> Duration {
        let min_age = self.options.min_age.map_or(Duration::ZERO, |min_age| age(min_age.since(now())));
        self.tolerance().longest_wait().max(min_age).max(SETTLED_AGE_MIN)
    }

    /// Returns the upload time before which a release is settled, or `None` if every release must be inspected in full.
    ///
    /// An audit inspects in full, because scripts read the risk signals in its report, also those whose cooldown is over.
    pub(crate) fn settled_before(&self) -> Option<Timestamp> {
        if self.reads_all_history || self.mode != Mode::Scan {
            return None;
        }
        let seconds = i64::try_from(self.longest_cooldown().as_secs()).ok()?;
        Some(Timestamp::from_unix_seconds(now().unix_seconds().saturating_sub(seconds).max(0)))
    }

    pub(crate) fn tolerance(&self) -> Tolerance<'_> {
        let tolerance = self.options.tolerance(&self.rules).with_cooldowns(&self.cooldowns).with_cooldown_min(self.cooldown_min);
        match self.mode {
            Mode::Scan => tolerance.allowing_unverified().holding_too_different(),
            Mode::Audit => tolerance.allowing_unverified(),
            Mode::StrictAudit => tolerance,
        }
    }

    /// Returns the facts that decide a file's cooldown. A file counts as unchecked unless a rebuild or its comparison shows otherwise.
    pub(crate) fn facts(&self, file: &CheckedFile, cache: &Cache) -> CooldownFacts {
        let conclusion = &file.conclusion;
        let stated = conclusion.details.public_since.or(conclusion.published.map(|time| time.min(now())));
        let digest = conclusion.artifact.digest;
        let of_action = conclusion.artifact.slot.package.is_action().then(|| self.action_known_since(digest, cache));
        let public_since = stated.into_iter().chain(of_action).min().unwrap_or_else(|| first_seen(cache, digest));
        let changes = file.code.as_ref().and_then(|code| code.changes.as_ref());
        let unchecked_since = changes.and_then(|changes| changes.unchecked_since).map_or(public_since, |time| time.min(public_since));

        let mut facts = CooldownFacts::default();
        facts.public_since = Some(public_since);
        // In a strict audit, only `--allow-unknown` or `--min-age` passes an unverified file, and those options keep their meaning.
        facts.unchecked_since = (self.mode != Mode::StrictAudit && file.has_unchecked_code()).then_some(unchecked_since);
        facts.signals = file.signals().iter().map(|signal| signal.kind).collect();
        if conclusion.details.departure.is_some() && facts.signals.is_empty() {
            facts.signals.insert(DepartureKind::Unknown);
        }
        facts
    }

    /// Returns the facts that decide the cooldown of a container image that a workflow runs. `digest` is that of its reference.
    pub(crate) fn facts_of_image(&self, digest: Digest, cache: &Cache) -> CooldownFacts {
        let mut facts = CooldownFacts::default();
        facts.public_since = Some(self.action_known_since(digest, cache));
        facts.unchecked_since = facts.public_since.filter(|_| self.mode != Mode::StrictAudit);
        facts
    }

    fn action_known_since(&self, digest: Digest, cache: &Cache) -> Timestamp {
        self.known_since.get(&digest).copied().into_iter().fold(first_seen(cache, digest), Timestamp::min)
    }

    /// Returns the date of the project's first commit in which the file of `item` contains `text`, unless those dates do not count.
    pub(crate) fn first_pinned(&self, item: &Item, text: &str) -> Option<Timestamp> {
        self.trusts_checkout.then(|| quorate_projects::first_pinned(item.file.as_ref(), text, self.since()))?.map(Timestamp::from)
    }

    /// Decides about one file by itself, to learn whether its changes are worth fetching.
    pub(crate) fn passage(&self, file: &CheckedFile, cache: &Cache) -> Passage {
        self.passage_with(file, &self.facts(file, cache))
    }

    /// Decides about one file by itself, given the facts that decide its cooldown.
    pub(crate) fn passage_with(&self, file: &CheckedFile, facts: &CooldownFacts) -> Passage {
        let tolerance = self.tolerance();
        let conclusion = &file.conclusion;
        let case = FileCase::new(tolerance.disposition_of(conclusion), &conclusion.details, conclusion.published.into());
        decide_passage(case.with_cooldown(Some(facts)), tolerance)
    }

    pub(crate) fn strength(&self, signal: &Departure) -> SignalStrength {
        match signal.weight {
            Weight::Downgraded => SignalStrength::Downgrade,
            Weight::Notable => self.strength_of_kind(signal.kind),
        }
    }

    /// Returns the strength of a risk signal that is not a trust downgrade.
    pub(crate) fn strength_of_kind(&self, kind: DepartureKind) -> SignalStrength {
        if self.cooldowns.for_signal(kind, self.rules.wait()).is_zero() {
            SignalStrength::Warning
        } else if kind.is_weak() {
            SignalStrength::Weak
        } else {
            SignalStrength::Strong
        }
    }
}

pub(crate) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now()).whole_seconds()
}

/// Returns how long ago `time` was. A time in the future has no age.
pub(crate) fn age(time: Timestamp) -> Duration {
    SystemTime::from(now()).duration_since(time.into()).unwrap_or_default()
}

/// Returns when this machine first saw a file, and records the current time if the file is new.
///
/// If the registry states no upload time, the file's cooldown starts at this time.
pub(crate) fn first_seen(cache: &Cache, digest: Digest) -> Timestamp {
    let name = format!("seen-{}", digest.to_hex());
    cache.own_derived(&name).and_then(|text| text.parse().ok()).unwrap_or_else(|| {
        let now = now();
        // A write error is ignored, because its only effect is that the cooldown starts again with the next scan.
        let _ = cache.put_own_derived(&name, &[now.to_string().as_bytes()]);
        now
    })
}
