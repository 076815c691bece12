//! Rules of `quorate gate`: what may be installed although operators have not decided about it.
//!
//! Files that they have decided about follow the rest of the policy. Those that violate it are blocked, whatever stands here.

use std::time::Duration;

use quorate_proto::{Purl, PurlPattern, Timestamp};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

const DAY: Duration = Duration::from_hours(24);

/// The section `[gate]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct GateRules {
    /// With `observe`, everything passes, and the gate only records what it would block.
    pub mode: GateMode,
    /// Whether a file that lacks evidence and is younger than `wait_days` passes with a warning, is held, or is rebuilt by your own node.
    pub unknown: Unknown,
    /// The cooldown for a file without enough evidence, and by default for one that is held for review.
    pub wait_days: u32,
    /// The cooldown for a file that meets the policy. Needs version 6. Default: `0`.
    pub verified_wait_hours: Option<u32>,
    /// Packages that pass regardless of the evidence.
    pub exception: Vec<Exception>,
}

/// Whether the gate blocks files, or only writes down what it would block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GateMode {
    /// Everything passes.
    Observe,
    /// What the rules block is blocked.
    #[default]
    Enforce,
}

/// What happens to a young file without enough evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unknown {
    /// It passes, and the gate writes a warning.
    Warn,
    /// It is blocked until it is old enough.
    #[default]
    Hold,
    /// It is blocked until the consumer's own node has rebuilt it.
    Rebuild,
}

/// Packages that pass whatever is known of them.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exception {
    /// The packages that pass.
    #[serde(deserialize_with = "pattern")]
    pub package: PurlPattern,
    /// When the exception expires. A date such as `2027-01-31` counts to its end, in UTC.
    #[serde(deserialize_with = "end")]
    pub until: Timestamp,
    /// Why they pass.
    pub reason: String,
}

fn pattern<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PurlPattern, D::Error> {
    PurlPattern::as_typed(&String::deserialize(deserializer)?).map_err(D::Error::custom)
}

/// Reads a time or a day, with or without quotes. A day counts to its end, and a time without an offset is in UTC.
fn end<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Timestamp, D::Error> {
    let text = match toml::Value::deserialize(deserializer)? {
        toml::Value::String(text) => text,
        toml::Value::Datetime(time) => time.to_string(),
        _ => String::new(),
    };
    let time = ["", "Z", "T23:59:59Z"].into_iter().find_map(|rest| format!("{text}{rest}").parse().ok());
    time.ok_or_else(|| D::Error::custom("expected a day such as 2027-01-31, or a time such as 2027-01-31T12:00:00Z"))
}

impl Default for GateRules {
    fn default() -> Self {
        Self { mode: GateMode::default(), unknown: Unknown::default(), wait_days: 14, verified_wait_hours: None, exception: Vec::new() }
    }
}

impl GateRules {
    /// The section of a new policy.
    pub const NEW_SECTION: &str = "\
[gate]
# A stolen forge account can publish a file that is verified. So such a file waits too, in the gate and in admission.
# An entry of `[[gate.exception]]` lets an urgent fix through.
verified_wait_hours = 24
";

    /// The exception for a package that holds at `now`.
    pub fn exception_for(&self, package: &Purl, now: Timestamp) -> Option<&Exception> {
        self.exception.iter().find(|exception| now <= exception.until && exception.package.matches(package))
    }

    /// The time from which on a file without enough evidence passes.
    pub fn passes_from(&self, published: Timestamp) -> Timestamp {
        published.plus(self.wait())
    }

    /// Returns `wait_days` as a duration.
    pub fn wait(&self) -> Duration {
        DAY * self.wait_days
    }

    /// The time for which a verified file waits. `None` if it passes at once.
    pub fn verified_wait(&self) -> Option<Duration> {
        self.verified_wait_hours.filter(|hours| *hours > 0).map(|hours| Duration::from_hours(hours.into()))
    }
}
