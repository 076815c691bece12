//! What becomes of each line or entry that a reader meets.
//!
//! A reader can return nothing but [`Parts`], and these are collected from one [`Met`] for each thing in the file. So a reader cannot
//! pass over something without saying that it installs nothing.

use std::collections::HashMap;
use std::collections::hash_map::Entry as Place;
use std::hash::{BuildHasher as _, RandomState};

use crate::{ENTRIES_MAX, Entry, Fault, Include, without_secrets};

/// A line or entry of a dependency file.
#[expect(clippy::large_enum_variant, reason = "nearly all are packages")]
pub(crate) enum Met {
    Package(Entry),
    /// Known to install nothing: a comment, an option, the project itself.
    Nothing,
    Include(Include),
    /// The address of an index, or a folder, from which pip may take any package of this installation.
    Index(String),
    NotRead(Fault),
}

/// All that a reader met. Mentions of one package, version and address are merged, in the order of the first ones.
#[derive(Default)]
pub(crate) struct Parts {
    pub(crate) entries: Vec<Entry>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) includes: Vec<Include>,
    pub(crate) indexes: Vec<String>,
}

impl Met {
    /// The package in a line, or the reason why it has none.
    pub(crate) fn at(line: usize, entry: Result<Entry, String>) -> Self {
        match entry.and_then(Entry::checked) {
            Ok(entry) => Self::Package(Entry { line: Some(line), ..entry }),
            Err(reason) => Self::not_read(line, &reason),
        }
    }

    pub(crate) fn not_read(line: usize, reason: &str) -> Self {
        Self::NotRead(Fault { line, reason: without_secrets(reason) })
    }

    /// Changes a package, and leaves everything else as it is.
    pub(crate) fn map(self, change: impl FnOnce(Entry) -> Entry) -> Self {
        if let Self::Package(entry) = self { Self::Package(change(entry)) } else { self }
    }
}

impl Parts {
    /// Whether the file has more than [`ENTRIES_MAX`] entries. Reading stops there.
    pub(crate) fn are_too_many(&self) -> bool {
        self.entries.len() + self.faults.len() + self.includes.len() + self.indexes.len() > ENTRIES_MAX
    }
}

impl FromIterator<Met> for Parts {
    fn from_iter<I: IntoIterator<Item = Met>>(all: I) -> Self {
        let (mut parts, mut places, hasher) = (Self::default(), HashMap::<u64, usize>::new(), RandomState::new());
        for met in all {
            match met {
                // Only hashes are kept, to save memory. Two packages with one hash stay apart.
                Met::Package(entry) => match places.entry(hasher.hash_one(entry.identity())) {
                    Place::Occupied(place) if parts.entries[*place.get()].identity() == entry.identity() => {
                        parts.entries[*place.get()].join(entry);
                    }
                    place => {
                        place.or_insert(parts.entries.len());
                        parts.entries.push(entry);
                    }
                },
                Met::Nothing => {}
                Met::Include(include) => parts.includes.push(include),
                Met::Index(index) => parts.indexes.push(index),
                Met::NotRead(fault) => parts.faults.push(fault),
            }
            if parts.are_too_many() {
                break;
            }
        }
        parts
    }
}
