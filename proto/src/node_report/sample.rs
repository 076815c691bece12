//! The results of volunteers, and the calls with which their mismatches reach the operators who vote.

use serde::{Deserialize, Serialize};

use crate::ArtifactId;

/// The most results in one report.
pub const RESULTS_MAX: usize = 50;

/// The most calls in one answer.
pub const CALLS_MAX: usize = 500;

/// How many calls all volunteers together may make in a day.
pub const CALLS_A_DAY: usize = 1_000;

/// How many calls one volunteer may make in a day.
const CALLS_A_DAY_OF_ONE: usize = 100;

/// What a volunteer has found for one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SampleResult {
    /// The published file.
    #[serde(flatten)]
    pub artifact: ArtifactId,
    /// The outcome of its rebuild.
    pub outcome: SampleOutcome,
}

/// The outcome of a volunteer's rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum SampleOutcome {
    /// The rebuild matches the published file.
    Match,
    /// The result would be a vote against the file.
    Mismatch,
    /// The build has failed, or its differences prove nothing.
    Inconclusive,
}

/// Asks the operators who vote to rebuild a file, because a volunteer has reported a mismatch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Call {
    /// A number that rises with each call.
    pub serial: u64,
    /// The file.
    #[serde(flatten)]
    pub artifact: ArtifactId,
}

/// A coordinator's answer to a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ReportAnswer {
    /// The open calls after the report's `callsAfter`, the oldest first. Volunteers get none.
    pub calls: Vec<Call>,
}

/// The calls of the last 24 hours, as they count against one volunteer.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct CallCounts {
    /// The calls of all volunteers.
    pub all: usize,
    /// The calls of those whose keys were new.
    pub of_new_keys: usize,
    /// The calls of this volunteer.
    pub own: usize,
}

impl SampleResult {
    /// Creates a result.
    pub const fn new(artifact: ArtifactId, outcome: SampleOutcome) -> Self {
        Self { artifact, outcome }
    }
}

impl Call {
    /// Creates a call.
    pub const fn new(serial: u64, artifact: ArtifactId) -> Self {
        Self { serial, artifact }
    }
}

impl CallCounts {
    /// Counts one earlier call.
    pub fn add(&mut self, is_of_new_key: bool, is_own: bool) {
        self.all += 1;
        self.of_new_keys += usize::from(is_of_new_key);
        self.own += usize::from(is_own);
    }

    /// Returns whether the volunteer may make another call. All new keys share half of the allowance, because keys are free.
    pub const fn allow(self, is_new_key: bool) -> bool {
        self.all < CALLS_A_DAY && self.own < CALLS_A_DAY_OF_ONE && (!is_new_key || self.of_new_keys < CALLS_A_DAY / 2)
    }
}
