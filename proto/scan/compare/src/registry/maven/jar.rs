//! Reads the facts that show how a published jar or POM was built.
//!
//! The uploader controls all of these values, so they are only used to choose among harmless build settings.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use quorate_normalize::jar_manifest;
use quorate_rules::contents::file_kinds::{extension, file_name};
use quorate_rules::packaging::maven::class::Class;
use quorate_rules::packaging::maven::pom::{POM, POM_BYTES_MAX};
use quorate_rules::packaging::maven::{MANIFEST, SOURCES, stated_jdk, version_at};
use zip::{ExtraField, ZipArchive};

use super::Part;
use crate::git::{MEMBERS_BYTES_MAX, MEMBERS_MAX, PublishedMember};
use crate::registry::zip_time::unix_seconds;

/// The largest offset of a time zone from UTC, in seconds.
const ZONE_SECONDS_MAX: i64 = 14 * 3600;
/// A quarter of an hour in seconds. Every time zone offset is a multiple of it, although an offset computed from zip timestamps can be off
/// by two seconds, which is their resolution.
const ZONE_STEP: i64 = 900;
/// The difference between a class file's major version and its Java version. For example, Java 8 writes major version 52.
const FORMAT_BASE: u16 = 44;

/// The facts that were read from a published jar or POM.
#[derive(Clone, Debug, Default)]
pub struct Published {
    /// The JDK version that the jar's manifest states, which can be partial, such as `17` or `8.0.281`.
    pub jdk: Option<String>,
    /// The oldest major version of the JDK that can produce the jar's class files.
    pub jdk_min: u16,
    /// The version of Maven that built the jar, if its manifest or `pom.properties` states it.
    pub maven: Option<String>,
    /// The offset of the publisher's time zone from UTC in seconds, or `None` if it is zero or unknown.
    pub zone: Option<i64>,
    /// The publisher's umask, inferred from the mode of a class or source file in the jar.
    pub umask: Option<u32>,
    /// Whether the sources were checked out with CRLF line endings, judging by the POM.
    pub has_crlf: bool,
    /// Whether the publisher's JVM used CRLF as its line separator, judging by the generated `pom.properties`.
    pub writes_crlf: bool,
    /// Whether the jar's manifest has `Originally-Created-By`, which shows that the build packed the jar a second time.
    pub was_packed_twice: bool,
    /// The source files in the jar, which the commit search compares with the files in git.
    pub members: Vec<PublishedMember>,
}

impl Published {
    /// Reads the facts from the file at `path`. An unreadable file gives the default facts.
    ///
    /// `stamp` is the POM's `project.build.outputTimestamp` in Unix seconds, which the build sets as the time of every jar entry.
    pub fn read(path: &Path, part: Option<Part>, stamp: Option<i64>) -> Self {
        let mut own = Self::default();
        if part == Some(Part::Pom) {
            own.has_crlf = std::fs::read(path).is_ok_and(|text| text.contains(&b'\r'));
        } else if let Some(mut zip) = File::open(path).ok().and_then(|file| ZipArchive::new(file).ok()) {
            let mut left = MEMBERS_BYTES_MAX;
            for index in 0..zip.len().min(MEMBERS_MAX) {
                let Ok(mut member) = zip.by_index(index) else { continue };
                let (name, mut content) = (String::from_utf8_lossy(member.name_raw()).into_owned(), Vec::new());
                if member.is_dir() || member.by_ref().take(POM_BYTES_MAX.min(left)).read_to_end(&mut content).is_err() {
                    continue;
                }
                left -= content.len() as u64;
                let exact = member
                    .extra_data_fields()
                    .find_map(|field| if let ExtraField::ExtendedTimestamp(it) = field { it.mod_time() } else { None });
                let local = member.last_modified().and_then(unix_seconds);
                own.zone = own.zone.or(exact.map(i64::from).into_iter().chain(stamp).find_map(|utc| zone(local? - utc)));
                if extension(&name) == "class" || SOURCES.contains(&extension(&name)) {
                    own.umask = own.umask.or(member.unix_mode().map(|mode| !mode & 0o066));
                }
                own.note(&name, &content);
            }
        }
        own
    }

    fn note(&mut self, name: &str, content: &[u8]) {
        let text = String::from_utf8_lossy(content);
        let maven = |text: &str| text.split_once("Apache Maven 3.").and_then(|(_, rest)| Some(format!("3.{}", version_at(rest)?)));
        match (name.starts_with("META-INF/maven/").then(|| file_name(name)), extension(name)) {
            _ if name == MANIFEST => {
                let main = jar_manifest(content).and_then(|sections| sections.into_iter().next()).unwrap_or_default();
                let field = |wanted: &str| main.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.as_str());
                self.jdk = stated_jdk(content).map(|version| jdk_version(&version));
                self.maven = self.maven.take().or_else(|| maven(field("Created-By")?));
                self.was_packed_twice = field("Originally-Created-By").is_some();
            }
            (Some("pom.properties"), _) => {
                (self.maven, self.writes_crlf) = (self.maven.take().or_else(|| maven(&text)), text.contains('\r'));
            }
            (Some(POM), _) => self.has_crlf = text.contains('\r'),
            (_, "class") => {
                self.jdk_min = self.jdk_min.max(Class::parse(content).map_or(0, |class| class.format.saturating_sub(FORMAT_BASE)));
            }
            (_, extension) if SOURCES.contains(&extension) => self.members.push(PublishedMember::of(name, content, false)),
            _ => {}
        }
    }
}

/// Converts a legacy JDK version such as `1.8.0_281` to the modern form, `8.0.281`.
pub fn jdk_version(text: &str) -> String {
    text.strip_prefix("1.").unwrap_or(text).replace('_', ".")
}

fn zone(ahead: i64) -> Option<i64> {
    let zone = (ahead + 2).div_euclid(ZONE_STEP) * ZONE_STEP;
    (zone != 0 && zone.abs() <= ZONE_SECONDS_MAX && (ahead - zone).abs() <= 2).then_some(zone)
}
