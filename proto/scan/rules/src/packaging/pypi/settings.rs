//! Turns `pyproject.toml` and `setup.cfg` into lists of settings that do not depend on the layout of the file.
//!
//! Some build backends rewrite these files when they build a source distribution, so the published files cannot be compared with the
//! committed files as text.

use quorate_proto::Digest;
use quorate_proto::account::Effect;
use toml::{Table, Value};

use super::requirement::is_name_character;
use super::setup_cfg::{self, ConfigOption};
use crate::contents::Field;

/// Maximum number of settings that are compared one by one, because each becomes a field that the other rules search.
const SETTINGS_MAX: usize = 4096;
/// Maximum length of a key, in bytes. Each value repeats its key, so a longer key is replaced by its digest.
const KEY_BYTES_MAX: usize = 256;
/// The keys under which build backends write the version of the release.
const VERSION_KEYS: [&str; 6] = [
    "project.version",
    "tool.poetry.version",
    "[metadata] version",
    "[egg_info] tag_build",
    "[egg_info] tag_date",
    "[egg_info] tag_svn_revision",
];
/// Settings that build backends add to the published file, and that cause no code to run.
const ADDED_BY_BACKENDS: [&str; 2] = ["tool = {}", "tool.poetry-dynamic-versioning.enable = false"];
/// The arrays in which the order has no meaning.
const UNORDERED: [&str; 4] = ["build-system.requires", "project.classifiers", "project.dependencies", "project.dynamic"];

/// Returns one field for each setting of a published manifest.
///
/// If the file cannot be parsed or has too many settings, returns a single field with the file's digest, which always counts as undeclared.
pub(super) fn fields(path: &str, text: &str) -> Vec<Field> {
    let settings =
        if path == "setup.cfg" { Some(of_setup_cfg(&setup_cfg::parse(text))) } else { pyproject(text).as_ref().map(of_pyproject) };
    let Some(settings) = settings.filter(|settings| settings.len() <= SETTINGS_MAX) else {
        return vec![Field::new(Effect::ChangedCode, &format!("content {}", Digest::of(text.as_bytes()).to_hex()), "")];
    };
    settings.iter().filter(|setting| !is_added_by_backend(setting)).map(|setting| Field::new(Effect::ChangedCode, setting, "")).collect()
}

fn is_added_by_backend(setting: &str) -> bool {
    let is_version = |value: &str| value.trim_matches('"').chars().all(|c| is_name_character(c) || "+!".contains(c));
    ADDED_BY_BACKENDS.contains(&setting)
        || setting.split_once(" = ").is_some_and(|(key, value)| VERSION_KEYS.contains(&key) && is_version(value))
}

/// Flattens a `setup.cfg` into strings of the form `[section] key = line`, one for each line of each value.
pub(super) fn of_setup_cfg(options: &[ConfigOption<'_>]) -> Vec<String> {
    let mut settings = Vec::new();
    // Limit the number of options and the length of their names, because every setting gets its own copy of the section and the key.
    for option in options.iter().take(SETTINGS_MAX + 1) {
        let key = format!("[{}] {}", bounded(option.section), bounded(&option.key));
        let lines = option.lines.iter().filter(|line| !line.is_empty() || option.lines.len() == 1);
        settings.extend(lines.map(|line| format!("{key} = {line}")));
    }
    settings
}

/// Parses a `pyproject.toml`. Line endings are converted first, so that they do not change a string of several lines.
pub(super) fn pyproject(text: &str) -> Option<Table> {
    toml::from_str(&text.replace("\r\n", "\n")).ok()
}

/// Flattens a `pyproject.toml` into strings of the form `a.b = value`, one for each scalar value.
pub(super) fn of_pyproject(table: &Table) -> Vec<String> {
    let mut settings = Vec::new();
    for (key, value) in table {
        flatten(&quoted(key), value, &mut settings);
    }
    settings
}

fn flatten(key: &str, value: &Value, settings: &mut Vec<String>) {
    let key = bounded(key);
    match value {
        // An empty table can be enough to enable a build hook.
        Value::Table(table) if table.is_empty() => settings.push(format!("{key} = {{}}")),
        Value::Table(table) => table.iter().for_each(|(name, inner)| flatten(&format!("{key}.{}", quoted(name)), inner, settings)),
        Value::Array(items) if UNORDERED.contains(&key.as_str()) || key.starts_with("project.optional-dependencies.") => {
            for item in items {
                flatten(&key, item, settings);
            }
        }
        Value::Array(items) if items.is_empty() => settings.push(format!("{key} = []")),
        Value::Array(items) => items.iter().enumerate().for_each(|(index, item)| flatten(&format!("{key}[{index}]"), item, settings)),
        Value::String(text) => settings.push(format!("{key} = {text:?}")),
        scalar => settings.push(format!("{key} = {scalar}")),
    }
}

/// Quotes a key unless TOML allows it bare, so that a key with a dot differs from a nested table.
fn quoted(key: &str) -> String {
    let is_bare = !key.is_empty() && key.chars().all(|c| is_name_character(c) && c != '.');
    if is_bare { key.to_owned() } else { format!("{key:?}") }
}

fn bounded(key: &str) -> String {
    if key.len() <= KEY_BYTES_MAX { key.to_owned() } else { format!("<{}>", Digest::of(key.as_bytes()).to_hex()) }
}
