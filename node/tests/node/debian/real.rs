//! Real Debian packages, rebuilt in a real Debian system. A case is skipped with a message if the archive cannot be reached
//! or lacks a file, or if mmdebstrap is not installed.

use std::collections::BTreeMap;

use quorate_node::archive::debian::Debian;
use quorate_node::archive::{OF_THE_HOUR, Suite, index};
use quorate_node::attest::Finding;
use quorate_node::deb::fetch::fetch;
use quorate_node::deb::plan::{Attempt, Parts, Versions, plan};
use quorate_node::deb::proxy::OpenSuites;
use quorate_node::deb::release::{Facts, OpenSuite, index_name, machine};
use quorate_node::environment::Inventory;
use quorate_node::pipeline::{Disposition, Engine};
use quorate_node::sandbox::{Limits, Sandbox};
use quorate_node::workshop::{BuildError, Tools, Workshop};
use quorate_proto::Digest;
use quorate_proto::result::{EnvironmentClass, FoundBy, Outcome, Phase, SourceKind};
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use quorate_registries::traffic::Fetched;

use super::archive::native;
use super::roots::{can_make_roots, roots};
use super::{config, rebuild};

/// Small packages for all machines, the fastest first.
const SMALL: [&str; 5] = [
    "kernel-wedge@2.106~deb12u1",
    "distro-info-data@0.58%2Bdeb12u7",
    "debootstrap@1.0.128%2Bnmu2%2Bdeb12u2",
    "debian-archive-keyring@2023.3%2Bdeb12u2",
    "ca-certificates@20230311%2Bdeb12u1",
];

/// Rebuilds a package. `None`, with a message, if the archive cannot be reached or lacks a file.
async fn of_archive(engine: &Engine, package: &str) -> Option<Finding> {
    let finding = match rebuild(engine, &format!("pkg:deb/debian/{package}?distro=bookworm")).await {
        Ok(finding) => finding,
        Err(error) => {
            let is_known = matches!(error.disposition(), Disposition::Retry) || format!("{error:?}").contains("UnknownVersion");
            assert!(is_known, "{package}: {error:?}");
            eprintln!("SKIPPED {package}: {error}, {:?}", std::error::Error::source(&error).map(ToString::to_string));
            return None;
        }
    };
    // An accusation has the same outcome as a source that the mirror lacks.
    assert!(finding.account.as_ref().is_none_or(|account| !account.conclusion.accuses()), "{package} is accused: {:?}", finding.account);
    if matches!(finding.outcome, Outcome::ArtifactUnavailable { .. } | Outcome::SourceUnavailable { .. }) {
        eprintln!("SKIPPED {package}: the mirror lacks a file: {:?}", finding.outcome);
        return None;
    }
    Some(finding)
}

#[tokio::test]
#[ignore = "foreign: the Debian archive"]
async fn five_small_packages_are_rebuilt_to_the_byte() {
    if !can_make_roots() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let engine = Engine::new(config(folder.path(), roots())).unwrap();
    let mut inventories = BTreeMap::new();
    for package in SMALL {
        let Some(finding) = of_archive(&engine, package).await else { continue };
        assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{package}: {:?}", finding.outcome);
        eprintln!("{package}: identical, {:?}, {:?}", finding.seconds, finding.fetched);
        assert_eq!(finding.registry.index_checksum, Some(finding.published));
        let source = finding.source.as_ref().unwrap();
        assert_eq!((source.kind, source.found_by), (SourceKind::SourceArchive, FoundBy::Archive));
        assert_eq!(finding.environment.class, EnvironmentClass::Rootfs);
        let inventory = Inventory::parse(&finding.blobs[0]).unwrap();
        assert_eq!(inventory.environment(), finding.environment);
        assert!(inventory.packages.iter().any(|package| package.name == "debhelper"), "build requirements are in the inventory");
        let provenance = &finding.provenance.as_ref().unwrap().predicate.build_definition;
        let names: Vec<_> = provenance.resolved_dependencies.iter().map(|one| one.name.as_str()).collect();
        assert!(names.contains(&"InRelease") && names.iter().any(|name| name.starts_with("debhelper_")), "{names:?}");
        assert_eq!(finding.violations, [""; 0]);
        assert_eq!(finding.assists[0].name, "suite-as-it-is");
        inventories.insert(package, (finding.published, inventory));
    }
    assert!(!inventories.is_empty(), "no package was rebuilt");
    if let Some((published, inventory)) = inventories.get(SMALL[0]) {
        let again = rebuild(&engine, &format!("pkg:deb/debian/{}", SMALL[0])).await.unwrap();
        assert_eq!((again.published, again.fetched), (*published, Fetched::default()));
        with_the_versions_of(*published, inventory).await;
    }
}

#[tokio::test]
#[ignore = "foreign: the Debian archive"]
async fn a_binary_only_rebuild_has_the_changelog_of_the_published_package() {
    if !can_make_roots() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let engine = Engine::new(config(folder.path(), roots())).unwrap();
    let Some(finding) = of_archive(&engine, "libxstring-perl@0.005-2%2Bb1").await else { return };
    let name = format!("pkg:deb/debian/libxstring-perl@0.005-2%2Bb1?arch={}", machine());
    assert_eq!(finding.package.to_string(), name);
    let assists: Vec<_> = finding.assists.iter().map(|assist| (assist.name.as_str(), assist.value.as_str())).collect();
    assert!(assists.contains(&("binary-only-changelog", "0.005-2+b1")), "{assists:?}");
    // The compiler of today's suite may give other code.
    match &finding.outcome {
        Outcome::Identical { .. } | Outcome::Equivalent { .. } => {}
        Outcome::Different { differences, .. } => {
            assert!(differences.members.iter().all(|one| !one.member.contains("changelog")), "{differences:?}");
        }
        other => panic!("{other:?}"),
    }
}

/// Rebuilds the package again, with a `.buildinfo` that names the versions of an inventory.
async fn with_the_versions_of(published: Digest, inventory: &Inventory) {
    let folder = tempfile::tempdir().unwrap();
    let installed: Vec<_> = inventory.packages.iter().map(|package| format!(" {} (= {})", package.name, package.version)).collect();
    let text = format!(
        "Format: 1.0\nSource: kernel-wedge\nChecksums-Sha256:\n {} 1 kernel-wedge_2.106~deb12u1_all.deb\nInstalled-Build-Depends:\n{}\n",
        published.to_hex(),
        installed.join(",\n")
    );
    std::fs::write(folder.path().join("kernel-wedge_2.106~deb12u1_all.buildinfo"), text).unwrap();
    let mut config = config(folder.path(), roots());
    config.deb.buildinfo_dir = Some(folder.path().into());
    let finding = rebuild(&Engine::new(config).unwrap(), &format!("pkg:deb/debian/{}", SMALL[0])).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    assert_eq!(finding.assists[0].name, "buildinfo");
    assert_eq!(Inventory::parse(&finding.blobs[0]).unwrap(), *inventory);
}

/// The whole suite, as a build in bookworm sees it.
async fn suites(http: &Http, cache: &Cache) -> Option<OpenSuites> {
    let debian = Debian::of_this_machine().ok()?;
    let suite = Suite { archive: debian.mirror, name: "bookworm".to_owned(), keyring: debian.keyring };
    let signed = suite.signed(http, OF_THE_HOUR).await.map_err(|error| eprintln!("SKIPPED: {error}")).ok()?;
    let name = index_name(None);
    let (digest, path) = suite.index(&signed, &name, http, cache).await.map_err(|error| eprintln!("SKIPPED: {error}")).ok()?;
    let packages = index::binaries(&path).unwrap().into();
    let all = vec![OpenSuite { suite, signed, index: name, digest, packages }];
    Some(OpenSuites { all, http: http.clone(), cache: cache.clone() })
}

#[tokio::test]
#[ignore = "foreign: the Debian archive"]
async fn requirements_that_the_suite_cannot_meet_are_a_failed_build_that_names_them() {
    if !can_make_roots() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let config = config(folder.path(), roots());
    let control = "Source: demo\nMaintainer: A B <a@b.example>\nBuild-Depends: no-such-package (>= 1)\n\nPackage: demo\nArchitecture: all\nDescription: demo\n";
    let Some(files) = native(folder.path(), control) else { return eprintln!("SKIPPED: dpkg-source is missing (package dpkg-dev)") };
    let (http, cache) = (Http::new().unwrap(), Cache::open(roots()).unwrap());
    let Some(suites) = suites(&http, &cache).await else { return };
    let sandbox = Sandbox::detect(&config.sandbox).unwrap();
    std::fs::create_dir(folder.path().join("work")).unwrap();
    let workshop = Workshop::new(&folder.path().join("work"), Tools { sandbox, limits: Limits::default(), decoys: Vec::new() }).unwrap();
    for file in &files {
        std::fs::copy(file, workshop.source().join(file.file_name().unwrap())).unwrap();
    }
    let dsc = std::fs::read(&files[0]).unwrap();
    let mut source = index::dsc(&dsc).unwrap();
    source.files.push(index::SourceFile { name: "demo_1.0.dsc".to_owned(), size_bytes: 0, digest: Digest::of(&dsc) });
    let facts = Facts {
        binary: suites.all[0].packages.iter().find(|binary| binary.architecture == "all").unwrap().clone(),
        suites: Vec::new(),
        dates: Vec::new(),
        is_mixed: false,
        buildinfo: None,
        binary_only: None,
    };
    let plan = plan(&facts, &source, Attempt { versions: Versions::OfSuite, parts: Parts::Kind });
    workshop.hand_over().unwrap();
    match fetch(&workshop, &plan, suites).await {
        Err(BuildError::Failed(failure)) => {
            assert_eq!(failure.phase, Phase::Fetch);
            assert!(failure.summary.contains("no-such-package"), "{}", failure.summary);
        }
        Err(BuildError::Registry(reason)) => eprintln!("SKIPPED: {reason}"),
        other => panic!("{other:?}"),
    }
}
