//! Finds Debian's own archive on this machine: the mirror, the suites and the keys.

use std::path::{Path, PathBuf};

pub use quorate_inspect::source::DebianError;
use quorate_registries::apt::mirror_in;
use url::Url;

/// The file with Debian's own keys on a Debian machine.
pub const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";
/// The suites with the most source packages that nodes look for.
pub const SUITES: [&str; 2] = ["trixie", "bookworm"];

/// Debian's archive, as this machine uses it.
#[derive(Clone, Debug)]
pub struct Debian {
    /// The base address of a mirror.
    pub mirror: Url,
    /// The suites to search, in this order.
    pub suites: Vec<String>,
    /// The keys that may sign them.
    pub keyring: PathBuf,
}

impl Debian {
    /// Finds the archive that apt uses, with the default suites.
    pub fn of_this_machine() -> Result<Self, DebianError> {
        Self::at(None)
    }

    /// Uses the given mirror, or else the one of apt, with the default suites.
    pub fn at(mirror: Option<Url>) -> Result<Self, DebianError> {
        Self::with(mirror, SUITES.iter().map(ToString::to_string).collect())
    }

    /// Uses the given mirror, or else the one of apt, with these suites.
    pub fn with(mirror: Option<Url>, suites: Vec<String>) -> Result<Self, DebianError> {
        let keyring = PathBuf::from(KEYRING);
        if !keyring.exists() {
            return Err(DebianError::Absent(format!("{KEYRING} is missing; install the package debian-archive-keyring")));
        }
        let mirror = mirror.or_else(|| mirror_in(Path::new("/etc/apt")));
        let mirror = mirror.ok_or_else(|| {
            DebianError::Absent(
                "apt's source lists name no Debian archive; set `registry.deb.mirror_url`, or pass --debian-mirror".to_owned(),
            )
        })?;
        Ok(Self { mirror, suites, keyring })
    }
}
