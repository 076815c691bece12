//! Identifies GitHub Actions and their commits. Implements "Identity" in `docs/spec/action-comparison.md`.
//!
//! An action has no registry and no published file, so its artifact is derived from git:
//!
//! | part of an [`ArtifactId`] | for an action |
//! |---|---|
//! | package URL | `pkg:github/OWNER/REPOSITORY@VERSION`, where the version is a full version tag, or else a commit ID |
//! | file name | `action`, followed by the action's directory in the repository, with `+` in place of `/` |
//! | digest | the SHA-256 of a short text that names the commit and the directory |
//!
//! Anybody can compute the digest from a pinned `uses:` line. A version tag that moves therefore shows up as a second digest in one slot.

pub(crate) mod selector;
mod tag;

use std::fmt;
use std::str::FromStr;

use crate::{ArtifactId, ArtifactSlot, Digest, FileName, Purl};
pub use tag::VersionTag;

/// The type of an action's package URL.
pub const PURL_TYPE: &str = "github";

/// The build type in an action's provenance.
pub const BUILD_TYPE: &str = "urn:quorate:build/github-action/v1";

/// The file name of the action at the root of a repository.
const ROOT_FILE: &str = "action";
const NAME_BYTES_MAX: usize = 100;
const PATH_BYTES_MAX: usize = 240;
const REFERENCE_BYTES_MAX: usize = 255;

/// An action or a reusable workflow, such as `actions/cache/restore`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActionName {
    repository: String,
    path: String,
}

/// The full ID of a git commit, as 40 lower-case hex digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommitId(String);

/// The value of a `uses:` key that names another repository, such as `actions/checkout@v4`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActionRef {
    name: ActionName,
    reference: String,
}

/// The reason why a text does not name an action.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ActionError {
    /// The owner or the repository is missing or malformed.
    #[error("it does not begin with a valid OWNER/REPOSITORY")]
    Repository,
    /// The directory is malformed or too long.
    #[error("its path in the repository may only have letters, digits, spaces and `._-/`, no `..`, and at most {PATH_BYTES_MAX} bytes")]
    Path,
    /// The part after the `@` is missing or malformed.
    #[error("it does not end with `@` and a valid commit, tag or branch")]
    Reference,
    /// A full commit ID was expected.
    #[error("it is not a full commit ID of 40 hex digits")]
    Commit,
}

impl ActionName {
    /// Returns the action that a package URL and a file name identify, or `None` if they identify no action.
    ///
    /// Without a file name, this is the action at the root of the repository.
    pub fn of(package: &Purl, file: Option<&FileName>) -> Option<Self> {
        if !package.is_action() {
            return None;
        }
        let path = match file.map(FileName::as_str) {
            None | Some(ROOT_FILE) => String::new(),
            Some(file) => file.strip_prefix(ROOT_FILE)?.strip_prefix('+')?.replace('+', "/"),
        };
        let name: Self = format!("{}/{path}", package.path()).parse().ok()?;
        // Another spelling of the path would give one action two slots.
        file.is_none_or(|file| *file == name.file_name()).then_some(name)
    }

    /// Returns `OWNER/REPOSITORY` in lower case, because GitHub ignores the case of both.
    pub fn repository(&self) -> &str {
        &self.repository
    }

    /// Returns the URL from which the repository is cloned.
    pub fn repository_url(&self) -> String {
        format!("https://github.com/{}", self.repository)
    }

    /// Returns the action's directory, or the file of a reusable workflow. The path is empty for the root of the repository.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns whether this names a reusable workflow rather than an action.
    pub fn is_workflow(&self) -> bool {
        let extension = self.path.strip_prefix(".github/workflows/").and_then(|file| file.rsplit_once('.'));
        extension.is_some_and(|(_, extension)| ["yml", "yaml"].iter().any(|known| known.eq_ignore_ascii_case(extension)))
    }

    /// Returns the package URL of the repository, without a version.
    pub fn package(&self) -> Purl {
        Purl::of(PURL_TYPE, &self.repository, None).expect("the name of a repository is short and has only plain characters")
    }

    /// Returns the package URL of the repository at a tag, branch or commit.
    pub fn release(&self, version: &str) -> Result<Purl, ActionError> {
        Purl::of(PURL_TYPE, &self.repository, Some(valid_reference(version)?)).map_err(|_| ActionError::Reference)
    }

    /// Returns the file name that tells this action apart from the other actions of its repository.
    pub fn file_name(&self) -> FileName {
        let segments: Vec<_> = [ROOT_FILE].into_iter().chain(self.path.split_terminator('/')).collect();
        segments.join("+").parse().expect("a path is short and printable")
    }

    /// Returns the text that stands in for the published file of this action at `commit`.
    ///
    /// It leaves out the repository, so that a renamed repository keeps its digests.
    pub fn descriptor(&self, commit: &CommitId) -> String {
        format!("quorate-action/v1\ncommit {commit}\npath {}\n", self.path)
    }

    /// Returns the digest of this action at `commit`.
    pub fn digest(&self, commit: &CommitId) -> Digest {
        Digest::of(self.descriptor(commit).as_bytes())
    }

    /// Returns the artifact of this action at `commit`, under the name `version`.
    pub fn artifact(&self, version: &str, commit: &CommitId) -> Result<ArtifactId, ActionError> {
        Ok(ArtifactId { slot: ArtifactSlot { package: self.release(version)?, file: self.file_name() }, digest: self.digest(commit) })
    }
}

impl FromStr for ActionName {
    type Err = ActionError;

    fn from_str(text: &str) -> Result<Self, ActionError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let is_name = |name: &&str| name.len() <= NAME_BYTES_MAX && name.chars().all(is_plain) && !name.chars().all(|c| c == '.');
        // GitHub's runner splits at both kinds of slash, and ignores empty segments.
        let mut segments = text.split(['/', '\\']).filter(|segment| !segment.is_empty());
        let owner = segments.next().filter(is_name).ok_or(ActionError::Repository)?;
        let repository = segments.next().filter(is_name).ok_or(ActionError::Repository)?;
        let segments: Vec<_> = segments.filter(|segment| *segment != ".").collect();
        let path = segments.join("/");
        if path.len() > PATH_BYTES_MAX || segments.contains(&"..") || !path.chars().all(|c| is_plain(c) || c == '/' || c == ' ') {
            return Err(ActionError::Path);
        }
        Ok(Self { repository: format!("{owner}/{repository}").to_ascii_lowercase(), path })
    }
}

impl fmt::Display for ActionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() { f.write_str(&self.repository) } else { write!(f, "{}/{}", self.repository, self.path) }
    }
}

impl CommitId {
    /// Returns whether a text can be a commit ID, in full or abbreviated to at least 7 hex digits.
    pub fn is_abbreviation(text: &str) -> bool {
        (7..=40).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// Returns whether a text is this commit ID, in full or [abbreviated](Self::is_abbreviation).
    pub fn is_abbreviated_as(&self, text: &str) -> bool {
        Self::is_abbreviation(text) && self.0[..text.len()].eq_ignore_ascii_case(text)
    }

    /// Returns the 40 hex digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for CommitId {
    type Err = ActionError;

    fn from_str(text: &str) -> Result<Self, ActionError> {
        let is_valid = text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_valid.then(|| Self(text.to_ascii_lowercase())).ok_or(ActionError::Commit)
    }
}

impl fmt::Display for CommitId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ActionRef {
    /// Names an action at a commit, tag or branch.
    pub fn new(name: ActionName, reference: &str) -> Result<Self, ActionError> {
        let reference = valid_reference(reference)?;
        let reference = reference.parse::<CommitId>().map_or_else(|_| reference.to_owned(), |commit| commit.0);
        Ok(Self { name, reference })
    }

    /// Returns the action.
    pub fn name(&self) -> &ActionName {
        &self.name
    }

    /// Returns the commit, tag or branch after the `@`.
    pub fn reference(&self) -> &str {
        &self.reference
    }

    /// Returns the commit if the reference is pinned to one.
    pub fn commit(&self) -> Option<CommitId> {
        self.reference.parse().ok()
    }
}

impl FromStr for ActionRef {
    type Err = ActionError;

    fn from_str(text: &str) -> Result<Self, ActionError> {
        let (name, reference) = text.split_once('@').unwrap_or((text, ""));
        Self::new(name.parse()?, reference)
    }
}

impl fmt::Display for ActionRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.reference)
    }
}

impl Purl {
    /// Returns whether this package URL names a repository on GitHub, which is how actions are identified.
    pub fn is_action(&self) -> bool {
        self.package_type() == PURL_TYPE && self.path().matches('/').count() == 1
    }
}

/// Rewords a headline or a risk signal about `package` for people.
///
/// Signed verdicts describe every moved tag in the words for a Go module, because their text is frozen.
pub fn reworded(package: &Purl, text: &str) -> String {
    let frozen = format!("{}: ", crate::track_record::DepartureKind::MovedTag.meaning());
    if package.is_action() { text.replace(&frozen, "the tag ") } else { text.to_owned() }
}

/// Refuses a reference that git could take for an option or a revision expression, and one that a workflow would compute.
fn valid_reference(text: &str) -> Result<&str, ActionError> {
    let is_allowed = |c: char| !c.is_control() && !c.is_whitespace() && !crate::is_hidden(c) && !"~^:?*[\\{}@".contains(c);
    let is_valid = (1..=REFERENCE_BYTES_MAX).contains(&text.len()) && text.chars().all(is_allowed);
    if is_valid && !text.starts_with('-') && !text.contains("..") { Ok(text) } else { Err(ActionError::Reference) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const COMMIT: &str = "27d5ce7f107fe9357f9df03efb73ab90386fccae";

    #[test]
    fn spellings_of_one_reference_are_equal() {
        let plain: ActionRef = format!("actions/cache/restore@{COMMIT}").parse().unwrap();
        for other in ["Actions/Cache/restore", "actions/cache/./restore/", "actions//cache\\restore"] {
            assert_eq!(format!("{other}@{}", COMMIT.to_uppercase()).parse::<ActionRef>().unwrap(), plain, "{other}");
        }
        assert_eq!(plain.commit().unwrap().as_str(), COMMIT);
        assert_ne!("actions/cache/Restore".parse::<ActionName>().unwrap(), *plain.name(), "a path keeps its case");
    }

    #[test]
    fn a_malformed_reference_is_refused_with_its_cause() {
        let table = [
            ("checkout@v4", ActionError::Repository),
            ("../checkout@v4", ActionError::Repository),
            ("a/b/../c@v4", ActionError::Path),
            ("a/b/c+d@v4", ActionError::Path),
            ("a/b", ActionError::Reference),
            ("a/b@--upload-pack=x", ActionError::Reference),
            ("a/b@${{matrix.tag}}", ActionError::Reference),
            ("a/b@v1^", ActionError::Reference),
        ];
        for (text, error) in table {
            assert_eq!(text.parse::<ActionRef>(), Err(error), "{text}");
        }
    }

    #[test]
    fn an_action_has_exactly_one_slot_for_each_version() {
        let commit = COMMIT.parse().unwrap();
        for (text, file) in [("a/b", "action"), ("a/b/action", "action+action"), ("a/b/x/y", "action+x+y")] {
            let name: ActionName = text.parse().unwrap();
            let slot = name.artifact("v1.2.3", &commit).unwrap().slot;
            assert_eq!((slot.package.to_string().as_str(), slot.file.as_str()), ("pkg:github/a/b@v1.2.3", file));
            assert_eq!(ActionName::of(&slot.package, Some(&slot.file)), Some(name));
        }
        let package = "pkg:github/a/b".parse().unwrap();
        for file in ["action+", "action++x", "action+.", "actions", "b.tgz"] {
            assert_eq!(ActionName::of(&package, Some(&file.parse().unwrap())), None, "{file}");
        }
        assert_eq!(ActionName::of(&"pkg:npm/a/b".parse().unwrap(), None), None);
    }

    #[test]
    fn the_digest_is_that_of_the_specified_text() {
        let name: ActionName = "actions/cache/restore".parse().unwrap();
        assert_eq!(name.digest(&COMMIT.parse().unwrap()).to_hex(), "7346e3a2839100c44e21ae2b1c41552fc6acebe0b8fc19243c583634ba41f4cb");
    }
}
