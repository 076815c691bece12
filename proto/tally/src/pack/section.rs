//! Finds lines in a sorted section of a pack, without parsing the others.

use std::ops::Range;
use std::sync::OnceLock;

use quorate_proto::{Digest, Purl};

/// The length of the digest in a line's first column, in hex.
const DIGEST_CHARS: usize = 64;

/// Lines that have the same prefix, followed by a file's digest, package and name. They are sorted by [`sorted_part`].
///
/// Every method takes the pack's whole text, and returns lines without their prefix.
#[derive(Debug)]
pub(super) struct Section {
    range: Range<usize>,
    prefix: &'static str,
    /// The first digits and the start of each line, sorted. It is built for the first question about a digest.
    by_digest: OnceLock<Vec<(u64, usize)>>,
}

impl Section {
    pub(super) const fn new(range: Range<usize>, prefix: &'static str) -> Self {
        Self { range, prefix, by_digest: OnceLock::new() }
    }

    /// Returns the lines whose package begins with `name`, or whose package and file do.
    pub(super) fn starting_with<'t>(&self, text: &'t str, name: String) -> impl Iterator<Item = &'t str> + use<'t> {
        let prefix = self.prefix.len();
        let lines = &text[self.range.clone()];
        let bytes = lines.as_bytes();
        let mut low = 0;
        let mut high = bytes.len();
        while low < high {
            let middle = low + (high - low) / 2;
            let start = bytes[low..middle].iter().rposition(|byte| *byte == b'\n').map_or(low, |at| low + at + 1);
            let end = bytes[middle..].iter().position(|byte| *byte == b'\n').map_or(bytes.len(), |at| middle + at + 1);
            if sorted_part(&lines[start + prefix..end]) < name.as_str() { low = end } else { high = start }
        }
        let rest = lines[low..].split_terminator('\n').map(move |line| &line[prefix..]);
        rest.take_while(move |line| sorted_part(line).starts_with(&name))
    }

    /// Returns the lines that may be about a release, or about any release if `package` has no version. The caller must check them.
    pub(super) fn near<'t>(&self, text: &'t str, package: &Purl) -> impl Iterator<Item = &'t str> + use<'t> {
        let mut name = package.to_string();
        // The caller compares qualifiers, because a Debian package may be named without them.
        name.truncate(name.find(['?', '#']).unwrap_or(name.len()));
        if package.version().is_none() {
            name.push('@');
        }
        self.starting_with(text, name)
    }

    /// Returns the lines about the files with these bytes.
    pub(super) fn with_digest<'t>(&self, text: &'t str, digest: Digest) -> Vec<&'t str> {
        let digest = digest.to_hex();
        let lines = &text[self.range.clone()];
        let all = self.by_digest.get_or_init(|| {
            let ends = lines.match_indices('\n').map(|(end, _)| end + 1);
            let starts = std::iter::once(0).chain(ends).filter(|start| *start < lines.len()).map(|start| start + self.prefix.len());
            let mut all: Vec<_> = starts.map(|start| (first_digits(&lines[start..]), start)).collect();
            all.sort_unstable();
            all
        });
        let wanted = first_digits(&digest);
        let alike = all[all.partition_point(|(digits, _)| *digits < wanted)..].iter().take_while(|(digits, _)| *digits == wanted);
        let found = alike.filter_map(|(_, start)| lines[*start..].split('\n').next());
        found.filter(|line| line.starts_with(&digest)).collect()
    }
}

/// Puts lines that have no prefix yet into the order of a section, and removes duplicates.
pub(super) fn sort(lines: &mut Vec<String>) {
    lines.sort_unstable_by(|a, b| sorted_part(a).cmp(sorted_part(b)).then_with(|| a.cmp(b)));
    lines.dedup();
}

/// Returns the part of a line by which lines are sorted: package, file, and the rest.
pub(super) fn sorted_part(line: &str) -> &str {
    line.get(DIGEST_CHARS + 1..).unwrap_or_default()
}

/// Returns the first eight digits of a line as a number. Comparing these is much faster than comparing the lines, which are far apart.
fn first_digits(line: &str) -> u64 {
    line.as_bytes().first_chunk().map_or(0, |digits| u64::from_be_bytes(*digits))
}
