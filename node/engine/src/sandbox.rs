//! The build sandbox: runs one untrusted command with a read-only system, no network and hard limits.
//! Reports how the command ended and which forbidden things it tried.
//!
//! In scope: namespaces and mounts (made by bubblewrap from our own argument list), the switch to an
//! unprivileged build user, limits on memory, processes, output, files, disk and time, and the detection of
//! network attempts and of reads of the node's key.
//!
//! Out of scope: what is built, where its inputs come from, and what a violation means for a result. The
//! pipeline decides those.
//!
//! A run passes through three stages:
//! 1. `sandbox-init launch`, on the host: joins the cgroups, prepares the mounts, switches to the build user,
//!    and then replaces itself with `bwrap`.
//! 2. `bwrap`: makes the namespaces and starts the third stage inside.
//! 3. `sandbox-init init`, process 1 inside: starts the command, relays its connections, collects dead
//!    processes and reports. Nothing inside can signal, trace or outlive it.
#![expect(clippy::disallowed_methods, reason = "the stages start each other by paths that are fixed when the sandbox is opened")]

mod argv;
mod cgroup;
mod counters;
mod decoy;
mod init;
mod launch;
mod loader;
mod log;
mod output;
mod relay;
mod removal;
mod root;
mod run;
mod scratch;
mod seccomp;
mod space;
mod spec;
mod tree;
mod users;
mod wanted;
mod watch;
mod writable;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use counters::Counters;
pub use init::{Ended, Report, intercept, sandbox_init};
pub use output::open_output;
pub use removal::{lock_folder, remove_abandoned, remove_tree};
pub use scratch::Scratch;
pub use wanted::wanted_host;

/// The home folder inside the sandbox. It is private to the run and deleted after it.
pub const HOME: &str = "/home/build";
/// The hidden subcommand that starts the stages `launch` and `init`.
pub const SUBCOMMAND: &str = "sandbox-init";

/// Settings for sandboxes on this machine.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The bubblewrap binary. Default: the first `bwrap` in `PATH`.
    pub bwrap: Option<PathBuf>,
    /// The binary that has the subcommand `sandbox-init`. Default: the running binary.
    pub init_binary: Option<PathBuf>,
    /// The user that builds run as when the node runs as root. Must not be 0.
    pub build_uid: u32,
    /// The group that builds run as when the node runs as root. Must not be 0.
    pub build_gid: u32,
    /// Whether control groups enforce limits. Without them, a watchdog does.
    pub cgroups: CgroupUse,
}

impl Default for Config {
    fn default() -> Self {
        Self { bwrap: None, init_binary: None, build_uid: 65534, build_gid: 65534, cgroups: CgroupUse::Auto }
    }
}

/// Whether control groups are used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CgroupUse {
    /// Use control groups where this process may create them.
    #[default]
    Auto,
    /// Use only the watchdog and resource limits.
    Never,
}

/// One command to run, with everything that it may see.
#[derive(Clone, Debug)]
pub struct Command {
    /// The system folders that the command sees.
    pub root: Root,
    /// The program, by its path inside, and its arguments. Never empty.
    pub argv: Vec<String>,
    /// Environment variables. They override the fixed `HOME`, `LANG`, `PATH`, `TMPDIR`, `TZ` and `USER`.
    pub env: BTreeMap<String, String>,
    /// The working directory, as a path inside the sandbox.
    pub cwd: PathBuf,
    /// Host paths to show inside, mounted in this order.
    pub binds: Vec<Bind>,
    /// The network that the command can reach.
    pub network: Network,
    /// The resources that the command may use.
    pub limits: Limits,
    /// Paths inside at which a decoy file replaces a secret of the host, such as the node's key.
    pub decoys: Vec<PathBuf>,
    /// Host file that receives standard output and error, up to the output limit.
    pub log: Option<PathBuf>,
}

/// The system that a command sees: `/usr`, `/etc` and the other top folders, always read-only.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Root {
    /// The tools of this machine, without its configuration and data.
    #[default]
    Host,
    /// The system in this folder, such as an unpacked Debian root. The path is absolute. The folder's own `/dev`,
    /// `/home`, `/proc`, `/run`, `/sys` and `/tmp` are hidden: the sandbox makes its own.
    Folder(PathBuf),
    /// The tools of this machine, for a builder of images. The command is root of a user namespace with 65,536 users, and may mount.
    /// That exposes more of the kernel. It cannot undo the sandbox's own mounts, which belong to a namespace above its own.
    Builder,
}

/// One host path shown inside.
#[derive(Clone, Debug)]
pub struct Bind {
    /// The file, folder or socket on the host; it must exist.
    pub host: PathBuf,
    /// The absolute path at which it appears inside.
    pub inside: PathBuf,
    /// Whether the command can change it.
    pub mode: Mode,
}

impl Bind {
    /// Shows `path` at the same place inside, read-only: for interpreters outside `/usr`.
    pub fn same_place(path: impl Into<PathBuf>) -> Self {
        let host = path.into();
        Self { inside: host.clone(), host, mode: Mode::ReadOnly }
    }
}

/// Whether the command can change a bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The command can only read.
    ReadOnly,
    /// The command writes to the host. The disk limit counts the growth. See [`Sandbox::prepare_writable`].
    ReadWrite,
}

/// The network that a command can reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Network {
    /// No network: an empty network namespace.
    None,
    /// An empty network namespace in which `127.0.0.1:port` is relayed to a unix socket of the host.
    Proxy {
        /// The host's unix socket on which the node's recording proxy listens.
        socket: PathBuf,
        /// The port inside.
        port: u16,
    },
}

/// Resource limits of a run. The sandbox kills a run that exceeds one.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Time from the start until the run is killed.
    pub wall: Duration,
    /// Memory of all processes together.
    pub memory_bytes: u64,
    /// Processes and threads alive at once.
    pub process_count_max: u64,
    /// Bytes of standard output and error together.
    pub output_bytes_max: u64,
    /// Largest size of a single file.
    pub file_bytes_max: u64,
    /// Growth of all read-write binds together. It is also the size of the private `/tmp` and home folders, each
    /// capped at half of `memory_bytes` because they are kept in memory.
    pub disk_bytes_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            wall: Duration::from_mins(30),
            memory_bytes: 4 << 30,
            process_count_max: 512,
            output_bytes_max: 64 << 20,
            file_bytes_max: 2 << 30,
            disk_bytes_max: 8 << 30,
        }
    }
}

/// The outcome of a run that started.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finished {
    /// The exit code or signal of the command, or the limit that stopped it.
    pub exit: Exit,
    /// The last 64 KiB of standard output and error, made valid UTF-8.
    pub log_tail: String,
    /// Elapsed time in seconds, including setup and teardown.
    pub seconds: f64,
    /// Forbidden actions that the command tried. Empty for a clean run.
    pub violations: Vec<Violation>,
    /// The limits and filters that were enforced, each with its mechanism, such as `memory:cgroup-v1`.
    pub limits_in_force: Vec<String>,
}

impl Finished {
    /// True when the command ended with code 0 and tried nothing forbidden.
    pub fn is_clean_success(&self) -> bool {
        self.exit == Exit::Code(0) && self.violations.is_empty()
    }
}

/// The end of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exit {
    /// The command exited with this code.
    Code(i32),
    /// A signal ended the command, and the sandbox did not send it.
    Signal(i32),
    /// Killed at the wall-time limit.
    TimedOut,
    /// Killed at the memory limit.
    MemoryExceeded,
    /// Killed at the output limit.
    OutputExceeded,
    /// Killed at the disk limit.
    DiskExceeded,
}

/// A forbidden action that the command tried. The sandbox blocked it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Violation {
    /// The command tried to use the network. The kernel counts such attempts in the run's own namespace.
    Network {
        /// Packets and connections to addresses outside this machine.
        unroutable: u64,
        /// Datagrams to a local port without a listener. A name lookup without a resolver sends these.
        refused_datagrams: u64,
    },
    /// The command opened the decoy that replaces one of the node's secrets.
    KeyRead {
        /// The path inside.
        path: PathBuf,
    },
    /// Process 1 inside sent no final report, although the host did not stop the run.
    ReportMissing,
}

/// Why the sandbox could not run a command.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// Bubblewrap is not installed.
    #[error("bubblewrap (bwrap) is not in PATH: install the package `bubblewrap`")]
    NoBubblewrap,
    /// The configured build user or group is root.
    #[error("build user {uid}:{gid} is root: set `build_uid` and `build_gid` to an unprivileged user and group")]
    RootBuildUser {
        /// Configured user.
        uid: u32,
        /// Configured group.
        gid: u32,
    },
    /// The command is malformed.
    #[error("invalid sandbox command: {reason}")]
    BadCommand {
        /// The fault of the command.
        reason: String,
    },
    /// A host-side step failed.
    #[error("{activity} failed")]
    Host {
        /// The step.
        activity: String,
        /// Its cause.
        #[source]
        source: std::io::Error,
    },
    /// The namespaces or mounts could not be made. The machine or a bind is at fault, not the command.
    #[error("sandbox could not be set up: {log_tail}")]
    Setup {
        /// Bubblewrap's error message.
        log_tail: String,
    },
    /// The sandbox was ready, but the program could not be executed.
    #[error("program {program} could not be started in the sandbox: {reason}")]
    NotStarted {
        /// The program, by its path inside.
        program: String,
        /// The operating system's error message.
        reason: String,
    },
}

impl SandboxError {
    fn host(activity: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let activity = activity.into();
        move |source| Self::Host { activity, source }
    }
}

/// The programs, build user and control groups that [`Sandbox::detect`] found on this machine.
#[derive(Clone, Debug)]
pub struct Sandbox {
    bwrap: PathBuf,
    init_binary: PathBuf,
    /// The user that runs builds. `None` when the node itself runs as an ordinary user.
    build_user: Option<BuildUser>,
    cgroups: cgroup::Cgroups,
}

/// The host user and group that builds run as.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct BuildUser {
    uid: u32,
    gid: u32,
}

impl Sandbox {
    /// Finds bubblewrap, our own binary, the build user and usable control groups, without starting a program.
    pub fn detect(config: &Config) -> Result<Self, SandboxError> {
        let (uid, gid) = (config.build_uid, config.build_gid);
        if uid == 0 || gid == 0 {
            return Err(SandboxError::RootBuildUser { uid, gid });
        }
        let bwrap = match &config.bwrap {
            Some(path) => path.clone(),
            None => quorate_programs::find("bwrap").map_err(|_| SandboxError::NoBubblewrap)?,
        };
        let init_binary = match &config.init_binary {
            Some(path) => path.clone(),
            None => std::env::current_exe().map_err(SandboxError::host("finding our own binary"))?,
        };
        let is_root = rustix::process::geteuid().is_root();
        Ok(Self {
            bwrap,
            init_binary,
            build_user: is_root.then_some(BuildUser { uid, gid }),
            cgroups: match config.cgroups {
                CgroupUse::Auto => cgroup::Cgroups::detect(),
                CgroupUse::Never => cgroup::Cgroups::default(),
            },
        })
    }

    /// Makes the build user the owner of `dir` and everything below it, so that a read-write bind can be written.
    /// Does not follow links. Does nothing when the node runs as an ordinary user.
    pub fn prepare_writable(&self, dir: &Path) -> Result<(), SandboxError> {
        match self.build_user {
            Some(user) => writable::give_to(user, dir).map_err(SandboxError::host(format!("giving {} to the build user", dir.display()))),
            None => Ok(()),
        }
    }
}
