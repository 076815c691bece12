//! Subjects of a command: a file, a package, a digest, or a node's results.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::OnceLock;

use quorate_lockfile::selector::parse_selector;
use quorate_proto::action::ActionName;
use quorate_proto::{Digest, ModuleSum, NodeId, Purl};
use quorate_verify::release::{Releases, ReleasesError, TypedAction, split_name};
use quorate_verify::session::{Found, Query, Session};
use sha2::{Digest as _, Sha256};

use crate::output::progress::progress;

/// Help of targets.
pub(crate) const TARGETS: &str = "\
Files, packages, digests, or an `h1:` of go.sum. A package is written
like `click==8.1.8`, `npm:left-pad@1.3.0`, `org.jsoup:jsoup:1.18.1` or
`pkg:pypi/click@8.1.8`, and an action like `actions/checkout@v4.2.2`";

/// An artifact or package, as given on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// A release, or all releases of a package. Several only if the text names no registry: those of every registry.
    Packages(Vec<Purl>),
    /// A digest: `sha256:…`, or only its hex digits.
    Digest(Digest),
    /// The sum of a Go module: `h1:…`, alone or in its line of `go.sum`, which names the release.
    Sum(ModuleSum, Option<Purl>),
    /// An action at a commit: its digest and its repository. Its verdict is usually filed under a version tag.
    Commit(Digest, Purl),
    /// A path: any other text.
    File(PathBuf),
    /// An invalid package or digest, with the reason. Not taken for a path, since a typing error would then look like a
    /// missing file.
    Malformed(String),
}

/// The results of a node that `monitor --own` looks for in the log.
#[derive(Clone, Debug)]
pub(crate) enum OwnResults {
    /// Every logged entry of this node: only gaps can be found.
    Node(NodeId),
    /// Every entry of this feed file.
    Feed(PathBuf),
}

/// Assesses everything that `targets` name. `package` narrows files and digests down to one package.
pub(crate) async fn find_all(session: &Session, targets: &[Target], package: Option<&Purl>) -> anyhow::Result<Found> {
    let mut all = Found::default();
    for target in targets {
        let bar = OnceLock::new();
        let advance = |done, total| {
            let bar = bar.get_or_init(|| progress(total));
            bar.set_length(total as u64);
            bar.set_position(done as u64);
        };
        let own = if let Target::Sum(_, release) = target { release.as_ref() } else { target.repository() };
        all.extend(session.find(target.query()?, package.or(own), advance).await?);
        all.notes.extend(target.advice());
    }
    Ok(all)
}

impl Target {
    /// Reads a text that is written as an action.
    fn of_action(text: &str) -> Result<Self, ReleasesError> {
        let package = parse_selector(text)?;
        let Some(name) = ActionName::selected_by(&package) else { return Ok(Self::Packages(vec![package])) };
        Ok(match package.version().and_then(|version| version.parse().ok()) {
            Some(commit) => Self::Commit(name.digest(&commit), name.package()),
            None if text.starts_with("pkg:") => Self::Packages(vec![package]),
            // Without the file name, another action of the repository would answer for the one at its root.
            None => Self::Packages(vec![package.with_qualifier("file_name", name.file_name().as_str())]),
        })
    }

    /// Returns the repository of an action's commit. A fork has the same digests, so its verdicts must not answer.
    pub(crate) const fn repository(&self) -> Option<&Purl> {
        if let Self::Commit(_, repository) = self { Some(repository) } else { None }
    }

    /// Points to `audit` if the file has the name of a dependency file.
    fn advice(&self) -> Option<String> {
        let Self::File(path) = self else { return None };
        let shown = path.display();
        quorate_projects::is_dependency_file(path).then(|| {
            format!("`{shown}` was looked up as a published file. To check the packages that it names, run `quorate scan {shown}`")
        })
    }

    /// The query for this target. A file is read and hashed.
    pub(crate) fn query(&self) -> anyhow::Result<Query<'_>> {
        Ok(match self {
            Self::Packages(purls) => Query::Packages(purls),
            Self::Digest(digest) | Self::Commit(digest, _) => Query::File(*digest, None),
            Self::Sum(sum, _) => Query::Sum(*sum),
            Self::File(path) => Query::File(digest_of_file(path)?, path.file_name().and_then(|name| name.to_str())),
            Self::Malformed(reason) => anyhow::bail!("{reason}"),
        })
    }
}

/// The SHA-256 of a file that the user has named.
fn digest_of_file(path: &Path) -> anyhow::Result<Digest> {
    let shown = path.display();
    hash(path).map_err(|error| {
        let is_name = error.kind() == io::ErrorKind::NotFound && path.extension().is_none() && path.components().count() == 1;
        let package = if is_name { format!(". A package is written like `pypi:{shown}` or `{shown}==1.0`") } else { String::new() };
        let folder = if path.is_dir() { format!(". To check a project, run `quorate scan {shown}`") } else { String::new() };
        anyhow::anyhow!("reading `{shown}`: {error}{package}{folder}")
    })
}

/// Hashes a file. Large ones are read in pieces.
fn hash(path: &Path) -> io::Result<Digest> {
    let mut file = File::open(path)?;
    let mut hasher = Sha256::new();
    let mut piece = vec![0; 64 * 1024];
    loop {
        match file.read(&mut piece) {
            Ok(0) => return Ok(Digest::from_bytes(hasher.finalize().into())),
            Ok(count) => hasher.update(&piece[..count]),
            // A signal arrived. Nothing was read, and the next call continues.
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

impl FromStr for Target {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        let malformed = |reason: &dyn std::fmt::Display| Self::Malformed(reason.to_string());
        if text.get(..7).is_some_and(|begin| begin.eq_ignore_ascii_case("sha256:")) {
            return Ok(text.to_ascii_lowercase().parse().map_or_else(|error| malformed(&error), Self::Digest));
        }
        if let Some(sum) = text.split_whitespace().last().filter(|word| word.starts_with("h1:")) {
            let release = text.trim_end().strip_suffix(sum).and_then(|line| line.parse::<Releases>().ok()?.purl().ok());
            return Ok(sum.parse().map_or_else(|error| malformed(&error), |sum| Self::Sum(sum, release)));
        }
        // A file goes before everything that its name could also mean, except for a package URL.
        if !text.starts_with("pkg:") && Path::new(text).exists() {
            return Ok(Self::File(PathBuf::from(text)));
        }
        if let Ok(digest) = Digest::from_hex(&text.to_ascii_lowercase()) {
            return Ok(Self::Digest(digest));
        }
        if TypedAction::parse(text).is_some() {
            return Ok(Self::of_action(text).unwrap_or_else(|error| malformed(&error)));
        }
        Ok(match text.parse::<Releases>().and_then(|releases| releases.purl()) {
            Ok(purl) => Self::Packages(vec![purl]),
            Err(ReleasesError::Registry(_)) if names_a_release(text) => {
                Self::Packages(Releases::in_any_registry(text).iter().filter_map(|releases| releases.purl().ok()).collect())
            }
            Err(ReleasesError::Registry(_)) => Self::File(PathBuf::from(text)),
            Err(error) => malformed(&error),
        })
    }
}

/// Whether a text without a registry looks like `click@8.1.8` or `click 8.1.8`, and not like a path.
fn names_a_release(text: &str) -> bool {
    let (name, versions) = split_name(text);
    let version = versions.trim_start_matches(['@', ' ', '=']).trim_start_matches('v');
    let is_path = text.contains(['\\', ':']) || (name.contains('/') && !name.starts_with('@'));
    version.starts_with(|c: char| c.is_ascii_digit()) && !is_path
}

impl FromStr for OwnResults {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(text.parse().map_or_else(|_| Self::Feed(PathBuf::from(text)), Self::Node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_package_or_digest_is_not_taken_for_a_file() {
        for text in ["sha256:12", "pkg:", "pkg:pypi/click>=8", "npm:left-pad@", "https://registry.example/x.whl"] {
            assert!(matches!(text.parse(), Ok(Target::Malformed(_))), "{text}");
        }
    }

    #[test]
    fn paths_are_not_taken_for_packages() {
        for text in ["click.whl", "click", "./dist/click@8.1.8", "my file.whl", "C:\\click 8.whl", "./click==8.1.8/x.whl"] {
            assert_eq!(text.parse(), Ok(Target::File(PathBuf::from(text))), "{text}");
        }
    }

    #[test]
    fn a_release_without_a_registry_may_be_in_any() {
        let packages = |text: &str| match text.parse() {
            Ok(Target::Packages(purls)) => purls.iter().map(Purl::to_string).collect::<Vec<_>>(),
            other => panic!("{text}: {other:?}"),
        };
        let all = ["pkg:pypi/click@8.1.8", "pkg:npm/click@8.1.8", "pkg:cargo/click@8.1.8", "pkg:deb/debian/click@8.1.8"];
        assert_eq!(packages("click@8.1.8"), all);
        assert_eq!(packages("click 8.1.8"), all);
        assert_eq!(packages("click==8.1.8"), all[..1]);
        let hex = "63C132BBBED01578A06712A2D1F497BB62D9C1C0D329B7903A866228027263B2";
        assert!(matches!(hex.parse(), Ok(Target::Digest(_))) && matches!(format!("SHA256:{hex}").parse(), Ok(Target::Digest(_))));
    }
}
