//! `quorate diff --files`: compares two files with the same rules as operators.
//!
//! File A takes the place of the published file, B that of the rebuilt one. [`survey`] groups the differences,
//! [`words`] names them, and [`human`], [`view`] and [`page`] print them.

mod alike;
mod contents;
mod human;
mod page;
mod survey;
mod view;
pub(super) mod words;

pub(super) use page::diff_block;

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_audit::write_file;
use quorate_normalize::{CompareError, Comparison, Container, Input, Limits, compare, listings};
use quorate_proto::comparison::Level;
use quorate_report::text::Paint;

use self::contents::Contents;
use self::survey::Survey;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::ReportFormat;

/// Greatest number of members with a diff. A source archive often has hundreds of members that its release lacks.
const DIFFS_MAX: usize = 400;

/// From this total size on a spinner is shown.
const LONG_WORK_BYTES: usize = 16 << 20;

/// `compare`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The published file
    #[arg(value_name = "A")]
    pub(crate) published: PathBuf,
    /// The other file, such as a rebuilt one
    #[arg(value_name = "B")]
    pub(crate) rebuilt: PathBuf,
    /// Also write the report to this file, as a web page
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
    /// Also write the report to this file, as JSON
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
}

/// A file to compare.
struct Operand {
    name: String,
    bytes: Vec<u8>,
}

/// The content of a report, before it is formatted.
struct Report<'a> {
    names: [&'a str; 2],
    comparison: &'a Comparison,
    survey: Survey<'a>,
    exit: Exit,
}

/// A file that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("reading `{}`", path.display())]
pub(crate) struct UnreadableFile {
    path: PathBuf,
    #[source]
    source: io::Error,
}

impl UnreadableFile {
    /// Advice for the user.
    pub(crate) fn hint(&self) -> Option<&'static str> {
        let is_folder = self.source.kind() == io::ErrorKind::IsADirectory;
        is_folder.then_some("compare needs two files. Create an archive of a source directory first: git archive --prefix=NAME-VERSION/ -o source.tar.gz TAG")
    }
}

/// Compares both files, and writes the reports that were asked for.
pub(crate) fn run(args: &Args, format: ReportFormat, paint: Paint) -> anyhow::Result<Answer> {
    let limits = Limits { diffs_max: DIFFS_MAX, ..Limits::default() };
    let (a, b) = (read(&args.published, &limits)?, read(&args.rebuilt, &limits)?);
    let file_name = deciding_name(&a.name, &b.name);
    let spinner = spinner(a.bytes.len().saturating_add(b.bytes.len()));
    let input = Input { published: &a.bytes, rebuilt: &b.bytes, file_name };
    let comparison = compare(&input, &limits).map_err(|error| explained(error, file_name))?;
    let report = Report::of(&comparison, [&a.name, &b.name], &input, &limits);
    spinner.finish_and_clear();
    // Reports are written before anything is printed: if one fails, stdout stays empty.
    let beside = [(&args.html, ReportFormat::Html), (&args.json, ReportFormat::Json)];
    for (path, format) in beside {
        if let Some(path) = path {
            write_file(path, report.print(format, Paint::Plain).as_bytes())?;
        }
    }
    Ok(Answer { stdout: report.print(format, paint), notes: Vec::new(), exit: report.exit })
}

impl<'a> Report<'a> {
    fn of(comparison: &'a Comparison, names: [&'a str; 2], input: &Input<'_>, limits: &Limits) -> Self {
        let is_different = comparison.level == Level::Different;
        let sides = if is_different { listings(input, limits) } else { [None, None] };
        let survey = Survey::of(comparison, &sides.map(|listing| listing.and_then(Contents::of)));
        let exit = if is_different { Exit::Violated } else { Exit::Met };
        Self { names, comparison, survey, exit }
    }

    fn print(&self, format: ReportFormat, paint: Paint) -> String {
        match format {
            ReportFormat::Human => human::text(self, paint),
            ReportFormat::Json => view::json(self),
            ReportFormat::Html => page::html(self),
        }
    }
}

/// The file name that decides how both files are parsed: A's, or B's if A has no known extension, such as a pipe.
fn deciding_name<'n>(a: &'n str, b: &'n str) -> &'n str {
    if Container::of(a) == Container::Opaque { b } else { a }
}

/// Reads a file. One byte more than the limit is enough for the comparison to refuse it.
fn read(path: &Path, limits: &Limits) -> Result<Operand, UnreadableFile> {
    let read = || {
        let mut bytes = Vec::new();
        std::fs::File::open(path)?.take(limits.file_bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let bytes = read().map_err(|source| UnreadableFile { path: path.to_owned(), source })?;
    let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
    Ok(Operand { name, bytes })
}

/// A spinner on the terminal, for large files only.
fn spinner(bytes: usize) -> ProgressBar {
    if bytes < LONG_WORK_BYTES {
        return ProgressBar::hidden();
    }
    let spinner = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
    let style = ProgressStyle::with_template("{spinner} comparing, {elapsed}").unwrap_or_else(|_| ProgressStyle::default_spinner());
    spinner.set_style(style);
    spinner.enable_steady_tick(Duration::from_millis(120));
    spinner
}

fn explained(error: CompareError, file_name: &str) -> anyhow::Error {
    let context = if let CompareError::UnreadableRebuilt { anomalies } = &error {
        let detail = anomalies.first().map_or("", |anomaly| anomaly.detail.as_str());
        format!("the second file cannot be read as `{file_name}` says: {detail}")
    } else {
        "comparing".to_owned()
    };
    anyhow::Error::from(error).context(context)
}
