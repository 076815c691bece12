//! Finds the files that run when a package is installed or when Python starts.
//!
//! The search follows the imports and the paths in each file. It only raises a doubt: a file that it misses is still unchecked code.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::account::Effect;

use crate::capability::runs_other_code;
use crate::contents::file_kinds::{extension, installed_path, is_compilable, parent, resolved};
use crate::contents::{Contents, PackageFile};
use crate::syntax::{Language, References};

/// The file names, without their extensions, that stand for their directory in an import.
const DIRECTORY_MODULES: [&str; 4] = ["index", "__init__", "__main__", "mod"];
/// The extensions that an import may leave out.
const MODULES: [&str; 10] = ["js", "cjs", "mjs", "json", "node", "ts", "py", "so", "pyd", "rs"];
/// The extensions of files that can be started as programs.
const SCRIPTS: [&str; 5] = ["js", "cjs", "mjs", "py", "sh"];
/// The most parts of a dotted name that are followed.
const PARTS_MAX: usize = 32;
/// The extensions of C headers.
const HEADERS: [&str; 3] = ["h", "hh", "hpp"];

/// Returns the indices of the files that the shell `commands` and the files at the indices `hooks` run, including the hooks themselves.
pub(crate) fn run_by<'a>(published: &'a Contents, commands: impl Iterator<Item = &'a str>, hooks: Vec<usize>) -> BTreeSet<usize> {
    let names = Names::of(published);
    let mut reached = BTreeSet::from_iter(hooks);
    let mut pending: Vec<_> = commands.flat_map(paths).filter_map(|path| Target::of("", path)).collect();
    pending.extend(reached.iter().flat_map(|place| targets(&published.members[*place])));
    // Each target is followed once, because thousands of files can name the same directory.
    let mut followed = BTreeSet::new();
    while let Some(target) = pending.pop() {
        if followed.insert(target.clone()) {
            let new = names.find(&target).into_iter().filter(|place| reached.insert(*place));
            pending.extend(new.flat_map(|place| targets(&published.members[place])));
        }
    }
    reached
}

/// The files that a path names, relative to the package's directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    /// The file or module with this name.
    Name(String),
    /// All files whose path begins with this text.
    Prefix(String),
}

impl Target {
    /// Resolves `path` relative to the directory `base`. A pattern or a trailing slash names a whole directory.
    fn of(base: &str, path: &str) -> Option<Self> {
        let (fixed, is_pattern) = path.split_once('*').map_or((path, path.ends_with('/')), |(start, _)| (start, true));
        let name = resolved(base.split('/').chain(fixed.split('/')))?;
        if is_pattern && fixed.contains('/') && !is_only_dots(fixed) {
            return Some(Self::Prefix(if fixed.ends_with('/') { format!("{name}/") } else { name }));
        }
        (path.starts_with('.') || !is_only_dots(fixed)).then_some(Self::Name(name))
    }
}

/// Returns the files that `member` may load.
fn targets(member: &PackageFile) -> Vec<Target> {
    let path = installed_path(&member.path);
    let directory = parent(path);
    let bases = match extension(path) {
        "py" => vec![directory, "", "src"],
        "rs" => vec![directory, module(path)],
        _ => vec![directory, ""],
    };
    mentions(member).iter().flat_map(|mention| bases.iter().filter_map(|base| Target::of(base, mention))).collect()
}

/// The indices of a package's code files, under each path by which they can be run or imported.
struct Names<'a>(BTreeMap<&'a str, Vec<usize>>);

impl<'a> Names<'a> {
    fn of(published: &'a Contents) -> Self {
        let mut names: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (place, member) in published.members.iter().enumerate().filter(|(_, member)| can_run(member)) {
            let path = installed_path(&member.path);
            for name in [path, module(path)] {
                names.entry(name).or_default().push(place);
            }
        }
        // Node.js takes the package's own directory for its main module.
        let fields = published.fields();
        for main in fields.filter(|field| field.effect == Effect::EntryPoint && field.name == "main") {
            let places = names.get(main.value.as_str()).cloned().unwrap_or_default();
            names.entry("").or_default().extend(places);
        }
        Self(names)
    }

    fn find(&self, target: &Target) -> Vec<usize> {
        match target {
            Target::Name(name) => self.0.get(name.as_str()).cloned().unwrap_or_default(),
            Target::Prefix(start) => {
                let below = self.0.range(start.as_str()..).take_while(|(other, _)| other.starts_with(start));
                below.flat_map(|(_, places)| places).copied().collect()
            }
        }
    }
}

/// Returns whether a file is code that an installation could run. It only compiles the sources of a native extension.
fn can_run(member: &PackageFile) -> bool {
    let extension = extension(&member.path);
    member.is_code() && (extension == "rs" || !(is_compilable(&member.path) || HEADERS.contains(&extension)))
}

/// Returns the name under which a file is imported: `a/b` for both `a/b.js` and `a/b/__init__.py`.
fn module(path: &str) -> &str {
    if !MODULES.contains(&extension(path)) {
        return path;
    }
    let (directory, file) = path.rsplit_once('/').unwrap_or(("", path));
    // The name of a compiled Python module also has the interpreter and the platform.
    let split = if ["so", "pyd"].contains(&extension(path)) { file.split_once('.') } else { file.rsplit_once('.') };
    let stem = split.map_or(file, |(stem, _)| stem);
    if DIRECTORY_MODULES.contains(&stem) { directory } else { &path[..path.len() - file.len() + stem.len()] }
}

/// Splits a text into the words that could be paths.
fn paths(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_./*@".contains(c)).filter(|word| !word.is_empty())
}

fn is_only_dots(path: &str) -> bool {
    path.chars().all(|c| matches!(c, '.' | '/'))
}

/// Returns the paths that a file may load. In a file that does not parse, every word counts as one.
fn mentions(member: &PackageFile) -> BTreeSet<String> {
    let language = Language::of(&member.path, member.content());
    let is_python = language == Some(Language::Python) || extension(&member.path) == "pth";
    let Some(References { code, imports, strings, computes_imports, evaluates }) =
        language.and_then(|language| language.references(member.content()))
    else {
        let text = if member.content().contains(&0) { "".into() } else { String::from_utf8_lossy(member.content()) };
        let modules = paths(&text).filter(|_| is_python).flat_map(python_modules);
        return paths(&text).filter(|path| !is_only_dots(path)).map(str::to_owned).chain(modules).collect();
    };
    // In any other file, a word in a string is only text, such as a message, unless it is the name of a script.
    let runs_strings = computes_imports || evaluates || runs_other_code(&member.path, code.as_bytes());
    let named = strings.iter().flat_map(|string| paths(string)).filter(|path| !is_only_dots(path));
    let named = named.filter(|path| runs_strings || SCRIPTS.contains(&extension(path)));
    if is_python {
        // Other strings are left out, because each `setup.py` names its own package without importing it.
        let scripts = named.filter(|path| ["py", "sh"].contains(&extension(path))).map(str::to_owned);
        scripts.chain(imports.iter().flat_map(|name| python_modules(name))).collect()
    } else {
        named.map(str::to_owned).chain(imports.iter().cloned()).collect()
    }
}

/// Returns the paths of the modules that an import runs: `../a` and `../a/b` for `..a.b`.
fn python_modules(import: &str) -> Vec<String> {
    let name = import.trim_start_matches('.');
    let parents = "../".repeat((import.len() - name.len()).saturating_sub(1));
    let parts: Vec<_> = name.split('.').take_while(|part| !part.is_empty() && *part != "*").take(PARTS_MAX).collect();
    (1..=parts.len()).map(|count| format!("{parents}{}", parts[..count].join("/"))).collect()
}
