//! Reads the project's settings from `quorate.toml`.
//!
//! With `--since`, the settings come from the base revision, so that a pull request cannot loosen its own check.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use quorate_projects::Exclusion;
use quorate_report::text::visible;
use quorate_tally::cooldown::{CooldownTable, Cooldowns, SignalTable};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::trust::TrustSettings;

/// The name of the settings file. The nearest one applies: see [`places`].
pub(crate) const FILE: &str = "quorate.toml";

/// The contents of `quorate.toml`. Unknown keys are errors, because a misspelt setting would otherwise have no effect.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    cooldown: CooldownTable,
    signals: SignalTable,
    pub(crate) private: PrivateScopes,
    pub(crate) trust: TrustSettings,
    /// Patterns of `.gitignore` for the paths that are not scanned.
    exclude: Vec<String>,
    /// The path of the file, from the current directory.
    #[serde(skip)]
    path: PathBuf,
}

impl Settings {
    /// Reads the settings of the working tree, or those of the revision `base`. A missing file gives the defaults.
    pub(crate) fn read(base: Option<&str>) -> anyhow::Result<Self> {
        // The working tree's file is always checked, so that a mistake in it fails the pull request that makes it.
        let own = Self::nearest(None)?;
        let Some(base) = base else { return Ok(own) };
        let settings = Self::nearest(Some(base)).unwrap_or_else(|error| {
            // Failing would also stop the pull request that repairs the file.
            eprintln!(
                "note: the default settings apply, because `{FILE}` at {} is not valid: {}",
                visible(base),
                visible(&format!("{error:#}"))
            );
            Self::default()
        });
        if settings != own {
            eprintln!(
                "note: this change edits `{FILE}`. The scan uses the settings of {}, so the edit applies once it is merged",
                visible(base)
            );
        }
        Ok(settings)
    }

    fn nearest(revision: Option<&str>) -> anyhow::Result<Self> {
        for path in places() {
            let Some(text) = read_existing(&path, revision)? else { continue };
            let reading = || format!("reading `{}`", path.display());
            let settings = Self { path: path.clone(), ..parse(&text).with_context(reading)? };
            settings.exclusion().with_context(reading)?;
            return Ok(settings);
        }
        Ok(Self::default())
    }

    pub(crate) fn exclusion(&self) -> anyhow::Result<Exclusion> {
        Ok(Exclusion::new(&self.path.with_file_name(""), &self.exclude)?)
    }

    pub(crate) fn cooldowns(self) -> Cooldowns {
        Cooldowns::new(self.cooldown, self.signals)
    }
}

/// Returns the paths at which the settings file is looked for: in the current directory, and above it up to the top of its checkout.
///
/// Outside a checkout only the current directory counts, because a directory such as `/tmp` may belong to somebody else.
fn places() -> impl Iterator<Item = PathBuf> {
    let current = Path::new(".").canonicalize().unwrap_or_default();
    let levels = current.ancestors().position(|directory| directory.join(".git").exists()).unwrap_or(0);
    (0..=levels).map(|level| Path::new(&"../".repeat(level)).join(FILE))
}

/// Returns the path of the working tree's settings file that applies, or else the one in the current directory.
pub(crate) fn nearest_path() -> PathBuf {
    places().find(|path| path.symlink_metadata().is_ok()).unwrap_or_else(|| FILE.into())
}

pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    toml::from_str(text).map_err(|error| {
        let line = error.span().map_or(0, |span| text[..span.start].matches('\n').count()) + 1;
        let has_single_brackets = text.lines().nth(line - 1).is_some_and(|line| line.trim_start().starts_with("[private]"));
        let message = if has_single_brackets { "write `[[private]]`, with double brackets, above each registry" } else { error.message() };
        anyhow::anyhow!("line {line}: {message}")
    })
}

/// Returns the text of a file in the current directory, from the working tree or from a git revision. A missing file counts as empty.
pub(crate) fn read_file(path: impl AsRef<Path>, revision: Option<&str>) -> anyhow::Result<String> {
    read_existing(path.as_ref(), revision).map(Option::unwrap_or_default)
}

fn read_existing(path: &Path, revision: Option<&str>) -> anyhow::Result<Option<String>> {
    let bytes = match revision {
        Some(revision) => quorate_projects::read_at(revision, path).map_err(anyhow::Error::from),
        None => match quorate_projects::open_from(path.parent().unwrap_or(path), path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(anyhow::Error::from),
        },
    };
    let decode = |bytes: Vec<u8>| quorate_audit::text_of(&bytes).context("it is neither UTF-8 nor UTF-16 text");
    let text = bytes.and_then(|bytes| bytes.map(decode).transpose());
    text.with_context(|| format!("reading `{}`", path.display()))
}
