//! The options of both audits.

use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_lockfile::Target;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::{Machine, Platform, Wish};
use quorate_projects::Exclusion;
use quorate_report::text::Paint;
use quorate_report::{Baseline, Format, Report, Row};
use quorate_tally::passage::Tolerance;
use quorate_tally::policy::GateRules;

use crate::file::write_file;
use crate::moment::Moment;
use crate::text::text_of;

/// The options of both audits.
#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub struct AuditOptions {
    /// Lock files, requirements files, SBOMs or directories [default: this directory]
    #[arg(value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Check only what was added or changed since this git revision
    #[arg(long, value_name = "REF")]
    pub since: Option<String>,
    /// Skip files that match this `.gitignore` pattern. Can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<String>,
    /// Check the GitHub Actions in workflows [default for `quorate scan`]
    #[arg(long, overrides_with = "no_actions")]
    pub actions: bool,
    /// Do not search for workflows and the GitHub Actions that they use
    #[arg(long, overrides_with = "actions")]
    pub no_actions: bool,
    /// Only search for the releases in this list. Can be repeated
    #[arg(long, value_name = "LIST", conflicts_with = "min_age")]
    pub against: Vec<PathBuf>,
    /// Treat this registry as a public mirror. Can be repeated
    #[arg(long, value_name = "URL")]
    pub mirror: Vec<String>,
    /// Check what this platform installs (macos-arm64). Can be repeated
    #[arg(long, value_name = "PLATFORM")]
    pub platform: Vec<Platform>,
    /// Check every pinned file, not only what this machine installs
    #[arg(long, conflicts_with = "platform")]
    pub all_files: bool,
    /// Do not fail because of packages that nobody has rebuilt yet
    #[arg(long)]
    pub allow_unknown: bool,
    /// Cooldown for packages that nobody has rebuilt, such as 14d
    #[arg(long, value_name = "TIME")]
    pub min_age: Option<Moment>,
    /// Accept the findings in this earlier `--format json` report
    #[arg(long, value_name = "FILE")]
    pub baseline: Option<PathBuf>,
    /// Also write a report, such as `junit=audit.xml`. Can be repeated
    #[arg(long, value_name = "FORMAT=FILE", value_parser = report)]
    pub report: Vec<(Format, PathBuf)>,
    /// The paths that the project's settings exclude.
    #[arg(skip)]
    pub exclusion: Exclusion,
}

impl AuditOptions {
    /// Includes GitHub Actions unless the user passed `--no-actions`.
    pub const fn include_actions_by_default(&mut self) {
        self.actions = !self.no_actions;
    }

    /// The machines whose files are judged. `python` is a version or an interpreter, if the user has named one.
    pub fn target(&self, python: Option<&str>, items: &[Item], notes: &mut Vec<String>) -> anyhow::Result<Target> {
        if self.all_files {
            return Ok(Target::default());
        }
        let run = |program: &str, argument: &str| quorate_programs::command(program)?.arg(argument).output();
        let machine = Machine { run: &run, open: &quorate_projects::open };
        Ok(Target::find(Wish { platforms: &self.platform, python }, items, machine, notes)?)
    }

    /// The effect of `--min-age` and `--allow-unknown` on packages without enough evidence.
    pub fn tolerance<'r>(&self, rules: &'r GateRules) -> Tolerance<'r> {
        let now = SystemTime::now().into();
        let mut tolerance = Tolerance::of_check(rules, now);
        if let Some(min_age) = self.min_age {
            tolerance = tolerance.with_min_age(min_age.since(now));
        }
        if self.allow_unknown {
            tolerance = tolerance.allowing_unknown();
        }
        tolerance
    }

    /// Accepts the rows that the report of `--baseline` already had.
    pub fn apply_baseline(&self, rows: &mut [Row]) -> anyhow::Result<()> {
        self.read_baseline().map(|baseline| baseline.apply(rows))
    }

    /// Reads the report of `--baseline`. Without that option, the baseline accepts nothing.
    pub fn read_baseline(&self) -> anyhow::Result<Baseline> {
        let Some(path) = &self.baseline else { return Ok(Baseline::default()) };
        let reading = || format!("reading `{}`", path.display());
        let text = text_of(&std::fs::read(path).with_context(reading)?).context("it is not a text").with_context(reading)?;
        Baseline::parse(&text).with_context(reading)
    }

    /// Writes the files of `--report`.
    pub fn write_reports(&self, report: &Report) -> anyhow::Result<()> {
        self.report.iter().try_for_each(|(format, path)| write_file(path, report.render(*format, Paint::Plain).as_bytes()))
    }
}

fn report(text: &str) -> Result<(Format, PathBuf), &'static str> {
    let (format, file) = text.split_once('=').ok_or("expected a format, `=` and a file, such as `junit=audit.xml`")?;
    Ok((format.parse()?, file.into()))
}
