//! Compromised and suspect releases as OSV records, in the files that `osv-scanner` reads as its offline database.
//!
//! `GET /api/v1/osv/{ecosystem}/all.zip` has one record for each release, and one for each package that an advisory names as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Write as _};
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::header;
use axum::response::IntoResponse;
use quorate_proto::{Digest, PackageType, Purl, Timestamp};
use quorate_tally::{Severity, State as VerdictState};
use serde_json::{Value, json};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

use super::in_force::InForce;
use crate::alerts::alert::alert;
use crate::alerts::receivers::one_line;
use crate::serve::site::{ApiError, App};
use crate::store::rows::unqualified;
use crate::store::{StoreError, VerdictView};
use crate::verdicts::advisories::{Bulletin, behind, in_force};
use crate::verdicts::filter::Filter;

/// The number of newest alerts whose records include the whole verdict, which would otherwise fill most of the archive.
const DETAILED_MAX: usize = 20_000;

/// The version of the schema that the records follow.
const SCHEMA_VERSION: &str = "1.7.5";

/// What a record says about one file of its release, or about one advisory.
struct Found {
    release: Purl,
    /// The greatest one is the worst.
    rank: (bool, Option<Severity>),
    summary: String,
    time: Timestamp,
    verdict: Option<Value>,
    advisory: Option<Bulletin>,
}

pub(super) async fn database(State(app): State<App>, Path(ecosystem): Path<String>) -> Result<impl IntoResponse, ApiError> {
    let known = PackageType::ALL.into_iter().find(|kind| match kind {
        PackageType::Pypi | PackageType::Npm | PackageType::Cargo | PackageType::Golang | PackageType::Maven => {
            kind.osv_ecosystem() == ecosystem
        }
        // OSV names Debian's source packages, and verdicts are about binary ones.
        PackageType::Deb => false,
    });
    let kind = known.ok_or_else(|| ApiError::not_found("there are databases for PyPI, npm, crates.io, Go and Maven"))?;
    let filter = Filter {
        packages: vec![format!("pkg:{}/*", kind.as_str()).parse().expect("a constant pattern")],
        states: vec![VerdictState::Compromised, VerdictState::Suspect],
        ..Filter::of_alerts()
    };
    let (policy, started) = (Arc::clone(&app.policy), app.started);
    let zip = app.read_long(move |store| {
        let known = store.declarations();
        let mut count = 0;
        let mut found = InForce::read(store, &filter, [usize::MAX; 2], |view| {
            count += 1;
            Found::of_verdict(&view, &behind(&view.verdict, &policy, &known), count <= DETAILED_MAX)
        })?;
        let advised = in_force(&policy, &known).filter_map(|bulletin| Found::of_advisory(bulletin, started));
        found.alerts.extend(advised.filter(|one| one.release.kind() == Some(kind)));
        let records = by_release(found.alerts).into_values().map(|files| record(&files));
        archive(records).map_err(|source| StoreError::Io { activity: "writing a zip archive", source })
    });
    Ok(([(header::CONTENT_TYPE, "application/zip")], zip.await?))
}

/// A zip archive without compression, which HTTP adds. The same files always give the same bytes.
fn archive(files: impl Iterator<Item = (String, Vec<u8>)>) -> std::io::Result<Vec<u8>> {
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored).last_modified_time(DateTime::default());
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let mut names = BTreeSet::new();
    for (number, (name, content)) in files.enumerate() {
        // Releases that differ only in qualifiers have one id, but members need names of their own.
        let name = if names.insert(name.clone()) { name } else { format!("{number}-{name}") };
        zip.start_file(name, options)?;
        zip.write_all(&content)?;
    }
    Ok(zip.finish()?.into_inner())
}

impl Found {
    fn of_verdict(view: &VerdictView, advisories: &[Bulletin], is_detailed: bool) -> Self {
        let verdict = &view.verdict;
        let summary = match (advisories.first(), verdict.headline()) {
            (Some(bulletin), _) => advised(bulletin),
            (None, Some(headline)) => format!("{} ({})", one_line(&headline), verdict.state),
            (None, None) => format!("{}: {}", verdict.state, one_line(&verdict.reason())),
        };
        Self {
            release: verdict.artifact.slot.package.clone(),
            rank: (verdict.state == VerdictState::Compromised, verdict.alarm()),
            summary,
            time: view.time,
            verdict: is_detailed.then(|| alert(view, advisories)),
            advisory: None,
        }
    }

    /// `None` for a digest or a pattern with a wildcard, which OSV cannot express.
    fn of_advisory(bulletin: Bulletin, started: Timestamp) -> Option<Self> {
        let (release, summary, time) = (bulletin.exactly()?, advised(&bulletin), bulletin.time(started));
        Some(Self { release, rank: (true, None), summary, time, verdict: None, advisory: Some(bulletin) })
    }
}

fn advised(bulletin: &Bulletin) -> String {
    one_line(&format!("compromised: advisory {}: {}", bulletin.notice.id, bulletin.notice.reason))
}

/// Groups files by release. Those on other registries are left out: OSV has no name for these, and would accuse the package that has
/// the same name on the usual one.
fn by_release(files: Vec<Found>) -> BTreeMap<Purl, Vec<Found>> {
    let mut releases: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for file in files {
        if file.release.qualifier("repository_url").is_none() {
            releases.entry(file.release.clone()).or_default().push(file);
        }
    }
    releases
}

/// The record of a release, with the name of its file.
fn record(files: &[Found]) -> (String, Vec<u8>) {
    let release = &files[0].release;
    let (ecosystem, name) = release.to_osv().unzip();
    // The schema wants `x_` before a prefix that is not registered. Scanners' lists of ignored ids may have the one without.
    let alias = format!("QUORATE-{}", &Digest::of(unqualified(release).as_bytes()).to_hex()[..16]);
    let id = format!("x_{alias}");
    let times = || files.iter().map(|file| file.time);
    let mut record = json!({
        "schema_version": SCHEMA_VERSION,
        "id": id,
        "aliases": [alias],
        "published": times().min(),
        "modified": times().max(),
        "summary": files.iter().max_by_key(|file| file.rank).map(|file| &file.summary),
        "details": "Independent rebuilds do not give the published files, or people have declared the release compromised. \
                    `database_specific` has the verdict on each file.",
        "affected": [{
            "package": {"ecosystem": ecosystem, "name": name, "purl": unqualified(&release.without_version())},
        }],
        "database_specific": {
            "verdicts": files.iter().filter_map(|file| file.verdict.as_ref()).collect::<Vec<_>>(),
            "advisories": files.iter().filter_map(|file| file.advisory.as_ref()).collect::<Vec<_>>(),
        },
    });
    match release.osv_version() {
        Some(version) => record["affected"][0]["versions"] = json!([version]),
        None => record["affected"][0]["ranges"] = json!([{"type": "ECOSYSTEM", "events": [{"introduced": "0"}]}]),
    }
    (id + ".json", record.to_string().into_bytes())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn all_records_are_kept_even_with_one_id_or_beyond_the_limit_of_a_plain_zip_file() {
        let bytes = archive(std::iter::repeat_n(("a.json".to_owned(), Vec::new()), 70_000)).unwrap();
        assert_eq!(zip::ZipArchive::new(Cursor::new(bytes)).unwrap().len(), 70_000);
    }

    #[test]
    fn an_archive_is_not_compressed_and_does_not_depend_on_the_clock() {
        let bytes = archive([("a.json".to_owned(), b"{}".to_vec())].into_iter()).unwrap();
        // Method, time and date of the first member: stored, at midnight on 1 January 1980.
        assert_eq!(bytes[8..14], [0, 0, 0, 0, 0x21, 0]);
        assert_eq!(&bytes[30..38], b"a.json{}");
    }
}
