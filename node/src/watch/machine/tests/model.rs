//! A model of a registry and a disk with random faults, and the properties that must hold in every case.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::time::Duration;

use proptest::prelude::*;
use quorate_engine::changes::listing::{Artifact, Change, Currency, Key, Listing, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::Timestamp;

use super::super::{Budget, Effect, Event, Feed, Machine, Saved, Settings, Wanted};
use super::{START, package, settings};

/// Entries per page. Small, so that most reads take several pages.
const PAGE: usize = 3;

/// One release: its serial, its package and its version.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    serial: u64,
    package: usize,
    /// 0 if nothing was published.
    version: usize,
    at: Timestamp,
}

/// Types of registries, by what their feeds and pages show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    /// Serials in the feed and on pages, and named versions, like a Python index.
    Python,
    /// Serials in the feed, no versions, revisions of packages, and pages with times, like npm.
    Npm,
    /// The same without revisions, like a mirror of npm.
    Mirror,
    /// A window of named versions, like cargo.
    Window,
    /// The whole index, like Debian.
    Index,
    /// Only pages.
    List,
}

#[derive(Clone, Debug)]
pub(super) struct Registry {
    manner: Manner,
    log: Vec<Entry>,
    /// Packages below this number exist, even without a release.
    pub(super) existing: usize,
    /// The answer to every request for the feed, and to every one for a page.
    pub(super) feed_problem: Option<Problem>,
    pub(super) page_problem: Option<Problem>,
    /// The entry at which the feed has stopped, although it answers.
    pub(super) frozen_at: Option<u64>,
    /// Requests so far.
    pub(super) polls: usize,
    pub(super) looks: usize,
    /// All versions that were ever published, including those that a restored registry lost.
    versions: usize,
    /// Pages that a cache serves without their newest release, and how often it still does.
    pub(super) stale: BTreeMap<usize, u32>,
    /// Repeats the last known entry, like a server with an inclusive `since`.
    pub(super) repeats: bool,
}

impl Registry {
    pub(super) fn publish(&mut self, package: usize, at: Timestamp) {
        let serial = self.log.last().map_or(1, |entry| entry.serial + 1);
        self.versions += 1;
        self.log.push(Entry { serial, package, version: self.versions, at });
    }

    /// Changes a package without a release, as a new tag does.
    pub(super) fn touch(&mut self, package: usize, at: Timestamp) {
        self.log.push(Entry { serial: self.head() + 1, package, version: 0, at });
    }

    /// The number of a package's page after an entry.
    fn serial(&self, entry: &Entry) -> Option<u64> {
        let revision = || self.log.iter().filter(|other| other.package == entry.package && other.serial <= entry.serial).count() as u64;
        (self.manner == Manner::Python).then_some(entry.serial).or_else(|| (self.manner == Manner::Npm).then(revision))
    }

    pub(super) fn head(&self) -> u64 {
        self.log.last().map_or(0, |entry| entry.serial)
    }

    fn page(&self, since: Option<&Position>) -> Page {
        let head = Position::at(self.frozen_at.unwrap_or(self.head()));
        let empty = Page {
            head: Some(head.clone()),
            oldest: None,
            changes: Vec::new(),
            found: Vec::new(),
            next: head.clone(),
            rest: Rest::Nothing,
        };
        let Some(since) = since else { return if self.manner == Manner::Index { self.index() } else { empty } };
        if self.manner == Manner::Index {
            return if since.number == head.number { empty } else { self.index() };
        }
        let from = since.number.saturating_sub(u64::from(self.repeats));
        let behind: Vec<_> = self.log.iter().filter(|entry| entry.serial > from && entry.serial <= head.number).collect();
        let shown = if self.manner == Manner::Window { &behind[..] } else { &behind[..behind.len().min(PAGE)] };
        let next = Position::at(shown.last().map_or(head.number, |entry| entry.serial));
        let rest = if shown.len() < behind.len() { Rest::More } else { Rest::Nothing };
        Page { changes: shown.iter().map(|entry| self.change(entry)).collect(), next, rest, ..empty }
    }

    fn change(&self, entry: &Entry) -> Change {
        let is_named = !matches!(self.manner, Manner::Npm | Manner::Mirror);
        let versions = is_named.then(|| entry.version.to_string()).into_iter().collect();
        Change { package: package(entry.package), versions, files: [].into(), serial: self.serial(entry) }
    }

    fn index(&self) -> Page {
        let packages: BTreeSet<_> = self.log.iter().map(|entry| entry.package).collect();
        let found = packages.into_iter().map(|number| (package(number), self.listing(number, usize::MAX))).collect();
        let head = Position::at(self.head());
        Page { head: Some(head.clone()), oldest: None, changes: Vec::new(), found, next: head, rest: Rest::Nothing }
    }

    fn look(&mut self, number: usize) -> Result<Option<Listing>, Problem> {
        self.looks += 1;
        self.page_problem.clone().map_or(Ok(()), Err)?;
        let count = self.log.iter().filter(|entry| entry.package == number).count();
        let shown = match self.stale.get_mut(&number).filter(|left| **left > 0) {
            Some(left) => {
                *left -= 1;
                count.saturating_sub(1)
            }
            None => count,
        };
        if shown == 0 && number >= self.existing {
            Err(Problem::new(Kind::Absent, "no such package"))
        } else {
            Ok(Some(self.listing(number, shown)))
        }
    }

    fn listing(&self, number: usize, shown: usize) -> Listing {
        let entries: Vec<_> = self.log.iter().filter(|entry| entry.package == number).take(shown).collect();
        let artifacts = entries.iter().enumerate().filter(|(_, entry)| entry.version > 0).map(|(at, entry)| Artifact {
            package: format!("{}@{}", package(number), entry.version).parse().unwrap(),
            file: format!("f{}.tgz", entry.version).parse().unwrap(),
            checksum: String::new(),
            published_at: (self.manner != Manner::List).then_some(entry.at),
            currency: if at + 1 == entries.len() { Currency::Current } else { Currency::Past },
        });
        let serial = entries.last().and_then(|entry| self.serial(entry));
        Listing { artifacts: artifacts.collect(), serial }
    }
}

/// The state that survives a crash.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    pub(super) saved: Option<Saved>,
    seen: HashSet<Key>,
    /// How often each release was added to the queue.
    pub(super) jobs: BTreeMap<String, u32>,
}

/// The next fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Poll,
    Look,
    Overloaded,
    Queue,
    /// Jobs are stored, and keys are not.
    Keys,
    Save,
    /// The node is killed before the next action.
    CrashBefore,
    /// The node is killed after the next action.
    CrashAfter,
}

#[derive(Clone, Debug)]
enum Act {
    Publish(usize),
    Stale(usize),
    Repeat,
    /// Some effects succeed, then one fails.
    Fault(usize, Fault),
    Run,
    /// The registry is restored from a copy and continues from there.
    Restore(usize),
}

pub(super) struct World {
    pub(super) registry: Registry,
    pub(super) disk: Disk,
    pub(super) settings: Settings,
    pub(super) budget: Budget,
    pub(super) machine: Option<Machine>,
    pub(super) wake: Timestamp,
    pub(super) now: Timestamp,
    /// The time that the registry states in its answers.
    pub(super) registry_time: Option<Timestamp>,
    faults: VecDeque<(usize, Fault)>,
    /// Failed writes and crashes. Each one may add a batch to the queue a second time.
    excuses: u32,
    /// The number of polls before the last restore.
    restored_after: Option<usize>,
}

impl World {
    pub(super) fn new(manner: Manner) -> Self {
        let feed = match manner {
            Manner::Python => Feed::Serial,
            Manner::Npm | Manner::Mirror => Feed::Revisions,
            Manner::Window => Feed::Window,
            Manner::Index => Feed::WholeIndex,
            Manner::List => Feed::None,
        };
        let list = if manner == Manner::List { (0..4).map(|number| (package(number), Wanted::Every)).collect() } else { BTreeMap::new() };
        let settings = settings(feed, list);
        let now = Timestamp::from_unix_seconds(START);
        let mut registry = Registry {
            manner,
            log: Vec::new(),
            existing: 0,
            feed_problem: None,
            page_problem: None,
            frozen_at: None,
            polls: 0,
            looks: 0,
            versions: 0,
            stale: BTreeMap::new(),
            repeats: false,
        };
        (0..3).for_each(|number| registry.publish(number, Timestamp::from_unix_seconds(START - 100_000)));
        Self {
            registry,
            disk: Disk::default(),
            settings,
            budget: Budget::USUAL,
            machine: None,
            wake: now,
            now,
            registry_time: None,
            faults: VecDeque::new(),
            excuses: 0,
            restored_after: None,
        }
    }

    /// Wakes the machine when its pause is over, and runs it until it pauses again or is killed.
    pub(super) fn run(&mut self) {
        self.now = self.now.plus(Duration::from_secs(1)).max(self.wake);
        let start = || Machine::new(self.settings.clone(), self.disk.saved.clone(), self.disk.seen.clone(), self.now);
        let machine = self.machine.take().unwrap_or_else(start).with_budget(self.budget);
        self.machine = self.work(machine);
    }

    fn work(&mut self, mut machine: Machine) -> Option<Machine> {
        let mut events = VecDeque::from([Event::Wake]);
        for _ in 0..100_000 {
            let Some(event) = events.pop_front() else { return Some(machine) };
            if let Some(time) = self.registry_time.filter(|_| matches!(event, Event::Polled(Ok(_)))) {
                machine.set_registry_time(time);
            }
            for effect in machine.handle(event, self.now) {
                let fault = self.fault();
                if fault == Some(Fault::CrashBefore) {
                    self.excuses += 1;
                    return None;
                }
                events.extend(self.perform(effect, fault));
                if fault == Some(Fault::CrashAfter) {
                    self.excuses += 1;
                    return None;
                }
            }
        }
        panic!("the machine never rests");
    }

    fn fault(&mut self) -> Option<Fault> {
        match self.faults.front_mut() {
            Some((0, fault)) => {
                let fault = *fault;
                self.faults.pop_front();
                Some(fault)
            }
            Some((left, _)) => {
                *left -= 1;
                None
            }
            None => None,
        }
    }

    fn perform(&mut self, effect: Effect, fault: Option<Fault>) -> Option<Event> {
        let passing = || Problem::new(Kind::Passing, "fault");
        let overloaded = Problem { not_before: Some(self.now.plus(Duration::from_mins(7))), ..passing() };
        match (effect, fault) {
            (Effect::Poll { .. }, Some(Fault::Poll)) => Some(Event::Polled(Err(passing()))),
            (Effect::Poll { .. }, Some(Fault::Overloaded)) => Some(Event::Polled(Err(overloaded))),
            (Effect::Poll { since }, _) => {
                self.registry.polls += 1;
                Some(Event::Polled(
                    self.registry.feed_problem.clone().map_or_else(|| Ok(Box::new(self.registry.page(since.as_ref()))), Err),
                ))
            }
            (Effect::Look { round, package, .. }, fault) => {
                let number = package.name()[1..].parse().unwrap();
                let listing = match fault {
                    Some(Fault::Look) => Err(passing()),
                    Some(Fault::Overloaded) => Err(overloaded),
                    _ => self.registry.look(number),
                };
                Some(Event::Looked { round, package, listing })
            }
            (Effect::Queue { package, .. }, Some(Fault::Queue)) => Some(Event::Queued { package, outcome: Err(passing()) }),
            (Effect::Queue { package, artifacts, remember }, fault) => {
                for artifact in artifacts {
                    *self.disk.jobs.entry(artifact.package.to_string()).or_default() += 1;
                }
                if fault == Some(Fault::Keys) {
                    self.excuses += 1;
                    return Some(Event::Queued { package, outcome: Err(passing()) });
                }
                self.disk.seen.extend(remember);
                Some(Event::Queued { package, outcome: Ok(()) })
            }
            (Effect::Save(_), Some(Fault::Save)) => Some(Event::Saved(Err(passing()))),
            (Effect::Save(saved), _) => {
                self.check_save(&saved);
                self.disk.saved = Some(*saved);
                Some(Event::Saved(Ok(())))
            }
            (Effect::Sleep { until }, _) => {
                self.wake = until;
                None
            }
            (Effect::Report(_), _) => None,
        }
    }

    /// Checks that the cursor never moves before its jobs are stored: each one is in the queue or postponed in this write.
    fn check_save(&self, saved: &Saved) {
        let (Some(first), Some(cursor)) = (&saved.first, &saved.position) else { return };
        // Until the restore is noticed, new entries are before the cursor.
        if saved.suspected.is_some() || self.restored_after == Some(self.registry.polls) {
            return;
        }
        let passed = self.registry.log.iter().filter(|entry| entry.serial > first.number && entry.serial <= cursor.number);
        for entry in passed.filter(|_| self.registry.manner == Manner::Python) {
            let release = format!("{}@{}", package(entry.package), entry.version);
            assert!(self.disk.jobs.contains_key(&release) || saved.owed.contains_key(&package(entry.package)), "{release} is lost");
        }
    }

    fn act(&mut self, act: &Act) {
        match act {
            Act::Publish(number) => self.registry.publish(*number, self.now),
            Act::Stale(number) => drop(self.registry.stale.insert(*number, 1)),
            Act::Repeat => self.registry.repeats = !self.registry.repeats,
            Act::Fault(after, fault) => self.faults.push_back((*after, *fault)),
            Act::Run => self.run(),
            Act::Restore(count) => self.restore(*count),
        }
    }

    /// Restores the registry, and polls it before it has caught up. If it passes the cursor between two polls, nothing shows
    /// that it was restored.
    fn restore(&mut self, count: usize) {
        let Some(cursor) = self.disk.saved.as_ref().and_then(|saved| saved.position.clone()) else { return };
        if !matches!(self.registry.manner, Manner::Python | Manner::Npm) || self.registry.head() < cursor.number {
            return;
        }
        self.faults.clear();
        let keep = self.registry.log.iter().filter(|entry| entry.serial <= cursor.number).count().saturating_sub(count).max(1);
        self.registry.log.truncate(keep);
        while self.registry.head() + 1 < cursor.number && !self.registry.head().is_multiple_of(3) {
            self.registry.publish(1, self.now);
        }
        let polls = *self.restored_after.insert(self.registry.polls);
        while self.registry.polls < polls + 3 {
            self.run();
        }
    }

    /// Removes all faults and runs until everything is processed.
    fn settle(&mut self) {
        self.faults.clear();
        self.registry.repeats = false;
        // The longest pause is an hour. A change that never appears is dropped after half a day.
        let (soon, late) = (self.now.plus(Duration::from_hours(2)), self.now.plus(Duration::from_hours(24)));
        while self.now < soon || (self.now < late && self.disk.saved.as_ref().is_some_and(|saved| !saved.owed.is_empty())) {
            self.run();
        }
        let saved = self.disk.saved.as_ref().unwrap();
        assert!(saved.owed.is_empty(), "still owed: {:?}", saved.owed);
        assert_eq!(saved.problem, None);
    }

    fn began(&self) -> Option<u64> {
        self.disk.saved.as_ref().and_then(|saved| saved.first.as_ref()).map(|first| first.number)
    }
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let fault = prop::sample::select(vec![
        Fault::Poll,
        Fault::Look,
        Fault::Overloaded,
        Fault::Queue,
        Fault::Keys,
        Fault::Save,
        Fault::CrashBefore,
        Fault::CrashAfter,
    ]);
    let act = prop_oneof![
        6 => (0_usize..4).prop_map(Act::Publish),
        1 => (0_usize..4).prop_map(Act::Stale),
        1 => Just(Act::Repeat),
        3 => (0_usize..12, fault).prop_map(|(after, fault)| Act::Fault(after, fault)),
        5 => Just(Act::Run),
        1 => (1_usize..6).prop_map(Act::Restore),
    ];
    prop::collection::vec(act, 1..60)
}

/// Without revisions, nothing shows a stale page that has one of two new releases. So [`Manner::Mirror`] is not here.
fn manners() -> impl Strategy<Value = Manner> {
    prop::sample::select(vec![Manner::Python, Manner::Npm, Manner::Window, Manner::Index, Manner::List])
}

#[test]
fn an_old_page_that_was_requested_in_turn_does_not_answer_an_announced_release() {
    let mut world = World::new(Manner::Python);
    world.settings = settings(Feed::Serial, [(package(0), Wanted::Every)].into());
    world.run();
    world.registry.publish(0, world.now);
    world.registry.stale.insert(0, u32::MAX);
    // The pauses between the requests for the change grow, until the package's turn comes within one.
    for _ in 0..4 {
        world.run();
    }
    world.registry.feed_problem = Some(Problem::new(Kind::Passing, "fault"));
    let end = world.now.plus(Duration::from_hours(1));
    while world.now < end {
        world.run();
        assert!(world.disk.saved.as_ref().unwrap().owed.contains_key(&package(0)));
    }
    (world.registry.feed_problem, world.registry.stale) = (None, BTreeMap::new());
    world.settle();
    assert_eq!(world.disk.jobs, [("pkg:npm/p0@4".to_owned(), 1)].into());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn whatever_goes_wrong_nothing_is_missed_and_nothing_is_queued_twice_without_a_reason(manner in manners(), is_listed in any::<bool>(), acts in acts()) {
        let mut world = World::new(manner);
        if is_listed && manner != Manner::Index {
            world.settings = settings(world.settings.feed, (0..4).map(|number| (package(number), Wanted::Every)).collect());
        }
        // The watch starts when its first round is stored.
        world.run();
        let begun = world.registry.versions;
        for act in &acts {
            world.act(act);
        }
        world.settle();
        for entry in world.registry.log.iter().filter(|entry| entry.version > begun) {
            let release = format!("{}@{}", package(entry.package), entry.version);
            prop_assert!(world.disk.jobs.contains_key(&release), "{} was missed", release);
        }
        for (release, times) in &world.disk.jobs {
            let version: usize = release.rsplit('@').next().unwrap().parse().unwrap();
            prop_assert!(version > begun, "{} is older than the watch", release);
            prop_assert!(*times <= 1 + world.excuses, "{} was queued {} times, with {} excuses", release, times, world.excuses);
        }
    }

    #[test]
    fn a_first_poll_that_is_killed_anywhere_begins_the_watch_later_and_loses_nothing_after(manner in manners(), after in 0_usize..12, acts in acts()) {
        let mut world = World::new(manner);
        world.faults.push_back((after, Fault::CrashBefore));
        while world.disk.saved.is_none() {
            world.run();
        }
        let begun = world.registry.versions;
        for act in &acts {
            world.act(act);
        }
        world.settle();
        prop_assert!(world.began().is_some() || manner == Manner::List);
        for entry in world.registry.log.iter().filter(|entry| entry.version > begun) {
            let release = format!("{}@{}", package(entry.package), entry.version);
            prop_assert!(world.disk.jobs.contains_key(&release), "{} was missed", release);
        }
    }
}
