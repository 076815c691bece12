//! Finds and reads `quorate.toml`, for every program that obeys it.

mod company;
mod folder;
pub mod withheld;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

pub use company::{Company, GitTable, ProjectState, Registries};
pub use folder::user_folder;

/// The name of the settings file. The nearest one applies.
pub const FILE: &str = "quorate.toml";

/// The keys of a project's file. Every reader checks them, because a misspelt `[[private]]` would make its names public.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Keys {
    cooldown: IgnoredAny,
    signals: IgnoredAny,
    findings: IgnoredAny,
    private: IgnoredAny,
    git: IgnoredAny,
    registries: IgnoredAny,
    trust: IgnoredAny,
    exclude: IgnoredAny,
}

/// Returns the path and the text of the settings file that applies, in the working tree or at a git revision.
pub fn nearest(revision: Option<&str>) -> anyhow::Result<Option<(PathBuf, String)>> {
    for path in places() {
        if let Some(text) = read_existing(&path, revision)? {
            return Ok(Some((path, text)));
        }
    }
    Ok(None)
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
pub fn nearest_path() -> PathBuf {
    places().find(|path| path.symlink_metadata().is_ok()).unwrap_or_else(|| FILE.into())
}

/// Parses the text of a settings file. An error names the line.
pub fn parse<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    toml::from_str(text).map_err(|error| {
        let line = error.span().map_or(0, |span| text[..span.start].matches('\n').count()) + 1;
        let has_single_brackets = text.lines().nth(line - 1).is_some_and(|line| line.trim_start().starts_with("[private]"));
        let message = if has_single_brackets { "write `[[private]]`, with double brackets, above each registry" } else { error.message() };
        anyhow::anyhow!("line {line}: {message}")
    })
}

/// Returns the text of a file in the current directory, from the working tree or from a git revision. A missing file counts as empty.
pub fn read_file(path: impl AsRef<Path>, revision: Option<&str>) -> anyhow::Result<String> {
    read_existing(path.as_ref(), revision).map(Option::unwrap_or_default)
}

fn read_existing(path: &Path, revision: Option<&str>) -> anyhow::Result<Option<String>> {
    let bytes = match revision {
        Some(revision) => crate::read_at(revision, path).map_err(anyhow::Error::from),
        None => match crate::open_from(path.parent().unwrap_or(path), path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(anyhow::Error::from),
        },
    };
    let decode = |bytes: Vec<u8>| quorate_lockfile::decode(&bytes).context("it is neither UTF-8 nor UTF-16 text");
    let text = bytes.and_then(|bytes| bytes.map(decode).transpose());
    text.with_context(|| format!("reading `{}`", path.display()))
}
