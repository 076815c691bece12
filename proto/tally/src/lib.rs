//! The tally: computes a verdict from a policy and verified results.
//!
//! A verdict is a pure function of its arguments. It is the same for everybody, and the order of the results has no effect.
//!
//! In scope:
//!
//! - Inputs: the [`policy`], the entries that count ([`mod@share`]), what people declare ([`declarations`]), and results of other
//!   rebuilders ([`outside`]).
//! - Votes: each operator's [`ballot`], and how certain it is that the operator did not copy it ([`mod@grade`]).
//! - [Joins](policy::Join): the members before a join still decide about the results that were logged before it.
//! - Accounts of releases: accusations without a build, and their grace time ([`finding`]).
//! - Track records: whether a release is notable or downgraded, and whether that alerts ([`departure`]).
//! - Package vouches: what a person must [`review`] to clear a file, and the [`Proposal`] of such a vouch.
//! - Results: the [`verdict`] ([`tally_as_of`]), the [`severity`] of a difference, the package's [`mod@history`], the SLSA
//!   verification summary ([`summary`]), and an explanation ([`mod@explain`]).
//! - The separate count of signed source [`comparisons`], which are never counted as rebuilds.
//! - Conduct of operators: broken promises ([`mod@marks`]), drills ([`drills`]), and operators that only follow others
//!   ([`record`]).
//! - The consumer's [`decision`] about a file, from [`advisories`] and the [`conclusion`] of each verdict, and whether the file
//!   then passes, waits or is blocked ([`passage`]). The [`cooldown`] says for how long it waits.
//! - The conclusion of a scan on the user's own machine, which needs no keys or votes ([`local`]).
//! - Verdicts on many files for use without a server ([`mod@pack`]).
//! - Who builds which release in a large network ([`crew`]).
//! - Weak policies: who could fool or block one ([`doctor`]).
//!
//! Out of scope: clocks (times are arguments), logs, networks, and trust in whoever collected the results.

pub mod advisories;
mod assessor;
mod attribute;
pub mod ballot;
mod circumstances;
mod clearing;
pub mod comparisons;
pub mod conclusion;
pub mod cooldown;
mod count;
pub mod crew;
pub mod decision;
pub mod declarations;
pub mod departure;
pub mod doctor;
pub mod drills;
mod earlier;
mod engine;
pub mod explain;
pub mod file_comparisons;
pub mod finding;
mod flags;
pub mod grade;
mod grading;
mod groups;
pub mod history;
mod in_force;
pub mod local;
pub mod marks;
pub mod outside;
pub mod pack;
pub mod passage;
pub mod policy;
mod quorum;
pub mod record;
pub mod review;
mod selection;
pub mod severity;
pub mod share;
mod state;
pub mod summary;
pub mod taint;
pub mod verdict;
mod version;
pub mod word;

pub use attribute::Attribute;
pub use ballot::{Ballot, Vote};
pub use circumstances::Circumstances;
pub use clearing::Proposal;
pub use count::{tally, tally_as_of};
pub use declarations::Declarations;
pub use departure::Departed;
pub use doctor::{Diagnosis, examine};
pub use drills::{Drilled, Drills};
pub use engine::Engine;
pub use explain::{Explanation, explain};
pub use finding::Finding;
pub use grade::{Confirmation, Grade};
pub use history::History;
pub use marks::{Mark, MarkKind, marks};
pub use outside::{OutsideResults, OutsideVote};
pub use pack::Pack;
pub use policy::{Consequence, Disposition, EditError, LogPolicy, Policy, PolicyError, Rebuilder, Taken};
pub use record::Record;
pub use severity::Severity;
pub use state::State;
pub use summary::{VerdictSummary, Verifier};
pub use verdict::{Flag, Verdict};
pub use version::TallyVersion;

/// The newest version of these rules. Any change that could change a verdict needs a new [`TallyVersion`]: monitors compute verdicts of
/// every version that they know again, and report each difference.
pub const ENGINE: &str = TallyVersion::NEWEST.name();
