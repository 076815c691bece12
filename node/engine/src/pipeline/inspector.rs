//! The engine's methods that configure or call its source comparison.

use quorate_inspect::git::Forges;
use quorate_inspect::inspector::upgrade::Upgrade;
use quorate_proto::result::Source;
use quorate_proto::{Digest, Purl};

use super::{Engine, RebuildError};

impl Engine {
    /// Sets tokens and further settings for git hosts. Without this call the engine has no token.
    #[must_use]
    pub fn with_forges(self, forges: Forges) -> Self {
        Self { inspector: self.inspector.with_forges(forges), ..self }
    }

    /// Replaces the new repositories that reviewers have accepted, each with its package. Releases that name one are searched for there.
    pub fn accept_moves(&self, moves: Vec<(Purl, String)>) {
        self.inspector.accept_moves(moves);
    }

    /// Returns a digest of the current branches and tags of a package's repositories, or `None` if one of them cannot be listed.
    pub async fn refs_digest(&self, package: &Purl, repositories: &[String]) -> Option<Digest> {
        self.inspector.refs_digest(package, repositories).await
    }

    /// Returns the version of a package that its package manager would install if the user named none.
    pub async fn newest_version(&self, package: &Purl) -> Result<String, RebuildError> {
        Ok(self.inspector.newest_version(package).await?)
    }

    /// Compares `source`, the commit of `package`, with that of the version `from`. Returns `None` if one of the two has no commit.
    pub async fn upgrade(&self, package: &Purl, source: &Source, from: &str) -> Result<Option<Upgrade>, RebuildError> {
        Ok(self.inspector.upgrade(package, source, from).await?)
    }
}
