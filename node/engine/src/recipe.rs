//! A recipe says how to make one published file from its source. It is plain data: see `docs/reference/recipes.md`.
//! The doc comments of its members become `docs/reference/recipe-format.md`.
//!
//! The planner of each ecosystem infers recipes, people can [write](WrittenRecipe) them, and the executor runs them. A recipe holds no
//! content of the upload. It only names the kinds of value that a build may take from there.

mod written;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Deref, Not};
use std::path::{Component, Path, PathBuf};

use quorate_proto::{PackageType, Timestamp};
use serde::{Deserialize, Serialize};

pub use written::{RecipeError, WrittenRecipe};

/// Environment variables, or the inputs of an action, by name.
pub(crate) type Variables = BTreeMap<String, String>;

/// The version of each tool. A major version such as `22` stands for its newest release.
pub(crate) type ToolVersions = BTreeMap<ToolName, String>;

/// The variable that tells a build its time, in Unix seconds.
pub(crate) const EPOCH_VARIABLE: &str = "SOURCE_DATE_EPOCH";

/// The newest version of the format.
pub(crate) const VERSION: u32 = 1;

/// A complete recipe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Recipe {
    /// The version of the format, which is 1.
    pub(crate) version: u32,
    /// When the build sees the registries: `release` by default, `today`, or a quoted time such as `"2024-01-02T03:04:05Z"`. The release
    /// itself is always hidden.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) registry_as_of: RegistryDate,
    /// The kinds of value that the build may take from the upload. The node checks each value against the source.
    #[serde(default)]
    pub(crate) from_upload: BTreeSet<FromUpload>,
    /// The form in which the build gets its source.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) source: SourceLayout,
    /// The versions of `node`, `npm`, `pnpm`, `yarn`, `bun`, `python`, `cargo`, `go`, `java` and `maven`. A major version stands for its
    /// newest release, and the nearest one replaces a version that the registry lacks. Python's third number is ignored. `rust` adds cargo
    /// and rustc, which are the machine's unless the version has three numbers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) tools: ToolVersions,
    /// The variables of the commands and the output.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) env: Variables,
    /// The steps that download requirements. Only they reach a registry, and no dependency's install script runs.
    #[serde(default)]
    pub(crate) install: Vec<Install>,
    /// The commands, which run in order and without a network.
    #[serde(default)]
    pub(crate) build: Vec<Command>,
    /// The step that makes the file.
    pub(crate) output: Output,
}

/// The moment at which a build sees the registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", expecting = r#"expected "release", "today" or a quoted time such as "2024-01-02T03:04:05Z""#)]
pub(crate) enum RegistryDate {
    /// The upload of the release's first file.
    #[default]
    Release,
    Today,
    #[serde(untagged)]
    At(Timestamp),
}

/// Every kind of value that a build can take from the upload. None of them is a command or code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FromUpload {
    /// The version, for a source that has a placeholder or asks git, and the files in which it replaces that placeholder.
    Version,
    /// The commit that the package names.
    Commit,
    /// The time of the archive's members. For npm, the day on which the clock of Node.js starts. `SOURCE_DATE_EPOCH` in `env` replaces it.
    Time,
    /// The names of the published files. They choose the packed directory, and decide `if-files-are-missing`.
    FileList,
    /// Which files were published as they are committed. They are packed so, whatever the commands do to them.
    UnchangedFiles,
    /// That no file was published as executable.
    FileModes,
    /// That the POM was published with other line endings.
    LineEndings,
    /// Which of the repository's licence files and other documents were published.
    Licences,
    /// Harmless changes to the manifest, such as removed development fields, or a sibling's version in place of `workspace:^`.
    ManifestEdits,
    /// The order in which pnpm has written the same requirements.
    DependencyOrder,
    /// The spelling of the archive's top directory, of Python's metadata directories, and of the directory of an addon's crates.
    Names,
    /// Which data files were published compressed.
    CompressedData,
    /// The published `Cargo.lock`, if the repository has none. cargo checks every line of it.
    LockFile,
    /// The dependencies in the published POM.
    Dependencies,
    /// A jar's entries for directories, its `pom.properties`, and its `MANIFEST.MF` if the build scripts name every class that it starts.
    JarMetadata,
}

/// The form in which a build gets its source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct SourceLayout {
    /// The absolute path of the source, in `/build/work`, `/builds`, `/home`, `/Users`, `/workspace` or `/app`. Source maps may contain it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) path: Option<PathBuf>,
    /// What git knows in the tree: `commit` by default, `history`, `none`, or `staged` for cargo.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) git: Git,
    /// Whether text files have CR LF line endings, as on Windows.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) crlf: bool,
    /// Whether commands get the variables with which GitHub Actions describes the commit.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) github_variables: bool,
}

/// What git knows inside the source tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Git {
    /// The commit and its tag.
    #[default]
    Commit,
    /// The commit with its history.
    History,
    /// The files, without any commit.
    Staged,
    /// Nothing: the tree is no checkout.
    None,
}

/// A tool that a node can provide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ToolName {
    Node,
    Npm,
    Pnpm,
    Yarn,
    Bun,
    Python,
    /// The cargo that packs a crate.
    Cargo,
    /// cargo and rustc, for commands that compile.
    Rust,
    Go,
    Java,
    Maven,
}

/// A step that downloads requirements through the recording proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "uses", deny_unknown_fields)]
pub(crate) enum Install {
    /// Installs with npm.
    #[serde(rename = "npm/install")]
    Npm(NodeInstall),
    /// Installs with pnpm.
    #[serde(rename = "pnpm/install")]
    Pnpm(NodeInstall),
    /// Installs with Yarn.
    #[serde(rename = "yarn/install")]
    Yarn(NodeInstall),
    /// Installs with Bun.
    #[serde(rename = "bun/install")]
    Bun(NodeInstall),
    /// Installs the list `requirements` for the commands. It works only with `python/build`.
    #[serde(rename = "pip/install")]
    Pip { requirements: Vec<String> },
    /// Downloads the modules that `go.mod` at the top of the repository requires.
    #[serde(rename = "go/download")]
    Go {},
    /// Downloads the crates that the manifests in the list `directories` require.
    #[serde(rename = "cargo/fetch")]
    Cargo { directories: Vec<Directory> },
    /// Downloads the list `artifacts`, each as `group:artifact:version`, and their dependencies into `/build/tools/jars`.
    #[serde(rename = "maven/download")]
    Jars {
        #[serde(default)]
        artifacts: Vec<String>,
    },
}

/// An installation by one of the package managers of Node.js.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct NodeInstall {
    /// Where the package manager runs.
    pub(crate) directory: Directory,
    /// What chooses the versions. By default the lock file does, if there is one. A build that ignores it does not count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) versions: Option<Versions>,
    /// A further directory whose lock file counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) further_lock: Option<Directory>,
    /// The packages of the workspace that are installed, each with those that it needs. By default, all are.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) packages: Vec<Directory>,
    /// Whether npm also installs the other packages. It then links those of a workspace that only lerna knows.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) other_packages: bool,
    /// The only requirements that npm installs, as `name@version`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) only: Vec<String>,
    /// The development requirements that npm leaves out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) omit: Vec<String>,
}

/// What chooses the versions of an installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Versions {
    /// The package manager's own lock file.
    Lock,
    /// A lock file that `npm ci` does not accept. The registry offers npm only the versions in it.
    ForeignLock,
    /// The newest versions that the registry shows.
    Date,
}

/// A command that runs without a network. It has either a script or an action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Command {
    /// The script, for `bash -e`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) run: String,
    /// A JavaScript action, as `owner/repository@commit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) uses: Option<String>,
    /// Where the command runs.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) directory: Directory,
    /// The scripts of manifests, and the programs, that do nothing while the command runs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) skip: BTreeSet<String>,
    /// Whether the build goes on if the command fails.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) optional: bool,
    /// Whether the command runs only if the tree still lacks a published file.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) if_files_are_missing: bool,
    /// The inputs of the action.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) with: Variables,
    /// Further variables of the command.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) env: Variables,
}

/// The step that makes the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "uses", deny_unknown_fields)]
pub(crate) enum Output {
    /// Packs with npm. No packer runs a script, so list `prepack` and `prepare` under `build` if the package needs them.
    #[serde(rename = "npm/pack")]
    NpmPack(NodePack),
    /// Packs with pnpm.
    #[serde(rename = "pnpm/pack")]
    PnpmPack(NodePack),
    /// Packs with Yarn.
    #[serde(rename = "yarn/pack")]
    YarnPack(NodePack),
    /// Packs the commit with `git archive`.
    #[serde(rename = "git/archive")]
    GitArchive {},
    /// Calls a PEP 517 build backend. The published file's name decides between a wheel and a source distribution.
    #[serde(rename = "python/build")]
    Python(PythonBuild),
    /// Runs `cargo package --no-verify`.
    #[serde(rename = "cargo/package")]
    Cargo(CargoPackage),
    /// Runs Maven.
    #[serde(rename = "maven/package")]
    Maven(MavenPackage),
    /// Takes the POM in `directory`, as it is committed.
    #[serde(rename = "maven/pom")]
    Pom { directory: Directory },
    /// Packs all files in `directory` as a jar.
    #[serde(rename = "jar/pack")]
    Jar { directory: Directory },
    /// The files of the tree itself, as an action runs them.
    #[serde(rename = "action/files")]
    ActionFiles {},
}

/// The packing of an npm package.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct NodePack {
    /// The directory of the package's committed manifest.
    pub(crate) directory: Directory,
    /// The directory that is packed, if a command makes the whole package there. If it has none, `file-list` chooses another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) packed_directory: Option<Directory>,
    /// Whether `clean-publish` prepares the package. An installation must provide it, such as one with `only = ["clean-publish@5"]`.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) clean_publish: bool,
    /// The versions of node and npm that pack, if they are not those that build.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) tools: ToolVersions,
}

/// The call of a PEP 517 build backend. The published file's name decides between a wheel and a source distribution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct PythonBuild {
    /// The directory of the project.
    #[serde(default)]
    pub(crate) directory: Directory,
    /// The build backend, such as `hatchling.build`. Required.
    pub(crate) backend: String,
    /// The directories of a backend that is part of the source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) backend_path: Vec<String>,
    /// The requirements of the backend. Required.
    pub(crate) requires: Vec<String>,
    /// Limits on their versions, such as `hatchling==1.27.0`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) constraints: Vec<String>,
    /// The way from the source to the file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) route: Route,
    /// Whether the backend gets the names that an old setuptools needs, and that Python has removed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) old_setuptools: bool,
    /// The backend's `config_settings`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) settings: BTreeMap<String, Vec<String>>,
}

/// The way from a Python project to the published kind of file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Builds it from the source.
    #[default]
    Direct,
    /// Builds a source distribution first, and the wheel from that. Common front ends do the same.
    ThroughSourceDistribution,
    /// Builds a source distribution into the folder `dist` of the source, like common front ends. setuptools may then list
    /// `dist` as a package.
    IntoDist,
    /// Builds a source distribution with flit's own command. It packs all files in git, and flit's backend does not.
    FlitCommand,
}

/// A run of `cargo package --no-verify`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct CargoPackage {
    /// The directory of the crate.
    pub(crate) directory: Directory,
    /// Further arguments, such as `--exclude-lockfile`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) arguments: Vec<String>,
    /// The crates that the index must have, with their dependencies. Only cargo before 1.68 needs them, because it clones a whole index.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) indexed_crates: BTreeSet<String>,
}

/// A run of Maven.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct MavenPackage {
    /// The directory of the module.
    pub(crate) directory: Directory,
    /// The directory in which Maven starts.
    pub(crate) root: Directory,
    /// The options of the Java virtual machine.
    pub(crate) java_options: Vec<String>,
    /// The arguments of `mvn`.
    pub(crate) arguments: Vec<String>,
    /// Whether the lifecycle runs twice, as under the release plugin.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) twice: bool,
    /// The umask in octal, if it is not `022`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) umask: Option<String>,
}

/// A directory inside the source tree. The top is written as `.`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Directory(PathBuf);

impl Recipe {
    /// Returns a recipe that only makes its output.
    pub(crate) fn new(output: Output) -> Self {
        Self {
            version: VERSION,
            registry_as_of: RegistryDate::Release,
            from_upload: BTreeSet::new(),
            source: SourceLayout::default(),
            tools: ToolVersions::new(),
            env: Variables::new(),
            install: Vec::new(),
            build: Vec::new(),
            output,
        }
    }

    /// Prints the recipe as people write it.
    pub(crate) fn to_toml(&self) -> String {
        toml::to_string(self).expect("a recipe has only tables, lists and texts")
    }
}

impl RegistryDate {
    /// Returns the moment from which uploads are hidden. `None` hides none.
    pub(crate) fn cutoff(self, released_at: Option<Timestamp>) -> Option<Timestamp> {
        match self {
            Self::Release => released_at,
            Self::Today => None,
            Self::At(time) => Some(time),
        }
    }
}

impl fmt::Display for ToolName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl Install {
    /// Returns the package manager and the settings of an installation from an npm registry.
    pub(crate) fn of_node(&self) -> Option<(ToolName, &NodeInstall)> {
        match self {
            Self::Npm(step) => Some((ToolName::Npm, step)),
            Self::Pnpm(step) => Some((ToolName::Pnpm, step)),
            Self::Yarn(step) => Some((ToolName::Yarn, step)),
            Self::Bun(step) => Some((ToolName::Bun, step)),
            Self::Pip { .. } | Self::Go {} | Self::Cargo { .. } | Self::Jars { .. } => None,
        }
    }

    /// Returns the requirements that the step installs with pip.
    pub(crate) fn of_pip(&self) -> &[String] {
        if let Self::Pip { requirements } = self { requirements } else { &[] }
    }
}

impl Output {
    /// Returns the type of package that the step makes. An action has none.
    fn kind(&self) -> Option<PackageType> {
        match self {
            Self::NpmPack(_) | Self::PnpmPack(_) | Self::YarnPack(_) | Self::GitArchive {} => Some(PackageType::Npm),
            Self::Python(_) => Some(PackageType::Pypi),
            Self::Cargo(_) => Some(PackageType::Cargo),
            Self::Maven(_) | Self::Pom { .. } | Self::Jar { .. } => Some(PackageType::Maven),
            Self::ActionFiles {} => None,
        }
    }

    /// Returns the package manager and the settings of a step that packs an npm package.
    pub(crate) fn of_node(&self) -> Option<(ToolName, &NodePack)> {
        match self {
            Self::NpmPack(step) => Some((ToolName::Npm, step)),
            Self::PnpmPack(step) => Some((ToolName::Pnpm, step)),
            Self::YarnPack(step) => Some((ToolName::Yarn, step)),
            _ => None,
        }
    }
}

impl Command {
    /// Returns the command in one line.
    pub(crate) fn summary(&self) -> String {
        self.uses.clone().unwrap_or_else(|| self.run.trim().replace('\n', "; "))
    }
}

impl Route {
    /// Returns its name in a recipe and in a provenance.
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::ThroughSourceDistribution => "through-source-distribution",
            Self::IntoDist => "into-dist",
            Self::FlitCommand => "flit-command",
        }
    }
}

impl Directory {
    /// Wraps a path that a planner has found inside the tree.
    pub(crate) fn of(path: &Path) -> Self {
        Self(path.to_owned())
    }
}

impl Deref for Directory {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

impl TryFrom<String> for Directory {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parts: PathBuf = Path::new(&text).components().filter(|part| *part != Component::CurDir).collect();
        let is_inside = parts.components().all(|part| matches!(part, Component::Normal(_))) && !text.contains(char::is_control);
        is_inside.then_some(Self(parts)).ok_or_else(|| format!("{text:?} is not a directory below the top of the repository"))
    }
}

impl From<Directory> for String {
    fn from(Directory(path): Directory) -> Self {
        if path.as_os_str().is_empty() { ".".to_owned() } else { path.to_string_lossy().into_owned() }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
