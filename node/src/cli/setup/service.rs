//! Starts the node: as a service if systemd runs here, and else in the foreground.

use quorate_manual::say;
use std::fs::{self, File, TryLockError};
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, ensure};
use tokio::process::Child;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::places::{Places, SERVICE};
use crate::cli::FAILED;

/// The unit of an ordinary user. The packaged one is for the whole system.
const UNIT: &str = "\
[Unit]
Description=Quorate node: rebuilds published packages and signs the results

[Service]
ExecStart=PROGRAM run --config CONFIG
Restart=on-failure
RestartSec=10
Delegate=memory pids
DelegateSubgroup=node

[Install]
WantedBy=default.target
";

/// A node in the foreground, and the requests to stop it.
pub(super) struct Attended {
    node: Child,
    signals: [Signal; 2],
}

/// Whether a node uses the data folder now. It holds this lock as long as it runs; `ready.json` may be left from a killed one.
pub(super) fn is_running(data: &Path) -> bool {
    File::open(data.join("lock")).is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Starts the node. Returns it if it runs in the foreground.
pub(super) fn start(places: &Places) -> anyhow::Result<Option<Attended>> {
    if let Some(reason) = why_not_a_service(places) {
        say!("{reason}, so the node runs here, until you press Ctrl-C");
        // Before the start, so that no request is missed.
        let signals = [signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?];
        let mut command = tokio::process::Command::from(places.program()?);
        if std::io::stderr().is_terminal() && std::env::var_os("RUST_LOG").is_none() {
            // For a person, its news would bury the steps of this command.
            command.env("RUST_LOG", "error");
        }
        let node = command.args(["run", "--config"]).arg(places.config()).kill_on_drop(true).spawn().context("starting the node")?;
        return Ok(Some(Attended { node, signals }));
    }
    if places.service.is_some() {
        // The timer says in time that the certificate ends.
        systemctl(&["enable", "--now", "quorate-node.service", "quorate-node-renew.timer"])?;
        say!("the node runs as a service; its log: journalctl --unit {SERVICE}");
    } else {
        write_unit(places)?;
        systemctl(&["--user", "daemon-reload"])?;
        systemctl(&["--user", "enable", "--now", "quorate-node.service"])?;
        say!("the node runs as a service, until you log out; to let it go on, run: loginctl enable-linger");
    }
    Ok(None)
}

fn why_not_a_service(places: &Places) -> Option<&'static str> {
    if !Path::new("/run/systemd/system").exists() {
        return Some("systemd does not run here");
    }
    if !Places::choose(None).is_ok_and(|usual| usual.settings == places.settings) {
        return Some("the service knows only the standard directories");
    }
    // After `su`, for example, a user has no session.
    let has_session = || {
        let shown =
            quorate_programs::command("systemctl").and_then(|mut systemctl| systemctl.args(["--user", "show-environment"]).output());
        shown.is_ok_and(|shown| shown.status.success())
    };
    (places.service.is_none() && !has_session()).then_some("systemd has no session for this user")
}

fn systemctl(arguments: &[&str]) -> anyhow::Result<()> {
    let status = quorate_programs::command("systemctl").and_then(|mut systemctl| systemctl.args(arguments).status());
    let status = status.context("starting systemctl")?;
    let whose = if arguments.contains(&"--user") { "--user " } else { "" };
    ensure!(status.success(), "`systemctl {}` failed: `journalctl {whose}--unit {SERVICE}` may say why", arguments.join(" "));
    Ok(())
}

fn write_unit(places: &Places) -> anyhow::Result<()> {
    let settings = places.settings.parent().context("the configuration has no directory")?;
    let path: PathBuf = settings.join("systemd/user/quorate-node.service");
    if path.exists() {
        return Ok(());
    }
    let program = std::env::current_exe().context("looking for this program")?;
    let unit = unit(&program, &places.config());
    fs::create_dir_all(path.parent().unwrap_or(settings))
        .and_then(|()| fs::write(&path, unit))
        .with_context(|| format!("writing `{}`", path.display()))
}

fn unit(program: &Path, config: &Path) -> String {
    // `%` begins a specifier.
    let quoted = |path: &Path| format!("{:?}", path.to_string_lossy().replace('%', "%%"));
    UNIT.replace("PROGRAM", &quoted(program)).replace("CONFIG", &quoted(config))
}

impl Attended {
    /// Waits until the node ends. Passes on a request to stop, which in a container comes to this process only.
    pub(super) async fn end(mut self) -> anyhow::Result<ExitCode> {
        let [terminate, interrupt] = &mut self.signals;
        let mut is_asked = false;
        loop {
            tokio::select! {
                ended = self.node.wait() => {
                    let code = ended.context("waiting for the node")?.code();
                    let code = code.map_or(if is_asked { 0 } else { FAILED }, |code| u8::try_from(code).unwrap_or(FAILED));
                    return Ok(ExitCode::from(code));
                }
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            is_asked = true;
            let pid = self.node.id().and_then(|pid| rustix::process::Pid::from_raw(pid.cast_signed()));
            // Fails only if the node has ended.
            let _ = pid.map(|pid| rustix::process::kill_process(pid, rustix::process::Signal::TERM));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_starts_this_program_with_this_configuration_whatever_their_paths_are() {
        let unit = unit(Path::new("/opt/a b/quorate-node"), Path::new("/home/100%/node.toml"));
        assert!(unit.contains("\nExecStart=\"/opt/a b/quorate-node\" run --config \"/home/100%%/node.toml\"\n"), "{unit}");
    }
}
