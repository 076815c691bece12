//! The table that an audit prints, safe text for terminals, and the head of web pages.
//!
//! In scope: what the verdicts on a package's files mean for the package, and the report in every format.
//! Out of scope: the origin of verdicts. `quorate` counts the results of others, `quorate-node` its own.

mod baseline;
mod image;
pub mod page;
mod report;
mod row;
pub mod text;

pub use baseline::accept;
pub use image::{FileCounts, ImagePackage, ImageSummary, Workload};
pub use report::{Checked, Format, Report};
pub use row::{Facts, FileVerdict, OtherFile, Outcome, Row};
