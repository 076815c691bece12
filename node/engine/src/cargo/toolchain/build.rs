//! Builds an old cargo from its crate: version 0.(N+1) of the crate is cargo 1.N.
//!
//! It runs in the sandbox, because it is code of strangers. Dependencies come through the recording proxy, and
//! the build itself has no network. The debug profile saves time: optimisation does not change what cargo packs.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use quorate_proto::result::{Phase, Tool};
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{CrateName, Line, Registry};
use semver::Version;
use tokio::sync::watch;

use super::lock::{self, Change, Package, WRITER};
use super::{Building, How, Installed, Provenance, Toolchain, ToolchainCache, ToolchainError, keep};
use crate::build_dir::{BuildDir, BuildError, Failure, OUT, SOURCE, TOOLS, Task};
use crate::cargo::fetch::{PORT, write_home};
use crate::cargo::proxy::TimeMachine;
use crate::ecosystem::Context;
use crate::proxy::Proxy;
use crate::sandbox::{Exit, Finished, Limits, Mode, Network, open_output};
use crate::source::{tree, unpack};

/// Longest time for one command. A build takes minutes, and much longer on a busy machine.
const WALL_MAX: Duration = Duration::from_hours(2);
/// Largest crate of cargo and largest lock file, in bytes.
const CRATE_BYTES_MAX: u64 = 64 << 20;
const LOCK_BYTES_MAX: u64 = 4 << 20;
/// Most dependencies of an old lock file to replace.
const REPLACED_MAX: usize = 24;
/// How often to report progress.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// `--locked`: fetch exactly what the lock file names, because that is what the build uses.
const FETCH: [&str; 2] = ["fetch", "--locked"];
/// `--keep-going`: report all dependencies that fail to build in one run.
const BUILD: [&str; 6] = ["build", "--bin", "cargo", "--offline", "--locked", "--keep-going"];

/// Input for one build.
#[derive(Debug)]
pub(super) struct Site {
    /// The minor version.
    pub(super) minor: u64,
    /// The Rust toolchain that compiles it.
    pub(super) rust: Installed,
    /// The registry of its crate and its dependencies.
    pub(super) registry: Registry,
    /// Sandbox, cache and HTTP client of the node.
    pub(super) context: Context,
    /// Receives the progress.
    pub(super) progress: watch::Sender<Option<Building>>,
}

/// Builds a minor version and stores it in the cache.
pub(super) async fn build(site: &Site, cache: &ToolchainCache) -> Result<Toolchain, ToolchainError> {
    let minor = site.minor;
    let line = line_of(minor, &site.registry).await?;
    let failed = |source| ToolchainError::Build { minor, source: Box::new(source) };
    let built = site.run(&line).await;
    site.progress.send_replace(None);
    let (build_dir, replaced) = built.map_err(failed)?;
    let uri = format!("pkg:cargo/cargo@{}", line.version);
    let rust = &site.rust;
    let built_with = vec![rust.rustc()?, Tool { name: "cargo".to_owned(), version: rust.version.to_string(), digest: None }];
    let provenance = Provenance { how: How::Built, uri, digest: line.checksum, built_with, replaced };
    let program = open_output(&build_dir.out(), "target/debug/cargo".as_ref())?;
    keep(program, &format!("1.{minor}.{}", line.version.patch), provenance, cache)
}

/// The newest patch release of a minor version. A yanked one is used only if there is no other.
async fn line_of(minor: u64, registry: &Registry) -> Result<Line, ToolchainError> {
    let not_offered = |reason: String| ToolchainError::NotOffered { minor, reason };
    let name = "cargo".parse().map_err(|_| not_offered("`cargo` is not a valid crate name".to_owned()))?;
    let lines = registry.lines(&name, Currency::Now).await.map_err(|error| not_offered(crate::proxy::describe(&error)))?;
    let fitting = lines.into_iter().filter(|line| {
        let version = &line.version;
        version.major == 0 && version.minor == minor + 1 && version.pre.is_empty()
    });
    let newest = fitting.max_by(|a, b| (!a.is_yanked, &a.version).cmp(&(!b.is_yanked, &b.version)));
    newest.ok_or_else(|| not_offered(format!("the index has no cargo 0.{}", minor + 1)))
}

impl Site {
    /// Builds with the lock file of the crate, with two exceptions. The crate that writes archives gets the version
    /// of the official build. Dependencies that this machine's rustc rejects get a newer version.
    async fn run(&self, line: &Line) -> Result<(BuildDir, Vec<String>), BuildError> {
        let build_dir = self.lay_out(line).await?;
        let proxy = Proxy::start(|recorder| self.index(None).routes(recorder))?;
        let mut replaced: Vec<Change> = self.lock(&build_dir, line, &proxy).await?.into_iter().collect();
        loop {
            self.run_checked(&build_dir, &FETCH, Some(&proxy)).await?;
            let finished = self.watched(&build_dir).await?;
            if finished.exit == Exit::Code(0) {
                let replaced = lock::words(&replaced, &locked(&build_dir));
                return Ok((build_dir, replaced));
            }
            let mut changes = lock::changes(&finished.log_tail, &locked(&build_dir));
            // A change that did not help is not repeated, so the loop ends.
            changes.retain(|change| !replaced.contains(change));
            if changes.is_empty() || replaced.len() + changes.len() > REPLACED_MAX {
                return Err(Failure::of(Phase::Build, &finished, build_dir.limits()).into());
            }
            for change in changes {
                tracing::info!(cargo = %format!("1.{}", self.minor), ?change, "replacing a dependency that does not build with this rustc");
                self.make(&change, &build_dir, &proxy).await?;
                replaced.push(change);
            }
        }
    }

    /// Sets the crate that writes archives to the version of the official build. A crate without a lock file first
    /// gets one as of its release date.
    async fn lock(&self, build_dir: &BuildDir, line: &Line, proxy: &Proxy) -> Result<Option<Change>, BuildError> {
        if locked(build_dir).is_empty() {
            let then = Proxy::start(|recorder| self.index(line.published_at).routes(recorder))?;
            self.run_checked(build_dir, &["generate-lockfile"], Some(&then)).await?;
        }
        let (locked, name) = (locked(build_dir), name_of_writer()?);
        if lock::version_of(&name, &locked).is_none() {
            return Ok(None);
        }
        let Some(version) = lock::writer_then(line, &self.lines(&name).await?, &locked) else { return Ok(None) };
        let change = Change::Lowered(name);
        self.change(&change, Some(&version), build_dir, proxy).await?;
        Ok(Some(change))
    }

    /// Changes the lock file, but keeps the version of the crate that writes archives.
    async fn make(&self, change: &Change, build_dir: &BuildDir, proxy: &Proxy) -> Result<(), BuildError> {
        let before = locked(build_dir);
        let to = match change {
            Change::Raised(name) => lock::version_after(&self.lines(name).await?, name, &before),
            Change::Lowered(_) | Change::Renewed(_) | Change::All => None,
        };
        self.change(change, to.as_ref(), build_dir, proxy).await?;
        let writer = name_of_writer()?;
        let version = lock::version_of(&writer, &before);
        if version == lock::version_of(&writer, &locked(build_dir)) {
            return Ok(());
        }
        self.change(&Change::Lowered(writer), version, build_dir, proxy).await
    }

    async fn change(&self, change: &Change, to: Option<&Version>, build_dir: &BuildDir, proxy: &Proxy) -> Result<(), BuildError> {
        let version = to.map(Version::to_string);
        let precise = version.iter().flat_map(|version| ["--precise", version]);
        self.run_checked(build_dir, &change.arguments().into_iter().chain(precise).collect::<Vec<_>>(), Some(proxy)).await
    }

    async fn lines(&self, name: &CrateName) -> Result<Vec<Line>, BuildError> {
        self.registry.lines(name, Currency::Now).await.map_err(|error| BuildError::Registry(crate::proxy::describe(&error)))
    }

    fn index(&self, cutoff: Option<quorate_proto::Timestamp>) -> TimeMachine {
        let Context { http, cache, .. } = &self.context;
        let registry = Registry::new(http.clone(), self.registry.index().clone());
        TimeMachine { cutoff, ..TimeMachine::of_today(registry, http.clone(), cache.clone()) }
    }

    async fn lay_out(&self, line: &Line) -> Result<BuildDir, BuildError> {
        let build_dir = self.context.build_dir(Limits { wall: WALL_MAX, ..self.context.limits.clone() })?;
        let download = self.registry.download(line, CRATE_BYTES_MAX, &self.context.cache).await;
        let download = download.map_err(|error| BuildError::Registry(crate::proxy::describe(&error)))?;
        let source = build_dir.source();
        let unpacked = tokio::task::spawn_blocking(move || unpack::unpack(&download.path, "cargo.tar.gz", &source)).await;
        unpacked.map_err(std::io::Error::other)?.map_err(std::io::Error::other)?;
        write_home(&build_dir.tools(), &format!("sparse+http://127.0.0.1:{PORT}/index/"), self.rust.version.minor)?;
        build_dir.hand_over()?;
        Ok(build_dir)
    }

    /// Builds and reports the progress.
    async fn watched(&self, build_dir: &BuildDir) -> Result<Finished, BuildError> {
        let deps = build_dir.out().join("target/debug/deps");
        let crates = locked(build_dir).len();
        let build = self.cargo(build_dir, &BUILD, None);
        tokio::pin!(build);
        loop {
            let compiled = compiled(&deps);
            self.progress.send_replace(Some(Building { minor: self.minor, compiled, crates }));
            tokio::select! {
                finished = &mut build => return finished,
                () = tokio::time::sleep(LOOK_EVERY) => {}
            }
        }
    }

    /// Runs a cargo command that must succeed.
    async fn run_checked(&self, build_dir: &BuildDir, words: &[&str], proxy: Option<&Proxy>) -> Result<(), BuildError> {
        let finished = self.cargo(build_dir, words, proxy).await?;
        build_dir.check(Phase::Fetch, &finished)?;
        Ok(())
    }

    async fn cargo(&self, build_dir: &BuildDir, words: &[&str], proxy: Option<&Proxy>) -> Result<Finished, BuildError> {
        let program = self.rust.sysroot.join("bin/cargo").to_string_lossy().into_owned();
        let manifest = ["--manifest-path".to_owned(), format!("{SOURCE}/Cargo.toml")];
        let argv = [program].into_iter().chain(words.iter().map(|word| (*word).to_owned())).chain(manifest).collect();
        let network = proxy.map_or(Network::None, |proxy| Network::Proxy { socket: proxy.socket().to_owned(), port: PORT });
        let task = Task { argv, variables: self.variables(), network, folders: self.rust.folders(), tools: Mode::ReadWrite };
        Ok(build_dir.run(task).await?)
    }

    fn variables(&self) -> BTreeMap<String, String> {
        let path = format!("{}:/usr/local/bin:/usr/bin:/bin", self.rust.sysroot.join("bin").display());
        let home = format!("{TOOLS}/cargo-home");
        let target = format!("{OUT}/target");
        let all = [
            ("PATH", path.as_str()),
            ("CARGO_HOME", &home),
            ("CARGO_TARGET_DIR", &target),
            ("CARGO_TERM_COLOR", "never"),
            ("CARGO_INCREMENTAL", "0"),
            // Prefer versions that this machine's rustc can compile.
            ("CARGO_RESOLVER_INCOMPATIBLE_RUST_VERSIONS", "fallback"),
            ("CARGO_PROFILE_DEV_DEBUG", "false"),
            ("CARGO_PROFILE_DEV_STRIP", "true"),
            // Use zlib from the crate, not from the machine: the compressor decides the bytes of every archive.
            ("LIBZ_SYS_STATIC", "1"),
            // Newer compilers warn about old code, and some crates turn warnings into errors.
            ("RUSTFLAGS", "--cap-lints=allow"),
        ];
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    }
}

fn name_of_writer() -> Result<CrateName, BuildError> {
    Ok(WRITER.parse().map_err(std::io::Error::other)?)
}

/// The packages in the lock file of a build directory's source.
fn locked(build_dir: &BuildDir) -> Vec<Package> {
    let bytes = tree::read(&build_dir.source(), "Cargo.lock", LOCK_BYTES_MAX).ok().flatten().unwrap_or_default();
    lock::packages(&String::from_utf8_lossy(&bytes))
}

/// How many crates are compiled. rustc writes one `.d` file for each.
fn compiled(deps: &Path) -> usize {
    let names = std::fs::read_dir(deps).into_iter().flatten().flatten().map(|entry| entry.file_name());
    names.filter(|name| Path::new(name).extension().is_some_and(|extension| extension == "d")).count()
}
