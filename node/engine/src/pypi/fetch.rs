//! Installs the build requirements of a Python package through the recording proxy.
//!
//! There are two rounds: requirements that the source declares, then those that the build backend adds when it is called.
//! The installer runs in the sandbox and can reach only the proxy.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr as _;

use pep440_rs::Version;
use pep508_rs::VersionOrUrl;
use quorate_proto::result::Phase;

use crate::build_dir::{BuildDir, BuildError, Failure, TOOLS, Task};
use crate::fetch::{Inputs, check_out};
use crate::proxy::{Failed, FetchedFile, Proxy, blame_or};
use crate::pypi::plan::{BuildPlan, PlanError, REQUIREMENTS_MAX, Route, checked_requirement, requirement};
use crate::pypi::proxy::TimeMachine;
use crate::pypi::rebuild::backend::{self, Hook, python_variables};
use crate::pypi::release::Target;
use crate::sandbox::{Mode, Network, SandboxError};

/// The proxy's port inside the sandbox.
const PORT: u16 = 3141;

/// Makes the virtual environment, then runs pip if there is anything to install.
/// The environment has no pip of its own. The machine's pip installs into it.
const MAKE_VENV: &str = "\
import os, sys
if not os.path.exists('/build/tools/pyvenv.cfg'):
    import venv
    venv.EnvBuilder(with_pip=False, symlinks=True).create('/build/tools')
with open('/tmp/constraints.txt', 'w') as file:
    file.write(sys.argv[1])
if sys.argv[2:]:
    os.execv(sys.executable, [sys.executable, '-I', '-m', 'pip'] + sys.argv[2:])
";

/// Installs everything that the plan needs. A tree from a repository becomes a git checkout first.
///
/// One proxy serves all rounds, so that its limits apply to the whole build.
pub async fn fetch(build_dir: &BuildDir, plan: &BuildPlan, machine: TimeMachine) -> Result<Inputs, BuildError> {
    if let Some(head) = &plan.head {
        check_out(build_dir, head).await?;
    }
    if plan.route == Route::IntoDist {
        // Create it before any code of the source runs, which could replace a folder by a symbolic link.
        std::fs::create_dir_all(build_dir.source().join(&plan.folder).join("dist"))?;
        build_dir.hand_over()?;
    }
    let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
    let mut seen = Vec::new();
    match rounds(build_dir, plan, &proxy, &mut seen).await {
        Ok(()) => {
            let served = proxy.served();
            let unfiltered = served.unfiltered.into_iter().collect();
            Ok(Inputs { files: served.files, unfiltered, violations: seen, surroundings: None })
        }
        Err(BuildError::Failed(failure)) => {
            seen.extend(failure.violations);
            Err(BuildError::Failed(Failure { violations: seen, ..failure }))
        }
        // Report violations before registry failures: they are about the package.
        Err(BuildError::Registry(summary) | BuildError::Contradiction(summary)) if !seen.is_empty() => {
            Err(BuildError::Failed(Failure { violations: seen, ..Failure::found(Phase::Fetch, summary) }))
        }
        Err(error) => Err(error),
    }
}

async fn rounds(build_dir: &BuildDir, plan: &BuildPlan, proxy: &Proxy, seen: &mut Vec<String>) -> Result<(), BuildError> {
    install(build_dir, plan, proxy, &plan.build.requires, seen).await?;
    let mut more = Vec::new();
    for hook in hooks(plan) {
        let answer = backend::requires(build_dir, plan, *hook).await?;
        seen.extend(answer.violations);
        for text in answer.value {
            let text = checked_requirement(&text).map_err(|error| BuildError::Failed(Failure::found(Phase::Plan, error.to_string())))?;
            if !more.contains(&text) && !is_met(&text, &proxy.served().files) {
                more.push(text);
            }
            if more.len() > REQUIREMENTS_MAX {
                let error = PlanError::Requirements { got: more.len() };
                return Err(BuildError::Failed(Failure::found(Phase::Plan, error.to_string())));
            }
        }
    }
    if !more.is_empty() {
        install(build_dir, plan, proxy, &more, seen).await?;
    }
    Ok(())
}

fn hooks(plan: &BuildPlan) -> &'static [Hook] {
    match (plan.target, plan.route) {
        (Target::Wheel, Route::Direct | Route::FlitCommand | Route::IntoDist) => &[Hook::RequiresForWheel],
        (Target::Wheel, Route::ThroughSourceDistribution) => &[Hook::RequiresForSdist, Hook::RequiresForWheel],
        (Target::SourceDistribution, _) => &[Hook::RequiresForSdist],
    }
}

async fn install(
    build_dir: &BuildDir,
    plan: &BuildPlan,
    proxy: &Proxy,
    requirements: &[String],
    seen: &mut Vec<String>,
) -> Result<(), BuildError> {
    let before = proxy.served().asked;
    let mut last = pip(build_dir, plan, proxy, requirements, Kinds::WheelsOnly).await?;
    // So far only pip itself has run in this round, so every project that was asked for is really needed.
    let mut needed: BTreeSet<_> = proxy.served().asked.difference(&before).cloned().collect();
    needed.extend(requirements.iter().filter_map(|text| Some(requirement(text)?.name.to_string())));
    // Some requirements were published only as source. pip builds them, still with access to the proxy only.
    if last.is_err() && !requirements.is_empty() {
        seen.extend(last.err().map(|failure| failure.violations).unwrap_or_default());
        last = pip(build_dir, plan, proxy, requirements, Kinds::All).await?;
    }
    seen.extend(last.map_err(|failure| classify(failure, &needed, &proxy.served().failures))?);
    Ok(())
}

/// Blames the registry for a failure of pip only if a project that pip needed failed and may work later. The build could
/// ask for other projects to make its own failure look like one of the registry.
fn classify(failure: Failure, needed: &BTreeSet<String>, failures: &BTreeMap<String, Failed>) -> BuildError {
    let of_needed = failures.iter().filter(|(project, _)| needed.contains(*project)).map(|(_, failed)| failed);
    blame_or(failure, of_needed)
}

/// The file types that pip may install.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kinds {
    WheelsOnly,
    All,
}

async fn pip(
    build_dir: &BuildDir,
    plan: &BuildPlan,
    proxy: &Proxy,
    requirements: &[String],
    kinds: Kinds,
) -> Result<Result<Vec<String>, Failure>, SandboxError> {
    let python = plan.python.executable.to_string_lossy().into_owned();
    let mut argv = vec![python, "-I".to_owned(), "-c".to_owned(), MAKE_VENV.to_owned(), plan.constraints.join("\n") + "\n"];
    if !requirements.is_empty() {
        let index = format!("http://127.0.0.1:{PORT}/simple/");
        let interpreter = format!("{TOOLS}/bin/python");
        let fixed = [
            "--python",
            &interpreter,
            "install",
            "--quiet",
            "--index-url",
            &index,
            "--no-compile",
            "--no-cache-dir",
            "--constraint",
            "/tmp/constraints.txt",
        ];
        argv.extend(fixed.map(str::to_owned));
        if kinds == Kinds::WheelsOnly {
            argv.extend(["--only-binary", ":all:"].map(str::to_owned));
        }
        argv.push("--".to_owned());
        argv.extend(requirements.iter().cloned());
    }
    let network = Network::Proxy { socket: proxy.socket().to_owned(), port: PORT };
    let task = Task { argv, variables: python_variables(), network, folders: plan.python.folders.clone(), tools: Mode::ReadWrite };
    Ok(build_dir.check(Phase::Fetch, &build_dir.run(task).await?))
}

/// Whether a requirement is certainly met by the installed files. If unsure, returns false, and pip decides.
fn is_met(text: &str, files: &BTreeMap<String, FetchedFile>) -> bool {
    let Some(wanted) = requirement(text) else { return false };
    let name = wanted.name.to_string();
    let Some(file) = files.values().find(|file| file.project == name) else { return false };
    match (&wanted.version_or_url, Version::from_str(&file.version)) {
        (None, _) => wanted.extras.is_empty(),
        (Some(VersionOrUrl::VersionSpecifier(specifiers)), Ok(version)) => wanted.extras.is_empty() && specifiers.contains(&version),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::proxy::Hope;
    use quorate_proto::{Digest, FileName};

    #[test]
    fn a_requirement_is_met_by_an_installed_version_only() {
        let name: FileName = "wheel-0.43.0-py3-none-any.whl".parse().unwrap();
        let url = "https://registry.example/w".parse().unwrap();
        let file = FetchedFile {
            name: name.clone(),
            project: "wheel".into(),
            version: "0.43.0".into(),
            uri: String::new(),
            url,
            digest: Digest::of(b""),
            size_bytes: 0,
        };
        let files = [(name.to_string(), file)].into();
        for (text, met) in [("wheel", true), ("Wheel >= 0.40", true), ("wheel>=0.44", false), ("cython", false), ("wheel[test]", false)] {
            assert_eq!(is_met(text, &files), met, "{text}");
        }
    }

    #[test]
    fn a_build_cannot_turn_its_failure_into_one_of_the_registry() {
        let failure = |violations: &[&str]| Failure {
            violations: violations.iter().map(ToString::to_string).collect(),
            ..Failure::found(Phase::Fetch, "ended with code 1")
        };
        let needed = ["needed".to_owned(), "huge".to_owned()].into();
        let failed = |project: &str, hope| (project.to_owned(), Failed { reason: project.to_owned(), hope });
        let failures = |all: &[(&str, Hope)]| all.iter().map(|(project, hope)| failed(project, *hope)).collect();
        let is_registry = |violations: &[&str], all: &[(&str, Hope)]| {
            matches!(classify(failure(violations), &needed, &failures(all)), BuildError::Registry(_))
        };
        assert!(is_registry(&[], &[("needed", Hope::Always)]));
        assert!(!is_registry(&[], &[("poked", Hope::Always), ("huge", Hope::Never)]));
        assert!(!is_registry(&["network: 1"], &[("needed", Hope::Always)]));
    }
}
