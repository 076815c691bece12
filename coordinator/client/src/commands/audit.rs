//! `quorate scan --verdicts-only`: checks all packages of dependency files, or those that are installed.

mod check;
#[cfg(unix)]
pub(crate) mod images;
mod index;
mod times;

use std::path::PathBuf;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_audit::{AuditOptions, Installed};
use quorate_lockfile::project::{self, Item, Project};
use quorate_lockfile::target::Names;
use quorate_lockfile::{Entry, Reading};
use quorate_report::text::{Paint, json_line};
use quorate_report::{Report, RowState};
use quorate_scan::collect::verdicts::{VerdictSource, Verdicts};
use quorate_scan::select::against::against_lists;
use quorate_scan::select::project::Project as SelectedProject;
use quorate_scan::select::{VerdictAudit, tell};
use quorate_scan::settings::sources::ActionSources;
use quorate_scan::{Extension, Invocation, Mode, ScanOptions};
use quorate_tally::advisories::Scope;
use quorate_verify::Verifier;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::FormatName;
use crate::output::progress::try_map;
pub(crate) use check::Candidates;

/// The long help of the paths.
const PATH_HELP: &str = "\
Lock files, requirements files, SBOMs or directories [default: this directory]

`-` reads the objects that `kubectl get -o json` prints, and audits their images.";

/// `audit`.
#[derive(Debug, clap::Args)]
#[command(arg = crate::output::format::FormatName::audit_option(), mut_arg("files", |arg| arg.long_help(PATH_HELP)))]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: AuditOptions,
    #[command(flatten)]
    sources: ActionSources,
    /// Audit an image: a reference, an OCI layout or a `docker save` file
    #[cfg(unix)]
    #[arg(long, value_name = "REF", conflicts_with_all = ["files", "installed", "entries", "ask_index", "all_files", "since"])]
    pub(crate) image: Vec<quorate_images::Location>,
    /// With --against: also search this SBOM of an image. Can be repeated
    #[cfg(unix)]
    #[arg(long, value_name = "FILE", requires = "against")]
    pub(crate) sbom: Vec<PathBuf>,
    /// A registry for images: KIND is pypi, npm, apt or snapshot
    #[cfg(unix)]
    #[arg(long = "registry", value_name = "KIND=URL", value_parser = quorate_gate::upstreams::Registry::for_images)]
    pub(crate) registries: Vec<quorate_gate::upstreams::Registry>,
    /// Query those registries even for names that may be private
    #[cfg(unix)]
    #[arg(long, conflicts_with = "against")]
    pub(crate) all_public: bool,
    /// Treat this checkout's files as first-party. Can be repeated
    #[cfg(unix)]
    #[arg(long, value_name = "DIR", conflicts_with = "against")]
    pub(crate) source: Vec<PathBuf>,
    /// Treat the file with this SHA-256 as first-party. Can be repeated
    #[cfg(unix)]
    #[arg(long, value_name = "DIGEST", conflicts_with = "against")]
    pub(crate) own: Vec<quorate_proto::Digest>,
    /// Accept contents unchanged from this base image. Can be repeated
    #[cfg(unix)]
    #[arg(long, value_name = "REF", conflicts_with = "against")]
    pub(crate) base: Vec<quorate_images::Location>,
    /// If the audit passes, attach a signed report to the image
    #[cfg(unix)]
    #[arg(long, requires = "image", conflicts_with = "against")]
    pub(crate) attach: bool,
    /// Your secret key file for --attach
    /// [default: ~/.config/quorate/person.key]
    #[cfg(unix)]
    #[arg(long, value_name = "FILE", env = "QUORATE_KEY")]
    pub(crate) key: Option<PathBuf>,
    /// Check what this package manager has installed. Can be repeated
    #[arg(long, value_enum, value_name = "pip|npm|dpkg", hide_possible_values = true, conflicts_with = "since")]
    pub(crate) installed: Vec<Installer>,
    /// Check what this Python installs: 3.12, or an interpreter
    #[arg(long, value_name = "PYTHON", conflicts_with_all = ["against", "all_files"])]
    pub(crate) python: Option<String>,
    /// Resolve hashes to files with pip's index, or with the given index. With --since, also ask cargo's index what changed crates need
    #[arg(long, value_name = "URL", require_equals = true, conflicts_with = "against")]
    #[expect(clippy::option_option, reason = "clap's form of an option whose value may be left out")]
    pub(crate) ask_index: Option<Option<String>>,
    /// Print the packages that the files name, and check nothing
    #[arg(long, conflicts_with_all = ["against", "since"])]
    pub(crate) entries: bool,
    /// Use this offline verdict database instead of a server
    #[arg(long, value_name = "FILE", conflicts_with = "against")]
    pub(crate) pack: Option<PathBuf>,
    /// Use this file's attestations instead of a server. Can be repeated
    #[arg(long, value_name = "FILE", conflicts_with_all = ["pack", "against"])]
    pub(crate) results: Vec<PathBuf>,
}

/// A package manager that lists what is installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Installer {
    Pip,
    Npm,
    Dpkg,
}

/// Prints what the files name. Needs neither a server nor a policy.
pub(crate) fn entries(args: &Args) -> anyhow::Result<Answer> {
    let mut readings = args.installed.iter().map(|installer| installed(*installer)).collect::<Result<Vec<_>, _>>()?;
    let mut notes = Vec::new();
    let mut actions = Vec::new();
    for file in args.options.dependency_files(args.installed.len())? {
        if let Some(reading) = file.reading()? {
            readings.push((file.path, reading));
        } else {
            let project: Project = file.items()?.into_iter().collect();
            notes.extend(project.unread());
            actions.extend(project.items.into_iter().map(|item| item.entry).filter(|entry| entry.action().is_some()));
        }
    }
    notes.extend(readings.iter().filter_map(|(path, reading)| project::faults(path, reading)));
    let entries: Vec<Entry> = readings.into_iter().flat_map(|(_, reading)| reading.entries).chain(actions).collect();
    Ok(Answer { stdout: json_line(&entries), notes, exit: Exit::Met })
}

/// Looks for the releases of lists. Needs neither a server nor a policy.
pub(crate) async fn against(args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    #[cfg(unix)]
    anyhow::ensure!(args.sbom.is_empty(), "`--sbom` goes with an image: pass `--image REF`, or pass the SBOM as a path to search it alone");
    let (format, mut notes) = (format.of_audit()?, Vec::new());
    let report = against_lists(&args.options, &installed_items(args)?, &args.sources.with_defaults(), &mut notes).await?;
    Ok(Answer { stdout: report.render(format, paint), exit: conclude(args, &report)?, notes })
}

/// Checks every package.
pub(crate) async fn run(verifier: &Verifier, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let format = format.of_audit()?;
    #[cfg(unix)]
    anyhow::ensure!(
        args.source.is_empty() && args.own.is_empty() && args.base.is_empty(),
        "`--source`, `--own` and `--base` are about images: pass `--image REF`, or `-` for Kubernetes objects"
    );
    let options = ScanOptions::of_audit(args.options.clone());
    let invocation = Invocation { mode: Mode::Verdicts, options: &options, sources: &args.sources.with_defaults(), policy: None, format };
    let report = quorate_scan::scan(invocation, &Network { verifier, args }).await?.context("the audit has made no report")?;
    Ok(Answer { stdout: report.render(format, paint), exit: conclude(args, &report)?, notes: Vec::new() })
}

/// The verdicts of the user's coordinator, pack or files of results.
struct Network<'a> {
    verifier: &'a Verifier,
    args: &'a Args,
}

impl Extension for Network<'_> {
    fn verdicts(&self) -> Option<&dyn VerdictSource> {
        Some(self)
    }
}

impl VerdictSource for Network<'_> {
    fn audit(&self) -> anyhow::Result<VerdictAudit<'_>> {
        Ok(VerdictAudit {
            installed: installed_items(self.args)?,
            python: self.args.python.as_deref(),
            policy: self.verifier.policy(),
            asks_index: self.args.ask_index.is_some(),
        })
    }

    fn look_up<'a>(&'a self, project: &'a SelectedProject) -> LocalBoxFuture<'a, anyhow::Result<Vec<Verdicts>>> {
        Box::pin(async move {
            let Self { verifier, args } = *self;
            let items = project.items.as_slice();
            let mut notes = verifier.notes();
            let advisories = verifier.advisories().await?;
            let names = names(args, items).await?;
            let judge = check::Checker { verifier, advisories: &advisories, target: &project.target };
            let found = try_map(items.iter().zip(&names), async |(item, names)| judge.check(item, names).await).await?;
            let found = if args.options.min_age.is_some() { times::completed(items, found, &mut notes).await? } else { found };

            let in_state =
                |state| items.iter().zip(&found).filter(move |(_, one)| one.result.state() == state).map(|(item, _)| &item.entry);
            if args.ask_index.is_none() && !args.options.all_files && in_state(RowState::Partly).any(Entry::lacks_names) {
                notes.push("a hash that nobody knows may be the file that is installed: pass --ask-index to learn its name".to_owned());
            }
            let unchecked = in_state(RowState::Unknown).filter(|entry| entry.sha256().is_empty()).count();
            let in_policy = verifier.policy().all_advisories().iter().any(|advisory| advisory.digest.is_some());
            if unchecked > 0 && (in_policy || advisories.signed().any(|notice| matches!(notice.scope, Scope::Digest(_)))) {
                notes.push(format!(
                    "advisories that name a digest were not checked for {unchecked} of the packages, whose SHA-256 is not known: \
                     a full `quorate scan` and the gate check the bytes"
                ));
            }
            tell(&notes);
            Ok(found)
        })
    }
}

/// For each package, the names of its files that the index lists, if the user lets it be asked.
async fn names(args: &Args, items: &[Item]) -> anyhow::Result<Vec<Names>> {
    match &args.ask_index {
        None => Ok(vec![Names::new(); items.len()]),
        Some(address) => {
            let index = index::Index::open(address.as_deref()).await?;
            try_map(items, async |item| if item.entry.lacks_names() { index.names(&item.entry).await } else { Ok(Names::new()) }).await
        }
    }
}

fn installed_items(args: &Args) -> anyhow::Result<Installed> {
    let readings = args.installed.iter().map(|installer| installed(*installer)).collect::<Result<_, _>>()?;
    Ok(Installed { managers: args.installed.len(), items: Project::of(readings, &quorate_projects::open)?.items })
}

/// Asks a package manager what is installed.
fn installed(installer: Installer) -> anyhow::Result<(PathBuf, Reading)> {
    let (program, arguments): (_, &[&str]) = match installer {
        // Settings such as `PIP_USER` and `NODE_ENV=production` would leave installed packages out of the list.
        Installer::Pip => ("pip", &["list", "--format", "json", "--disable-pip-version-check", "--isolated"]),
        Installer::Npm => ("npm", &["ls", "--all", "--json", "--include=dev", "--include=optional", "--include=peer"]),
        Installer::Dpkg => ("dpkg-query", &["-W", "-f", "${binary:Package}\t${Version}\tSource: ${source:Package} (${source:Version})\n"]),
    };
    let output = quorate_programs::in_current_directory(program).and_then(|mut client| client.args(arguments).output());
    let output = output.with_context(|| format!("running `{program}`"))?;
    // npm prints the list and fails if one package lacks another.
    let has_failed = !output.status.success() && (output.stdout.is_empty() || program != "npm");
    anyhow::ensure!(!has_failed, "`{program}` failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    let name = PathBuf::from(format!("installed by {program}"));
    let mut reading = project::parse(&name, &output.stdout)?;
    // pip only warns about a package whose metadata it cannot read, and leaves it out of the list.
    let warnings = String::from_utf8_lossy(&output.stderr);
    let skipped = warnings.lines().filter_map(|line| line.strip_prefix("WARNING: ")).filter(|line| line.starts_with("Skipping "));
    reading.faults.extend(skipped.map(|line| quorate_lockfile::Fault { line: 1, reason: format!("{line}: reinstall or remove it") }));
    Ok((name, reading))
}

/// Writes the files of `--report`, and returns the exit code.
fn conclude(args: &Args, report: &Report) -> anyhow::Result<Exit> {
    args.options.write_reports(report)?;
    Ok(Exit::of_report(report))
}
