//! Gets node and the package managers that a recipe names, and writes the programs through which commands start them.

pub mod machine;
mod variables;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_inspect::checkout::unpack::unpack;
use quorate_proto::result::{Assist, Phase, Tool};
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{self, Packument};
use semver::Version;

use super::npm::{Source, ToolchainError, entry_point, is_native, nearest};
use crate::build_dir::{BuildError, Failure, TOOLS, write_program};
use crate::ecosystem::{NEAREST_TOOLCHAIN, assist, tool, tools_in_words};
use crate::proxy::describe;
use crate::rebuild::blocking;
use crate::recipe::{Recipe, ToolName, ToolVersions, Variables};
use crate::sandbox::Network;
use crate::toolchain::{Kind, Toolchain};
use machine::machine;

/// The script that sets the clock of Node.js, in the tools folder.
pub(in crate::executor) const CLOCK: &str = "clock.js";
/// A minor version that does not exist. The nearest older one is then the newest of its major version.
pub(crate) const NEWEST: u64 = 999;
/// The first version of Bun that reads `bun.lock`.
const OLDEST_BUN: Version = Version::new(1, 1, 39);
/// Replaces corepack, because the package managers are there already.
const COREPACK: &str = "#!/bin/sh\ncase \"$1\" in npm|npx|pnpm|yarn) exec \"$@\";; esac\n";
/// The shell for scripts that go without some programs. A package manager puts the installed programs first in `PATH`, so only the shell
/// can put others before them.
const SKIPPING_SHELL: &str = "#!/bin/sh\nPATH=/tmp/.quorate/bin:$PATH exec /bin/sh \"$@\"\n";

/// A node and an npm. Their paths are the same inside and outside of the sandbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Runtime {
    /// The program `node`.
    pub node: PathBuf,
    /// The main script of npm.
    pub npm: PathBuf,
    /// Folders outside of `/usr` that the sandbox must show.
    pub folders: Vec<PathBuf>,
    /// Both tools, described for a result.
    pub tools: Vec<Tool>,
}

/// A package manager, ready to run.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) name: ToolName,
    pub(crate) major: u64,
    /// The first words of a command that runs it.
    pub(crate) command: Vec<String>,
    pub(crate) tool: Tool,
    /// Its folder, or Bun's archive.
    path: PathBuf,
}

/// The tools of Node.js in one execution.
#[derive(Clone, Debug)]
pub(crate) struct NodeTools {
    pub(crate) build: Runtime,
    /// The runtime of `npm/pack`.
    pub(crate) pack: Runtime,
    /// The package managers besides npm.
    pub(crate) others: Vec<Client>,
}

impl NodeTools {
    /// Gets the recipe's tools from `source`, or this machine's own without one. `date` is the time of the commit, in Unix seconds.
    pub(crate) async fn get(
        source: Option<&Source>,
        recipe: &Recipe,
        date: Option<i64>,
        assists: &mut Vec<Assist>,
    ) -> Result<Self, BuildError> {
        let Some(source) = source else {
            let own = machine().await?;
            assists.push(assist(NEAREST_TOOLCHAIN, &tools_in_words(&own.tools), "only the node and npm of this machine are allowed"));
            return Ok(Self { build: own.clone(), pack: own, others: Vec::new() });
        };
        let build = Runtime::get(source, &recipe.tools, assists).await?;
        let pack = match recipe.output.of_node().filter(|(_, step)| !step.tools.is_empty()) {
            Some((_, step)) => Runtime::get(source, &recipe.tools.clone().into_iter().chain(step.tools.clone()).collect(), assists).await?,
            None => build.clone(),
        };
        let mut others = Vec::new();
        for (name, wanted) in &recipe.tools {
            match name {
                ToolName::Pnpm | ToolName::Yarn => others.push(Client::get(source, *name, wanted, &build, assists).await?),
                ToolName::Bun => others.push(Client::bun(source, loose(wanted), date, assists).await?),
                _ => {}
            }
        }
        Ok(Self { build, pack, others })
    }

    pub(crate) fn client(&self, name: ToolName) -> Result<Client, Failure> {
        let other = || self.others.iter().find(|other| other.name == name).cloned();
        let found = if name == ToolName::Npm { Some(self.build.client()) } else { other() };
        found.ok_or_else(|| Failure::found(Phase::Plan, format!("the recipe needs {name}: name it in `[tools]`, and allow its download")))
    }

    pub(crate) fn packer(&self, name: ToolName) -> Result<Client, Failure> {
        if name == ToolName::Npm { Ok(self.pack.client()) } else { self.client(name) }
    }

    pub(crate) fn folders(&self) -> impl Iterator<Item = PathBuf> {
        let others = self.others.iter().filter(|other| other.name != ToolName::Bun).map(|other| &other.path);
        self.build.folders.iter().chain(&self.pack.folders).chain(others).cloned()
    }

    pub(crate) fn variables(&self, network: &Network) -> Variables {
        variables::of(&self.others, network)
    }

    /// Writes the programs that commands find in `PATH`.
    pub(crate) async fn lay_out(&self, recipe: &Recipe, tools: &Path) -> Result<(), BuildError> {
        let bin = tools.join("bin");
        fs::create_dir_all(&bin)?;
        // Some tools first look for Debian's name, and would then find the machine's own version.
        ["node", "nodejs"].iter().try_for_each(|name| symlink(&self.build.node, bin.join(name)))?;
        fs::write(tools.join("manifests.js"), include_str!("../npm/scripts/manifests.js"))?;
        fs::write(tools.join(CLOCK), include_str!("../npm/scripts/clock.js"))?;
        write_program(&tools.join("shell"), SKIPPING_SHELL)?;
        write_program(&bin.join("corepack"), COREPACK)?;
        let npm = self.build.client().command;
        let npx: Vec<_> = npm.iter().map(|word| word.replace("npm-cli.js", "npx-cli.js")).collect();
        write_wrapper(&bin.join("npm"), include_str!("../npm/scripts/npm.sh"), &npm)?;
        write_wrapper(&bin.join("npx"), include_str!("../npm/scripts/npx.sh"), &npx)?;
        ["yarn", "pnpm", "bun"].iter().try_for_each(|name| write_program(&bin.join(name), include_str!("../npm/scripts/stand-in.sh")))?;
        // pnpm and yarn cannot run scripts in a tree that npm has installed.
        let is_installed_by_npm = recipe.install.iter().any(|step| step.of_node().is_some_and(|(name, _)| name == ToolName::Npm));
        for other in self.others.iter().filter(|other| other.name == ToolName::Bun || !is_installed_by_npm) {
            write_wrapper(&bin.join(other.name.to_string()), include_str!("../npm/scripts/other-client.sh"), &other.command)?;
            if other.name == ToolName::Bun {
                write_wrapper(&bin.join("bunx"), "#!/bin/sh\n", &[other.command[0].clone(), "x".to_owned()])?;
                let (archive, folder) = (other.path.clone(), tools.join("bun"));
                blocking(move || classify(unpack(&archive, "bun.tgz", &folder).map_err(Into::into))).await?;
            }
        }
        Ok(())
    }
}

impl Runtime {
    async fn get(source: &Source, versions: &ToolVersions, assists: &mut Vec<Assist>) -> Result<Self, BuildError> {
        let wanted = |name| versions.get(&name).map_or("", String::as_str);
        let node = get(source, Kind::Node, wanted(ToolName::Node), assists).await?;
        let npm = get(source, Kind::Npm, wanted(ToolName::Npm), assists).await?;
        let folders = [&node, &npm].into_iter().map(|toolchain| std::path::absolute(&toolchain.folder)).collect::<io::Result<_>>()?;
        let [program, script] = [&node, &npm].map(|toolchain| std::path::absolute(entry_point(toolchain)));
        Ok(Self { node: program?, npm: script?, folders, tools: vec![node.tool(), npm.tool()] })
    }

    fn client(&self) -> Client {
        let (command, tool) = ([&self.node, &self.npm].map(|path| path.display().to_string()).into(), self.tools[1].clone());
        Client { name: ToolName::Npm, major: major_of(&tool), command, tool, path: self.npm.clone() }
    }
}

impl Client {
    async fn get(source: &Source, name: ToolName, wanted: &str, with: &Runtime, assists: &mut Vec<Assist>) -> Result<Self, BuildError> {
        let got = get(source, if name == ToolName::Pnpm { Kind::Pnpm } else { Kind::Yarn }, wanted, assists).await?;
        let (node, major) = ((!is_native(&got)).then(|| with.node.clone()), major_of(&got.tool()));
        let mut command: Vec<_> =
            node.into_iter().chain([std::path::absolute(entry_point(&got))?]).map(|path| path.display().to_string()).collect();
        // The project's settings win over variables. With this one, pnpm installs again before each script.
        command.extend((name == ToolName::Pnpm && major >= 9).then(|| "--config.verify-deps-before-run=false".to_owned()));
        Ok(Self { name, major, command, tool: got.tool(), path: std::path::absolute(&got.folder)? })
    }

    async fn bun(source: &Source, stated: Option<Version>, date: Option<i64>, assists: &mut Vec<Assist>) -> Result<Self, BuildError> {
        let missing = || Failure::found(Phase::Plan, "the registry has no version of Bun that reads bun.lock");
        let packument = classify(source.versions(&package_of_bun()).await)?;
        let version = choose_bun(&packument, stated.as_ref(), date).ok_or_else(missing)?;
        let (_, download) = classify(source.download(&packument, &version).await)?.ok_or_else(missing)?;
        if stated.as_ref() != Some(&version) {
            let reason = "the project names no exact version that the registry has, so the nearest one or the date chose it";
            assists.push(assist("manager-version", &format!("bun {version}"), reason));
        }
        let (command, tool) = (vec![format!("{TOOLS}/bun/bin/bun")], tool("bun", &version.to_string(), Some(download.digest)));
        Ok(Self { name: ToolName::Bun, major: version.major, command, tool, path: download.path })
    }
}

/// Returns the variables with which package managers leave out the programs that a command skips.
pub(crate) fn skipping_shell() -> [(String, String); 2] {
    ["npm_config_script_shell", "pnpm_config_script_shell"].map(|name| (name.to_owned(), format!("{TOOLS}/shell")))
}

/// Reads an exact version. A range such as `10`, `10.x` or `^10.1.0` stands for the newest of its major version.
pub(crate) fn loose(text: &str) -> Option<Version> {
    let major = || text.trim_start_matches(['^', '~', '>', '=']).split('.').next()?.parse().ok();
    Version::parse(text.split('+').next()?).ok().or_else(|| major().map(|major| Version::new(major, NEWEST, 0)))
}

/// Writes a version as a recipe does.
pub(crate) fn version_text(version: &Version) -> String {
    if version.minor == NEWEST { version.major.to_string() } else { version.to_string() }
}

pub(crate) fn classify<T>(got: Result<T, ToolchainError>) -> Result<T, BuildError> {
    got.map_err(|error| match error {
        ToolchainError::Registry(error) if error.is_temporary() => BuildError::Registry(describe(&error)),
        ToolchainError::NotOffered(_) => BuildError::Registry(error.to_string()),
        ToolchainError::Disk(error) => BuildError::Disk(error),
        error => Failure::found(Phase::Plan, describe(&error)).into(),
    })
}

async fn get(source: &Source, kind: Kind, wanted: &str, assists: &mut Vec<Assist>) -> Result<Toolchain, BuildError> {
    let wanted =
        loose(wanted).ok_or_else(|| Failure::found(Phase::Plan, format!("`[tools]` needs a version of {kind}, such as \"10\"")))?;
    let got = classify(source.get(kind, &wanted).await)?;
    if got.version != wanted.to_string() && wanted.minor != NEWEST {
        assists.push(assist(NEAREST_TOOLCHAIN, &format!("{kind} {}", got.version), &format!("the registry has no {kind} {wanted}")));
    }
    Ok(got)
}

fn major_of(tool: &Tool) -> u64 {
    loose(&tool.version).map_or(0, |version| version.major)
}

/// Writes a program that runs `beginning`, and then `command` with its own arguments.
fn write_wrapper(path: &Path, beginning: &str, command: &[String]) -> io::Result<()> {
    let command = shlex::try_join(command.iter().map(String::as_str)).map_err(io::Error::other)?;
    write_program(path, &format!("{beginning}exec {command} \"$@\"\n"))
}

/// Returns the package in which Bun's makers publish it for this machine. The baseline build runs on processors without AVX2 too.
fn package_of_bun() -> PackageName {
    let machine = if std::env::consts::ARCH == "aarch64" { "aarch64" } else { "x64-baseline" };
    format!("@oven/bun-linux-{machine}").parse().expect("both names are valid")
}

/// Chooses the version that is nearest to the `stated` one, or else the newest one at `date`, or else the newest one.
fn choose_bun(packument: &Packument, stated: Option<&Version>, date: Option<i64>) -> Option<Version> {
    let known =
        || packument.versions.keys().filter_map(|text| packument::version(text)).filter(|it| *it >= OLDEST_BUN && it.pre.is_empty());
    let is_published = |version: &Version| {
        packument.times.get(&version.to_string()).zip(date).is_some_and(|(published, date)| published.unix_seconds() <= date)
    };
    stated.and_then(|stated| nearest(known(), stated)).or_else(|| known().filter(is_published).max()).or_else(|| known().max())
}
