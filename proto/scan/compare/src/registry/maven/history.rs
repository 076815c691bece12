//! Selects the earlier releases of a Maven artifact to compare a release with.
//!
//! Only a sample is listed, because a Maven repository needs one request per release to reveal its publication time.

use std::cmp::Ordering;
use std::sync::Arc;

use quorate_proto::Purl;
use quorate_registries::RegistryError;
use quorate_rules::contents::{Field, PackagingRules};
use quorate_rules::packaging::maven::MavenPackaging;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{ESTABLISHED, OtherRelease, ReleaseList};

use super::repository::{compare, is_prerelease};
use super::{Facts, Listing, MavenRepository};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{ListError, Listed};
use crate::release::Release;
use crate::source::Candidate;
use crate::source::ResolveError;

/// The number of releases directly before the inspected one that `history` returns without skipping any.
///
/// Further back, it returns only the 4th, 8th, 16th and so on, and the artifact's first release. It stops once it reaches a release that is
/// a year older than the inspected one.
const NEAREST: usize = 3;
/// The number of earlier releases that `history` returns if the Maven repository reports no publication times. The oldest of them
/// determines which source repository the inspected release is expected to come from.
const UNDATED: usize = 2;

impl PackageRegistry for MavenRepository {
    const PACKAGING: &'static dyn PackagingRules = &MavenPackaging;
    const STAMPS_VERSION: bool = false;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.description.repositories
    }

    async fn history(&self, release: &Release<Facts>) -> Result<ReleaseList<Listed<Listing>>, ListError> {
        let (own, at) = (&release.facts.listing, release.registry.published_at);
        let mut lower = own.repository.versions(&own.release).await?;
        lower.retain(|version| compare(version, &own.release.version).is_lt());
        let mut others = Vec::new();
        for (back, version) in (1_usize..).zip(lower.iter().rev()) {
            if back > UNDATED && at.is_none() {
                break;
            } else if back > NEAREST && !back.is_power_of_two() && back < lower.len() {
                continue;
            }
            let listing = Listing { release: own.release.at(version), description: Arc::default(), ..own.clone() };
            let published_at = match at {
                None => None,
                Some(_) => match own.repository.uploaded_at(&listing.release, &own.ending).await {
                    Err(RegistryError::NotFound { .. }) => continue,
                    time => time?,
                },
            };
            let Some(mut file) = listing.listed() else { continue };
            file.view.published_at = published_at;
            others.insert(
                0,
                OtherRelease { version: version.clone(), order: Ordering::Less, is_prerelease: is_prerelease(version), published_at, file },
            );
            if back >= NEAREST && published_at.is_some_and(|time| Some(time.plus(ESTABLISHED)) <= at) {
                break;
            }
        }
        Ok(ReleaseList { others, is_prerelease: is_prerelease(&own.release.version), has_deleted: false })
    }

    fn only_indexed(facts: &Facts) -> &[Field] {
        &facts.fields
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        // The name contains an unresolved property that only a parent POM could define, so its age cannot be looked up.
        if dependency.name.contains("${") {
            return Ok(NameAge::Undated);
        }
        let package = dependency.name.split_once(':').and_then(|(group, name)| Purl::of("maven", &format!("{group}/{name}"), None).ok());
        let Some(artifact) = package.as_ref().and_then(super::repository::artifact_of) else { return Ok(NameAge::Unlisted) };
        let repository = &release.facts.listing.repository;
        let Some(lowest) = repository.versions(&artifact).await?.into_iter().next() else { return Ok(NameAge::Unlisted) };
        Ok(NameAge::of([repository.uploaded_at(&artifact.at(&lowest), ".pom").await?]))
    }

    async fn commits(&self, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        self.services.git.candidates(&super::wanted(release), &self.services.cache).await
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Wanted<'a> {
        Wanted { members: Vec::new(), ..super::wanted(release) }
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(super::wanted(release))
    }
}
