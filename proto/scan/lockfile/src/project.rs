//! The packages of a whole project: of its dependency files, and of the files that these include.
//!
//! The caller opens files. Addresses are never fetched.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use quorate_proto::Purl;

use crate::python::requirements::FromSource;
use crate::{ENTRIES_MAX, Entry, Format, Reading, Source, Unreadable, decode};

/// Names of lock files that are found without being named. `requirements.txt` is the only one that may pin nothing.
pub const NAMES: [&str; 15] = [
    "Cargo.lock",
    "requirements.txt",
    "uv.lock",
    "poetry.lock",
    "pdm.lock",
    "Pipfile.lock",
    "pylock.toml",
    "package-lock.json",
    "npm-shrinkwrap.json",
    "yarn.lock",
    "pnpm-lock.yaml",
    "bun.lock",
    "go.sum",
    "gradle.lockfile",
    "buildscript-gradle.lockfile",
];

/// Files that include each other are read once, and never more than this number.
const INCLUDES_MAX: usize = 100;

/// Most indexes that the files of one installation may name.
const INDEXES_MAX: usize = 32;

/// Opens a file.
pub type Open<'a> = &'a dyn Fn(&Path) -> io::Result<Vec<u8>>;

/// The reason for which an [`Open`] refuses a file that is not the project's. Such a file becomes an item, and the others are still read.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(pub &'static str);

/// A package, and the file that names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// The path of the file.
    pub file: String,
    /// The package.
    pub entry: Entry,
}

/// The packages of a project.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Project {
    /// The packages in the order of the files, and an item for each line or file that [was not read](Entry::unread).
    pub items: Vec<Item>,
    /// Remarks for people.
    pub notes: Vec<String>,
}

/// Why a project could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ProjectError {
    /// No file was named, and there is none with a usual name.
    #[error("this folder has no lock file: name one")]
    NoFile,
    /// A file could not be opened.
    #[error("reading `{}`", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// A file is not what its name or content promises.
    #[error("`{}`", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: Unreadable,
    },
    /// A file has no sound line, so it is something else, such as the list of another tool.
    #[error("`{}` names no package that can be checked", .0.display())]
    Foreign(PathBuf),
    /// The files include too many others.
    #[error("more than {INCLUDES_MAX} files include each other")]
    Includes,
    /// The files name too many indexes.
    #[error("`{}` names more than {INDEXES_MAX} indexes", .0.display())]
    Indexes(PathBuf),
}

/// Reads the named files. If there are none, reads the lock files of the folder.
pub fn open(named: &[PathBuf], open: Open<'_>) -> Result<Vec<(PathBuf, Reading)>, ProjectError> {
    if !named.is_empty() {
        return named.iter().map(|path| Ok((path.clone(), open_one(path, open)?))).collect();
    }
    let mut found = Vec::new();
    for path in NAMES.map(PathBuf::from) {
        match open_one(&path, open) {
            Ok(reading) => found.push((path, reading)),
            Err(ProjectError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    if found.is_empty() { Err(ProjectError::NoFile) } else { Ok(found) }
}

fn open_one(path: &Path, open: Open<'_>) -> Result<Reading, ProjectError> {
    let bytes = open(path).map_err(|source| ProjectError::Io { path: path.to_owned(), source })?;
    parse(path, &bytes)
}

/// Reads the bytes of a file.
pub fn parse(path: &Path, bytes: &[u8]) -> Result<Reading, ProjectError> {
    let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy();
    crate::read(&name, bytes).map_err(|source| ProjectError::Unreadable { path: path.to_owned(), source })
}

/// Says which lines of a file name no package.
pub fn faults(path: &Path, reading: &Reading) -> Option<String> {
    let first = reading.faults.first()?;
    let count = reading.faults.len();
    let lines = if count == 1 { "1 line names".to_owned() } else { format!("{count} lines name") };
    Some(format!("{}: {lines} no package, first line {}: {}", path.display(), first.line, first.reason))
}

impl Refusal {
    /// The refusal behind an error, if there is one.
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }

    /// Stands for the refused file. It has a line, because only a damaged file has none.
    pub fn item(self, path: &Path) -> Item {
        Item::unread(path, Some(1), self.to_string())
    }
}

impl From<Refusal> for io::Error {
    fn from(refusal: Refusal) -> Self {
        Self::new(io::ErrorKind::PermissionDenied, refusal)
    }
}

impl ProjectError {
    /// Returns the item of the file if this error is a [`Refusal`], and else the error itself.
    pub fn into_refused(self) -> Result<Item, Self> {
        let Self::Io { path, source } = &self else { return Err(self) };
        Refusal::of(source).map(|refusal| refusal.item(path)).ok_or(self)
    }
}

impl Item {
    /// Stands for a line that was not read, or for a whole file.
    pub fn unread(path: &Path, line: Option<usize>, reason: String) -> Self {
        Self { file: shown(path), entry: Entry { line, unread: Some(reason), ..Entry::default() } }
    }

    /// An entry of the file at this path.
    pub fn of(path: &Path, entry: Entry) -> Self {
        Self { file: shown(path), entry }
    }

    /// `FILE:LINE`.
    pub fn place(&self) -> String {
        self.entry.line.map_or_else(|| self.file.clone(), |line| format!("{}:{line}", self.file))
    }
}

impl Project {
    /// Collects the packages of all readings and of the files that they include. Each reading is one installation: its constraints
    /// choose versions where none is pinned, and its indexes count for all of its packages.
    pub fn of(readings: Vec<(PathBuf, Reading)>, open: Open<'_>) -> Result<Self, ProjectError> {
        let installations = readings.into_iter().map(|(path, reading)| installation(path, reading, open));
        Ok(installations.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
    }

    /// A note for each file of which something was not read, for commands that print no row for it.
    pub fn unread(&self) -> Vec<String> {
        let mut files = BTreeSet::new();
        let first = self.items.iter().filter(|item| item.entry.unread.is_some() && files.insert(&item.file));
        first.map(|item| format!("{} was not read: {}", item.place(), item.entry.unread.as_deref().unwrap_or_default())).collect()
    }
}

/// Keeps one of equal items: several files can include the same one.
impl FromIterator<Item> for Project {
    fn from_iter<I: IntoIterator<Item = Item>>(items: I) -> Self {
        let mut items: Vec<_> = items.into_iter().collect();
        let mut seen = HashSet::new();
        let keys =
            items.iter().map(|Item { file, entry }| (file, entry.line, entry.identity(), entry.action(), &entry.indexes, &entry.unread));
        let are_new: Vec<_> = keys.map(|key| seen.insert(key)).collect();
        let mut are_new = are_new.into_iter();
        items.retain(|_| are_new.next().unwrap_or(true));
        Self { items, notes: Vec::new() }
    }
}

/// The items of one file and of those that it includes.
pub fn installation(root: PathBuf, reading: Reading, open: Open<'_>) -> Result<Vec<Item>, ProjectError> {
    if let Some(first) = reading.faults.first().filter(|_| reading.entries.is_empty() && reading.includes.is_empty()) {
        let reason = format!("no line names a package that can be checked; line {}: {}", first.line, first.reason);
        return Err(match reading.format {
            Format::Requirements if !shown(&root).contains("requirements") => ProjectError::Foreign(root),
            format => ProjectError::Unreadable { path: root, source: Unreadable::Malformed { format, reason } },
        });
    }
    let has_python_includes = reading.format == Format::Requirements && !reading.includes.is_empty();
    // A file that constrains in one place may be required in another.
    let mut seen = BTreeSet::from([(root.clone(), false)]);
    let (mut items, mut indexes, mut pins) = (Vec::new(), BTreeSet::new(), BTreeMap::<_, Vec<_>>::new());
    let mut left = VecDeque::from([(root.clone(), Some(reading), false)]);
    while let Some((path, reading, only_constrains)) = left.pop_front() {
        let reading = match reading.map_or_else(|| open_one(&path, open), Ok) {
            Ok(reading) => reading,
            Err(error) => {
                items.push(error.into_refused()?);
                continue;
            }
        };
        indexes.extend(reading.indexes.into_iter().map(Arc::<str>::from));
        items.extend(reading.faults.into_iter().map(|fault| Item::unread(&path, Some(fault.line), fault.reason)));
        for include in reading.includes {
            let included = (path.with_file_name("").join(&include.path), include.only_constrains);
            // An address is a fault of its line already.
            if !include.path.contains("://") && seen.insert(included.clone()) {
                left.push_back((included.0, None, included.1));
            }
        }
        let file = shown(&path);
        let own = reading.entries.into_iter().map(|entry| Item { file: file.clone(), entry: entry.respelt() });
        if only_constrains {
            for pin in own.filter(|item| !is_unpinned(&item.entry)) {
                pins.entry(pin.entry.purl.as_ref().map(Purl::without_version)).or_default().push(pin);
            }
        } else {
            items.extend(own);
        }
        if seen.len() > INCLUDES_MAX {
            return Err(ProjectError::Includes);
        } else if indexes.len() > INDEXES_MAX {
            return Err(ProjectError::Indexes(root));
        } else if items.len() + pins.len() > ENTRIES_MAX {
            return Err(ProjectError::Unreadable { path: root, source: Unreadable::TooMany });
        }
    }
    if !pins.is_empty() {
        items = items.into_iter().flat_map(|item| constrained(item, &mut pins)).collect();
        // pip takes a package from the URL in a constraint, even if its version is pinned or only another package requires it.
        items.extend(pins.into_values().flatten().filter(|pin| pin.entry.source != Some(Source::Registry)));
    }
    // A reading has no place for this option, so the files are opened again.
    let texts = seen.iter().filter(|_| has_python_includes).filter_map(|(path, _)| decode(&open(path).ok()?));
    for text in texts {
        FromSource::of(&text).mark(items.iter_mut().map(|item| &mut item.entry));
    }
    for Item { entry, .. } in items.iter_mut().filter(|item| item.entry.source == Some(Source::Registry)) {
        entry.indexes.extend(indexes.iter().cloned());
        entry.installation.sources.extend(indexes.iter().map(ToString::to_string));
    }
    Ok(items)
}

fn is_unpinned(entry: &Entry) -> bool {
    entry.source == Some(Source::Registry) && entry.version.is_none()
}

/// Replaces a requirement without a version by each constraint on it. All count, whatever their markers are. A constraint that was
/// used is left empty, so that further mentions of the package add nothing.
fn constrained(item: Item, pins: &mut BTreeMap<Option<Purl>, Vec<Item>>) -> Vec<Item> {
    let Some(pins) = pins.get_mut(&item.entry.purl).filter(|_| is_unpinned(&item.entry)).map(std::mem::take) else { return vec![item] };
    // Where its only marker does not hold, any version may be installed.
    let stays_open = matches!(pins.as_slice(), [only] if only.entry.marker.is_some() && only.entry.marker != item.entry.marker);
    let unconditional = |mut pin: Item| {
        pin.entry.installation.conditions.clear();
        if let Some(marker) = &item.entry.marker {
            pin.entry.installation.note(marker);
        }
        pin.entry.installation.is_from_source |= item.entry.installation.is_from_source;
        pin.entry.installation.files.extend(item.entry.installation.files.iter().cloned());
        pin.entry.digests.extend(item.entry.digests.iter().cloned());
        pin
    };
    let pinned: Vec<_> = pins.into_iter().map(unconditional).collect();
    pinned.into_iter().chain(stays_open.then_some(item)).collect()
}

/// A path as reports have it: with `/`, and without `.` and needless `..`.
pub fn shown(path: &Path) -> String {
    let mut plain = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if plain.file_name().is_some() => _ = plain.pop(),
            other => plain.push(other),
        }
    }
    plain.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/")
}
