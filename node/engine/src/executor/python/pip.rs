//! Installs the build requirements of a Python package through the recording proxy.
//!
//! There are two rounds: the requirements in the recipe, and then those that the build backend adds when it is called.
//! A plain [`choice`] of wheels gets a kept [`environment`]. Otherwise pip runs in the sandbox and can reach only the proxy.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr as _;

use pep440_rs::Version;
use pep508_rs::VersionOrUrl;
use quorate_proto::result::Phase;

use super::backend::{self, Hook};
use super::requirement::{PlanError, REQUIREMENTS_MAX, checked_requirement, requirement};
use super::{choice, environment};
use crate::build_dir::{BuildError, Failure};
use crate::environment::Python;
use crate::executor::proxies::python::TimeMachine;
use crate::executor::session::Session;
use crate::executor::subject::OwnRegistry;
use crate::executor::tools::required;
use crate::fetch::Inputs;
use crate::proxy::{Failed, FetchedFile, Proxy, blame_or};
use crate::recipe::{Install, PythonBuild, ToolName};
use crate::sandbox::SandboxError;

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

/// The state of the rounds. One proxy serves all of them, so that its limits apply to the whole build.
pub(in crate::executor) struct Pip<'a> {
    step: &'a PythonBuild,
    python: &'a Python,
    machine: TimeMachine,
    proxy: Proxy,
    /// The requirements so far. `None` once pip has installed something.
    plain: Option<Vec<String>>,
}

impl<'a> Pip<'a> {
    /// Installs the requirements of the backend and of every step `pip/install`.
    pub(in crate::executor) async fn begin(session: &mut Session<'a>, step: &'a PythonBuild) -> Result<Self, BuildError> {
        let Session { context, recipe, subject, tools, dir, .. } = *session;
        let OwnRegistry::Pypi(registries, withheld) = &subject.registry else {
            return Err(Failure::found(Phase::Plan, "`python/build` works only for a Python package").into());
        };
        let (http, cache) = (context.http.clone(), context.cache.clone());
        let machine = TimeMachine { registries: registries.clone(), cutoff: session.cutoff(), withheld: withheld.clone(), http, cache };
        let proxy = Proxy::start(|recorder| machine.clone().routes(recorder))?;
        // A kept environment is for an interpreter of this machine, and replaces the whole tools folder.
        let plain = (dir.is_on_host() && recipe.tools.len() == 1).then(Vec::new);
        let mut pip = Self { step, python: &required(tools.python.as_ref(), ToolName::Python)?.python, machine, proxy, plain };
        let more = recipe.install.iter().flat_map(Install::of_pip);
        pip.install(session, &checked(step.requires.iter().chain(more))?).await?;
        Ok(pip)
    }

    /// Installs the further requirements that the backend asks for.
    pub(in crate::executor) async fn install_for_backend(&mut self, session: &mut Session<'_>) -> Result<(), BuildError> {
        let mut asked = Vec::new();
        for hook in Hook::of(session, self.step) {
            asked.extend(backend::call::<Vec<String>>(session, self.step, &self.step.directory, hook.requirements()).await?.value);
        }
        let mut more = checked(&asked)?;
        more.retain(|text| !is_met(text, &session.progress.notes.inputs.files));
        self.install(session, &more).await
    }

    async fn install(&mut self, session: &mut Session<'_>, requirements: &[String]) -> Result<(), BuildError> {
        if requirements.is_empty() {
            return Ok(());
        }
        if let Some(all) = self.plain.take().map(|earlier| [earlier.as_slice(), requirements].concat())
            && let Some(wheels) = choice::choose(&self.machine, self.python, &self.step.constraints, &all).await
        {
            match environment::provide(session.dir, self.python, &wheels, &self.machine.cache).await {
                Err(error @ (BuildError::Failed(_) | BuildError::Sandbox(SandboxError::NotStarted { .. }))) => {
                    tracing::debug!(%error, "cannot install the wheels without pip");
                }
                provided => {
                    let unfiltered = wheels.iter().filter(|wheel| wheel.is_unfiltered).map(|wheel| wheel.file.project.clone()).collect();
                    let files = wheels.into_iter().map(|wheel| (wheel.file.name.to_string(), wheel.file)).collect();
                    session.add_inputs(Inputs { files, unfiltered, ..Inputs::default() });
                    self.plain = Some(all);
                    return provided;
                }
            }
        }
        self.install_with_pip(session, requirements).await
    }

    async fn install_with_pip(&self, session: &mut Session<'_>, requirements: &[String]) -> Result<(), BuildError> {
        let before = self.proxy.served().asked;
        let mut last = self.run_pip(session, &["--only-binary", ":all:"], requirements).await?;
        // So far only pip itself has run in this round, so every project that was asked for is really needed.
        let mut needed: BTreeSet<_> = self.proxy.served().asked.difference(&before).cloned().collect();
        needed.extend(requirements.iter().filter_map(|text| Some(requirement(text)?.name.to_string())));
        // Some requirements were published only as source. pip builds them, still with access to the proxy only.
        if let Err(failure) = last {
            session.progress.notes.violations.extend(failure.violations);
            last = self.run_pip(session, &[], requirements).await?;
        }
        let served = self.proxy.served();
        let violations = last.map_err(|failure| classify(failure, &needed, &served.failures))?;
        session.add_inputs(Inputs {
            files: served.files,
            unfiltered: served.unfiltered.into_iter().collect(),
            violations,
            surroundings: None,
        });
        Ok(())
    }

    async fn run_pip(
        &self,
        session: &Session<'_>,
        more: &[&str],
        requirements: &[String],
    ) -> Result<Result<Vec<String>, Failure>, SandboxError> {
        let python = self.python.executable.to_string_lossy();
        let (index, constraints) = (format!("http://127.0.0.1:{PORT}/simple/"), self.step.constraints.join("\n") + "\n");
        let options = ["--quiet", "--index-url", &index, "--no-compile", "--no-cache-dir", "--constraint", "/tmp/constraints.txt"];
        let argv = [&python, "-I", "-c", PIP, &constraints, "install"].into_iter().chain(options).chain(more.iter().copied());
        let task = session.online(argv.chain(["--"]).chain(requirements.iter().map(String::as_str)), self.proxy.network(PORT));
        Ok(session.dir.check(Phase::Fetch, &session.dir.run(task).await?))
    }
}

/// Returns the requirements in their standard form, each once.
fn checked<'t>(texts: impl IntoIterator<Item = &'t String>) -> Result<Vec<String>, Failure> {
    let refused = |error: PlanError| Failure::found(Phase::Plan, error.to_string());
    let mut all = Vec::new();
    for text in texts {
        let text = checked_requirement(text).map_err(refused)?;
        all.extend((!all.contains(&text)).then_some(text));
        if all.len() > REQUIREMENTS_MAX {
            return Err(refused(PlanError::Requirements { got: all.len() }));
        }
    }
    Ok(all)
}

/// Blames the registry for a failure of pip only if a project that pip needed failed and may work later. The build could
/// ask for other projects to make its own failure look like one of the registry.
fn classify(failure: Failure, needed: &BTreeSet<String>, failures: &BTreeMap<String, Failed>) -> BuildError {
    let of_needed = failures.iter().filter(|(project, _)| needed.contains(*project)).map(|(_, failed)| failed);
    blame_or(failure, of_needed)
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
