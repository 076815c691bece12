//! Lists of bad releases, as they are published. See `docs/reference/scan.md`, section "Lists of bad releases".
//!
//! Each line, row and record ends as an entry, as something known to name nothing, or in [`List::unread`].

mod action;
mod json;
mod line;
mod osv;
mod table;

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use osv::record_names;

use anyhow::{Context as _, bail, ensure};
use quorate_lockfile::project::{self, Item};
use quorate_lockfile::release::Releases;
use quorate_lockfile::{FILE_BYTES_MAX, Format, Source, decode};
use quorate_proto::version::Versions;
use quorate_proto::{PackageType, Purl};
use quorate_report::Row;
use quorate_report::text::count;

pub use line::registry;

/// Longest file, in bytes. A zip file may be longer, and each of its members as long as a dependency file.
const LIST_BYTES_MAX: usize = 128 << 20;

/// Most bytes that are unpacked of a zip file.
const UNPACKED_BYTES_MAX: usize = 4 << 30;

/// Most releases, ranges, digests and faults of all lists together.
const ENTRIES_MAX: usize = 2_000_000;

/// What some lists name.
#[derive(Debug, Default)]
pub struct List {
    /// The releases, in the order of the lists.
    pub named: Vec<Named>,
    /// Digests such as `sha256:…`, each with its origin.
    pub digests: Vec<(String, Arc<str>)>,
    /// What may name a release, and was not understood.
    pub unread: Vec<Item>,
    /// Remarks for people.
    pub notes: Vec<String>,
    /// Whether some entries are those of OSV records.
    pub has_records: bool,
    withdrawn: usize,
    /// Files of folders and zip files that cannot be lists.
    others: usize,
}

/// Releases of one package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The type of its package URL. `None` if the list does not say.
    pub registry: Option<Cow<'static, str>>,
    /// With `/` after a scope or group, and without Debian's distribution.
    pub name: Arc<str>,
    /// One version, one range, or all. `None` if the list does not say which.
    pub versions: Option<Versions>,
    /// Whether the name is that of a file, which lacks the scope of an npm package or has it without `@` and `/`.
    pub is_of_file: bool,
    /// The id of an advisory, or a file and line.
    pub origin: Arc<str>,
}

impl List {
    /// Reads files, folders and zip files. `-` is the standard input. `registry` is that of entries which name none.
    pub fn read(paths: &[PathBuf], registry: Option<&Cow<'static, str>>) -> anyhow::Result<Self> {
        let mut list = Self::default();
        for path in paths {
            let (entries, faults) = (list.named.len() + list.digests.len(), list.unread.len());
            if path.is_dir() { list.folder(path) } else { list.file(path) }.with_context(|| format!("reading `{}`", path.display()))?;
            let why =
                list.unread.get(faults).map(|first| format!("; {}: {}", first.place(), first.entry.unread.as_deref().unwrap_or_default()));
            let why = why.or_else(|| (list.withdrawn > 0).then(|| "; its records are withdrawn".to_owned())).unwrap_or_default();
            ensure!(list.named.len() + list.digests.len() > entries, "`{}` names no release{why}", path.display());
        }
        // Advisories can have such patterns. Read as a name, one would match nothing, and the search would pass.
        for Named { name, origin, .. } in list.named.extract_if(.., |named| named.name.contains('*')) {
            let (file, line) = origin.rsplit_once(':').and_then(|(file, line)| Some((file, line.parse().ok()?))).unwrap_or((&origin, 1));
            list.unread.push(Item::unread(Path::new(file), Some(line), format!("`{name}` is a pattern: list each package by its name")));
        }
        for named in &mut list.named {
            named.normalize_action();
            named.registry = named.registry.take().or_else(|| registry.cloned());
        }
        for (number, noun, why) in
            [(list.withdrawn, "record", "withdrawn"), (list.others, "file", "not JSON, YAML, CSV or a list in a text")]
        {
            list.notes.extend((number > 0).then(|| format!("{} left out of the list: {why}", count(number, noun))));
        }
        Ok(list)
    }

    fn file(&mut self, path: &Path) -> anyhow::Result<()> {
        if path == Path::new("-") {
            return self.stream(path, io::stdin());
        }
        let file = File::open(path)?;
        let facts = file.metadata()?;
        if facts.is_file() && is_zip(path) {
            return self.zip(path, BufReader::new(file));
        }
        ensure!(facts.len() <= LIST_BYTES_MAX as u64, "it has {} bytes; at most {LIST_BYTES_MAX} are read: split it", facts.len());
        self.stream(path, file)
    }

    /// Reads what may come through a pipe.
    fn stream(&mut self, path: &Path, input: impl io::Read) -> anyhow::Result<()> {
        let bytes = limited(input, LIST_BYTES_MAX)?;
        if bytes.starts_with(b"PK\x03\x04") && extension(path).is_empty() {
            self.zip(path, io::Cursor::new(bytes))
        } else {
            self.bytes(path, &bytes)
        }
    }

    fn folder(&mut self, folder: &Path) -> anyhow::Result<()> {
        for entry in ignore::WalkBuilder::new(folder).standard_filters(false).hidden(true).follow_links(true).build() {
            let path = entry?.into_path();
            if !path.is_dir() {
                self.part(&path, |list| if path.is_file() { list.file(&path) } else { bail!("it is not a regular file") })?;
            }
        }
        Ok(())
    }

    fn zip(&mut self, path: &Path, file: impl io::Read + io::Seek) -> anyhow::Result<()> {
        let (mut archive, mut unpacked) = (zip::ZipArchive::new(file)?, 0);
        for number in 0..archive.len() {
            let member = archive.by_index(number)?;
            let name = String::from_utf8_lossy(member.name_raw()).into_owned();
            if !member.is_dir() && !name.starts_with("__MACOSX/") && !name.split('/').any(|part| part.starts_with('.') && part != ".") {
                let path = path.join(name.trim_start_matches('/'));
                self.part(&path, |list| {
                    ensure!(member.size() <= FILE_BYTES_MAX as u64, "it is too long; at most {FILE_BYTES_MAX} bytes are read");
                    let bytes = limited(member, FILE_BYTES_MAX);
                    unpacked += bytes.as_ref().map_or(FILE_BYTES_MAX, Vec::len);
                    list.bytes(&path, &bytes?)
                })?;
            }
            ensure!(unpacked <= UNPACKED_BYTES_MAX, "it is too large; at most {UNPACKED_BYTES_MAX} bytes are unpacked");
        }
        Ok(())
    }

    /// Reads one file of many. If it is damaged, the others still count.
    fn part(&mut self, path: &Path, read: impl FnOnce(&mut Self) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let is_list = ["json", "jsonl", "ndjson", "yaml", "yml", "csv", "tsv", "txt", "zip"].contains(&extension(path).as_str());
        let is_about_itself = path.file_stem().is_some_and(|stem| ["readme", "license"].iter().any(|name| stem.eq_ignore_ascii_case(name)));
        // A repository of advisories has dependencies of its own.
        if !is_list || is_about_itself || quorate_projects::is_dependency_file(path) {
            self.others += 1;
        } else if let Err(error) = read(self) {
            self.unread.push(Item::unread(path, Some(1), format!("{error:#}")));
        }
        self.check_size()
    }

    fn bytes(&mut self, path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
        let text = decode(bytes).context("it is not a text: save a spreadsheet as CSV, and unpack any archive but a zip file")?;
        let is_yaml = ["yaml", "yml"].contains(&extension(path).as_str()) || text.lines().any(|line| line.starts_with("affected:"));
        if json::is_json(&text) {
            if !json::read(self, path, &text)? {
                self.dependencies(path, bytes)?;
            }
        } else if is_dependency_file(path, &text) {
            self.dependencies(path, bytes)?;
        } else if is_yaml {
            osv::read_yaml(self, path, &text)?;
        } else {
            table::read(self, path, &text)?;
        }
        self.check_size()
    }

    /// Reads a lock file or a bill of materials as a list of its releases.
    fn dependencies(&mut self, path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
        for item in project::installation(path.to_owned(), project::parse(path, bytes)?, &|file| quorate_projects::open_from(path, file))? {
            match (&item.entry.purl, Row::outside(&item.file, &item.entry)) {
                // The project itself.
                _ if item.entry.source == Some(Source::Path) => {}
                (Some(purl), _) if purl.version().is_some() => self.named.push(Named::of(&Releases::from(purl), item.place().into())),
                _ if item.entry.unread.is_some() => self.unread.push(item),
                (_, row) => {
                    let reason =
                        row.map_or_else(|| "the file pins no version".to_owned(), |row| format!("{} ({})", row.package, row.reason));
                    self.unread.push(Item::unread(Path::new(&item.file), item.entry.line, reason));
                }
            }
        }
        Ok(())
    }

    fn not_read(&mut self, path: &Path, line: usize, reason: &str) {
        self.unread.push(Item::unread(path, Some(line), quorate_lockfile::without_secrets(reason)));
    }

    fn check_size(&self) -> anyhow::Result<()> {
        let entries = self.named.len() + self.digests.len() + 4 * self.unread.len();
        ensure!(entries <= ENTRIES_MAX, "the list is too long; at most {ENTRIES_MAX} entries are read: split it");
        Ok(())
    }
}

/// The name as lists write it. The databases of dpkg, apk and rpm do not say which distribution a package is from.
pub(crate) fn name_of(purl: &Purl) -> String {
    if let Some(action) = purl.as_action() {
        return action.path();
    }
    let namespace = purl.namespace();
    if namespace.is_empty() || matches!(purl.package_type(), "deb" | "apk" | "rpm") {
        purl.name().to_owned()
    } else {
        format!("{namespace}/{}", purl.name())
    }
}

impl Named {
    fn of(Releases { package, versions }: &Releases, origin: Arc<str>) -> Self {
        let name = name_of(package).into();
        let registry = registry(package.package_type()).ok().unwrap_or_else(|| package.package_type().to_owned().into());
        Self { registry: Some(registry), name, versions: Some(versions.clone()), is_of_file: false, origin }
    }

    /// The releases that it may mean: those of its registry, or of every one.
    pub fn releases(&self) -> Vec<Releases> {
        let own = self.registry.as_deref().map(|registry| vec![PackageType::from_name(registry).map_or(registry, |kind| kind.path())]);
        let own = own.or_else(|| self.is_action().then(|| vec![quorate_proto::action::PURL_TYPE]));
        let paths = own.unwrap_or_else(|| {
            PackageType::of_name(&self.name)
                .map_or_else(|| PackageType::OF_BARE_NAMES.map(PackageType::path).into(), |kind| vec![kind.path()])
        });
        let packages = paths
            .into_iter()
            .filter_map(|path| Purl::of(path, &self.name.replace(':', if path == "maven" { "/" } else { ":" }), None).ok());
        packages.map(|package| Releases { package, versions: self.versions.clone().unwrap_or_default() }).collect()
    }

    /// One entry for each of its versions and ranges.
    fn each(self) -> Vec<Self> {
        let Some(versions) = &self.versions else { return vec![self] };
        versions.alternatives().into_iter().map(|one| Self { versions: Some(one), ..self.clone() }).collect()
    }
}

/// A name without what some registries ignore: letter case, and the difference between `-`, `_` and `.`.
pub(crate) fn loose(name: &str) -> String {
    name.chars().filter(|c| !"-_.".contains(*c)).map(|c| c.to_ascii_lowercase()).collect()
}

/// Whether a text is a dependency file. Pasted lines can look like requirements or like the output of dpkg, so these need a sign.
fn is_dependency_file(path: &Path, text: &str) -> bool {
    let options = ["-r", "-c", "-e", "--hash", "--index-url"];
    match Format::of(&path.to_string_lossy(), text) {
        Format::Requirements => {
            quorate_projects::is_dependency_file(path) || text.split([' ', '=', '\n']).any(|word| options.contains(&word))
        }
        Format::DpkgQuery | Format::PipList | Format::NpmLock => false,
        _ => true,
    }
}

fn is_zip(path: &Path) -> bool {
    let mut start = [0; 4];
    File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && matches!(&start, b"PK\x03\x04" | b"PK\x05\x06")
        && extension(path) != "xlsx"
}

fn extension(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

fn limited(source: impl Read, bytes_max: usize) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= bytes_max, "it is too long; at most {bytes_max} bytes are read: split it");
    Ok(bytes)
}
