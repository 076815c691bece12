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
