//! Combines the user's options and settings into the standards that a package must meet. It decides nothing itself.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_audit::AuditOptions;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{Purl, Timestamp};
use quorate_registries::secret::redacted;
use quorate_report::SignalStrength;
use quorate_report::advice::for_shell;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::Cooldowns;
use quorate_tally::passage::Tolerance;
use quorate_tally::policy::GateRules;
use quorate_tally::{Disposition, Policy};

use super::file::{OldFindings, Settings};
use super::options::{Invocation, Mode};
use super::trust::TrustSettings;
use crate::clock::{age, now};

/// The default cooldown of a strong risk signal. Shorter cooldowns do not settle a release earlier, so its signals are still reported.
const SETTLED_AGE_MIN: Duration = Duration::from_hours(14 * 24);

/// Everything in the user's options and settings that decides whether a package passes.
pub(crate) struct Standards {
    pub(crate) mode: Mode,
    pub(crate) cooldowns: Cooldowns,
    pub(crate) old_findings: OldFindings,
    pub(crate) private: PrivateScopes,
    /// The options that a suggested command needs to reach the same registries and repositories.
    pub(crate) typed_sources: String,
    pub(crate) trust: TrustSettings,
    /// Whether the checkout's settings and commit dates count. `--no-config` is for a checkout that a pull request's author controls.
    trusts_checkout: bool,
    options: AuditOptions,
    policy: Policy,
    rules: GateRules,
    /// The `--min-age` of `quorate scan`.
    cooldown_min: Duration,
    /// Whether `--all-history` was given.
    reads_all_history: bool,
}

impl Standards {
    /// Completes the project's `settings` with the tables of the user's policy.
    pub(crate) fn new(invocation: Invocation<'_>, settings: Settings, policy: &Policy) -> Self {
        let mut options = invocation.options.audit.clone();
        let trusts_checkout = !invocation.options.no_config;
        let min_age = options.min_age.take_if(|_| invocation.mode.is_scan());
        Self {
            mode: invocation.mode,
            private: invocation.sources.private(),
            typed_sources: invocation.sources.typed(),
            trust: settings.trust.clone(),
            old_findings: invocation.options.old_findings.unwrap_or(settings.findings.old),
            cooldowns: settings.cooldowns().or(policy.cooldowns().unwrap_or_default()),
            trusts_checkout,
            options,
            policy: policy.clone(),
            rules: policy.gate(),
            reads_all_history: invocation.options.all_history,
            cooldown_min: min_age.map_or(Duration::ZERO, |min_age| age(min_age.since(now()))),
        }
    }

    /// Returns the revision that `--since` names.
    pub(crate) fn since(&self) -> Option<&str> {
        self.options.since.as_deref()
    }

    /// Returns the arguments that scan the same change again, each after a space. Returns `None` without `--since`.
    pub(crate) fn same_change(&self) -> Option<String> {
        let AuditOptions { files, exclude, mirror, no_actions, .. } = &self.options;
        let mut words = vec![format!("--since={}", for_shell(self.since()?))];
        words.extend(files.iter().map(|path| for_shell(&path.to_string_lossy())));
        words.extend(exclude.iter().map(|pattern| format!("--exclude={}", for_shell(pattern))));
        words.extend(mirror.iter().map(|url| format!("--mirror={}", for_shell(&redacted(url)))));
        words.extend(no_actions.then(|| "--no-actions".to_owned()));
        words.extend((self.mode == Mode::StrictScan).then(|| "--require=rebuilt".to_owned()));
        Some(format!(" {}{}", words.join(" "), self.typed_sources))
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
        if self.reads_all_history || !self.mode.is_scan() {
            return None;
        }
        let seconds = i64::try_from(self.longest_cooldown().as_secs()).ok()?;
        Some(Timestamp::from_unix_seconds(now().unix_seconds().saturating_sub(seconds).max(0)))
    }

    pub(crate) fn tolerance(&self) -> Tolerance<'_> {
        let tolerance = self.options.tolerance(&self.rules);
        let with_cooldowns = tolerance.with_cooldowns(&self.cooldowns).with_cooldown_min(self.cooldown_min);
        match self.mode {
            Mode::Scan => with_cooldowns.for_scan(),
            Mode::Audit => with_cooldowns.allowing_unverified(),
            Mode::StrictScan | Mode::StrictAudit => with_cooldowns,
            Mode::Verdicts => tolerance.with_cooldowns_of(&self.policy),
        }
    }

    /// Returns what a file's conclusion means under these standards. `--require rebuilt` overrules a policy that allows other states.
    pub(crate) fn disposition_of(&self, file: &Conclusion) -> Disposition {
        match self.tolerance().disposition_of(file) {
            Disposition::Met if self.mode == Mode::StrictScan && !file.state.is_verified() => Disposition::NotEnoughEvidence,
            disposition => disposition,
        }
    }

    /// Returns the date of the project's first commit in which the file of `item` contains `text`, unless those dates do not count.
    pub(crate) fn first_pinned(&self, item: &Item, text: &str) -> Option<Timestamp> {
        self.trusts_checkout.then(|| quorate_projects::first_pinned(item.file.as_ref(), text, self.since()))?.map(Timestamp::from)
    }

    /// Returns the file and the release of each entry that differs from the project's last commit, or `None` if git cannot tell.
    pub(crate) fn uncommitted_entries(&self) -> Option<BTreeSet<(String, Option<Purl>)>> {
        let changes = quorate_projects::changes(&self.options.files, &self.options.exclude, "HEAD").ok()?;
        Some(changes.project.items.into_iter().map(|item| (item.file, item.entry.purl)).collect())
    }

    pub(crate) fn signal_rules(&self) -> SignalRules<'_> {
        SignalRules { cooldowns: &self.cooldowns, wait: self.rules.wait() }
    }
}

/// The settings that decide how strong a risk signal is.
#[derive(Clone, Copy)]
pub(crate) struct SignalRules<'a> {
    pub(crate) cooldowns: &'a Cooldowns,
    /// The default cooldown of a strong signal.
    pub(crate) wait: Duration,
}

impl SignalRules<'_> {
    pub(crate) fn strength(self, signal: &Departure) -> SignalStrength {
        match signal.weight {
            Weight::Downgraded => SignalStrength::Downgrade,
            Weight::Notable => self.strength_of_kind(signal.kind),
        }
    }

    /// Returns the strength of a risk signal that is not a trust downgrade.
    pub(crate) fn strength_of_kind(self, kind: DepartureKind) -> SignalStrength {
        if self.cooldowns.for_signal(kind, self.wait).is_zero() {
            SignalStrength::Warning
        } else if kind.is_weak() {
            SignalStrength::Weak
        } else {
            SignalStrength::Strong
        }
    }
}
