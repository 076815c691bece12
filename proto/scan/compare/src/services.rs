//! The clients and settings that every part of an inspection shares.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_proto::PackageType;
use quorate_registries::Http;
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Cache;

use crate::git::address::repository;
use crate::git::{GitAccess, Wanted};
use crate::source::{Candidate, ResolveError};

/// An alias for `golang` as a key in the map of configured registries.
pub const GO_PROXY: &str = "go";

/// Access to registries and repositories. Cloning it is cheap.
#[derive(Clone, Debug)]
pub struct Services {
    /// The HTTP client.
    pub http: Http,
    /// The cache for downloads and for copies of repositories.
    pub cache: Cache,
    /// The settings for reaching repositories.
    pub git: GitAccess,
    /// The configured registries, by package URL type. For any other type, the machine's own package client is asked for its registry.
    pub registries: BTreeMap<String, String>,
    /// The Python interpreter whose pip is asked for the default index: a path or a command.
    pub python: PathBuf,
}

impl Services {
    /// Returns the URL of the registry that is configured for a package type, if there is one.
    pub(crate) fn configured(&self, kind: PackageType) -> Option<&str> {
        self.registries.get(kind.as_str()).map(String::as_str)
    }

    /// Searches git repositories for a release's commit, and tries the commit in the publisher's attestation first.
    ///
    /// `later` supplies fallback repository URLs, such as those that a later release names.
    pub async fn in_git(
        &self,
        wanted: Wanted<'_>,
        attestation: Option<&Attestation>,
        later: impl Future<Output = Vec<String>>,
    ) -> Result<Vec<Candidate>, ResolveError> {
        let attested = match attestation {
            Some(attestation) => match attestation.source(&self.http).await {
                // Fail instead of searching without the attested commit, because this node might then build a different commit than other
                // nodes do.
                Err(error) if error.is_temporary() => return Err(error.into()),
                answer => answer.ok().flatten(),
            },
            None => None,
        };
        let known = attested.and_then(|source| Some((repository(&source.repository)?, source.commit)));
        let Some((address, commit)) = known else { return self.git.candidates_or_later(&wanted, later, &self.cache).await };
        let others = wanted.repositories.iter().filter(|other| **other != address);
        let repositories: Vec<_> = std::iter::once(&address).chain(others).cloned().collect();
        let wanted = Wanted { repositories: &repositories, commit: Some(&commit), ..wanted };
        let mut candidates = self.git.candidates_or_later(&wanted, later, &self.cache).await?;
        // Put the attested commit first, even if another commit contains more of the published files. Building both commits then reveals
        // that the attestation contradicts the package.
        candidates.sort_by_key(|candidate| candidate.source.commit.as_ref() != Some(&commit));
        Ok(candidates)
    }
}

/// Returns the URL of the configured Go module proxy, which may be listed under the key `go` or `golang`.
pub fn go_proxy(registries: &BTreeMap<String, String>) -> Option<&str> {
    [GO_PROXY, PackageType::Golang.as_str()].into_iter().find_map(|key| registries.get(key)).map(String::as_str)
}
