//! Lists the other releases of a crate.
//!
//! Yanked releases are included, because an attacker who can publish a release can also yank the earlier ones.

use std::sync::Arc;

use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::packaging::cargo::CargoPackaging;
use quorate_rules::packaging::cargo::index::only_indexed;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{OtherRelease, ReleaseList};
use semver::VersionReq;

use super::release::{self, Facts};
use super::{CrateRegistry, Listing, search};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{JUST_LISTED, ListError, Listed};
use crate::release::Release;
use crate::services::Services;
use crate::source::Candidate;
use crate::source::ResolveError;

impl PackageRegistry for CrateRegistry {
    const PACKAGING: &'static dyn PackagingRules = &CargoPackaging;
    const STAMPS_VERSION: bool = false;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.published.repositories
    }

    async fn entry_fields(&self, release: &Release<Facts>, published: &Contents) -> Result<Vec<Field>, ListError> {
        let lines = self.lines(&self.client_for(&release.package).await?, &release.package, JUST_LISTED).await?;
        let own = lines.iter().find(|line| line.version == release.facts.version);
        Ok(own.map_or_default(|line| only_indexed(&line.text, published, is_same_range)))
    }

    async fn history(&self, release: &Release<Facts>) -> Result<ReleaseList<Listed<Listing>>, ListError> {
        let (registry, own) = (Arc::new(self.client_for(&release.package).await?), &release.facts.version);
        let mut lines = self.lines(&registry, &release.package, JUST_LISTED).await?;
        lines.retain(|line| line.version != *own);
        lines.sort_by(|a, b| a.version.cmp(&b.version));
        let mut others = Vec::new();
        for line in lines {
            let Some(file) = line.file_name() else { continue };
            let view = release::registry_view(&line, registry.address(&line).await?.to_string(), release.registry.observed_at);
            others.push(OtherRelease {
                version: line.version.to_string(),
                order: line.version.cmp(own),
                is_prerelease: !line.version.pre.is_empty(),
                published_at: view.published_at,
                file: Listed { file, view, refusal: None, listing: Listing { line, newest: None, registry: Arc::clone(&registry) } },
            });
        }
        Ok(ReleaseList { others, is_prerelease: !own.pre.is_empty(), has_deleted: false })
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        let Ok(name) = dependency.name.parse() else { return Ok(NameAge::Unlisted) };
        let lines = self.client_for(&release.package).await?.lines(&name, JUST_LISTED).await?;
        Ok(NameAge::of(lines.iter().map(|line| line.published_at)))
    }

    async fn commits(&self, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Services { git, cache, .. } = &*self.services;
        git.candidates_or_later(&search::wanted(release).await, self.later_repositories(release), cache).await
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(search::wanted(release).await)
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Wanted<'a> {
        search::without_members(release)
    }
}

/// Returns whether two version requirements differ only in spelling, as `1.2` and `^1.2` do.
fn is_same_range(one: &str, other: &str) -> bool {
    one == other || VersionReq::parse(one).is_ok_and(|own| VersionReq::parse(other).is_ok_and(|its| own == its))
}
