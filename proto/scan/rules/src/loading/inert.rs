//! Finds the files of a package that cannot run. Does no I/O.

#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap, HashSet};

use memchr::memmem;
use quorate_proto::account::Effect;
use serde_json::Value;

use crate::capability::runs_other_code;
use crate::contents::file_kinds::{extension, file_name, is_compiled, is_settings, stem};
use crate::contents::{Contents, Field, PackageFile, PackagingRules, Role, words};
use crate::packaging::npm::{MANIFEST as NPM_MANIFEST, NpmPackaging, manifest};
use crate::syntax::{Language, declares_without_effects, is_declarations_only};

/// The keys of a `package.json` that name no code to run.
const HARMLESS_KEYS: [&str; 7] = ["name", "private", "sideEffects", "type", "types", "typings", "version"];
/// The extensions of the files that Cython writes.
const CYTHON_OUTPUTS: [&str; 3] = ["c", "cc", "cpp"];
/// The extensions of style sheets, which refer to images and source maps but run nothing.
const STYLE_SHEETS: [&str; 3] = ["css", "less", "scss"];
/// The expressions with which a module learns its own location.
const OWN_LOCATION: [&str; 5] = ["__dirname", "__filename", "import.meta", "__file__", "__path__"];
/// How much of a name such as `LICENSE-MIT` is searched for, in bytes.
const DOCUMENT_PREFIX_BYTES: usize = 6;
/// The length of the longest file name, in bytes.
const NAME_BYTES_MAX: usize = 255;

impl Contents {
    /// Returns the indices of the files that cannot run.
    ///
    /// These are the files of `unnamed_files`, unless the package can run a file whose name is only known at run time.
    pub fn inert_files(&self) -> BTreeSet<usize> {
        let unnamed = self.unnamed_files();
        if unnamed.is_empty() || self.may_run_unnamed(&unnamed) { BTreeSet::new() } else { unnamed }
    }

    /// Returns the indices of the files that are not code by their kind, and that neither code nor a manifest names.
    ///
    /// These are documentation and other inert data, source maps, type declarations, Cython's output in a wheel, and each nested
    /// `package.json` that names no code. Packaging metadata is left out.
    pub(crate) fn unnamed_files(&self) -> BTreeSet<usize> {
        let sources = self.members.iter().filter(|member| ["pyx", "so", "pyd"].contains(&extension(&member.path)));
        let extension_modules: HashSet<_> = sources.map(|member| module_key(&member.path)).collect();
        let mut candidates = Candidates::default();
        let mut inert = BTreeSet::new();
        let mut loaders = Vec::new();
        for (place, member) in self.members.iter().enumerate() {
            let is_plain = member.role == Role::Plain;
            let is_declarations = member.packed.content.is_some() && is_declarations_only(&member.path, member.content());
            if is_plain && (member.is_data() || is_declarations || self.is_cython_output(member, &extension_modules)) {
                candidates.add(place, &member.path);
                inert.insert(place);
            } else if is_plain && is_harmless_manifest(member) {
                inert.insert(place);
            } else if member.role != Role::Metadata {
                loaders.push(place);
            }
        }
        while let Some(loader) = loaders.pop().filter(|_| !inert.is_empty()) {
            for name in candidates.loaded_by(&self.members[loader]) {
                // A file that is loaded as code can load further files.
                loaders.extend(candidates.by_name.remove(&name).into_iter().flatten().filter(|place| inert.remove(place)));
            }
        }
        inert
    }

    /// Returns those of the indices `places` whose files are type declarations that nothing runs, or that do nothing when they run.
    pub(crate) fn only_types(&self, places: impl Iterator<Item = usize>) -> BTreeSet<usize> {
        let unnamed = LazyCell::new(|| self.unnamed_files());
        let may_run_unnamed = LazyCell::new(|| self.may_run_unnamed(&unnamed));
        let is_only_types = |place: &usize| {
            let (path, content) = (&self.members[*place].path, self.members[*place].content());
            // Python imports no `.pyi` file, and code that evaluates one has a capability itself. Node.js runs a file of any name.
            let is_python_stub = extension(path) == "pyi" && ["whl", "gz"].contains(&extension(&self.file));
            is_declarations_only(path, content)
                && unnamed.contains(place)
                && (is_python_stub || !*may_run_unnamed || declares_without_effects(path, content))
        };
        places.filter(is_only_types).collect()
    }

    fn may_run_unnamed(&self, unnamed: &BTreeSet<usize>) -> bool {
        let mut others =
            self.members.iter().enumerate().filter(|(place, member)| !unnamed.contains(place) && member.role != Role::Metadata);
        others.any(|(_, member)| may_run_any_file(member))
    }

    /// Returns whether `member` is C or C++ that Cython wrote, and that is in a wheel. Installers compile nothing in a wheel.
    fn is_cython_output(&self, member: &PackageFile, extension_modules: &HashSet<(&str, &str)>) -> bool {
        extension(&self.file) == "whl"
            && CYTHON_OUTPUTS.contains(&extension(&member.path))
            && !member.content().starts_with(b"#!")
            && (member.content().starts_with(b"/* Generated by Cython") || extension_modules.contains(&module_key(&member.path)))
    }
}

/// Returns whether `member` may run a file without naming it: by a computed import, by evaluating text, by starting a program, or by
/// telling a dependency its own location.
fn may_run_any_file(member: &PackageFile) -> bool {
    let content = member.content();
    if member.runs_unasked() {
        return true;
    }
    let Some(language) = Language::of(&member.path, content) else {
        // An attribute in Rust begins like a shebang.
        return (content.starts_with(b"#!") && !content.starts_with(b"#![")) || runs_other_code(&member.path, content);
    };
    let may_run =
        |code: &[u8]| runs_other_code(&member.path, code) || OWN_LOCATION.iter().any(|word| memmem::find(code, word.as_bytes()).is_some());
    // Parsing is slow, so a file is parsed only if its text raises the doubt.
    (language.may_compute_imports(content) || may_run(content))
        && language.references(content).is_none_or(|parsed| parsed.computes_imports || parsed.evaluates || may_run(parsed.code.as_bytes()))
}

/// Returns a file's directory, and its name without any extensions.
fn module_key(path: &str) -> (&str, &str) {
    (&path[..path.len() - file_name(path).len()], stem(path))
}

/// Returns whether `member` is a nested `package.json` such as `{ "type": "module" }`.
fn is_harmless_manifest(member: &PackageFile) -> bool {
    let is_simple = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "@/._+-".contains(c));
    let is_harmless = |(key, value): (&String, &Value)| {
        HARMLESS_KEYS.contains(&key.as_str()) && (value.is_boolean() || value.as_str().is_some_and(is_simple))
    };
    member.path.ends_with("/package.json") && manifest(member.content()).as_object().is_some_and(|keys| keys.iter().all(is_harmless))
}

/// The files that are inert unless something loads them. All names are in lower case, because file systems may ignore case.
#[derive(Default)]
struct Candidates {
    /// The indices of the files, by their name and by their extension with its dot. Code can assemble a name from the extension.
    by_name: HashMap<String, Vec<usize>>,
    /// A few texts, such as `.txt`, of which each key of `by_name` contains one. Only these are searched for.
    needles: BTreeSet<String>,
    /// Whether some key of `by_name` is only one word of a name, and so need not begin a path.
    has_names_with_spaces: bool,
}

/// Where in a text a file name counts as a mention.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Anywhere,
    /// Only at the start of a string or in a path.
    InPath,
}

impl Candidates {
    fn add(&mut self, place: usize, path: &str) {
        let file = file_name(path).to_ascii_lowercase();
        let kind = file.rfind('.').map(|at| &file[at..]).filter(|kind| *kind != ".");
        // A name with spaces is known by one of its words.
        let name = if kind.is_some() { words(&file).last() } else { words(&file).next() }.unwrap_or(&file);
        self.has_names_with_spaces |= name != file;
        // A runtime for TypeScript resolves `./a.d` to `a.d.ts`.
        let short_name = name.strip_suffix(".ts");
        for key in [name].into_iter().chain(kind).chain(short_name) {
            self.by_name.entry(key.to_owned()).or_default().push(place);
        }
        let needle = kind.or(name.get(..DOCUMENT_PREFIX_BYTES)).unwrap_or(name);
        self.needles.insert(short_name.and_then(|name| name.get(name.rfind('.')?..)).unwrap_or(needle).to_owned());
    }

    /// Returns the keys of `by_name` for the files that `member` may load as code.
    fn loaded_by(&self, member: &PackageFile) -> Vec<String> {
        let path = member.path.as_str();
        let content = member.content();
        match &member.role {
            Role::Manifest(fields) => return self.named_by_fields(fields),
            _ if file_name(path) == NPM_MANIFEST => {
                if let Role::Manifest(fields) = NpmPackaging.role(NPM_MANIFEST, &member.packed) {
                    return self.named_by_fields(&fields);
                }
            }
            _ if is_settings(path) || STYLE_SHEETS.contains(&extension(path)) => return Vec::new(),
            _ => {}
        }
        let text = without_source_map_link(content);
        let mut mentioned = self.named_in(text, Position::Anywhere);
        if is_compiled(path, content) {
            // Compilers record the names of their input.
            mentioned.retain(|name| !CYTHON_OUTPUTS.contains(&extension(name)));
        }
        if mentioned.is_empty() {
            return mentioned;
        }
        match Language::of(path, content) {
            // An import needs a string that is a path, so a mention in a licence header is no reason to parse the file.
            Some(_) if !self.has_names_with_spaces && self.named_in(text, Position::InPath).is_empty() => Vec::new(),
            Some(language) => self.loaded_by_program(language, member).unwrap_or(mentioned),
            None => mentioned,
        }
    }

    /// Returns the files that a JavaScript or Python file names in a string, or `None` if it does not parse.
    ///
    /// Any such file counts as loaded, because the module that reads it can hand its text to a dependency that evaluates it.
    fn loaded_by_program(&self, language: Language, member: &PackageFile) -> Option<Vec<String>> {
        let references = language.references(member.content())?;
        Some(self.named_in(format!("\"{}", references.strings.join("\n\"")).as_bytes(), Position::Anywhere))
    }

    fn named_by_fields(&self, fields: &[Field]) -> Vec<String> {
        let mut texts = Vec::new();
        for field in fields.iter().filter(|field| field.effect != Effect::Dependency) {
            match serde_json::from_str(&field.value) {
                // A pattern such as `./dist/*.d.ts` only allows an import, and loads nothing by itself.
                Ok(targets) if field.effect == Effect::EntryPoint => {
                    texts.extend(code_targets(&targets).iter().map(|path| path.replace('*', "_")));
                }
                _ => texts.push(field.value.clone()),
            }
        }
        self.named_in(texts.join("\n").as_bytes(), Position::Anywhere)
    }

    /// Returns the keys of `by_name` that occur in `text`. An extension alone counts only in a path, because `.map` is also a method.
    fn named_in(&self, text: &[u8], position: Position) -> Vec<String> {
        let text = text.to_ascii_lowercase();
        let is_of_name = |byte: &&u8| byte.is_ascii_alphanumeric() || !byte.is_ascii() || b"-_.".contains(byte);
        let mut found = BTreeSet::new();
        for at in self.needles.iter().flat_map(|needle| memmem::find_iter(&text, needle)) {
            let start = at - text[..at].iter().rev().take(NAME_BYTES_MAX).take_while(is_of_name).count();
            let end = at + text[at..].iter().take(NAME_BYTES_MAX).take_while(is_of_name).count();
            let Some(name) = str::from_utf8(&text[start..end]).ok().filter(|name| self.by_name.contains_key(*name)) else { continue };
            let is_in_path = text[..start].last().is_some_and(|byte| b"\"'`*}/\\".contains(byte));
            if is_in_path || (position == Position::Anywhere && !name.starts_with('.')) {
                found.insert(name);
            }
        }
        found.into_iter().map(str::to_owned).collect()
    }
}

/// Returns the paths in a field such as `exports`, except those that only type checkers read.
fn code_targets(targets: &Value) -> Vec<&str> {
    let is_for_types = |condition: &str| matches!(condition, "types" | "typings") || condition.starts_with("types@");
    match targets {
        Value::String(path) => vec![path],
        Value::Array(alternatives) => alternatives.iter().flat_map(code_targets).collect(),
        Value::Object(conditions) => {
            conditions.iter().filter(|(key, _)| !is_for_types(key)).flat_map(|(_, inner)| code_targets(inner)).collect()
        }
        _ => Vec::new(),
    }
}

/// Removes the link to a source map from the last line of a script, so that the script need not be parsed for that mention alone.
///
/// A last line that begins with `//` and has no quotes or other punctuation cannot be anything but a comment.
fn without_source_map_link(content: &[u8]) -> &[u8] {
    let text = content.trim_ascii_end();
    let start = memchr::memrchr(b'\n', text).map_or(0, |at| at + 1);
    let link = text[start..].strip_prefix(b"//# sourceMappingURL=");
    if link.is_some_and(|link| link.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(byte))) {
        &text[..start]
    } else {
        content
    }
}
