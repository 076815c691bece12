//! Rebuilds crates from a local index and a local repository, in the real sandbox, with this machine's own cargo and without
//! other hosts.

pub(crate) mod index;
mod locks;
mod old;
mod trees;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use quorate_node::archive::address::ArchiveSettings;
use quorate_node::attest::Finding;
use quorate_node::cargo::toolchain::installed;
use quorate_node::ecosystem::ToolchainUse;
use quorate_node::pipeline::{DebianUse, Disposition, Engine, EngineConfig, Job, RebuildError, Silent};
use quorate_node::resolve::GitAccess;
use quorate_node::resolve::git::Direct;
use quorate_node::sandbox::{self, Limits};
use quorate_proto::result::{FoundBy, Outcome};
use quorate_registries::cache::Reuse;
use quorate_registries::traffic::Fetched;

use crate::counted;
use counted::{Counted, damage};
use index::{Crate, serve};

/// The crate's publication time. One version of its dependency is older, and one is newer.
const BEFORE: &str = "2024-05-01T00:00:00Z";
const PUBLISHED: &str = "2024-06-01T00:00:00Z";
const AFTER: &str = "2024-07-01T00:00:00Z";

const MANIFEST: &str = "[package]\nname = \"demo\"\nversion.workspace = true\nedition = \"2021\"\nlicense = \"MIT\"\ndescription = \"d\"\nrepository = \"https://github.com/o/demo\"\n\n[dependencies]\nleaf = \"1\"\n";

/// A repository, and a registry with the crate that was packed from it.
struct World {
    folder: tempfile::TempDir,
    commit: String,
    index: String,
    counted: Counted,
}

fn leaf(version: &str, published: &str) -> Crate {
    Crate {
        name: "leaf".to_owned(),
        version: version.to_owned(),
        published: published.to_owned(),
        dependencies: Vec::new(),
        bytes: b"leaf".to_vec(),
    }
}

fn git(folder: &Path, args: &[&str]) -> String {
    let mut command = Command::new("git");
    command.args(["-c", "user.name=t", "-c", "user.email=t@localhost"]).args(args).current_dir(folder);
    let output = command.env("GIT_CONFIG_GLOBAL", "/dev/null").output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Makes a repository `o+demo` with a workspace that has the crate.
fn workspace() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let tree = folder.path().join("o+demo");
    std::fs::create_dir_all(tree.join("crates/demo/src")).unwrap();
    std::fs::write(
        tree.join("Cargo.toml"),
        "[workspace]\nmembers = [\"crates/*\"]\nresolver = \"2\"\n[workspace.package]\nversion = \"1.0.0\"\n",
    )
    .unwrap();
    std::fs::write(tree.join(".gitignore"), "Cargo.lock\n").unwrap();
    std::fs::write(tree.join("crates/demo/Cargo.toml"), MANIFEST).unwrap();
    std::fs::write(tree.join("crates/demo/src/lib.rs"), "pub fn one() -> u8 { 1 }\n").unwrap();
    git(&tree, &["init", "--quiet"]);
    git(&tree, &["add", "--all"]);
    git(&tree, &["commit", "--quiet", "--message=demo"]);
    git(&tree, &["tag", "v1.0.0"]);
    folder
}

impl World {
    /// Makes a workspace with the crate. `dirt` is added after the commit and before packing.
    async fn make(dirt: Option<&str>) -> Self {
        let folder = workspace();
        if let Some(text) = dirt {
            std::fs::write(folder.path().join("o+demo/crates/demo/src/lib.rs"), text).unwrap();
        }
        Self::published(folder, |packed| packed).await
    }

    /// Packs the crate from the tree as it is. `publish` changes the packed crate before it is published.
    async fn published(folder: tempfile::TempDir, publish: impl FnOnce(Vec<u8>) -> Vec<u8>) -> Self {
        let (then, now) = (vec![leaf("1.0.0", BEFORE)], vec![leaf("1.0.0", BEFORE), leaf("1.1.0", AFTER)]);
        Self::published_among(folder, [then, now], publish).await
    }

    /// The same with these other crates in the publisher's registry, and in the node's.
    async fn published_among(folder: tempfile::TempDir, [then, now]: [Vec<Crate>; 2], publish: impl FnOnce(Vec<u8>) -> Vec<u8>) -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let tree = folder.path().join("o+demo");
        let commit = git(&tree, &["rev-parse", "HEAD"]);
        let then = serve(then, &Counted::default()).await;
        let bytes = pack(&tree, folder.path(), &then).await;
        let demo = Crate {
            name: "demo".to_owned(),
            version: "1.0.0".to_owned(),
            published: PUBLISHED.to_owned(),
            dependencies: vec!["leaf".to_owned()],
            bytes: publish(bytes),
        };
        let counted = Counted::default();
        let index = serve([now, vec![demo]].concat(), &counted).await;
        Self { folder, commit, index, counted }
    }

    async fn rebuild(&self) -> Finding {
        self.try_rebuild().await.unwrap()
    }

    async fn try_rebuild(&self) -> Result<Finding, RebuildError> {
        let job = Job::of("pkg:cargo/demo@1.0.0".parse().unwrap());
        engine(self.folder.path(), &self.index).rebuild(&job, &Silent).await
    }
}

fn engine(folder: &Path, index: &str) -> Engine {
    let mirror = format!("https://github.com/={}/{{owner}}+{{name}}", folder.display());
    let config = EngineConfig {
        work_dir: folder.join("work"),
        cache_dir: folder.join("cache"),
        reuse: Reuse::Kept,
        registries: [("cargo".to_owned(), index.to_owned())].into(),
        deb: ArchiveSettings::default(),
        definitions: None,
        images: Vec::new(),
        toolchains: ToolchainUse::Exact,
        toolchain_wait: Some(quorate_node::toolchain::WAIT),
        git: GitAccess { mirrors: vec![mirror.parse().unwrap()], direct: Direct::Never, ..GitAccess::default() },
        debian: DebianUse::Off,
        python: PathBuf::from("python3"),
        sandbox: sandbox::Config { init_binary: Some(env!("CARGO_BIN_EXE_quorate-node").into()), ..sandbox::Config::default() },
        limits: Limits { wall: Duration::from_mins(2), ..Limits::default() },
        secrets: Vec::new(),
    };
    Engine::new(config).unwrap()
}

/// Packs the crate as a publisher does, with the cargo that the node will choose.
async fn pack(tree: &Path, scratch: &Path, index: &str) -> Vec<u8> {
    let stable = installed().await.into_iter().filter(|own| own.version.pre.is_empty()).max_by(|a, b| a.version.cmp(&b.version));
    let home = scratch.join("home");
    std::fs::create_dir_all(&home).unwrap();
    let config = format!("[source.crates-io]\nreplace-with = \"then\"\n[source.then]\nregistry = \"sparse+{index}\"\n");
    std::fs::write(home.join("config.toml"), config).unwrap();
    let mut command = tokio::process::Command::new(stable.unwrap().sysroot.join("bin/cargo"));
    command.args(["package", "--no-verify", "--allow-dirty", "--package", "demo"]).current_dir(tree);
    command.env("CARGO_HOME", &home).env("CARGO_TARGET_DIR", scratch.join("target"));
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let _ = std::fs::remove_file(tree.join("Cargo.lock"));
    std::fs::read(scratch.join("target/package/demo-1.0.0.crate")).unwrap()
}

#[tokio::test]
async fn a_crate_is_rebuilt_identically() {
    let world = World::make(None).await;
    let finding = world.rebuild().await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    let source = finding.source.as_ref().unwrap();
    assert_eq!((source.commit.as_ref(), source.found_by), (Some(&world.commit), FoundBy::PublisherCommit));
    assert_eq!(source.directory.as_deref(), Some("crates/demo"));
    assert!(finding.assists.is_empty(), "{:?}", finding.assists);
    assert!(finding.toolchain.iter().any(|tool| tool.name == "cargo" && tool.digest.is_some()));
    let provenance = serde_json::to_value(&finding.provenance.unwrap().predicate).unwrap();
    assert_eq!(provenance["buildDefinition"]["buildType"], "urn:quorate:build/cargo/v1");
    let served = provenance["buildDefinition"]["resolvedDependencies"].as_array().unwrap();
    assert!(served.iter().any(|file| file["name"] == "index-leaf.txt"), "{served:?}");
}

#[tokio::test]
async fn a_crate_packed_from_a_changed_tree_is_different() {
    let world = World::make(Some("pub fn one() -> u8 { 2 }\n")).await;
    let finding = world.rebuild().await;
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert!(differences.members.iter().any(|difference| difference.member == "demo-1.0.0/src/lib.rs"), "{differences:?}");
}

#[tokio::test]
async fn a_second_rebuild_only_asks_whether_pages_have_changed() {
    let world = World::make(None).await;
    let page = |status| ("/de/mo/demo".to_owned(), status);
    let first = world.rebuild().await;
    let asked = world.counted.asked();
    assert_eq!((first.fetched.requests, first.fetched.unchanged), (asked.len() as u64, 0), "{asked:?}");
    let second = world.rebuild().await;
    assert!(matches!(second.outcome, Outcome::Identical { .. }), "{:?}", second.outcome);
    assert_eq!(world.counted.asked(), [page(304)]);
    assert_eq!(second.fetched, Fetched { requests: 1, unchanged: 1, ..Fetched::default() });
    // Only the crate itself is fetched. Packing does not need the files of its dependencies.
    assert_eq!(damage(&world.folder.path().join("cache")), 1);
    assert!(matches!(world.rebuild().await.outcome, Outcome::Identical { .. }));
    assert_eq!(world.counted.asked(), [page(304), ("/crates/demo/1.0.0/download".to_owned(), 200)]);
    world.counted.edit("/de/mo/demo", &first.published.to_hex(), &quorate_proto::Digest::of(b"other").to_hex());
    let error = world.try_rebuild().await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Retry, "{error:?}");
    assert_eq!(world.counted.asked()[0], page(200));
}
