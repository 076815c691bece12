//! Collects the properties of a published package that can be read without its commit. Does no I/O.

use std::collections::BTreeSet;

use quorate_proto::account::Effect;
use serde::{Deserialize, Serialize};

use crate::capability::Capability;
use crate::contents::file_kinds::is_machine_code;
use crate::contents::{Contents, Field, PackagingRules};
use crate::loading::capabilities::Uses;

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
    /// The further capabilities of the tests, benchmarks and scripts that the package can load.
    ///
    /// They are kept apart, so that such a file does not excuse the first use of a capability in other code.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) auxiliary_capabilities: BTreeSet<Capability>,
    pub(crate) has_machine_code: bool,
    /// The names of the dependencies that a default installation leaves out.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    optional_dependencies: BTreeSet<String>,
}

impl Habits {
    /// Collects the properties of a published package.
    pub fn of(published: &Contents, packaging: &dyn PackagingRules) -> Self {
        let code = || published.members.iter().filter(|member| member.is_code());
        let uses = Uses::of(published, packaging);
        Self {
            platform: packaging.platform(&published.file),
            tools: published.members.iter().filter_map(|member| packaging.named_tool(member)).map(str::to_owned).collect(),
            capabilities: uses.main.into_keys().collect(),
            auxiliary_capabilities: uses.auxiliary.into_keys().collect(),
            has_machine_code: code().any(|member| is_machine_code(&member.path, member.content())),
            optional_dependencies: optional_dependencies(published, packaging),
        }
    }

    /// Returns whether a default installation of the package includes one of its dependencies.
    pub(crate) fn installs_by_default(&self, dependency: &Field) -> bool {
        !self.optional_dependencies.contains(&dependency.name)
    }

    /// Returns the capabilities that this package uses for the first time since a release with the `usual` habits.
    pub(crate) fn capabilities_since(&self, usual: &Self) -> BTreeSet<Capability> {
        let auxiliary = &self.auxiliary_capabilities - &usual.auxiliary_capabilities;
        &(&self.capabilities | &auxiliary) - &usual.capabilities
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

/// Returns the names of the dependencies that are optional in every manifest that names them.
fn optional_dependencies(published: &Contents, packaging: &dyn PackagingRules) -> BTreeSet<String> {
    let mut optional = BTreeSet::new();
    let mut installed = BTreeSet::new();
    for manifest in published.members.iter().filter(|member| !member.fields().is_empty()) {
        let own = BTreeSet::from_iter(packaging.optional_dependencies(manifest));
        let dependencies = manifest.fields().iter().filter(|field| field.effect == Effect::Dependency);
        installed.extend(dependencies.map(|field| field.name.clone()).filter(|name| !own.contains(name)));
        optional.extend(own);
    }
    &optional - &installed
}
