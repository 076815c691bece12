//! Provides Rust to the commands of a recipe, and runs the step `cargo/fetch`.

use std::sync::Arc;

use quorate_proto::PackageType;
use quorate_proto::result::Phase;
use quorate_registries::cargo::default_index;
use quorate_registries::cargo::index::Registry;

use crate::build_dir::BuildError;
use crate::executor::proxies::cargo::TimeMachine;
use crate::executor::session::Session;
use crate::executor::toolchains::cargo::home::PORT;
use crate::fetch::Inputs;
use crate::proxy::{Proxy, describe};
use crate::recipe::Directory;

/// Downloads the crates of each given folder that has a manifest.
const FETCH: &str = r#"export QUORATE_CARGO_OFFLINE=false
for folder; do [ ! -f "$folder/Cargo.toml" ] || (cd "$folder" && /build/tools/bin/cargo fetch) || exit; done"#;

/// Downloads the crates that the manifests in `directories` require. Without Rust, the command that needs it fails later.
pub(in crate::executor) async fn fetch(session: &mut Session<'_>, directories: &[Directory]) -> Result<(), BuildError> {
    let context = session.context;
    if session.tools.rust.is_none() {
        return Ok(());
    }
    let index = default_index(context.registries.get(PackageType::Cargo.as_str()).map(String::as_str)).await;
    let index = index.map_err(|error| BuildError::Registry(describe(&error)))?;
    let (http, cache) = (context.http.clone(), context.cache.clone());
    let machine =
        TimeMachine { registry: Arc::new(Registry::new(http.clone(), index)), cutoff: session.cutoff(), withheld: None, http, cache };
    let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
    let argv = ["/bin/sh", "-c", FETCH, "sh"].map(str::to_owned).into_iter().chain(directories.iter().map(|one| session.inside(one)));
    let finished = session.dir.run(session.online(argv, proxy.network(PORT))).await?;
    // These crates are tools of the workflow, so an index without dates is no assist of the build.
    session.add_inputs(Inputs { unfiltered: Vec::new(), ..Inputs::served(&proxy, session.dir, Phase::Fetch, &finished)? });
    Ok(())
}
