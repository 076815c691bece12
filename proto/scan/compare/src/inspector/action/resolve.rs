//! Finds the commit and the version that a `uses:` reference means. SPEC action-comparison: References.

use futures::future::BoxFuture;
use quorate_lockfile::Fault;
use quorate_lockfile::actions::Use;
use quorate_proto::ArtifactId;
use quorate_proto::action::{ActionRef, CommitId, VersionTag};

use super::repository::{ActionRepository, ReferenceKind};
use super::{ActionKind, CommentStanding, TagMove, problem};
use crate::error::InspectError;
use crate::git::Reach;
use crate::inspector::Inspector;

/// What a reference to an action means now.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Resolution {
    /// The action at the commit, under its canonical version.
    pub artifact: ArtifactId,
    /// The commit. It differs from the pin if that is the ID of a tag object.
    pub commit: CommitId,
    /// The canonical version: a full tag of the commit, or else the commit's ID.
    pub version: String,
    /// What the reference names.
    pub kind: ReferenceKind,
    /// The full tags that point to the commit, the highest version first.
    pub full_tags: Vec<String>,
    /// Whether the version comment is true.
    pub comment: CommentStanding,
    /// The move of the tag that has led the project to this commit: the tag in the reference or the comment, or the canonical version.
    ///
    /// A source comparison only knows about the canonical version, because a moving tag has no slot.
    pub moved: Option<TagMove>,
    /// The commit from which the reference's tag has recently moved in a permitted way.
    pub advanced_from: Option<CommitId>,
    /// The moving tag in the reference, if it does not point to the highest release of its line.
    pub lagging_tag: Option<String>,
    /// Whether this machine had listed the repository's tags before the current batch. If not, it cannot see moves.
    pub had_memory: bool,
    /// Whether a branch or tag has the commit in its history. If not, the action has not been read.
    pub is_reachable: bool,
    /// Whether the default branch has the commit in its history. For a commit that has a tag, any branch counts.
    pub is_on_default_branch: bool,
    /// The repository's new URL, if the git host redirects to one.
    pub renamed_to: Option<String>,
    /// How the runner starts the action.
    pub kind_of_action: Option<ActionKind>,
    /// The path of the action's manifest, or of the reusable workflow.
    pub file: String,
    /// The `uses:` keys in that file.
    pub uses: Vec<Use>,
    /// The lines of that file that could not be read.
    pub faults: Vec<Fault>,
}

/// The commit that a reference leads to.
pub(super) struct Located {
    pub(super) artifact: ArtifactId,
    pub(super) commit: CommitId,
    pub(super) version: String,
    pub(super) kind: ReferenceKind,
    pub(super) reach: Reach,
    /// The move of the tag `version`.
    pub(super) moved: Option<TagMove>,
}

impl Inspector {
    /// Resolves a reference to an action, and reads what the action uses. `comment` is the version in the comment beside a pin.
    pub fn resolve_action<'a>(
        &'a self,
        reference: &'a ActionRef,
        comment: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Resolution, InspectError>> {
        Box::pin(async move {
            let package = reference.name().release(reference.reference()).map_err(|error| problem(reference, error))?;
            let work = async { ActionRepository::open(self, reference.name()).await?.resolve(reference, comment).await };
            self.in_job(&package, Box::pin(work)).await
        })
    }
}

impl ActionRepository<'_> {
    async fn resolve(&self, reference: &ActionRef, comment: Option<&str>) -> Result<Resolution, InspectError> {
        let commented = comment.filter(|_| reference.commit().is_some()).map(|comment| self.tags.commented(comment));
        let Located { artifact, commit, version, kind, reach, moved } = self.locate(reference, commented.as_deref()).await?;
        let comment = match &commented {
            Some(tag) => self.standing(tag, &commit).await?,
            None => CommentStanding::Absent,
        };
        let named = commented.as_deref().unwrap_or(short_name(reference));
        let leads_here = self.target_of(named).is_some_and(|(target, _)| target == commit) || kind != ReferenceKind::Commit;
        let action = if reach == Reach::Nothing { None } else { Some(self.read(&commit).await?) };
        let kind_of_action = action.as_ref().map(|action| action.committed().kind());
        let (file, definition) = action.map_or_default(|action| (action.file.path, action.definition));
        let is_tagged = self.revisions.tags.iter().any(|tag| tag.commit == commit.as_str());
        let is_on_default_branch = reach == Reach::Branch && (is_tagged || self.revisions.is_on_default_branch(commit.as_str()).await?);
        let of_prefixed_tag =
            self.tags.move_of_prefixed_tag(&commit).filter(|_| kind == ReferenceKind::Commit && version == commit.as_str());
        Ok(Resolution {
            full_tags: self.tags.current().full_tags_of(&commit).into_iter().map(|tag| tag.name().to_owned()).collect(),
            moved: self.tags.move_to(named, &commit).filter(|_| leads_here).or(moved).or(of_prefixed_tag),
            advanced_from: super::advances::recent(&self.inspector.services.cache, self.name, short_name(reference)),
            lagging_tag: (kind != ReferenceKind::Commit && self.tags.is_behind_its_line(named)).then(|| named.to_owned()),
            had_memory: self.had_memory,
            is_reachable: reach != Reach::Nothing,
            renamed_to: self.revisions.moved().map(str::to_owned),
            uses: definition.uses,
            faults: definition.faults,
            is_on_default_branch,
            artifact,
            commit,
            version,
            kind,
            comment,
            kind_of_action,
            file,
        })
    }

    /// Finds the commit and the canonical version. `commented` is the tag that the comment beside a pin names.
    pub(super) async fn locate(&self, reference: &ActionRef, commented: Option<&str>) -> Result<Located, InspectError> {
        let (mut commit, kind) = self.target_of(reference.reference()).ok_or_else(|| self.unknown(reference))?;
        let mut reach = self.reach(&commit).await?;
        // A pin may be the ID of an annotated tag that has been replaced since. GitHub still runs the commit of that tag.
        if reach == Reach::Nothing
            && kind == ReferenceKind::Commit
            && let Some(tagged) = self.revisions.commit_of_tag_object(commit.as_str()).await?.and_then(|id| id.parse().ok())
        {
            commit = tagged;
            reach = self.reach(&commit).await?;
        }
        if reach == Reach::Nothing && kind != ReferenceKind::Commit {
            return Err(problem(reference, "the tag does not point to a commit, or has just been changed"));
        }
        let tag = self.tags.canonical(&commit, commented.or(Some(short_name(reference))));
        let moved = tag.and_then(|tag| self.tags.suspected_move_to(tag, &commit, reach == Reach::Branch));
        let version = tag.unwrap_or(commit.as_str()).to_owned();
        let artifact = self.name.artifact(&version, &commit).map_err(|error| problem(reference, error))?;
        Ok(Located { artifact, commit, version, kind, reach, moved })
    }

    /// Checks a version comment. The history is read only if the listing does not confirm it.
    async fn standing(&self, tag: &str, commit: &CommitId) -> Result<CommentStanding, InspectError> {
        let standing = self.tags.standing(tag, commit, false);
        let may_reach =
            standing != CommentStanding::Matches && VersionTag::after_prefix(tag).is_some_and(|(_, version)| !version.is_full());
        let Some((tip, _)) = self.target_of(tag).filter(|_| may_reach) else { return Ok(standing) };
        let is_reached = self.revisions.descends(tip.as_str(), commit.as_str()).await?;
        Ok(self.tags.standing(tag, commit, is_reached))
    }

    fn unknown(&self, reference: &ActionRef) -> InspectError {
        if let Some(obstacle) = self.outdated_mirror() {
            return InspectError::Hidden(obstacle);
        }
        let hint = if CommitId::is_abbreviation(reference.reference()) { ", and a pin needs all 40 digits of the commit" } else { "" };
        problem(reference, format!("its repository has no tag or branch of that name{hint}"))
    }
}

/// Returns the name of the tag or branch in a reference, which may be spelled out as in `refs/tags/v1`.
fn short_name(reference: &ActionRef) -> &str {
    let name = reference.reference();
    name.strip_prefix("refs/tags/").or(name.strip_prefix("refs/heads/")).unwrap_or(name)
}
