//! Describes what has changed in a repository between two releases, ignoring version bumps and documentation.

use std::collections::HashSet;
use std::sync::OnceLock;

use crate::contents::file_kinds::{bundled_folder, extension, is_build_file, is_compilable, is_lock_file, is_machine_code, stem};
use crate::contents::vocabulary::words;
use crate::contents::{PackageFile, words as names};

/// Lower-case words whose first appearance in a build file shows that the build has begun to compile code.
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
/// The extensions of headers and other files that compilers read in addition to the [compilable](is_compilable) sources.
const INCLUDED: [&str; 8] = ["h", "hpp", "hh", "inc", "pxd", "pxi", "s", "asm"];

/// A file that differs between two commits.
pub struct FileChange {
    /// The path in the repository.
    pub path: String,
    /// The file's text in the earlier commit, which is empty for an added file. `None` if the text was not read.
    pub before: Option<String>,
    /// The file's text in the later commit, which is empty for a removed file. `None` if the text was not read.
    pub after: Option<String>,
}

/// The changes between two commits. The default value means that nothing has changed.
#[derive(Debug, Default)]
pub struct SourceChanges {
    /// Whether a file that controls the build has changed: a manifest, a lock file, a workflow or a submodule.
    has_changed_build: bool,
    /// The paths of the changed files that do not control the build.
    sources: Vec<String>,
    /// The words that were added to the text of build files, in lower case. A word such as `a-b.c` is stored both whole and in parts.
    new_in_build: HashSet<String>,
    /// The paths and the new texts of all changed files.
    texts: Vec<String>,
    /// The words in `texts`. They are computed on first use, because few comparisons need them.
    words: OnceLock<HashSet<String>>,
    /// Whether a changed file was not read. Such a file is assumed to contain every word.
    has_unread: bool,
    /// Whether the two commits could not be compared at all.
    is_unknown: bool,
}

impl SourceChanges {
    /// Summarizes the changed files, ignoring files in which only the version changed.
    ///
    /// `versions` holds the versions of the earlier and the later release, in that order.
    pub fn of(files: Vec<FileChange>, versions: [&str; 2]) -> Self {
        let mut changes = Self::default();
        for file in files.into_iter().filter(|file| !file.changes_only(versions)) {
            changes.has_unread |= file.after.is_none();
            let may_be_submodule = file.after.is_none() && extension(&file.path).is_empty();
            if may_be_submodule || is_build_file(&file.path) {
                changes.has_changed_build = true;
                // Lock files are skipped, because they name every tool that any dependency needs.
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

    /// Returns the value to use if the repository's history cannot be read.
    ///
    /// The value assumes that any existing file may have changed. It gives no evidence that the build has begun to generate a new file.
    pub fn unknown() -> Self {
        Self { has_changed_build: true, has_unread: true, is_unknown: true, ..Self::default() }
    }

    /// Returns whether the two commits could not be compared.
    pub(crate) fn is_unknown(&self) -> bool {
        self.is_unknown
    }

    /// Returns whether a file that controls the build has changed: a manifest, a lock file, a workflow or a submodule.
    pub fn has_changed_build(&self) -> bool {
        self.has_changed_build
    }

    /// Returns whether nothing has changed apart from versions and documentation.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_changed_build && self.sources.is_empty()
    }

    /// Returns whether a changed file contains `word`. Always true if a changed file was not read.
    pub(crate) fn has_word(&self, word: &str) -> bool {
        let all = || self.texts.iter().flat_map(|text| words(text)).map(str::to_owned).collect();
        self.has_unread || self.words.get_or_init(all).contains(word)
    }

    /// Like [`Self::has_word`], but ignores case. Package names need this, because a requirements file may spell `pyyaml` as `PyYAML`.
    pub(crate) fn has_word_in_any_case(&self, word: &str) -> bool {
        self.has_word(word) || self.texts.iter().flat_map(|text| words(text)).any(|own| own.eq_ignore_ascii_case(word))
    }

    /// Returns whether the word `name` was added to the text of a build file.
    pub(crate) fn newly_names(&self, name: &str) -> bool {
        self.new_in_build.contains(&name.to_ascii_lowercase())
    }

    /// Returns whether the changes suggest that the build has begun to compile code, or compiles more code than before.
    pub(crate) fn begins_to_compile(&self) -> bool {
        let has_compiled_sources = self.has_changed_build && self.sources.iter().any(|path| is_compilable(path));
        has_compiled_sources || COMPILERS.iter().any(|word| self.new_in_build.contains(*word))
    }

    /// Returns whether a likely input of the generated file `member` has changed. Inputs are guessed from file names.
    pub(crate) fn has_changed_input_of(&self, member: &PackageFile) -> bool {
        let is_machine_code = is_machine_code(&member.path, member.content());
        let is_compiled = |path: &str| is_compilable(path) || INCLUDED.contains(&&*extension(path).to_ascii_lowercase());
        let is_input = |path: &String| stem(path) == stem(&member.path) || (is_machine_code && is_compiled(path));
        self.has_changed_build || (bundled_folder(&member.path).is_none() && self.sources.iter().any(is_input))
    }
}

impl FileChange {
    /// Returns whether the only change to the file is that the later version replaces the earlier version.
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
