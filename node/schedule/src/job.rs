//! What the scheduler is told about a job.

use quorate_proto::Timestamp;
use serde::{Deserialize, Serialize};

/// A job that waits in the queue.
#[derive(Clone, Copy, Debug)]
pub struct Job<Id> {
    /// Its ID, which is the same on every node.
    pub id: Id,
    /// Who wants it.
    pub lane: Lane,
    /// The type of its package.
    pub kind: &'static str,
    /// When it was added.
    pub added: Timestamp,
    /// When its file was uploaded, if that is known.
    pub released_at: Option<Timestamp>,
    /// When it was added, or when its latest pause ends. A job is compared once in each turn, because its source may change.
    pub turn: Timestamp,
    /// Whether it is compared before its build.
    pub comparison: Comparison,
    /// The reason for its latest pause, which may have ended.
    pub pause: Option<Pause>,
    /// Whether work on it can begin now.
    pub is_ready: bool,
}

/// A node's part in its network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Its results are votes. It compares every release, and builds the watch list before its sample.
    Voter,
    /// Its results only call the voters, who build the watch list anyway. It compares only what it would build next.
    Volunteer,
}

/// Who wants a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lane {
    /// A person, who waits for the result.
    Asked,
    /// The node's list of packages. Earlier releases stored no lane: their jobs count as these.
    #[default]
    Watched,
    /// The feed of a whole registry.
    Feed,
}

/// Whether a job is compared with its source before it is built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// The node signs the comparison, so the build waits for it.
    Required,
    /// The comparison is not signed, but it can make the build unnecessary.
    Optional,
    /// Somebody has ordered a particular build.
    Never,
}

/// Why a job was paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// A git host, a registry or this machine has failed.
    Failure,
    /// The release's commit may still be pushed.
    Source,
    /// It is the turn of other operators.
    Standby,
}

/// How much a rebuild could add to a source comparison, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BuildNeed {
    /// The commit confirms the release's code, or its unchecked code has not changed.
    Optional,
    /// The release has unchecked changes.
    UncheckedChanges,
    /// The comparison has failed, or has not been made.
    Unknown,
    /// An alert or its withdrawal depends on the build.
    Flagged,
}

/// What a job from a change feed waits for. Each list has its own limit, so that none can crowd out another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum List {
    /// Its first comparison.
    Uncompared,
    /// Its build.
    Builds,
    /// Another attempt after a failure.
    Failed,
    /// Its commit.
    Sourceless,
    /// The results of other operators.
    Standby,
}

impl Lane {
    /// All lanes, in their order.
    pub const ALL: [Self; 3] = [Self::Asked, Self::Watched, Self::Feed];

    /// The lane in one word.
    pub fn name(self) -> &'static str {
        match self {
            Self::Asked => "asked",
            Self::Watched => "watched",
            Self::Feed => "feed",
        }
    }
}

impl List {
    /// All lists.
    pub const ALL: [Self; 5] = [Self::Uncompared, Self::Builds, Self::Failed, Self::Sourceless, Self::Standby];

    /// Returns the list's name in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Uncompared => "uncompared",
            Self::Builds => "builds",
            Self::Failed => "failed",
            Self::Sourceless => "sourceless",
            Self::Standby => "standby",
        }
    }

    /// Returns the most jobs that the list holds. npm has about 50,000 releases a day, so a node may be two days behind.
    pub const fn limit(self) -> usize {
        match self {
            Self::Builds | Self::Sourceless => 20_000,
            Self::Standby => 50_000,
            Self::Uncompared | Self::Failed => 100_000,
        }
    }
}
