//! The command `quorate-coordinator drill`: its arguments and its output. The running coordinator does the work.

use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand, ValueEnum};
use quorate_proto::{Digest, FileName, Purl};

use super::Location;
use crate::store::files::Paths;
use crate::verdicts::drill::{Asked, DrillView, Status, Wrong, ask};

/// The default for `--reason`.
const REASON: &str = "its content is not what its source gives";

/// Arguments of `drill`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The data directory of the running coordinator.
    #[arg(long, global = true, default_value = ".")]
    dir: PathBuf,
    /// The configuration file, in place of --dir.
    #[arg(long, value_name = "FILE", global = true, conflicts_with = "dir")]
    config: Option<PathBuf>,
    /// The output format.
    #[arg(long, global = true, value_enum, default_value_t = Format::Human)]
    format: Format,
    #[command(subcommand)]
    step: Step,
}

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    Human,
    Json,
}

#[derive(Debug, Subcommand)]
enum Step {
    /// Start a canary test by logging a commitment to a tampered file, before you publish the file.
    Announce(Announce),
    /// Reveal the file of a canary test. Operators that reported a match for it are marked.
    Open {
        /// The first digits of the canary test's id.
        id: String,
    },
    /// List all canary tests.
    List,
}

#[derive(Debug, Args)]
struct Announce {
    /// The file. Its name and digest are used.
    file: Option<PathBuf>,
    /// The release that the file is published as. `repository_url` must name your own registry.
    #[arg(long)]
    purl: Purl,
    /// The name of the published file. Default: the name of the local file.
    #[arg(long)]
    artifact: Option<FileName>,
    /// The SHA-256 of the published file, in place of the file.
    #[arg(long, conflicts_with = "file", required_unless_present = "file")]
    sha256: Option<String>,
    /// What is wrong with the file. This text becomes public when the test is revealed.
    #[arg(long, default_value = REASON)]
    reason: String,
}

/// Runs the command, and prints the answer.
pub fn run(arguments: Arguments) -> anyhow::Result<()> {
    let asked = match arguments.step {
        Step::Announce(announce) => Asked::Announce(announce.wrong()?),
        Step::Open { id } => Asked::Open { id },
        Step::List => Asked::List,
    };
    let location = arguments.config.map_or_else(|| Location::of_dir(arguments.dir), Location::of_config);
    let drills = ask(&Paths::new(&location.data_dir()?), &asked)?;
    match arguments.format {
        Format::Json => println!("{}", serde_json::json!({ "schemaVersion": 1, "command": "drill", "drills": drills })),
        Format::Human => print!("{}", human(&drills)),
    }
    Ok(())
}

impl Announce {
    fn wrong(self) -> anyhow::Result<Wrong> {
        let (named, digest) = match (self.file, self.sha256) {
            (Some(path), _) => {
                let bytes = std::fs::read(&path).with_context(|| format!("reading `{}`", path.display()))?;
                let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
                (Some(name), Digest::of(&bytes))
            }
            (None, Some(text)) => (None, digest(&text)?),
            (None, None) => anyhow::bail!("name the file, or give its digest with --sha256"),
        };
        let file = match (self.artifact, named) {
            (Some(artifact), _) => artifact,
            (None, Some(name)) => name.parse().context("reading the file's name")?,
            (None, None) => anyhow::bail!("give the name of the published file with --artifact"),
        };
        Ok(Wrong { package: self.purl, file, digest, reason: self.reason })
    }
}

/// Reads a digest, with or without `sha256:`.
fn digest(text: &str) -> anyhow::Result<Digest> {
    let whole = if text.starts_with("sha256:") { text.to_owned() } else { format!("sha256:{text}") };
    whole.parse().context("reading --sha256")
}

/// Writes one paragraph for each drill.
fn human(drills: &[DrillView]) -> String {
    let mut text = String::new();
    for drill in drills {
        let at = |leaf: Option<u64>| leaf.map_or_else(|| "not logged".to_owned(), |leaf| format!("log entry {leaf}"));
        let _ = match drill.status {
            Status::Kept => writeln!(text, "kept       {}, not logged: announce the same file again", drill.id),
            Status::Announced => writeln!(text, "announced  {}, {}", drill.id, at(drill.announced)),
            Status::Opened => writeln!(text, "opened     {}, {}, announced as {}", drill.id, at(drill.opened), at(drill.announced)),
            Status::Void => writeln!(text, "void       {}, {}", drill.id, at(drill.opened)),
        };
        if let Some(artifact) = &drill.artifact {
            let _ = writeln!(text, "  artifact {} of {}, {}", artifact.slot.file, artifact.slot.package, artifact.digest);
        }
        let rest = [("reason", drill.reason.clone()), ("but", drill.void.clone())];
        for (label, said) in rest.into_iter().filter_map(|(label, said)| Some((label, said?))) {
            let _ = writeln!(text, "  {label:<8} {said}");
        }
        if drill.status == Status::Opened {
            let agreed = if drill.agreed.is_empty() { "nobody".to_owned() } else { drill.agreed.join(", ") };
            let _ = writeln!(text, "  agreed   {agreed}");
        }
    }
    if drills.is_empty() { "no drills\n".to_owned() } else { text }
}
