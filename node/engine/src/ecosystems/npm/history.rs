//! Lists the other releases of an npm package.

use quorate_proto::Purl;
use quorate_registries::attestation::Attestation;
use quorate_registries::npm::packument::version;

use super::account::NpmPacker;
use super::release::{self, Facts, Published};
use super::{Npm, resolve};
use crate::account::history::{History, Other};
use crate::account::inventory::{Field, Packer};
use crate::ecosystem::{Accounted, JUST_LISTED, ListError, Listed, NameAge};
use crate::release::Release;
use crate::resolve::ResolveError;
use crate::resolve::git::Wanted;

impl Accounted for Npm {
    const PACKER: &'static dyn Packer = &NpmPacker;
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

    async fn history(&self, release: &Release<Facts>) -> Result<History<Listed<Published>>, ListError> {
        let Facts { name, version: own, .. } = &release.facts;
        let packument = self.packument(&release.package, JUST_LISTED).await?;
        let published = |text: &String| release::choose(&packument, None, &Purl::of("npm", name.as_str(), Some(text)).ok()?, "").ok();
        let mut all: Vec<_> = packument.versions.keys().filter_map(published).filter(|other| other.version != *own).collect();
        all.sort_by(|a, b| a.version.cmp(&b.version));
        let others = all.into_iter().map(|listing| {
            let view = release::registry_view(&listing, release.registry.observed_at);
            Other {
                version: listing.version.to_string(),
                order: listing.version.cmp(own),
                is_prerelease: !listing.version.pre.is_empty(),
                published_at: view.published_at,
                file: Listed { file: listing.file.clone(), view, refusal: None, listing },
            }
        });
        // The registry keeps the times of unpublished versions.
        let mut earlier = packument.times.iter().filter(|(_, at)| Some(**at) < release.registry.published_at);
        let has_deleted = earlier.any(|(text, _)| version(text).is_some() && !packument.versions.contains_key(text));
        Ok(History { others: others.collect(), is_prerelease: !own.pre.is_empty(), has_deleted })
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        let name = if dependency.place().is_empty() { Some(&*dependency.name) } else { dependency.place().strip_prefix("npm:") };
        let Some(package) = name.and_then(|name| Purl::of("npm", name, None).ok()) else { return Ok(NameAge::Unlisted) };
        let package = release.package.qualifier("repository_url").into_iter().fold(package, Purl::in_repository);
        let packument = self.registry(&package).await?.packument(&release::name_of(&package)?, JUST_LISTED).await?;
        Ok(NameAge::of(packument.versions.keys().map(|version| packument.times.get(version).copied())))
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(resolve::wanted(release).await)
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(resolve::without_members(release))
    }
}
