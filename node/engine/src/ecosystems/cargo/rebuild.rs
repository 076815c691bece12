//! Packs a crate with `cargo package --no-verify`, which runs no code of the package.

use quorate_proto::FileName;
use quorate_proto::result::Phase;
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, OUT, Task};
use crate::ecosystems::cargo::fetch::{package_offline, variables};
use crate::ecosystems::cargo::plan::{BuildPlan, Checkout};
use crate::rebuild::{Built, store};
use crate::sandbox::{Mode, Network};

/// Where cargo writes the `.crate` file, below the output folder.
const PACKED: &str = "target/package";
/// Replaces a commit by another one in a packed crate.
const NAME_COMMIT: &str = r#"cd "$1" && gzip -dc "$2" >plain && sed "s/$3/$4/" plain >named && gzip -nc named >"$2""#;

/// Packs a crate without a network. `fetch` has prepared the inputs.
pub async fn rebuild(build_dir: &BuildDir, plan: &BuildPlan, file: &FileName, cache: &Cache) -> Result<Built, BuildError> {
    let mut seen = run(build_dir, plan, package_offline(plan)).await?;
    if let (Some(named), Checkout::Commit { commit, .. }) = (&plan.named_commit, &plan.checkout) {
        let packed = format!("{OUT}/{PACKED}");
        let argv = ["/bin/sh", "-c", NAME_COMMIT, "sh", &packed, file.as_str(), commit, named].map(str::to_owned);
        seen.extend(run(build_dir, plan, argv.into()).await?);
    }
    store(build_dir, build_dir.out().join(PACKED), file.clone(), cache, seen).await
}

/// Runs a command without a network. Returns the violations of the sandbox.
async fn run(build_dir: &BuildDir, plan: &BuildPlan, argv: Vec<String>) -> Result<Vec<String>, BuildError> {
    let (variables, folders) = (variables(plan), plan.cargo.folders.clone());
    let finished = build_dir.run(Task { argv, variables, network: Network::None, folders, tools: Mode::ReadWrite }).await?;
    Ok(build_dir.check(Phase::Build, &finished)?)
}
