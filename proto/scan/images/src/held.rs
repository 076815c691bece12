//! What an image holds besides its installed packages: the contents of archives, the modules of programs, and the packages of apk and rpm.
//!
//! These are only named, and never compared. Whatever a limit keeps from being read is named too. [`unidentified`] has all that
//! may be a package and does not name its release.

mod archive;
pub mod go;
mod java;
pub(crate) mod locks;
pub(crate) mod loose;
mod members;
mod opaque;
mod records;
mod rpm;
mod rust;
mod survey;
mod system;
pub mod unidentified;

use std::collections::HashSet;

use quorate_proto::{Digest, Purl};
use serde::{Deserialize, Serialize};

use crate::Tree;
use crate::contents::{Finding, Package};
use crate::installed::Installed;
use crate::tie::Ties;
pub(crate) use archive::inside;
pub(crate) use java::properties_of_pom;
pub(crate) use survey::needs_text;
pub(crate) use system::is_rpm_manifest;
use unidentified::Unidentified;

/// The database of apk.
pub(crate) const APK: &str = "lib/apk/db/installed";

const APK_ENTRY_FAULT: &str = "an entry has no name or version";
const RPM_FAULT: &str = "rpm's database is damaged, unfinished or of an unknown format; end the build with `rpm --rebuilddb`";

/// One thing that a file of an image holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Held {
    /// The file. `!/` joins the names within archives.
    pub path: String,
    /// What it holds.
    pub holding: Holding,
    /// Whether a package of the image accounts for the file. Then only advisories and lists can speak against what it holds.
    pub is_owned: bool,
}

/// What a file holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Holding {
    /// A release, by its own word.
    Release(Purl),
    /// An archive or a program within an archive, by its SHA-256.
    Archive(Digest),
    /// A jar that does not name its group. Its file name may tell the rest.
    NamelessJar,
    /// A part of rpm's database that cannot be read.
    ForeignDatabase,
    /// Something that may name packages, and why it was not read.
    NotRead(String),
}

/// What the bytes of one file hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Inside {
    /// Each with its place within the file, which is empty or begins with `!/`.
    pub(crate) holdings: Vec<(String, Holding)>,
    /// Whether it is an archive from which code can be loaded.
    pub(crate) has_code: bool,
    /// Whether it is rpm's database, or a package's record that is too large. No package accounts for those.
    pub(crate) is_record: bool,
    pub(crate) is_tar: bool,
    /// What may be a package, with its place within the file as its path.
    unidentified: Vec<Unidentified>,
    /// The archives with Java classes, each with its place. They are judged later, because links may give the file other names.
    jars: Vec<(String, java::Jar)>,
}

impl Held {
    /// The artifacts and versions that the file name of a jar may stand for: `[GROUP.]ARTIFACT[-VERSION[-CLASSIFIER]].jar`.
    pub fn artifacts(&self) -> Vec<(&str, Option<&str>)> {
        java::readings(&self.path)
    }

    /// The file and the cause, if this stands for something that was not read.
    pub fn unread(&self) -> Option<String> {
        match &self.holding {
            Holding::NotRead(reason) => Some(format!("{}: {reason}", self.path)),
            Holding::ForeignDatabase => Some(format!("{}: {RPM_FAULT}", self.path)),
            Holding::Release(_) | Holding::Archive(_) | Holding::NamelessJar => None,
        }
    }
}

impl Inside {
    /// Roughly the memory that it takes.
    pub(crate) fn size_bytes(&self) -> usize {
        let holdings = self.holdings.iter().map(|(place, holding)| place.len() + size_of_val(holding));
        let jars = self.jars.iter().map(|(place, jar)| place.len() + jar.size_bytes());
        holdings.chain(jars).chain(self.unidentified.iter().map(Unidentified::size_bytes)).sum()
    }

    pub(crate) fn of_large_record(bytes_max: u64) -> Self {
        let reason = format!("it tells about packages, and has more than {} MiB", bytes_max >> 20);
        Self { holdings: vec![(String::new(), Holding::NotRead(reason))], is_record: true, ..Self::default() }
    }
}

/// All that an image holds, as if no package accounted for any file.
pub fn all(tree: &Tree) -> Vec<Held> {
    of_files(tree, |_| false)
}

/// The same once the packages are compared. Adds those that are only parts of others, such as bundled ones.
pub(crate) fn beside(tree: &Tree, installed: &[Installed], packages: &[Package], findings: &[Finding], ties: &Ties<'_>) -> Vec<Held> {
    let odd: HashSet<_> = findings.iter().map(|finding| &finding.path[1..]).collect();
    let listed: HashSet<_> = packages.iter().map(|package| (&package.package, &package.path[1..])).collect();
    let parts = installed.iter().filter(|one| !listed.contains(&(&one.package, one.record.as_str())));
    let parts = parts.map(|one| Held { path: format!("/{}", one.record), holding: Holding::Release(one.package.clone()), is_owned: true });
    let held = of_files(tree, |path| ties.is_of_package(path) && !odd.contains(path));
    held.into_iter().filter(|held| !is_unread_sample(tree, held)).chain(parts).collect()
}

/// Go and Python come with tar files that are damaged on purpose. Nothing loads them, and they still need a package or a declaration.
fn is_unread_sample(tree: &Tree, held: &Held) -> bool {
    let is_sample = matches!(held.path.rsplit('/').nth(1), Some("test" | "testdata" | "archivetestdata"));
    matches!(held.holding, Holding::NotRead(_)) && is_sample && tree.file(&held.path).is_some_and(|(_, content)| content.is_tar())
}

fn of_files(tree: &Tree, is_owned: impl Fn(&str) -> bool) -> Vec<Held> {
    let (mut all, distribution) = (Vec::new(), crate::installed::distribution(tree));
    for (path, inside) in tree.nodes().filter_map(|(path, node)| Some((path, node.content()?.inside.as_deref()?))) {
        let is_owned = !inside.is_record && is_owned(path);
        all.extend(inside.holdings.iter().map(|(place, holding)| Held {
            path: format!("/{path}{place}"),
            holding: rpm::in_distribution(holding, distribution),
            is_owned,
        }));
    }
    for (path, text) in tree.nodes().filter_map(|(path, node)| Some((path, node.content()?.text.as_deref()?))) {
        let held = |release| Held { path: format!("/{path}"), holding: Holding::Release(release), is_owned: is_owned(path) };
        all.extend(loose::releases(tree, path, text).into_iter().map(held));
    }
    if let Some((path, lines)) = system::rpm_manifest(tree) {
        let releases = lines.into_iter().flatten().flatten().map(|release| rpm::in_distribution(&Holding::Release(release), distribution));
        all.extend(releases.map(|holding| Held { path: format!("/{path}"), holding, is_owned: false }));
    }
    let of_apk = apk(tree).into_iter().map(|holding| (APK.to_owned(), holding));
    let databases = of_apk.chain(rpm::unread(tree).into_iter().map(|path| (path.to_owned(), Holding::ForeignDatabase)));
    all.extend(databases.map(|(path, holding)| Held { path: format!("/{path}"), holding, is_owned: false }));
    all
}

/// The packages of apk. Each is named under its origin too, as advisories name it.
fn apk(tree: &Tree) -> Vec<Holding> {
    let (distribution, mut all) = (crate::installed::distribution(tree).unwrap_or("alpine"), Vec::new());
    for entry in system::apk_entries(tree).unwrap_or_default() {
        let field = |key: &str| entry.lines().find_map(|line| line.strip_prefix(key));
        let release = |name: &str| Purl::of("apk", &format!("{distribution}/{name}"), Some(field("V:")?)).ok().map(Holding::Release);
        all.push(field("P:").and_then(release).unwrap_or_else(|| Holding::NotRead(APK_ENTRY_FAULT.to_owned())));
        all.extend(field("o:").filter(|origin| Some(*origin) != field("P:")).and_then(release));
    }
    all
}
