//! Lists the files of a Python release, finds those that a scan checks although this machine would not install them, and finds the
//! release that an installer may take in its place.
//!
//! See `docs/reference/scan.md`, section "Platforms".

use std::collections::BTreeSet;

use pep440_rs::Version;
use quorate_proto::{Digest, FileName, Purl};
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::{Distribution, Kind};
use quorate_registries::pypi::simple::PublishedFile;
use quorate_rules::contents::PackagingRules as _;
use quorate_rules::packaging::pypi::PythonPackaging;
use quorate_rules::releases::{ONE_UPLOAD, SETTLED};

use super::{PypiIndex, release};
use crate::registry::ListError;

/// What an index lists for one release.
#[derive(Debug)]
pub struct PythonListing {
    /// The name and SHA-256 of each file. Files for which the index lists no SHA-256 are left out.
    pub files: Vec<(FileName, Digest)>,
    /// The release's highest local version, such as `1.0+cpu` for `1.0`. Installers prefer it for the requirement `==1.0`.
    pub local_version: Option<String>,
    /// The files that arrived late, or of which the previous release had no counterpart.
    pub unusual: BTreeSet<Digest>,
}

impl PypiIndex {
    /// Lists the files of a release.
    pub async fn listing(&self, package: &Purl) -> Result<PythonListing, ListError> {
        let project = self.index_for(package).await?.project(&release::project_of(package)?, Currency::Now).await?;
        let own = release::files_of(&project, package)?;
        Ok(PythonListing {
            files: own.iter().filter_map(|file| Some((file.name.clone(), file.sha256?))).collect(),
            local_version: local_version(package, &project.files),
            unusual: unusual_files(&own, &project.files),
        })
    }
}

fn local_version(package: &Purl, all: &[PublishedFile]) -> Option<String> {
    let own: Version = package.version()?.parse().ok()?;
    let local = all.iter().filter_map(|file| Distribution::parse(&file.name)).map(|parts| parts.version).filter(Version::is_local);
    local.filter(|version| version.clone().without_local() == own).max().map(|version| version.to_string())
}

fn unusual_files(own: &[&PublishedFile], all: &[PublishedFile]) -> BTreeSet<Digest> {
    let Some(version) = own.iter().find_map(|file| version_of(file)) else { return BTreeSet::new() };
    let first_upload = own.iter().filter_map(|file| file.uploaded_at).min();
    // An attacker may have uploaded the most recent releases too.
    let is_settled = |file: &&PublishedFile| file.uploaded_at.zip(first_upload).is_none_or(|(at, own)| at.plus(SETTLED) <= own);
    let settled = || all.iter().filter(is_settled);
    let previous = settled().filter_map(version_of).filter(|other| *other < version).max();
    let usual: BTreeSet<_> = settled().filter(|file| version_of(file) == previous).map(machines).collect();
    let is_late = |file: &PublishedFile| file.uploaded_at > first_upload.map(|first| first.plus(ONE_UPLOAD));
    let is_unusual = |file: &PublishedFile| is_late(file) || (previous.is_some() && !usual.contains(&machines(file)));
    own.iter().filter(|file| version_of(file).is_some() && is_unusual(file)).filter_map(|file| file.sha256).collect()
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
