//! Rebuild attestations as static files: the format, its writer and its reader. Implements `docs/spec/publication.md`.
//!
//! A publisher is an operator without a server. Its CI job turns [`Findings`] into one signed file with [`publish`], and puts that
//! file on a static host. Scans and coordinators [`fetch`](fn@fetch) it as a [`Publication`].
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod error;
mod fetch;
mod findings;
mod folder_url;
mod header;
mod publication;
#[cfg(test)]
mod tests;
mod write;

use std::time::Duration;

pub use error::{ReadError, WriteError};
pub use fetch::{fetch, fetch_if_newer, fetch_with_own_key};
pub use findings::Findings;
pub use folder_url::{FolderUrl, UrlError};
pub use publication::{Publication, Run};
pub use quorate_tally::word::is_finding;
pub use write::{index_page, publish};

/// The name of the file in a publisher's folder.
pub const FILE_NAME: &str = "attestations.txt";

/// The size limit of that file.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// The size limit of one run's findings. They grow by about half when they are signed.
pub const FINDINGS_BYTES_MAX: usize = FILE_BYTES_MAX / 2;

/// How long runs and retractions stay in the file although the publisher no longer needs them, so that readers do not miss them.
pub const KEPT_FOR: Duration = Duration::from_hours(90 * 24);
