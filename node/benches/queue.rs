//! Measures a node whose queue is long: how soon and how fast it begins builds, how much memory it takes, and how soon it stops.
//!
//! Run `cargo bench -p quorate-node --bench queue`; numbers after `--` replace the lengths 100, 100,000 and 1,000,000. The index is
//! a closed port, so each build fails at once. Goals: with 100,000 jobs builds begin as fast as with 100, each job takes less than
//! 200 bytes, a job that a person asks for begins within a second, and SIGTERM ends the node within two seconds.
#![expect(clippy::disallowed_methods, reason = "a benchmark starts programs of its own choice")]

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use quorate_node::pipeline::Job;
use quorate_node::queue::JobId;

const LENGTHS: [usize; 3] = [100, 100_000, 1_000_000];

/// How long builds are counted.
const COUNTED: Duration = Duration::from_secs(20);

fn main() {
    let given: Vec<usize> = std::env::args().filter_map(|argument| argument.parse().ok()).collect();
    println!("{:>9}  {:>12}  {:>10}  {:>12}  {:>10}  {:>8}", "jobs", "first build", "builds/s", "asked, after", "resident", "SIGTERM");
    for length in if given.is_empty() { LENGTHS.to_vec() } else { given } {
        measure(length);
    }
}

fn measure(length: usize) {
    let dir = tempfile::tempdir().expect("a folder can be made");
    prepare(dir.path());
    (0..length).for_each(|number| add(dir.path(), number));
    let begin = Instant::now();
    let mut node = program(dir.path(), &["run", "--config", "node.toml"]).stderr(Stdio::piped()).spawn().expect("the node starts");
    let builds = builds(&mut node);
    let wait = Duration::from_mins(2);
    builds.recv_timeout(wait).expect("a first build");
    let first = begin.elapsed();
    let (counting, mut count) = (Instant::now(), 0_u32);
    while builds.recv_timeout(COUNTED.saturating_sub(counting.elapsed())).is_ok() {
        count += 1;
    }
    let rate = f64::from(count) / counting.elapsed().as_secs_f64();
    let asking = Instant::now();
    let asked = program(dir.path(), &["enqueue", "--dir", "data", "pkg:pypi/asked@1"]).stdout(Stdio::null()).status();
    assert!(asked.is_ok_and(|status| status.success()), "a job can be added");
    while !builds.recv_timeout(wait).expect("the job that was asked for").contains("pypi/asked@") {}
    let (asked, resident) = (asking.elapsed(), resident(node.id()));
    let ending = Instant::now();
    let _ = Command::new("kill").arg(node.id().to_string()).status();
    let _ = node.wait();
    println!(
        "{length:>9}  {:>10.2} s  {rate:>10.1}  {:>10.2} s  {:>6} MiB  {:>6.2} s",
        first.as_secs_f64(),
        asked.as_secs_f64(),
        resident / 1024,
        ending.elapsed().as_secs_f64()
    );
}

/// Makes a node with the program's own commands.
fn prepare(dir: &Path) {
    let run = |args: &[&str]| {
        let output = program(dir, args).output().expect("the program starts");
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let operator = run(&["operator", "init", "--dir", "root", "--name", "alpha"]);
    run(&["key", "init", "--dir", "data"]);
    run(&["operator", "certify", "--root", "root/operator.key", "--node-key", "data/node.key", "--out", "data/certificate.json"]);
    let config = "data_dir = \"data\"\n[node]\nkey = \"data/node.key\"\ncertificate = \"data/certificate.json\"\npolicy = \"policy.toml\"\n\
        [mesh]\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n[build]\njobs = 4\n[registry.pypi]\nindex_url = \"http://127.0.0.1:9/simple\"\n";
    let files = [("policy.toml", format!("version = 1\nthreshold = 1\n{operator}")), ("node.toml", config.to_owned())];
    for (name, text) in files {
        fs::write(dir.join(name), text).expect("a file can be written");
    }
    fs::create_dir_all(dir.join("data/queue")).expect("a folder can be made");
}

/// Writes a job as `enqueue` does, but without waiting for the disk.
fn add(dir: &Path, number: usize) {
    let package = format!("pkg:pypi/sample-{number}@1");
    let job = Job::of(package.parse().expect("a package URL"));
    let text = format!(r#"{{"format":"quorate-job/1","package":"{package}","lane":"feed"}}"#);
    fs::write(dir.join(format!("data/queue/{}.job", JobId::of(&job))), text).expect("a job can be written");
}

/// The log lines of builds that begin.
fn builds(node: &mut Child) -> Receiver<String> {
    let (sender, receiver) = channel();
    let log = BufReader::new(node.stderr.take().expect("the log is piped"));
    std::thread::spawn(move || {
        let begun = log.lines().map_while(Result::ok).filter(|line| line.contains("build begins"));
        begun.into_iter().try_for_each(|line| sender.send(line))
    });
    receiver
}

/// Resident memory of a process, in KiB.
fn resident(pid: u32) -> usize {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}

fn program(dir: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    command.env("QUORATE_GIT_DIRECT", "never").env("QUORATE_OSV", "off");
    command.current_dir(dir).args(args);
    command
}
