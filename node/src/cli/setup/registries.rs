//! Finds the registries of the user who runs `setup`. The packaged service has neither this user's environment nor this home folder.

use std::path::Path;

use quorate_manual::say;
use quorate_projects::settings::Registries;
use quorate_proto::PackageType;
use quorate_registries::{cargo, go, maven, npm, pypi, secret};
use url::Url;

/// Returns the registries that the settings files state. A node that runs as another user also gets those of this user's clients.
pub(super) async fn to_store(stated: &Registries, is_other_user: bool) -> Vec<(PackageType, Url)> {
    let mut all = if is_other_user { of_this_user().await } else { Vec::new() };
    for (kind, url) in stated.by_type() {
        all.retain(|(other, _)| *other != kind);
        all.extend(url.parse().map(|url| (kind, url)));
    }
    all
}

/// The addresses that the configuration can stand in for. It has no place for passwords and further indexes.
async fn of_this_user() -> Vec<(PackageType, Url)> {
    let (pypi, npm, cargo) =
        tokio::join!(pypi::default_index(None, Path::new("python3")), npm::default_registry(None), cargo::default_index(None));
    let found = [
        pypi.map(|indexes| (PackageType::Pypi, indexes.main, indexes.extra.is_empty())),
        npm.map(|address| (PackageType::Npm, address, true)),
        cargo.map(|address| (PackageType::Cargo, address, true)),
        go::default_proxy(None).await.map(|address| (PackageType::Golang, address, true)),
        maven::default_repository(None).await.map(|address| (PackageType::Maven, address, true)),
    ];
    let mut addresses = Vec::new();
    // `doctor` reports the clients that are missing.
    for (kind, address, is_alone) in found.into_iter().flatten() {
        if is_alone && secret::header(&address).is_none() {
            addresses.push((kind, address));
        } else {
            say!(
                "note: your {} registry has a password or further indexes, so it is not stored: configure it for the user `quorate-node` too",
                kind.as_str()
            );
        }
    }
    addresses
}
