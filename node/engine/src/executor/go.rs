//! Provides Go to the commands of a recipe, and runs the step `go/download`.

use quorate_inspect::checkout::tree;

use super::proxies;
use super::session::Session;
use crate::build_dir::{BuildError, TOOLS};
use crate::executor::proxies::go::PORT;

/// Downloads the modules that `go.mod` at the top of the source requires. Without Go, the command that needs it fails later.
pub(super) async fn download(session: &mut Session<'_>) -> Result<(), BuildError> {
    let has_module = tree::open(&session.dir.source(), "go.mod".as_ref())?.is_some();
    let Some(go) = session.tools.go.as_ref().filter(|_| has_module) else { return Ok(()) };
    let (address, program) = (format!("QUORATE_GO_PROXY=http://127.0.0.1:{PORT}"), format!("{TOOLS}/bin/go"));
    let argv = ["env", &address, &program, "list", "-modcacherw", "-e", "-deps", "-f={{if false}}{{end}}", "./..."];
    let inputs = proxies::go::fetch(session.context, &go.root, session.dir, |network| session.online(argv, network)).await?;
    session.add_inputs(inputs);
    Ok(())
}
