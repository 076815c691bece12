//! A week of a whole registry with a watch list, followed by operators who can each build only a tenth of it.
//!
//! Each operator runs the node's real scheduler, its real pauses and its real limits on calls. The queue's files, the watch, git and the
//! builds are modelled. An alert is modelled as a quorum of rebuilds that object, because other scenarios try the gossip and the tally.

mod calls;
mod operator;
mod promises;
mod registry;
mod rules;

use quorate_schedule::{Role, Scheduler};

use crate::random::Random;
use crate::scenario::Report;
use calls::Calls;
use operator::{END, Operator};
use promises::Outcome;
use registry::Registry;
use rules::{Rules, SingleLimit};

/// The number of a release.
type Id = [u8; 4];

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// Who takes part in the week, and what they are up against.
#[derive(Clone, Copy, Debug)]
pub struct Week {
    /// The operators who vote.
    pub voters: usize,
    /// The honest volunteers. Each builds half as fast as a voter.
    pub volunteers: usize,
    /// What competes with the listed releases.
    pub stress: Option<Stress>,
}

/// Work that must not delay a new listed release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stress {
    /// The week begins with a new list of 20,000 packages.
    Backlog,
    /// Somebody uploads 10,000 flagged releases a day.
    Flood,
    /// A hundred volunteers report mismatches for honest releases.
    Liars,
}

impl Week {
    /// Returns a week without volunteers and without stress.
    pub const fn of(voters: usize) -> Self {
        Self { voters, volunteers: 0, stress: None }
    }

    /// Plays the week with the node's scheduler.
    pub fn play(self, seed: u64) -> Report {
        self.play_with::<Scheduler<Id>>(seed)
    }

    /// Plays the week with a queue that has one limit, and knows neither the watch list nor calls. It must break promises.
    pub fn play_with_single_limit(self, seed: u64) -> Report {
        self.play_with::<SingleLimit>(seed)
    }

    const fn quorum(self) -> usize {
        self.voters / 2 + 1
    }

    fn play_with<R: Rules>(self, seed: u64) -> Report {
        let mut random = Random::new(seed);
        let registry = Registry::new(&mut random, self.stress);
        // Volunteers get no calls, so each can play its whole week alone.
        let play_alone = |_| {
            let mut volunteer = Operator::<R>::new(&registry, random.split(), Role::Volunteer, true);
            let mut calls = Calls::new(&registry, 0);
            (0..END).for_each(|second| volunteer.play(second, &mut calls));
            volunteer.record
        };
        let volunteers: Vec<_> = (0..self.volunteers).map(play_alone).collect();
        let mut calls = Calls::new(&registry, self.quorum());
        calls.add_volunteers(&volunteers, if self.stress == Some(Stress::Liars) { 100 } else { 0 });
        // The others are no quorum without at least one operator that has had an outage.
        let voter = |number| Operator::<R>::new(&registry, random.split(), Role::Voter, number < self.quorum());
        let mut voters: Vec<_> = (0..self.voters).map(voter).collect();
        for second in 0..END {
            for voter in &mut voters {
                voter.play(second, &mut calls);
            }
        }
        let voters = voters.into_iter().map(|voter| voter.record).collect();
        Outcome { week: self, registry: &registry, voters, volunteers }.report()
    }
}

/// Returns a random number of seconds below `limit`.
fn seconds_below(random: &mut Random, limit: i64) -> i64 {
    random.below(limit.unsigned_abs()).cast_signed()
}
