//! Finds the build environment that Debian's builder recorded: its `.buildinfo` file, and suites that have its versions.
//!
//! A `.buildinfo` only chooses among packages that the archive has signed, so its own signature is not checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::result::Phase;
use quorate_registries::{Http, RegistryError};
use url::Url;

use crate::build_dir::{BuildError, Failure};
use crate::debian_archive::Suite;
use crate::debian_archive::address::below;
use crate::debian_archive::index::Binary;
use crate::debian_archive::snapshot::{OF_THE_PAST, Snapshots, Wanted};
use crate::ecosystems::deb::proxy::OpenSuites;
use crate::ecosystems::deb::release::{self, BUILDINFO_BYTES_MAX, BuildInfo, OpenSuite};
use crate::proxy::describe;

/// Most suites of the past whose index is read for one build. Debian's largest index has 10 MiB.
const SEARCHED_MAX: usize = 48;
/// Most missing versions that a failure names.
const NAMED_MAX: usize = 8;
/// The package whose version tells the state of a whole suite.
const LANDMARK: &str = "base-files";
const ACCEPT: &str = "*/*";

/// Fetches the `.buildinfo` that lists `binary` from a service with the folder `buildinfo-pool`. `None` if it has none.
pub async fn buildinfo(service: &Url, binary: &Binary, http: &Http) -> Result<Option<BuildInfo>, RegistryError> {
    let source = binary.source.as_str();
    let prefix: String = source.chars().take(if source.starts_with("lib") { 4 } else { 1 }).collect();
    for architectures in architectures(&binary.architecture) {
        let name = format!("{}{architectures}.buildinfo", release::buildinfo_stem(binary));
        let url = below(service, &["buildinfo-pool", &prefix, source, &name]);
        let body = match http.bytes(&url, ACCEPT, OF_THE_PAST, BUILDINFO_BYTES_MAX).await {
            Err(error) if !error.is_temporary() => continue,
            // Building with other versions because a service is busy would give another result than other nodes get.
            other => other?,
        };
        if !String::from_utf8_lossy(&body.bytes).contains("Installed-Build-Depends:") {
            http.forget(&url, ACCEPT).await;
            return Err(RegistryError::Unreadable { url: Box::new(url), reason: "it is not a .buildinfo file".to_owned() });
        }
        if let Some(found) = release::read_buildinfo(&body.bytes, binary) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The pool names a file after all that its build made. Debian's builders make one architecture, and maintainers upload several.
fn architectures(own: &str) -> [String; 4] {
    let both = format!("all-{}", release::machine());
    [own.to_owned(), format!("{own}-source"), format!("{both}-source"), both]
}

/// Adds suites of the past until every recorded version is in one. The suite that is most like the recorded system comes first.
pub async fn complete(suites: &mut OpenSuites, buildinfo: &BuildInfo, snapshots: Option<&Snapshots>) -> Result<(), BuildError> {
    let mut search = Search { missing: buildinfo.packages.clone(), recorded: &buildinfo.packages, searched: Vec::new(), suites };
    for opened in &search.suites.all {
        search.missing.retain(|name, version| !has(opened, name, version));
    }
    if let Some(snapshots) = snapshots {
        search.in_the_past(snapshots, buildinfo).await.map_err(|error| BuildError::Registry(describe(&error)))?;
    }
    if !search.missing.is_empty() {
        let named: Vec<String> = search.missing.iter().take(NAMED_MAX).map(|(name, version)| format!("{name} {version}")).collect();
        let searched = if snapshots.is_some() { "the suite or its snapshots" } else { "the suite, and no snapshot archive is configured" };
        let summary = format!("{} versions of the .buildinfo are not in {searched}: {}", search.missing.len(), named.join(", "));
        return Err(Failure::found(Phase::Fetch, summary).into());
    }
    // The root is made from the first suite. Packages cannot be downgraded across years.
    let is_like = |opened: &OpenSuite| {
        !opened.suite.name.contains('-') && buildinfo.packages.get(LANDMARK).is_some_and(|version| has(opened, LANDMARK, version))
    };
    if let Some(at) = suites.all.iter().position(is_like) {
        suites.all[..=at].rotate_right(1);
    }
    Ok(())
}

fn has(opened: &OpenSuite, name: &str, version: &str) -> bool {
    opened.packages.iter().any(|binary| binary.package == name && binary.version == version)
}

struct Search<'a> {
    suites: &'a mut OpenSuites,
    recorded: &'a BTreeMap<String, String>,
    missing: BTreeMap<String, String>,
    searched: Vec<Suite>,
}

impl Search<'_> {
    async fn in_the_past(&mut self, snapshots: &Snapshots, buildinfo: &BuildInfo) -> Result<(), RegistryError> {
        let releases: Vec<String> = self.suites.all.iter().take(1).map(|opened| opened.suite.name.clone()).collect();
        // The day of the build has nearly all versions, which saves a request for each.
        for suite in buildinfo.built_at.map_or_default(|moment| snapshots.at(moment, &releases)) {
            self.look_in(suite).await?;
        }
        while let Some((package, version)) = self.missing.first_key_value().map(|(name, version)| (name.clone(), version.clone())) {
            let wanted = Wanted { package: &package, version: &version, architecture: release::machine() };
            for suite in snapshots.first_with(wanted, &releases, &self.suites.http).await?.into_iter().flatten() {
                if self.missing.contains_key(&package) {
                    self.look_in(suite).await?;
                }
            }
            if self.missing.contains_key(&package) {
                break;
            }
        }
        Ok(())
    }

    /// Adds a suite if it has a missing version. The build sees only the recorded packages of it.
    async fn look_in(&mut self, suite: Suite) -> Result<(), RegistryError> {
        if self.missing.is_empty() || self.searched.len() >= SEARCHED_MAX || self.searched.contains(&suite) {
            return Ok(());
        }
        let OpenSuites { http, cache, .. } = &*self.suites;
        let mut opened = match OpenSuite::read(&suite, &release::index_name(None), OF_THE_PAST, (http, cache), |_| None).await {
            Ok(Some(opened)) => opened,
            Ok(None) => return Ok(()),
            Err(error) if error.is_temporary() => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "cannot use this snapshot; its key may be missing from the keyring");
                return Ok(());
            }
        };
        self.searched.push(suite);
        let recorded = opened.packages.iter().filter(|binary| self.recorded.get(&binary.package) == Some(&binary.version));
        opened.packages = Arc::new(recorded.cloned().collect());
        let before = self.missing.len();
        self.missing.retain(|name, version| !has(&opened, name, version));
        if self.missing.len() < before {
            self.suites.all.push(opened);
        }
        Ok(())
    }
}
