//! Gets the JavaScript actions of a release workflow from their repositories, and says how to start them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::git::address::repository;
use quorate_inspect::git::repository::Repository;
use quorate_inspect::source::ResolveError;
use quorate_proto::result::{Phase, Tool};
use serde_json::Value;

use crate::build_dir::{BuildDir, BuildError, Failure, TOOLS};
use crate::ecosystem::{Context, tool};
use crate::proxy::describe;
use crate::recipe::Variables;

/// The folder of the actions, below the tools folder. Each has a folder with the name of its commit.
const FOLDER: &str = "actions";
/// Most bytes of an action's repository, and of its description.
const FILES_BYTES_MAX: u64 = 256 << 20;
const DESCRIPTION_BYTES_MAX: u64 = 256 << 10;

/// An action whose commit is on this machine.
#[derive(Clone, Debug)]
pub(crate) struct FetchedAction {
    name: String,
    commit: String,
    repository: Repository,
}

impl FetchedAction {
    /// Finds the commit of `owner/repository@commit` in a mirror or on the forge, like a submodule.
    pub(crate) async fn find(action: &str, context: &Context) -> Result<Self, BuildError> {
        let (name, commit) = action.rsplit_once('@').unwrap_or_default();
        let summary = format!("the recipe runs the action {name}, and its commit {commit} cannot be had");
        let missing = || Failure::found(Phase::Plan, summary.as_str());
        let address = repository(&format!("https://github.com/{name}")).ok_or_else(missing)?;
        let found = context.git.with_commit(&address, commit, &context.cache).await.map_err(|error| failed(&error))?;
        Ok(Self { name: name.to_owned(), commit: commit.to_owned(), repository: found.ok_or_else(missing)? })
    }

    /// Describes the action as an input of the build.
    pub(crate) fn tool(&self) -> Tool {
        tool(&self.name, &self.commit, None)
    }

    /// Writes the action's files into the tools folder.
    pub(crate) async fn lay_out(&self, build_dir: &BuildDir) -> Result<(), BuildError> {
        let folder = build_dir.tools().join(FOLDER).join(&self.commit);
        if !folder.exists() {
            fs::create_dir_all(&folder)?;
            self.repository.export(&self.commit, &folder, FILES_BYTES_MAX).await.map_err(|error| failed(&error.into()))?;
        }
        Ok(())
    }
}

/// The arguments of `env` that run an action. `None` if it is not written in JavaScript.
pub(crate) fn arguments(build_dir: &BuildDir, action: &str, inputs: &Variables) -> Option<Vec<String>> {
    let (name, commit) = action.rsplit_once('@')?;
    let folder = name.split('/').skip(2).fold(Path::new(FOLDER).join(commit), |folder, part| folder.join(part));
    let read = |name| tree::read(&build_dir.tools(), folder.join(name), DESCRIPTION_BYTES_MAX).ok().flatten();
    let text = read("action.yml").or_else(|| read("action.yaml")).unwrap_or_default();
    let description: Value = serde_saphyr::from_str(&String::from_utf8_lossy(&text)).unwrap_or_default();
    let main = description["runs"]["main"].as_str()?;
    let defaults = description["inputs"].as_object().into_iter().flatten().filter_map(|(name, input)| match &input["default"] {
        Value::String(text) => (!text.contains("${{")).then(|| (name.clone(), text.clone())),
        Value::Null => None,
        other => Some((name.clone(), other.to_string())),
    });
    let named = defaults.chain(inputs.clone()).map(|(name, value)| (name.replace(' ', "_").to_uppercase(), value));
    let inputs = named.collect::<BTreeMap<_, _>>().into_iter().map(|(name, value)| format!("INPUT_{name}={value}"));
    Some(inputs.chain(["node".to_owned(), format!("{TOOLS}/{}/{main}", folder.display())]).collect())
}

fn failed(error: &ResolveError) -> BuildError {
    if error.is_temporary() { BuildError::Registry(describe(error)) } else { Failure::found(Phase::Plan, describe(error)).into() }
}
