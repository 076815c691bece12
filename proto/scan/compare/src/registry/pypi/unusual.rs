//! Finds the files of a Python release that a scan checks although this machine would not install them, and the
//! releases that an installer may take in its place.
//!
//! SPEC cli: The target.

use std::collections::BTreeSet;

use pep440_rs::Version;
use quorate_proto::{Digest, Purl};
use quorate_registries::pypi::file_name::{Distribution, Kind};
use quorate_registries::pypi::simple::PublishedFile;
use quorate_rules::contents::PackagingRules as _;
use quorate_rules::packaging::pypi::PythonPackaging;
use quorate_rules::releases::{ONE_UPLOAD, SETTLED};

use super::{PypiIndex, release};
use crate::registry::{JUST_LISTED, ListError};

impl PypiIndex {
    /// Returns the highest local version of the release, such as `1.0+cpu` for `1.0`. Installers prefer it for the requirement `==1.0`.
    pub(crate) async fn local_version(&self, package: &Purl) -> Result<Option<String>, ListError> {
        let project = self.index_for(package).await?.project(&release::project_of(package)?, JUST_LISTED).await?;
        let own = package.version().and_then(|version| version.parse::<Version>().ok());
        let local =
            project.files.iter().filter_map(|file| Distribution::parse(&file.name)).map(|parts| parts.version).filter(Version::is_local);
        Ok(local.filter(|version| Some(version.clone().without_local()) == own).max().map(|version| version.to_string()))
    }

    /// Returns the digests of the release's files that arrived late, or of which the previous release had no counterpart.
    pub(crate) async fn unusual_files(&self, package: &Purl) -> Result<BTreeSet<Digest>, ListError> {
        let project = self.index_for(package).await?.project(&release::project_of(package)?, JUST_LISTED).await?;
        let own = release::files_of(&project, package)?;
        let Some(version) = own.iter().find_map(|file| version_of(file)) else { return Ok(BTreeSet::new()) };
        let first_upload = own.iter().filter_map(|file| file.uploaded_at).min();
        // An attacker may have uploaded the most recent releases too.
        let is_settled = |file: &&PublishedFile| file.uploaded_at.zip(first_upload).is_none_or(|(at, own)| at.plus(SETTLED) <= own);
        let settled = || project.files.iter().filter(is_settled);
        let previous = settled().filter_map(version_of).filter(|other| *other < version).max();
        let usual: BTreeSet<_> = settled().filter(|file| version_of(file) == previous).map(machines).collect();
        let is_late = |file: &PublishedFile| file.uploaded_at > first_upload.map(|first| first.plus(ONE_UPLOAD));
        let is_unusual = |file: &&PublishedFile| is_late(file) || (previous.is_some() && !usual.contains(&machines(file)));
        Ok(own.into_iter().filter(|file| version_of(file).is_some()).filter(is_unusual).filter_map(|file| file.sha256).collect())
    }
}

/// Returns the version of a wheel or a `.tar.gz` file.
fn version_of(file: &PublishedFile) -> Option<Version> {
    Distribution::parse(&file.name).filter(|parts| parts.kind != Kind::SourceZip).map(|parts| parts.version)
}

/// Returns the operating system and the processor of a compiled wheel, or the Python tag of a pure one. It is `None` for other files.
///
/// Compiled wheels for a new version of Python appear every year, so their version is left out.
fn machines(file: &PublishedFile) -> Option<String> {
    let name = file.name.as_str();
    match PythonPackaging.platform(name) {
        Some(platform) => platform.split_once('-').map(|(_, machine)| machine.to_owned()),
        None => name.strip_suffix(".whl")?.rsplit('-').nth(2).map(str::to_owned),
    }
}
