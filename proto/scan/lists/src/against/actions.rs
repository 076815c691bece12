//! Decides whether a list names an action that a workflow uses. Pure.

use quorate_lockfile::Entry;
use quorate_lockfile::actions::ActionUse;
use quorate_lockfile::project::Item;
use quorate_proto::Purl;
use quorate_proto::action::{ActionRef, CommitId, VersionTag};
use quorate_proto::version::{VersionOrder, Versions, without_v};
use quorate_report::Row;

use super::{ListIndex, origins};
use crate::list::{Named, loose};

const NO_VERSIONS: &str = "the list does not say which versions";
const NOT_PINNED: &str = "the workflow pins no commit, so earlier runs may have used that one";
const NO_TAG: &str = "no version tag of this commit is known";
const ONLY_COMMENT: &str = "only the comment names that version, and its tag does not point to this commit";
const MAY_MEAN: &str = "that may or may not mean this version";

/// What one entry of a list says about an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Match {
    Listed,
    /// The entry may mean the action. The text says why that is not certain.
    Unclear(&'static str),
    Absent,
}

/// The names under which a list can have an action.
struct Names<'a> {
    action: &'a ActionUse,
    reference: &'a ActionRef,
    /// The full version tags of the commit. Before resolution, this is the one that the workflow claims.
    tags: Vec<VersionTag<'a>>,
}

impl<'a> Names<'a> {
    fn of(entry: &'a Entry) -> Option<Self> {
        let action = entry.action()?;
        let versions = entry.purl.iter().chain(entry.other_purls()).filter_map(Purl::version);
        let tags = versions.filter_map(VersionTag::of).filter(|tag| tag.is_full()).collect();
        Some(Self { action, reference: action.reference()?, tags })
    }

    fn check(&self, listed: Option<&Versions>) -> Match {
        match listed {
            None => Match::Unclear(NO_VERSIONS),
            Some(Versions::Any) => Match::Listed,
            Some(Versions::One(listed)) if without_v(listed) == without_v(self.reference.reference()) => Match::Listed,
            Some(Versions::One(listed)) if CommitId::is_abbreviation(listed) => self.check_commit(listed),
            // A branch is listed only under its own name.
            Some(Versions::One(listed)) if VersionTag::of(listed).is_none() => Match::Absent,
            Some(versions) => self.check_versions(versions),
        }
    }

    fn check_commit(&self, listed: &str) -> Match {
        // The two differ if the workflow pins an annotated tag by its own ID.
        let pinned = self.reference.commit();
        if self.action.commit().into_iter().chain(&pinned).any(|commit| commit.is_abbreviated_as(listed)) {
            Match::Listed
        } else if pinned.is_some() {
            Match::Absent
        } else {
            Match::Unclear(NOT_PINNED)
        }
    }

    fn check_versions(&self, listed: &Versions) -> Match {
        let answers: Vec<_> = self.tags.iter().map(|tag| has_tag(listed, *tag)).collect();
        let commented = self.action.comment().and_then(VersionTag::of).filter(|tag| tag.is_full());
        if answers.contains(&Some(true)) {
            Match::Listed
        } else if answers.contains(&None) {
            Match::Unclear(MAY_MEAN)
        } else if commented.is_some_and(|tag| has_tag(listed, tag) == Some(true)) {
            Match::Unclear(ONLY_COMMENT)
        } else if answers.is_empty() {
            Match::Unclear(NO_TAG)
        } else {
            Match::Absent
        }
    }
}

/// Returns whether the listed versions include a full version tag, or `None` if nobody can say.
fn has_tag(listed: &Versions, tag: VersionTag<'_>) -> Option<bool> {
    match listed {
        // `v4` may mean every release of its line, or only the one that it pointed to.
        Versions::One(listed) if VersionTag::of(listed).is_some_and(|listed| !listed.is_full() && listed.covers(tag)) => None,
        Versions::One(listed) => Some(without_v(listed) == without_v(tag.name())),
        Versions::Any | Versions::Range(_) => listed.check(Some(VersionOrder::Semver), tag.name()).ok(),
    }
}

impl ListIndex<'_> {
    /// Returns the finding about an action. `gap` says why the action was not resolved, or why what it uses is unknown.
    pub(super) fn row_of_action(&self, item: &Item, gap: Option<&str>) -> Option<Row> {
        let Item { file, entry } = item;
        let (mut certain, mut doubts) = Names::of(entry).map_or_default(|names| self.reasons(&names));
        let commit = entry.action()?.commit();
        let origin = commit.and_then(|commit| self.origin_of(&format!("sha1:{commit}")));
        certain.extend(origin.map(|origin| format!("{origin} has its commit")));
        doubts.extend(gap.map(str::to_owned));
        let chain: Vec<_> = entry.action()?.used_by().iter().map(ToString::to_string).collect();
        let through = if chain.is_empty() { String::new() } else { format!("through {}: ", chain.join(" → ")) };
        if certain.is_empty() {
            (!doubts.is_empty()).then(|| Row::unclear(file, entry, through + &doubts.join("; ")))
        } else {
            Some(Row::listed(file, entry, through + &certain.join(", ")))
        }
    }

    /// Returns the reasons why the list has the action, and the reasons why it may have it.
    fn reasons(&self, names: &Names<'_>) -> (Vec<String>, Vec<String>) {
        let repository = names.reference.name().repository();
        let similar = self.names.get(&loose(repository)).into_iter().flatten();
        let entries = similar.filter(|named| named.is_action() && named.name.eq_ignore_ascii_case(repository));
        let answers: Vec<_> = entries.map(|named| (names.check(named.versions.as_ref()), *named)).collect();
        let with = |wanted: Match| {
            let entries: Vec<&Named> = answers.iter().filter(|(answer, _)| *answer == wanted).map(|(_, named)| *named).collect();
            (!entries.is_empty()).then(|| origins(&entries))
        };
        let doubts = [NOT_PINNED, ONLY_COMMENT, NO_TAG, MAY_MEAN, NO_VERSIONS];
        let doubts = doubts.into_iter().filter_map(|doubt| Some(format!("{}, but {doubt}", with(Match::Unclear(doubt))?)));
        (with(Match::Listed).into_iter().collect(), doubts.collect())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_lockfile::actions::Use;

    use super::*;

    const COMMIT: &str = "0e58ed8671d6b60d0890c21b07f8835ace038e67";

    /// Checks `team/deploy@reference # comment` against the listed versions. With `tags`, the reference resolves to [`COMMIT`].
    fn check(reference: &str, comment: Option<&str>, tags: Option<&[&str]>, listed: &str) -> Match {
        let mut entry = Entry::of_action(Use::remote(format!("team/deploy@{reference}").parse().unwrap(), comment.map(str::to_owned)));
        if let Some(tags) = tags {
            let names: Vec<_> = tags.iter().map(|tag| (*tag).to_owned()).collect();
            entry.resolve_action(&COMMIT.parse().unwrap(), tags.first().unwrap_or(&COMMIT), &names).unwrap();
        }
        Names::of(&entry).unwrap().check(Some(&listed.parse().unwrap()))
    }

    #[test]
    fn a_commit_is_absent_only_from_a_workflow_that_pins_another_one() {
        let tags: Option<&[&str]> = Some(&["v4.2.1"]);
        for (reference, tags, listed, expected) in [
            (COMMIT, None, COMMIT, Match::Listed),
            (COMMIT, None, "0E58ED8", Match::Listed),
            (COMMIT, None, "0e58ed9", Match::Absent),
            ("v4", tags, "0e58ed8", Match::Listed),
            ("v4", tags, "abc1234", Match::Unclear(NOT_PINNED)),
            ("v4.2.1", tags, "abc1234", Match::Unclear(NOT_PINNED)),
            ("v4", None, "0e58ed8", Match::Unclear(NOT_PINNED)),
        ] {
            assert_eq!(check(reference, None, tags, listed), expected, "{reference} {listed}");
        }
    }

    #[test]
    fn a_version_matches_any_full_tag_of_the_commit() {
        let tags: Option<&[&str]> = Some(&["v4.2.1", "v4.2.0"]);
        for (reference, comment, tags, listed, expected) in [
            (COMMIT, Some("v4.2.1"), None, "4.2.1", Match::Listed),
            (COMMIT, None, None, "4.2.1", Match::Unclear(NO_TAG)),
            (COMMIT, None, tags, "4.2.0", Match::Listed),
            (COMMIT, None, tags, "<4.2.1", Match::Listed),
            (COMMIT, None, tags, "<4.2.0", Match::Absent),
            (COMMIT, None, tags, "v4", Match::Unclear(MAY_MEAN)),
            (COMMIT, Some("v3.0.0"), tags, "3.0.0", Match::Unclear(ONLY_COMMENT)),
            (COMMIT, None, Some(&[]), "<4.2.1", Match::Unclear(NO_TAG)),
            ("v4", None, None, "4", Match::Listed),
            ("v4", None, tags, ">=4.0.0,<5", Match::Listed),
            ("v4", None, tags, "v3", Match::Absent),
            ("main", None, tags, "main", Match::Listed),
            ("v4", None, tags, "main", Match::Absent),
        ] {
            assert_eq!(check(reference, comment, tags, listed), expected, "{reference} {comment:?} {listed}");
        }
    }
}
