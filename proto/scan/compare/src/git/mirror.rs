//! Mirror rules, which map repository URLs to mirrors, and mirror cutoff times, which say how up to date a mirror is.

use std::path::{Path, PathBuf};

use quorate_proto::Timestamp;
use quorate_registries::secret::redacted;

pub use super::fetched::{MirrorEnd, MirrorEndError};
use super::{GitAccess, fetched, scope};

tokio::task_local! {
    /// The time at which every mirror is assumed to have been last updated during this task's rebuild. It overrides the configured times.
    static END: Option<Timestamp>;
}

/// A rule that maps repository URLs to a mirror, written as `PREFIX=TEMPLATE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mirror {
    /// The prefix of the URLs that the rule applies to, such as `https://github.com/`.
    pub prefix: String,
    /// The mirror's directory or URL, with the placeholders `{owner}` and `{name}`.
    pub template: String,
}

/// The place from which a repository is read.
#[derive(Debug, PartialEq, Eq)]
pub enum Location {
    /// A local directory.
    Folder(PathBuf),
    /// The URL of a repository on a git host or a remote mirror.
    Forge(String),
}

/// The error for a string that is not a valid mirror rule.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum MirrorError {
    /// The prefix or the template is missing.
    #[error("mirror rule `{0}` is not valid: expected PREFIX=TEMPLATE")]
    Form(String),
    /// The prefix contains placeholders, which are allowed only in the template.
    #[error("mirror rule `{0}` is not valid: the part before `=` is a prefix such as https://github.com/, and has no placeholders")]
    Prefix(String),
}

impl std::str::FromStr for Mirror {
    type Err = MirrorError;

    fn from_str(text: &str) -> Result<Self, MirrorError> {
        let (prefix, template) = text.split_once('=').unwrap_or_default();
        if prefix.is_empty() || template.is_empty() {
            return Err(MirrorError::Form(redacted(text)));
        }
        // Repository URLs never contain braces, so a rule with braces in its prefix would never match.
        if prefix.contains(['{', '}']) {
            return Err(MirrorError::Prefix(redacted(text)));
        }
        Ok(Self { prefix: prefix.to_owned(), template: template.to_owned() })
    }
}

impl Mirror {
    /// Returns where this rule reads the repository at `address` from.
    pub(super) fn location_of(&self, address: &str) -> Option<Location> {
        let location = self.place_of(address)?;
        let is_address = ["https://", "http://", "file://"].iter().any(|scheme| location.starts_with(scheme));
        Some(if is_address { Location::Forge(location) } else { Location::Folder(PathBuf::from(location)) })
    }

    /// Returns the mirror directory or URL for the repository at `address`. `{owner}` includes any GitLab subgroups.
    fn place_of(&self, address: &str) -> Option<String> {
        let (_, path) = split_origin(address)?;
        let (owner, name) = path.rsplit_once('/').unwrap_or(("", path.trim_end_matches(".git")));
        Some(self.template.replace("{owner}", owner).replace("{name}", name))
    }

    /// Maps the mirror URL `url` back to the original repository URL. This is the inverse of [`Self::place_of`].
    ///
    /// The host is taken from the repository URL `beside`, as is the owner if the template has no `{owner}`.
    pub(super) fn address_of(&self, url: &str, beside: &str) -> Option<String> {
        let [template, path] = [&self.template, url].map(|text| Some(split_origin(text)?.1.trim_end_matches(".git")));
        let (before, after) = template?.split_once("{name}")?;
        let path = path?.strip_suffix(after)?;
        let (origin, old) = split_origin(beside)?;
        let (owner, name) = match before.split_once("{owner}") {
            Some((first, between)) => path.strip_prefix(first)?.rsplit_once(between)?,
            None => (old.rsplit_once('/')?.0, path.strip_prefix(before)?),
        };
        Some(format!("{origin}/{owner}/{name}"))
    }
}

/// Runs `rebuild` as if every mirror had last been updated at the time in `end`, whichever URL prefix `end` names.
///
/// If `end` is `None`, the times that the operator configured apply.
pub fn ending<F: Future>(end: Option<&MirrorEnd>, rebuild: F) -> impl Future<Output = F::Output> {
    END.scope(end.map(|end| end.at), rebuild)
}

impl GitAccess {
    /// Returns whether `address` is read from a mirror that was last updated before `published_at`, and so may lack the release's commit.
    ///
    /// If the publication time is unknown, the release may be newer than the mirror, so the result is `true`. The exception is a mirror
    /// whose update time is read from a file: that time is compared with when this node first saw the release.
    pub fn ends_before(&self, address: &str, published_at: Option<Timestamp>) -> bool {
        self.early_end(address, published_at).is_some()
    }

    /// Returns when the mirror for `address` was last updated, if the release may have been published after that time.
    pub(super) fn early_end(&self, address: &str, published_at: Option<Timestamp>) -> Option<Timestamp> {
        self.mirror(address)?;
        let (end, published_at) = match (END.try_with(|end| *end).ok().flatten(), self.stated_end(address)) {
            (Some(end), _) => (end, published_at),
            // This time comes from a file, and advances with every mirror update. If the publication time is unknown, use the time at which
            // the release was first seen, so that the mirror eventually counts as newer than the release.
            (None, Some(end)) => (end, published_at.or_else(scope::first_seen)),
            (None, None) => (end_among(&self.mirror_ends, address)?, published_at),
        };
        published_at.is_none_or(|published| end < published).then_some(end)
    }

    /// Returns when the mirror for `address` was last fetched, according to its `quorate-fetched` file or the operator's file of such
    /// times.
    pub(super) fn stated_end(&self, address: &str) -> Option<Timestamp> {
        let mirror = self.mirror(address)?;
        let template = &mirror.template;
        let of_folder = || {
            let Location::Folder(folder) = mirror.location_of(address)? else { return None };
            // Search for `quorate-fetched` in parent directories too, up to the deepest one that all repositories of this rule share.
            let top = template.split_once('{').map_or(template.as_str(), |(fixed, _)| fixed.rsplit_once('/').map_or("", |(top, _)| top));
            fetched::of_folder(&in_any_case(&folder).unwrap_or(folder), Path::new(top))
        };
        scope::fetched(address, of_folder).or_else(|| end_among(&scope::stated_ends(), address))
    }

    /// Returns the mirror rule with the longest prefix that matches `address`.
    pub(super) fn mirror(&self, address: &str) -> Option<&Mirror> {
        self.mirrors.iter().filter(|mirror| begins_with(address, &mirror.prefix)).max_by_key(|mirror| mirror.prefix.len())
    }
}

/// Returns the cutoff time in `ends` with the longest prefix that matches `address`.
fn end_among(ends: &[MirrorEnd], address: &str) -> Option<Timestamp> {
    let covers = |end: &&MirrorEnd| end.prefix.is_empty() || begins_with(&format!("{address}/"), &format!("{}/", end.prefix));
    ends.iter().filter(covers).max_by_key(|end| end.prefix.len()).map(|end| end.at)
}

/// Returns whether `address` starts with `prefix`, ignoring case. Git hosts ignore case, so a change of case must not bypass a rule.
fn begins_with(address: &str, prefix: &str) -> bool {
    address.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

/// Splits `https://host/a/b` into `https://host` and `a/b`.
fn split_origin(address: &str) -> Option<(&str, &str)> {
    let (origin, path) = address.split_at(address.match_indices('/').nth(2)?.0);
    Some((origin, path.trim_matches('/')))
}

/// Resolves `path` case-insensitively, because git hosts ignore case in owner and repository names.
pub(super) fn in_any_case(path: &Path) -> Option<PathBuf> {
    let mut found = PathBuf::new();
    for part in path.components() {
        let next = found.join(part);
        if next.symlink_metadata().is_ok() {
            found = next;
            continue;
        }
        let wanted = part.as_os_str().to_str()?;
        let beside = if found.as_os_str().is_empty() { Path::new(".") } else { &found };
        let names = std::fs::read_dir(beside).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        found.push(names.filter(|name| name.eq_ignore_ascii_case(wanted)).min()?);
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_rule_without_a_template_is_refused() {
        assert!("https://github.com/".parse::<Mirror>().is_err());
        assert!("=x".parse::<Mirror>().is_err());
    }

    #[test]
    fn a_prefix_with_placeholders_is_refused() {
        let error = "https://github.com/{owner}/{name}=/mirrors/{owner}+{name}/repo".parse::<Mirror>().unwrap_err();
        assert!(error.to_string().contains("has no placeholders"), "{error}");
    }

    #[test]
    fn a_place_on_a_mirror_leads_back_to_its_repository() {
        for (template, address) in [
            ("https://me:secret@mirror.example/all/{owner}/{name}.git", "https://gitlab.com/new/group/demo"),
            ("https://mirror.example/{owner}+{name}/repo", "https://gitlab.com/new/demo"),
            ("https://mirror.example/{name}", "https://gitlab.com/old/renamed"),
        ] {
            let mirror: Mirror = format!("https://gitlab.com/={template}").parse().unwrap();
            assert_eq!(mirror.address_of(&mirror.place_of(address).unwrap(), "https://gitlab.com/old/demo").unwrap(), address);
        }
    }

    #[tokio::test]
    async fn the_most_specific_end_counts_and_only_for_mirrors() {
        let access = GitAccess {
            mirrors: vec!["https://github.com/=/m/{owner}/{name}".parse().unwrap()],
            mirror_ends: ["2020-01-01", "https://github.com/o/n=2030-01-01T10:00:00Z"].map(|end| end.parse().unwrap()).into(),
            ..GitAccess::default()
        };
        let ended = |address| access.ends_before(address, "2025-01-01T00:00:00Z".parse().ok());
        assert_eq!(["https://github.com/O/N", "https://github.com/o/next", "https://gitlab.com/o/n"].map(ended), [false, true, false]);
        assert!(ending(Some(&"2024-01-01".parse().unwrap()), async { ended("https://github.com/o/n") }).await);
        for text in ["", "soon", "o/n=2020-01-01", "https://github.com/=2020-13-01"] {
            assert!(text.parse::<MirrorEnd>().is_err(), "{text}");
        }
    }
}
