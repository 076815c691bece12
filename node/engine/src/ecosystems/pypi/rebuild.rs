//! Builds a wheel or a source distribution with a build backend.

pub mod backend;
mod names;
mod old_setuptools;

use std::io;
use std::path::PathBuf;

use quorate_inspect::checkout::unpack::unpack;
use quorate_inspect::tarball::{UnpackError, is_ours};
use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystems::pypi::plan::{BuildPlan, Route};
use crate::ecosystems::pypi::release::Target;
use crate::rebuild::{Built, blocking, store};
use backend::Hook;

/// Runs a planned build. `fetch` has prepared the inputs.
pub async fn rebuild(build_dir: &BuildDir, plan: &BuildPlan, cache: &Cache) -> Result<Built, BuildError> {
    match (plan.target, plan.route) {
        (Target::SourceDistribution, _) => step(build_dir, plan, Hook::Sdist, cache).await,
        (Target::Wheel, Route::Direct | Route::FlitCommand | Route::IntoDist) => step(build_dir, plan, Hook::Wheel, cache).await,
        (Target::Wheel, Route::ThroughSourceDistribution) => {
            let sdist = step(build_dir, plan, Hook::Sdist, cache).await?;
            // A source distribution has the package in its top folder.
            let from_sdist = BuildPlan { folder: PathBuf::new(), ..plan.clone() };
            lay_out_again(build_dir, &sdist, cache).await?;
            let wheel = step(build_dir, &from_sdist, Hook::Wheel, cache).await?;
            Ok(Built { violations: [sdist.violations, wheel.violations].concat(), ..wheel })
        }
    }
}

async fn step(build_dir: &BuildDir, plan: &BuildPlan, hook: Hook, cache: &Cache) -> Result<Built, BuildError> {
    let answer = backend::build(build_dir, plan, hook).await?;
    let assists = answer.renamed.iter().map(|changed| names::assist_for(*changed, &plan.names)).collect();
    let built = store(build_dir, build_dir.out(), answer.value, cache, answer.violations).await?;
    Ok(Built { assists, ..built })
}

async fn lay_out_again(build_dir: &BuildDir, sdist: &Built, cache: &Cache) -> Result<(), BuildError> {
    let source = build_dir.replace_source().map_err(BuildError::Disk)?;
    let (cache, digest, name) = (cache.clone(), sdist.digest, sdist.name.clone());
    blocking(move || {
        let path = cache.get(digest).ok_or_else(|| BuildError::Disk(io::ErrorKind::NotFound.into()))?;
        unpack(&path, name.as_str(), &source).map(|_| ()).map_err(|error| match error {
            UnpackError::Io(error) if is_ours(&error) => BuildError::Disk(error),
            error => BuildError::Failed(Failure::found(Phase::Build, format!("the source distribution cannot be unpacked: {error}"))),
        })
    })
    .await?;
    build_dir.hand_over().map_err(BuildError::Sandbox)
}
