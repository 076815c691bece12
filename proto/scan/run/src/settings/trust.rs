//! The table `[trust]` of `quorate.toml`: the publishers whose attestations count, and how many of them must agree.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use quorate_proto::OperatorId;
use quorate_publishers::FolderUrl;
use quorate_report::TrustCheck;
use quorate_tally::{Policy, PolicyError};
use serde::{Deserialize, Serialize};

/// With two, a single stolen key cannot end a hold.
const DEFAULT_THRESHOLD: usize = 2;
/// The most publishers of one project. A scan downloads and verifies the file of each.
const PUBLISHERS_MAX: usize = 32;

/// A team whose attestations count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Publisher {
    /// The name in reports: 1 to 64 letters, digits, spaces, `-`, `_` or `.`.
    pub name: String,
    /// The directory with the publisher's attestations: `https`, or `http` on loopback, without credentials.
    pub url: FolderUrl,
    /// The publisher's key.
    pub key: OperatorId,
    /// The publishers of one group count as one, for example because they share a CI service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
}

/// The valid contents of `[trust]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "TrustTable")]
pub struct TrustSettings(TrustTable);

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct TrustTable {
    /// How many independent publishers must agree, at least 1. Default: `2`.
    threshold: Option<NonZeroUsize>,
    /// Up to 32 publishers, each with a different name, URL and key.
    publisher: Vec<Publisher>,
}

impl Publisher {
    /// Describes a publisher. Without a `name`, it is named after its host.
    pub fn new(name: Option<String>, url: FolderUrl, key: OperatorId, group: Option<String>) -> Self {
        let host = || url.as_str().split(['/', ':']).nth(3).unwrap_or_default().to_owned();
        Self { name: name.unwrap_or_else(host), url, key, group }
    }
}

impl TrustSettings {
    /// Returns the publishers, in the order of the file.
    pub fn publishers(&self) -> &[Publisher] {
        &self.0.publisher
    }

    /// Returns how many independent publishers must agree, and how many there are.
    pub fn check(&self) -> TrustCheck {
        let mut check = TrustCheck::default();
        check.threshold = self.0.threshold.map_or(DEFAULT_THRESHOLD, NonZeroUsize::get);
        check.independent = self.groups().len() + self.publishers().iter().filter(|publisher| publisher.group.is_none()).count();
        check
    }

    /// Returns these settings with one more publisher, or the reason why they would not be valid.
    pub(crate) fn with(&self, publisher: Publisher) -> Result<Self, String> {
        let mut table = self.0.clone();
        table.publisher.push(publisher);
        table.try_into()
    }

    /// Returns the policy in which the publishers are the operators. As in any scan, a finding gets no grace time.
    ///
    /// A policy cannot require more members than it has. After a [shortfall](TrustCheck::shortfall), its quorum therefore means nothing.
    pub(crate) fn policy(&self) -> Result<Policy, PolicyError> {
        let operator = |publisher: &Publisher| BTreeMap::from([("name", publisher.name.clone()), ("key", publisher.key.to_string())]);
        let operators = self.publishers().iter().map(operator);
        let groups = self
            .groups()
            .into_iter()
            .map(|(name, members)| BTreeMap::<_, toml::Value>::from([("name", name.into()), ("k", 1.into()), ("members", members.into())]));
        let check = self.check();
        let threshold = check.threshold.min(check.independent);
        let mut tables = toml::Table::new();
        tables.insert("operator".to_owned(), operators.collect::<Vec<_>>().into());
        tables.insert("group".to_owned(), groups.collect::<Vec<_>>().into());
        Policy::parse(&format!("version = 5\nthreshold = {threshold}\ngrace_minutes = 0\n{tables}"))
    }

    fn groups(&self) -> BTreeMap<&str, Vec<&str>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for publisher in self.publishers() {
            if let Some(group) = &publisher.group {
                groups.entry(group.as_str()).or_default().push(publisher.name.as_str());
            }
        }
        groups
    }
}

impl TryFrom<TrustTable> for TrustSettings {
    type Error = String;

    fn try_from(table: TrustTable) -> Result<Self, String> {
        if table.publisher.len() > PUBLISHERS_MAX {
            return Err(format!("a project can trust at most {PUBLISHERS_MAX} publishers"));
        }
        for (place, publisher) in table.publisher.iter().enumerate() {
            for earlier in &table.publisher[..place] {
                if earlier.key == publisher.key || earlier.url == publisher.url {
                    let shared = if earlier.key == publisher.key { "key" } else { "URL" };
                    return Err(format!("the publisher `{}` already has this {shared}, and nobody may count twice", earlier.name));
                }
                if earlier.name == publisher.name {
                    return Err(format!("another publisher is already named `{}`: choose another name", earlier.name));
                }
            }
        }
        let settings = Self(table);
        match settings.policy() {
            Err(PolicyError::DuplicateGroup(name)) => Err(format!("`{name}` names both a group and a publisher: choose another name")),
            Err(error) if !settings.publishers().is_empty() => Err(error.to_string()),
            _ => Ok(settings),
        }
    }
}
