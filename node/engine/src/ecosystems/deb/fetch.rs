//! Installs the build requirements of a Debian package.
//!
//! apt runs in a root of the package's own suite. It chooses and downloads packages through the recording proxy. Only
//! the packages that the proxy served are then installed in the root for the build. The source package is unpacked
//! in the sandbox too, because its files and patches are untrusted.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::path::PathBuf;

use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, BuildRoot, Failure, TOOLS, Task};
use crate::ecosystems::deb::binary_only::Entry;
use crate::ecosystems::deb::plan::{BuildPlan, PLACE};
use crate::ecosystems::deb::proxy::OpenSuites;
use crate::environment::Surroundings;
use crate::environment::{Rootfs, RootfsError, RootfsSpec};
use crate::fetch::Inputs;
use crate::proxy::{self, FetchedFile, Hope, Proxy, Served};
use crate::sandbox::{Mode, Network, Root};

/// The proxy's port inside the sandbox.
const PORT: u16 = 3142;
/// Packages that Debian's builders install besides `build-essential`.
const CORE: &[&str] = &["fakeroot"];

const ADD_ENTRY: &str = r#"cd "$1" && printf %s "$2" | cat - debian/changelog >/tmp/changelog && cat /tmp/changelog >debian/changelog"#;

/// The configuration of apt. apt runs without root rights, in its own folders, and reads only the proxy's signed lists.
///
/// Date checks are off because an old signed index is still correct. Retries are off because the proxy retries.
const APT_CONF: &str = r#"Dir::State "/build/tools/apt/state";
Dir::State::status "/var/lib/dpkg/status";
Dir::Cache "/build/tools/apt/cache";
Dir::Etc::sourcelist "/build/tools/apt/sources.list";
Dir::Etc::sourceparts "-";
Dir::Etc::preferences "-";
Dir::Etc::preferencesparts "-";
Debug::NoLocking "true";
APT::Sandbox::User "";
APT::Install-Recommends "false";
APT::Get::AllowUnauthenticated "false";
Acquire::AllowInsecureRepositories "false";
Acquire::Languages "none";
Acquire::PDiffs "false";
Acquire::Retries "0";
Acquire::Check-Date "false";
Acquire::Check-Valid-Until "false";
Acquire::http::Proxy "DIRECT";
"#;

/// Unpacks the source, makes the root for the build and stores it in the plan.
pub async fn fetch(build_dir: &BuildDir, plan: &BuildPlan, suites: OpenSuites) -> Result<Inputs, BuildError> {
    let cache = suites.cache.clone();
    let spec = spec(&suites)?;
    let base = Rootfs::make(&cache, &spec).await.map_err(|error| classify(error, "making the suite's root"))?;
    let place = BuildRoot { root: Root::Folder(base.folder.clone()), source: PLACE.into() };
    let mut seen = Vec::new();
    step(build_dir, &place, Phase::Plan, &unpack(plan), Network::None, &mut seen).await?;
    if let Some(entry) = &plan.binary_only {
        step(build_dir, &place, Phase::Plan, &add_entry(plan, entry), Network::None, &mut seen).await?;
    }
    prepare(build_dir, &suites)?;
    let proxy = Proxy::start(|recorder| suites.routes(recorder))?;
    let chosen = choose(build_dir, plan, &place, &proxy, &mut seen).await;
    let served = proxy.served();
    chosen.map_err(|error| blame(error, &served, &seen))?;
    let debs = debs(&served, &cache)?;
    // Remove the downloaded packages: a build could otherwise copy the package that it should make.
    fs::remove_dir_all(build_dir.tools().join("apt"))?;
    let root = if debs.is_empty() {
        base
    } else {
        base.extend(&cache, &spec, &debs).await.map_err(|error| classify(error, "installing build requirements"))?
    };
    let surroundings = Surroundings { environment: root.environment.clone(), inventory: root.inventory.clone() };
    let _ = plan.root.set(root);
    Ok(Inputs { files: served.files, unfiltered: Vec::new(), violations: seen, surroundings: Some(surroundings) })
}

/// Describes the root: the release's own suite as it is now. Packages of the other suites come later, through apt.
fn spec(suites: &OpenSuites) -> Result<RootfsSpec, BuildError> {
    let first = suites.all.first().ok_or_else(|| BuildError::Registry("the archive no longer has the suite of this package".to_owned()))?;
    let suite = &first.suite;
    Ok(RootfsSpec {
        suite: suite.name.clone(),
        archives: vec![format!("deb {} {} main", suite.archive.as_str().trim_end_matches('/'), suite.name)],
        keyring: suite.keyring.clone(),
        include: CORE.iter().map(ToString::to_string).collect(),
        // The index digest replaces the date, so that the same index always gives the same root.
        day: first.digest.to_hex(),
    })
}

/// Classifies an error. Only requirements that cannot be installed are the package's fault.
fn classify(error: RootfsError, activity: &str) -> BuildError {
    match error {
        RootfsError::Unmet { message } => BuildError::Failed(Failure::found(Phase::Fetch, format!("{activity}: {message}"))),
        RootfsError::Failed { suite, message } => BuildError::Registry(format!("{activity}: {suite}: {message}")),
        error => BuildError::Disk(io::Error::other(format!("{activity}: {}", proxy::describe(&error)))),
    }
}

fn unpack(plan: &BuildPlan) -> Vec<String> {
    ["dpkg-source", "--no-copy", "--extract", &plan.dsc, &plan.folder].map(str::to_owned).into()
}

/// Puts the entry before the others of `debian/changelog`. This runs in the sandbox, because that file may be a link.
fn add_entry(plan: &BuildPlan, entry: &Entry) -> Vec<String> {
    ["/bin/sh", "-c", ADD_ENTRY, "sh", &plan.folder, &entry.text].map(str::to_owned).into()
}

/// Writes apt's folders, its configuration and the keys.
fn prepare(build_dir: &BuildDir, suites: &OpenSuites) -> Result<(), BuildError> {
    let apt = build_dir.tools().join("apt");
    for folder in ["state/lists/partial", "cache/archives/partial"] {
        fs::create_dir_all(apt.join(folder))?;
    }
    fs::write(apt.join("apt.conf"), APT_CONF)?;
    let mut lines = String::new();
    for (number, opened) in suites.all.iter().enumerate() {
        let keyring = format!("keyring-{number}.gpg");
        fs::copy(&opened.suite.keyring, apt.join(&keyring))?;
        // Writing to a string cannot fail.
        let _ = writeln!(lines, "deb [signed-by={TOOLS}/apt/{keyring}] http://127.0.0.1:{PORT}/{number} {} main", opened.suite.name);
    }
    fs::write(apt.join("sources.list"), lines)?;
    Ok(build_dir.hand_over()?)
}

async fn choose(
    build_dir: &BuildDir,
    plan: &BuildPlan,
    place: &BuildRoot,
    proxy: &Proxy,
    seen: &mut Vec<String>,
) -> Result<(), BuildError> {
    step(build_dir, place, Phase::Fetch, &["apt-get", "--quiet", "update"].map(str::to_owned), proxy.network(PORT), seen).await?;
    step(build_dir, place, Phase::Fetch, &requirements(plan), proxy.network(PORT), seen).await
}

/// The apt command that downloads the requirements: exact versions if there is a `.buildinfo`, else the build
/// dependencies of the source.
fn requirements(plan: &BuildPlan) -> Vec<String> {
    let mut argv: Vec<String> = ["apt-get", "--quiet", "--yes", "--download-only", "--no-install-recommends"].map(str::to_owned).into();
    if let Some(buildinfo) = &plan.buildinfo {
        // The recorded versions can be older than those in the root.
        argv.extend(["--allow-downgrades", "install", "--"].map(str::to_owned));
        argv.extend(buildinfo.packages.iter().map(|(name, version)| format!("{name}={version}")));
    } else {
        argv.extend(match plan.build {
            "all" => vec!["--indep-only".to_owned()],
            "any" => vec!["--arch-only".to_owned()],
            _ => Vec::new(),
        });
        argv.extend(["build-dep".to_owned(), format!("./{}", plan.folder)]);
    }
    argv
}

async fn step(
    build_dir: &BuildDir,
    place: &BuildRoot,
    phase: Phase,
    argv: &[String],
    network: Network,
    seen: &mut Vec<String>,
) -> Result<(), BuildError> {
    let variables: BTreeMap<_, _> = [("APT_CONFIG".to_owned(), format!("{TOOLS}/apt/apt.conf"))].into();
    let task = Task { argv: argv.to_vec(), variables, network, folders: Vec::new(), tools: Mode::ReadWrite };
    seen.extend(build_dir.check(phase, &build_dir.run_in(task, place).await?)?);
    Ok(())
}

/// Blames the archive for a failure of apt if the archive failed and may work again later.
fn blame(error: BuildError, served: &Served, seen: &[String]) -> BuildError {
    let BuildError::Failed(failure) = error else { return error };
    if let Some(blamed) = proxy::blame(served.failures.values()).filter(|_| failure.violations.is_empty() && seen.is_empty()) {
        return blamed;
    }
    // Name the archive's errors first: apt's own message does not explain them.
    let lasting = served.failures.values().filter(|failed| failed.hope == Hope::Never).map(|failed| failed.reason.clone());
    let lasting: Vec<_> = lasting.chain([failure.summary]).collect();
    let violations = seen.iter().cloned().chain(failure.violations).collect();
    Failure { violations, ..Failure::found(failure.phase, lasting.join("\n")) }.into()
}

/// The packages that the proxy served, as files in the cache. apt's own folder is not used: the sandboxed commands
/// could have changed it.
fn debs(served: &Served, cache: &Cache) -> Result<Vec<(FetchedFile, PathBuf)>, BuildError> {
    let packages = served.files.values().filter(|file| !file.version.is_empty());
    packages
        .map(|file| {
            let lost = || io::Error::other(format!("{} was removed from the cache during the build; try again", file.name));
            Ok((file.clone(), cache.get(file.digest).ok_or_else(lost)?))
        })
        .collect()
}
