//! The project rules that a compiler does not check: edges between crates, sizes, names, reasons.
#![expect(clippy::unwrap_used, reason = "tests")]

#[path = "tidy/builds.rs"]
mod builds;
#[path = "tidy/documents.rs"]
mod documents;
#[path = "tidy/edges.rs"]
mod edges;
#[path = "tidy/imports.rs"]
mod imports;
#[path = "tidy/tuples.rs"]
mod tuples;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use edges::EDGES;
use imports::{circles, code_of, modules, paths_used};
use serde_json::Value;

/// Longest Rust file without its unit tests, in lines.
const FILE_LINES_MAX: usize = 600;

/// Largest kept input of a property in `tests/fuzz`, and all of them together, in bytes.
const FUZZ_INPUT_BYTES_MAX: u64 = 64 << 10;
const FUZZ_CORPUS_BYTES_MAX: u64 = 3 << 20;

/// The layers of `node/engine/src`, from the bottom up. A module uses only modules in layers below its own, so no two modules
/// depend on each other.
const ENGINE_LAYERS: &[&[&str]] = &[
    &["finding", "sandbox"],
    &["build_dir", "debian_archive", "intermediates", "recipe", "workflow"],
    &["line_endings", "proxy", "rebuild", "toolchain", "without"],
    &["changes", "doctor", "environment"],
    &["fetch"],
    &["ecosystem"],
    &["compiled", "executor"],
    &["node_project"],
    &["ecosystems"],
    &["pipeline"],
    &["earlier_paths"],
];

/// The layers of `node/engine/src/ecosystems`, from the bottom up. No ecosystem knows another one, except as a compiler.
const ECOSYSTEM_LAYERS: &[&[&str]] = &[&["cargo", "go_programs"], &["deb", "go_modules", "maven", "npm", "pypi"], &["oci", "release_file"]];

/// The layers of `node/src`, from the bottom up.
const NODE_LAYERS: &[&[&str]] = &[
    &["clock", "stored"],
    &["attest", "blob", "intermediates", "key", "logs", "migrate"],
    &["feed", "queue", "witness"],
    &["comparisons"],
    &["farm", "network", "submit", "watch"],
    &["config", "mesh"],
    &["daemon"],
    &["cli"],
];

/// The layers of `coordinator/src`, from the bottom up.
const COORDINATOR_LAYERS: &[&[&str]] = &[
    &["store"],
    &["metrics", "outbound", "rpc"],
    &["ingest"],
    &["verdicts"],
    &["attendance", "config"],
    &["alerts", "members", "peers", "publishers"],
    &["backup"],
    &["serve"],
    &["daemon"],
    &["commands"],
];

/// The modules of the coordinator that may know which kind of store is in use, each with its submodules. All others see a register
/// and an object store.
const KNOW_THE_STORE: &[&str] = &[
    // The two stores themselves.
    "store/embedded",
    "store/shared",
    "store/state",
    "store/access_list",
    // Start-up, and the command that opens both stores.
    "config",
    "daemon",
    "store/startup",
    "commands/moving",
    // Health.
    "serve/health",
    "serve/metrics",
    // The follower.
    "ingest/following",
    "ingest/inbox",
];

/// Code that names a kind of store, or asks which one is in use.
const KINDS_OF_STORE: [&str; 9] =
    ["Backend::", ".shared", "Shared", "shared::", "Bucket", "Embedded", "embedded::", "State::Files", "State::Table"];

/// What the pure crates must never reach, at any depth.
const IMPURE: [&str; 6] = ["tokio", "libp2p", "tonic", "reqwest", "axum", "sled"];
const PURE: [&str; 7] =
    ["quorate-proto", "quorate-rules", "quorate-lockfile", "quorate-normalize", "quorate-report", "quorate-tally", "quorate-tlog"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn tracked(ending: &str) -> Vec<PathBuf> {
    let listed = Command::new("git").args(["ls-files", "-co", "--exclude-standard"]).current_dir(root()).output().unwrap();
    assert!(listed.status.success(), "git ls-files: {}", String::from_utf8_lossy(&listed.stderr));
    let text = String::from_utf8(listed.stdout).unwrap();
    text.lines().filter(|line| line.ends_with(ending)).map(|line| root().join(line)).filter(|path| path.exists()).collect()
}

fn cargo(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO")).args(arguments).arg("--locked").current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Normal and build dependencies of every package in the graph, by name. Cargo reads those of other systems too, which no build
/// here has fetched.
fn graph() -> BTreeMap<String, BTreeSet<String>> {
    let metadata: Value = serde_json::from_str(&cargo(&["metadata", "--format-version=1"])).unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let names: BTreeMap<_, _> = metadata["packages"].as_array().unwrap().iter().map(|p| (text(&p["id"]), text(&p["name"]))).collect();
    let mut graph: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for node in metadata["resolve"]["nodes"].as_array().unwrap() {
        let uses = node["deps"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|dep| dep["dep_kinds"].as_array().unwrap().iter().any(|kind| kind["kind"].is_null()));
        let names_of = uses.map(|dep| names[dep["pkg"].as_str().unwrap()].clone());
        graph.entry(names[node["id"].as_str().unwrap()].clone()).or_default().extend(names_of);
    }
    graph
}

#[test]
fn crates_use_only_the_crates_that_they_may() {
    let graph = graph();
    let allowed: BTreeMap<_, BTreeSet<_>> = EDGES.iter().map(|(user, uses)| (*user, uses.iter().copied().collect())).collect();
    for (user, uses) in graph.iter().filter(|(name, _)| name.starts_with("quorate-")) {
        let allowed = allowed.get(user.as_str()).unwrap_or_else(|| panic!("crate {user} is not in the list of edges"));
        for used in uses.iter().filter(|name| name.starts_with("quorate-")) {
            assert!(allowed.contains(used.as_str()), "{user} must not use {used}");
        }
    }
}

/// Names of the modules that code imports from the root of its crate: `crate::NAME`.
fn modules_used(code: &str) -> BTreeSet<&str> {
    code.split("crate::").skip(1).filter_map(|rest| rest.split(|c: char| !c.is_alphanumeric() && c != '_').next()).collect()
}

/// Checks that each module in the folder `src` uses only modules in layers below its own.
fn assert_layered(src: &str, layers: &[&[&str]]) {
    let layer = |module: &str| layers.iter().position(|layer| layer.contains(&module));
    for (path, code) in modules(src) {
        let module = path[0].as_str();
        if ["lib", "main"].contains(&module) {
            continue;
        }
        let file = format!("{src}/{}.rs", path.join("/"));
        let own = layer(module).unwrap_or_else(|| panic!("add the module {module} to the layers of {src}"));
        assert!(!code.contains("use crate::{"), "{file}: name each module of the crate in a line of its own");
        for used in modules_used(&code).into_iter().filter(|used| *used != module) {
            let below = layer(used).is_some_and(|used| used < own);
            assert!(below, "{file} must not use crate::{used}: it is not in a lower layer");
        }
    }
}

#[test]
fn modules_of_the_crates_in_coordinator_form_no_circle() {
    for src in ["coordinator/src", "coordinator/client/src", "coordinator/verify/src", "coordinator/gate/src"] {
        let edges = circles(&modules(src));
        assert!(edges.is_empty(), "{src}: these imports form a circle: {edges:?}");
    }
}

#[test]
fn modules_of_the_scan_the_rules_the_inspector_and_the_engine_form_no_circle() {
    for src in ["proto/scan/run/src", "proto/scan/rules/src", "proto/scan/compare/src", "node/engine/src"] {
        let edges = circles(&modules(src));
        assert!(edges.is_empty(), "{src}: these imports form a circle: {edges:?}");
    }
}

#[test]
fn only_start_up_health_and_the_follower_know_the_kind_of_store() {
    let mut knowing = BTreeSet::new();
    for (module, code) in modules("coordinator/src") {
        let name = module.join("/");
        // A re-export decides nothing.
        let lines: Vec<_> = code.lines().filter(|line| !line.starts_with("pub use ") && !line.starts_with("pub(crate) use ")).collect();
        let Some(word) = KINDS_OF_STORE.iter().find(|word| lines.iter().any(|line| line.contains(**word))) else { continue };
        let listed = KNOW_THE_STORE.iter().find(|listed| Path::new(&name).starts_with(listed));
        knowing.insert(*listed.unwrap_or_else(|| panic!("coordinator/src/{name}.rs has `{word}`: use the register or the object store")));
    }
    assert_eq!(knowing, KNOW_THE_STORE.iter().copied().collect(), "remove modules that no longer know it from KNOW_THE_STORE");
}

/// The Rust files in a folder, which must have some.
fn sources(folder: &str) -> Vec<PathBuf> {
    let files: Vec<_> = tracked(".rs").into_iter().filter(|path| path.starts_with(root().join(folder))).collect();
    assert!(!files.is_empty(), "{folder} has no Rust files");
    files
}

#[test]
fn modules_use_only_layers_below_their_own() {
    assert_layered("node/engine/src", ENGINE_LAYERS);
    assert_layered("node/src", NODE_LAYERS);
    assert_layered("coordinator/src", COORDINATOR_LAYERS);
}

#[test]
fn no_ecosystem_knows_another() {
    let src = "node/engine/src/ecosystems";
    let layer = |module: &str| ECOSYSTEM_LAYERS.iter().position(|layer| layer.contains(&module));
    for path in sources(src) {
        let inner = path.strip_prefix(root().join(src)).unwrap().with_extension("");
        let module: Vec<String> = inner.iter().map(|name| name.display().to_string()).collect();
        let own = layer(&module[0]).unwrap_or_else(|| panic!("add the module {} to the layers of {src}", module[0]));
        let from_root = [vec!["ecosystems".to_owned()], module.clone()].concat();
        for used in paths_used(&from_root, &code_of(&fs::read_to_string(&path).unwrap())) {
            if used[0] == "ecosystems" && used[1] != module[0] {
                assert!(layer(&used[1]).is_some_and(|used| used < own), "{} must not use {used:?}", path.display());
            }
        }
    }
}

/// Development dependencies count here too: what one side needs of the other belongs in `proto/`.
#[test]
fn node_and_coordinator_import_nothing_of_each_other() {
    let manifests = tracked("Cargo.toml");
    let side = |folder: &str| -> Vec<toml::Table> {
        let inside = manifests.iter().filter(|path| path.starts_with(root().join(folder)));
        inside.map(|path| fs::read_to_string(path).unwrap().parse().unwrap()).collect()
    };
    for (user, other) in [("node", "coordinator"), ("coordinator", "node"), ("proto", "node"), ("proto", "coordinator")] {
        let banned: Vec<_> = side(other).iter().map(|manifest| manifest["package"]["name"].as_str().unwrap().to_owned()).collect();
        assert!(!banned.is_empty(), "{other}/ has no crates");
        for manifest in side(user) {
            let sections = manifest.iter().filter(|(name, _)| name.ends_with("dependencies"));
            for used in sections.flat_map(|(_, section)| section.as_table().unwrap().keys()) {
                assert!(!banned.contains(used), "{} is in {user}/, and must not use {used} of {other}/", manifest["package"]["name"]);
            }
        }
    }
}

/// The dependencies of a crate, at any depth.
fn reached<'g>(graph: &'g BTreeMap<String, BTreeSet<String>>, name: &'g str) -> BTreeSet<&'g str> {
    let mut reached = BTreeSet::new();
    let mut open = vec![name];
    while let Some(next) = open.pop() {
        open.extend(graph[next].iter().map(String::as_str).filter(|used| reached.insert(*used)));
    }
    reached
}

#[test]
fn pure_crates_reach_no_runtime_and_no_network() {
    let graph = graph();
    for name in PURE {
        for used in reached(&graph, name) {
            assert!(!IMPURE.contains(&used), "{name} reaches {used}");
        }
    }
}

#[test]
fn the_source_comparison_and_the_engine_know_no_peers_keys_or_feeds() {
    for used in reached(&graph(), "quorate-engine") {
        assert!(!["libp2p", "tonic", "quorate-gossip"].iter().any(|banned| used.starts_with(banned)), "the engine reaches {used}");
    }
    for path in ["node/engine/src", "proto/scan/rules/src", "proto/scan/compare/src", "proto/scan/run/src"].into_iter().flat_map(sources) {
        let text = fs::read_to_string(&path).unwrap();
        for banned in ["SecretKey", "SigningKey", "feed::", "FeedPosition", "FeedHead", "FeedItem"] {
            assert!(!text.contains(banned), "{} names {banned}", path.display());
        }
    }
}

#[test]
fn risk_signals_are_made_in_one_module() {
    let folders = ["proto/scan/rules/src", "proto/scan/compare/src", "proto/scan/run/src", "node/engine/src"];
    let makes_signals = |path: &PathBuf| code_of(&fs::read_to_string(path).unwrap()).contains("Departure::new(");
    let makers: Vec<_> = folders.into_iter().flat_map(sources).filter(makes_signals).collect();
    assert!(!makers.is_empty());
    for path in makers {
        assert!(path.with_extension("").starts_with(root().join("proto/scan/rules/src/signals")), "{} makes a risk signal", path.display());
    }
}

/// The renames outside of `quorate-durable`, counted per file. Each moves a folder, or a file that was in use under its old name.
const MOVES: &[(&str, usize)] = &[
    ("coordinator/gate/src/journal.rs", 1),
    ("coordinator/src/store/faults.rs", 1),
    ("coordinator/src/store/files.rs", 1),
    ("coordinator/src/store/embedded/index/register.rs", 2),
    // No rename: fjall flushes its journal.
    ("coordinator/src/store/embedded/index/tables.rs", 1),
    ("node/engine/src/build_dir.rs", 1),
    ("node/engine/src/environment/cache_entry.rs", 1),
    ("node/engine/src/environment/image/layer.rs", 1),
    ("node/engine/src/environment/rootfs.rs", 1),
    ("node/engine/src/executor/python/environment.rs", 1),
    ("node/engine/src/executor/stages/snapshot.rs", 1),
    ("node/engine/src/sandbox/removal.rs", 1),
    ("node/engine/src/toolchain.rs", 2),
    ("node/src/comparisons.rs", 2),
    ("node/src/daemon/disk.rs", 1),
    ("node/src/feed.rs", 1),
    ("node/src/feed/holds.rs", 1),
    ("node/src/queue.rs", 1),
    ("node/src/queue/table/copies.rs", 2),
    ("node/src/watch/store.rs", 1),
    ("proto/scan/registries/src/cache/limit.rs", 1),
    // No rename: links a finished file of the cache into the data folder.
    ("proto/scan/registries/src/cache/memory.rs", 1),
];

#[test]
fn one_routine_writes_files_atomically() {
    let mut found = BTreeMap::new();
    for path in tracked(".rs") {
        let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let count: usize = ["fs::rename", "renameat", "fs::hard_link", ".persist(", ".persist_noclobber("]
            .iter()
            .map(|call| code.matches(call).count())
            .sum();
        if count > 0 && name.contains("/src/") && !name.contains("tests") && !name.starts_with("proto/support/durable/") {
            found.insert(name, count);
        }
    }
    let allowed: BTreeMap<_, _> = MOVES.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
    assert_eq!(found, allowed, "write new content with quorate_durable::Draft, and list other renames in MOVES");
}

#[test]
fn every_dependency_has_a_reason() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let section = manifest.split("[workspace.dependencies]").nth(1).unwrap().split("\n[").next().unwrap();
    for line in section.lines().filter(|line| line.contains(" = ") && !line.starts_with("quorate-")) {
        assert!(line.split_once('#').is_some_and(|(_, reason)| reason.trim().len() > 8), "no reason: {line}");
    }
    for path in tracked("Cargo.toml") {
        let text = fs::read_to_string(&path).unwrap();
        let dependencies =
            text.split("\n[").filter(|section| section.trim_start_matches('[').split(']').next().unwrap().ends_with("dependencies"));
        for line in
            dependencies.filter(|s| !s.starts_with("workspace.")).flat_map(|s| s.lines().skip(1)).filter(|line| line.contains(" = "))
        {
            assert!(line.contains("workspace"), "{}: `{line}` does not come from the workspace", path.display());
        }
    }
}

#[test]
fn files_are_short_enough_to_be_read() {
    for path in tracked(".rs") {
        let text = fs::read_to_string(&path).unwrap();
        let lines = text.lines().take_while(|line| !line.starts_with("#[cfg(test)]")).count();
        assert!(lines <= FILE_LINES_MAX, "{} has {lines} lines, limit {FILE_LINES_MAX}", path.display());
    }
}

#[test]
fn files_are_named_for_what_they_hold() {
    let banned = ["utils", "util", "helpers", "helper", "common", "misc", "manager", "types", "models", "mod"];
    for path in tracked(".rs") {
        let stem = path.file_stem().unwrap().to_str().unwrap();
        assert!(!banned.contains(&stem), "{} says nothing by its name", path.display());
    }
}

#[test]
fn every_file_opens_by_saying_what_it_is_for() {
    for path in tracked(".rs") {
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("//!") || text.starts_with("#!["), "{} has no module doc", path.display());
    }
}

#[test]
fn every_property_of_a_parser_has_kept_inputs_and_they_are_small() {
    let modules = tracked(".rs").into_iter().filter(|path| path.parent().unwrap() == root().join("tests/fuzz/src"));
    let properties: BTreeSet<_> = modules.map(|path| path.file_stem().unwrap().to_owned()).filter(|name| name != "lib").collect();
    let corpus = root().join("tests/fuzz/corpus");
    let inputs: Vec<PathBuf> = tracked("").into_iter().filter(|path| path.starts_with(&corpus)).collect();
    let kept: BTreeSet<_> = inputs.iter().map(|path| path.parent().unwrap().file_name().unwrap().to_owned()).collect();
    assert_eq!(kept, properties);
    let sizes: Vec<u64> = inputs.iter().map(|path| fs::metadata(path).unwrap().len()).collect();
    assert!(sizes.iter().all(|size| *size <= FUZZ_INPUT_BYTES_MAX));
    assert!(sizes.iter().sum::<u64>() <= FUZZ_CORPUS_BYTES_MAX);
}
