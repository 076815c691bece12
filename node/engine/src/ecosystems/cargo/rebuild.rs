//! Packs a crate with `cargo package --no-verify`, which runs no code of the package.

use std::fs::File;
use std::io;

use quorate_inspect::tarball::is_ours;
use quorate_proto::FileName;
use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, Failure, Task};
use crate::ecosystems::cargo::amend::Packed;
use crate::ecosystems::cargo::fetch::{package_offline, variables};
use crate::ecosystems::cargo::lock;
use crate::ecosystems::cargo::plan::{BuildPlan, Checkout};
use crate::rebuild::{Built, blocking, store};
use crate::sandbox::{Mode, Network};

/// Where cargo writes the `.crate` file, below the output folder.
const PACKED: &str = "target/package";
/// Follows the commit in cargo's record if the tree had uncommitted changes.
const DIRTY: &str = ",\n    \"dirty\": true";

/// Packs a crate without a network. `fetch` has prepared the inputs.
pub async fn rebuild(build_dir: &BuildDir, plan: &BuildPlan, file: &FileName, cache: &Cache) -> Result<Built, BuildError> {
    let (argv, variables, folders) = (package_offline(plan), variables(plan), plan.cargo.folders.clone());
    let finished = build_dir.run(Task { argv, variables, network: Network::None, folders, tools: Mode::ReadWrite }).await?;
    let seen = build_dir.check(Phase::Build, &finished)?;
    let built = store(build_dir, build_dir.out().join(PACKED), file.clone(), cache, seen).await?;
    let (plan, tools, cache) = (plan.clone(), build_dir.tools(), cache.clone());
    blocking(move || {
        let lock = if plan.lock.is_some() { lock::of_crate(&tools, lock::ALONE)? } else { None };
        if lock.is_none() && plan.named_commit.is_none() {
            return Ok(built);
        }
        let packed = File::open(cache.get(built.digest).ok_or(io::Error::from(io::ErrorKind::NotFound))?)?;
        let bytes = amended(packed, &plan, lock, &built.name).map_err(|error| match error {
            error if is_ours(&error) => BuildError::Disk(error),
            error => Failure::found(Phase::Build, format!("cannot read the packed crate: {error}")).into(),
        })?;
        let (digest, _) = cache.put(&bytes)?;
        Ok(Built { digest, size_bytes: bytes.len() as u64, ..built })
    })
    .await
}

/// The crate with the commit that the plan names, and with the lock file that cargo wrote for the crate alone.
fn amended(packed: File, plan: &BuildPlan, lock: Option<Vec<u8>>, name: &FileName) -> io::Result<Vec<u8>> {
    let mut packed = Packed::read(packed)?;
    if let (Some(named), Checkout::Commit { commit, .. }) = (&plan.named_commit, &plan.checkout) {
        let named = format!("\"{named}\"{}", if plan.is_dirty { DIRTY } else { "" });
        packed.change(".cargo_vcs_info.json", |record| record.replacen(&format!("\"{commit}\""), &named, 1))?;
    }
    if let Some(lock) = lock {
        packed.change("Cargo.lock", |_| String::from_utf8_lossy(&lock).into_owned())?;
    }
    packed.compressed(name.as_str())
}
