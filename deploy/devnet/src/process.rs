//! Runs the programs of this project as child processes: starts them, waits until they are ready, and ends them.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, bail};
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

/// Longest wait until a program is ready.
pub(crate) const READY_WITHIN: Duration = Duration::from_mins(1);

/// Pause between two looks at a program's `ready.json`.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(25);

/// A running program. It ends when this value is dropped.
#[derive(Debug)]
pub struct Running {
    child: Child,
    log: PathBuf,
    ready: PathBuf,
}

/// Returns the path of a program in the folder of this one.
pub fn program(name: &str) -> anyhow::Result<PathBuf> {
    let own = std::env::current_exe().context("finding this program")?;
    let path = own.with_file_name(name);
    if !path.exists() {
        bail!("`{}` does not exist: build it with `cargo build -p {name}`", path.display());
    }
    Ok(path)
}

/// Runs a program until it ends, and returns its output. An exit code other than 0 is an error.
pub async fn run(name: &str, args: &[&str]) -> anyhow::Result<String> {
    run_under(&[], name, args).await
}

/// Like [`run`], but through another command, such as `env`.
pub async fn run_under(prefix: &[&str], name: &str, args: &[&str]) -> anyhow::Result<String> {
    let output = command(prefix, name)?.args(args).output().await.with_context(|| format!("running {name}"))?;
    if !output.status.success() {
        let printed = [output.stderr, output.stdout].concat();
        bail!("`{name} {}` failed: {}", args.join(" "), String::from_utf8_lossy(&printed).trim());
    }
    String::from_utf8(output.stdout).with_context(|| format!("reading the output of {name}"))
}

/// Runs a program whose exit code has a meaning, and returns the code and the output.
pub async fn ask(name: &str, args: &[&str]) -> anyhow::Result<(Option<i32>, String)> {
    ask_under(&[], name, args).await
}

/// Like [`ask`], but through another command, such as `ip netns exec HOST`.
pub async fn ask_under(prefix: &[&str], name: &str, args: &[&str]) -> anyhow::Result<(Option<i32>, String)> {
    let output = command(prefix, name)?.args(args).output().await.with_context(|| format!("running {name}"))?;
    if output.stdout.is_empty() {
        bail!("`{name} {}` printed nothing: {}", args.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok((output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned()))
}

fn command(prefix: &[&str], name: &str) -> anyhow::Result<Command> {
    let program = program(name)?;
    let mut command = prefix.first().map_or_else(|| Command::new(&program), Command::new);
    if let [_, rest @ ..] = prefix {
        command.args(rest).arg(program);
    }
    // A local network asks no forge but its own, which a mirror rule names.
    command.env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off");
    Ok(command)
}

impl Running {
    /// Starts `name run --config CONFIG`, with a log file beside the configuration. `data` is its data folder.
    pub fn start(name: &str, config: &Path, data: &Path) -> anyhow::Result<Self> {
        Self::start_under(&[], name, config, data)
    }

    /// Like [`Self::start`], but through another command. That command must replace itself with the program, as `ip netns exec HOST`
    /// does: the process id is compared, and the program is killed by it.
    pub fn start_under(prefix: &[&str], name: &str, config: &Path, data: &Path) -> anyhow::Result<Self> {
        let log = config.with_extension("log");
        let file = File::create(&log).with_context(|| format!("creating `{}`", log.display()))?;
        let child = command(prefix, name)?
            .args(["run", "--config"])
            .arg(config)
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("starting {name}"))?;
        Ok(Self { child, log, ready: data.join("ready.json") })
    }

    /// Waits until the program listens, and returns its `ready.json`.
    pub async fn ready(&mut self) -> anyhow::Result<Value> {
        let until = Instant::now() + READY_WITHIN;
        loop {
            let said = fs::read(&self.ready).ok().and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
            // An earlier process can have left the file.
            if let Some(said) = said.filter(|said| said["pid"].as_u64() == self.child.id().map(u64::from)) {
                return Ok(said);
            }
            if let Some(status) = self.child.try_wait()? {
                bail!("the program ended with {status} before it was ready; end of `{}`:\n{}", self.log.display(), self.tail());
            }
            if Instant::now() > until {
                bail!("the program was not ready after {READY_WITHIN:?}; end of `{}`:\n{}", self.log.display(), self.tail());
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// The id of the process, or `None` if it has ended.
    pub fn pid(&mut self) -> Option<u32> {
        self.child.try_wait().ok()?;
        self.child.id()
    }

    /// Kills the program and waits until it has ended.
    pub async fn kill(mut self) -> anyhow::Result<()> {
        self.child.kill().await.context("killing a program")
    }

    fn tail(&self) -> String {
        let text = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<_> = text.lines().collect();
        lines[lines.len().saturating_sub(10)..].join("\n")
    }
}
