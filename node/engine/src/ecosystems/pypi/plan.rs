//! Plans how to build a Python package: backend, versions of its tools, and times. Pure.
//!
//! The published file shows which tools are possible. Everything else comes from the source, and from the registry as it
//! was at the upload. Every setting that the source does not name becomes an [`Assist`].

mod age;
pub mod generator;
mod options;
mod scm;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr as _;

use pep440_rs::Version;
use pep508_rs::{Requirement, VerbatimUrl, VersionOrUrl};
use quorate_inspect::definition::{Field, Settings};
use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::git::repository::remote::Depth;
use quorate_inspect::registry::pypi::manifest::{BuildSystem, Manifest};
use quorate_inspect::source::LaidOut;
use quorate_proto::result::{Assist, SourceKind};
use quorate_proto::{Digest, Timestamp};

use crate::ecosystem::assist;
use crate::ecosystems::pypi::hints::Script;
use crate::ecosystems::pypi::image::Builder;
use crate::ecosystems::pypi::release::{Metadata, Names, Target};
use crate::environment::Python;
pub use generator::{Generator, Pin};

/// Limits for build requirements. All of them together must fit in one command line.
pub const REQUIREMENTS_MAX: usize = 128;
const REQUIREMENT_BYTES_MAX: usize = 1000;
/// Limits for a backend: length of its object path and of each folder, and the number of folders.
const BACKEND_BYTES_MAX: usize = 300;
const BACKEND_PATHS_MAX: usize = 16;

/// Everything that building one candidate needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildPlan {
    /// The interpreter. Its path is the same inside and outside of the sandbox.
    pub python: Python,
    /// The kind of file to build.
    pub target: Target,
    /// The way from the source to that file.
    pub route: Route,
    /// The folder of the package inside the source tree.
    pub folder: PathBuf,
    /// The backend and its requirements, each a valid PEP 508 text.
    pub build: BuildSystem,
    /// Fixed versions of build tools, as PEP 508 texts.
    pub constraints: Vec<String>,
    /// Registries are shown as they were before this time.
    pub cutoff: Option<Timestamp>,
    /// The value of `SOURCE_DATE_EPOCH`.
    pub epoch: i64,
    /// The `config_settings` for the backend's hooks.
    pub settings: BTreeMap<String, Vec<String>>,
    /// Additional environment variables.
    pub variables: BTreeMap<String, String>,
    /// Settings that the source does not name.
    pub assists: Vec<Assist>,
    /// The commit to check out in the tree, if it comes from a repository.
    pub head: Option<Head>,
    /// Names in the published file that the built file must take over.
    pub names: Names,
    /// Whether the build gets a setuptools that needs names which Python has removed.
    pub is_old: bool,
    /// The digest of the interpreter's files, if it was downloaded.
    pub python_digest: Option<Digest>,
    /// Commands of the release workflow that run before the build.
    pub scripts: Vec<Script>,
    /// Data files of the tree that are compressed before the build.
    pub compressed: Vec<PathBuf>,
    /// The image in which a compiled wheel is built.
    pub(super) builder: Option<Builder>,
}

/// The way from the source to the published kind of file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Builds it from the source.
    Direct,
    /// Builds a source distribution first, and the wheel from that. Common front ends do the same.
    ThroughSourceDistribution,
    /// Builds a source distribution into the folder `dist` of the source, like common front ends. setuptools may then list
    /// `dist` as a package.
    IntoDist,
    /// Builds a source distribution with flit's own command. It packs all files in git, and flit's backend does not.
    FlitCommand,
}

impl Route {
    /// Its name in provenance.
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::ThroughSourceDistribution => "through-source-distribution",
            Self::IntoDist => "into-dist",
            Self::FlitCommand => "flit-command",
        }
    }
}

/// Selects the versions of the build tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Toolchain {
    /// Versions that the published file names, from before the upload.
    AsPublished,
    /// Like `AsPublished`, but with the older setuptools at which the published metadata hints.
    OlderSetuptools,
    /// Versions from the release date of the tool that the published file names. A publisher with an old `wheel` usually had
    /// an old setuptools too.
    AsOfGenerator,
    /// Versions from before the upload. Those that the published file names are ignored.
    AsOfUpload,
    /// The newest versions. For packages whose tools do not run on this machine's Python.
    Newest,
    /// The newest versions, because somebody ordered that.
    Ordered,
    /// Like `AsPublished`, with all variables and commands of the release workflow.
    OfWorkflow,
    /// Like `OfWorkflow`, and with the workflow's version of Python.
    OfWorkflowWithPython,
}

/// One way to build the package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The way from the source to the file.
    pub route: Route,
    /// The versions of the build tools.
    pub toolchain: Toolchain,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let toolchain = match self.toolchain {
            Toolchain::AsPublished => "as-published",
            Toolchain::OlderSetuptools => "older-setuptools",
            Toolchain::AsOfGenerator => "as-of-generator",
            Toolchain::AsOfUpload => "as-of-upload",
            Toolchain::Newest => "newest",
            Toolchain::Ordered => "ordered-newest",
            Toolchain::OfWorkflow => "of-workflow",
            Toolchain::OfWorkflowWithPython => "of-workflow-with-python",
        };
        write!(f, "route={} tools={toolchain}", self.route.name())
    }
}

/// Input for a plan.
#[derive(Clone, Copy, Debug)]
pub struct Basis<'a> {
    /// Facts from the published file.
    pub facts: &'a Metadata,
    /// The kind of file to build.
    pub target: Target,
    /// The published file's name.
    pub file: &'a str,
    /// The package's normalised name.
    pub package: &'a str,
    /// The version, as the package URL spells it.
    pub version: &'a str,
    /// When the published file was uploaded.
    pub uploaded_at: Option<Timestamp>,
    /// Values from a reviewed build definition.
    pub settings: &'a Settings,
    /// The moment just after the release of the tool that wrote the published file, if known.
    pub generator_until: Option<Timestamp>,
    /// The kind of the source.
    pub source_kind: SourceKind,
    /// The unpacked source.
    pub laid_out: &'a LaidOut<Manifest>,
    /// The interpreter.
    pub python: &'a Python,
    /// The source's commit and tag, if it comes from a repository.
    pub head: Option<&'a Head>,
}

/// Reasons why a source cannot be planned for.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// A build requirement that is not valid.
    #[error("build requirement {text:?} is not valid")]
    Requirement {
        /// The text.
        text: String,
    },
    /// A build requirement that is an address. Only registries can be reached.
    #[error("build requirement {text:?} is an address, and only packages from a registry can be installed")]
    AddressedRequirement {
        /// The text.
        text: String,
    },
    /// Too many build requirements.
    #[error("the source has {got} build requirements; the limit is {REQUIREMENTS_MAX}")]
    Requirements {
        /// The number of requirements.
        got: usize,
    },
    /// A backend that runs cargo.
    #[error("the build needs Rust and the project's crates, which this node does not give to Python builds")]
    Rust,
    /// A backend that is not a Python object path, or that has invalid folders.
    #[error("build backend {text:?} is not valid")]
    Backend {
        /// The text.
        text: String,
    },
}

/// Plans one attempt.
pub fn plan(basis: &Basis<'_>, attempt: Attempt) -> Result<BuildPlan, PlanError> {
    let mut assists = Vec::new();
    let generator = basis.facts.generator.as_deref().and_then(Generator::parse);
    let build = match attempt.route {
        Route::FlitCommand => flit_command(&mut assists),
        Route::Direct | Route::IntoDist | Route::ThroughSourceDistribution => build_system(basis, generator.as_ref(), &mut assists),
    };
    let mut build = checked(build)?;
    // A backend that builds itself runs from the source, so its version cannot be fixed.
    let runs_from_source = !build.backend_path.is_empty();
    let self_built = |pin: &Pin| pin.project == basis.package && runs_from_source;
    let setuptools = match attempt.toolchain {
        Toolchain::OlderSetuptools => basis.facts.setuptools_hint,
        _ => basis.facts.setuptools.as_deref(),
    };
    let pins = generator
        .filter(|_| !matches!(attempt.toolchain, Toolchain::AsOfUpload | Toolchain::Newest | Toolchain::Ordered))
        .map(|generator| generator.pins(setuptools))
        .unwrap_or_default();
    let cutoff = match attempt.toolchain {
        Toolchain::AsOfGenerator => basis.uploaded_at.min(basis.generator_until.or(basis.uploaded_at)),
        Toolchain::Newest | Toolchain::Ordered => None,
        _ => basis.uploaded_at,
    };
    let (cutoff, is_old) = age::runnable(cutoff, &mut build, &mut assists);
    if attempt.toolchain == Toolchain::Newest && basis.uploaded_at.is_some() {
        assists.push(assist("newest-build-tools", "today's", "the build tools from before the upload do not run on this machine's Python"));
    }
    if attempt.route == Route::IntoDist {
        let reason = "the published metadata lists this folder as a package; setuptools does that if the folder exists before the build";
        assists.push(assist("dist-folder", "dist", reason));
    }
    let epoch = match basis.settings.get(&Field::Epoch).and_then(|text| text.parse().ok()) {
        Some(epoch) => epoch,
        None => epoch(basis, &mut assists),
    };
    let settings = options::settings(basis, &build, &mut assists);
    Ok(BuildPlan {
        python: basis.python.clone(),
        target: basis.target,
        route: attempt.route,
        folder: basis.laid_out.folder.clone(),
        constraints: pins
            .iter()
            .filter(|pin| !self_built(pin) && !basis.settings.contains_key(&Field::Tool(pin.project.clone())))
            .map(ToString::to_string)
            .chain(tools_set(basis.settings))
            .map(|pin| checked_requirement(&pin))
            .collect::<Result<_, _>>()?,
        build,
        cutoff,
        epoch,
        settings,
        variables: scm::variables(basis, &mut assists).into_iter().chain(variables_set(basis.settings)).collect(),
        assists,
        head: basis.head.map(|head| Head { depth: depth(basis), ..head.clone() }),
        names: basis.facts.names.checked(basis.package, basis.version),
        is_old,
        python_digest: None,
        scripts: Vec::new(),
        compressed: Vec::new(),
        builder: None,
    })
}

impl BuildPlan {
    /// The settings that a build definition could have set to the same values.
    pub fn inferred(&self) -> Settings {
        let pins = self.constraints.iter().filter_map(|text| text.split_once("=="));
        let tools = pins.map(|(name, version)| (Field::Tool(name.trim().to_owned()), version.trim().to_owned()));
        let variables = self.variables.iter().map(|(name, value)| (Field::Variable(name.clone()), value.clone()));
        tools.chain(variables).chain([(Field::Epoch, self.epoch.to_string())]).collect()
    }
}

fn tools_set(settings: &Settings) -> impl Iterator<Item = String> + '_ {
    settings.iter().filter_map(|(field, version)| match field {
        Field::Tool(name) => Some(format!("{name}=={version}")),
        _ => None,
    })
}

fn variables_set(settings: &Settings) -> impl Iterator<Item = (String, String)> + '_ {
    settings.iter().filter_map(|(field, value)| match field {
        Field::Variable(name) => Some((name.clone(), value.clone())),
        _ => None,
    })
}

/// Parses a requirement; `None` if it is not valid.
pub fn requirement(text: &str) -> Option<Requirement<VerbatimUrl>> {
    // The parser recurses on markers and cuts text by characters instead of bytes. Long or non-ASCII text could crash it.
    let is_plain = text.len() <= REQUIREMENT_BYTES_MAX && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    Requirement::from_str(Some(text).filter(|text| is_plain && has_whole_names(text))?).ok()
}

/// Whether names and extras end in a letter or digit. The parser panics if they do not.
fn has_whole_names(text: &str) -> bool {
    let is_part = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    let rest = text.trim_start().trim_start_matches(is_part);
    let name = text.trim_start().strip_suffix(rest).unwrap_or_default();
    let extras = rest.trim_start().strip_prefix('[').map_or("", |rest| rest.split(']').next().unwrap_or_default());
    let words = extras.split(|c: char| c == ',' || c.is_whitespace());
    words.chain([name]).all(|word| !word.ends_with(['.', '-', '_']))
}

/// The source's own build system, unless another backend clearly made the published file.
fn build_system(basis: &Basis<'_>, generator: Option<&Generator>, assists: &mut Vec<Assist>) -> BuildSystem {
    let own = basis.laid_out.manifest.build.clone();
    let Some((generator, backend)) = generator.and_then(|generator| Some((generator, generator.backend()?))) else { return own };
    let names: Vec<_> = own.requires.iter().filter_map(|text| requirement(text)).map(|requirement| requirement.name.to_string()).collect();
    let is_itself = generator.project == basis.package && !own.backend_path.is_empty();
    // A backend that runs from its own source may not know its version, and writes one with a local part.
    let is_other = basis.version.parse().is_ok_and(|version: Version| version != generator.version) && !generator.version.is_local();
    if is_itself && is_other {
        return external(generator, backend, "another version of this backend made the published file, not the one in the source", assists);
    }
    let is_own = names.contains(&generator.project) || !own.backend_path.is_empty() || own.backend == backend;
    // Other backends may wrap the one that the file names. Only setuptools certainly does not.
    if is_own || !own.backend.starts_with("setuptools.") {
        return own;
    }
    external(generator, backend, "the published file names another tool than the source's build system", assists)
}

fn flit_command(assists: &mut Vec<Assist>) -> BuildSystem {
    let reason = "the published file has files from git that the source's backend does not pack";
    assists.push(assist("build-backend", FLIT_COMMAND, reason));
    BuildSystem { requires: vec!["flit".to_owned()], backend: FLIT_COMMAND.to_owned(), backend_path: Vec::new() }
}

/// The module of flit's command. It takes the place of a backend, but has no hooks.
pub const FLIT_COMMAND: &str = "flit.sdist";

fn external(generator: &Generator, backend: &str, reason: &str, assists: &mut Vec<Assist>) -> BuildSystem {
    assists.push(assist("build-backend", backend, reason));
    BuildSystem { requires: vec![generator.project.clone()], backend: backend.to_owned(), backend_path: Vec::new() }
}

fn checked(build: BuildSystem) -> Result<BuildSystem, PlanError> {
    let is_short = |text: &str| (1..=BACKEND_BYTES_MAX).contains(&text.len());
    let is_object = is_short(&build.backend) && build.backend.chars().all(|c| c.is_alphanumeric() || "_.:".contains(c));
    let is_path = |text: &String| is_short(text) && !text.contains(char::is_control);
    if !is_object || build.backend_path.len() > BACKEND_PATHS_MAX || !build.backend_path.iter().all(is_path) {
        return Err(PlanError::Backend { text: build.backend.chars().take(200).collect() });
    }
    if build.requires.len() > REQUIREMENTS_MAX {
        return Err(PlanError::Requirements { got: build.requires.len() });
    }
    if build.backend == "maturin" {
        return Err(PlanError::Rust);
    }
    let requires = build.requires.iter().map(|text| checked_requirement(text)).collect::<Result<_, _>>()?;
    Ok(BuildSystem { requires, ..build })
}

/// Parses a requirement and writes it in its standard form. Other text is refused, because pip could read it as an option.
pub fn checked_requirement(text: &str) -> Result<String, PlanError> {
    let parsed = requirement(text).ok_or_else(|| PlanError::Requirement { text: text.chars().take(200).collect() })?;
    if matches!(parsed.version_or_url, Some(VersionOrUrl::Url(_))) {
        return Err(PlanError::AddressedRequirement { text: text.chars().take(200).collect() });
    }
    Ok(parsed.to_string())
}

/// Chooses `SOURCE_DATE_EPOCH`: the single time in the published file, else the source's time, else the upload time.
fn epoch(basis: &Basis<'_>, assists: &mut Vec<Assist>) -> i64 {
    let own = basis.laid_out.time;
    if let Some(time) = basis.facts.uniform_time {
        let is_default = basis.facts.generator.as_deref().and_then(Generator::parse).and_then(|g| g.default_time()) == Some(time);
        if own != Some(time) && !is_default {
            assists.push(assist("source-date-epoch", &time.to_string(), "all members of the published file have this time"));
        }
        return time;
    }
    own.or_else(|| basis.uploaded_at.map(Timestamp::unix_seconds)).unwrap_or(ZIP_BEGIN).max(ZIP_BEGIN)
}

/// 1980-01-01, the earliest time that a zip file can store.
const ZIP_BEGIN: i64 = 315_532_800;

/// How much git history the build needs. pbr writes a change log and a list of authors from it.
fn depth(basis: &Basis<'_>) -> Depth {
    if uses(basis, &[PBR]) { Depth::History } else { Depth::Tips }
}

fn uses(basis: &Basis<'_>, words: &[&str]) -> bool {
    words.iter().any(|word| basis.laid_out.manifest.text.contains(word))
}

/// A backend that reads version, authors and changes from git.
const PBR: &str = "pbr";

#[cfg(test)]
mod tests;
