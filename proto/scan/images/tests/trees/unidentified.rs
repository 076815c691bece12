//! Whatever may be a package in an image is either identified, or reported with what is known about it.

use proptest::prelude::*;
use quorate_images::held::go::{END, START};
use quorate_images::held::unidentified::{self, Known, Unidentified};
use quorate_images::held::{self, Holding};
use quorate_images::{Tree, Wanted, installed};
use quorate_tests::images::{deb, gzip, layout, tar, zip};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

type Files = Vec<(&'static str, Vec<u8>)>;

const BAD: &str = r#"{"name":"bad","version":"1.0.0"}"#;
const MAVEN: (&str, &str) = ("maven", "org.example/bad");
const OTHER_POM: (&str, &str) = ("META-INF/maven/org.example/other/pom.properties", "groupId=org.example\nartifactId=other\nversion=2\n");
const STATUS: &str = "Package: good\nVersion: 1\nArchitecture: all\n";

fn file(path: &'static str, bytes: impl AsRef<[u8]>) -> Files {
    vec![(path, bytes.as_ref().to_vec())]
}

fn texts(files: &[(&'static str, &str)]) -> Files {
    files.iter().flat_map(|(path, text)| file(path, text)).collect()
}

fn go_program(lines: &str) -> Vec<u8> {
    [b"\x7fELF runtime.goexit", START, lines.as_bytes(), END].concat()
}

fn tree(files: &Files) -> Tree {
    let folder = tempfile::tempdir().unwrap();
    layout(folder.path(), &[tar(files)]);
    super::tree(folder.path(), &Wanted::default()).unwrap()
}

fn releases(files: &Files) -> Vec<String> {
    let tree = tree(files);
    let held = held::all(&tree).into_iter().filter_map(|held| if let Holding::Release(it) = held.holding { Some(it) } else { None });
    installed::all(&tree).into_iter().map(|one| one.package).chain(held).map(|release| release.to_string()).collect()
}

/// The paths of the unidentified things that may be this package.
fn suspects(files: &Files, ecosystem: &str, name: &str) -> Vec<String> {
    let short = if ecosystem == "maven" { name.rsplit('/').next().unwrap() } else { name };
    let may_be = |one: &Unidentified| match &one.known {
        Known::Package(package) => package.path().ends_with(name),
        Known::Hints { names, classes } => names.iter().any(|it| it.name == short) || classes.may_be_of(name),
        _ => true,
    };
    let all = unidentified::all(&tree(files)).into_iter().filter(|one| one.ecosystems.is_empty() || one.ecosystems.contains(&ecosystem));
    all.filter(may_be).map(|one| one.path).collect()
}

#[test]
fn stores_poms_and_the_manifests_of_minimal_images_identify_releases() {
    let pom = "<project><parent><groupId>org.example</groupId><version>1.0.0</version></parent><artifactId>bad</artifactId></project>";
    let pom = ("META-INF/maven/org.example/bad/pom.xml", pom);
    let wall = "{\"jsonwall\":\"1.0\"}\n{\"kind\":\"package\",\"name\":\"bad\",\"version\":\"1-1\",\"arch\":\"amd64\"}\n";
    let wall = compress_to_vec(wall.as_bytes(), CompressionLevel::Fastest);
    let azure = |path, line| texts(&[("etc/os-release", "ID=azurelinux\n"), (path, line)]);
    let columns = "bad\t1-1.azl3\t0\t0\tExample\t(none)\t1\tx86_64\t2\tbad-1-1.azl3.src.rpm\n";
    for (files, release) in [
        (file("app/node_modules/.store/bad-npm-1.0.0-01/package/package.json", BAD), "pkg:npm/bad@1.0.0"),
        (file("pnpm/store/v3/files/0a/1b-index.json", BAD), "pkg:npm/bad@1.0.0"),
        (file("pnpm/store/v10/index/0a/1b-bad@1.0.0.json", BAD), "pkg:npm/bad@1.0.0"),
        (file("a.jar", zip(&[pom])), "pkg:maven/org.example/bad@1.0.0"),
        (texts(&[pom]), "pkg:maven/org.example/bad@1.0.0"),
        (file("var/lib/chisel/manifest.wall", wall), "pkg:deb/ubuntu/bad@1-1?arch=amd64"),
        (file("var/lib/dpkg/status.d/good", STATUS), "pkg:deb/debian/good@1?arch=all"),
        (azure("var/lib/rpmmanifest/container-manifest-2", columns), "pkg:rpm/azurelinux/bad@1-1.azl3?epoch=2"),
        (azure("var/lib/rpmmanifest/container-manifest-1", "bad-1-1.azl3.x86_64\n"), "pkg:rpm/azurelinux/bad@1-1.azl3"),
    ] {
        assert_eq!(releases(&files), [release], "{}", files[0].0);
        assert!(unidentified::all(&tree(&files)).iter().all(|one| matches!(one.known, Known::Hints { .. })), "{}", files[0].0);
    }
}

#[test]
fn a_jar_may_be_what_its_name_manifest_or_classes_suggest() {
    let class = ("org/example/bad/Main.class", "");
    let own = ("com/shop/Main.class", "");
    let manifest = |text| ("META-INF/MANIFEST.MF", text);
    for (files, is_suspect) in [
        (file("bad-1.0.0.jar", zip(&[own, OTHER_POM])), true),
        (file("other-2.jar", zip(&[class, OTHER_POM])), true),
        (file("other-2.jar", zip(&[("org/example/other/Main.class", ""), OTHER_POM])), false),
        (file("other-2.jar", zip(&[("org/example/other/Main.class", ""), ("net/unknown/A.class", ""), OTHER_POM])), true),
        (file("app.jar", zip(&[own])), true),
        (file("app.zip", zip(&[own])), true),
        (file("app-1.0.jar", zip(&[own])), false),
        (file("app-1.0.jar", zip(&[own, ("net/unknown/A.class", "")])), true),
        (file("app-1.0.jar", zip(&[own, ("com/shop/shaded/net/unknown/A.class", "")])), true),
        (file("app.jar", zip(&[own, manifest("Implementation-Title: web\r\nImplementation-Version: 1\r\n")])), true),
        (file("ROOT.war", zip(&[("WEB-INF/classes/com/shop/Main.class", "")])), false),
        (file("ROOT.war", zip(&[("WEB-INF/classes/org/example/bad/Main.class", "")])), true),
        (file("app/BOOT-INF/classes/com/shop/Main.class", "class"), false),
        (file("app.jar", zip(&[own, manifest("Implementation-Title: b\r\n ad\r\nImplementation-Version: 1\r\n")])), true),
        (file("app.jar", zip(&[("META-INF/maven/org.example/bad/pom.properties", "damaged")])), true),
        (file("app-1.0.war", zip(&[("WEB-INF/lib/a.jar", zip(&[own]))])), true),
        ([file("store/app-1.0.jar", zip(&[own])), file("lib/bad-1.0.0.jar->../store/app-1.0.jar", "")].concat(), true),
        (file("app/classes/org/example/bad/Main.class", "class"), true),
    ] {
        assert_eq!(!suspects(&files, MAVEN.0, MAVEN.1).is_empty(), is_suspect, "{:?}", unidentified::all(&tree(&files)));
    }
}

#[test]
fn a_package_directory_without_usable_metadata_is_reported() {
    let record = ("site-packages/good-1.dist-info/RECORD", "space/good/a.py,,\n");
    let good = ("site-packages/good-1.dist-info/METADATA", "Name: good\nVersion: 1\n");
    for (ecosystem, files, path) in [
        ("npm", file("node_modules/bad/index.js", ""), "/node_modules/bad"),
        ("npm", file("node_modules/alias/index.js", ""), "/node_modules/alias"),
        ("pypi", texts(&[("opt/python/bad/__init__.py", ""), ("opt/python/bad/bad.py", "")]), "/opt/python/bad"),
        ("pypi", file("app/bad.py", ""), "/app/bad.py"),
        ("pypi", texts(&[good, record, ("site-packages/space/good/_vendor/bad/__init__.py", "")]), "/site-packages/space/good/_vendor/bad"),
        ("npm", file("node_modules/bad.js", ""), "/node_modules/bad.js"),
        ("npm", file("node_modules/bad/package.json", "{"), "/node_modules/bad"),
        ("npm", file("node_modules/alias/package.json", r#"{"name":"bad"}"#), "/node_modules/alias"),
        ("npm", texts(&[("opt/copy/package.json", BAD), ("node_modules/bad->/opt/copy", "")]), "/opt/copy"),
        ("npm", texts(&[("opt/copy/index.js", ""), ("node_modules/bad->/opt/copy", "")]), "/node_modules/bad"),
        ("npm", texts(&[("opt/all/bad/index.js", ""), ("node_modules->/opt/all", "")]), "/node_modules/bad"),
        ("npm", texts(&[("blob", BAD), ("node_modules/bad/package.json=>blob", "")]), "/node_modules/bad"),
        ("npm", file("node_modules/.store/bad-npm-1.0.0-01/package/a.js", ""), "/node_modules/.store/bad-npm-1.0.0-01/package"),
        ("npm", file(".bun/install/cache/bad@1.0.0@@@1/a.js", ""), "/.bun/install/cache/bad@1.0.0@@@1"),
        ("npm", file("pnpm/store/v11/files/0a/1b", ""), "/pnpm/store/v11"),
        ("npm", file("a.zip", zip(&[("node_modules/bad/index.js", "")])), "/a.zip!/node_modules/bad"),
        ("pypi", file("site-packages/bad-1.0.dist-info/METADATA", "damaged"), "/site-packages/bad-1.0.dist-info"),
        ("pypi", file("site-packages/module/__init__.py", ""), "/site-packages/module"),
        ("pypi", texts(&[("opt/copy/a.py", ""), ("site-packages/module->/opt/copy", "")]), "/site-packages/module"),
        ("pypi", texts(&[good, record, ("site-packages/space/other/a.py", "")]), "/site-packages/space/other"),
        ("pypi", texts(&[("app/good-1.dist-info/METADATA", good.1), ("app/bad/__init__.py", "")]), "/app/bad"),
        ("pypi", file("src/copy/PKG-INFO", "Name: bad\nVersion: 1\n"), "/src/copy"),
        ("cargo", file("registry/src/index/bad-1.0.0/src/lib.rs", ""), "/registry/src/index/bad-1.0.0"),
        ("gem", file("gems/bad-1.0.0/lib/bad.rb", ""), "/gems/bad-1.0.0"),
    ] {
        assert_eq!(suspects(&files, ecosystem, "bad"), [path]);
    }
}

#[test]
fn an_archive_that_is_not_opened_or_names_nothing_is_reported() {
    for (ecosystem, files) in [
        ("deb", file("a.deb", deb(&[], &[]))),
        ("rpm", file("a", b"\xed\xab\xee\xdb")),
        ("apk", file("a.apk", gzip(&tar(&[(".PKGINFO", "pkgname = bad\npkgver = 1-r0\n")])))),
        ("npm", file("a", b"7z\xbc\xaf\x27\x1c")),
        ("npm", file("a.zip", &zip(&[("a", "")])[..35])),
        ("npm", file("a.gz", b"\x1f\x8b damaged")),
        ("npm", file("install.sh", b"#!/bin/sh\nexit\n\x1f\x8b\0")),
        ("npm", file("a.tgz", gzip(&tar(&[("package/index.js", "")])))),
        ("pypi", file("a.whl", zip(&[("a.so", "")]))),
        ("cargo", file("a.crate", gzip(&tar(&[("a/Cargo.toml", "damaged")])))),
        ("cargo", file("a", b"\x7fELF /rustc/0a/library")),
        ("pypi", file("a", b"\x7fELF MEI\x0c\x0b\x0a\x0b\x0e")),
        ("npm", file("a", b"\x7fELF UPX!")),
    ] {
        assert_eq!(suspects(&files, ecosystem, "bad").len(), 1, "{ecosystem} {}", files[0].0);
    }
}

#[test]
fn a_go_module_without_a_version_is_reported_by_its_path() {
    for (files, is_suspect) in [
        (file("a", go_program("a\nmod\tgo.example/bad\t(devel)\t\n")), true),
        (file("a", go_program("a\nmod\tgo.example/good\t(devel)\t\n")), false),
        (file("a", go_program("a\ndep\tgo.example/bad\tv1.0.0\n=>\t../copy\t(devel)\t\n")), true),
        (file("a", go_program("go.example/gopath\n")), true),
        (file("a", go_program("cmd/go\n")), false),
        (file("a", b"\x7fELF runtime.goexit"), true),
        (file("go/pkg/mod/go.example/bad@v1.0.0/a.go", ""), true),
        (file("src/vendor/modules.txt", "# go.example/bad v1.0.0\n"), true),
    ] {
        assert_eq!(!suspects(&files, "golang", "go.example/bad").is_empty(), is_suspect, "{:?}", unidentified::all(&tree(&files)));
    }
}

#[test]
fn a_system_package_that_no_database_identifies_is_reported() {
    for (ecosystem, files) in [
        ("deb", file("var/lib/dpkg/status", "Package: bad\nArchitecture: all\n")),
        ("deb", file("var/lib/dpkg/status", "Package: library\nSource: bad (1)\nVersion: 1\n")),
        ("deb", file("var/lib/dpkg/status", format!("{STATUS}Package: bad\nVersion: 1\n"))),
        ("deb", file("var/lib/dpkg/status", "damaged")),
        ("deb", file("var/lib/dpkg/info/bad:amd64.list", "/usr\n")),
        ("deb", file("var/lib/dpkg/status.d/bad.md5sums", "")),
        ("deb", texts(&[("opt/status", STATUS), ("var/lib/dpkg/status->/opt/status", "")])),
        ("deb", file("opt/root/var/lib/dpkg/status", STATUS)),
        ("deb", file("root.tar", tar(&[("var/lib/dpkg/status", STATUS)]))),
        ("deb", texts(&[("etc/os-release", "ID=debian\n"), ("usr/lib/libc.so.6", "\x7fELF")])),
        ("deb", texts(&[("etc/os-release", "ID=debian\n"), ("usr/bin/zip", "\x7fELF")])),
        ("deb", texts(&[("var/lib/dpkg/status", STATUS), ("usr/share/doc/bad/copyright", "")])),
        ("deb", file("var/lib/chisel/manifest.wall", "damaged")),
        ("apk", file("lib/apk/db/installed", "P:bad\n\n")),
        ("rpm", file("var/lib/rpm/data.mdb", "unknown")),
        ("rpm", file("var/lib/rpmmanifest/container-manifest-2", "bad\n")),
        ("alpm", file("var/lib/pacman/local/bad-1-1/desc", "")),
    ] {
        assert_eq!(suspects(&files, ecosystem, "bad").len(), 1, "{:?}", unidentified::all(&tree(&files)));
    }
}

#[test]
fn what_ordinary_images_have_rules_other_packages_out() {
    let pip = [("pip-24.dist-info/METADATA", "Name: pip\nVersion: 24\n"), ("pip-24.dist-info/RECORD", "pip/__init__.py,,\n")];
    let files = [
        texts(&[
            ("etc/os-release", "ID=debian\n"),
            ("var/lib/dpkg/status", STATUS),
            ("var/lib/dpkg/info/good.list", "/usr/bin/sqv\n/usr/lib/python3/dist-packages/good.py\n/usr/share/java/good.jar\n"),
            ("usr/bin/sqv", "\x7fELF /rustc/"),
            ("usr/lib/python3/dist-packages/good.py", "code"),
            ("usr/lib/node_modules/npm/package.json", r#"{"name":"npm","version":"10.0.0"}"#),
            ("usr/lib/node_modules/npm/dist/package.json", r#"{"type":"module"}"#),
            ("usr/lib/node_modules/npm/test/node_modules/fixture/index.js", "code"),
            ("usr/lib/node_modules/npm/yarn.lock", "damaged"),
            ("usr/local/lib/python3.13/bad.py", "code"),
            ("venv/site-packages/_virtualenv.py", "code"),
        ]),
        file("usr/share/java/good.jar", zip(&[("org/debian/A.class", "")])),
        file("opt/java/lib/jrt-fs.jar", zip(&[("jdk/internal/jrtfs/A.class", "")])),
        file("ensurepip/pip-24-py3-none-any.whl", zip(&[pip[0], pip[1], ("pip/__init__.py", "")])),
        file("usr/share/man/man1/a.1.gz", gzip(b"text")),
        file("var/lib/apt/lists/Packages.lz4", b"\x04\x22\x4d\x18"),
    ]
    .concat();
    for ecosystem in ["apk", "deb", "golang", "maven", "npm", "pypi", "rpm"] {
        assert_eq!(suspects(&files, ecosystem, "bad"), [""; 0], "{ecosystem}");
    }
    assert_eq!(suspects(&files, "cargo", "bad"), ["/usr/bin/sqv"]);
    assert!(unidentified::all(&tree(&files)).iter().all(|one| one.known != Known::Nothing || one.is_in_package));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: prop::test_runner::RngSeed::Fixed(58), ..ProptestConfig::default() })]

    #[test]
    fn no_text_in_its_metadata_hides_a_package(text in "[é:=<>/{}\" \t\r\n.-]{1,40}") {
        for (ecosystem, name, path) in [
            ("npm", "bad", "node_modules/bad/package.json"),
            ("pypi", "bad", "site-packages/bad-1.dist-info/METADATA"),
            (MAVEN.0, MAVEN.1, "META-INF/maven/org.example/bad/pom.xml"),
        ] {
            let archive = zip(&[(path, &text), ("META-INF/MANIFEST.MF", &format!("Bundle-Name:{text}"))]);
            prop_assert_eq!(suspects(&[file(path, &text), file("a.zip", archive)].concat(), ecosystem, name).len(), 2, "{}", path);
        }
    }
}
