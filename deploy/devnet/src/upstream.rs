//! The world outside of a network, on loopback: a [`registry`] for PyPI, npm and cargo, a git server ([`forge`]), and the projects
//! of publishers ([`project`]).
//!
//! Every address begins with the name of a reader, so the registry can show one reader another file than the others.

mod changelog;
mod forge;
pub mod project;
mod registry;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_proto::{Digest, Purl, Timestamp};
use serde_json::Value;

/// The beginning of the addresses that packages name as their source. A mirror rule leads it to the git server.
const FORGE: &str = "https://forge.example/";

/// The running servers. They end with the process.
#[derive(Clone, Debug)]
pub struct Upstream {
    address: SocketAddr,
    repositories: PathBuf,
    files: Arc<Mutex<Vec<Upload>>>,
    changelogs: Arc<Mutex<changelog::Changelogs>>,
    is_busy: Arc<AtomicBool>,
}

/// A package ecosystem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Python.
    Pypi,
    /// JavaScript.
    Npm,
    /// Rust.
    Cargo,
}

/// A file for the registry.
#[derive(Clone, Debug)]
pub struct Upload {
    /// The release.
    pub package: Purl,
    /// The file's name.
    pub file: String,
    /// The file's bytes.
    pub content: Vec<u8>,
    /// What npm and cargo send beside the file, for the registry's page.
    pub manifest: Value,
    /// The upload time.
    pub at: Timestamp,
    /// The only reader who gets this file. For that reader it replaces a file with the same name.
    pub only_for: Option<&'static str>,
}

impl Upstream {
    /// Starts the servers in a thread of their own. The repositories are the folders `OWNER/NAME` in `repositories`.
    pub fn start(repositories: &Path) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("opening a port for the local registry")?;
        listener.set_nonblocking(true)?;
        let (address, repositories) = (listener.local_addr()?, repositories.to_owned());
        let upstream = Self { address, repositories, files: Arc::default(), changelogs: Arc::default(), is_busy: Arc::default() };
        let routes = registry::routes().merge(changelog::routes()).merge(forge::routes()).with_state(upstream.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::spawn(move || runtime.block_on(async { axum::serve(tokio::net::TcpListener::from_std(listener)?, routes).await }));
        Ok(upstream)
    }

    /// The address of a registry for a reader.
    pub fn registry(&self, kind: Kind, reader: &str) -> String {
        format!("http://{}/{reader}/{}", self.address, kind.name())
    }

    /// The rule for `source.git_mirrors` that leads a node to the git server.
    pub fn mirror_rule(&self, reader: &str) -> String {
        format!("{FORGE}=http://{}/{reader}/git/{{owner}}/{{name}}", self.address)
    }

    /// Adds files to the registry.
    pub fn publish(&self, files: &[Upload]) {
        self.files().extend_from_slice(files);
    }

    /// Deletes all releases of a package.
    pub fn delete(&self, name: &str) {
        self.files().retain(|file| file.package.name() != name);
    }

    /// Lets the git server answer every request with status 503 during `work`.
    pub fn while_busy<T>(&self, work: impl FnOnce() -> T) -> T {
        self.is_busy.store(true, Ordering::SeqCst);
        let outcome = work();
        self.is_busy.store(false, Ordering::SeqCst);
        outcome
    }

    fn files(&self) -> MutexGuard<'_, Vec<Upload>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Kind {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Pypi, Self::Npm, Self::Cargo];

    /// The type in package URLs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pypi => "pypi",
            Self::Npm => "npm",
            Self::Cargo => "cargo",
        }
    }
}

impl Upload {
    /// A file that is uploaded now, for everybody.
    pub fn new(package: Purl, file: String, content: Vec<u8>) -> Self {
        Self { package, file, content, manifest: Value::Null, at: ago(Duration::ZERO), only_for: None }
    }

    /// SHA-256 of the file.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.content)
    }

    /// The release's version.
    pub fn version(&self) -> &str {
        self.package.version().unwrap_or_default()
    }
}

fn ago(age: Duration) -> Timestamp {
    Timestamp::from(SystemTime::now() - age).whole_seconds()
}
