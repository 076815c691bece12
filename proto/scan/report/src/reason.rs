//! The reasons for the decision about a package.
//!
//! A package has a list of reasons. Each one builds on the reasons before it: it may replace their state and their sentence, or add to
//! them. Only [`Reason::Private`] makes the outcome milder.

mod sentence;

use std::collections::BTreeSet;

use quorate_lockfile::{Entry, Origin};
use quorate_proto::{Digest, ModuleSum};
use quorate_tally::State;

use crate::action::{ReferenceFinding, ReferenceFindingKind};
use crate::row::Outcome;
use crate::state::RowState;

/// One reason why a package passes, is held, fails or could not be checked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// A line or a file was not read, because of this fault.
    NotRead(String),
    /// The package is a part of the Go toolchain.
    PartOfGo,
    /// Go reads only the module's `go.mod`, to choose versions.
    OnlyGoMod,
    /// The target platform does not install the package.
    ForOtherMachines,
    /// The package is a path of the project, which a reviewer sees in a diff.
    LocalPath(Option<String>),
    /// The package is an archive at this path, which a reviewer cannot read in a diff.
    LocalArchive(String),
    /// The package comes from this git repository.
    Repository(Option<String>),
    /// The package comes from this URL, and no SHA-256 pins it.
    Url(Option<String>),
    /// The dependency file does not say which package is meant.
    NoPackageUrl,
    /// The dependency file pins no version.
    Unpinned,
    /// A workflow runs a container image or a local action that cannot be checked.
    UncheckableStep {
        /// Why it cannot be checked.
        explanation: String,
        /// Whether the command passes only verified packages.
        must_be_verified: bool,
    },

    /// No file of the package has a verdict.
    NoVerdict,
    /// The worst verdict on the package's files, or an advisory.
    Verdict {
        /// The verdict's state.
        state: RowState,
        /// What the policy says about that state.
        outcome: Outcome,
        /// The tally's explanation.
        explanation: String,
    },
    /// Another file than the one with the worst verdict holds the package for longer. This is that file's explanation.
    SignalInOtherFile(String),
    /// Some files that may be installed have no verdict.
    MissingFiles {
        /// The number of files without a verdict.
        missing: usize,
        /// The number of files that may be installed.
        all: usize,
    },
    /// The verdict is about this file, which the target does not install.
    FileNotInstalled(String),
    /// The verdict is about the release whose file name ends the URL or the path of this package.
    NamedByLocation(String),
    /// The package comes from this host, unlike most packages of its dependency file.
    UnusualHost(String),
    /// The package may come from this index, which is not known as a mirror.
    UnknownIndex(String),

    /// The change takes the package from this host, which the project has not used before.
    NewHost(String),
    /// The change removes the hash that pinned the package.
    LostHash,
    /// The pinned hash is not that of the published file, which has this digest.
    WrongHash(Digest),
    /// The pinned sum is not that of the published Go module, which has this sum.
    WrongSum(ModuleSum),
    /// Too few operators have signed the sum of a Go module.
    UnsignedSum,
    /// The pinned checksum is in doubt, and the published file was not at hand.
    HashNotCompared,

    /// The check has failed, so nothing is known about the package.
    CheckFailed {
        /// The error message.
        error: String,
        /// Whether a host or this machine has failed, as opposed to a problem of the package.
        is_outage: bool,
    },
    /// The registry does not have the release, and has answered with this error.
    NotInRegistry(String),
    /// The latest attempt to learn more about the package has failed.
    LastTryFailed {
        /// The error message.
        error: String,
        /// Whether a host or this machine has failed, as opposed to a problem of the package.
        is_outage: bool,
    },
    /// The operators' source comparisons flag the package, although this machine has found nothing in it.
    FlaggedByOperators {
        /// The names of the operators in the policy.
        operators: BTreeSet<String>,
        /// Whether this machine has a result about any file of the package.
        has_own_result: bool,
    },
    /// OSV lists the release as malware, in the records with these IDs.
    Malware(Vec<String>),

    /// The package comes from this host, which may be a private registry.
    MayBePrivate(String),
    /// The package from an unknown registry can be checked once the user says whether it is private.
    NeedsPrivacySetting {
        /// Whether pinning the package's hashes would help too.
        can_pin_hashes: bool,
    },
    /// A `[[private]]` table that does not apply to the scan lists the package. The text names that table.
    Withheld(String),
    /// A private package comes from another place than its registry.
    DependencyConfusion {
        /// Where the package comes from.
        source: String,
        /// The registry that the settings assign to its name.
        registry: String,
    },
    /// The package is private, and the command passes only verified packages.
    PrivateNotVerified,
    /// The action is private, and the command cannot skip private packages.
    PrivateAction,
    /// The package is private, and the settings tell the scan to skip it.
    Private,

    /// Operators have checked another commit under the action's version tag.
    OtherCommitUnderTag,
    /// The reference to an action has these problems. No age and no option ends the hold that they cause.
    Reference(Vec<ReferenceFinding>),

    /// Nothing speaks against the package, but it lacks a proof that it is checked, and no cooldown stands in for that.
    Unproven,
}

impl Reason {
    /// Returns why no registry and no operator can be asked about an entry, or `None` if they can.
    pub fn outside(entry: &Entry) -> Option<Self> {
        if let Some(fault) = &entry.unread {
            return Some(Self::NotRead(fault.clone()));
        }
        let owned = |location: Option<&str>| location.map(str::to_owned);
        Some(match entry.origin() {
            origin if origin.has_sha256() => return None,
            _ if entry.is_toolchain() => Self::PartOfGo,
            _ if entry.gomod_only => Self::OnlyGoMod,
            Origin::Directory { path } | Origin::LocalArchive { path, .. } => Self::LocalPath(owned(path)),
            Origin::Git { url } => Self::Repository(owned(url)),
            Origin::Url { url, .. } => Self::Url(owned(url)),
            Origin::Registry { .. } if entry.purl.is_none() => Self::NoPackageUrl,
            Origin::Registry { .. } if entry.version.is_none() => Self::Unpinned,
            Origin::Registry { .. } => return None,
        })
    }

    /// Returns the package's outcome with this reason, given the outcome of the `earlier` ones.
    pub(crate) fn outcome(&self, earlier: Outcome) -> Outcome {
        earlier.max(match self {
            Self::Private => return Outcome::Ignored,
            Self::Verdict { outcome, .. } => *outcome,
            Self::SignalInOtherFile(_)
            | Self::FileNotInstalled(_)
            | Self::NamedByLocation(_)
            | Self::UncheckableStep { must_be_verified: false, .. } => Outcome::Met,
            Self::PartOfGo | Self::OnlyGoMod | Self::ForOtherMachines | Self::LocalPath(_) => Outcome::Ignored,
            Self::WrongHash(_) | Self::WrongSum(_) | Self::Malware(_) => Outcome::Violated,
            _ if self.is_fork_commit() => Outcome::Violated,
            // A new reason holds the package unless it is listed above.
            _ => Outcome::NotEnoughEvidence,
        })
    }

    /// Returns the package's state with this reason, given the state of the `earlier` ones.
    pub(crate) fn state(&self, earlier: RowState) -> RowState {
        match self {
            Self::NotRead(_) => RowState::NotRead,
            Self::PartOfGo | Self::OnlyGoMod | Self::ForOtherMachines => RowState::NotInstalled,
            Self::LocalPath(_) => RowState::Path,
            Self::Repository(_) => RowState::Git,
            Self::LocalArchive(_) | Self::Url(_) => RowState::Url,
            Self::Unpinned => RowState::Unpinned,
            Self::NoPackageUrl | Self::NoVerdict | Self::NotInRegistry(_) | Self::CheckFailed { is_outage: false, .. } => RowState::Unknown,
            Self::UncheckableStep { .. } => RowState::Verdict(State::Unverified),
            Self::Verdict { state, .. } => *state,
            Self::MissingFiles { .. } | Self::UnsignedSum => RowState::Partly,
            Self::WrongHash(_) | Self::WrongSum(_) => RowState::OtherBytes,
            Self::HashNotCompared | Self::CheckFailed { is_outage: true, .. } => RowState::NotLookedAt,
            Self::LastTryFailed { is_outage: true, .. } if earlier == RowState::Partly => RowState::NotLookedAt,
            // The package is no longer merely unknown, so an acceptance of an unknown package must not cover it.
            Self::FlaggedByOperators { has_own_result: false, .. } if matches!(earlier, RowState::Unknown | RowState::NotLookedAt) => {
                RowState::Verdict(State::Unverified)
            }
            Self::Malware(_) => RowState::Verdict(State::Compromised),
            Self::UnusualHost(_)
            | Self::UnknownIndex(_)
            | Self::NewHost(_)
            | Self::LostHash
            | Self::MayBePrivate(_)
            | Self::Withheld(_)
            | Self::DependencyConfusion { .. }
            | Self::PrivateNotVerified
            | Self::PrivateAction => RowState::OtherHost,
            Self::Private => RowState::Private,
            _ if self.is_fork_commit() && earlier != RowState::Verdict(State::Compromised) => RowState::Verdict(State::Suspect),
            _ => earlier,
        }
    }

    /// Returns whether the reason says that an action's commit may come from a fork.
    pub fn is_fork_commit(&self) -> bool {
        matches!(self, Self::Reference(problems) if problems.iter().any(|problem| problem.kind == ReferenceFindingKind::ForkCommit))
    }
}
