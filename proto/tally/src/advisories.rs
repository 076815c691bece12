//! Finds the advisories against a release or a digest, whether or not anybody has rebuilt the file.
//!
//! Registries delete malware within hours, so most files that advisories name never get a verdict.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use quorate_proto::action::{CommitId, VersionTag};
use quorate_proto::declaration::{self, Declaration, VerifiedDeclaration};
use quorate_proto::{Digest, Purl, PurlPattern};
use serde::{Deserialize, Serialize};

use crate::decision::Question;
use crate::policy::{Advisory, Consequence, May, Policy, is_within};
use crate::state::State;

/// The qualifier of a package URL that names another registry, and so another package.
const REGISTRY: &str = "repository_url";

/// The content of an advisory, from a policy, a log or a pack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// The advisory's id.
    pub id: String,
    /// What is compromised.
    #[serde(flatten)]
    pub scope: Scope,
    /// What is wrong.
    pub reason: String,
    /// The only packages for which it counts, if its signer is limited to some.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub within: Vec<PurlPattern>,
}

impl Notice {
    /// Returns what all notices of one advisory share. Its signer signs one for each file or release.
    pub fn identity(&self) -> (&str, &str) {
        (&self.id, &self.reason)
    }
}

/// What an advisory names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// One file.
    Digest(Digest),
    /// Releases.
    Package(PurlPattern),
}

/// The advisories that people have signed and not retracted. Every search adds those of the policy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Advisories {
    /// By digest or by package. Patterns with a `*` in the package's name are under the empty key.
    signed: BTreeMap<String, Vec<Notice>>,
}

impl Advisories {
    /// Whether the policy lets anybody sign advisories. Otherwise a log has none that count.
    pub fn can_be_signed(policy: &Policy) -> bool {
        policy.people_who_may(May::Advise).next().is_some()
    }

    /// Selects the advisories in force from declarations.
    pub fn among<'d>(policy: &Policy, declarations: impl IntoIterator<Item = &'d VerifiedDeclaration>) -> Self {
        let (mut advisories, mut retracted) = (BTreeMap::new(), BTreeSet::new());
        for declared in declarations.into_iter().filter(|declared| policy.hears(declared.declaration())) {
            match declared.declaration() {
                Declaration::Advisory(advisory) => drop(advisories.insert((declared.digest(), advisory.signer), advisory)),
                Declaration::Retraction(back) => drop(retracted.insert((back.statement, back.signer))),
                Declaration::Vouch(_) | Declaration::PackageVouch(_) | Declaration::Revocation(_) => {}
            }
        }
        advisories.retain(|key, _| !retracted.contains(key));
        advisories.into_values().filter_map(|said| Notice::under(policy, said)).collect()
    }

    /// The signed advisories.
    pub fn signed(&self) -> impl Iterator<Item = &Notice> {
        self.signed.values().flatten()
    }

    /// The signed advisories and those of the policy, for a program that does not have the policy.
    pub fn with_those_of(&self, policy: &Policy) -> Vec<Notice> {
        self.signed().cloned().chain(policy.all_advisories().iter().filter_map(Notice::of_policy)).collect()
    }

    /// Adds those of the `other` advisories that are missing.
    pub fn merge(&mut self, other: Self) {
        for (key, mut notices) in other.signed {
            let own = self.signed.entry(key).or_default();
            notices.retain(|notice| !own.contains(notice));
            own.extend(notices);
        }
    }

    /// The advisories that block a file, sorted by id. A package without a version is blocked by those against all its versions.
    pub fn against(&self, policy: &Policy, Question { package, file, digest }: Question<'_>) -> Vec<Notice> {
        let rules = package.map(|package| policy.rules_for(package)).or(policy.rules().last());
        if rules.is_some_and(|rules| rules.consequence(State::Compromised) != Consequence::Block) {
            return Vec::new();
        }
        let mut found = self.candidates(policy, package, digest);
        found.retain(|notice| match &notice.scope {
            Scope::Digest(named) => digest == Some(*named),
            Scope::Package(pattern) => package.is_some_and(|package| {
                covers(pattern, package) || digest.is_some_and(|digest| pattern.matches_file(package, file, digest))
            }),
        });
        found.retain(|notice| notice.within.is_empty() || package.is_some_and(|package| is_within(&notice.within, package)));
        found.sort_by(|a, b| a.identity().cmp(&b.identity()));
        found.dedup_by(|a, b| a.identity() == b.identity());
        found
    }

    /// The releases of a package that advisories name one by one. For a Go module, also those whose path differs in case.
    pub fn releases_of(&self, policy: &Policy, package: &Purl) -> BTreeSet<Purl> {
        let releases = self.candidates(policy, Some(package), None).into_iter().filter_map(|notice| match notice.scope {
            Scope::Package(pattern) => pattern.as_str().parse::<Purl>().ok().filter(|_| !key_of(&pattern).is_empty()),
            Scope::Digest(_) => None,
        });
        releases.filter(|release| release.qualifier(REGISTRY) == package.qualifier(REGISTRY)).collect()
    }

    /// The advisories against the digest, and those that may be about the package.
    fn candidates(&self, policy: &Policy, package: Option<&Purl>, digest: Option<Digest>) -> Vec<Notice> {
        let (package, hash) = (package.map(|package| package.folded().to_string()), digest.map(|digest| digest.to_string()));
        let keys = [hash.as_deref(), package.as_deref().map(name_in), Some("")];
        let is_near =
            |entry: &&Advisory| entry.package.as_ref().map_or(entry.digest == digest, |named| keys.contains(&Some(&*key_of(named))));
        let of_policy = policy.all_advisories().iter().filter(is_near).filter_map(Notice::of_policy);
        of_policy.chain(keys.iter().flatten().filter_map(|key| self.signed.get(*key)).flatten().cloned()).collect()
    }
}

impl FromIterator<Notice> for Advisories {
    fn from_iter<I: IntoIterator<Item = Notice>>(notices: I) -> Self {
        let mut all = Self::default();
        for notice in notices {
            let key = match &notice.scope {
                Scope::Digest(digest) => digest.to_string(),
                Scope::Package(pattern) => key_of(pattern).into_owned(),
            };
            all.signed.entry(key).or_default().push(notice);
        }
        all
    }
}

impl Notice {
    /// The content of a policy's advisory.
    pub fn of_policy(entry: &Advisory) -> Option<Self> {
        let scope = Scope::of(entry.digest, entry.package.as_ref())?;
        Some(Self { id: entry.id.clone(), scope, reason: entry.reason.clone(), within: Vec::new() })
    }

    /// The content of a signed advisory.
    pub fn declared(said: &declaration::Advisory) -> Option<Self> {
        let scope = Scope::of(said.digest, said.package.as_ref())?;
        Some(Self { id: said.id.clone(), scope, reason: said.reason.clone(), within: Vec::new() })
    }

    /// The content of a signed advisory, with the limit that a policy puts on its signer.
    pub fn under(policy: &Policy, said: &declaration::Advisory) -> Option<Self> {
        Some(Self { within: policy.limit_of(said.signer).unwrap_or_default().to_vec(), ..Self::declared(said)? })
    }
}

impl Scope {
    /// The scope of an advisory, which has one of the two.
    pub fn of(digest: Option<Digest>, package: Option<&PurlPattern>) -> Option<Self> {
        digest.map(Self::Digest).or_else(|| package.cloned().map(Self::Package))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Digest(digest) => digest.fmt(f),
            Self::Package(pattern) => pattern.fmt(f),
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "advisory {}: {}", self.id, self.reason)
    }
}

/// The only package that a pattern can match. Empty if there are several. Go modules are [folded](Purl::folded), and an
/// action is named by its repository.
fn key_of(pattern: &PurlPattern) -> Cow<'_, str> {
    let name = Some(name_in(pattern.as_str())).filter(|name| !name.contains('*')).unwrap_or("");
    let has_spellings = name.starts_with("pkg:golang/") || name.starts_with("pkg:github");
    let package = has_spellings.then(|| name.parse::<Purl>().ok()).flatten();
    package.map_or(name.into(), |package| package.as_action().unwrap_or_else(|| package.folded()).to_string().into())
}

/// A package URL or pattern without version and qualifiers.
fn name_in(text: &str) -> &str {
    text.split(['@', '?', '#']).next().unwrap_or(text)
}

/// Whether a pattern means a release. Lock files and file names leave out parts of a package URL, or add qualifiers.
fn covers(pattern: &PurlPattern, package: &Purl) -> bool {
    if pattern.matches(package) || PurlPattern::as_typed(pattern.as_str()).is_ok_and(|typed| typed.matches(package)) {
        return true;
    }
    let Ok(named) = pattern.as_str().parse::<Purl>() else { return false };
    let is_other_architecture = named.qualifier("arch").zip(package.qualifier("arch")).is_some_and(|(one, other)| one != other);
    if is_other_architecture || named.qualifier(REGISTRY) != package.qualifier(REGISTRY) {
        return false;
    }
    if named.is_same_release(package) || named.as_action().is_some_and(|named| covers_action(&named, package)) {
        return true;
    }
    let (pattern, package) = (bare(pattern.as_str()), bare(&package.to_string()));
    let pattern = pattern.strip_suffix("@*").unwrap_or(&pattern).parse::<PurlPattern>();
    pattern.is_ok_and(|pattern| package.parse().is_ok_and(|package| pattern.matches(&package)))
}

/// Whether an advisory about `named` means a release of an action. No release is named after a moving tag or an abbreviated commit ID,
/// so such an advisory covers the releases that it stands for.
fn covers_action(named: &Purl, release: &Purl) -> bool {
    let stands_for = |named: &str, own: &str| {
        let is_in_line = VersionTag::of(named).zip(VersionTag::of(own)).is_some_and(|(line, own)| !line.is_full() && line.covers(own));
        is_in_line || own.parse::<CommitId>().is_ok_and(|commit| commit.is_abbreviated_as(named))
    };
    let has_version = match named.version() {
        Some(version) => named.is_same_release(release) || release.version().is_some_and(|own| stands_for(version, own)),
        None => true,
    };
    has_version && release.is_action() && named.path() == release.path()
}

/// A package URL or pattern without qualifiers, and without the epoch that names of Debian files lack.
fn bare(text: &str) -> String {
    let text = text.split(['?', '#']).next().unwrap_or(text);
    let with_epoch = text.split_once('@').filter(|_| text.starts_with("pkg:deb/"));
    with_epoch.and_then(|(name, version)| Some(format!("{name}@{}", version.split_once(':')?.1))).unwrap_or_else(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_pattern_covers_a_release_however_a_lock_file_qualifies_it() {
        for (pattern, package, expected) in [
            ("npm/worm@5.6.1", "npm/worm@5.6.1", true),
            ("npm/worm@5.6.1", "npm/worm@5.6.10", false),
            ("npm/worm@5.6.1", "npm/worm", false),
            ("npm/worm@v5.6.x", "npm/worm@5.6.1", true),
            ("pypi/worm@1.0", "pypi/worm@1.0.0", true),
            ("pypi/worm@1.0.0rc1", "pypi/worm@1.0-RC1", true),
            ("pypi/worm@1.0", "pypi/worm@1.0.post0", false),
            ("npm/worm@*", "npm/worm", true),
            ("npm/worm@5.*", "npm/worm@5.6.1?checksum=sha1:00", true),
            ("npm/worm", "npm/worm@5.6.1?repository_url=https://own.example", false),
            ("github/team/deploy@1.2.3", "github/team/deploy@v1.2.3", true),
            ("githubactions/team/deploy/setup@1.2.3", "github/team/deploy@v1.2.3", true),
            ("github/team/deploy/setup", "github/team/deploy@v1.2.3", true),
            ("github/team/deploy@v1", "github/team/deploy@v1.2.3", true),
            ("github/team/deploy@1.x", "github/team/deploy@v1.2.3", true),
            ("github/team/deploy@v1", "github/team/deploy@v10.2.3", false),
            ("github/team/deploy@v1", "github/team/other@v1.2.3", false),
            ("github/team/deploy@0e58ed8", "github/team/deploy@0e58ed8671d6b60d0890c21b07f8835ace038e67", true),
            ("github/team/deploy@0e58ed", "github/team/deploy@0e58ed8671d6b60d0890c21b07f8835ace038e67", false),
            ("deb/debian/xz@5.6-1", "deb/debian/xz@1:5.6-1?arch=amd64", true),
            ("deb/debian/xz@1:5.6-1?arch=amd64", "deb/debian/xz@5.6-1", true),
            ("deb/debian/xz@5.6-1?arch=amd64", "deb/debian/xz@5.6-1?arch=arm64", false),
        ] {
            let covered = covers(&format!("pkg:{pattern}").parse().unwrap(), &format!("pkg:{package}").parse().unwrap());
            assert_eq!(covered, expected, "{pattern} {package}");
        }
    }
}
