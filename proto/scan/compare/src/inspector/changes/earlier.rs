//! Finds and downloads the releases that an inspected release can be compared with, for packages and for Go modules.

use std::cmp::Ordering;

use quorate_proto::{Purl, Timestamp};
use quorate_rules::contents::Contents;
use quorate_rules::releases::{OtherRelease, ReleaseList};

use crate::comparison::contents_of;
use crate::error::InspectError;
use crate::inspection::{Inspection, Published};
use crate::inspector::module::module_contents;
use crate::inspector::{Found, Inspector};
use crate::registry::{KnownVersions, ListedFile};
use crate::release::release_of;

/// The other releases of an inspected package.
pub(super) struct OtherReleases<'a> {
    inspector: &'a Inspector,
    inspection: &'a Inspection,
    published: &'a Published,
    /// The registry's list. `None` for a Go module, whose proxy states no upload times.
    listed: Option<ReleaseList<Box<dyn ListedFile>>>,
    /// The lower versions of a Go module, the highest first.
    lower_modules: Vec<String>,
}

impl<'a> OtherReleases<'a> {
    /// Lists the other releases. Returns `None` if the inspected release was not downloaded.
    pub(super) async fn of(inspector: &'a Inspector, inspection: &'a Inspection) -> Result<Option<Self>, InspectError> {
        let Some(published) = &inspection.published else { return Ok(None) };
        let package = &inspection.artifact.slot.package;
        let (listed, lower_modules) = match published {
            Published::Package(artifact) => {
                (Some(artifact.registry.history(KnownVersions::default()).await.map_err(InspectError::list(package))?), Vec::new())
            }
            Published::Module(_, listing) => {
                let previous = inspection.account.as_ref().and_then(|account| account.track_record.as_ref()?.since.as_deref());
                (None, inspector.go.lower_versions(listing, previous).await.map_err(InspectError::registry(package))?)
            }
        };
        Ok(Some(Self { inspector, inspection, published, listed, lower_modules }))
    }

    pub(super) async fn own_contents(&self) -> Result<Contents, InspectError> {
        match self.published {
            Published::Package(artifact) => contents_of(artifact).await,
            Published::Module(path, _) => module_contents(path.clone(), self.package().version().unwrap_or_default()).await,
        }
    }

    pub(super) fn own_upload_time(&self) -> Option<Timestamp> {
        self.inspection.registry.published_at
    }

    pub(super) fn upload_time(&self, version: &str) -> Option<Timestamp> {
        self.find(version)?.published_at
    }

    /// Returns the lower versions that were uploaded before the inspected release, the nearest first.
    ///
    /// Pre-releases come last unless the inspected release is one, because few people have installed or reviewed them.
    pub(super) fn previous_versions(&self) -> impl Iterator<Item = &str> + Send {
        let Some(listed) = &self.listed else { return self.lower_modules.iter().map(String::as_str).collect::<Vec<_>>().into_iter() };
        let is_earlier = |other: &&OtherRelease<_>| other.published_at.zip(self.own_upload_time()).is_none_or(|(its, own)| its <= own);
        let mut previous: Vec<_> = listed.others.iter().rev().filter(|other| other.order.is_lt()).filter(is_earlier).collect();
        previous.sort_by_key(|other| other.is_prerelease && !listed.is_prerelease);
        previous.into_iter().map(|other| other.version.as_str()).collect::<Vec<_>>().into_iter()
    }

    /// Returns the version that the findings and risk signals refer to, which is usually at least 14 days older.
    pub(super) fn reference_version(&self) -> Option<&str> {
        let account = self.inspection.account.as_ref()?;
        let of_signals = account.track_record.as_ref().and_then(|record| record.since.as_deref());
        of_signals.or(account.predecessor.as_ref().map(|predecessor| predecessor.version.as_str()))
    }

    /// Returns whether `version` is lower than `other`.
    pub(super) fn precedes(&self, version: &str, other: &str) -> bool {
        self.package().version_order().and_then(|order| order.compare(version, other)).is_some_and(Ordering::is_lt)
    }

    /// Lists the files of the first of `versions` that the registry still serves.
    pub(super) async fn first_available(&self, versions: impl Iterator<Item = &str> + Send) -> Result<Option<Contents>, InspectError> {
        for version in versions.collect::<Vec<_>>() {
            if let Some(contents) = self.contents(version).await? {
                return Ok(Some(contents));
            }
        }
        Ok(None)
    }

    /// Downloads another release, and lists its files. Returns `None` if the registry does not serve it.
    pub(super) async fn contents(&self, version: &str) -> Result<Option<Contents>, InspectError> {
        let Some(package) = release_of(self.package(), version) else { return Ok(None) };
        if self.listed.is_none() {
            return match Box::pin(self.inspector.look_up(&self.inspector.go, &package, None)).await {
                Ok(Found::Release(release, _)) => module_contents(release.path, version).await.map(Some),
                Err(error) if error.is_outage() => Err(error),
                Ok(Found::Unavailable(_)) | Err(_) => Ok(None),
            };
        }
        let Some(other) = self.find(version) else { return Ok(None) };
        let Some(artifact) = other.file.download(package).await? else { return Ok(None) };
        contents_of(&artifact).await.map(Some)
    }

    fn package(&self) -> &Purl {
        &self.inspection.artifact.slot.package
    }

    /// Finds a release by its version, which a lock file may spell differently than the registry does.
    fn find(&self, version: &str) -> Option<&OtherRelease<Box<dyn ListedFile>>> {
        let others = &self.listed.as_ref()?.others;
        let order = self.package().version_order();
        let is_equivalent =
            |other: &&OtherRelease<_>| order.and_then(|order| order.compare(&other.version, version)).is_some_and(Ordering::is_eq);
        others.iter().find(|other| other.version == version).or_else(|| others.iter().find(is_equivalent))
    }
}
