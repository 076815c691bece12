//! The host side of one run: starts it, enforces the limits, stops it and reports what happened.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdUnixStream;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf, pipe};
use tokio::process::Child;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{sleep, timeout};

use super::argv::{self, Setting};
use super::counters::Counters;
use super::decoy::Decoys;
use super::init::{Ended, Report};
use super::launch::{self, LaunchSpec};
use super::space::Space;
use super::users::Users;
use super::wanted::host_in;
use super::{Command, Exit, Finished, Mode, Network, SUBCOMMAND, Sandbox, SandboxError, Violation, cgroup, log, seccomp, watch};

/// Time for process 1 to kill the command and report. After it, the host kills the whole sandbox.
const STOP_GRACE: Duration = Duration::from_secs(3);
/// Time for the kernel to remove the namespaces after a kill.
const TEARDOWN_MAX: Duration = Duration::from_secs(10);
/// Largest report. A real one has a few short lines.
const REPORT_BYTES_MAX: u64 = 16 << 10;

impl Sandbox {
    /// Runs the command until it ends or exceeds a limit. Dropping the future kills the run.
    ///
    /// A run during which the machine ran out of disk or memory is an error: its end says nothing about the command.
    pub async fn run(&self, command: &Command) -> Result<Finished, SandboxError> {
        let start = Instant::now();
        argv::check(command)?;
        let decoys = Decoys::plant(&command.decoys).map_err(SandboxError::host("planting decoys"))?;
        let cgroup = self.cgroups.create(&command.limits);
        let disk = take_stock(command).await;
        let mut running = self.start(command, &decoys, &cgroup).await?;
        let mut space = Space::of(command);
        let cut = tokio::select! {
            cut = running.supervise(command, &cgroup, &disk) => cut,
            never = space.watch() => match never {},
        };
        let lines = running.end(cut).await?;
        // A last look, because the command may have filled the disk after the watchdog's last one.
        let over_disk = {
            let disk = Arc::clone(&disk);
            spawn_blocking(move || disk.is_over(&[])).await
        };
        let cut = cut
            .or_else(|| cgroup.memory_was_exceeded().then_some(Exit::MemoryExceeded))
            .or_else(|| over_disk.is_ok_and(|over| over).then_some(Exit::DiskExceeded));
        let was_starved = cgroup.was_starved(command.limits.memory_bytes);
        remove(&cgroup).await;
        if was_starved {
            return Err(SandboxError::host("giving the build the memory that its limit allows")(io::ErrorKind::OutOfMemory.into()));
        }
        let log_tail = lines.log_tail;
        let (exit, mut violations) = judge(command, &lines.report, cut, &log_tail)?;
        space.check(exit)?;
        let opened = decoys.opened().map_err(SandboxError::host("reading the decoys' watch"))?;
        violations.extend(opened.into_iter().map(|path| Violation::KeyRead { path }));
        let seconds = start.elapsed().as_secs_f64();
        Ok(Finished { exit, log_tail, seconds, violations, limits_in_force: in_force(&cgroup) })
    }

    async fn start(&self, command: &Command, decoys: &Decoys, cgroup: &cgroup::Run) -> Result<Running, SandboxError> {
        if let (Network::Proxy { socket, .. }, Some(user)) = (&command.network, self.build_user) {
            // Connecting to a unix socket needs write permission on it.
            std::os::unix::fs::chown(socket, Some(user.uid), Some(user.gid))
                .map_err(SandboxError::host("giving the proxy's socket to the build user"))?;
        }
        let loader = match command.root {
            super::Root::Host | super::Root::Builder => None,
            super::Root::Folder(_) => {
                super::loader::of(&self.init_binary).await.map_err(SandboxError::host("finding our own libraries"))?
            }
        };
        let setting = Setting { init_binary: &self.init_binary, loader: loader.as_ref(), decoys: &decoys.files };
        let spec = LaunchSpec {
            bwrap: self.bwrap.clone(),
            args: argv::build(command, &setting)?,
            cgroup_procs: cgroup.procs(),
            build_user: self.build_user,
            users: (command.root == super::Root::Builder)
                .then(|| Users::of_this_machine(self.build_user))
                .transpose()
                .map_err(SandboxError::host("finding users for the build of an image"))?,
        };
        let spec = launch::encode(&spec).map_err(SandboxError::host("describing the sandbox"))?;
        Running::start(self, command, spec).await.map_err(SandboxError::host("starting the sandbox"))
    }
}

/// A started run with its channels: the report, the output, and the thread that keeps it alive.
struct Running {
    child: Child,
    process: u32,
    stop: OwnedWriteHalf,
    report: JoinHandle<Vec<Report>>,
    log: JoinHandle<io::Result<()>>,
    tail: log::Tail,
    output_exceeded: oneshot::Receiver<()>,
    _keeper: std::sync::mpsc::Sender<()>,
}

/// The report and output of a run that has ended.
struct Lines {
    report: Vec<Report>,
    log_tail: String,
}

impl Running {
    async fn start(sandbox: &Sandbox, command: &Command, spec: Vec<u8>) -> io::Result<Self> {
        let (ours, theirs) = StdUnixStream::pair()?;
        let (reader, writer) = io::pipe()?;
        let mut stage = tokio::process::Command::new(&sandbox.init_binary);
        stage.args([SUBCOMMAND, "launch"]).env_clear().current_dir("/").kill_on_drop(true);
        // Both directions of one socket: instructions go in, and the report of process 1 comes out.
        stage.stdin(Stdio::from(OwnedFd::from(theirs)));
        stage.stdout(Stdio::from(writer.try_clone()?)).stderr(Stdio::from(writer));
        let (child, keeper) = spawn_kept(stage).await?;
        ours.set_nonblocking(true)?;
        let (report, mut stop) = UnixStream::from_std(ours)?.into_split();
        stop.write_all(&spec).await?;
        let (exceeded, output_exceeded) = oneshot::channel();
        let reader = pipe::Receiver::from_owned_fd(reader.into())?;
        let tail = log::Tail::default();
        let log = log::collect(reader, command.log.clone(), command.limits.output_bytes_max, exceeded, tail.clone());
        Ok(Self {
            process: child.id().unwrap_or(0),
            child,
            stop,
            report: tokio::spawn(read_report(report, tail.clone())),
            log: tokio::spawn(log),
            tail,
            output_exceeded,
            _keeper: keeper,
        })
    }

    /// Waits until the run ends by itself or exceeds a limit. Returns the exceeded limit.
    async fn supervise(&mut self, command: &Command, cgroup: &cgroup::Run, disk: &Arc<watch::Disk>) -> Option<Exit> {
        let limits = &command.limits;
        let output = async {
            // The sender is dropped when the output ends within its limit. Then this branch must never finish.
            if (&mut self.output_exceeded).await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            // In this order, a command that has ended is never reported as stopped by a limit.
            biased;
            _ = self.child.wait() => None,
            () = output => Some(Exit::OutputExceeded),
            () = watch::memory(self.process, cgroup, limits.memory_bytes) => Some(Exit::MemoryExceeded),
            () = watch::disk(self.process, Arc::clone(disk)) => Some(Exit::DiskExceeded),
            () = sleep(limits.wall) => Some(Exit::TimedOut),
        }
    }

    /// Makes sure that every process of the run has ended, and collects the report and the output.
    async fn end(mut self, cut: Option<Exit>) -> Result<Lines, SandboxError> {
        if cut.is_some() {
            // Ask process 1 first, because it can still report what the command tried. A kill would lose the report.
            let _ = self.stop.write_all(b"s").await;
            if timeout(STOP_GRACE, self.child.wait()).await.is_err() {
                let _ = self.child.start_kill();
                let _ = timeout(TEARDOWN_MAX, self.child.wait()).await;
            }
        }
        let report = timeout(TEARDOWN_MAX, &mut self.report).await;
        let report = report.ok().and_then(Result::ok).unwrap_or_default();
        let log = timeout(TEARDOWN_MAX, &mut self.log).await;
        let log_tail = match log {
            Ok(Ok(outcome)) => outcome.map(|()| self.tail.text()).map_err(SandboxError::host("keeping the log"))?,
            Ok(Err(_)) | Err(_) => String::new(),
        };
        Ok(Lines { report, log_tail })
    }
}

/// Starts the stage from a thread that lives as long as the run. The kernel kills bubblewrap when the *thread* that
/// started it ends, and the async runtime may end its threads at any time.
async fn spawn_kept(mut stage: tokio::process::Command) -> io::Result<(Child, std::sync::mpsc::Sender<()>)> {
    let runtime = tokio::runtime::Handle::current();
    let (child_out, child_in) = oneshot::channel();
    let (keeper, release) = std::sync::mpsc::channel::<()>();
    std::thread::Builder::new().name("sandbox-keeper".into()).spawn(move || {
        let _guard = runtime.enter();
        let spawned = stage.spawn();
        // `stage` has copies of the pipe's write ends. While they are open, the output never reaches its end.
        drop(stage);
        let _ = child_out.send(spawned);
        // Returns when the run drops the sender.
        let _ = release.recv();
    })?;
    let child = child_in.await.map_err(|_| io::Error::other("the thread that starts the sandbox ended early"))??;
    Ok((child, keeper))
}

/// Reads the report to its end. Logs meanwhile that the command asks for the network.
async fn read_report(from: OwnedReadHalf, output: log::Tail) -> Vec<Report> {
    let (mut from, mut report) = (BufReader::new(from.take(REPORT_BYTES_MAX)), Vec::new());
    loop {
        let mut line = Vec::new();
        // On a reset connection, the bytes before the reset are still in `line`.
        let read = from.read_until(b'\n', &mut line).await;
        let lines = Report::read(&line);
        if lines.contains(&Report::Asked) {
            let output = output.text();
            let host = host_in(&output).unwrap_or("a host");
            tracing::info!("a build asks {host} for files. Builds have no network, so it may fail, but only after its own retries");
        }
        report.extend(lines);
        if !read.is_ok_and(|count| count > 0) {
            return report;
        }
    }
}

async fn take_stock(command: &Command) -> Arc<watch::Disk> {
    let writable = command.binds.iter().filter(|bind| bind.mode == Mode::ReadWrite);
    let dirs: Vec<_> = writable.map(|bind| bind.host.clone()).collect();
    let max = command.limits.disk_bytes_max;
    let stock = spawn_blocking(move || watch::Disk::before(dirs, max)).await;
    Arc::new(stock.unwrap_or_else(|_| watch::Disk::before(Vec::new(), max)))
}

/// Removes the groups. Retries, because processes leave their groups a moment after they ended.
async fn remove(cgroup: &cgroup::Run) {
    for _ in 0..100 {
        if cgroup.remove() {
            return;
        }
        sleep(Duration::from_millis(2)).await;
    }
}

fn judge(command: &Command, report: &[Report], cut: Option<Exit>, log_tail: &str) -> Result<(Exit, Vec<Violation>), SandboxError> {
    let mut ended = None;
    for line in report {
        match line {
            Report::Ready | Report::Asked => {}
            Report::NotStarted { reason } => {
                let program = command.argv.first().cloned().unwrap_or_default();
                return Err(SandboxError::NotStarted { program, reason: reason.clone() });
            }
            Report::Ended { ended: how, network } => ended = Some((*how, *network)),
        }
    }
    if !report.contains(&Report::Ready) && cut.is_none() {
        return Err(SandboxError::Setup { log_tail: log_tail.trim().to_owned() });
    }
    let mut violations = Vec::new();
    match ended {
        Some((_, network)) if network != Counters::default() => {
            violations.push(Violation::Network { unroutable: network.unroutable, refused_datagrams: network.refused_datagrams });
        }
        // A command that silenced process 1 may have hidden what it tried, so this is a violation too.
        None if cut.is_none() => violations.push(Violation::ReportMissing),
        Some(_) | None => {}
    }
    let by_itself = match ended {
        Some((Ended::Code(code), _)) => Exit::Code(code),
        Some((Ended::Signal(signal), _)) => Exit::Signal(signal),
        None => Exit::Signal(9),
    };
    Ok((cut.unwrap_or(by_itself), violations))
}

fn in_force(cgroup: &cgroup::Run) -> Vec<String> {
    let memory = cgroup.memory_force().unwrap_or("watchdog");
    let mut all = vec!["wall".to_owned(), format!("memory:{memory}"), "processes:rlimit".to_owned()];
    all.extend(cgroup.pids_force().map(|by| format!("processes:{by}")));
    all.extend(["output", "file-size:rlimit", "disk:watchdog"].map(str::to_owned));
    all.extend(seccomp::filter().map(|_| "system-calls:seccomp".to_owned()));
    all
}
