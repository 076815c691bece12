//! Measures `quorate-node audit` on a real project whose repositories are at hand. Asks no forge.
//!
//! Run `cargo bench -p quorate-node --bench audit -- LOCK_FILE MIRROR_RULE [PEER] [--OPTION=VALUE]...`. `PEER` is another
//! `quorate-node` program, such as an older release. It gets those of the options that it knows. Each program begins with an empty cache
//! of its own, unless `QUORATE_BENCH_CACHE` names a folder in which they are kept.
//!
//! If the audit builds wheels, the same tags are then cloned and built with `uv`, or with the program in `QUORATE_BENCH_UV`. **Those
//! builds run without a sandbox**, so use a project that you trust.
//!
//! Goals: the whole audit within 1.5 times the time of uv, and the first answer within a quarter of that and within 60 s. The audit is
//! three times as fast as the peer's, a second run ends within 5 s, and nobody is accused.
#![expect(clippy::disallowed_methods, reason = "a benchmark starts programs of its own choice")]

mod processor;
mod uv;

use std::io::{BufRead as _, BufReader, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use anyhow::Context as _;
use serde_json::Value;

const FIRST_SECONDS_MAX: f64 = 60.0;
const SECOND_SECONDS_MAX: f64 = 5.0;
const SPEED_MIN: f64 = 3.0;
/// The longest audit and the latest first answer, in times of the builds with uv.
const WHOLE_RATIO_MAX: f64 = 1.5;
const FIRST_RATIO_MAX: f64 = WHOLE_RATIO_MAX / 4.0;

/// One run of an audit.
struct Run {
    /// Absent if it gave no answer before its builds.
    first_seconds: Option<f64>,
    seconds: f64,
    processor_seconds: f64,
    packages: Vec<Value>,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let (options, arguments): (Vec<_>, Vec<_>) = arguments.partition(|argument| argument.starts_with("--"));
    let (lock, mirror, peer) = match &arguments[..] {
        [lock, mirror] => (lock, mirror, None),
        [lock, mirror, peer] => (lock, mirror, Some(peer)),
        _ => anyhow::bail!("pass a lock file, a mirror rule, and perhaps another quorate-node program"),
    };
    // cargo starts this program in another folder than the user's.
    let here = PathBuf::from(std::env::var_os("PWD").unwrap_or_default());
    let folder = tempfile::tempdir()?;
    let caches = std::env::var_os("QUORATE_BENCH_CACHE").map_or_else(|| folder.path().join("caches"), |kept| here.join(kept));
    let audit = |program: &Path, name: &str, options: &[String]| {
        let mut command = Command::new(program);
        command.arg("audit").arg(here.join(lock)).args(["--format=json", "--no-debian", "--git-mirror", mirror]).args(options);
        command
            .arg("--dir")
            .arg(folder.path().join(name))
            .arg("--cache-dir")
            .arg(caches.join(name))
            .env("QUORATE_GIT_DIRECT", "never")
            .env("QUORATE_OSV", "off");
        Run::of(command).with_context(|| format!("running `{}`", program.display()))
    };
    let own = Path::new(env!("CARGO_BIN_EXE_quorate-node"));
    let (whole, second) = (audit(own, "own", &options)?, audit(own, "own", &options)?);
    let first = whole.first_seconds.context("the audit gave no first answer")?;
    println!("first answer  {first:7.1} s; goal: under {FIRST_SECONDS_MAX} s");
    println!("whole audit   {:7.1} s, {:.1} processor seconds; {}", whole.seconds, whole.processor_seconds, whole.counts());
    println!("second run    {:7.1} s; goal: under {SECOND_SECONDS_MAX} s", second.seconds);
    for row in whole.packages.iter().filter(|row| !matches!(row["outcome"].as_str(), Some("met" | "ignored"))) {
        println!("  {}", ["state", "package", "reason"].map(|member| row[member].as_str().unwrap_or_default()).join("  "));
    }
    let mut is_met = first < FIRST_SECONDS_MAX && second.seconds < SECOND_SECONDS_MAX && !whole.packages.iter().any(is_accused);
    let sources = uv::sources(&folder.path().join("own/audit.results"), mirror)?;
    if !sources.is_empty() {
        is_met &= against_uv(&whole, first, &sources, &folder.path().join("uv"))?;
    }
    if let Some(peer) = peer.map(|peer| here.join(peer)) {
        let help = String::from_utf8(Command::new(&peer).args(["audit", "--help"]).output().context("starting the peer")?.stdout)?;
        let is_known = |option: &String| help.split_whitespace().any(|word| Some(word) == option.split('=').next());
        let other = audit(&peer, "peer", &options.into_iter().filter(is_known).collect::<Vec<_>>())?;
        let speed = other.seconds / whole.seconds;
        println!("the peer      {:7.1} s, {:.1} processor seconds; {}", other.seconds, other.processor_seconds, other.counts());
        println!("{speed:.2} times as fast as the peer; goal: {SPEED_MIN}");
        is_met &= speed >= SPEED_MIN;
    }
    Ok(ExitCode::from(u8::from(!is_met)))
}

/// Prints how an audit compares with plain builds of the same sources. Returns whether it meets the goals.
fn against_uv(whole: &Run, first_seconds: f64, sources: &[uv::Tagged], folder: &Path) -> anyhow::Result<bool> {
    let uv::Baseline { seconds, processor_seconds, failed } = uv::build(sources, folder)?;
    let built = sources.len() - failed.len();
    println!("git and uv    {seconds:7.1} s, {processor_seconds:.1} processor seconds; {built} of {} wheels built", sources.len());
    for source in failed {
        println!("  no wheel from {source}");
    }
    let (ratio, first_ratio) = (whole.seconds / seconds, first_seconds / seconds);
    let processor_ratio = whole.processor_seconds / processor_seconds;
    println!("the audit takes {ratio:.2} times as long, and {processor_ratio:.2} times the processor time; goal: {WHOLE_RATIO_MAX}");
    println!("its first answer takes {first_ratio:.2} times as long; goal: {FIRST_RATIO_MAX}");
    Ok(ratio <= WHOLE_RATIO_MAX && first_ratio <= FIRST_RATIO_MAX)
}

impl Run {
    fn of(mut command: Command) -> anyhow::Result<Self> {
        let (began, mut report) = (Instant::now(), tempfile::tempfile()?);
        let before = processor::children_seconds();
        let mut audit = command.stdout(report.try_clone()?).stderr(Stdio::piped()).spawn()?;
        let mut first_seconds = None;
        for line in BufReader::new(audit.stderr.take().context("no pipe")?).lines() {
            let line = line?;
            first_seconds = first_seconds.or(line.starts_with("First answer").then(|| began.elapsed().as_secs_f64()));
            eprintln!("{:7.1} s  {line}", began.elapsed().as_secs_f64());
        }
        let (status, seconds) = (audit.wait()?, began.elapsed().as_secs_f64());
        let processor_seconds = processor::children_seconds() - before;
        let mut text = String::new();
        report.rewind().and_then(|()| report.read_to_string(&mut text))?;
        let mut report: Value = serde_json::from_str(&text).with_context(|| format!("it printed no report, and ended with {status}"))?;
        Ok(Self { first_seconds, seconds, processor_seconds, packages: serde_json::from_value(report["packages"].take())? })
    }

    fn counts(&self) -> String {
        let with = |outcome: &str| self.packages.iter().filter(|row| row["outcome"] == outcome).count();
        let accused = self.packages.iter().filter(|row| is_accused(row)).count();
        let open = self.packages.len() - with("met") - with("ignored") - accused;
        format!("{} verified, {open} not verified, {accused} accused", with("met"))
    }
}

/// An accusation that is still within its grace time counts too.
fn is_accused(row: &Value) -> bool {
    row["outcome"] == "violated" || (row["outcome"] == "not-enough-evidence" && row["caveat"] == "accused")
}
