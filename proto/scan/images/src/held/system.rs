//! Reads the package manifests of distroless and chiselled images, and finds the system packages that no database identifies.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, Read};

use quorate_lockfile::deb822::{self, value};
use quorate_proto::Purl;
use serde_json::Value;

use super::records::field;
use super::unidentified::{Candidate, Ecosystems, Known, Unidentified};
use super::{APK, Held, Holding, rpm};
use crate::installed::{self, DPKG};
use crate::layer::Form;
use crate::{Tree, codec};

pub(super) const RPM: Ecosystems = &["rpm"];
pub(super) const ALPINE: Ecosystems = &["apk"];
const DEBIAN: Ecosystems = &["deb"];
const SYSTEM: Ecosystems = &["alpm", "apk", "deb", "ebuild", "nix", "opkg", "rpm"];

/// The manifests of Azure Linux. The first one also has the source packages.
const RPM_MANIFESTS: [&str; 2] = ["var/lib/rpmmanifest/container-manifest-2", "var/lib/rpmmanifest/container-manifest-1"];
/// Most bytes of chisel's manifest once it is unpacked.
const CHISEL_BYTES_MAX: u64 = 64 << 20;

/// The package databases that are read if they are at the root of the image.
const SUPPORTED: [(&str, Ecosystems); 8] = [
    ("var/lib/dpkg/status", DEBIAN),
    ("var/lib/dpkg/status.d", DEBIAN),
    ("usr/lib/apk/db/installed", ALPINE),
    (APK, ALPINE),
    ("var/lib/rpm", RPM),
    ("usr/lib/sysimage/rpm", RPM),
    ("usr/share/rpm/rpmdb.sqlite", RPM),
    ("var/lib/rpmmanifest", RPM),
];
/// The databases of other package managers, and the changes that dpkg has not merged into its own.
const UNSUPPORTED: [(&str, Ecosystems); 10] = [
    ("var/lib/dpkg/updates", DEBIAN),
    ("var/lib/pacman/local", SYSTEM),
    ("var/db/pkg", SYSTEM),
    ("var/db/xbps", SYSTEM),
    ("var/lib/opkg", SYSTEM),
    ("usr/lib/opkg", SYSTEM),
    ("var/lib/pkgtools/packages", SYSTEM),
    ("usr/share/clear/bundles", SYSTEM),
    ("nix/store", SYSTEM),
    ("gnu/store", SYSTEM),
];

/// The package database that a file belongs to, below whichever root.
pub(super) fn database_of(path: &str) -> Option<(&str, Ecosystems)> {
    SUPPORTED.iter().chain(&UNSUPPORTED).find_map(|(database, ecosystems)| {
        let start = path.find(database).filter(|start| *start == 0 || path[..*start].ends_with('/'))?;
        let (found, rest) = path.split_at(start + database.len());
        (rest.is_empty() || rest.starts_with('/')).then_some((found, *ecosystems))
    })
}

/// Whether a file of the image belongs to a database that this crate reads.
pub(super) fn is_read(path: &str) -> bool {
    SUPPORTED.iter().any(|(database, _)| path.strip_prefix(database).is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
}

pub(crate) fn is_rpm_manifest(path: &str) -> bool {
    RPM_MANIFESTS.contains(&path)
}

pub(super) fn is_chisel_manifest(path: &str) -> bool {
    path.rsplit('/').next() == Some("manifest.wall")
}

pub(super) fn has_rpm(tree: &Tree) -> bool {
    rpm::has_database(tree) || RPM_MANIFESTS.iter().any(|path| tree.file(path).is_some())
}

/// The packages in chisel's manifest, which has one JSON object per line and is compressed with zstd.
pub(super) fn chisel_packages(file: &mut dyn Read) -> io::Result<Vec<Purl>> {
    let damaged = || io::Error::other("chisel's manifest is damaged, or has more than 64 MiB");
    let mut lines = BufReader::new(codec::unpacked(BufReader::new(file))?).take(CHISEL_BYTES_MAX);
    let mut packages = Vec::new();
    for line in lines.by_ref().lines() {
        let entry: Value = line.ok().and_then(|line| line.parse().ok()).ok_or_else(damaged)?;
        if entry["kind"] == "package" {
            packages.push(chisel_package(&entry).ok_or_else(damaged)?);
        }
    }
    if packages.is_empty() || lines.limit() == 0 { Err(damaged()) } else { Ok(packages) }
}

fn chisel_package(entry: &Value) -> Option<Purl> {
    let release = Purl::of("deb", &format!("ubuntu/{}", entry["name"].as_str()?), Some(entry["version"].as_str()?)).ok()?;
    Some(match entry["arch"].as_str() {
        Some(architecture) => release.for_architecture(architecture),
        None => release,
    })
}

/// The path of the image's rpm manifest, and the packages of each line. `None` stands for a line that cannot be read.
pub(super) fn rpm_manifest(tree: &Tree) -> Option<(&'static str, Vec<Option<Vec<Purl>>>)> {
    let has_bytes = |path: &&str| tree.file(path).is_some_and(|(_, content)| content.size_bytes > 0);
    let path = RPM_MANIFESTS.into_iter().find(has_bytes)?;
    let lines = |text: &str| text.lines().filter(|line| !line.trim().is_empty()).map(rpm::in_manifest).collect();
    Some((path, tree.text(path).map_or_else(|| vec![None], lines)))
}

/// The entries of apk's database. `None` if the image has none, or if its text was not kept.
pub(super) fn apk_entries(tree: &Tree) -> Option<Vec<String>> {
    let text = [APK.to_owned(), format!("usr/{APK}")].iter().find_map(|path| tree.text(path))?;
    Some(text.replace('\r', "").split("\n\n").filter(|entry| !entry.trim().is_empty()).map(str::to_owned).collect())
}

/// The files that apk has installed.
pub(super) fn files_of_apk(tree: &Tree) -> Vec<String> {
    let entries = apk_entries(tree).unwrap_or_default();
    let mut directory = "";
    let mut all = Vec::new();
    for line in entries.iter().flat_map(|entry| entry.lines()) {
        directory = line.strip_prefix("F:").unwrap_or(directory);
        all.extend(line.strip_prefix("R:").map(|name| format!("{directory}/{name}")));
    }
    all
}

/// The package file of apk or pacman that has this `.PKGINFO`.
pub(super) fn package_file(path: &str, text: &str) -> Unidentified {
    let names = ["pkgname", "origin", "pkgbase"].into_iter().filter_map(|key| field(text, key));
    let names: Vec<_> = names.map(|name| Candidate::new(name, field(text, "pkgver"))).collect();
    let known = if names.is_empty() { Known::Nothing } else { Known::one_of(names) };
    Unidentified::new(path.trim_end_matches(".PKGINFO"), "the system package does not name its distribution", &["alpm", "apk"], known)
}

/// The entries and databases at the root of the image that identify no release.
pub(super) fn unidentified(tree: &Tree, held: &[Held]) -> Vec<Unidentified> {
    let mut all = of_dpkg(tree);
    all.extend(of_apk(tree));
    if let Some((path, _)) = rpm_manifest(tree).filter(|(_, lines)| lines.contains(&None)) {
        all.push(Unidentified::unread(path, "a line of the manifest names no package with a version", RPM));
    }
    let has_bytes = |directory: &str| tree.below(directory).any(|(_, node)| node.content().is_some_and(|it| it.size_bytes > 0));
    let unknown = ["var/lib/rpm", "usr/lib/sysimage/rpm", "var/lib/rpmmanifest"].into_iter().filter(|it| !has_rpm(tree) && has_bytes(it));
    all.extend(unknown.map(|directory| Unidentified::unread(directory, "it has no package database of a known format", RPM)));
    if all.is_empty() && lacks_database(tree, held) {
        let reason = "the image has the programs or libraries of a distribution, but no package database";
        all.push(Unidentified::new("etc/os-release", reason, SYSTEM, Known::Nothing));
    }
    all.into_iter().map(|one| one.within("/")).collect()
}

fn lacks_database(tree: &Tree, held: &[Held]) -> bool {
    let directories = ["bin", "lib", "lib64", "sbin", "usr/bin", "usr/lib", "usr/lib64", "usr/sbin"];
    let has_code = directories
        .into_iter()
        .flat_map(|directory| tree.below(directory))
        .filter_map(|(_, node)| node.content())
        .any(|content| content.form == Form::Elf);
    let has_database = tree.nodes().any(|(path, node)| node.content().is_some_and(|it| it.size_bytes > 0) && database_of(path).is_some());
    let has_manifest = held.iter().any(|held| is_chisel_manifest(&held.path) && matches!(held.holding, Holding::Release(_)));
    installed::distribution(tree).is_some() && has_code && !has_database && !has_manifest
}

fn of_dpkg(tree: &Tree) -> Vec<Unidentified> {
    let distribution = installed::distribution(tree).unwrap_or("debian");
    let package = |name: &str| Known::package("deb", &format!("{distribution}/{}", name.split([' ', ':']).next().unwrap_or(name)));
    let status = format!("{DPKG}/status");
    let parts = tree.get(&format!("{DPKG}/status.d/.")).into_iter().flat_map(|(real, _)| tree.below(real)).map(|(path, _)| path);
    let mut all = Vec::new();
    let mut names = BTreeSet::new();
    let mut sources = BTreeSet::new();
    for path in parts.chain([status.as_str()]) {
        if let Some(part) = path.strip_suffix(".md5sums") {
            let known = package(part.rsplit('/').next().unwrap_or_default());
            all.extend(tree.file(part).is_none().then(|| Unidentified::new(path, "dpkg has no entry for this package", DEBIAN, known)));
            continue;
        }
        let Some((real, content)) = tree.file(path).filter(|(_, content)| content.size_bytes > 0) else { continue };
        let text = content.text.as_deref().filter(|_| installed::is_dpkg_status(real));
        let paragraphs = text.map_or_default(deb822::paragraphs);
        if paragraphs.is_empty() && !text.is_some_and(|text| text.trim().is_empty()) {
            all.push(Unidentified::unread(path, "dpkg's database is damaged, or is a link to another file", DEBIAN));
        }
        for fields in &paragraphs {
            let values = |key: &'static str| fields.iter().filter(move |(own, _)| own.eq_ignore_ascii_case(key)).map(|(_, it)| it.as_str());
            names.extend(values("Package").map(str::to_owned));
            sources.extend(values("Source").filter_map(|source| source.split(' ').next()).map(str::to_owned));
            // Without the empty line between them, two entries read as one.
            let is_single = values("Package").count() == 1;
            if is_single && (installed::is_removed(fields) || installed::deb(fields, distribution).is_some()) {
                continue;
            }
            let known =
                values("Package").chain(values("Source")).map(package).chain(value(fields, "Package").is_none().then_some(Known::Nothing));
            all.extend(known.map(|known| Unidentified::new(path, "an entry lacks its name, version or architecture", DEBIAN, known)));
        }
    }
    for (path, _) in tree.below(&format!("{DPKG}/info")) {
        let name = path.strip_suffix(".list").and_then(|stem| stem.rsplit('/').next()?.split(':').next());
        let lost = name.filter(|name| !names.contains(*name));
        all.extend(lost.map(|name| Unidentified::new(path, "dpkg has no entry for this package", DEBIAN, package(name))));
    }
    // Every Debian package has a copyright file, which remains if `dpkg -x` unpacks the package without an entry.
    for (path, _) in tree.below("usr/share/doc").filter(|_| !names.is_empty()) {
        let name = path.strip_prefix("usr/share/doc/").and_then(|rest| rest.strip_suffix("/copyright"));
        let lost = name.filter(|name| !names.contains(*name) && !sources.contains(*name));
        all.extend(lost.map(|name| Unidentified::new(path, "dpkg has no entry for this package", DEBIAN, Known::maybe(name, None))));
    }
    all
}

fn of_apk(tree: &Tree) -> Vec<Unidentified> {
    let distribution = installed::distribution(tree).unwrap_or("alpine");
    let Some(entries) = apk_entries(tree) else {
        let has_bytes = |path: &String| tree.file(path).is_some_and(|(_, content)| content.size_bytes > 0);
        let paths = [APK.to_owned(), format!("usr/{APK}")].into_iter().filter(has_bytes);
        return paths.map(|path| Unidentified::unread(&path, "apk's database is damaged, or is a link to another file", ALPINE)).collect();
    };
    let mut all = Vec::new();
    for entry in &entries {
        let values = |key: &'static str| entry.lines().filter_map(move |line| line.strip_prefix(key));
        let names: Vec<_> = values("P:").collect();
        let is_release = |name: &str| {
            values("V:").next().is_some_and(|version| Purl::of("apk", &format!("{distribution}/{name}"), Some(version)).is_ok())
        };
        if matches!(names[..], [name] if is_release(name)) {
            continue;
        }
        let packages = values("P:").chain(values("o:")).map(|name| Known::package("apk", &format!("{distribution}/{name}")));
        let known = packages.chain(names.is_empty().then_some(Known::Nothing));
        all.extend(known.map(|known| Unidentified::new(APK, super::APK_ENTRY_FAULT, ALPINE, known)));
    }
    all
}
