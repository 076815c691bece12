//! Turns facts about commits into departures and people. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::track_record::{Departure, DepartureKind, PEOPLE_LISTED_MAX, Person, Weight};

use crate::git::{Authored, Identity};

/// The addresses with which forges commit for their users.
const FORGES: [&str; 4] = ["noreply@github.com", "noreply@gitlab.com", "noreply@codeberg.org", "commits-noreply@bitbucket.org"];

/// What a repository says about a release.
#[derive(Debug, Default)]
pub struct CommitFacts {
    /// The release commit.
    pub commit: String,
    /// The commits since the predecessor, the newest first.
    pub since: Vec<Authored>,
    /// Those of them that change the package's folder. `None` for a package at the top.
    pub in_folder: Option<BTreeSet<String>>,
    pub known: Known,
    /// Who made the release's annotated tag.
    pub tagger: Option<Identity>,
    /// The merge by which the default branch got the release commit.
    pub merge: Option<Authored>,
    pub signing: Signing,
    /// The earlier version whose history was rewritten.
    pub rewritten: Option<String>,
    pub off_branch: Option<Elsewhere>,
}

/// The mail addresses of people up to the predecessor.
#[derive(Debug, Default)]
pub struct Known {
    /// Authors and committers.
    pub committers: Arc<BTreeSet<String>>,
    /// Those who tagged the predecessors.
    pub taggers: BTreeSet<String>,
}

/// How the signature of a release stands to those of its predecessors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Signing {
    #[default]
    AsUsual,
    /// All predecessors have one, and this release has none.
    Dropped,
}

/// The place of a commit that is off the predecessors' branch.
#[derive(Debug)]
pub struct Elsewhere {
    /// A branch that has the commit.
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

    /// The newcomer who made the release commit, unless somebody known took it in.
    pub fn new_committer(&self) -> Option<&Identity> {
        let own = self.since.iter().find(|commit| commit.id == self.commit)?;
        let is_tagged = self.tagger.as_ref().is_some_and(|tagger| !self.is_new(tagger));
        let is_merged = self.merge.as_ref().is_some_and(|merge| self.newcomer_of(merge).is_none());
        self.newcomer_of(own).filter(|_| !is_tagged && !is_merged)
    }

    /// Whether anybody who matters for this release is missing among the known people.
    pub fn has_stranger(&self) -> bool {
        self.relevant().flat_map(people_of).chain(&self.tagger).any(|who| self.is_new(who))
    }

    /// The people since the predecessor: the new ones first, then the tagger, then by their number of commits.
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

    /// The commits since the predecessor whose author or committer is new.
    pub fn by_newcomers(&self) -> BTreeSet<String> {
        self.relevant().filter(|commit| people_of(commit).any(|who| self.is_new(who))).map(|commit| commit.id.clone()).collect()
    }

    /// The release commit, and the commits that change the package.
    pub fn relevant(&self) -> impl Iterator<Item = &Authored> {
        self.since.iter().filter(|commit| commit.id == self.commit || self.in_folder.as_ref().is_none_or(|ids| ids.contains(&commit.id)))
    }

    /// The newcomer who put a commit into the repository. A forge squashes and merges only for those who may write to it.
    /// Its other commits are edits in the browser, which their author made.
    fn newcomer_of<'a>(&self, commit: &'a Authored) -> Option<&'a Identity> {
        let is_proposal = commit.parents.len() > 1 || names_a_proposal(&commit.subject);
        let maker = if is_forge(&commit.committer) { (!is_proposal).then_some(&commit.author) } else { Some(&commit.committer) };
        maker.filter(|who| self.is_new(who))
    }

    fn is_new(&self, who: &Identity) -> bool {
        !self.known.committers.contains(&who.mail) && !self.known.taggers.contains(&who.mail)
    }
}

/// Finds the merge that took `commit` into the line of first parents of `tip`. `later` are the commits between the two.
pub fn merge_among(later: Vec<Authored>, tip: &str, commit: &str) -> Option<Authored> {
    let mut later: BTreeMap<_, _> = later.into_iter().map(|one| (one.id.clone(), one)).collect();
    let mut oldest = later.remove(tip)?;
    while let Some(parent) = later.remove(oldest.parents.first()?) {
        oldest = parent;
    }
    // In a list that was cut short, the other parents may lead anywhere.
    let takes_in = oldest.parents[0] != commit && oldest.parents[1..].iter().any(|parent| parent == commit || later.contains_key(parent));
    takes_in.then_some(oldest)
}

/// The author, and the committer if that is another person.
fn people_of(commit: &Authored) -> impl Iterator<Item = &Identity> {
    let committer = Some(&commit.committer).filter(|who| who.mail != commit.author.mail && !is_forge(who));
    std::iter::once(&commit.author).chain(committer)
}

fn is_forge(who: &Identity) -> bool {
    FORGES.contains(&who.mail.as_str())
}

/// Whether a subject has the number that forges give a squashed proposal, as in `Fix it (#12)`.
fn names_a_proposal(subject: &str) -> bool {
    subject.split(['#', '!']).skip(1).any(|rest| rest.split_once(')').is_some_and(|(number, _)| number.parse::<u32>().is_ok()))
}
