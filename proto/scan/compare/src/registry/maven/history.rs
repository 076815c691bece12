//! Selects the earlier releases of a Maven artifact to compare a release with.
//!
//! For a public artifact, only a sample is listed, because a Maven repository needs one request per release to reveal its publication time.

use std::sync::Arc;

use quorate_proto::Purl;
use quorate_registries::RegistryError;
use quorate_rules::contents::{Field, PackagingRules};
use quorate_rules::packaging::maven::MavenPackaging;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{ESTABLISHED, OtherRelease, ReleaseList};

use super::repository::{compare, is_plain, is_prerelease};
use super::{Facts, Listing, MavenRepository};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{KnownVersions, ListError, Listed};
use crate::release::Release;
use crate::source::Candidate;
use crate::source::ResolveError;

/// The number of releases directly before the inspected one that `history` returns without skipping any.
///
/// Further back, it returns only the 4th, 8th, 16th and so on, and the artifact's first release. It stops once it reaches a release that is
/// a year older than the inspected one. The version that the project had pinned is never skipped.
const NEAREST: usize = 3;
/// The number of earlier releases that `history` returns if the Maven repository reports no publication times. The oldest of them
/// determines which source repository the inspected release is expected to come from.
const UNDATED: usize = 2;

impl PackageRegistry for MavenRepository {
    const PACKAGING: &'static dyn PackagingRules = &MavenPackaging;
    const STAMPS_VERSION: bool = false;
    // `maven-metadata.xml` is optional.
    const ALWAYS_LISTS_RELEASES: bool = false;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.description.repositories
    }

    async fn history(&self, release: &Release<Facts>) -> Result<ReleaseList<Listed<Listing>>, ListError> {
        self.history_with(release, KnownVersions::default()).await
    }

    async fn history_with(&self, release: &Release<Facts>, known: KnownVersions<'_>) -> Result<ReleaseList<Listed<Listing>>, ListError> {
        let (own, at) = (&release.facts.listing, release.registry.published_at);
        let listed = own.repository.versions(&own.release).await?;
        let mut versions: Vec<_> = listed.iter().chain(known.tagged).map(String::as_str).chain(known.pinned).collect();
        versions.retain(|version| is_plain(version) && compare(version, &own.release.version).is_ne());
        versions.sort_by(|one, other| compare(one, other));
        versions.dedup();
        let (lower, higher) = versions.split_at(versions.partition_point(|version| compare(version, &own.release.version).is_lt()));
        let is_private = quorate_registries::private::is_own(&release.package);
        let mut others = Vec::new();
        let mut has_old_release = false;
        for (back, &version) in (1_usize..).zip(lower.iter().rev().chain(higher.iter().filter(|_| is_private))) {
            let is_in_sample = match at {
                // Any version may be the oldest, and nobody else would notice uploads that pose as a private artifact's first releases.
                _ if is_private => !has_old_release,
                None => back <= UNDATED,
                Some(_) => !has_old_release && (back <= NEAREST || back.is_power_of_two() || back == lower.len()),
            };
            if !is_in_sample && Some(version) != known.pinned {
                continue;
            }
            let listing = Listing { release: own.release.at(version), description: Arc::default(), ..own.clone() };
            let published_at = match at {
                None if listed.iter().any(|other| other == version) => None,
                _ => match own.repository.uploaded_at(&listing.release, &own.ending).await {
                    Err(RegistryError::NotFound { .. }) => continue,
                    time => time?,
                },
            };
            let Some(mut file) = listing.listed() else { continue };
            file.view.published_at = published_at;
            let order = compare(version, &own.release.version);
            others.push(OtherRelease { version: version.to_owned(), order, is_prerelease: is_prerelease(version), published_at, file });
            has_old_release |= back >= NEAREST && published_at.is_some_and(|time| Some(time.plus(ESTABLISHED)) <= at);
        }
        others.sort_by(|one, other| compare(&one.version, &other.version));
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
