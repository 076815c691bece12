//! Reads the files of a repository that say how its Go programs are built. Runs none of them.

use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_rules::contents::file_kinds::extension;
use quorate_rules::contents::words;

const SKIPPED: [&str; 4] = [".git", "node_modules", "testdata", "vendor"];
const LEVELS_MAX: usize = 5;
const FILES_MAX: usize = 400;
const FILE_BYTES_MAX: u64 = 512 << 10;
/// Parts of the names of build files, in lower case.
const NAMES: [&str; 10] =
    ["makefile", "justfile", "taskfile", "goreleaser", "magefile", "dockerfile", "build", "release", "package.json", "pyproject.toml"];
/// Folders whose files are all build files.
const FOLDERS: [&str; 5] = ["workflows", "scripts", "script", "build", "hack"];
/// The words that mark a command or a variable as one for tests or linters.
const CHECKS: [&str; 8] = ["test", "tests", "gotestsum", "ginkgo", "vet", "lint", "staticcheck", "e2e"];

/// The build files and the modules of a source tree.
#[derive(Debug, Default)]
pub(super) struct Recipes {
    /// The texts of the build files, those near the top first.
    pub(super) texts: Vec<String>,
    /// The path of each module, with its folder.
    pub(super) modules: Vec<(String, PathBuf)>,
    /// Whether one of the files configures `GoReleaser`.
    pub(super) has_goreleaser: bool,
}

impl Recipes {
    pub(super) fn read(root: &Path) -> Self {
        let mut recipes = Self::default();
        let text = |path: PathBuf| Some(String::from_utf8_lossy(&tree::read(root, path, FILE_BYTES_MAX).ok()??).into_owned());
        for folder in tree::levels(root, &SKIPPED).take(LEVELS_MAX).flatten() {
            recipes.modules.extend(text(folder.join("go.mod")).and_then(|text| module_of(&text)).map(|module| (module, folder.clone())));
            let entries = std::fs::read_dir(root.join(&folder)).into_iter().flatten().flatten();
            let mut names: Vec<_> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
            names.retain(|name| FOLDERS.iter().any(|known| folder.ends_with(known)) || is_build_file(&name.to_ascii_lowercase()));
            names.sort();
            recipes.has_goreleaser |= names.iter().any(|name| name.contains("goreleaser"));
            let left = FILES_MAX - recipes.texts.len();
            recipes.texts.extend(names.into_iter().filter_map(|name| text(folder.join(name))).take(left));
        }
        recipes
    }

    /// The innermost module that has a package, with its folder, and the package's path in it.
    pub(super) fn module_with<'a>(&'a self, package: &'a str) -> Option<(&'a str, &'a Path, &'a str)> {
        let inside = |(module, folder): &'a (String, PathBuf)| {
            let rest = package.strip_prefix(module.as_str())?;
            Some((module.as_str(), folder.as_path(), if rest.is_empty() { rest } else { rest.strip_prefix('/')? }))
        };
        self.modules.iter().filter_map(inside).min_by_key(|(_, _, rest)| rest.len())
    }

    /// Returns whether a build file names `tag` as a build tag, in a statement that is not about tests or linters.
    ///
    /// The published program chooses its tags, so the uploader could otherwise switch on code that is only meant for tests.
    pub(super) fn has_build_tag(&self, tag: &str) -> bool {
        let names_tag = |statement: &String| {
            let lower = statement.to_ascii_lowercase();
            let is_check = lower.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| CHECKS.contains(&word));
            !is_check && lower.find("tags").is_some_and(|start| words(&statement[start..]).any(|word| word == tag))
        };
        self.texts.iter().any(|text| statements(text).iter().any(names_tag))
    }

    /// Whether a build file has this text.
    pub(super) fn has(&self, part: &str) -> bool {
        self.texts.iter().any(|text| text.contains(part))
    }
}

/// Splits a build file into lines, but keeps a line with its continuation, and a key `tags:` of YAML with its list. Comments are left out.
fn statements(text: &str) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        match all.last_mut() {
            Some(last) if last.ends_with('\\') || (last.trim_start_matches("- ").starts_with("tags:") && line.starts_with("- ")) => {
                last.push(' ');
                last.push_str(line);
            }
            _ => all.push(line.to_owned()),
        }
    }
    all
}

fn is_build_file(name: &str) -> bool {
    matches!(extension(name), "mk" | "sh") || name == "setup.py" || NAMES.iter().any(|part| name.contains(part))
}

fn module_of(manifest: &str) -> Option<String> {
    let mut words = manifest.lines().map(str::split_whitespace).find(|words| words.clone().next() == Some("module"))?;
    Some(words.nth(1)?.trim_matches('"').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_tag_counts_only_where_a_build_names_it_as_one() {
        for (text, counts) in [
            ("go build -tags slim ./cli", true),
            ("go build \\\r\n  -tags=netgo,slim \\\r\n  ./cli", true),
            ("BUILD_TAGS ?= sqlite slim", true),
            ("builds:\n  - tags:\n      - netgo\n      - slim\n", true),
            ("go test -tags slim ./...\ngo build -tags slim", true),
            ("go test -tags slim ./...\ngo build ./cli", false),
            ("go test \\\n  -tags slim ./...", false),
            ("TEST_TAGS = slim", false),
            ("golangci-lint run --build-tags slim", false),
            ("# go build -tags slim", false),
            ("FROM debian:slim\nRUN go build -tags netgo", false),
            ("tags:\n  - netgo\nbinary: slim", false),
        ] {
            assert_eq!(Recipes { texts: vec![text.to_owned()], ..Recipes::default() }.has_build_tag("slim"), counts, "{text}");
        }
    }
}
