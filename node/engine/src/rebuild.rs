//! Stores the file that a build made. Each ecosystem runs its own build, in the sandbox and without a network.

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::release::ARTIFACT_BYTES_MAX;
use quorate_inspect::tarball::is_ours;
use quorate_proto::result::{Assist, Phase};
use quorate_proto::{Digest, FileName};
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, Failure};

/// Largest file that a build may make, in bytes. It allows 64 MiB more than the largest published file, so that a slightly
/// larger result can still be compared.
pub const BUILT_BYTES_MAX: u64 = ARTIFACT_BYTES_MAX + (64 << 20);

/// A file that a build made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Built {
    /// Its name.
    pub name: FileName,
    /// SHA-256 of its bytes. The cache has the file under this digest.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
    /// Forbidden actions of the build, which still succeeded.
    pub violations: Vec<String>,
    /// Settings that only the build showed, and changes that the node made to the file.
    pub assists: Vec<Assist>,
}

impl Built {
    /// Describes a file that the node has made outside of a sandbox.
    pub(crate) fn by_node(name: FileName, digest: Digest, size_bytes: u64) -> Self {
        Self { name, digest, size_bytes, violations: Vec::new(), assists: Vec::new() }
    }
}

/// Runs blocking work in a thread for it.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, BuildError> + Send + 'static) -> Result<T, BuildError> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Copies the built file into the cache. Opens it without following links, because the build may have put anything into
/// its folder.
pub fn take_in(out: &Path, name: FileName, cache: &Cache, violations: Vec<String>, limit: u64) -> Result<Built, BuildError> {
    let failed = |message: String| BuildError::Failed(Failure { violations: violations.clone(), ..Failure::found(Phase::Build, message) });
    let unreadable = |error: io::Error| {
        if is_ours(&error) { BuildError::Disk(error) } else { failed(format!("cannot read the built file {name}: {error}")) }
    };
    let file = tree::open(out, name.as_str().as_ref()).map_err(unreadable)?;
    let mut file = file.ok_or_else(|| failed(format!("the build did not create {name}, although it reported it")))?;
    let mut incoming = cache.incoming().map_err(BuildError::Disk)?;
    let mut chunk = vec![0; 128 << 10];
    loop {
        let count = file.read(&mut chunk).map_err(unreadable)?;
        if count == 0 {
            break;
        }
        incoming.write(&chunk[..count]).map_err(BuildError::Disk)?;
        if incoming.size_bytes() > limit {
            return Err(failed(format!("{name} has more than {limit} bytes")));
        }
    }
    let arrived = incoming.finish().map_err(BuildError::Disk)?;
    let (digest, size_bytes) = (arrived.digest, arrived.size_bytes);
    cache.keep(arrived).map_err(BuildError::Disk)?;
    Ok(Built { name, digest, size_bytes, violations, assists: Vec::new() })
}

/// Runs [`take_in`] on another thread, with the size limit of the build.
pub(crate) async fn store(
    build_dir: &BuildDir,
    out: PathBuf,
    name: FileName,
    cache: &Cache,
    seen: Vec<String>,
) -> Result<Built, BuildError> {
    let (cache, limit) = (cache.clone(), build_dir.limits().file_bytes_max.min(BUILT_BYTES_MAX));
    blocking(move || take_in(&out, name, &cache, seen, limit)).await
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn taken(made: &[u8], limit: u64, break_cache: impl FnOnce(&Path)) -> Result<Built, BuildError> {
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path().join("cache")).unwrap();
        std::fs::write(folder.path().join("a.whl"), made).unwrap();
        break_cache(&folder.path().join("cache"));
        take_in(folder.path(), "a.whl".parse().unwrap(), &cache, vec!["seen".to_owned()], limit)
    }

    #[test]
    fn a_file_past_the_limit_is_a_failed_build_that_keeps_its_violations() {
        assert_eq!(taken(b"1234", 4, |_| ()).unwrap().size_bytes, 4);
        let Err(BuildError::Failed(failure)) = taken(b"12345", 4, |_| ()) else { panic!() };
        assert_eq!(failure.violations, ["seen"]);
    }

    #[test]
    fn a_cache_that_cannot_be_written_is_not_a_failed_build() {
        let broken = |cache: &Path| std::fs::remove_dir_all(cache).unwrap();
        assert!(matches!(taken(b"1234", 4, broken), Err(BuildError::Disk(_))));
    }
}
