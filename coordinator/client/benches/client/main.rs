//! Measures how many bundles and log entries are checked per second of processor time, compared with verifying the
//! signatures alone, and how long an audit with a pack, that of an image, an admission, and a scan with a network take.
//!
//! `cargo bench -p quorate-client` runs everything, and names select benchmarks. `--quick` only shows that everything
//! works. `audit --million` audits a million entries and needs about two gigabytes in the folder for temporary files.
//! `scan --programs=DIR` takes `quorate` and `quorate-coordinator` from that directory, and fails if the scan misses its goal.
#![allow(
    dead_code,
    unused_imports,
    unfulfilled_lint_expectations,
    unreachable_pub,
    missing_docs,
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::cast_precision_loss,
    reason = "benchmark"
)]

// The monitor is not in a library, so its modules are compiled into the benchmark.
#[path = "../../src/commands/monitor/audit.rs"]
mod audit;
#[path = "../../src/commands/monitor/history.rs"]
mod history;
#[path = "../../src/commands/monitor/overdue.rs"]
mod overdue;
#[path = "../../src/commands/monitor/parsed.rs"]
mod parsed;
#[path = "../../src/commands/monitor/recompute.rs"]
mod recompute;
#[path = "../../src/commands/monitor/rules.rs"]
mod rules;
#[path = "../../src/commands/monitor/store.rs"]
mod store;
#[path = "../../src/commands/monitor/timing.rs"]
mod timing;
#[path = "../../src/commands/monitor/trigger.rs"]
mod trigger;

mod audits;
mod bundles;
mod images;
#[path = "../../tests/client/network.rs"]
mod network;
mod packs;
mod scans;
#[path = "../../tests/client/web.rs"]
mod web;
#[path = "../../tests/client/world.rs"]
mod world;

use std::path::Path;
use std::time::Duration;

use quorate_tests::Member;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    let named: Vec<&String> = arguments.iter().filter(|argument| !argument.starts_with('-')).collect();
    let chosen = |name: &str| named.is_empty() || named.iter().any(|chosen| *chosen == name);
    let span = if has("--quick") { Duration::from_millis(100) } else { Duration::from_secs(3) };
    if chosen("bundles") {
        bundles::run(span);
    }
    if chosen("packs") {
        packs::run(if has("--quick") { 3_000 } else { 300_000 });
    }
    if chosen("images") {
        images::run(if has("--quick") { 4 } else { 250 });
    }
    if chosen("audit") {
        audits::run(if has("--quick") {
            600
        } else if has("--million") {
            1_000_000
        } else {
            150_000
        });
    }
    if chosen("scan") {
        let named = arguments.iter().find_map(|argument| argument.strip_prefix("--programs=")).map(Path::new);
        let programs = named.unwrap_or_else(|| Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap());
        // Cargo runs a benchmark in the directory of its crate.
        let programs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(programs);
        let is_met = scans::run(&programs, if has("--quick") { 30 } else { 1_000 });
        assert!(is_met || has("--quick"), "the scan misses its goal");
    }
}

/// Processor time of this thread. Other programs on the machine do not distort it.
fn cpu_time() -> Duration {
    let spent = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(spent.split(' ').next().unwrap().parse().unwrap())
}

/// Processor time of all threads, to a hundredth of a second.
fn process_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let (_, fields) = stat.rsplit_once(") ").unwrap();
    let ticks: u64 = fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum();
    Duration::from_millis(ticks * 10)
}

/// Seconds of processor time for one signature.
fn signature_seconds(span: Duration, message_bytes: usize) -> f64 {
    use quorate_proto::key::PublicKey as _;
    let member = Member::new(1);
    let message = vec![b'x'; message_bytes];
    let signature = member.key().sign(&message);
    let began = cpu_time();
    let mut count = 0_u32;
    while cpu_time() < began + span {
        // Reading the clock takes a twentieth of a signature's time, so it is done seldom.
        for _ in 0..64 {
            member.node().verify(std::hint::black_box(&message), &signature).unwrap();
            count += 1;
        }
    }
    cpu_time().saturating_sub(began).as_secs_f64() / f64::from(count)
}

/// A value from the system's report on this process's memory.
fn memory_mib(line: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|found| found.strip_prefix(line)).unwrap();
    line.split_whitespace().next().unwrap().parse::<u64>().unwrap() / 1024
}
