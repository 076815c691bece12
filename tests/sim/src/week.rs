//! A week of a whole registry, followed by operators who can build only a tenth of it.
//!
//! Each operator runs the node's real scheduler and its real pauses. The queue's files, the watch, git and the builds are modelled. An
//! alert is modelled as a quorum of rebuilds that object, because other scenarios try the gossip and the tally.

mod operator;
mod registry;
mod rules;

use quorate_schedule::{List, Scheduler};

use crate::invariants::BrokenPromise;
use crate::measurements::Unit;
use crate::random::Random;
use crate::scenario::Report;
use operator::{Operator, Record};
use registry::{Content, Host, Registry};
use rules::{Rules, SingleLimit};

/// The number of a release.
type Id = [u8; 4];

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// The least share of builds that must be part of a quorum, in thousandths.
const USEFUL_BUILDS_MIN: u64 = 800;

/// Plays the week with the node's scheduler.
pub fn play(seed: u64, operators: usize) -> Report {
    play_with::<Scheduler<Id>>(seed, operators)
}

/// Plays the week with a queue that has one limit, builds the oldest job first, and never pauses the watch. It must break promises.
pub fn play_with_single_limit(seed: u64, operators: usize) -> Report {
    play_with::<SingleLimit>(seed, operators)
}

fn play_with<R: Rules>(seed: u64, operators: usize) -> Report {
    let mut random = Random::new(seed);
    let registry = Registry::new(&mut random);
    let quorum = operators / 2 + 1;
    // The others are no quorum without at least one operator that has had an outage.
    let records: Vec<_> = (0..operators).map(|number| Operator::<R>::new(&registry, random.split(), number < quorum).run()).collect();

    let mut report = Report::default();
    let mut expect_none = |promise, count: usize| {
        report.broken.extend((count > 0).then(|| BrokenPromise { promise, how: format!("{count} exceptions") }));
    };
    let readable = || registry.releases.iter().enumerate().filter(|(_, release)| release.host != Host::Gone);
    let with = |content| readable().filter(move |(_, release)| release.content == content).map(|(number, _)| number);
    let votes = |number: usize| records.iter().filter(|record| record.builds[number] > 0).count();
    let count = |is_wrong: &dyn Fn(&Record) -> bool| records.iter().filter(|record| is_wrong(record)).count();

    expect_none("every_readable_release_is_compared", readable().filter(|(at, _)| count(&|record| !record.is_compared[*at]) > 0).count());
    let is_wrong = |at: &usize| votes(*at) < quorum || count(&|record| record.builds[*at] > 1) > 0;
    expect_none("every_visible_hijack_raises_one_alert", with(Content::VisibleHijack).filter(is_wrong).count());
    let jobs_max: usize = List::ALL.map(List::limit).iter().sum();
    expect_none("the_queue_is_bounded", count(&|record| record.jobs_max > jobs_max || record.leaked_max > 0));
    expect_none("a_node_that_is_behind_says_so", count(&|record| record.silent_seconds > 0));
    expect_none("only_uncompared_releases_pause_the_watch", records[quorum..].iter().filter(|record| record.paused_seconds > 0).count());
    expect_none("searches_stay_cheap", count(&|record| record.repeated_comparisons > registry.releases.len() / 10));
    let all_votes = || (0..registry.releases.len()).map(votes);
    let useful = per_mille(all_votes().filter(|votes| *votes >= quorum).sum(), all_votes().sum());
    expect_none("builds_add_up_to_quorums", usize::from(useful < USEFUL_BUILDS_MIN));

    let found = per_mille(with(Content::HiddenHijack).filter(|at| votes(*at) >= quorum).count(), with(Content::HiddenHijack).count());
    report.measurements.number("builds that are part of a quorum", Unit::PerMille, useful);
    report.measurements.number("hijacks in unchecked code that raise an alert", Unit::PerMille, found);
    for record in &records {
        report.measurements.number("most jobs in a queue", Unit::Count, record.jobs_max as u64);
        report.measurements.number("hours in which the watch was slowed", Unit::Count, record.paused_seconds / 3600);
        report.measurements.number("repeated comparisons", Unit::Count, record.repeated_comparisons as u64);
    }
    report
}

fn per_mille(part: usize, whole: usize) -> u64 {
    (1000 * part / whole.max(1)) as u64
}

/// Returns a random number of seconds below `limit`.
fn seconds_below(random: &mut Random, limit: i64) -> i64 {
    random.below(limit.unsigned_abs()).cast_signed()
}
