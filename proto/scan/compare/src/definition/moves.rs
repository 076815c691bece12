//! Repository moves: new repository URLs that reviewers have approved for a package.
//!
//! The engine also searches these repositories for a release's commit, but does not trust them as it trusts the repository that earlier
//! releases came from. If the commit is found in one of them, the attestation says `new-repository`, and each verifier's policy decides
//! whether to accept that. SPEC source-comparison: Earlier releases.

use std::sync::{Arc, PoisonError, RwLock};

use quorate_proto::Purl;

/// The approved moves, as pairs of a package URL without a version and a repository URL. Clones share the same list.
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
