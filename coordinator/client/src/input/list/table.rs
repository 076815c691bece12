//! Lists in a text: tables with a header, as CSV or in Markdown, and pasted lines.

use std::path::Path;
use std::sync::Arc;

use quorate_proto::version::Versions;

use super::{List, Named, line};

/// Lines at the top among which a header is looked for.
const HEAD_LINES_MAX: usize = 20;

/// Headers of the column with the package, the most certain first.
const NAMES: [&str; 15] = [
    "purl",
    "packageurl",
    "packagename",
    "package",
    "packages",
    "pkg",
    "npmpackage",
    "pypipackage",
    "library",
    "module",
    "crate",
    "component",
    "dependency",
    "artifact",
    "name",
];
const REGISTRIES: [&str; 8] = ["ecosystem", "registry", "packagetype", "packagemanager", "manager", "platform", "language", "type"];
const IDS: [&str; 6] = ["advisory", "advisoryid", "osvid", "ghsaid", "cve", "id"];

/// The places of the cells that matter. Each row of a table, and each object of a JSON list, has the same.
pub(super) struct Columns {
    name: usize,
    version: Option<usize>,
    namespace: Option<usize>,
    registry: Option<usize>,
    id: Option<usize>,
    digests: Vec<usize>,
    count: usize,
}

impl Columns {
    /// `None` if no header is that of a package.
    pub(super) fn of(headers: &[impl AsRef<str>]) -> Option<Self> {
        let key = |header: &str| {
            let letters: String = header.replace("(s)", "").chars().filter(char::is_ascii_alphanumeric).collect();
            ["affected", "compromised", "malicious", "vulnerable"].iter().fold(letters.to_lowercase(), |key, word| key.replace(word, ""))
        };
        let keys: Vec<_> = headers.iter().map(|header| key(header.as_ref())).collect();
        let first = |known: &[&str]| known.iter().find_map(|known| keys.iter().position(|key| key == known));
        let is_good =
            |key: &str| ["fix", "patch", "safe", "clean", "good", "latest", "schema", "count"].iter().any(|word| key.contains(word));
        let is_version = |key: &String| (key.contains("vers") || key == "range" || key == "release") && !is_good(key);
        let digests =
            keys.iter().enumerate().filter(|(_, key)| ["sha", "hash", "digest", "checksum"].iter().any(|word| key.starts_with(word)));
        // A package may be called `name`, but then a number follows.
        let is_header = headers.iter().all(|header| line::versions(header.as_ref()).is_none());
        Some(Self {
            name: first(&NAMES).filter(|_| is_header)?,
            version: keys.iter().position(is_version),
            namespace: first(&["namespace", "scope", "group", "groupid"]),
            registry: first(&REGISTRIES),
            id: first(&IDS),
            digests: digests.map(|(at, _)| at).collect(),
            count: keys.len(),
        })
    }

    /// Whether the cell of the package has something else than versions.
    pub(super) fn has_name_in(&self, cells: &[String]) -> bool {
        cells.get(self.name).is_some_and(|cell| !cell.is_empty() && line::versions(cell).is_none())
    }

    /// Adds what a row names. An error says why it was not understood.
    pub(super) fn read(&self, list: &mut List, cells: &[impl AsRef<str>], place: &Arc<str>) -> Result<(), String> {
        // Versions with commas and without quotes fill several cells.
        let surplus = cells.len().saturating_sub(self.count);
        let shifted = |at: usize| if self.version.is_some_and(|version| at > version) { at + surplus } else { at };
        let cell = |at: Option<usize>| at.and_then(|at| cells.get(shifted(at))).map_or("", |cell| cell.as_ref().trim());
        let origin = Some(cell(self.id)).filter(|id| id.starts_with(char::is_alphabetic)).map_or_else(|| Arc::clone(place), Arc::from);
        let digests = self.digests.iter().filter_map(|at| line::digest(cell(Some(*at))));
        list.digests.extend(digests.map(|digest| (digest, Arc::clone(&origin))));
        let registry = line::registry(cell(self.registry)).ok();
        let name = line::bare(without_link(cell(Some(self.name))));
        let name = match cell(self.namespace) {
            namespace if namespace.is_empty() || name.contains('/') => name,
            scope if registry.as_deref() == Some("npm") => format!("@{}/{name}", scope.trim_start_matches('@')),
            namespace => format!("{namespace}/{name}"),
        };
        let mut named = line::package(&name, &origin).ok_or("its package is not a valid name")?;
        if let Some(at) = self.version.filter(|_| named.versions == Some(Versions::Any)) {
            let text: Vec<_> = cells.iter().skip(at).take(surplus + 1).map(AsRef::as_ref).collect();
            // The package is listed all the same, and whoever has it must look.
            named.versions = line::versions(&text.join(","));
        }
        list.named.extend(Named { registry: named.registry.or(registry), ..named }.each());
        Ok(())
    }
}

/// The text of a link in Markdown.
fn without_link(cell: &str) -> &str {
    cell.strip_prefix('[').and_then(|rest| rest.split_once("](")).map_or(cell, |(text, _)| text)
}

/// Reads pasted lines, up to the header of a table if there is one, and the table after it.
pub(super) fn read(list: &mut List, path: &Path, text: &str) -> anyhow::Result<()> {
    let (mut rest, mut seen) = (text, 0);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        seen += usize::from(!line.trim().is_empty() && !line.starts_with('#'));
        if let Some((separator, columns)) = header(line).filter(|_| seen <= HEAD_LINES_MAX && !line.starts_with('#')) {
            return rows(list, path, (number, rest), separator, &columns);
        }
        rest = &rest[line.len()..];
        // Excel names its separator in a line of its own.
        if let Some(Err(reason)) = (!line.starts_with("sep=")).then(|| line::read(list, line.trim(), &place(path, number))) {
            list.not_read(path, number, &reason);
        }
        list.check_size()?;
    }
    Ok(())
}

fn header(line: &str) -> Option<(u8, Columns)> {
    let separator = [b',', b';', b'\t', b'|'].into_iter().max_by_key(|separator| line.bytes().filter(|byte| byte == separator).count())?;
    let cells: Vec<_> = line.trim_end_matches('\n').split(char::from(separator)).take(200).collect();
    Some((if cells.len() == 1 { b'\t' } else { separator }, Columns::of(&cells)?))
}

/// Reads a table that begins with its header, in the line with this number.
fn rows(list: &mut List, path: &Path, (first, text): (usize, &str), separator: u8, columns: &Columns) -> anyhow::Result<()> {
    // In Markdown, `\|` is a character of a cell.
    let text = text.replace("\\|\\|", ",");
    let mut reader = csv::ReaderBuilder::new().delimiter(separator).flexible(true).quoting(separator != b'|').from_reader(text.as_bytes());
    let (mut line, mut counted) = (first, 0);
    for row in reader.records() {
        let row = row?;
        // The reader's own count misses the empty lines before a row.
        let at = row.position().map_or(Ok(0), |position| usize::try_from(position.byte()))?;
        let at = text.len() - text[at..].trim_start_matches('\n').len();
        (line, counted) = (line + text[counted..at].matches('\n').count(), at);
        let cells: Vec<_> = row.iter().collect();
        let is_empty = !row.as_slice().contains(char::is_alphanumeric) || cells[0].trim_start().starts_with('#');
        let read = match cells.as_slice() {
            _ if is_empty || (cells.len() > 1 && Columns::of(&cells).is_some()) => Ok(()),
            // A quote that is not closed swallows the rows after it.
            _ if cells
                .iter()
                .any(|cell| cell.lines().skip(1).any(|line| line.matches(char::from(separator)).count() + 1 >= columns.count)) =>
            {
                Err("one of its cells seems to have further rows: close its quote".to_owned())
            }
            _ => columns.read(list, &cells, &place(path, line)),
        };
        if let Err(reason) = read {
            list.not_read(path, line, &reason);
        }
        list.check_size()?;
    }
    Ok(())
}

pub(super) fn place(path: &Path, line: usize) -> Arc<str> {
    format!("{}:{line}", path.display()).into()
}
