//! Makes Debian roots with mmdebstrap from a signed archive. All nodes that share a cache use them.
//!
//! apt checks the archive's signature against the given keyring. Scripts of packages run while a root is made. If the node
//! runs as root, they run as root in the new system, and are trusted like those of any installed package. Otherwise they
//! run in a user namespace, which needs `newuidmap` and a range in `/etc/subuid`.
//!
//! Builds cannot write to a root. So build requirements are part of the root (`include`), and of its key in the cache.

mod extension;
mod scratch;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use quorate_proto::Digest;
use quorate_proto::result::{Environment, EnvironmentClass};
use quorate_registries::cache::{Cache, CacheLock};
use quorate_registries::traffic;
use serde::Serialize;
use tokio::io::AsyncReadExt;
use tokio::process::Command;

use self::extension::Extension;
use super::cache_entry::CacheEntry;
use super::inventory::{self, Inventory};
use super::{EnvironmentError, clipped_tail};
use crate::debian_archive::debian::Debian;
use crate::proxy::FetchedFile;
use crate::sandbox::{Scratch, remove_tree};

/// Part of every key. Increase it when roots are made in another way.
const RECIPE: u32 = 1;
/// Longest time to make a root. A fast machine needs a minute, a slow mirror much more.
const MAKING_MAX: Duration = Duration::from_mins(45);
/// Removes files that describe this machine and not the archive. Otherwise equal roots would differ.
const FORGET: &str = r#"--customize-hook=rm -f "$1/etc/resolv.conf" "$1/etc/hostname" "$1/etc/machine-id" "$1/var/lib/dbus/machine-id""#;
/// How much of mmdebstrap's output to keep for error messages, in bytes.
const WORDS_BYTES_MAX: u64 = 256 << 10;

/// Describes a root. Equal values give the same root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RootfsSpec {
    /// The suite, such as `bookworm`.
    pub suite: String,
    /// Lines for apt's source list. All archives must be signed.
    pub archives: Vec<String>,
    /// The only keys that may sign them. A line can name its own with `signed-by`.
    pub keyring: PathBuf,
    /// Additional packages, such as `debhelper` or `dh-python=5.20`. Essential ones and `build-essential` are always there.
    pub include: BTreeSet<String>,
    /// The day of the archive's state, such as `2026-03-01`. With today's archive, each day needs a new root. The root of a
    /// snapshot never changes.
    pub day: String,
}

/// A root in the cache. It is not removed while this value exists.
#[derive(Debug)]
pub struct Rootfs {
    /// The folder of the root. Never write to it: other builds use it too.
    pub folder: PathBuf,
    /// Class and digest of the environment, for results.
    pub environment: Environment,
    /// The inventory as canonical JSON. The environment's digest is its SHA-256.
    pub inventory: Vec<u8>,
    _in_use: CacheLock,
}

/// Reasons why a root cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum RootfsError {
    /// mmdebstrap is not installed.
    #[error("mmdebstrap is not in PATH; install the package mmdebstrap")]
    NoMmdebstrap,
    /// A value that apt or mmdebstrap could read as an option, a path or a second line.
    #[error("`{0}` is not a valid suite, package, day, keyring or archive line")]
    Refused(String),
    /// This machine has no Debian archive or no keys.
    #[error("{0}")]
    NoArchive(String),
    /// mmdebstrap failed, for example because a signature, a version or the mirror is missing.
    #[error("mmdebstrap could not make {suite}: {message}")]
    Failed {
        /// The suite.
        suite: String,
        /// The end of its output.
        message: String,
    },
    /// Additional packages cannot be installed in a root.
    #[error("packages cannot be installed: {message}")]
    Unmet {
        /// The end of the output.
        message: String,
    },
    /// The packages of a new root cannot be listed.
    #[error("listing the packages of a new root failed")]
    Inventory(#[from] EnvironmentError),
    /// The disk or the start of a process failed.
    #[error("{activity} failed")]
    Host {
        /// The action that failed.
        activity: &'static str,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl RootfsError {
    fn host(activity: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Host { activity, source }
    }

    fn is_full(&self) -> bool {
        matches!(self, Self::Host { source, .. } if source.kind() == io::ErrorKind::StorageFull)
    }
}

impl RootfsSpec {
    /// The suite's `main` component, from the archive that apt uses on this machine.
    pub fn of_this_machine(suite: &str, day: &str) -> Result<Self, RootfsError> {
        let debian = Debian::of_this_machine().map_err(|error| RootfsError::NoArchive(error.to_string()))?;
        let archive = format!("deb {} {suite} main", debian.mirror.as_str().trim_end_matches('/'));
        Ok(Self {
            suite: suite.to_owned(),
            archives: vec![archive],
            keyring: debian.keyring,
            include: BTreeSet::new(),
            day: day.to_owned(),
        })
    }

    /// Refuses values that would be options, paths or additional lines in the commands and lists made from them.
    fn check(&self) -> Result<(), RootfsError> {
        let plain = |text: &str, more: &str| {
            text.starts_with(|c: char| c.is_ascii_alphanumeric()) && text.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c))
        };
        let refused = |text: &String| Err(RootfsError::Refused(text.clone()));
        match () {
            () if !plain(&self.suite, "-._") => refused(&self.suite),
            () if !plain(&self.day, "-:TZ") => refused(&self.day),
            () if !self.keyring.to_str().is_some_and(|path| path.starts_with('/') && plain(&path[1..], "-._/+")) => {
                refused(&self.keyring.display().to_string())
            }
            () => {
                let package = self.include.iter().find(|package| !plain(package, "+-.:=~"));
                let archive = self.archives.iter().find(|line| {
                    !line.starts_with("deb ")
                        || line.contains(['\n', '\r'])
                        || ["trusted=", "allow-insecure=", "allow-weak="].iter().any(|option| line.contains(option))
                });
                package.or(archive).map_or(Ok(()), refused)
            }
        }
    }

    /// The key of the root: a digest of everything that determines its content.
    pub fn key(&self) -> Digest {
        let text = serde_json::to_vec(&(RECIPE, std::env::consts::ARCH, self)).expect("text and lists of text always serialise");
        Digest::of(&text)
    }
}

impl Rootfs {
    /// Takes the root from the cache or makes it. Other nodes on this machine wait until it is ready.
    pub async fn make(cache: &Cache, spec: &RootfsSpec) -> Result<Self, RootfsError> {
        spec.check()?;
        Self::get_or_make(cache, &Request::Suite(spec)).await
    }

    /// Takes or makes a root with additional packages. The caller has checked them. `spec` is the description of `self`.
    pub async fn extend(&self, cache: &Cache, spec: &RootfsSpec, debs: &[(FetchedFile, PathBuf)]) -> Result<Self, RootfsError> {
        Self::get_or_make(cache, &Request::More(Extension { spec, base: self, debs })).await
    }

    async fn get_or_make(cache: &Cache, request: &Request<'_>) -> Result<Self, RootfsError> {
        Self::get_or_fill(cache, request.key(), |dir| async move { fill(request, &dir).await }).await
    }

    /// Takes the root with this key from the cache. Otherwise `fill` gets a folder, and writes `root` and `inventory.json` in it.
    pub(super) async fn get_or_fill<E: From<RootfsError>, F: Future<Output = Result<(), E>>>(
        cache: &Cache,
        key: Digest,
        fill: impl FnOnce(PathBuf) -> F,
    ) -> Result<Self, E> {
        let entry = CacheEntry::new(cache, &key.to_hex());
        let _lock = blocking(&entry, "waiting for the root's lock", CacheEntry::lock_for_making).await?;
        if let Some(found) = Self::open(&entry)? {
            return Ok(found);
        }
        let clear = |entry: &CacheEntry| remove_tree(&entry.partial()).and_then(|()| remove_tree(&entry.whole()));
        blocking(&entry, "removing an incomplete root", clear).await?;
        make_private(&entry.partial()).map_err(RootfsError::host("making a folder in the cache"))?;
        if let Err(error) = fill(entry.partial()).await {
            let _ = blocking(&entry, "removing an incomplete root", clear).await;
            return Err(error);
        }
        // From here on other processes use the root. A crash before this leaves only an incomplete folder, which is removed.
        fs::rename(entry.partial(), entry.whole()).map_err(RootfsError::host("moving the new root into place"))?;
        let made = Self::open(&entry)?;
        if let Err(error) = blocking(&entry, "removing old roots", CacheEntry::tidy).await {
            tracing::warn!(%error, "old roots could not be removed from the cache");
        }
        Ok(made.ok_or_else(|| RootfsError::Host { activity: "reading the root", source: io::ErrorKind::NotFound.into() })?)
    }

    /// Opens a complete root. Refuses one that another user could have changed.
    fn open(entry: &CacheEntry) -> Result<Option<Self>, RootfsError> {
        use std::os::unix::fs::MetadataExt as _;
        let dir = entry.whole();
        let is_own = fs::symlink_metadata(&dir)
            .is_ok_and(|meta| meta.is_dir() && meta.uid() == rustix::process::geteuid().as_raw() && meta.mode() & 0o022 == 0);
        let inventory = if is_own { fs::read(dir.join("inventory.json")).unwrap_or_default() } else { Vec::new() };
        let Ok(parsed) = Inventory::parse(&inventory) else { return Ok(None) };
        let in_use = entry.use_it().map_err(RootfsError::host("locking the root"))?;
        Ok(Some(Self { folder: dir.join("root"), environment: parsed.environment(), inventory, _in_use: in_use }))
    }
}

/// Runs blocking work on its own thread.
async fn blocking<T: Send + 'static>(
    entry: &CacheEntry,
    activity: &'static str,
    work: impl FnOnce(&CacheEntry) -> io::Result<T> + Send + 'static,
) -> Result<T, RootfsError> {
    let entry = entry.clone();
    let done = tokio::task::spawn_blocking(move || work(&entry)).await;
    done.map_err(io::Error::other).and_then(|outcome| outcome).map_err(RootfsError::host(activity))
}

/// Makes a folder that only this user can enter. Set-user programs in the root must not be usable on the host.
fn make_private(dir: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt as _;
    fs::DirBuilder::new().mode(0o700).create(dir)?;
    fs::create_dir(dir.join("root"))
}

/// The kind of root to make.
enum Request<'a> {
    Suite(&'a RootfsSpec),
    More(Extension<'a>),
}

impl Request<'_> {
    fn key(&self) -> Digest {
        match self {
            Self::Suite(spec) => spec.key(),
            Self::More(extension) => extension.key(),
        }
    }

    /// The command that writes the root as a tar stream.
    fn maker(&self, dir: &Path) -> Result<Command, RootfsError> {
        match self {
            Self::Suite(spec) => arguments(spec),
            Self::More(extension) => extension.maker(dir),
        }
    }

    fn failed(&self, message: String) -> RootfsError {
        match self {
            Self::Suite(spec) => RootfsError::Failed { suite: spec.suite.clone(), message },
            Self::More(_) => RootfsError::Unmet { message },
        }
    }
}

async fn fill(request: &Request<'_>, dir: &Path) -> Result<(), RootfsError> {
    let root = dir.join("root");
    let scratch = scratch::in_memory();
    let mut unpacked = unpack(request, dir, &root, scratch.as_ref()).await;
    if scratch.is_some() && unpacked.as_ref().is_err_and(RootfsError::is_full) {
        // The root is too large for memory. Try again on the disk.
        drop(scratch);
        let clear = || [&root, &dir.join(extension::DEBS)].into_iter().try_for_each(|folder| remove_tree(folder));
        clear().and_then(|()| fs::create_dir(&root)).map_err(RootfsError::host("removing an incomplete root"))?;
        unpacked = unpack(request, dir, &root, None).await;
    }
    unpacked?;
    let _ = fs::remove_dir_all(dir.join(extension::DEBS));
    let packages = inventory::packages(&root).await?;
    let inventory = Inventory::new(EnvironmentClass::Rootfs, inventory::system(&root), packages, Vec::new());
    fs::write(dir.join("inventory.json"), inventory.to_bytes()).map_err(RootfsError::host("writing the inventory"))
}

/// Unpacks mmdebstrap's tar stream with `tar`. This keeps the owners if the node runs as root, and otherwise gives all
/// files to the node's user.
async fn unpack(request: &Request<'_>, dir: &Path, root: &Path, scratch: Option<&Scratch>) -> Result<(), RootfsError> {
    let mut maker = request.maker(dir)?;
    if let Some(scratch) = scratch {
        maker.env("TMPDIR", scratch.path());
    }
    if matches!(request, Request::Suite(_)) {
        traffic::root();
    }
    let mut maker =
        maker.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().map_err(RootfsError::host("starting mmdebstrap"))?;
    let words = maker.stderr.take();
    let stream: Stdio = match maker.stdout.take().map(TryInto::try_into) {
        Some(Ok(stream)) => stream,
        _ => return Err(RootfsError::Host { activity: "reading from mmdebstrap", source: io::ErrorKind::BrokenPipe.into() }),
    };
    let mut tar = tar()?;
    // Ordinary users cannot create device files. The sandbox has its own.
    tar.args(["--extract", "--numeric-owner", "--exclude=./dev/*", "--directory"]).arg(root);
    let mut tar = tar.stdin(stream).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    if rustix::process::geteuid().is_root() {
        tar = tar.args(["--preserve-permissions", "--same-owner"]);
    } else {
        tar = tar.arg("--no-same-owner");
    }
    let mut tar = tar.spawn().map_err(RootfsError::host("starting tar"))?;
    let both = (last_output(words), last_output(tar.stderr.take()));
    let ended = tokio::time::timeout(MAKING_MAX, async { tokio::join!(both.0, both.1, maker.wait(), tar.wait()) }).await;
    let failed = |message: String| Err(request.failed(message));
    let host = |source| Err(RootfsError::Host { activity: "writing a root", source });
    match ended {
        Err(_) => failed(format!("it took longer than {} minutes", MAKING_MAX.as_secs() / 60)),
        Ok((_, _, Ok(made), Ok(unpacked))) if made.success() && unpacked.success() => Ok(()),
        // A full disk is this machine's problem and says nothing about a package.
        Ok((ref words, ref more, ..)) if [words, more].iter().any(|said| said.contains("No space left on device")) => {
            host(io::ErrorKind::StorageFull.into())
        }
        Ok((words, _, Ok(made), _)) if !made.success() => failed(clipped_tail(&without_summary(&words))),
        Ok((_, more, ..)) => host(io::Error::other(clipped_tail(&more))),
    }
}

/// Removes mmdebstrap's general messages. The output of the program that failed comes before them.
fn without_summary(words: &str) -> String {
    const OWN: &[&str] = &["I: ", "E: setup failed", "E: command failed", "E: mmdebstrap failed", "E: run_chroot failed"];
    words.lines().filter(|line| !OWN.iter().any(|own| line.starts_with(own))).collect::<Vec<_>>().join("\n")
}

fn arguments(spec: &RootfsSpec) -> Result<Command, RootfsError> {
    let mut command = mmdebstrap()?;
    command.args(["--variant=buildd", FORGET]);
    if !spec.include.is_empty() {
        command.arg(format!("--include={}", spec.include.iter().map(String::as_str).collect::<Vec<_>>().join(",")));
    }
    // The release file of a snapshot has expired, but is still correct.
    command.arg("--aptopt=Acquire::Check-Valid-Until \"false\"");
    command.args([spec.suite.as_str(), "-"]).args(spec.archives.iter().map(|line| signed_by(line, &spec.keyring)));
    Ok(command)
}

fn tar() -> Result<Command, RootfsError> {
    quorate_programs::in_current_directory("tar").map(Command::from).map_err(RootfsError::host("starting tar"))
}

/// mmdebstrap, with only those environment variables that it needs to reach the archive.
fn mmdebstrap() -> Result<Command, RootfsError> {
    let mut command = Command::from(quorate_programs::in_current_directory("mmdebstrap").map_err(|_| RootfsError::NoMmdebstrap)?);
    command.args(["--mode=unshare", "--format=tar"]);
    command.env_clear().env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin").env("LC_ALL", "C.UTF-8");
    for passed in ["HOME", "TMPDIR", "http_proxy", "https_proxy", "no_proxy"] {
        if let Some(value) = std::env::var_os(passed) {
            command.env(passed, value);
        }
    }
    command.stdin(Stdio::null());
    Ok(command)
}

/// Adds the allowed keys to an archive line. The option `--keyring` would add them to the keys that this machine already
/// trusts.
fn signed_by(line: &str, keyring: &Path) -> String {
    let rest = line.trim_start_matches("deb").trim_start();
    match rest.strip_prefix('[') {
        Some(_) if rest.contains("signed-by=") => line.to_owned(),
        Some(rest) => format!("deb [signed-by={} {rest}", keyring.display()),
        None => format!("deb [signed-by={}] {rest}", keyring.display()),
    }
}

/// Reads a program's output to its end and returns the last part. If the pipe were full, the program would stop.
async fn last_output(from: Option<tokio::process::ChildStderr>) -> String {
    let mut words = Vec::new();
    if let Some(mut from) = from {
        let mut chunk = vec![0; 8192];
        while let Ok(count) = from.read(&mut chunk).await
            && count > 0
        {
            words.extend_from_slice(&chunk[..count]);
            let excess = words.len().saturating_sub(usize::try_from(WORDS_BYTES_MAX).unwrap_or(usize::MAX));
            words.drain(..excess);
        }
    }
    String::from_utf8_lossy(&words).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec() -> RootfsSpec {
        RootfsSpec {
            suite: "bookworm".to_owned(),
            archives: vec!["deb http://debian.example/debian bookworm main".to_owned()],
            keyring: "/k.gpg".into(),
            include: ["debhelper".to_owned(), "dh-python=5.20230130+deb12u1".to_owned(), "gcc:amd64".to_owned()].into(),
            day: "2026-03-01".to_owned(),
        }
    }

    #[test]
    fn every_part_of_a_request_gives_another_root() {
        let keys: BTreeSet<Digest> = [
            spec(),
            RootfsSpec { suite: "trixie".to_owned(), ..spec() },
            RootfsSpec { day: "2026-03-02".to_owned(), ..spec() },
            RootfsSpec { include: BTreeSet::new(), ..spec() },
            RootfsSpec { archives: Vec::new(), ..spec() },
        ]
        .iter()
        .map(RootfsSpec::key)
        .collect();
        assert_eq!(keys.len(), 5);
        assert_eq!(spec().key(), spec().key());
    }

    #[test]
    fn only_the_given_keys_may_sign() {
        let line = |given: &str| signed_by(given, Path::new("/k.gpg"));
        assert_eq!(line("deb http://x y main"), "deb [signed-by=/k.gpg] http://x y main");
        assert_eq!(line("deb [arch=amd64] http://x y main"), "deb [signed-by=/k.gpg arch=amd64] http://x y main");
        assert_eq!(line("deb [signed-by=/o.gpg] http://x y main"), "deb [signed-by=/o.gpg] http://x y main");
    }

    #[test]
    fn options_paths_and_unsigned_archives_are_refused() {
        assert!(spec().check().is_ok());
        let refused = |change: fn(&mut RootfsSpec)| {
            let mut request = spec();
            change(&mut request);
            request.check().is_err()
        };
        assert!(refused(|request| request.suite = "--mode=root".to_owned()));
        assert!(refused(|request| request.suite = "../etc".to_owned()));
        assert!(refused(|request| request.include = ["--setup-hook".to_owned()].into()));
        assert!(refused(|request| request.include = ["./evil.deb".to_owned()].into()));
        assert!(refused(|request| request.include = ["a,b".to_owned()].into()));
        assert!(refused(|request| request.archives = vec!["deb [trusted=yes] http://x y main".to_owned()]));
        assert!(refused(|request| request.archives = vec!["deb http://x y main\ndeb [trusted=yes] http://z y main".to_owned()]));
        assert!(refused(|request| request.archives = vec!["/etc/apt/sources.list".to_owned()]));
        assert!(refused(|request| request.keyring = "k.gpg] http://x y main".into()));
    }
}
