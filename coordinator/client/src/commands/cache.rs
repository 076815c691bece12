//! `quorate cache`: shows or clears the cache of `quorate scan` and `quorate diff`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::Context as _;
use quorate_registries::cache::Cache;
use quorate_registries::cache::limit::ContentKind;
use quorate_report::text::visible;
use quorate_scan::settings::cache::{CacheLimit, cache_dir};
use serde::Serialize;

use super::compare::words::size;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// What to do
    #[arg(value_enum, default_value = "show")]
    action: Action,
    /// Cache directory [default: ~/.cache/quorate]
    #[arg(long, value_name = "DIR", env = "QUORATE_CACHE_DIR", hide_env_values = true)]
    cache_dir: Option<PathBuf>,
    #[command(flatten)]
    limit: CacheLimit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Action {
    /// Show the cache's directory, its size by kind of content, and its limit
    Show,
    /// Remove everything that a scan can download or compute again
    Clear,
}

/// The state of the cache after the command.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct CacheView {
    directory: String,
    /// The size of the content that counts towards the limit.
    size_bytes: u64,
    limit_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    removed_bytes: Option<u64>,
    contents: Vec<ContentView>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ContentView {
    kind: ContentKind,
    size_bytes: u64,
    removable: bool,
}

/// Shows or clears the cache. It does not create a cache that is missing.
pub(crate) fn run(args: &Args, format: Format) -> anyhow::Result<Answer> {
    let directory = cache_dir(args.cache_dir.as_deref()).context("there is no home directory: name the cache with --cache-dir")?;
    let reading = || format!("reading the cache in `{}`", directory.display());
    let cache = Cache::open_existing(&directory).with_context(reading)?;
    let removed_bytes = (args.action == Action::Clear).then(|| cache.as_ref().map_or(Ok(0), clear)).transpose()?;
    let sizes: BTreeMap<_, _> = cache.as_ref().map(Cache::usage).transpose().with_context(reading)?.unwrap_or_default();
    let content = |kind| ContentView { kind, size_bytes: sizes.get(&kind).copied().unwrap_or(0), removable: kind.is_removable() };
    let view = CacheView {
        directory: directory.display().to_string(),
        size_bytes: sizes.iter().filter(|(kind, _)| kind.is_removable()).map(|(_, bytes)| bytes).sum(),
        limit_bytes: args.limit.bytes(),
        removed_bytes,
        contents: ContentKind::ALL.map(content).into(),
    };
    let stdout = match format {
        Format::Json => json_answer(if removed_bytes.is_some() { "cache clear" } else { "cache show" }, Exit::Met, &view),
        Format::Human => human(&view),
    };
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}

fn clear(cache: &Cache) -> anyhow::Result<u64> {
    let removed_bytes = cache.clear().context("clearing the cache")?;
    removed_bytes.context("nothing was removed, because a scan or a rebuild is using the cache: try again when it has ended")
}

fn human(view: &CacheView) -> String {
    let directory = visible(&view.directory);
    let mut text = String::new();
    if let Some(removed_bytes) = view.removed_bytes {
        let _ = writeln!(text, "Removed {} from {directory}.", size(removed_bytes));
    } else {
        let _ = writeln!(text, "The cache in {directory} uses {} of its limit of {}.", size(view.size_bytes), size(view.limit_bytes));
        for content in view.contents.iter().filter(|content| content.removable) {
            let _ = writeln!(text, "  {:<22}{:>9}", content.kind.label(), size(content.size_bytes));
        }
        text.push_str("To change the limit, set QUORATE_CACHE_LIMIT. To empty the cache, run `quorate cache clear`.\n");
    }
    for content in view.contents.iter().filter(|content| !content.removable && content.size_bytes > 0) {
        let reason = if content.kind == ContentKind::Remembered {
            " and first-seen times.\nThey expose an attacker who deletes a package's earlier releases,\nand they start the cooldown of Go modules, which have no upload time."
        } else {
            ", which belong to `quorate-node`.\nTo remove unused toolchains, run `quorate-node toolchains prune`."
        };
        let _ = writeln!(text, "\nThe cache keeps {} of {}{reason}", size(content.size_bytes), content.kind.label());
    }
    text
}
