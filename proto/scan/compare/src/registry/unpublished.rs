//! Tells which registry a local package file is for, and lets that registry's reader identify it.

use std::path::Path;
use std::time::SystemTime;

use quorate_registries::cache::digest_of_file;

use super::cargo::CrateRegistry;
use super::npm::NpmRegistry;
use super::pypi::PypiIndex;
use crate::release::unpublished::{Identity, Unpublished, UnpublishedError};

impl Unpublished {
    /// Reads the package's name and version from the file at `path`. The current time is used as its upload time.
    pub fn read(path: &Path) -> Result<Self, UnpublishedError> {
        let identify = match path.extension().and_then(|ending| ending.to_str()) {
            Some("whl" | "gz") => PypiIndex::identify,
            Some("tgz") => NpmRegistry::identify,
            Some("crate") => CrateRegistry::identify,
            _ => return Err(UnpublishedError::Kind),
        };
        let (digest, size_bytes) = digest_of_file(path)?;
        let Identity { package, file } = identify(path)?;
        Ok(Self { package, file, path: std::path::absolute(path)?, digest, size_bytes, published_at: SystemTime::now().into() })
    }
}
