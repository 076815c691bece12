//! The path and version of a module, and the tag or commit that they name. Does no I/O.

use quorate_proto::{FileName, Purl};
use quorate_registries::address::below;
use quorate_registries::go::escaped;
use url::Url;

use crate::release::ChoiceError;

/// One version of a module.
#[derive(Clone, Debug)]
pub struct Module {
    pub path: String,
    pub version: String,
}

/// What a version names in a repository.
#[derive(Debug, PartialEq, Eq)]
pub enum Revision<'m> {
    /// A tag, without the module's folder before it.
    Tag(&'m str),
    /// The first digits of a commit.
    Commit(&'m str),
}

impl Module {
    pub fn of(package: &Purl) -> Result<Self, ChoiceError> {
        let path = path_of(package).ok_or_else(|| ChoiceError::NoProject(Box::new(package.clone())))?;
        let version = package.version().filter(|version| order(version).is_some());
        Ok(Self { path, version: version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))?.to_owned() })
    }

    pub fn file_name(&self) -> Option<FileName> {
        format!("{}.zip", self.version).parse().ok()
    }

    /// The address of one of its files on a proxy.
    pub fn on(&self, proxy: &Url, ending: &str) -> Option<Url> {
        below(proxy, &escaped(&format!("{}/@v/{}.{ending}", self.path, self.version)))
    }

    /// The folder in its zip.
    pub fn prefix(&self) -> String {
        format!("{}@{}/", self.path, self.version)
    }

    /// The path without a major version at its end, and that version.
    pub fn split_major(&self) -> (&str, Option<&str>) {
        let is_major = |last: &str| last.strip_prefix('v').and_then(|number| number.parse::<u32>().ok()).is_some_and(|number| number > 1);
        self.path.rsplit_once('/').filter(|(_, last)| is_major(last)).map_or((&self.path, None), |(path, major)| (path, Some(major)))
    }

    pub fn is_pseudo(&self) -> bool {
        matches!(self.revision(), Revision::Commit(_))
    }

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

/// The path of a module, if Go would accept it.
pub fn path_of(package: &Purl) -> Option<String> {
    let is_plain = |part: &str| !part.starts_with(['.', '-']) && part.chars().all(|c| c.is_ascii_alphanumeric() || "-._~".contains(c));
    Some(package.path()).filter(|path| path.split('/').all(is_plain) && path.split('/').next().is_some_and(|host| host.contains('.')))
}

/// A version as something to compare.
pub fn order(version: &str) -> Option<semver::Version> {
    version.strip_prefix('v')?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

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
