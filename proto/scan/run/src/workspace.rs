//! Opens the cache and the inspector that a command works with.

use anyhow::Context as _;
use quorate_inspect::registry::go::GoEnvSource;
use quorate_inspect::{Inspector, Services};
use quorate_registries::cache::Cache;
use tempfile::TempDir;

use crate::advice::Advice;
use crate::findings::Findings;
use crate::network::lookup::NetworkLookup;
use crate::options::SourceOptions;

/// Hooks through which a program extends a scan. `quorate` uses them to ask a coordinator, and `quorate-node` to supply data that only a
/// machine with a build sandbox has.
pub trait Extension {
    /// Returns the means to ask the user's coordinator, if one is configured.
    fn coordinator(&self) -> Option<&dyn NetworkLookup> {
        None
    }

    /// Returns the results of earlier rebuilds on this machine. The scan skips packages that already have such a result.
    fn earlier_results(&self, _advice: &Advice) -> anyhow::Result<Option<Box<dyn Findings>>> {
        Ok(None)
    }

    /// Returns a source of Go's default settings, for machines on which Go is not installed.
    fn go_env(&self, _services: &Services) -> Option<GoEnvSource> {
        None
    }
}

/// The default extension, which adds nothing to a scan.
impl Extension for () {}

/// The inspector of a scan, with its cache.
pub(crate) struct Workspace {
    pub(crate) inspector: Inspector,
    pub(crate) cache: Cache,
    /// The temporary directory that holds the cache if the normal cache directory cannot be used. It is removed when the scan ends.
    _temporary: Option<TempDir>,
}

impl Workspace {
    pub(crate) fn open(sources: &SourceOptions, extension: &dyn Extension) -> anyhow::Result<Self> {
        // Fall back to a temporary cache, because a user inside a container may have no writable home directory.
        let usual = sources.cache_dir().and_then(|dir| {
            let unusable = |error| eprintln!("note: nothing is cached, because `{}` cannot be used: {error}", dir.display());
            Cache::open(&dir).map_err(unusable).ok()
        });
        let (cache, temporary) = if let Some(cache) = usual {
            (cache, None)
        } else {
            let dir = TempDir::with_prefix("quorate-scan-").context("making a temporary directory; TMPDIR can name another place")?;
            (Cache::open(dir.path()).context("opening a temporary cache")?, Some(dir))
        };
        let services = sources.services(&cache)?;
        let go_env = extension.go_env(&services);
        let inspector = go_env.into_iter().fold(sources.inspector(services)?, Inspector::with_go_env).in_one_batch();
        Ok(Self { inspector, cache, _temporary: temporary })
    }
}
