//! Lists the other releases of an npm package.

use quorate_proto::{FileName, Purl};
use quorate_registries::attestation::Attestation;
use quorate_registries::npm::packument::{Entry, version};
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::packaging::npm::NpmPackaging;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{OtherRelease, ReleaseList};
use serde_json::Value;

use super::release::{self, Facts, Published};
use super::{NpmRegistry, search};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{JUST_LISTED, KnownVersions, ListError, Listed};
use crate::release::Release;
use crate::source::Candidate;
use crate::source::ResolveError;

/// The largest tarball that is downloaded without a checksum.
const UNLISTED_BYTES_MAX: u64 = 256 << 20;

impl NpmRegistry {
    /// Looks for another version of `release` at its usual address, because a mirror may serve a tarball that it does not list.
    async fn unlisted_release(&self, release: &Release<Facts>, version: semver::Version) -> Result<Option<Published>, ListError> {
        let name = release.facts.name.clone();
        let Ok(file) = format!("{}-{version}.tgz", name.bare()).parse::<FileName>() else { return Ok(None) };
        let registry = self.client_for(&release.package).await?;
        let (tarball, entry) = (registry.usual_tarball(&name, file.as_str())?, Entry::default());
        match registry.download(&tarball, &entry.integrity(), UNLISTED_BYTES_MAX, &self.services.cache).await {
            Ok(_) => Ok(Some(Published { name, version, entry, tarball, file, published_at: None, later_repository: Value::Null })),
            Err(error) if error.is_temporary() => Err(error.into()),
            Err(_) => Ok(None),
        }
    }
}

impl PackageRegistry for NpmRegistry {
    const PACKAGING: &'static dyn PackagingRules = &NpmPackaging;
    const STAMPS_VERSION: bool = true;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.repositories
    }

    fn is_attested(listing: &Self::Listing) -> bool {
        listing.entry.dist.attestations["url"].is_string()
    }

    fn listed_attestation(listing: &Self::Listing) -> Option<Attestation> {
        release::attestation(listing)
    }

    fn only_indexed(facts: &Facts) -> &[Field] {
        &facts.only_indexed
    }

    async fn history(&self, release: &Release<Facts>) -> Result<ReleaseList<Listed<Published>>, ListError> {
        self.history_with(release, KnownVersions::default()).await
    }

    async fn history_with(&self, release: &Release<Facts>, known: KnownVersions<'_>) -> Result<ReleaseList<Listed<Published>>, ListError> {
        let Facts { name, version: own, .. } = &release.facts;
        let packument = self.packument(&release.package, JUST_LISTED).await?;
        let published = |text: &String| release::choose(&packument, None, &Purl::of("npm", name.as_str(), Some(text)).ok()?, "").ok();
        let mut all: Vec<_> = packument.versions.keys().filter_map(published).filter(|other| other.version != *own).collect();
        if let Some(pinned) = known.pinned.and_then(version).filter(|pinned| all.is_empty() && pinned != own) {
            all.extend(self.unlisted_release(release, pinned).await?);
        }
        all.sort_by(|a, b| a.version.cmp(&b.version));
        let others = all.into_iter().map(|listing| {
            let view = release::registry_view(&listing, release.registry.observed_at);
            OtherRelease {
                version: listing.version.to_string(),
                order: listing.version.cmp(own),
                is_prerelease: !listing.version.pre.is_empty(),
                published_at: view.published_at,
                file: Listed { file: listing.file.clone(), view, refusal: None, listing },
            }
        });
        // The registry keeps a version's publication time after the version is unpublished, so a time without a version reveals a deleted
        // release.
        let mut earlier = packument.times.iter().filter(|(_, at)| Some(**at) < release.registry.published_at);
        let has_deleted = earlier.any(|(text, _)| version(text).is_some() && !packument.versions.contains_key(text));
        Ok(ReleaseList { others: others.collect(), is_prerelease: !own.pre.is_empty(), has_deleted })
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        let Some(packument) = self.packument_of(release, dependency).await? else { return Ok(NameAge::Unlisted) };
        Ok(NameAge::of(packument.versions.keys().map(|version| packument.times.get(version).copied())))
    }

    async fn install_scripts_of(&self, release: &Release<Facts>, _: &Contents, dependency: &Field) -> Result<Vec<String>, ListError> {
        self.scripts_below(release, dependency).await
    }

    fn attestation(facts: &Facts) -> Option<&Attestation> {
        facts.attestation.as_ref()
    }

    async fn commits(&self, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let later = std::future::ready(release.facts.later_repository.iter().cloned().collect());
        self.services.in_git(search::wanted(release).await, Self::attestation(&release.facts), later).await
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(search::wanted(release).await)
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Wanted<'a> {
        search::without_members(release)
    }
}
