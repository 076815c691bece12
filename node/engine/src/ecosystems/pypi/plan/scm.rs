//! Tells the tools that read the version from git what they saw at the publisher's, where the node's checkout shows otherwise. Pure.

use std::collections::BTreeMap;

use quorate_proto::result::{Assist, SourceKind};

use super::{Basis, PBR, uses};
use crate::ecosystem::assist;
use crate::ecosystems::pypi::release::{NotedCommit, Target};

/// Words that show that a tool reads the version from git, and the variable that gives it the version instead.
const SCM_TOOLS: [(&[&str], &str); 5] = [
    (&["setuptools_scm", "setuptools-scm", "hatch-vcs", "hatch_vcs", "flit_scm", "flit-scm"], "SETUPTOOLS_SCM_PRETEND_VERSION"),
    (&["[tool.pdm.version]"], "PDM_BUILD_SCM_VERSION"),
    (&[PBR], "PBR_VERSION"),
    (&["poetry-dynamic-versioning"], "POETRY_DYNAMIC_VERSIONING_BYPASS"),
    (&["uv-dynamic-versioning"], "UV_DYNAMIC_VERSIONING_BYPASS"),
];
/// Overrides single facts of setuptools-scm, as a table of TOML.
const METADATA: &str = "SETUPTOOLS_SCM_PRETEND_METADATA";

/// The variables for such tools.
pub(super) fn variables(basis: &Basis<'_>, assists: &mut Vec<Assist>) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::new();
    if basis.source_kind == SourceKind::SourceDistribution {
        return variables;
    }
    if let Some(reason) = why_to_give_the_version(basis) {
        let used = SCM_TOOLS.iter().filter(|(words, _)| uses(basis, words));
        variables.extend(used.map(|(_, variable)| ((*variable).to_owned(), basis.version.to_owned())));
        assists.extend((!variables.is_empty()).then(|| assist("scm-version", basis.version, reason)));
    }
    let (Some(head), notes) = (basis.head, &basis.facts.scm) else { return variables };
    if !variables.is_empty() && notes.commit == Some(NotedCommit::Named) {
        // Always the commit that is built: a file that names another one stays different.
        variables.insert(METADATA.to_owned(), format!("{{node=\"g{}\"}}", head.commit));
    } else if let Some(branch) = notes.branch.as_ref().filter(|_| variables.is_empty()) {
        variables.insert(METADATA.to_owned(), format!("{{branch=\"{branch}\"}}"));
        assists.push(assist("scm-branch", branch, "the published metadata names the branch of the publisher's checkout"));
    }
    variables
}

fn why_to_give_the_version(basis: &Basis<'_>) -> Option<&'static str> {
    if basis.head.is_none_or(|head| head.tag.is_none()) {
        return Some("the build reads its version from git, and the source has no tag for it");
    }
    // A wheel also loses the commit on its way through a source distribution, which needs no assist. Other backends never name one.
    let would_name_it = basis.target == Target::SourceDistribution && basis.laid_out.manifest.build.backend.starts_with("setuptools.");
    let was_given = would_name_it && basis.facts.scm.commit == Some(NotedCommit::Unnamed);
    was_given.then_some("the published version file names no commit, so the publisher's build was given its version")
}
