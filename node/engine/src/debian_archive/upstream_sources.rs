//! Finds candidates in Debian: the original archive of a source package, through signed digests.
//!
//! `Sources.xz` of a signed suite ([`crate::debian_archive`]) → the entry of this package and version → `orig.tar` by SHA-256 →
//! the commit in it, if `git archive` made it.

use std::fs;
use std::io::Read as _;
use std::path::Path;

use quorate_inspect::source::{Candidate, Material, ResolveError, SOURCE_BYTES_MAX};
use quorate_inspect::tarball;
use quorate_inspect::tarball::commit_id::commit_id;
use quorate_proto::Digest;
use quorate_proto::result::{FoundBy, Source, SourceKind};
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use tokio::task::spawn_blocking;
use url::Url;

use crate::debian_archive::debian::{Debian, DebianError};
use crate::debian_archive::sources_index::{self, Entry, Family, Pristine};
use crate::debian_archive::{OF_THE_HOUR, Suite};

/// The index of source packages, as a path in the suite.
const SOURCES: &str = "main/source/Sources.xz";
const SOURCES_BYTES_MAX: u64 = 1 << 30;

/// The release to find in Debian.
#[derive(Clone, Copy)]
pub struct Sought<'a> {
    /// Debian's naming rule for packages of the ecosystem.
    pub family: Family,
    /// The name, in the ecosystem's spelling.
    pub name: &'a str,
    /// The version, in the ecosystem's spelling.
    pub version: &'a str,
    /// Whether an upstream version in Debian's spelling is the wanted one.
    pub is_version: &'a (dyn Fn(&str) -> bool + Send + Sync),
    /// The published source distribution. Debian often has the same bytes. They belong to the tier `Index`, not here.
    pub source_distribution: Option<Digest>,
    /// The artifact, if it is itself a source distribution. A file cannot be its own source.
    pub own: Option<Digest>,
}

impl Debian {
    /// Finds the archives of this release, best first.
    pub async fn candidates(&self, sought: &Sought<'_>, http: &Http, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
        let mut found: Vec<(Pristine, Entry)> = Vec::new();
        let mut reason = None;
        for suite in &self.suites {
            match self.entries(suite, http, cache).await {
                Ok(entries) => found.extend(matching(entries, sought)),
                Err(error) => reason = Some(worse(reason, error)),
            }
        }
        found.sort_by_key(|(pristine, _)| *pristine);
        let mut candidates: Vec<Candidate> = Vec::new();
        for (_, entry) in found {
            if candidates.iter().any(|candidate| candidate.source.digest == Some(entry.digest)) {
                continue;
            }
            match self.candidate(&entry, sought, http, cache).await {
                Ok(candidate) => candidates.push(candidate),
                Err(error) => reason = Some(worse(reason, error)),
            }
        }
        let none = || ResolveError::None(format!("Debian has no source archive of version {}", sought.version));
        if candidates.is_empty() { Err(reason.unwrap_or_else(none)) } else { Ok(candidates) }
    }

    async fn entries(&self, suite: &str, http: &Http, cache: &Cache) -> Result<Vec<Entry>, ResolveError> {
        let suite = Suite { archive: self.mirror.clone(), name: suite.to_owned(), keyring: self.keyring.clone() };
        let signed = suite.signed(http, OF_THE_HOUR).await?;
        let Some(expected) = signed.release.digest(SOURCES) else {
            return Err(ResolveError::None(format!("{} lists no {SOURCES}", signed.url)));
        };
        // Nobody signed the digest of this derived text, so it cannot be found by digest. Another user of the cache could
        // also rename it. So the text must belong to this user and name the index that it was made from.
        let name = format!("sources-3-{}-{}", rustix::process::geteuid().as_raw(), expected.to_hex());
        let held = |cache: &Cache| Some(sources_index::from_text(cache.own_derived(&name)?.strip_prefix(&format!("{expected}\n"))?));
        if let Some(entries) = held(cache) {
            return Ok(entries);
        }
        // Without the lock, several nodes on one machine would unpack the same ten megabytes at the same time.
        let lock = {
            let cache = cache.clone();
            let name = name.clone();
            spawn_blocking(move || cache.lock(&name)).await
        };
        let _lock = lock.map_err(std::io::Error::other)??;
        if let Some(entries) = held(cache) {
            return Ok(entries);
        }
        let (_, path) = suite.index(&signed, SOURCES, http, cache).await?;
        let entries = spawn_blocking(move || read_sources(&path)).await.map_err(std::io::Error::other)??;
        cache.put_derived(&name, format!("{expected}\n{}", sources_index::to_text(&entries)).as_bytes())?;
        Ok(entries)
    }

    async fn candidate(&self, entry: &Entry, sought: &Sought<'_>, http: &Http, cache: &Cache) -> Result<Candidate, ResolveError> {
        if sought.own == Some(entry.digest) {
            return Err(ResolveError::None("Debian's archive is the published source distribution itself".to_owned()));
        }
        let url = self.address(&format!("{}/{}", entry.directory, entry.file))?;
        let path = http.download(&url, Some(entry.digest), SOURCE_BYTES_MAX, cache).await?.path;
        let commit = commit_id(tarball::reader(&path, &entry.file)?);
        let found_by = if commit.is_some() { FoundBy::ArchiveCommit } else { FoundBy::Archive };
        let kind = match sought.family {
            Family::Python => kind_of(&path, entry, commit.is_some()).await?,
            Family::Node => SourceKind::SourceArchive,
        };
        if sought.own.is_some() && kind == SourceKind::SourceDistribution {
            return Err(ResolveError::None("Debian's archive is the published source distribution, packed again".to_owned()));
        }
        let version = entry.version.replace('+', "%2B").replace(':', "%3A");
        let uri = format!("pkg:deb/debian/{}@{version}?arch=source", entry.package);
        let material = Material::Archive { path, name: entry.file.clone() };
        let candidate = Candidate::downloaded(kind, uri, entry.digest, found_by, material);
        Ok(Candidate { source: Source { commit, ..candidate.source }, fetched_from: Some(url.to_string()), ..candidate })
    }

    fn address(&self, path: &str) -> Result<Url, DebianError> {
        let text = format!("{}/{path}", self.mirror.as_str().trim_end_matches('/'));
        text.parse().map_err(|_| DebianError::Absent(format!("{text} is not a valid address")))
    }
}

/// Decides what kind of archive it is. With a commit, it was made from the repository. With the metadata of a source
/// distribution and no commit, it is the publisher's upload, even if Debian compressed it again.
async fn kind_of(path: &Path, entry: &Entry, has_commit: bool) -> Result<SourceKind, ResolveError> {
    if has_commit {
        return Ok(SourceKind::SourceArchive);
    }
    let (path, name) = (path.to_owned(), entry.file.clone());
    let is_upload = spawn_blocking(move || tarball::is_source_distribution(&path, &name)).await.map_err(std::io::Error::other)??;
    Ok(if is_upload { SourceKind::SourceDistribution } else { SourceKind::SourceArchive })
}

fn worse(first: Option<ResolveError>, error: ResolveError) -> ResolveError {
    match first {
        Some(first) => first.or(error),
        None => error,
    }
}

/// Selects the entries of this package and version. Leaves out the published source distribution.
fn matching(entries: Vec<Entry>, sought: &Sought<'_>) -> Vec<(Pristine, Entry)> {
    let fits = |entry: Entry| {
        let (version, pristine) = sources_index::upstream(&entry.version);
        let fits =
            entry.is_of(sought.family, sought.name) && (sought.is_version)(&version) && Some(entry.digest) != sought.source_distribution;
        fits.then_some((pristine, entry))
    };
    entries.into_iter().filter_map(fits).collect()
}

fn read_sources(path: &Path) -> std::io::Result<Vec<Entry>> {
    let mut bytes = Vec::new();
    tarball::xz(std::io::BufReader::new(fs::File::open(path)?)).take(SOURCES_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(sources_index::known_entries(&String::from_utf8_lossy(&bytes)))
}
