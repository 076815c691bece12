//! Gets the tools that a recipe names, from the settings of the user or operator. SPEC build-types: Toolchains.

use std::io;
use std::path::PathBuf;

use quorate_proto::result::{Assist, Phase, Tool};
use quorate_registries::npm::default_registry;
use quorate_registries::npm::registry::Registry;
use tokio::sync::OnceCell;
use url::Url;

use super::subject::Subject;
use super::toolchains::action::FetchedAction;
use super::toolchains::cargo::{Cargo, Cargos};
use super::toolchains::go::Go;
use super::toolchains::jdk::Jdk;
use super::toolchains::node::NodeTools;
use super::toolchains::npm::Source;
use super::toolchains::python::Interpreter;
use super::toolchains::{cargo, go, python};
use crate::build_dir::{BuildDir, BuildError, Failure, SYSTEM_PATH, TOOLS};
use crate::ecosystem::{Context, ToolchainUse, assist, tools_in_words};
use crate::environment::Python;
use crate::recipe::{Recipe, ToolName, ToolVersions, Variables};
use crate::sandbox::Network;

/// The places from which tools come.
#[derive(Debug)]
pub(crate) struct ToolSources {
    pub(crate) context: Context,
    pub(crate) cargos: Cargos,
    /// The registry of node and the package managers. `None` stands for the one that this machine's npm uses.
    pub(crate) npm_registry: Option<String>,
    /// The same registry, once it has been looked up.
    npm_url: OnceCell<Url>,
    python: OnceCell<Python>,
}

/// The tools of one execution.
#[derive(Debug, Default)]
pub(crate) struct Tools {
    pub(crate) node: Option<NodeTools>,
    pub(crate) python: Option<Interpreter>,
    pub(crate) cargo: Option<Cargo>,
    pub(super) rust: Option<Cargo>,
    pub(super) go: Option<Go>,
    pub(crate) jdk: Option<Jdk>,
    actions: Vec<FetchedAction>,
    /// Says where a tool is not the one that the recipe names.
    pub(super) assists: Vec<Assist>,
}

impl ToolSources {
    pub(super) fn new(context: Context) -> Self {
        let (cargos, npm_registry) = (Cargos::new(context.clone()), context.registries.get("npm").cloned());
        Self { context, cargos, npm_registry, npm_url: OnceCell::new(), python: OnceCell::new() }
    }

    /// Returns the source of node and the package managers, or `None` if only this machine's own may be used.
    pub(crate) async fn of_node(&self) -> Result<Option<Source>, BuildError> {
        if self.context.toolchains == ToolchainUse::Machine {
            return Ok(None);
        }
        let found = self.npm_url.get_or_try_init(|| default_registry(self.npm_registry.as_deref())).await;
        let base = found.map_err(|error| BuildError::Registry(error.to_string()))?;
        Ok(Some(Source { registry: Registry::new(self.context.http.clone(), base.clone()), cache: self.context.cache.clone() }))
    }

    pub(crate) async fn machine_python(&self) -> Result<&Python, BuildError> {
        self.python.get_or_try_init(|| Python::detect(&self.context.python)).await.map_err(|error| io::Error::other(error).into())
    }

    /// Returns the machine's Python, if a build has looked for it.
    pub(crate) fn known_python(&self) -> Option<&Python> {
        self.python.get()
    }

    pub(super) async fn get(&self, recipe: &Recipe, subject: &Subject) -> Result<Tools, BuildError> {
        let (context, mut tools) = (&self.context, Tools::default());
        for action in recipe.build.iter().filter_map(|command| command.uses.as_ref()) {
            tools.actions.push(FetchedAction::find(action, context).await?);
        }
        for (name, wanted) in &recipe.tools {
            match name {
                ToolName::Node => {
                    let source = self.of_node().await?;
                    tools.node = Some(NodeTools::get(source.as_ref(), recipe, subject.candidate.time, &mut tools.assists).await?);
                }
                ToolName::Python => {
                    tools.python = Some(match &subject.python_of_image {
                        Some(python) => Interpreter { python: python.clone(), digest: None },
                        None => Interpreter::get(context, self.machine_python().await?, wanted, &mut tools.assists).await?,
                    });
                }
                ToolName::Cargo => tools.cargo = Some(cargo_of(&self.cargos, wanted, subject).await?),
                ToolName::Rust => {
                    tools.rust = cargo::compiler(context, wanted).await?;
                    let reason = "the build starts cargo, and this node has these versions";
                    tools.assists.extend(tools.rust.iter().map(|rust| assist("workflow-cargo", &tools_in_words(&rust.tools), reason)));
                }
                ToolName::Go => {
                    tools.go = go::get(context, wanted).await?;
                    let reason = format!("the release sets up Go {wanted}");
                    tools.assists.extend(tools.go.iter().map(|go| assist("workflow-go", &go.tool.version, &reason)));
                }
                ToolName::Java => {
                    let jdk = Jdk::nearest(context, wanted).await?;
                    tools.assists.extend(jdk.assist(wanted));
                    tools.jdk = Some(jdk);
                }
                // The package managers come with node, and Maven from the release's repository.
                ToolName::Npm | ToolName::Pnpm | ToolName::Yarn | ToolName::Bun | ToolName::Maven => {}
            }
        }
        Ok(tools)
    }
}

impl Tools {
    pub(crate) fn node(&self) -> Result<&NodeTools, Failure> {
        required(self.node.as_ref(), ToolName::Node)
    }

    /// Returns the tools that install and run commands.
    pub(super) fn of_build(&self) -> Vec<Tool> {
        let node = self.node.iter().flat_map(|node| node.build.tools.iter().chain(node.others.iter().map(|other| &other.tool)));
        let cargos = self.cargo.iter().chain(&self.rust).flat_map(|cargo| &cargo.tools);
        let others = self.go.iter().map(|go| &go.tool).chain(self.jdk.iter().map(|jdk| &jdk.tool));
        node.chain(cargos).chain(others).cloned().chain(self.python.iter().flat_map(Interpreter::tools)).collect()
    }

    /// Returns all tools, for a result.
    pub(crate) fn described(&self) -> Vec<Tool> {
        let mut all = self.of_build();
        let of_packing = self.node.iter().flat_map(|node| &node.pack.tools).filter(|tool| !all.contains(tool)).cloned().collect::<Vec<_>>();
        all.extend(of_packing.into_iter().chain(self.actions.iter().map(FetchedAction::tool)));
        all
    }

    /// Returns the exact version of each tool that a recipe can name.
    pub(super) fn versions(&self) -> ToolVersions {
        let is_compiler = |tool: &Tool| self.rust.as_ref().is_some_and(|rust| rust.tools.contains(tool));
        let named = self.of_build().into_iter().filter(|tool| !is_compiler(tool));
        named.filter_map(|tool| Some((serde_json::from_value(tool.name.into()).ok()?, tool.version))).collect()
    }

    /// Returns the folders of this machine that the sandbox must show.
    pub(super) fn folders(&self) -> Vec<PathBuf> {
        let mut folders: Vec<_> = self.node.iter().flat_map(NodeTools::folders).collect();
        folders.extend(self.python.iter().flat_map(|interpreter| interpreter.python.folders.clone()));
        folders.extend(self.cargo.iter().chain(&self.rust).flat_map(|cargo| cargo.folders.clone()));
        folders.extend(self.go.iter().flat_map(Go::folders).chain(self.jdk.iter().flat_map(|jdk| jdk.folders.clone())));
        folders.sort();
        folders.dedup();
        folders
    }

    /// Returns the variables that keep the tools inside the sandbox, and their output the same in every run.
    pub(super) fn variables(&self, network: &Network) -> Variables {
        let mut variables: Variables = self.node.iter().flat_map(|node| node.variables(network)).collect();
        variables.extend(self.python.iter().flat_map(|_| python::variables(network)));
        variables.extend(self.cargo.iter().flat_map(|_| cargo::home::variables()));
        variables.extend(self.jdk.iter().map(|jdk| ("JAVA_HOME".to_owned(), jdk.home.to_string_lossy().into_owned())));
        let node = self.node.iter().filter_map(|node| node.build.node.parent().map(PathBuf::from));
        let own = node.chain(self.cargo.iter().flat_map(|cargo| cargo.path.clone())).chain(self.jdk.iter().map(|jdk| jdk.home.join("bin")));
        // The system's directories keep their order. A node in one of them is found by its link in the tools.
        let own = own.filter(|folder| std::env::split_paths(SYSTEM_PATH).all(|system| system != *folder));
        let own: String = own.flat_map(|folder| [folder.to_string_lossy().into_owned(), ":".to_owned()]).collect();
        // A build image has a `PATH` of its own.
        variables.extend((!own.is_empty()).then(|| ("PATH".to_owned(), format!("{TOOLS}/bin:{own}{SYSTEM_PATH}"))));
        variables
    }

    /// Writes the programs that commands find in `PATH`.
    pub(super) async fn lay_out(&self, recipe: &Recipe, dir: &BuildDir) -> Result<(), BuildError> {
        let tools = dir.tools();
        std::fs::create_dir_all(tools.join("bin"))?;
        if let Some(node) = &self.node {
            node.lay_out(recipe, &tools).await?;
        }
        for action in &self.actions {
            action.lay_out(dir).await?;
        }
        self.python.iter().try_for_each(|interpreter| python::link(&tools, &interpreter.python))?;
        self.go.iter().try_for_each(|go| go::lay_out(go, &tools))?;
        Ok(self.rust.iter().try_for_each(|rust| cargo::home::lay_out(rust, &tools))?)
    }
}

/// Returns a tool that a step needs.
pub(super) fn required<T>(tool: Option<&T>, name: ToolName) -> Result<&T, Failure> {
    tool.ok_or_else(|| Failure::found(Phase::Plan, format!("the recipe needs {name}, which `[tools]` does not name or the node lacks")))
}

/// Gets the cargo of a version such as `1.85`.
async fn cargo_of(cargos: &Cargos, wanted: &str, subject: &Subject) -> Result<Cargo, BuildError> {
    if let Some(planned) = subject.cargo.as_ref().filter(|planned| planned.version.to_string() == wanted) {
        return Ok(planned.clone());
    }
    let minor = wanted.strip_prefix("1.").and_then(|rest| rest.split('.').next()?.parse().ok());
    let minor = minor.ok_or_else(|| Failure::found(Phase::Plan, "`[tools]` needs a version of cargo, such as \"1.85\""))?;
    cargos.version(minor).await.map_err(cargo::failure_of)
}
