//! Turns the outcome of a download into a release to inspect, or into the reason why there is nothing to inspect.

use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};
use quorate_proto::{Digest, Purl};
use quorate_registries::{Download, RegistryError};

use super::{ListError, Listed, Registry};
use crate::definition::Settings;
use crate::error::{InspectError, describe};
use crate::release::Release;

/// The outcome of trying to download a file that the registry lists.
#[derive(Debug)]
pub enum Fetched {
    /// The file was downloaded, or was already in the cache.
    File(Download),
    /// The file was not downloaded.
    Unavailable {
        /// The SHA-256 that the registry lists for the file.
        digest: Digest,
        /// The outcome to report, which says why the file was not downloaded.
        outcome: Box<Outcome>,
    },
}

impl Fetched {
    /// Classifies the result of a download. A temporary failure is returned as an error, because it says nothing about the release.
    pub fn of<L>(package: &Purl, listed: &Listed<L>, download: Result<Download, RegistryError>) -> Result<Self, InspectError> {
        match download {
            Ok(download) => Ok(Self::File(download)),
            Err(error) if error.is_temporary() => Err(InspectError::registry(package)(error)),
            Err(RegistryError::TooLarge { .. }) => Self::skipped(package, listed, NotAttemptedReason::TooLarge),
            Err(error) => Self::unavailable(package, listed, Outcome::ArtifactUnavailable { summary: describe(&error) }),
        }
    }

    /// Returns [`Fetched::Unavailable`] for a file that is deliberately not downloaded. Fails if the registry lists no SHA-256 for it.
    pub fn skipped<L>(package: &Purl, listed: &Listed<L>, reason: NotAttemptedReason) -> Result<Self, InspectError> {
        Self::unavailable(package, listed, Outcome::NotAttempted { reason })
    }

    /// Returns [`Fetched::Unavailable`] with `outcome`. Fails if the registry lists no SHA-256, because a rebuild attestation must identify
    /// its file by digest.
    fn unavailable<L>(package: &Purl, listed: &Listed<L>, outcome: Outcome) -> Result<Self, InspectError> {
        if let Some(digest) = listed.view.index_checksum {
            return Ok(Self::Unavailable { digest, outcome: Box::new(outcome) });
        }
        let why = match outcome {
            Outcome::ArtifactUnavailable { summary } => summary,
            outcome => outcome.class().to_owned(),
        };
        Err(InspectError::list(package)(ListError::NoDigest { url: listed.view.url.clone(), why }))
    }
}

impl<L> Listed<L> {
    /// Returns the reason not to download the file at all, or `None` if it should be downloaded.
    ///
    /// A file that cannot be rebuilt is still downloaded for the source comparison, unless it is too large or the registry lists no SHA-256
    /// for it.
    pub fn reason_to_skip(&self) -> Option<NotAttemptedReason> {
        self.refusal.filter(|reason| *reason == NotAttemptedReason::TooLarge || self.view.index_checksum.is_none())
    }
}

/// Builds a [`Release`] from a downloaded file, and reads the ecosystem-specific data that a source comparison needs.
pub(crate) async fn release_in<R: Registry>(
    registry: &R,
    package: Purl,
    listed: Listed<R::Listing>,
    download: Download,
) -> Release<R::Facts> {
    let file = listed.file.clone();
    let view = RegistryView { size_bytes: download.size_bytes, ..listed.view.clone() };
    let facts = registry.facts_for_comparison(listed, &download).await;
    Release {
        package,
        file,
        digest: download.digest,
        path: download.path,
        registry: view,
        settings: Settings::new(),
        way: BuildOverrides::default(),
        facts,
    }
}
