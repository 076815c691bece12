//! Tests of single steps of the machine. [`model`] tests whole runs.
#![expect(clippy::unwrap_used, reason = "tests")]

mod clocks;
mod load;
mod model;

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::time::Duration;

use quorate_engine::changes::listing::{Artifact, Change, Currency, Listing, Page, Position, Rest};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_proto::{Purl, Timestamp};

use super::{Backlog, Detail, Effect, Event, Feed, Follow, LOOKS_MAX, Machine, POSTPONED_MAX, Postponed, Report, Settings, Wanted};

const EVERY: Duration = Duration::from_mins(5);
const START: i64 = 1_700_000_000;

fn package(number: usize) -> Purl {
    format!("pkg:npm/p{number}").parse().unwrap()
}

/// A machine. The tests answer its requests.
fn machine(feed: Feed, list: &[(&str, Wanted)], backlog: Backlog) -> Machine {
    let list = list.iter().map(|(text, wanted)| (text.parse().unwrap(), wanted.clone())).collect();
    Machine::new(Settings { backlog, ..settings(feed, list) }, None, HashSet::new(), at(0))
}

/// The settings for a list, or without one for a whole registry.
fn settings(feed: Feed, list: BTreeMap<Purl, Wanted>) -> Settings {
    Settings {
        feed,
        follow: if list.is_empty() { Follow::Feed } else { Follow::List },
        list,
        backlog: Backlog::None,
        every: EVERY,
        poll_every: EVERY,
        silence_max: None,
        feed_address: None,
        whole_since: Timestamp::from_unix_seconds(0),
        unannounced: BTreeSet::new(),
        seed: 1,
        former: None,
    }
}

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(START + seconds)
}

fn empty(number: u64) -> Page {
    Page { head: None, oldest: None, changes: Vec::new(), found: Vec::new(), next: Position::at(number), rest: Rest::Nothing }
}

fn wanted_version(version: &str) -> Wanted {
    Wanted::Versions([version.to_owned()].into())
}

/// Ends a round with successful writes, and returns its last effects.
fn end(machine: &mut Machine, effects: Vec<Effect>, now: Timestamp) -> Vec<Effect> {
    let mut open = VecDeque::from(effects);
    let mut last = Vec::new();
    while let Some(effect) = open.pop_front() {
        let event = match effect.clone() {
            Effect::Queue { package, .. } => Event::Queued { package, outcome: Ok(()) },
            Effect::Save(_) => Event::Saved(Ok(())),
            _ => {
                last.push(effect);
                continue;
            }
        };
        last.push(effect);
        open.extend(machine.handle(event, now));
    }
    last
}

fn queued(effects: &[Effect]) -> Vec<String> {
    let artifacts = effects.iter().filter_map(|effect| match effect {
        Effect::Queue { artifacts, .. } => Some(artifacts.iter().map(|artifact| artifact.package.version().unwrap().to_owned())),
        _ => None,
    });
    artifacts.flatten().collect()
}

fn rest(effects: &[Effect]) -> i64 {
    let mut sleeps = effects.iter().filter_map(|effect| match effect {
        Effect::Sleep { until } => Some(until.unix_seconds() - START),
        _ => None,
    });
    sleeps.next_back().unwrap()
}

fn looked(machine: &mut Machine, effects: &[Effect], listing: Result<Option<Listing>, Problem>, now: Timestamp) -> Vec<Effect> {
    let question = effects.iter().find_map(|effect| match effect {
        Effect::Look { round, package, .. } => Some((*round, package.clone())),
        _ => None,
    });
    let (round, package) = question.unwrap();
    let effects = machine.handle(Event::Looked { round, package, listing }, now);
    end(machine, effects, now)
}

fn releases(versions: &[&str]) -> Listing {
    let artifact = |(index, version): (usize, &&str)| Artifact {
        package: format!("pkg:npm/a@{version}").parse().unwrap(),
        file: format!("a-{version}.tgz").parse().unwrap(),
        checksum: String::new(),
        published_at: None,
        currency: if index + 1 == versions.len() { Currency::Current } else { Currency::Past },
    };
    Listing { artifacts: versions.iter().enumerate().map(artifact).collect(), serial: None }
}

#[test]
fn a_package_without_a_version_brings_its_newest_release_and_then_every_new_one() {
    for (backlog, expected) in [(Backlog::None, &[][..]), (Backlog::Latest, &["2"]), (Backlog::All, &["1", "2"])] {
        let mut machine = machine(Feed::None, &[("pkg:npm/a", Wanted::Every)], backlog);
        let effects = machine.handle(Event::Wake, at(0));
        assert!(matches!(effects[0], Effect::Look { detail: Detail::Brief, .. }));
        assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(releases(&["1", "2"]))), at(1))), expected);
        let effects = machine.handle(Event::Wake, at(400));
        // A new release of an older version line counts too.
        assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(releases(&["1", "1.1", "2", "3"]))), at(401))), ["1.1", "3"]);
        let effects = machine.handle(Event::Wake, at(800));
        assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(releases(&["1", "1.1", "2", "3"]))), at(801))), [""; 0]);
    }
}

#[test]
fn a_package_with_a_version_brings_that_release_whenever_it_was_published() {
    let mut machine = machine(Feed::None, &[("pkg:npm/a", wanted_version("1"))], Backlog::None);
    let effects = machine.handle(Event::Wake, at(0));
    assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(releases(&["1", "2"]))), at(1))), ["1"]);
}

#[test]
fn a_listed_package_that_does_not_exist_yet_is_news_from_its_first_release_on() {
    let mut machine = machine(Feed::None, &[("pkg:npm/a", Wanted::Every)], Backlog::None);
    let effects = machine.handle(Event::Wake, at(0));
    let done = looked(&mut machine, &effects, Err(Problem::new(Kind::Absent, "404")), at(1));
    assert!((270..=331).contains(&rest(&done)), "what does not exist is no failure");
    let effects = machine.handle(Event::Wake, at(400));
    assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(releases(&["1"]))), at(401))), ["1"]);
}

#[test]
fn a_problem_is_reported_once_and_pauses_grow_until_it_is_over() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    let mut told = 0;
    let mut rests = Vec::new();
    for _ in 0..6 {
        machine.handle(Event::Wake, at(0));
        let effects = machine.handle(Event::Polled(Err(Problem::new(Kind::Passing, format!("attempt {}", rests.len())))), at(0));
        let done = end(&mut machine, effects, at(0));
        told += done.iter().filter(|effect| matches!(effect, Effect::Report(Report::Failing(_)))).count();
        rests.push(rest(&done) / 100);
    }
    assert_eq!(told, 1);
    assert!(rests.windows(2).all(|pair| pair[0] <= pair[1] + 5) && (32..=39).contains(&rests[5]), "{rests:?}");
    machine.handle(Event::Wake, at(0));
    let effects = machine.handle(Event::Polled(Ok(Box::new(empty(5)))), at(0));
    let done = end(&mut machine, effects, at(0));
    assert!(done.iter().any(|effect| matches!(effect, Effect::Report(Report::Recovered))));
    assert!((270..=331).contains(&rest(&done)));
}

#[test]
fn a_requested_pause_is_observed_and_does_not_lengthen_later_waits() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    let mut wait_after = |not_before: Option<Timestamp>| {
        machine.handle(Event::Wake, at(0));
        let effects = machine.handle(Event::Polled(Err(Problem { not_before, ..Problem::new(Kind::Passing, "refused") })), at(0));
        rest(&end(&mut machine, effects, at(0)))
    };
    for _ in 0..9 {
        let wait = wait_after(Some(at(1)));
        assert!((270..=331).contains(&wait), "a short pause leaves the usual interval, not {wait} seconds");
    }
    assert_eq!(wait_after(Some(at(5000))), 5000);
    assert!((270..=331).contains(&wait_after(None)), "this is the first failure");
    assert!((540..=661).contains(&wait_after(None)));
    assert!((540..=661).contains(&wait_after(Some(at(1)))), "a pause does not show that the feed works again");
}

#[test]
fn a_registry_gets_the_pause_it_asks_for_and_changes_are_postponed() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    machine.handle(Event::Wake, at(0));
    let effects = machine.handle(Event::Polled(Ok(Box::new(empty(5)))), at(0));
    end(&mut machine, effects, at(0));
    machine.handle(Event::Wake, at(300));
    let changes =
        (0..20).map(|number| Change { package: package(number), versions: [].into(), files: [].into(), serial: Some(6) }).collect();
    let effects = machine.handle(Event::Polled(Ok(Box::new(Page { changes, ..empty(30) }))), at(300));
    let overloaded = Problem { not_before: Some(at(5000)), ..Problem::new(Kind::Passing, "429") };
    let mut saved = None;
    let mut slept = None;
    for effect in effects {
        let Effect::Look { round, package, .. } = effect else { continue };
        let effects = machine.handle(Event::Looked { round, package, listing: Err(overloaded.clone()) }, at(300));
        for effect in end(&mut machine, effects, at(300)) {
            match effect {
                Effect::Save(state) => saved = Some(state),
                Effect::Sleep { until } => slept = Some(until),
                Effect::Look { .. } => panic!("it asks on"),
                _ => {}
            }
        }
    }
    let saved = saved.unwrap();
    assert_eq!((saved.position.unwrap().number, saved.owed.len()), (30, 20), "nothing is asked for twice, nothing is lost");
    assert_eq!(slept, Some(at(5000)));
}

#[test]
fn a_window_that_has_moved_on_too_far_is_reported() {
    let mut machine = machine(Feed::Window, &[], Backlog::None);
    machine.handle(Event::Wake, at(0));
    let effects = machine.handle(Event::Polled(Ok(Box::new(Page { oldest: Some(50), ..empty(100) }))), at(0));
    end(&mut machine, effects, at(0));
    for (oldest, remarks) in [(90, 0), (101, 1)] {
        machine.handle(Event::Wake, at(300));
        let effects = machine.handle(Event::Polled(Ok(Box::new(Page { oldest: Some(oldest), ..empty(100) }))), at(300));
        assert_eq!(effects.iter().filter(|effect| matches!(effect, Effect::Report(Report::Remark(_)))).count(), remarks);
        end(&mut machine, effects, at(300));
    }
}

#[test]
fn an_index_older_than_the_one_accepted_is_refused() {
    let mut machine = machine(Feed::WholeIndex, &[], Backlog::None);
    machine.handle(Event::Wake, at(0));
    let effects = machine.handle(Event::Polled(Ok(Box::new(empty(100)))), at(0));
    end(&mut machine, effects, at(0));
    for _ in 0..3 {
        machine.handle(Event::Wake, at(300));
        let older = Page { found: vec![("pkg:npm/a".parse().unwrap(), releases(&["1"]))], ..empty(99) };
        let effects = machine.handle(Event::Polled(Ok(Box::new(older))), at(300));
        assert!(queued(&effects).is_empty());
        let saved = effects.iter().find_map(|effect| match effect {
            Effect::Save(saved) => Some(saved.clone()),
            _ => None,
        });
        let saved = saved.unwrap();
        assert_eq!((saved.position.unwrap().number, saved.problem.unwrap().kind), (100, Kind::Backwards));
        end(&mut machine, effects, at(300));
    }
}

#[test]
fn a_page_without_a_serial_must_have_the_announced_file() {
    for (file, owed) in [("a-1.tgz", 0), ("a-1-further.tgz", 1)] {
        let mut machine = machine(Feed::Serial, &[], Backlog::None);
        machine.handle(Event::Wake, at(0));
        let (versions, files) = (["1".to_owned()].into(), [file.parse().unwrap()].into());
        let change = Change { package: "pkg:npm/a".parse().unwrap(), versions, files, serial: Some(6) };
        let effects = machine.handle(Event::Polled(Ok(Box::new(Page { changes: vec![change], ..empty(6) }))), at(0));
        looked(&mut machine, &effects, Ok(Some(Listing { serial: None, ..releases(&["1"]) })), at(0));
        assert_eq!(machine.saved().owed.len(), owed, "{file}");
    }
}

#[test]
fn a_change_that_never_appears_is_given_up_and_reported() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    machine.handle(Event::Wake, at(0));
    let effects = machine.handle(Event::Polled(Ok(Box::new(empty(5)))), at(0));
    end(&mut machine, effects, at(0));
    let mut now = 300;
    machine.handle(Event::Wake, at(now));
    let change = Change { package: package(1), versions: ["9".to_owned()].into(), files: [].into(), serial: Some(6) };
    let mut effects = machine.handle(Event::Polled(Ok(Box::new(Page { changes: vec![change], ..empty(6) }))), at(now));
    for attempt in 1..=LOOKS_MAX {
        let done = looked(&mut machine, &effects, Err(Problem::new(Kind::Absent, "404")), at(now));
        let remarks = done.iter().filter(|effect| matches!(effect, Effect::Report(Report::Remark(_)))).count();
        assert_eq!(remarks, usize::from(attempt == LOOKS_MAX));
        now += 4000;
        machine.handle(Event::Wake, at(now));
        effects = machine.handle(Event::Polled(Ok(Box::new(empty(6)))), at(now));
    }
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::Look { .. })));
}

#[test]
fn a_feed_waits_while_too_many_packages_are_postponed() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    let owed = Postponed { versions: [].into(), files: [].into(), serial: None, attempts: 0, not_before: at(9999) };
    machine.saved.owed = (0..POSTPONED_MAX).map(|number| (package(number), owed.clone())).collect();
    let effects = machine.handle(Event::Wake, at(0));
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::Poll { .. })));
}

#[test]
fn answers_to_questions_that_are_no_longer_open_change_nothing() {
    let mut machine = machine(Feed::Serial, &[], Backlog::None);
    assert!(machine.handle(Event::Polled(Ok(Box::new(empty(5)))), at(0)).is_empty());
    assert!(machine.handle(Event::Saved(Ok(())), at(0)).is_empty());
    let late = Event::Looked { round: 0, package: package(1), listing: Ok(Some(releases(&["1"]))) };
    assert!(machine.handle(late, at(0)).is_empty());
    assert_eq!(machine.handle(Event::Wake, at(0)).len(), 1);
    assert!(machine.handle(Event::Wake, at(0)).is_empty());
}

#[test]
fn an_archive_that_is_followed_whole_from_now_on_brings_only_later_releases() {
    let page = |number, versions: &[&str]| Page { found: vec![("pkg:npm/a".parse().unwrap(), releases(versions))], ..empty(number) };
    let poll = |machine: &mut Machine, page: Page| {
        machine.handle(Event::Wake, at(900));
        let effects = machine.handle(Event::Polled(Ok(Box::new(page))), at(900));
        queued(&end(machine, effects, at(900)))
    };
    let mut listed = machine(Feed::IndexOfList, &[("pkg:npm/a", wanted_version("0")), ("pkg:npm/b", Wanted::Every)], Backlog::None);
    assert_eq!(poll(&mut listed, page(1, &["1"])), [""; 0]);
    assert_eq!(listed.saved.missing, ["pkg:npm/b".parse().unwrap()].into());
    let whole = Settings { whole_since: at(600), ..settings(Feed::WholeIndex, BTreeMap::new()) };
    let mut machine = Machine::new(whole.clone(), Some(listed.saved), listed.seen, at(599));
    assert_eq!(poll(&mut machine, page(2, &["1", "2"])), [""; 0]);
    let mut restarted = Machine::new(whole, Some(machine.saved), machine.seen, at(900));
    assert_eq!(poll(&mut restarted, page(3, &["1", "2", "3"])), ["3"]);
}

#[test]
fn a_feed_announces_a_listed_crate_in_any_case_of_its_name() {
    let mut machine = machine(Feed::Window, &[("pkg:cargo/inflector", Wanted::Every)], Backlog::None);
    machine.handle(Event::Wake, at(0));
    let change =
        |name: &str| Change { package: format!("pkg:cargo/{name}").parse().unwrap(), versions: [].into(), files: [].into(), serial: None };
    let effects =
        machine.handle(Event::Polled(Ok(Box::new(Page { changes: vec![change("Inflector"), change("other")], ..empty(1) }))), at(0));
    assert!(matches!(&effects[..], [Effect::Look { package, detail: Detail::Full, .. }] if package.name() == "inflector"), "{effects:?}");
}

#[test]
fn a_file_whose_key_was_forgotten_is_not_new_again() {
    let mut listing = releases(&["1", "2", "3"]);
    for (artifact, uploaded) in listing.artifacts.iter_mut().zip([100, 2000, 3000]) {
        artifact.published_at = Some(at(uploaded));
    }
    let keys: Vec<_> = listing.artifacts[..2].iter().map(Artifact::key).collect();
    let mut machine = Machine::new(settings(Feed::Serial, BTreeMap::new()), None, keys.iter().copied().collect(), at(0));
    machine.forget(&keys[..1], Some(at(1000)));
    machine.handle(Event::Wake, at(3000));
    let change = Change { package: "pkg:npm/a".parse().unwrap(), versions: BTreeSet::new(), files: BTreeSet::new(), serial: None };
    let effects = machine.handle(Event::Polled(Ok(Box::new(Page { changes: vec![change], ..empty(6) }))), at(3000));
    assert_eq!(queued(&looked(&mut machine, &effects, Ok(Some(listing)), at(3000))), ["3"]);
}
