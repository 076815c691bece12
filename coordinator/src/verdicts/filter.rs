//! Selects verdicts. Streams, feeds and receivers use the same filter. `docs/spec/alerts.md`, section "Filters".

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use quorate_proto::pattern::PurlPattern;
use quorate_proto::{Digest, Purl};
use quorate_tally::{Flag, Severity, State, Verdict};
use serde::Deserialize;

use crate::store::rows::{self, flag_bit, needs_attention, state_named};
use crate::verdicts::advisories::{Bulletin, literal};

/// Bytes that stand for a package in a [`PackageSet`].
const SHORT_BYTES: usize = 3;

const SEVERITIES: [Severity; 4] = [Severity::Low, Severity::Medium, Severity::High, Severity::Critical];

/// Selects verdicts. All conditions must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default = "Filter::of_alerts")]
pub struct Filter {
    /// The package must match one of these patterns. Default: every package.
    pub packages: Vec<PurlPattern>,
    /// The verdict must have one of these states. Default: every state.
    pub states: Vec<State>,
    /// The minimum severity. A `compromised` file is `critical`; `contested` verdicts, flags and risk signals have no severity.
    pub severity: Option<Severity>,
    /// The minimum severity after the package's release history has raised it.
    pub alarm: Option<Severity>,
    /// Whether to send only alerts, which are the verdicts that need attention.
    pub attention: bool,
    /// Whether to also send early warnings, for verdicts that will become alerts when their grace period ends.
    pub early: bool,
    /// Packages that match too, in the short form.
    #[serde(skip)]
    pub(crate) set: PackageSet,
}

/// Packages in a form that is short enough for the address of a feed: a part of the hash of each name. With 600 of them, one in 28,000
/// other packages matches by chance. Alerts are few, so that is good enough.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PackageSet(BTreeSet<[u8; SHORT_BYTES]>);

/// A parameter of a filter has a value that is not valid.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct MalformedFilter(String);

impl Filter {
    /// Selects alerts: the verdicts that need attention.
    pub fn of_alerts() -> Self {
        Self { attention: true, ..Self::default() }
    }

    /// Takes in one parameter of a query. Returns whether it is one of a filter.
    pub(crate) fn read(&mut self, name: &str, value: &str) -> Result<bool, MalformedFilter> {
        let severity = || SEVERITIES.into_iter().find(|severity| severity.name() == value);
        let malformed = || MalformedFilter(format!("{name}: there is no `{value}`"));
        match name {
            "package" => self.packages.push(value.parse().map_err(|error| MalformedFilter(format!("package: {error}")))?),
            "packages" => self.set = PackageSet::read(value).ok_or_else(malformed)?,
            "state" => self.states.push(state_named(value).ok_or_else(malformed)?),
            "severity" => self.severity = Some(severity().ok_or_else(malformed)?),
            "alarm" => self.alarm = Some(severity().ok_or_else(malformed)?),
            "attention" => self.attention = value.parse().map_err(|_| malformed())?,
            "early" => self.early = value.parse().map_err(|_| malformed())?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Whether a verdict is wanted.
    pub(crate) fn matches(&self, verdict: &Verdict) -> bool {
        (!self.attention || is_alert(verdict))
            && (self.states.is_empty() || self.states.contains(&verdict.state))
            && is_at_least(self.severity, verdict, verdict.severity)
            && is_at_least(self.alarm, verdict, verdict.alarm())
            && self.is_about(&verdict.artifact.slot.package)
    }

    /// Whether a verdict is wanted as an early warning. An accusation would become `suspect`, and has no severity before that.
    pub(crate) fn warns_early(&self, verdict: &Verdict) -> bool {
        let is_accusation = verdict.accused && verdict.state == State::Pending;
        let is_state = |state: &State| *state == verdict.state || (is_accusation && *state == State::Suspect);
        self.early
            && verdict.is_in_grace()
            && (self.states.is_empty() || self.states.iter().any(is_state))
            && (is_accusation || (self.severity.is_none() && self.alarm.is_none()))
            && self.is_about(&verdict.artifact.slot.package)
    }

    /// Whether an advisory is wanted. It counts as `compromised`. A digest alone belongs to no package.
    pub(crate) fn wants(&self, bulletin: &Bulletin) -> bool {
        let is_state = self.states.is_empty() || self.states.contains(&State::Compromised);
        is_state && ((self.packages.is_empty() && self.set.0.is_empty()) || self.may_be_about(bulletin))
    }

    /// Whether a tainted file of a package is wanted. It counts as `suspect`, with the highest severity.
    pub(crate) fn wants_taint_of(&self, package: &Purl) -> bool {
        (self.states.is_empty() || self.states.contains(&State::Suspect)) && self.is_about(package)
    }

    /// Where an advisory's pattern and this filter cannot be compared exactly, one alert too many is the smaller harm.
    fn may_be_about(&self, bulletin: &Bulletin) -> bool {
        let Some(named) = bulletin.pattern() else { return false };
        if let Some(release) = bulletin.exactly().filter(|release| release.version().is_some()) {
            return self.is_about(&release);
        }
        let overlaps = |wanted: &PurlPattern| {
            let [ours, theirs] = [wanted, named].map(|pattern| pattern.as_str().split('*').next().unwrap_or_default());
            literal(wanted.as_str()).map_or_else(|| ours.starts_with(theirs) || theirs.starts_with(ours), |one| bulletin.concerns(&one))
        };
        self.packages.iter().any(overlaps) || bulletin.family().map_or(!self.set.0.is_empty(), |package| self.is_about(&package))
    }

    fn is_about(&self, package: &Purl) -> bool {
        if self.packages.is_empty() && self.set.0.is_empty() {
            return true;
        }
        // A pattern without qualifiers stands for all registries and architectures.
        let plain = rows::unqualified(package).parse::<Purl>();
        let is_meant = |pattern: &PurlPattern| pattern.matches(package) || plain.as_ref().is_ok_and(|plain| pattern.matches(plain));
        self.packages.iter().any(is_meant) || self.set.has(package)
    }
}

/// Whether people should look at a verdict first. Drills are not incidents.
pub(crate) fn is_alert(verdict: &Verdict) -> bool {
    verdict.departure_alerts() || is_alert_by_state(verdict)
}

/// Whether a verdict's state or flags call for an alert, whatever its departure is.
pub(crate) fn is_alert_by_state(verdict: &Verdict) -> bool {
    needs_attention(verdict.state, verdict.flags.iter().fold(0, |bits, flag| bits | flag_bit(*flag)))
}

/// Whether a verdict is at least as grave as wanted. People have decided that a compromised file is, and that a drill is not.
fn is_at_least(wanted: Option<Severity>, verdict: &Verdict, found: Option<Severity>) -> bool {
    let found = if verdict.state == State::Compromised { Some(Severity::Critical) } else { found };
    wanted.is_none_or(|wanted| found >= Some(wanted) && !verdict.flags.contains(&Flag::Drill))
}

impl PackageSet {
    fn read(text: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok()?;
        let (names, rest) = bytes.as_chunks();
        (rest.is_empty() && !names.is_empty()).then(|| Self(names.iter().copied().collect()))
    }

    fn has(&self, package: &Purl) -> bool {
        let names = [package.clone(), package.folded()].map(|package| Digest::of(rows::unqualified(&package.without_version()).as_bytes()));
        names.iter().any(|name| name.as_bytes().first_chunk().is_some_and(|short| self.0.contains(short)))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use quorate_tally::{History, Policy, tally};
    use quorate_tests::{Member, artifact, policy};

    use super::*;

    fn verdict(state: State) -> Verdict {
        let policy = Policy::parse(&policy(1, &[Member::new(1)])).unwrap();
        Verdict { state, ..tally(&policy, &artifact("left-pad", "1.3.0", b"file"), &[], &[]) }
    }

    fn filter(query: &[(&str, &str)]) -> Filter {
        let mut filter = Filter::default();
        for (name, value) in query {
            assert!(filter.read(name, value).unwrap(), "{name}");
        }
        filter
    }

    #[test]
    fn the_loudest_alarm_is_a_package_that_could_be_followed_until_now() {
        let history = Some(History { agreed: 3, other: 0 });
        let suspect = Verdict { severity: Some(Severity::High), ..verdict(State::Suspect) };
        let broken = Verdict { history, ..suspect.clone() };
        let drill = Verdict { flags: BTreeSet::from([Flag::Drill]), ..broken.clone() };
        let contested = verdict(State::Contested);
        for (query, expected) in [
            ([("alarm", "critical")], [false, true, false, true, false]),
            ([("severity", "critical")], [false, false, false, true, false]),
            ([("severity", "high")], [true, true, false, true, false]),
            ([("attention", "true")], [true, true, false, true, true]),
            ([("attention", "false")], [true, true, true, true, true]),
            ([("state", "suspect")], [true, true, true, false, false]),
        ] {
            let filter = filter(&query);
            let found = [&suspect, &broken, &drill, &verdict(State::Compromised), &contested].map(|verdict| filter.matches(verdict));
            assert_eq!(found, expected, "{query:?}");
        }
    }

    #[test]
    fn packages_are_selected_by_pattern_and_by_the_short_form_of_a_lock_file() {
        let name = |text: &str| Digest::of(text.as_bytes()).to_hex()[..2 * SHORT_BYTES].to_owned();
        let both = name("pkg:pypi/other") + &name("pkg:pypi/left-pad");
        let found = verdict(State::Suspect);
        for (query, expected) in [
            (vec![("package", "pkg:pypi/left-pad")], true),
            (vec![("package", "pkg:pypi/other"), ("package", "pkg:pypi/left-*")], true),
            (vec![("package", "pkg:pypi/left-pad@2.*")], false),
            (vec![("packages", both.as_str())], true),
            (vec![("packages", &both[..6])], false),
            (vec![("packages", &both[..6]), ("package", "pkg:pypi/left-pad@1.*")], true),
        ] {
            assert_eq!(filter(&query).matches(&found), expected, "{query:?}");
        }
        for (name, value) in [("packages", "abc"), ("packages", ""), ("state", "fine"), ("alarm", "loud"), ("attention", "yes")] {
            assert!(Filter::default().read(name, value).is_err(), "{name}={value}");
        }
        assert!(!Filter::default().read("limit", "1").unwrap());
    }

    #[test]
    fn receivers_get_alerts_unless_they_ask_for_everything() {
        let read = |text| toml::from_str::<Filter>(text).unwrap();
        assert_eq!(read("alarm = \"high\""), Filter { alarm: Some(Severity::High), ..Filter::of_alerts() });
        assert_eq!(read("attention = false"), Filter::default());
        assert!(toml::from_str::<Filter>("alarms = \"high\"").is_err());
    }
}
