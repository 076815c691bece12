//! Lists the other releases of an npm package.

use quorate_proto::Purl;
use quorate_registries::attestation::Attestation;
use quorate_registries::npm::packument::version;
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::packaging::npm::NpmPackaging;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{OtherRelease, ReleaseList};

use super::release::{self, Facts, Published};
use super::{NpmRegistry, search};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{JUST_LISTED, ListError, Listed};
use crate::release::Release;
use crate::source::Candidate;
use crate::source::ResolveError;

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
        let Facts { name, version: own, .. } = &release.facts;
        let packument = self.packument(&release.package, JUST_LISTED).await?;
        let published = |text: &String| release::choose(&packument, None, &Purl::of("npm", name.as_str(), Some(text)).ok()?, "").ok();
        let mut all: Vec<_> = packument.versions.keys().filter_map(published).filter(|other| other.version != *own).collect();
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
