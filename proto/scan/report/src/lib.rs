//! The table that an audit prints, safe text for terminals, and the head of web pages.
//!
//! In scope: what the verdicts on a package's files mean for the package, and the report in every format.
//! Out of scope: the origin of verdicts. `quorate` counts the results of others, `quorate-node` its own.
//!
//! This crate is internal to Quorate, so its items are hidden from the API docs.

mod action;
#[doc(hidden)]
pub mod advice;
mod assessment;
mod baseline;
mod image;
mod network;
#[doc(hidden)]
pub mod page;
mod publishers;
mod report;
mod review;
mod row;
mod state;
mod status;
mod substitute;
#[doc(hidden)]
pub mod text;

#[doc(hidden)]
pub use action::{ActionReport, ReferenceFinding, ReferenceFindingKind};
#[doc(hidden)]
pub use assessment::{Assessment, CodeEvidence, FailedHost, FileReview, OsvCheck, Prose, Signal, SignalStrength};
#[doc(hidden)]
pub use baseline::accept;
#[doc(hidden)]
pub use image::{FileCounts, ImagePackage, ImageSummary, Workload};
#[doc(hidden)]
pub use network::{AnsweredBy, AttestationKind, NetworkCheck, NetworkSource};
#[doc(hidden)]
pub use publishers::{PublisherCheck, PublisherResult, PublisherVote, TrustCheck};
#[doc(hidden)]
pub use report::{Checked, Format, Report, Since};
#[doc(hidden)]
pub use review::{Commits, Look, Review};
#[doc(hidden)]
pub use row::{Facts, FileVerdict, OtherFile, Outcome, Row};
#[doc(hidden)]
pub use state::RowState;
#[doc(hidden)]
pub use status::Status;
#[doc(hidden)]
pub use substitute::Substitute;
