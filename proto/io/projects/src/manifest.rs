//! Whether a lock file stands for a manifest. Pure.

use serde_json::Value;

use crate::names::Family;

/// The packages that a manifest requires on every machine. `None` if it has no dependencies; empty if their names cannot be read.
pub(crate) fn required(file_name: &str, text: &str) -> Option<Vec<String>> {
    let has = |mark: &str| text.replace(char::is_whitespace, "").contains(mark).then(Vec::new);
    let (document, tables): (Option<Value>, &[&str]) = match file_name.to_ascii_lowercase().as_str() {
        "package.json" => (serde_json::from_str(text).ok(), &["/dependencies", "/devDependencies", "/optionalDependencies"]),
        "cargo.toml" => (toml::from_str(text).ok(), &["/dependencies", "/dev-dependencies", "/build-dependencies"]),
        "pyproject.toml" => (toml::from_str(text).ok(), &["/project/dependencies", "/tool/poetry/dependencies"]),
        "pipfile" => (toml::from_str(text).ok(), &["/packages", "/dev-packages"]),
        "setup.py" | "setup.cfg" => return has("install_requires"),
        _ => return has("dependencies{"),
    };
    let Some(document) = document else { return has("ependencies") };
    let names = tables.iter().filter_map(|table| document.pointer(table)).flat_map(|table| match table {
        Value::Object(members) => members.iter().map(|(name, how)| of_member(name, how)).collect(),
        Value::Array(lines) => lines.iter().map(|line| of_requirement(line.as_str()?)).collect(),
        _ => Vec::new(),
    });
    let names: Vec<_> = names.filter(|name| *name != Some("python")).collect();
    (!names.is_empty()).then(|| names.into_iter().flatten().map(str::to_owned).collect())
}

/// `None` for a dependency that a lock file may lack or call otherwise: a folder, an alias, one for some machines only.
fn of_member<'m>(name: &'m str, how: &Value) -> Option<&'m str> {
    let is_plain = how.as_str().is_some_and(|range| !range.contains([':', '/']))
        || how.as_object().is_some_and(|it| it.keys().all(|key| ["version", "features", "extras"].contains(&key.as_str())));
    is_plain.then_some(name)
}

fn of_requirement(line: &str) -> Option<&str> {
    line.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)).next().filter(|_| !line.contains(';'))
}

/// A text in the spelling in which names are compared.
pub(crate) fn comparable(family: Family, text: &str) -> String {
    if family == Family::Python { text.to_ascii_lowercase().replace(['_', '.'], "-") } else { text.to_owned() }
}

/// Whether a lock file has a name or path as a whole word. Both are [`comparable`].
pub(crate) fn mentions(lock: &str, word: &str) -> bool {
    let is_end = |next: Option<char>| next.is_none_or(|c| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    lock.match_indices(word).any(|(at, _)| is_end(lock[..at].chars().next_back()) && is_end(lock[at + word.len()..].chars().next()))
}
