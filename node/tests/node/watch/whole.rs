//! End-to-end tests: a package is published on a real registry server, and a running node rebuilds it from its source and
//! signs the result. A package with an extra file comes out different, and the result names that file.

use quorate_node::sandbox::{Config, Sandbox};
use quorate_proto::comparison::DifferenceClass;
use quorate_proto::result::{FoundBy, Outcome, RebuildResult, SourceKind};
use quorate_registries::cache::Cache;

use crate::watch::cache::skip;
use crate::watch::cargo::Cargo;
use crate::watch::debian::Debian;
use crate::watch::node::{Builds, Node};
use crate::watch::npm::Npm;
use crate::watch::origin::{ADDRESS, Content};
use crate::watch::pypi::Pypi;
use crate::watch::registry::Registry;

fn can_build() -> bool {
    let config = Config { init_binary: Some(env!("CARGO_BIN_EXE_quorate-node").into()), ..Config::default() };
    let sandbox = Sandbox::detect(&config).map_err(|error| skip(&format!("builds cannot run here: {error}")));
    sandbox.is_ok()
}

/// Waits for the node's results. Returns `None` with a printed reason if something outside of this machine failed.
fn signed<R: Registry>(node: &Node, expected: &[String]) -> Option<Vec<RebuildResult>> {
    let is_over = || node.results().len() >= expected.len() || !node.unfinished().is_empty();
    node.until(&format!("results for {expected:?}"), is_over);
    let unfinished = node.unfinished();
    if R::REACHES_OUT && !unfinished.is_empty() {
        skip(&unfinished);
        return None;
    }
    assert_eq!(unfinished, "", "{}", node.log());
    node.wait_for(&expected.iter().map(String::as_str).collect::<Vec<_>>());
    Some(node.results())
}

/// Checks that the rebuilt file has the same bytes, or differs only in what named passes remove.
fn is_faithful(result: &RebuildResult) {
    match &result.outcome {
        Outcome::Identical { .. } => eprintln!("{}: identical", result.registry.url),
        Outcome::Equivalent { level, passes, .. } => {
            assert!(!passes.is_empty() && passes.iter().all(|pass| !pass.name.is_empty()), "{passes:?}");
            let names: Vec<_> = passes.iter().map(|pass| pass.name.as_str()).collect();
            eprintln!("{}: equivalent ({level:?}: {})", result.registry.url, names.join(", "));
        }
        other => panic!("{}: {other:?}", result.registry.url),
    }
    assert_eq!(result.violations, [""; 0]);
    assert!(result.anomalies.is_empty(), "{:?}", result.anomalies);
    assert!(result.provenance.is_some());
}

/// Checks that the result names the extra file as one that only the published archive has.
fn is_found_out<R: Registry>(result: &RebuildResult) {
    let Outcome::Different { differences, .. } = &result.outcome else { panic!("{}: {:?}", result.registry.url, result.outcome) };
    let slipped_in = differences.members.iter().find(|difference| difference.member.ends_with(R::ONE_FILE_MORE));
    let slipped_in = slipped_in.unwrap_or_else(|| panic!("{differences:?}"));
    assert_eq!((slipped_in.class, slipped_in.rebuilt), (DifferenceClass::OnlyPublished, None));
    eprintln!("{}: different, in {}", result.registry.url, slipped_in.member);
}

fn is_from_the_tag(result: &RebuildResult, version: &str) {
    let source = result.source.as_ref().unwrap();
    assert_eq!((source.kind, source.uri.as_str()), (SourceKind::Git, ADDRESS));
    assert!(matches!(source.found_by, FoundBy::Tag | FoundBy::PublisherCommit), "{source:?}");
    assert_eq!(source.reference, Some(format!("refs/tags/v{version}")));
}

/// An honest release, and then one that is not.
fn releases_are_rebuilt_and_signed<R: Registry>(registry: &R, is_from_its_source: impl Fn(&RebuildResult, &str)) {
    let mut node = Node::new(&registry.watch(Builds::Run), Builds::Run);
    // A tool without an upload time is young until the node has known it for 14 days.
    let cache = Cache::open(node.data().join("cache")).unwrap();
    for tool in registry.undated_tools() {
        cache.put_own_derived(&format!("seen-{}", tool.to_hex()), &[b"2024-01-02T03:04:05Z"]).unwrap();
    }
    node.start();
    node.until_begun();
    let honest = registry.release("1.0.0", Content::AsTagged);
    let Some(results) = signed::<R>(&node, &honest) else { return };
    for result in &results {
        is_faithful(result);
        is_from_its_source(result, "1.0.0");
    }
    let tampered = registry.release("1.1.0", Content::OneFileMore);
    let Some(results) = signed::<R>(&node, &[honest.clone(), tampered].concat()) else { return };
    for result in &results[honest.len()..] {
        is_found_out::<R>(result);
        is_from_its_source(result, "1.1.0");
    }
}

#[test]
#[ignore = "foreign: verdaccio"]
fn what_npm_publishes_is_rebuilt_from_its_tag_and_signed() {
    if let Some(registry) = can_build().then(Npm::start).flatten() {
        releases_are_rebuilt_and_signed(&registry, is_from_the_tag);
    }
}

#[test]
#[ignore = "foreign: devpi"]
fn what_twine_uploads_is_rebuilt_from_its_tag_and_signed() {
    if let Some(registry) = can_build().then(Pypi::start).flatten() {
        releases_are_rebuilt_and_signed(&registry, is_from_the_tag);
    }
}

#[test]
#[ignore = "foreign: cargo-http-registry"]
fn what_cargo_publishes_is_rebuilt_from_its_commit_and_signed() {
    if let Some(registry) = can_build().then(Cargo::start).flatten() {
        releases_are_rebuilt_and_signed(&registry, is_from_the_tag);
    }
}

#[test]
#[ignore = "foreign: the Debian archive"]
fn what_a_signed_archive_publishes_is_rebuilt_from_its_source_package_and_signed() {
    if let Some(registry) = can_build().then(Debian::start_with_sources).flatten() {
        releases_are_rebuilt_and_signed(&registry, |result, _| {
            let source = result.source.as_ref().unwrap();
            assert_eq!((source.kind, source.found_by), (SourceKind::SourceArchive, FoundBy::Archive));
        });
    }
}
