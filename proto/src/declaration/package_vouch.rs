//! Package vouches: a person has reviewed members of a package, or its new repository, and that holds for all of its releases.
//!
//! The tally decides whether they cover a release. Implements `docs/spec/declarations.md`, section "Package approvals".

use serde::{Deserialize, Serialize};

use super::{ID_CHARS_MAX, check};
use crate::drill::REASON_CHARS_MAX;
use crate::statement::{Predicate, Subject, check_line};
use crate::{Digest, Purl, SignerId, Timestamp};

/// Says that a person examined parts of a package and found them benign. The subject is the package.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PackageVouch {
    /// The key that signs the declaration.
    pub signer: SignerId,
    /// The time of signing.
    pub signed_at: Timestamp,
    /// The vouch's id, for people: one line of 1 to [`ID_CHARS_MAX`] characters.
    pub id: String,
    /// The package, without a version.
    #[serde(deserialize_with = "crate::purl::deserialize_canonical")]
    pub package: Purl,
    /// Members that may differ from a rebuild, or lack an origin.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<VouchedMember>,
    /// The repository to which the package has moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// One published file of the package that is benign as a whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
    /// The last second in which it is in force. If absent, it lasts until it is retracted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// Why it is benign.
    pub reason: String,
}

/// A member with one content.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VouchedMember {
    /// The file's path below the package's top directory. A wheel's own directories are written as `*.dist-info` and `*.data`.
    pub member: String,
    /// The digest of the published content. Without it, the approval is for the file's absence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Digest>,
    /// The content's digest without the release's version, from the source comparison's `unstamped`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unstamped: Option<Digest>,
    /// Whether the approval is for the file's type or executable bit, instead of its content.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub metadata: bool,
}

impl PackageVouch {
    /// Whether it is about the package of this release.
    pub fn names(&self, release: &Purl) -> bool {
        self.package.name() == release.name() && self.package == release.without_version()
    }

    pub(super) fn subject(&self) -> Subject {
        let name = self.package.to_string();
        let digest = Digest::of(name.as_bytes());
        Subject::new(name, digest)
    }
}

impl VouchedMember {
    /// Whether a release has this member with this content, apart from its version.
    pub fn covers(&self, found: &Self) -> bool {
        let is_same_content = self.content == found.content || (self.unstamped.is_some() && self.unstamped == found.unstamped);
        self.member == found.member && self.metadata == found.metadata && is_same_content
    }
}

impl Predicate for PackageVouch {
    const TYPE: &'static str = "urn:quorate:package-vouch/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if self.package.version().is_some() {
            return Err("`package` has a version, but a package vouch is about all releases".to_owned());
        }
        if self.members.is_empty() && self.repository.is_none() && self.digest.is_none() {
            return Err("a package vouch must have `members`, `repository` or `digest`".to_owned());
        }
        if self.until.is_some_and(|until| !until.is_whole_seconds()) {
            return Err("a time has a fraction of a second".to_owned());
        }
        self.repository.iter().try_for_each(|address| check_line("repository", address, REASON_CHARS_MAX))?;
        check_line("id", &self.id, ID_CHARS_MAX)?;
        check(subject, self.subject(), self.signed_at, &self.reason)
    }
}
