//! The members of a file by their normal form: type, size, link target and folders. SPEC normal-form: The listing.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;

/// Number of folder levels that are considered. The limit keeps very deep names cheap.
const FOLDERS_MAX: usize = 16;

/// The members of one file.
#[derive(Debug, Default)]
pub(super) struct Contents {
    members: BTreeMap<String, Member>,
    paths: BTreeSet<String>,
}

/// One member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) shape: Shape,
    pub(super) size_bytes: u64,
    pub(super) link: Option<String>,
}

/// The type of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    File,
    Folder,
    Link,
    Special,
    /// A tar archive in a Debian package. Its members are members of the package.
    Part,
}

impl Contents {
    /// Reads the members from the listing of a file.
    pub(super) fn of(listing: Vec<u8>) -> Option<Self> {
        let listing = String::from_utf8(listing).ok()?;
        let mut contents = Self::default();
        // The first line names the format and the container.
        for (name, member) in listing.lines().skip(1).filter_map(read_line) {
            contents.paths.extend(folders(&name).map(str::to_owned));
            contents.paths.insert(name.clone());
            contents.members.insert(name, member);
        }
        Some(contents)
    }

    /// The member with this name.
    pub(super) fn member(&self, name: &str) -> Option<&Member> {
        self.members.get(name)
    }

    /// Whether the path itself or anything below it exists.
    pub(super) fn has_path(&self, path: &str) -> bool {
        self.paths.contains(path)
    }

    /// The number of members.
    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    /// The top folder, if all members are inside one.
    pub(super) fn top(&self) -> Option<&str> {
        let first = self.members.keys().next()?;
        let top = first.split('/').next().filter(|top| !top.is_empty())?;
        let is_in = |name: &String| name.strip_prefix(top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let is_folder = self.members.get(top).map_or(first.len() > top.len(), |member| member.shape == Shape::Folder);
        (is_folder && self.members.keys().all(is_in)).then_some(top)
    }
}

/// The folders above `name`, from the top down.
pub(super) fn folders(name: &str) -> impl Iterator<Item = &str> {
    name.match_indices('/').filter(|(at, _)| *at > 0).take(FOLDERS_MAX).filter_map(|(at, _)| name.get(..at))
}

/// Parses a line of the listing: `TYPE EXECUTABLE SIZE SHA256 LINK NAME`.
fn read_line(line: &str) -> Option<(String, Member)> {
    let mut fields = line.split(' ');
    let shape = match fields.next()? {
        "f" => Shape::File,
        "d" => Shape::Folder,
        "l" | "h" => Shape::Link,
        "a" => Shape::Part,
        _ => Shape::Special,
    };
    // Skips the executable bit.
    let size_bytes = fields.nth(1)?.parse().ok()?;
    // Skips the digest.
    let target = fields.nth(1)?.strip_prefix('=').map(unescaped);
    Some((unescaped(fields.next()?), Member { shape, size_bytes, link: target }))
}

/// Decodes `%XX`. Bytes that are not UTF-8 are replaced; the result then matches no printed name.
fn unescaped(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_the_listing_is_a_member() {
        let (name, member) = read_line("l - 0 e3b0 =a%20b/%25 caf%C3%A9/x").expect("a member");
        assert_eq!(name, "café/x");
        assert_eq!(member, Member { shape: Shape::Link, size_bytes: 0, link: Some("a b/%".to_owned()) });
        assert_eq!(unescaped("100%+1%"), "100%+1%");
    }

    #[test]
    fn folders_are_listed_from_the_top_down() {
        assert_eq!(folders("a/b/c").collect::<Vec<_>>(), ["a", "a/b"]);
        assert_eq!(folders("/a").count(), 0);
        assert_eq!(folders(&"x/".repeat(1000)).count(), FOLDERS_MAX);
    }
}
