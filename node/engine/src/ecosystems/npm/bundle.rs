//! Rebuilds the generated files of a GitHub Action with the npm builder. See `docs/spec/build-types.md`, section "GitHub Actions".

mod bun;
pub(crate) mod outputs;
mod project;
mod shared;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_inspect::checkout::tree;
use quorate_inspect::git::repository::adopt::commit_all;
use quorate_inspect::source::{Candidate, Lack};
use quorate_proto::Digest;
use quorate_proto::result::{Assist, Phase};
use quorate_rules::contents::file_kinds::extension;
use semver::Version;
use serde_json::json;

use super::fetch::{self, Peers};
use super::plan::installer::{self, Manager};
use super::plan::{Install, inside};
use super::proxy::{Scope, TimeMachine, Withheld};
use super::rebuild::Build;
use super::rebuild::bench::Bench;
use super::source::lock::{Choices, Pins};
use super::source::{LOCK_BYTES_MAX, Project};
use super::{Npm, variables_of_commit};
use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::{Described, ToolchainUse, object, tools_in_words};
use crate::fetch::Inputs;
use crate::proxy::describe;
use crate::rebuild::blocking;
use bun::BunProject;
use outputs::{RebuiltOutput, is_javascript};
use project::BundleProject;
use shared::BuildKey;
pub(super) use shared::SharedBundles;

/// The texts with which lock files name a dependency in a git repository. A build cannot fetch those.
const GIT_DEPENDENCIES: [&str; 4] = ["\"git+", "\"github:", ".git#", "codeload.github.com"];

/// The build that an action needs.
pub(crate) struct BundleRequest<'a> {
    pub(crate) candidate: &'a Candidate,
    /// The action's directory in the repository.
    pub(crate) directory: &'a str,
    /// The object ID of each file of the commit, by its path.
    pub(crate) committed: &'a BTreeMap<String, String>,
    /// The files that the build must write.
    pub(crate) generated: &'a BTreeSet<String>,
    /// The other files that the action runs or loads. They stay in place, but the build may overwrite them.
    pub(crate) others: &'a BTreeSet<String>,
}

/// A finished build.
pub(crate) struct Bundle {
    /// The directory of the project's `package.json`.
    pub(crate) folder: PathBuf,
    /// The scripts that the rules chose to run first.
    pub(crate) scripts: Vec<String>,
    pub(crate) described: Described,
    pub(crate) inputs: Inputs,
    pub(crate) assists: Vec<Assist>,
    pub(crate) violations: Vec<String>,
    /// The files after the build, by their paths.
    pub(crate) outputs: BTreeMap<String, RebuiltOutput>,
    /// Whether the build had the whole source and every locked dependency.
    pub(crate) is_complete: bool,
}

/// The program that installs the locked versions.
enum Installer {
    /// npm, yarn or pnpm, with the text of the lock file.
    OfNode(Box<Install>, String),
    Bun(BunProject),
}

impl Installer {
    /// Returns yarn or pnpm, if one of them installs.
    fn manager(&self) -> Option<&Manager> {
        match self {
            Self::OfNode(install, _) => install.manager.as_ref(),
            Self::Bun(_) => None,
        }
    }

    fn lock_text(&self) -> &str {
        let (Self::OfNode(_, lock_text) | Self::Bun(BunProject { lock_text, .. })) = self;
        lock_text
    }
}

impl BundleRequest<'_> {
    /// Returns the other files in the `dist` directories of the action. Rebuilding them too lets the build serve the other actions of the
    /// commit.
    fn siblings(&self) -> impl Iterator<Item = &String> {
        let folders: BTreeSet<&Path> =
            self.bundled().filter_map(|path| Path::new(path).ancestors().find(|one| one.ends_with("dist"))).collect();
        let beside = self.committed.keys().filter(move |path| folders.iter().any(|folder| Path::new(path).starts_with(folder)));
        beside.filter(|path| !self.others.contains(*path))
    }

    fn deleted(&self) -> BTreeSet<String> {
        self.generated.iter().chain(self.siblings().filter(|path| is_javascript(path))).cloned().collect()
    }

    fn read(&self) -> BTreeSet<String> {
        let siblings = self.siblings().filter(|path| is_javascript(path) || extension(path) == "json");
        self.generated.iter().chain(self.others).chain(siblings).cloned().collect()
    }

    /// Returns the generated files that scripts write, as opposed to those that a package manager installs.
    fn bundled(&self) -> impl Iterator<Item = &String> {
        self.generated.iter().filter(|path| outputs::modules_directory(path).is_none())
    }

    fn lacks_a_file(&self, root: &Path) -> bool {
        self.bundled().any(|path| !matches!(tree::open(root, Path::new(path)), Ok(Some(_))))
    }
}

impl Npm {
    /// Rebuilds the generated files of an action, or takes them from the build of another action of the same commit.
    pub(crate) async fn bundle(&self, request: &BundleRequest<'_>) -> Result<Arc<Bundle>, BuildError> {
        let key = BuildKey { commit: request.candidate.source.commit.clone(), deleted: request.deleted() };
        let slot = self.bundles.slot(key, request.directory);
        let mut is_own = false;
        let build = || {
            is_own = true;
            self.fresh_bundle(request)
        };
        let bundle = Arc::clone(slot.get_or_try_init(build).await?);
        let has_all_files = request.generated.iter().chain(request.others).all(|path| bundle.outputs.contains_key(path));
        if is_own || has_all_files { Ok(bundle) } else { self.fresh_bundle(request).await }
    }

    /// Rebuilds the generated files of an action in a new build directory.
    pub(crate) async fn fresh_bundle(&self, request: &BundleRequest<'_>) -> Result<Arc<Bundle>, BuildError> {
        let build_dir = self.context.build_dir(self.context.limits.clone())?;
        let bundle = Box::pin(self.bundle_in(&build_dir, request)).await;
        // Removing a large tree takes long, and must not hold up other jobs.
        let _ = tokio::task::spawn_blocking(move || drop(build_dir)).await;
        bundle.map(Arc::new)
    }

    async fn bundle_in(&self, build_dir: &BuildDir, request: &BundleRequest<'_>) -> Result<Bundle, BuildError> {
        let root = build_dir.source();
        lay_out(&root, request).await?;
        let BundleProject { folder, project, scripts, node } = project::find(&root, request.directory, request.generated)?;
        let installer = self.installer(&root, &folder, &project, request.candidate.time)?;
        let mut assists: Vec<Assist> = installer.manager().and_then(|manager| installer::guess(&project, manager)).into_iter().collect();
        let mut bench = self.bench_of_major(node, installer.manager().cloned(), &mut assists).await?;
        bench.variables.extend(variables_of_commit(request.candidate));
        bench.variables.extend(fetch::shell_variables(&scripts.checkers));
        fetch::lay_out_programs(build_dir, &bench.build, &scripts.skipped, &scripts.checkers)?;
        if let Installer::Bun(bun) = &installer {
            bench.build.tools.push(bun.lay_out(build_dir, &self.tool_source().await?, request.candidate.time, &mut assists).await?);
        }
        build_dir.hand_over()?;

        let inputs = match &installer {
            Installer::OfNode(install, lock_text) => {
                let peers = if lock_text.contains("\"peer\": true") { Peers::Locked } else { Peers::Ignored };
                let registry = self.locked_registry(install.pins.clone()).await?;
                fetch::install_with(build_dir, &bench, install, registry, peers).await?
            }
            Installer::Bun(bun) => bun.install(build_dir, &bench, self.locked_registry(bun.pins()).await?).await?,
        };

        let mut build = Build::new(build_dir, &bench);
        let mut ran = Vec::new();
        for (place, script) in scripts.first.iter().chain(&scripts.reserve).enumerate() {
            if place >= scripts.first.len() && !request.lacks_a_file(&root) {
                break;
            }
            build.script(installer.manager().is_some(), &inside(&folder), script).await?;
            ran.push(script.as_str());
        }
        let (violations, left_out) = build.into_notes();
        let lacks_source = request.candidate.lacks.iter().any(|lack| !matches!(lack, Lack::Content(_)));
        let is_complete = left_out.is_empty() && !lacks_source && !GIT_DEPENDENCIES.iter().any(|text| installer.lock_text().contains(text));
        assists.extend(left_out);

        let paths = request.read();
        let committed = request.committed.clone();
        let outputs = blocking(move || outputs::read(&root, &paths, &committed)).await?;
        let described = described(&bench, &folder, &ran);
        Ok(Bundle { folder, scripts: scripts.first, described, inputs, assists, violations, outputs, is_complete })
    }

    /// Plans an installation of exactly the locked versions.
    fn installer(&self, root: &Path, folder: &Path, project: &Project, date: Option<i64>) -> Result<Installer, BuildError> {
        let refuse = |reason: &str| Failure::found(Phase::Plan, reason);
        let bun = BunProject::find(root, folder, project)?;
        let manager = installer::own(project, date);
        let needed = bun.as_ref().map(|_| "bun").or(manager.as_ref().map(Manager::name));
        if let Some(needed) = needed.filter(|_| self.context.toolchains == ToolchainUse::Machine) {
            return Err(refuse(&format!("the lock file needs {needed}, and only this machine's node and npm are allowed")).into());
        }
        if let Some(bun) = bun {
            return Ok(Installer::Bun(bun));
        }
        let lock = project.lock.as_ref().ok_or_else(|| refuse("the commit has no lock file, so the bundled versions are unknown"))?;
        let bytes = tree::read(root, project.root.join(lock.kind.file()), LOCK_BYTES_MAX)?.unwrap_or_default();
        Ok(Installer::OfNode(Box::new(Install::of_lock(&project.root, lock, manager)), String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Returns a view of the registry that has the locked versions at any date, because the publisher sets the date of a commit.
    async fn locked_registry(&self, pins: Pins) -> Result<TimeMachine, BuildError> {
        let registry = self.default_registry().await?;
        // An action is not published to the registry, so there is no release of its own to withhold.
        let name = "action".parse().expect("a word is a valid package name");
        let withheld = Withheld { name, version: Version::new(u64::MAX, 0, 0), digest: Digest::of(b""), others: Vec::new() };
        let cache = self.context.cache.clone();
        Ok(TimeMachine { registry, cutoff: None, pins, choices: Choices::new(), scope: Scope::Pinned, withheld, cache })
    }
}

/// Writes the commit without its generated files. Scripts get a new git repository, so that they cannot restore those files from it.
async fn lay_out(root: &Path, request: &BundleRequest<'_>) -> Result<(), BuildError> {
    let failed = |is_temporary: bool, text: String| {
        if is_temporary { BuildError::Disk(io::Error::other(text)) } else { Failure::found(Phase::Plan, text).into() }
    };
    request.candidate.lay_out(root).await.map_err(|error| failed(error.is_temporary(), describe(&error)))?;
    let tree = root.to_owned();
    let deleted = request.deleted();
    blocking(move || Ok(outputs::delete(&tree, &deleted)?)).await?;
    commit_all(root).await.map_err(|error| failed(error.is_temporary(), describe(&error)))
}

fn described(bench: &Bench, folder: &Path, scripts: &[&str]) -> Described {
    let tools: Vec<_> = bench.build.tools.iter().chain(bench.other.iter().map(|other| &other.tool)).cloned().collect();
    let built_with = tools_in_words(&tools);
    let parameters = object(json!({ "builtWith": built_with, "project": folder.to_string_lossy(), "scripts": scripts }));
    Described { words: format!("{built_with}; {}", scripts.join(", ")), parameters, tools, ..Described::default() }
}
