//! Calls the PEP 517 hooks of a build backend. Each call runs in a process of its own in the sandbox.

use std::collections::BTreeMap;

use quorate_inspect::checkout::tree;
use quorate_inspect::tarball::is_ours;
use quorate_proto::FileName;
use quorate_proto::result::Phase;
use serde::{Deserialize, Serialize};

use crate::build_dir::{BuildDir, BuildError, Failure, OUT, TOOLS, Task};
use crate::ecosystems::pypi::plan::BuildPlan;
use crate::ecosystems::pypi::rebuild::names::{Changed, RENAME, Wanted};
use crate::ecosystems::pypi::rebuild::old_setuptools::OLD_SETUPTOOLS;
use crate::sandbox::{Mode, Network, SandboxError};

/// The file into which the runner writes the hook's answer.
const ANSWER: &str = "answer.json";
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// The Python program that calls a hook. It removes the source folder from the import path, as PEP 517 requires, because
/// `-c` adds it. Only folders in `backend-path` are importable.
const RUNNER: &str = "\
import importlib, json, os, sys
spec = json.loads(sys.argv[1])
os.chdir(spec['directory'])
sys.path[:] = [os.path.join(spec['directory'], p) for p in spec['backendPath']] + [p for p in sys.path if p not in ('', os.getcwd())]
name, _, attributes = spec['backend'].partition(':')
if spec['isOld']:
    restore()
try:
    backend = importlib.import_module(name)
    for attribute in filter(None, attributes.split('.')):
        backend = getattr(backend, attribute)
except (AttributeError, ModuleNotFoundError):
    if not spec['isOld']:
        raise
    backend = SetupCommands()
sys.argv = ['setup.py']
settings = spec['settings']
if spec['hook'] == 'build_wheel' and '--build-option' in settings:
    import importlib.metadata
    # Before 64, setuptools knows only options that it puts behind the command.
    if int(importlib.metadata.version('setuptools').split('.')[0]) < 64:
        settings = {'--global-option': settings['--build-option'] + settings.get('--global-option', [])}
hook = getattr(backend, spec['hook'], None)
if spec['backend'] == 'flit.sdist' and spec['hook'] == 'build_sdist':
    import inspect, pathlib
    maker = backend.SdistBuilder.from_ini_path(pathlib.Path('pyproject.toml'))
    options = {'gen_setup_py': False} if 'gen_setup_py' in inspect.signature(maker.build).parameters else {}
    answer = maker.build(pathlib.Path(spec['out']), **options).name
elif hook is None and spec['hook'].startswith('get_requires'):
    answer = []
elif spec['hook'].startswith('get_requires'):
    answer = list(hook(settings))
else:
    answer = hook(spec['out'], settings)
try:
    renamed = rename(os.path.join(spec['out'], answer), **spec['names']) if isinstance(answer, str) else []
except Exception:
    # The node says what is wrong with a file that is missing or cannot be read.
    renamed = []
with open(os.path.join(spec['out'], 'answer.json'), 'w') as file:
    json.dump({'value': answer, 'renamed': renamed}, file)
";

/// A hook of a backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    /// Asks for more requirements to build a wheel.
    RequiresForWheel,
    /// Asks for more requirements to build a source distribution.
    RequiresForSdist,
    /// Builds a wheel.
    Wheel,
    /// Builds a source distribution.
    Sdist,
}

/// The answer of a hook.
#[derive(Debug)]
pub struct Answer<T> {
    /// The value that the hook returned.
    pub value: T,
    /// The names in the built file that were replaced by published ones.
    pub renamed: Vec<Changed>,
    /// Forbidden actions that the hook tried before it succeeded.
    pub violations: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Spec<'a> {
    directory: String,
    backend: &'a str,
    backend_path: &'a [String],
    is_old: bool,
    hook: &'static str,
    settings: &'a BTreeMap<String, Vec<String>>,
    out: &'static str,
    names: Wanted<'a>,
}

/// The runner's report.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report<T> {
    value: T,
    renamed: Vec<Changed>,
}

impl Hook {
    fn name(self) -> &'static str {
        match self {
            Self::RequiresForWheel => "get_requires_for_build_wheel",
            Self::RequiresForSdist => "get_requires_for_build_sdist",
            Self::Wheel => "build_wheel",
            Self::Sdist => "build_sdist",
        }
    }
}

/// Asks the backend for more requirements.
pub async fn requires(build_dir: &BuildDir, plan: &BuildPlan, hook: Hook) -> Result<Answer<Vec<String>>, BuildError> {
    call(build_dir, plan, hook).await
}

/// Builds, and returns the name of the new file in the build directory's `out`.
pub async fn build(build_dir: &BuildDir, plan: &BuildPlan, hook: Hook) -> Result<Answer<FileName>, BuildError> {
    call(build_dir, plan, hook).await
}

async fn call<T: for<'de> Deserialize<'de>>(build_dir: &BuildDir, plan: &BuildPlan, hook: Hook) -> Result<Answer<T>, BuildError> {
    let spec = Spec {
        directory: inside(build_dir, plan),
        backend: &plan.build.backend,
        backend_path: &plan.build.backend_path,
        is_old: plan.is_old,
        hook: hook.name(),
        settings: &plan.settings,
        out: OUT,
        names: (&plan.names).into(),
    };
    let spec = serde_json::to_string(&spec).expect("text and lists of text always serialise");
    let mut variables = python_variables();
    variables.extend(plan.variables.clone());
    variables.insert("SOURCE_DATE_EPOCH".to_owned(), plan.epoch.to_string());
    let argv = [&format!("{TOOLS}/bin/python"), "-c", &format!("{RENAME}{OLD_SETUPTOOLS}{RUNNER}"), &spec].map(ToString::to_string).into();
    let task = Task { argv, variables, network: Network::None, folders: plan.python.folders.clone(), tools: Mode::ReadOnly };
    let finished = match build_dir.run(task).await {
        // The virtual environment can be changed by the build's own requirements, so this is the package's fault.
        Err(error @ SandboxError::NotStarted { .. }) => return Err(BuildError::Failed(Failure::found(Phase::Build, error.to_string()))),
        finished => finished?,
    };
    let violations = build_dir.check(Phase::Build, &finished)?;
    let failed = |summary: String| BuildError::Failed(Failure { violations: violations.clone(), ..Failure::found(Phase::Build, summary) });
    let bytes = tree::read(&build_dir.out(), ANSWER, ANSWER_BYTES_MAX).map_err(|error| match error {
        error if is_ours(&error) => BuildError::Disk(error),
        error => failed(format!("the answer of the build backend cannot be read: {error}")),
    })?;
    let bytes = bytes.ok_or_else(|| failed(format!("the build backend gave no answer to {}", hook.name())))?;
    let Report { value, renamed } = serde_json::from_slice(&bytes)
        .map_err(|error| failed(format!("the build backend gave an invalid answer to {}: {error}", hook.name())))?;
    Ok(Answer { value, renamed, violations })
}

/// Environment variables that keep Python inside the sandbox and its output the same in every run.
pub fn python_variables() -> BTreeMap<String, String> {
    [
        ("PYTHONHASHSEED", "0"),
        ("PYTHONDONTWRITEBYTECODE", "1"),
        ("PYTHONNOUSERSITE", "1"),
        ("PIP_CONFIG_FILE", "/dev/null"),
        ("PIP_NO_INPUT", "1"),
        ("PIP_DISABLE_PIP_VERSION_CHECK", "1"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into()
}

fn inside(build_dir: &BuildDir, plan: &BuildPlan) -> String {
    let (source, folder) = (build_dir.source_inside().display(), plan.folder.to_string_lossy());
    if folder.is_empty() { source.to_string() } else { format!("{source}/{folder}") }
}
