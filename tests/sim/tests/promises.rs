//! Plays every scenario with a few seeds. `tests/run seeds` plays all the listed ones, and the program `quorate-sim` any number.
//! `QUORATE_SEED` replaces the seeds by a single one.

use quorate_sim::comparisons;
use quorate_sim::failed_runs::{self, Run};
use quorate_sim::scenario::Scenario;

/// Seeds of a scenario that are played unless `QUORATE_ALL_SEEDS` is set.
const FEW_SEEDS: usize = 2;

fn play_seeds(scenario: Scenario, seeds: std::ops::Range<u64>, nodes: usize) {
    let chosen = std::env::var("QUORATE_SEED").ok().and_then(|seed| seed.parse().ok());
    let count = if std::env::var_os("QUORATE_ALL_SEEDS").is_some() { usize::MAX } else { FEW_SEEDS };
    for seed in chosen.map_or(seeds, |seed: u64| seed..seed + 1).take(count) {
        assert_promises_kept(&Run { scenario, seed, nodes });
    }
}

fn assert_promises_kept(run: &Run) {
    let broken = run.play().broken;
    assert!(broken.is_empty(), "run `{run}` must keep all promises, but breaks {broken:?}\n  repeat: {}", run.command());
}

#[test]
fn results_arrive_over_a_bad_network_and_no_honest_node_is_blamed() {
    play_seeds(Scenario::Storm, 1..7, 16);
}

#[test]
fn entries_take_less_than_a_second_and_cosigned_verdicts_less_than_two() {
    play_seeds(Scenario::Speed, 1..2, 60);
}

#[test]
fn the_promises_hold_with_many_nodes() {
    play_seeds(Scenario::Crowd, 1..2, 120);
}

#[test]
fn two_histories_shown_to_two_halves_are_proven_when_the_halves_meet() {
    play_seeds(Scenario::Halves, 1..4, 24);
}

#[test]
fn invalid_items_do_not_delay_honest_entries() {
    play_seeds(Scenario::Flood, 1..2, 18);
}

#[test]
fn a_late_node_is_sent_little_more_than_the_size_of_the_results() {
    play_seeds(Scenario::Joiner, 1..2, 6);
}

#[test]
fn a_log_with_two_trees_gets_a_quorum_for_only_one() {
    play_seeds(Scenario::Views, 1..7, 7);
}

#[test]
fn runs_that_failed_before_keep_their_promises() {
    let list = include_str!("../seeds/failed.txt");
    for run in failed_runs::parse(list).expect("every line of seeds/failed.txt is `<scenario> <seed> <nodes>`") {
        assert_promises_kept(&run);
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let measurements = |seed| Scenario::Halves.play(seed, 12).measurements.to_string();
    assert_eq!(measurements(3), measurements(3));
    assert_ne!(measurements(3), measurements(4));
}

#[test]
fn only_operators_that_cheat_are_detected() {
    play_seeds(Scenario::Parrots, 1..2, 12);
}

#[test]
fn a_crew_builds_others_step_in_and_a_dissent_calls_everybody() {
    play_seeds(Scenario::Crews, 1..3, 16);
}

#[test]
fn no_verdict_is_lost_because_somebody_joined() {
    play_seeds(Scenario::Growth, 1..5, 8);
}

#[test]
fn fewer_colluders_than_the_threshold_create_no_comparison_verdict() {
    for (seed, threshold) in [(1, 2), (2, 3), (3, 4)] {
        assert_eq!(comparisons::play(seed, threshold, threshold - 1).broken, [], "seed {seed}, threshold {threshold}");
    }
}

#[test]
fn colluders_at_the_threshold_break_the_promises_about_comparisons_and_no_rebuild_verdict() {
    let broken: Vec<_> = comparisons::play(1, 2, 2).broken.iter().map(|broken| broken.promise).collect();
    let expected = [
        "colluders_create_no_comparison_verdict",
        "colluders_make_no_file_older",
        "colluders_establish_no_checksum",
        "honest_operators_reach_their_comparison_verdict",
    ];
    assert_eq!(broken, expected);
}

#[test]
fn overloaded_operators_verify_the_list_within_an_hour_and_their_samples_add_up() {
    play_seeds(Scenario::Week, if std::env::var_os("QUORATE_ALL_SEEDS").is_some() { 1..21 } else { 1..2 }, 5);
}

#[test]
fn overloaded_operators_find_most_unlisted_hijacks_with_25_volunteers() {
    play_seeds(Scenario::Volunteers, 1..2, 5);
}

#[test]
fn overloaded_operators_delay_no_listed_release_for_a_backlog_a_flood_or_liars() {
    for scenario in [Scenario::Backlog, Scenario::Junk, Scenario::Liars] {
        play_seeds(scenario, 1..2, 5);
    }
}

#[test]
fn a_queue_with_a_single_limit_does_not_last_the_week() {
    let broken: Vec<_> = quorate_sim::week::Week::of(5).play_with_single_limit(1).broken.into_iter().map(|broken| broken.promise).collect();
    for promise in [
        "every_readable_release_is_compared",
        "a_node_that_is_behind_says_so",
        "searches_stay_cheap",
        "listed_releases_have_a_quorum_within_an_hour",
        "every_found_hijack_raises_an_alert",
    ] {
        assert!(broken.contains(&promise), "{promise} is not among {broken:?}");
    }
}
