//! Reads package registries: finds a release, downloads its file, and lists the releases before it.
//!
//! Each ecosystem has one module that implements [`Registry`]. All except Go also implement [`PackageRegistry`], and [`Artifact`] hides
//! their differences from the source comparison.

mod artifact;
pub mod cargo;
pub mod fetch;
pub mod go;
pub mod maven;
pub mod npm;
pub mod pypi;

use std::time::Duration;

use quorate_proto::result::{NotAttemptedReason, RegistryView};
use quorate_proto::{FileName, Purl};
use quorate_registries::address::AddressError;
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Currency;
use quorate_registries::{Download, RegistryError};
use quorate_rules::contents::{Field, PackagingRules};
use quorate_rules::releases::{NameAge, ReleaseList};

use crate::git::Wanted;
use crate::release::{ChoiceError, Release};
use crate::source::{Candidate, ResolveError};
pub use artifact::Artifact;
pub(crate) use artifact::ListedFile;

/// Accepts the cached page that [`Registry::list`] fetched earlier in the same inspection.
pub const JUST_LISTED: Currency = Currency::Within(Duration::from_hours(1));

/// Reads one ecosystem's registry. Clones share what they have learned.
pub trait Registry: Clone + Send + Sync + 'static {
    /// What the registry's page says about one file.
    type Listing: Clone + Send + Sync + 'static;
    /// What the page and the published bytes say about a release.
    type Facts: Send + Sync + 'static;

    /// Chooses the published file from the registry's page, without downloading it.
    fn list(&self, package: &Purl, file: Option<&FileName>) -> impl Future<Output = Result<Listed<Self::Listing>, ListError>> + Send;

    /// The package URL under which results are recorded. It must not depend on how the file was asked for.
    fn canonical_name(&self, package: &Purl) -> Purl {
        package.clone()
    }

    /// Downloads the file, or takes it from the cache, and checks it against every checksum on the page.
    fn download(&self, listed: &Listed<Self::Listing>, limit: u64) -> impl Future<Output = Result<Download, RegistryError>> + Send;

    /// Reads the facts from the published bytes. An unreadable file gives default facts, because the comparison reports what is wrong.
    fn facts(&self, listed: Listed<Self::Listing>, download: &Download) -> impl Future<Output = Self::Facts> + Send;

    /// Why the file cannot be rebuilt, if only its facts show that.
    fn refusal(_facts: &Self::Facts) -> Option<NotAttemptedReason> {
        None
    }
}

/// A registry that accepts uploads, so that a stolen token is enough to publish code that is in no repository.
pub trait PackageRegistry: Registry {
    /// What the ecosystem's packaging tools write, and what its installers run.
    const PACKAGING: &'static dyn PackagingRules;
    /// Whether a build can give the package another version than its manifest states.
    const STAMPS_VERSION: bool;

    /// The repositories that a release names, the best first.
    fn repositories(facts: &Self::Facts) -> &[String];

    /// The publisher's provenance of a release, if the registry has any.
    fn attestation(_facts: &Self::Facts) -> Option<&Attestation> {
        None
    }

    /// Whether the registry's page announces provenance for a file.
    fn is_attested(_listing: &Self::Listing) -> bool {
        false
    }

    /// The address of a file's provenance, if the registry's page has it.
    fn listed_attestation(_listing: &Self::Listing) -> Option<Attestation> {
        None
    }

    /// The fields that installers take from the registry's entry, although the package's own manifest lacks them.
    fn only_indexed(_facts: &Self::Facts) -> &[Field] {
        &[]
    }

    /// Lists the package's other releases, without downloading them.
    fn history(&self, release: &Release<Self::Facts>)
    -> impl Future<Output = Result<ReleaseList<Listed<Self::Listing>>, ListError>> + Send;

    /// Finds out how long the registry has had the package that a dependency installs.
    fn age_of(&self, release: &Release<Self::Facts>, dependency: &Field) -> impl Future<Output = Result<NameAge, ListError>> + Send;

    /// Describes a release to the search for its commit.
    fn wanted<'a>(&self, release: &'a Release<Self::Facts>) -> impl Future<Output = Result<Wanted<'a>, ResolveError>> + Send;

    /// Describes a release without its files, which saves reading the archive.
    fn wanted_without_members<'a>(&self, release: &'a Release<Self::Facts>) -> impl Future<Output = Wanted<'a>> + Send;

    /// Searches the repositories that the release, its provenance or a later release names. Returns the best commit first.
    fn commits(&self, release: &Release<Self::Facts>) -> impl Future<Output = Result<Vec<Candidate>, ResolveError>> + Send;
}

/// One published file in a registry's list.
#[derive(Clone, Debug)]
pub struct Listed<L> {
    /// The file's name.
    pub file: FileName,
    /// The registry's entry, as the node saw it.
    pub view: RegistryView,
    /// Why the node does not rebuild the file. `None` if it does.
    pub refusal: Option<NotAttemptedReason>,
    /// Further details for the ecosystem's own use.
    pub listing: L,
}

/// Why the published file could not be chosen.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    /// The registry has no such file or version.
    #[error("cannot choose the published file")]
    Choice(#[from] ChoiceError),
    /// The file cannot be downloaded, and the registry states no SHA-256 for it. A result must name a digest, so there can be
    /// no result.
    #[error("no digest of {url} is known, because its index states no SHA-256 and the file was not downloaded: {why}")]
    NoDigest {
        /// The file.
        url: String,
        /// Why the file was not downloaded.
        why: String,
    },
    /// Go's settings keep the module away from the proxy.
    #[error("{0} is private by GOPRIVATE or GONOPROXY, so the proxy is not asked: name its own with `?repository_url=`")]
    Private(String),
    /// No registry address is known.
    #[error("cannot find the registry's address")]
    Address(#[from] AddressError),
    /// The registry failed.
    #[error("the registry failed")]
    Registry(#[from] RegistryError),
}

impl ListError {
    /// Whether the registry failed or is unknown, as opposed to answering that it does not have the package.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Registry(error) => !matches!(error, RegistryError::NotFound { .. }),
            Self::Address(_) => true,
            Self::Choice(_) | Self::NoDigest { .. } | Self::Private(_) => false,
        }
    }
}

/// The error for a package of which the registry lists no version that a client would install.
fn no_release(package: &Purl) -> ListError {
    ChoiceError::NoVersion(Box::new(package.clone())).into()
}
