//! Process 1 of the sandbox: starts the command, collects dead processes, relays connections and reports.
//!
//! The command must not stop or deceive this process, although both run as the same user:
//! - The kernel drops signals to process 1 from inside its own namespace.
//! - It makes itself non-dumpable, so it cannot be traced and its memory cannot be read.
//! - It reports on descriptor 0, a socket that no other process inside has.
//!
//! It uses plain threads and no async runtime, so that it starts fast and stays small.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use rustix::process::{DumpableBehavior, Pid, Resource, Rlimit, Signal, WaitOptions, WaitStatus};
use serde::{Deserialize, Serialize};

use super::counters::Counters;
use super::spec::InitSpec;
use super::{SUBCOMMAND, launch, relay};

/// Threads of process 1, with two for each relayed connection. The kernel counts them together with the command's.
pub(super) const OWN_TASKS: u64 = 8 + relay::CONNECTIONS_MAX as u64 * 2;
/// Pause between two looks at the network's counters.
const NETWORK_PERIOD: Duration = Duration::from_secs(1);
/// Exit code of a stage that failed before the command could start. 125 is what `env` and `timeout` use for this.
const SETUP_FAILED: u8 = 125;

/// One line of the report.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// The sandbox is ready. The command starts next.
    Ready,
    /// The command could not be executed.
    NotStarted {
        /// The operating system's error message.
        reason: String,
    },
    /// The command has tried to use the network for the first time.
    Asked,
    /// The command and all processes that it started have ended.
    Ended {
        /// The exit code or signal of the command.
        ended: Ended,
        /// Network attempts of the command.
        network: Counters,
    },
}

impl Report {
    /// Parses the lines of a report. Skips lines that are not valid.
    pub fn read(text: &[u8]) -> Vec<Self> {
        text.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
    }

    /// Encodes this as one line of JSON.
    pub fn to_line(&self) -> Vec<u8> {
        let mut line = serde_json::to_vec(self).expect("numbers and text always serialise");
        line.push(b'\n');
        line
    }
}

/// The end of the command itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ended {
    /// The command exited with this code.
    Code(i32),
    /// This signal ended the command.
    Signal(i32),
}

/// Runs a sandbox stage if this process was started as one. Call it first in `main`, before any runtime, thread or
/// argument parser, because a stage must stay small and single-threaded.
pub fn intercept() -> Option<ExitCode> {
    let mut args = std::env::args_os().skip(1);
    (args.next()? == SUBCOMMAND).then(|| sandbox_init(args))
}

/// Runs the hidden subcommand: `launch` on the host, or `init SPEC PROGRAM…` as process 1 inside.
pub fn sandbox_init(mut args: impl Iterator<Item = OsString>) -> ExitCode {
    let stage = args.next().unwrap_or_default();
    let outcome = match stage.to_str() {
        Some("launch") => Err(launch::launch()),
        Some("init") => init(args),
        _ => Err(io::Error::other("`sandbox-init` is internal: the node starts it for its builds")),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Standard error goes to the run's log, which the host shows when the setup fails.
            let _ = writeln!(io::stderr(), "sandbox {}: {error}", stage.display());
            ExitCode::from(SETUP_FAILED)
        }
    }
}

fn init(mut args: impl Iterator<Item = OsString>) -> io::Result<()> {
    let spec = args.next().ok_or_else(|| io::Error::other("the specification argument is missing"))?;
    let spec: InitSpec = serde_json::from_slice(spec.as_encoded_bytes())?;
    let program = args.next().ok_or_else(|| io::Error::other("the program argument is missing"))?;
    if std::process::id() != 1 {
        return Err(io::Error::other("`sandbox-init init` must run as process 1 of a sandbox"));
    }
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    limit(&spec)?;
    if let Some(relay) = &spec.relay {
        relay::start(relay)?;
    }
    // Read after the relay has started, so that only the command's attempts are counted.
    let before = Counters::read()?;
    report(&Report::Ready)?;
    let child = match Command::new(&program).args(args).stdin(Stdio::null()).spawn() {
        Ok(child) => child,
        Err(error) => return report(&Report::NotStarted { reason: error.to_string() }),
    };
    // When memory runs out, the kernel must kill the command and not process 1, which still has to report.
    let _ = std::fs::write(format!("/proc/{}/oom_score_adj", child.id()), "500");
    std::thread::Builder::new().spawn(stop_on_request)?;
    std::thread::Builder::new().spawn(move || watch_network(before))?;
    let ended = reap(child.id())?;
    report(&Report::Ended { ended, network: Counters::read()?.since(before) })
}

/// Sets resource limits. Since Linux 5.14 the process limit counts per user namespace, so the host user's other
/// processes do not use it up.
fn limit(spec: &InitSpec) -> io::Result<()> {
    // No core dumps: they would fill the disk and add files to the build's folder.
    let limits = [(Resource::Nproc, spec.process_count_max + OWN_TASKS), (Resource::Fsize, spec.file_bytes_max), (Resource::Core, 0)];
    for (resource, value) in limits {
        let ceiling = rustix::process::getrlimit(resource).maximum.unwrap_or(u64::MAX);
        let value = Some(value.min(ceiling));
        rustix::process::setrlimit(resource, Rlimit { current: value, maximum: value })?;
    }
    Ok(())
}

/// Waits for the command, kills the processes that it left running, and collects all of them.
fn reap(main: u32) -> io::Result<Ended> {
    let mut ended = None;
    loop {
        match rustix::process::wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid.as_raw_nonzero().get().cast_unsigned() == main => {
                ended = classify(status).or(ended);
                kill_all();
            }
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(rustix::io::Errno::CHILD) => break,
            Err(error) => return Err(error.into()),
        }
    }
    ended.ok_or_else(|| io::Error::other("the command's exit status was lost"))
}

fn classify(status: WaitStatus) -> Option<Ended> {
    status.exit_status().map(Ended::Code).or_else(|| status.terminating_signal().map(Ended::Signal))
}

/// Kills everything inside except this process. One call does it, so no fork can escape.
fn kill_all() {
    // `kill_process_group` negates its argument: -1 means every process, except the caller and process 1.
    let _ = rustix::process::kill_process_group(Pid::INIT, Signal::KILL);
}

/// Kills the command when the host asks for it (by any byte) or dies (end of file). [`reap`] then sees the end.
fn stop_on_request() {
    let mut byte = [0];
    while let Err(rustix::io::Errno::INTR) = rustix::io::read(io::stdin().as_fd(), &mut byte) {}
    kill_all();
}

/// Reports the first attempt to use the network soon, because the command may retry for long before it gives up.
fn watch_network(before: Counters) {
    while let Ok(now) = Counters::read() {
        // Also after an attempt: the command may print which host it wanted.
        std::thread::sleep(NETWORK_PERIOD);
        if now.since(before) != Counters::default() {
            let _ = report(&Report::Asked);
            return;
        }
    }
}

/// Writes a line of the report. It is so short that one write takes it whole, so two threads cannot mix their lines.
fn report(line: &Report) -> io::Result<()> {
    let bytes = line.to_line();
    let stdin = io::stdin();
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        match rustix::io::write(stdin.as_fd(), rest) {
            Ok(count) => rest = &rest[count..],
            Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
