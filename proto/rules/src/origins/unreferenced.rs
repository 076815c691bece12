//! Finds stray files: files that no commit contains, but that nothing in the package refers to or loads. Does no I/O.
//!
//! SPEC track-record: Stray members.

use std::collections::BTreeSet;

use memchr::memmem;

use super::Evidence;
use crate::contents::file_kinds::{extension, file_name, is_compiled, is_of_developers, module_name};
use crate::contents::{Loading, PackageFile, PackagingRules, Role, words};

/// The maximum number of files that are checked for references, because each needs a search through all other files.
///
/// If there are more, all of them are assumed to be referenced.
const CANDIDATES_MAX: usize = 256;

/// Lower-case substrings of the calls that list a directory.
const LISTINGS: [&str; 23] = [
    "listdir",
    "scandir",
    "iterdir",
    "glob",
    "walk(",
    "walk_packages",
    "iter_modules",
    "readdir",
    "opendir",
    "read_dir",
    "walkdir",
    "include_dir",
    "automod",
    "require.context",
    "require-dir",
    "require-all",
    "require-directory",
    "requireindex",
    "commanddir",
    "(__dirname)",
    "autoload",
    "autodiscover",
    ".scan(",
];
/// Lower-case expressions with which code refers to its own directory or package.
const OWN_FOLDER: [&str; 12] = [
    "__dirname",
    "__filename",
    "import.meta",
    "__file__",
    "__path__",
    "__name__",
    "__package__",
    "manifest_dir",
    ".scan(",
    "\".\"",
    "'.'",
    "./",
];
/// The Python calls that import the module which their first argument names.
const PYTHON_IMPORTS: [&str; 7] =
    ["import_module(", "__import__(", "spec_from_file_location(", "run_module(", "run_path(", "load_source(", "SourceFileLoader("];
const SCRIPT_IMPORTS: [&str; 2] = ["require(", "import("];

/// Returns those of the file indices in `places` whose files nothing in the package refers to or loads.
///
/// The result is empty unless the commit was identified by the release's version, for example through its tag.
pub(crate) fn among(evidence: &Evidence<'_>, places: &BTreeSet<usize>) -> BTreeSet<usize> {
    let members = &evidence.published.members;
    // A file whose content was not kept in memory could refer to any other file.
    let is_all_read = members.iter().all(|member| member.packed.content.is_some());
    if !evidence.tree.is_versioned || !is_all_read || places.len() > CANDIDATES_MAX {
        return BTreeSet::new();
    }
    let mut stray: BTreeSet<_> = places.iter().copied().filter(|place| may_be_stray(evidence, &members[*place])).collect();
    // References are transitive: once a file turns out to be referenced, the files that it refers to count as referenced too.
    let mut readers: Vec<_> = (0..members.len()).filter(|place| !stray.contains(place)).collect();
    while let Some(reader) = readers.pop().filter(|_| !stray.is_empty()) {
        let Some(reader) = Reader::of(&members[reader], evidence.packer) else { continue };
        let is_reached = |place: &usize| reader.reaches(&members[*place], evidence.packer.loading(evidence.published, &members[*place]));
        let reached: Vec<_> = stray.iter().copied().filter(is_reached).collect();
        stray.retain(|place| !reached.contains(place));
        readers.extend(reached);
    }
    stray
}

/// Returns whether `member` is harmless if nothing refers to it.
///
/// The commit must have no file at its path, and no tool may load a file of its kind automatically.
fn may_be_stray(evidence: &Evidence<'_>, member: &PackageFile) -> bool {
    let is_alike = |other: &&PackageFile| other.path.eq_ignore_ascii_case(&member.path) || is_same_module(other, member);
    member.role == Role::Plain
        && !is_compiled(&member.path, member.content())
        && !member.path.split('/').any(|part| part == ".." || part.eq_ignore_ascii_case("node_modules") || part.contains('\\'))
        && !evidence.tree.has_path(&member.path)
        && evidence.packer.loading(evidence.published, member) != Loading::Unknown
        && evidence.published.members.iter().filter(is_alike).count() == 1
}

/// Returns whether both files have the same import name, ignoring case.
fn is_same_module(one: &PackageFile, other: &PackageFile) -> bool {
    module_name(&one.path).zip(module_name(&other.path)).is_some_and(|(one, other)| one.eq_ignore_ascii_case(other))
}

/// A file that may load other files.
struct Reader<'a> {
    member: &'a PackageFile,
    /// The file's content in lower case, because file systems may ignore case.
    text: Vec<u8>,
    lists_folders: bool,
    knows_own_folder: bool,
    computes_imports: bool,
}

impl<'a> Reader<'a> {
    /// Prepares `member` for the search for references.
    ///
    /// Returns `None` for files that load nothing for users: documentation, packaging metadata and the settings of development tools.
    fn of(member: &'a PackageFile, packaging: &dyn PackagingRules) -> Option<Self> {
        // In a development tool's directory, only the settings files are skipped, because an installation may run a script from there.
        let is_setting = is_of_developers(&member.path) && ["yml", "yaml", "toml", "xml"].contains(&extension(&member.path));
        if member.role == Role::Metadata || member.is_data() || is_setting {
            return None;
        }
        let text = packaging.naming_part(member).to_ascii_lowercase();
        let knows_own_folder = OWN_FOLDER.iter().any(|word| memmem::find(&text, word.as_bytes()).is_some());
        let lists_folders = LISTINGS.iter().any(|call| has_call(&text, call));
        Some(Self { member, lists_folders, knows_own_folder, computes_imports: computes_imports(member), text })
    }

    fn reaches(&self, member: &PackageFile, loading: Loading) -> bool {
        let path = member.path.to_ascii_lowercase();
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        let lists_it = self.lists(folder);
        let ending = format!(".{}", extension(&path));
        if loading == Loading::ByName {
            let stem = file_name(&path).split('.').next().unwrap_or_default();
            let name = if ["__init__", "index", "mod"].contains(&stem) { file_name(folder) } else { stem };
            let is_for_python = |path: &str| extension(path) == "py";
            let may_import = self.computes_imports && is_for_python(&self.member.path) == is_for_python(&path);
            name.is_empty() || self.names_module(name, folder) || may_import || lists_it
        } else {
            // Code can assemble a file name from parts, so a string with just the extension, such as `".sql"`, counts as a reference too.
            let names_kind = ending != "." && ["\"", "'", "`", "*", "}"].iter().any(|before| self.has_word(&format!("{before}{ending}")));
            self.has_word(file_name(&path)) || names_kind || lists_it || self.imports_from_hidden_folder(&path)
        }
    }

    /// Returns whether `path` is a module in a hidden top-level directory, and this file is JavaScript that mentions that directory.
    ///
    /// The full file name need not appear, because Node.js imports modules without their extension.
    fn imports_from_hidden_folder(&self, path: &str) -> bool {
        let Some((top, _)) = path.split_once('/').filter(|(top, _)| top.starts_with('.')) else { return false };
        module_name(path).is_some() && ["js", "cjs", "mjs"].contains(&extension(&self.member.path)) && self.names_module(top, "")
    }

    /// Returns whether this file may iterate over the files in `folder`, either by a call or by a glob such as `steps/*`.
    fn lists(&self, folder: &str) -> bool {
        let name = file_name(folder);
        if let Role::Manifest(fields) = &self.member.role {
            let mut scripts = fields.iter().filter(|field| field.effect.runs_unasked()).map(|field| field.value.to_ascii_lowercase());
            return scripts
                .any(|script| if name.is_empty() { script.contains('*') } else { script.contains('*') && script.contains(name) });
        }
        let is_beside = self.member.path.to_ascii_lowercase().rsplit_once('/').map_or("", |(own, _)| own) == folder;
        let has_pattern = self.places(name).any(|(_, after)| after.starts_with(b"/*"));
        has_pattern || (self.lists_folders && ((is_beside && self.knows_own_folder) || self.has_word(name)))
    }

    /// Returns whether `name` appears in this file in a position that can load a module, such as an import or a path.
    ///
    /// The position matters because a variable or a comment may use the same word.
    fn names_module(&self, name: &str, folder: &str) -> bool {
        let has_field = || self.member.fields().iter().any(|field| words(&field.value.to_ascii_lowercase()).any(|word| word == name));
        match extension(&self.member.path) {
            "py" => {
                let mut places = self.places(name).filter(|(before, _)| !is_of_other_package(before, folder));
                places.any(|(before, after)| is_in_import(before, after) || is_in_path(before, after, b"\"'./:"))
            }
            "js" | "cjs" | "mjs" | "jsx" | "ts" | "tsx" => self.places(name).any(|(before, after)| is_in_path(before, after, b"\"'`/\\")),
            "json" if matches!(self.member.role, Role::Manifest(_)) => {
                has_field() || self.places(name).any(|(before, after)| is_in_path(before, after, b"/"))
            }
            _ => self.has_word(name),
        }
    }

    fn has_word(&self, word: &str) -> bool {
        self.places(word).next().is_some()
    }

    /// Returns the text before and after each occurrence of `word` as a whole word.
    fn places<'s>(&'s self, word: &'s str) -> impl Iterator<Item = (&'s [u8], &'s [u8])> {
        let is_joined =
            |own: Option<&u8>, other: Option<&u8>| own.zip(other).is_some_and(|(own, other)| is_of_name(*own) && is_of_name(*other));
        let found = memmem::find_iter(&self.text, word).filter(|_| !word.is_empty());
        let around = found.map(|at| (&self.text[..at], &self.text[at + word.len()..]));
        around.filter(move |(before, after)| {
            !is_joined(word.as_bytes().first(), before.last()) && !is_joined(word.as_bytes().last(), after.first())
        })
    }
}

/// Returns whether the word between `before` and `after` looks like part of a path: it follows one of `marks`, or has a script extension.
fn is_in_path(before: &[u8], after: &[u8], marks: &[u8]) -> bool {
    let has_extension = [".py", ".js", ".cjs", ".mjs", ".ts"].iter().any(|ending| after.starts_with(ending.as_bytes()));
    has_extension || before.last().is_some_and(|byte| marks.contains(byte))
}

/// Returns whether the word after `before` belongs to an unrelated package, as `config` does in `import logging.config`.
///
/// A package is unrelated if its name is not one of the directories in the path `folders`.
fn is_of_other_package(before: &[u8], folders: &str) -> bool {
    let Some(before) = before.strip_suffix(b".") else { return false };
    let (start, package) = before.split_at(before.iter().rposition(|byte| !is_of_name(*byte)).map_or(0, |at| at + 1));
    // A format string such as `%s.config` could name any package.
    !package.is_empty() && !start.ends_with(b"%") && folders.split('/').all(|folder| folder.as_bytes() != package)
}

/// Returns whether the word between `before` and `after` is in a Python import statement, or on a line that may continue one.
fn is_in_import(before: &[u8], after: &[u8]) -> bool {
    let start = before.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let end = after.split(|byte| b"\n#".contains(byte)).next().unwrap_or_default();
    let is_list = start.iter().chain(end).all(|byte| is_of_name(*byte) || b" \t\r,)\\".contains(byte));
    let has_keyword = [start, end].iter().any(|part| memmem::find(part, b"import").is_some());
    !start.trim_ascii_start().starts_with(b"#") && (has_keyword || is_list)
}

/// Returns whether `text` contains `call`. A match that is followed by `al` is ignored, so that `global` does not count as `glob`.
fn has_call(text: &[u8], call: &str) -> bool {
    memmem::find_iter(text, call).any(|at| !text[at + call.len()..].starts_with(b"al"))
}

/// Returns whether `member` imports a module by a computed name, that is, by anything other than a single string literal.
fn computes_imports(member: &PackageFile) -> bool {
    let calls: &[&str] = match extension(&member.path) {
        "py" => &PYTHON_IMPORTS,
        "js" | "cjs" | "mjs" | "" => &SCRIPT_IMPORTS,
        _ => &[],
    };
    let content = member.content();
    calls.iter().any(|call| memmem::find_iter(content, call).any(|at| !is_plain_string(&content[at + call.len()..])))
}

/// Returns whether the first argument of a call is a single string literal without escapes.
fn is_plain_string(arguments: &[u8]) -> bool {
    let Some((quote @ (b'"' | b'\''), rest)) = arguments.trim_ascii_start().split_first() else { return false };
    let Some(end) = memchr::memchr(*quote, rest) else { return false };
    !rest[..end].contains(&b'\\') && matches!(rest[end + 1..].trim_ascii_start().first(), Some(b')' | b','))
}

fn is_of_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}
