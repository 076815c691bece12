//! Withholds the names of every `[[private]]` table in reach from public services, even if that table's settings do not apply.
//!
//! Such a table may be a pull request's, so it can only stop a lookup. It never lets a package pass, and its registry is not contacted.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use serde::Deserialize;

use super::{Company, FILE, Keys, ProjectState, nearest_path, parse, read_file};

/// The part of a settings file that counts even if the file does not apply.
#[derive(Deserialize)]
struct Tables {
    #[serde(default)]
    private: PrivateScopes,
}

/// Adds the names from the settings files in reach of `paths` and of the current directory to `scopes`. Returns notes for the user.
pub fn add<'p>(scopes: &mut PrivateScopes, paths: impl IntoIterator<Item = &'p Path>) -> anyhow::Result<Vec<String>> {
    let mut notes = Vec::new();
    let applied = Path::new(".").join(nearest_path()).parent().and_then(|directory| directory.canonicalize().ok());
    for (directory, shown) in directories(paths)? {
        for name in file_names(&directory) {
            let file = shown.join(&name).display().to_string();
            if name != FILE {
                notes.push(format!("the settings in `{file}` do not apply, because the file must be named `{FILE}`"));
            }
            let text = read_file(directory.join(&name), None)?;
            if name == FILE && applied.as_ref() != Some(&directory) {
                notes.push(format!(
                    "the settings in `{file}` do not apply, because a scan uses the nearest `{FILE}` in or above the current directory"
                ));
            }
            // A mistake in a file that does not apply matters only if it may hide a private name.
            if text.lines().any(|line| line.trim_start().starts_with("packages")) {
                parse::<Keys>(&text).with_context(|| format!("reading the private packages in `{file}`"))?;
            }
            if text.contains("private") {
                let tables: Tables = parse(&text).with_context(|| format!("reading the private packages in `{file}`"))?;
                scopes.withhold(tables.private, &reason(&file));
            }
        }
    }
    scopes.withhold(Company::read(ProjectState::Ignored)?.private, "was not looked up, because your own settings list it as private");
    Ok(notes)
}

fn reason(file: &str) -> String {
    format!(
        "was not looked up, because a [[private]] table in {file} lists it. That table does not apply to this scan. Run the scan in \
         that file's directory and without --no-config. With --since, merge the table first"
    )
}

/// Returns the directories of `paths`, the current one, and their parents, each with the path to show for it.
///
/// The parents end at the repository's root. Outside a repository, as in a container build, all parents count.
fn directories<'p>(paths: impl IntoIterator<Item = &'p Path>) -> anyhow::Result<BTreeMap<PathBuf, PathBuf>> {
    let current = Path::new(".").canonicalize().context("finding the current directory")?;
    let mut found = BTreeMap::new();
    for path in paths.into_iter().chain([Path::new(".")]) {
        let path = Path::new(".").join(path);
        let directory = if path.is_dir() { Some(path.as_path()) } else { path.parent() };
        let Some(start) = directory.and_then(|directory| directory.canonicalize().ok()) else { continue };
        let root = start.ancestors().find(|directory| directory.join(".git").exists());
        for directory in start.ancestors().take_while(|directory| root.is_none_or(|root| directory.starts_with(root))) {
            let shown = directory.strip_prefix(root.unwrap_or(&current)).unwrap_or(directory);
            found.insert(directory.to_owned(), shown.to_owned());
        }
    }
    Ok(found)
}

/// Returns the names of the settings file in `directory` and of its misspellings, such as `Quorate.toml` and `.quorate.toml`.
fn file_names(directory: &Path) -> Vec<String> {
    let listed = std::fs::read_dir(directory).into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<_> = listed.filter(|name| name != FILE && name.trim_start_matches('.').eq_ignore_ascii_case(FILE)).collect();
    names.sort();
    names.insert(0, FILE.to_owned());
    names.retain(|name| directory.join(name).is_file());
    names
}
