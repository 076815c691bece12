//! The registries that count as the public ones on this machine: those that its clients use when a project names none.

use std::path::Path;

use quorate_lockfile::project::Item;
use quorate_proto::PackageType;

use crate::{npm, pypi};

/// The addresses of these registries. A client is asked only if the answer can change how a package of its kind is treated.
pub async fn for_items(items: &[Item]) -> Vec<String> {
    let names_one = |kind: PackageType| {
        items.iter().filter_map(|Item { entry, .. }| Some((entry, entry.purl.as_ref().filter(|purl| purl.kind() == Some(kind))?))).any(
            |(entry, purl)| {
                entry.may_be_private()
                    || entry.has_doubtful_proxy()
                    || entry.other_index().or(entry.other_host()).or(purl.qualifier("repository_url")).is_some()
            },
        )
    };
    let (mut mirrors, python) = (Vec::new(), Path::new("python3"));
    if names_one(PackageType::Pypi) {
        let (configured, built_in) = tokio::join!(pypi::default_index(None, python), pypi::built_in(python));
        mirrors.extend(configured.map(|indexes| indexes.main.into()).into_iter().chain(built_in));
    }
    if names_one(PackageType::Npm) {
        mirrors.extend(npm::default_registry(None).await.map(String::from));
    }
    mirrors
}
