//! What a reviewer wants beside the answer about a package.

use quorate_proto::account::{Account, Effect, MemberDiff};
use quorate_proto::track_record::{DepartureKind, Person};
use serde::Serialize;

/// What an account shows of a package that nobody has built, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Look {
    /// Its commit has all its code.
    Source,
    /// It has files that its commit lacks, and nothing is known to load them.
    Stray,
    /// It has a commit, and code that only a build can check.
    Generated,
    /// It has no commit, and was compared with earlier releases alone.
    NoCommit,
}

/// The evidence about one package. Publishers wrote most of its texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Review {
    /// How it departs from earlier releases, with one clause for each kind.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub departures: Vec<String>,
    /// The commits since the version that the project had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commits: Option<Commits>,
    /// The lines that nothing explains.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unexplained: Vec<MemberDiff>,
    /// A check that could not be made, although the package may pass.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
    /// The command that accepts the package as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
}

/// The commits between two versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Commits {
    /// The earlier version.
    pub since: String,
    /// Their number.
    pub count: usize,
    /// Whether there are more than were counted.
    pub has_more: bool,
    /// Some of those who made them, the new people first.
    pub people: Vec<Person>,
    /// The forge's page that shows them.
    pub comparison: String,
}

impl Look {
    /// What an account shows before any build.
    pub fn of(account: &Account) -> Self {
        let has_open_code = account.changes.iter().any(|change| change.effect != Effect::Data);
        let mut departures = account.track_record.iter().flat_map(|record| &record.departures);
        match &account.commit {
            None => Self::NoCommit,
            Some(_) if has_open_code || account.members.unchanged > 0 => Self::Generated,
            Some(_) if departures.any(|departure| departure.kind == DepartureKind::StrayMember) => Self::Stray,
            Some(_) => Self::Source,
        }
    }

    /// What a package has: "1.2.1 has …".
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Source => "no code besides that of its commit",
            Self::Stray => "files that its commit lacks",
            Self::Generated => "generated code, which only a build can check",
            Self::NoCommit => "no commit to compare it with",
        }
    }
}
