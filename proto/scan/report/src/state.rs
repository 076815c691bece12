//! The states of a row. A report stores them as text; everything that decides uses this enum.

use quorate_tally::State;
use quorate_tally::conclusion::Details;
use quorate_tally::decision::Ground;
use quorate_tally::passage::Gap;

/// The state of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RowState {
    /// The worst verdict on the package's files.
    Verdict(State),
    /// Nobody has rebuilt the package.
    Unknown,
    /// A registry, a forge or this machine failed, so the audit knows nothing about the package.
    NotLookedAt,
    /// Some of the files that may be installed are not known.
    Partly,
    /// A quorum has seen another file under this name.
    OtherBytes,
    /// The dependency file gives no version.
    Unpinned,
    /// The package is from another host than most of its file, and nobody compared its bytes.
    OtherHost,
    /// The target leaves the package out.
    NotInstalled,
    /// The project's settings declare the package private, and tell a scan to skip it.
    Private,
    /// A line or file was not read.
    NotRead,
    /// A list of bad releases has the package.
    Listed,
    /// Such a list may have the package.
    Unclear,
    /// The package comes from a repository.
    Git,
    /// The package is a folder or file of this machine.
    Path,
    /// The package comes from an address.
    Url,
    /// The files of a package in an image were not compared with the published package.
    NotCompared,
    /// A file in an image differs from that of its package.
    Changed,
    /// A setting or link in an image was edited.
    Configured,
    /// Bytecode in an image was not recomputed.
    NotChecked,
    /// A file in an image belongs to no package, and is not known to be inert.
    Unowned,
    /// A file or project in an image is the team's own, by its word.
    Own,
    /// A file or package in an image equals that of the base image which the team has named.
    Base,
}

impl RowState {
    /// All states but the verdicts.
    const OWN: [Self; 21] = [
        Self::Unknown,
        Self::NotLookedAt,
        Self::Partly,
        Self::OtherBytes,
        Self::Unpinned,
        Self::OtherHost,
        Self::NotInstalled,
        Self::Private,
        Self::NotRead,
        Self::Listed,
        Self::Unclear,
        Self::Git,
        Self::Path,
        Self::Url,
        Self::NotCompared,
        Self::Changed,
        Self::Configured,
        Self::NotChecked,
        Self::Unowned,
        Self::Own,
        Self::Base,
    ];

    /// The state's text in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Verdict(state) => state.name(),
            Self::Unknown => "unknown",
            Self::NotLookedAt => "not-looked-at",
            Self::Partly => "partly",
            Self::OtherBytes => "other-bytes",
            Self::Unpinned => "unpinned",
            Self::OtherHost => "other-host",
            Self::NotInstalled => "not-installed",
            Self::Private => "private",
            Self::NotRead => "not-read",
            Self::Listed => "listed",
            Self::Unclear => "unclear",
            Self::Git => "git",
            Self::Path => "path",
            Self::Url => "url",
            Self::NotCompared => "not-compared",
            Self::Changed => "changed",
            Self::Configured => "configured",
            Self::NotChecked => "not-checked",
            Self::Unowned => "unowned",
            Self::Own => "own",
            Self::Base => "base",
        }
    }

    /// Reads the text of a state. `None` for a text that this release does not know, as a later release's baseline may have.
    pub(crate) fn named(text: &str) -> Option<Self> {
        Self::OWN.into_iter().chain(State::ORDER.map(Self::Verdict)).find(|state| state.name() == text)
    }

    /// The state of a file whose decision rests on this ground.
    pub(crate) fn of_ground(ground: Ground) -> Self {
        match ground {
            Ground::OtherBytes(_) => Self::OtherBytes,
            _ => ground.state().map_or(Self::Unknown, Self::Verdict),
        }
    }

    /// The check that the audit could not make.
    pub const fn gap(self) -> Option<Gap> {
        match self {
            Self::OtherHost => Some(Gap::OtherHost),
            Self::NotRead | Self::NotLookedAt => Some(Gap::NotRead),
            Self::NotCompared => Some(Gap::NotCompared),
            Self::NotChecked | Self::Unowned => Some(Gap::Unexplained),
            _ => None,
        }
    }

    /// Whether it is about a file in an image, and not about a package.
    pub(crate) const fn is_of_file(self) -> bool {
        matches!(self, Self::Changed | Self::Configured | Self::NotChecked | Self::Unowned)
    }

    /// Whether it is a verdict in which a quorum supports the file.
    pub fn is_verified(self) -> bool {
        matches!(self, Self::Verdict(state) if state.is_verified())
    }

    /// Whether it is a verdict that shows a lack of evidence, and says nothing against the file.
    pub fn is_undecided(self) -> bool {
        matches!(self, Self::Verdict(state) if state.is_undecided())
    }

    /// Whether operators could not verify a package with these `details`, and nothing else is wrong with it.
    pub(crate) fn is_merely_unverified(self, details: &Details) -> bool {
        matches!(self, Self::Verdict(State::Unverified | State::Unbuildable)) && details.caveat.is_none() && details.departure.is_none()
    }
}
