//! The trait that a package ecosystem implements, and the values that it exchanges with the pipeline.
//!
//! The pipeline decides what to try next and what a finding says. An ecosystem knows its registry, its archive format and
//! its build tools. No ecosystem knows another one. `docs/ARCHITECTURE.md` says how to add one.

mod accounted;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_inspect::Services;
use quorate_inspect::definition::{self, Definitions, Settings};
use quorate_inspect::git::GitAccess;
use quorate_inspect::git::Wanted;
use quorate_inspect::registry::{Artifact, PackageRegistry};
pub use quorate_inspect::registry::{JUST_LISTED, ListError, Listed};
use quorate_inspect::release::Release;
use quorate_inspect::services::go_proxy;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::result::{Assist, NotAttemptedReason, Outcome, Phase, Tool};
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Cache;
use quorate_registries::{Download, Http, RegistryError};
use quorate_rules::contents::Contents;
use quorate_rules::differences::DifferenceWeight;
pub use quorate_rules::releases::NameAge;
use serde_json::{Map, Value};

use crate::build_dir::{BuildDir, BuildError, Cause, Failure, Tools};
use crate::debian_archive::address::ArchiveSettings;
use crate::debian_archive::debian::Debian;
use crate::environment::ImageRule;
use crate::fetch::Inputs;
use crate::finding::Finding;
use crate::rebuild::Built;
use crate::recipe::WrittenRecipe;
use crate::sandbox::{Limits, Sandbox};
use crate::toolchain::download::{self, DownloadError, Downloads};
use crate::toolchain::{Kind, Toolchain};
pub use accounted::Accounted;

/// Services and settings for every ecosystem. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Context {
    /// The HTTP client.
    pub http: Http,
    /// The cache for downloads.
    pub cache: Cache,
    /// Access to repositories.
    pub git: GitAccess,
    /// Debian's archive, if it may be used as a place for sources.
    pub debian: Option<Debian>,
    /// Configured registries, by package URL type. For other types, the machine's package client names one.
    pub registries: BTreeMap<String, String>,
    /// Settings for Debian's archive besides its address.
    pub deb: ArchiveSettings,
    /// The build tools that may be downloaded or built.
    pub toolchains: ToolchainUse,
    /// Longest wait for a missing toolchain, before the nearest version is used. `None` does not wait, and
    /// records the missing version.
    pub toolchain_wait: Option<Duration>,
    /// The Python interpreter for builds: a path or a command.
    pub python: PathBuf,
    /// The publishers' build images, for compiled wheels.
    pub images: Vec<ImageRule>,
    /// The folder for running builds.
    pub work_dir: PathBuf,
    /// Reviewed definitions.
    pub definitions: Definitions,
    /// The sandbox.
    pub sandbox: Sandbox,
    /// Resource limits of one build command.
    pub limits: Limits,
    /// Paths at which decoys replace the node's secrets.
    pub decoys: Vec<PathBuf>,
}

/// The former name of [`Context`].
pub use Context as Facilities;

impl Context {
    /// Makes an empty build directory.
    pub(crate) fn build_dir(&self, limits: Limits) -> std::io::Result<BuildDir> {
        BuildDir::new(&self.work_dir, Tools { sandbox: self.sandbox.clone(), limits, decoys: self.decoys.clone() })
    }

    /// The source of cargo, Go, Java and Python.
    pub fn downloads(&self) -> Downloads {
        Downloads::new(self.http.clone(), self.cache.clone(), self.registries.get(download::REGISTRY).cloned())
    }

    /// Gets cargo, Go, Java or Python in a version such as `3.12` or `1.23.12`.
    ///
    /// `None` if the channel lacks the version, or the node uses only installed tools. A channel that fails is an error that
    /// says nothing about the release.
    pub async fn toolchain(&self, kind: Kind, version: &str) -> Result<Option<Toolchain>, BuildError> {
        self.downloaded(self.downloads().get(kind, version)).await
    }

    /// Runs a `download`, unless the node uses only installed tools. Returns `None` also if the channel lacks the toolchain.
    pub(crate) async fn downloaded(
        &self,
        download: impl Future<Output = Result<Toolchain, DownloadError>>,
    ) -> Result<Option<Toolchain>, BuildError> {
        if self.toolchains == ToolchainUse::Machine {
            return Ok(None);
        }
        match download.await {
            Ok(toolchain) => Ok(Some(toolchain)),
            Err(DownloadError::NotOffered { .. }) => Ok(None),
            Err(error) => Err(BuildError::Registry(crate::proxy::describe(&error))),
        }
    }

    /// Searches repositories for the source. Tries first the commit that the publisher has attested.
    pub async fn in_git(
        &self,
        wanted: Wanted<'_>,
        attestation: Option<&Attestation>,
        later: impl Future<Output = Vec<String>>,
    ) -> Result<Vec<Candidate>, ResolveError> {
        self.services().in_git(wanted, attestation, later).await
    }

    /// The configured proxy of Go modules, under either of its names.
    pub(crate) fn go_proxy(&self) -> Option<&str> {
        go_proxy(&self.registries)
    }

    /// The part of these settings that a source comparison needs.
    pub(crate) fn services(&self) -> Services {
        Services {
            http: self.http.clone(),
            cache: self.cache.clone(),
            git: self.git.clone(),
            registries: self.registries.clone(),
            python: self.python.clone(),
        }
    }
}

/// The build tools that may be used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ToolchainUse {
    /// The exact version that made the artifact, if it can be downloaded or built.
    #[default]
    Exact,
    /// Only the tools that are installed on this machine.
    Machine,
}

/// An attempt to build a candidate, with its outcome.
#[derive(Clone, Debug)]
pub struct Tried<A> {
    /// The attempt.
    pub attempt: A,
    /// The outcome.
    pub outcome: Outcome,
    /// The cause that ended the build, if it gave no file.
    pub cause: Option<Cause>,
    /// Whether the build fetched no tools.
    pub is_toolless: bool,
}

/// A plan as the provenance describes it.
#[derive(Clone, Debug, Default)]
pub struct Described {
    /// A short description for people.
    pub words: String,
    /// The plan as parameters.
    pub parameters: Map<String, Value>,
    /// Settings that the source does not state and the build needs.
    pub assists: Vec<Assist>,
    /// Values that a definition could replace: times, tool versions and variables.
    pub settings: Settings,
    /// Tools that were not fetched for this build: the machine's own, and cached toolchains.
    pub tools: Vec<Tool>,
}

/// When the build directory contains all inputs. Files that appear later were made by the build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Given {
    /// After the source was unpacked. Code of the source runs while its requirements are fetched.
    LaidOut,
    /// After everything was fetched. Fetching unpacks or completes the source.
    Fetched,
}

/// One kind of package, such as npm packages.
pub trait Ecosystem: Sync {
    /// Details from the registry's page.
    type Listing: Send + Sync;
    /// Facts about the original build, from the published bytes and the page.
    type Facts: Send + Sync;
    /// Facts about the package, from the manifests of its source tree.
    type Manifest: Send + Sync;
    /// One way to build a candidate. Signed provenance contains its text: `docs/spec/statements.md` lists the words.
    type Attempt: Clone + Display + Send + Sync;
    /// One way to build, with all details.
    type Plan: Send + Sync;

    /// The build type of the provenance. It tells readers how to interpret the parameters.
    const BUILD_TYPE: &'static str;
    /// Places to look for sources, the most trustworthy first.
    const FALLBACK_ORDER: &'static [SourceTier] = Self::LADDER;
    /// The former name of [`Self::FALLBACK_ORDER`]. An ecosystem must define one of the two.
    const LADDER: &'static [SourceTier] = Self::FALLBACK_ORDER;
    /// When the build directory contains all inputs.
    const GIVEN: Given;

    /// Chooses the published file from the registry's page. Does not download it.
    fn list(&self, package: &Purl, file: Option<&FileName>) -> impl Future<Output = Result<Listed<Self::Listing>, ListError>> + Send;

    /// The package URL for results. It must be the same however the file was asked for, because votes on other names do not
    /// count together.
    fn named(&self, package: &Purl, _listed: &Listed<Self::Listing>) -> Purl {
        package.clone()
    }

    /// Downloads the published file, and checks it against every checksum on the page. A file with these checksums in the
    /// cache is used instead.
    fn download(&self, listed: &Listed<Self::Listing>, limit: u64) -> impl Future<Output = Result<Download, RegistryError>> + Send;

    /// Reads facts from the published bytes. For an unreadable file it returns defaults: the build still runs, and the
    /// comparison reports what is wrong with the file.
    fn facts(&self, listed: Listed<Self::Listing>, download: &Download) -> impl Future<Output = Self::Facts> + Send;

    /// Why the node does not rebuild the file, if only the facts show that.
    fn refusal(&self, _facts: &Self::Facts) -> Option<NotAttemptedReason> {
        None
    }

    /// The publisher's attestations of the file, if the registry has any.
    fn attestation<'a>(&self, _facts: &'a Self::Facts) -> Option<&'a Attestation> {
        None
    }

    /// Finds the candidates of one tier, best first.
    fn candidates(
        &self,
        tier: SourceTier,
        release: &Release<Self::Facts>,
    ) -> impl Future<Output = Result<Vec<Candidate>, ResolveError>> + Send;

    /// Finds the package in a candidate's tree. Rejects a tree of another package or version. Reads only a few small
    /// files.
    fn find(&self, release: &Release<Self::Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Self::Manifest), ResolveError>;

    /// Chooses the next attempt for a candidate. `None` ends the attempts.
    fn next_attempt(&self, tried: &[Tried<Self::Attempt>], release: &Release<Self::Facts>, candidate: &Candidate) -> Option<Self::Attempt>;

    /// An attempt that the source itself suggests after those in `tried`, which may be none. It goes before [`Self::next_attempt`].
    fn hinted_attempt(&self, _tried: &[Tried<Self::Attempt>], _: &Release<Self::Facts>, _: &Self::Manifest) -> Option<Self::Attempt> {
        None
    }

    /// The attempts that come first for a release if they have matched the previous one. Each is as faithful as the usual first one.
    fn reusable_attempts(&self) -> Vec<Self::Attempt> {
        Vec::new()
    }

    /// Names what the attempts for one source have left open, if the closest file differs.
    fn left_open(&self, _tried: &[Tried<Self::Attempt>]) -> Option<Assist> {
        None
    }

    /// Plans one attempt. Downloads or builds toolchains if it needs them.
    fn plan(
        &self,
        release: &Release<Self::Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Self::Manifest>,
        attempt: &Self::Attempt,
    ) -> impl Future<Output = Result<Self::Plan, BuildError>> + Send;

    /// Like [`Self::plan`], but a `written` recipe replaces parts of the inferred one. An ecosystem that plans no recipes never gets one.
    fn plan_with(
        &self,
        release: &Release<Self::Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Self::Manifest>,
        attempt: &Self::Attempt,
        _written: Option<&WrittenRecipe>,
    ) -> impl Future<Output = Result<Self::Plan, BuildError>> + Send {
        self.plan(release, candidate, laid_out, attempt)
    }

    /// Describes a plan for the provenance.
    fn describe(&self, plan: &Self::Plan) -> Described;

    /// Writes down all of a plan that matters after the fetch. An attempt is not built if an earlier one had the same text and
    /// fetched the same files. With `None`, every attempt is built.
    fn recipe(&self, _plan: &Self::Plan) -> Option<String> {
        None
    }

    /// Fetches the build's requirements, only through the recording proxy.
    fn fetch(
        &self,
        release: &Release<Self::Facts>,
        build_dir: &BuildDir,
        plan: &Self::Plan,
    ) -> impl Future<Output = Result<Inputs, BuildError>> + Send;

    /// Builds without a network, and stores the built file.
    fn rebuild(
        &self,
        release: &Release<Self::Facts>,
        build_dir: &BuildDir,
        plan: &Self::Plan,
    ) -> impl Future<Output = Result<Built, BuildError>> + Send;
}

/// An ecosystem whose releases are compared with their repository and their earlier releases before they are built.
pub(crate) trait PackageEcosystem: Ecosystem<Listing: Clone, Facts: Clone> {
    /// Reads the ecosystem's registry.
    type Reader: PackageRegistry<Listing = Self::Listing, Facts = Self::Facts>;

    fn reader(&self) -> &Self::Reader;

    /// Returns when the release's first file was uploaded. A build sees the registry as it was then, so a later file gains no later tools.
    fn released_at(release: &Release<Self::Facts>) -> Option<Timestamp> {
        release.registry.published_at
    }

    /// Returns whether a build has chosen its inputs by date, so that one which sees an earlier registry can get other ones.
    fn has_dated_inputs(_built: &Finding) -> bool {
        false
    }

    /// Returns whether the file can be built only if the node runs the project's own build tool.
    fn needs_build_tool(_: &Release<Self::Facts>) -> bool {
        true
    }

    /// A release in the form that the source comparison takes.
    fn artifact(&self, release: &Release<Self::Facts>) -> Artifact {
        Artifact::new(self.reader(), release.clone())
    }

    /// The weight of the differences, if other versions of the build tools explain all of them.
    fn weight_of_other_tools(_published: &Contents, _rebuilt: &Contents, _assists: &[Assist]) -> Option<DifferenceWeight> {
        None
    }

    /// Whether the node can get the environment that a commit names for a file which it has refused as being for another platform.
    fn equipment(&self, _: &Release<Self::Facts>, _: &Candidate) -> impl Future<Output = Result<Equipment, BuildError>> + Send {
        async { Ok(Equipment::Unnamed) }
    }
}

/// Whether the node can get the environment in which a publisher has compiled a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Equipment {
    /// The commit names none.
    Unnamed,
    /// It cannot. The assist says why, and what to do.
    Missing(Assist),
    /// It can.
    Available,
}

/// Refuses a definition that sets the time or a variable, which have no effect on `subject`.
pub(crate) fn refuse_environment(settings: &Settings, subject: &str) -> Result<(), Failure> {
    let Some(field) = settings.keys().find(|field| matches!(field, definition::Field::Epoch | definition::Field::Variable(_))) else {
        return Ok(());
    };
    Err(Failure::found(Phase::Plan, format!("the definition sets {field}, which has no effect on {subject}; remove it")))
}

/// Makes an entry for a result's list of tools.
pub fn tool(name: &str, version: &str, digest: Option<Digest>) -> Tool {
    Tool { name: name.to_owned(), version: version.to_owned(), digest }
}

/// Names tools with their versions, as in `node 22.1.0, npm 10.7.0`.
pub(crate) fn tools_in_words(tools: &[Tool]) -> String {
    tools.iter().map(|tool| format!("{} {}", tool.name, tool.version)).collect::<Vec<_>>().join(", ")
}

/// Returns the members of a `json!` object, as parameters for the provenance.
pub(crate) fn object(literal: Value) -> Map<String, Value> {
    let Value::Object(members) = literal else { unreachable!("an object literal") };
    members
}

/// The assist for a build that used another toolchain version than the wanted one.
pub const NEAREST_TOOLCHAIN: &str = "nearest-toolchain";

/// The assist of a build that installed its requirements without the commit's lock file.
pub(crate) const UNUSED_LOCK: &str = "unused-lock";

/// The assists for the commands, the actions and the variables that a build took from the release workflow.
pub(crate) const WORKFLOW_COMMANDS: &str = "workflow-commands";
pub(crate) const WORKFLOW_ACTION: &str = "workflow-action";
pub(crate) const WORKFLOW_VARIABLES: &str = "workflow-variables";

/// The assist of a build by a recipe from the repository.
pub const COMMITTED_RECIPE: &str = "committed-recipe";

/// The assist of a build by a recipe from the command line.
pub const LOCAL_RECIPE: &str = "local-recipe";

/// The assist of a build that did not follow the committed recipe.
pub const UNUSED_RECIPE: &str = "unused-recipe";

/// The assist of a build that lacked requirements of the source.
pub(crate) const LEFT_OUT_REQUIREMENTS: &str = "left-out-requirements";

/// The assist of a jar that was compiled without the project's build tool.
pub(crate) const JAVAC_ONLY: &str = "javac-only";

/// The assist of a build that lacked an action of the release workflow.
pub(crate) const LEFT_OUT_ACTION: &str = "left-out-action";

/// The assist of a build that does not match, and that went without steps of the release workflow.
pub(crate) const LEFT_OUT_STEP: &str = "left-out-step";

/// The assist of a build that differs, and that asked git for a history which its checkout lacks.
pub(crate) const NO_HISTORY: &str = "no-history";

/// The assist of a build that differs and went without some scripts, if the build with all of them gave no file.
pub(crate) const UNFINISHED_SCRIPTS: &str = "unfinished-scripts";

/// The assist of a build that went on from the files of another build.
pub(crate) const SHARED_BUILD: &str = "shared-build";

/// The assist of a build in the publisher's image.
pub(crate) const BUILD_IMAGE: &str = "build-image";

/// The assist of such a build with settings that the node may not have followed as the publisher's tool did.
pub(crate) const UNCERTAIN_SETTINGS: &str = "uncertain-settings";

/// The assist of a file that was not built for lack of that image.
pub const MISSING_IMAGE: &str = "missing-image";

/// Makes an assist: a setting that the source does not state and the build needed.
pub fn assist(name: &str, value: &str, reason: &str) -> Assist {
    Assist { name: name.to_owned(), value: value.to_owned(), reason: reason.to_owned() }
}
