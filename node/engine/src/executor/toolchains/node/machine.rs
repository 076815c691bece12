//! Finds the node and npm that are installed on this machine.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_proto::result::{Phase, Tool};
use tokio::process::Command;

use super::Runtime;
use crate::build_dir::{BuildError, Failure};

/// Finds `node` and `npm` in `PATH` and follows links to the real files.
pub async fn machine() -> Result<Runtime, BuildError> {
    let [node, npm] = [program("node")?, program("npm")?];
    let npm_version = match version_in_manifest(&npm) {
        Some(version) => version,
        None => version_of(&node, &[&npm]).await,
    };
    let versions = [version_of(&node, &[]).await, npm_version];
    let names = ["node", "npm"].into_iter().zip(versions);
    let tools =
        names.map(|(name, version)| Tool { name: name.to_owned(), version: version.trim_start_matches('v').to_owned(), digest: None });
    let outside = |path: &PathBuf| !path.starts_with("/usr");
    let root = |path: &Path| path.parent().and_then(Path::parent).map(Path::to_owned);
    let folders = [&node, &npm].into_iter().filter_map(|path| root(path)).filter(outside).collect();
    Ok(Runtime { node, npm, folders, tools: tools.collect() })
}

fn program(name: &str) -> Result<PathBuf, BuildError> {
    let found = quorate_programs::find(name).and_then(|path| path.canonicalize());
    found.map_err(|_| Failure::found(Phase::Plan, format!("{name} is not in PATH; install it")).into())
}

/// Reads the version that `npm --version` would print, because starting npm takes a fifth of a second.
/// Returns `None` if the program is not npm's own script, as with the shim of a version manager.
fn version_in_manifest(npm: &Path) -> Option<String> {
    let package = npm.ancestors().nth(2).filter(|_| npm.ends_with("bin/npm-cli.js"))?;
    let manifest: serde_json::Value = serde_json::from_slice(&std::fs::read(package.join("package.json")).ok()?).ok()?;
    manifest["version"].as_str().map(str::to_owned)
}

async fn version_of(node: &Path, script: &[&Path]) -> String {
    let Ok(mut command) = quorate_programs::command(node).map(Command::from) else { return String::new() };
    command.args(script).arg("--version").stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    let output = command.output().await.map_or_default(|output| output.stdout);
    String::from_utf8_lossy(&output).trim().chars().take(40).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test]
    async fn the_recorded_version_of_npm_is_the_one_that_it_prints() {
        let equipment = machine().await.unwrap();
        let printed = version_of(&equipment.node, &[&equipment.npm]).await;
        assert!(printed.contains('.'), "{printed}");
        assert_eq!(equipment.tools[1].version, printed);
        assert_eq!(version_in_manifest(&equipment.node), None);
    }
}
