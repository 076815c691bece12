//! Finds the people who are not new to a project. SPEC risk-signals: The repository.

use quorate_rules::git::People;
use quorate_rules::signals::commits::CommitFacts;

use super::{Released, SINCE_MAX, Upstream};
use crate::repository::GitError;
use crate::repository::ancestry::Span;

/// How many older commits to read to decide whether someone has contributed before. The second limit is used only if someone was not found
/// within the first.
const KNOWN_STEPS: [usize; 2] = [200, 200_000];

/// A release that is old enough to make the people in its history known.
struct AgedRelease {
    commit: String,
    taggers: People,
}

impl Upstream {
    /// Fills `facts.known` from the history of the version `aged`.
    ///
    /// If that version's commit cannot be found, the previous releases (`earlier`) and the people who tagged them (`taggers`) are used.
    pub(super) async fn find_known_people(
        &self,
        facts: &mut CommitFacts,
        earlier: &[Released<'_>],
        taggers: People,
        aged: Option<&str>,
    ) -> Result<(), GitError> {
        let aged = self.aged_release(earlier, aged).await?;
        let tips: Vec<_> = match &aged {
            Some(aged) => vec![aged.commit.as_str()],
            None => earlier.iter().map(|one| one.commit).collect(),
        };
        facts.known.taggers = aged.as_ref().map_or(taggers, |aged| aged.taggers.clone());
        for count_max in KNOWN_STEPS {
            facts.known.committers = self.repository().people(&tips, count_max).await?;
            if !facts.has_stranger() {
                break;
            }
        }
        if facts.new_committer().is_some() {
            let commits = self.repository().authored(Span { tip: &facts.commit, bases: &tips, count_max: SINCE_MAX }, &[]).await?;
            facts.known.add_built_on(&commits);
        }
        Ok(())
    }

    /// Finds the commit of the version `aged`, unless that version is the previous release itself.
    ///
    /// The commit must be an ancestor of the previous release, so that an attacker cannot become known by moving an old tag.
    async fn aged_release(&self, earlier: &[Released<'_>], aged: Option<&str>) -> Result<Option<AgedRelease>, GitError> {
        let Some(nearest) = earlier.first() else { return Ok(None) };
        let Some(version) = aged.filter(|version| *version != nearest.version) else { return Ok(None) };
        let tag = nearest.tag_prefix().map(|prefix| format!("refs/tags/{prefix}{}", version.trim_start_matches('v')));
        let listed = earlier.iter().find(|one| one.version == version).map(|one| one.commit);
        let Some(revision) = listed.or(tag.as_deref()) else { return Ok(None) };
        let Some(commit) = self.repository().find_commit(revision).await? else { return Ok(None) };
        if !self.repository().descends(nearest.commit, &commit.id).await? {
            return Ok(None);
        }
        let marks = self.marks(&[Released { commit: &commit.id, version, tag: tag.as_deref() }]).await?;
        Ok(Some(AgedRelease { taggers: marks.iter().filter_map(|marks| marks.tagger.as_ref()).collect(), commit: commit.id }))
    }
}
