//! The git data that the rules read: tree entries, commits, object IDs and repository URLs. Running git is left to `quorate-inspect`.

pub mod attributes;
pub mod backport;
pub mod blob;
pub mod export_subst;
pub mod lfs;
pub mod url;

use std::collections::BTreeSet;

/// The fewest digits to which git abbreviates a commit by default.
const ABBREVIATED_DIGITS_MIN: usize = 7;
/// The email addresses that git hosts use as the committer when they commit on behalf of a user.
const HOST_ADDRESSES: [&str; 4] = ["noreply@github.com", "noreply@gitlab.com", "noreply@codeberg.org", "commits-noreply@bitbucket.org"];
/// The names, in lower case, that an unconfigured git or a copied example puts into commits. Unrelated people share them.
const PLACEHOLDER_NAMES: [&str; 8] = ["", "admin", "administrator", "root", "ubuntu", "unknown", "user", "your name"];

/// Returns whether `text` is the start of the ID `commit`, with or without the `g` that `git describe` writes before it.
pub(crate) fn abbreviates(text: &str, commit: &str) -> bool {
    let digits = text.strip_prefix('g').unwrap_or(text);
    digits.len() >= ABBREVIATED_DIGITS_MIN && commit.starts_with(digits)
}

/// A file, link or submodule of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The kind of entry.
    pub kind: EntryKind,
    /// The git object ID.
    pub id: String,
    /// The path relative to the repository's root.
    pub path: String,
}

/// Kinds of tree entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A file.
    File,
    /// An executable file.
    Executable,
    /// A symbolic link.
    Link,
    /// A commit of another repository.
    Submodule,
}

/// An author, committer or tagger, as a commit or tag records them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The person's name.
    pub name: String,
    /// The email address, normalized so that each mailbox has one spelling.
    pub mail: String,
}

impl Identity {
    /// Creates an identity with a normalized email address.
    ///
    /// The number before the `+` in a GitHub `noreply` address is removed, because these addresses occur both with and without it.
    pub fn new(name: &str, mail: &str) -> Self {
        let mail = mail.trim().to_lowercase();
        let unnumbered = mail.split_once('+').map(|(_, rest)| rest).filter(|rest| rest.ends_with("@users.noreply.github.com"));
        Self { name: name.trim().to_owned(), mail: unnumbered.unwrap_or(&mail).to_owned() }
    }

    /// Returns whether this is a git host, which commits and signs on behalf of its users.
    pub fn is_git_host(&self) -> bool {
        HOST_ADDRESSES.contains(&self.mail.as_str())
    }

    /// Returns whether this is an app on a git host, such as one that formats code or updates dependencies.
    pub fn is_bot(&self) -> bool {
        self.name.ends_with("[bot]")
    }
}

/// A set of people. It recognizes a person by name or by email address, because people often change one of the two.
#[derive(Clone, Debug, Default)]
pub struct People {
    addresses: BTreeSet<String>,
    /// The names in lower case, without placeholders.
    names: BTreeSet<String>,
}

impl People {
    /// Adds a person.
    pub fn insert(&mut self, person: &Identity) {
        self.addresses.insert(person.mail.clone());
        let name = person.name.to_lowercase();
        if !PLACEHOLDER_NAMES.contains(&name.as_str()) {
            self.names.insert(name);
        }
    }

    /// Returns whether the set has somebody with the name or the email address of `person`.
    pub fn contains(&self, person: &Identity) -> bool {
        self.addresses.contains(&person.mail) || self.names.contains(&person.name.to_lowercase())
    }

    /// Returns the email addresses.
    pub fn addresses(&self) -> &BTreeSet<String> {
        &self.addresses
    }

    /// Estimates the heap memory that the set uses, in bytes.
    pub fn size_bytes(&self) -> usize {
        self.addresses.iter().chain(&self.names).map(|text| text.len() + size_of::<String>()).sum()
    }
}

impl<'a> FromIterator<&'a Identity> for People {
    fn from_iter<I: IntoIterator<Item = &'a Identity>>(identities: I) -> Self {
        let mut people = Self::default();
        for identity in identities {
            people.insert(identity);
        }
        people
    }
}

/// A commit with its author and committer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authored {
    /// The commit ID.
    pub id: String,
    /// The IDs of the parent commits, starting with the first parent.
    pub parents: Vec<String>,
    /// The person who wrote the change.
    pub author: Identity,
    /// The person who created the commit.
    pub committer: Identity,
    /// The first line of the message.
    pub subject: String,
}

/// A file or submodule that differs between two commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// The path relative to the repository's root.
    pub path: String,
    /// The object ID in the earlier commit. `None` if the file was added.
    pub before: Option<String>,
    /// The object ID in the later commit. `None` if the file was removed.
    pub after: Option<String>,
}
