//! Chooses the runtimes, the npm and the compilers of an npm recipe. Pure.

use std::path::Path;

use quorate_inspect::definition::Field;
use quorate_proto::result::{Assist, Phase};

use super::attempt::{Attempt, Steps, View};
use super::commands::Commands;
use super::era::{self, Basis, Pair};
use super::packer::{self, Packer};
use super::{Evidence, scripts};
use crate::build_dir::Failure;
use crate::ecosystem::{ToolchainUse, assist};
use crate::executor::toolchains::node::loose;
use crate::node_project::bun;
use crate::recipe::{Directory, Install, ToolName, ToolVersions};
use crate::workflow::Tool;

/// What the rest of a recipe asks of its tools.
pub(super) struct Needs<'a> {
    pub(super) commands: &'a Commands<'a>,
    pub(super) packer: &'a Packer,
    /// Whether the installation links the packages of a workspace.
    pub(super) is_linked: bool,
}

/// The chosen tools.
pub(super) struct Toolchain {
    pub(super) of_build: ToolVersions,
    /// The node and npm that pack. It is empty if they are those of the build.
    pub(super) of_packing: ToolVersions,
    /// The steps that download what the compilers need.
    pub(super) downloads: Vec<Install>,
}

impl Evidence<'_> {
    /// Returns the facts that limit the choice of node and npm.
    pub(crate) fn basis(self, packer: &Packer) -> Basis {
        let Self { facts, source, settings, date, zlib, .. } = self;
        let set = |name: &str| settings.get(&Field::Tool(name.to_owned())).and_then(|text| text.parse().ok());
        let (npm, node) = (set("npm").or(facts.npm_version.clone()), set("node").or(facts.node_version.clone()));
        let majors = Some(packer::majors(&facts.archive, &source.project));
        Basis { npm, node, zlib, gzip: packer::gzip_of_npm(&facts.archive, packer), majors, date }
    }
}

pub(super) fn choose(evidence: Evidence<'_>, attempt: Attempt, needs: &Needs<'_>, assists: &mut Vec<Assist>) -> Result<Toolchain, Failure> {
    let (Evidence { source, date, .. }, commands) = (evidence, needs.commands);
    let stated = |tool| source.project.publication.as_ref()?.tool(tool);
    let basis = evidence.basis(needs.packer);
    let pairs = if attempt.view == View::Ordered { vec![era::of_day(date)] } else { era::pairs(&basis) };
    let pack = pairs.get(attempt.rank).ok_or_else(|| Failure::found(Phase::Plan, "no other version of node and npm is left to try"))?;
    let mut build = era::builder(pack, date, needs.is_linked);
    let follows_workflow = matches!(attempt.steps, Steps::Workflow | Steps::Written);
    let is_open = basis.node.is_none() && commands.is_built() && evidence.toolchains == ToolchainUse::Exact;
    // An older node than usual is only worth its download if the whole workflow is followed.
    let hinted = stated(Tool::Node).and_then(loose).filter(|node| is_open && (follows_workflow || node.major > build.node.major));
    if let Some(other) = hinted.and_then(|node| era::with_node(&build, node.major)) {
        assists.push(assist("workflow-node", &other.node.major.to_string(), "the release workflow sets up this node"));
        build = other;
    }
    let of_packing = Some(pack).filter(|pack| **pack != build && *needs.packer == Packer::Npm).map_or_default(Pair::versions);
    let mut toolchain = Toolchain { of_build: build.versions(), of_packing, downloads: Vec::new() };
    if let Some(manager) = needs.packer.manager() {
        assists.push(assist("packer", &manager.to_string(), "the published file has the form that it writes"));
    }
    let manifest = &source.project.manifest;
    let by_scripts = || scripts::starts_bun(manifest, &commands.scripts).then(|| bun::OF_THE_DAY.to_owned());
    let bun = source.bun.clone().or_else(by_scripts).filter(|_| commands.is_built() && evidence.toolchains == ToolchainUse::Exact);
    toolchain.of_build.extend(bun.map(|version| (ToolName::Bun, version)));
    if let Some(go) = stated(Tool::Go).filter(|_| follows_workflow || scripts::starts_go(manifest, &commands.scripts)) {
        toolchain.of_build.insert(ToolName::Go, go.to_owned());
        toolchain.downloads.push(Install::Go {});
    }
    let of_workflow = commands.workflow.iter().flat_map(|workflow| &workflow.commands).map(|command| command.run.as_str());
    if scripts::starts_cargo(manifest, &commands.scripts, of_workflow) {
        // Three numbers would ask for a download, which lacks further targets such as WebAssembly.
        let minor = stated(Tool::Rust).unwrap_or("stable").split('.').take(2).collect::<Vec<_>>().join(".");
        toolchain.of_build.insert(ToolName::Rust, minor);
        toolchain.downloads.push(Install::Cargo { directories: [Path::new(""), &source.folder].map(Directory::of).into() });
    }
    Ok(toolchain)
}
