//! `.buildinfo` files and earlier states of the archive, from services on loopback that have the layouts of Debian's.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use quorate_node::archive::address::ArchiveSettings;
use quorate_node::archive::index::{Binary, binaries_in};
use quorate_node::archive::snapshot::Snapshots;
use quorate_node::archive::{OF_THE_HOUR, Suite};
use quorate_node::deb::proxy::OpenSuites;
use quorate_node::deb::recorded::{buildinfo, complete};
use quorate_node::deb::release::{OpenSuite, index_name, machine, read_buildinfo};
use quorate_node::environment::Inventory;
use quorate_node::pipeline::{Disposition, Engine};
use quorate_node::workshop::BuildError;
use quorate_proto::Digest;
use quorate_proto::result::Outcome;
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use serde_json::json;

use super::archive::{DEB, Files, Key, PACKAGE, Parts, native_with, serve, serve_counted, sources};
use super::counted::Counted;
use super::roots::{can_make_roots, roots};
use super::{config, rebuild};

/// The moment of the build, as an address has it, and an earlier one.
const BUILT: &str = "20250301T120000Z";
const EARLIER: &str = "20241224T030405Z";

fn stanza(name: &str, version: &str, bytes: &[u8]) -> String {
    let (file, size, digest) = (format!("pool/{name}_{version}_all.deb"), bytes.len(), Digest::of(bytes).to_hex());
    format!("Package: {name}\nVersion: {version}\nArchitecture: all\nFilename: {file}\nSize: {size}\nSHA256: {digest}\n\n")
}

/// Moves the files of the suite `demo` into a folder, and renames the suite.
fn moved(files: Files, folder: &str, suite: &str) -> Files {
    files.into_iter().map(|(path, bytes)| (format!("{folder}/{}", path.replace("dists/demo", &format!("dists/{suite}"))), bytes)).collect()
}

fn suite(key: &Key, folder: &str, name: &str, packages: &[(&str, &str)]) -> Files {
    let packages = packages.iter().map(|(name, version)| stanza(name, version, b"")).collect();
    moved(Parts { packages, ..Parts::honest() }.files(key), folder, name)
}

/// The snapshot archive's answer about a version. The file for another architecture came earlier.
fn seen(package: &str, version: &str, archive: &str) -> Files {
    let at = |first_seen| json!([{ "archive_name": archive, "first_seen": first_seen, "name": "a.deb", "path": "/pool", "size": 1 }]);
    let answer = json!({
        "_comment": "foo", "binary": package, "binary_version": version,
        "result": [{ "architecture": "sparc64", "hash": "aa" }, { "architecture": "all", "hash": "bb" }],
        "fileinfo": { "aa": at("20200101T000000Z"), "bb": at(EARLIER) },
    });
    [(format!("mr/binary/{package}/{version}/binfiles"), Some(answer.to_string().into_bytes()))].into()
}

fn recording(deb: &[u8], installed: &[(&str, &str)]) -> Vec<u8> {
    let installed: Vec<String> = installed.iter().map(|(name, version)| format!(" {name} (= {version})")).collect();
    let (made, installed) = (Digest::of(deb).to_hex(), installed.join(",\n"));
    let date = "Build-Date: Sat, 01 Mar 2025 12:00:00 +0000";
    format!("Format: 1.0\nChecksums-Sha256:\n {made} 1 demo_1.0_all.deb\n{date}\nInstalled-Build-Depends:\n{installed}\n").into_bytes()
}

fn demo() -> Binary {
    binaries_in(Parts::honest().packages.as_bytes()).unwrap().remove(0)
}

fn http() -> Http {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    Http::new().unwrap()
}

#[tokio::test]
async fn the_buildinfo_is_the_one_in_the_pool_that_lists_the_file() {
    let binary = Binary { source: "libdemo".to_owned(), source_version: "2:1.0+x-1".to_owned(), ..demo() };
    let named = |architectures: &str| format!("buildinfo-pool/libd/libdemo/libdemo_1.0+x-1_{architectures}.buildinfo");
    let own = recording(DEB, &[("make", "4.3")]);
    let of_maintainer = (named(&format!("all-{}-source", machine())), Some(own.clone()));
    let of_other = (named("all"), Some(recording(b"another build", &[("make", "4.2")])));
    let found = async |files: Files| buildinfo(&serve(files).await.parse().unwrap(), &binary, &http()).await;
    assert_eq!(found([of_other.clone(), of_maintainer].into()).await.unwrap().unwrap().digest, Digest::of(&own));
    assert_eq!(found([of_other].into()).await.unwrap(), None);
    assert!(found([(named("all"), Some(b"Please log in".to_vec()))].into()).await.unwrap_err().is_temporary());
}

/// The suites of a build that recorded these versions, as `FOLDER SUITE: PACKAGES`. Today's suite has `make 4.4`.
async fn completed(key: &Key, mut files: Files, installed: &[(&str, &str)], counted: &Counted) -> Result<Vec<String>, BuildError> {
    files.extend(suite(key, "today", "demo", &[("make", "4.4"), ("base-files", "13")]));
    let (url, folder) = (serve_counted(files, counted).await, tempfile::tempdir().unwrap());
    let (http, cache) = (http(), Cache::open(folder.path()).unwrap());
    let today = Suite { archive: format!("{url}today").parse().unwrap(), name: "demo".to_owned(), keyring: key.keyring() };
    let today = OpenSuite::read(&today, &index_name(None), OF_THE_HOUR, (&http, &cache), |_| None).await.unwrap().unwrap();
    let mut suites = OpenSuites { all: vec![today], http, cache };
    let recorded = read_buildinfo(&recording(DEB, installed), &demo()).unwrap();
    complete(&mut suites, &recorded, Some(&Snapshots { url: url.parse().unwrap(), keyring: key.keyring() })).await?;
    let words = |opened: &OpenSuite| {
        let packages: Vec<&str> = opened.packages.iter().map(|binary| binary.package.as_str()).collect();
        format!("{} {}: {}", opened.suite.archive.path(), opened.suite.name, packages.join(" "))
    };
    Ok(suites.all.iter().map(words).collect())
}

#[tokio::test]
async fn recorded_versions_come_from_the_day_of_the_build_or_from_their_first_day() {
    let (key, counted) = (Key::make().unwrap(), Counted::default());
    let files = [
        suite(&key, &format!("archive/debian/{BUILT}"), "sid", &[("base-files", "12"), ("gcc", "4:12+b1"), ("unused", "1")]),
        suite(&key, &format!("archive/debian-security/{EARLIER}"), "demo-security", &[("libssl3", "3.0~deb12u1")]),
        seen("libssl3", "3.0~deb12u1", "debian-security"),
    ];
    let installed = [("make", "4.4"), ("base-files", "12"), ("gcc", "4:12+b1"), ("libssl3", "3.0~deb12u1")];
    let suites = completed(&key, files.into_iter().flatten().collect(), &installed, &counted).await.unwrap();
    let expected = [
        format!("/archive/debian/{BUILT} sid: base-files gcc"),
        "/today demo: make base-files".to_owned(),
        format!("/archive/debian-security/{EARLIER} demo-security: libssl3"),
    ];
    assert_eq!(suites, expected);
    assert_eq!(counted.asked().iter().filter(|(path, _)| path.starts_with("/mr/")).count(), 1);
    assert_eq!(completed(&key, Files::new(), &installed[..1], &counted).await.unwrap().len(), 1);
    assert!(counted.asked().iter().all(|(path, _)| path.starts_with("/today/")));
}

#[tokio::test]
async fn a_snapshot_counts_only_with_the_archives_signature_and_a_busy_one_gives_no_result() {
    let (key, stranger, counted) = (Key::make().unwrap(), Key::make().unwrap(), Counted::default());
    let (folder, installed) = (format!("archive/debian/{BUILT}"), [("make", "4.3")]);
    match completed(&key, suite(&stranger, &folder, "sid", &installed), &installed, &counted).await {
        Err(BuildError::Failed(failure)) => assert!(failure.summary.ends_with(": make 4.3"), "{}", failure.summary),
        other => panic!("{other:?}"),
    }
    let busy = completed(&key, [(format!("{folder}/dists/sid/InRelease"), None)].into(), &installed, &counted).await;
    assert!(matches!(busy, Err(BuildError::Registry(_))), "{busy:?}");
}

/// The package's source does not fit, so it is found and nothing is built.
#[tokio::test]
async fn a_package_that_its_suite_has_replaced_is_found_in_the_snapshots() {
    let (key, folder) = (Key::make().unwrap(), tempfile::tempdir().unwrap());
    let dsc = Parts::honest().dsc.replace("Source: demo", "Source: other");
    let then = moved(Parts { sources: sources(&dsc), dsc, ..Parts::honest() }.files(&key), &format!("archive/debian/{EARLIER}"), "demo");
    let busy = [("busy/buildinfo-pool/d/demo/demo_1.0_all.buildinfo".to_owned(), None)].into();
    let url = serve(
        [suite(&key, "today", "demo", &[("demo", "2.0")]), then, seen("demo", "1.0", "debian"), busy].into_iter().flatten().collect(),
    )
    .await;
    let at = |path: &str| format!("{url}{path}").parse().ok();
    let mut config = config(folder.path(), folder.path().join("cache"));
    config.deb = ArchiveSettings { mirror: at("today"), security: at("none"), keyring: Some(key.keyring()), ..ArchiveSettings::default() };
    assert_eq!(rebuild(&Engine::new(config.clone()).unwrap(), PACKAGE).await.unwrap_err().disposition(), Disposition::Reject);
    config.deb.snapshot_url = at("");
    let finding = rebuild(&Engine::new(config.clone()).unwrap(), PACKAGE).await.unwrap();
    assert_eq!(
        (finding.published, finding.registry.url),
        (Digest::of(DEB), format!("{url}archive/debian/{EARLIER}/pool/demo_1.0_all.deb"))
    );
    config.deb.buildinfo_url = at("busy");
    assert_eq!(rebuild(&Engine::new(config).unwrap(), PACKAGE).await.unwrap_err().disposition(), Disposition::Retry);
}

/// Packs the package `$1` of version `$2`, whose one file has the text `$3`.
const PACK: &str = r#"umask 022 && mkdir -p "$1$2/DEBIAN" "$1$2/usr/share" && echo "$3" >"$1$2/usr/share/$1" &&
printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: A <a@b.example>\nDescription: d\n' "$1" "$2" >"$1$2/DEBIAN/control" &&
dpkg-deb --root-owner-group --build "$1$2" ."#;
const RULES: &str = "#!/usr/bin/make -f
binary-indep:
\tcd .. && sh demo-1.0/debian/pack demo 1.0 \"$$(cat /usr/share/tool)\"
\techo demo_1.0_all.deb misc optional >debian/files
%:
\ttrue
";

fn packed(folder: &Path, name: &str, version: &str, text: &str) -> Vec<u8> {
    assert!(Command::new("sh").args(["-c", PACK, "sh", name, version, text]).current_dir(folder).output().unwrap().status.success());
    std::fs::read(folder.join(format!("{name}_{version}_all.deb"))).unwrap()
}

/// `demo` contains what `tool` wrote, and the suite has a newer `tool` by now.
#[tokio::test]
#[ignore = "foreign: the Debian archive"]
async fn a_package_is_rebuilt_with_the_recorded_tool_and_not_accused_with_a_newer_one() {
    assert!(can_make_roots());
    let (key, folder) = (Key::make().unwrap(), tempfile::tempdir().unwrap());
    let control = "Source: demo\nSection: misc\nPriority: optional\nMaintainer: A B <a@b.example>\nBuild-Depends: tool\nRules-Requires-Root: no\n\nPackage: demo\nArchitecture: all\nDescription: d\n";
    let source = native_with(folder.path(), &[("control", control), ("rules", RULES), ("pack", PACK)]).unwrap();
    let debs = [("demo", "1.0", "old"), ("tool", "2", "new"), ("tool", "1", "old")].map(|(name, version, text)| {
        let bytes = packed(folder.path(), name, version, text);
        (stanza(name, version, &bytes), (format!("pool/{name}_{version}_all.deb"), Some(bytes)))
    });
    let [(demo, published), (newer, newer_file), (older, older_file)] = debs;
    let mut parts = Parts { packages: demo + &newer, ..Parts::honest() };
    "Package: demo\nVersion: 1.0\nDirectory: pool\nChecksums-Sha256:\n".clone_into(&mut parts.sources);
    let mut pool = Files::from([published.clone(), newer_file]);
    for path in source {
        let (name, bytes) = (path.file_name().unwrap().to_str().unwrap(), std::fs::read(&path).unwrap());
        writeln!(parts.sources, " {} {} {name}", Digest::of(&bytes).to_hex(), bytes.len()).unwrap();
        pool.insert(format!("pool/{name}"), Some(bytes));
    }
    let then = Parts { packages: older, ..Parts::honest() }.files(&key).into_iter().chain([older_file]).collect();
    let recorded = ("buildinfo-pool/d/demo/demo_1.0_all.buildinfo".to_owned(), Some(recording(&published.1.unwrap(), &[("tool", "1")])));
    let all =
        [parts.files(&key), pool, moved(then, &format!("archive/debian/{EARLIER}"), "sid"), seen("tool", "1", "debian"), [recorded].into()];
    let url = serve(all.into_iter().flatten().collect()).await;
    let mut config = config(folder.path(), roots());
    config.registries = [("deb".to_owned(), url.clone())].into();
    let (keyring, base) = (Some(key.keyring()), Some("bookworm".to_owned()));
    config.deb =
        ArchiveSettings { keyring, base, buildinfo_url: url.parse().ok(), snapshot_url: url.parse().ok(), ..ArchiveSettings::default() };

    let finding = rebuild(&Engine::new(config.clone()).unwrap(), PACKAGE).await.unwrap();
    assert!(finding.outcome.reproduces() && finding.assists[0].name == "buildinfo", "{:?}", finding.attempts);
    assert!(Inventory::parse(&finding.blobs[0]).unwrap().packages.iter().any(|package| package.name == "tool" && package.version == "1"));

    config.deb.snapshot_url = None;
    let finding = rebuild(&Engine::new(config).unwrap(), PACKAGE).await.unwrap();
    assert!(matches!(&finding.outcome, Outcome::BuildFailed { summary, .. } if summary.contains(".buildinfo")), "{:?}", finding.outcome);
    assert!(format!("{:?}", finding.attempts).contains("those of the suite give another file"), "{:?}", finding.attempts);
}
