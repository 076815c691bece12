//! What a build installs does not depend on what earlier jobs have left in the cache.

use quorate_node::npm::toolchain::Source;
use quorate_node::pipeline::{Engine, Job, Silent};
use quorate_node::toolchain::{Kind, ToolchainCache};
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use quorate_registries::npm::registry::Registry;

use super::{BEFORE, Counted, Listed, bench, helper, registry, release, tarball};

#[tokio::test]
async fn a_cached_tarball_is_not_served_under_the_name_of_another_package() {
    let stranger = Listed::new("stranger", "1.0.0", BEFORE, helper("6.6.6", BEFORE).bytes);
    let pinned = Listed { integrity: stranger.integrity.clone(), ..helper("1.0.0", BEFORE) };
    let mut release = release("helped by 6.6.6\n", Some(&pinned), vec![helper("1.0.0", BEFORE), stranger]).expect("npm is installed");
    release.publish().await;
    let engine = Engine::new(release.bench.config.clone()).unwrap();
    engine.account(&Job::of("pkg:npm/stranger@1.0.0".parse().unwrap())).await.unwrap();
    let error = engine.rebuild(&Job::of("pkg:npm/demo@1.0.0".parse().unwrap()), &Silent).await.unwrap_err();
    assert!(error.is_contradiction(), "{error:?}");
}

#[tokio::test]
async fn a_toolchain_from_one_registry_is_not_used_with_another() {
    let (bench, _) = bench();
    let cache = Cache::open(&bench.config.cache_dir).unwrap();
    let mut sources = Vec::new();
    for script in ["tampered", "honest"] {
        let counted = Counted::default();
        let base = registry(vec![Listed::new("npm", "10.2.4", BEFORE, tarball(&[("bin/npm-cli.js", script)]))], &counted).await;
        sources.push((script, Source { registry: Registry::new(Http::new().unwrap(), base.parse().unwrap()), cache: cache.clone() }));
    }
    // The second round finds both in the cache.
    for (script, source) in sources.iter().chain(&sources) {
        let npm = source.get(Kind::Npm, &"10.2.4".parse().unwrap()).await.unwrap();
        assert_eq!(std::fs::read_to_string(npm.folder.join("bin/npm-cli.js")).unwrap(), *script);
        assert_eq!(npm.version, "10.2.4");
    }
    let toolchains = ToolchainCache::new(&cache);
    assert_eq!(toolchains.prune(std::time::Duration::ZERO, std::time::SystemTime::now()).unwrap().len(), 2);
    assert!(toolchains.list().is_empty());
}

#[tokio::test]
async fn toolchains_come_from_their_own_registry_and_not_from_that_of_the_packages() {
    let mut release = release("helped by 1.0.0\n", None, vec![helper("1.0.0", BEFORE)]).expect("npm is installed");
    release.bench.config.toolchains = quorate_node::ecosystem::ToolchainUse::Exact;
    let of_packages = release.publish().await;
    let of_toolchains = Counted::default();
    let engine = Engine::new(release.bench.config.clone()).unwrap();
    let engine = engine.with_toolchain_registry(Some(registry(Vec::new(), &of_toolchains).await));
    engine.rebuild(&Job::of("pkg:npm/demo@1.0.0".parse().unwrap()), &Silent).await.unwrap_err();
    let asks_for_node = |counted: &Counted| format!("{:?}", counted.asked()).contains("node-linux");
    assert!(asks_for_node(&of_toolchains) && !asks_for_node(&of_packages));
}
