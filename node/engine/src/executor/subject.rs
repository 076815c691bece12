//! Everything that the executor learns about the release that a recipe rebuilds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_inspect::registry::pypi::release::Names;
use quorate_inspect::source::Candidate;
use quorate_proto::result::{Assist, Phase};
use quorate_proto::{FileName, Timestamp};
use quorate_rules::packaging::maven::pom::Coordinates;
use serde::Serialize;

use super::proxies;
use super::toolchains::cargo::Cargo;
use crate::build_dir::Failure;
use crate::ecosystem::assist;
use crate::environment::Python;
use crate::recipe::{EPOCH_VARIABLE, FromUpload, Output, Recipe, RegistryDate, Variables, WrittenRecipe};

/// The answer of a planner.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) recipe: Recipe,
    /// The reasons for everything in the recipe that the source does not state.
    pub(crate) assists: Vec<Assist>,
    /// The values of the upload that a recipe for this release can take.
    pub(crate) upload: Vec<Taken>,
}

/// The release that a recipe rebuilds.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) candidate: Candidate,
    /// The name of the published file.
    pub(crate) file: FileName,
    /// When the release's first file was uploaded.
    pub(crate) released_at: Option<Timestamp>,
    pub(crate) registry: OwnRegistry,
    /// The values of the upload that the recipe takes.
    pub(crate) upload: Vec<Taken>,
    /// The name under which the build shares its commands with other packages of the commit. `None` if there are none.
    pub(crate) shared_as: Option<String>,
    /// The Python of the build image, if the build runs in one.
    pub(crate) python_of_image: Option<Python>,
    /// The cargo for which the recipe was planned.
    pub(crate) cargo: Option<Cargo>,
}

/// The registry of the release, with what it must hide from the build. A build that could download the release would prove nothing.
#[derive(Debug)]
pub(crate) enum OwnRegistry {
    Npm(quorate_registries::npm::registry::Registry, proxies::npm::Withheld),
    Pypi(Vec<quorate_inspect::registry::pypi::index::Registry>, proxies::python::Withheld),
    Cargo(std::sync::Arc<quorate_registries::cargo::index::Registry>, proxies::cargo::Withheld),
    Maven(quorate_inspect::registry::maven::repository::Repository, proxies::maven::Withheld),
    /// An action is in no registry.
    None,
}

/// A value from the upload, with the assists that a result has if the build takes it.
#[derive(Clone, Debug)]
pub(crate) struct Taken {
    pub(crate) value: UploadValue,
    pub(crate) assists: Vec<Assist>,
}

/// Everything that a build can take from the upload. A planner checks each value against the source before it offers it.
#[derive(Clone, Debug)]
pub(crate) enum UploadValue {
    /// The version, for a source that has only a placeholder.
    Version(String),
    /// The files in which that version takes the place of the source's `placeholder` after the build.
    StampedFiles {
        placeholder: String,
        names: Vec<String>,
    },
    /// The number of newlines that end the manifest. Release tools add or remove one when they write the version.
    FinalNewlines(usize),
    /// The variables that tell a Python build its version and its branch.
    VersionVariables(Variables),
    /// The commit that the package names.
    Commit {
        id: String,
        is_dirty: bool,
    },
    /// The value of `SOURCE_DATE_EPOCH`. In the build of an npm package, it also sets the clock of Node.js.
    Time(i64),
    FileList(FileList),
    /// The files that were published as they are committed, relative to the package. They are packed so, whatever the commands do.
    UnchangedFiles(Vec<String>),
    /// No file was published as executable.
    PlainModes,
    /// The POM was published with other line endings than it is committed with.
    OtherLineEndings,
    /// The workspace's licence files that were published with the package.
    Licences(Vec<PathBuf>),
    PackageJsonEdits(PackageJsonEdits),
    /// The new text of each `Cargo.toml`, by its directory.
    CargoManifests(BTreeMap<PathBuf, String>),
    /// The published `package.json`. It only tells whether pnpm has packed the same requirements in another order.
    DependencyOrder(Vec<u8>),
    /// The name of the published archive's top folder.
    TopFolder(String),
    /// The directory in which the publisher's cargo has unpacked crates. Commands get it as `QUORATE_CRATES`.
    CratesFolder(String),
    /// The spellings in the names of a Python package's members.
    PythonNames(Names),
    /// The data files of the tree that were published compressed.
    CompressedData(Vec<PathBuf>),
    /// The published `Cargo.lock` and its directory. cargo checks every line of it.
    LockFile(PathBuf, Vec<u8>),
    /// The release whose POM names the dependencies.
    Dependencies(Coordinates),
    JarMetadata(JarMetadata),
    /// The documents of the tree that were published in a jar, by their names there.
    JarDocuments(BTreeMap<String, PathBuf>),
}

/// The parts of a published jar that only describe it.
#[derive(Clone, Debug, Default)]
pub(crate) struct JarMetadata {
    /// The contents of its manifest and of Maven's properties, by their names.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// Its entries for directories, each with a final slash.
    pub(crate) directories: BTreeSet<String>,
    /// The member that has the extra field with which some tools mark a jar.
    pub(crate) marked: Option<String>,
}

/// The names of the published files. They choose among the directories that a build has made, and can start a command of the recipe.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileList {
    /// The name of the package.
    pub(crate) package: String,
    pub(crate) all: Vec<String>,
    /// Those that the source lacks.
    pub(crate) missing: Vec<String>,
}

/// Changes to the text of a `package.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PackageJsonEdits {
    /// Texts to replace, each with its new text.
    pub(crate) replaced: Vec<[String; 2]>,
    /// Fields to leave out.
    pub(crate) left_out: Vec<String>,
    /// The built folder that gets the manifest, below the package's own. Empty for the package's own.
    pub(crate) folder: String,
}

/// Returns the first value of the subject's upload that matches a pattern, as the given expression.
macro_rules! from_upload {
    ($subject:expr, $pattern:pat => $result:expr) => {
        $subject.upload.iter().find_map(|taken| if let $pattern = &taken.value { Some($result) } else { None })
    };
}
pub(crate) use from_upload;

impl Plan {
    /// Returns a plan whose recipe takes all of these values.
    pub(crate) fn new(recipe: Recipe, assists: Vec<Assist>, upload: Vec<Taken>) -> Self {
        let mut plan = Self { recipe, assists, upload: Vec::new() };
        for taken in upload {
            plan.take(taken);
        }
        plan
    }

    pub(crate) fn take(&mut self, taken: Taken) {
        self.recipe.from_upload.insert(taken.value.kind());
        self.upload.push(taken);
    }

    /// Lets a written recipe replace the parts of the inferred one that it has.
    pub(crate) fn following(self, written: Option<&WrittenRecipe>) -> Result<Self, Failure> {
        let Some(written) = written else { return Ok(self) };
        let recipe =
            written.over(self.recipe).map_err(|reason| Failure::found(Phase::Plan, format!("the recipe does not fit: {reason}")))?;
        let mut assists = self.assists;
        let reason = "the recipe does not ask for the registry of the release's day";
        assists
            .extend((recipe.registry_as_of != RegistryDate::Release).then(|| assist("newest-build-tools", "as the recipe says", reason)));
        let mut upload = self.upload;
        upload.retain(|taken| !(matches!(taken.value, UploadValue::Time(_)) && recipe.env.contains_key(EPOCH_VARIABLE)));
        Ok(Self { recipe, assists, upload })
    }
}

impl Subject {
    pub(crate) fn new(candidate: &Candidate, file: &FileName, released_at: Option<Timestamp>, registry: OwnRegistry) -> Self {
        let (candidate, file) = (candidate.clone(), file.clone());
        Self { candidate, file, released_at, registry, upload: Vec::new(), shared_as: None, python_of_image: None, cargo: None }
    }

    /// Returns the variables from the upload, and those of the recipe.
    pub(super) fn variables(&self, recipe: &Recipe) -> Variables {
        let mut variables = from_upload!(self, UploadValue::VersionVariables(all) => all.clone()).unwrap_or_default();
        let of_commit = self.candidate.time.filter(|_| matches!(recipe.output, Output::Python(_)));
        let time = from_upload!(self, UploadValue::Time(time) => *time).or(of_commit);
        variables.extend(time.map(|time| (EPOCH_VARIABLE.to_owned(), time.to_string())));
        variables.extend(from_upload!(self, UploadValue::CratesFolder(folder) => ("QUORATE_CRATES".to_owned(), folder.clone())));
        variables.extend(recipe.env.clone());
        variables
    }
}

impl OwnRegistry {
    pub(super) fn npm_url(&self) -> Option<&str> {
        if let Self::Npm(registry, _) = self { Some(registry.base().as_str()) } else { None }
    }
}

impl UploadValue {
    /// Returns the name under which a recipe allows the value.
    pub(crate) fn kind(&self) -> FromUpload {
        match self {
            Self::Version(_) | Self::StampedFiles { .. } | Self::FinalNewlines(_) | Self::VersionVariables(_) => FromUpload::Version,
            Self::Commit { .. } => FromUpload::Commit,
            Self::Time(_) => FromUpload::Time,
            Self::FileList(_) => FromUpload::FileList,
            Self::UnchangedFiles(_) => FromUpload::UnchangedFiles,
            Self::PlainModes => FromUpload::FileModes,
            Self::OtherLineEndings => FromUpload::LineEndings,
            Self::Licences(_) | Self::JarDocuments(_) => FromUpload::Licences,
            Self::PackageJsonEdits(_) | Self::CargoManifests(_) => FromUpload::ManifestEdits,
            Self::DependencyOrder(_) => FromUpload::DependencyOrder,
            Self::TopFolder(_) | Self::CratesFolder(_) | Self::PythonNames(_) => FromUpload::Names,
            Self::CompressedData(_) => FromUpload::CompressedData,
            Self::LockFile(..) => FromUpload::LockFile,
            Self::Dependencies(_) => FromUpload::Dependencies,
            Self::JarMetadata(_) => FromUpload::JarMetadata,
        }
    }

    pub(crate) fn with(self, assists: impl IntoIterator<Item = Assist>) -> Taken {
        Taken { value: self, assists: assists.into_iter().collect() }
    }
}
