//! Registries that are locked, busy, blocked, redirected, compressed or cut, and registries with passwords. Nothing is signed
//! about a release that a broken registry told, and no secret leaves its own host.

mod attested;
mod honest;
pub(crate) mod server;
mod tls;

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use futures::future::join_all;
use quorate_node::archive::address::ArchiveSettings;
use quorate_node::attest::Finding;
use quorate_node::changes::wire::{Ask, Wire};
use quorate_node::ecosystem::ToolchainUse;
use quorate_node::pipeline::{DebianUse, Disposition, Engine, EngineConfig, Job, RebuildError, Silent};
use quorate_node::resolve::GitAccess;
use quorate_node::sandbox::{self, Limits};
use quorate_proto::result::Outcome;
use quorate_registries::cache::Reuse;

use crate::debian::archive;
use crate::pipeline::release;
use crate::watch::node;
use archive::Key;
use honest::Honest;
use node::{Builds, Node};
use server::{Fault, Scope, Server};

const USER: &str = "me:s3cret@";

/// A mirror rule under which every repository is gone.
const NO_REPOSITORIES: &str = "https://=file:///nonexistent/{owner}/{name}";

/// The four releases, and the key of the Debian archive.
fn releases() -> (Vec<Honest>, Option<Key>) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let key = Key::make();
    let mut all = vec![honest::pypi(), honest::npm(), honest::cargo()];
    all.extend(key.as_ref().map(honest::deb));
    (all, key)
}

/// Rebuilds a package. The registry of its kind is at `index`.
async fn rebuilt(folder: &Path, release: &Honest, package: &str, index: &str, key: Option<&Key>) -> Result<Finding, RebuildError> {
    let job = Job::of(package.parse().unwrap());
    Box::pin(Engine::new(config(folder, release, index, key)).unwrap().rebuild(&job, &Silent)).await
}

fn config(folder: &Path, release: &Honest, index: &str, key: Option<&Key>) -> EngineConfig {
    EngineConfig {
        work_dir: folder.join("work"),
        cache_dir: folder.join("cache"),
        reuse: Reuse::Kept,
        registries: [(release.kind.to_owned(), format!("{index}{}", release.path))].into(),
        deb: ArchiveSettings { keyring: key.map(Key::keyring), ..ArchiveSettings::default() },
        toolchains: ToolchainUse::Machine,
        toolchain_wait: None,
        git: GitAccess { mirrors: vec![NO_REPOSITORIES.parse().unwrap()], ..GitAccess::default() },
        debian: DebianUse::Off,
        definitions: None,
        images: Vec::new(),
        python: PathBuf::from("python3"),
        sandbox: sandbox::Config { init_binary: Some(env!("CARGO_BIN_EXE_quorate-node").into()), ..sandbox::Config::default() },
        limits: Limits::default(),
        secrets: Vec::new(),
    }
}

#[tokio::test]
async fn a_broken_registry_says_nothing_about_a_release() {
    let (releases, key) = releases();
    let statuses = [401, 403, 407, 408, 429, 500, 502, 503, 504].map(Fault::Status);
    let others = [Fault::Busy, Fault::WebPage, Fault::Message, Fault::Half, Fault::QuietHalf, Fault::OtherBytes, Fault::Silence];
    for fault in statuses.into_iter().chain(others) {
        let cases = releases.iter().flat_map(|release| [Scope::All, Scope::Archives].map(|scope| (release, scope, fault.clone())));
        let key = key.as_ref();
        join_all(cases.map(|(release, scope, fault)| async move {
            let what = format!("{} {fault:?} {scope:?}", release.kind);
            let folder = tempfile::tempdir().unwrap();
            let server = Server::start(release.files.clone(), fault, scope, None).await;
            match rebuilt(folder.path(), release, release.package, &server.url(""), key).await {
                Err(error) => assert_eq!(error.disposition(), Disposition::Retry, "{what}: {error:?}"),
                Ok(finding) => panic!("{what}: {:?}", finding.outcome),
            }
        }))
        .await;
    }
}

#[tokio::test]
async fn a_host_that_refuses_with_429_gets_a_pause_from_all_builds_and_watches() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    for (fault, is_watch_first) in [(Fault::Busy, false), (Fault::Status(429), false), (Fault::Status(429), true)] {
        let (server, folder) = (Server::start(honest::pypi().files, fault, Scope::All, None).await, tempfile::tempdir().unwrap());
        let cache = quorate_registries::cache::Cache::open(folder.path()).unwrap();
        let ask = Ask::get(format!("{}simple/demo/", server.url("")).parse().unwrap(), "*/*", 10);
        for is_watch in [is_watch_first, false, true] {
            if is_watch {
                assert!(Wire::new().unwrap().ask(&ask).await.unwrap_err().not_before.is_some());
            } else {
                assert!(quorate_registries::Http::new().unwrap().download(&ask.url, None, 10, &cache).await.unwrap_err().is_temporary());
            }
        }
        assert_eq!(server.requests().len(), 1);
    }
}

#[tokio::test]
async fn compressed_answers_are_read() {
    let (releases, key) = releases();
    for release in releases {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::start(release.files.clone(), Fault::Packed, Scope::All, None).await;
        let finding = rebuilt(folder.path(), &release, release.package, &server.url(""), key.as_ref()).await.unwrap();
        assert_eq!(finding.published, release.published, "{}", release.kind);
        assert!(!matches!(finding.outcome, Outcome::ArtifactUnavailable { .. }), "{}: {:?}", release.kind, finding.outcome);
        assert!(server.requests().iter().any(|head| head.contains("accept-encoding: gzip")), "{}", release.kind);
    }
}

/// Fails if the password is in one of these texts, as it is or encoded.
fn assert_clean(what: &str, bytes: &[u8]) {
    for secret in ["s3cret".to_owned(), BASE64.encode(b"me:s3cret")] {
        assert!(!bytes.windows(secret.len()).any(|word| word == secret.as_bytes()), "{what}: {}", String::from_utf8_lossy(bytes));
    }
}

fn assert_clean_folder(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        assert_clean("a file name", path.as_os_str().as_encoded_bytes());
        if path.is_dir() { assert_clean_folder(&path) } else { assert_clean(&path.to_string_lossy(), &fs::read(&path).unwrap()) }
    }
}

#[tokio::test]
async fn a_password_goes_to_its_own_host_and_nowhere_else() {
    let (releases, key) = releases();
    let word = format!("Basic {}", BASE64.encode(b"me:s3cret"));
    for release in releases {
        let folder = tempfile::tempdir().unwrap();
        let other = Server::start(release.files.clone(), Fault::None, Scope::All, None).await;
        let away = Fault::Elsewhere(other.url(""));
        let server = Server::start(release.files.clone(), away, Scope::Archives, Some(&word)).await;
        let finding = rebuilt(folder.path(), &release, release.package, &server.url(USER), key.as_ref()).await.unwrap();
        assert_eq!(finding.published, release.published, "{}", release.kind);
        assert_clean(release.kind, format!("{finding:?}").as_bytes());
        finding.blobs.iter().for_each(|blob| assert_clean("a blob", blob));
        assert_clean_folder(folder.path());
        assert!(!other.requests().is_empty());
        other.requests().iter().for_each(|head| assert!(!head.contains("authorization") && !head.contains("referer"), "{head}"));
        // A locked registry, and errors about it.
        let server = Server::start(release.files.clone(), Fault::Status(403), Scope::All, None).await;
        let error = rebuilt(folder.path(), &release, release.package, &server.url(USER), key.as_ref()).await.unwrap_err();
        assert_clean("an error", format!("{error:?}").as_bytes());
        assert_clean("an error", format!("{:#}", anyhow::Error::new(error)).as_bytes());
    }
}

#[tokio::test]
async fn a_password_in_a_package_url_is_not_signed() {
    let (release, folder) = (honest::pypi(), tempfile::tempdir().unwrap());
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let word = format!("Basic {}", BASE64.encode(b"me:s3cret"));
    let server = Server::start(release.files.clone(), Fault::None, Scope::All, Some(&word)).await;
    let usual = Server::start(release.files.clone(), Fault::None, Scope::All, None).await;
    let package = |user: &str| format!("{}?repository_url={}simple", release.package, server.url(user));
    let finding = rebuilt(folder.path(), &release, &package(USER), &usual.url(""), None).await.unwrap();
    assert_eq!(finding.package, package("").parse().unwrap());
    assert_clean("a finding", format!("{finding:?}").as_bytes());
    assert_eq!(usual.requests(), [""; 0], "the name of a private package is not asked for elsewhere");
}

/// A host whose certificate nobody has signed is another host, perhaps.
#[tokio::test]
async fn a_wrong_certificate_says_nothing_about_a_release() {
    let (releases, key) = releases();
    let folder = tempfile::tempdir().unwrap();
    let Some(host) = tls::Host::start(folder.path()) else { return };
    for release in releases {
        let error = rebuilt(folder.path(), &release, release.package, &host.url(), key.as_ref()).await.unwrap_err();
        assert_eq!(error.disposition(), Disposition::Retry, "{}: {error:?}", release.kind);
        let words = format!("{:#}", anyhow::Error::new(error));
        assert!(words.contains("certificate"), "{words}");
    }
}

/// Writes the configuration of a node that watches these releases on a server.
fn watching(releases: &[Honest], key: Option<&Key>, index: &str) -> String {
    let mut config =
        format!("[source]\ndebian = \"off\"\ngit_mirrors = [{NO_REPOSITORIES:?}]\n[registry]\ncontact = \"ops@node.example\"\n");
    for Honest { kind, path, .. } in releases {
        let key = key.filter(|_| *kind == "deb");
        let keyring = key.map(|key| format!("keyring = \"{}\"\nsuites = [\"demo\"]\n", key.keyring().display()));
        write!(config, "[registry.{kind}]\nindex_url = \"{index}{path}\"\n{}", keyring.unwrap_or_default()).unwrap();
    }
    let packages: Vec<_> = releases.iter().map(|release| release.package.split('@').next().unwrap()).collect();
    format!("{config}[watch]\nevery_seconds = 1\npackages = {packages:?}\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_signs_nothing_about_a_file_that_it_did_not_get() {
    let (releases, key) = releases();
    let files = releases.iter().flat_map(|release| release.files.clone()).collect();
    let server = Server::start(files, Fault::Status(404), Scope::Archives, None).await;
    let mut node = Node::new(&watching(&releases, key.as_ref(), &server.url("")), Builds::Wait);
    node.start();
    node.until("every job to miss its file", || node.unfinished().matches("(status 404)").count() == releases.len());
    assert!(node.signed().is_empty(), "{:?}", node.signed());
}

/// Runs the whole program, because watches, queue, feed and log write too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_waits_for_a_locked_registry_and_writes_no_password() {
    let (releases, key) = releases();
    let word = format!("Basic {}", BASE64.encode(b"me:s3cret"));
    let files = releases.iter().flat_map(|release| release.files.clone()).collect();
    let server = Server::start(files, Fault::Status(403), Scope::Archives, Some(&word)).await;
    let mut node = Node::new(&watching(&releases, key.as_ref(), &server.url(USER)), Builds::Wait);
    node.start();
    let outcomes = || node.signed().iter().map(|entry| entry["result"].to_string()).collect::<Vec<_>>();
    node.until("every job to meet the lock", || node.unfinished().matches("status 403").count() == releases.len());
    assert_eq!(outcomes(), [""; 0]);
    server.heal();
    node.until("every result", || outcomes().len() == releases.len());
    assert!(!outcomes().concat().contains("artifact-unavailable"), "{:?}", outcomes());
    node.kill();
    assert_clean("the log", node.log().as_bytes());
    assert_clean_folder(&node.data());
    for head in server.requests() {
        assert!(head.contains("user-agent: quorate-node/") && head.contains("(ops@node.example)"), "{head}");
    }
}
