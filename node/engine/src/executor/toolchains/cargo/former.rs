//! The interface from the time when cargo was compiled. Programs that call it keep working.

use quorate_registries::cargo::index::Registry;
use tokio::sync::watch;

use super::{Cargo, Cargos, ToolchainError};
use crate::toolchain::Toolchain;

/// Progress of a cargo build. None runs any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Building {
    /// The minor version.
    pub minor: u64,
    /// Crates compiled so far.
    pub compiled: usize,
    /// Crates in the lock file.
    pub crates: usize,
}

impl Cargos {
    /// The former name of [`Self::version`]. The registry is not used.
    pub async fn exact(&self, minor: u64, _registry: &Registry) -> Result<Cargo, ToolchainError> {
        self.version(minor).await
    }

    /// The former name of [`Self::download`]. The registry is not used.
    pub async fn bring(&self, minor: u64, _registry: &Registry) -> Result<Toolchain, ToolchainError> {
        self.download(minor).await
    }

    /// Always `None`, because cargo is downloaded and not compiled.
    pub fn building(&self) -> watch::Receiver<Option<Building>> {
        watch::channel(None).1
    }
}
