//! Splits a diff into hunks, and compares the hunks of two diffs by their lines and their position.

use std::ops::Range;

use similar::{Algorithm, DiffTag, capture_diff_slices};

/// Pseudo-lines for the start and the end of a text, so that both count as a hunk's context. No real line can equal them.
const START: &str = "\nstart";
const END: &str = "\nend";
/// Maximum number of lines of context that are compared on each side of a hunk.
const CONTEXT_LINES_MAX: usize = 64;

/// A text before and after a change, and the hunks in which the two differ.
pub(super) struct Diff<'a> {
    before: Vec<&'a str>,
    after: Vec<&'a str>,
    pub(super) hunks: Vec<Hunk>,
}

/// Adjacent lines that a change removes, and the lines that it adds in their place.
#[derive(Clone)]
pub(super) struct Hunk {
    removed: Range<usize>,
    added: Range<usize>,
}

impl<'a> Diff<'a> {
    pub(super) fn new(before: &[&'a str], after: &[&'a str]) -> Self {
        let [before, after] = [before, after].map(|lines| [&[START], lines, &[END]].concat());
        let mut hunks: Vec<Hunk> = Vec::new();
        for change in capture_diff_slices(Algorithm::Myers, &before, &after).iter().filter(|change| change.tag() != DiffTag::Equal) {
            // The changes come in order, so the number of unchanged lines since the last hunk is the same in `before` and `after`.
            let (removed_end, added_end) = hunks.last().map_or((0, 0), |last| (last.removed.end, last.added.end));
            let gap =
                if change.tag() == DiffTag::Insert { change.new_range().start - added_end } else { change.old_range().start - removed_end };
            let removed = removed_end + gap..removed_end + gap + change.old_range().len();
            let added = added_end + gap..added_end + gap + change.new_range().len();
            match hunks.last_mut() {
                // Merge two hunks if only lines of brackets lie between them, because the diff algorithm matches such lines arbitrarily.
                Some(last) if !before[removed_end..removed.start].iter().any(|line| has_substance(line)) => {
                    last.removed.end = removed.end;
                    last.added.end = added.end;
                }
                _ => hunks.push(Hunk { removed, added }),
            }
        }
        let mut diff = Self { before, after, hunks: Vec::new() };
        diff.hunks = hunks.into_iter().map(|hunk| diff.trimmed(hunk)).filter(|hunk| hunk.removed.len() + hunk.added.len() > 0).collect();
        diff
    }

    /// Returns this diff without the line replacements for which `is_ignored(old, new)` is true.
    pub(super) fn ignoring(&self, is_ignored: impl Fn(&str, &str) -> bool) -> Self {
        let mut after = self.after.clone();
        for hunk in &self.hunks {
            let mut removed = self.removed(hunk);
            for line in &mut after[hunk.added.clone()] {
                if let Some(at) = removed.iter().take(CONTEXT_LINES_MAX).position(|old| old != line && is_ignored(old, line)) {
                    *line = removed[at];
                    removed = &removed[at + 1..];
                }
            }
        }
        Self::new(&self.before[1..self.before.len() - 1], &after[1..after.len() - 1])
    }

    pub(super) fn removed(&self, hunk: &Hunk) -> &[&'a str] {
        &self.before[hunk.removed.clone()]
    }

    pub(super) fn added(&self, hunk: &Hunk) -> &[&'a str] {
        &self.after[hunk.added.clone()]
    }

    /// Returns whether this diff makes the same change as the hunk `wanted` of the diff `other`, in the same place.
    ///
    /// The place is the same if the context that both hunks share occurs only once in each text. That context may lie on one side
    /// only, because the branches can differ next to the hunk.
    pub(super) fn contains(&self, other: &Self, wanted: &Hunk) -> bool {
        let is_same_size = |hunk: &&Hunk| hunk.removed.len() == wanted.removed.len() && hunk.added.len() == wanted.added.len();
        [Self::shifted_up, Self::shifted_down].into_iter().any(|shifted| {
            let wanted = shifted(other, wanted.clone());
            let candidates = self.hunks.iter().filter(is_same_size).map(|hunk| shifted(self, hunk.clone()));
            let equal = candidates.filter(|hunk| self.removed(hunk) == other.removed(&wanted) && self.added(hunk) == other.added(&wanted));
            let context = equal.map(|hunk| self.shared_context(&hunk, other, &wanted)).max_by_key(|lines| lines.len());
            context.is_some_and(|lines| self.has_once(lines) && other.has_once(lines))
        })
    }

    /// Returns the lines that two equal hunks remove, together with the surrounding lines that are the same in both original texts.
    fn shared_context(&self, hunk: &Hunk, other: &Self, its: &Hunk) -> &[&'a str] {
        let above = self.before[..hunk.removed.start].iter().rev().zip(other.before[..its.removed.start].iter().rev());
        let below = self.before[hunk.removed.end..].iter().zip(&other.before[its.removed.end..]);
        let lines_above = above.take(CONTEXT_LINES_MAX).take_while(|(own, theirs)| own == theirs).count();
        let lines_below = below.take(CONTEXT_LINES_MAX).take_while(|(own, theirs)| own == theirs).count();
        &self.before[hunk.removed.start - lines_above..hunk.removed.end + lines_below]
    }

    fn has_once(&self, lines: &[&str]) -> bool {
        !lines.is_empty() && self.before.windows(lines.len()).filter(|window| *window == lines).take(2).count() == 1
    }

    /// Shrinks a hunk by dropping the unchanged lines at its start and its end.
    fn trimmed(&self, mut hunk: Hunk) -> Hunk {
        while !hunk.removed.is_empty() && self.removed(&hunk).first() == self.added(&hunk).first() {
            hunk.removed.start += 1;
            hunk.added.start += 1;
        }
        while !hunk.removed.is_empty() && self.removed(&hunk).last() == self.added(&hunk).last() {
            hunk.removed.end -= 1;
            hunk.added.end -= 1;
        }
        hunk
    }

    /// Moves a hunk up as far as possible without changing its result.
    ///
    /// For example, an insertion can move up by one line if its last line equals the line above it.
    fn shifted_up(&self, Hunk { mut removed, mut added }: Hunk) -> Hunk {
        while removed.start > 1 && added.start > 1 && self.agree_at(&removed, &added, 1) {
            removed = removed.start - 1..removed.end - 1;
            added = added.start - 1..added.end - 1;
        }
        Hunk { removed, added }
    }

    /// Moves a hunk down as far as possible without changing its result.
    fn shifted_down(&self, Hunk { mut removed, mut added }: Hunk) -> Hunk {
        while removed.end + 1 < self.before.len() && added.end + 1 < self.after.len() && self.agree_at(&removed, &added, 0) {
            removed = removed.start + 1..removed.end + 1;
            added = added.start + 1..added.end + 1;
        }
        Hunk { removed, added }
    }

    /// Returns whether `before` and `after` have the same line at `offset` lines above the hunk's start, and likewise above its end.
    fn agree_at(&self, removed: &Range<usize>, added: &Range<usize>, offset: usize) -> bool {
        self.before[removed.start - offset] == self.after[added.start - offset]
            && self.before[removed.end - offset] == self.after[added.end - offset]
    }
}

/// Returns whether a line contains anything other than brackets, commas, semicolons and whitespace.
pub(super) fn has_substance(line: &str) -> bool {
    line.contains(|c: char| !c.is_whitespace() && !"{}[](),;".contains(c))
}
