//! What a repository has changed between two releases, apart from their versions and documents.

use std::collections::HashSet;
use std::sync::OnceLock;

use crate::contents::file_kinds::{bundled_folder, extension, is_build_file, is_compilable, is_lock_file, is_machine_code, stem};
use crate::contents::{PackageFile, words as names};
use crate::differences::text::words;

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
pub struct FileChange {
    /// The path in the repository.
    pub path: String,
    /// Its earlier text, which is empty for a new file. `None` if it was not read.
    pub before: Option<String>,
    /// Its later text, likewise.
    pub after: Option<String>,
}

/// The changes between two commits. The default has none.
#[derive(Debug, Default)]
pub struct SourceChanges {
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
    /// Whether the two commits could not be compared at all.
    is_unknown: bool,
}

impl SourceChanges {
    /// `versions` are those of the earlier and the later release.
    pub fn of(files: Vec<FileChange>, versions: [&str; 2]) -> Self {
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
    pub fn unknown() -> Self {
        Self { has_changed_build: true, has_unread: true, is_unknown: true, ..Self::default() }
    }

    /// Whether the two commits could not be compared.
    pub(crate) fn is_unknown(&self) -> bool {
        self.is_unknown
    }

    pub fn has_changed_build(&self) -> bool {
        self.has_changed_build
    }

    /// Whether only versions and documents have changed.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_changed_build && self.sources.is_empty()
    }

    /// Whether a changed file has this word, or may have it.
    pub(crate) fn has_word(&self, word: &str) -> bool {
        let all = || self.texts.iter().flat_map(|text| words(text)).map(str::to_owned).collect();
        self.has_unread || self.words.get_or_init(all).contains(word)
    }

    /// Like [`Self::has_word`], but ignores case. Package names need this, because a requirements file may spell `pyyaml` as `PyYAML`.
    pub(crate) fn has_word_in_any_case(&self, word: &str) -> bool {
        self.has_word(word) || self.texts.iter().flat_map(|text| words(text)).any(|own| own.eq_ignore_ascii_case(word))
    }

    /// Whether the build files newly have this name.
    pub(crate) fn newly_names(&self, name: &str) -> bool {
        self.new_in_build.contains(&name.to_ascii_lowercase())
    }

    /// Whether the build has begun to compile, or to compile more.
    pub(crate) fn begins_to_compile(&self) -> bool {
        let has_compiled_sources = self.has_changed_build && self.sources.iter().any(|path| is_compilable(path));
        has_compiled_sources || COMPILERS.iter().any(|word| self.new_in_build.contains(*word))
    }

    /// Whether a file has changed that the member is made of, for all that names can tell.
    pub(crate) fn has_changed_input_of(&self, member: &PackageFile) -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_name_is_found_in_any_letter_case() {
        let change = FileChange { path: "requirements.txt".to_owned(), before: Some(String::new()), after: Some("PyYAML>=6\n".to_owned()) };
        let changes = SourceChanges::of(vec![change], ["1.0", "1.1"]);
        assert!(changes.has_word_in_any_case("pyyaml"));
        assert!(!changes.has_word("pyyaml"));
        assert!(!changes.has_word_in_any_case("yaml"));
    }
}
