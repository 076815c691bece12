//! Selects files of a Python release: wheels and source distributions.

mod facts;
mod names;
mod scm;
mod setuptools;

use pep440_rs::Version;
use quorate_proto::result::{NotAttemptedReason, RegistryView};
use quorate_proto::{FileName, Purl, Timestamp};
use quorate_registries::attestation::Attestation;
use quorate_registries::pypi::file_name::{Distribution, Kind, ProjectName};
use quorate_registries::pypi::project_name::normal_name;
use quorate_registries::pypi::simple::Project;
use quorate_registries::pypi::simple::PublishedFile;

use crate::release::ChoiceError;
pub use facts::{FactsError, Metadata, members_of, read_facts, sdist_facts, wheel_facts, wheel_members, wheel_needs};
pub(crate) use facts::{fields, wheel_metadata};
pub use names::Names;
pub use scm::{NotedCommit, ScmNotes};

/// The kinds of file that can be rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A wheel.
    Wheel,
    /// A source distribution.
    SourceDistribution,
}

/// Facts about how a published Python file was made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The release's version, parsed according to PEP 440.
    pub version: Version,
    /// The kind of file.
    pub target: Target,
    /// The metadata that was read from the published file.
    pub metadata: Metadata,
    /// The release's source distribution, unless that is the inspected file itself.
    pub source_distribution: Option<PublishedFile>,
    /// A file of the project's newest release, if there is a later release than this one.
    pub newest: Option<PublishedFile>,
    /// A reference to the publisher's attestations for the file, if the index has any.
    pub attestation: Option<Attestation>,
    /// When the release's first file was uploaded, if the index says so. Further files can be added at any time.
    pub first_uploaded_at: Option<Timestamp>,
}

/// Returns a reference to the file's attestations: their URL, and the SHA-256 by which they identify the file.
pub(crate) fn attestation(file: &PublishedFile) -> Option<Attestation> {
    Some(Attestation { url: file.provenance.clone()?, digest: file.sha256?.to_hex() })
}

/// Parses the version in a package URL as a PEP 440 version.
pub fn version_of(package: &Purl) -> Result<Version, ChoiceError> {
    let version = package.version().and_then(|version| version.parse().ok());
    version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))
}

/// Parses the name in a package URL as a Python project name.
pub fn project_of(package: &Purl) -> Result<ProjectName, ChoiceError> {
    package.name().parse().map_err(|_| ChoiceError::NoProject(Box::new(package.clone())))
}

/// Returns the files of the release `package`. A file whose name belongs to another project is skipped, even if this project's page lists
/// it.
pub fn files_of<'a>(project: &'a Project, package: &Purl) -> Result<Vec<&'a PublishedFile>, ChoiceError> {
    let (name, version) = (project_of(package)?, version_of(package)?);
    let belongs = |file: &&PublishedFile| {
        if let Some(distribution) = Distribution::parse(&file.name) {
            return distribution.project == name.as_str() && distribution.version == version;
        }
        // Legacy formats such as eggs and Windows installers also have names that begin with `PROJECT-VERSION`.
        let mut parts = file.name.as_str().split('-');
        let is_project = parts.next().is_some_and(|project| normal_name(project) == name.as_str());
        is_project && parts.next().and_then(|text| text.parse::<Version>().ok()).as_ref() == Some(&version)
    };
    Ok(project.files.iter().filter(belongs).collect())
}

/// Selects one of a release's files: `wanted` if given, and otherwise the pure-Python wheel, the source distribution or the first platform
/// wheel, in that order of preference.
pub fn choose<'a>(
    files: &[&'a PublishedFile],
    wanted: Option<&FileName>,
    package: &Purl,
    index: &str,
) -> Result<&'a PublishedFile, ChoiceError> {
    let unknown = || ChoiceError::UnknownVersion { package: Box::new(package.clone()), index: index.to_owned() };
    if let Some(wanted) = wanted {
        let known = || files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ");
        let unknown = || ChoiceError::UnknownFile { package: Box::new(package.clone()), file: wanted.clone(), known: known() };
        return files.iter().find(|file| file.name == *wanted).copied().ok_or_else(unknown);
    }
    let rank = |file: &&&PublishedFile| match Distribution::parse(&file.name).map(|distribution| distribution.kind) {
        Some(Kind::PureWheel) => 0,
        Some(Kind::SourceTar) => 1,
        Some(Kind::SourceZip) => 2,
        Some(Kind::PlatformWheel) => 3,
        None => 4,
    };
    files.iter().min_by_key(rank).copied().ok_or_else(unknown)
}

/// Returns the kind of distribution to build for the file `name`, or the reason why such a file cannot be rebuilt.
pub fn target_of(name: &FileName) -> Result<Target, NotAttemptedReason> {
    match Distribution::parse(name).map(|distribution| distribution.kind) {
        Some(Kind::PureWheel) => Ok(Target::Wheel),
        Some(Kind::SourceTar) => Ok(Target::SourceDistribution),
        Some(Kind::PlatformWheel) => Err(NotAttemptedReason::ForeignPlatform),
        Some(Kind::SourceZip) | None => Err(NotAttemptedReason::UnsupportedKind),
    }
}

/// Returns the names of the files that can be rebuilt.
///
/// If there are none, returns the first file, so that the release still gets an attestation that says why it was not rebuilt.
pub fn rebuildable<'a>(files: impl Iterator<Item = &'a PublishedFile>) -> Vec<FileName> {
    let (mut wanted, others): (Vec<_>, Vec<_>) = files.map(|file| file.name.clone()).partition(|name| target_of(name).is_ok());
    if wanted.is_empty() {
        wanted.extend(others.into_iter().next());
    }
    wanted
}

/// Returns the release's source distribution, unless it is the file named `than`.
pub fn source_distribution(files: &[&PublishedFile], than: &FileName) -> Option<PublishedFile> {
    let is_source = |file: &&&PublishedFile| Distribution::parse(&file.name).is_some_and(|d| d.kind == Kind::SourceTar);
    files.iter().filter(is_source).find(|file| file.name != *than).map(|file| (*file).clone())
}

/// Returns a pure-Python wheel of the release other than the file named `than`.
pub fn sibling_wheel(files: &[&PublishedFile], than: &FileName) -> Option<PublishedFile> {
    let is_wheel = |file: &&&PublishedFile| Distribution::parse(&file.name).is_some_and(|d| d.kind == Kind::PureWheel);
    files.iter().filter(is_wheel).find(|file| file.name != *than).map(|file| (*file).clone())
}

/// Returns a file of the newest release after `version`: its pure-Python wheel, or else its source distribution.
///
/// Stable releases are preferred to pre-releases. Files larger than `bytes_max` are skipped.
pub fn newest(project: &Project, version: &Version, bytes_max: u64) -> Option<PublishedFile> {
    let rank = |file: &PublishedFile| {
        let distribution = Distribution::parse(&file.name)?;
        let is_wheel = match distribution.kind {
            Kind::PureWheel => true,
            Kind::SourceTar => false,
            Kind::SourceZip | Kind::PlatformWheel => return None,
        };
        let is_small = file.size_bytes.is_none_or(|size| size <= bytes_max);
        (is_small && distribution.version > *version).then_some((!distribution.version.any_prerelease(), distribution.version, is_wheel))
    };
    let ranked = project.files.iter().filter_map(|file| Some((rank(file)?, file)));
    ranked.max_by(|(a, _), (b, _)| a.cmp(b)).map(|(_, file)| file.clone())
}

/// Returns the index's metadata about a file, in the form that a rebuild attestation records.
pub fn registry_view(file: &PublishedFile, size_bytes: u64, observed_at: Timestamp) -> RegistryView {
    RegistryView {
        url: file.url.to_string(),
        size_bytes,
        index_checksum: file.sha256,
        published_at: file.uploaded_at.map(Timestamp::whole_seconds),
        observed_at,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn project(names: &[&str]) -> Project {
        let file = |name: &&str| PublishedFile {
            name: name.parse().unwrap(),
            url: format!("https://registry.example/{name}").parse().unwrap(),
            sha256: None,
            size_bytes: None,
            uploaded_at: None,
            requires_python: None,
            provenance: None,
        };
        Project { files: names.iter().map(file).collect() }
    }

    fn chosen(names: &[&str], wanted: Option<&str>) -> Option<String> {
        let project = project(names);
        let package = Purl::pypi("demo", "1.0").unwrap();
        let files = files_of(&project, &package).unwrap();
        let wanted = wanted.map(|name| name.parse().unwrap());
        choose(&files, wanted.as_ref(), &package, "index").ok().map(|file| file.name.to_string())
    }

    #[test]
    fn the_wheel_for_every_platform_is_the_default_file() {
        let names = ["demo-1.0.tar.gz", "demo-1.0-cp311-cp311-win32.whl", "demo-1.0.0-py3-none-any.whl", "demo-1.1-py3-none-any.whl"];
        assert_eq!(chosen(&names, None).as_deref(), Some("demo-1.0.0-py3-none-any.whl"));
        assert_eq!(chosen(&names[..2], None).as_deref(), Some("demo-1.0.tar.gz"));
        assert_eq!(chosen(&names, Some("demo-1.0.tar.gz")).as_deref(), Some("demo-1.0.tar.gz"));
        assert_eq!(chosen(&names, Some("demo-1.1-py3-none-any.whl")), None);
        assert_eq!(chosen(&names[3..], None), None);
    }

    #[test]
    fn a_file_named_for_another_project_is_not_of_this_release() {
        let names = ["other-1.0-py3-none-any.whl", "other-1.0-py2.7.egg", "demo-1.0.tar.gz"];
        assert_eq!(chosen(&names, None).as_deref(), Some("demo-1.0.tar.gz"));
        assert_eq!(chosen(&names, Some(names[0])), None);
        assert_eq!(chosen(&names[..2], None), None);
    }

    #[test]
    fn the_newest_release_is_later_and_not_a_pre_release() {
        let names =
            ["demo-1.0.tar.gz", "demo-1.1.tar.gz", "demo-1.1-py3-none-any.whl", "demo-2.0rc1.tar.gz", "demo-3.0-cp311-cp311-win32.whl"];
        let newest = |version: &str| newest(&project(&names), &version.parse().unwrap(), 10).map(|file| file.name.to_string());
        assert_eq!(newest("1.0").as_deref(), Some("demo-1.1-py3-none-any.whl"));
        assert_eq!(newest("1.1").as_deref(), Some("demo-2.0rc1.tar.gz"));
        assert_eq!(newest("2.0"), None);
    }

    #[test]
    fn of_pinned_files_those_are_rebuilt_that_run_everywhere() {
        let files = |names: &[&str]| rebuildable(project(names).files.iter()).iter().map(ToString::to_string).collect::<Vec<_>>();
        let names = ["demo-1.0-cp311-cp311-win32.whl", "demo-1.0-py3-none-any.whl", "demo-1.0.tar.gz"];
        assert_eq!(files(&names), names[1..]);
        assert_eq!(files(&names[..1]), names[..1]);
        assert!(files(&[]).is_empty());
    }

    #[test]
    fn files_for_other_machines_are_not_attempted() {
        let target = |name: &str| target_of(&name.parse().unwrap());
        assert_eq!(target("demo-1.0-cp311-cp311-win32.whl"), Err(NotAttemptedReason::ForeignPlatform));
        assert_eq!(target("demo-1.0-py2.7.egg"), Err(NotAttemptedReason::UnsupportedKind));
        assert_eq!(target("demo-1.0.tar.gz"), Ok(Target::SourceDistribution));
    }
}
