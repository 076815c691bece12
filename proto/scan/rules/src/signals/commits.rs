//! Derives risk signals and the list of contributors from the commits since the previous release. Does no I/O.
//!
//! Whoever can push a commit can put any name, address, date and signature into it. These signals therefore catch only an attacker who does
//! not imitate a maintainer, and no rule here reads a commit's date.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::track_record::{Departure, DepartureKind, PEOPLE_LISTED_MAX, Person, Weight};

use crate::git::{Authored, Identity, People};

/// How old a release must be before the people in its history are known. Such a release is called an *aged* release.
///
/// Without this wait, an attacker could become known by publishing a harmless release first.
pub const AGED: Duration = Duration::from_hours(30 * 24);
/// The number of consecutive releases that people must have signed before the next release is expected to be signed too.
pub const SIGNED_RELEASES: usize = 3;
/// The number of signed releases that is enough in a project that has no more releases than that.
const SIGNED_RELEASES_MIN: usize = 2;

/// The facts that a repository's history gives about a release.
#[derive(Debug, Default)]
pub struct CommitFacts {
    /// The ID of the release commit.
    pub commit: String,
    /// The commits since the previous release, the newest first.
    pub since: Vec<Authored>,
    /// The IDs of the commits in `since` that change the package's directory. `None` if the package is at the repository's root.
    pub in_folder: Option<BTreeSet<String>>,
    /// The people who are not new to the project.
    pub known: Known,
    /// The person who created the release's annotated tag, if it has one.
    pub tagger: Option<Identity>,
    /// The merge commit that brought the release commit into the default branch, if there is one.
    pub merge: Option<Authored>,
    /// Whether no person has signed the release in git, although people signed the previous releases.
    pub signing: Signing,
    /// The version of an earlier release whose git history has been rewritten, if there is one.
    pub rewritten: Option<String>,
    /// Where the release commit is, if it is not on the branch of the previous releases.
    pub off_branch: Option<Elsewhere>,
}

/// The people who are not new to a project.
#[derive(Debug, Default)]
pub struct Known {
    /// The authors and committers in the history of the [aged](AGED) releases.
    pub committers: Arc<People>,
    /// The people who tagged the aged releases.
    pub taggers: People,
    /// The people on whose commits one of the others has built. See [`Self::add_built_on`].
    pub built_on: People,
}

impl Known {
    /// Adds the people on whose commits a person from an aged release has built.
    ///
    /// `commits` lists the commits from the aged releases up to the release that is being checked. A bot does not count as a builder,
    /// because it commits on top of whatever was pushed.
    pub fn add_built_on(&mut self, commits: &[Authored]) {
        let is_builder = |person: &Identity| self.is_in_aged_release(person) && !person.is_bot();
        let mut pending: Vec<_> = commits.iter().filter(|commit| is_builder(maker_of(commit))).flat_map(|commit| &commit.parents).collect();
        let mut unvisited: BTreeMap<_, _> = commits.iter().map(|commit| (&commit.id, commit)).collect();
        while let Some(id) = pending.pop() {
            let Some(commit) = unvisited.remove(id) else { continue };
            pending.extend(&commit.parents);
            for person in people_of(commit) {
                self.built_on.insert(person);
            }
        }
    }

    fn contains(&self, person: &Identity) -> bool {
        self.is_in_aged_release(person) || self.built_on.contains(person)
    }

    fn is_in_aged_release(&self, person: &Identity) -> bool {
        self.committers.contains(person) || self.taggers.contains(person)
    }
}

/// Whether a release is still signed in git, as its previous releases were.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Signing {
    /// A person has signed the release, or too few previous releases were signed to expect a signature.
    #[default]
    AsUsual,
    /// People signed the previous releases, and no person has signed this release.
    Dropped,
}

impl Signing {
    /// Decides for a release that no person has signed. `earlier` says for each earlier release, newest first, whether a person signed it.
    pub fn of_unsigned(earlier: &[bool]) -> Self {
        let is_expected = earlier.len() >= SIGNED_RELEASES_MIN && earlier.iter().take(SIGNED_RELEASES).all(|is_signed| *is_signed);
        if is_expected { Self::Dropped } else { Self::AsUsual }
    }
}

/// The location of a release commit that is not on the branch of the previous releases.
#[derive(Debug)]
pub struct Elsewhere {
    /// The name of a branch that contains the commit, if there is one.
    pub branch: Option<String>,
    /// Whether the release's tag points to the commit.
    pub is_tagged: bool,
}

impl CommitFacts {
    pub(super) fn departures(&self) -> Vec<Departure> {
        let notable = |kind, subject: Option<&str>| subject.into_iter().fold(Departure::new(Weight::Notable, kind), Departure::about);
        let newcomer = self.new_committer().map(|who| Person::named(&who.name, true).name);
        let found = [
            self.rewritten.as_deref().map(|version| notable(DepartureKind::RewrittenHistory, Some(version))),
            self.off_branch.as_ref().map(|place| notable(DepartureKind::OffBranch, place.branch.as_deref())),
            newcomer.map(|name| notable(DepartureKind::NewCommitter, Some(&name)).in_commit(&self.commit, false)),
            (self.signing == Signing::Dropped).then(|| notable(DepartureKind::Unsigned, None)),
        ];
        found.into_iter().flatten().collect()
    }

    /// Returns the unknown person who made the release commit.
    ///
    /// Returns `None` if a [known](Known) person made, tagged or merged that commit.
    pub fn new_committer(&self) -> Option<&Identity> {
        let own = self.since.iter().find(|commit| commit.id == self.commit)?;
        let is_tagged = self.tagger.as_ref().is_some_and(|tagger| self.known.contains(tagger));
        let is_merged = self.merge.as_ref().is_some_and(|merge| self.newcomer_of(merge).is_none());
        self.newcomer_of(own).filter(|_| !is_tagged && !is_merged)
    }

    /// Returns whether a first-time contributor tagged the release, or wrote or committed one of its [relevant](Self::relevant) commits.
    pub fn has_stranger(&self) -> bool {
        self.relevant().flat_map(people_of).chain(&self.tagger).any(|who| self.is_new(who))
    }

    /// Lists the contributors since the previous release.
    ///
    /// First-time contributors come first, then the tagger, then the people of the newest commit, and then the rest by their number of
    /// commits.
    pub(super) fn people(&self) -> Vec<Person> {
        let mut people = BTreeMap::new();
        let person = |who: &Identity| Person::named(&who.name, self.is_new(who));
        for commit in self.relevant() {
            for who in people_of(commit) {
                people.entry(&who.mail).or_insert_with(|| person(who)).add_commit(&commit.subject);
            }
        }
        if let Some(who) = &self.tagger {
            people.entry(&who.mail).or_insert_with(|| person(who)).tagged = true;
        }
        let own = self.since.first().into_iter().flat_map(people_of).map(|who| &who.mail).collect::<Vec<_>>();
        let mut people: Vec<_> = people.into_iter().collect();
        people.sort_by_key(|(mail, person)| std::cmp::Reverse((person.is_new, person.tagged, own.contains(mail), person.commits)));
        people.into_iter().map(|(_, person)| person).take(PEOPLE_LISTED_MAX).collect()
    }

    /// Returns the IDs of the [relevant](Self::relevant) commits whose author or committer is a first-time contributor.
    pub fn by_newcomers(&self) -> BTreeSet<String> {
        self.relevant().filter(|commit| people_of(commit).any(|who| self.is_new(who))).map(|commit| commit.id.clone()).collect()
    }

    /// Returns the commits that are relevant to the release: the release commit, and the commits that change the package's directory.
    pub fn relevant(&self) -> impl Iterator<Item = &Authored> {
        self.since.iter().filter(|commit| commit.id == self.commit || self.in_folder.as_ref().is_none_or(|ids| ids.contains(&commit.id)))
    }

    /// Returns the person who put `commit` into the repository, if that person is not known.
    ///
    /// If a git host committed a merge or a squashed pull request, the result is `None`, because hosts do that only for users with write
    /// access.
    fn newcomer_of<'a>(&self, commit: &'a Authored) -> Option<&'a Identity> {
        let is_pull_request = commit.committer.is_git_host() && (commit.parents.len() > 1 || names_a_proposal(&commit.subject));
        Some(maker_of(commit)).filter(|maker| !is_pull_request && !self.known.contains(maker))
    }

    /// Returns whether `person` is a first-time contributor.
    ///
    /// That stays true if a known person has built on their commit, because a reviewer still wants to see who is new in this release.
    fn is_new(&self, person: &Identity) -> bool {
        !self.known.is_in_aged_release(person)
    }
}

/// Finds the merge commit that brought `commit` into the first-parent history of `tip`.
///
/// `later` lists the commits between `commit` and `tip`.
pub fn merge_among(later: Vec<Authored>, tip: &str, commit: &str) -> Option<Authored> {
    let mut later: BTreeMap<_, _> = later.into_iter().map(|one| (one.id.clone(), one)).collect();
    let mut oldest = later.remove(tip)?;
    while let Some(parent) = later.remove(oldest.parents.first()?) {
        oldest = parent;
    }
    // If `later` was truncated, the oldest commit may be an unrelated merge. So check that one of its other parents leads to `commit`.
    let takes_in = oldest.parents[0] != commit && oldest.parents[1..].iter().any(|parent| parent == commit || later.contains_key(parent));
    takes_in.then_some(oldest)
}

/// Returns the commit's author, and also its committer unless that is the same person or a git host.
fn people_of(commit: &Authored) -> impl Iterator<Item = &Identity> {
    let committer = Some(&commit.committer).filter(|who| who.mail != commit.author.mail && !who.is_git_host());
    std::iter::once(&commit.author).chain(committer)
}

/// Returns the person who created `commit`: its committer, or its author if a git host committed on the author's behalf.
fn maker_of(commit: &Authored) -> &Identity {
    if commit.committer.is_git_host() { &commit.author } else { &commit.committer }
}

/// Returns whether a commit subject has the number that git hosts add when they squash a pull request, as in `Fix it (#12)`.
fn names_a_proposal(subject: &str) -> bool {
    subject.split(['#', '!']).skip(1).any(|rest| rest.split_once(')').is_some_and(|(number, _)| number.parse::<u32>().is_ok()))
}
