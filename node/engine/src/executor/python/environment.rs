//! Makes the virtual environment of a build, and keeps installed environments for later builds.
//!
//! This stage runs in a sandbox of its own, which sees only the wheels and no source, so it can serve every commit. It is kept as an
//! archive, under the digest of what precedes it. Each build gets a copy, so no build can change it.

use std::fs::{self};
use std::io::{self};
use std::path::PathBuf;

use quorate_inspect::checkout::unpack::unpack;
use quorate_proto::Digest;
use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use super::choice::Wheel;
use crate::build_dir::{BuildDir, BuildError, Failure, TOOLS, Task};
use crate::environment::Python;
use crate::executor::stages::StageKey;
use crate::executor::toolchains::python::{link, variables};
use crate::rebuild::{blocking, store};
use crate::sandbox::{Mode, Network, remove_tree};

const INSTALL: &str = include_str!("install.py");
const ARCHIVE: &str = "environment.tar";
/// The derived files that name an archive begin with this. Each has 64 bytes.
const PREFIX: &str = "python-environment-";
const NAMES_BYTES_MAX: u64 = 64 * 1000;

/// Replaces the build's environment by one with these wheels. After a [`BuildError::Failed`] the earlier one is still there.
pub(super) async fn provide(build_dir: &BuildDir, python: &Python, wheels: &[Wheel], cache: &Cache) -> Result<(), BuildError> {
    let digests: Vec<_> = wheels.iter().map(|wheel| wheel.file.digest).collect();
    let key = StageKey::default().then(&(python.executable.to_string_lossy(), &python.version, digests, INSTALL));
    let name = format!("{PREFIX}{}-{}", rustix::process::geteuid().as_raw(), key.0.to_hex());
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
    let task = Task {
        argv,
        variables: variables(&Network::None),
        network: Network::None,
        folders: python.folders.clone(),
        tools: Mode::ReadWrite,
    };
    // A violation belongs to the result of every build with these wheels. The build itself will show it again.
    if let Some(violation) = scratch.check(Phase::Fetch, &scratch.run(task).await?)?.pop() {
        return Err(Failure::found(Phase::Fetch, violation).into());
    }
    let archive = store(scratch, scratch.out(), ARCHIVE.parse().expect("a valid file name"), cache, Vec::new()).await?;
    cache.put_own_derived(name, &[archive.digest.to_hex().as_bytes()])?;
    cache.trim_derived(PREFIX, NAMES_BYTES_MAX)?;
    cache.get(archive.digest).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound).into())
}
