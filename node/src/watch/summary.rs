//! Stores what the node follows, for `watch status` and for the next start of the watches.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_proto::{Purl, Timestamp};
use serde::{Deserialize, Serialize};

use super::machine::Follow;
use super::settings::Kind;
use super::source::Plan;
use super::store::{self, Watched};

const SCHEMA: &str = "quorate-watch-summary/v2";
/// The earlier version, which lacks `patienceSeconds` and `startedAt`.
const SCHEMA_V1: &str = "quorate-watch-summary/v1";

/// The watches of the node's last start.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Summary {
    schema: String,
    /// Since when each registry is followed whole.
    pub(super) whole_since: BTreeMap<Kind, Timestamp>,
    /// Registries that the network follows whole, and the owner does not allow.
    pub(super) refused: BTreeSet<Kind>,
    /// Private registries, in which the network's list does not count.
    pub(super) private: BTreeSet<Kind>,
    pub(super) registries: Vec<Followed>,
    /// The time after which a watch that has not polled counts as stalled.
    pub(super) patience_seconds: Option<u64>,
    pub(super) started_at: Option<Timestamp>,
}

/// One registry.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Followed {
    pub(super) kind: Kind,
    pub(super) is_whole: bool,
    /// The number of listed packages.
    pub(super) listed: usize,
    /// Its watches, once its address is found. A Debian archive has one for each suite.
    pub(super) watches: Option<Vec<Watched>>,
    /// Why its address is not found.
    pub(super) error: Option<String>,
}

impl Summary {
    /// The summary of a start. Without an earlier one, stored cursors stay valid.
    pub(super) fn new(plans: &[Plan], refused: BTreeSet<Kind>, earlier: Option<&Self>, patience: Duration, now: Timestamp) -> Self {
        // Later than the start of any watch so far, also of one in this second.
        let soon = now.whole_seconds().plus(Duration::from_secs(1));
        let since = |kind| {
            earlier.map_or(Timestamp::from_unix_seconds(0), |earlier| earlier.whole_since.get(&kind).map_or(soon, |at| soon.min(*at)))
        };
        let whole_since = plans.iter().filter(|plan| plan.follow == Follow::Feed).map(|plan| (plan.kind, since(plan.kind))).collect();
        Self {
            schema: SCHEMA.to_owned(),
            whole_since,
            refused,
            private: BTreeSet::new(),
            registries: plans.iter().map(Followed::of).collect(),
            patience_seconds: Some(patience.as_secs()),
            started_at: Some(now.whole_seconds()),
        }
    }

    /// Reads the summary of a data folder. One that cannot be read counts as none: each start makes a new one.
    pub(super) fn read(data_dir: &Path) -> Option<Self> {
        serde_json::from_slice::<Self>(&std::fs::read(path(data_dir)).ok()?)
            .ok()
            .filter(|summary| [SCHEMA, SCHEMA_V1].contains(&&*summary.schema))
    }

    pub(super) fn write(&self, data_dir: &Path) -> io::Result<()> {
        std::fs::create_dir_all(store::folder(data_dir))?;
        quorate_durable::replace(&path(data_dir), &serde_json::to_vec(self)?)
    }

    /// The registry of a watch. While an address is being looked for, any watch of its kind may belong to it.
    pub(super) fn registry_of(&self, watched: &Watched) -> Option<&Followed> {
        let is_open =
            |registry: &&Followed| registry.watches.is_none() && registry.error.is_none() && registry.kind.as_str() == watched.kind;
        let known = self.registries.iter().find(|registry| registry.watches().contains(watched));
        known.or_else(|| self.registries.iter().find(is_open))
    }
}

impl Followed {
    pub(super) fn of(plan: &Plan) -> Self {
        Self { kind: plan.kind, is_whole: plan.follow == Follow::Feed, listed: plan.list.len(), watches: None, error: None }
    }

    pub(super) fn watches(&self) -> &[Watched] {
        self.watches.as_deref().unwrap_or_default()
    }

    /// The listed packages that all its watches lack: one suite of an archive is enough. `missing` has those of each watch.
    pub(super) fn lacking<'m>(&self, missing: impl Fn(&Watched) -> Option<&'m BTreeSet<Purl>>) -> BTreeSet<Purl> {
        let sets = self.watches().iter().map(|watched| missing(watched).cloned().unwrap_or_default());
        sets.reduce(|all, one| &all & &one).unwrap_or_default()
    }
}

/// It has no extension, because every `.json` file in this folder is a watch's.
fn path(data_dir: &Path) -> PathBuf {
    store::folder(data_dir).join("summary")
}
