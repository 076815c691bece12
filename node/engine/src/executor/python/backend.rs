//! Calls the PEP 517 hooks of a build backend. Each call runs in a process of its own in the sandbox.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::tarball::is_ours;
use quorate_proto::result::Phase;
use serde::{Deserialize, Serialize};

use super::names::{Changed, RENAME, Wanted};
use super::old_setuptools::OLD_SETUPTOOLS;
use crate::build_dir::{BuildError, Failure, OUT, TOOLS};
use crate::executor::session::Session;
use crate::executor::subject::{UploadValue, from_upload};
use crate::recipe::{PythonBuild, Route};
use crate::sandbox::SandboxError;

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
pub(super) enum Hook {
    /// Asks for more requirements to build a wheel.
    RequiresForWheel,
    /// Asks for more requirements to build a source distribution.
    RequiresForSdist,
    /// Builds a wheel.
    Wheel,
    /// Builds a source distribution.
    Sdist,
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
pub(super) struct Answer<T> {
    /// The value that the hook returned.
    pub(super) value: T,
    /// The names in the built file that were replaced by published ones.
    pub(super) renamed: Vec<Changed>,
}

impl Hook {
    /// Returns the hooks that make the published kind of file, in order.
    pub(super) fn of(session: &Session<'_>, step: &PythonBuild) -> &'static [Self] {
        match step.route {
            _ if Path::new(session.subject.file.as_str()).extension().is_none_or(|ending| ending != "whl") => &[Self::Sdist],
            Route::ThroughSourceDistribution => &[Self::Sdist, Self::Wheel],
            Route::Direct | Route::FlitCommand | Route::IntoDist => &[Self::Wheel],
        }
    }

    /// Returns the hook that names the requirements of this one.
    pub(super) fn requirements(self) -> Self {
        if self == Self::Sdist { Self::RequiresForSdist } else { Self::RequiresForWheel }
    }

    fn name(self) -> &'static str {
        match self {
            Self::RequiresForWheel => "get_requires_for_build_wheel",
            Self::RequiresForSdist => "get_requires_for_build_sdist",
            Self::Wheel => "build_wheel",
            Self::Sdist => "build_sdist",
        }
    }
}

/// Calls a hook for the project in `directory`. One that builds returns the name of the new file in the build directory's `out`.
pub(super) async fn call<T>(session: &mut Session<'_>, step: &PythonBuild, directory: &Path, hook: Hook) -> Result<Answer<T>, BuildError>
where
    T: for<'de> Deserialize<'de>,
{
    let names = from_upload!(session.subject, UploadValue::PythonNames(names) => names.clone()).unwrap_or_default();
    let spec = Spec {
        directory: session.inside(directory),
        backend: &step.backend,
        backend_path: &step.backend_path,
        is_old: step.old_setuptools,
        hook: hook.name(),
        settings: &step.settings,
        out: OUT,
        names: (&names).into(),
    };
    let spec = serde_json::to_string(&spec).expect("text and lists of text always serialise");
    let task = session.offline([format!("{TOOLS}/bin/python"), "-c".to_owned(), format!("{RENAME}{OLD_SETUPTOOLS}{RUNNER}"), spec]);
    let failed = |summary: String| BuildError::from(Failure::found(Phase::Build, summary));
    match session.run(task).await {
        // The virtual environment can be changed by the build's own requirements, so this is the package's fault.
        Err(BuildError::Sandbox(error @ SandboxError::NotStarted { .. })) => return Err(failed(error.to_string())),
        ended => ended?,
    }
    let bytes = tree::read(&session.dir.out(), ANSWER, ANSWER_BYTES_MAX).map_err(|error| match error {
        error if is_ours(&error) => BuildError::Disk(error),
        error => failed(format!("the answer of the build backend cannot be read: {error}")),
    })?;
    let bytes = bytes.ok_or_else(|| failed(format!("the build backend gave no answer to {}", hook.name())))?;
    serde_json::from_slice(&bytes).map_err(|error| failed(format!("the build backend gave an invalid answer to {}: {error}", hook.name())))
}
