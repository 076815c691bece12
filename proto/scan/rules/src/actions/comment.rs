//! Checks the version comment beside a pinned commit, as in `uses: owner/name@COMMIT # v1.2.3`. SPEC action-comparison: References.

use quorate_proto::action::{CommitId, VersionTag};

use super::tags::{KnownTags, Tags};

/// Whether a version comment is true.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CommentStanding {
    /// The reference has no version comment, or is not pinned.
    Absent,
    /// The comment names a tag of the commit, or a moving tag that includes the commit.
    Matches,
    /// The tag was seen at the commit, and has moved away since. The pin has protected the project.
    MovedAway {
        /// The tag's name.
        tag: String,
        /// The commit that the tag points to now. `None` if it was deleted.
        now: Option<CommitId>,
    },
    /// The comment names a version that the commit is not known to have.
    Mismatch {
        /// The version in the comment.
        tag: String,
        /// The commit that the tag points to. `None` if there is no such tag.
        points_to: Option<CommitId>,
    },
}

impl Tags {
    /// Returns the name of the tag that a comment means. People often add or leave out the leading `v`, or add the name of a branch.
    pub fn commented(&self, comment: &str) -> String {
        let is_known = |name: &str| self.remembered().get(name).is_some();
        let other = comment.strip_prefix(['v', 'V']).map_or_else(|| format!("v{comment}"), str::to_owned);
        let unprefixed = VersionTag::after_prefix(comment).filter(|(_, version)| version.is_full()).map(|(_, version)| version.name());
        [comment, &other].into_iter().chain(unprefixed).find(|name| is_known(name)).unwrap_or(comment).to_owned()
    }

    /// Checks the claim that the pinned `commit` has the version `tag`.
    ///
    /// `is_reached` says whether a tag or branch of that name has the commit in its history. That is enough for a moving tag,
    /// unless the commit is a release of another line.
    pub fn standing(&self, tag: &str, commit: &CommitId, is_reached: bool) -> CommentStanding {
        let line = VersionTag::of(tag).filter(|version| !version.is_full());
        let is_moving = VersionTag::after_prefix(tag).is_some_and(|(_, version)| !version.is_full());
        let is_of_other_line = line.is_some() && !self.current().full_tags_of(commit).is_empty();
        let covers_a_release =
            |known: &KnownTags| known.full_tags_of(commit).iter().any(|full| line.is_some_and(|line| line.covers(*full)));
        let has_commit = |known: &KnownTags| known.get(tag) == Some(commit) || covers_a_release(known);
        let now = self.current().get(tag).cloned();
        if has_commit(self.current()) || (is_moving && is_reached && !is_of_other_line) {
            CommentStanding::Matches
        } else if has_commit(self.remembered()) {
            CommentStanding::MovedAway { tag: tag.to_owned(), now }
        } else {
            CommentStanding::Mismatch { tag: tag.to_owned(), points_to: now }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actions::tags::tests::{commit, seen};

    #[test]
    fn a_comment_must_name_a_version_of_the_pinned_commit() {
        let mismatch = |tag: &str, at: Option<&str>| CommentStanding::Mismatch { tag: tag.to_owned(), points_to: at.map(commit) };
        let away = |tag: &str, at: Option<&str>| CommentStanding::MovedAway { tag: tag.to_owned(), now: at.map(commit) };
        let table = [
            (&["v1.0.0=a"][..], "v1.0.0", false, CommentStanding::Matches),
            (&["v1.0.0=a"], "1.0.0", false, CommentStanding::Matches),
            (&["1.0.0=a"], "v1.0.0", false, CommentStanding::Matches),
            (&["v1.0.0=a v1.1.0=b v1=b"], "v1", false, CommentStanding::Matches),
            (&["v1.0.0=a"], "v1.0", false, CommentStanding::Matches),
            (&["v1=b"], "v1", true, CommentStanding::Matches),
            (&["v1.0.0=a v2.0.0=b v2=b"], "v2", true, mismatch("v2", Some("b"))),
            (&["v1=b"], "v1", false, mismatch("v1", Some("b"))),
            (&["v1.0.0=a v1.1.0=b"], "v1.1.0", true, mismatch("v1.1.0", Some("b"))),
            (&["v1.0.0=a"], "v2.0.0", false, mismatch("v2.0.0", None)),
            (&["v10.0.0=a"], "v1", false, mismatch("v1", None)),
            (&["v1.0.0=a", "v1.0.0=e"], "v1.0.0", true, away("v1.0.0", Some("e"))),
            (&["v1.0.0=a", ""], "v1.0.0", false, away("v1.0.0", None)),
            (&["v1.0.0=a v1=b", "v1.0.0=e v1=e"], "v1", false, away("v1", Some("e"))),
        ];
        for (listings, comment, is_reached, standing) in table {
            let tags = seen(listings);
            assert_eq!(tags.standing(&tags.commented(comment), &commit("a"), is_reached), standing, "{listings:?} {comment}");
        }
    }
}
