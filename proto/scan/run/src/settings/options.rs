//! The command-line options that `quorate scan` and `quorate-node audit` share.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use quorate_audit::AuditOptions;
use quorate_projects::settings::ProjectState;
use quorate_report::Format;

use super::accepted::Acceptance;
use super::cache::CacheLimit;
use super::file::{OldFindings, Settings};
use super::sources::SourceOptions;

/// The least number of packages that are compared at once if `--jobs` is not given.
const DEFAULT_COMPARISONS_MIN: usize = 16;
/// The time limit for resolving one action in seconds, in commands that have no `--time-limit`.
const FIXED_TIME_LIMIT: u64 = 600;

/// The options that say what is scanned, and how the result is reported.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[non_exhaustive]
pub struct ScanOptions {
    /// The options that `quorate scan --verdicts-only` has too.
    #[command(flatten)]
    pub audit: AuditOptions,
    /// Add a reviewed finding to `.quorate-accepted`; can be repeated
    // It is not `exclusive`, because clap would then also refuse the options that environment variables set.
    #[arg(long, value_name = "FINDING", conflicts_with_all = ["files", "since", "against", "baseline", "report", "accept_holds"])]
    pub(crate) accept: Vec<Acceptance>,
    /// Accept all holds that would expire anyway, in `.quorate-accepted`
    #[arg(long, conflicts_with = "against")]
    pub(crate) accept_holds: bool,
    /// Accept the findings of a reviewed report, by the ID at its end
    #[arg(long, value_name = "ID", conflicts_with_all = ["against", "accept", "accept_holds"])]
    pub(crate) accept_all: Option<String>,
    /// `warn` about or `block` old mismatches that the project already uses [default: as in quorate.toml, or block]
    #[arg(long, value_enum, value_name = "ACTION", env = "QUORATE_OLD_FINDINGS", hide_env_values = true, hide_possible_values = true)]
    pub(crate) old_findings: Option<OldFindings>,
    /// Ignore `quorate.toml` and the dates of the project's commits
    #[arg(long)]
    pub(crate) no_config: bool,
    /// Rebuild N packages and compare twice as many at once; without this option, at least 16 are compared [default: number of cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Time limit for each package, in seconds
    #[arg(long, value_name = "S", default_value = "1800")]
    time_limit: u64,
    /// Read the release history of old packages too; implies --refresh
    #[arg(long)]
    pub(crate) all_history: bool,
    #[command(flatten)]
    pub(crate) cache_limit: CacheLimit,
    /// Use this offline verdict database from `quorate export pack` first
    #[arg(long, value_name = "FILE")]
    pub(crate) pack: Option<PathBuf>,
}

/// What a scan needs to know about the command that started it.
#[derive(Clone, Copy, Debug)]
pub struct Invocation<'a> {
    /// The command that the user ran.
    pub mode: Mode,
    /// What to scan.
    pub options: &'a ScanOptions,
    /// Where to find registries and repositories.
    pub sources: &'a SourceOptions,
    /// The file that `--policy` names.
    pub policy: Option<&'a PathBuf>,
    /// The format of the report on standard output.
    pub format: Format,
}

/// The command that started a scan. The commands differ in what passes, and in the meaning of `--min-age`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mode {
    /// `quorate scan`, with or without `--rebuild`. Its `--min-age` raises every cooldown.
    Scan,
    /// `quorate scan --require rebuilt`, which also holds every package that no rebuild has verified.
    StrictScan,
    /// `quorate-node audit` with `--no-build` or `--allow-unverified`. Its `--min-age` blocks young packages that are not verified.
    Audit,
    /// `quorate-node audit` without those options, which passes only verified packages.
    StrictAudit,
    /// `quorate scan --verdicts-only`, which takes all evidence from the verdicts of a network. It reads neither `quorate.toml` nor `.quorate-accepted`.
    Verdicts,
}

impl Mode {
    /// Returns whether the defaults and the checks of `quorate scan` apply.
    pub(crate) const fn is_scan(self) -> bool {
        matches!(self, Self::Scan | Self::StrictScan)
    }

    /// Returns whether exit code 0 promises that every package is verified or accepted.
    pub(crate) const fn is_strict(self) -> bool {
        matches!(self, Self::StrictScan | Self::StrictAudit)
    }

    /// Returns the command as users type it, for the advice in a report.
    pub(crate) const fn command(self) -> &'static str {
        match self {
            Self::Scan | Self::StrictScan => "quorate scan",
            Self::Audit | Self::StrictAudit => "quorate-node audit",
            Self::Verdicts => "quorate scan --verdicts-only",
        }
    }
}

impl ScanOptions {
    /// Returns the options of a command that has only those of `audit`.
    pub fn of_audit(audit: AuditOptions) -> Self {
        Self {
            audit,
            accept: Vec::new(),
            accept_holds: false,
            accept_all: None,
            old_findings: None,
            no_config: true,
            jobs: None,
            time_limit: FIXED_TIME_LIMIT,
            all_history: false,
            cache_limit: CacheLimit::default(),
            pack: None,
        }
    }

    /// Returns the state of the project whose `quorate.toml` counts.
    pub fn project_state(&self) -> ProjectState<'_> {
        if self.no_config {
            ProjectState::Ignored
        } else {
            self.audit.since.as_deref().map_or(ProjectState::WorkingTree, ProjectState::Revision)
        }
    }

    /// Reads the `quorate.toml` that applies under the options `--since` and `--no-config`.
    pub(crate) fn settings(&self) -> anyhow::Result<Settings> {
        if self.no_config { Ok(Settings::default()) } else { Settings::read(self.audit.since.as_deref()) }
    }

    /// The number of packages to rebuild at once.
    pub fn jobs(&self) -> usize {
        self.jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get)
    }

    /// Returns the number of packages to compare at once. This is more than [`Self::jobs`], because a comparison often waits for a server.
    pub fn comparisons_at_once(&self) -> usize {
        let twice = self.jobs().saturating_mul(2);
        if self.jobs.is_some() { twice } else { twice.max(DEFAULT_COMPARISONS_MIN) }
    }

    /// The time limit for all work on one package.
    pub const fn time_limit(&self) -> Duration {
        Duration::from_secs(self.time_limit)
    }
}

impl Invocation<'_> {
    /// Returns whether any requested report format lists the commits of each upgrade. Fetching those commits takes additional requests.
    pub(crate) fn shows_commits(self) -> bool {
        let mut formats = self.options.audit.report.iter().map(|(format, _)| *format).chain([self.format]);
        formats.any(|format| matches!(format, Format::Markdown | Format::Json))
    }
}
