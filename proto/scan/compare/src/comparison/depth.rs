//! Decides how much of a package's history an inspection reads. SPEC track-record: Settled releases.
//!
//! A release is *settled* once it is older than every cooldown. A risk signal that only starts a cooldown then changes nothing, so only
//! the facts that can lead to a trust downgrade are worth fetching.

use quorate_rules::origins::{Evidence, FileOrigins};
use quorate_rules::signals::settled::{differs_from_commit, may_be_downgraded};

use super::contents_of;
use super::history::ReleaseHistory;
use crate::error::InspectError;
use crate::source::Candidate;

/// Which risk signals an inspection must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// All of them.
    AllSignals,
    /// Only trust downgrades, new install scripts and new start-up files. The commits between two releases are not read.
    Settled,
}

/// Returns whether the release matches the tag or `@types` directory of `own`, and has nothing that earlier releases could turn into a
/// trust downgrade.
///
/// This downloads the previous release, but fetches nothing from the git host.
pub(super) async fn needs_no_history(
    history: &ReleaseHistory,
    own: &Candidate,
    evidence: &Evidence<'_>,
    origins: &FileOrigins,
) -> Result<bool, InspectError> {
    if !(own.source.reference.is_some() || own.is_one_folder()) || differs_from_commit(evidence, origins) {
        return Ok(false);
    }
    let Some(previous) = history.previous_with_tag(own).await? else { return Ok(false) };
    Ok(!may_be_downgraded(evidence, &contents_of(&previous).await?))
}
