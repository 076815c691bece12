//! `quorate audit`: checks all packages of dependency files, or those that are installed.

pub(crate) mod against;
mod check;
#[cfg(unix)]
pub(crate) mod images;
#[cfg(unix)]
mod index;
#[cfg(unix)]
mod times;

use std::path::PathBuf;
use std::process::Command;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_lockfile::project::{self, Item, Project};
use quorate_lockfile::target::{Machine, Names, Platform, Wish};
use quorate_lockfile::{Entry, Reading, Target};
use quorate_projects::File;
use quorate_proto::Timestamp;
use quorate_report::text::{Paint, json_line};
use quorate_report::{Report, Row, RowState, accept};
use quorate_tally::advisories::Scope;
use quorate_tally::passage::{FileAge, Tolerance};
use quorate_tally::policy::GateRules;
use quorate_verify::Verifier;

use crate::input::moment::Moment;
use crate::input::text::text_of;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::file::write_file;
use crate::output::format::FormatName;
use crate::output::progress::try_map;

pub(crate) use check::Candidates;

/// `audit`.
#[derive(Debug, clap::Args)]
#[command(after_help = "`--format` also takes sarif, junit, markdown and csv.")]
pub(crate) struct Args {
    /// Lock files, requirements, bills of materials, or folders [default: this folder]
    ///
    /// `-` reads the objects that `kubectl get -o json` prints, and audits their images.
    #[arg(value_name = "PATH")]
    pub(crate) files: Vec<PathBuf>,
    /// Audit an image: a reference, an OCI layout or a `docker save` file
    #[cfg(unix)]
    #[arg(long, value_name = "REF", conflicts_with_all = ["files", "installed", "entries", "ask_index", "all_files"])]
    pub(crate) image: Vec<quorate_images::Location>,
    /// A registry for the packages in images: KIND is pypi, npm or apt
    #[cfg(unix)]
    #[arg(long = "registry", value_name = "KIND=URL")]
    pub(crate) registries: Vec<quorate_gate::upstreams::Registry>,
    /// Leave out this pattern, as in `.gitignore`. Can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// Only look for the releases of this list. Can be repeated
    #[arg(long, value_name = "LIST", conflicts_with_all = ["pack", "results", "min_age", "ask_index", "entries", "python"])]
    pub(crate) against: Vec<PathBuf>,
    /// Take this registry for the public one. Can be repeated
    #[arg(long, value_name = "URL")]
    pub(crate) mirror: Vec<String>,
    /// Check what this package manager has installed. Can be repeated
    #[arg(long, value_enum, value_name = "pip|npm|dpkg", hide_possible_values = true)]
    pub(crate) installed: Vec<Installer>,
    /// Judge what this platform installs (macos-arm64). Can be repeated
    #[arg(long, value_name = "PLATFORM")]
    pub(crate) platform: Vec<Platform>,
    /// Judge what this Python installs: 3.12, or an interpreter
    #[arg(long, value_name = "PYTHON")]
    pub(crate) python: Option<String>,
    /// Judge every pinned file, not only what this machine installs
    #[arg(long, conflicts_with_all = ["platform", "python"])]
    pub(crate) all_files: bool,
    /// Ask pip's index, or this one, which file each hash stands for
    #[arg(long, value_name = "URL", require_equals = true)]
    #[expect(clippy::option_option, reason = "clap's form of an option whose value may be left out")]
    pub(crate) ask_index: Option<Option<String>>,
    /// Print the packages that the files name, and check nothing
    #[arg(long)]
    pub(crate) entries: bool,
    /// Do not fail because of packages that nobody has rebuilt yet
    #[arg(long)]
    pub(crate) allow_unknown: bool,
    /// Take the verdicts from this pack, and ask no server
    #[arg(long, value_name = "FILE")]
    pub(crate) pack: Option<PathBuf>,
    /// Ask no server: count the results in this file. Can be repeated
    #[arg(long, value_name = "FILE", conflicts_with = "pack")]
    pub(crate) results: Vec<PathBuf>,
    /// Accept what nobody has rebuilt if it is this old (14d), else block
    #[arg(long, value_name = "TIME")]
    pub(crate) min_age: Option<Moment>,
    /// Accept what this earlier report of `--format json` already had
    #[arg(long, value_name = "FILE")]
    pub(crate) baseline: Option<PathBuf>,
    /// Also write a report, such as `junit=audit.xml`. Can be repeated
    #[arg(long, value_name = "FORMAT=FILE", value_parser = report)]
    pub(crate) report: Vec<(quorate_report::Format, PathBuf)>,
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
    for file in files(args)? {
        match file.reading()? {
            Some(reading) => readings.push((file.path, reading)),
            None => notes.extend(file.items()?.into_iter().collect::<Project>().unread()),
        }
    }
    notes.extend(readings.iter().filter_map(|(path, reading)| project::faults(path, reading)));
    let entries: Vec<Entry> = readings.into_iter().flat_map(|(_, reading)| reading.entries).collect();
    Ok(Answer { stdout: json_line(&entries), notes, exit: Exit::Met })
}

/// Checks every package.
pub(crate) async fn run(verifier: &Verifier, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let format = format.of_audit()?;
    let found = files(args)?.iter().map(File::items).collect::<Result<Vec<_>, _>>()?;
    let Project { mut items, mut notes } = installed_items(args)?.into_iter().chain(found.into_iter().flatten()).collect();
    anyhow::ensure!(!items.is_empty(), "no file names a package");
    take_mirrors(args, &mut items).await;
    notes.extend(verifier.notes());
    let rules = verifier.policy().gate();
    let tolerance = tolerance(args, &rules);
    let advisories = verifier.advisories().await?;
    let has_no_digest: Vec<_> = items.iter().map(|item| item.entry.sha256().is_empty()).collect();
    let target = target(args, &items, &mut notes)?;
    let names = names(args, &items).await?;
    let may_ask = args.ask_index.is_none() && !args.all_files;
    let lacks_names: Vec<_> = items.iter().map(|item| item.entry.lacks_names()).collect();
    let judge = check::Checker { verifier, advisories: &advisories, target: &target };
    let checked = try_map(items.iter().zip(&names), async |(item, names)| judge.check(item, names).await).await?;
    #[cfg(unix)]
    let checked = if args.min_age.is_some() { times::completed(&items, checked, &mut notes).await? } else { checked };
    let mut rows: Vec<_> = items.iter().zip(checked).map(|(item, (row, published))| row.under(tolerance, age(item, published))).collect();
    if may_ask && rows.iter().zip(lacks_names).any(|(row, lacks_names)| lacks_names && row.is(RowState::Partly)) {
        notes.push("a hash that nobody knows may be the file that is installed: pass --ask-index to learn its name".to_owned());
    }
    let unchecked = rows.iter().zip(has_no_digest).filter(|(row, has_none)| *has_none && row.is(RowState::Unknown)).count();
    let in_policy = verifier.policy().all_advisories().iter().any(|advisory| advisory.digest.is_some());
    if unchecked > 0 && (in_policy || advisories.signed().any(|notice| matches!(notice.scope, Scope::Digest(_)))) {
        notes.push(format!(
            "advisories that name a digest were not checked for {unchecked} of the packages, whose SHA-256 is not known: \
             `quorate-node audit` and the gate check the bytes"
        ));
    }
    apply_baseline(args, &mut rows)?;
    let report = Report::under(rows, tolerance, verifier.policy().digest()).for_target(&target);
    Ok(Answer { stdout: report.render(format, paint), exit: conclude(args, &report)?, notes })
}

/// The options that accept or block packages without enough evidence.
fn tolerance<'a>(args: &Args, rules: &'a GateRules) -> Tolerance<'a> {
    let now = SystemTime::now().into();
    let mut tolerance = Tolerance::of_check(rules, now);
    if let Some(min_age) = args.min_age {
        tolerance = tolerance.with_min_age(min_age.since(now));
    }
    if args.allow_unknown {
        tolerance = tolerance.allowing_unknown();
    }
    tolerance
}

/// The age of a package. One that comes from no registry has none.
fn age(item: &Item, published: Option<Timestamp>) -> FileAge {
    if Row::outside(&item.file, &item.entry).is_some() { FileAge::NotConsidered } else { published.into() }
}

fn apply_baseline(args: &Args, rows: &mut [Row]) -> anyhow::Result<()> {
    let Some(path) = &args.baseline else { return Ok(()) };
    let reading = || format!("reading `{}`", path.display());
    let text = text_of(&std::fs::read(path).with_context(reading)?).context("it is not a text").with_context(reading)?;
    accept(rows, &text).with_context(reading)
}

/// Writes the files of `--report`, and returns the exit code.
fn conclude(args: &Args, report: &Report) -> anyhow::Result<Exit> {
    for (format, path) in &args.report {
        write_file(path, report.render(*format, Paint::Plain).as_bytes())?;
    }
    let known = [Exit::Met, Exit::NotEnoughEvidence, Exit::Violated];
    Ok(known.into_iter().find(|exit| exit.code() == report.exit()).unwrap_or(Exit::Failed))
}

/// Lets the registries of `--mirror` and of this machine's clients count as the public ones.
#[cfg_attr(not(unix), expect(clippy::unused_async, reason = "only Unix asks the clients"))]
async fn take_mirrors(args: &Args, items: &mut [Item]) {
    let take = |items: &mut [Item], mirrors: &[String]| items.iter_mut().for_each(|item| item.entry.take_as_public(mirrors));
    take(items, &args.mirror);
    #[cfg(unix)]
    take(items, &quorate_registries::mirrors::for_items(items).await);
}

fn target(args: &Args, items: &[Item], notes: &mut Vec<String>) -> anyhow::Result<Target> {
    if args.all_files {
        return Ok(Target::default());
    }
    let machine = Machine { run: &|program, argument| Command::new(program).arg(argument).output(), open: &quorate_projects::open };
    Ok(Target::find(Wish { platforms: &args.platform, python: args.python.as_deref() }, items, machine, notes)?)
}

/// For each package, the names of its files that the index lists, if the user lets it be asked.
async fn names(args: &Args, items: &[Item]) -> anyhow::Result<Vec<Names>> {
    match &args.ask_index {
        None => Ok(vec![Names::new(); items.len()]),
        #[cfg(unix)]
        Some(address) => {
            let index = index::Index::open(address.as_deref()).await?;
            try_map(items, async |item| if item.entry.lacks_names() { index.names(&item.entry).await } else { Ok(Names::new()) }).await
        }
        #[cfg(not(unix))]
        Some(_) => anyhow::bail!("--ask-index works on Linux and macOS: here, audit a lock file that names its files, such as pylock.toml"),
    }
}

/// The files that the arguments name, and those of their folders.
fn files(args: &Args) -> anyhow::Result<Vec<File>> {
    let is_wanted = !args.files.is_empty() || args.installed.is_empty();
    Ok(if is_wanted { quorate_projects::find(&args.files, &args.exclude)? } else { Vec::new() })
}

fn installed_items(args: &Args) -> anyhow::Result<Vec<Item>> {
    let readings = args.installed.iter().map(|installer| installed(*installer)).collect::<Result<_, _>>()?;
    Ok(Project::of(readings, &quorate_projects::open)?.items)
}

/// Asks a package manager what is installed.
fn installed(installer: Installer) -> anyhow::Result<(PathBuf, Reading)> {
    let (program, arguments): (_, &[&str]) = match installer {
        Installer::Pip => ("pip", &["list", "--format", "json", "--disable-pip-version-check"]),
        Installer::Npm => ("npm", &["ls", "--all", "--json"]),
        Installer::Dpkg => ("dpkg-query", &["-W", "-f", "${binary:Package}\t${Version}\tSource: ${source:Package} (${source:Version})\n"]),
    };
    let output = Command::new(program).args(arguments).output().with_context(|| format!("running `{program}`"))?;
    // npm prints the list and fails if one package lacks another.
    let has_failed = !output.status.success() && (output.stdout.is_empty() || program != "npm");
    anyhow::ensure!(!has_failed, "`{program}` failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    let name = PathBuf::from(format!("installed by {program}"));
    Ok((name.clone(), project::parse(&name, &output.stdout)?))
}

fn report(text: &str) -> Result<(quorate_report::Format, PathBuf), &'static str> {
    let (format, file) = text.split_once('=').ok_or("expected a format, `=` and a file, such as `junit=audit.xml`")?;
    Ok((format.parse()?, file.into()))
}
