//! Parses a Go module's path and version, and derives the git tag or commit that the version refers to. Does no I/O.

use quorate_proto::{FileName, Purl};
use quorate_registries::address::below;
use quorate_registries::go::escaped;
use url::Url;

use crate::release::ChoiceError;

/// One version of a module.
#[derive(Clone, Debug)]
pub struct Module {
    /// The module path, such as `example.com/demo/v2`.
    pub path: String,
    /// The version with its leading `v`, such as `v2.1.0`.
    pub version: String,
}

/// The git revision that a module version refers to.
#[derive(Debug, PartialEq, Eq)]
pub enum Revision<'m> {
    /// A tag such as `v1.2.3`, without the directory prefix that the tags of a module in a subdirectory have.
    Tag(&'m str),
    /// The abbreviated commit hash of a pseudo-version, which has 12 hex digits.
    Commit(&'m str),
}

impl Module {
    /// Reads the module path and version from a package URL. Fails if either is missing or invalid.
    pub fn of(package: &Purl) -> Result<Self, ChoiceError> {
        let path = path_of(package).ok_or_else(|| ChoiceError::NoProject(Box::new(package.clone())))?;
        let version = package.version().filter(|version| order(version).is_some());
        Ok(Self { path, version: version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))?.to_owned() })
    }

    /// Returns the file name of the module's zip, such as `v1.2.3.zip`, or `None` if that is not a valid file name.
    pub fn file_name(&self) -> Option<FileName> {
        format!("{}.zip", self.version).parse().ok()
    }

    /// Returns the URL of one of this version's files on `proxy`. `ending` is the file's extension, such as `zip` or `info`.
    pub fn on(&self, proxy: &Url, ending: &str) -> Option<Url> {
        below(proxy, &escaped(&format!("{}/@v/{}.{ending}", self.path, self.version)))
    }

    /// Returns the prefix of every file name in the module's zip: `PATH@VERSION/`.
    pub fn prefix(&self) -> String {
        format!("{}@{}/", self.path, self.version)
    }

    /// Splits the major version suffix off the module path. For example, `example.com/demo/v2` gives `example.com/demo` and `Some("v2")`.
    pub fn split_major(&self) -> (&str, Option<&str>) {
        let is_major = |last: &str| last.strip_prefix('v').and_then(|number| number.parse::<u32>().ok()).is_some_and(|number| number > 1);
        self.path.rsplit_once('/').filter(|(_, last)| is_major(last)).map_or((&self.path, None), |(path, major)| (path, Some(major)))
    }

    /// Returns the versions of this module that `tags` stand for, in ascending order. `folder` is the module's directory in the repository.
    pub(super) fn tagged_versions<'t>(&self, folder: &str, tags: impl Iterator<Item = &'t str>) -> Vec<semver::Version> {
        let is_gopkg = self.path.starts_with("gopkg.in/");
        let suffix = if is_gopkg { self.path.rsplit_once('.').map(|(_, major)| major) } else { self.split_major().1 };
        let path_major = suffix.and_then(|major| major.strip_prefix('v')?.parse::<u64>().ok());
        let version_of = |tag: &str| {
            let (directory, name) = tag.rsplit_once('/').unwrap_or(("", tag));
            let version = order(name).filter(|version| directory == folder && version.build.is_empty())?;
            if (Self { path: String::new(), version: name.to_owned() }).is_pseudo() {
                return None;
            }
            match path_major {
                Some(major) => (version.major == major).then_some(version),
                None if version.major < 2 => Some(version),
                None => order(&format!("{name}+incompatible")),
            }
        };
        let mut versions: Vec<_> = tags.filter_map(version_of).collect();
        versions.sort();
        versions
    }

    /// Returns whether the version is a pseudo-version, which refers to a commit instead of a tag.
    pub fn is_pseudo(&self) -> bool {
        matches!(self.revision(), Revision::Commit(_))
    }

    /// Returns the tag or commit that the version refers to. A `+incompatible` suffix is ignored.
    pub fn revision(&self) -> Revision<'_> {
        let version = self.version.trim_end_matches("+incompatible");
        let is_time = |text: &str| text.len() == 14 && text.bytes().all(|byte| byte.is_ascii_digit());
        let pseudo = version.rsplit_once('-').filter(|(before, digits)| {
            before.rsplit(['-', '.']).next().is_some_and(is_time)
                && digits.len() == 12
                && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        });
        pseudo.map_or(Revision::Tag(version), |(_, digits)| Revision::Commit(digits))
    }
}

/// Returns the module path in a package URL, or `None` if it is not a valid Go module path.
pub fn path_of(package: &Purl) -> Option<String> {
    let is_plain = |part: &str| !part.starts_with(['.', '-']) && part.chars().all(|c| c.is_ascii_alphanumeric() || "-._~".contains(c));
    Some(package.path()).filter(|path| path.split('/').all(is_plain) && path.split('/').next().is_some_and(|host| host.contains('.')))
}

/// Parses a Go version such as `v1.2.3` into a semantic version that can be ordered. Returns `None` if it is invalid.
pub fn order(version: &str) -> Option<semver::Version> {
    version.strip_prefix('v')?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_count_for_the_module_of_their_directory_and_major_version() {
        let tags = ["v2.0.0", "v1.2.0", "v0.9.0", "sub/v1.1.0", "v1.3", "v1.4.0+build", "v0.0.0-20180830191138-d8f796af33cc", "latest"];
        for (path, folder, expected) in [
            ("go.example/demo", "", "0.9.0 1.2.0 2.0.0+incompatible"),
            ("go.example/demo/v2", "", "2.0.0"),
            ("go.example/demo/v3", "", ""),
            ("go.example/demo/sub", "sub", "1.1.0"),
            ("gopkg.in/demo.v1", "", "1.2.0"),
        ] {
            let versions = Module { path: path.to_owned(), version: String::new() }.tagged_versions(folder, tags.into_iter());
            assert_eq!(versions.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "), expected, "{path}");
        }
    }

    #[test]
    fn a_version_names_a_tag_or_a_commit() {
        for (version, revision) in [
            ("v1.2.3", Revision::Tag("v1.2.3")),
            ("v5.9.0+incompatible", Revision::Tag("v5.9.0")),
            ("v1.0.0-rc.1-d8f796af33cc", Revision::Tag("v1.0.0-rc.1-d8f796af33cc")),
            ("v0.0.0-20180830191138-d8f796af33cc", Revision::Commit("d8f796af33cc")),
            ("v2.1.2-rc.0.20180830191138-d8f796af33cc+incompatible", Revision::Commit("d8f796af33cc")),
        ] {
            assert_eq!(Module { path: String::new(), version: version.to_owned() }.revision(), revision);
        }
    }
}
