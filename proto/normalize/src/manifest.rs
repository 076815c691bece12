//! Generated files, which packaging tools add to the sources: `RECORD`, `METADATA`, `Cargo.toml` and others.
//!
//! Versions of a tool write the same facts in different ways. So each generated file gets a canonical form, whose size
//! and digest replace those of the content:
//! - in the normal form for `RECORD`, which is checked against the contents as well;
//! - in the manifest form for all others. `RECORD` lists their canonical digests there.
//!
//! A file that cannot be parsed is compared byte by byte. SPEC normal-form: Generated files.

use quorate_proto::comparison::AnomalyKind;

use crate::limits::{LimitError, Limits, Quantity};
use crate::pass::Pass;
use crate::reading::{Format, Kind, Member, Reading, Summary};
use files::Files;
pub(crate) use pairs::{list_nested, reconcile};
use record::Record;

mod cargo_lock;
mod cargo_manifest;
mod file_list;
mod files;
pub(crate) mod jar;
mod lines;
mod metadata;
mod pairs;
mod python;
mod record;
mod requirement;
mod targets;
mod value;
mod vcs_info;

/// A kind of generated file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Generated {
    /// The list of files in a wheel, with their digests.
    Record,
    /// `METADATA` or `PKG-INFO`.
    Metadata(Pass),
    /// `WHEEL`, which names the tool and the tags of a wheel.
    WheelInfo,
    /// `entry_points.txt`.
    EntryPoints,
    /// `SOURCES.txt`.
    SourcesList,
    /// `scm_file_list.json`.
    FileList,
    /// `requires.txt`.
    Requires,
    /// The `Cargo.toml` that cargo writes into a package.
    CargoManifest,
    /// `Cargo.lock`.
    CargoLock,
    /// `.cargo_vcs_info.json`.
    VcsInfo,
    /// `META-INF/MANIFEST.MF`.
    JarManifest,
    /// Maven's `pom.properties`.
    PomProperties,
}

impl Generated {
    /// Returns whether [`reconcile`] needs the content.
    fn is_reconciled(self) -> bool {
        match self {
            Self::Record | Self::Metadata(_) | Self::WheelInfo | Self::EntryPoints | Self::FileList | Self::VcsInfo => true,
            Self::SourcesList | Self::Requires | Self::CargoManifest | Self::CargoLock | Self::JarManifest | Self::PomProperties => false,
        }
    }
}

/// Returns which generated file a name stands for in a package format, if any.
pub(crate) fn generated(format: Format, name: &[u8]) -> Option<Generated> {
    match format {
        Format::Wheel if is_dist_info(name, b"RECORD") => Some(Generated::Record),
        Format::Wheel if is_dist_info(name, b"METADATA") => Some(Generated::Metadata(Pass::WheelMetadata)),
        Format::Wheel if is_dist_info(name, b"WHEEL") => Some(Generated::WheelInfo),
        Format::Wheel if is_dist_info(name, b"entry_points.txt") => Some(Generated::EntryPoints),
        Format::Wheel if is_dist_info(name, b"scm_file_list.json") => Some(Generated::FileList),
        Format::Sdist => generated_in_sdist(name),
        Format::Crate => match below_root(name)? {
            b"Cargo.toml" => Some(Generated::CargoManifest),
            b"Cargo.lock" => Some(Generated::CargoLock),
            b".cargo_vcs_info.json" => Some(Generated::VcsInfo),
            _ => None,
        },
        Format::Jar if name == b"META-INF/MANIFEST.MF" => Some(Generated::JarManifest),
        Format::Jar if name.starts_with(b"META-INF/maven/") && name.ends_with(b"/pom.properties") => Some(Generated::PomProperties),
        Format::Wheel | Format::Npm | Format::Jar | Format::Other => None,
    }
}

/// Recognises `<root>/PKG-INFO`, and the files that setuptools writes into an `.egg-info` folder.
fn generated_in_sdist(name: &[u8]) -> Option<Generated> {
    let slash = name.iter().rposition(|&byte| byte == b'/')?;
    let (folder, file) = (name.get(..slash)?, name.get(slash + 1..)?);
    let is_egg_info = folder.ends_with(b".egg-info");
    match file {
        b"PKG-INFO" if is_egg_info || !folder.contains(&b'/') => Some(Generated::Metadata(Pass::SdistMetadata)),
        b"SOURCES.txt" if is_egg_info => Some(Generated::SourcesList),
        b"scm_file_list.json" if is_egg_info => Some(Generated::FileList),
        b"requires.txt" if is_egg_info => Some(Generated::Requires),
        b"entry_points.txt" if is_egg_info => Some(Generated::EntryPoints),
        _ => None,
    }
}

/// Returns whether a name is `<one part>.dist-info/<file>`.
fn is_dist_info(name: &[u8], file: &[u8]) -> bool {
    let folder = name.strip_suffix(file).and_then(|rest| rest.strip_suffix(b".dist-info/"));
    folder.is_some_and(|folder| !folder.is_empty() && !folder.contains(&b'/'))
}

/// Removes the first part of a name.
fn below_root(name: &[u8]) -> Option<&[u8]> {
    let slash = name.iter().position(|&byte| byte == b'/')?;
    name.get(slash + 1..)
}

/// Checks the sizes of the generated files before any is parsed. The contents are already in memory, but parsing multiplies them.
pub(crate) fn check_sizes(reading: &Reading<'_>, format: Format, limits: &Limits) -> Result<(), LimitError> {
    let mut generated = reading.members.iter().filter(|member| known(format, member).is_some());
    generated.try_for_each(|member| Quantity::ManifestBytes.check(0, member.content.summary.size, limits.manifest_bytes_max))
}

/// Lints and canonicalises the generated files of a package format, then frees the contents that [`reconcile`] does not need.
pub(crate) fn apply(reading: &mut Reading<'_>, format: Format) {
    let found: Vec<(usize, Generated)> =
        (0..).zip(&reading.members).filter_map(|(at, member)| Some((at, known(format, member)?))).collect();
    for (at, generated) in found {
        let Some((pass, canonical)) = canonical(reading, at, generated) else { continue };
        if let Some(member) = reading.members.get_mut(at) {
            member.set_manifest(Summary::of(&canonical), pass);
        }
    }
    if format == Format::Wheel {
        apply_record(reading);
    }
    for member in reading.members.iter_mut().filter(|member| !known(format, member).is_some_and(Generated::is_reconciled)) {
        member.content.held = None;
    }
}

fn known(format: Format, member: &Member<'_>) -> Option<Generated> {
    generated(format, &member.name).filter(|_| member.kind == Kind::File)
}

fn canonical(reading: &Reading<'_>, at: usize, generated: Generated) -> Option<(Pass, Vec<u8>)> {
    let member = reading.members.get(at)?;
    let content = member.content.held.as_deref()?;
    match generated {
        Generated::Record | Generated::WheelInfo | Generated::EntryPoints | Generated::FileList | Generated::VcsInfo => None,
        Generated::Metadata(pass) => Some((pass, metadata::canonical(content)?)),
        Generated::SourcesList => Some((Pass::SdistMetadata, lines::canonical_list(content)?)),
        Generated::Requires => Some((Pass::SdistMetadata, lines::canonical_sections(content)?)),
        Generated::CargoManifest => {
            let files = files_beside(reading, &member.name)?;
            Some((Pass::CrateManifest, cargo_manifest::canonical(content, &files)?))
        }
        Generated::CargoLock => Some((Pass::CrateLock, cargo_lock::canonical(content)?)),
        Generated::JarManifest => Some((Pass::JarManifest, jar::canonical_manifest(content)?)),
        Generated::PomProperties => Some((Pass::PomProperties, jar::canonical_properties(content)?)),
    }
}

/// Returns the files next to a `Cargo.toml`. Returns `None` if there is no `Cargo.toml.orig` among them, because then
/// cargo did not generate the manifest.
fn files_beside<'r>(reading: &'r Reading<'_>, manifest: &[u8]) -> Option<Files<'r>> {
    let root = manifest.strip_suffix(b"Cargo.toml")?;
    let files = reading.members.iter().filter(|member| member.kind != Kind::Directory);
    let names = files.filter_map(|member| std::str::from_utf8(member.name.strip_prefix(root)?).ok());
    Some(names.collect::<Files<'_>>()).filter(|files| files.contains("Cargo.toml.orig"))
}

fn apply_record(reading: &mut Reading<'_>) {
    let mut records = reading.members.iter().enumerate().filter(|(_, member)| is_dist_info(&member.name, b"RECORD"));
    let (first, second) = (records.next(), records.next());
    let Some((at, member)) = first else {
        reading.findings.add(AnomalyKind::ManifestMismatch, None, "wheel without a RECORD");
        return;
    };
    if second.is_some() {
        reading.findings.add(AnomalyKind::ManifestMismatch, None, "wheel with several RECORD files");
        return;
    }
    let name = member.name.clone();
    let parsed = member.content.held.as_deref().ok_or("content not readable").and_then(Record::parse);
    let record = match parsed {
        Ok(record) => record,
        Err(fault) => {
            reading.findings.add(AnomalyKind::ManifestMismatch, Some(&name), format!("RECORD cannot be read: {fault}"));
            return;
        }
    };
    record.lint(&name, &reading.members, &mut reading.findings);
    let (normal, manifest) = (record.canonical(), record.canonical_with(&reading.members));
    if let Some(member) = reading.members.get_mut(at) {
        member.set_normal(Summary::of(&normal));
        member.set_manifest(Summary::of(&manifest), Pass::WheelMetadata);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_generated(format: Format, names: &[&str], others: &[&str]) {
        for name in names {
            assert!(generated(format, name.as_bytes()).is_some(), "{name}");
        }
        for name in others {
            assert!(generated(format, name.as_bytes()).is_none(), "{name}");
        }
    }

    #[test]
    fn generated_files_are_recognised_by_their_place_in_the_package() {
        let wheel = ["a-1.dist-info/RECORD", "a-1.dist-info/METADATA", "a-1.dist-info/WHEEL", "a-1.dist-info/entry_points.txt"];
        let not_wheel = ["RECORD", "x/a-1.dist-info/RECORD", ".dist-info/RECORD", "a-1.dist-info/LICENSE", "a-1/PKG-INFO"];
        assert_generated(Format::Wheel, &wheel, &not_wheel);
        let sdist = ["a-1/PKG-INFO", "a-1/a.egg-info/PKG-INFO", "a-1/src/a.egg-info/PKG-INFO", "a-1/a.egg-info/SOURCES.txt"];
        assert_generated(Format::Sdist, &sdist, &["a/b/PKG-INFO", "PKG-INFO", "a-1/setup.cfg", "a-1/SOURCES.txt", "a-1/requires.txt"]);
        let package = ["a-1/Cargo.toml", "a-1/Cargo.lock", "a-1/.cargo_vcs_info.json"];
        assert_generated(Format::Crate, &package, &["a-1/Cargo.toml.orig", "a-1/b/Cargo.toml", "Cargo.toml", "a-1/build.rs"]);
        assert_generated(Format::Npm, &[], &["package/package.json", "package/npm-shrinkwrap.json"]);
    }
}
