//! Finds the Node.js project that makes the scripts and style sheets of a Python package, and adds its installation to a recipe.

use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;

use super::generated::Published;
use crate::ecosystem::{ToolchainUse, assist};
use crate::executor::subject::Plan;
use crate::node_project::{self, MANIFEST_BYTES_MAX, Project, bun, era, installer};
use crate::recipe::{Command, Directory, Git, Install, ToolName};

/// The programs that start the scripts of a Node.js project.
pub(super) const PROGRAMS: [&str; 7] = ["npm", "npx", "pnpm", "yarn", "jlpm", "bun", "node"];
/// The file with the custom build hook of a project that uses hatchling.
pub(super) const HOOK_FILE: &str = "hatch_build.py";
const WEB_EXTENSIONS: [&str; 3] = ["js", "mjs", "css"];

/// A Node.js project in the source of a Python package.
#[derive(Clone, Debug)]
pub(super) struct JavaScript {
    /// The directory of its `package.json`.
    folder: PathBuf,
    project: Project,
    bun: Option<String>,
    /// Whether the build backend starts its scripts.
    is_built_by_backend: bool,
    /// The version of Node.js that the backend sphinx-theme-builder demands.
    theme_node: Option<String>,
}

/// The Python package for which a Node.js project is looked for.
pub(super) struct Package<'a> {
    pub(super) folder: &'a Path,
    /// The text of its manifests.
    pub(super) manifests: &'a str,
    pub(super) published: &'a Published<'a>,
    /// The directory in which the release workflow starts one of the [`PROGRAMS`].
    pub(super) named: Option<&'a Path>,
}

impl JavaScript {
    /// Returns the project if the package has a script or a style sheet that the source lacks.
    pub(super) fn find(tree: &Path, package: &Package<'_>) -> Option<Self> {
        let read = |path: PathBuf| tree::read(tree, path, MANIFEST_BYTES_MAX).ok().flatten();
        let near = package.named.into_iter().chain(package.folder.ancestors()).map(Path::to_owned);
        let below = std::iter::once_with(|| node_project::folders(tree)).flatten().filter(|folder| folder.starts_with(package.folder));
        let (manifest, folder) = near.chain(below).find_map(|folder| Some((read(folder.join("package.json"))?, folder)))?;
        package.published.generated(&WEB_EXTENSIONS).next()?;
        let project = node_project::project_in(tree, &folder, manifest).ok()?;
        let hook = read(package.folder.join(HOOK_FILE)).unwrap_or_default();
        let theme_node = read(package.folder.join("pyproject.toml")).and_then(|text| theme_node(&text));
        let is_built_by_backend =
            theme_node.is_some() || names_program(package.manifests) || names_program(&String::from_utf8_lossy(&hook));
        Some(Self { folder, bun: bun::version(tree, &project), project, is_built_by_backend, theme_node })
    }

    /// Adds the tools of `date` and the installation. It also adds the script `build`, unless the backend or a command starts the project.
    pub(super) fn apply(&self, plan: &mut Plan, date: Option<i64>, toolchains: ToolchainUse) {
        let Self { folder, project, bun, is_built_by_backend, theme_node } = self;
        let of_npm = installer::versions_for_npm(project);
        let (manager, install) = match toolchains {
            ToolchainUse::Exact => installer::of_project(project, bun.as_deref(), date, of_npm),
            ToolchainUse::Machine => (None, Install::Npm(installer::whole(project, of_npm))),
        };
        let directory = Directory::of(folder);
        let reason = "the published file has scripts or style sheets that the source lacks, so this Node.js project is installed";
        plan.assists.push(assist("javascript", &String::from(directory.clone()), reason));
        let recipe = &mut plan.recipe;
        if !is_built_by_backend && recipe.build.iter().all(|command| !names_program(&command.run)) {
            let program = manager.as_ref().map_or(ToolName::Npm, |(name, _)| *name);
            let command = Command { run: format!("{program} run build"), directory, optional: true, ..Command::default() };
            recipe.build.extend(project.manifest["scripts"]["build"].is_string().then_some(command));
        }
        recipe.tools.extend(era::of_day(date).versions().into_iter().chain(manager));
        recipe.install.push(install);
        if let Some(version) = theme_node {
            recipe.tools.insert(ToolName::Node, version.clone());
            // Without this directory, that backend downloads Node.js and removes the installed packages.
            let run = "mkdir -p .nodeenv && touch node_modules".to_owned();
            recipe.build.push(Command { run, directory: Directory::of(folder), ..Command::default() });
            // In a checkout it leaves out untracked files, which a publisher's wheel has because it is built from the source distribution.
            recipe.source.git = Git::None;
        }
    }
}

fn theme_node(pyproject: &[u8]) -> Option<String> {
    let settings: toml::Table = toml::from_slice(pyproject).ok()?;
    let version = settings.get("tool")?.get("sphinx-theme-builder")?.get("node-version")?.as_str()?;
    semver::Version::parse(version).ok().map(|version| version.to_string())
}

fn names_program(text: &str) -> bool {
    text.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|word| PROGRAMS.contains(&word))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_theme_gets_the_exact_version_of_node_that_it_names() {
        let named = |version: &str| super::theme_node(format!("[tool.sphinx-theme-builder]\nnode-version = '{version}'").as_bytes());
        assert_eq!((named("18.20.5").as_deref(), named("$(run)")), (Some("18.20.5"), None));
    }
}
