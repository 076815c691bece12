//! Creates what a reader of the manual works with: a sample project, a copy of the policy, and a file with the shell's settings.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use quorate_devnet::process;
use quorate_devnet::upstream::{Kind, Upstream};

use crate::network::{Network, path, write};
use crate::story::NAME;

/// The name under which the reader's commands use the registry and the git host.
const READER: &str = "reader";

/// Creates the files in `dir`, and returns the file that the reader sources.
pub(crate) fn create(dir: &Path, upstream: &Upstream, network: &Network) -> anyhow::Result<PathBuf> {
    create_project(&dir.join("shop"))?;
    // The reader gets a copy, because an edit of the original would change the coordinator's verdicts.
    fs::copy(&network.policy, dir.join("my-policy.toml")).context("copying the policy")?;
    let file = dir.join("env");
    write(&file, &shell_settings(dir, upstream, network)?)?;
    Ok(file)
}

/// Creates a repository whose main branch pins the honest release. Each attack has a branch that upgrades to its release.
fn create_project(project: &Path) -> anyhow::Result<()> {
    fs::create_dir(project).context("creating the sample project")?;
    git(project, &["init", "--quiet", "--initial-branch", "main"])?;
    git(project, &["config", "user.name", "Reader"])?;
    git(project, &["config", "user.email", "reader@shop.example"])?;
    commit_version(project, "1.0.0")?;
    for (branch, version) in [("hijacked", "1.0.1"), ("install-script", "1.1.0")] {
        git(project, &["switch", "--quiet", "--create", branch, "main"])?;
        commit_version(project, version)?;
    }
    git(project, &["switch", "--quiet", "main"])
}

fn commit_version(project: &Path, version: &str) -> anyhow::Result<()> {
    write(&project.join("requirements.txt"), &format!("{NAME}=={version}\n"))?;
    git(project, &["add", "requirements.txt"])?;
    git(project, &["commit", "--quiet", "--message", &format!("Use {NAME} {version}")])
}

/// Runs git without the user's configuration, which could require signed commits.
fn git(project: &Path, arguments: &[&str]) -> anyhow::Result<()> {
    let mut git = Command::new("git");
    git.args(arguments).current_dir(project).env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_CONFIG_NOSYSTEM", "1");
    let output = git.output().context("running git")?;
    ensure!(output.status.success(), "`git {}` failed: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn shell_settings(dir: &Path, upstream: &Upstream, network: &Network) -> anyhow::Result<String> {
    let client = process::program("quorate")?;
    let programs = client.parent().and_then(Path::to_str).context("the path of the programs is not UTF-8")?;
    let programs = shell_word(programs);
    let policy = shell_word(path(&dir.join("my-policy.toml")));
    let cache = shell_word(path(&dir.join("my-cache")));
    let server = &network.address;
    let registry = upstream.registry(Kind::Pypi, READER);
    let mirror = shell_word(&upstream.mirror_rule(READER));
    Ok(format!(
        r#"# Source this file in bash or zsh to use the demo network. Close the terminal to undo it.
export PATH={programs}:"$PATH"
export QUORATE_SERVER={server}
export QUORATE_POLICY={policy}
export QUORATE_CACHE_DIR={cache}
export PIP_EXTRA_INDEX_URL={registry}
# The demo contacts no public git host, and does not ask OSV.
export QUORATE_GIT_DIRECT=never QUORATE_OSV=off

# `scan` and `diff` read the demo's git host. Unless an option needs the network, they run without it, as they do after a fresh installation.
quorate() {{
    case "$* " in
    *" --verdicts-only "* | *" --image"* | *" --installed"* | *" --files "*) command quorate "$@" ;;
    "scan "*--require* | "scan "*--server*) command quorate "$@" --git-mirror {mirror} ;;
    "scan "* | "diff "*) (unset QUORATE_SERVER QUORATE_POLICY && command quorate "$@" --git-mirror {mirror}) ;;
    *) command quorate "$@" ;;
    esac
}}
"#
    ))
}

/// Quotes a text for the shell.
pub(crate) fn shell_word(text: &str) -> String {
    if text.chars().all(|character| character.is_ascii_alphanumeric() || "/._-".contains(character)) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
