//! What the coordinator does in a second, as ratios of one run on one machine.
//!
//! `cargo bench -p quorate-coordinator` runs all; names choose some, and `--list` prints them. `--quick` is a small run that only
//! shows that everything works. Numbers are the sizes for `incidents`, `reload` and `shared`: `-- incidents 100000 1000000`.
//! `shared` runs only if it is named.
#![allow(clippy::unwrap_used, clippy::cast_precision_loss, missing_docs, reason = "benchmark")]

#[path = "../../tests/coordinator/fixture.rs"]
mod fixture;

mod append;
mod ceiling;
mod incidents;
mod ingest;
mod latency;
mod lookups;
mod memory;
mod paced;
mod parse;
mod process;
mod reload;
mod shared;

use std::time::Duration;

use tikv_jemallocator::Jemalloc;

/// As the program has it.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// How much is measured.
#[derive(Clone, Copy)]
struct Scale {
    results: usize,
    held: usize,
    artifacts: usize,
    span: Duration,
    /// Results in the logs that incident queries search.
    searched: [usize; 2],
}

const FULL: Scale = Scale { results: 100_000, held: 100_000, artifacts: 300, span: Duration::from_secs(5), searched: [10_000, 100_000] };
const QUICK: Scale = Scale { results: 600, held: 1_000, artifacts: 10, span: Duration::from_millis(400), searched: [800, 1_600] };

const NAMES: [&str; 9] = ["append", "parse", "ingest", "lookups", "memory", "incidents", "latency", "reload", "shared"];

fn main() {
    let (mut scale, mut named, mut sizes) = (FULL, Vec::new(), Vec::new());
    for argument in std::env::args().skip(1) {
        match (argument.as_str(), argument.parse()) {
            ("--bench", _) => {}
            ("--quick", _) => scale = QUICK,
            (_, Ok(size)) => sizes.push(size),
            (name, _) if NAMES.contains(&name) => named.push(argument),
            _ => return println!("{}\n--quick\nSIZE of the log for incidents", NAMES.join("\n")),
        }
    }
    let chosen = |name: &str| named.is_empty() || named.iter().any(|chosen| chosen == name);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    if chosen("append") {
        append::run(scale);
    }
    if chosen("parse") {
        parse::run(scale);
    }
    if chosen("ingest") {
        let a_second = ingest::run(&runtime, scale);
        paced::run(&runtime, scale, a_second);
    }
    if chosen("lookups") {
        runtime.block_on(lookups::run(scale));
    }
    if chosen("memory") {
        runtime.block_on(memory::run(scale));
    }
    if chosen("incidents") {
        runtime.block_on(incidents::run(if sizes.is_empty() { &scale.searched } else { &sizes }));
    }
    // It needs PostgreSQL and MinIO.
    if named.iter().any(|name| name == "shared") {
        shared::run(&runtime, scale, sizes.last().copied().unwrap_or(scale.searched[1]));
    }
    if chosen("reload") {
        runtime.block_on(reload::run(sizes.last().copied().unwrap_or(scale.held * 10)));
    }
    if chosen("latency") {
        runtime.block_on(latency::run(scale));
    }
}

/// One line a figure: what, how much, against what, and the goal.
fn report(what: &str, got: f64, reference: f64, goal_percent: u32) {
    let percent = 100.0 * got / reference;
    println!("{what}: {got:.0} of {reference:.0} = {percent:.1} % (goal {goal_percent} %)");
}
