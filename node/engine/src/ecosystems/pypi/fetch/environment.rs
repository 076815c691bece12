//! Makes the virtual environment of a build, and keeps installed environments for later builds.
//!
//! An environment is installed in a sandbox of its own, which sees only the wheels and no source. It is kept as an archive, under
//! the digest of the interpreter's name, the installer and the wheels. Each build gets a copy, so no build can change it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::unpack::unpack;
use quorate_proto::Digest;
use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use super::choice::Wheel;
use crate::build_dir::{BuildDir, BuildError, Failure, TOOLS, Task};
use crate::ecosystems::pypi::rebuild::backend::python_variables;
use crate::environment::Python;
use crate::rebuild::{blocking, store};
use crate::sandbox::{Mode, Network, remove_tree};

const INSTALL: &str = include_str!("install.py");
const ARCHIVE: &str = "environment.tar";
/// The derived files that name an archive begin with this. Each has 64 bytes.
const PREFIX: &str = "python-environment-";
const NAMES_BYTES_MAX: u64 = 64 * 1000;

/// Adds the interpreter to the environment in `tools`, as Python's `venv` does. No code of a package may have run in that folder.
pub(super) fn link(tools: &Path, python: &Python) -> io::Result<()> {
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

/// Replaces the build's environment by one with these wheels. After a [`BuildError::Failed`] the earlier one is still there.
pub(super) async fn provide(build_dir: &BuildDir, python: &Python, wheels: &[Wheel], cache: &Cache) -> Result<(), BuildError> {
    let digests: String = wheels.iter().map(|wheel| wheel.file.digest.to_hex()).collect();
    let inputs = format!("{}\n{}\n{digests}\n{INSTALL}", python.executable.display(), python.version);
    let name = format!("{PREFIX}{}-{}", rustix::process::geteuid().as_raw(), Digest::of(inputs.as_bytes()).to_hex());
    let archive = match cache.own_derived(&name).and_then(|hex| cache.get(Digest::from_hex(&hex).ok()?)) {
        Some(archive) => archive,
        None => install(&build_dir.another()?, python, wheels, cache, &name).await?,
    };
    let (tools, python) = (build_dir.tools(), python.clone());
    blocking(move || {
        let next = tempfile::tempdir_in(tools.parent().unwrap_or(&tools))?;
        // The wheels' own code could write the archive, so pip gets its turn if the archive is not usable.
        let made = unpack(&archive, ARCHIVE, next.path()).map_err(io::Error::other).and_then(|_| link(next.path(), &python));
        made.map_err(|error| Failure::found(Phase::Fetch, error.to_string()))?;
        fs::set_permissions(next.path(), fs::metadata(&tools)?.permissions())?;
        remove_tree(&tools)?;
        Ok(fs::rename(next.keep(), &tools)?)
    })
    .await?;
    Ok(build_dir.hand_over()?)
}

async fn install(scratch: &BuildDir, python: &Python, wheels: &[Wheel], cache: &Cache, name: &str) -> Result<PathBuf, BuildError> {
    for wheel in wheels {
        fs::copy(&wheel.path, scratch.source().join(wheel.file.name.as_str()))?;
    }
    link(&scratch.tools(), python)?;
    scratch.hand_over()?;
    let argv = [&format!("{TOOLS}/bin/python"), "-I", "-c", INSTALL].map(str::to_owned).into();
    let task =
        Task { argv, variables: python_variables(), network: Network::None, folders: python.folders.clone(), tools: Mode::ReadWrite };
    // A violation belongs to the result of every build with these wheels. The build itself will show it again.
    if let Some(violation) = scratch.check(Phase::Fetch, &scratch.run(task).await?)?.pop() {
        return Err(Failure::found(Phase::Fetch, violation).into());
    }
    let archive = store(scratch, scratch.out(), ARCHIVE.parse().expect("a valid file name"), cache, Vec::new()).await?;
    cache.put_own_derived(name, &[archive.digest.to_hex().as_bytes()])?;
    cache.trim_derived(PREFIX, NAMES_BYTES_MAX)?;
    cache.get(archive.digest).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound).into())
}
