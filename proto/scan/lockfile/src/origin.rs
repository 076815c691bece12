//! The place that an installer takes a locked package from.

use std::collections::BTreeSet;

use quorate_proto::Digest;

use crate::entry::{Entry, Source};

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
            Some(Source::Path) if self.is_local_archive() => Origin::LocalArchive { path: location, sha256 },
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

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(source: Source, location: &str) -> Entry {
        Entry { source: Some(source), location: Some(location.to_owned()), ..Entry::default() }
    }

    #[test]
    fn an_archive_is_told_from_a_directory_whatever_its_name_contains() {
        for path in ["v/a.tgz", "v/a (1).tgz", "v/a#1.tgz", "v/A.TGZ", "v/a.tar", "v/a.tar.lzma", "v/a.tar-gz", "v/a.whl#sha1=00"] {
            assert!(matches!(entry(Source::Path, path).origin(), Origin::LocalArchive { .. }), "{path}");
        }
        for path in ["packages/a", "packages/a (1)", "a.tgz/b", "a.tar/b"] {
            assert_eq!(entry(Source::Path, path).origin(), Origin::Directory { path: Some(path) });
        }
    }

    #[test]
    fn a_git_repository_has_no_hash_even_if_the_file_states_one() {
        let with_hash = |source| Entry { digests: [Digest::of(b"a").into()].into(), ..entry(source, "https://git.example/a") };
        assert_eq!(with_hash(Source::Url).sha256(), [Digest::of(b"a")].into());
        assert_eq!(with_hash(Source::Git).sha256(), [].into());
    }
}
