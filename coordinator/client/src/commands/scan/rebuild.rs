//! `quorate scan --rebuild`: asks `quorate-node`, which has the sandbox, to rebuild a list of files.

use std::ffi::OsString;
use std::path::PathBuf;
use std::pin::pin;
use std::process::Stdio;

use anyhow::Context as _;
use clap::Args as _;
use clap::parser::ValueSource;
use futures::future::LocalBoxFuture;
use quorate_report::text::json_line;
use quorate_scan::collect::rebuilds::{RebuildList, RebuildRequest, Rebuilder, Rebuilt};
use quorate_scan::work::runner::Interrupted;
use quorate_scan::{Rebuilds, SourceOptions};
use tokio::io::AsyncWriteExt as _;

use crate::node::{self, PROGRAM};

/// The heading of [`RebuildOptions`] in the help.
pub(super) const HEADING: &str = "With --rebuild";

const COMMAND: [&str; 2] = ["audit", "--listed-files"];

/// The options that `quorate-node` gets besides [`RebuildOptions`] and [`SourceOptions`].
const ALSO_FORWARDED: [&str; 5] = ["since", "no_config", "jobs", "time_limit", "all_history"];

/// The options that only matter for rebuilds. `quorate-node` checks their values.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(next_help_heading = HEADING)]
pub(super) struct RebuildOptions {
    /// Retry packages whose earlier rebuild failed or differed
    #[arg(long)]
    again: bool,
    /// Directory for the signing key and the attestations
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Write the rebuild attestations to this file
    #[arg(long, value_name = "FILE", requires = "rebuild")]
    results: Option<PathBuf>,
    /// Use only the installed build tools
    #[arg(long)]
    machine_toolchains: bool,
    /// Image in which wheels with this platform tag are built
    #[arg(long, value_name = "TAG=PATH")]
    build_image: Vec<String>,
    /// Allow pulling pinned build images from here
    #[arg(long, value_name = "PREFIX")]
    build_image_repository: Vec<String>,
    /// Do not search for sources in Debian
    #[arg(long)]
    no_debian: bool,
    /// Mirror of Debian's archive [default: apt's]
    #[arg(long, value_name = "URL")]
    debian_mirror: Option<String>,
    /// Debian's security archive [default: apt's]
    #[arg(long, value_name = "URL")]
    debian_security: Option<String>,
    /// Debian's snapshot archive, for older versions
    #[arg(long, value_name = "URL")]
    snapshot_url: Option<String>,
    /// Directory with the `.buildinfo` files of Debian packages
    #[arg(long, value_name = "DIR")]
    buildinfo_dir: Option<PathBuf>,
    /// Service that provides `.buildinfo` files
    #[arg(long, value_name = "URL")]
    buildinfo_url: Option<String>,
}

/// The program that rebuilds packages for a scan.
pub(super) struct Node {
    pub(super) which: Rebuilds,
    program: PathBuf,
    /// The user's options for builds, registries and repositories.
    options: Vec<OsString>,
    /// The dependency files that the user has named.
    paths: Vec<PathBuf>,
    /// Whether the user has asked for the file of `--results`, which is written even if nothing is built.
    writes_results: bool,
}

impl Node {
    /// Finds `quorate-node`. `scan` is the definition of the command, and `typed` what the user gave it.
    pub(super) fn find(which: Rebuilds, paths: &[PathBuf], scan: &clap::Command, typed: &clap::ArgMatches) -> anyhow::Result<Self> {
        Ok(Self {
            which,
            program: node::find("--rebuild")?,
            options: forwarded_options(scan, typed),
            paths: paths.to_vec(),
            writes_results: typed.contains_id("results"),
        })
    }

    /// Sends the list on standard input, and reads the results from standard output. The node prints its progress and its errors itself.
    async fn run(&self, list: &RebuildList) -> anyhow::Result<Rebuilt> {
        let mut command = tokio::process::Command::from(quorate_programs::in_current_directory(&self.program)?);
        command.args(COMMAND).args(&self.options).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().with_context(|| format!("starting `{PROGRAM}`"))?;
        // The pipe stays open until the node has ended. The node stops its builds if the pipe closes, so it never outlives a killed scan.
        let mut input = child.stdin.take().context("it has no standard input")?;
        // A node that has refused its options closes the pipe, and its exit code then reports the failure.
        let _ = input.write_all(json_line(list).as_bytes()).await;
        let mut ended = pin!(child.wait_with_output());
        let output = tokio::select! {
            biased;
            _ = tokio::signal::ctrl_c() => {
                drop(input);
                ended.await?;
                return Err(Interrupted.into());
            }
            output = &mut ended => output?,
        };
        if !output.status.success() {
            let help = quorate_programs::command(&self.program)?.args(COMMAND).arg("--help").output()?;
            anyhow::ensure!(help.status.success(), "`{}` is of another release than `quorate`: upgrade both", self.program.display());
            anyhow::bail!("the scan has no result, because `{PROGRAM}` did not finish its rebuilds");
        }
        serde_json::from_slice(&output.stdout)
            .with_context(|| format!("reading the answer of `{PROGRAM}`, which must be of the same release"))
    }
}

impl Rebuilder for Node {
    fn rebuild<'a>(&'a self, request: RebuildRequest<'a>) -> LocalBoxFuture<'a, anyhow::Result<Option<Rebuilt>>> {
        Box::pin(async move {
            if request.wanted.is_empty() && !self.writes_results {
                return Ok(None);
            }
            self.run(&request.to_list(&self.paths)).await.map(Some)
        })
    }
}

/// The names of the [`RebuildOptions`] that the user has typed.
pub(super) fn typed_options<'a>(scan: &'a clap::Command, typed: &'a clap::ArgMatches) -> impl Iterator<Item = &'a str> {
    typed_arguments(scan, typed).filter(|option| option.get_help_heading() == Some(HEADING)).filter_map(clap::Arg::get_long)
}

fn typed_arguments<'a>(scan: &'a clap::Command, typed: &'a clap::ArgMatches) -> impl Iterator<Item = &'a clap::Arg> {
    scan.get_arguments().filter(|option| typed.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine))
}

/// Writes out again the options that the user typed, and that a build depends on.
fn forwarded_options(scan: &clap::Command, typed: &clap::ArgMatches) -> Vec<OsString> {
    let shared = RebuildOptions::augment_args(SourceOptions::augment_args(clap::Command::new(PROGRAM)));
    let is_forwarded = |id: &str| ALSO_FORWARDED.contains(&id) || shared.get_arguments().any(|own| own.get_id() == id);
    let mut options = Vec::new();
    for argument in typed_arguments(scan, typed).filter(|argument| is_forwarded(argument.get_id().as_str())) {
        let name = argument.get_long().unwrap_or_default();
        if argument.get_action().takes_values() {
            let values = typed.get_raw(argument.get_id().as_str()).into_iter().flatten();
            options.extend(values.map(|value| [format!("--{name}=").as_ref(), value].into_iter().collect::<OsString>()));
        } else {
            options.push(format!("--{name}").into());
        }
    }
    options
}
