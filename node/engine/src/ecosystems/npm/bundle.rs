//! Rebuilds the generated files of a GitHub Action with the npm builder. See `docs/spec/build-types.md`, section "GitHub Actions".

pub(crate) mod outputs;
mod plan;
mod project;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_inspect::git::repository::adopt::commit_all;
use quorate_inspect::source::{Candidate, Lack};
use quorate_proto::result::{Assist, Phase};
use quorate_rules::contents::file_kinds::extension;
use serde_json::json;

use super::Npm;
use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::{Described, LEFT_OUT_REQUIREMENTS, object, tools_in_words};
use crate::executor::subject::{OwnRegistry, Subject};
use crate::fetch::Inputs;
use crate::proxy::describe;
use crate::rebuild::blocking;
use outputs::{RebuiltOutput, is_javascript};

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
}

impl Npm {
    /// Rebuilds the generated files of an action. Other actions of the commit share the build, and an action that has had it gets a new one.
    pub(crate) async fn bundle(&self, request: &BundleRequest<'_>) -> Result<Arc<Bundle>, BuildError> {
        let build_dir = self.context.build_dir(self.context.limits.clone())?;
        let bundle = Box::pin(self.bundle_in(&build_dir, request)).await;
        // Removing a large tree takes long, and must not hold up other jobs.
        let _ = tokio::task::spawn_blocking(move || drop(build_dir)).await;
        bundle.map(Arc::new)
    }

    async fn bundle_in(&self, build_dir: &BuildDir, request: &BundleRequest<'_>) -> Result<Bundle, BuildError> {
        let (root, candidate) = (build_dir.source(), request.candidate);
        lay_out(&root, request).await?;
        let found = project::find(&root, request.directory, request.generated)?;
        let plan = plan::plan(&found, candidate, request.bundled().cloned().collect(), self.context.toolchains)?;
        let subject = Subject::new(candidate, &"action".parse().expect("a word is a file name"), None, OwnRegistry::None);
        let shared_as = Some(Path::new(".").join(request.directory).display().to_string());
        let execution = self.executor.prepare(plan, Subject { shared_as, ..subject }).await?;
        let inputs = self.executor.fetch(&execution, build_dir).await?;
        let (violations, of_build) = self.executor.finish_in_tree(&execution, build_dir).await?;

        let project::BundleProject { folder, project, scripts, .. } = found;
        let was_needed = |script: &&String| of_build.iter().any(|said| said.name == "build-script" && said.value.ends_with(*script));
        let ran: Vec<_> = scripts.first.iter().chain(scripts.reserve.iter().filter(was_needed)).map(String::as_str).collect();
        let built_with = tools_in_words(&execution.tools.described());
        let parameters = object(json!({ "builtWith": built_with, "project": folder.to_string_lossy(), "scripts": ran }));
        let mut described = execution.describe(format!("{built_with}; {}", ran.join(", ")), parameters);
        let has_git_dependencies = project.lock.is_some_and(|lock| lock.has_git_dependencies);
        let lacks_source = candidate.lacks.iter().any(|lack| !matches!(lack, Lack::Content(_)));
        let is_complete = !lacks_source && !has_git_dependencies && of_build.iter().all(|said| said.name != LEFT_OUT_REQUIREMENTS);
        let assists = [std::mem::take(&mut described.assists), of_build].concat();

        let (paths, committed) = (request.read(), request.committed.clone());
        let outputs = blocking(move || outputs::read(&root, &paths, &committed)).await?;
        Ok(Bundle { folder, scripts: scripts.first, described, inputs, assists, violations, outputs, is_complete })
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
