//! Has a first package rebuilt, and waits for the signed result.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, ensure};
use quorate_manual::say;
use quorate_node::config::Config;
use quorate_node::{feed, key};
use quorate_proto::entry::EntryStatement;
use quorate_proto::{Purl, Timestamp};
use serde_json::Value;

use super::places::Places;
use super::service::is_running;
use crate::cli::{clean, print};

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How long a service may take to start.
const START_MAX: Duration = Duration::from_mins(1);

/// A queued job.
struct Asked {
    id: Value,
    /// The number of its failures before this command asked for it.
    failures: u64,
}

/// Prints the first result of a node, and makes it if there is none. Returns whether there is one now.
pub(super) async fn vote(places: &Places, config: &Config, package: &Purl) -> anyhow::Result<bool> {
    let data = &config.data_dir;
    // The folder may have the feeds of earlier keys too.
    let node = key::load(&config.node.key).context("loading the node's key")?.node_id();
    let entries = || feed::read(data, node).context("reading the node's results");
    let asked = if result(&entries()?).is_none() { Some(enqueue(places, data, package)?) } else { None };
    let (began, mut is_told) = (Instant::now(), false);
    loop {
        let entries = entries()?;
        if let Some(vote) = result(&entries) {
            print(&format!("first vote: {vote}\n"))?;
            return Ok(true);
        }
        if let Some(asked) = &asked
            && let Some(reason) = failure(places, data, asked)?
        {
            say!("the attempt failed: {}", clean(&reason));
            say!("the node tries again by itself; to see when: quorate-node queue --dir {}", data.display());
            say!("to test the node with another package, pass it to `setup --first`");
            return Ok(false);
        }
        ensure!(began.elapsed() < START_MAX || is_running(data), "the node does not run: its log says why");
        if !is_told && let Some(until) = committed(&entries) {
            is_told = true;
            say!("rebuilt; the result is published when enough other operators have one too, or at {}", until.to_next_minute());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// The node's first result.
fn result(entries: &[EntryStatement]) -> Option<String> {
    entries.iter().find_map(|entry| match entry {
        EntryStatement::Result(statement) => {
            let (result, artifact) = (&statement.predicate, statement.artifact());
            Some(format!("{}  {}  {}", result.outcome.class(), result.package, artifact.slot.file))
        }
        _ => None,
    })
}

/// The time at which the first hidden result is published at the latest.
fn committed(entries: &[EntryStatement]) -> Option<Timestamp> {
    let now = Timestamp::from(SystemTime::now());
    let until = entries.iter().find_map(|entry| match entry {
        EntryStatement::Commitment(commitment) => Some(commitment.predicate.promise.hold_until),
        _ => None,
    });
    until.filter(|until| *until > now)
}

/// Adds the package to the queue, where it may wait already.
fn enqueue(places: &Places, data: &Path, package: &Purl) -> anyhow::Result<Asked> {
    let before = jobs(places, data, &[])?;
    let mut command = places.program()?;
    let queued = command.args(["enqueue", "--format", "json", "--dir"]).arg(data).arg(package.to_string()).output();
    let queued = queued.context("starting `enqueue`")?;
    ensure!(queued.status.success(), "{}", String::from_utf8_lossy(&queued.stderr).trim_end());
    let id = serde_json::from_slice::<Value>(&queued.stdout).context("reading the answer of `enqueue`")?["job"].take();
    let known = before.iter().find(|job| job["job"] == id);
    match known.and_then(|job| job["nextAt"].as_str()) {
        Some(next) => {
            say!("rebuilding {package} has failed before, and the node tries it again at {}", next.parse::<Timestamp>()?.to_next_minute());
        }
        None => say!("rebuilding {package}, which can take some minutes"),
    }
    Ok(Asked { id, failures: known.and_then(|job| job["failures"].as_u64()).unwrap_or_default() })
}

/// Why the job has failed since this command asked for it.
fn failure(places: &Places, data: &Path, asked: &Asked) -> anyhow::Result<Option<String>> {
    for state in [&[][..], &["--state", "rejected"]] {
        if let Some(reason) = new_failure(&jobs(places, data, state)?, asked) {
            return Ok(Some(reason));
        }
    }
    Ok(None)
}

fn new_failure(jobs: &[Value], asked: &Asked) -> Option<String> {
    let failed = jobs.iter().find(|job| job["job"] == asked.id && job["failures"].as_u64() > Some(asked.failures))?;
    failed["reason"].as_str().map(str::to_owned)
}

/// The jobs that `queue` lists.
fn jobs(places: &Places, data: &Path, options: &[&str]) -> anyhow::Result<Vec<Value>> {
    let mut command = places.program()?;
    let listed = command.args(["queue", "--format", "json"]).args(options).arg("--dir").arg(data).output().context("starting `queue`")?;
    Ok(listed.stdout.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_new_failure_of_the_same_job_counts() {
        let asked = Asked { id: json!("a"), failures: 2 };
        let job = |id: &str, failures: u64| json!({ "job": id, "failures": failures, "reason": format!("{id} {failures}") });
        assert_eq!(new_failure(&[job("b", 3), job("a", 2)], &asked), None);
        assert_eq!(new_failure(&[job("b", 3), job("a", 3)], &asked).as_deref(), Some("a 3"));
    }
}
