//! Finds the risk signals of a release: the ways in which it differs from the earlier releases of its package.
//!
//! [`detect`] is the only source of risk signals, for every ecosystem. A signal does not claim that a release is malicious. Its
//! [`Weight`] decides how long the release is held: a notable signal starts a cooldown, and a trust downgrade stays blocked until
//! somebody approves it. Signed results call a signal a "departure". The rules are specified in `docs/spec/track-record.md`.

pub mod capability;
pub mod commits;
pub mod go;
pub mod package;
pub mod source_changes;

use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};

use commits::CommitFacts;
use go::GoModule;
use package::{PackageHistory, Upload};

/// The facts that were collected about a release.
#[derive(Clone, Copy)]
pub enum Observations<'a> {
    /// A package that has no earlier release.
    FirstRelease,
    /// A package of PyPI, npm, cargo or Maven, with its earlier releases.
    Package(Upload<'a>, &'a PackageHistory),
    /// A package that is too large to inspect, although an earlier release was small. Padding a package must not help an attacker.
    Oversized {
        /// The version of the small release.
        since: &'a str,
        /// The size limit that the package exceeds.
        limit_bytes: u64,
    },
    /// A version of a Go module.
    GoModule(&'a GoModule),
    /// Only the commits between two releases.
    Commits(&'a CommitFacts),
}

/// Finds the risk signals of a release, the gravest first.
pub fn detect(observations: Observations<'_>) -> TrackRecord {
    match observations {
        Observations::FirstRelease => TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::FirstRelease)]),
        Observations::Package(upload, history) => package::detect(upload, history),
        Observations::Oversized { since, limit_bytes } => {
            let signal = Departure::new(Weight::Downgraded, DepartureKind::NotRebuilt).about(&format!("over {} MiB", limit_bytes >> 20));
            TrackRecord::of(Some(since.to_owned()), vec![signal])
        }
        Observations::GoModule(module) => go::detect(module),
        Observations::Commits(facts) => {
            let mut record = TrackRecord::of(None, facts.departures());
            record.people = facts.people();
            record
        }
    }
}
