//! What a source comparison needs to know about the machine and the user that it runs for.

use std::sync::Arc;

use crate::definition::Definitions;
use crate::memory::Memory;
use crate::provenance::Verifier;
use crate::services::Services;

/// The clients and settings for the comparison of one package.
pub(crate) struct Context {
    pub(crate) services: Arc<Services>,
    pub(crate) definitions: Arc<Definitions>,
    pub(crate) verifier: Arc<Verifier>,
    /// This machine's store for the package's latest trusted release.
    pub(crate) memory: Memory<'static>,
    /// Whether a trusted release is written to `memory`.
    pub(crate) remembers: bool,
    /// The lower version that the user's project had pinned.
    pub(crate) pinned: Option<String>,
}
