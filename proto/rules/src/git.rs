//! The git data that the rules read: tree entries, commits, object IDs and repository URLs. Running git is left to `quorate-inspect`.

pub mod backport;
pub mod blob;
pub mod lfs;
pub mod url;

/// A file, link or submodule of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The kind of entry.
    pub kind: EntryKind,
    /// The object name.
    pub id: String,
    /// The path from the top of the tree.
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

/// An author, committer or tagger, as an object states it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The name.
    pub name: String,
    /// The mail address, in one spelling for each mailbox.
    pub mail: String,
}

impl Identity {
    /// Takes a name and a mail address. GitHub's private addresses exist with and without a number before the `+`.
    pub fn new(name: &str, mail: &str) -> Self {
        let mail = mail.trim().to_lowercase();
        let unnumbered = mail.split_once('+').map(|(_, rest)| rest).filter(|rest| rest.ends_with("@users.noreply.github.com"));
        Self { name: name.trim().to_owned(), mail: unnumbered.unwrap_or(&mail).to_owned() }
    }
}

/// A commit with its people.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authored {
    /// The object name.
    pub id: String,
    /// The parents, the first one first.
    pub parents: Vec<String>,
    /// Who wrote the change.
    pub author: Identity,
    /// Who made the commit.
    pub committer: Identity,
    /// The first line of the message.
    pub subject: String,
}

/// A file or submodule that differs between two commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// The path from the top of the tree.
    pub path: String,
    /// The earlier object name. `None` if the file was added.
    pub before: Option<String>,
    /// The later object name. `None` if the file was removed.
    pub after: Option<String>,
}
