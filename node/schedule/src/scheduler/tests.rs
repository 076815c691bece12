//! Single rules of the scheduler. The simulator's week tries them together.

use std::iter::from_fn;

use super::*;
use crate::Comparison;

type Id = [u8; 8];

const DAY: i64 = 86_400;
const ONE: Builders = Builders { free: 1, can_compare: true };

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(100 * DAY + seconds)
}

fn job(number: usize, lane: Lane, age: i64) -> Job<Id> {
    let id = (number as u64).to_be_bytes();
    let comparison = Comparison::Required;
    Job { id, lane, kind: "npm", added: at(0), released_at: Some(at(-age)), turn: at(0), comparison, pause: None, is_ready: true }
}

fn with(jobs: impl IntoIterator<Item = Job<Id>>) -> Scheduler<Id> {
    let mut scheduler = Scheduler::new(Role::Voter, [0; 32], []);
    jobs.into_iter().for_each(|job| scheduler.add(job, at(0)));
    scheduler
}

fn add_compared(scheduler: &mut Scheduler<Id>, job: Job<Id>, need: BuildNeed) {
    scheduler.add(job, at(0));
    scheduler.compared(job.id, need, at(0));
}

#[test]
fn new_releases_are_compared_first_and_old_listed_ones_wait_for_a_builder() {
    let expected = [
        Job { pause: Some(Pause::Source), ..job(9, Lane::Watched, 300) },
        job(8, Lane::Watched, 30),
        job(7, Lane::Watched, 600),
        job(6, Lane::Feed, 5),
        job(5, Lane::Feed, 20 * DAY),
        job(4, Lane::Watched, DAY),
        Job { pause: Some(Pause::Failure), ..job(3, Lane::Feed, 1) },
    ];
    let old = job(0, Lane::Watched, 20 * DAY);
    let mut scheduler = with(expected.into_iter().chain([old]));
    assert!(from_fn(|| scheduler.next_comparison(at(0))).eq(expected.map(|job| job.id)));
    assert_eq!([scheduler.next_build(ONE), scheduler.next_comparison(at(0))], [None, Some(old.id)]);
}

#[test]
fn a_listed_package_keeps_one_builder_while_it_is_compared() {
    let mut scheduler = with([job(0, Lane::Asked, DAY)]);
    add_compared(&mut scheduler, job(1, Lane::Feed, 0), BuildNeed::UncheckedChanges);
    assert!(scheduler.next_build(ONE).is_none() && scheduler.next_comparison(at(0)).is_some());
    assert!(scheduler.next_build(ONE).is_none() && scheduler.next_build(Builders { free: 2, ..ONE }).is_some());
}

#[test]
fn failed_jobs_leave_a_place_free() {
    let mut scheduler = with((0..=List::Failed.limit()).map(|number| Job { pause: Some(Pause::Failure), ..job(number, Lane::Feed, 0) }));
    assert_eq!(scheduler.surplus(), Some(([0; 8], List::Failed)));
    assert_eq!(from_fn(|| scheduler.next_comparison(at(0))).count(), BACKGROUND_MAX);
}

#[test]
fn a_full_list_of_uncompared_jobs_loses_its_oldest_and_delays_no_listed_release() {
    let limit = List::Uncompared.limit();
    let mut scheduler = with((1..=limit).map(|number| job(number, Lane::Feed, 0)));
    assert!(scheduler.load(at(0)).is_behind() && scheduler.surplus().is_none());
    scheduler.add(Job { turn: at(-1), ..job(0, Lane::Feed, 1) }, at(0));
    assert_eq!(scheduler.surplus(), Some(([0; 8], List::Uncompared)));
    let listed = job(limit + 1, Lane::Watched, 30);
    scheduler.add(listed, at(0));
    assert_eq!(scheduler.next_comparison(at(0)), Some(listed.id));
    assert_eq!([3600, 3601].map(|seconds| with([job(0, Lane::Feed, 0)]).load(at(seconds)).is_behind()), [false, true]);
}

#[test]
fn jobs_that_stand_by_displace_no_build_and_the_least_needed_build_goes_first() {
    let standing_by = |number| Job { pause: Some(Pause::Standby), is_ready: false, ..job(number, Lane::Feed, 0) };
    let mut scheduler = with((100_000..130_000).map(standing_by));
    for number in 1..=List::Builds.limit() {
        add_compared(&mut scheduler, job(number, Lane::Feed, DAY), BuildNeed::UncheckedChanges);
    }
    assert_eq!(scheduler.surplus(), None);
    add_compared(&mut scheduler, job(0, Lane::Feed, 0), BuildNeed::Optional);
    assert_eq!(scheduler.surplus(), Some(([0; 8], List::Builds)));
}

#[test]
fn builds_are_made_in_the_order_of_their_classes() {
    use BuildNeed::{Flagged, Optional, UncheckedChanges};
    let classes = [
        (Lane::Watched, 30 * DAY, Flagged, false),
        (Lane::Asked, 30 * DAY, Optional, false),
        (Lane::Watched, 30 * DAY, Optional, true),
        (Lane::Watched, 60, UncheckedChanges, false),
        (Lane::Watched, DAY, UncheckedChanges, false),
        (Lane::Watched, 60, Optional, false),
        (Lane::Feed, DAY, Optional, true),
        (Lane::Feed, 60, Flagged, false),
        (Lane::Feed, 60, UncheckedChanges, false),
        (Lane::Feed, 60, Optional, false),
    ];
    let mut scheduler = with([]);
    for (number, (lane, age, need, is_called)) in classes.into_iter().enumerate() {
        // Apart from the two classes with two jobs here, the less urgent jobs have waited for longer.
        let turn = at(if is_called { -20 } else { -i64::try_from(number).unwrap_or_default() });
        let job = Job { turn, ..job(number, lane, age) };
        if is_called {
            scheduler.call(job.id, at(0));
        }
        add_compared(&mut scheduler, job, need);
    }
    assert!(from_fn(|| scheduler.next_build(ONE)).map(u64::from_be_bytes).eq(0..10));
}

#[test]
fn an_uploader_who_knows_one_order_cannot_choose_a_version_that_others_build_late() {
    let order = |secret: u8, step: i64| {
        let mut scheduler = Scheduler::new(Role::Voter, [secret; 32], []);
        for (number, time) in (0..50).zip(0..) {
            add_compared(&mut scheduler, Job { turn: at(time * step), ..job(number, Lane::Feed, 0) }, BuildNeed::UncheckedChanges);
        }
        from_fn(|| scheduler.next_build(ONE)).collect::<Vec<_>>()
    };
    assert_eq!(order(0, 1), order(0, -1));
    let chosen = order(0, 1)[49];
    let early = (1..=200).filter(|secret| order(*secret, 1)[..25].contains(&chosen)).count();
    assert!((80..=120).contains(&early), "{early} of 200");
}

#[test]
fn only_an_unlisted_build_gives_way_and_it_then_goes_last() {
    let mut scheduler = with([]);
    let (listed, long, other) = (job(0, Lane::Watched, DAY), job(1, Lane::Feed, 0), job(2, Lane::Feed, 0));
    for (job, need) in [(listed, BuildNeed::Optional), (long, BuildNeed::Flagged)] {
        add_compared(&mut scheduler, job, need);
        assert_eq!(scheduler.next_build(ONE), Some(job.id));
    }
    add_compared(&mut scheduler, other, BuildNeed::Flagged);
    assert!(!scheduler.should_give_way(listed.id, at(DAY)) && !scheduler.should_give_way(long.id, at(DAY)));
    let new = job(3, Lane::Watched, 0);
    add_compared(&mut scheduler, new, BuildNeed::UncheckedChanges);
    assert_eq!([299, 300].map(|seconds| scheduler.should_give_way(long.id, at(seconds))), [false, true]);
    assert!(!scheduler.should_give_way(listed.id, at(DAY)));
    assert_eq!([3600, 3601].map(|seconds| scheduler.load(at(seconds)).is_behind()), [false, true]);
    scheduler.gave_way(long.id, at(300));
    scheduler.add(long, at(300));
    assert!(from_fn(|| scheduler.next_build(ONE)).eq([new.id, other.id, long.id]));
}

#[test]
fn a_volunteer_compares_only_what_it_would_build_next_and_leaves_the_list_to_the_voters() {
    let mut scheduler = Scheduler::new(Role::Volunteer, [0; 32], []);
    for number in 0..100 {
        scheduler.add(job(number, if number < 99 { Lane::Watched } else { Lane::Feed }, 0), at(0));
    }
    let unlisted = job(99, Lane::Feed, 0);
    assert_eq!([scheduler.next_comparison(at(0)), scheduler.next_build(ONE)], [None, None]);
    assert!(from_fn(|| scheduler.next_comparison(at(0))).eq([unlisted.id]));
    scheduler.compared(unlisted.id, BuildNeed::UncheckedChanges, at(0));
    scheduler.add(unlisted, at(0));
    assert_eq!(scheduler.next_build(ONE), Some(unlisted.id));
    assert!(!scheduler.load(at(DAY)).is_behind());
}

#[test]
fn a_signed_comparison_outlasts_a_restart_but_not_a_pause() {
    let flagged = job(0, Lane::Feed, 0);
    let mut scheduler = Scheduler::new(Role::Voter, [0; 32], [(flagged.id, flagged.turn, BuildNeed::Flagged)]);
    scheduler.add(flagged, at(0));
    assert_eq!([scheduler.next_comparison(at(0)), scheduler.next_build(ONE)], [None, Some(flagged.id)]);
    scheduler.add(Job { turn: at(60), pause: Some(Pause::Source), ..flagged }, at(60));
    assert_eq!([scheduler.next_build(ONE), scheduler.next_comparison(at(60))], [None, Some(flagged.id)]);
}

#[test]
fn the_failed_comparison_of_a_listed_release_is_repeated_even_if_the_clock_is_set_back() {
    for (seconds, is_repeated) in [(14, false), (15, true), (-DAY, true)] {
        let mut scheduler = with([]);
        add_compared(&mut scheduler, job(0, Lane::Watched, 0), BuildNeed::Unknown);
        assert_eq!(scheduler.next_comparison(at(seconds)).is_some(), is_repeated, "{seconds}");
    }
}

#[test]
fn a_node_is_behind_while_a_new_release_of_its_list_waits_for_over_an_hour() {
    let mut scheduler = with([job(0, Lane::Watched, 0), job(1, Lane::Watched, 90 * DAY)]);
    assert_eq!([3600, 3601].map(|seconds| scheduler.load(at(seconds)).is_behind()), [false, true]);
    assert_eq!(scheduler.load(at(0)).uncompared, 1);
    assert!(scheduler.next_comparison(at(3601)).is_some() && !scheduler.load(at(3601)).is_behind());
}

#[test]
fn a_late_comparison_still_counts_while_a_builder_waits_for_it() {
    for (age, delay_seconds) in [(60, DAY), (20 * DAY, 0)] {
        let mut scheduler = with([job(1, Lane::Watched, age)]);
        assert_eq!(scheduler.next_build(ONE), None);
        assert_eq!(scheduler.load(at(DAY)).delay.as_secs().cast_signed(), delay_seconds);
    }
}
