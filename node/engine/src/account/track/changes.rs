//! What a repository has changed between two releases, apart from their versions and documents.

use std::collections::HashSet;
use std::sync::OnceLock;

use crate::account::control::text::words;
use crate::account::inventory::{Member, words as names};
use crate::account::kinds::{bundled_folder, extension, is_build_file, is_compilable, is_lock_file, is_machine_code, stem};

/// Words with which a build begins to compile, in lower case.
const COMPILERS: [&str; 16] = [
    "cffi",
    "cibuildwheel",
    "cmake",
    "cython",
    "cythonize",
    "emscripten",
    "ext-modules",
    "ext_modules",
    "maturin",
    "meson",
    "mypyc",
    "mypycify",
    "napi",
    "nuitka",
    "prebuildify",
    "wasm",
];
/// Extensions of files that compilers read besides the [compilable](is_compilable) ones.
const INCLUDED: [&str; 8] = ["h", "hpp", "hh", "inc", "pxd", "pxi", "s", "asm"];

/// A file that two commits differ in.
pub(crate) struct FileChange {
    pub(crate) path: String,
    /// Its earlier text, which is empty for a new file. `None` if it was not read.
    pub(crate) before: Option<String>,
    /// Its later text, likewise.
    pub(crate) after: Option<String>,
}

/// The changes between two commits. The default has none.
#[derive(Debug, Default)]
pub(crate) struct SourceChanges {
    /// The changed files that steer the build: manifests, lock files, workflows and submodules.
    has_changed_build: bool,
    /// The paths of the other changed files.
    sources: Vec<String>,
    /// The names that build files have gained, whole and in parts, in lower case.
    new_in_build: HashSet<String>,
    /// The paths and later texts of all changed files.
    texts: Vec<String>,
    /// Their words, which few comparisons need.
    words: OnceLock<HashSet<String>>,
    /// Whether a changed file was not read, so that it may have any word.
    has_unread: bool,
}

impl SourceChanges {
    /// `versions` are those of the earlier and the later release.
    pub(crate) fn of(files: Vec<FileChange>, versions: [&str; 2]) -> Self {
        let mut changes = Self::default();
        for file in files.into_iter().filter(|file| !file.changes_only(versions)) {
            changes.has_unread |= file.after.is_none();
            let may_be_submodule = file.after.is_none() && extension(&file.path).is_empty();
            if may_be_submodule || is_build_file(&file.path) {
                changes.has_changed_build = true;
                // A lock file names every tool that any dependency needs.
                if !is_lock_file(&file.path) {
                    changes.new_in_build.extend(file.new_names());
                }
            } else {
                changes.sources.push(file.path.clone());
            }
            changes.texts.extend(file.after.into_iter().chain([file.path]));
        }
        changes
    }

    /// The changes in a repository whose history cannot be read. Anything may have changed, but nothing is shown to be generated.
    pub(crate) fn unknown() -> Self {
        Self { has_changed_build: true, has_unread: true, ..Self::default() }
    }

    pub(crate) fn has_changed_build(&self) -> bool {
        self.has_changed_build
    }

    /// Whether only versions and documents have changed.
    pub(super) fn is_empty(&self) -> bool {
        !self.has_changed_build && self.sources.is_empty()
    }

    /// Whether a changed file has this word, or may have it.
    pub(super) fn has_word(&self, word: &str) -> bool {
        let all = || self.texts.iter().flat_map(|text| words(text)).map(str::to_owned).collect();
        self.has_unread || self.words.get_or_init(all).contains(word)
    }

    /// Whether the build files newly have this name.
    pub(super) fn newly_names(&self, name: &str) -> bool {
        self.new_in_build.contains(&name.to_ascii_lowercase())
    }

    /// Whether the build has begun to compile, or to compile more.
    pub(super) fn begins_to_compile(&self) -> bool {
        let has_compiled_sources = self.has_changed_build && self.sources.iter().any(|path| is_compilable(path));
        has_compiled_sources || COMPILERS.iter().any(|word| self.new_in_build.contains(*word))
    }

    /// Whether a file has changed that the member is made of, for all that names can tell.
    pub(super) fn has_changed_input_of(&self, member: &Member) -> bool {
        let is_machine_code = is_machine_code(&member.path, member.content());
        let is_compiled = |path: &str| is_compilable(path) || INCLUDED.contains(&&*extension(path).to_ascii_lowercase());
        let is_input = |path: &String| stem(path) == stem(&member.path) || (is_machine_code && is_compiled(path));
        self.has_changed_build || (bundled_folder(&member.path).is_none() && self.sources.iter().any(is_input))
    }
}

impl FileChange {
    /// Whether the later version stands in the place of the earlier one, and nothing else differs.
    fn changes_only(&self, [earlier, later]: [&str; 2]) -> bool {
        let Some((before, after)) = self.before.as_ref().zip(self.after.as_ref()) else { return false };
        before.lines().count() == after.lines().count()
            && before.lines().zip(after.lines()).all(|(old, new)| old == new || old.replace(earlier, later) == new)
    }

    fn new_names(&self) -> Vec<String> {
        let all = |text: &str| -> HashSet<String> {
            names(text).flat_map(|name| name.split(['.', '-']).chain([name])).map(str::to_ascii_lowercase).collect()
        };
        let Some((before, after)) = self.before.as_deref().zip(self.after.as_deref()) else { return Vec::new() };
        all(after).difference(&all(before)).cloned().collect()
    }
}
