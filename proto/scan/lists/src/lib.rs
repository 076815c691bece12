//! The options that `quorate audit` and `quorate-node audit` share, and their effects.
//!
//! An audit flattens [`AuditOptions`] into its arguments, and calls its methods in this order:
//!
//! 1. With `--against`, [`AuditOptions::search_lists`] and [`ListSearch::report`] make the whole report. Only step 5 is left.
//! 2. [`AuditOptions::read`] returns the [`Selection`] of packages to judge, with `--since`, `--exclude` and `--mirror` applied. With
//!    `--since` it may be empty. Then the audit asks nobody, and makes a report without rows.
//! 3. [`AuditOptions::target`] and [`AuditOptions::tolerance`] say which files count, and what passes without enough evidence.
//! 4. The audit makes a row for each package, with the versions of [`Comparison::before`]. [`AuditOptions::apply_baseline`] accepts what an
//!    earlier report had, and [`Comparison::mark`] tells the report what was left out.
//! 5. [`AuditOptions::write_reports`] writes the files of `--report`.
//!
//! Out of scope: the origin of verdicts, and the text of a report, which is that of [`quorate_report`].
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod against;
mod file;
pub mod list;
mod moment;
mod options;
mod selection;
mod text;

pub use against::{ListIndex, ListSearch, NOT_SEARCHED};
pub use file::{check_paths, write_file};
pub use moment::{Moment, MomentError};
pub use options::AuditOptions;
pub use quorate_projects::settings::user_folder;
pub use selection::{Comparison, Installed, Selection};
pub use text::text_of;
