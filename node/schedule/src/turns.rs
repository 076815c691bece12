//! An order in which ecosystems take turns, so that a busy registry does not hold up the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// Sorted items, by the type of their package.
#[derive(Debug)]
pub struct Turns<T> {
    /// No set is empty.
    waiting: BTreeMap<&'static str, BTreeSet<T>>,
    last: &'static str,
}

impl<T> Default for Turns<T> {
    fn default() -> Self {
        Self { waiting: BTreeMap::new(), last: "" }
    }
}

impl<T: Copy + Ord> Turns<T> {
    /// Adds an item, and returns whether it is new.
    pub fn insert(&mut self, kind: &'static str, item: T) -> bool {
        self.waiting.entry(kind).or_default().insert(item)
    }

    /// Removes an item before its turn.
    pub fn remove(&mut self, kind: &str, item: T) {
        if self.waiting.get_mut(kind).is_some_and(|items| items.remove(&item) && items.is_empty()) {
            self.waiting.remove(kind);
        }
    }

    /// Returns the next item with its type.
    pub fn peek(&self) -> Option<(&'static str, T)> {
        let after = self.waiting.range::<str, _>((Bound::Excluded(self.last), Bound::Unbounded)).next();
        let (kind, items) = after.or_else(|| self.waiting.first_key_value())?;
        Some((*kind, *items.first()?))
    }

    /// Removes and returns the next item, which ends the turn of its type.
    pub fn take(&mut self) -> Option<(&'static str, T)> {
        let (kind, item) = self.peek()?;
        self.last = kind;
        self.remove(kind, item);
        Some((kind, item))
    }

    /// Returns the least item of any type.
    pub fn least(&self) -> Option<T> {
        self.waiting.values().filter_map(BTreeSet::first).min().copied()
    }

    /// Counts the items of one type.
    pub fn count(&self, kind: &str) -> usize {
        self.waiting.get(kind).map_or(0, BTreeSet::len)
    }
}
