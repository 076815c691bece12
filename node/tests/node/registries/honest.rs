//! One small release for each ecosystem, as files of its registry.

use data_encoding::BASE64;
use quorate_node::deb::release::machine;
use quorate_proto::Digest;
use serde_json::json;
use sha2::{Digest as _, Sha512};

use super::archive::{Key, Parts};
use super::release::{WHEEL, wheel};
use super::server::{Files, gzip};

/// A release, and the registry that has it.
#[derive(Clone)]
pub(crate) struct Honest {
    pub(crate) kind: &'static str,
    pub(crate) package: &'static str,
    /// The path of the registry on its server.
    pub(crate) path: &'static str,
    pub(crate) files: Files,
    pub(crate) published: Digest,
}

fn tarball(folder: &str, name: &str, text: &str) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_ustar();
    header.set_size(text.len() as u64);
    header.set_mode(0o644);
    tar.append_data(&mut header, format!("{folder}/{name}"), text.as_bytes()).unwrap();
    gzip(&tar.into_inner().unwrap())
}

fn honest(kind: &'static str, package: &'static str, path: &'static str, archive: (&str, Vec<u8>), pages: &[(&str, String)]) -> Honest {
    let published = Digest::of(&archive.1);
    let mut files: Files = pages.iter().map(|(path, text)| ((*path).to_owned(), text.clone().into_bytes())).collect();
    files.insert(archive.0.to_owned(), archive.1);
    Honest { kind, package, path, files, published }
}

pub(crate) fn pypi() -> Honest {
    let bytes = wheel("x = 1\n");
    let file = json!({ "filename": WHEEL, "url": format!("../../files/{WHEEL}"), "hashes": { "sha256": Digest::of(&bytes).to_hex() } });
    let page = json!({ "meta": { "api-version": "1.1" }, "name": "demo", "files": [file] }).to_string();
    honest("pypi", "pkg:pypi/demo@1.0", "simple", (&format!("files/{WHEEL}"), bytes), &[("simple/demo/", page)])
}

pub(crate) fn npm() -> Honest {
    let bytes = tarball("package", "package.json", "{\"name\":\"demo\",\"version\":\"1.0.0\"}");
    let integrity = format!("sha512-{}", BASE64.encode(&Sha512::digest(&bytes)));
    let dist = json!({ "dist": { "tarball": "/demo/-/demo-1.0.0.tgz", "integrity": integrity } });
    let page = json!({ "name": "demo", "dist-tags": { "latest": "1.0.0" }, "versions": { "1.0.0": dist }, "time": {} }).to_string();
    honest("npm", "pkg:npm/demo@1.0.0", "", ("demo/-/demo-1.0.0.tgz", bytes), &[("demo", page)])
}

pub(crate) fn cargo() -> Honest {
    let bytes = tarball("demo-1.0.0", "Cargo.toml", "[package]\nname = \"demo\"\nversion = \"1.0.0\"\n");
    let line =
        json!({ "name": "demo", "vers": "1.0.0", "deps": [], "cksum": Digest::of(&bytes).to_hex(), "features": {}, "yanked": false });
    let pages = [("config.json", json!({ "dl": "BASE/crates" }).to_string()), ("de/mo/demo", format!("{line}\n"))];
    honest("cargo", "pkg:cargo/demo@1.0.0", "", ("crates/demo/1.0.0/download", bytes), &pages)
}

/// An archive without the source of its package.
pub(crate) fn deb(key: &Key) -> Honest {
    let member = format!("{:<48}{:<10}`\n2.0\n", "debian-binary", 4);
    let bytes = format!("!<arch>\n{member}{member}").into_bytes();
    let packages = format!(
        "Package: demo\nVersion: 1.0\nArchitecture: all\nFilename: pool/demo.deb\nSize: {}\nSHA256: {}\n\n",
        bytes.len(),
        Digest::of(&bytes).to_hex()
    );
    let parts = Parts { packages, sources: "Package: other\n\n".to_owned(), ..Parts::honest() };
    let mut honest = honest("deb", "pkg:deb/debian/demo@1.0?distro=demo", "", ("pool/demo.deb", bytes), &[]);
    honest.files.extend(parts.files(key).into_iter().filter_map(|(path, bytes)| Some((path, bytes?))));
    assert!(honest.files.contains_key(&format!("dists/demo/main/binary-{}/Packages.xz", machine())));
    honest
}
