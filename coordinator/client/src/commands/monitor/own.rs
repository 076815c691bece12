//! `monitor --own`: checks that the log has every result of the operator's own node, and no other in its name.
//!
//! A feed file (`docs/spec/storage.md`, section "Journal files") lists what the node signed. With the node's key alone only gaps can be
//! found. A missing entry may still be on its way to the log. An entry that the feed does not have is serious: somebody
//! else uses the node's key, or the feed file is an old copy.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::Context as _;
use quorate_proto::dsse::Envelope;
use quorate_proto::feed::FeedPosition;
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, NodeId};
use quorate_report::text::plain;
use quorate_verify::feed_file::FeedFile;
use serde::{Deserialize, Serialize};

use super::audit::Audit;
use crate::input::target::OwnResults;

/// Greatest number of missing entries listed. All of them are counted.
const NAMED_MAX: usize = 20;

/// A node's results compared with the log. `docs/reference/json.md` describes the JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OwnReport {
    from: String,
    node: Option<NodeId>,
    held: u64,
    logged: u64,
    pub(super) missing_count: u64,
    missing: Vec<u64>,
    #[serde(skip)]
    pub(super) contradictions: Vec<String>,
}

/// The part of a feed entry's statement that has its position.
#[derive(Deserialize)]
struct Placed {
    predicate: PlacedPredicate,
}

#[derive(Deserialize)]
struct PlacedPredicate {
    feed: FeedPosition,
}

/// Looks for a node's results in the part of the log that was read.
pub(super) fn find(own: &OwnResults, audit: &Audit) -> anyhow::Result<OwnReport> {
    match own {
        OwnResults::Node(node) => Ok(gaps(*node, audit)),
        OwnResults::Feed(path) => {
            let entries = read(path).with_context(|| format!("reading feed `{}`", path.display()))?;
            Ok(compare(path.display().to_string(), &entries, audit))
        }
    }
}

/// Finds gaps in a node's logged entries.
fn gaps(node: NodeId, audit: &Audit) -> OwnReport {
    let mut report = OwnReport::new(node.to_string(), Some(node));
    let mut next = 0;
    for sequence in audit.sequences(node) {
        (next..sequence).for_each(|missing| report.miss(missing));
        next = sequence + 1;
        report.logged += 1;
    }
    report.held = next;
    // The log has nothing of this node, so at least its first entry is missing.
    if next == 0 {
        report.miss(0);
    }
    report
}

fn compare(from: String, entries: &[(FeedPosition, Digest)], audit: &Audit) -> OwnReport {
    let node = entries.first().map(|(position, _)| position.node);
    let mut report = OwnReport::new(from, node);
    report.held = entries.len() as u64;
    for (position, digest) in entries {
        match audit.at(position.node, position.sequence) {
            None => report.miss(position.sequence),
            Some(logged) if logged == *digest => report.logged += 1,
            Some(_) => {
                report.contradictions.push(format!("entry {} of {} differs from the one in the log", position.sequence, position.node));
            }
        }
    }
    if let Some(node) = node {
        // The node may have removed its oldest entries.
        let end = entries.last().map_or(0, |(position, _)| position.sequence.saturating_add(1));
        // Either the feed file is an old copy, or somebody else has the node's key.
        let foreign = audit.sequences(node).filter(|sequence| *sequence >= end);
        report.contradictions.extend(foreign.map(|sequence| format!("the log has entry {sequence} of {node}, but the feed file does not")));
    }
    report
}

/// Reads the positions and digests of a feed file's entries.
fn read(path: &Path) -> anyhow::Result<Vec<(FeedPosition, Digest)>> {
    let entry = |(record, item): (usize, FeedItem)| {
        let place = placed(&item).with_context(|| format!("record {record}"))?;
        Ok((place, Digest::of(&item.envelope)))
    };
    FeedFile::parse(&std::fs::read(path)?)?.items.into_iter().enumerate().map(entry).collect()
}

fn placed(item: &FeedItem) -> anyhow::Result<FeedPosition> {
    let envelope = Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX)?;
    Ok(serde_json::from_slice::<Placed>(envelope.payload())?.predicate.feed)
}

impl OwnReport {
    fn new(from: String, node: Option<NodeId>) -> Self {
        Self { from, node, held: 0, logged: 0, missing_count: 0, missing: Vec::new(), contradictions: Vec::new() }
    }

    fn miss(&mut self, sequence: u64) {
        self.missing_count += 1;
        if self.missing.len() < NAMED_MAX {
            self.missing.push(sequence);
        }
    }

    /// The report as one line of text.
    pub(super) fn words(&self) -> String {
        let mut text = format!("own {}: {} of {} in the log", plain(&self.from), self.logged, self.held);
        if self.missing_count > 0 {
            let named: Vec<_> = self.missing.iter().map(u64::to_string).collect();
            let more = if self.missing_count > named.len() as u64 { ", …" } else { "" };
            let _ = write!(text, "; {} MISSING: {}{more}", self.missing_count, named.join(", "));
        }
        text
    }
}
