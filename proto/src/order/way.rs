//! How ordered builds differ from the usual ones.

use serde::{Deserialize, Serialize};

use super::check_releases;
use crate::result::{Assist, is_commit};
use crate::{PackageType, Purl};

/// The assist of a build that was ordered to use a commit, which is its value.
pub const ORDERED_COMMIT: &str = "ordered-commit";

/// The name of an assist whose value is a release that the build was to go without.
pub const ORDERED_WITHOUT: &str = "ordered-without";

/// Most releases that builds must go without.
pub const WITHOUT_MAX: usize = 16;

/// How builds differ from the usual ones. The default is the usual way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuildOverrides {
    /// Releases that the builds must not use, such as a tool with a backdoor: at most [`WITHOUT_MAX`], each with a version and listed once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<Purl>,
    /// The commit to build from, such as one without a backdoor: 40 or 64 hex digits in lower case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Whether to use today's build tools, and not those from the time of the publication.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub newest_tools: bool,
}

/// The former name of [`BuildOverrides`].
pub use BuildOverrides as Way;

impl BuildOverrides {
    /// Whether nothing differs.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }

    /// Checks the limits, and whether `packages` can be built in this way.
    pub fn check(&self, packages: &[Purl]) -> Result<(), String> {
        if self.without.len() > WITHOUT_MAX {
            return Err(format!("`without` has {} releases, expected at most {WITHOUT_MAX}", self.without.len()));
        }
        check_releases("without", &self.without)?;
        if let Some(release) = self.without.iter().find(|release| release.to_string().contains('?')) {
            return Err(format!("`{release}` of `without` has a qualifier"));
        }
        let Some(commit) = &self.commit else { return Ok(()) };
        if !is_commit(commit) {
            return Err(format!("`commit` is {commit:?}, expected 40 or 64 hex digits in lower case"));
        }
        match packages.iter().find(|package| package.kind() == Some(PackageType::Deb)) {
            Some(package) => Err(format!("`{package}` is built from a source package, which has no commit")),
            None => Ok(()),
        }
    }

    /// What results say about it. The names of these assists make a result evidence, and no vote.
    pub fn assists(&self) -> Vec<Assist> {
        let of =
            |name: &str, value: &str, reason: &str| Assist { name: name.to_owned(), value: value.to_owned(), reason: reason.to_owned() };
        let without =
            self.without.iter().map(|release| of(ORDERED_WITHOUT, &release.to_string(), "the rebuild was to go without this release"));
        let commit = self.commit.iter().map(|commit| of(ORDERED_COMMIT, commit, "the rebuild was to use this commit"));
        let tools = self.newest_tools.then(|| of("ordered-tools", "newest", "the rebuild was to use today's build tools"));
        // An oversized result loses its last assists, and the commit decides most.
        commit.chain(tools).chain(without).collect()
    }
}
