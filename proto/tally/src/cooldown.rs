//! Cooldowns: how long a new release is held, depending on the evidence about it.
//!
//! A project sets them in the tables `[cooldown]` and `[signals]` of `quorate.toml`, and a network in the same tables of its policy.
//! [`decide_passage`](crate::passage::decide_passage) applies them. They are specified in `docs/spec/decision.md`.

mod facts;

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_proto::track_record::DepartureKind;
use serde::de::value::{Error as ValueError, StrDeserializer};
use serde::de::{Error as _, IntoDeserializer as _};
use serde::{Deserialize, Deserializer, Serialize};

pub(crate) use facts::kinds_of;
pub use facts::{CooldownIndex, KnownFiles};

/// The default cooldown for unchecked changes and for weak risk signals. Most known hijacks were noticed within a day.
const SHORT: Duration = Duration::from_hours(48);
/// The units of a [`Span`], each with its length in seconds.
const UNITS: [(char, u64); 5] = [('s', 1), ('m', 60), ('h', 60 * 60), ('d', 24 * 60 * 60), ('w', 7 * 24 * 60 * 60)];

/// The cooldowns under which nothing waits.
pub(crate) static NO_COOLDOWNS: Cooldowns = {
    let zero = Some(Span(Duration::ZERO));
    Cooldowns::new(CooldownTable { checked: zero, unchecked: zero, weak_signal: zero, strong_signal: zero }, SignalTable(BTreeMap::new()))
};

/// The cooldowns of a policy that sets none.
pub(crate) static DEFAULT_COOLDOWNS: Cooldowns = {
    let durations = CooldownTable { checked: None, unchecked: None, weak_signal: None, strong_signal: None };
    Cooldowns::new(durations, SignalTable(BTreeMap::new()))
};

/// The tables `[cooldown]` and `[signals]`. The default value sets nothing, so that the default cooldowns apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cooldowns {
    durations: CooldownTable,
    signals: SignalTable,
}

/// The table `[cooldown]`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CooldownTable {
    /// The cooldown for a release that is verified or has only checked changes. Every other release waits at least as long. Default: `0`.
    checked: Option<Span>,
    /// The cooldown for generated or compiled code that nobody has rebuilt, and for a release without a repository. Default: `"48h"`.
    unchecked: Option<Span>,
    /// The cooldown for a weak risk signal. Default: `"48h"`, or `strong_signal` if that is shorter.
    weak_signal: Option<Span>,
    /// The cooldown for a strong risk signal. Default: the policy's `gate.wait_days`, else `"14d"`.
    strong_signal: Option<Span>,
}

/// The table `[signals]`, which changes the cooldown for single kinds of risk signal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignalTable(BTreeMap<DepartureKind, SignalRule>);

/// The effect of one kind of risk signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SignalRule {
    /// The signal is reported, but holds nothing.
    Warn,
    Weak,
    Strong,
    Hold(Span),
}

/// A duration as people write it, such as `48h` or `7d`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span(Duration);

/// A text that is not a [`Span`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a whole number and a unit, such as \"30m\", \"48h\", \"7d\" or \"2w\"")]
#[non_exhaustive]
pub struct SpanError;

/// The facts about a release that decide its cooldown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct CooldownFacts {
    /// When the release became public, according to a clock that the uploader cannot set. `None` if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_since: Option<Timestamp>,
    /// When the newest of its unchecked files was first published. `None` if it has no unchecked file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked_since: Option<Timestamp>,
    /// The kinds of its risk signals. If a release has a signal and this is empty, the signal counts as strong.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub signals: BTreeSet<DepartureKind>,
    /// Whether a quorum of operators has checked it for risk signals, but could not verify it. In the gate and in admission, such a file
    /// waits for the cooldown of unchecked changes instead of `wait_days`.
    #[serde(rename = "examined", skip_serializing_if = "std::ops::Not::not")]
    pub is_examined: bool,
}

impl Cooldowns {
    /// Combines the two tables of one file.
    pub const fn new(durations: CooldownTable, signals: SignalTable) -> Self {
        Self { durations, signals }
    }

    /// Returns these settings, completed with those of `fallback` wherever they set nothing.
    #[must_use]
    pub fn or(self, fallback: Self) -> Self {
        let durations = CooldownTable {
            checked: self.durations.checked.or(fallback.durations.checked),
            unchecked: self.durations.unchecked.or(fallback.durations.unchecked),
            weak_signal: self.durations.weak_signal.or(fallback.durations.weak_signal),
            strong_signal: self.durations.strong_signal.or(fallback.durations.strong_signal),
        };
        Self { durations, signals: SignalTable(fallback.signals.0.into_iter().chain(self.signals.0).collect()) }
    }

    /// Returns the cooldown for a release that has only checked changes. It is also the shortest cooldown of any other release.
    pub fn for_checked(&self) -> Duration {
        self.durations.checked.map_or(Duration::ZERO, Span::duration)
    }

    /// Returns the cooldown for an unchecked file.
    pub fn for_unchecked(&self) -> Duration {
        self.durations.unchecked.map_or(SHORT, Span::duration)
    }

    /// Returns the cooldown for a risk signal that is not a trust downgrade. `wait_days` is the default for strong signals.
    ///
    /// An unknown kind is strong. It can stand for any other kind, so it also waits for at least as long as each of them.
    pub fn for_signal(&self, kind: DepartureKind, wait_days: Duration) -> Duration {
        let strong = self.durations.strong_signal.map_or(wait_days, Span::duration);
        let length = |rule: SignalRule| match rule {
            SignalRule::Warn => Duration::ZERO,
            SignalRule::Weak => self.durations.weak_signal.map_or(SHORT.min(strong), Span::duration),
            SignalRule::Strong => strong,
            SignalRule::Hold(span) => span.duration(),
        };
        if kind == DepartureKind::Unknown {
            return self.signals.0.values().copied().chain([SignalRule::Weak]).map(length).fold(strong, Duration::max);
        }
        let by_default = if kind.is_weak() { SignalRule::Weak } else { SignalRule::Strong };
        length(self.signals.0.get(&kind).copied().unwrap_or(by_default))
    }
}

impl CooldownFacts {
    /// Returns the facts about a release from those about two of its files. The release is held for as long as either file is.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.public_since = self.public_since.zip(other.public_since).map(|(own, other)| own.max(other));
        self.unchecked_since = self.unchecked_since.max(other.unchecked_since);
        self.signals.extend(other.signals);
        self.is_examined &= other.is_examined;
        self
    }
}

impl Span {
    /// Returns the duration.
    pub const fn duration(self) -> Duration {
        self.0
    }
}

impl FromStr for Span {
    type Err = SpanError;

    fn from_str(text: &str) -> Result<Self, SpanError> {
        let in_unit = |(letter, seconds): &(char, u64)| Some(u64::from(text.strip_suffix(*letter)?.parse::<u32>().ok()?) * seconds);
        UNITS.iter().find_map(in_unit).map(|seconds| Self(Duration::from_secs(seconds))).ok_or(SpanError)
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match toml::Value::deserialize(deserializer)? {
            toml::Value::Integer(0) => Ok(Self(Duration::ZERO)),
            toml::Value::String(text) if text == "0" => Ok(Self(Duration::ZERO)),
            toml::Value::String(text) => text.parse().map_err(D::Error::custom),
            _ => Err(D::Error::custom(SpanError)),
        }
    }
}

impl<'de> Deserialize<'de> for SignalRule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let expected = || D::Error::custom(r#"expected "warn", "weak", "strong", or a duration such as "7d""#);
        match toml::Value::deserialize(deserializer)?.as_str().ok_or_else(expected)? {
            "warn" => Ok(Self::Warn),
            "weak" => Ok(Self::Weak),
            "strong" => Ok(Self::Strong),
            other => other.parse().map(Self::Hold).map_err(|_| expected()),
        }
    }
}

impl<'de> Deserialize<'de> for SignalTable {
    /// Refuses names that this version does not know, because a misspelt name would otherwise change the rule for all unknown kinds.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let kind_of = |name: &str| {
            let name_as_value: StrDeserializer<'_, ValueError> = name.into_deserializer();
            let kind = DepartureKind::deserialize(name_as_value).ok().filter(|kind| *kind != DepartureKind::Unknown);
            kind.ok_or_else(|| D::Error::custom(format!("`{name}` is not a risk signal: use a name such as `new-committer` or `unsigned`")))
        };
        let rules = BTreeMap::<String, SignalRule>::deserialize(deserializer)?;
        rules.into_iter().map(|(name, rule)| Ok((kind_of(&name)?, rule))).collect::<Result<_, _>>().map(Self)
    }
}
