//! The scenarios, each with the promises that must hold at its end.

mod crews;
mod crowd;
mod flood;
mod growth;
mod halves;
mod joiner;
mod parrots;
mod speed;
mod storm;
mod views;

use std::fmt;
use std::str::FromStr;

use crate::comparisons;
use crate::invariants::BrokenPromise;
use crate::measurements::Measurements;
use crate::week::{Stress, Week};

/// A scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    /// All problems at once: every kind of node, a bad network, restarts, a split and wrong clocks.
    Storm,
    /// An ordinary network. Measures how fast entries reach all nodes, and how fast verdicts are cosigned.
    Speed,
    /// Very many nodes.
    Crowd,
    /// A split network. Each half gets another history of a node and of the log.
    Halves,
    /// A third of the nodes send invalid items.
    Flood,
    /// A node joins late and fetches everything.
    Joiner,
    /// A log asks its witnesses to cosign two trees.
    Views,
    /// Two hundred tasks, with operators that cheat. Then source comparisons, with operators that collude.
    Parrots,
    /// Many more operators than the threshold share out releases. Some are down, and a quorum of others agrees with everything.
    Crews,
    /// Operators join and are removed while files are judged.
    Growth,
    /// A week of a whole registry, of which operators can build only a tenth.
    Week,
    /// The week with 25 volunteers.
    Volunteers,
    /// The week with a new watch list of 20,000 packages.
    Backlog,
    /// The week with 10,000 flagged releases a day.
    Junk,
    /// The week with 100 volunteers who report false mismatches.
    Liars,
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The broken promises.
    pub broken: Vec<BrokenPromise>,
    /// The measurements.
    pub measurements: Measurements,
}

/// The name of a scenario that does not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownScenario(String);

impl Report {
    fn and(mut self, other: Self) -> Self {
        self.broken.extend(other.broken);
        self.measurements.merge(other.measurements);
        self
    }
}

impl Scenario {
    /// All scenarios.
    pub const ALL: [Self; 15] = [
        Self::Storm,
        Self::Speed,
        Self::Crowd,
        Self::Halves,
        Self::Flood,
        Self::Joiner,
        Self::Views,
        Self::Parrots,
        Self::Crews,
        Self::Growth,
        Self::Week,
        Self::Volunteers,
        Self::Backlog,
        Self::Junk,
        Self::Liars,
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Storm => "storm",
            Self::Speed => "speed",
            Self::Crowd => "crowd",
            Self::Halves => "halves",
            Self::Flood => "flood",
            Self::Joiner => "joiner",
            Self::Views => "views",
            Self::Parrots => "parrots",
            Self::Crews => "crews",
            Self::Growth => "growth",
            Self::Week => "week",
            Self::Volunteers => "volunteers",
            Self::Backlog => "backlog",
            Self::Junk => "junk",
            Self::Liars => "liars",
        }
    }

    /// Returns the default number of nodes. For [`Self::Views`] it is the largest number of witnesses, and for [`Self::Joiner`] the
    /// number of results in hundreds.
    pub fn nodes(self) -> usize {
        match self {
            Self::Storm => 24,
            Self::Speed => 200,
            Self::Crowd => 1000,
            Self::Halves | Self::Crews => 40,
            Self::Flood => 30,
            Self::Joiner | Self::Parrots | Self::Growth => 20,
            Self::Views => 7,
            Self::Week | Self::Volunteers | Self::Backlog | Self::Junk | Self::Liars => 5,
        }
    }

    /// Plays the scenario once.
    pub fn play(self, seed: u64, nodes: usize) -> Report {
        match self {
            Self::Storm => storm::play(seed, nodes),
            Self::Speed => speed::play(seed, nodes),
            Self::Crowd => crowd::play(seed, nodes),
            Self::Halves => halves::play(seed, nodes),
            Self::Flood => flood::play(seed, nodes),
            Self::Joiner => joiner::play(seed, nodes),
            Self::Views => views::play(seed, nodes),
            Self::Parrots => parrots::play(seed, nodes).and(comparisons::play(seed, 3, 2)),
            Self::Crews => crews::play(seed, nodes),
            Self::Growth => growth::play(seed, nodes),
            Self::Week => Week::of(nodes).play(seed),
            Self::Volunteers => Week { volunteers: 25, ..Week::of(nodes) }.play(seed),
            Self::Backlog => Week { stress: Some(Stress::Backlog), ..Week::of(nodes) }.play(seed),
            Self::Junk => Week { stress: Some(Stress::Flood), ..Week::of(nodes) }.play(seed),
            Self::Liars => Week { stress: Some(Stress::Liars), ..Week::of(nodes) }.play(seed),
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Scenario {
    type Err = UnknownScenario;

    fn from_str(name: &str) -> Result<Self, UnknownScenario> {
        Self::ALL.into_iter().find(|scenario| scenario.name() == name).ok_or_else(|| UnknownScenario(name.to_owned()))
    }
}

impl fmt::Display for UnknownScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known: Vec<_> = Scenario::ALL.into_iter().map(Scenario::name).collect();
        write!(f, "`{}` is not a scenario: use one of {}", self.0, known.join(", "))
    }
}

impl std::error::Error for UnknownScenario {}
