//! Says for each file of a release whether anybody has checked it, and which changes a reviewer should read first. Does no I/O.
//!
//! The other modules decide whether a release is flagged, and tolerate a file if the package's build may have produced it. Such a guess
//! avoids false positives, but it checks nothing. This module therefore gives each code file a [`FileStatus`]:
//!
//! - *Checked*: the release's commit or a rebuild contains the same content, or a parser has shown that only the version differs.
//! - *Unchecked*: nothing speaks against the file, but nothing confirms it either. It has a cooldown.
//! - *Unexplained*: the file is a reason why the release is flagged, or is a trust downgrade.
//!
//! [`checks`] finds the status of each file, and [`changes`] compares the files with those of an earlier release. The rules are specified
//! in `docs/spec/source-comparison.md`, section "Checked and unchecked code".

pub mod changes;
pub mod checks;

/// How far a file has been checked, ordered from the least to the most urgent for a reviewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileStatus {
    /// The file cannot run.
    NotCode,
    /// The release's commit or a rebuild confirms the file.
    Checked,
    /// Nothing confirms the file, and nothing speaks against it.
    Unchecked,
    /// The file should be in the commit or the rebuild, and is not.
    Unexplained,
}

/// Where a file of a release comes from, ordered like its [`FileStatus`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileOrigin {
    /// The file is documentation, a type declaration, a source map or packaging metadata, and nothing loads it.
    NotCode,
    /// The release's commit contains the file.
    Commit,
    /// The file is a manifest, and the commit declares all of its scripts, dependencies and entry points.
    Manifest,
    /// The file only states the version, or differs from the commit only in the version and in comments.
    Version,
    /// A rebuild from the commit produced the file.
    Rebuild,
    /// The package lacks a module of its commit, which earlier releases had. That can disable a check in the remaining code.
    Incomplete,
    /// The file is empty, or the commit has its content at another path. It can still take the place of another module.
    Copy,
    /// The file is in the repository, but not in a commit that is known to be the release's.
    OtherCommit,
    /// The commit lacks the file, and nothing in the package is known to load it.
    Unreferenced,
    /// The commit has other content at the file's path. The package's build may have rewritten the file.
    Edited,
    /// The package's build or release tools may have written the file.
    Generated,
    /// The file is compiled code.
    Compiled,
    /// There is no commit to compare the file with. This is the default, so that a file is never checked by accident.
    #[default]
    NoCommit,
    /// The file should be in the commit or the rebuild, and is not.
    Unexplained,
}

impl FileOrigin {
    /// Returns how far a file of this origin has been checked.
    pub const fn status(self) -> FileStatus {
        match self {
            Self::NotCode => FileStatus::NotCode,
            Self::Commit | Self::Manifest | Self::Version | Self::Rebuild => FileStatus::Checked,
            Self::Incomplete
            | Self::Copy
            | Self::OtherCommit
            | Self::Unreferenced
            | Self::Edited
            | Self::Generated
            | Self::Compiled
            | Self::NoCommit => FileStatus::Unchecked,
            Self::Unexplained => FileStatus::Unexplained,
        }
    }

    /// Describes the origin for a reviewer.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::NotCode => "documentation, declarations or metadata",
            Self::Commit => "in the release's commit",
            Self::Manifest => "the release's commit names what it installs and runs",
            Self::Version => "differs from the release's commit only in the version or in comments",
            Self::Rebuild => "in the rebuild",
            Self::Incomplete => "lacks a module of the commit",
            Self::Copy => "empty, or copied from another path of the commit",
            Self::OtherCommit => "from another commit",
            Self::Unreferenced => "not in the commit, and nothing is known to load it",
            Self::Edited => "differs from the release's commit",
            Self::Generated => "generated",
            Self::Compiled => "compiled",
            Self::NoCommit => "no commit to compare with",
            Self::Unexplained => "not in the source",
        }
    }
}
