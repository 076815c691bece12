//! Decides whether one file of a package can load another. Does no I/O.
//!
//! Any mention of a file counts as a reference, unless a parser shows that the mention cannot load it: for example, because it is in a
//! comment or is the name of a variable.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use memchr::memmem;

use crate::capability::runs_other_code;
use crate::contents::file_kinds::{extension, file_name, is_for_a_tool, is_of_developers, is_settings, module_name, parent};
use crate::contents::{Contents, Loading, PackageFile, PackagingRules, Role};
use crate::syntax::{Language, References};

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

/// Decides whether a file reaches another file, which is loaded in the given way.
///
/// If the answer is no for the whole text of a file, it must also be no for the parsed file.
pub(crate) type Rule<'r, 'a> = dyn Fn(&Referrer<'a>, &PackageFile, Loading) -> bool + 'r;

/// Returns those of the files with the indices `candidates` that no other file reaches, directly or through other candidates.
pub(crate) fn unreached<'a>(
    published: &'a Contents,
    packaging: &dyn PackagingRules,
    candidates: BTreeSet<usize>,
    reaches: &Rule<'_, 'a>,
) -> BTreeSet<usize> {
    let members = &published.members;
    let mut open: BTreeMap<_, _> = candidates.into_iter().map(|place| (place, packaging.loading(published, &members[place]))).collect();
    let mut referrers: Vec<_> = (0..members.len()).filter(|place| !open.contains_key(place)).collect();
    while let Some(referrer) = referrers.pop().filter(|_| !open.is_empty()) {
        let Some(unparsed) = Referrer::of_text(&members[referrer], packaging) else { continue };
        // Parsing is slow, so a file is parsed only if its text seems to refer to a candidate.
        let parsed = OnceCell::new();
        open.retain(|place, loading| {
            let is_reached_by = |referrer: &Referrer<'a>| reaches(referrer, &members[*place], *loading);
            let is_reached = is_reached_by(&unparsed) && parsed.get_or_init(|| unparsed.parsed()).as_ref().is_none_or(is_reached_by);
            referrers.extend(is_reached.then_some(*place));
            !is_reached
        });
    }
    open.into_keys().collect()
}

/// A file that may load other files. All its text is in lower case, because file systems may ignore case.
pub(crate) struct Referrer<'a> {
    pub(crate) member: &'a PackageFile,
    /// The file's content. If the file is parsed, its comments are left out and the values of its strings are added.
    text: String,
    /// `None` if the file is not parsed.
    names: Option<Names>,
    lists_folders: bool,
    knows_own_folder: bool,
    computes_imports: bool,
}

/// The parts of a parsed file that can name a module.
struct Names {
    /// The imported Python modules, one on each line.
    imports: String,
    /// The strings, each between quotes on a line of its own.
    strings: String,
    /// Whether any string may be a command or a program, in which a name needs no path around it.
    runs_strings: bool,
}

impl<'a> Referrer<'a> {
    /// Prepares `member` for a search of its whole text.
    ///
    /// Returns `None` for files that load nothing for users: documentation, packaging metadata and the settings of development tools.
    fn of_text(member: &'a PackageFile, packaging: &dyn PackagingRules) -> Option<Self> {
        // In a development tool's directory, only the settings files are skipped, because an installation may run a script from there.
        let is_setting = is_of_developers(&member.path) && ["yml", "yaml", "toml", "xml"].contains(&extension(&member.path));
        if member.role == Role::Metadata || member.is_data() || is_setting {
            return None;
        }
        let computes_imports = language(member).is_some_and(|language| language.may_compute_imports(member.content()));
        Some(Self::new(member, &String::from_utf8_lossy(&packaging.naming_part(member)), None, computes_imports))
    }

    /// Returns what remains of the file's references once it is parsed, or `None` if it does not parse.
    fn parsed(&self) -> Option<Self> {
        let language = language(self.member)?;
        let References { code, imports, strings, computes_imports, evaluates } = language.references(self.member.content())?;
        let names = Names {
            imports: if language == Language::Python { imports.join("\n").to_ascii_lowercase() } else { String::new() },
            strings: format!("\"{}\"", strings.join("\"\n\"")).to_ascii_lowercase(),
            runs_strings: evaluates || runs_other_code(&self.member.path, code.as_bytes()),
        };
        Some(Self::new(self.member, &format!("{code}\n{}", names.strings), Some(names), computes_imports))
    }

    fn new(member: &'a PackageFile, text: &str, names: Option<Names>, computes_imports: bool) -> Self {
        let text = text.to_ascii_lowercase();
        let knows_own_folder = OWN_FOLDER.iter().any(|word| text.contains(word));
        let lists_folders = LISTINGS.iter().any(|call| has_call(&text, call));
        Self { member, text, names, lists_folders, knows_own_folder, computes_imports }
    }

    /// Returns whether this file can load `member`.
    pub(crate) fn reaches(&self, member: &PackageFile, loading: Loading) -> bool {
        let path = member.path.to_ascii_lowercase();
        let folder = parent(&path);
        let top = path.split('/').next().unwrap_or_default();
        let is_named = match loading {
            Loading::ByName => {
                self.may_import(member)
                    || self.names_module(&path, folder)
                    || (is_for_a_tool(&path, member.content()) && self.names_file(&path))
            }
            // Cargo finds these files by itself, if a build script starts it in their directory.
            Loading::ByDirectory if ["build.rs", "cargo.toml", "lib.rs", "main.rs"].contains(&file_name(&path)) => self.enters(top),
            Loading::ByDirectory => self.enters(top) && (self.lists_folders || self.names_module(&path, folder)),
            Loading::Never | Loading::Unknown => self.names_file(&path),
        };
        is_named || self.lists(folder)
    }

    /// Returns whether this file imports modules of `member`'s language by computed names.
    pub(crate) fn may_import(&self, member: &PackageFile) -> bool {
        self.computes_imports && (language(self.member) == Some(Language::Python)) == (extension(&member.path) == "py")
    }

    /// Returns whether this file is in a directory called `name`, or can use `name` in a path or an import.
    pub(crate) fn enters(&self, name: &str) -> bool {
        let is_inside = self.member.path.rsplit('/').skip(1).any(|own| own.eq_ignore_ascii_case(name));
        is_inside
            || match (&self.member.role, &self.names) {
                (Role::Manifest(fields), _) => fields.iter().any(|field| has_word(&field.value.to_ascii_lowercase(), name)),
                (_, Some(names)) => has_word(&names.imports, name) || has_word(&names.strings, name),
                (_, None) => has_word(&self.text, name),
            }
    }

    /// Returns whether this file has the full name of the file at `path`, or could assemble it.
    fn names_file(&self, path: &str) -> bool {
        let kind = extension(path);
        let names_kind = ["\"", "'", "`", "*", "}"].iter().any(|before| has_word(&self.text, &format!("{before}.{kind}")));
        // Node.js imports modules without their extension, so the name of a hidden directory is enough.
        let hidden_folder = path.split_once('/').map(|(top, _)| top).filter(|top| top.starts_with('.') && module_name(path).is_some());
        let is_script = matches!(language(self.member), Some(Language::JavaScript(_)));
        // Much code mentions `.json`, but that does not lead into the directory of an editor or another development tool.
        let may_find_it = !(is_settings(path) && is_of_developers(path) && path.starts_with('.'))
            || has_word(&self.text, path.split('/').next().unwrap_or_default());
        has_word(&self.text, file_name(path))
            || (names_kind && !kind.is_empty() && may_find_it)
            || hidden_folder.is_some_and(|top| is_script && self.names_word(top, ""))
    }

    /// Returns whether this file may iterate over the files in `folder`, either by a call or by a glob such as `steps/*`.
    fn lists(&self, folder: &str) -> bool {
        let name = file_name(folder);
        if let Role::Manifest(fields) = &self.member.role {
            let mut scripts = fields.iter().filter(|field| field.effect.runs_unasked()).map(|field| field.value.to_ascii_lowercase());
            return scripts.any(|script| script.contains('*') && script.contains(name));
        }
        let is_beside = parent(&self.member.path.to_ascii_lowercase()) == folder;
        let has_pattern = places(&self.text, name).any(|(_, after)| after.starts_with("/*"));
        has_pattern || (self.lists_folders && ((is_beside && self.knows_own_folder) || has_word(&self.text, name)))
    }

    /// Returns whether this file has the name under which the module at `path`, in `folder`, is imported.
    fn names_module(&self, path: &str, folder: &str) -> bool {
        let stem = file_name(path).split('.').next().unwrap_or_default();
        let name = if ["__init__", "index", "mod"].contains(&stem) { file_name(folder) } else { stem };
        name.is_empty() || self.names_word(name, folder)
    }

    /// Returns whether `name` appears in this file in a position that can load a module in `folder`.
    fn names_word(&self, name: &str, folder: &str) -> bool {
        let is_python = language(self.member) == Some(Language::Python);
        let is_own = |(before, _): &(&str, &str)| !is_python || !is_of_other_package(before, folder);
        if let Some(names) = &self.names {
            let mut in_strings = places(&names.strings, name).filter(is_own);
            places(&names.imports, name).any(|place| is_own(&place))
                || in_strings.any(|(before, after)| names.runs_strings || is_in_path(before, after, "\"'`./\\:"))
        } else if extension(&self.member.path) == "json" && matches!(self.member.role, Role::Manifest(_)) {
            let has_field = self.member.fields().iter().any(|field| has_word(&field.value.to_ascii_lowercase(), name));
            has_field || places(&self.text, name).any(|(before, after)| is_in_path(before, after, "/"))
        } else {
            has_word(&self.text, name)
        }
    }
}

/// Returns the language in which a file may import modules. Node.js runs any file without an extension as JavaScript.
fn language(member: &PackageFile) -> Option<Language> {
    let is_bare = extension(&member.path).is_empty() && !member.content().starts_with(b"#!") && !member.path.starts_with('/');
    let is_required = is_bare && memmem::find(member.content(), b"require(").is_some();
    Language::of(if is_required { "a.js" } else { &member.path }, member.content())
}

/// Returns whether `word` occurs in `text`, and not only as a part of a longer name.
pub(crate) fn has_word(text: &str, word: &str) -> bool {
    places(text, word).next().is_some()
}

/// Returns the text before and after each occurrence of `word` as a whole word.
fn places<'t>(text: &'t str, word: &'t str) -> impl Iterator<Item = (&'t str, &'t str)> {
    let found = memmem::find_iter(text.as_bytes(), word).take_while(|_| !word.is_empty());
    found.map(|at| (&text[..at], &text[at + word.len()..])).filter(|(before, after)| {
        let is_joined_before = word.starts_with(is_of_name) && before.ends_with(is_of_name);
        let is_joined_after = word.ends_with(is_of_name) && after.starts_with(is_of_name);
        !is_joined_before && !is_joined_after
    })
}

/// Returns whether the word between `before` and `after` looks like part of a path: it follows one of `marks`, or has a script extension.
fn is_in_path(before: &str, after: &str, marks: &str) -> bool {
    [".py", ".js", ".cjs", ".mjs", ".ts"].iter().any(|ending| after.starts_with(ending)) || before.ends_with(|mark| marks.contains(mark))
}

/// Returns whether the word after `before` belongs to an unrelated package, as `config` does in `logging.config`.
///
/// A package is unrelated if its name is not one of the directories in the path `folders`.
fn is_of_other_package(before: &str, folders: &str) -> bool {
    let Some(before) = before.strip_suffix('.') else { return false };
    let (start, package) = before.split_at(before.trim_end_matches(is_of_name).len());
    // A format string such as `%s.config` could name any package.
    !package.is_empty() && !start.ends_with('%') && folders.split('/').all(|folder| folder != package)
}

/// Returns whether `text` contains `call`. A match that is followed by `al` is ignored, so that `global` does not count as `glob`.
fn has_call(text: &str, call: &str) -> bool {
    memmem::find_iter(text.as_bytes(), call).any(|at| !text[at + call.len()..].starts_with("al"))
}

const fn is_of_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}
