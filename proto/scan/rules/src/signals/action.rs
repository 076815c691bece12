//! Finds the risk signals of a GitHub Action. SPEC actions: Tags.

use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};

use crate::actions::tags::TagMove;

/// What is known about the tag and the commit of an action's release.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ActionHistory {
    /// The version of the previous release.
    pub previous_version: Option<String>,
    /// The move of the release's own tag.
    pub moved: Option<TagMove>,
    /// Whether the commit is on no branch, and does more than add build output to a commit that is on one.
    pub has_left_branches: bool,
}

pub(super) fn detect(history: &ActionHistory) -> TrackRecord {
    let signal = match &history.moved {
        // `OffBranch` is left out, because beside it the alert would wait for a commit that may still be pushed.
        Some(moved) => Some(Departure::new(Weight::Downgraded, DepartureKind::MovedTag).about(&moved.to_string())),
        None => history.has_left_branches.then(|| Departure::new(Weight::Notable, DepartureKind::OffBranch)),
    };
    TrackRecord::of(history.previous_version.clone(), signal.into_iter().collect())
}
