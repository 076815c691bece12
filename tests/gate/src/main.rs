//! Installs packages through `quorate gate` with real package clients, and looks at what gets through.
//!
//! Reading order: [`clients`] (how each one installs a package), [`world`] (the gate with its policy and pack), [`cases`], and [`flood`]
//! with many downloads at once. [`private`] has registries with a password, [`archive`] one of apt over TLS, and [`proxy`] puts a
//! server with TLS before the gate. [`speed`] compares the gate with a plain proxy. Start it with `tests/gate/run [NAME…]`. The exit code is 0 if everything is as it should be.

mod archive;
mod cases;
mod clients;
mod flood;
mod nginx;
mod private;
mod proxy;
mod registry;
mod speed;
mod user;
mod world;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use futures::StreamExt as _;

use crate::cases::CASES;
use crate::clients::{CLIENTS, Client};
use crate::world::World;

/// Installs packages through `quorate gate` with real package clients.
#[derive(Parser)]
#[command(name = "tests/gate/run", version)]
struct Args {
    /// Clients to run, `flood`, `private`, `archive`, `proxy` or `speed`. Default: all but `speed`.
    names: Vec<String>,
    /// The folder with the installed clients.
    #[arg(long)]
    tools: PathBuf,
    /// List clients and cases.
    #[arg(long)]
    list: bool,
}

#[tokio::main]
async fn main() -> ExitCode {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let args = Args::parse();
    if args.list {
        println!("{}\nflood\nprivate\narchive\nproxy\nspeed\n", CLIENTS.map(|client| client.name).join("\n"));
        for case in &CASES {
            println!("{}: {}", case.name, case.expects);
        }
        return ExitCode::SUCCESS;
    }
    let wanted = |name: &str| args.names.is_empty() || args.names.iter().any(|wanted| wanted == name);
    // Each client has its own gate and registry, and uses one core at most.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let runs = futures::stream::iter(CLIENTS.iter().filter(|client| wanted(client.name))).map(|client| run(client, &args.tools));
    let mut failed: usize = runs.buffer_unordered(cores).collect::<Vec<_>>().await.iter().sum();
    if wanted("flood") {
        failed += told("flood", flood::run().await);
    }
    if wanted("private") {
        failed += told("private", private::run(&args.tools).await);
    }
    if wanted("archive") {
        failed += told("archive", archive::run(&args.tools).await);
    }
    if wanted("proxy") {
        failed += told("proxy", proxy::run(&args.tools).await);
    }
    // It needs a quiet machine and optimised programs.
    if args.names.iter().any(|name| name == "speed") {
        failed += told("speed", speed::run(&args.tools).await);
    }
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the figures of a measurement, and returns 1 if it failed.
fn told(name: &str, outcome: anyhow::Result<String>) -> usize {
    match outcome {
        Ok(figures) => println!("ok      {name}: {figures}"),
        Err(error) => {
            println!("FAILED  {name}: {error:#}");
            return 1;
        }
    }
    0
}

/// Runs all cases with one client, and returns how many failed.
async fn run(client: &Client, tools: &std::path::Path) -> usize {
    if !client.is_here(tools) {
        println!("SKIPPED {}: it is not installed", client.name);
        return 0;
    }
    let world = match World::new(client, tools).await {
        Ok(world) => world,
        Err(error) => {
            println!("FAILED  {}: {error:#}", client.name);
            return 1;
        }
    };
    let mut failed = 0;
    for case in &CASES {
        let began = Instant::now();
        match case.run(client, &world).await {
            Ok(()) => println!("ok      {} {}  ({:.1} s)", client.name, case.name, began.elapsed().as_secs_f64()),
            Err(error) => {
                println!("FAILED  {} {}: {error:#}", client.name, case.name);
                failed += 1;
            }
        }
    }
    failed
}
