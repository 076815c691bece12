//! `quorate diff`: shows what has changed between two releases of a package, and where each change comes from.

use quorate_report::text::Paint;
use quorate_scan::SourceOptions;
use quorate_scan::diff::DiffOptions;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::FormatName;
use crate::output::logging;

const ABOUT: &str = "\
Show two releases of a package file by file, with the origin of each change.

Unexplained files come first, then unchecked ones, then those that the release's commit contains. \
Minified JavaScript is formatted first. No code of the package runs.

Examples:
  quorate diff npm:zod 4.1.0 4.1.1   two versions
  quorate diff pypi:click 8.1.8      one version, and the release before it
  quorate diff --files a.whl b.whl   two files on disk";

#[derive(Debug, clap::Args)]
#[command(before_help = ABOUT, help_template = "{before-help}{usage-heading} {usage}\n\n{all-args}")]
pub(crate) struct Args {
    #[command(flatten)]
    options: DiffOptions,
    #[command(flatten, next_help_heading = "Registries and repositories")]
    sources: SourceOptions,
}

/// Prints the diff. The exit code is 0 whatever it shows, because `quorate scan` makes the decision.
pub(crate) async fn run(args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    anyhow::ensure!(matches!(format, FormatName::Human), "`quorate diff` prints only text: for JSON, run `quorate scan --format json`");
    logging::start("warn,rustls_platform_verifier=off");
    let stdout = quorate_scan::diff::diff(&args.options, &args.sources, paint).await?;
    Ok(Answer { stdout, notes: Vec::new(), exit: Exit::Met })
}
