//! One small file of each format, and what is read from it.
#![expect(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use quorate_lockfile::{Entry, FILE_BYTES_MAX, Include, Source, Unreadable, read};

const SHA1: &str = "0102030405060708090a0b0c0d0e0f1011121314";
const SHA256: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
/// The same bytes as [`SHA256`], as npm writes them.
const INTEGRITY: &str = "sha256-AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/// `package URL source digests`, and what else is worth a word.
fn shown(entry: &Entry) -> String {
    let purl = serde_json::to_value(entry).unwrap()["purl"].as_str().map_or_else(|| format!("{:?}", entry.name), str::to_owned);
    let source = entry.source.map_or("-", |source| match source {
        Source::Registry => "registry",
        Source::OtherRegistry => "other-registry",
        Source::Git => "git",
        Source::Path => "path",
        Source::Url => "url",
    });
    let words = [
        entry.location.clone(),
        entry.alias.as_ref().map(|alias| format!("as {alias}")),
        entry.constraint.clone().filter(|range| !range.is_empty()),
        entry.dev.filter(|dev| *dev).map(|_| "dev".to_owned()),
        entry.optional.filter(|optional| *optional).map(|_| "optional".to_owned()),
        entry.bundled.then(|| "bundled".to_owned()),
        entry.patched.then(|| "patched".to_owned()),
        entry.gomod_only.then(|| "go.mod only".to_owned()),
    ];
    [format!("{purl} {source} {}", entry.digests.len())].into_iter().chain(words.into_iter().flatten()).collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn says(file_name: &str, text: &str, expected: &[&str]) {
    let text = text.replace("SHA256", SHA256).replace("SHA1", SHA1).replace("INTEGRITY", INTEGRITY);
    let lines = |text: &str| -> Vec<String> { read(file_name, text.as_bytes()).unwrap().entries.iter().map(shown).collect() };
    assert_eq!(lines(&text), expected, "{file_name}");
    assert_eq!(lines(&text.replace('\n', "\r\n")), expected, "{file_name} with CR LF");
    assert_eq!(lines(&format!("\u{FEFF}{text}")), expected, "{file_name} with a byte-order mark");
}

#[test]
fn maven() {
    let list = "[INFO] Scanning for projects...\n[INFO] ------< org.own:core >------\n[INFO] Building The Core 1.0    [1/2]\n[INFO] \n\
        [INFO] The following files have been resolved:\n[INFO]    org.a:b:jar:1.0:compile -- module b [auto]\n\
        [\u{1b}[1;34mINFO\u{1b}[m]    org.a:c:jar:linux:2.0:test (optional)\n[INFO]    org.own:core:jar:1.0:compile\n[INFO] \n[INFO] BUILD SUCCESS\n";
    let expected = ["pkg:maven/org.a/b@1.0 registry 0", "pkg:maven/org.a/c@2.0 registry 0 dev", "pkg:maven/org.own/core@1.0 path 0"];
    says("list.txt", list, &expected);
    let tree = "org.own:core:jar:1.0\n+- org.a:b:jar:1.0:compile\n|  \\- (org.a:c:jar:1.0:compile - omitted for conflict)\n\\- org.a:c:jar:linux:2.0:test\n";
    says("tree.txt", tree, &expected[..2]);
    assert_eq!(read("tree.txt", tree.as_bytes()).unwrap().entries[1].maven_files(), ["c-2.0-linux.jar".to_owned()].into());
    for end in ["[INFO] BUILD FAILURE\n", "[INFO] The following files have been resolved:\n[INFO]    org.a:cut\n"] {
        assert_eq!(read("list.txt", format!("{list}{end}").as_bytes()).unwrap().faults.len(), 1, "{end}");
    }
    assert!(read("list.txt", b"[INFO] Scanning for projects...\n[INFO] BUILD SUCCESS\n").is_err());
}

#[test]
fn gradles_verification() {
    let artifact = |name: &str, sum: &str| format!("<artifact name='{name}'><{sum}/></artifact>");
    let (strong, weak) = ("sha256 value='SHA256'", "sha1 value='SHA1'");
    let components = [
        ("a", artifact("a-1.jar", strong) + &artifact("a-1.pom", &format!("sha256 value='{}'", "f".repeat(64)))),
        ("b", artifact("b-1.jar", strong) + &artifact("b-1-linux.jar", weak)),
        ("parent", artifact("parent-1.pom", strong)),
    ];
    let components = components.map(|(name, all)| format!("<component group='g' name='{name}' version='1'>{all}</component>\n")).concat();
    let text = format!("<verification-metadata><components>\n{components}</components></verification-metadata>");
    says(
        "verification-metadata.xml",
        &text,
        &["pkg:maven/g/a@1 registry 1", "pkg:maven/g/b@1 registry 0", "pkg:maven/g/parent@1 registry 1"],
    );
}

#[test]
fn the_case_of_a_module_is_kept_but_not_printed() {
    let text = "go.example/Team/a v1.0.0 h1:AAAA=\n";
    says("go.sum", text, &["pkg:golang/go.example/team/a@v1.0.0 registry 0"]);
    assert_eq!(read("go.sum", text.as_bytes()).unwrap().entries[0].purl.as_ref().unwrap().path(), "go.example/Team/a");
}

#[test]
fn cargo() {
    says(
        "Cargo.lock",
        r#"
version = 4
[[package]]
name = "mine"
version = "0.1.0"
[[package]]
name = "serde"
version = "1.0.0+a"
source = "registry+https://forge.example/rust-lang/crates.io-index"
checksum = "SHA256"
[[package]]
name = "theirs"
version = "1.0.0"
source = "sparse+https://registry.example/index/"
checksum = "SHA256"
[[package]]
name = "forked"
version = "1.0.0"
source = "git+https://forge.example/a/forked#0102"
"#,
        &[
            "pkg:cargo/mine@0.1.0 path 0",
            "pkg:cargo/serde@1.0.0%2Ba registry 1",
            "pkg:cargo/theirs@1.0.0 other-registry 1 sparse+https://registry.example/index/",
            "pkg:cargo/forked@1.0.0 git 0 git+https://forge.example/a/forked#0102",
        ],
    );
    let old = r#"
[root]
name = "mine"
version = "0.1.0"
[[package]]
name = "serde"
version = "1.0.0"
source = "registry+https://forge.example/rust-lang/crates.io-index"
[metadata]
"checksum serde 1.0.0 (registry+https://forge.example/rust-lang/crates.io-index)" = "SHA256"
"#;
    says("Cargo.lock", old, &["pkg:cargo/mine@0.1.0 path 0", "pkg:cargo/serde@1.0.0 registry 1"]);
}

#[test]
fn poetry_and_pdm() {
    says(
        "poetry.lock",
        r#"
[[package]]
name = "click"
version = "8.1.8"
groups = ["dev"]
files = [{file = "click-8.1.8.tar.gz", hash = "sha256:SHA256"}]
[[package]]
name = "forked"
version = "1.0"
groups = ["main"]
[package.source]
type = "git"
url = "https://forge.example/a/forked"
resolved_reference = "0102"
[metadata]
python-versions = "*"
"#,
        &["pkg:pypi/click@8.1.8 registry 1 dev", "pkg:pypi/forked@1.0 git 0 https://forge.example/a/forked#0102"],
    );
    // Two versions of one package share a list of files.
    let shared = r#"
[[package]]
name = "a"
version = "1.0"
category = "main"
[[package]]
name = "a"
version = "1.0.1"
category = "dev"
[metadata]
content-hash = ""
[metadata.files]
a = [{file = "a-1.0.tar.gz", hash = "sha256:SHA256"}, {file = "a-1.0.1-py3-none-any.whl", hash = "sha1:SHA1"}]
"#;
    says("poetry.lock", shared, &["pkg:pypi/a@1.0 registry 2", "pkg:pypi/a@1.0.1 registry 2 dev"]);
    says(
        "pdm.lock",
        r#"
[metadata]
lock_version = "4.5"
[[package]]
name = "click"
version = "8.1.8"
groups = ["test"]
files = [{file = "click-8.1.8.tar.gz", hash = "sha256:SHA256"}]
"#,
        &["pkg:pypi/click@8.1.8 registry 1 dev"],
    );
}

#[test]
fn uv_pylock_and_pipenv() {
    says(
        "uv.lock",
        r#"
version = 1
[[package]]
name = "mine"
source = { editable = "." }
[[package]]
name = "click"
version = "8.1.8"
source = { registry = "https://pypi.registry.example/simple" }
sdist = { url = "https://files.registry.example/click-8.1.8.tar.gz", hash = "sha256:SHA256" }
[[package]]
name = "torch"
version = "2.0+cpu"
source = { registry = "https://registry.example/whl/cpu" }
"#,
        &[
            "pkg:pypi/mine path 0 .",
            "pkg:pypi/click@8.1.8 registry 1",
            "pkg:pypi/torch@2.0%2Bcpu other-registry 0 https://registry.example/whl/cpu",
        ],
    );
    says(
        "pylock.toml",
        r#"
lock-version = "1.0"
[[packages]]
name = "click"
version = "8.1.8"
index = "https://pypi.registry.example/simple/"
wheels = [{name = "click-8.1.8-py3-none-any.whl", hashes = {sha256 = "SHA256"}}]
[[packages]]
name = "forked"
vcs = {type = "git", url = "https://forge.example/a/forked", commit-id = "0102"}
"#,
        &["pkg:pypi/click@8.1.8 registry 1", "pkg:pypi/forked git 0 https://forge.example/a/forked#0102"],
    );
    says(
        "Pipfile.lock",
        r#"{"_meta": {"sources": [{"name": "pypi", "url": "https://pypi.registry.example/simple"}]},
"default": {"click": {"version": "==8.1.8", "hashes": ["sha256:SHA256"]}}, "develop": {"six": "==1.17.0", "mine": {"path": "."}}}"#,
        &["pkg:pypi/click@8.1.8 registry 1", "pkg:pypi/mine path 0 . dev", "pkg:pypi/six@1.17.0 registry 0 dev"],
    );
}

#[test]
fn a_package_is_as_old_as_its_newest_file() {
    let uv = |files: &str| {
        format!("[[package]]\nname = \"a\"\nversion = \"1\"\nsource = {{ registry = \"https://r.example/simple\" }}\nwheels = [{files}]\n")
    };
    let pylock = |files: &str| format!("lock-version = \"1.0\"\n[[packages]]\nname = \"a\"\nversion = \"1\"\nwheels = [{files}]\n");
    for (name, text, published) in [
        (
            "uv.lock",
            uv(r#"{ upload-time = "2025-01-02T03:04:05.678Z" }, { upload-time = "2024-01-01T00:00:00Z" }"#),
            Some("2025-01-02T03:04:05.678Z"),
        ),
        ("uv.lock", uv(r#"{ upload-time = "2025-01-02T03:04:05.678Z" }, { }"#), None),
        ("uv.lock", uv(r#"{ upload-time = "yesterday" }"#), None),
        ("uv.lock", uv(""), None),
        ("pylock.toml", pylock("{ upload-time = 2025-01-02T03:04:05Z }"), Some("2025-01-02T03:04:05Z")),
        ("pylock.toml", pylock("{ upload-time = '2025-01-02T03:04:05Z' }"), Some("2025-01-02T03:04:05Z")),
    ] {
        let entry = &read(name, text.as_bytes()).unwrap().entries[0];
        assert_eq!(entry.published.map(|time| time.to_string()).as_deref(), published, "{text}");
        assert!(!serde_json::to_string(entry).unwrap().contains("2025"), "the printed form is that of other tools");
    }
}

#[test]
fn requirements_and_installed_packages_of_python() {
    let text = r#"
# Tools
-r base.txt
--index-url https://registry.example/simple
click==8.1.8 ; python_version > "3.8"  \
    --hash=sha256:SHA256 \
    --hash=sha256:0002030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f00
requests[socks] >=2,<3  # a range
-e .[dev]
git+https://forge.example/a/forked@main#egg=forked
wheel @ https://files.registry.example/wheel-0.45.1-py3-none-any.whl#sha256=SHA256
six=1.17=py_0
--allow-external six
"#;
    says(
        "requirements.txt",
        text,
        &[
            "pkg:pypi/click@8.1.8 registry 2",
            "pkg:pypi/requests registry 0 >=2, <3",
            "None path 0 .",
            "pkg:pypi/forked git 0 git+https://forge.example/a/forked@main#egg=forked",
            &format!("pkg:pypi/wheel@0.45.1 url 1 https://files.registry.example/wheel-0.45.1-py3-none-any.whl#sha256={SHA256}"),
        ],
    );
    let reading = read("requirements.txt", text.as_bytes()).unwrap();
    assert_eq!(reading.includes, [Include { path: "base.txt".to_owned(), only_constrains: false }]);
    assert_eq!(reading.faults.iter().map(|fault| fault.line).collect::<Vec<_>>(), [5, 12, 13]);
    says("pip.json", r#"[{"name": "six", "version": "1.17.0"}]"#, &["pkg:pypi/six@1.17.0 registry 0"]);
}

#[test]
fn npm() {
    says(
        "package-lock.json",
        r#"{"lockfileVersion": 3, "packages": {
"": {"name": "mine", "version": "1.0.0"}, "packages/a": {"version": "1.0.0"},
"node_modules/a": {"resolved": "packages/a", "link": true},
"node_modules/JSONStream": {"version": "1.3.5", "resolved": "https://registry.example/JSONStream/-/JSONStream-1.3.5.tgz", "integrity": "INTEGRITY", "dev": true},
"node_modules/x/node_modules/wide": {"name": "string-width", "version": "4.2.3", "inBundle": true},
"node_modules/@a/b": {"version": "1.0.0", "resolved": "https://registry.example/mirror/@a/b/-/b-1.0.0.tgz", "integrity": "INTEGRITY"},
"node_modules/c": {"version": "1.0.0", "resolved": "git+ssh://git@forge.example/c/c.git#0102"}}}"#,
        &[
            "pkg:npm/%40a/b@1.0.0 other-registry 1 https://registry.example/mirror/@a/b/-/b-1.0.0.tgz",
            "pkg:npm/jsonstream@1.3.5 registry 1 dev",
            "pkg:npm/a path 0 packages/a",
            "pkg:npm/c@1.0.0 git 0 git+ssh://git@forge.example/c/c.git#0102",
            "pkg:npm/string-width@4.2.3 registry 0 as wide bundled",
        ],
    );
    let old = r#"{"dependencies": {"a": {"version": "1.0.0", "integrity": "INTEGRITY", "dependencies": {"b": {"version": "2.0.0"}}},
"b": {"version": "2.0.0"}, "c": {"version": "npm:d@3.0.0"}, "e": {"version": "github:f/e#0102"}, "peer": {}}}"#;
    let expected =
        ["pkg:npm/b@2.0.0 registry 0", "pkg:npm/a@1.0.0 registry 1", "pkg:npm/d@3.0.0 registry 0 as c", "pkg:npm/e git 0 github:f/e#0102"];
    says("npm-shrinkwrap.json", old, &expected);
}

#[test]
fn an_address_of_another_version_is_no_release() {
    for (version, place, expected) in [
        ("1.0.0", "c/-/c-1.0.0.tgz", "registry 0"),
        ("1.0.0+build", "c/-/c-1.0.0.tgz", "registry 0"),
        ("1.0.0+build", "c/-/c-1.0.0%2Bbuild.tgz", "registry 0"),
        ("2.0.0", "c/-/c-1.0.0.tgz", "url 0 https://r.example/c/-/c-1.0.0.tgz"),
        ("1.0.0", "c/-/c-11.0.0.tgz", "url 0 https://r.example/c/-/c-11.0.0.tgz"),
        // Other registries have other paths.
        ("1.0.0", "c/download/c-1.0.0.tgz", "other-registry 0 https://r.example/c/download/c-1.0.0.tgz"),
        ("1.0.0", "~/11/c/1.0.0.tgz", "other-registry 0 https://r.example/~/11/c/1.0.0.tgz"),
        ("1.0.0", "npm/c/-/c-11.0.0.tgz", "url 0 https://r.example/npm/c/-/c-11.0.0.tgz"),
        ("1.0.0", "npm/@other/c/-/c-1.0.0.tgz", "url 0 https://r.example/npm/@other/c/-/c-1.0.0.tgz"),
    ] {
        let lock = format!(r#"{{"packages": {{"node_modules/c": {{"version": "{version}", "resolved": "https://r.example/{place}"}}}}}}"#);
        says("package-lock.json", &lock, &[&format!("pkg:npm/c@{} {expected}", version.replace('+', "%2B"))]);
    }
}

#[test]
fn a_digest_counts_only_for_the_bytes_that_it_is_compared_with() {
    let package = |folder: &str, place: &str, integrity: &str| {
        format!(r#""{folder}node_modules/c": {{"version": "1.0.0", "resolved": "https://r.example/{place}", "integrity": "{integrity}"}}"#)
    };
    let sha512 = format!("sha512-{}==", "A".repeat(86));
    let lock = |packages: [String; 2]| format!(r#"{{"packages": {{{}}}}}"#, packages.join(","));
    let pinned = |lock: &str| -> Vec<usize> {
        read("package-lock.json", lock.as_bytes()).unwrap().entries.iter().map(|entry| entry.sha256().len()).collect()
    };
    let release = "c/-/c-1.0.0.tgz";
    let both = format!("{INTEGRITY} {sha512}");
    assert_eq!(pinned(&lock([package("", release, &both), package("node_modules/a/", release, &both)])), [0]);
    assert_eq!(pinned(&lock([package("", release, INTEGRITY), package("node_modules/a/", release, &sha512)])), [0, 1]);
    assert_eq!(pinned(&lock([package("", "one.tgz", &sha512), package("node_modules/a/", "two.tgz", &sha512)])), [0, 0]);
}

/// The packages of a file that come from another host than most.
fn from_other_hosts(file_name: &str, text: &str) -> Vec<String> {
    let found = |entry: &Entry| Some(format!("{} {}", entry.name.as_deref()?, entry.other_host()?));
    read(file_name, text.as_bytes()).unwrap().entries.iter().filter_map(found).collect()
}

#[test]
fn a_package_from_another_host_than_most_is_found() {
    let npm = |hosts: &[&str]| {
        let package = |(name, host): (char, &&str)| {
            let resolved =
                if host.is_empty() { String::new() } else { format!(r#", "resolved": "https://{host}/{name}/-/{name}-1.0.0.tgz""#) };
            format!(r#""node_modules/{name}": {{"version": "1.0.0"{resolved}}}"#)
        };
        format!(r#"{{"packages": {{{}}}}}"#, ('a'..).zip(hosts).map(package).collect::<Vec<_>>().join(","))
    };
    for (hosts, found) in [
        (&["r.example", "r.example", "evil.example"][..], &["c evil.example"][..]),
        // The registry of a scope, or one with a port.
        (&["r.example", "r.example", "evil.example:8443/npm"], &["c evil.example"]),
        (&["r.example", "r.example", "r.example"], &[]),
        (&["r.example", "evil.example"], &[]),
        (&["", "evil.example"], &["b evil.example"]),
    ] {
        let lock = npm(hosts);
        assert_eq!(from_other_hosts("package-lock.json", &lock), found, "{hosts:?}");
        assert_eq!(from_other_hosts("package-lock.json", &lock.replace('/', "\\/")), found, "JSON has several ways to write a slash");
    }
}

#[test]
fn an_address_stands_out_where_most_packages_have_none() {
    let address = "https://evil.example/b/-/b-1.0.0.tgz";
    let escaped = "https%3A%2F%2Fevil.example%2Fb%2F-%2Fb-1.0.0.tgz";
    let pnpm = format!(
        "lockfileVersion: '9.0'\npackages:\n  a@1.0.0:\n    resolution: {{integrity: INTEGRITY}}\n  b@1.0.0:\n    resolution: {{tarball: {address}}}\n"
    );
    let bun =
        format!(r#"{{"lockfileVersion": 1, "packages": {{"a": ["a@1.0.0", "", {{}}, ""], "b": ["b@1.0.0", "{address}", {{}}, ""]}}}}"#);
    let berry = |key: &str| {
        format!(
            "__metadata:\n  version: 8\n\n\"a@npm:1\":\n  resolution: \"a@npm:1.0.0\"\n\n\"b@npm:1\":\n  resolution: \"b@npm:1.0.0::{key}={escaped}\"\n"
        )
    };
    for (name, lock) in
        [("pnpm-lock.yaml", pnpm), ("bun.lock", bun), ("yarn.lock", berry("__archiveUrl")), ("yarn.lock", berry("%5F_archiveUrl"))]
    {
        assert_eq!(from_other_hosts(name, &lock), ["b evil.example"], "{lock}");
    }
}

#[test]
fn yarn_1_has_quoted_texts_of_json() {
    let lock = |member: &str| format!("# yarn lockfile v1\n\nc@^1.0.0:\n  version \"1.0.0\"\n  {member}\n");
    for member in [
        r#"resolved "\u0068ttps://r.example/c.tgz""#,
        r#""resolved"  "https:\/\/r.example/c.tgz""#,
        r#"resolved: "https://r.example/c.tgz""#,
        r#""r\u0065solved": "https://r.example/c.tgz""#,
    ] {
        says("yarn.lock", &lock(member), &["pkg:npm/c@1.0.0 url 0 https://r.example/c.tgz"]);
    }
    for member in [r#"resolved "\x68ttps://r.example/c.tgz""#, r#"integrity, resolved "https://r.example/c.tgz""#] {
        assert_eq!(read("yarn.lock", lock(member).as_bytes()).unwrap().faults[0].line, 5, "{member}");
    }
}

#[test]
fn yarn_pnpm_and_bun() {
    says(
        "yarn.lock",
        r#"# yarn lockfile v1


"@a/b@^1.0.0", "@a/b@^1.1.0":
  version "1.1.0"
  resolved "https://registry.example/@a/b/-/b-1.1.0.tgz#SHA1"
  integrity INTEGRITY
  dependencies:
    version "^1.0.0"

wide@npm:string-width@^4:
  version "4.2.3"
  resolved "https://registry.example/string-width/-/string-width-4.2.3.tgz"
"#,
        &["pkg:npm/%40a/b@1.1.0 registry 2", "pkg:npm/string-width@4.2.3 registry 0 as wide"],
    );
    says(
        "yarn.lock",
        r#"__metadata:
  version: 8

"a@npm:^1.0.0":
  version: 1.0.0
  resolution: "a@npm:1.0.0"
  checksum: 10/0102

"b@patch:b@npm%3A~2.3.3#optional!builtin<compat/b>":
  version: 2.3.3
  resolution: "b@patch:b@npm%3A2.3.3#optional!builtin<compat/b>::version=2.3.3&hash=df0bf1"

"mine@workspace:.":
  version: 0.0.0-use.local
  resolution: "mine@workspace:."
"#,
        &["pkg:npm/a@1.0.0 registry 0", "pkg:npm/b@2.3.3 registry 0 patched", "pkg:npm/mine path 0 workspace:."],
    );
    says(
        "pnpm-lock.yaml",
        "lockfileVersion: 5.4\ndependencies:\n  mine: link:../mine\npackages:\n  /@a/b/1.0.0_c@2.0.0:\n    resolution: {integrity: INTEGRITY}\n    dev: true\n",
        &["pkg:npm/mine path 0 link:../mine", "pkg:npm/%40a/b@1.0.0 registry 1 dev"],
    );
    says(
        "pnpm-lock.yaml",
        "---\nlockfileVersion: '9.0'\n---\nlockfileVersion: '9.0'\npackages:\n  '@a/b@1.0.0':\n    resolution: {integrity: INTEGRITY}\nsnapshots:\n  '@a/b@1.0.0(c@2.0.0)':\n    optional: true\n",
        &["pkg:npm/%40a/b@1.0.0 registry 1 optional"],
    );
    says(
        "bun.lock",
        r#"{
  "lockfileVersion": 1,
  "packages": {
    "a": ["a@1.0.0", "", { "dependencies": { "b": "1" } }, "INTEGRITY"],
    "mine": ["mine@workspace:packages/mine"],
    "a/wide": ["string-width@4.2.3", "", {}, "INTEGRITY"],
  },
}
"#,
        &["pkg:npm/a@1.0.0 registry 1", "pkg:npm/string-width@4.2.3 registry 1 as wide", "pkg:npm/mine path 0 workspace:packages/mine"],
    );
}

#[test]
fn go_and_gradle() {
    says(
        "go.mod",
        "module example.org/mine\n\ngo 1.23\n\nrequire (\n\tgolang.org/x/mod v0.7.0 // indirect\n\texample.org/a v1.0.0+incompatible\n)\n\nreplace example.org/a => ../a\n",
        &["pkg:golang/golang.org/x/mod@v0.7.0 registry 0", "pkg:golang/example.org/a@v1.0.0%2Bincompatible path 0 ../a"],
    );
    says(
        "go.sum",
        "golang.org/x/mod v0.7.0 h1:AAAA=\ngolang.org/x/mod v0.7.0/go.mod h1:AAAA=\ngolang.org/x/sys v0.1.0/go.mod h1:AAAA=\n",
        &["pkg:golang/golang.org/x/mod@v0.7.0 registry 0", "pkg:golang/golang.org/x/sys@v0.1.0 registry 0 go.mod only"],
    );
    let gradle = "# This is a Gradle generated file for dependency locking.\njunit:junit:4.13.2=testCompileClasspath\nempty=archives\n";
    says("gradle.lockfile", gradle, &["pkg:maven/junit/junit@4.13.2 registry 0"]);
}

#[test]
fn bills_of_materials() {
    let click = ["pkg:pypi/click@8.1.8 - 1"];
    let json = r#"{"bomFormat": "CycloneDX", "components": [{"name": "click", "version": "8.1.8", "purl": "pkg:pypi/click@8.1.8",
"externalReferences": [{"type": "distribution", "url": "", "hashes": [{"alg": "SHA-256", "content": "SHA256"}]}]}]}"#;
    says("bom.json", json, &click);
    let xml = r#"<?xml version="1.0"?><bom xmlns="http://cyclonedx.org/schema/bom/1.6"><metadata><tools><components><component><name>tool</name>
</component></components></tools></metadata><components><component type="library"><name>click</name><version>8.1.8</version>
<hashes><hash alg="SHA-256">SHA256</hash></hashes><purl>pkg:pypi/click@8.1.8</purl></component></components></bom>"#;
    says("bom.xml", xml, &click);
    let json = r#"{"spdxVersion": "SPDX-2.3", "packages": [{"name": "click", "versionInfo": "8.1.8",
"checksums": [{"algorithm": "SHA-256", "checksumValue": "SHA256"}],
"externalRefs": [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": "pkg:pypi/click@8.1.8"}]}]}"#;
    says("sbom.spdx", json, &click);
    let graph = r#"{"@context": "", "@graph": [{"type": "software_Package", "name": "click", "software_packageUrl": "pkg:pypi/click@8.1.8",
"verifiedUsing": [{"type": "Hash", "algorithm": "sha256", "hashValue": "SHA256"}]}]}"#;
    says("sbom.spdx3.json", graph, &click);
    let tags = "SPDXVersion: SPDX-2.3\n\nPackageName: click\nPackageVersion: 8.1.8\nPackageChecksum: sha256: SHA256\nExternalRef: PACKAGE-MANAGER purl pkg:pypi/click@8.1.8\n\nFileName: ./a\nFileChecksum: sha1: SHA1\n";
    says("sbom.spdx", tags, &click);
}

#[test]
fn packages_of_a_debian_system() {
    let status = "Package: adduser\nStatus: install ok installed\nArchitecture: all\nVersion: 3.134\nDescription: add\n and remove\n\nPackage: gone\nStatus: deinstall ok config-files\nVersion: 1\n";
    says("status", status, &["pkg:deb/debian/adduser@3.134?arch=all registry 0"]);
    says(
        "packages.txt",
        "adduser\t3.134\nremoved\t\n\"libc6:amd64\" \t2.36-9\t\n",
        &["pkg:deb/debian/adduser@3.134 registry 0", "pkg:deb/debian/libc6@2.36-9?arch=amd64 registry 0"],
    );
}

#[test]
fn damaged_files_are_refused_with_the_place() {
    let reason = |name: &str, bytes: &[u8]| read(name, bytes).unwrap_err().to_string();
    assert_eq!(
        reason("Cargo.lock", b"[[package]]\nname = \"a\"\nversion = \"1"),
        "cannot be read as Cargo.lock: line 3: invalid basic string, expected `\"`"
    );
    assert_eq!(
        reason("package-lock.json", b"{\"packages\": {"),
        "cannot be read as npm's lock file: EOF while parsing an object at line 1 column 14"
    );
    let fault = |name: &str, bytes: &[u8]| read(name, bytes).unwrap().faults.pop().map(|it| format!("{}: {}", it.line, it.reason)).unwrap();
    assert_eq!(fault("yarn.lock", b"# yarn lockfile v1\n\na@^1:\n  resolved \"\"\n"), "3: the package has no version");
    assert_eq!(fault("go.sum", b"a v1 h1:AA=\na v1\n"), "2: it is not a module, a version and a hash");
    assert_eq!(read("a.zip", b"PK\x03\x04\0\0").unwrap_err(), Unreadable::NoText);
    assert!(matches!(read("a", &vec![b' '; FILE_BYTES_MAX + 1]), Err(Unreadable::TooLong { .. })));
}

proptest! {
    /// Whatever follows the mark of a format, reading ends with an answer.
    #[test]
    fn any_text_gets_an_answer(
        begin in prop::sample::select(vec!["", "{", "<bom>", "[[package]]\n", "# yarn lockfile v1\n", "__metadata:\n", "lockfileVersion: 9\n", "SPDXVersion: 2\nPackageName: a\n", "module a\n", "[INFO] The following files have been resolved:\n[INFO]  ", "a:b:jar:1\n+- a:b:jar:1:test\n", "<verification-metadata>", "# This is a Gradle generated file\n"]),
        rest in "[-a-z0-9@/:=\"'{}\\[\\],.# \n]{0,80}",
    ) {
        let _ = read("unknown", format!("{begin}{rest}").as_bytes());
    }
}

#[test]
fn every_format_says_in_which_line_a_package_is() {
    for (name, text) in [
        ("Cargo.lock", "\n[[package]]\nname = \"a\"\nversion = \"1.0.0\""),
        ("poetry.lock", "\n[[package]]\nname = \"a\"\nversion = \"1\""),
        ("pdm.lock", "\n[[package]]\nname = \"a\"\nversion = \"1\""),
        ("uv.lock", "\n[[package]]\nname = \"a\"\nsource = { virtual = \".\" }"),
        ("pylock.toml", "\n[[packages]]\nname = \"a\"\nversion = \"1\""),
        ("Pipfile.lock", "{\n\"default\": {\n\"a\": {\"version\": \"==1\"}}}"),
        ("list.json", "[\n\n{\"name\": \"a\", \"version\": \"1\"}]"),
        ("npm-shrinkwrap.json", "{\n\"dependencies\": {\n\"a\": {\"version\": \"1.0.0\"}}}"),
        ("yarn.lock", "__metadata:\n  version: 8\n\"a@npm:1\":\n  resolution: \"a@npm:1.0.0\""),
        ("pnpm-lock.yaml", "lockfileVersion: '9.0'\npackages:\n  a@1.0.0:\n    resolution: {}"),
        ("bun.lock", "{\"lockfileVersion\": 1,\n\"packages\": {\n\"a\": [\"a@1.0.0\"],\n}}"),
        ("gradle.lockfile", "# a\n\na:b:1=compile"),
        ("bom.xml", "<bom>\n<components>\n<component><name>a</name></component></components></bom>"),
        ("a.spdx.json", "{\"spdxVersion\": \"SPDX-2.3\",\n\"packages\": [\n{\"name\": \"a\"}]}"),
        ("a.spdx", "SPDXVersion: SPDX-2.3\n\nPackageName: a\nPackageComment: <text>b\nFileName: c</text>\nPackageVersion: 1"),
        ("status", "\n\nPackage: a\nStatus: install ok installed\nVersion: 1"),
    ] {
        let reading = read(name, text.as_bytes()).unwrap();
        assert_eq!((reading.entries.iter().map(|entry| entry.line).collect(), reading.faults), (vec![Some(3)], Vec::new()), "{name}");
    }
}
