//! Reads the project's settings from `quorate.toml`.
//!
//! With `--since`, the settings come from the base revision, so that a pull request cannot loosen its own check.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use quorate_lockfile::PrivateScopes;
use quorate_report::text::visible;
use quorate_tally::cooldown::{CooldownTable, Cooldowns, SignalTable};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::trust::TrustSettings;

/// The name of the settings file. It is read from the current directory.
pub(crate) const FILE: &str = "quorate.toml";

/// The contents of `quorate.toml`. Unknown keys are errors, because a misspelt setting would otherwise have no effect.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    cooldown: CooldownTable,
    signals: SignalTable,
    pub(crate) private: PrivateScopes,
    pub(crate) trust: TrustSettings,
}

impl Settings {
    /// Reads the settings of the working tree, or those of the revision `base`. A missing file gives the defaults.
    pub(crate) fn read(base: Option<&str>) -> anyhow::Result<Self> {
        // The working tree's file is always checked, so that a mistake in it fails the pull request that makes it.
        let own: Self = parse(&read_file(FILE, None)?).with_context(|| format!("reading `{FILE}`"))?;
        let Some(base) = base else { return Ok(own) };
        let settings = read_file(FILE, Some(base)).and_then(|text| parse::<Self>(&text)).unwrap_or_else(|error| {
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

    pub(crate) fn cooldowns(self) -> Cooldowns {
        Cooldowns::new(self.cooldown, self.signals)
    }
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
    let path = path.as_ref();
    let bytes = match revision {
        Some(revision) => quorate_projects::read_at(revision, path).map(Option::unwrap_or_default).map_err(anyhow::Error::from),
        None => match quorate_projects::open_from(path.parent().unwrap_or(path), path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(anyhow::Error::from),
        },
    };
    let text = bytes.and_then(|bytes| quorate_audit::text_of(&bytes).context("it is neither UTF-8 nor UTF-16 text"));
    text.with_context(|| format!("reading `{}`", path.display()))
}
