//! The registries that an operator lets the network follow whole on this node.

use std::str::FromStr;

use quorate_proto::PackageType;

/// The question for an operator who joins a network.
pub(super) const QUESTION: &str = "The network may ask this node to check every release in a registry, which can\n\
    keep the node busy all day. Enter `all`, a list such as `pypi,npm` (also cargo,\n\
    deb, golang and maven), or nothing to allow none.\n\
    Registries to allow:";

/// The value of `watch.network_registries`, sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Allowed(Vec<PackageType>);

impl FromStr for Allowed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let kind = |name: &str| {
            let kind = PackageType::from_alias(name).or_else(|| (name == "go").then_some(PackageType::Golang));
            kind.ok_or_else(|| format!("`{name}` is not a known registry: expected `all`, `none`, or some of {}", names(&PackageType::ALL)))
        };
        Ok(Self::of(match text.trim() {
            "all" => PackageType::ALL.into(),
            "none" => Vec::new(),
            list => list.split([',', ' ']).filter(|name| !name.is_empty()).map(kind).collect::<Result<_, _>>()?,
        }))
    }
}

impl Allowed {
    pub(super) fn of(mut kinds: Vec<PackageType>) -> Self {
        kinds.sort();
        kinds.dedup();
        Self(kinds)
    }

    pub(super) fn has(&self, kind: PackageType) -> bool {
        self.0.contains(&kind)
    }

    /// The line of the section `[watch]`.
    pub(super) fn setting(&self) -> String {
        format!("network_registries = {}", toml::Value::from(self.0.iter().map(|kind| kind.as_str()).collect::<Vec<_>>()))
    }

    /// Says what the network may do, and how to allow more.
    pub(super) fn summary(&self) -> String {
        if self.0.is_empty() {
            "the network may not have this node follow a whole registry. To allow it, list it in `watch.network_registries`, \
             or pass --allow-registries when you set up a node"
                .to_owned()
        } else {
            format!("the network may have this node follow all of {}", names(&self.0))
        }
    }
}

fn names(kinds: &[PackageType]) -> String {
    kinds.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(",")
}
