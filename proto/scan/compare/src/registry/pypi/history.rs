//! Lists the other releases of a Python project. Each release is represented by its file that is most similar to the inspected file.

use std::collections::BTreeMap;

use quorate_registries::attestation::Attestation;
use quorate_registries::pypi::file_name::{Distribution, Kind};
use quorate_registries::pypi::simple::PublishedFile;
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::packaging::pypi::PythonPackaging;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::{ONE_UPLOAD, OtherRelease, ReleaseList};

use super::release::{self, Facts};
use super::{Listing, PypiIndex, search};
use crate::git::Wanted;
use crate::registry::PackageRegistry;
use crate::registry::{JUST_LISTED, ListError, Listed};
use crate::release::Release;
use crate::source::{Candidate, ResolveError};

impl PackageRegistry for PypiIndex {
    const PACKAGING: &'static dyn PackagingRules = &PythonPackaging;
    const STAMPS_VERSION: bool = false;

    fn repositories(facts: &Facts) -> &[String] {
        &facts.metadata.repositories
    }

    fn is_attested(listing: &Listing) -> bool {
        listing.file.provenance.is_some()
    }

    fn listed_attestation(listing: &Listing) -> Option<Attestation> {
        release::attestation(&listing.file)
    }

    async fn history(&self, release: &Release<Facts>) -> Result<ReleaseList<Listed<Listing>>, ListError> {
        let name = release::project_of(&release.package)?;
        let project = self.project(&release.package, JUST_LISTED).await?;
        let mut versions: BTreeMap<_, Vec<&PublishedFile>> = BTreeMap::new();
        for file in project.files.iter().filter(|file| file.name != release.file) {
            if let Some(parts) =
                Distribution::parse(&file.name).filter(|parts| parts.project == name.as_str() && parts.kind != Kind::SourceZip)
            {
                versions.entry(parts.version).or_default().push(file);
            }
        }
        let others = versions.into_iter().filter_map(|(version, files)| {
            let file = most_alike(&files, release.file.as_str())?;
            let view = release::registry_view(file, file.size_bytes.unwrap_or_default(), release.registry.observed_at);
            let listing = Listing {
                file: file.clone(),
                version: version.clone(),
                source_distribution: None,
                wheel: None,
                newest: None,
                first_uploaded_at: None,
            };
            Some(OtherRelease {
                version: version.to_string(),
                order: version.cmp(&release.facts.version),
                is_prerelease: version.any_prerelease(),
                published_at: view.published_at,
                file: Listed { file: file.name.clone(), view, refusal: None, listing },
            })
        });
        Ok(ReleaseList { others: others.collect(), is_prerelease: release.facts.version.any_prerelease(), has_deleted: false })
    }

    async fn age_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        let Some(name) = dependency.name.parse().ok().filter(|_| dependency.place().is_empty()) else { return Ok(NameAge::Unlisted) };
        let project = self.index_for(&release.package).await?.project(&name, JUST_LISTED).await?;
        Ok(NameAge::of(project.files.iter().map(|file| file.uploaded_at)))
    }

    async fn install_scripts_of(
        &self,
        release: &Release<Facts>,
        published: &Contents,
        dependency: &Field,
    ) -> Result<Vec<String>, ListError> {
        self.scripts_of(release, published, dependency).await
    }

    fn attestation(facts: &Facts) -> Option<&Attestation> {
        facts.attestation.as_ref()
    }

    async fn commits(&self, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let wanted = self.wanted(release).await?;
        self.services.in_git(wanted, Self::attestation(&release.facts), self.later_repositories(release)).await
    }

    async fn wanted<'a>(&self, release: &'a Release<Facts>) -> Result<Wanted<'a>, ResolveError> {
        Ok(search::wanted(release, self.telling(release).await?).await)
    }

    async fn wanted_without_members<'a>(&self, release: &'a Release<Facts>) -> Wanted<'a> {
        search::wanted(release, Vec::new()).await
    }
}

/// Returns the file in `files`, the files of another release, that best corresponds to the inspected file `name`.
///
/// Files are ranked by extension, then by whether both or neither are platform-specific, and then by how much of the name's ending matches.
///
/// Only files that were uploaded within a day of the release's first file are considered, so that nobody can change the choice by adding a
/// file later.
fn most_alike<'a>(files: &[&'a PublishedFile], name: &str) -> Option<&'a PublishedFile> {
    let until = files.iter().filter_map(|file| file.uploaded_at).min().map(|first| first.plus(ONE_UPLOAD));
    let shared = |file: &&PublishedFile| file.name.as_str().bytes().rev().zip(name.bytes().rev()).take_while(|(a, b)| a == b).count();
    let is_of_kind =
        |file: &&PublishedFile| PythonPackaging.platform(file.name.as_str()).is_some() == PythonPackaging.platform(name).is_some();
    files
        .iter()
        .copied()
        .filter(|file| file.uploaded_at <= until)
        .max_by_key(|file| (shared(file).min(".whl".len()), is_of_kind(file), shared(file)))
}
