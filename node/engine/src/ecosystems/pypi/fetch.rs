//! Installs the build requirements of a Python package through the recording proxy.
//!
//! There are two rounds: requirements that the source declares, then those that the build backend adds when it is called.
//! A plain [`choice`] of wheels gets a kept [`environment`]. Otherwise pip runs in the sandbox and can reach only the proxy.

mod choice;
mod environment;

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr as _;

use pep440_rs::Version;
use pep508_rs::VersionOrUrl;
use quorate_proto::result::Phase;

use crate::build_dir::{BuildDir, BuildError, Failure, Task, violations};
use crate::ecosystems::pypi::compressed;
use crate::ecosystems::pypi::plan::{BuildPlan, PlanError, REQUIREMENTS_MAX, Route, checked_requirement, requirement};
use crate::ecosystems::pypi::proxy::TimeMachine;
use crate::ecosystems::pypi::rebuild::backend::{self, Hook, python_variables};
use crate::ecosystems::pypi::release::Target;
use crate::fetch::{Inputs, check_out};
use crate::proxy::{Failed, FetchedFile, Proxy, blame_or};
use crate::rebuild::blocking;
use crate::sandbox::{Exit, Mode, Network, SandboxError};

/// The proxy's port inside the sandbox.
const PORT: u16 = 3141;

/// Runs the interpreter's pip in the virtual environment, which has none of its own. A downloaded Python has pip only as a wheel.
const PIP: &str = "\
import importlib.util, os, sys
with open('/tmp/constraints.txt', 'w') as file:
    file.write(sys.argv[1])
found = importlib.util.find_spec('pip')
if found:
    pip = os.path.join(os.path.dirname(found.origin), '__pip-runner__.py')
else:
    import glob
    pip = glob.glob(os.path.dirname(os.__file__) + '/ensurepip/_bundled/pip-*.whl')[0] + '/pip'
os.execv('/build/tools/bin/python', ['/build/tools/bin/python', pip] + sys.argv[2:])
";

/// Runs the script `$1` in the folder `$0`. A build image may lack bash, and its `env` may be too old to change the folder.
const IN_FOLDER: &str = r#"cd "$0" && exec "$(command -v bash || echo /bin/sh)" -c "$1""#;

/// The state of the rounds.
struct Rounds<'a> {
    build_dir: &'a BuildDir,
    plan: &'a BuildPlan,
    machine: TimeMachine,
    proxy: Proxy,
    /// The requirements so far. `None` once pip has installed something.
    plain: Option<Vec<String>>,
    /// The files that were installed without the proxy, and the violations of all rounds.
    inputs: Inputs,
}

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
    }
    let (source, files) = (build_dir.source(), plan.compressed.clone());
    blocking(move || Ok(compressed::compress(&source, &files)?)).await?;
    environment::link(&build_dir.tools(), &plan.python)?;
    build_dir.hand_over()?;
    let proxy = Proxy::start(|recorder| machine.clone().routes(recorder))?;
    // Kept environments are those of this machine's interpreters. In a build image, its own pip installs.
    let mut rounds = Rounds { build_dir, plan, machine, proxy, plain: build_dir.is_on_host().then(Vec::new), inputs: Inputs::default() };
    let (ended, inputs) = (rounds.run().await, rounds.inputs());
    match ended {
        Ok(()) => Ok(inputs),
        Err(BuildError::Failed(failure)) => Err(Failure { violations: [inputs.violations, failure.violations].concat(), ..failure }.into()),
        // Report violations before registry failures: they are about the package.
        Err(BuildError::Registry(summary) | BuildError::Contradiction(summary)) if !inputs.violations.is_empty() => {
            Err(Failure { violations: inputs.violations, ..Failure::found(Phase::Fetch, summary) }.into())
        }
        Err(error) => Err(error),
    }
}

impl Rounds<'_> {
    async fn run(&mut self) -> Result<(), BuildError> {
        let Self { build_dir, plan, .. } = *self;
        self.install(&plan.build.requires).await?;
        self.prepare().await?;
        let mut more = Vec::new();
        for hook in hooks(plan) {
            let answer = backend::requires(build_dir, plan, *hook).await?;
            self.inputs.violations.extend(answer.violations);
            let installed = self.inputs().files;
            for text in answer.value {
                let text = checked_requirement(&text).map_err(|error| Failure::found(Phase::Plan, error.to_string()))?;
                if !more.contains(&text) && !is_met(&text, &installed) {
                    more.push(text);
                }
                if more.len() > REQUIREMENTS_MAX {
                    return Err(Failure::found(Phase::Plan, PlanError::Requirements { got: more.len() }.to_string()).into());
                }
            }
        }
        self.install(&more).await
    }

    /// Everything that the build got so far, with or without the proxy.
    fn inputs(&self) -> Inputs {
        let (mut inputs, mut served) = (self.inputs.clone(), self.proxy.served());
        inputs.files.extend(served.files);
        served.unfiltered.extend(inputs.unfiltered);
        Inputs { unfiltered: served.unfiltered.into_iter().collect(), ..inputs }
    }

    async fn install(&mut self, requirements: &[String]) -> Result<(), BuildError> {
        if requirements.is_empty() {
            return Ok(());
        }
        if let Some(all) = self.plain.take().map(|earlier| [earlier.as_slice(), requirements].concat())
            && let Some(wheels) = choice::choose(&self.machine, self.plan, &all).await
        {
            match environment::provide(self.build_dir, &self.plan.python, &wheels, &self.machine.cache).await {
                Err(error @ (BuildError::Failed(_) | BuildError::Sandbox(SandboxError::NotStarted { .. }))) => {
                    tracing::debug!(%error, "cannot install the wheels without pip");
                }
                provided => {
                    self.inputs
                        .unfiltered
                        .extend(wheels.iter().filter(|wheel| wheel.is_unfiltered).map(|wheel| wheel.file.project.clone()));
                    self.inputs.files.extend(wheels.into_iter().map(|wheel| (wheel.file.name.to_string(), wheel.file)));
                    self.plain = Some(all);
                    return provided;
                }
            }
        }
        install(self.build_dir, self.plan, &self.proxy, requirements, &mut self.inputs.violations).await
    }

    /// Runs the commands of the release workflow. They were written for a machine with a network and more tools, so they may
    /// fail or look for a server. The comparison shows whether the build needed them.
    async fn prepare(&mut self) -> Result<(), BuildError> {
        let tag = self.plan.head.as_ref().and_then(|head| head.tag.as_deref()).unwrap_or_default();
        let source = self.build_dir.source_inside().display().to_string();
        for script in &self.plan.scripts {
            let mut variables = script.variables.clone();
            variables.extend(python_variables());
            let fixed = [("GITHUB_REF", tag), ("GITHUB_REF_NAME", tag.trim_start_matches("refs/tags/")), ("PIP_NO_INDEX", "1")];
            variables
                .extend(fixed.into_iter().chain([("GITHUB_WORKSPACE", source.as_str())]).map(|(name, value)| (name.into(), value.into())));
            variables.insert("SOURCE_DATE_EPOCH".to_owned(), self.plan.epoch.to_string());
            let folder = format!("{source}/{}", script.folder.display()).replace('\0', "");
            let argv = ["/bin/sh", "-c", IN_FOLDER, &folder, &script.text].map(str::to_owned).into();
            let task = Task { argv, variables, network: Network::None, folders: self.plan.python.folders.clone(), tools: Mode::ReadOnly };
            let finished = self.build_dir.run(task).await?;
            self.inputs.violations.extend(violations(&finished).into_iter().filter(|violation| !violation.starts_with("network:")));
            if !matches!(finished.exit, Exit::Code(_)) {
                return Err(Failure::of(Phase::Build, &finished, self.build_dir.limits()).into());
            }
        }
        Ok(())
    }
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
    if last.is_err() {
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
    let (index, constraints) = (format!("http://127.0.0.1:{PORT}/simple/"), plan.constraints.join("\n") + "\n");
    let options = ["--quiet", "--index-url", &index, "--no-compile", "--no-cache-dir", "--constraint", "/tmp/constraints.txt"];
    let mut argv: Vec<_> = [&python, "-I", "-c", PIP, &constraints, "install"].into_iter().chain(options).map(str::to_owned).collect();
    if kinds == Kinds::WheelsOnly {
        argv.extend(["--only-binary", ":all:"].map(str::to_owned));
    }
    argv.push("--".to_owned());
    argv.extend(requirements.iter().cloned());
    let network = proxy.network(PORT);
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
