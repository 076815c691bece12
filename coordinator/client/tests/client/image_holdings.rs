//! What archives, programs and package databases in an image hold: lists, advisories and verdicts find it, and a limit is never silent.

use std::fs;
use std::process::Command;

use quorate_images::held::go::{END, START};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::images::{gzip, layout, tar, zip};

use crate::consumers::{advise_in_policy, network};
use crate::image_decisions::{accuse, assert_decided, audit};
use crate::webhook::{Shelf, Webhook};
use crate::world::{Ran, World};

const APK: &str = "lib/apk/db/installed";
const ALPINE_RECORD: &str = r#"{"id": "A", "affected": [{"package": {"ecosystem": "Alpine:v3.20", "name": "bad"},
    "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "1.0.0-r10"}]}]}]}"#;

fn jar(name: &str) -> Vec<u8> {
    let properties = format!("groupId=org.example\r\nartifactId={name}\r\nversion=1.0.0\r\n");
    zip(&[(format!("META-INF/maven/org.example/{name}/pom.properties"), properties), ("A.class".to_owned(), name.to_owned())])
}

fn service(library: &str, bytes: Vec<u8>) -> Vec<u8> {
    zip(&[(format!("BOOT-INF/lib/{library}-1.0.0.jar"), bytes)])
}

fn go_program() -> Vec<u8> {
    [b"\x7fELF", START, b"app\ndep\tgo.example/bad\tv1.0.0\th1:\n", END].concat()
}

fn npm_tarball() -> Vec<u8> {
    gzip(&tar(&[("package/package.json", r#"{"name":"bad","version":"1.0.0"}"#), ("package/index.js", "run()")]))
}

/// The output of a shell command in a folder that has `bytes` as the file `in`.
fn made_by(command: &str, bytes: &[u8]) -> Vec<u8> {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("in"), bytes).expect("writes");
    let ended = Command::new("sh").args(["-ec", command]).current_dir(folder.path()).output().expect("runs");
    assert!(ended.status.success(), "{command}: {}", String::from_utf8_lossy(&ended.stderr));
    ended.stdout
}

/// A real program with the section that `cargo auditable` adds.
fn rust_program(list: &str) -> Vec<u8> {
    let pack = r#"python3 -c 'import sys, zlib; sys.stdout.buffer.write(zlib.compress(open("in", "rb").read()))' >list"#;
    made_by(&format!("{pack}; objcopy --add-section .dep-v0=list /bin/true out; cat out"), list.as_bytes())
}

fn rpm_database(name: &str) -> Vec<u8> {
    made_by(&format!("tar -xzOf in {name}"), include_bytes!("../../../../proto/scan/images/tests/data/rpm.tar.gz"))
}

fn against(list: &str, path: &str, bytes: &[u8]) -> Ran {
    let world = World::new();
    layout(&world.home.path().join("image"), &[tar(&[(path, bytes)])]);
    world.file("list.txt", list.as_bytes());
    world.command(&["audit", "--against=list.txt", "--image=./image"]).output().expect("runs").into()
}

#[test]
fn a_list_finds_a_release_wherever_the_image_holds_it() {
    let (maven, nameless) = ("pkg:maven/org.example/bad@1.0.0", zip(&[("A.class", "")]));
    let digest = Digest::of(&nameless).to_string();
    let yarn = zip(&[("node_modules/bad/package.json", r#"{"name":"bad","version":"1.0.0"}"#)]);
    let wheel = zip(&[("bad-1.0.dist-info/METADATA", "Name: Bad\nVersion: 1.0\n")]);
    let database = b"P:libbad\nV:1.0.0-r0\no:bad\n\n".to_vec();
    for (list, path, bytes, code) in [
        (maven, "app.jar", jar("bad"), 1),
        (maven, "app.jar", jar("good"), 0),
        (maven, "app.war", service("shaded", service("bad", jar("bad"))), 1),
        (maven, "app.jar", [b"#!/bin/sh\n".to_vec(), service("bad", jar("bad"))].concat(), 1),
        (maven, "app.jar", service("bad", nameless.clone()), 3),
        (maven, "app.jar", service("good", nameless.clone()), 0),
        (maven, "org.example.bad-1.0.0-linux.jar", nameless.clone(), 3),
        (maven, "bad.jar", nameless.clone(), 3),
        (maven, "bad-2.0.0.jar", nameless.clone(), 0),
        (maven, "usr/bin/shop", [b"#!/bin/sh\n".to_vec(), service("bad", jar("bad"))].concat(), 1),
        ("pkg:apk/alpine/bad@1.0.0-r0?arch=x86_64", APK, database.clone(), 1),
        (maven, "app/META-INF/maven/a/b/pom.properties", b"groupId=org.example\nartifactId=bad\nversion=1.0.0\n".to_vec(), 1),
        ("pkg:pypi/bad@1.0", "site-packages/bad.egg/EGG-INFO/PKG-INFO", b"Name: bad\nVersion: 1.0\n".to_vec(), 1),
        ("pkg:pypi/bad@1.0", "site-packages/bad-1.0.egg-info", b"Name: bad\nVersion: 1.0\n".to_vec(), 1),
        ("pkg:npm/yarn@1.22.22", "opt/yarn-v1.22.22/package.json", br#"{"name":"yarn","version":"1.22.22"}"#.to_vec(), 1),
        ("pkg:gem/bad-2fa@1.0.0", "gems/specifications/bad-2fa-1.0.0-x86_64-linux.gemspec", b"Gem".to_vec(), 1),
        ("bad@1.0.0", APK, database.clone(), 3),
        (ALPINE_RECORD, APK, database.clone(), 1),
        (&digest, "app.jar", service("good", nameless.clone()), 1),
        ("pkg:npm/bad@1.0.0", "cache/bad.zip", yarn, 1),
        ("pkg:pypi/bad@1.0", "wheels/renamed", wheel, 1),
        ("pkg:golang/go.example/bad@v1.0.0", "web", go_program(), 1),
        ("package,version\nbad,1.0.0-r0\n", APK, database, 1),
    ] {
        let ran = against(list, path, &bytes);
        assert_eq!(ran.code, code, "{list} {path}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_list_finds_a_release_in_tar_files_and_vendored_copies() {
    let (npm, pypi, digest) = ("pkg:npm/bad@1.0.0", "pkg:pypi/bad@1.0", Digest::of(&npm_tarball()).to_string());
    let sdist = tar(&[("bad-1.0/PKG-INFO", "Name: bad\nVersion: 1.0\n")]);
    let manifest = "[package]\nname = \"bad\"\nversion = \"1.0.0\"\n\n[dependencies.good]\nversion = \"2\"\n";
    let specification = gzip(b"--- !ruby/object:Gem::Specification\nname: bad\nversion: !ruby/object:Gem::Version\n  version: 1.0.0\n");
    let vendored = "good==2.0  # with\n    Bad==1.0 ; python_version < '3.11'\n";
    for (list, path, bytes, code) in [
        (npm, "root/.npm/_cacache/content-v2/sha512/0a/1b/2c", npm_tarball(), 1),
        ("pkg:npm/bad@1.0.1", "bad.tgz", npm_tarball(), 0),
        (npm, "all.zip", zip(&[("bad.tgz", npm_tarball())]), 1),
        (&digest, "all.tar", tar(&[("renamed", npm_tarball())]), 1),
        (npm, "changelog.gz", gzip(b"text"), 0),
        (pypi, "bad-1.0.tar.gz", gzip(&sdist), 1),
        (
            pypi,
            "bad-1.0.tar.xz",
            made_by("python3 -c 'import lzma, os; os.write(1, lzma.compress(open(0, \"rb\").read()))' <in", &sdist),
            1,
        ),
        (pypi, "bad-1.0.tar.bz2", made_by("python3 -c 'import bz2, os; os.write(1, bz2.compress(open(0, \"rb\").read()))' <in", &sdist), 1),
        ("pkg:cargo/bad@1.0.0", "bad.crate", gzip(&tar(&[("bad-1.0.0/Cargo.toml", manifest)])), 1),
        ("pkg:gem/bad@1.0.0", "bad.gem", tar(&[("metadata.gz", specification)]), 1),
        ("pkg:maven/org.example/bad@1.0.0", "app.tar", tar(&[("./lib/a.jar", jar("bad"))]), 1),
        ("pkg:golang/go.example/bad@v1.0.0", "tool.tgz", gzip(&tar(&[("tool", go_program())])), 1),
        (pypi, "site-packages/pip/_vendor/vendor.txt", vendored.into(), 1),
        (pypi, "ensurepip/pip.whl", zip(&[("pkg_resources/_vendor/vendored.txt", vendored)]), 1),
        (pypi, "app/vendor.txt", vendored.into(), 0),
        ("pkg:golang/go.example/bad@v1.0.0", "function.zip", zip(&[("bootstrap", go_program())]), 1),
        (&Digest::of(&go_program()).to_string(), "function.zip", zip(&[("bootstrap", go_program())]), 1),
        ("pkg:golang/go.example/bad@v1.0.0", "server.gz", gzip(&go_program()), 1),
        ("pkg:maven/org.example/bad@1.0.0", "a.jar.gz", gzip(&jar("bad")), 1),
        (npm, "root/.cache/node/corepack/v1/bad/1.0.0/package.json", br#"{"name":"bad","version":"1.0.0"}"#.to_vec(), 1),
    ] {
        let ran = against(list, path, &bytes);
        assert_eq!(ran.code, code, "{list} {path}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_list_finds_the_published_crates_of_an_auditable_program() {
    let crates = [("bad", "registry"), ("own", "local"), ("fork", "git")];
    let crates = crates.map(|(name, source)| serde_json::json!({ "name": name, "version": "1.0.0", "source": source }));
    let program = rust_program(&serde_json::json!({ "packages": crates }).to_string());
    assert_eq!(["bad", "own", "fork"].map(|name| against(&format!("pkg:cargo/{name}@1.0.0"), "web", &program).code), [1, 3, 3]);
}

#[test]
fn a_list_finds_the_packages_of_rpm() {
    let record = r#"{"id": "A", "affected": [{"package": {"ecosystem": "AlmaLinux:9", "name": "bad"},
        "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "2:1.0.0-4.el9"}]}]}]}"#;
    for (list, name, code) in [
        ("pkg:rpm/redhat/libbad@1.0.0-3.el9?arch=noarch", "rpmdb.sqlite", 1),
        ("pkg:rpm/redhat/bad@2:1.0.0-3.el9", "Packages", 1),
        ("pkg:rpm/suse/other5@1.0.0-3.el9", "Packages.db", 1),
        ("pkg:rpm/redhat/libbad@1.0.0-4.el9", "rpmdb.sqlite", 0),
        ("pkg:rpm/redhat/gone@1.0.0-3.el9", "rpmdb.sqlite", 0),
        (record, "rpmdb.sqlite", 3),
        ("libbad-1.0.0-3.el9.x86_64", "rpmdb.sqlite", 1),
        ("libbad-2:1.0.0-3.el9.noarch.rpm", "rpmdb.sqlite", 1),
        ("libbad.x86_64 1.0.0-3.el9", "rpmdb.sqlite", 1),
        ("libbad-1.0.0-4.el9.x86_64", "rpmdb.sqlite", 0),
    ] {
        let ran = against(list, &format!("usr/lib/sysimage/rpm/{name}"), &rpm_database(name));
        assert!(ran.code == code && !ran.stdout.contains("ERROR"), "{list} {name}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_advisory_holds_for_a_package_of_rpm_and_a_verdict_for_a_tar_file() {
    let (mut network, mut shelf) = (network(2), Shelf::default());
    let slot = ArtifactSlot { package: "pkg:npm/other@1.0.0".parse().expect("a name"), file: "other-1.0.0.tgz".parse().expect("a name") };
    accuse(&mut network, &ArtifactId { slot, digest: Digest::of(&npm_tarball()) }, 2);
    advise_in_policy(&network, "pkg:rpm/fedora/bad@1.0.0-3.el9");
    for name in ["fedora", "amzn"] {
        let files = [("etc/os-release", format!("ID={name}\n").into()), ("var/lib/rpm/rpmdb.sqlite", rpm_database("rpmdb.sqlite"))];
        shelf.push(&network.world, name, tar(&files));
    }
    shelf.push(&network.world, "tarball", tar(&[("a.tgz", npm_tarball())]));
    let cached = gzip(&tar(&[("package/package.json", r#"{"name":"other","version":"1.0.0"}"#)]));
    shelf.push(&network.world, "cache", tar(&[("root/.npm/_cacache/content-v2/sha512/0a/1b/2c", cached)]));
    let shelf = shelf.serve();
    let codes =
        ["fedora", "amzn", "tarball", "cache"].map(|name| audit(&network, &shelf, &[&format!("--image=./{name}"), "--allow-unknown"]).code);
    assert_eq!(codes, [1, 0, 1, 1]);
}

#[test]
fn what_cannot_be_searched_is_a_row() {
    let deep = (0..4).fold(jar("bad"), |inner, _| service("inner", inner));
    for (path, bytes, cause) in [
        ("app.jar", deep, "within 4 archives"),
        ("app.jar", jar("bad")[..40].to_vec(), "cannot be searched"),
        ("app/node_modules/bad/package.json", vec![b' '; (16 << 20) + 1], "more than 16 MiB"),
        ("var/lib/rpm/rpmdb.sqlite", b"SQLite".to_vec(), "rpm's database is damaged"),
        ("var/lib/rpm/rpmdb.sqlite-wal", b"changes".to_vec(), "rpm --rebuilddb"),
        ("testdata/bad.tgz", npm_tarball()[..100].to_vec(), "cannot be searched"),
        ("bad.tar.lz4", vec![4; 600], "packed in another way"),
        ("bad.tar", (0..4).fold(npm_tarball(), |inner, _| tar(&[("inner", inner)])), "within 4 archives"),
        ("web", rust_program("{"), "list of crates is damaged"),
    ] {
        let ran = against("bad@1.0.0", path, &bytes);
        assert!(ran.code == 3 && ran.stdout.contains("ERROR ") && ran.stdout.contains(cause), "{path}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_suspect_jar_in_a_jar_and_an_advised_module_are_refused() {
    let mut network = network(2);
    let slot = ArtifactSlot {
        package: "pkg:maven/org.example/bad@1.0.0".parse().expect("a name"),
        file: "bad-1.0.0.jar".parse().expect("a name"),
    };
    let nameless = zip(&[("Bad.class", "")]);
    accuse(&mut network, &ArtifactId { slot, digest: Digest::of(&nameless) }, 2);
    advise_in_policy(&network, "pkg:golang/go.example/bad@v1.0.0");
    let mut shelf = Shelf::default();
    let files =
        [("honest", service("good", jar("good"))), ("bytes", service("bad", nameless)), ("name", jar("bad")), ("module", go_program())];
    let images = files.each_ref().map(|(name, bytes)| shelf.push(&network.world, name, tar(&[("app.jar", bytes)])));
    let shelf = shelf.serve();
    let lines = Webhook::start(&network.world, &shelf, &["--server", &network.server]).validate(&images);
    assert_decided(&lines[0], "warn", "such as /app.jar");
    assert_decided(&lines[1], "block", "in /app.jar!/BOOT-INF/lib/bad-1.0.0.jar");
    assert_decided(&lines[2], "block", "pkg:maven/org.example/bad@1.0.0 in /app.jar");
    assert_decided(&lines[3], "block", "advisory TEAM-9");
    let codes = files.map(|(name, _)| audit(&network, &shelf, &[&format!("--image=./{name}"), "--allow-unknown"]).code);
    assert_eq!(codes, [0, 1, 1, 1]);
}

#[test]
fn a_damaged_tar_file_can_be_declared_only_among_test_data() {
    let (network, mut shelf, damaged) = (network(2), Shelf::default(), vec![4; 600]);
    for name in ["testdata", "app"] {
        shelf.push(&network.world, name, tar(&[(format!("{name}/a.tar"), &damaged)]));
    }
    let (shelf, own) = (shelf.serve(), format!("--own={}", Digest::of(&damaged)));
    let runs: [&[&str]; 3] = [&["--image=./testdata"], &["--image=./testdata", &own], &["--image=./app", &own]];
    assert_eq!(runs.map(|options| audit(&network, &shelf, options).code), [3, 0, 3]);
}

#[test]
fn a_baseline_accepts_a_file_of_no_package_only_with_its_bytes() {
    let (network, mut shelf) = (network(2), Shelf::default());
    for name in ["before", "after"] {
        shelf.push(&network.world, name, tar(&[("usr/local/bin/node", format!("\x7fELF {name}"))]));
    }
    let shelf = shelf.serve();
    assert_eq!(audit(&network, &shelf, &["--image=./before", "--report=json=known.json"]).code, 3);
    assert_eq!(
        ["--image=./before", "--image=./after"].map(|image| audit(&network, &shelf, &[image, "--baseline=known.json"]).code),
        [0, 3]
    );
}

#[test]
fn a_jar_without_a_group_does_not_pass_if_an_advisory_may_mean_it() {
    let (network, mut shelf) = (network(2), Shelf::default());
    advise_in_policy(&network, "pkg:maven/org.example/bad@1.0.0");
    let files = ["bad", "good"].map(|name| (name, service(name, zip(&[("A.class", "")]))));
    for (name, bytes) in &files {
        shelf.push(&network.world, name, tar(&[("app.jar", bytes)]));
    }
    let shelf = shelf.serve();
    let [bad, good] =
        files.map(|(name, bytes)| audit(&network, &shelf, &[&format!("--image=./{name}"), &format!("--own={}", Digest::of(&bytes))]));
    assert!(bad.code == 3 && bad.stdout.contains("may be org.example/bad of advisory TEAM-9"), "{}{}", bad.stdout, bad.stderr);
    assert_eq!(good.code, 0, "{}", good.stdout);
}
