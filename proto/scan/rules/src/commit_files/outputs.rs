//! Collects the paths that a commit names as the output of its build.

use std::collections::HashSet;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

/// What the ignore files, the manifests and the Makefile of a package say about whole paths.
#[derive(Debug, Default)]
pub(super) struct DeclaredOutputs {
    /// Each ignore file, with the path from its directory to the package's. The outermost file is first.
    ignore_files: Vec<(String, Gitignore)>,
    /// The words that can be paths, relative to the package's directory.
    paths: HashSet<String>,
}

impl DeclaredOutputs {
    /// Adds a `.gitignore` file. `to_package` is empty, or the package's directory below that file with a trailing slash.
    pub(super) fn add_ignore_file(&mut self, to_package: &str, text: &str) {
        let mut builder = GitignoreBuilder::new("");
        for line in text.lines() {
            // Git skips a pattern that is not valid too.
            let _ = builder.add_line(None, line);
        }
        self.ignore_files.extend(builder.build().ok().map(|patterns| (to_package.to_owned(), patterns)));
        self.ignore_files.sort_by_key(|(to_package, _)| std::cmp::Reverse(to_package.len()));
    }

    /// Adds a manifest or a Makefile in the package's directory.
    pub(super) fn add_text(&mut self, text: &str) {
        let words = text.split(|c: char| !c.is_alphanumeric() && !"-_./".contains(c));
        self.paths.extend(words.map(|word| word.trim_start_matches("./").trim_start_matches('/').to_owned()));
    }

    /// Returns whether git ignores the file at `path`, or a manifest or the Makefile has exactly that path.
    pub(super) fn has(&self, path: &str) -> bool {
        if path.split('/').any(|part| ["", "..", "node_modules"].contains(&part)) {
            return false;
        }
        let answers = self
            .ignore_files
            .iter()
            .map(|(to_package, patterns)| patterns.matched_path_or_any_parents(format!("{to_package}{path}"), false));
        self.paths.contains(path) || answers.rev().find(|answer| !answer.is_none()).is_some_and(|answer| answer.is_ignore())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_paths_count() {
        let mut outputs = DeclaredOutputs::default();
        outputs.add_ignore_file("", "!helpers/kept.js\r\n/compat\n[\n");
        outputs.add_ignore_file("packages/a/", "/packages/a/helpers/*.js\n/root.js\nnode_modules\n");
        outputs.add_text(r#"{"main": "./index.js"}"#);
        for path in ["helpers/new.js", "compat/deep/a.js", "index.js"] {
            assert!(outputs.has(path), "{path}");
        }
        for path in ["helpers/kept.js", "root.js", "src/compat/a.js", "lib/index.js", "node_modules/a.js", "/compat/a.js"] {
            assert!(!outputs.has(path), "{path}");
        }
    }
}
