//! Reads package registries: finds a release, downloads its file, and lists the package's other releases.
//!
//! Each ecosystem has one module that implements [`Registry`]. All except Go also implement [`PackageRegistry`]. [`Artifact`] wraps a
//! package of any of those ecosystems, so that the source comparison does not need to know which one it is.

mod artifact;
pub mod cargo;
pub mod fetch;
pub mod go;
pub mod maven;
pub mod npm;
pub mod pypi;
mod unpublished;
mod zip_time;

use std::path::Path;
use std::time::Duration;

use quorate_proto::result::{NotAttemptedReason, RegistryView};
use quorate_proto::{FileName, Purl};
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Currency;
use quorate_registries::{Download, RegistryError};
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::releases::{NameAge, ReleaseList};

pub use crate::error::ListError;
use crate::git::Wanted;
use crate::release::{ChoiceError, Release};
use crate::source::{Candidate, ResolveError};
pub use artifact::{Artifact, contents_of, read_contents};
pub(crate) use artifact::{ListedFile, contents_with_structure};

/// The cache policy for reading a registry page again. It accepts a copy that is up to an hour old, so that an inspection reuses the page
/// that [`Registry::list`] has just fetched.
pub const JUST_LISTED: Currency = Currency::Within(Duration::from_hours(1));

/// A client for one ecosystem's registry. Clones share cached state, such as the URL of the default registry.
pub trait Registry: Clone + Send + Sync + 'static {
    /// The registry's metadata about one published file, which is available without downloading the file.
    type Listing: Clone + Send + Sync + 'static;
    /// The ecosystem-specific data about a release, such as its repository URLs. It is read from the registry's metadata and from the
    /// downloaded file.
    type Facts: Send + Sync + 'static;

    /// Looks up a release in the registry and selects one of its files, without downloading it. Selects `file` if given, and otherwise the
    /// ecosystem's default file.
    fn list(&self, package: &Purl, file: Option<&FileName>) -> impl Future<Output = Result<Listed<Self::Listing>, ListError>> + Send;

    /// Returns the package URL under which rebuild attestations for `package` are recorded.
    ///
    /// Different ways to request one file must give the same URL. For example, Maven drops the qualifiers `classifier` and `type`.
    fn canonical_name(&self, package: &Purl) -> Purl {
        package.clone()
    }

    /// Downloads the file, or takes it from the cache, and verifies every checksum that the registry lists for it. `limit` is the maximum
    /// size in bytes.
    fn download(&self, listed: &Listed<Self::Listing>, limit: u64) -> impl Future<Output = Result<Download, RegistryError>> + Send;

    /// Reads the ecosystem-specific data about the release (`Facts`) from the downloaded file and the registry's metadata.
    ///
    /// An unreadable file gives default values instead of an error, because the comparison with the source later reports what is wrong with
    /// the file.
    fn facts(&self, listed: Listed<Self::Listing>, download: &Download) -> impl Future<Output = Self::Facts> + Send;

    /// Works like [`Self::facts`], but may leave out what only a rebuild needs.
    fn facts_for_comparison(&self, listed: Listed<Self::Listing>, download: &Download) -> impl Future<Output = Self::Facts> + Send {
        self.facts(listed, download)
    }

    /// Returns the reason why the downloaded file cannot be rebuilt, if there is one. Reasons that are known before the download are in
    /// [`Listed::refusal`] instead.
    fn refusal(_facts: &Self::Facts) -> Option<NotAttemptedReason> {
        None
    }
}

/// A registry to which publishers upload packages, unlike a Go proxy, which fetches them from git.
///
/// In such a registry, an attacker with a stolen token can publish code that is in no repository.
pub trait PackageRegistry: Registry {
    /// The ecosystem's rules for which files its packaging tools generate, and which code runs at installation.
    const PACKAGING: &'static dyn PackagingRules;
    /// Whether a rebuild can set the package's version itself, for projects whose committed manifest does not have the release's version.
    const STAMPS_VERSION: bool;
    /// Whether the registry always lists a package's releases. If not, the repository's tags suggest versions for [`Self::history_with`].
    const ALWAYS_LISTS_RELEASES: bool = true;

    /// Returns the URLs of the source repositories that the release's metadata names, most likely first.
    fn repositories(facts: &Self::Facts) -> &[String];

    /// Returns a reference to the release's provenance attestation, if the registry has one.
    fn attestation(_facts: &Self::Facts) -> Option<&Attestation> {
        None
    }

    /// Returns whether the registry's metadata says that the file has a provenance attestation.
    fn is_attested(_listing: &Self::Listing) -> bool {
        false
    }

    /// Returns a reference to the provenance attestation of a file that has not been downloaded, if the registry's metadata has one.
    fn listed_attestation(_listing: &Self::Listing) -> Option<Attestation> {
        None
    }

    /// Returns the scripts and dependencies that installers take from the registry's metadata, but that the manifest inside the package
    /// does not declare.
    fn only_indexed(_facts: &Self::Facts) -> &[Field] {
        &[]
    }

    /// Like [`Self::only_indexed`], for a registry whose metadata must be read again. `published` holds the files of the package.
    fn entry_fields(
        &self,
        release: &Release<Self::Facts>,
        _published: &Contents,
    ) -> impl Future<Output = Result<Vec<Field>, ListError>> + Send {
        std::future::ready(Ok(Self::only_indexed(&release.facts).to_vec()))
    }

    /// Lists the package's other releases, without downloading them.
    fn history(&self, release: &Release<Self::Facts>)
    -> impl Future<Output = Result<ReleaseList<Listed<Self::Listing>>, ListError>> + Send;

    /// Like [`Self::history`], for a registry whose list may leave out the versions in `known`.
    fn history_with(
        &self,
        release: &Release<Self::Facts>,
        _known: KnownVersions<'_>,
    ) -> impl Future<Output = Result<ReleaseList<Listed<Self::Listing>>, ListError>> + Send {
        self.history(release)
    }

    /// Looks up when the package that `dependency` refers to first appeared in the registry.
    fn age_of(&self, release: &Release<Self::Facts>, dependency: &Field) -> impl Future<Output = Result<NameAge, ListError>> + Send;

    /// Looks up what runs automatically once `dependency` is installed. `published` holds the files of the package that requires it.
    ///
    /// Nothing is reported for crates, because build scripts are too common there to be a risk signal.
    fn install_scripts_of(
        &self,
        _release: &Release<Self::Facts>,
        _published: &Contents,
        _dependency: &Field,
    ) -> impl Future<Output = Result<Vec<String>, ListError>> + Send {
        std::future::ready(Ok(Vec::new()))
    }

    /// Collects what is needed to search for the release's commit: its repository URLs, names, version and files.
    fn wanted<'a>(&self, release: &'a Release<Self::Facts>) -> impl Future<Output = Result<Wanted<'a>, ResolveError>> + Send;

    /// Collects what is needed to search for the release's commit, except for the package's files, so that the archive need not be read.
    fn wanted_without_members<'a>(&self, release: &'a Release<Self::Facts>) -> impl Future<Output = Wanted<'a>> + Send;

    /// Searches for the commit that the release was built from, and returns the possible commits, most likely first.
    ///
    /// Depending on the ecosystem, the repositories to search come from the release's metadata, its provenance or a later release.
    fn commits(&self, release: &Release<Self::Facts>) -> impl Future<Output = Result<Vec<Candidate>, ResolveError>> + Send;
}

/// A published file as the registry lists it, before it is downloaded.
#[derive(Clone, Debug)]
pub struct Listed<L> {
    /// The file's name.
    pub file: FileName,
    /// The file's URL, size, checksum and publication time, as the registry reported them.
    pub view: RegistryView,
    /// The reason why the file cannot be rebuilt, or `None` if the registry's metadata shows no such reason.
    pub refusal: Option<NotAttemptedReason>,
    /// The ecosystem-specific metadata of the file.
    pub listing: L,
}

/// Returns the error for a package that has no installable version in its registry.
fn no_release(package: &Purl) -> ListError {
    ChoiceError::NoVersion(Box::new(package.clone())).into()
}

/// Reads the hints in a downloaded file with the blocking function `read`.
///
/// An unreadable file gives the default: a rebuild then has no hints about how the file was packed, but can still be tried.
async fn hints<T: Default + Send + 'static, E>(path: &Path, read: impl FnOnce(&Path) -> Result<T, E> + Send + 'static) -> T {
    let path = path.to_owned();
    tokio::task::spawn_blocking(move || read(&path).unwrap_or_default()).await.unwrap_or_default()
}

/// The versions of a package that are known from other sources than its registry.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownVersions<'a> {
    /// The version that the user's project had pinned.
    pub pinned: Option<&'a str>,
    /// The versions that have a tag in the package's repository.
    pub tagged: &'a [String],
}
