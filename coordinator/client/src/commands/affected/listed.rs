//! Reads the releases that a file names: an OSV record, a report of `quorate audit`, or anything that `audit` reads.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Context as _;
use quorate_lockfile::FILE_BYTES_MAX;
use quorate_lockfile::project::{self, Item, Project};
use quorate_proto::Purl;
use quorate_proto::version::{VersionOrder, Versions, list_order};
use quorate_report::{Outcome, Row};
use quorate_verify::file::read_file;
use quorate_verify::release::Releases;
use serde::Deserialize;

use crate::input::text::text_of;

/// What is left out, as far as a note says it. The rest is counted.
const LEFT_OUT_SHOWN_MAX: usize = 8;

/// An OSV record, <https://ossf.github.io/osv-schema/>. Members that decide nothing here are left out.
#[derive(Deserialize)]
struct Osv {
    affected: Vec<OsvPackage>,
}

#[derive(Deserialize)]
struct OsvPackage {
    package: Option<OsvName>,
    #[serde(default)]
    versions: Vec<String>,
    #[serde(default)]
    ranges: Vec<OsvRange>,
}

#[derive(Deserialize)]
struct OsvName {
    ecosystem: String,
    name: String,
    purl: Option<String>,
}

#[derive(Deserialize)]
struct OsvRange {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    events: Vec<OsvEvent>,
}

/// One of these is set.
#[derive(Deserialize)]
struct OsvEvent {
    introduced: Option<String>,
    fixed: Option<String>,
    last_affected: Option<String>,
}

/// A report of `quorate audit --format json`.
#[derive(Deserialize)]
struct Audit {
    packages: Vec<Row>,
}

/// What a file names.
#[derive(Default)]
struct Listed {
    releases: Vec<Releases>,
    /// Everything else, each with the reason why nobody can ask about it.
    left_out: Vec<String>,
}

/// The releases that a file names, at least one, and a note about what is left out.
pub(super) fn read(path: &Path) -> anyhow::Result<(Vec<Releases>, Option<String>)> {
    let bytes = read_file(path, FILE_BYTES_MAX)?;
    let text = text_of(&bytes).unwrap_or_default();
    let listed = if let Ok(osv) = serde_json::from_str::<Osv>(&text) {
        osv.listed().with_context(|| format!("reading `{}`", path.display()))?
    } else if let Ok(audit) = serde_json::from_str::<Audit>(&text) {
        audit.listed()
    } else {
        let read = vec![(path.to_owned(), project::parse(path, &bytes)?)];
        Listed::of(Project::of(read, &|path| std::fs::read(path))?)
    };
    let note = listed.note(path);
    let left_out = note.as_ref().map_or_else(String::new, |note| format!("; {note}"));
    anyhow::ensure!(!listed.releases.is_empty(), "`{}` names no release that could be affected{left_out}", path.display());
    Ok((listed.releases, note))
}

impl Listed {
    /// The releases of lock files or bills of materials, each once.
    fn of(Project { items, notes }: Project) -> Self {
        let (mut releases, mut left_out) = (BTreeSet::new(), notes);
        for Item { file, entry } in items {
            if let Some(purl) = entry.purl.as_ref().filter(|purl| purl.version().is_some()) {
                releases.insert(purl.clone());
                continue;
            }
            // With a digest an entry is not outside, but it may lack a version all the same.
            let row = Row::outside(&file, &entry);
            let row = row.unwrap_or_else(|| Row::new(&file, &entry, "", Outcome::NotEnoughEvidence, "the file pins no version".to_owned()));
            // What is ignored is the project itself.
            if row.outcome != Outcome::Ignored {
                left_out.push(format!("{} ({})", row.package, row.reason));
            }
        }
        Self { releases: releases.iter().map(Releases::from).collect(), left_out }
    }

    fn note(&self, path: &Path) -> Option<String> {
        let shown: Vec<_> = self.left_out.iter().take(LEFT_OUT_SHOWN_MAX).cloned().collect();
        let more = self.left_out.len() - shown.len();
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        (!shown.is_empty()).then(|| format!("left out of `{}`: {}{more}", path.display(), shown.join(", ")))
    }
}

impl Audit {
    /// The releases that the audit refused.
    fn listed(self) -> Listed {
        let mut listed = Listed::default();
        for row in self.packages.into_iter().filter(|row| row.outcome == Outcome::Violated) {
            match row.package.parse() {
                Ok(release) => listed.releases.push(release),
                Err(_) => listed.left_out.push(format!("{} (not a release)", row.package)),
            }
        }
        listed
    }
}

impl Osv {
    fn listed(&self) -> anyhow::Result<Listed> {
        let mut listed = Listed::default();
        for affected in &self.affected {
            let Some(package) = &affected.package else {
                listed.left_out.push("commits (ask about each with --commit)".to_owned());
                continue;
            };
            let releases = affected.releases(&package.releases()?)?;
            if releases.is_empty() {
                listed.left_out.push(format!("{} (no versions, only commits)", package.name));
            }
            listed.releases.extend(releases);
        }
        Ok(listed)
    }
}

impl OsvName {
    /// All releases of the package.
    fn releases(&self) -> anyhow::Result<Releases> {
        if let Some(purl) = &self.purl {
            return Ok(Releases { versions: Versions::Any, ..purl.parse()? });
        }
        let package = Purl::from_osv(&self.ecosystem, &self.name);
        Ok(Releases::from(&package.with_context(|| format!("the ecosystem `{}` is not known", self.ecosystem))??))
    }
}

impl OsvPackage {
    /// The affected releases of a package: those within the ranges, and those that are listed.
    fn releases(&self, package: &Releases) -> anyhow::Result<Vec<Releases>> {
        let of = |versions| Releases { package: package.package.clone(), versions };
        let mut all = Vec::new();
        for range in self.ranges.iter().filter(|range| range.kind != "GIT") {
            all.extend(range.versions(package.package.version_order())?.into_iter().map(of));
        }
        let listed = self.versions.iter().filter(|version| !all.iter().any(|within: &Releases| within.check_version(version) == Ok(true)));
        let listed: Vec<_> = listed.map(|version| of(Versions::One(version.clone()))).collect();
        all.extend(listed);
        Ok(all)
    }
}

impl OsvRange {
    /// Each `introduced` begins a span, which the next other event ends.
    fn versions(&self, order: Option<VersionOrder>) -> anyhow::Result<Vec<Versions>> {
        let (mut spans, mut begun): (Vec<String>, Option<&str>) = (Vec::new(), None);
        for event in self.events_in_order(order) {
            let end = match event {
                OsvEvent { fixed: Some(version), .. } => format!("<{version}"),
                OsvEvent { last_affected: Some(version), .. } => format!("<={version}"),
                OsvEvent { introduced, .. } => {
                    begun = begun.or(introduced.as_deref());
                    continue;
                }
            };
            spans.extend(begun.take().map(|begin| [beginning(begin), end].concat()));
        }
        spans.extend(begun.map(|begin| beginning(begin).trim_end_matches(',').to_owned()));
        spans.iter().map(|span| if span.is_empty() { Ok(Versions::Any) } else { Ok(span.parse::<Versions>()?.literal()) }).collect()
    }

    /// OSV allows events in any order. Pairs of a beginning and its end stay as they are, because such spans may overlap.
    fn events_in_order(&self, order: Option<VersionOrder>) -> impl Iterator<Item = &OsvEvent> {
        let mut events: Vec<_> = self.events.iter().filter_map(|event| Some((event.version()?, event))).collect();
        let compare = |one: &str, other: &str| (one != "0").cmp(&(other != "0")).then_with(|| list_order(order, one, other));
        let are_pairs = events.iter().enumerate().all(|(at, (_, event))| event.introduced.is_some() == (at % 2 == 0));
        let falls = |begin, end| begin != "0" && order.and_then(|order| order.compare(begin, end)).is_some_and(Ordering::is_gt);
        if !are_pairs || events.chunks_exact(2).any(|pair| falls(pair[0].0, pair[1].0)) {
            // At one version, a fix ends the span before it, and `last_affected` the one that begins there.
            let rank = |event: &OsvEvent| (event.fixed.is_none(), event.last_affected.is_some());
            events.sort_by(|one, other| compare(one.0, other.0).then(rank(one.1).cmp(&rank(other.1))));
        }
        events.into_iter().map(|(_, event)| event)
    }
}

impl OsvEvent {
    fn version(&self) -> Option<&str> {
        self.fixed.as_deref().or(self.last_affected.as_deref()).or(self.introduced.as_deref())
    }
}

/// The lower bound of a span. `0` stands for the first version.
fn beginning(version: &str) -> String {
    if version == "0" { String::new() } else { format!(">={version},") }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn releases(name: &str, text: &str) -> Result<Vec<String>, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        read(&path).map(|(all, _)| all.iter().map(ToString::to_string).collect()).map_err(|error| format!("{error:#}"))
    }

    /// The note about a file, without the path.
    fn note(name: &str, text: &str) -> Option<String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        let (_, note) = read(&path).unwrap();
        note.map(|note| note.replace(&path.display().to_string(), name))
    }

    fn osv(affected: &str) -> Result<Vec<String>, String> {
        releases("record.json", &format!(r#"{{"id": "A-1", "modified": "2026-01-01T00:00:00Z", "affected": [{affected}]}}"#))
    }

    #[test]
    fn an_osv_record_names_ranges_and_single_versions() {
        let ranges = r#"[{"type": "GIT", "events": [{"introduced": "0"}]}, {"type": "ECOSYSTEM", "events":
            [{"introduced": "0"}, {"fixed": "1.2"}, {"introduced": "2.0"}, {"last_affected": "2.4"}, {"introduced": "3.0"}]}]"#;
        let package = |ecosystem: &str, name: &str| format!(r#""package": {{"ecosystem": "{ecosystem}", "name": "{name}"}}"#);
        let affected = format!(r#"{{{}, "ranges": {ranges}, "versions": ["1.1", "2.5"]}}"#, package("PyPI", "Flit_Core"));
        let name = "pkg:pypi/flit-core";
        assert_eq!(
            osv(&affected).unwrap(),
            [format!("{name}<1.2"), format!("{name}>=2.0,<=2.4"), format!("{name}>=3.0"), format!("{name}@2.5")]
        );
        let all = r#""ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}]"#;
        assert_eq!(osv(&format!("{{{}, {all}}}", package("npm", "@scope/a"))).unwrap(), ["pkg:npm/%40scope/a"]);
        assert_eq!(osv(&format!("{{{}, {all}}}", package("Debian:12", "xz-utils"))).unwrap(), ["pkg:deb/debian/xz-utils"]);
        assert_eq!(osv(&format!("{{{}, {all}}}", package("Maven", "org.a:b"))).unwrap(), ["pkg:maven/org.a/b"]);
        assert!(osv(&format!("{{{}, {all}}}", package("Elsewhere", "a"))).unwrap_err().contains("`Elsewhere` is not known"));
    }

    #[test]
    fn lock_files_bills_and_audits_name_releases() {
        assert_eq!(releases("requirements.txt", "click==8.1.8\nflit-core\n").unwrap(), ["pkg:pypi/click@8.1.8"]);
        let bill = r#"{"bomFormat": "CycloneDX", "specVersion": "1.6", "components": [{"type": "library", "name": "a", "version": "1", "purl": "pkg:npm/a@1"}]}"#;
        assert_eq!(releases("bom.json", bill).unwrap(), ["pkg:npm/a@1"]);
        let row = |package: &str, outcome: &str| {
            format!(r#"{{"file": "f", "package": "{package}", "state": "s", "outcome": "{outcome}", "reason": "r"}}"#)
        };
        let audit = format!(r#"{{"packages": [{}, {}]}}"#, row("pkg:npm/bad@1", "violated"), row("pkg:npm/good@1", "met"));
        assert_eq!(releases("audit.json", &audit).unwrap(), ["pkg:npm/bad@1"]);
        let good = format!(r#"{{"packages": [{}]}}"#, row("pkg:npm/good@1", "met"));
        assert!(releases("audit.json", &good).unwrap_err().contains("names no release"));
    }

    #[test]
    fn what_is_left_out_is_named_with_the_reason() {
        let requirements = "click==8.1.8\nflask>=3\n-e .\nfoo @ git+https://git.example/foo\n";
        let said = "left out of `requirements.txt`: pkg:pypi/flask (the file pins no version), pkg:pypi/foo (comes from the repository git+https://git.example/foo)";
        assert_eq!(note("requirements.txt", requirements).as_deref(), Some(said));
        assert_eq!(note("requirements.txt", "click==8.1.8\n"), None);
        let many = (0..10).map(|n| format!("a{n}\n")).collect::<Vec<_>>().concat();
        assert!(note("requirements.txt", &format!("click==8.1.8\n{many}")).unwrap().ends_with(", and 2 more"));
        assert!(releases("requirements.txt", &many).unwrap_err().contains("names no release that could be affected; left out of"));
        let osv = r#"{"affected": [{"ranges": []}, {"package": {"ecosystem": "PyPI", "name": "a"}, "versions": ["1"]},
            {"package": {"ecosystem": "PyPI", "name": "b"}, "ranges": [{"type": "GIT", "events": [{"introduced": "0"}]}]}]}"#;
        let said = "left out of `osv.json`: commits (ask about each with --commit), b (no versions, only commits)";
        assert_eq!(note("osv.json", osv).as_deref(), Some(said));
    }

    #[test]
    fn a_record_is_read_in_the_encodings_that_programs_write() {
        let record = r#"{"affected": [{"package": {"ecosystem": "PyPI", "name": "a"}, "versions": ["1"]}]}"#;
        let utf_16 = |unit: fn(u16) -> [u8; 2]| format!("\u{feff}{record}").encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let folder = tempfile::tempdir().unwrap();
        for bytes in [format!("\u{feff}{record}").into_bytes(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
            let path = folder.path().join("osv.json");
            std::fs::write(&path, &bytes).unwrap();
            assert_eq!(read(&path).unwrap().0[0].to_string(), "pkg:pypi/a@1", "{bytes:?}");
        }
    }
}
