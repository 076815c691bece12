//! The table that an audit prints, safe text for terminals, and the head of web pages.
//!
//! In scope: what the verdicts on a package's files mean for the package, and the report in every format.
//! Out of scope: the origin of verdicts. `quorate` counts the results of others, `quorate-node` its own.

pub mod page;
mod report;
mod row;
pub mod text;

pub use report::{Format, Report, accept};
pub use row::{Facts, FileVerdict, OtherFile, Outcome, Row};
