//! Derives risk signals and the list of contributors from the commits since the previous release. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::track_record::{Departure, DepartureKind, PEOPLE_LISTED_MAX, Person, Weight};

use crate::git::{Authored, Identity};

/// The email addresses that git hosts use as the committer when they commit on behalf of a user.
const FORGES: [&str; 4] = ["noreply@github.com", "noreply@gitlab.com", "noreply@codeberg.org", "commits-noreply@bitbucket.org"];

/// The facts that a repository's history gives about a release.
#[derive(Debug, Default)]
pub struct CommitFacts {
    /// The ID of the release commit.
    pub commit: String,
    /// The commits since the previous release, the newest first.
    pub since: Vec<Authored>,
    /// The IDs of the commits in `since` that change the package's directory. `None` if the package is at the repository's root.
    pub in_folder: Option<BTreeSet<String>>,
    /// The people who had contributed up to the previous release.
    pub known: Known,
    /// The person who created the release's annotated tag, if it has one.
    pub tagger: Option<Identity>,
    /// The merge commit that brought the release commit into the default branch, if there is one.
    pub merge: Option<Authored>,
    /// Whether the release is unsigned in git, although the previous releases were signed.
    pub signing: Signing,
    /// The version of an earlier release whose git history has been rewritten, if there is one.
    pub rewritten: Option<String>,
    /// Where the release commit is, if it is not on the branch of the previous releases.
    pub off_branch: Option<Elsewhere>,
}

/// The email addresses of the people who had contributed up to the previous release.
#[derive(Debug, Default)]
pub struct Known {
    /// The addresses of authors and committers.
    pub committers: Arc<BTreeSet<String>>,
    /// The addresses of the people who tagged the previous releases.
    pub taggers: BTreeSet<String>,
}

/// Whether a release is still signed in git, as its previous releases were.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Signing {
    /// The release is signed, or not all previous releases were signed.
    #[default]
    AsUsual,
    /// All previous releases are signed, and this release is not.
    Dropped,
}

/// The location of a release commit that is not on the branch of the previous releases.
#[derive(Debug)]
pub struct Elsewhere {
    /// The name of a branch that contains the commit, if there is one.
    pub branch: Option<String>,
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

    /// Returns the first-time contributor who made the release commit.
    ///
    /// Returns `None` if a known contributor made, tagged or merged that commit.
    pub fn new_committer(&self) -> Option<&Identity> {
        let own = self.since.iter().find(|commit| commit.id == self.commit)?;
        let is_tagged = self.tagger.as_ref().is_some_and(|tagger| !self.is_new(tagger));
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

    /// Returns the person who put `commit` into the repository, if that person is a first-time contributor.
    ///
    /// If a git host committed a merge or a squashed pull request, the result is `None`, because hosts do that only for users with write
    /// access. Any other commit by a git host is an edit in the browser, and is attributed to its author.
    fn newcomer_of<'a>(&self, commit: &'a Authored) -> Option<&'a Identity> {
        let is_proposal = commit.parents.len() > 1 || names_a_proposal(&commit.subject);
        let maker = if is_forge(&commit.committer) { (!is_proposal).then_some(&commit.author) } else { Some(&commit.committer) };
        maker.filter(|who| self.is_new(who))
    }

    fn is_new(&self, who: &Identity) -> bool {
        !self.known.committers.contains(&who.mail) && !self.known.taggers.contains(&who.mail)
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
    let committer = Some(&commit.committer).filter(|who| who.mail != commit.author.mail && !is_forge(who));
    std::iter::once(&commit.author).chain(committer)
}

fn is_forge(who: &Identity) -> bool {
    FORGES.contains(&who.mail.as_str())
}

/// Returns whether a commit subject has the number that git hosts add when they squash a pull request, as in `Fix it (#12)`.
fn names_a_proposal(subject: &str) -> bool {
    subject.split(['#', '!']).skip(1).any(|rest| rest.split_once(')').is_some_and(|(number, _)| number.parse::<u32>().is_ok()))
}
