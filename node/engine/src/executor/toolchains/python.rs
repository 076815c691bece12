//! Gets the Python that a recipe names: the machine's own if it has that minor version, else a downloaded one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::symlink;
use std::path::Path;

use quorate_proto::Digest;
use quorate_proto::result::{Assist, Phase, Tool};

use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Context, NEAREST_TOOLCHAIN, ToolchainUse, assist, tool};
use crate::environment::Python;
use crate::proxy::describe;
use crate::recipe::Variables;
use crate::sandbox::Network;
use crate::toolchain::download::DownloadError;
use crate::toolchain::{Kind, Toolchain};

/// The minor versions of Python 3 that may be downloaded. The sandbox's own scripts need the lowest.
pub(crate) const MINORS: std::ops::RangeInclusive<u64> = 8..=30;

/// A Python for a build.
#[derive(Debug)]
pub(crate) struct Interpreter {
    pub(crate) python: Python,
    /// The digest of its files, if it was downloaded.
    pub(crate) digest: Option<Digest>,
}

impl Interpreter {
    /// Gets the minor version of `stated`, such as `3.12`. The machine's Python stands in for a version that cannot be had.
    pub(crate) async fn get(context: &Context, machine: &Python, stated: &str, assists: &mut Vec<Assist>) -> Result<Self, BuildError> {
        let own = Self { python: machine.clone(), digest: None };
        let wanted = stated.split('.').take(2).collect::<Vec<_>>().join(".");
        if machine.version.starts_with(&format!("{wanted}.")) {
            return Ok(own);
        }
        if !wanted.strip_prefix("3.").and_then(|minor| minor.parse().ok()).is_some_and(|minor| MINORS.contains(&minor)) {
            let reason = format!("`[tools]` needs a released version of Python from 3.{} on, and has {stated:?}", MINORS.start());
            return Err(Failure::found(Phase::Plan, reason).into());
        }
        if context.toolchains == ToolchainUse::Exact {
            match context.downloads().get(Kind::Python, &wanted).await {
                Ok(toolchain) => return Ok(Self::of(toolchain, &wanted)),
                Err(DownloadError::Unpack(error)) => return Err(error.into()),
                Err(DownloadError::Channel(error)) if error.is_temporary() => {
                    return Err(BuildError::Registry(describe(&DownloadError::Channel(error))));
                }
                Err(_) => {}
            }
        }
        let obstacle = if context.toolchains == ToolchainUse::Exact { "cannot download it" } else { "may use only the machine's own" };
        let reason = format!("the recipe names Python {wanted}, but this node {obstacle}");
        assists.push(assist(NEAREST_TOOLCHAIN, &format!("python {}", machine.version), &reason));
        Ok(own)
    }

    pub(crate) fn tools(&self) -> [Tool; 2] {
        [tool("python", &self.python.version, self.digest), tool("pip", &self.python.pip, None)]
    }

    fn of(Toolchain { folder, version, digest, .. }: Toolchain, minor: &str) -> Self {
        let bundled = std::fs::read_dir(folder.join(format!("lib/python{minor}/ensurepip/_bundled"))).into_iter().flatten().flatten();
        let mut pips = bundled.filter_map(|entry| Some(entry.file_name().to_str()?.strip_prefix("pip-")?.split('-').next()?.to_owned()));
        let executable = folder.join(format!("bin/python{minor}"));
        Self { python: Python { executable, folders: vec![folder], version, pip: pips.next().unwrap_or_default() }, digest: Some(digest) }
    }
}

/// Returns the variables that keep Python inside the sandbox and its output the same in every run.
pub(crate) fn variables(network: &Network) -> Variables {
    let fixed = [
        ("PYTHONHASHSEED", "0"),
        ("PYTHONDONTWRITEBYTECODE", "1"),
        ("PYTHONNOUSERSITE", "1"),
        ("PIP_CONFIG_FILE", "/dev/null"),
        ("PIP_NO_INPUT", "1"),
        ("PIP_DISABLE_PIP_VERSION_CHECK", "1"),
    ];
    let offline = (*network == Network::None).then_some(("PIP_NO_INDEX", "1"));
    fixed.into_iter().chain(offline).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Adds the interpreter to the environment in `tools`, as Python's `venv` does. No code of a package may have run in that folder.
pub(crate) fn link(tools: &Path, python: &Python) -> io::Result<()> {
    let minor = python.version.rsplit_once('.').map_or("3", |(minor, _)| minor);
    fs::create_dir_all(tools.join(format!("lib/python{minor}/site-packages")))?;
    fs::create_dir_all(tools.join("bin"))?;
    for name in ["python", "python3", &format!("python{minor}")] {
        symlink(&python.executable, tools.join("bin").join(name))?;
    }
    // Some systems install compiled packages there.
    symlink("lib", tools.join("lib64"))?;
    let home = python.executable.parent().unwrap_or(Path::new("/")).display();
    let text = format!("home = {home}\ninclude-system-site-packages = false\nversion = {}\n", python.version);
    File::create_new(tools.join("pyvenv.cfg"))?.write_all(text.as_bytes())
}
