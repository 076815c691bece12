//! Says what is wrong with the reference to an action.

use quorate_inspect::inspector::action::{CommentStanding, ReferenceKind, Resolution, TagMove};
use quorate_lockfile::actions::ActionUse;
use quorate_proto::Digest;
use quorate_proto::action::{CommitId, VersionTag};
use quorate_report::text::short_commit;
use quorate_report::{Prose, ReferenceFinding, ReferenceFindingKind as Kind};

/// A resolved `uses:` key.
#[derive(Clone, Copy)]
pub(super) struct Reference<'a> {
    pub(super) action: &'a ActionUse,
    pub(super) resolution: &'a Resolution,
    pub(super) moved_in_network: Option<&'a str>,
}

/// A finding about a reference that fails or holds its action.
pub(crate) struct Problem {
    pub(crate) finding: ReferenceFinding,
    /// The tag that the finding is about. Empty if it is about none.
    tag: String,
}

impl Problem {
    pub(crate) fn new(kind: Kind, tag: &str, message: Prose) -> Self {
        Self { finding: ReferenceFinding::new(kind, message), tag: tag.to_owned() }
    }

    pub(crate) fn is_fork_commit(&self) -> bool {
        self.finding.kind == Kind::ForkCommit
    }

    /// Returns a digest that stands for the problem in an acceptance, so that accepting a commit's cooldown accepts no later problem.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(format!("{} {}", self.finding.kind.name(), self.tag).as_bytes())
    }
}

impl Reference<'_> {
    pub(super) fn problems(self) -> Vec<Problem> {
        if !self.resolution.is_reachable {
            let message = Prose::new("No branch or tag of the action's repository contains the commit ")
                .quoting(self.commit())
                .then(". It may come from a fork, because GitHub serves the commits of every fork under the repository's name.");
            return vec![Problem::new(Kind::ForkCommit, "", message)];
        }
        self.moved_tag().into_iter().chain(self.wrong_comment()).collect()
    }

    /// Returns the problems or, if there are none, the warnings. Nobody should be told to pin a commit that is in doubt.
    pub(super) fn findings(self) -> Vec<ReferenceFinding> {
        let problems: Vec<_> = self.problems().into_iter().map(|problem| problem.finding).collect();
        if problems.is_empty() { self.abandoned_pin().into_iter().chain(self.unpinned()).collect() } else { problems }
    }

    fn moved_tag(self) -> Option<Problem> {
        let the_tag = |tag: &str| Prose::new("The tag ").quoting(tag);
        match &self.resolution.moved {
            Some(TagMove { tag, from: Some(from), .. }) => {
                let message = the_tag(tag).then(" has moved from the commit ").quoting(short(from)).then(" to ").quoting(self.commit());
                let mut problem = Problem::new(Kind::MovedTag, tag, message.then("."));
                // The tag may have reached `from` only recently, in an attack that this move undoes.
                let long_used = self.resolution.advanced_from.as_ref().unwrap_or(from);
                problem.finding.replacement = self.pinning_line(long_used, Some(tag)).filter(|_| *long_used != self.resolution.commit);
                Some(problem)
            }
            Some(TagMove { tag, .. }) => {
                let message =
                    the_tag(tag).then(" appears to have moved: several versions point to the same commit ").quoting(self.commit());
                Some(Problem::new(Kind::MovedTag, tag, message.then(", which is on no branch.")))
            }
            None => {
                let tag = self.moved_in_network?;
                let message = the_tag(tag).then(" has moved to the commit ").quoting(self.commit());
                Some(Problem::new(Kind::MovedTag, tag, message.then(": the network's operators have seen it at another commit.")))
            }
        }
    }

    fn wrong_comment(self) -> Option<Problem> {
        let CommentStanding::Mismatch { tag, points_to } = &self.resolution.comment else { return None };
        let message = Prose::new("The comment says ").quoting(tag);
        let message = match points_to {
            Some(other) => message.then(", but that tag points to the commit ").quoting(short(other)),
            None => message.then(", but the action's repository has no such tag"),
        };
        let message = message.then(". The pinned commit ").quoting(self.commit());
        let message = match self.version_tag() {
            Some(version) => message.then(" is ").quoting(version).then("."),
            None => message.then(" has no full version tag."),
        };
        Some(Problem::new(Kind::WrongComment, tag, message))
    }

    fn abandoned_pin(self) -> Option<ReferenceFinding> {
        let CommentStanding::MovedAway { tag, now } = &self.resolution.comment else { return None };
        let message = Prose::new("The tag ").quoting(tag).then(" of ").quoting(self.action.reference()?.name().repository());
        let message = message.then(" pointed to the pinned commit ").quoting(self.commit());
        let message = match now {
            Some(now) => message.then(", and has moved to ").quoting(short(now)).then("."),
            None => message.then(", and has been deleted."),
        };
        Some(ReferenceFinding::new(Kind::TagMovedAway, message))
    }

    fn unpinned(self) -> Option<ReferenceFinding> {
        if self.action.is_pinned() {
            return None;
        }
        let written = self.action.written();
        let message = match self.action.used_by().last() {
            Some(parent) => Prose::default().quoting(parent.to_string()).then(" itself does not pin ").quoting(written).then("."),
            None => Prose::default().quoting(written).then(" is not pinned to a commit."),
        };
        // A comment must name a tag, so a branch such as `v1` gets none.
        let named = self.action.reference()?.reference();
        let moving_tag = Some(named).filter(|tag| self.resolution.kind == ReferenceKind::Tag && VersionTag::of(tag).is_some());
        let mut finding = ReferenceFinding::new(Kind::Unpinned, message);
        finding.replacement = self.pinning_line(&self.resolution.commit, self.version_tag().or(moving_tag));
        // Other branches get rewritten or deleted, and other tags move. A pin that no ref reaches any longer fails.
        if self.resolution.full_tags.is_empty() && !self.resolution.is_on_default_branch {
            withhold_pin(
                &mut finding,
                "has no full version tag and is not on the default branch, so it may disappear and fail later scans",
            );
        }
        Some(finding)
    }

    /// Returns the line that pins the action to `commit`, or `None` if the reference is in another action, which the project cannot edit.
    fn pinning_line(self, commit: &CommitId, tag: Option<&str>) -> Option<String> {
        let name = self.action.reference().filter(|_| self.action.used_by().is_empty())?.name();
        let comment = tag.map_or_default(|tag| format!(" # {tag}"));
        Some(format!("uses: {name}@{commit}{comment}"))
    }

    fn version_tag(&self) -> Option<&str> {
        VersionTag::of(&self.resolution.version).map(VersionTag::name)
    }

    fn commit(self) -> String {
        short(&self.resolution.commit)
    }
}

/// Replaces the line that would pin an unpinned reference with advice. `flaw` says what is wrong with the reference's current commit.
pub(crate) fn withhold_pin(finding: &mut ReferenceFinding, flaw: &str) {
    if finding.replacement.take().is_some() {
        let advice = format!(" Its current commit {flaw}. Pin another release, or a commit of the default branch.");
        finding.message = std::mem::take(&mut finding.message).then(advice);
    }
}

fn short(commit: &CommitId) -> String {
    short_commit(commit.as_str())
}
