//! Re-exports the items that have moved to `quorate-rules` and `quorate-inspect` under the paths that callers already use.
//!
//! The engine itself imports them from their own crates.

/// The source comparison.
pub mod account {
    /// What an earlier release contained.
    pub mod baseline {
        pub use quorate_rules::releases::baseline::Baseline;
    }

    /// What a package's code can do.
    pub mod capability {
        pub use quorate_rules::signals::capability::{Capability, used_by};
    }

    /// Single steps of the judge.
    #[cfg_attr(doc, doc(hidden))]
    pub mod conclusion {
        pub use quorate_rules::judge::source_status::{
            CommitMatch as Tie, CommitPresence as Presence, RepositoryStatus as Address, SourceStatus as Standing,
        };
        pub use quorate_rules::judge::steps::is_partial;
    }

    /// The differences between a package and its rebuild.
    pub mod control {
        pub use quorate_rules::differences::{
            ControlBuild as Control, DifferenceWeight as Weight, DifferenceWeights as Weights, Differences as Scales, Rebuild,
        };
    }

    /// The choice of earlier releases.
    pub mod history {
        pub use quorate_rules::releases::{ESTABLISHED, ONE_UPLOAD, OtherRelease as Other, ReleaseList as History, SETTLED, YOUNG};
    }

    /// The files of a package.
    pub mod inventory {
        pub use quorate_rules::contents::{
            Contents as Inventory, Declared, Field, Loading, Manifests, OWN_VERSION, PackageFile as Member, PackagingRules as Packer,
            REGISTRY_ENTRY, Role, words,
        };
    }

    /// The kinds of files.
    pub mod kinds {
        pub use quorate_rules::contents::file_kinds::{
            extension, file_name, is_compilable, is_compiled, is_inert, is_stamped, names_a_platform,
        };
    }

    /// The origins of a package's files.
    pub mod ledger {
        pub use quorate_rules::origins::{Evidence, FileOrigins as Ledger, UnexplainedChange as Open};
    }

    /// The remembered releases.
    pub mod memory {
        pub use quorate_inspect::memory::{Memory, Origin, OriginMemory, PreviousRelease as Precedent};
    }

    /// The evidence of a source comparison.
    pub mod report {
        pub use quorate_rules::report::{attach, report};
    }

    /// The files of a commit.
    pub mod tree {
        pub use quorate_rules::origins::commit_files::CommitFiles as Tree;
    }

    /// Digests that do not depend on a release's version.
    pub mod unstamped {
        pub use quorate_rules::report::versionless::unstamped;
    }
}

/// The comparison of a published file with a rebuilt one.
pub mod compare {
    pub use quorate_inspect::rebuilt::{Comparison, compare};
}

/// Reviewed definitions.
pub mod definition {
    pub use quorate_inspect::definition::{Definition, DefinitionError, Definitions, Drift, Field, Override, Settings, read};
}

/// Published files.
pub mod release {
    pub use quorate_inspect::git::address as repository;
    pub use quorate_inspect::release::{ARTIFACT_BYTES_MAX, ChoiceError, Release, unpublished};

    pub use crate::without;
}

/// The search for a release's source.
pub mod resolve {
    pub use quorate_inspect::git::GitAccess;
    pub use quorate_inspect::source::{Candidate, Lack, LaidOut, Material, ResolveError, Rung, SOURCE_BYTES_MAX, SourceTier};

    pub use crate::debian_archive::upstream_sources as debian;

    /// The search for a release's commit.
    pub mod git {
        pub use quorate_inspect::git::*;
        pub use quorate_rules::git::lfs;
    }
}

/// Source trees.
pub mod source {
    pub use quorate_inspect::checkout::tree;
    pub use quorate_inspect::git::repository as git;
    pub use quorate_inspect::tarball::{commit_id, meter};

    pub use crate::line_endings;

    /// The manifests of a Python package.
    pub mod manifest {
        pub use quorate_inspect::checkout::python_manifest::find;
        pub use quorate_inspect::registry::pypi::manifest::{BuildSystem, Manifest, ManifestError};
    }

    /// Source archives.
    pub mod unpack {
        pub use quorate_inspect::checkout::unpack::{Unpacked, unpack, unpack_within};
        pub use quorate_inspect::tarball::{
            ENTRIES_MAX, Limits, UNPACKED_BYTES_MAX, UnpackError, is_ours, is_source_distribution, reader, xz,
        };
    }
}
