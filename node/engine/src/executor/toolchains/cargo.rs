//! Provides versions of cargo: installed, cached or downloaded.
//!
//! An old cargo works without its own rustc. To pack a crate, cargo asks rustc only for its version and for facts
//! about the machine. A missing version is downloaded from the server that `RUSTUP_DIST_SERVER` names. Without
//! such a server it comes from conda-forge.

mod dist;
mod former;
pub(crate) mod home;
mod installed;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::PathBuf;
use std::sync::Mutex;

use quorate_proto::result::Phase;
use quorate_proto::result::Tool;
use semver::Version;
use tokio::sync::OnceCell;

use crate::build_dir::locked;
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Context, ToolchainUse, tool};
use crate::proxy::describe;
use crate::toolchain::download::DownloadError;
use crate::toolchain::{How, Kind, Provenance, Toolchain, ToolchainCache};
pub use former::Building;
pub use installed::{Installed, installed};
use quorate_registries::cache::digest_of_file;

/// Largest cargo program to keep, in bytes.
const PROGRAM_BYTES_MAX: u64 = 1 << 30;

/// A cargo that builds can run.
#[derive(Clone, Debug)]
pub struct Cargo {
    /// The version of cargo.
    pub version: Version,
    /// The path of the program.
    pub program: PathBuf,
    /// Folders that the sandbox must show to run it.
    pub folders: Vec<PathBuf>,
    /// Folders for `PATH`, with programs that cargo calls, such as rustc.
    pub path: Vec<PathBuf>,
    /// SHA-256 of cargo and of rustc.
    pub tools: Vec<Tool>,
    /// Where it came from, unless it was installed on this machine.
    pub provenance: Option<Provenance>,
}

/// Reasons why a version of cargo is not available.
#[derive(Debug, thiserror::Error)]
pub enum ToolchainError {
    /// The machine has no Rust toolchain.
    #[error("this machine has no cargo and rustc; install a Rust toolchain")]
    NoneInstalled,
    /// No registry has this version.
    #[error("cargo 1.{minor} cannot be downloaded: {reason}")]
    NotOffered {
        /// The minor version.
        minor: u64,
        /// The cause.
        reason: String,
    },
    /// The version is missing, and this node does not wait for toolchains.
    #[error("cargo 1.{minor} is not on this machine yet")]
    NotAtHand {
        /// The minor version.
        minor: u64,
    },
    /// The wait is over. The download goes on in the background.
    #[error("cargo 1.{minor} is not ready after {waited_seconds} seconds; its download goes on")]
    NotYet {
        /// The minor version.
        minor: u64,
        /// The length of the wait.
        waited_seconds: u64,
    },
    /// The download failed.
    #[error("downloading cargo 1.{minor} failed")]
    Download {
        /// The minor version.
        minor: u64,
        /// The cause.
        #[source]
        source: Box<DownloadError>,
    },
    /// No longer occurs, because cargo is not compiled.
    #[error("building cargo 1.{minor} failed")]
    Build {
        /// The minor version.
        minor: u64,
        /// The cause.
        #[source]
        source: Box<BuildError>,
    },
    /// The cache of toolchains could not be read or written.
    #[error("reading or writing a cached toolchain failed")]
    Disk(#[from] std::io::Error),
}

/// All versions of cargo that this machine has or can get.
#[derive(Debug)]
pub struct Cargos {
    context: Context,
    cache: ToolchainCache,
    installed: OnceCell<Vec<Installed>>,
    /// How often each missing minor version was asked for.
    missing: Mutex<BTreeMap<u64, u64>>,
}

impl Cargos {
    /// Creates an empty list. Looks for toolchains on first use.
    pub fn new(context: Context) -> Self {
        let cache = ToolchainCache::new(&context.cache);
        Self { context, cache, installed: OnceCell::new(), missing: Mutex::default() }
    }

    /// Toolchains that were installed on this machine.
    pub async fn installed(&self) -> &[Installed] {
        self.installed.get_or_init(installed).await
    }

    /// Minor versions that are installed or cached.
    pub async fn held(&self) -> BTreeSet<u64> {
        let installed = stable(self.installed().await).map(|own| own.version.minor);
        installed.chain(minors(&self.cache).into_iter().map(|(minor, _)| minor)).collect()
    }

    /// Gets exactly this minor version: installed, cached or downloaded.
    pub async fn version(&self, minor: u64) -> Result<Cargo, ToolchainError> {
        let installed = self.installed().await;
        if let Some(own) = stable(installed).find(|own| own.version.minor == minor) {
            return own.cargo();
        }
        let rust = installed.first().ok_or(ToolchainError::NoneInstalled)?;
        if let Some(toolchain) = cached_of(&self.cache, minor) {
            return cached(&toolchain, rust);
        }
        let Some(waits) = self.context.toolchain_wait else {
            // `take_lacked` gives these versions to a caller that has time to download them.
            *locked(&self.missing).entry(minor).or_default() += 1;
            return Err(ToolchainError::NotAtHand { minor });
        };
        let brought = tokio::time::timeout(waits, self.download(minor)).await;
        let toolchain = brought.map_err(|_| ToolchainError::NotYet { minor, waited_seconds: waits.as_secs() })??;
        cached(&toolchain, rust)
    }

    /// Minor versions that were missing since the last call, the most wanted first.
    pub fn take_lacked(&self) -> Vec<u64> {
        let missing = std::mem::take(&mut *locked(&self.missing));
        let mut minors: Vec<_> = missing.into_iter().collect();
        minors.sort_by_key(|(_, times)| std::cmp::Reverse(*times));
        minors.into_iter().map(|(minor, _)| minor).collect()
    }

    /// Downloads a version into the cache, unless it is there.
    pub async fn download(&self, minor: u64) -> Result<Toolchain, ToolchainError> {
        if let Some(toolchain) = dist::fetch(minor, &self.context, &self.cache).await? {
            return Ok(toolchain);
        }
        self.context.downloads().get(Kind::Cargo, &format!("1.{minor}")).await.map_err(|error| match error {
            DownloadError::NotOffered { .. } => ToolchainError::NotOffered { minor, reason: error.to_string() },
            source => ToolchainError::Download { minor, source: Box::new(source) },
        })
    }

    /// The available cargo that is nearest to a minor version: the first at or after it, else the last.
    pub async fn nearest(&self, minor: Option<u64>, toolchains: ToolchainUse) -> Result<Cargo, ToolchainError> {
        let installed = self.installed().await;
        let rust = installed.first().ok_or(ToolchainError::NoneInstalled)?;
        let own: BTreeSet<u64> = stable(installed).map(|own| own.version.minor).collect();
        let at_hand = if toolchains == ToolchainUse::Exact { self.held().await } else { own.clone() };
        let brought = nearest(&at_hand, minor).filter(|minor| !own.contains(minor));
        if let Some(toolchain) = brought.and_then(|minor| cached_of(&self.cache, minor)) {
            return cached(&toolchain, rust);
        }
        let nearest = nearest(&own, minor);
        stable(installed).find(|own| Some(own.version.minor) == nearest).unwrap_or(rust).cargo()
    }
}

fn stable(installed: &[Installed]) -> impl Iterator<Item = &Installed> {
    installed.iter().filter(|own| own.version.pre.is_empty())
}

/// Chooses the available minor version to use instead of another: the first at or after it, else the last.
pub fn nearest(at_hand: &BTreeSet<u64>, minor: Option<u64>) -> Option<u64> {
    minor.and_then(|minor| at_hand.range(minor..).next()).or(at_hand.last()).copied()
}

fn cached_of(cache: &ToolchainCache, minor: u64) -> Option<Toolchain> {
    let (_, version) = minors(cache).into_iter().rfind(|(own, _)| *own == minor)?;
    cache.get(Kind::Cargo, &version)
}

fn minors(cache: &ToolchainCache) -> Vec<(u64, String)> {
    cache.versions(Kind::Cargo).into_iter().filter_map(|version| Some((Version::parse(&version).ok()?.minor, version))).collect()
}

/// Combines a cached cargo with the rustc of this machine.
fn cached(toolchain: &Toolchain, rust: &Installed) -> Result<Cargo, ToolchainError> {
    let bin = toolchain.folder.join("bin");
    let program = bin.join("cargo");
    let malformed = |error: semver::Error| ToolchainError::Disk(std::io::Error::other(error));
    Ok(Cargo {
        version: Version::parse(&toolchain.version).map_err(malformed)?,
        tools: vec![tool("cargo", &toolchain.version, Some(digest_of_file(&program)?.0)), rust.rustc()?],
        folders: [toolchain.folder.clone()].into_iter().chain(rust.folders()).collect(),
        path: vec![bin, rust.sysroot.join("bin")],
        program,
        provenance: Some(toolchain.provenance.clone()),
    })
}

/// Stores a cargo program in the cache.
fn keep(program: impl Read, version: &str, provenance: Provenance, cache: &ToolchainCache) -> Result<Toolchain, ToolchainError> {
    use std::os::unix::fs::PermissionsExt as _;
    let staging = cache.stage()?;
    let bin = staging.folder().join("bin");
    std::fs::create_dir(&bin)?;
    let mut file = std::fs::File::create(bin.join("cargo"))?;
    std::io::copy(&mut program.take(PROGRAM_BYTES_MAX), &mut file)?;
    file.set_permissions(std::fs::Permissions::from_mode(0o755))?;
    std::fs::set_permissions(&bin, std::fs::Permissions::from_mode(0o755))?;
    drop(file);
    Ok(cache.keep(staging, Kind::Cargo, version, provenance)?)
}

/// The word for `how` in build parameters.
pub fn words(how: How) -> &'static str {
    match how {
        How::Unpacked => "unpacked",
        How::Built => "built",
    }
}

/// Turns the lack of a cargo into the failure of an attempt.
pub(crate) fn failure_of(error: ToolchainError) -> BuildError {
    match error {
        ToolchainError::Disk(error) => BuildError::Disk(error),
        // The cause names this node's mirror, which is no fact about the crate.
        ToolchainError::Download { minor, source } => {
            tracing::warn!("cannot get cargo 1.{minor}: {}", describe(&*source));
            Failure::found(Phase::Plan, format!("cargo 1.{minor} is not on this machine")).into()
        }
        error => Failure::found(Phase::Plan, describe(&error)).into(),
    }
}

/// Returns a toolchain that can compile, or `None` if there is none.
///
/// A version such as `1.85.1` is downloaded, because an installed one may have been patched. Otherwise this is the installed toolchain of
/// that version, or else the machine's default.
pub(crate) async fn compiler(context: &Context, stated: &str) -> Result<Option<Cargo>, BuildError> {
    if let Ok(version) = Version::parse(stated)
        && let Some(toolchain) = context.downloaded(context.downloads().rust(stated)).await?
    {
        let (tools, provenance) = (vec![tool("rustc", stated, Some(toolchain.provenance.digest))], Some(toolchain.provenance.clone()));
        let (program, path) = (toolchain.program(), vec![toolchain.folder.join("bin")]);
        return Ok(Some(Cargo { version, program, folders: vec![toolchain.folder], path, tools, provenance }));
    }
    let all = installed().await;
    let own = all.iter().find(|one| format!("{}.", one.rustc_version).starts_with(&format!("{stated}."))).or(all.first());
    Ok(own.and_then(|own| own.cargo().ok()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_nearest_cargo_is_the_first_at_or_after_else_the_last() {
        let at_hand = [50, 75, 95].into();
        let nearest = |minor| super::nearest(&at_hand, minor);
        assert_eq!((nearest(Some(38)), nearest(Some(50)), nearest(Some(51))), (Some(50), Some(50), Some(75)));
        assert_eq!((nearest(Some(96)), nearest(None)), (Some(95), Some(95)));
        assert_eq!(super::nearest(&[].into(), Some(1)), None);
    }
}
