//! New repositories that reviewers have accepted. The engine looks for releases there, but does not take them for established:
//! a match is signed as `new-repository`, and the policy of each reader decides. SPEC account: Earlier releases.

use std::sync::{Arc, PoisonError, RwLock};

use quorate_proto::Purl;

/// Packages without a version, each with an accepted address. Clones share the list.
#[derive(Clone, Debug, Default)]
pub(crate) struct Moves(Arc<RwLock<Vec<(Purl, String)>>>);

impl Moves {
    pub(crate) fn replace(&self, moves: Vec<(Purl, String)>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = moves;
    }

    pub(crate) fn accept(&self, release: &Purl, address: &str) -> bool {
        let (package, moves) = (release.without_version(), self.0.read().unwrap_or_else(PoisonError::into_inner));
        moves.iter().any(|(moved, to)| *moved == package && to.eq_ignore_ascii_case(address))
    }
}
