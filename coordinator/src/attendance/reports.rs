//! Keeps the latest report of each node, in one document for each operator.

use std::io;
use std::time::Duration;

use data_encoding::HEXLOWER;
use quorate_proto::format::Format;
use quorate_proto::node_report::{NodeReport, NodeState};
use quorate_proto::{NodeId, OperatorId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::store::state::{Document, State};

const FORMAT: Format = Format { name: "quorate-reports", version: 1 };

/// The most nodes of one operator whose reports are kept.
const NODES_MAX: usize = 16;

/// A node counts as stopped once it has not reported for this long.
const SILENCE_MAX: Duration = Duration::from_mins(3);

/// A report, as the coordinator keeps and shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StoredReport {
    pub(crate) node: NodeId,
    pub(crate) signed_at: Timestamp,
    pub(crate) received_at: Timestamp,
    #[serde(flatten)]
    pub(crate) state: NodeState,
}

#[derive(Default, Serialize, Deserialize)]
struct Reports {
    /// The newest is first.
    nodes: Vec<StoredReport>,
}

impl StoredReport {
    pub(crate) fn of(report: &NodeReport, now: Timestamp) -> Self {
        Self { node: report.node, signed_at: report.signed_at, received_at: now.whole_seconds(), state: report.state.clone() }
    }

    pub(crate) fn is_recent(&self, now: Timestamp) -> bool {
        now <= self.received_at.plus(SILENCE_MAX)
    }

    /// Returns whether the node runs, and has no reason to sign nothing.
    pub(crate) fn is_working(&self, now: Timestamp) -> bool {
        self.is_recent(now) && self.state.stopped.is_none()
    }
}

/// Returns the name of an operator's document in a folder.
pub(crate) fn name_in(folder: &str, operator: OperatorId) -> String {
    format!("{folder}/{}.json", HEXLOWER.encode(operator.as_bytes()))
}

fn document(state: &State, operator: OperatorId) -> Document<'_> {
    Document { state, name: name_in("reports", operator), format: FORMAT }
}

/// Returns the latest reports of an operator's nodes, the newest first.
pub(crate) fn of_operator(state: &State, operator: OperatorId) -> io::Result<Vec<StoredReport>> {
    Ok(document(state, operator).read::<Reports>()?.unwrap_or_default().nodes)
}

/// Stores a report. Returns false for one that is no newer than its node's last, which somebody may have recorded and sent again.
pub(crate) fn keep(state: &State, report: &NodeReport, now: Timestamp) -> io::Result<bool> {
    document(state, report.operator).update(|reports: &mut Option<Reports>| {
        let nodes = &mut reports.get_or_insert_default().nodes;
        if nodes.iter().any(|last| last.node == report.node && last.signed_at >= report.signed_at) {
            return false;
        }
        nodes.retain(|last| last.node != report.node);
        nodes.insert(0, StoredReport::of(report, now));
        nodes.truncate(NODES_MAX);
        true
    })
}
