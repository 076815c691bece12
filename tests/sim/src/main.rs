//! The program `quorate-sim`: plays scenarios with many seeds, and prints the measurements and the commands that repeat failed runs.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context as _;
use clap::Parser;
use quorate_sim::failed_runs::Run;
use quorate_sim::measurements::Measurements;
use quorate_sim::scenario::Scenario;

/// Runs the real code of Quorate on a simulated network and clock. The same seed gives the same run.
#[derive(Debug, Parser)]
#[command(version)]
struct Arguments {
    /// Scenarios to play: storm, speed, crowd, halves, flood, joiner, views, parrots, crews, growth, week, volunteers, backlog,
    /// junk, liars. Default: all of them.
    scenarios: Vec<Scenario>,
    /// Number of seeds.
    #[arg(long, default_value_t = 10)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Number of nodes. Default: a size for each scenario.
    #[arg(long)]
    nodes: Option<usize>,
    /// A file to add failed runs to, such as `tests/sim/seeds/failed.txt`.
    #[arg(long)]
    record: Option<PathBuf>,
}

/// Exit code if a run has broken a promise.
const PROMISE_BROKEN: u8 = 1;

fn main() -> anyhow::Result<ExitCode> {
    let mut arguments = Arguments::parse();
    if arguments.scenarios.is_empty() {
        arguments.scenarios = Scenario::ALL.to_vec();
    }
    let mut failed = 0;
    for scenario in &arguments.scenarios {
        failed += play(*scenario, &arguments)?;
    }
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::from(PROMISE_BROKEN) })
}

/// Plays a scenario with all seeds. Returns the number of failed runs.
fn play(scenario: Scenario, arguments: &Arguments) -> anyhow::Result<u64> {
    let (nodes, began) = (arguments.nodes.unwrap_or(scenario.nodes()), Instant::now());
    let (mut measurements, mut failed) = (Measurements::default(), 0);
    for seed in arguments.first..arguments.first.saturating_add(arguments.seeds) {
        let run = Run { scenario, seed, nodes };
        let report = run.play();
        measurements.merge(report.measurements);
        if report.broken.is_empty() {
            continue;
        }
        failed += 1;
        for broken in &report.broken {
            println!("{scenario}, seed {seed}: promise `{}` is broken: {}", broken.promise, broken.how);
        }
        println!("  repeat: {}", run.command());
        if let Some(path) = &arguments.record {
            let mut file = OpenOptions::new()
                .create(true)
                .append(true)
                .open(path)
                .with_context(|| format!("opening `{}` to record the failed run", path.display()))?;
            writeln!(file, "{run} # {}", report.broken[0].promise)?;
        }
    }
    let kept = arguments.seeds - failed;
    println!("{scenario}: {kept} of {} seeds kept all promises, {nodes} nodes, {:.1} s", arguments.seeds, began.elapsed().as_secs_f64());
    print!("{measurements}");
    Ok(failed)
}
