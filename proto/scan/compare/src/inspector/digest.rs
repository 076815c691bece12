//! Asks a registry which file it publishes for a release, without comparing the file with its source.

use futures::future::BoxFuture;
use quorate_proto::{Digest, FileName, PackageType, Purl};
use quorate_registries::address::without_secret;

use super::Inspector;
use crate::registry::Registry;
use crate::release::{ARTIFACT_BYTES_MAX, chosen_file};

impl Inspector {
    /// Returns the SHA-256 of the file that [`Self::inspect`] would inspect. No git host is asked, except for an action.
    ///
    /// Returns `None` if the file cannot be downloaded. An inspection then reports the reason.
    pub fn published_digest<'a>(&'a self, package: &'a Purl, file: Option<FileName>) -> BoxFuture<'a, Option<Digest>> {
        Box::pin(async move {
            let (package, file) = chosen_file(&without_secret(package), file).ok()?;
            if package.is_action() {
                return Box::pin(self.action_digest(&package, file.as_ref())).await;
            }
            match package.kind()? {
                PackageType::Pypi => Box::pin(digest_in(&self.pypi, &package, file.as_ref())).await,
                PackageType::Npm => Box::pin(digest_in(&self.npm, &package, file.as_ref())).await,
                PackageType::Cargo => Box::pin(digest_in(&self.cargo, &package, file.as_ref())).await,
                PackageType::Maven => Box::pin(digest_in(&self.maven, &package, file.as_ref())).await,
                PackageType::Golang => Box::pin(digest_in(&self.go, &package, file.as_ref())).await,
                PackageType::Deb => None,
            }
        })
    }
}

async fn digest_in(registry: &impl Registry, package: &Purl, file: Option<&FileName>) -> Option<Digest> {
    let listed = registry.list(package, file).await.ok().filter(|listed| listed.reason_to_skip().is_none())?;
    registry.download(&listed, ARTIFACT_BYTES_MAX).await.ok().map(|download| download.digest)
}
