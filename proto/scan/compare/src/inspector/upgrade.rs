//! Summarizes the commits of a dependency upgrade: those between the release that a project used before and the release that it uses now.

use quorate_proto::Purl;
use quorate_proto::result::Source;
use quorate_proto::track_record::Person;
use quorate_rules::git::url::comparison;

use super::Inspector;
use crate::error::InspectError;
use crate::git::{Released, SINCE_MAX, batch};
use crate::release::release_of;

/// The commits between two releases of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Upgrade {
    /// The number of commits that change the package.
    pub commits: usize,
    /// Whether counting stopped at its limit, so that there may be more commits than `commits` says.
    pub has_more: bool,
    /// Some of the people who made the commits, with first-time contributors listed first.
    pub people: Vec<Person>,
    /// The URL of the git host's page that compares the two releases' commits.
    pub comparison: String,
}

impl Inspector {
    /// Summarizes the commits from the earlier version `from` to this release. `source` holds this release's commit.
    ///
    /// Returns `None` if the commit of either release is unknown.
    pub async fn upgrade(&self, package: &Purl, source: &Source, from: &str) -> Result<Option<Upgrade>, InspectError> {
        batch::within(self.batch.as_ref(), Box::pin(self.read_upgrade(package, source, from))).await
    }

    async fn read_upgrade(&self, package: &Purl, source: &Source, from: &str) -> Result<Option<Upgrade>, InspectError> {
        let Some((commit, version)) = source.commit.as_deref().zip(package.version()) else { return Ok(None) };
        let scope = self.scope(package);
        let earlier = if package.is_action() {
            scope.run(Box::pin(self.earlier_action_commit(package, from))).await?
        } else if let Some(commit) = scope.run(Box::pin(self.tagged_alike(source, version, from))).await? {
            Some(commit)
        } else {
            Box::pin(self.accounted_commit(package, from, &source.uri)).await?
        };
        let Some(earlier) = earlier else { return Ok(None) };
        let own = Released { commit, version, tag: source.reference.as_deref() };
        let descent = scope.run(Box::pin(async {
            let upstream = self.services.git.upstream(&source.uri, None, &self.services.cache).await?;
            // An action's directory often has only its manifest, and its code is elsewhere in the repository.
            let folder = source.directory.as_deref().filter(|_| !package.is_action()).unwrap_or_default();
            upstream.descent(own, &[Released { commit: &earlier, version: from, tag: None }], folder).await
        }));
        let descent = descent.await?;
        Ok(Some(Upgrade {
            commits: descent.commits,
            has_more: descent.commits >= SINCE_MAX,
            people: descent.people,
            comparison: comparison(&source.uri, &earlier, commit),
        }))
    }

    /// Finds the commit of version `from` by assuming that its tag has the same prefix as the tag of `source`.
    ///
    /// For example, if version 2.0.0 is tagged `demo-v2.0.0`, this looks for `demo-v1.9.0` to find version 1.9.0.
    async fn tagged_alike(&self, source: &Source, version: &str, from: &str) -> Result<Option<String>, InspectError> {
        let own = source.reference.as_deref().map(|tag| tag.trim_start_matches("refs/tags/"));
        let Some(prefix) = own.and_then(|tag| tag.strip_suffix(version)) else { return Ok(None) };
        let (wanted, revisions) = (format!("{prefix}{from}"), self.services.git.revisions(&source.uri, &self.services.cache).await?);
        Ok(revisions.tags.iter().find(|tag| tag.name == wanted).map(|tag| tag.commit.clone()))
    }

    /// Inspects another `version` of the package, and returns the commit that the inspection finds if that commit is in `repository`.
    async fn accounted_commit(&self, package: &Purl, version: &str, repository: &str) -> Result<Option<String>, InspectError> {
        let Some(other) = release_of(package, version) else { return Ok(None) };
        let source = self.inspect(&other, None).await?.source;
        Ok(source.filter(|source| source.uri.eq_ignore_ascii_case(repository)).and_then(|source| source.commit))
    }
}
