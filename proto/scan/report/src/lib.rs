//! The result for a package and the report about all of them, safe text for terminals, and the head of web pages.
//!
//! In scope: the reasons that a result can have, what the verdicts on a package's files mean for the package, and the report in every format.
//! Out of scope: the origin of verdicts, and the decision, which `quorate-scan` makes.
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
mod reason;
mod report;
mod result;
mod review;
mod row;
mod shortcuts;
mod state;
mod status;
mod substitute;
#[doc(hidden)]
pub mod text;
mod verdicts;

#[doc(hidden)]
pub use action::{ActionReport, ReferenceFinding, ReferenceFindingKind};
#[doc(hidden)]
pub use assessment::{Assessment, CodeEvidence, FailedHost, FileReview, MissingProof, OsvCheck, Prose, Signal, SignalStrength};
#[doc(hidden)]
pub use baseline::{Baseline, accept};
#[doc(hidden)]
pub use image::{FileCounts, ImagePackage, ImageSummary, Workload};
#[doc(hidden)]
pub use network::{AnsweredBy, AttestationKind, NetworkCheck, NetworkSource};
#[doc(hidden)]
pub use publishers::{PublisherCheck, PublisherResult, PublisherVote, TrustCheck};
#[doc(hidden)]
pub use reason::Reason;
#[doc(hidden)]
pub use report::{Checked, Format, Report, Since};
#[doc(hidden)]
pub use result::{AcceptedBy, PackageResult, chain, sentence_of};
#[doc(hidden)]
pub use review::{Commits, Look, Review};
#[doc(hidden)]
pub use row::{OtherFile, Outcome, Row};
#[doc(hidden)]
pub use shortcuts::FileVerdict;
#[doc(hidden)]
pub use state::RowState;
#[doc(hidden)]
pub use status::{Status, weight_in_words};
#[doc(hidden)]
pub use substitute::Substitute;
#[doc(hidden)]
pub use verdicts::Facts;
