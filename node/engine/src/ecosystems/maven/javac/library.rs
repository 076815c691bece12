//! Reads a published jar, and finds its sources in a tree. Runs nothing from either.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use memchr::memmem;
use quorate_inspect::checkout::tree;
use quorate_rules::contents::file_kinds::{extension, file_name, is_inert};
use quorate_rules::packaging::maven::MANIFEST;
use quorate_rules::packaging::maven::pom::POM;
use zip::ZipArchive;

use super::gradle::{self, Scripts};
use super::manifest;
use super::source_sets::{self, FOLDERS_MAX, SourceSet};
use crate::executor::jar::MARK;
use crate::executor::subject::JarMetadata;

const MEMBERS_MAX: usize = 20_000;
const MEMBER_BYTES_MAX: u64 = 1 << 20;
/// The maximum number of members that are added to what the build makes.
const ADDED_MAX: usize = 16;
/// The depth of the deepest module, and of the deepest script in the project's own plugins.
const DEPTH_MAX: usize = 6;
const SCRIPTS_MAX: usize = 64;
/// The directories of a module's own sources and resources. Those of tests and samples are not among them, so an uploader cannot add any.
const ROOTS: [&str; 5] = ["src/main/java", "src/generated/main/java", "src/generated/main/grpc", "src/main/generated", "src/java"];
const RESOURCES: [&str; 2] = ["src/main/resources", "src/resources"];
/// The usual names of a module descriptor in a jar.
const DESCRIPTORS: [&str; 3] = ["module-info.class", "META-INF/versions/9/module-info.class", "META-INF/versions/11/module-info.class"];
/// The directories of scripts that apply to every module.
const SHARED: [&str; 3] = ["gradle", "buildSrc", "build-logic"];

/// A published jar, with the module of the tree that has its sources.
#[derive(Clone, Debug, Default)]
pub(in crate::ecosystems::maven) struct Library {
    /// `None` if no module has the sources of most classes.
    pub(super) module: Option<PathBuf>,
    /// The directories of the sources and of the resources, in the module.
    pub(super) roots: Vec<PathBuf>,
    pub(super) resources: Vec<PathBuf>,
    /// The sources of the other modules that only the compiler gets, as paths from this module.
    pub(super) compile_only_modules: Vec<PathBuf>,
    pub(super) source_sets: Vec<SourceSet>,
    pub(super) descriptor: Option<Descriptor>,
    pub(super) scripts: Scripts,
    /// The version of Java for which most classes were compiled.
    pub(super) target: u16,
    /// Whether the classes name their local variables, and their parameters.
    pub(super) has_variables: bool,
    pub(super) has_parameters: bool,
    pub(super) metadata: JarMetadata,
    pub(super) documents: BTreeMap<String, PathBuf>,
}

/// A published `module-info.class`.
#[derive(Clone, Debug)]
pub(super) struct Descriptor {
    /// Its source, in the module.
    pub(super) source: PathBuf,
    /// Its name in the jar, which is one of [`DESCRIPTORS`].
    pub(super) member: &'static str,
    pub(super) target: u16,
    pub(super) has_version: bool,
}

impl Library {
    /// An unreadable jar gives a library without a module.
    pub(in crate::ecosystems::maven) fn read(jar: &Path, version: &str, tree: &Path) -> io::Result<Self> {
        let Ok(mut zip) = ZipArchive::new(File::open(jar)?) else { return Ok(Self::default()) };
        let names: Vec<String> = zip.file_names().take(MEMBERS_MAX).flatten().map(String::from).collect();
        let Some(module) = module_of(tree, &names) else { return Ok(Self::default()) };
        let existing = |all: &[&str]| all.iter().map(PathBuf::from).filter(|folder| tree.join(&module).join(folder).is_dir()).collect();
        let mut library =
            Self { roots: existing(&ROOTS), resources: existing(&RESOURCES), scripts: scripts(tree, &module), ..Self::default() };
        library.metadata.directories = names.iter().filter(|name| name.ends_with('/')).cloned().collect();
        let is_marked = zip.by_index_raw(0).is_ok_and(|first| first.extra_data().is_some_and(|data| data.starts_with(&MARK.to_le_bytes())));
        library.metadata.marked = names.first().filter(|_| is_marked).cloned();
        let (mut targets, mut with_parameters) = (BTreeMap::new(), 0);
        for name in names.iter().filter(|name| !name.ends_with('/')) {
            let mut content = Vec::new();
            if zip.by_name(name).is_ok_and(|member| member.take(MEMBER_BYTES_MAX).read_to_end(&mut content).is_ok()) && is_class(name) {
                // A class file of Java 8 has the major version 52 in its eighth byte.
                let target = content.get(7).map_or(0, |format| u16::from(format.saturating_sub(44)));
                targets.insert(name.as_str(), target);
                if let Some(member) = DESCRIPTORS.into_iter().find(|usual| usual == name) {
                    let has_version = memmem::find(&content, version.as_bytes()).is_some();
                    library.descriptor = descriptor_in(tree, &module).map(|source| Descriptor { source, member, target, has_version });
                }
                library.has_variables |= memmem::find(&content, b"LocalVariableTable").is_some();
                // Newer compilers describe the parameters of enums and inner classes in any case.
                let has_parameters = memmem::find(&content, b"MethodParameters").is_some();
                with_parameters += usize::from(has_parameters && !name.contains('$'));
            } else if library.metadata.files.len() + library.documents.len() < ADDED_MAX {
                library.add(tree, &module, name, content);
            }
        }
        library.source_sets = source_sets::find(&tree.join(&module), &library.scripts, &targets);
        let mut targets: Vec<u16> = targets.into_values().collect();
        targets.sort_unstable();
        library.target = targets.get(targets.len() / 2).copied().unwrap_or_default();
        library.has_parameters = 2 * with_parameters > names.iter().filter(|name| is_class(name) && !name.contains('$')).count();
        let top: PathBuf = module.iter().map(|_| "..").collect();
        let others = gradle::compile_only_projects(&library.scripts).map(|project| project.join(ROOTS[0]));
        library.compile_only_modules = others.filter(|root| tree.join(root).is_dir()).map(|root| top.join(root)).collect();
        Ok(Self { module: Some(module), ..library })
    }

    /// Notes a member that is neither a class nor a resource, if it can change nothing about the code that runs.
    fn add(&mut self, tree: &Path, module: &Path, name: &str, content: Vec<u8>) {
        if name.split('/').any(|part| ["", ".", ".."].contains(&part)) {
            return;
        }
        let is_of_maven = |file| name.starts_with("META-INF/maven/") && file_name(name) == file;
        if is_of_maven("pom.properties") || (name == MANIFEST && manifest::only_describes(&content, &self.scripts)) {
            self.metadata.files.insert(name.to_owned(), content);
        } else if is_of_maven(POM) || is_inert(name, &content) {
            let entries = module.ancestors().flat_map(|above| tree::entries(tree, above));
            let mut same = entries.filter(|path| tree::read(tree, path, MEMBER_BYTES_MAX).is_ok_and(|own| own.as_ref() == Some(&content)));
            self.documents.extend(same.next().map(|path| (name.to_owned(), path)));
        }
    }
}

pub(super) fn is_class(name: &str) -> bool {
    extension(name) == "class"
}

/// Finds the module that has the sources of more than half of the top-level classes.
fn module_of(tree: &Path, members: &[String]) -> Option<PathBuf> {
    let outer =
        members.iter().filter_map(|name| name.strip_suffix(".class")).filter(|name| !name.contains('$') && !name.starts_with("META-INF/"));
    let sources: BTreeSet<_> = outer.map(|name| format!("{name}.java")).collect();
    let folders = tree::levels(tree, &[".git", "src", "node_modules"]).take(DEPTH_MAX).flatten().take(FOLDERS_MAX);
    let count = |module: &Path| {
        let roots: Vec<_> = ROOTS.iter().map(|root| module.join(root)).filter(|root| tree.join(root).is_dir()).collect();
        sources.iter().filter(|source| roots.iter().any(|root| matches!(tree::open(tree, &root.join(source)), Ok(Some(_))))).count()
    };
    let (count, module) = folders.map(|folder| (count(&folder), folder)).reduce(|best, one| if one.0 > best.0 { one } else { best })?;
    (2 * count > sources.len()).then_some(module)
}

fn descriptor_in(tree: &Path, module: &Path) -> Option<PathBuf> {
    let sources = tree.join(module).join("src");
    let folders = tree::levels(&sources, &["test", "testFixtures"]).take(4).flatten().take(FOLDERS_MAX);
    let mut paths = folders.map(|folder| Path::new("src").join(folder).join("module-info.java"));
    paths.find(|path| matches!(tree::open(tree, &module.join(path)), Ok(Some(_))))
}

fn scripts(tree: &Path, module: &Path) -> Scripts {
    let text_of = |path: &Path| Some(String::from_utf8_lossy(&tree::read(tree, path, MEMBER_BYTES_MAX).ok()??).replace('\r', ""));
    let below =
        |top: &'static str| tree::levels(&tree.join(top), &[]).take(DEPTH_MAX).flatten().map(|inner| Path::new(top).join(inner)).collect();
    let shared = SHARED.into_iter().flat_map(|top| -> Vec<PathBuf> { below(top) });
    let is_script =
        |path: &PathBuf| [".gradle", ".gradle.kts", "gradle.properties", POM].iter().any(|end| path.to_string_lossy().ends_with(end));
    let files = module.ancestors().map(Path::to_owned).chain(shared).flat_map(|folder| tree::entries(tree, &folder)).filter(is_script);
    Scripts {
        text: files.take(SCRIPTS_MAX).filter_map(|path| text_of(&path)).collect::<Vec<_>>().join("\n"),
        catalog: text_of(Path::new("gradle/libs.versions.toml")).and_then(|text| text.parse().ok()).unwrap_or_default(),
    }
}
