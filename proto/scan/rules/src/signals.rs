//! Finds the risk signals of a release: the ways in which it differs from the earlier releases of its package.
//!
//! A risk signal does not claim that a release is malicious. It holds the release, and its [`Weight`] decides for how long:
//!
//! - A *notable* signal holds the release until a cooldown ends. Examples are a first-time committer, or a new install script that is also
//!   in the commit.
//! - A *trust downgrade* holds the release at any age, until a reviewer approves it or a commit that explains it is pushed. It is a change
//!   that a stolen registry token is enough to make, such as a new install script that the commit lacks.
//!
//! [`detect`] and [`proofs`] return all risk signals, for every ecosystem. The judge asks for the signals only if it has no
//! finding against the release. Signed results call a signal a "departure". The rules are specified in `docs/spec/risk-signals.md`.

pub mod action;
pub mod commits;
pub mod go;
pub mod hidden_code;
pub mod package;
pub mod proofs;
pub mod settled;
pub mod subject;

use std::cmp::Reverse;

use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};

pub use crate::capability;
use crate::contents::{Contents, PackageFile, PackagingRules};
use crate::releases::habits::Habits;
pub use crate::releases::source_changes;
use action::ActionHistory;
use commits::CommitFacts;
use go::GoModule;
use package::{PackageHistory, Upload};

/// The facts that were collected about a release.
#[derive(Clone, Copy)]
pub enum Observations<'a> {
    /// A package that has no earlier release.
    FirstRelease,
    /// A package with code that no commit explains. Its registry lists no earlier release, but its repository has tags of lower versions.
    ///
    /// This is a trust downgrade, because a mirror may list only some versions, and an attacker may have deleted the others.
    AfterTaggedReleases,
    /// A package of PyPI, npm, cargo or Maven, with its earlier releases.
    Package(Upload<'a>, &'a PackageHistory),
    /// A package that is too large to inspect, although an earlier release was small enough.
    ///
    /// This is a trust downgrade, because an attacker could otherwise avoid inspection by padding the package.
    Oversized {
        /// The version of the earlier release that was small enough.
        since: &'a str,
        /// The size limit that the package exceeds.
        limit_bytes: u64,
    },
    /// A package whose git host confirms that its repository is missing or private.
    GoneRepository,
    /// A private package without a commit, whose earlier releases have none either.
    UncomparedPrivate,
    /// A package that comes from this repository or from none, although the version that the project had pinned names another one.
    LeftPinnedRepository(Option<&'a str>),
    /// A package with a release from another owner's repository, in a registry that does not show which release came first.
    DisputedRepository {
        /// The repository of the release that is being checked.
        url: &'a str,
        /// The version of the other release.
        version: &'a str,
        /// Whether a cooldown is not enough, because the project had pinned that release, or nobody else sees the private package.
        needs_review: bool,
    },
    /// A package that was added to its release over a day later. The uploader chooses its platform tag, so it can replace any file.
    LateFile {
        /// The name of the most similar file that came in time.
        original: &'a str,
        /// Whether the tagged commit or its rebuild contains all of its code.
        is_checked: bool,
    },
    /// A package whose registry lists no other release, although the project had pinned this version.
    UnlistedPin(&'a str),
    /// A version of a Go module.
    GoModule(&'a GoModule),
    /// A release of a GitHub Action.
    Action(&'a ActionHistory),
    /// An artifact for which only the commits since the previous release are known.
    Commits(&'a CommitFacts),
}

/// Returns the risk signals of a release, the most severe first.
pub fn detect(observations: Observations<'_>) -> TrackRecord {
    match observations {
        Observations::FirstRelease => TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::FirstRelease)]),
        Observations::AfterTaggedReleases => TrackRecord::of(None, vec![Departure::new(Weight::Downgraded, DepartureKind::NoCommit)]),
        Observations::UncomparedPrivate => {
            let advice = "a private package needs a repository URL, a host in `git.hosts` and a commit, or `action = \"skip\"`";
            TrackRecord::of(None, vec![Departure::new(Weight::Downgraded, DepartureKind::HistoryNotRead).about(advice)])
        }
        Observations::GoneRepository => {
            TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::HistoryNotRead).about("it is gone or private")])
        }
        Observations::LeftPinnedRepository(None) => TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::NoCommit)]),
        Observations::LeftPinnedRepository(Some(url)) => {
            TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::NewRepository).about(url)])
        }
        Observations::DisputedRepository { url, version, needs_review } => {
            let weight = if needs_review { Weight::Downgraded } else { Weight::Notable };
            let subject = format!("{url}, unless version {version}, which names another owner's, was uploaded later");
            TrackRecord::of(None, vec![Departure::new(weight, DepartureKind::NewRepository).about(&subject)])
        }
        Observations::LateFile { is_checked: true, .. } => {
            let signal =
                Departure::new(Weight::Notable, DepartureKind::IrregularUpload).about("the file came over a day after its release");
            TrackRecord::of(None, vec![signal])
        }
        Observations::LateFile { original, .. } => {
            TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::LateFile).about(original)])
        }
        Observations::UnlistedPin(version) => {
            let subject = format!("the registry lacks {version}, which the project had pinned, so nothing confirms the repository");
            TrackRecord::of(None, vec![Departure::new(Weight::Notable, DepartureKind::HistoryNotRead).about(&subject)])
        }
        Observations::Package(upload, history) => package::detect(upload, history),
        Observations::Oversized { since, limit_bytes } => {
            let signal = Departure::new(Weight::Downgraded, DepartureKind::NotRebuilt).about(&format!("over {} MiB", limit_bytes >> 20));
            TrackRecord::of(Some(since.to_owned()), vec![signal])
        }
        Observations::GoModule(module) => go::detect(module),
        Observations::Action(history) => action::detect(history),
        Observations::Commits(facts) => {
            let mut record = TrackRecord::of(None, facts.departures());
            record.people = facts.people();
            record
        }
    }
}

/// Adds `further` signals to a record. Of two signals about the same thing, the more severe one stays.
pub fn merged(mut record: TrackRecord, further: Vec<Departure>) -> TrackRecord {
    let mut all = [record.departures, further].concat();
    all.sort_by_cached_key(|one| (one.kind, one.subject.clone(), Reverse(one.weight)));
    all.dedup_by(|one, other| (one.kind, &one.subject) == (other.kind, &other.subject));
    record.departures = TrackRecord::of(None, all).departures;
    record
}

/// Returns whether adding a package's code to any other package would raise no signal about a capability, a script or hidden code.
pub fn has_only_plain_code(published: &Contents, packaging: &dyn PackagingRules) -> bool {
    let is_hidden = |file: &PackageFile| hidden_code::signal(&file.path, file.content()).is_some();
    !published.has_script()
        && !published.members.iter().any(is_hidden)
        && Habits::of(published, packaging).capabilities_since(&Habits::default()).is_empty()
}
