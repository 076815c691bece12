//! Reports what could hide a listed package in a project.

use std::fs::File;
use std::path::Path;

use quorate_lockfile::project::Item;
use quorate_lockfile::{Entry, Source};
use quorate_projects::Vendored;
use quorate_proto::version::without_v;
use quorate_proto::{PackageType, Purl};
use quorate_report::Row;

use super::{ListIndex, origins};
use crate::list::Named;

const UNPINNED: &str = "the file is not a lock file, so it leaves out indirect dependencies";
const UNPINNED_ADVICE: &str = "pin them with `pip-compile` or `uv pip compile`, or pass `--installed pip` in its place";
/// The extensions of documents, pictures, fonts and data, which have no packages.
const DATA_EXTENSIONS: [&str; 18] =
    ["csv", "docx", "gif", "ico", "jpeg", "jpg", "md", "otf", "pdf", "png", "sql", "svg", "tsv", "ttf", "txt", "webp", "woff2", "xlsx"];

impl<'l> ListIndex<'l> {
    /// Returns the rows for the copies of packages in a project.
    pub(super) fn vendored_rows(&self, vendored: &Vendored) -> Vec<Row> {
        let packages = vendored.packages.iter().filter_map(|Item { file, entry }| {
            if entry.purl.is_some() {
                return self.row(file, entry);
            }
            let meant = self.by_name(entry.name.as_deref()?, entry.version.as_deref());
            unclear(file, entry, &meant, "only its name suggests that this is a copy: check it, and remove it or pass --exclude")
        });
        let advice = "search an SBOM of it, and pass --exclude";
        let archives = vendored.archives.iter().filter(|(path, _)| !is_zip_of_data(path));
        let archives = archives.filter_map(|(path, kind)| self.unidentified(&item_at(path), *kind, "the file was not opened", advice));
        let programs = vendored.programs.iter().filter_map(|path| {
            let row = |kind| self.unidentified(&item_at(path), Some(kind), "the program was not opened", advice);
            row(PackageType::Golang).or_else(|| row(PackageType::Cargo))
        });
        let nameless = vendored.nameless.iter().filter_map(|path| {
            self.unidentified(&item_at(path), Some(PackageType::Npm), "the package has no package.json", "reinstall it, or pass --exclude")
        });
        packages.chain(archives).chain(programs).chain(nameless).collect()
    }

    /// Returns a row if a file with these items may install packages that it does not name.
    pub(super) fn incomplete_file(&self, items: &[Item]) -> Option<Row> {
        let is_unpinned = |entry: &Entry| {
            let is_python = entry.purl.as_ref().is_some_and(|purl| purl.kind() == Some(PackageType::Pypi));
            is_python && entry.version.is_none() && matches!(entry.source, Some(Source::Registry | Source::OtherRegistry))
        };
        // Only pip accepts a URL or an archive without a package name.
        let is_nameless = |entry: &Entry| {
            let is_fetched = matches!(entry.source, Some(Source::Git | Source::Url)) || entry.is_local_archive();
            is_fetched && entry.name.is_none() && entry.action().is_none() && entry.addressed().is_none()
        };
        let python = Some(PackageType::Pypi);
        if let Some(item) = items.iter().find(|item| is_unpinned(&item.entry)) {
            return self.unidentified(item, python, UNPINNED, UNPINNED_ADVICE);
        }
        let item = items.iter().find(|item| is_nameless(&item.entry))?;
        self.unidentified(item, python, "the requirement has no package name", "write it as `NAME @ URL`")
    }

    /// Returns a row if an entry may be or contain a listed package, although its package URL does not say so.
    pub(super) fn doubtful_entry(&self, file: &str, entry: &Entry) -> Option<Row> {
        if entry.source.is_none() {
            return self.doubtful_component(file, entry);
        }
        if entry.is_local_archive() {
            let purl = entry.purl.as_ref()?;
            let meant = self.may_mean(&[purl.package_type()], &purl.path(), entry.version.as_deref());
            return unclear(file, entry, &meant, "it comes from a local archive, which may be a copy");
        }
        entry.bundled_without_version().find_map(|bundled| {
            let meant = self.may_mean(&["npm"], bundled.name.as_deref()?, None);
            unclear(file, entry, &meant, "the lock file does not say which version of that package this one bundles")
        })
    }

    /// An SBOM may have a range or a placeholder for a version, and tools guess the group of a jar from its file name.
    fn doubtful_component(&self, file: &str, entry: &Entry) -> Option<Row> {
        let is_exact =
            |version: &&str| without_v(version).starts_with(|c: char| c.is_ascii_digit()) && !version.contains(['*', ' ', ',', '|']);
        let version = entry.purl.as_ref().and_then(Purl::version).or(entry.version.as_deref()).filter(is_exact);
        let version = version.filter(|version| version.split('.').all(|part| part != "x"));
        let meant = match entry.purl.as_ref().filter(|purl| purl.package_type() != "generic") {
            Some(purl) if purl.as_action().is_some() => return None,
            Some(purl) if purl.kind() == Some(PackageType::Maven) && ["", purl.name()].contains(&&*purl.namespace()) => {
                self.may_mean(&["maven"], purl.name(), version)
            }
            Some(purl) if version.is_none() => self.may_mean(&[purl.package_type()], &crate::list::name_of(purl), None),
            Some(_) => return None,
            None => {
                let name = entry.name.as_deref()?;
                let last = name.rsplit(['/', ':']).next().unwrap_or(name);
                let of_file = quorate_projects::named_by_file(last);
                let by_file = self.by_name(of_file.name.as_deref()?, version.or(of_file.version.as_deref()));
                [self.by_name(name, version), by_file].into_iter().find(|meant| !meant.is_empty())?
            }
        };
        unclear(file, entry, &meant, "the SBOM does not state this component's package URL and version exactly")
    }

    /// As [`Self::may_mean`], for a version that may be followed by a classifier or a hash, as in a file name.
    fn by_name(&self, name: &str, version: Option<&str>) -> Vec<&'l Named> {
        let Some(version) = version else { return self.may_mean(&[], name, None) };
        let ends = version.match_indices(['-', '_']).map(|(at, _)| at).chain([version.len()]);
        let spellings = ends.flat_map(|end| [without_v(&version[..end]).to_owned(), format!("v{}", without_v(&version[..end]))]);
        spellings.map(|version| self.may_mean(&[], name, Some(&version))).find(|meant| !meant.is_empty()).unwrap_or_default()
    }

    /// Returns a row for something that may have any package of an ecosystem, if the list may name such a package.
    fn unidentified(&self, item: &Item, ecosystem: Option<PackageType>, cause: &str, advice: &str) -> Option<Row> {
        let ecosystem = ecosystem.map(PackageType::as_str);
        let named = self.example_in(ecosystem.as_slice())?;
        let reason = format!("{cause}, and may hide a listed package such as {} ({}): {advice}", named.name, named.origin);
        Some(Row::unclear(&item.file, &item.entry, reason))
    }
}

fn item_at(path: &Path) -> Item {
    Item::of(path, Entry { name: path.file_name().map(|name| name.to_string_lossy().into_owned()), ..Entry::default() })
}

/// Whether the index of a zip file shows that it has only data.
fn is_zip_of_data(path: &Path) -> bool {
    let is_data = |name: &str| name.ends_with('/') || name.rsplit_once('.').is_some_and(|(_, ending)| DATA_EXTENSIONS.contains(&ending));
    let is_zip = path.extension().is_some_and(|extension| extension == "zip") && path.is_file();
    is_zip
        && File::open(path)
            .ok()
            .and_then(|file| zip::ZipArchive::new(file).ok())
            .is_some_and(|zip| zip.file_names().all(|name| name.is_ok_and(|name| is_data(&name))))
}

fn unclear(file: &str, entry: &Entry, meant: &[&Named], doubt: &str) -> Option<Row> {
    (!meant.is_empty()).then(|| Row::unclear(file, entry, format!("{}, but {doubt}", origins(meant))))
}
