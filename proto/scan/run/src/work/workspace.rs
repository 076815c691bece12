//! Opens the cache and the inspector that a command works with.

use std::cell::OnceCell;
use std::path::PathBuf;

use anyhow::Context as _;
use quorate_inspect::registry::go::GoEnvSource;
use quorate_inspect::{Inspector, Services};
use quorate_manual::say;
use quorate_registries::cache::Cache;
use tempfile::TempDir;

use crate::settings::sources::SourceOptions;

/// The inspector of a scan, with its cache.
pub(crate) struct Workspace {
    /// Its requests are in one batch, so that each repository is listed once.
    pub(crate) inspector: Inspector,
    pub(crate) cache: Cache,
    /// The temporary directory that holds the cache if the normal cache directory cannot be used. It is removed when the scan ends.
    _temporary: Option<TempDir>,
}

/// A workspace that is opened when it is first needed, so that a command without packages to check creates no cache.
pub(crate) struct LazyWorkspace<'a> {
    open: Box<dyn Fn() -> anyhow::Result<Workspace> + 'a>,
    opened: OnceCell<Workspace>,
}

impl Workspace {
    pub(crate) fn open(sources: &SourceOptions) -> anyhow::Result<Self> {
        Self::open_in(sources.cache_dir(), sources, |_| None)
    }

    /// Opens the cache in `cache_dir`. `go_env` supplies Go's default settings on a machine without Go.
    pub(crate) fn open_in(
        cache_dir: Option<PathBuf>,
        sources: &SourceOptions,
        go_env: impl FnOnce(&Services) -> Option<GoEnvSource>,
    ) -> anyhow::Result<Self> {
        // Fall back to a temporary cache, because a user inside a container may have no writable home directory.
        let usual = cache_dir.and_then(|dir| {
            let unusable = |error| say!("note: nothing is cached, because `{}` cannot be used: {error}", dir.display());
            Cache::open(&dir).map_err(unusable).ok()
        });
        let (cache, temporary) = if let Some(cache) = usual {
            (cache, None)
        } else {
            let dir = TempDir::with_prefix("quorate-scan-").context("making a temporary directory; TMPDIR can name another place")?;
            (Cache::open(dir.path()).context("opening a temporary cache")?, Some(dir))
        };
        let services = sources.services(&cache)?;
        let go_env = go_env(&services);
        let inspector = go_env.into_iter().fold(sources.inspector(services)?, Inspector::with_go_env).in_one_batch();
        Ok(Self { inspector, cache, _temporary: temporary })
    }
}

impl<'a> LazyWorkspace<'a> {
    pub(crate) fn new(open: impl Fn() -> anyhow::Result<Workspace> + 'a) -> Self {
        Self { open: Box::new(open), opened: OnceCell::new() }
    }

    pub(crate) fn get(&self) -> anyhow::Result<&Workspace> {
        if let Some(opened) = self.opened.get() {
            return Ok(opened);
        }
        let workspace = (self.open)()?;
        Ok(self.opened.get_or_init(|| workspace))
    }
}
