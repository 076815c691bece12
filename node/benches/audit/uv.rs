//! The plain way to build what an audit has built: clones each tag and runs `uv build`. It has no sandbox, and compares nothing.

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Instant;

use anyhow::Context as _;
use quorate_node::feed::record;
use quorate_node::resolve::GitAccess;
use quorate_node::resolve::git::Direct;
use quorate_node::resolve::git::location::Location;
use quorate_proto::dsse::Envelope;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::verified::FeedItem;
use serde_json::Value;

use crate::processor::children_seconds;

/// The source of a wheel that the audit has built.
pub(crate) struct Tagged {
    repository: PathBuf,
    tag: String,
    folder: String,
}

/// One run over all sources.
pub(crate) struct Baseline {
    pub(crate) seconds: f64,
    pub(crate) processor_seconds: f64,
    /// The sources that gave no wheel.
    pub(crate) failed: Vec<String>,
}

/// Reads from an audit's results which wheels it has tried to build from tags in mirror folders.
pub(crate) fn sources(results: &Path, mirror: &str) -> anyhow::Result<Vec<Tagged>> {
    let git = GitAccess { mirrors: vec![mirror.parse()?], direct: Direct::Never, ..GitAccess::default() };
    let bytes = std::fs::read(results).with_context(|| format!("reading `{}`", results.display()))?;
    let mut sources = Vec::new();
    for found in record::scan(&bytes).0 {
        let envelope = Envelope::parse(&FeedItem::decode(found.content)?.envelope, found.content.len())?;
        let mut statement: Value = serde_json::from_slice(envelope.payload())?;
        let is_wheel = statement["subject"][0]["name"].as_str().is_some_and(|name| name.ends_with("-any.whl"));
        let RebuildResult { source, outcome, .. } = serde_json::from_value(statement["predicate"].take())?;
        if let Some(source) = source.filter(|_| is_wheel && !matches!(outcome, Outcome::NotAttempted { .. }))
            && let Some(tag) = source.reference.as_deref().and_then(|name| name.strip_prefix("refs/tags/"))
            && let Some(Location::Folder(repository)) = git.location(&source.uri)
        {
            sources.push(Tagged { repository, tag: tag.to_owned(), folder: source.directory.unwrap_or_default() });
        }
    }
    Ok(sources)
}

/// Builds one source per core at a time, as the audit does, with an empty cache below `folder`.
pub(crate) fn build(sources: &[Tagged], folder: &Path) -> anyhow::Result<Baseline> {
    let uv = std::env::var_os("QUORATE_BENCH_UV").unwrap_or_else(|| "uv".into());
    Command::new(&uv).arg("--version").status().context("starting uv: install it, or name it in QUORATE_BENCH_UV")?;
    let (began, before) = (Instant::now(), children_seconds());
    let (waiting, failed) = (Mutex::new(sources.iter().enumerate()), Mutex::new(Vec::new()));
    let next = || waiting.lock().expect("no thread panics").next();
    std::thread::scope(|threads| {
        for _ in 0..std::thread::available_parallelism().map_or(1, NonZeroUsize::get) {
            threads.spawn(|| {
                while let Some((place, source)) = next() {
                    if !source.build(&uv, &folder.join(place.to_string()), &folder.join("cache")) {
                        failed.lock().expect("no thread panics").push(format!("{} {}", source.repository.display(), source.tag));
                    }
                }
            });
        }
    });
    Ok(Baseline { seconds: began.elapsed().as_secs_f64(), processor_seconds: children_seconds() - before, failed: failed.into_inner()? })
}

impl Tagged {
    /// Returns whether there is a wheel.
    fn build(&self, uv: &OsString, tree: &Path, cache: &Path) -> bool {
        let succeeds = |command: &mut Command| command.stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|end| end.success());
        let url = format!("file://{}", self.repository.display());
        succeeds(Command::new("git").args(["clone", "--depth=1", "--branch", &self.tag, "--", &url]).arg(tree))
            && succeeds(
                Command::new(uv)
                    .args(["build", "--wheel", "--no-config", "--no-python-downloads", "--python=python3", "--cache-dir"])
                    .arg(cache)
                    .arg(tree.join(&self.folder)),
            )
    }
}
