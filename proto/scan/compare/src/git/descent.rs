//! Determines how the commit of a release relates to the commits of previous releases.
//!
//! Implements the repository checks of `docs/spec/risk-signals.md`. This module, [`branch`] and [`people`] query git. The pure
//! rules in [`quorate_rules::signals`] turn the answers into risk signals, and [`quorate_rules::git::backport`] compares changes. In the
//! common case, where a release is on the default branch and descends from the previous release, most queries are skipped.

mod branch;
mod people;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::result::{SignedObject, is_commit};
use quorate_proto::track_record::{Departure, Person, TrackRecord};
use quorate_rules::signals::commits::{CommitFacts, SIGNED_RELEASES, Signing, merge_among};
use quorate_rules::signals::{Observations, detect};

use super::signature::is_signed;
use super::upstream::{FILE_BYTES_MAX, Upstream};
use crate::repository::ancestry::{Authored, Identity, Span};
use crate::repository::{GitError, Tag};
use crate::source::ResolveError;

/// Maximum number of commits since the previous release whose authors and committers are read.
pub(crate) const SINCE_MAX: usize = 2_000;
/// Maximum number of changes to a file to search for the commit that added a given text.
const EDITS_MAX: usize = 64;

/// A release and its commit.
#[derive(Clone, Copy, Debug)]
pub struct Released<'a> {
    /// The full ID of the commit.
    pub commit: &'a str,
    /// The version.
    pub version: &'a str,
    /// The tag, with or without `refs/tags/`.
    pub tag: Option<&'a str>,
}

/// How the commit of a release relates to the commits of previous releases.
#[derive(Clone, Debug, Default)]
pub struct Descent {
    /// The risk signals found in the commit history. Each of them causes the release to be held for review.
    pub departures: Vec<Departure>,
    /// The people who have committed or tagged since the previous release, first-time contributors first.
    pub people: Vec<Person>,
    /// The number of commits since the previous release that change the package.
    pub(crate) commits: usize,
    /// Whether the commit is outside the branch from which the previous releases were made.
    pub is_off_branch: bool,
    commit: String,
    earlier: Vec<String>,
    folder: String,
    /// The commits since the previous release that first-time contributors made.
    by_newcomers: BTreeSet<String>,
    facts: Arc<CommitFacts>,
}

impl Descent {
    /// Returns the facts collected from git, which are the input to the risk signal rules.
    pub(crate) fn facts(&self) -> Arc<CommitFacts> {
        Arc::clone(&self.facts)
    }
}

/// What is known about a release's commit and tag: whether the commit exists, whether a person signed either, and who made the tag.
#[derive(Clone, Debug, Default)]
struct Marks {
    is_present: bool,
    is_signed: bool,
    tagger: Option<Identity>,
}

impl Upstream {
    /// Compares the commit of the release `own` with those of one to three previous releases.
    ///
    /// `earlier` lists the most recent release first. `folder` is the package's directory, or empty for the repository root.
    pub async fn descent(&self, own: Released<'_>, earlier: &[Released<'_>], folder: &str) -> Result<Descent, ResolveError> {
        self.descent_with_aged(own, earlier, None, folder).await
    }

    /// Works like [`Self::descent`], but takes the known people from the history of the version `aged`.
    ///
    /// `aged` is the nearest release that is [30 days older](quorate_rules::signals::commits::AGED), if the package has one.
    pub(crate) async fn descent_with_aged(
        &self,
        own: Released<'_>,
        earlier: &[Released<'_>],
        aged: Option<&str>,
        folder: &str,
    ) -> Result<Descent, ResolveError> {
        let earlier: Vec<_> = earlier.iter().copied().filter(|one| is_commit(one.commit)).collect();
        if earlier.is_empty() || !is_commit(own.commit) {
            return Ok(Descent::default());
        }
        let facts = Box::pin(self.facts(own, &earlier, aged, folder)).await.map_err(|error| self.failure(error))?;
        let TrackRecord { departures, people, .. } = detect(Observations::Commits(&facts));
        Ok(Descent {
            departures,
            people,
            commits: facts.relevant().count(),
            is_off_branch: facts.off_branch.is_some(),
            commit: own.commit.to_owned(),
            earlier: earlier.iter().map(|one| one.commit.to_owned()).collect(),
            folder: folder.to_owned(),
            by_newcomers: facts.by_newcomers(),
            facts: Arc::new(facts),
        })
    }

    /// Finds the commit since the previous release that added a file, or that added `text` to the file if `text` is given.
    ///
    /// Any file whose path ends with `path` matches, but files in the package's directory are preferred. Returns the commit ID and
    /// whether a first-time contributor made the commit.
    pub async fn introduced(&self, descent: &Descent, path: &str, text: Option<&str>) -> Result<Option<(String, bool)>, ResolveError> {
        if descent.earlier.is_empty() {
            return Ok(None);
        }
        let found = self.introduction(descent, path, text).await.map_err(|error| self.failure(error))?;
        Ok(found.map(|commit| (commit.clone(), descent.by_newcomers.contains(&commit))))
    }

    async fn introduction(&self, descent: &Descent, path: &str, text: Option<&str>) -> Result<Option<String>, GitError> {
        let bases: Vec<_> = descent.earlier.iter().map(String::as_str).collect();
        let span = Span { tip: &descent.commit, bases: &bases, count_max: SINCE_MAX };
        let escaped: String = path.chars().flat_map(|c| "*?[\\".contains(c).then_some('\\').into_iter().chain([c])).collect();
        let mut edits = self.repository().edits(span, &[&format!(":(glob)**/{escaped}")]).await?;
        edits.retain(|edit| edit.file.after.is_some() && (text.is_some() || edit.file.before.is_none()));
        // Put the oldest change first, because a later merge commit repeats the change of the commit that it merges.
        edits.reverse();
        edits.sort_by_key(|edit| (!std::path::Path::new(&edit.file.path).starts_with(&descent.folder), edit.file.path.len()));
        edits.truncate(EDITS_MAX);
        let Some(text) = text else { return Ok(edits.into_iter().next().map(|edit| edit.commit)) };
        let texts = self.texts(&edits.iter().map(|edit| &edit.file).collect::<Vec<_>>()).await?;
        let count = |id: &Option<String>| id.as_ref().and_then(|id| texts.get(id)).map_or(0, |content| content.matches(text).count());
        Ok(edits.into_iter().find(|edit| count(&edit.file.after) > count(&edit.file.before)).map(|edit| edit.commit))
    }

    async fn facts(&self, own: Released<'_>, earlier: &[Released<'_>], aged: Option<&str>, folder: &str) -> Result<CommitFacts, GitError> {
        let bases: Vec<_> = earlier.iter().map(|one| one.commit).collect();
        let span = Span { tip: own.commit, bases: &bases, count_max: SINCE_MAX };
        let all = [&[own], earlier].concat();
        let in_folder = async { if folder.is_empty() { Ok(None) } else { self.repository().touching(span, folder).await.map(Some) } };
        let (mut marks, since, in_folder, is_merged) =
            tokio::try_join!(self.marks(&all), self.repository().authored(span, &[]), in_folder, self.is_merged(own.commit))?;
        let own_marks = marks.remove(0);
        for (one, marks) in earlier.iter().zip(&mut marks) {
            if self.is_left_over(one.commit).await? {
                *marks = Marks::default();
            }
        }
        let present: Vec<_> = earlier.iter().zip(&marks).filter(|(_, marks)| marks.is_present).map(|(one, _)| *one).collect();
        let mut facts = CommitFacts { commit: own.commit.to_owned(), since, in_folder, tagger: own_marks.tagger, ..CommitFacts::default() };

        if let Some(commit) = facts.since.iter_mut().find(|commit| commit.id == own.commit) {
            self.doubt_unsigned_host(commit).await?;
        }
        let taggers = marks.iter().filter_map(|marks| marks.tagger.as_ref()).collect();
        self.find_known_people(&mut facts, &present, taggers, aged).await?;
        if is_merged && facts.new_committer().is_some() {
            facts.merge = self.merge_of(own.commit).await?;
        }
        if !own_marks.is_signed && marks.iter().all(|marks| marks.is_signed) {
            marks.extend(self.marks_before(earlier).await?);
            facts.signing = Signing::of_unsigned(&marks.iter().map(|marks| marks.is_signed).collect::<Vec<_>>());
        }
        let is_child = own.commit == bases[0] || facts.since.iter().any(|commit| commit.parents.iter().any(|parent| parent == bases[0]));
        if !marks[0].is_present || (!is_child && self.has_rewritten(own, earlier).await?) {
            facts.rewritten = Some(earlier[0].version.to_owned());
        }
        if !is_merged {
            facts.off_branch = self.off_branch(own, &present).await?;
        }
        Ok(facts)
    }

    /// Reads the commit and tag objects of all `releases` in one batch.
    async fn marks(&self, releases: &[Released<'_>]) -> Result<Vec<Marks>, GitError> {
        let names = releases.iter().flat_map(|one| {
            let tag = one.tag_name().filter(|tag| !tag.contains(char::is_whitespace));
            [one.commit.to_owned(), tag.map_or_else(|| one.commit.to_owned(), |tag| format!("refs/tags/{tag}"))]
        });
        let names: Vec<_> = names.collect();
        let objects = self.repository().objects(&names.iter().map(String::as_str).collect::<Vec<_>>(), FILE_BYTES_MAX).await?;
        let marks = releases.iter().zip(objects.as_chunks::<2>().0).map(|(release, pair)| {
            // Ignore a tag that points to another commit, because its signature and tagger say nothing about this release.
            let tag = pair[1].as_deref().filter(|tag| tag.starts_with(format!("object {}\n", release.commit).as_bytes()));
            let commit = pair[0].as_deref();
            Marks {
                is_present: commit.is_some(),
                is_signed: commit.is_some_and(|commit| is_signed_by_person(commit, SignedObject::Commit))
                    || tag.is_some_and(|tag| is_signed_by_person(tag, SignedObject::Tag)),
                tagger: tag.and_then(|tag| creator(tag, SignedObject::Tag)),
            }
        });
        Ok(marks.collect())
    }

    /// Reads the commits and tags of the releases just below `earlier`, if `earlier` alone has too few releases to expect a signature.
    async fn marks_before(&self, earlier: &[Released<'_>]) -> Result<Vec<Marks>, GitError> {
        let Some(oldest) = earlier.last().filter(|_| earlier.len() < SIGNED_RELEASES) else { return Ok(Vec::new()) };
        let tags = self.repository().tags().await?;
        let mut preceding = oldest.preceding(&tags);
        preceding.retain(|one| earlier.iter().all(|other| other.tag_name() != one.tag_name()));
        self.marks(&preceding).await
    }

    /// Returns the merge commit that brought `commit` into the default branch, or `None` if `commit` was made directly on that branch.
    async fn merge_of(&self, commit: &str) -> Result<Option<Authored>, GitError> {
        let Some(tip) = self.tip() else { return Ok(None) };
        let span = Span { tip, bases: &[commit], count_max: branch::LATER_MAX };
        let mut merge = merge_among(self.repository().authored(span, &["--ancestry-path"]).await?, tip, commit);
        if let Some(merge) = &mut merge {
            self.doubt_unsigned_host(merge).await?;
        }
        Ok(merge)
    }

    /// Counts the author as the committer if `commit` names a git host as its committer, but lacks the signature that hosts add.
    /// If the author is a git host too, the committer is a stranger.
    async fn doubt_unsigned_host(&self, commit: &mut Authored) -> Result<(), GitError> {
        if commit.committer.is_git_host() {
            let objects = self.repository().objects(&[&commit.id], FILE_BYTES_MAX).await?;
            if !objects.iter().flatten().any(|bytes| is_signed(bytes, SignedObject::Commit)) {
                let impostor = Identity::new(&format!("{} (unsigned)", commit.committer.name), "unsigned");
                commit.committer = if commit.author.is_git_host() { impostor } else { commit.author.clone() };
            }
        }
        Ok(())
    }
}

impl<'a> Released<'a> {
    fn tag_name(&self) -> Option<&'a str> {
        self.tag.map(|tag| tag.strip_prefix("refs/tags/").unwrap_or(tag))
    }

    /// Returns the part of the tag's name before the version's first digit, e.g. `demo-v` for `demo-v1.3`.
    fn tag_prefix(&self) -> Option<&'a str> {
        self.tag_name()?.strip_suffix(self.version.trim_start_matches('v'))
    }

    /// Returns up to two releases that precede this one, newest first.
    ///
    /// They are taken from the tags with the same prefix and the next lower versions, e.g. `v1.2` and `v1.1` for `v1.3`.
    fn preceding<'t>(&self, tags: &'t [Tag]) -> Vec<Released<'t>> {
        let Some(prefix) = self.tag_prefix() else { return Vec::new() };
        let releases = tags.iter().filter_map(|tag| {
            let version = tag.name.strip_prefix(prefix).filter(|rest| rest.split('.').all(|part| part.parse::<u64>().is_ok()))?;
            Some(Released { commit: &tag.commit, version, tag: Some(&tag.name) })
        });
        let mut lower: Vec<_> = releases.filter(|one| one.numbers() < self.numbers()).collect();
        lower.sort_by_key(|one| std::cmp::Reverse(one.numbers()));
        lower.truncate(SIGNED_RELEASES - 1);
        lower
    }

    /// Returns the leading numeric components of the version, e.g. `[1, 2]` for `v1.2rc1`. Every ecosystem orders these the same way.
    fn numbers(&self) -> Vec<u64> {
        let leading = self.version.trim_start_matches('v').split(|c: char| !c.is_ascii_digit() && c != '.').next().unwrap_or_default();
        leading.split('.').map_while(|part| part.parse().ok()).collect()
    }
}

/// Returns whether a raw tag or commit object has a signature, and was not created by a git host.
///
/// A git host signs whatever a user does in the browser or with a token, so its signature does not show that anybody holds a key.
fn is_signed_by_person(bytes: &[u8], object: SignedObject) -> bool {
    is_signed(bytes, object) && !creator(bytes, object).is_some_and(|creator| creator.is_git_host())
}

/// Parses the `tagger NAME <MAIL> TIME` header of a raw tag object, or the `committer` header of a raw commit object.
fn creator(bytes: &[u8], object: SignedObject) -> Option<Identity> {
    let header = match object {
        SignedObject::Tag => "tagger ",
        SignedObject::Commit => "committer ",
    };
    let text = String::from_utf8_lossy(bytes);
    let line = text.lines().take_while(|line| !line.is_empty()).find_map(|line| line.strip_prefix(header))?;
    let (name, rest) = line.split_once('<')?;
    Some(Identity::new(name, rest.split_once('>')?.0))
}
