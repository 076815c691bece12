//! Reads the files of the commit that a release is compared with, and checks whether that commit is a rollback.

use std::collections::BTreeSet;

use quorate_proto::result::FoundBy;
use quorate_rules::contents::{Contents, PackagingRules};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence};
use quorate_rules::origins::commit_files::CommitFiles;
use quorate_rules::origins::{Evidence, FileOrigins};
use quorate_rules::signals::proofs::unknown_settings;
use quorate_rules::signals::settled::{differs_from_commit, may_be_downgraded};

use super::history::ReleaseHistory;
use super::locate::Located;
use crate::error::{InspectError, answered};
use crate::git::Miss;
use crate::registry::contents_of;
use crate::source::{Candidate, ResolveError};

/// The condition under which a comparison fetches the previous releases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LookBack {
    /// Fetch the previous releases only if some file of the package cannot be traced to the commit.
    IfUnexplained,
    /// Like `IfUnexplained`, but leave out data files, and the risk signals too, if the release cannot be a trust downgrade.
    IfDowngradable,
    /// Always fetch the previous releases. This is used when a rebuild differs from the published package.
    Always,
}

/// The files of the commit that a release is compared with.
pub(super) struct Tree {
    pub(super) files: CommitFiles,
    /// Whether the comparison with these files is final, so that neither earlier releases nor the git history have to be read.
    pub(super) is_final: bool,
}

pub(super) fn presence(located: &Located) -> CommitPresence {
    match located.commit_match() {
        Some(commit_match) => CommitPresence::Commit(commit_match),
        None if located.misses.iter().all(|miss| *miss == Miss::NoAddress) => CommitPresence::NoRepository,
        None if located.is_cut_short() || located.is_unread() => CommitPresence::Unsearched,
        None => CommitPresence::Absent,
    }
}

/// Reads the files of the release's commit or, if the release has no commit, those of the previous release's commit.
///
/// If some files of the package cannot be traced to the commit, this also searches for the previous releases, and may look for those files
/// in the repository's other commits.
pub(super) async fn read_tree(
    history: &ReleaseHistory,
    located: &Located,
    published: &Contents,
    packaging: &dyn PackagingRules,
    look_back: LookBack,
) -> Result<Tree, InspectError> {
    let own = located.candidates.first();
    let nearest = match own {
        Some(own) => Some(own.clone()),
        None => history.predecessors().await?.first().and_then(|predecessor| predecessor.candidate.clone()),
    };
    let mut tree = match &nearest {
        Some(candidate) => CommitFiles::read(candidate, published, packaging).await.map_err(ResolveError::Git)?,
        None => CommitFiles::default(),
    };
    if located.commit_match() == Some(CommitMatch::Versioned) {
        tree.accept_version();
    }
    let evidence = Evidence { packer: packaging, published, tree: &tree, baselines: &[], rebuilt: None };
    let alone = FileOrigins::of(&evidence);
    if let Some(own) = own.filter(|_| look_back == LookBack::IfDowngradable)
        && Box::pin(needs_no_history(history, own, &evidence, &alone)).await?
    {
        return Ok(Tree { files: tree, is_final: true });
    }
    if look_back == LookBack::Always || !alone.open.is_empty() || !tree.displaced.is_empty() || !unknown_settings(&evidence).is_empty() {
        add_other_commits(&mut tree, history, located, published, packaging).await?;
    }
    Ok(Tree { files: tree, is_final: false })
}

/// Searches for the previous releases, and records which of the files that `tree` lacks are in other commits.
async fn add_other_commits(
    tree: &mut CommitFiles,
    history: &ReleaseHistory,
    located: &Located,
    published: &Contents,
    packaging: &dyn PackagingRules,
) -> Result<(), InspectError> {
    let own = located.candidates.first();
    let nearest = history.predecessors().await?.first();
    let home = nearest.map(|predecessor| predecessor.previous_release.repository.clone());
    // The index of all files in a history is too costly for a repository of which a package is one directory in thousands.
    if own.or(nearest.and_then(|nearest| nearest.candidate.as_ref())).is_some_and(Candidate::is_one_folder) {
        return Ok(());
    }
    let is_named = located.commit_match() == Some(CommitMatch::Versioned)
        && own.is_some_and(|own| matches!(own.source.found_by, FoundBy::Tag | FoundBy::PublisherCommit));
    let Some(address) = own.map(|own| own.source.uri.clone()).or(home) else { return Ok(()) };
    let precedents = history.known_previous();
    let baselines: Vec<_> = precedents.iter().map(|previous_release| &previous_release.baseline).collect();
    if !is_named {
        // Neither a tag nor the publisher names the commit, so the search may have picked one next to the real release commit. A published
        // file is therefore accepted if any other commit has it.
        tree.elsewhere = in_other_commits(history, &address, published, tree).await?;
    } else if FileOrigins::of(&Evidence { packer: packaging, published, tree, baselines: &baselines, rebuilt: None }).has_new_code() {
        tree.former = in_other_commits(history, &address, published, tree).await?;
    }
    Ok(())
}

/// Returns whether the release may republish old code: the uploader could choose its commit, and that commit is older than the previous
/// release's commit.
///
/// The uploader can choose a commit that was matched only by content, and an untagged commit that the publisher names. Anybody who can
/// upload could use this to publish old code under a new version.
pub(super) async fn is_rollback(history: &ReleaseHistory, located: &Located) -> Result<bool, InspectError> {
    let Some(own) = located.candidates.first() else { return Ok(false) };
    let is_named_by_uploader = own.source.found_by == FoundBy::PublisherCommit && own.source.reference.is_none();
    if located.commit_match() == Some(CommitMatch::Versioned) && !is_named_by_uploader {
        return Ok(false);
    }
    let before = history.predecessors().await?.first().and_then(|nearest| nearest.candidate.as_ref());
    Ok(before.is_some_and(|before| own.time < before.time))
}

/// Returns the git blob IDs of the published files that are not in `tree`, but are in another commit of the repository at `address`.
async fn in_other_commits(
    history: &ReleaseHistory,
    address: &str,
    published: &Contents,
    tree: &CommitFiles,
) -> Result<BTreeSet<String>, InspectError> {
    let Some(upstream) = history.upstream(address).await? else { return Ok(BTreeSet::new()) };
    let lacking = published.members.iter().filter(|member| !tree.has_content(member));
    let blobs: Vec<_> = lacking.flat_map(|member| &member.blobs).map(String::as_str).collect();
    Ok(answered(upstream.holding(&blobs).await)?.unwrap_or_default())
}

/// Returns whether the release matches the tag or `@types` directory of `own`, and has nothing that earlier releases could turn into a
/// trust downgrade.
///
/// This downloads the previous release, but fetches nothing from the git host.
async fn needs_no_history(
    history: &ReleaseHistory,
    own: &Candidate,
    evidence: &Evidence<'_>,
    origins: &FileOrigins,
) -> Result<bool, InspectError> {
    if !(own.source.reference.is_some() || own.is_one_folder()) || differs_from_commit(evidence, origins) {
        return Ok(false);
    }
    let earlier = history.previous_with_tag(own).await?;
    for release in &earlier {
        if may_be_downgraded(evidence, &contents_of(release).await?) {
            return Ok(false);
        }
    }
    Ok(!earlier.is_empty() && history.anchor_without_scripts(evidence.published).await?.is_none())
}
