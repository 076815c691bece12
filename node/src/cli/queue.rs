//! `quorate-node queue`: lists the jobs of a node. Only reads, so the node may be running or stopped.

use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::SystemTime;

use anyhow::Context as _;
use clap::builder::PossibleValuesParser;
use console::Term;
use quorate_manual::wrap;
use quorate_node::feed;
use quorate_node::queue::{Pending, Queue, State};
use quorate_proto::Timestamp;
use serde_json::{Value, json};

use super::data_dir::DataDir;
use super::{Format, clean};

/// Width of the first column, which has the state.
const STATE_WIDTH: usize = "waiting 59 min  ".len();

#[derive(clap::Args)]
pub(crate) struct Args {
    /// List only jobs whose package or file name contains this text
    name: Option<String>,
    #[command(flatten)]
    data: DataDir,
    /// List only jobs in this state; rejected jobs are hidden by default
    ///
    /// `running` and `building` both select every running job, including source comparisons.
    #[arg(long, value_parser = PossibleValuesParser::new(State::NAMES.into_iter().chain([label(State::Building.name())])))]
    state: Option<String>,
    /// Output format; JSON has one job per line
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let now = Timestamp::from(SystemTime::now());
    let queue = open(&args.data.path()?)?;
    let (pending, rejected) = queue.listed(now).context("reading the queue")?;
    let is_about_rejected = args.state.as_deref() == Some(State::Rejected.name());
    let jobs = if is_about_rejected { &rejected } else { &pending };
    let wanted: Vec<_> = jobs.iter().filter(|job| args.wants(job)).collect();
    let is_terminal = Term::stdout().is_term();
    let mut out = std::io::stdout().lock();
    for job in &wanted {
        match args.format {
            Format::Human => writeln!(out, "{}", text(job, now, is_terminal))?,
            Format::Json => writeln!(out, "{}", view(job))?,
        }
    }
    if args.format == Format::Human {
        eprintln!("{}", summary(&wanted, jobs.len()));
        if !is_about_rejected && !rejected.is_empty() {
            eprintln!("{} given up: --state rejected lists them; `enqueue` tries one again", rejected.len());
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Opens the queue of a node. Opening creates a queue, and a job in a folder that no node uses would wait for ever.
pub(super) fn open(dir: &Path) -> anyhow::Result<Queue> {
    let is_node = dir.join("feeds").is_dir() && !feed::begun(dir).context("looking for the node's own feed")?.is_empty();
    if !is_node {
        anyhow::bail!("`{}` is not the data directory of a node; hint: pass the `data_dir` of its configuration", dir.display());
    }
    Queue::open(dir).context("opening the queue")
}

impl Args {
    fn wants(&self, job: &Pending) -> bool {
        // A scope of npm is `%40scope` in a package URL, and `@scope` everywhere else.
        let plain = |text: &str| text.to_lowercase().replace("%40", "@");
        let has_name = |name: &String| plain(&name_of(job)).contains(&plain(name));
        self.name.as_ref().is_none_or(has_name) && self.state.as_ref().is_none_or(|state| label(state) == label(job.state.name()))
    }
}

fn name_of(job: &Pending) -> String {
    let file = job.job.file.as_ref().map_or_default(|file| format!("  {file}"));
    format!("{}{file}", job.job.package)
}

/// One line for each job. On a terminal, failures get a line of their own.
fn text(job: &Pending, now: Timestamp, is_terminal: bool) -> String {
    let state = match job.state {
        State::Resting { until } => format!("waiting {}", span(until.unix_seconds().saturating_sub(now.unix_seconds()))),
        state => label(state.name()).to_owned(),
    };
    let failures = job.retry.as_ref().map(|retry| {
        let reason = retry.reason.split_whitespace().collect::<Vec<_>>().join(" ");
        match retry.attempts {
            0 => reason,
            1 => format!("failed once: {reason}"),
            times => format!("failed {times} times: {reason}"),
        }
    });
    let lines = [Some(name_of(job)), failures].into_iter().flatten().map(|line| clean(&line));
    let between = if is_terminal { format!("\n{:STATE_WIDTH$}", "") } else { "  ".to_owned() };
    wrap::for_stdout(&format!("{state:STATE_WIDTH$}{}", lines.collect::<Vec<_>>().join(&between)))
}

/// Returns the word for a state. A job in the state `building` may be running only a source comparison.
fn label(state: &str) -> &str {
    if state == State::Building.name() { "running" } else { state }
}

fn span(seconds: i64) -> String {
    match seconds {
        ..60 => format!("{seconds} s"),
        60..6000 => format!("{} min", seconds / 60),
        _ => format!("{} h", (seconds + 1800) / 3600),
    }
}

fn summary(jobs: &[&Pending], all: usize) -> String {
    let of_all = if jobs.len() == all { String::new() } else { format!(" of {all}") };
    let count = |state: &&str| jobs.iter().filter(|job| job.state.name() == *state).count();
    let states: Vec<_> =
        State::NAMES.iter().filter(|state| count(state) > 0).map(|state| format!("{} {}", count(state), label(state))).collect();
    let states = if states.is_empty() { String::new() } else { format!(": {}", states.join(", ")) };
    format!("{}{of_all} {}{states}", jobs.len(), if all == 1 { "job" } else { "jobs" })
}

fn view(job: &Pending) -> Value {
    let next = match job.state {
        State::Resting { until } => Some(until),
        State::Ready | State::Building | State::Staged | State::Rejected => None,
    };
    json!({
        "schema": "quorate-queue/v1",
        "job": job.id.to_string(),
        "package": job.job.package,
        "artifact": job.job.file,
        "state": job.state.name(),
        "lane": job.lane.name(),
        "addedAt": job.added.whole_seconds(),
        "failures": job.retry.as_ref().map_or(0, |retry| retry.attempts),
        "reason": job.retry.as_ref().map(|retry| &retry.reason),
        "nextAt": next.map(Timestamp::whole_seconds),
    })
}
