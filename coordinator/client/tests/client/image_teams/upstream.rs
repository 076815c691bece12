//! The published packages of the five images: in a folder for the build tools, and behind registries on loopback.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use data_encoding::{BASE64, BASE64URL_NOPAD};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_tests::images::{gzip, tar, zip};
use serde_json::{Value, json};

use crate::web::{Reply, serve};
use crate::world::reply;

/// The releases of the library that each ecosystem has. An advisory names the second.
pub(super) const GOOD: &str = "1.0.0";
pub(super) const LISTED: &str = "1.0.1";

const DEBIAN: [(&str, &[(&str, &str)]); 2] = [
    (
        "base-files",
        &[
            ("usr/lib/os-release", "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nID=debian\n"),
            ("etc/os-release->../usr/lib/os-release", ""),
            ("etc/issue", "Debian GNU/Linux 12\n"),
            ("DEBIAN/conffiles", "/etc/issue\n"),
        ],
    ),
    ("dash", &[("usr/bin/dash*", "\x7fELF dash"), ("usr/bin/sh->dash", ""), ("DEBIAN/postinst*", "#!/bin/sh\nset -e\n")]),
];

pub(super) struct Upstream {
    pub(super) folder: PathBuf,
    pub(super) files: Vec<ArtifactId>,
    /// The registries of PyPI, npm and Debian.
    pub(super) address: String,
    /// A registry for npm itself, which needs the whole address of a tarball.
    pub(super) npm: String,
    routes: BTreeMap<String, Reply>,
}

/// Runs a shell script in a folder. It also finds the wheels that `tests/run foreign` installs.
pub(super) fn run(folder: &Path, script: &str) {
    let wheels = Path::new(env!("CARGO_BIN_EXE_quorate")).with_file_name("../tools/python/bin");
    let search = format!("{}:{}", std::env::var("PATH").expect("a search path"), wheels.display());
    let ended = Command::new("sh").args(["-ec", script]).env("PATH", search).current_dir(folder).output().expect("a shell");
    assert!(ended.status.success(), "{script}\n{}{}", String::from_utf8_lossy(&ended.stdout), String::from_utf8_lossy(&ended.stderr));
}

/// Writes entries, named as for [`tar`], into a folder.
pub(super) fn write(folder: &Path, entries: &[(&str, &str)]) {
    fs::create_dir_all(folder).expect("writable");
    fs::write(folder.join("entries.tar"), tar(entries)).expect("writable");
    run(folder, "umask 022; tar -xmf entries.tar; rm entries.tar");
}

impl Upstream {
    pub(super) fn publish(folder: &Path) -> Self {
        let (address, npm) = Default::default();
        let mut this = Self { folder: folder.to_owned(), files: Vec::new(), address, npm, routes: BTreeMap::new() };
        this.publish_debian();
        this.publish_wheels();
        for version in [GOOD, LISTED] {
            this.publish_module(version);
            this.publish_jar(version);
        }
        let releases = [
            json!({ "name": "pad", "version": GOOD }),
            json!({ "name": "library", "version": GOOD, "bin": { "library": "cli.js" }, "dependencies": { "pad": "^1" } }),
            json!({ "name": "library", "version": LISTED, "bin": { "library": "cli.js" } }),
        ]
        .map(|manifest| this.publish_tarball(manifest));
        this.routes.extend(packuments(&releases, ""));
        this.address = serve(this.routes.clone());
        this.npm = serve(packuments(&releases, &this.address)) + "/npm/";
        this
    }

    fn add(&mut self, package: &str, path: &str, bytes: Vec<u8>) -> Digest {
        let (file, digest) = (self.folder.join(path), Digest::of(&bytes));
        fs::create_dir_all(file.parent().expect("a folder")).expect("writable");
        fs::write(file, &bytes).expect("writable");
        let name = path.rsplit('/').next().expect("a part").parse().expect("a name");
        self.files.push(ArtifactId { slot: ArtifactSlot { package: package.parse().expect("a name"), file: name }, digest });
        self.routes.insert(format!("/{path}"), Reply::Bytes(bytes));
        digest
    }

    fn publish_debian(&mut self) {
        for (name, files) in DEBIAN {
            let control = format!("Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: A <a@debian.example>\nDescription: a\n");
            write(&self.folder.join(name), &[files, &[("DEBIAN/control", &control)]].concat());
            run(&self.folder, &format!("dpkg-deb --root-owner-group -Zxz -z1 --build {name} {name}.deb"));
            let bytes = fs::read(self.folder.join(format!("{name}.deb"))).expect("built");
            self.add(&format!("pkg:deb/debian/{name}@1?arch=all"), &format!("pool/main/{}/{name}/{name}_1_all.deb", &name[..1]), bytes);
        }
    }

    fn publish_wheels(&mut self) {
        let files = [GOOD, LISTED].map(|version| {
            let name = format!("library-{version}-py3-none-any.whl");
            let digest = self.add(&format!("pkg:pypi/library@{version}"), &format!("wheels/{name}"), wheel(version));
            json!({ "filename": name, "url": format!("/wheels/{name}"), "hashes": { "sha256": digest.to_hex() } })
        });
        let page = json!({ "meta": { "api-version": "1.0" }, "name": "library", "files": files });
        self.routes.insert("/simple/library/".to_owned(), reply(&page));
    }

    /// Returns the manifest as a registry lists it.
    fn publish_tarball(&mut self, mut manifest: Value) -> Value {
        let [name, version] = ["name", "version"].map(|key| manifest[key].as_str().expect("a text").to_owned());
        let text = manifest.to_string();
        let members = [("package/package.json", &*text), ("package/cli.js", "#!/usr/bin/env node\nconsole.log(1)\n")];
        let path = format!("npm/{name}/-/{name}-{version}.tgz");
        let digest = self.add(&format!("pkg:npm/{name}@{version}"), &path, gzip(&tar(&members)));
        manifest["dist"] = json!({ "tarball": format!("/{path}"), "integrity": format!("sha256-{}", BASE64.encode(digest.as_bytes())) });
        manifest
    }

    fn publish_module(&mut self, version: &str) {
        let manifest = "module go.example/library\n";
        let members = [("go.mod", manifest), ("library.go", "package library\n\nfunc Name() string { return \"library\" }\n")];
        let bytes = zip(&members.map(|(name, text)| (format!("go.example/library@v{version}/{name}"), text)));
        let path = format!("go/go.example/library/@v/v{version}");
        self.add(&format!("pkg:golang/go.example/library@v{version}"), &format!("{path}.zip"), bytes);
        fs::write(self.folder.join(format!("{path}.mod")), manifest).expect("writable");
        fs::write(self.folder.join(format!("{path}.info")), json!({ "Version": format!("v{version}") }).to_string()).expect("writable");
    }

    fn publish_jar(&mut self, version: &str) {
        let properties = format!("artifactId=library\ngroupId=org.example\nversion={version}\n");
        let bytes = zip(&[("META-INF/maven/org.example/library/pom.properties", &*properties), ("org/example/Library.class", "class")]);
        self.add(&format!("pkg:maven/org.example/library@{version}"), &format!("jars/library-{version}.jar"), bytes);
    }
}

fn wheel(version: &str) -> Vec<u8> {
    let info = |name: &str, text: &str| (format!("library-{version}.dist-info/{name}"), text.to_owned());
    let mut members = vec![
        ("library/__init__.py".to_owned(), "def main():\n    return 0\n".to_owned()),
        info("METADATA", &format!("Metadata-Version: 2.1\nName: library\nVersion: {version}\n")),
        info("WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"),
        info("entry_points.txt", "[console_scripts]\nlibrary = library:main\n"),
    ];
    let line = |(name, text): &(String, String)| {
        format!("{name},sha256={},{}\n", BASE64URL_NOPAD.encode(Digest::of(text.as_bytes()).as_bytes()), text.len())
    };
    let lines: String = members.iter().map(line).collect();
    members.push(info("RECORD", &format!("{lines}library-{version}.dist-info/RECORD,,\n")));
    zip(&members)
}

/// The pages of an npm registry whose tarballs are at this address.
fn packuments(releases: &[Value], address: &str) -> BTreeMap<String, Reply> {
    let mut pages = BTreeMap::new();
    for mut release in releases.iter().cloned() {
        let [name, version] = ["name", "version"].map(|key| release[key].as_str().expect("a text").to_owned());
        release["dist"]["tarball"] = format!("{address}{}", release["dist"]["tarball"].as_str().expect("a path")).into();
        pages.entry(format!("/npm/{name}")).or_insert_with(|| json!({ "name": name }))["versions"][version] = release;
    }
    pages.into_iter().map(|(path, page)| (path, reply(&page))).collect()
}
