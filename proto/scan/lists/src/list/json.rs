//! Lists in JSON: OSV records wherever an API puts them, reports of `quorate audit`, and the arrays and maps of vendors.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::ensure;
use quorate_proto::version::Versions;
use quorate_report::{Outcome, Row};
use serde_json::Value;
use serde_json::value::RawValue;

use super::osv::Record;
use super::table::{Columns, place};
use super::{List, Named, action, line, registry};

/// Most arrays and objects around a record.
const DEPTH_MAX: usize = 8;

/// Members that hold records or packages.
const HOLDERS: [&str; 9] =
    ["vulns", "results", "vulnerabilities", "advisories", "packages", "data", "items", "compromisedPackages", "iocs"];

/// Members by which a dependency file is known.
const OF_DEPENDENCY_FILES: [&str; 8] =
    ["lockfileVersion", "bomFormat", "spdxVersion", "@graph", "_meta", "predicate", "sbom", "dependencies"];

type Members<'t> = BTreeMap<String, &'t RawValue>;

struct Reader<'a> {
    list: &'a mut List,
    path: &'a Path,
    text: &'a str,
    /// The last offset whose line was counted, and that line.
    counted: (usize, usize),
}

pub(super) fn is_json(text: &str) -> bool {
    let mut signs = text.chars().filter(|c| !c.is_whitespace());
    matches!((signs.next(), signs.next()), (Some('{'), _) | (Some('['), Some('{' | '"' | ']')))
}

/// Reads one value, or one in each line. Returns `false` for a dependency file, of which it reads nothing.
pub(super) fn read(list: &mut List, path: &Path, text: &str) -> anyhow::Result<bool> {
    // Most files of a database are one record.
    if let Some(record) = serde_json::from_str::<Record>(text).ok().filter(|record| record.is_one() && text.trim_start().starts_with('{')) {
        record.add_to(list, path, 1);
        return Ok(true);
    }
    let members = serde_json::from_str::<Members<'_>>(text).unwrap_or_default();
    if quorate_projects::is_dependency_file(path) || OF_DEPENDENCY_FILES.iter().any(|key| members.contains_key(*key)) {
        return Ok(false);
    }
    let mut reader = Reader { list, path, text, counted: (0, 1) };
    for value in serde_json::Deserializer::from_str(text).into_iter() {
        reader.value(value?, 0)?;
    }
    Ok(true)
}

impl Reader<'_> {
    fn value(&mut self, value: &RawValue, depth: usize) -> anyhow::Result<()> {
        ensure!(depth < DEPTH_MAX, "it is nested too deeply; at most {DEPTH_MAX} levels are read");
        let (text, line) = (value.get(), self.line(value));
        let read = match text.as_bytes() {
            [b'[', ..] => return serde_json::from_str::<Vec<_>>(text)?.into_iter().try_for_each(|value| self.value(value, depth + 1)),
            [b'{', ..] => self.object(text, line, depth)?,
            [b'"', ..] => line::read(self.list, &serde_json::from_str::<String>(text)?, &place(self.path, line)),
            b"null" => Ok(()),
            _ => Err("it is neither a package nor a record".to_owned()),
        };
        if let Err(reason) = read {
            self.list.not_read(self.path, line, &reason);
        }
        self.list.check_size()
    }

    /// The inner error is about this object alone.
    fn object(&mut self, text: &str, line: usize, depth: usize) -> anyhow::Result<Result<(), String>> {
        let record = serde_json::from_str::<Record>(text);
        if let Some(record) = record.as_ref().ok().filter(|record| record.is_one()) {
            record.add_to(self.list, self.path, line);
            return Ok(Ok(()));
        }
        let members: Members<'_> = serde_json::from_str(text)?;
        let is_set = |key: &str| members.get(key).is_some_and(|value| !["null", "\"\""].contains(&value.get()));
        let held: Vec<_> = HOLDERS.iter().filter_map(|key| members.get(*key)).filter(|value| value.get().starts_with(['[', '{'])).collect();
        Ok(match (record, serde_json::from_str::<Row>(text)) {
            (Err(error), _) if members.contains_key("affected") => Err(format!("it is not a valid OSV record: {error}")),
            _ if is_set("withdrawn_at") => {
                self.list.withdrawn += 1;
                Ok(())
            }
            // A row of an audit.
            (_, Ok(row)) if row.outcome == Outcome::Violated => line::read(self.list, &row.package, &place(self.path, line)),
            (_, Ok(_)) => Ok(()),
            _ if held.is_empty() => self.vendors(&members, line, depth)?,
            _ => {
                held.into_iter().try_for_each(|value| self.value(value, depth + 1))?;
                if is_set("next_page_token") { Err("the answer has further pages: add them".to_owned()) } else { Ok(()) }
            }
        })
    }

    /// An object with the members of a table's row, or a map from names to versions.
    fn vendors(&mut self, members: &Members<'_>, line: usize, depth: usize) -> anyhow::Result<Result<(), String>> {
        let mut cells = BTreeMap::new();
        for (key, value) in members.iter().filter(|_| members.len() <= 64) {
            match serde_json::from_str(value.get())? {
                Value::Object(package) if key == "package" => cells.extend(package.iter().map(|(key, value)| (key.clone(), cell(value)))),
                value => drop(cells.insert(key.clone(), cell(&value))),
            }
        }
        let (headers, cells): (Vec<_>, Vec<_>) = cells.into_iter().unzip();
        // In a map, the value of a package called `module` is a version.
        if let Some(columns) = Columns::of(&headers).filter(|columns| columns.has_name_in(&cells)) {
            return Ok(columns.read(self.list, &cells, &place(self.path, line)));
        }
        let mut members: Vec<_> = members.iter().collect();
        members.sort_by_key(|(_, value)| value.get().as_ptr());
        for (name, value) in members {
            let (line, first) = (self.line(value), self.list.named.len());
            let parsed = serde_json::from_str(value.get())?;
            let meanings = line::meanings(name, &place(self.path, line));
            let is_action = meanings.iter().flatten().any(Named::is_action);
            let versions = versions_in(&parsed).or_else(|| action::references(&cell(&parsed)).filter(|_| is_action));
            match (versions, meanings, registry(name)) {
                (Some(versions), Some(meanings), _) => {
                    self.list
                        .named
                        .extend(meanings.into_iter().flat_map(|named| Named { versions: Some(versions.clone()), ..named }.each()));
                }
                // `{"npm": […], "pypi": […]}`
                (None, _, Ok(registry)) => {
                    self.value(value, depth + 1)?;
                    self.list.named[first..].iter_mut().for_each(|named| _ = named.registry.get_or_insert_with(|| registry.clone()));
                }
                _ => self.list.not_read(self.path, line, "it is not a package with its versions"),
            }
        }
        Ok(Ok(()))
    }

    /// The line in which a value begins. Counting goes on from the last value, because most come in order.
    fn line(&mut self, value: &RawValue) -> usize {
        let ((last, line), at) = (self.counted, value.get().as_ptr().addr() - self.text.as_ptr().addr());
        let between = self.text[last.min(at)..last.max(at)].matches('\n').count();
        self.counted = (at, if at < last { line - between } else { line + between });
        self.counted.1
    }
}

/// A value as a cell of a table would have it.
fn cell(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(cell).collect::<Vec<_>>().join(" || "),
        Value::Null | Value::Object(_) => String::new(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// The versions of a name in a map. `null` and an empty array stand for all.
fn versions_in(value: &Value) -> Option<Versions> {
    match value {
        Value::Object(members) => versions_in(members.iter().find(|(key, _)| key.to_lowercase().contains("vers"))?.1),
        Value::Null => Some(Versions::Any),
        Value::Array(values) if values.is_empty() => Some(Versions::Any),
        Value::String(_) | Value::Array(_) => line::versions(&cell(value)),
        Value::Bool(_) | Value::Number(_) => None,
    }
}
