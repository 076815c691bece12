//! The place that an installer takes a locked package from.

use std::collections::BTreeSet;

use quorate_proto::Digest;

use crate::entry::{Entry, Source};

/// The endings of the archives that package clients install from a path.
const ARCHIVE_ENDINGS: [&str; 8] = [".tgz", ".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".whl", ".zip", ".egg"];

/// Where a locked package comes from. Only an origin whose installer checks a hash has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin<'a> {
    /// A registry. This is also the origin if the dependency file names none.
    Registry {
        /// The hashes of the files that may be installed.
        sha256: BTreeSet<Digest>,
    },
    /// An archive at a URL.
    Url {
        /// The URL, without credentials.
        url: Option<&'a str>,
        /// The hashes that the archive may have.
        sha256: BTreeSet<Digest>,
    },
    /// A git repository. Installers ignore any hash that the dependency file states for it.
    Git {
        /// The URL and the revision, without credentials.
        url: Option<&'a str>,
    },
    /// An archive on this machine.
    LocalArchive {
        /// Its path.
        path: Option<&'a str>,
        /// The hashes that the archive may have.
        sha256: BTreeSet<Digest>,
    },
    /// A directory on this machine, such as the project itself.
    Directory {
        /// Its path.
        path: Option<&'a str>,
    },
}

impl Entry {
    /// Returns where the package comes from.
    pub fn origin(&self) -> Origin<'_> {
        let location = self.location.as_deref();
        let sha256 = self.sha256();
        match self.source {
            None | Some(Source::Registry | Source::OtherRegistry) => Origin::Registry { sha256 },
            Some(Source::Url) => Origin::Url { url: location, sha256 },
            Some(Source::Git) => Origin::Git { url: location },
            Some(Source::Path) if !sha256.is_empty() || location.is_some_and(is_archive) => Origin::LocalArchive { path: location, sha256 },
            Some(Source::Path) => Origin::Directory { path: location },
        }
    }
}

impl Origin<'_> {
    /// Returns whether the installer checks the package against a SHA-256, so that results about those bytes apply wherever they come from.
    pub fn has_sha256(&self) -> bool {
        match self {
            Self::Registry { sha256 } | Self::Url { sha256, .. } | Self::LocalArchive { sha256, .. } => !sha256.is_empty(),
            Self::Git { .. } | Self::Directory { .. } => false,
        }
    }
}

fn is_archive(path: &str) -> bool {
    let name = path.split(['#', '(']).next().unwrap_or_default().to_ascii_lowercase();
    ARCHIVE_ENDINGS.iter().any(|ending| name.ends_with(ending))
}
