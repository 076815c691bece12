//! Downloads the file that a registry lists, or says why there is nothing to inspect.

use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};
use quorate_proto::{Digest, Purl};
use quorate_registries::{Download, RegistryError};

use super::{ListError, Listed, Registry};
use crate::definition::Settings;
use crate::error::{InspectError, describe};
use crate::release::Release;

/// The result of asking for a listed file.
#[derive(Debug)]
pub enum Fetched {
    /// The file is on this machine.
    File(Download),
    /// The file was not downloaded.
    Unavailable {
        /// The SHA-256 that the registry states for it.
        digest: Digest,
        /// Why it was not downloaded.
        outcome: Box<Outcome>,
    },
}

impl Fetched {
    /// Interprets the result of a download. A temporary failure stays an error, because it says nothing about the release.
    pub fn of<L>(package: &Purl, listed: &Listed<L>, download: Result<Download, RegistryError>) -> Result<Self, InspectError> {
        match download {
            Ok(download) => Ok(Self::File(download)),
            Err(error) if error.is_temporary() => Err(InspectError::registry(package)(error)),
            Err(RegistryError::TooLarge { .. }) => Self::skipped(package, listed, NotAttemptedReason::TooLarge),
            Err(error) => Self::unavailable(package, listed, Outcome::ArtifactUnavailable { summary: describe(&error) }),
        }
    }

    /// The result for a file that is deliberately not downloaded.
    pub fn skipped<L>(package: &Purl, listed: &Listed<L>, reason: NotAttemptedReason) -> Result<Self, InspectError> {
        Self::unavailable(package, listed, Outcome::NotAttempted { reason })
    }

    /// Fails if the registry states no digest, because every result must name the file that it is about.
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
    /// Why the file is not even downloaded for a source comparison. `None` if it is downloaded.
    pub fn reason_to_skip(&self) -> Option<NotAttemptedReason> {
        self.refusal.filter(|reason| *reason == NotAttemptedReason::TooLarge || self.view.index_checksum.is_none())
    }
}

/// Reads the facts of a downloaded file, and makes the release that it belongs to.
pub(crate) async fn release_in<R: Registry>(
    registry: &R,
    package: Purl,
    listed: Listed<R::Listing>,
    download: Download,
) -> Release<R::Facts> {
    let file = listed.file.clone();
    let view = RegistryView { size_bytes: download.size_bytes, ..listed.view.clone() };
    let facts = registry.facts(listed, &download).await;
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
