//! Finds the package directories that lack usable metadata. The same rules apply to the files of an image and to those of an archive.

pub(super) mod python;

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Purl;

use super::java::{self, Jar, Pom};
use super::unidentified::{ANY, CARGO, Candidate, Ecosystems, GEM, GO, Known, MAVEN, NPM, PYPI, Unidentified};
use super::{loose, records, system};
use crate::installed::is_npm_directory;

/// Most bytes of the paths that a survey keeps.
const PATH_BYTES_MAX: usize = 64 << 20;
/// The endings of source files, with the ecosystems that publish them.
const SOURCES: [(&str, Ecosystems); 8] =
    [("cjs", NPM), ("go", GO), ("js", NPM), ("mjs", NPM), ("py", PYPI), ("pyc", PYPI), ("rb", GEM), ("rs", CARGO)];

/// What a path is, judging by its name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    NpmPackage,
    /// A package directory with JavaScript, at a place where installers put packages.
    NpmCode,
    /// Any `package.json`.
    NpmManifest,
    PnpmStore,
    /// A store that has an index file of a package.
    IndexedPnpmStore,
    PnpmIndex,
    /// A `.dist-info`, `.egg-info` or `EGG-INFO`.
    PythonMetadata,
    /// The `PKG-INFO` of a source distribution.
    PythonSource,
    /// An entry of `site-packages`, or a directory within one.
    PythonModule,
    /// A directory with `__init__.py`.
    PythonPackage,
    /// A Python file or package outside `site-packages`.
    LoosePython,
    Classes,
    /// `META-INF/maven/GROUP/ARTIFACT`.
    Pom,
    GoModule,
    GoVendorList,
    Crate,
    Gem,
    /// The `.PKGINFO` of an apk or pacman package.
    SystemMetadata,
    Database,
}

/// The paths that may belong to packages.
#[derive(Default)]
pub(super) struct Survey {
    paths: BTreeMap<Role, BTreeSet<String>>,
    size_bytes: usize,
    /// The ecosystems of the source files outside package directories.
    other_code: BTreeSet<Ecosystems>,
}

/// The metadata among the files.
pub(super) struct Records<'r, 't> {
    /// The part of a file's text that `installed::essence` keeps.
    pub(super) text: &'r dyn Fn(&str) -> Option<&'t str>,
    /// The files that have identified a release.
    pub(super) identified: &'r BTreeSet<String>,
}

/// Whether a survey reads the text of this file.
pub(crate) fn needs_text(path: &str) -> bool {
    let (directory, name) = split(path);
    match name {
        "package.json" | "PKG-INFO" | ".PKGINFO" => true,
        "METADATA" | "RECORD" | "top_level.txt" => python::is_metadata(directory),
        "pom.properties" | "pom.xml" => directory.contains("META-INF/maven/"),
        "MANIFEST.MF" => directory.ends_with("META-INF"),
        "modules.txt" => split(directory).1 == "vendor",
        _ => false,
    }
}

impl Survey {
    /// Whether a link makes the directory `real` a package directory, or a directory of packages, which its own name does not.
    pub(super) fn is_renamed_by(link: &str, real: &str) -> bool {
        let (parent, name) = split(link);
        let has_packages = name == "node_modules" || python::is_site(name) || (name.starts_with('@') && parent.ends_with("node_modules"));
        (has_packages && name != split(real).1) || python::is_site(parent)
    }

    /// Notes a file. A path that ends with `/` stands for a link to a directory.
    pub(super) fn see(&mut self, path: &str) {
        let (directory, name) = split(path);
        let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
        let mut is_in_package = self.see_python(path, ending);
        for (end, _) in path.match_indices('/') {
            if let Some(role) = role_of_directory(&path[..end], ending) {
                self.add(role, &path[..end]);
                is_in_package = true;
            }
        }
        if let Some(package) = installed_around(path).filter(|_| matches!(ending, "js" | "cjs" | "mjs" | "node")) {
            self.add(Role::NpmCode, package);
        }
        match name {
            "package.json" => self.add(Role::NpmManifest, path),
            ".PKGINFO" => self.add(Role::SystemMetadata, path),
            ".cargo-checksum.json" => self.add(Role::Crate, directory),
            "modules.txt" if needs_text(path) => self.add(Role::GoVendorList, path),
            "pom.properties" | "pom.xml" if needs_text(path) => self.add(Role::Pom, directory),
            _ if ending == "class" && name != "module-info.class" => self.add(Role::Classes, directory),
            // Node also loads `node_modules/NAME.js`.
            _ if is_npm_directory(path) && matches!(ending, "js" | "cjs" | "mjs" | "node") => self.add(Role::NpmPackage, path),
            _ => {}
        }
        if let Some(store) = loose::pnpm_store(path) {
            self.add(Role::PnpmStore, store);
            if loose::is_pnpm_index(path) {
                self.add(Role::IndexedPnpmStore, store);
                self.add(Role::PnpmIndex, path);
            }
        }
        if let Some((database, _)) = system::database_of(path) {
            self.add(Role::Database, database);
        }
        self.other_code.extend(SOURCES.iter().filter(|(known, _)| *known == ending && !is_in_package).map(|(_, ecosystems)| *ecosystems));
    }

    fn add(&mut self, role: Role, path: &str) {
        let paths = self.paths.entry(role).or_default();
        if self.size_bytes <= PATH_BYTES_MAX && !paths.contains(path) {
            self.size_bytes += size_of::<String>() + path.len();
            paths.insert(path.to_owned());
        }
    }

    fn with_role(&self, role: Role) -> impl Iterator<Item = &str> {
        self.paths.get(&role).into_iter().flatten().map(String::as_str)
    }

    fn has(&self, role: Role, path: &str) -> bool {
        self.paths.get(&role).is_some_and(|paths| paths.contains(path))
    }

    /// The ecosystems of the source files that lie outside package directories.
    pub(super) fn other_code(&self) -> BTreeSet<Ecosystems> {
        self.other_code.clone()
    }

    /// Everything but classes, with paths as they were seen.
    pub(super) fn unidentified(&self, records: &Records<'_, '_>) -> Vec<Unidentified> {
        let mut all = self.unidentified_in_python(records);
        all.extend(
            self.with_role(Role::NpmPackage).filter_map(|directory| npm_package(directory, self.has(Role::NpmCode, directory), records)),
        );
        all.extend(self.with_role(Role::NpmManifest).filter_map(|path| npm_manifest(path, records)));
        let stores = self.with_role(Role::PnpmStore).filter(|store| !self.has(Role::IndexedPnpmStore, store));
        let indexes = self.with_role(Role::PnpmIndex).filter(|path| !records.identified.contains(*path));
        all.extend(
            stores.chain(indexes).map(|path| Unidentified::new(path, "pnpm's store does not name its packages", NPM, Known::Nothing)),
        );
        for directory in self.with_role(Role::Pom) {
            let Pom { group, artifact, version: None } = pom(directory, records) else { continue };
            let known = Known::package("maven", &format!("{group}/{artifact}"));
            all.push(Unidentified::new(directory, "the Maven metadata is damaged or has no version", MAVEN, known));
        }
        all.extend(self.with_role(Role::GoModule).map(go_module));
        all.extend(self.with_role(Role::GoVendorList).map(|path| go_vendor_list(path, records)));
        all.extend(self.with_role(Role::Crate).map(|directory| by_name(directory, CARGO)));
        all.extend(self.with_role(Role::Gem).filter(|directory| !has_gemspec(directory, records)).map(|directory| by_name(directory, GEM)));
        all.extend(self.with_role(Role::SystemMetadata).map(|path| system::package_file(path, (records.text)(path).unwrap_or_default())));
        all.extend(self.with_role(Role::Database).filter_map(|path| {
            Some(Unidentified::unread(path, "this kind or location of package database is not supported", system::database_of(path)?.1))
        }));
        if self.size_bytes > PATH_BYTES_MAX {
            all.push(Unidentified::unread("", "the paths of its directories take more than 64 MiB", ANY));
        }
        all
    }

    /// The classes and Java metadata of an archive.
    pub(super) fn jar(&self, records: &Records<'_, '_>) -> Jar {
        let of_application = self.with_role(Role::Classes).filter(|directory| java::is_of_application(directory));
        Jar {
            application: of_application.map(|directory| java::package_in_archive(directory).to_owned()).collect(),
            packages: self.with_role(Role::Classes).map(|directory| java::package_in_archive(directory).to_owned()).collect(),
            poms: self.with_role(Role::Pom).map(|directory| pom(directory, records)).collect(),
            titles: (records.text)("META-INF/MANIFEST.MF").map_or_default(java::titles),
        }
    }

    /// The roots of the class files of an image. Each has the metadata of the unpacked jar that it lies in.
    pub(super) fn class_directories(&self, records: &Records<'_, '_>) -> BTreeMap<&str, Jar> {
        let mut all = BTreeMap::<_, Jar>::new();
        for (root, package) in self.with_role(Role::Classes).map(java::root_and_package) {
            all.entry(root).or_default().packages.insert(package.to_owned());
        }
        let mut poms = BTreeMap::<_, Vec<_>>::new();
        for directory in self.with_role(Role::Pom) {
            let base = directory.split("META-INF/maven/").next().unwrap_or_default().trim_end_matches('/');
            poms.entry(base).or_default().push(pom(directory, records));
        }
        for (root, jar) in &mut all {
            let base = root.trim_end_matches("/BOOT-INF/classes").trim_end_matches("/WEB-INF/classes");
            if java::is_of_application(root) {
                jar.application.clone_from(&jar.packages);
            }
            jar.poms = poms.get(*root).or_else(|| poms.get(base)).cloned().unwrap_or_default();
            jar.titles = (records.text)(&format!("{base}/META-INF/MANIFEST.MF")).map_or_default(java::titles);
        }
        all
    }
}

/// The directory and the name of a path.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// The role of a directory that has a file with this ending somewhere below it.
fn role_of_directory(directory: &str, ending: &str) -> Option<Role> {
    let (parent, name) = split(directory);
    let is_bun_entry = name.contains("@@@") && directory.contains("/install/cache/");
    let has_go_version = name.split_once("@v").is_some_and(|(_, version)| version.starts_with(|c: char| c.is_ascii_digit()));
    match split(parent) {
        _ if is_npm_directory(directory) || is_bun_entry => Some(Role::NpmPackage),
        _ if has_go_version && matches!(ending, "go" | "mod") => Some(Role::GoModule),
        (above, _) if above.ends_with("registry/src") && ending == "rs" => Some(Role::Crate),
        (_, "gems") if ending == "rb" && loose::name_and_version(name).is_some() => Some(Role::Gem),
        _ => None,
    }
}

/// The name and the version in the text that is kept of a `package.json`.
fn npm_fields(path: &str, records: &Records<'_, '_>) -> [Option<String>; 2] {
    let fields: serde_json::Value = (records.text)(path).and_then(|text| text.parse().ok()).unwrap_or_default();
    [0_usize, 1].map(|index| fields[index].as_str().filter(|text| !text.is_empty()).map(str::to_owned))
}

/// The innermost npm package around a file, unless it lies among the files of another package, as test fixtures do.
fn installed_around(path: &str) -> Option<&str> {
    let package = path.rmatch_indices('/').map(|(end, _)| &path[..end]).find(|directory| is_npm_directory(directory))?;
    let above = package.rsplit_once("node_modules/")?.0.trim_end_matches('/');
    (!above.contains("node_modules/") || is_npm_directory(above)).then_some(package)
}

fn npm_package(directory: &str, has_code: bool, records: &Records<'_, '_>) -> Option<Unidentified> {
    let manifest = format!("{directory}/package.json");
    let known = match npm_fields(&manifest, records) {
        // `npm_manifest` reports it under its real path, unless it is identified there.
        [Some(name), Some(version)] if Purl::of("npm", &name, Some(&version)).is_ok() => return None,
        [Some(name), None] => Known::package("npm", &name),
        // An alias installs a package under any name. Only a store names its directories after the real package.
        _ if has_code && !directory.contains("node_modules/.store/") => Known::Nothing,
        _ => npm_by_path(directory),
    };
    Some(Unidentified::new(directory, "the package has no readable package.json with a name and a version", NPM, known))
}

/// What the path of an npm package says. The stores of Yarn, pnpm and Bun also have its version there.
fn npm_by_path(directory: &str) -> Known {
    let (above, own) =
        directory.rsplit_once("node_modules/").or_else(|| directory.rsplit_once("/install/cache/")).unwrap_or(("", directory));
    if let Some(entry) = own.strip_prefix(".store/") {
        // Yarn writes `@scope/name` as `@scope-name`, so any dash may be the slash.
        let Some((name, _)) = entry.rsplit_once("-npm-").or_else(|| entry.rsplit_once("-virtual-")) else { return Known::Nothing };
        let dashes = name.match_indices('-').filter(|_| name.starts_with('@')).take(16);
        let scoped = dashes.map(|(at, _)| Candidate::new(&format!("{}/{}", &name[..at], &name[at + 1..]), None));
        return Known::one_of(scoped.chain([Candidate::new(name, None)]).collect());
    }
    if let Some((name, version)) = own.split_once("@@").and_then(|(release, _)| release.rsplit_once('@')) {
        // Bun replaces a pre-release tag with its hash.
        return Known::maybe(name, Some(version).filter(|version| !version.contains(['-', '+'])));
    }
    let entry = split(above.trim_end_matches('/')).1;
    let version = entry.strip_prefix(&format!("{}@", own.replace('/', "+"))).and_then(|rest| rest.split(['_', '(', '+']).next());
    let version = version.filter(|version| version.starts_with(|c: char| c.is_ascii_digit()));
    let stem = [".js", ".cjs", ".mjs", ".node"].into_iter().find_map(|ending| own.strip_suffix(ending));
    Known::one_of([own].into_iter().chain(stem).map(|name| Candidate::new(name, version)).collect())
}

/// A `package.json` that no installer has placed: that of a linked package, a copied one, or the user's own project.
fn npm_manifest(path: &str, records: &Records<'_, '_>) -> Option<Unidentified> {
    let directory = split(path).0;
    let [name, version] = npm_fields(path, records);
    let name = name.filter(|_| !records.identified.contains(path))?;
    // Packages repeat their name in directories such as `dist`.
    let is_covered = version.is_none() && (is_npm_directory(directory) || path.contains(&format!("node_modules/{name}/")));
    let reason = "it has a package.json, but may be a copy, a linked package or your own project";
    (!is_covered).then(|| Unidentified::new(directory, reason, NPM, Known::maybe(&name, version.as_deref())))
}

/// The artifact in `META-INF/maven/GROUP/ARTIFACT`. If its files are damaged, the path still names it.
fn pom(directory: &str, records: &Records<'_, '_>) -> Pom {
    let release =
        ["pom.properties", "pom.xml"].into_iter().find_map(|name| records::maven((records.text)(&format!("{directory}/{name}"))?));
    if let Some(release) = release {
        return Pom { group: release.namespace(), artifact: release.name().to_owned(), version: release.version().map(str::to_owned) };
    }
    let (above, artifact) = split(directory);
    Pom { group: split(above).1.to_owned(), artifact: artifact.to_owned(), version: None }
}

/// `MODULE@VERSION` in Go's module cache or in a module's zip file. The cache writes `!a` for `A`.
fn go_module(directory: &str) -> Unidentified {
    let parts: Vec<_> = directory.split('/').collect();
    let is_host = |part: &&str| part.contains('.') && !part.starts_with('.');
    let start = parts.windows(2).position(|pair| pair == ["pkg", "mod"]).map(|at| at + 2).or_else(|| parts.iter().position(is_host));
    let release = parts[start.unwrap_or(0)..].join("/").replace('!', "");
    let known = release.rsplit_once('@').map_or(Known::Nothing, |(module, version)| Known::maybe(module, Some(version)));
    Unidentified::new(directory, "only its path names the module", GO, known)
}

/// The lines `# MODULE VERSION` of `vendor/modules.txt`.
fn go_vendor_list(path: &str, records: &Records<'_, '_>) -> Unidentified {
    let lines = (records.text)(path).unwrap_or_default().lines().filter_map(|line| line.strip_prefix("# "));
    let modules = lines.flat_map(|line| line.split("=>")).filter_map(|module| {
        let mut fields = module.split_whitespace();
        Some(Candidate::new(fields.next()?, fields.next()))
    });
    Unidentified::new(split(path).0, "it has vendored copies of Go modules", GO, Known::one_of(modules.collect()))
}

fn has_gemspec(directory: &str, records: &Records<'_, '_>) -> bool {
    let (gems, name) = split(directory);
    let home = split(gems).0;
    ["specifications", "specifications/default"].iter().any(|place| records.identified.contains(&format!("{home}/{place}/{name}.gemspec")))
}

/// A directory `NAME-VERSION` or `NAME`.
fn by_name(directory: &str, ecosystems: Ecosystems) -> Unidentified {
    let known = Known::one_of(java::candidates(&format!("{directory}.")));
    Unidentified::new(directory, "only its path names the package", ecosystems, known)
}
