//! The keys `log.comparisons` and `log.compress`.
//!
//! They are read beside [`Config`](super::Config), because other programs build a [`LogConfig`] from its fields.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::Deserialize;

use super::LogConfig;
use crate::store::Store;
use crate::store::files::BundleForm;
use crate::store::state::LOGS_COMPARISONS;

/// The section `[log]` as it is written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LogSection {
    /// The log's name, such as `quorate.example/log`. Never change it once the log has an entry, because clients would see another log.
    origin: String,
    /// The log's secret key file, with mode 600, from `quorate-coordinator init`.
    key_file: PathBuf,
    /// URLs or absolute paths of the log's mirrors. At startup, they show whether the data directory is an old copy.
    #[serde(default)]
    mirrors: Vec<String>,
    /// Whether source comparisons are logged. Upgrade all monitors first, because a release that predates comparisons reports each one as a
    /// finding. Default: `true`, unless such a release began the log.
    comparisons: Option<bool>,
    /// Whether new entry bundles are stored as `.gz` files, which a plain web server cannot publish. `setup` sets this for a new log.
    /// Without it, the next start decompresses all bundles.
    #[serde(default)]
    compress: bool,
}

#[derive(Deserialize)]
struct File {
    log: LogSection,
}

/// The settings of the section `[log]` that [`LogConfig`] has no field for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogSettings {
    comparisons: Option<bool>,
    pub(crate) bundle_form: BundleForm,
}

impl From<LogSection> for LogConfig {
    fn from(LogSection { origin, key_file, mirrors, .. }: LogSection) -> Self {
        Self { origin, key_file, mirrors }
    }
}

impl LogSettings {
    /// Reads the keys from a configuration file that [`Config::load`](super::Config::load) has accepted.
    pub(crate) fn load(path: &Path) -> anyhow::Result<Self> {
        let text = fs::read(path).and_then(quorate_lockfile::decode_file)?;
        let file: File = toml::from_str(&text).map_err(|error| quorate_registries::secret::masking(&text, error))?;
        let bundle_form = if file.log.compress { BundleForm::Compressed } else { BundleForm::Plain };
        Ok(Self { comparisons: file.log.comparisons, bundle_form })
    }

    /// Decides whether comparisons are logged. Call it before the first entry of a new log is written.
    ///
    /// Earlier monitors report a comparison as a finding. So without the key, comparisons are logged only where no such monitor can be
    /// at work: in a log that began with a release that knows them, or that already has one.
    pub(crate) fn logs_comparisons(self, store: &Store) -> anyhow::Result<bool> {
        let state = store.state();
        let marking = || format!("reading or writing `{}`", state.place(LOGS_COMPARISONS).display());
        if store.log().published().head.size == 0 {
            state.put(LOGS_COMPARISONS, b"").with_context(marking)?;
        }
        if let Some(is_on) = self.comparisons {
            return Ok(is_on);
        }
        let is_on = state.get(LOGS_COMPARISONS).with_context(marking)?.is_some() || !store.compared_releases(None, 1)?.is_empty();
        if !is_on {
            tracing::warn!(
                "source comparisons are not logged, because monitors of an earlier release may read this log and would report them: \
                 upgrade every `quorate log monitor`, then set `comparisons = true` under `[log]`"
            );
        }
        Ok(is_on)
    }
}
