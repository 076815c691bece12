//! Reads what a repository has between the release that a project had and the one that it takes.

use quorate_proto::Purl;
use quorate_proto::result::Source;
use quorate_proto::track_record::Person;
use quorate_rules::git::url::comparison;

use super::Inspector;
use crate::error::InspectError;
use crate::git::{Released, SINCE_MAX};
use crate::release::release_of;

/// The commits between two releases of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Upgrade {
    /// The number of commits that change the package.
    pub commits: usize,
    /// Whether there are more than were counted.
    pub has_more: bool,
    /// Some of those who made them, the new people first.
    pub people: Vec<Person>,
    /// The forge's page that compares the two commits.
    pub comparison: String,
}

impl Inspector {
    /// Compares `source`, the commit of `package`, with that of the version `from`. `None` if one of the two has no commit.
    pub async fn upgrade(&self, package: &Purl, source: &Source, from: &str) -> Result<Option<Upgrade>, InspectError> {
        let Some((commit, version)) = source.commit.as_deref().zip(package.version()) else { return Ok(None) };
        let scope = self.scope(package);
        let earlier = match scope.run(Box::pin(self.tagged_alike(source, version, from))).await? {
            Some(commit) => Some(commit),
            None => Box::pin(self.accounted_commit(package, from, &source.uri)).await?,
        };
        let Some(earlier) = earlier else { return Ok(None) };
        let own = Released { commit, version, tag: source.reference.as_deref() };
        let descent = scope.run(Box::pin(async {
            let upstream = self.services.git.upstream(&source.uri, None, &self.services.cache).await?;
            let folder = source.directory.as_deref().unwrap_or_default();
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

    /// The commit whose tag has the form of the release's own, with the version `from`.
    async fn tagged_alike(&self, source: &Source, version: &str, from: &str) -> Result<Option<String>, InspectError> {
        let own = source.reference.as_deref().map(|tag| tag.trim_start_matches("refs/tags/"));
        let Some(prefix) = own.and_then(|tag| tag.strip_suffix(version)) else { return Ok(None) };
        let (wanted, revisions) = (format!("{prefix}{from}"), self.services.git.revisions(&source.uri, &self.services.cache).await?);
        Ok(revisions.tags.iter().find(|tag| tag.name == wanted).map(|tag| tag.commit.clone()))
    }

    /// The commit that the account of another version finds in this repository.
    async fn accounted_commit(&self, package: &Purl, version: &str, repository: &str) -> Result<Option<String>, InspectError> {
        let Some(other) = release_of(package, version) else { return Ok(None) };
        let source = self.inspect(&other, None).await?.source;
        Ok(source.filter(|source| source.uri.eq_ignore_ascii_case(repository)).and_then(|source| source.commit))
    }
}
