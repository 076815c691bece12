//! Follows an action from its manifest to every file that it may run.

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::actions::{MANIFEST_NAMES, Runs};

use super::kinds::{self, MODULES};
use super::tree::{Tree, child, directories, joined};
use super::{ActionCode, ActionKind, Blobs, CommittedAction, Doubt};
use crate::contents::file_kinds::{file_name, parent};
use crate::contents::words;
use crate::git::{Entry, EntryKind};
use crate::syntax::Language;

/// The most files whose content is read for one action.
const FILES_READ_MAX: usize = 300;
/// The longest chain of files that load each other. Each link can cost a request to the git host.
const DEPTH_MAX: usize = 16;
/// The words, in lower case, by which a step finds the files of its own action.
const OWN_PATH_WORDS: [&str; 2] = ["action_path", "_actions"];

/// The state of the search through one action.
pub(super) struct Trace<'a> {
    action: CommittedAction<'a>,
    tree: Tree<'a>,
    blobs: &'a Blobs,
    /// The files to examine in the next round.
    pending: Vec<&'a Entry>,
    /// The paths of the files that have been added to `pending`.
    reached: BTreeSet<&'a str>,
    /// The directories whose files have all been added.
    directories: BTreeSet<String>,
    read: BTreeSet<&'a str>,
    missing: BTreeSet<String>,
    /// For each `package.json` that has been parsed, by its blob ID: whether it has a script that generates code.
    build_scripts: BTreeMap<&'a str, bool>,
    entry_points: Vec<String>,
    runs: BTreeMap<&'a str, &'a Entry>,
    generated: BTreeMap<&'a str, &'a Entry>,
    doubts: BTreeSet<Doubt>,
}

impl<'a> Trace<'a> {
    pub(super) fn new(action: CommittedAction<'a>, blobs: &'a Blobs) -> Self {
        Self {
            action,
            tree: Tree::of(action.entries),
            blobs,
            pending: Vec::new(),
            reached: BTreeSet::new(),
            directories: BTreeSet::new(),
            read: BTreeSet::new(),
            missing: BTreeSet::new(),
            build_scripts: BTreeMap::new(),
            entry_points: Vec::new(),
            runs: BTreeMap::new(),
            generated: BTreeMap::new(),
            doubts: BTreeSet::new(),
        }
    }

    pub(super) fn run(mut self) -> Result<ActionCode, BTreeSet<String>> {
        self.begin();
        for _ in 0..DEPTH_MAX {
            if !self.missing.is_empty() {
                break;
            }
            for file in std::mem::take(&mut self.pending) {
                self.examine(file);
            }
        }
        if !self.missing.is_empty() {
            return Err(self.missing);
        }
        for file in std::mem::take(&mut self.pending) {
            self.doubt(file, "it is loaded through too many other files");
        }
        Ok(ActionCode {
            kind: self.action.kind(),
            entry_points: self.entry_points,
            runs: self.runs.into_values().cloned().collect(),
            generated: self.generated.into_values().cloned().collect(),
            doubts: self.doubts.into_iter().collect(),
        })
    }

    /// Examines the file that defines the action.
    fn begin(&mut self) {
        let CommittedAction { file, definition, .. } = self.action;
        let kind = self.action.kind();
        self.runs.insert(&file.path, file);
        if kind == ActionKind::Image {
            return self.doubt(file, "it runs a container image");
        }
        let text = self.content(file).unwrap_or_default();
        if !definition.faults.is_empty() || kinds::has_placeholder(text) {
            self.doubt(file, "not all of it can be read as the runner reads it");
        }
        let manifests = MANIFEST_NAMES.map(|name| self.tree.at(&child(parent(&file.path), name))).concat();
        if kind != ActionKind::Workflow && manifests.iter().any(|other| other.id != file.id) {
            self.doubt(file, "the action has a second manifest, which the runner may use instead");
        }
        match &definition.runs {
            Some(Runs::Node { main, pre, post, .. }) => {
                for written in [Some(main), pre.as_ref(), post.as_ref()].into_iter().flatten() {
                    let found = self.load(file, written);
                    self.entry_points.extend(found.iter().map(|entry| entry.path.clone()));
                }
            }
            Some(Runs::Composite) => self.begin_steps(&format!("{}\n{}", String::from_utf8_lossy(text), definition.scripts.join("\n"))),
            _ => {}
        }
    }

    /// Finds the files that the steps of a composite action may run.
    fn begin_steps(&mut self, text: &str) {
        for earlier in self.action.previous.into_iter().flat_map(|previous| &previous.generated) {
            self.reach(self.tree.at(&earlier.path));
        }
        // Steps run in the caller's workspace, so other file names in them are not the action's.
        if !OWN_PATH_WORDS.iter().any(|word| text.to_lowercase().contains(word)) {
            return;
        }
        self.reach_named(text, |_| true);
        // A step may compute the name of a program, for example from the runner's operating system.
        let is_built = |file: &Entry| kinds::output_directory(&file.path).is_some() || file_name(parent(&file.path)) == "bin";
        let mut programs = self.tree.below(parent(&self.action.file.path));
        programs.retain(|file| kinds::is_program(file) && is_built(file) && !kinds::is_dependency(&file.path));
        self.reach(programs);
    }

    fn examine(&mut self, file: &'a Entry) {
        self.runs.insert(&file.path, file);
        match file.kind {
            EntryKind::Submodule => self.doubt(file, "it is a submodule"),
            EntryKind::Link => self.doubt(file, "it is a symbolic link"),
            _ if kinds::is_dependency(&file.path) => self.add_generated(file),
            _ if kinds::is_json(&file.path) => {}
            _ if kinds::is_javascript(&file.path) => self.examine_javascript(file),
            _ => self.examine_script(file),
        }
    }

    fn examine_javascript(&mut self, file: &'a Entry) {
        self.add_dependencies(&file.path);
        if let Some(directory) = kinds::output_directory(&file.path) {
            self.add_generated(file);
            return self.add_directory(directory);
        }
        let is_built = self.has_build_script(file) || self.was_generated(file);
        // A directory of generated files is compared as a whole, so their contents are not needed.
        let content = if is_built && self.is_output(parent(&file.path)) { None } else { self.content(file) };
        let source = content.filter(|content| !is_built && kinds::readable(content).is_some() && !kinds::has_tool_mark(content));
        match source {
            Some(source) => self.examine_source(file, source),
            None => self.examine_output(file, content),
        }
    }

    /// Follows the imports of a JavaScript file that nothing marks as generated.
    fn examine_source(&mut self, file: &'a Entry, source: &[u8]) {
        let Some(references) = Language::of(&file.path, source).and_then(|language| language.references(source)) else {
            return self.doubt(file, "it cannot be parsed");
        };
        let loads_text = references.evaluates || references.imports.iter().any(|import| kinds::is_loader(import));
        if references.computes_imports || loads_text || kinds::has_placeholder(source) {
            self.doubt(file, "it may load code that is only known at run time");
        }
        for import in references.imports.iter().filter(|import| !kinds::is_built_in(import) && !kinds::is_loader(import)) {
            if import.starts_with('.') {
                self.load(file, import);
            } else if !self.has_dependency(file, import) {
                self.doubt(file, "it imports a module that the commit does not contain");
            }
        }
        // A string may name a script that is started as a process. Imports are strings too, but those have been resolved exactly.
        for string in references.strings.iter().filter(|string| !references.imports.contains(string)) {
            self.reach_named(string, |_| true);
        }
    }

    /// Adds a generated JavaScript file that is outside the usual output directories, with the files that belong to it.
    fn examine_output(&mut self, file: &'a Entry, content: Option<&[u8]>) {
        self.add_generated(file);
        let imports = content.and_then(|content| Language::of(&file.path, content)?.references(content)).unwrap_or_default().imports;
        for path in imports.iter().filter(|import| import.starts_with('.')).filter_map(|import| joined(parent(&file.path), import)) {
            self.reach(self.tree.modules(&path));
        }
        let directory = parent(&file.path);
        if self.is_output(directory) {
            return self.add_directory(directory);
        }
        // The directory also holds the project's own scripts and settings, which a rebuild needs. Bundlers name chunks like `12.index.js`.
        let chunk_suffix = format!(".{}", file_name(&file.path));
        let mut siblings = self.tree.below(directory);
        siblings.retain(|other| parent(&other.path) == directory && kinds::is_program(other));
        siblings.retain(|other| content.is_none() || other.path.ends_with(&chunk_suffix));
        self.reach(siblings);
        self.reach_named(&String::from_utf8_lossy(content.unwrap_or_default()), |other| parent(&other.path) == directory);
    }

    /// Returns whether the directory of a generated file has only build output, and is not the directory of an action or a project.
    fn is_output(&self, directory: &str) -> bool {
        let has = |name| !self.tree.at(&child(directory, name)).is_empty();
        !directory.is_empty() && !MANIFEST_NAMES.into_iter().chain(["package-lock.json", "tsconfig.json"]).any(has)
    }

    /// Examines a program that is not JavaScript, such as a shell script.
    fn examine_script(&mut self, file: &'a Entry) {
        if self.generated.contains_key(file.path.as_str()) {
            return;
        }
        let content = if kinds::is_binary(&file.path) { None } else { self.content(file) };
        match content.filter(|content| !kinds::has_placeholder(content) && !kinds::has_tool_mark(content)).and_then(kinds::readable) {
            Some(text) => self.reach_named(text, |_| true),
            None => self.doubt(file, "it is a program that is compiled, packed or too large to review"),
        }
    }

    /// Adds the modules that the path `written` in the file `by` may mean, and returns them.
    fn load(&mut self, by: &'a Entry, written: &str) -> Vec<&'a Entry> {
        // An ES module reads the path as a URL, in which these characters lead to another file.
        let path = joined(parent(&by.path), written).filter(|_| !written.contains(['%', '?', '#']));
        let found = path.as_deref().map_or_default(|path| self.tree.modules(path));
        // The `package.json` of a directory can name any file as its module.
        let has_manifest = path.is_some_and(|path| !kinds::is_dependency(&path) && !self.tree.at(&child(&path, "package.json")).is_empty());
        if found.is_empty() || has_manifest {
            self.doubt(by, "it names a module that cannot be found in the commit");
        }
        for file in found.iter().filter(|file| matches!(file.kind, EntryKind::File | EntryKind::Executable)) {
            if !kinds::is_javascript(&file.path) && !kinds::is_json(&file.path) {
                self.doubt(file, "it is loaded as a module, but is not named like JavaScript");
            }
        }
        self.reach(found.clone());
        found
    }

    /// Adds the programs whose file name is a word of `text`.
    fn reach_named(&mut self, text: &str, is_wanted: impl Fn(&Entry) -> bool) {
        let names: BTreeSet<_> = words(text).collect();
        let files = names.into_iter().flat_map(|name| self.tree.named(name));
        self.reach(files.filter(|file| kinds::is_program(file) && !kinds::is_dependency(&file.path) && is_wanted(file)).collect());
    }

    fn reach(&mut self, files: Vec<&'a Entry>) {
        for file in files {
            if self.reached.insert(&file.path) {
                self.pending.push(file);
            }
        }
    }

    /// Adds every committed `node_modules` directory in which Node.js looks for the imports of the file at `path`.
    fn add_dependencies(&mut self, path: &str) {
        for directory in directories(path) {
            self.add_directory(&child(directory, MODULES));
        }
    }

    /// Adds all files of a generated directory, because a bundle can load them by computed names.
    fn add_directory(&mut self, directory: &str) {
        if !self.directories.insert(directory.to_owned()) {
            return;
        }
        let own_path = &self.action.file.path;
        for file in self.tree.below(directory).into_iter().filter(|file| !kinds::is_passive(file) && file.path != *own_path) {
            self.runs.insert(&file.path, file);
            // Package managers write links inside `node_modules`, so a rebuild can confirm those.
            let is_installed = kinds::is_dependency(parent(&file.path));
            match file.kind {
                EntryKind::Submodule => self.doubt(file, "it is a submodule"),
                EntryKind::Link if !is_installed => self.doubt(file, "it is a symbolic link"),
                // JSON beside a bundle is often written by hand, so a rebuild compares it but does not delete it.
                _ if kinds::is_json(&file.path) && !is_installed => {}
                _ => self.add_generated(file),
            }
        }
    }

    fn add_generated(&mut self, file: &'a Entry) {
        self.generated.insert(&file.path, file);
    }

    fn doubt(&mut self, file: &Entry, reason: &'static str) {
        self.doubts.insert(Doubt { path: file.path.clone(), reason, blob: file.id.clone() });
    }

    /// Returns whether a committed `node_modules` directory has the package that `import` names.
    fn has_dependency(&self, by: &Entry, import: &str) -> bool {
        let name: Vec<_> = import.split('/').take(if import.starts_with('@') { 2 } else { 1 }).collect();
        let package = format!("{MODULES}/{}", name.join("/"));
        let stays_inside = !import.starts_with('/') && !import.contains("..");
        stays_inside && directories(&by.path).any(|directory| !self.tree.below(&child(directory, &package)).is_empty())
    }

    /// Returns whether a project that contains `file` or the action has a script that generates code.
    fn has_build_script(&mut self, file: &Entry) -> bool {
        let directories = directories(&file.path).chain(directories(&self.action.file.path));
        let manifests: Vec<_> = directories.flat_map(|directory| self.tree.at(&child(directory, "package.json"))).collect();
        let contents: Vec<_> = manifests.into_iter().map(|manifest| (manifest.id.as_str(), self.content(manifest))).collect();
        contents.into_iter().any(|(id, content)| {
            content.is_none_or(|content| *self.build_scripts.entry(id).or_insert_with(|| kinds::has_build_script(content)))
        })
    }

    /// Returns whether the previous release generated code, and did not run `file` as plain source.
    fn was_generated(&self, file: &Entry) -> bool {
        self.action.previous.is_some_and(|previous| {
            let has_path = |files: &[Entry]| files.iter().any(|earlier| earlier.path == file.path);
            let was_source = has_path(&previous.runs) && !has_path(&previous.generated);
            !was_source && previous.generated.iter().any(|earlier| !kinds::is_dependency(&earlier.path))
        })
    }

    /// Returns a file's content. If the caller has not supplied it yet, asks for it, so that the result of this run is discarded.
    fn content(&mut self, file: &'a Entry) -> Option<&'a [u8]> {
        self.read.insert(&file.path);
        if self.read.len() > FILES_READ_MAX {
            self.doubt(self.action.file, "the action has too many files to follow");
            return None;
        }
        let blobs = self.blobs;
        if !blobs.contains_key(&file.id) {
            self.missing.insert(file.id.clone());
        }
        blobs.get(&file.id)?.as_deref()
    }
}
