//! Plans how to build a Python package: backend, versions of its tools, and times. Pure.
//!
//! The published file shows which tools are possible. Everything else comes from the source, and from the registry as it
//! was at the upload. Every setting that the source does not name becomes an [`Assist`].

mod age;
pub mod generator;
mod options;
mod scm;

use std::fmt;

use pep440_rs::Version;
use quorate_inspect::definition::{Field, Settings};
use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::registry::pypi::manifest::{BuildSystem, Manifest};
use quorate_inspect::source::LaidOut;
use quorate_proto::Timestamp;
use quorate_proto::result::{Assist, SourceKind};

use crate::ecosystem::assist;
use crate::ecosystems::pypi::release::{Metadata, Target};
pub use crate::executor::python::requirement::{PlanError, REQUIREMENTS_MAX, checked_requirement, requirement};
use crate::executor::subject::{Plan, Taken, UploadValue};
pub use crate::recipe::Route;
use crate::recipe::{Directory, Git, Output, PythonBuild, Recipe, RegistryDate, ToolName};
pub use generator::{Generator, Pin};

/// Limits for a backend: length of its object path and of each folder, and the number of folders.
const BACKEND_BYTES_MAX: usize = 300;
const BACKEND_PATHS_MAX: usize = 16;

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
    /// The version of Python, such as `3.12`.
    pub python: &'a str,
    /// The source's commit and tag, if it comes from a repository.
    pub head: Option<&'a Head>,
}

/// Plans one attempt.
pub(crate) fn plan(basis: &Basis<'_>, attempt: Attempt) -> Result<Plan, PlanError> {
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
        .map_or_default(|generator| generator.pins(setuptools));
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
    let is_free = |pin: &&Pin| !self_built(pin) && !basis.settings.contains_key(&Field::Tool(pin.project.clone()));
    let constraints = pins.iter().filter(is_free).map(ToString::to_string).chain(tools_set(basis.settings));
    let mut recipe = Recipe::new(Output::Python(PythonBuild {
        directory: Directory::of(&basis.laid_out.folder),
        constraints: constraints.map(|pin| checked_requirement(&pin)).collect::<Result<_, _>>()?,
        settings: options::settings(basis, &build, &mut assists),
        backend: build.backend,
        backend_path: build.backend_path,
        requires: build.requires,
        route: attempt.route,
        old_setuptools: is_old,
    }));
    recipe.registry_as_of = match cutoff {
        _ if cutoff == basis.uploaded_at => RegistryDate::Release,
        Some(time) => RegistryDate::At(time),
        None => RegistryDate::Today,
    };
    // pbr writes a change log and a list of authors from the history.
    recipe.source.git = if uses(basis, &[PBR]) { Git::History } else { Git::Commit };
    recipe.tools.insert(ToolName::Python, basis.python.to_owned());
    recipe.env.extend(variables_set(basis.settings));
    Ok(Plan::new(recipe, assists, values_of_upload(basis)))
}

/// Returns the time, the version and the names that the build takes from the upload.
fn values_of_upload(basis: &Basis<'_>) -> Vec<Taken> {
    let (mut of_time, mut of_version) = (Vec::new(), Vec::new());
    let defined = basis.settings.get(&Field::Epoch).and_then(|text| text.parse().ok());
    let time = UploadValue::Time(defined.unwrap_or_else(|| epoch(basis, &mut of_time))).with(of_time);
    let variables = Some(scm::variables(basis, &mut of_version)).filter(|variables| !variables.is_empty());
    let version = variables.map(|variables| UploadValue::VersionVariables(variables).with(of_version));
    let names = UploadValue::PythonNames(basis.facts.names.checked(basis.package, basis.version)).with([]);
    [time, names].into_iter().chain(version).collect()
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

fn uses(basis: &Basis<'_>, words: &[&str]) -> bool {
    words.iter().any(|word| basis.laid_out.manifest.text.contains(word))
}

/// A backend that reads version, authors and changes from git.
const PBR: &str = "pbr";

#[cfg(test)]
mod tests;
