//! The bubblewrap argument list of a run: the mounts, namespaces and variables that the command gets.
//!
//! Reads only the layout of the system folders; mounts and starts nothing. The build user may be unable to reach
//! some host paths, so they stay placeholders ([`Arg::Source`]) until [`super::launch`] makes them reachable.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::loader::Loader;
use super::root::{self, Part};
use super::spec::{InitSpec, RelaySpec};
use super::{Command, HOME, Mode, Network, Root, SUBCOMMAND, SandboxError, seccomp};

/// The path inside at which our own binary is mounted.
const INIT_INSIDE: &str = "/run/quorate/init";
/// The paths inside of the host's loader and libraries, for our own binary in another root.
const LOADER_INSIDE: &str = "/run/quorate/loader";
const LIBRARIES_INSIDE: &str = "/run/quorate/lib";
/// The path inside at which the proxy's socket is mounted.
const SOCKET_INSIDE: &str = "/run/quorate/proxy.sock";
/// The user and group inside. Fixed, because some archives record them and must be equal on every node.
const INSIDE_ID: &str = "1000";
const PATH: &str = "/usr/local/bin:/usr/bin:/bin:/usr/local/sbin:/usr/sbin:/sbin";

/// Entries of the host's `/etc` that tools need. They contain no secrets and no network addresses.
const ETC_SHOWN: &[&str] = &[
    "alternatives",
    "ca-certificates",
    "ca-certificates.conf",
    "debian_version",
    "dpkg/origins",
    "ld.so.cache",
    "ld.so.conf",
    "ld.so.conf.d",
    "lsb-release",
    "magic",
    "mime.types",
    "os-release",
    "perl",
    "protocols",
    "python3",
    "services",
    "ssl/certs",
    "ssl/openssl.cnf",
];

/// Files of `/etc` that replace the host's versions, so that builds do not depend on the machine.
const ETC_WRITTEN: &[(&str, &str)] = &[
    ("passwd", "root:x:0:0:root:/root:/usr/sbin/nologin\nbuild:x:1000:1000:build:/home/build:/bin/sh\n"),
    ("group", "root:x:0:\nbuild:x:1000:\n"),
    ("hosts", "127.0.0.1 localhost build\n::1 localhost build\n"),
    ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\nservices: files\nprotocols: files\n"),
    ("hostname", "build\n"),
];

/// Lines to add to the user databases of a [`Root::Folder`], so that the build user has a name.
const ETC_ADDED: &[(&str, &str)] = &[("passwd", "build:x:1000:1000:build:/home/build:/bin/sh\n"), ("group", "build:x:1000:\n")];

/// One bubblewrap argument, or a placeholder for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Arg {
    /// A literal argument.
    Text(String),
    /// A host path that perhaps only root can reach.
    Source(PathBuf),
    /// A host path like `Source`, and a path below it.
    Below(PathBuf, PathBuf),
    /// Bytes that bubblewrap reads from a file descriptor. The argument becomes the descriptor's number.
    Data(Vec<u8>),
}

/// The host paths that the argument list needs besides the command.
pub(super) struct Setting<'a> {
    pub(super) init_binary: &'a Path,
    /// What that binary needs from the host, if the root is another system.
    pub(super) loader: Option<&'a Loader>,
    /// The host file and the path inside of each decoy.
    pub(super) decoys: &'a [(PathBuf, PathBuf)],
}

/// Rejects a command that cannot run as described.
pub(super) fn check(command: &Command) -> Result<(), SandboxError> {
    let refuse = |reason: String| Err(SandboxError::BadCommand { reason });
    if command.argv.is_empty() {
        return refuse("the argument list is empty".into());
    }
    let variables = command.env.iter().flat_map(|(name, value)| [name, value]);
    if command.argv.iter().chain(variables).any(|text| text.contains('\0')) {
        return refuse("an argument or variable contains a NUL byte".into());
    }
    if command.env.keys().any(|name| name.is_empty() || name.contains('=')) {
        return refuse("a variable's name is empty or contains '='".into());
    }
    let inside = command.binds.iter().map(|bind| &bind.inside);
    for path in inside.chain(&command.decoys).chain([&command.cwd]) {
        if !path.is_absolute() || path.components().any(|part| part == std::path::Component::ParentDir) {
            return refuse(format!("path inside {} must be absolute and without `..`", path.display()));
        }
    }
    if let Some(bind) = command.binds.iter().find(|bind| !bind.host.exists()) {
        return refuse(format!("bound path {} does not exist", bind.host.display()));
    }
    match &command.root {
        Root::Folder(folder) if !folder.is_absolute() || !folder.join("etc").symlink_metadata().is_ok_and(|data| data.is_dir()) => {
            refuse(format!("{} is not the root of a system: it must be absolute and contain `etc`", folder.display()))
        }
        Root::Folder(_) | Root::Host | Root::Builder => Ok(()),
    }
}

/// Builds the argument list, including the command itself.
pub(super) fn build(command: &Command, setting: &Setting<'_>) -> Result<Vec<Arg>, SandboxError> {
    let mut list = List(Vec::new());
    let is_builder = command.root == Root::Builder;
    list.isolate(is_builder);
    match &command.root {
        Root::Host => list.host(),
        Root::Builder => {
            list.host();
            // Builders mount it into each step. It stays empty.
            list.text(&["--dir", "/sys"]);
        }
        Root::Folder(folder) => list.folder(folder, command)?,
    }
    list.scratch(command);
    list.variables(command);
    for bind in &command.binds {
        let option = match bind.mode {
            Mode::ReadOnly => "--ro-bind",
            Mode::ReadWrite => "--bind",
        };
        list.bind(option, &bind.host, &bind.inside)?;
    }
    list.bind("--ro-bind", setting.init_binary, Path::new(INIT_INSIDE))?;
    if let Some(loader) = setting.loader {
        list.bind("--ro-bind", &loader.program, Path::new(LOADER_INSIDE))?;
        for (name, library) in &loader.libraries {
            list.bind("--ro-bind", library, &Path::new(LIBRARIES_INSIDE).join(name))?;
        }
    }
    if let Network::Proxy { socket, .. } = &command.network {
        list.bind("--ro-bind", socket, Path::new(SOCKET_INSIDE))?;
    }
    // Last, because a later mount covers an earlier one. A bind above it would otherwise show the real secret.
    for (host, inside) in setting.decoys {
        list.bind("--ro-bind", host, inside)?;
    }
    // Bubblewrap makes `/` and `/dev` as writable tmpfs. They are sealed last, because later mounts need mount points.
    list.text(&["--remount-ro", "/dev", "--remount-ro", "/", "--chdir", utf8(&command.cwd)?, "--"]);
    if setting.loader.is_some() {
        list.text(&[LOADER_INSIDE, "--library-path", LIBRARIES_INSIDE]);
    }
    list.text(&[INIT_INSIDE, SUBCOMMAND, "init", &init_spec(command)?]);
    if is_builder {
        list.text(&["/bin/sh", "-c", super::users::NEST, "sh"]);
    }
    list.0.extend(command.argv.iter().cloned().map(Arg::Text));
    Ok(list.0)
}

fn init_spec(command: &Command) -> Result<String, SandboxError> {
    let spec = InitSpec {
        relay: match &command.network {
            Network::None => None,
            Network::Proxy { port, .. } => Some(RelaySpec { socket: SOCKET_INSIDE.into(), port: *port }),
        },
        process_count_max: command.limits.process_count_max,
        file_bytes_max: command.limits.file_bytes_max,
    };
    serde_json::to_string(&spec).map_err(|error| SandboxError::BadCommand { reason: error.to_string() })
}

struct List(Vec<Arg>);

impl List {
    fn text(&mut self, words: &[&str]) {
        self.0.extend(words.iter().map(|word| Arg::Text((*word).to_owned())));
    }

    fn bind(&mut self, option: &str, host: &Path, inside: &Path) -> Result<(), SandboxError> {
        utf8(host)?;
        self.text(&[option]);
        self.0.push(Arg::Source(host.to_owned()));
        self.text(&[utf8(inside)?]);
        Ok(())
    }

    /// Adds a file that exists only inside. Its file system becomes read-only before the command starts.
    fn file(&mut self, inside: &str, bytes: &[u8]) {
        self.text(&["--perms", "0444", "--file"]);
        self.0.push(Arg::Data(bytes.to_vec()));
        self.text(&[inside]);
    }

    fn isolate(&mut self, is_builder: bool) {
        // Hides the host's processes, network, shared memory and name. Only loopback is left of the network.
        self.text(&["--unshare-pid", "--unshare-net", "--unshare-ipc", "--unshare-uts", "--unshare-cgroup-try"]);
        if is_builder {
            // The stage before has made the user namespace, and the capabilities hold only in there.
            self.text(&["--cap-add", "ALL"]);
        } else {
            // `--disable-userns` stops the command from making user namespaces of its own, in which it would have all
            // capabilities and so reach far more kernel code.
            self.text(&["--unshare-user", "--disable-userns", "--cap-drop", "ALL", "--uid", INSIDE_ID, "--gid", INSIDE_ID]);
        }
        // A new session has no terminal, so the command cannot type into the operator's shell (TIOCSTI).
        self.text(&["--die-with-parent", "--new-session", "--as-pid-1", "--hostname", "build"]);
        if let Some(filter) = if is_builder { seccomp::filter_of_builder() } else { seccomp::filter() } {
            self.text(&["--seccomp"]);
            self.0.push(Arg::Data(filter));
        }
    }

    fn host(&mut self) {
        self.text(&["--ro-bind", "/usr", "/usr"]);
        for name in ["bin", "sbin", "lib", "lib32", "lib64", "libx32"] {
            self.top_folder(name);
        }
        self.text(&["--perms", "0755", "--dir", "/etc"]);
        for name in ETC_SHOWN {
            // `try`, because no distribution has all of them.
            self.text(&["--ro-bind-try", &format!("/etc/{name}"), &format!("/etc/{name}")]);
        }
        for (name, text) in ETC_WRITTEN {
            self.file(&format!("/etc/{name}"), text.as_bytes());
        }
    }

    fn folder(&mut self, folder: &Path, command: &Command) -> Result<(), SandboxError> {
        let binds = command.binds.iter().map(|bind| &bind.inside);
        let points: Vec<&Path> = binds.chain(&command.decoys).map(PathBuf::as_path).collect();
        let written: Vec<&str> = ETC_WRITTEN.iter().map(|(name, _)| *name).collect();
        utf8(folder)?;
        for part in root::lay_out(folder, &points, &written)? {
            match part {
                Part::Folder(at) => self.text(&["--perms", "0755", "--dir", utf8(&at)?]),
                Part::Link { at, target } => self.text(&["--symlink", utf8(&target)?, utf8(&at)?]),
                Part::Bind(at) => {
                    self.text(&["--ro-bind"]);
                    let below = at.strip_prefix("/").unwrap_or(&at).to_owned();
                    self.0.push(Arg::Below(folder.to_owned(), below));
                    self.text(&[utf8(&at)?]);
                }
            }
        }
        for (name, text) in ETC_WRITTEN {
            let added = ETC_ADDED.iter().find(|(amended, _)| amended == name);
            let text = added.map_or_else(|| (*text).to_owned(), |(_, line)| root::amended(folder, name, line, text));
            self.file(&format!("/etc/{name}"), text.as_bytes());
        }
        Ok(())
    }

    /// Adds `/bin`, `/lib` or a similar folder. On a merged system these are links into `/usr`.
    fn top_folder(&mut self, name: &str) {
        let path = format!("/{name}");
        match std::fs::read_link(&path) {
            Ok(target) => self.text(&["--symlink", &target.to_string_lossy(), &path]),
            Err(_) => self.text(&["--ro-bind-try", &path, &path]),
        }
    }

    fn scratch(&mut self, command: &Command) {
        // tmpfs pages count as memory. With a larger size, a full disk would look like a memory kill.
        let size = command.limits.disk_bytes_max.min(command.limits.memory_bytes / 2).max(1 << 20).to_string();
        self.text(&["--proc", "/proc", "--dev", "/dev"]);
        // Some kernels list there which keys other processes of the same user hold.
        for path in ["/proc/keys", "/proc/key-users"].into_iter().filter(|path| Path::new(path).exists()) {
            self.text(&["--ro-bind", "/dev/null", path]);
        }
        for path in ["/dev/shm", "/tmp"] {
            self.text(&["--perms", "1777", "--size", &size, "--tmpfs", path]);
        }
        self.text(&["--perms", "0755", "--size", &size, "--tmpfs", HOME]);
    }

    fn variables(&mut self, command: &Command) {
        // The node's own variables may hold secrets, such as the password of a proxy.
        self.text(&["--clearenv"]);
        let fixed = [
            ("HOME", HOME),
            ("LANG", "C.UTF-8"),
            ("LOGNAME", "build"),
            ("PATH", PATH),
            ("TMPDIR", "/tmp"),
            ("TZ", "UTC"),
            ("USER", "build"),
        ];
        for (name, value) in fixed.into_iter().filter(|(name, _)| !command.env.contains_key(*name)) {
            self.text(&["--setenv", name, value]);
        }
        for (name, value) in &command.env {
            self.text(&["--setenv", name, value]);
        }
    }
}

fn utf8(path: &Path) -> Result<&str, SandboxError> {
    path.to_str()
        .filter(|text| !text.contains('\0'))
        .ok_or_else(|| SandboxError::BadCommand { reason: format!("path {} is not valid UTF-8 or contains a NUL byte", path.display()) })
}
