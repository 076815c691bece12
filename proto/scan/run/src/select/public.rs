//! Decides which of a project's releases may be named to a service that is not their registry.

use quorate_lockfile::Entry;
use quorate_proto::{PackageType, Purl};
use quorate_registries::{go, private};

use super::project::Packages;

pub(crate) fn is_public(entry: &Entry) -> bool {
    entry.privacy().is_none() && !entry.may_be_private()
}

/// Returns the releases that neither the project nor this machine's npm or Go settings take for private.
pub async fn public_releases(packages: Packages) -> Vec<Purl> {
    let has_modules = packages.keys().any(|package| package.kind() == Some(PackageType::Golang));
    let go_settings = if has_modules { go::Settings::of_this_machine().await } else { go::Settings::default() };
    let is_private_module = |package: &Purl| package.kind() == Some(PackageType::Golang) && go_settings.is_private(&package.path());
    let is_public_here = |package: &Purl| !private::has_other_registry(package) && !is_private_module(package);
    let public = packages.into_iter().filter(|(package, entries)| is_public_here(package) && entries.iter().any(is_public));
    public.map(|(package, _)| package).collect()
}
