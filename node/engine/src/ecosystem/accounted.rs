//! The trait through which other programs ask an ecosystem about earlier releases. The engine itself uses `quorate-inspect` for that.

use quorate_inspect::git::Wanted;
use quorate_inspect::registry::{ListError, Listed, PackageRegistry};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, ResolveError};
use quorate_proto::account::Conclusion;
use quorate_proto::result::Assist;
use quorate_registries::attestation::Attestation;
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::differences::DifferenceWeight;
use quorate_rules::releases::{NameAge, ReleaseList};

use super::{Ecosystem, Equipment, PackageEcosystem};
use crate::build_dir::BuildError;

/// An ecosystem in which one token is enough to upload. Its releases are held against their repository and their predecessors.
pub trait Accounted: Ecosystem<Listing: Clone> {
    /// What its packing tools write.
    const PACKER: &'static dyn PackagingRules;
    /// Whether its builds can give a source another version than the manifest has.
    const STAMPS_VERSION: bool;

    /// The repositories that a release names, best first.
    fn repositories(facts: &Self::Facts) -> &[String];

    /// Lists the package's other releases. Downloads none of them.
    fn history(&self, release: &Release<Self::Facts>)
    -> impl Future<Output = Result<ReleaseList<Listed<Self::Listing>>, ListError>> + Send;

    /// Since when the registry has had the package that a dependency of the release installs.
    fn age_of(&self, _release: &Release<Self::Facts>, _dependency: &Field) -> impl Future<Output = Result<NameAge, ListError>> + Send {
        async { Ok(NameAge::Undated) }
    }

    /// Whether the registry has provenance for a file.
    fn is_attested(_listing: &Self::Listing) -> bool {
        false
    }

    /// The address of a file's provenance, if the registry's page has it.
    fn listed_attestation(_listing: &Self::Listing) -> Option<Attestation> {
        None
    }

    /// The fields that installers take from the registry's entry, and that the file's own manifest lacks.
    fn only_indexed(_facts: &Self::Facts) -> &[Field] {
        &[]
    }

    /// The weight of the differences, if a file differs from its rebuild only as other versions of the build tools would make it.
    fn weight_of_other_tools(_published: &Contents, _rebuilt: &Contents, _assists: &[Assist]) -> Option<DifferenceWeight> {
        None
    }

    /// The conclusion that follows from [`Self::weight_of_other_tools`]. The engine does not call it.
    #[doc(hidden)]
    fn of_other_tools(published: &Contents, rebuilt: &Contents, assists: &[Assist]) -> Option<Conclusion> {
        Self::weight_of_other_tools(published, rebuilt, assists).map(quorate_rules::judge::steps::of_weight)
    }

    /// Whether the node can get the environment that a commit names for a file which it has refused as being for another platform.
    fn equipment(&self, _: &Release<Self::Facts>, _: &Candidate) -> impl Future<Output = Result<Equipment, BuildError>> + Send {
        async { Ok(Equipment::Unnamed) }
    }

    /// Describes a release to the search in repositories.
    fn wanted<'a>(&self, release: &'a Release<Self::Facts>) -> impl Future<Output = Result<Wanted<'a>, ResolveError>> + Send;

    /// The same without the members. An ecosystem need not read the release's archive for it.
    fn wanted_without_members<'a>(
        &self,
        release: &'a Release<Self::Facts>,
    ) -> impl Future<Output = Result<Wanted<'a>, ResolveError>> + Send {
        async move { Ok(Wanted { members: Vec::new(), ..self.wanted(release).await? }) }
    }
}

impl<E: PackageEcosystem> Accounted for E {
    const PACKER: &'static dyn PackagingRules = E::Reader::PACKAGING;
    const STAMPS_VERSION: bool = E::Reader::STAMPS_VERSION;

    fn repositories(facts: &Self::Facts) -> &[String] {
        E::Reader::repositories(facts)
    }

    async fn history(&self, release: &Release<Self::Facts>) -> Result<ReleaseList<Listed<Self::Listing>>, ListError> {
        self.reader().history(release).await
    }

    async fn age_of(&self, release: &Release<Self::Facts>, dependency: &Field) -> Result<NameAge, ListError> {
        self.reader().age_of(release, dependency).await
    }

    fn is_attested(listing: &Self::Listing) -> bool {
        E::Reader::is_attested(listing)
    }

    fn listed_attestation(listing: &Self::Listing) -> Option<Attestation> {
        E::Reader::listed_attestation(listing)
    }

    fn only_indexed(facts: &Self::Facts) -> &[Field] {
        E::Reader::only_indexed(facts)
    }

    fn weight_of_other_tools(published: &Contents, rebuilt: &Contents, assists: &[Assist]) -> Option<DifferenceWeight> {
        <E as PackageEcosystem>::weight_of_other_tools(published, rebuilt, assists)
    }

    async fn equipment(&self, release: &Release<Self::Facts>, candidate: &Candidate) -> Result<Equipment, BuildError> {
        PackageEcosystem::equipment(self, release, candidate).await
    }

    async fn wanted<'a>(&self, release: &'a Release<Self::Facts>) -> Result<Wanted<'a>, ResolveError> {
        self.reader().wanted(release).await
    }
}
