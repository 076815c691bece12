//! Finds the copies of packages that a project has beside its dependency files: vendored directories, archives and programs.
//!
//! Only `--against` looks at them.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use ignore::WalkBuilder;
use quorate_lockfile::project::Item;
use quorate_lockfile::{Entry, Source};
use quorate_proto::machine_code::MachineCode;
use quorate_proto::{PackageType, Purl};
use serde_json::Value;

use crate::ignored::IgnoreFiles;
use crate::search::Root;
use crate::tracked::Tracked;
use crate::{Search, SearchError, open_regular};

/// The directories in which each child is a copy of a package.
pub(crate) const VENDOR_DIRECTORIES: [&str; 12] = [
    "node_modules",
    "compiled",
    "site-packages",
    "dist-packages",
    "bower_components",
    "vendor",
    "vendored",
    "_vendor",
    "_vendored",
    "third_party",
    "third-party",
    "wheelhouse",
];
/// The directories of test data. The programs, zip files and tar files in them are not dependencies.
const TEST_DIRECTORIES: [&str; 8] = ["__fixtures__", "__tests__", "fixtures", "spec", "test", "test-data", "testdata", "tests"];
/// The extensions that a program may have, besides none or the end of a version.
const PROGRAM_EXTENSIONS: [&str; 5] = ["bin", "dll", "dylib", "exe", "so"];
/// The jars that only download a build tool.
const WRAPPERS: [&str; 2] = ["gradle-wrapper.jar", "maven-wrapper.jar"];
/// The extensions of archives, with the ecosystem that they belong to. Those of no ecosystem may have anything.
const ARCHIVES: [(&[&str], Option<PackageType>); 4] = [
    (&[".jar", ".aar", ".war", ".ear", ".hpi", ".jpi", ".nar"], Some(PackageType::Maven)),
    (&[".whl", ".egg", ".pex", ".pyz"], Some(PackageType::Pypi)),
    (&[".crate"], Some(PackageType::Cargo)),
    (&[".tgz", ".tar.gz", ".tar.bz2", ".tar.xz", ".tar.zst", ".tar", ".zip", ".7z", ".rar", ".deb"], None),
];
/// The extensions of the archives that a registry names after their one package. Any other archive may bundle an application with its
/// dependencies, so its name rules nothing out.
const SINGLE_PACKAGES: [&str; 4] = [".whl", ".egg", ".crate", ".tgz"];
/// The extensions that people add to a file which they set aside.
const BACKUP_EXTENSIONS: [&str; 4] = [".bak", ".old", ".orig", ".disabled"];
/// The extensions of the other files and directories that are named after a package.
const OTHER_EXTENSIONS: [&str; 5] = [".dist-info", ".egg-info", ".min.js", ".js", ".py"];

/// The copies of packages in a project.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Vendored {
    /// The copies whose names are known. One that is only named by its path has no package URL.
    pub packages: Vec<Item>,
    /// The archives and class files that may have any package of an ecosystem, each with that ecosystem. `None` stands for every ecosystem.
    pub archives: Vec<(PathBuf, Option<PackageType>)>,
    /// The compiled programs, which may have Go modules or crates built in.
    pub programs: Vec<PathBuf>,
    /// The directories in `node_modules` that have code but no `package.json`. An alias may have installed any package there.
    pub nameless: BTreeSet<PathBuf>,
}

impl Search<'_> {
    /// Finds the vendored packages and archives in the directories among the paths.
    pub fn vendored(self) -> Result<Vendored, SearchError> {
        let mut vendored = Vendored::default();
        for root in self.roots()?.iter().filter(|root| root.excluded.is_some()) {
            let mut named = BTreeSet::new();
            let mut identified = BTreeSet::new();
            let paths = paths_below(root);
            let mut first_class = None;
            for path in paths.iter().filter(|path| !is_link_to_copy(path, root, &paths)) {
                let relative = path.strip_prefix(&root.path).unwrap_or(path).to_string_lossy().replace('\\', "/");
                let parts: Vec<_> = relative.split('/').collect();
                if vendored.add_archive(path, &parts) {
                    continue;
                }
                if children(&parts).next().is_none() && !is_test_data(&parts) && is_program(path) {
                    vendored.programs.push(path.clone());
                }
                if path.extension().is_some_and(|extension| extension == "class") && !is_test_data(&parts) {
                    first_class.get_or_insert(path);
                }
                let package = npm_package_around(&parts).map(|package| root.path.join(package));
                vendored.nameless.extend(package.filter(|package| !package.join("package.json").exists()));
                let entries = in_metadata(path, &parts);
                let stated = entries.iter().filter_map(|entry| entry.name.as_deref());
                let vendor = children(&parts).last().map(|(vendor, _)| vendor);
                identified.extend(stated.map(|name| (vendor.clone(), comparable(name))));
                vendored.packages.extend(entries.into_iter().map(|entry| Item::of(path, entry)));
                named.extend(children(&parts));
            }
            vendored.archives.extend(first_class.map(|path| (path.clone(), Some(PackageType::Maven))));
            for (vendor, child) in named {
                let place = root.path.join(&vendor).join(&child);
                if !identified.contains(&(Some(vendor), comparable(&child))) && !vendored.nameless.contains(&place) {
                    vendored.packages.push(Item::of(&place, named_by_file(&child)));
                }
            }
        }
        Ok(vendored)
    }
}

impl Vendored {
    /// Adds the file if it is an archive, and returns whether it is one.
    fn add_archive(&mut self, path: &Path, parts: &[&str]) -> bool {
        let name = parts.last().copied().unwrap_or_default().to_ascii_lowercase();
        let name = BACKUP_EXTENSIONS.iter().find_map(|extension| name.strip_suffix(extension)).unwrap_or(&name);
        let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
        let Some((_, ecosystem)) = ARCHIVES.into_iter().find(|(extensions, _)| ends(extensions)) else { return false };
        let entry = named_by_file(name);
        let is_dependency = ecosystem.is_some() || !is_test_data(parts);
        let is_of_yarn = name.contains("-npm-") && ends(&[".zip"]);
        let is_named_package = entry.version.is_some() && (ends(&SINGLE_PACKAGES) || is_of_yarn);
        if !is_named_package && is_dependency && !WRAPPERS.contains(&name) {
            self.archives.push((path.to_owned(), ecosystem));
        } else if let Some((package, version)) = entry.name.as_deref().zip(entry.version.as_deref()) {
            // The name of a wheel or crate is as exact as a lock file. A jar's name lacks its group, and a tarball's may lack its scope.
            let exact = match ecosystem {
                Some(kind @ PackageType::Pypi) => release(kind, package, version.split('-').next().unwrap_or(version)),
                Some(kind @ PackageType::Cargo) => release(kind, package, version),
                _ => None,
            };
            self.packages.push(Item::of(path, exact.unwrap_or(entry)));
        }
        true
    }
}

fn is_test_data(parts: &[&str]) -> bool {
    parts.iter().any(|part| TEST_DIRECTORIES.contains(part))
}

fn is_program(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default().to_string_lossy();
    let is_other_type = !extension.is_empty() && extension.chars().all(char::is_alphabetic) && !PROGRAM_EXTENSIONS.contains(&&*extension);
    if is_other_type || !path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) {
        return false;
    }
    let mut head = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(1 << 10).read_to_end(&mut head));
    read.is_ok() && matches!(MachineCode::of(&head), Some(MachineCode::Elf | MachineCode::Pe | MachineCode::MachO))
}

/// Whether a path is a link to an npm package that is searched under its real path, as the links of pnpm are.
fn is_link_to_copy(path: &Path, root: &Root, paths: &BTreeSet<PathBuf>) -> bool {
    let target = || Some(path.canonicalize().ok()?.strip_prefix(root.path.canonicalize().ok()?).ok()?.to_owned());
    let is_copy =
        |target: PathBuf| target.iter().any(|part| part == "node_modules") && paths.contains(&root.path.join(target).join("package.json"));
    path.is_symlink() && target().is_some_and(is_copy)
}

/// Returns the directory of the npm package that has this file of code, unless the file is test data.
fn npm_package_around(parts: &[&str]) -> Option<String> {
    let (vendor, child) = children(parts).last()?;
    let is_code = matches!(parts.last()?.rsplit('.').next(), Some("js" | "cjs" | "mjs" | "node"));
    let package = format!("{vendor}/{child}");
    let is_directory = package.split('/').count() < parts.len();
    (is_code && is_directory && vendor.ends_with("node_modules") && !child.starts_with('.') && !is_test_data(parts)).then_some(package)
}

/// Returns the files and links below a root that `--exclude` does not match, and that git tracks or `.gitignore` does not match.
fn paths_below(root: &Root) -> BTreeSet<PathBuf> {
    let mut builder = WalkBuilder::new(&root.path);
    let excluded = root.excluded.clone();
    let ignore_files = IgnoreFiles::default();
    builder.standard_filters(false).filter_entry(move |entry| {
        let is_directory = entry.file_type().is_some_and(|kind| kind.is_dir());
        let is_excluded = excluded.as_ref().is_some_and(|patterns| patterns.matched(entry.path(), is_directory).is_ignore());
        entry.file_name() != ".git" && !is_excluded && !ignore_files.ignore(entry)
    });
    // The search for dependency files reports the directories that cannot be listed, and a failure of git.
    let walked = builder.build().flatten().filter(|entry| entry.file_type().is_some_and(|kind| !kind.is_dir()));
    let mut paths: BTreeSet<_> = walked.map(ignore::DirEntry::into_path).collect();
    if let Ok(real) = root.path.canonicalize() {
        let tracked = Tracked::around(&real).unwrap_or_default().files;
        let tracked = tracked.iter().filter_map(|path| Some(root.path.join(path.strip_prefix(&real).ok()?)));
        let ignored: Vec<_> = tracked.filter(|path| !paths.contains(path) && !root.excludes(path) && path.exists()).collect();
        paths.extend(ignored);
    }
    paths
}

/// Returns each vendor directory in a path, together with its child. The child of an npm scope is `@scope/name`.
fn children(parts: &[&str]) -> impl Iterator<Item = (String, String)> {
    parts.iter().enumerate().filter(|(_, part)| VENDOR_DIRECTORIES.contains(part)).filter_map(|(at, _)| {
        let length = if parts.get(at + 1)?.starts_with('@') { 2 } else { 1 };
        Some((parts[..=at].join("/"), parts.get(at + 1..=at + length)?.join("/")))
    })
}

/// Returns the packages that a file says are vendored. If it cannot be read, the name of its directory still counts.
fn in_metadata(path: &Path, parts: &[&str]) -> Vec<Entry> {
    let text = |path: &Path| open_regular(path).ok().and_then(|bytes| quorate_lockfile::decode(&bytes)).unwrap_or_default();
    let of_manifest = |kind, manifest: &Value| release(kind, manifest["name"].as_str()?, manifest["version"].as_str()?);
    let is_vendored = children(parts).next().is_some();
    let is_python_record = |directory: &str| directory.ends_with(".dist-info") || (is_vendored && directory.ends_with(".egg-info"));
    match parts {
        [.., "package.json"] if is_vendored => {
            of_manifest(PackageType::Npm, &serde_json::from_str(&text(path)).unwrap_or_default()).into_iter().collect()
        }
        // Elsewhere, the directory may be a copy or one of the project's own packages, so its name is only a clue.
        [.., _, "package.json"] if !is_test_data(parts) => {
            let entry = of_manifest(PackageType::Npm, &serde_json::from_str(&text(path)).unwrap_or_default());
            entry.map(|entry| Entry { purl: None, source: None, ..entry }).into_iter().collect()
        }
        [.., name @ ("Cargo.toml" | ".cargo-checksum.json")] if is_vendored == (*name == "Cargo.toml") => {
            let manifest: Value = toml::from_str(&text(&path.with_file_name("Cargo.toml"))).unwrap_or_default();
            of_manifest(PackageType::Cargo, &manifest["package"]).into_iter().collect()
        }
        [.., directory, "METADATA" | "PKG-INFO"] if is_python_record(directory) => {
            let text = text(path);
            let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
            field("Name:")
                .zip(field("Version:"))
                .and_then(|(name, version)| release(PackageType::Pypi, name, version))
                .into_iter()
                .collect()
        }
        // Go writes `# MODULE VERSION`, and adds `=> MODULE VERSION` or `=> DIRECTORY` for a replacement.
        [.., "vendor", "modules.txt"] => {
            in_lines(&text(path), PackageType::Golang, |line| line.strip_prefix("# ")?.rsplit("=> ").next()?.split_once(' '))
        }
        [.., "vendor.txt" | "vendored.txt"] if is_vendored => {
            in_lines(&text(path), PackageType::Pypi, |line| line.split_whitespace().next()?.split_once("=="))
        }
        _ => Vec::new(),
    }
}

fn in_lines(text: &str, kind: PackageType, split: fn(&str) -> Option<(&str, &str)>) -> Vec<Entry> {
    let entry = |(number, line)| {
        let (name, version) = split(line)?;
        Some(Entry { line: Some(number), ..release(kind, name, version)? })
    };
    (1..).zip(text.lines()).filter_map(entry).collect()
}

fn release(kind: PackageType, name: &str, version: &str) -> Option<Entry> {
    let purl = Purl::of(kind.as_str(), name, Some(version)).ok()?;
    let entry = Entry { name: Some(name.to_owned()), version: Some(version.to_owned()), ..Entry::default() };
    Some(Entry { purl: Some(purl), source: Some(Source::Registry), ..entry }.respelt())
}

/// Returns the package that the name of a file or directory suggests: `NAME` or `NAME-VERSION`, with or without an extension.
///
/// The version includes whatever follows it, such as the tags of a wheel or the hash in Yarn's cache.
pub fn named_by_file(name: &str) -> Entry {
    let mut extensions = ARCHIVES.iter().flat_map(|(extensions, _)| *extensions).chain(&OTHER_EXTENSIONS);
    let stem = extensions.find_map(|extension| name.strip_suffix(extension)).unwrap_or(name);
    let is_version = |text: &str| text.split_once('.').is_some_and(|(major, _)| major.trim_start_matches('v').parse::<u64>().is_ok());
    let start = stem.match_indices(['-', '_']).map(|(at, _)| at).find(|at| is_version(&stem[at + 1..]));
    let name = start.map_or(stem, |at| stem[..at].trim_end_matches("-npm"));
    let version = start.map(|at| &stem[at + 1..]);
    Entry { name: Some(name.to_owned()), version: version.map(str::to_owned), ..Entry::default() }
}

/// The name of a package, in the form in which it is compared with the name of a directory.
fn comparable(name: &str) -> String {
    named_by_file(name).name.unwrap_or_default().to_ascii_lowercase().replace(['-', '.'], "_")
}
