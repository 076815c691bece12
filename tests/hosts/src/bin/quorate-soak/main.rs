//! The soak run: operators rebuild a steady stream of releases, while processes are killed, disks fill up, the forge is busy, others
//! join, and the database is restored and fails over. Every release must get its right verdict and keep it, and memory must stay level.
//!
//! Start it with `tests/run soak`. It mounts small file systems, so it needs root and a mount namespace of its own.

mod network;
mod releases;
mod services;

use std::collections::VecDeque;
use std::process::ExitCode;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use clap::Parser;
use quorate_devnet::upstream::Upstream;

use network::{COORDINATOR, Network};
use releases::Release;

/// How long a disk stays full and the forge busy, and how long the programs have to notice a failover.
const FAULT_LASTS: Duration = Duration::from_secs(20);

/// The run fails if verdicts are missing and the log does not grow for this long. It is longer than a node holds back a result.
const PATIENCE: Duration = Duration::from_mins(12);

/// Growth of memory from the first to the last third of the measured time that counts as level, in percent.
const GROWTH_MAX: u64 = 25;

/// The fewest readings of memory that make a mean.
const SAMPLES_MIN: usize = 5;

#[derive(Parser)]
#[command(name = "tests/run soak --")]
struct Args {
    /// The time over which the releases are published.
    #[arg(long, default_value_t = 30)]
    minutes: u64,
    /// The number of releases.
    #[arg(long, default_value_t = 2000)]
    releases: u32,
    /// The time from one fault to the next.
    #[arg(long, default_value_t = 45)]
    fault_seconds: u64,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill(&'static str),
    FullDisk(&'static str),
    BusyForge,
    Join(&'static str),
    MoveToShared,
    Restore,
    Failover,
    MoveToFolder,
}

/// Memory can only be compared within one process. So `alpha` is never hurt, and the coordinator only by the first faults.
///
/// The first join raises the threshold, and the backup is older than that join.
const FIRST_FAULTS: [Fault; 9] = [
    Fault::Kill(COORDINATOR),
    Fault::FullDisk(COORDINATOR),
    Fault::MoveToShared,
    Fault::Join("delta"),
    Fault::Restore,
    Fault::Failover,
    Fault::Join("echo"),
    Fault::MoveToFolder,
    Fault::Kill(COORDINATOR),
];
const FAULTS: [Fault; 5] =
    [Fault::Kill("bravo"), Fault::FullDisk("charlie"), Fault::BusyForge, Fault::Kill("charlie"), Fault::FullDisk("bravo")];
const MEASURED: [&str; 2] = ["alpha", COORDINATOR];

#[tokio::main]
async fn main() -> ExitCode {
    match run(&Args::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("FAILED  soak: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Args) -> anyhow::Result<()> {
    let dir = tempfile::Builder::new().prefix("quorate-soak-").tempdir()?.keep();
    println!("the logs are in {}", dir.display());
    let upstream = Upstream::start(&dir.join("repositories"))?;
    let mut network = Network::start(&dir, &upstream, &releases::packages()).await?;
    let (began, span, count, registry) = (Instant::now(), Duration::from_mins(args.minutes), args.releases, upstream.clone());
    let ((reports, news), mut published) = (mpsc::channel(), Vec::new());
    let publishing = std::thread::spawn(move || releases::publish(&registry, count, span, &reports));
    let (mut faults, mut fault_count) = (FIRST_FAULTS.into_iter().chain(FAULTS.into_iter().cycle()), 0);
    let (mut memory, pause) = (Vec::new(), Duration::from_secs(args.fault_seconds));
    while !publishing.is_finished() || fault_count < FIRST_FAULTS.len() {
        let next_fault = Instant::now() + pause;
        let fault = faults.next().unwrap_or(Fault::BusyForge);
        let sizes = MEASURED.map(|name| network.memory_kib(name));
        println!("{:>5} s  {sizes:?} KiB  {fault:?}", began.elapsed().as_secs());
        if fault_count < FIRST_FAULTS.len() {
            published.extend(news.try_iter());
            keeps_verdicts(fault, &mut network, &upstream, &published).await?;
        } else {
            memory.push(sizes);
            cause(fault, &mut network, &upstream).await?;
        }
        fault_count += 1;
        network.supervise(next_fault).await?;
    }
    publishing.join().map_err(|_| anyhow::anyhow!("the publisher has panicked"))??;
    let mut open: VecDeque<_> = published.into_iter().chain(news).collect();
    let (lasted, hijacked, mut progress) = (began.elapsed(), open.iter().filter(|release| release.is_hijacked).count(), Instant::now());
    let (mut logged, mut measured) = (0, Instant::now());
    while !open.is_empty() {
        network.supervise(Instant::now() + Duration::from_secs(10)).await?;
        // A slow machine does much of the work only now.
        if measured.elapsed() >= pause {
            memory.push(MEASURED.map(|name| network.memory_kib(name)));
            measured = Instant::now();
        }
        // A job that met a fault waits behind all newer ones, so the oldest release may be the last to get its verdict.
        let (has_settled, size) = (releases::settle(&network, &mut open).await?, network.log_size()?);
        if has_settled {
            println!("{:>5} s  waiting for the verdicts on the last {} releases", began.elapsed().as_secs(), open.len());
        }
        if has_settled || std::mem::replace(&mut logged, size) < size {
            progress = Instant::now();
        }
        ensure!(progress.elapsed() < PATIENCE, "{} releases get no verdict, such as {:?}", open.len(), open.front());
    }
    println!(
        "{count} releases, {hijacked} of them hijacked, in {} s, with {fault_count} faults; all had their right verdicts after {} s",
        lasted.as_secs(),
        began.elapsed().as_secs()
    );
    network.audit_log().await?;
    for (column, name) in MEASURED.into_iter().enumerate() {
        is_level(name, &memory.iter().map(|sizes| sizes[column]).collect::<Vec<_>>())?;
    }
    network.end().await
}

/// Causes a fault. Every verdict that a consumer got before it must be there as soon as the coordinator is ready.
async fn keeps_verdicts(fault: Fault, network: &mut Network, upstream: &Upstream, published: &[Release]) -> anyhow::Result<()> {
    let (judged, _) = releases::divide(network, published).await?;
    cause(fault, network, upstream).await?;
    network.serves().await?;
    let (kept, lost) = releases::divide(network, &judged).await?;
    ensure!(lost.is_empty(), "{fault:?} has taken back {} verdicts, such as that on {:?}", lost.len(), lost[0]);
    println!("         all {} verdicts are kept", kept.len());
    Ok(())
}

async fn cause(fault: Fault, network: &mut Network, upstream: &Upstream) -> anyhow::Result<()> {
    match fault {
        Fault::Kill(name) => network.kill(name).await,
        Fault::FullDisk(name) => {
            let ballast = network.fill_disk(name)?;
            network.supervise(Instant::now() + FAULT_LASTS).await?;
            Ok(std::fs::remove_file(ballast)?)
        }
        Fault::Join(name) => network.join(name, upstream).await,
        Fault::MoveToShared => network.move_to_shared().await,
        Fault::Restore => network.restore().await,
        Fault::Failover => {
            network.fail_over();
            network.supervise(Instant::now() + FAULT_LASTS).await
        }
        Fault::MoveToFolder => network.move_to_folder().await,
        Fault::BusyForge => {
            let upstream = upstream.clone();
            Ok(tokio::task::spawn_blocking(move || upstream.while_busy(|| std::thread::sleep(FAULT_LASTS))).await?)
        }
    }
}

/// Compares the first and the last third of the time after the first faults.
fn is_level(name: &str, samples: &[Option<(u32, u64)>]) -> anyhow::Result<()> {
    let third = samples.len() / 3;
    ensure!(third >= SAMPLES_MIN, "the run is too short to judge memory");
    let compared: Vec<_> = samples.iter().flatten().collect();
    ensure!(compared.len() == samples.len() && compared.iter().all(|(pid, _)| *pid == compared[0].0), "{name} has ended by itself");
    let mean = |samples: &[&(u32, u64)]| samples.iter().map(|(_, kib)| kib).sum::<u64>() / samples.len() as u64;
    let (early, late) = (mean(&compared[..third]), mean(&compared[compared.len() - third..]));
    println!("{name}: {early} KiB in the first third, {late} KiB in the last");
    ensure!(late * 100 <= early * (100 + GROWTH_MAX), "the memory of {name} has grown by more than {GROWTH_MAX} %");
    Ok(())
}
