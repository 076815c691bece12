//! Gets the tools for one attempt: node, npm, and the project's own package manager.

use std::io;

use quorate_inspect::definition::Field;
use quorate_inspect::release::Release;
use quorate_proto::result::{Assist, Phase};
use quorate_registries::npm::default_registry;
use quorate_registries::npm::registry::Registry;
use semver::Version;

use super::Npm;
use super::environment::machine;
use super::plan::Work;
use super::plan::era::{self, Basis, NEWEST, Pair, Zlib};
use super::plan::installer::{self, Manager};
use super::plan::packer::{self, Packer};
use super::plan::scripts;
use super::rebuild::bench::{Bench, Equipment, Program};
use super::rebuild::replay;
use super::release::Facts;
use super::source::Project;
use super::toolchain::{Source, ToolchainError, entry_point, is_native, tool};
use crate::build_dir::shelf::locked;
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{NEAREST_TOOLCHAIN, ToolchainUse, assist, tools_in_words};
use crate::ecosystems::cargo::WorkflowCargo;
use crate::ecosystems::go_programs::WorkflowGo;
use crate::toolchain::{Kind, Toolchain};
use crate::workflow::Tool;

/// Facts that choose among the versions of node and npm.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    /// When the package was made, in Unix seconds.
    pub date: Option<i64>,
    /// The place in the list of likely versions.
    pub rank: usize,
    /// The major version of node that the release workflow sets up.
    pub node: Option<u64>,
}

impl Choice {
    pub(super) fn of(project: &Project, date: Option<i64>, rank: usize) -> Self {
        let node = project.publication.as_ref().and_then(|publication| Some(installer::loose(publication.tool(Tool::Node)?)?.major));
        Self { date, rank, node }
    }
}

/// Gets cargo for steps that start it, and shows it to the bench.
pub(super) async fn cargo(project: &Project, work: &Work, bench: &mut Bench, assists: &mut Vec<Assist>) -> Option<WorkflowCargo> {
    if !scripts::starts_cargo(&project.manifest, work) {
        return None;
    }
    let cargo = WorkflowCargo::get(project.publication.as_ref().and_then(|publication| publication.tool(Tool::Rust))).await?;
    bench.build.folders.extend(cargo.folders());
    assists.push(assist("workflow-cargo", &tools_in_words(cargo.tools()), "the build starts cargo, and this node has these versions"));
    Some(cargo)
}

impl Npm {
    /// Gets Go for the steps of a release workflow that sets it up, and shows it to the bench.
    pub(super) async fn go(
        &self,
        project: &Project,
        work: &Work,
        bench: &mut Bench,
        assists: &mut Vec<Assist>,
    ) -> Result<Option<WorkflowGo>, BuildError> {
        let stated = project.publication.as_ref().and_then(|publication| publication.tool(Tool::Go));
        let Some(stated) = stated.filter(|_| work.recipe.is_some() || scripts::starts_go(&project.manifest, &work.steps)) else {
            return Ok(None);
        };
        let Some(go) = WorkflowGo::get(&self.context, stated).await? else { return Ok(None) };
        bench.build.folders.extend(go.folders());
        assists.push(assist("workflow-go", &go.tool().version, &format!("the release workflow sets up Go {stated}")));
        Ok(Some(go))
    }

    /// Finds the zlib line that compressed the published file: compresses its content again with each line.
    async fn zlib(&self, release: &Release<Facts>, basis: &Basis, source: &Source) -> Result<Option<Zlib>, BuildError> {
        if let Some(zlib) = locked(&self.replayed).get(&release.digest).copied() {
            return Ok(zlib);
        }
        let mut found = None;
        // A file that was not packed on Linux may come from another zlib, which cannot be tested here.
        if !basis.gzip.is_foreign() && release.registry.size_bytes <= replay::REPLAYED_BYTES_MAX {
            let published = tokio::fs::read(&release.path).await?;
            for version in era::representatives(basis) {
                let node = classify(source.get(Kind::Node, &version).await)?;
                let build_dir = self.context.build_dir(self.context.limits.clone())?;
                if replay::fits(&build_dir, &equipment(&node, &node)?, &published, basis.gzip).await? {
                    found = Some(Zlib::of(&version));
                    break;
                }
            }
        }
        locked(&self.replayed).insert(release.digest, found);
        Ok(found)
    }

    /// Returns the npm registry that this node uses for packages without a registry of their own.
    pub(super) async fn default_registry(&self) -> Result<Registry, BuildError> {
        let base = self.reader.default_registry().await.map_err(|error| BuildError::Registry(error.to_string()))?;
        Ok(Registry::new(self.context.http.clone(), base))
    }

    pub(super) async fn tool_source(&self) -> Result<Source, BuildError> {
        let found = self.toolchain_url.get_or_try_init(|| default_registry(self.toolchain_registry.as_deref())).await;
        let base = found.map_err(|error| BuildError::Registry(error.to_string()))?;
        Ok(Source { registry: Registry::new(self.context.http.clone(), base.clone()), cache: self.context.cache.clone() })
    }

    /// Gets a major version of node, by default the newest, with npm and the project's own package manager.
    pub(super) async fn bench_of_major(
        &self,
        node: Option<u64>,
        manager: Option<Manager>,
        assists: &mut Vec<Assist>,
    ) -> Result<Bench, BuildError> {
        if self.context.toolchains == ToolchainUse::Machine {
            let (bench, machine_only) = machine_bench().await?;
            assists.push(machine_only);
            return Ok(bench);
        }
        let source = self.tool_source().await?;
        let newest = era::of_day(None);
        let wanted = node.and_then(|major| era::with_node(&newest, major)).unwrap_or(newest);
        let equipment = pair(&source, &wanted, assists).await?;
        let mut bench = Bench::new(equipment.clone(), equipment);
        if let Some(manager) = manager {
            bench.other = Some(program(&source, &bench.build, manager, assists).await?);
        }
        Ok(bench)
    }

    /// Gets the tools for one attempt, and the assists that describe them.
    pub(super) async fn bench(
        &self,
        release: &Release<Facts>,
        choice: Choice,
        work: &Work,
    ) -> Result<(Bench, Option<Zlib>, Vec<Assist>), BuildError> {
        let Choice { date, rank, .. } = choice;
        let facts = &release.facts;
        let set = |name: &str| release.settings.get(&Field::Tool(name.to_owned())).and_then(|text| text.parse().ok());
        let (npm, node) = (set("npm").or(facts.npm_version.clone()), set("node").or(facts.node_version.clone()));
        let hinted = choice.node.filter(|_| node.is_none() && work.is_built());
        let gzip = packer::gzip_of_npm(&facts.archive, &work.packer);
        let basis = Basis { npm, node, zlib: None, gzip, majors: Some(work.majors.clone()), date };
        if self.context.toolchains == ToolchainUse::Machine {
            let (bench, machine_only) = machine_bench().await?;
            return Ok((bench, None, vec![machine_only]));
        }
        let source = self.tool_source().await?;
        let (pairs, zlib) = if release.way.newest_tools {
            (vec![era::of_day(date)], None)
        } else {
            let zlib = if work.packer == Packer::Npm { self.zlib(release, &basis, &source).await? } else { None };
            (era::pairs(&Basis { zlib, ..basis }), zlib)
        };
        let pack = pairs.get(rank).ok_or_else(|| Failure::found(Phase::Plan, "no other version of node and npm is left to try"))?;
        let mut build = era::builder(pack, date, work.is_linked);
        let mut assists = Vec::new();
        // An older node than usual is only worth its download if the whole workflow is followed.
        let hinted = hinted.filter(|major| work.recipe.is_some() || *major > build.node.major);
        if let Some(other) = hinted.and_then(|major| era::with_node(&build, major)) {
            assists.push(assist("workflow-node", &other.node.major.to_string(), "the release workflow sets up this node"));
            build = other;
        }
        let building = pair(&source, &build, &mut assists).await?;
        let is_same = build == *pack || work.packer != Packer::Npm;
        let packing = if is_same { building.clone() } else { pair(&source, pack, &mut assists).await? };
        let mut bench = Bench::new(building, packing);
        if let Some(manager) = work.manager() {
            bench.other = Some(program(&source, &bench.build, manager, &mut assists).await?);
        }
        if let Some(Program { tool, .. }) = bench.other.as_ref().filter(|_| work.packer != Packer::Npm) {
            assists.push(assist("packer", &format!("{} {}", tool.name, tool.version), "the published file has the form that it writes"));
        }
        Ok((bench, zlib, assists))
    }
}

/// Returns this machine's own node and npm, and the assist that names them.
async fn machine_bench() -> Result<(Bench, Assist), BuildError> {
    let own = machine().await?;
    let words = tools_in_words(&own.tools);
    Ok((Bench::new(own.clone(), own), assist(NEAREST_TOOLCHAIN, &words, "only the node and npm of this machine are allowed")))
}

async fn pair(source: &Source, wanted: &Pair, assists: &mut Vec<Assist>) -> Result<Equipment, BuildError> {
    let node = get(source, Kind::Node, &wanted.node, assists).await?;
    let npm = get(source, Kind::Npm, &wanted.npm, assists).await?;
    Ok(equipment(&node, &npm)?)
}

async fn program(source: &Source, with: &Equipment, manager: Manager, assists: &mut Vec<Assist>) -> Result<Program, BuildError> {
    let kind = if matches!(manager, Manager::Pnpm(_)) { Kind::Pnpm } else { Kind::Yarn };
    let got = get(source, kind, manager.version(), assists).await?;
    let node = (!is_native(&got)).then(|| with.node.clone());
    let mut command: Vec<_> =
        node.into_iter().chain([std::path::absolute(entry_point(&got))?]).map(|path| path.display().to_string()).collect();
    if kind == Kind::Pnpm && manager.version().major >= 9 {
        // The project's settings win over variables. With this one, pnpm installs again before each script.
        command.push("--config.verify-deps-before-run=false".to_owned());
    }
    Ok(Program { manager, command, folder: std::path::absolute(&got.folder)?, tool: tool(&got) })
}

async fn get(source: &Source, kind: Kind, wanted: &Version, assists: &mut Vec<Assist>) -> Result<Toolchain, BuildError> {
    let got = classify(source.get(kind, wanted).await)?;
    if got.version != wanted.to_string() && wanted.minor != NEWEST {
        assists.push(assist(NEAREST_TOOLCHAIN, &format!("{kind} {}", got.version), &format!("the registry has no {kind} {wanted}")));
    }
    Ok(got)
}

fn equipment(node: &Toolchain, npm: &Toolchain) -> io::Result<Equipment> {
    let folders = [node, npm].map(|toolchain| std::path::absolute(&toolchain.folder));
    let [node_program, npm_script] = [entry_point(node), entry_point(npm)].map(std::path::absolute);
    let mut folders = folders.into_iter().collect::<io::Result<Vec<_>>>()?;
    folders.dedup();
    Ok(Equipment { node: node_program?, npm: npm_script?, folders, tools: vec![tool(node), tool(npm)] })
}

pub(super) fn classify<T>(got: Result<T, ToolchainError>) -> Result<T, BuildError> {
    got.map_err(|error| match error {
        ToolchainError::Registry(error) if error.is_temporary() => BuildError::Registry(crate::proxy::describe(&error)),
        ToolchainError::NotOffered(_) => BuildError::Registry(error.to_string()),
        ToolchainError::Disk(error) => BuildError::Disk(error),
        error => Failure::found(Phase::Plan, crate::proxy::describe(&error)).into(),
    })
}
