//! Splits the change of a text into hunks, and compares hunks by their lines and their position.

use std::ops::Range;

use similar::{Algorithm, DiffTag, capture_diff_slices};

/// Mark the two ends of a text, so that they count as context. No line can equal them.
const START: &str = "\nstart";
const END: &str = "\nend";
/// Maximum number of lines of context that are compared on each side of a hunk.
const CONTEXT_LINES_MAX: usize = 64;

/// Two states of a text, and the hunks in which they differ.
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
            // The changes come in order, so the unchanged lines before one are as many in both states.
            let (removed_end, added_end) = hunks.last().map_or((0, 0), |last| (last.removed.end, last.added.end));
            let gap =
                if change.tag() == DiffTag::Insert { change.new_range().start - added_end } else { change.old_range().start - removed_end };
            let removed = removed_end + gap..removed_end + gap + change.old_range().len();
            let added = added_end + gap..added_end + gap + change.new_range().len();
            match hunks.last_mut() {
                // A diff pairs lines of brackets at random, so such lines do not separate hunks.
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

    /// The same change without the replacements of single lines that `is_ignored` accepts.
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

    /// Whether this diff makes the change of `other`'s hunk, in the same place.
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

    /// The removed lines of two equal hunks, with the lines around them that both texts have.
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

    /// Removes the lines at both ends of a hunk that it leaves as they are.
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

    /// The first of the equivalent positions of a hunk. An insertion has several if it ends with the line that precedes it.
    fn shifted_up(&self, Hunk { mut removed, mut added }: Hunk) -> Hunk {
        while removed.start > 1 && added.start > 1 && self.agree_at(&removed, &added, 1) {
            removed = removed.start - 1..removed.end - 1;
            added = added.start - 1..added.end - 1;
        }
        Hunk { removed, added }
    }

    /// The last of the equivalent positions of a hunk.
    fn shifted_down(&self, Hunk { mut removed, mut added }: Hunk) -> Hunk {
        while removed.end + 1 < self.before.len() && added.end + 1 < self.after.len() && self.agree_at(&removed, &added, 0) {
            removed = removed.start + 1..removed.end + 1;
            added = added.start + 1..added.end + 1;
        }
        Hunk { removed, added }
    }

    /// Whether both states have equal lines `offset` lines above the start of a hunk, and as far above its end.
    fn agree_at(&self, removed: &Range<usize>, added: &Range<usize>, offset: usize) -> bool {
        self.before[removed.start - offset] == self.after[added.start - offset]
            && self.before[removed.end - offset] == self.after[added.end - offset]
    }
}

/// Whether a line has more than brackets and separators.
pub(super) fn has_substance(line: &str) -> bool {
    line.contains(|c: char| !c.is_whitespace() && !"{}[](),;".contains(c))
}
