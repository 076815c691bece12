//! Collects the properties of a published package that can be read without its commit. Does no I/O. SPEC track-record: The upload.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::contents::file_kinds::is_machine_code;
use crate::contents::{Contents, PackageFile, PackagingRules};
use crate::signals::capability::{Capability, used_by};

/// The properties of a published package that usually stay the same from release to release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Habits {
    /// The platform that the package's file name restricts it to, as `ABI-SYSTEM-PROCESSOR`.
    pub platform: Option<String>,
    /// The build tools whose version the package states.
    pub(crate) tools: BTreeSet<String>,
    /// The capabilities that the package's code uses.
    pub(crate) capabilities: BTreeSet<Capability>,
    pub(crate) has_machine_code: bool,
}

impl Habits {
    /// Collects the properties of a published package.
    pub fn of(published: &Contents, packaging: &dyn PackagingRules) -> Self {
        let code = || published.members.iter().filter(|member| member.is_code());
        Self {
            platform: packaging.platform(&published.file),
            tools: published.members.iter().filter_map(|member| packaging.named_tool(member)).map(str::to_owned).collect(),
            capabilities: code().flat_map(|member: &PackageFile| used_by(&member.path, member.content()).into_keys()).collect(),
            has_machine_code: code().any(|member| is_machine_code(&member.path, member.content())),
        }
    }

    /// Returns whether both packages compile the library at `path` for the same target.
    ///
    /// For a library that uses Python's stable ABI (`abi3`), the interpreter version is ignored.
    pub(crate) fn would_compile_like(&self, other: &Self, path: &str) -> bool {
        let without_abi = |platform: &'_ str| platform.split_once('-').map(|(_, system)| system.to_owned());
        let [own, its] = [self, other].map(|habits| habits.platform.as_deref().and_then(without_abi));
        self.platform == other.platform || (path.contains(".abi3.") && own == its)
    }
}
