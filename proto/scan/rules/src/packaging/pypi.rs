//! The packaging rules for wheels and source distributions. Does no I/O.
//!
//! They say which files Python's build backends write, and which files and fields can cause code to run.

mod declared;
mod extras;
mod metadata;
mod notes;
mod requirement;
mod settings;
mod setup_cfg;
mod setup_py;

use quorate_normalize::ArchiveMember;
use quorate_proto::account::Effect;
use quorate_proto::comparison::Executable;
use quorate_proto::result::canonical_tool_name as normal_name;

use crate::contents::file_kinds::{extension, file_name, installed_path, is_resource};
use crate::contents::{Contents, Declarations, Field, Loading, Manifests, PackageFile, PackagingRules, Role, words};
use crate::git::url::self_hosted_repository;
use metadata::Metadata;

/// The top-level directories of a source distribution that are normally not installed as Python packages.
const NOT_INSTALLED: [&str; 7] = ["benchmarks", "doc", "docs", "examples", "scripts", "test", "tests"];
/// The modules and directories that Python or a framework loads because of their names, without an explicit import.
const BY_CONVENTION: [&str; 13] = [
    "__main__.py",
    "admin.py",
    "apps.py",
    "commands",
    "conftest.py",
    "migrations",
    "models.py",
    "plugins",
    "tasks.py",
    "templates",
    "templatetags",
    "versions",
    "wagtail_hooks.py",
];

/// The packaging rules of Python's build backends.
#[derive(Clone, Copy, Debug)]
pub struct PythonPackaging;

impl PackagingRules for PythonPackaging {
    fn has_top_folder(&self, file: &str) -> bool {
        !matches!(extension(file), "whl" | "egg")
    }

    fn platform(&self, file: &str) -> Option<String> {
        let mut tags = file.strip_suffix(".whl")?.rsplit('-');
        let (platform, abi) = (tags.next()?.split('.').next()?, tags.next()?);
        // Drop the operating system's version, such as `2_28` in `manylinux_2_28_x86_64`, because the uploader can choose it freely.
        let (system, rest) = platform.split_once('_').unwrap_or((platform, ""));
        let [system, processor] =
            [system.trim_end_matches(char::is_numeric), rest.trim_start_matches(|c: char| c.is_numeric() || c == '_')];
        (platform != "any" || abi != "none").then(|| format!("{abi}-{system}-{processor}"))
    }

    fn self_hosted_source(&self, member: &PackageFile) -> Option<String> {
        let metadata = matches!(file_name(&member.path), "METADATA" | "PKG-INFO").then(|| Metadata::of(member.content()))?;
        let links = metadata.values("project-url").filter_map(|link| link.split_once(','));
        links.filter(|(label, _)| is_source_label(label)).find_map(|(_, url)| self_hosted_repository(url.trim()))
    }

    fn leaves(&self, path: &str) -> bool {
        path == "uv.lock"
    }

    fn other_notes<'a>(&self, published: &'a Contents, rebuilt: &Contents) -> Vec<&'a PackageFile> {
        notes::differing(published, rebuilt)
    }

    fn loading(&self, file: &Contents, member: &PackageFile) -> Loading {
        let (path, name) = (&*member.path, file_name(&member.path));
        let is_package = |folder: &str| {
            let marker = format!("{folder}/__init__.py");
            marker != path && file.members.iter().any(|other| other.path == marker)
        };
        let first = path.split_once('/').map_or("", |(first, _)| first);
        let is_moved = extension(first) == "data";
        let is_own = !is_moved && path.match_indices('/').any(|(at, _)| is_package(&path[..at]));
        let is_not_installed = file.has_top_folder && NOT_INSTALLED.contains(&first);
        match extension(name) {
            // Python imports `a/__init__.py` and never `a.py` if there are both.
            "py" if !is_moved && path.strip_suffix(".py").is_some_and(is_package) => Loading::Never,
            _ if path.split('/').any(|part| BY_CONVENTION.contains(&part) || part.starts_with("hook-")) => Loading::Unknown,
            "py" if is_own || is_not_installed => Loading::ByName,
            "pyi" if is_own => Loading::Never,
            "c" | "cpp" | "h" | "pyx" | "pxd" if is_own && !file.has_top_folder => Loading::Never,
            _ if is_resource(path) && (is_own || file.has_top_folder || first.is_empty()) => Loading::Never,
            _ => Loading::Unknown,
        }
    }

    fn role(&self, path: &str, member: &ArchiveMember) -> Role {
        let content = member.content.as_deref().unwrap_or_default();
        let text = || String::from_utf8_lossy(content);
        let mut folders = path.rsplit('/').skip(1);
        let is_metadata = folders.any(|folder| matches!(extension(folder), "dist-info" | "egg-info") || folder == "EGG-INFO");
        let installed = installed_path(path);
        let module = installed.split(['/', '.']).next().unwrap_or_default();
        match file_name(path) {
            "METADATA" | "PKG-INFO" if is_metadata || path == "PKG-INFO" => Role::Manifest(requirements(&Metadata::of(content), address)),
            "entry_points.txt" if is_metadata => Role::Manifest(entry_points(&text())),
            _ if is_metadata && (member.executable == Executable::Data || extension(path) == "json") => Role::Metadata,
            "RECORD" | "WHEEL" if is_metadata => Role::Metadata,
            _ if matches!(path, "setup.cfg" | "pyproject.toml") => Role::Manifest(settings::fields(path, &text())),
            _ if path == "setup.py" => Role::Hook(Effect::InstallScript),
            _ if extension(path) == "pth" && !installed.contains('/') => Role::Hook(Effect::StartupFile),
            _ if matches!(module, "sitecustomize" | "usercustomize") => Role::Hook(Effect::StartupFile),
            _ => Role::Plain,
        }
    }

    fn terms(&self, member: &PackageFile) -> Vec<Field> {
        if member.fields().iter().all(|field| field.effect != Effect::Dependency) {
            return member.fields().to_vec();
        }
        requirements(&Metadata::of(member.content()), versions)
    }

    fn is_source_manifest(&self, path: &str) -> bool {
        let lists_requirements = path.starts_with("req") || (path.contains("requirements") && !path.contains('/'));
        matches!(path, "pyproject.toml" | "setup.cfg" | "setup.py" | "entry_points.txt" | "entry_points.cfg")
            || (lists_requirements && matches!(extension(path), "txt" | "in"))
    }

    fn declarations(&self, source: &Manifests) -> Option<Box<dyn Declarations>> {
        Some(Box::new(declared::Committed::of(source)))
    }

    fn optional_dependencies(&self, manifest: &PackageFile) -> Vec<String> {
        extras::optional_dependencies(&Metadata::of(manifest.content())).into_iter().collect()
    }
}

/// Returns whether a `Project-URL` with this label leads to the source code.
pub fn is_source_label(label: &str) -> bool {
    let label: String = label.to_lowercase().chars().filter(char::is_ascii_alphanumeric).collect();
    matches!(label.as_str(), "source" | "sourcecode" | "repository" | "code" | "github" | "gitlab" | "git" | "repo")
}

/// Returns the version specifiers with which a package first requires the project `name`, such as `>=1,<2`.
pub fn version_specifiers(published: &Contents, name: &str) -> Option<String> {
    let specifiers = |requirement: &str| {
        let versions = requirement.split(';').next().unwrap_or_default().trim_start_matches(|c| !"<>=!~".contains(c));
        versions.trim_end_matches([' ', ')']).to_owned()
    };
    let manifests = published.members.iter().filter(|member| member.fields().iter().any(|field| field.effect == Effect::Dependency));
    let mut all = manifests.flat_map(|member| requirements(&Metadata::of(member.content()), specifiers));
    all.find(|field| field.name == name).map(|field| field.value)
}

/// Returns a field for each `Requires-Dist` header in a `METADATA` or `PKG-INFO` file.
///
/// `value_of` extracts the field's value from the text of the requirement.
fn requirements(metadata: &Metadata, value_of: fn(&str) -> String) -> Vec<Field> {
    let requirement = |value: &str| Some(Field::new(Effect::Dependency, &normal_name(words(value).next()?), &value_of(value)));
    metadata.values("requires-dist").filter_map(requirement).collect()
}

/// Returns the URL in `name @ URL`, which is downloaded instead of asking the package index. Empty if there is none.
fn address(requirement: &str) -> String {
    requirement.split_once('@').and_then(|(_, rest)| rest.split_whitespace().next()).unwrap_or_default().to_owned()
}

/// Returns the extras and version numbers of a requirement, sorted and without its environment marker.
///
/// Build backends order extras and versions differently, and spell markers differently.
fn versions(requirement: &str) -> String {
    let mut all: Vec<_> = words(requirement.split(';').next().unwrap_or_default()).skip(1).map(normal_name).collect();
    all.sort();
    all.join(" ")
}

fn entry_points(text: &str) -> Vec<Field> {
    let pairs = text.split(['\n', '\r']).filter_map(|line| line.split_once('='));
    pairs.map(|(name, value)| Field::new(Effect::EntryPoint, name.trim(), value.trim())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_file_is_the_packers_unless_code_reads_it() {
        for (code, expected) in [("import os", Role::Metadata), ("open('uv.lock')", Role::Plain)] {
            let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
            for (path, content) in [("demo-1/uv.lock", "version = 1"), ("demo-1/backend.py", code)] {
                let mut header = tar::Header::new_ustar();
                header.set_size(content.len() as u64);
                header.set_mode(0o644);
                archive.append_data(&mut header, path, content.as_bytes()).expect("it is in memory");
            }
            let bytes = archive.into_inner().and_then(flate2::write::GzEncoder::finish).expect("it is in memory");
            let file = Contents::of(&bytes, "demo-1.tar.gz", "1", &PythonPackaging);
            assert_eq!(file.members.iter().find(|member| member.path == "uv.lock").map(|member| &member.role), Some(&expected));
        }
    }
}
