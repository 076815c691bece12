//! Finds the commit of a release file or image in its repository.

use quorate_inspect::definition::Field;
use quorate_inspect::git::address::repository;
use quorate_inspect::git::miss::of_search;
use quorate_inspect::git::repository::GitError;
use quorate_inspect::git::{Miss, Revisions};
use quorate_inspect::source::{Candidate, ResolveError};
use quorate_proto::result::{FoundBy, is_commit};
use quorate_provenance::Claim;
use quorate_rules::judge::source_status::CommitPresence;

use super::Published;
use crate::pipeline::{Engine, Job, RebuildError};

/// The commit of a release.
pub(super) struct FoundCommit {
    pub(super) candidate: Candidate,
    /// Whether it has no tag, and is on no default or release branch.
    pub(super) is_off_branch: bool,
}

/// Why a release has no commit.
pub(super) struct NoCommit {
    pub(super) presence: CommitPresence,
    pub(super) reason: String,
    /// Whether the reason is a setting of this node.
    pub(super) is_hidden: bool,
}

impl NoCommit {
    fn found(presence: CommitPresence, reason: String) -> Self {
        Self { presence, reason, is_hidden: false }
    }

    fn hidden(reason: String) -> Self {
        Self { presence: CommitPresence::Unsearched, reason, is_hidden: true }
    }
}

impl Engine {
    /// The inner error is a fact of the case. An outer one is temporary.
    pub(super) async fn commit_of(
        &self,
        job: &Job,
        published: &Published,
        address: Option<&str>,
        claim: Option<&Claim>,
    ) -> Result<Result<FoundCommit, NoCommit>, RebuildError> {
        let Some(address) = address else {
            let reason = "nothing names its repository: pass its provenance, or write a definition".to_owned();
            return Ok(Err(NoCommit::found(CommitPresence::NoRepository, reason)));
        };
        let is_known = repository(address).is_some() || published.release.settings.contains_key(&Field::Repository);
        let opened = if is_known {
            self.context.git.revisions(address, self.cache()).await
        } else {
            Err(ResolveError::None(format!("{address} is on no known forge")))
        };
        let revisions = match opened {
            Ok(revisions) => revisions,
            Err(ResolveError::Missing(misses)) if misses.0.iter().any(Miss::lacks_mirror) => {
                return Ok(Err(NoCommit::hidden(misses.to_string())));
            }
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(error) => return Ok(Err(NoCommit::found(CommitPresence::Unsearched, format!("git: {}", crate::proxy::describe(&error))))),
        };
        let wanted = wanted_commits(job, published, claim, &revisions);
        Ok(match self.first_of(&revisions, &wanted).await.map_err(|error| of_search(address, error))? {
            Some(found) => Ok(found),
            None if self.context.git.ends_before(address, None) => {
                Err(NoCommit::hidden(format!("mirror-ends: the mirror of {address} may end before the release")))
            }
            None => {
                let reason = format!("git: no-commit: no branch or tag of {address} has the commit of this release");
                Err(NoCommit::found(CommitPresence::Absent, reason))
            }
        })
    }

    async fn first_of(&self, revisions: &Revisions, wanted: &[(String, FoundBy)]) -> Result<Option<FoundCommit>, GitError> {
        for (commit, found_by) in wanted.iter().filter(|(commit, _)| is_commit(commit)) {
            let tag = revisions.tags.iter().find(|tag| tag.commit == *commit);
            let found = if let Some(tag) = tag { revisions.tagged(tag).await? } else { revisions.own_commit(commit).await? };
            let Some(commit) = found else { continue };
            revisions.complete(&commit).await?;
            let is_off_branch = tag.is_none() && !revisions.is_on_release_branch(&commit).await?;
            let candidate = revisions.candidate(&commit, *found_by, tag, &self.context.git.keys).await?;
            return Ok(Some(FoundCommit { candidate, is_off_branch }));
        }
        Ok(None)
    }
}

/// The commits that may be the release's, best first.
fn wanted_commits(job: &Job, published: &Published, claim: Option<&Claim>, revisions: &Revisions) -> Vec<(String, FoundBy)> {
    if let Some(defined) = published.release.settings.get(&Field::Commit) {
        return vec![(defined.clone(), FoundBy::Definition)];
    }
    let stated = [claim.and_then(|claim| claim.attested.commit.clone()), published.named_commit.clone()];
    let stated = stated.into_iter().flatten().map(|commit| (commit, FoundBy::PublisherCommit));
    let version = job.package.version().unwrap_or_default();
    let tag = revisions.tags.iter().find(|tag| tag.name.trim_start_matches('v') == version.trim_start_matches('v'));
    let tagged = tag.map(|tag| tag.commit.clone()).or(is_commit(version).then(|| version.to_owned()));
    let tagged = tagged.map(|commit| (commit, FoundBy::Tag));
    // The version of a file is its tag. The tag of an image is only a label, which its publisher moves.
    if published.release.facts.is_none() { tagged.into_iter().chain(stated).collect() } else { stated.chain(tagged).collect() }
}
