//! Reads the changelog of a Python index. An entry has name, version, time, action and serial. Pure.

use std::collections::BTreeMap;

use quorate_proto::{FileName, Purl};
use quorate_registries::pypi::file_name::{Distribution, ProjectName};

use super::xmlrpc::{self, CallError, Value};
use crate::changes::listing::Change;

/// An entry of the changelog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The project, as the index spells it.
    pub name: String,
    /// The action, as the index describes it.
    pub action: String,
    /// The number of the entry. It only grows.
    pub serial: u64,
}

/// Reasons why an answer is not a changelog.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangelogError {
    /// The call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The answer has another structure.
    #[error("the changelog cannot be read: {0}")]
    Shape(&'static str),
}

/// Reads the answer to `changelog_last_serial`.
pub fn last_serial(bytes: &[u8]) -> Result<u64, ChangelogError> {
    match xmlrpc::answer(bytes)? {
        Value::Int(serial) => u64::try_from(serial).map_err(|_| ChangelogError::Shape("a serial is negative")),
        _ => Err(ChangelogError::Shape("the last serial is not a number")),
    }
}

/// Reads the answer to `changelog_since_serial`.
pub fn entries(bytes: &[u8]) -> Result<Vec<Entry>, ChangelogError> {
    let Value::List(rows) = xmlrpc::answer(bytes)? else { return Err(ChangelogError::Shape("the answer is not a list")) };
    rows.into_iter().map(entry).collect()
}

/// Reads the same answer, but skips damaged entries. Returns the others, and the number of skipped ones.
pub(super) fn readable_entries(bytes: &[u8]) -> Result<(Vec<Entry>, usize), ChangelogError> {
    entries(bytes).map(|entries| (entries, 0)).or_else(|error| {
        let rows = xmlrpc::rows(bytes).ok_or(error)?;
        let count = rows.len();
        let entries: Vec<_> = rows.into_iter().filter_map(|row| entry(row?).ok()).collect();
        let skipped = count - entries.len();
        Ok((entries, skipped))
    })
}

fn entry(row: Value) -> Result<Entry, ChangelogError> {
    let Value::List(fields) = row else { return Err(ChangelogError::Shape("an entry is not a list")) };
    let fields: [Value; 5] = fields.try_into().map_err(|_| ChangelogError::Shape("an entry does not have five fields"))?;
    let [Value::Text(name), Value::Text(_) | Value::Nil, Value::Int(_), Value::Text(action), Value::Int(serial)] = fields else {
        return Err(ChangelogError::Shape("an entry has fields of the wrong type"));
    };
    let serial = u64::try_from(serial).map_err(|_| ChangelogError::Shape("a serial is negative"))?;
    Ok(Entry { name, action, serial })
}

/// The projects with new files, and the names and versions of these files.
///
/// Other changes of a project publish nothing and are skipped.
pub fn changes(entries: &[Entry]) -> Vec<Change> {
    let mut changes: BTreeMap<Purl, Change> = BTreeMap::new();
    for entry in entries {
        let Some((package, file)) = added(entry) else { continue };
        let change = changes.entry(package.clone()).or_insert(Change { package, versions: [].into(), files: [].into(), serial: None });
        change.serial = change.serial.max(Some(entry.serial));
        if let Some(distribution) = Distribution::parse(&file) {
            change.versions.insert(distribution.version.to_string());
            change.files.insert(file);
        }
    }
    changes.into_values().collect()
}

/// Reads an action such as `add py3 file demo-1.0-py3-none-any.whl`.
fn added(entry: &Entry) -> Option<(Purl, FileName)> {
    let (_, file) = entry.action.strip_prefix("add ")?.split_once("file ")?;
    let name: ProjectName = entry.name.parse().ok()?;
    Some((format!("pkg:pypi/{name}").parse().ok()?, file.trim().parse().ok()?))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn row(name: &str, action: &str, serial: u64) -> String {
        format!(
            "<value><array><data><value><string>{name}</string></value><value><nil/></value><value><int>1</int></value><value><string>{action}</string></value><value><int>{serial}</int></value></data></array></value>"
        )
    }

    fn response(rows: &str) -> String {
        format!("<methodResponse><params><param><value><array><data>{rows}</data></array></value></param></params></methodResponse>")
    }

    #[test]
    fn one_damaged_entry_leaves_the_others_readable() {
        let nested = "<a>".repeat(40);
        for (action, serials) in [
            ("\u{8} &#8; <![CDATA[\u{0}]]>", &[1, 2, 3][..]),
            ("]]>", &[1, 3]),
            ("a & b", &[1, 3]),
            ("<!--", &[1, 3]),
            ("</string></value><value><string>", &[1, 3]),
            (&nested, &[1, 3]),
        ] {
            let text = response(&[row("a", "create", 1), row("b", action, 2), row("c", "create", 3)].concat());
            let (entries, skipped) = readable_entries(text.as_bytes()).unwrap();
            assert_eq!(entries.iter().map(|entry| entry.serial).collect::<Vec<_>>(), serials, "{action}");
            assert_eq!(skipped, 3 - serials.len());
            assert!(readable_entries(&text.as_bytes()[..text.len() - 30]).is_err(), "a truncated answer");
        }
    }

    #[test]
    fn added_files_name_their_project_and_version() {
        let rows = row("Demo", "create", 4)
            + &row("Demo", "new release", 5)
            + &row("Demo", "add source file demo-1.0.tar.gz", 6)
            + &row("Demo", "add py3 file demo-1.0-py3-none-any.whl", 7)
            + &row("demo", "add py2.7 file demo-0.9-py2.7.egg", 8)
            + &row("gone", "remove release", 9);
        let text = response(&rows);
        let entries = entries(text.as_bytes()).unwrap();
        assert_eq!(entries.len(), 6);
        let changes = changes(&entries);
        let files = ["demo-1.0.tar.gz", "demo-1.0-py3-none-any.whl"].map(|file| file.parse().unwrap()).into();
        assert_eq!(
            changes,
            [Change { package: "pkg:pypi/demo".parse().unwrap(), versions: ["1.0".to_owned()].into(), files, serial: Some(8) }]
        );
        assert!(matches!(super::entries(text.replace("<int>6</int>", "<int>-6</int>").as_bytes()), Err(ChangelogError::Shape(_))));
    }
}
