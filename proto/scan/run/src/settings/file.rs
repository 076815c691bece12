//! Reads the project's settings from `quorate.toml`.
//!
//! With `--since`, the settings come from the base revision, so that a pull request cannot loosen its own check.

use std::path::PathBuf;

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use quorate_manual::say;
use quorate_projects::Exclusion;
use quorate_projects::settings::{FILE, GitTable, Registries, nearest, parse};
use quorate_report::text::visible;
use quorate_tally::cooldown::{CooldownTable, Cooldowns, SignalTable};
use serde::Deserialize;

use super::trust::TrustSettings;

/// The contents of `quorate.toml`. Unknown keys are errors, because a misspelt setting would otherwise have no effect.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    /// How long new releases are held. If several cooldowns apply, a release waits until the last one has ended.
    cooldown: CooldownTable,
    /// The cooldown for each risk signal: `"warn"` for none, `"weak"`, `"strong"` or a duration. No value shortens the hold of a trust
    /// downgrade. Default: each signal's own strength.
    signals: SignalTable,
    /// What a scan of the whole project does about findings.
    pub(crate) findings: FindingTable,
    // This and the next two tables are only validated and compared here. They take effect through `SourceOptions`.
    /// Your private packages, with the registry that serves them. The first entry that matches a name applies.
    private: PrivateScopes,
    /// Your own git hosts.
    git: GitTable,
    /// The registries that serve public packages. List any private package that they also serve in `[[private]]`.
    registries: Registries,
    /// The teams whose published rebuild attestations count. `quorate trust URL` adds one.
    pub(crate) trust: TrustSettings,
    /// The paths that are not scanned, as `.gitignore` patterns relative to this file.
    exclude: Vec<String>,
    /// The path of the file, from the current directory.
    #[serde(skip)]
    path: PathBuf,
}

/// The table `[findings]`.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct FindingTable {
    /// With `"warn"`, a mismatch or trust downgrade is only a warning if a committed hash pins the file, and the file is older than 14 days
    /// and every cooldown. `quorate init` writes that value.
    pub(crate) old: OldFindings,
}

/// What the scan of a whole project does about a mismatch or trust downgrade that is older than every cooldown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OldFindings {
    /// It fails or holds the package, as a new one does.
    #[default]
    Block,
    /// It is shown in full, and does not change the exit code.
    Warn,
}

impl Settings {
    /// Reads the settings of the working tree, or those of the revision `base`. A missing file gives the defaults.
    pub(crate) fn read(base: Option<&str>) -> anyhow::Result<Self> {
        // The working tree's file is always checked, so that a mistake in it fails the pull request that makes it.
        let own = Self::nearest(None)?;
        let Some(base) = base else { return Ok(own) };
        // A revision that cannot be read is an error, unlike a file that is invalid there.
        quorate_projects::check_revision(base)?;
        let settings = Self::nearest(Some(base)).unwrap_or_else(|error| {
            // Failing would also stop the pull request that repairs the file.
            say!(
                "note: the default settings apply, because `{FILE}` at {} is not valid: {}",
                visible(base),
                visible(&format!("{error:#}"))
            );
            Self::default()
        });
        if settings != own {
            say!(
                "note: this change edits `{FILE}`. The scan uses the settings of {}, so the edit applies once it is merged",
                visible(base)
            );
        }
        Ok(settings)
    }

    fn nearest(revision: Option<&str>) -> anyhow::Result<Self> {
        let Some((path, text)) = nearest(revision)? else { return Ok(Self::default()) };
        let reading = || format!("reading `{}`", path.display());
        let settings = Self { path: path.clone(), ..parse(&text).with_context(reading)? };
        settings.exclusion().with_context(reading)?;
        Ok(settings)
    }

    pub(crate) fn exclusion(&self) -> anyhow::Result<Exclusion> {
        Ok(Exclusion::new(&self.path.with_file_name(""), &self.exclude)?)
    }

    pub(crate) fn cooldowns(self) -> Cooldowns {
        Cooldowns::new(self.cooldown, self.signals)
    }
}
