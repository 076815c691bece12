//! Finds the Python distributions whose metadata is damaged, and the modules that no distribution claims.

use std::collections::BTreeSet;

use super::{Records, Role, Survey, split};
use crate::held::records::{field, python};
use crate::held::unidentified::{Candidate, Known, PYPI, Unidentified};

/// The beginnings of the modules that installers and distributions write, and that belong to no project.
const GENERATED: [&str; 5] = ["__editable__", "__pycache__", "_virtualenv.", "sitecustomize.", "usercustomize."];

/// The reason for Python code outside `site-packages`.
pub(in crate::held) const LOOSE: &str = "the Python module has no metadata, and may be a copy or your own code";

pub(super) fn is_site(directory: &str) -> bool {
    matches!(split(directory).1, "site-packages" | "dist-packages")
}

pub(super) fn is_metadata(path: &str) -> bool {
    [".dist-info", ".egg-info", "EGG-INFO"].iter().any(|ending| path.ends_with(ending))
}

impl Survey {
    /// Returns whether the file is in `site-packages`.
    pub(super) fn see_python(&mut self, path: &str, ending: &str) -> bool {
        let (directory, name) = split(path);
        match name {
            _ if is_metadata(directory) => self.add(Role::PythonMetadata, directory),
            _ if is_metadata(path) => self.add(Role::PythonMetadata, path),
            "PKG-INFO" => self.add(Role::PythonSource, path),
            "__init__.py" | "__init__.pyc" => self.add(Role::PythonPackage, directory),
            _ => {}
        }
        let Some((end, _)) = path.rmatch_indices('/').find(|(end, _)| is_site(&path[..*end])) else {
            if matches!(ending, "py" | "pyc") && !is_of_runtime_or_npm(path) && !directory.ends_with("__pycache__") {
                self.add(Role::LoosePython, if name.starts_with("__init__.") { directory } else { path });
            }
            return false;
        };
        let within = &path[end + 1..];
        if matches!(ending, "py" | "pyc" | "pyd" | "so") && !GENERATED.iter().any(|start| within.starts_with(start)) {
            for module in modules(within) {
                self.add(Role::PythonModule, &path[..=end + module.len()]);
            }
        }
        true
    }

    pub(super) fn unidentified_in_python(&self, records: &Records<'_, '_>) -> Vec<Unidentified> {
        let mut all: Vec<_> = self.with_role(Role::PythonMetadata).filter_map(|path| damaged_metadata(path, records)).collect();
        for path in self.with_role(Role::PythonSource).filter(|path| !records.identified.contains(*path)) {
            let text = (records.text)(path).unwrap_or_default();
            let known = field(text, "Name").map_or(Known::Nothing, |name| Known::maybe(name, field(text, "Version")));
            all.push(Unidentified::new(split(path).0, "it is an unpacked source distribution", PYPI, known));
        }
        let claims = Claims::of(self, records);
        let reason = "no installed distribution lists this module";
        for module in self.with_role(Role::PythonModule).filter(|module| !claims.has(module)) {
            let parent = split(module).0;
            // Several distributions share a namespace package, which has no `__init__.py`.
            let is_in_namespace = claims.listed.contains(parent) && !self.has(Role::PythonPackage, parent);
            // The name of a module need not be that of its project, so it rules nothing out.
            all.extend((is_site(parent) || is_in_namespace).then(|| Unidentified::new(module, reason, PYPI, Known::Nothing)));
        }
        all.extend(self.loose_modules(&claims));
        all.extend(self.vendored_packages(records));
        all
    }

    /// The packages in a directory such as `_vendor` that has no record of their versions.
    fn vendored_packages(&self, records: &Records<'_, '_>) -> Vec<Unidentified> {
        let with_metadata: BTreeSet<_> = self.with_role(Role::PythonMetadata).map(|path| split(path).0).collect();
        let has_list =
            |vendor: &str| ["vendor.txt", "vendored.txt"].iter().any(|name| (records.text)(&format!("{vendor}/{name}")).is_some());
        let is_unrecorded = |vendor: &str| split(vendor).1.contains("vendor") && !with_metadata.contains(vendor) && !has_list(vendor);
        let packages = self.with_role(Role::PythonPackage).filter(|package| is_unrecorded(split(package).0));
        packages.map(|package| Unidentified::new(package, "the vendored package has no metadata", PYPI, projects_of(package))).collect()
    }

    /// The top-level modules outside `site-packages`. `pip install --target` puts distributions beside the application's own modules.
    fn loose_modules(&self, claims: &Claims) -> Vec<Unidentified> {
        let targets: BTreeSet<_> = self.with_role(Role::PythonMetadata).map(|path| split(path).0).filter(|it| !is_site(it)).collect();
        let is_project = |directory: &str| {
            self.has(Role::PythonPackage, directory)
                || self.has(Role::PythonSource, &format!("{directory}/PKG-INFO"))
                || claims.has(directory)
        };
        let is_top_level =
            |module: &str| targets.contains(split(module).0) || !module.match_indices('/').any(|(end, _)| is_project(&module[..end]));
        let loose = self.with_role(Role::LoosePython).filter(|module| is_top_level(module) && !claims.has(module));
        loose.map(|module| Unidentified::new(module, LOOSE, PYPI, projects_of(module))).collect()
    }
}

/// Whether a file belongs to Python's standard library or to an npm package.
fn is_of_runtime_or_npm(path: &str) -> bool {
    ["lib/python2", "lib/python3", "lib64/python", "lib/pypy", "node_modules/"].iter().any(|directory| path.contains(directory))
}

/// The usual names of the project that has a module: `dateutil` is in `python-dateutil`, and `yaml` in `pyyaml`.
fn projects_of(module: &str) -> Known {
    let name = without_ending(split(module).1);
    Known::one_of([format!("python-{name}"), format!("py{name}"), name].iter().map(|name| Candidate::new(name, None)).collect())
}

/// The modules that metadata accounts for.
#[derive(Default)]
struct Claims {
    /// The paths of those that a `RECORD` lists.
    listed: BTreeSet<String>,
    /// The paths, without an ending and in lower case, of those that a distribution without `RECORD` names.
    named: BTreeSet<String>,
}

impl Claims {
    fn of(survey: &Survey, records: &Records<'_, '_>) -> Self {
        let mut claims = Self::default();
        for metadata in survey.with_role(Role::PythonMetadata) {
            let (site, name) = split(metadata);
            let prefix = &metadata[..metadata.len() - name.len()];
            let lines = |file: &str| (records.text)(&format!("{metadata}/{file}")).unwrap_or_default().lines();
            claims.listed.extend(lines("RECORD").flat_map(modules).map(|module| format!("{prefix}{module}")));
            if name == "EGG-INFO" {
                claims.listed.insert(site.to_owned());
                claims.named.insert(without_ending(site));
            }
            if lines("RECORD").next().is_none() {
                let names = lines("top_level.txt").chain(name.split('-').next());
                claims.named.extend(names.map(|module| without_ending(&format!("{prefix}{}", module.trim()))));
            }
        }
        claims
    }

    fn has(&self, module: &str) -> bool {
        let parent = split(module).0;
        let is_in_egg = self.listed.contains(parent) && parent.rsplit('.').next() == Some("egg");
        self.listed.contains(module) || self.named.contains(&without_ending(module)) || is_in_egg
    }
}

fn without_ending(path: &str) -> String {
    let name = split(path).1;
    path[..path.len() - name.len() + name.find('.').unwrap_or(name.len())].to_lowercase()
}

/// The top-level module of a path within `site-packages`, and the directory below it if the path has one.
fn modules(path: &str) -> impl Iterator<Item = &str> {
    let mut ends = path.match_indices('/').map(|(end, _)| end);
    let top = &path[..ends.next().unwrap_or(path.len())];
    let below = ends.next().map(|end| &path[..end]).filter(|below| !below.ends_with("/__pycache__"));
    [top].into_iter().chain(below)
}

fn damaged_metadata(path: &str, records: &Records<'_, '_>) -> Option<Unidentified> {
    let files = [format!("{path}/METADATA"), format!("{path}/PKG-INFO"), path.to_owned()];
    let text = files.iter().find_map(|file| (records.text)(file)).unwrap_or_default();
    if python(text).is_some() {
        return None;
    }
    let (directory, name) = split(path);
    let name = if name == "EGG-INFO" { split(directory).1 } else { name };
    let mut parts = name.rsplit_once('.').map_or(name, |(stem, _)| stem).split('-');
    let known = match (field(text, "Name"), parts.next().filter(|project| !project.is_empty())) {
        (Some(project), _) => Known::package("pypi", project),
        (None, Some(project)) => {
            // Installers escape the dashes in a name. Where one has not, the name rules nothing out.
            let version = parts.next();
            let is_escaped = version.is_none_or(|version| version.starts_with(|c: char| c.is_ascii_digit()));
            if is_escaped { Known::maybe(project, version) } else { Known::Nothing }
        }
        (None, None) => Known::Nothing,
    };
    Some(Unidentified::new(path, "the distribution has no readable metadata with a name and a version", PYPI, known))
}
