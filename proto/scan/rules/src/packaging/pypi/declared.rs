//! Decides whether the committed manifests declare a published dependency, entry point or setting.
//!
//! The answer is [`Declared::Yes`] only if a manifest states the field literally. If code such as `setup.py` computes the metadata, a
//! matching string in that code or in a requirements file gives [`Declared::Derivable`].

use std::collections::HashSet;

use quorate_proto::account::Effect;
use toml::{Table, Value};

use super::requirement::{Requirement, is_name_character};
use super::setup_cfg::{self, ConfigOption};
use super::setup_py::{Arguments, Candidate, SetupCall};
use super::{normal_name, settings};
use crate::contents::file_kinds::extension;
use crate::contents::{Declarations, Declared, Field, Manifests};

/// The keys of `[project]` that hold requirements. Hatch's metadata hooks use the same keys.
const DEPENDENCY_KEYS: [&str; 2] = ["dependencies", "optional-dependencies"];
/// The paths that maturin adjusts when it moves `pyproject.toml` to the top of a source distribution.
const ADJUSTED_BY_MATURIN: [&str; 2] = ["tool.maturin.manifest-path = ", "tool.maturin.python-source = "];
/// The character that replaces a format field such as `{name}` or `%s`, whose value is not known without running `setup.py`.
const PLACEHOLDER: char = '\0';

/// What the committed `pyproject.toml`, `setup.cfg`, `setup.py` and requirements files declare.
#[derive(Debug)]
pub(super) struct Committed {
    dependencies: Dependencies,
    entry_points: EntryPoints,
    /// The settings of `pyproject.toml` and `setup.cfg`, in the form of the fields that the published files have.
    settings: HashSet<String>,
    uses_maturin: bool,
}

#[derive(Debug)]
struct Dependencies {
    stated: Vec<Requirement>,
    /// The requirements that a build script could compute.
    derivable: Vec<Requirement>,
}

/// The entry points of all groups, each as its name and its [`target`].
#[derive(Debug)]
struct EntryPoints {
    stated: HashSet<(String, String)>,
    /// The entry points that `setup.py` could compute, with a [`PLACEHOLDER`] for each unknown part.
    templates: Vec<(String, String)>,
}

/// The parsed manifests.
struct Parsed<'a> {
    source: &'a Manifests,
    /// Empty if the file is missing or is not TOML.
    pyproject: Value,
    options: Vec<ConfigOption<'a>>,
}

impl Committed {
    pub(super) fn of(source: &Manifests) -> Self {
        let text = source.text("pyproject.toml");
        let table = settings::pyproject(text).unwrap_or_default();
        let options = setup_cfg::parse(source.text("setup.cfg"));
        let settings = [settings::of_pyproject(&table), settings::of_setup_cfg(&options)].into_iter().flatten().collect();
        let pyproject = Value::Table(table);
        let uses_maturin = lookup(&pyproject, &["build-system", "build-backend"]).and_then(Value::as_str) == Some("maturin");
        // A lone carriage return is not TOML, but the conversion of line endings hides one that stands before another.
        let pyproject = if text.contains("\r\r\n") { Value::Table(Table::new()) } else { pyproject };
        let parsed = Parsed { source, pyproject, options };
        let script = SetupCall::read(source.text("setup.py"));
        let dependencies = Dependencies::of(&parsed, &script.requirements);
        Self { dependencies, entry_points: EntryPoints::of(&parsed, &script.entry_points), settings, uses_maturin }
    }
}

impl Declarations for Committed {
    fn declares(&self, field: &Field) -> Declared {
        match field.effect {
            Effect::Dependency => self.dependencies.declares(field),
            Effect::EntryPoint => self.entry_points.declares(field),
            _ if self.settings.contains(&field.name) => Declared::Yes,
            _ if self.uses_maturin && ADJUSTED_BY_MATURIN.iter().any(|key| field.name.starts_with(key)) => Declared::Derivable,
            _ => Declared::No,
        }
    }
}

impl Dependencies {
    fn of(Parsed { source, pyproject, options }: &Parsed<'_>, script: &Arguments) -> Self {
        let mut stated = requirements(DEPENDENCY_KEYS.iter().flat_map(|key| strings(pyproject, &["project", key])));
        let mut derivable = Vec::new();
        let dynamic = strings(pyproject, &["project", "dynamic"]);
        let is_dynamic = DEPENDENCY_KEYS.iter().any(|key| dynamic.contains(key));
        if is_dynamic || lookup(pyproject, &["project", "dependencies"]).is_none() {
            let mut of_backend = backend_requirements(source, pyproject);
            of_backend.extend(setup_cfg_requirements(source, options));
            of_backend.extend(requirements(script.literals.iter().map(String::as_str)));
            let has_plugin = lookup(pyproject, &["tool", "hatch", "metadata", "hooks", "custom"]).is_some()
                || strings(pyproject, &["build-system", "build-backend"]) == ["pbr.build"];
            if script.is_computed || has_plugin || (is_dynamic && of_backend.is_empty()) {
                derivable = candidate_requirements(source, &script.candidates);
            }
            stated.append(&mut of_backend);
        }
        Self { stated, derivable }
    }

    /// If the field has a URL, the manifests must give the same URL.
    fn declares(&self, field: &Field) -> Declared {
        let url = field.value.trim_end_matches(';');
        // Release tools replace a path or a URL with a version from the index, because PyPI rejects URLs.
        let is_derived = |one: &Requirement| one.name == field.name && (one.url == url || url.is_empty());
        if self.stated.iter().any(|one| one.name == field.name && one.url == url) {
            Declared::Yes
        } else if self.stated.iter().chain(&self.derivable).any(is_derived) {
            Declared::Derivable
        } else {
            Declared::No
        }
    }
}

impl EntryPoints {
    fn of(Parsed { source, pyproject, options }: &Parsed<'_>, script: &Arguments) -> Self {
        let pair = |line: &str| line.split_once('=').map(|(name, value)| (name.trim().to_owned(), target(value)));
        let texts = [pyproject_entry_points(source, pyproject), setup_cfg_entry_points(source, options)];
        let stated = texts.iter().flatten().chain(&script.literals).flat_map(|text| text.lines()).filter_map(pair).collect();
        let templates = script.candidates.iter().flat_map(|candidate| candidate.text.lines()).map(with_placeholders);
        let templates = templates.filter(|template| template.trim() != "=").filter_map(|template| pair(&template)).collect();
        Self { stated, templates }
    }

    fn declares(&self, field: &Field) -> Declared {
        let wanted = (field.name.clone(), target(&field.value));
        // If the text on one side of the `=` is empty, the script probably concatenates it at run time, so it matches anything.
        let fits = |part: &str, text: &str| part.is_empty() || fits_template(part, text);
        if self.stated.contains(&wanted) {
            Declared::Yes
        } else if self.templates.iter().any(|(name, value)| fits(name, &wanted.0) && fits(value, &wanted.1)) {
            Declared::Derivable
        } else {
            Declared::No
        }
    }
}

fn lookup<'a>(value: &'a Value, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value, |outer, key| outer.get(*key))
}

fn entries<'a>(value: &'a Value, path: &[&str]) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    lookup(value, path).and_then(Value::as_table).into_iter().flatten()
}

/// Returns all string values in the TOML item at the key path `path`, including nested values. The keys of tables are left out.
fn strings<'a>(value: &'a Value, path: &[&str]) -> Vec<&'a str> {
    match lookup(value, path) {
        Some(Value::String(text)) => vec![text],
        Some(Value::Array(items)) => items.iter().flat_map(|item| strings(item, &[])).collect(),
        Some(Value::Table(table)) => table.values().flat_map(|item| strings(item, &[])).collect(),
        _ => Vec::new(),
    }
}

fn file<'a>(source: &'a Manifests, path: &str) -> &'a str {
    source.text(path.trim_start_matches("./"))
}

fn requirements<'a>(texts: impl IntoIterator<Item = &'a str>) -> Vec<Requirement> {
    texts.into_iter().flat_map(Requirement::parse_lines).collect()
}

/// Returns the requirements in the `[tool.*]` tables of build backends, and in the requirements files that those tables refer to.
fn backend_requirements(source: &Manifests, pyproject: &Value) -> Vec<Requirement> {
    let mut texts = Vec::new();
    let mut paths = Vec::new();
    for key in ["requires", "requires-extra", "dev-requires"] {
        texts.extend(strings(pyproject, &["tool", "flit", "metadata", key]));
    }
    for key in DEPENDENCY_KEYS {
        paths.extend(strings(pyproject, &["tool", "setuptools", "dynamic", key]));
    }
    for (name, hook) in entries(pyproject, &["tool", "hatch", "metadata", "hooks"]) {
        if name == "requirements_txt" {
            paths.extend(strings(hook, &[]));
        } else {
            texts.extend(DEPENDENCY_KEYS.iter().flat_map(|key| strings(hook, &[key])));
        }
    }
    let mut found = requirements(texts.into_iter().chain(paths.into_iter().map(|path| file(source, path))));
    for (name, value) in entries(pyproject, &["tool", "poetry", "dependencies"]).filter(|(name, _)| *name != "python") {
        let constraints = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        found.extend(constraints.iter().map(|constraint| Requirement { name: normal_name(name), url: poetry_url(constraint) }));
    }
    found
}

/// Returns the URL that Poetry writes into the metadata for a git or URL dependency. Empty for a dependency from the package index.
fn poetry_url(constraint: &Value) -> String {
    let text = |key: &str| constraint.get(key).and_then(Value::as_str);
    let Some(repository) = text("git") else { return text("url").unwrap_or_default().to_owned() };
    let reference = ["branch", "tag", "rev"].into_iter().find_map(text).map_or_default(|name| format!("@{name}"));
    let directory = text("subdirectory").map_or_default(|path| format!("#subdirectory={path}"));
    format!("git+{repository}{reference}{directory}")
}

fn setup_cfg_requirements(source: &Manifests, options: &[ConfigOption<'_>]) -> Vec<Requirement> {
    let mut texts = Vec::new();
    for option in options {
        let is_required = option.is("options", "install_requires") || option.is("metadata", "requires_dist");
        if is_required || option.section == "options.extras_require" {
            match option.files() {
                Some(paths) => texts.extend(paths.into_iter().map(|path| file(source, path))),
                None => texts.extend(option.items(';')),
            }
        } else if option.section == "extras" {
            // pbr separates a requirement from its environment marker with a colon.
            texts.extend(option.lines.iter().filter_map(|line| line.split(':').next()));
        }
    }
    requirements(texts)
}

/// Returns the requirements that a build script could compute from the string literals in `setup.py` and from requirements files.
fn candidate_requirements(source: &Manifests, candidates: &[Candidate]) -> Vec<Requirement> {
    let mut texts = Vec::new();
    for candidate in candidates {
        let lines = candidate.text.lines().filter_map(|line| line.split(['{', '%']).next());
        // Any word parses as a requirement, so a bare name counts only if it is an item of a collection or is assigned to a variable.
        texts.extend(lines.filter(|line| candidate.is_item || !line.trim().chars().all(is_name_character)));
    }
    for (_, text) in source.own.iter().filter(|(path, _)| matches!(extension(path), "txt" | "in")) {
        texts.push(text);
        texts.extend(text.lines().filter_map(|line| line.split_once("#egg=")?.1.split('&').next()));
    }
    requirements(texts)
}

/// The entry points of `pyproject.toml`, as lines of `entry_points.txt`.
fn pyproject_entry_points(source: &Manifests, pyproject: &Value) -> Vec<String> {
    const GROUPS: [&[&str]; 4] =
        [&["project", "scripts"], &["project", "gui-scripts"], &["tool", "poetry", "scripts"], &["tool", "flit", "scripts"]];
    const TABLES_OF_GROUPS: [&[&str]; 3] = [&["project", "entry-points"], &["tool", "poetry", "plugins"], &["tool", "flit", "entrypoints"]];
    let named = TABLES_OF_GROUPS.iter().flat_map(|path| entries(pyproject, path)).map(|(_, group)| group);
    let groups = GROUPS.iter().filter_map(|path| lookup(pyproject, path)).chain(named);
    let lines = groups.flat_map(|group| entries(group, &[])).filter_map(|(name, value)| {
        let target = value.get("callable").or_else(|| value.get("reference")).unwrap_or(value).as_str()?;
        Some(format!("{name} = {target}"))
    });
    let paths = strings(pyproject, &["tool", "setuptools", "dynamic", "entry-points"]);
    lines.chain(paths.into_iter().map(|path| file(source, path).to_owned())).collect()
}

fn setup_cfg_entry_points(source: &Manifests, options: &[ConfigOption<'_>]) -> Vec<String> {
    let mut texts = Vec::new();
    for option in options {
        if matches!(option.section, "options.entry_points" | "entry_points") {
            texts.extend(option.items(','));
        } else if option.is("options", "entry_points") {
            texts.extend(option.files().into_iter().flatten().map(|path| file(source, path)));
        }
    }
    texts.into_iter().map(str::to_owned).collect()
}

/// Returns the `module:object` part of an entry point. Extras and spaces are removed, because build backends write them differently.
fn target(value: &str) -> String {
    let is_extras = |rest: &str| rest.chars().all(|c| is_name_character(c) || ", ]".contains(c));
    let reference = value.split_once('[').filter(|(_, rest)| is_extras(rest)).map_or(value, |(reference, _)| reference);
    reference.split(':').map(str::trim).collect::<Vec<_>>().join(":")
}

/// Replaces each `{name}`, `%s` and `%(name)s` with [`PLACEHOLDER`].
fn with_placeholders(template: &str) -> String {
    let mut result = String::new();
    let mut characters = template.chars();
    while let Some(character) = characters.next() {
        match character {
            '{' => _ = characters.find(|next| *next == '}'),
            '%' if characters.as_str().starts_with('(') => _ = characters.find(|next| *next == ')').and_then(|_| characters.next()),
            '%' => _ = characters.next(),
            _ => {}
        }
        result.push(if matches!(character, '{' | '%') { PLACEHOLDER } else { character });
    }
    result
}

/// Whether filling the placeholders of a template can give `text`.
fn fits_template(template: &str, text: &str) -> bool {
    let mut parts = template.split(PLACEHOLDER);
    let Some(rest) = parts.next().and_then(|first| text.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)).is_some_and(|rest| rest.ends_with(last))
}

#[cfg(test)]
mod tests;
