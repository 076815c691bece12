//! Lists in a text: tables with a header, as CSV or in Markdown, and pasted lines.

use std::path::Path;
use std::sync::Arc;

use quorate_proto::action::PURL_TYPE;
use quorate_proto::version::Versions;

use super::{List, Named, action, line};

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
/// Headers of the column with an action, for a table that has none of [`NAMES`].
const ACTIONS: [&str; 6] = ["action", "githubaction", "actionname", "uses", "repository", "repo"];
/// The words that begin the header of a column with an action's commits or tags.
const REFERENCES: [&str; 5] = ["commit", "sha", "hash", "tag", "ref"];
/// Words by which a header says that its column has the bad packages or versions.
const BAD: [&str; 6] = ["affected", "compromised", "malicious", "vulnerable", "infected", "bad"];
const REGISTRIES: [&str; 8] = ["ecosystem", "registry", "packagetype", "packagemanager", "manager", "platform", "language", "type"];
const IDS: [&str; 6] = ["advisory", "advisoryid", "osvid", "ghsaid", "cve", "id"];

/// The places of the cells that matter. Each row of a table, and each object of a JSON list, has the same.
pub(super) struct Columns {
    name: usize,
    versions: VersionCells,
    namespace: Option<usize>,
    /// Whether its header leaves no doubt that it is a part of the name.
    is_namespace: bool,
    registry: Option<usize>,
    id: Option<usize>,
    digests: Vec<usize>,
    /// The columns that may have an action's commits or tags.
    references: Vec<usize>,
    count: usize,
    /// Whether several tables stand side by side.
    is_doubled: bool,
}

/// Where a row has its versions.
#[derive(Clone, Copy)]
enum VersionCells {
    /// In the cell of the package, if anywhere.
    None,
    One(usize),
    /// The first affected version, and the fixed or the last affected one.
    Between {
        first: usize,
        fixed: Option<usize>,
        last: Option<usize>,
    },
    /// Several columns may be meant.
    Unclear,
}

impl VersionCells {
    /// `headers` are in lower case.
    fn of(headers: &[String], name: usize) -> Self {
        let with = |words: &[&str]| -> Vec<usize> {
            (0..headers.len()).filter(|at| *at != name && words.iter().any(|word| headers[*at].contains(word))).collect()
        };
        let (fixed, bad) = (with(&["fix", "patch"]), with(&BAD));
        let good = [
            with(&["unaffected", "notaffected", "nonvuln", "safe", "clean", "good", "previous", "latest", "schema", "count", "date"]),
            fixed.clone(),
        ]
        .concat();
        let is_alone = |at: &usize| BAD.contains(&headers[*at].as_str());
        let mut all = with(&["vers", "range", "release"]);
        all.extend(bad.iter().filter(|at| is_alone(at) && with(&["vers", "range", "release"]).iter().all(|other| good.contains(other))));
        all.retain(|at| !good.contains(at));
        let one_of = |words: &[&str]| with(words).into_iter().find(|at| all.contains(at) || words.contains(&headers[*at].as_str()));
        if let Some(first) = one_of(&["introduced", "first", "from", "min"]) {
            return Self::Between { first, fixed: fixed.first().copied(), last: one_of(&["last", "max"]) };
        }
        if all.iter().any(|at| bad.contains(at)) {
            all.retain(|at| bad.contains(at));
        }
        match all[..] {
            [] if good.iter().all(|at| !fixed.contains(at) && !headers[*at].contains("vers")) => Self::None,
            [only] => Self::One(only),
            _ => Self::Unclear,
        }
    }
}

impl Columns {
    /// `None` if no header is that of a package.
    pub(super) fn of(headers: &[impl AsRef<str>]) -> Option<Self> {
        let letters =
            |header: &str| header.replace("(s)", "").chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase();
        let whole: Vec<_> = headers.iter().map(|header| letters(header.as_ref())).collect();
        let keys: Vec<_> = whole.iter().map(|header| BAD.iter().fold(header.clone(), |key, word| key.replace(word, ""))).collect();
        let first = |known: &[&str]| known.iter().find_map(|known| keys.iter().position(|key| key == known));
        let digests =
            keys.iter().enumerate().filter(|(_, key)| ["sha", "hash", "digest", "checksum"].iter().any(|word| key.starts_with(word)));
        // A package may be called `name`, but then a number follows.
        let is_header = headers.iter().all(|header| line::versions(header.as_ref()).is_none());
        // There are packages called `action` and `repo`, and a row may say that its type is `action`.
        let may_name_actions = headers.len() > 1 && headers.iter().all(|header| !header.as_ref().contains('/'));
        let name = first(&NAMES).or_else(|| first(&ACTIONS).filter(|_| may_name_actions)).filter(|_| is_header)?;
        let is_reference = |key: &String| {
            REFERENCES.iter().any(|word| key.starts_with(word)) && !["fix", "patch", "safe", "date"].iter().any(|word| key.contains(word))
        };
        Some(Self {
            name,
            versions: VersionCells::of(&whole, name),
            is_doubled: keys.iter().filter(|key| **key == keys[name]).count() > 1,
            namespace: first(&["namespace", "scope", "group", "groupid"]),
            is_namespace: first(&["namespace"]).is_some(),
            registry: first(&REGISTRIES),
            id: first(&IDS),
            digests: digests.map(|(at, _)| at).collect(),
            references: (0..keys.len()).filter(|at| is_reference(&keys[*at])).collect(),
            count: keys.len(),
        })
    }

    /// Whether the cell of the package has something else than versions.
    pub(super) fn has_name_in(&self, cells: &[String]) -> bool {
        cells.get(self.name).is_some_and(|cell| !cell.is_empty() && line::versions(cell).is_none())
    }

    /// Adds what a row names. An error says why it was not understood.
    pub(super) fn read(&self, list: &mut List, cells: &[impl AsRef<str>], place: &Arc<str>) -> Result<(), String> {
        if self.is_doubled {
            return Err("several tables stand side by side: put one below the other".to_owned());
        }
        // Versions with commas and without quotes fill several cells.
        let surplus = cells.len().saturating_sub(self.count);
        let shifted = |at: usize| if matches!(self.versions, VersionCells::One(version) if at > version) { at + surplus } else { at };
        let cell = |at: Option<usize>| at.and_then(|at| cells.get(shifted(at))).map_or("", |cell| cell.as_ref().trim());
        let origin = Some(cell(self.id)).filter(|id| id.starts_with(char::is_alphabetic)).map_or_else(|| Arc::clone(place), Arc::from);
        let digests = self.digests.iter().filter_map(|at| line::digest(cell(Some(*at))));
        list.digests.extend(digests.map(|digest| (digest, Arc::clone(&origin))));
        let registry = line::registry(cell(self.registry)).ok();
        let name = line::bare(cell(Some(self.name)));
        let name = match cell(self.namespace) {
            // A scope such as `dev`, or a group of attackers, is no part of the name.
            word if name.contains('/')
                || !(word.contains(['@', '.']) || (self.is_namespace && !word.is_empty() && registry.as_deref() == Some("npm"))) =>
            {
                name
            }
            scope if registry.as_deref() == Some("npm") => format!("@{}/{name}", scope.trim_start_matches('@')),
            namespace => format!("{namespace}/{name}"),
        };
        let meanings = line::meanings(&name, &origin).ok_or_else(|| format!("`{name:.60}` is not a valid name of a package"))?;
        let one =
            |at: Option<usize>| line::versions(cell(at)).and_then(|it| if let Versions::One(version) = it { Some(version) } else { None });
        // Without versions the package is listed all the same, and whoever has it must look.
        let versions_of = |named: &Named| match self.versions {
            _ if named.versions != Some(Versions::Any) => named.versions.clone(),
            VersionCells::One(at) => {
                let text = cells.iter().skip(at).take(surplus + 1).map(AsRef::as_ref).collect::<Vec<_>>().join(",");
                line::versions(&text).or_else(|| action::references(&text).filter(|_| named.is_action()))
            }
            VersionCells::Between { first, fixed, last } => {
                one(Some(first)).map(|first| Versions::between(Some(&first), one(fixed).as_deref(), one(last).as_deref()))
            }
            VersionCells::None if !cells.iter().any(|cell| has_version(cell.as_ref()) && line::versions(cell.as_ref()).is_some()) => {
                Some(Versions::Any)
            }
            VersionCells::None | VersionCells::Unclear => None,
        };
        let references: Vec<_> = self.references.iter().filter_map(|at| action::references(cell(Some(*at)))).collect();
        for named in meanings {
            let named = Named { registry: named.registry.clone().or_else(|| registry.clone()), ..named };
            add(list, Named { versions: versions_of(&named), ..named }, &references);
        }
        Ok(())
    }
}

/// Adds the entry of a row. For an action, the `references` of the row say which commits and tags are meant.
fn add(list: &mut List, named: Named, references: &[Versions]) {
    let references = if named.is_action() { references } else { &[] };
    let at = |versions: &Versions| Named { registry: Some(PURL_TYPE.into()), versions: Some(versions.clone()), ..named.clone() };
    let entries: Vec<_> = references.iter().map(at).collect();
    let has_versions = named.versions.as_ref().is_some_and(|versions| *versions != Versions::Any);
    let own = (has_versions || entries.is_empty()).then_some(named);
    list.named.extend(own.into_iter().chain(entries).flat_map(Named::each));
}

/// Whether a text has two numbers with a dot between them.
fn has_version(text: &str) -> bool {
    text.as_bytes().windows(3).any(|three| three[0].is_ascii_digit() && three[1] == b'.' && three[2].is_ascii_digit())
}

/// Reads pasted lines, up to the header of a table if there is one, and the table after it.
pub(super) fn read(list: &mut List, path: &Path, text: &str) -> anyhow::Result<()> {
    let (mut rest, mut seen, earlier) = (text, 0, list.unread.len());
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        seen += usize::from(!line.trim().is_empty() && !line.starts_with('#'));
        // A title such as "Bad packages" reads like a header, but then the real one follows.
        let is_title = || rest.lines().skip(1).find(|next| !next.trim().is_empty()).is_some_and(|next| header(next).is_some());
        if let Some((separator, columns)) = header(line).filter(|_| seen <= HEAD_LINES_MAX && !line.starts_with('#') && !is_title()) {
            // A title names no release.
            let mut above = list.unread.split_off(earlier);
            above.retain(|item| item.entry.line.and_then(|number| text.lines().nth(number - 1)).is_none_or(has_version));
            list.unread.append(&mut above);
            return rows(list, path, (number, rest), separator, columns);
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
    let separator = b",;\t|".iter().copied().max_by_key(|separator| line.bytes().filter(|byte| byte == separator).count())?;
    let cells: Vec<_> = line.trim_end_matches('\n').split(char::from(separator)).take(200).collect();
    Some((if cells.len() == 1 { b'\t' } else { separator }, Columns::of(&cells)?))
}

/// Reads a table that begins with its header, in the line with this number.
fn rows(list: &mut List, path: &Path, (first, text): (usize, &str), separator: u8, mut columns: Columns) -> anyhow::Result<()> {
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
        // The table before may have been a title, or have had other columns.
        if let Some(next) = Columns::of(&cells).filter(|_| !is_empty && cells.len() > 1) {
            columns = next;
            continue;
        }
        let read = match cells.as_slice() {
            _ if is_empty => Ok(()),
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
