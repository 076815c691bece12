//! Shows how nodes follow an order, from the commitments and results in the log.

use std::collections::BTreeSet;

use quorate_proto::order::{Order, VerifiedOrder};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, FileName, Purl, Timestamp};
use quorate_tally::Policy;
use quorate_tally::share::Kind;
use serde::Serialize;

use crate::attendance::Member;
use crate::store::rows::SlotKey;
use crate::store::{Budget, Store, StoreError};

/// Most files that are shown of one release.
const FILES_MAX: usize = 50;

/// The qualifier of a package URL that chooses one file.
const FILE_NAME: &str = "file_name";

#[derive(Serialize)]
pub(super) struct Progress {
    digest: Digest,
    name: String,
    order: Order,
    /// Whether files are missing, because reading took too long.
    truncated: bool,
    releases: Vec<Release>,
    operators: Vec<Follower>,
}

/// Whether an operator's nodes follow the order, by their reports.
#[derive(Serialize)]
struct Follower {
    name: String,
    /// `None` if one of them does.
    refusal: Option<String>,
}

/// A release, with those of its files that the log knows.
#[derive(Serialize)]
struct Release {
    package: Purl,
    files: Vec<FileRow>,
}

/// What the log has about a file. The numbers count operators.
#[derive(Serialize)]
struct FileRow {
    file: FileName,
    digest: Digest,
    /// `None`: there is no verdict yet.
    state: Option<&'static str>,
    /// Those that have committed to a result since the order was signed, and have not revealed it.
    committed: usize,
    /// Those with a result, other than one that was built in the way of another order.
    results: usize,
    /// Those with a result that is newer than the order, and was built as it says.
    new: usize,
}

impl Progress {
    pub(super) fn of(store: &Store, order: &VerifiedOrder, policy: &Policy, now: Timestamp) -> Result<Self, StoreError> {
        let budget = Budget::default();
        let (mut releases, mut truncated) = (Vec::new(), false);
        for package in &order.order().packages {
            let (artifacts, is_cut) = store.artifacts_of(&package.clone().without_qualifier(FILE_NAME), FILES_MAX, &budget)?;
            truncated |= is_cut;
            // An order cannot name another registry, whose file is another one.
            let is_ordered = |artifact: &ArtifactId| {
                let ArtifactSlot { package: found, file } = &artifact.slot;
                found.qualifier("repository_url").is_none() && package.qualifier(FILE_NAME).is_none_or(|name| name == file.as_str())
            };
            let chosen = artifacts.into_iter().filter(is_ordered);
            let files = chosen.map(|artifact| FileRow::of(store, artifact, order.order())).collect::<Result<_, _>>()?;
            releases.push(Release { package: package.clone(), files });
        }
        let follower = |member: Member| Follower { refusal: member.refusal_of(order, now), name: member.name };
        let operators = Member::all(store, policy)?.into_iter().map(follower).collect();
        let name = policy.name_of_signer(&order.order().signer);
        Ok(Self { digest: order.digest(), name, order: order.order().clone(), truncated, releases, operators })
    }
}

impl FileRow {
    fn of(store: &Store, artifact: ArtifactId, order: &Order) -> Result<Self, StoreError> {
        let (since, ordered) = (order.signed_at, order.way.assists());
        let (slots, size) = (SlotKey::counted_in(&artifact.slot), store.log().published().head.size);
        let (mut all, mut new) = (BTreeSet::new(), BTreeSet::new());
        for (leaf, certificate) in store.slot_rows(&slots, Kind::Result, size)? {
            let statement = store.statement(leaf, certificate)?;
            // A result does not name its order, but it says how it was to be built.
            let result = statement.result();
            let is_so_built = result.assists.iter().filter(|assist| assist.is_ordered()).eq(&ordered);
            if statement.artifact().digest == artifact.digest && (is_so_built || !result.is_ordered()) {
                all.insert(statement.operator());
                new.extend((is_so_built && result.finished_at >= since).then(|| statement.operator()));
            }
        }
        let commitments = store.commitments(&slots, size)?;
        let hidden = commitments.iter().filter(|commitment| commitment.signed_at() >= since).map(|commitment| commitment.operator());
        let committed = hidden.filter(|operator| !new.contains(operator)).collect::<BTreeSet<_>>().len();
        let state = store.verdict(&artifact)?.map(|view| view.verdict.state.name());
        Ok(Self { file: artifact.slot.file, digest: artifact.digest, state, committed, results: all.len(), new: new.len() })
    }
}
