//! `quorate scan`: compares a project's packages with their source. It needs no policy and no server, but asks a configured coordinator first.

mod lookup;
mod rebuild;

use std::path::PathBuf;

use quorate_report::text::Paint;
use quorate_scan::collect::network::lookup::NetworkLookup;
use quorate_scan::collect::rebuilds::Rebuilder;
use quorate_scan::{Extension, Invocation, Mode, Rebuilds, ScanOptions, SourceOptions};

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::FormatName;
use crate::output::logging;
use lookup::{Coordinator, ServerOptions};
use rebuild::{Node, RebuildOptions};

const LONG_ABOUT: &str = "\
Compare each package with its git repository and its earlier releases, without running its code. If you use a network, its rebuilds count too.

Examples:
  quorate scan                       every locked package and GitHub Action
  quorate scan --since origin/main   only what this branch adds or upgrades
  quorate scan npm:chalk@5.3.0       one package; without a version, the newest";

const EXIT_CODES: &str = "\
Exit codes:
  0  every package passed
  1  a package failed: it has unexplained code, an advisory or a wrong hash
  2  wrong arguments, or the scan failed
  3  a package is on hold, or could not be checked";

/// The options that `-h` shows, in this order. They must fit on one screen. `--help` lists all others under [`HEADINGS`].
const COMMON: [&str; 9] = ["since", "rebuild", "require", "image", "against", "exclude", "accept", "format", "server"];

/// The headings of the other options. Any option that is not listed here belongs to the last heading.
const HEADINGS: [(&str, &[&str]); 6] = [
    ("Selecting packages", &["no_actions", "actions", "platform", "python", "all_files", "mirror", "installed"]),
    ("Accepting findings", &["accept_holds", "accept_all", "old_findings", "baseline", "allow_unknown", "min_age", "no_config"]),
    ("Using a network", &["policy", "no_server", "pack", "verdicts-only"]),
    ("Reports", &["report"]),
    ("Speed and cache", &["jobs", "time_limit", "cache_dir", "cache_limit", "refresh", "all_history"]),
    ("Registries and repositories", &[]),
];

#[derive(Debug, clap::Args)]
#[command(after_help = "Run `quorate scan --help` for all options, examples and exit codes.", after_long_help = EXIT_CODES)]
pub(crate) struct Args {
    #[command(flatten)]
    options: ScanOptions,
    /// Also rebuild unchecked code, or `all` (Linux)
    #[arg(long, value_name = "all", num_args = 0..=1, require_equals = true, default_missing_value = "needed")]
    #[arg(value_parser = ["needed", "all"], hide_possible_values = true)]
    rebuild: Option<String>,
    /// Hold every package that no rebuild has verified
    #[arg(long, value_name = "rebuilt", value_parser = ["rebuilt"], hide_possible_values = true)]
    #[arg(conflicts_with_all = ["allow_unknown", "allow_unverified", "against", "baseline"])]
    require: Option<String>,
    /// Print human, json, sarif, junit, markdown or csv
    #[arg(long, value_parser = FormatName::report_parser(), default_value = "human", hide_possible_values = true, hide_default_value = true)]
    format: FormatName,
    /// Policy whose operators, advisories and approvals count
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    server: ServerOptions,
    #[command(flatten)]
    sources: SourceOptions,
    #[command(flatten)]
    _for_rebuilds: RebuildOptions,
    /// Accepted because `quorate-node audit` has it. A scan builds nothing by default
    #[arg(long, hide = true, conflicts_with = "rebuild")]
    no_build: bool,
    /// Accepted because `quorate-node audit` has it. A scan requires no rebuild by default
    #[arg(long, hide = true)]
    allow_unverified: bool,
}

/// The other programs that a scan asks.
struct Services {
    coordinator: Option<Coordinator>,
    node: Option<Node>,
}

impl Extension for Services {
    fn coordinator(&self) -> Option<&dyn NetworkLookup> {
        self.coordinator.as_ref().map(|coordinator| coordinator as &dyn NetworkLookup)
    }

    fn rebuilder(&self) -> Option<(&dyn Rebuilder, Rebuilds)> {
        self.node.as_ref().map(|node| (node as &dyn Rebuilder, node.which))
    }
}

/// Sorts the options of the command under their headings, and words the shared ones for a scan.
pub(crate) fn with_help(command: clap::Command) -> clap::Command {
    let command = command
        .long_about(LONG_ABOUT)
        .mut_arg("against", |arg| arg.help("Only search for the releases in this list"))
        .mut_arg("accept", |arg| arg.help("Accept the finding with this ID, after a review"))
        .mut_arg("files", |arg| {
            arg.value_name("TARGET").help("Directories, lock files, SBOMs, workflows or packages [default: this directory]")
        })
        .mut_arg("since", |arg| arg.help("Check only what changed since this git revision"))
        .mut_arg("exclude", |arg| arg.help("Skip files that match this `.gitignore` pattern"))
        .mut_arg("actions", |arg| arg.help("Check the GitHub Actions that workflows use (the default)"))
        .mut_arg("no_actions", |arg| arg.help("Skip the GitHub Actions that workflows use"))
        .mut_arg("platform", |arg| arg.help("Check what this platform installs, such as macos-arm64"))
        .mut_arg("python", |arg| arg.help("Check what this Python installs, such as 3.12").hide_default_value(true))
        .mut_arg("all_files", |arg| arg.help("Check every pinned file, not only what this machine installs"))
        .mut_arg("allow_unknown", |arg| arg.help("Pass packages that have no result, unless their check failed"))
        .mut_arg("min_age", |arg| arg.help("Raise every cooldown to at least this time, such as 7d"));
    // Clap lists headings in the order in which it meets them, and moves an option to the end when the option is changed.
    let listed = |id: &str| COMMON.contains(&id) || HEADINGS.iter().any(|(_, ids)| ids.contains(&id));
    let ids = |heading: Option<&str>| -> Vec<String> {
        let options = command.get_arguments().filter(|arg| !arg.is_positional() && arg.get_help_heading() == heading);
        options.map(|arg| arg.get_id().to_string()).filter(|id| !listed(id)).collect()
    };
    let mut order: Vec<(Option<&str>, String)> = COMMON.iter().map(|id| (None, (*id).to_owned())).collect();
    for (heading, own) in HEADINGS {
        let own = if own.is_empty() { ids(None) } else { own.iter().map(|id| (*id).to_owned()).collect() };
        order.extend(own.into_iter().map(|id| (Some(heading), id)));
    }
    order.extend(ids(Some(rebuild::HEADING)).into_iter().map(|id| (Some(rebuild::HEADING), id)));
    // Not every system has every option.
    order.retain(|(_, id)| command.get_arguments().any(|arg| arg.get_id() == id));
    order.into_iter().enumerate().fold(command, |command, (place, (heading, id))| {
        command.mut_arg(id, |arg| arg.help_heading(heading).display_order(place).hide_short_help(heading.is_some()).long_help(None))
    })
}

/// Runs the scan, and writes the files of `--report`. `command` is the definition of `quorate scan`, and `typed` what the user gave it.
pub(crate) async fn run(args: &Args, command: &clap::Command, typed: &clap::ArgMatches, paint: Paint) -> anyhow::Result<Answer> {
    let mode = if args.require.is_some() { Mode::StrictScan } else { Mode::Scan };
    let which =
        args.rebuild.as_deref().map(|which| if which == "all" || mode == Mode::StrictScan { Rebuilds::All } else { Rebuilds::Needed });
    let node = which.map(|which| Node::find(which, &args.options.audit.files, command, typed)).transpose()?;
    if node.is_none() {
        // `--no-build` asks for what happens anyway, and the CI templates pass it on.
        for option in rebuild::typed_options(command, typed).filter(|option| *option != "no-build") {
            eprintln!("note: --{option} has no effect without --rebuild");
        }
    }
    logging::start("warn,rustls_platform_verifier=off");
    let format = args.format.of_audit()?;
    let invocation = Invocation { mode, options: &args.options, sources: &args.sources, policy: args.policy.as_ref(), format };
    let Some(report) =
        quorate_scan::scan(invocation, &Services { coordinator: args.server.coordinator(args.sources.cache_dir()), node }).await?
    else {
        return Ok(Answer { stdout: String::new(), notes: Vec::new(), exit: Exit::Met });
    };
    args.options.audit.write_reports(&report)?;
    Ok(Answer { stdout: report.render(format, paint), notes: Vec::new(), exit: Exit::of_report(&report) })
}
