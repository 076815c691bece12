//! Rebuilds a list of artifacts, several at a time. Each result is on disk before the next one counts.

use std::io::IsTerminal as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use futures::{StreamExt as _, stream};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_durable::{Access, Draft, Flush, parent};
use quorate_engine::pipeline::time_limit::within;
use quorate_engine::pipeline::{Disposition, Engine, Job, Silent};
use quorate_engine::resolve::git::{MirrorEnd, mirror};
use quorate_proto::{Digest, PackageType};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::super::Format;
use super::attempts::Attempts;
use super::{print, table, view};

/// Options for a list.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    /// Artifacts to build at the same time. Default: one more than there are cores, because a build sometimes waits for a
    /// registry or for processes to start.
    pub(super) jobs: Option<NonZeroUsize>,
    /// Time limit for each artifact.
    pub(super) time_limit: Duration,
}

/// One artifact of a list. Other fields are the author's notes and are ignored.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Entry {
    ecosystem: String,
    name: String,
    version: String,
    artifact: String,
    sha256: Option<String>,
    expected: Option<String>,
    /// The time at which the mirror of its repository ends.
    #[serde(rename = "mirrorEnds")]
    mirror_ends: Option<MirrorEnd>,
}

/// The results so far, in the file and in memory.
struct Results {
    path: PathBuf,
    rows: Vec<Value>,
}

pub(super) async fn run(engine: Arc<Engine>, list: &Path, out: &Path, options: Options, format: Format) -> anyhow::Result<ExitCode> {
    let text = std::fs::read(list).and_then(quorate_lockfile::decode_file).with_context(|| format!("reading {}", list.display()))?;
    let entries: Vec<Entry> = serde_json::from_str(&text).with_context(|| format!("reading {} as a list of artifacts", list.display()))?;
    let mut results = Results::open(out)?;
    let left: Vec<_> = entries.iter().filter(|entry| !results.has(entry)).collect();
    let bar = bar(entries.len(), entries.len() - left.len());
    let usual = || std::thread::available_parallelism().map_or(1, NonZeroUsize::get) + 1;
    let jobs = options.jobs.map_or_else(usual, NonZeroUsize::get);
    let begin = |entry: &Entry| spawn_row(Arc::clone(&engine), entry.clone(), options.time_limit, bar.clone());
    let mut running = stream::iter(left).map(begin).buffer_unordered(jobs);
    while let Some(row) = running.next().await {
        print_line(&bar, &table::line(&row, SystemTime::now().into()));
        results.put(row).with_context(|| format!("writing {}", out.display()))?;
        bar.inc(1);
    }
    bar.finish_and_clear();
    let rows = results.of(&entries);
    let now = SystemTime::now().into();
    match format {
        Format::Human => print(&table::table(&rows, now))?,
        Format::Json => print(&(serde_json::to_string(&table::counts(&rows, now))? + "\n"))?,
    }
    Ok(ExitCode::from(table::exit_code(&rows)))
}

fn print_line(bar: &ProgressBar, line: &str) {
    if bar.is_hidden() {
        eprintln!("{line}");
    } else {
        bar.println(line);
    }
}

/// Starts a task for each artifact. In a common task, one busy rebuild would stop all others.
async fn spawn_row(engine: Arc<Engine>, entry: Entry, time_limit: Duration, bar: ProgressBar) -> Value {
    // Unlike a `JoinHandle`, a `JoinSet` stops its task when it is dropped.
    let mut task = JoinSet::new();
    let own = entry.clone();
    task.spawn(async move { row(engine, &own, time_limit, &bar).await });
    let ended = task.join_next().await.expect("the set has one task");
    ended.unwrap_or_else(|error| named(failed(&entry, "error", &format!("the rebuild crashed: {error}"), true), &entry))
}

async fn row(engine: Arc<Engine>, entry: &Entry, time_limit: Duration, bar: &ProgressBar) -> Value {
    bar.set_message(entry.artifact.clone());
    let begin = Instant::now();
    let mut row = match entry.job() {
        Err(reason) => failed(entry, "not-attempted", &reason, false),
        Ok(job) => {
            let end = entry.mirror_ends.clone();
            let attempts = Arc::new(Attempts::beside(Silent));
            let progress = Arc::clone(&attempts);
            match within(time_limit, async move { mirror::ending(end.as_ref(), engine.rebuild(&job, &*progress)).await }).await {
                Ok(Ok(finding)) => view(&finding),
                Ok(Err(error)) => {
                    let passing = error.disposition() == Disposition::Retry;
                    failed(entry, "error", &format!("{:#}", anyhow::Error::from(error)), passing)
                }
                Err(stopped) => {
                    let mut row = failed(entry, "time-limit", &stopped.to_string(), false);
                    row["attempts"] = json!(attempts.made());
                    row
                }
            }
        }
    };
    let listed = entry.sha256.as_deref().and_then(|hex| Digest::from_hex(hex).ok());
    let served = row["published"].as_str().and_then(|text| text.parse::<Digest>().ok());
    if let (Some(listed), Some(served)) = (listed, served)
        && listed != served
    {
        row["result"] = json!("other-artifact");
        row["level"] = Value::Null;
        row["summary"] = json!(format!("the registry serves {served}, but the list says {listed}"));
    }
    row["wallSeconds"] = json!(begin.elapsed().as_secs_f64());
    if let Some(expected) = &entry.expected {
        row["expected"] = json!(expected);
    }
    named(row, entry)
}

/// Adds the names from the list to a result.
fn named(mut row: Value, entry: &Entry) -> Value {
    row["ecosystem"] = json!(entry.ecosystem);
    row["name"] = json!(entry.name);
    row["version"] = json!(entry.version);
    row
}

fn failed(entry: &Entry, result: &str, reason: &str, is_temporary: bool) -> Value {
    let package = entry.job().ok().map(|job| job.package);
    json!({
        "schemaVersion": super::SCHEMA_VERSION, "package": package, "artifact": entry.artifact, "result": result, "level": null,
        "summary": reason, "isPassing": is_temporary,
    })
}

impl Entry {
    fn job(&self) -> Result<Job, String> {
        let kind = PackageType::from_alias(&self.ecosystem).ok_or_else(|| format!("ecosystem `{}` is not supported", self.ecosystem))?;
        let package = kind.purl(&self.name, Some(&self.version)).map_err(|error| error.to_string())?;
        let file = self.artifact.parse().map_err(|error| format!("{}: {error}", self.artifact))?;
        Ok(Job { file: Some(file), ..Job::of(package) })
    }

    fn is(&self, row: &Value) -> bool {
        row["ecosystem"] == *self.ecosystem
            && row["name"] == *self.name
            && row["version"] == *self.version
            && row["artifact"] == *self.artifact
    }
}

impl Results {
    /// Reads the results of an earlier run. Drops temporary failures, so that they are tried again.
    fn open(path: &Path) -> anyhow::Result<Self> {
        let rows: Vec<Value> = match std::fs::read_to_string(path) {
            Ok(text) => serde_json::from_str(&text).with_context(|| format!("`{}` is not a file of results", path.display()))?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(error).with_context(|| format!("reading {}", path.display())),
        };
        let rows = rows.into_iter().filter(|row| row["isPassing"] != true).collect();
        Ok(Self { path: path.to_owned(), rows })
    }

    fn has(&self, entry: &Entry) -> bool {
        self.rows.iter().any(|row| entry.is(row))
    }

    /// Adds a result, or replaces an earlier one of the same artifact. Writes a new file and renames it, so that a killed run
    /// leaves a complete one.
    fn put(&mut self, row: Value) -> anyhow::Result<()> {
        let is_same = |old: &Value| ["ecosystem", "name", "version", "artifact"].iter().all(|key| old[key] == row[key]);
        self.rows.retain(|old| !is_same(old));
        self.rows.push(row);
        let draft = Draft::new(parent(&self.path), Access::Private)?.write(&serde_json::to_vec_pretty(&self.rows)?)?;
        Ok(draft.replace(&self.path, Flush::Content)?)
    }

    /// The results for a list, in its order.
    fn of(&self, entries: &[Entry]) -> Vec<Value> {
        entries.iter().filter_map(|entry| self.rows.iter().find(|row| entry.is(row)).cloned()).collect()
    }
}

fn bar(all: usize, done: usize) -> ProgressBar {
    let bar = ProgressBar::new(all as u64).with_position(done as u64);
    let style = ProgressStyle::with_template("{elapsed_precise} {wide_bar} {pos}/{len} {msg}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    if !std::io::stderr().is_terminal() {
        bar.set_draw_target(ProgressDrawTarget::hidden());
    }
    bar.enable_steady_tick(Duration::from_millis(500));
    bar
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn entry(ecosystem: &str, name: &str, version: &str, artifact: &str) -> Entry {
        let text = |text: &str| text.to_owned();
        Entry {
            ecosystem: text(ecosystem),
            name: text(name),
            version: text(version),
            artifact: text(artifact),
            sha256: None,
            expected: None,
            mirror_ends: None,
        }
    }

    #[test]
    fn a_row_of_a_list_names_its_release() {
        for (entry, purl) in [
            (entry("crates.io", "itoa", "1.0.15", "itoa-1.0.15.crate"), "pkg:cargo/itoa@1.0.15"),
            (entry("npm", "@scope/a", "1.0.0", "a-1.0.0.tgz"), "pkg:npm/%40scope/a@1.0.0"),
            (entry("debian", "a", "1+deb12u1", "a_1_all.deb"), "pkg:deb/debian/a@1%2Bdeb12u1"),
            (entry("go", "forge.example/A", "v1.0.0", "v1.0.0.zip"), "pkg:golang/forge.example/A@v1.0.0"),
            (entry("maven", "org.a:b", "1", "b-1.jar"), "pkg:maven/org.a/b@1"),
        ] {
            assert_eq!(entry.job().unwrap().package, purl.parse().unwrap());
        }
        assert!(entry("gem", "a", "1", "a.gem").job().is_err());
        assert!(entry("npm", "a", "1", "../a.tgz").job().is_err());
    }

    #[test]
    fn a_second_run_builds_only_what_the_first_one_left() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("results.json");
        let [done, lost, new] = ["done", "lost", "new"].map(|name| entry("npm", name, "1", &format!("{name}-1.tgz")));
        let row = |entry: &Entry, passing: bool| json!({ "ecosystem": entry.ecosystem, "name": entry.name, "version": entry.version, "artifact": entry.artifact, "isPassing": passing });
        let mut results = Results::open(&path).unwrap();
        results.put(row(&done, false)).unwrap();
        results.put(row(&lost, true)).unwrap();
        let results = Results::open(&path).unwrap();
        assert!(results.has(&done) && !results.has(&lost) && !results.has(&new));
        assert_eq!(results.of(&[new, done.clone()]), [row(&done, false)]);
    }
}
