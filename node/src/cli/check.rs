//! `quorate-node check`: tells a maintainer whether nodes will verify files once they are published, and what to change if not.

mod answer;
mod checkout;
mod differences;
mod npm;
mod output;
mod remedy;
mod version;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate_engine::pipeline::{Place, RebuildError, Rehearsal};
use quorate_engine::release::unpublished::Unpublished;

use super::engine::EngineArgs;
use super::rebuild::{StderrProgress, keep, with_hint};
use super::{Format, print};
use answer::Answer;
use checkout::Checkout;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The files that will be uploaded together: `.whl`, `.tar.gz`, `.tgz` or `.crate`
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// A directory in the git checkout that the files were built from
    #[arg(long, value_name = "DIR", default_value = ".")]
    checkout: PathBuf,
    #[command(flatten)]
    engine: EngineArgs,
    /// Directory for the rebuilt files and their differences
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<ExitCode> {
    let mut files = read(&args.files)?;
    let scratch = super::engine::scratch()?;
    super::doctor::require_sandbox(&args.engine.config(scratch.path()).sandbox)?;
    let checkout = Checkout::read(&args.checkout)?;
    let engine = args.engine.engine(scratch.path())?;
    let private = args.engine.sources.private();
    for file in files.iter_mut().filter(|file| private.withheld(&file.package).is_none()) {
        file.package = private.locate(file.package.clone());
    }
    let _in_use = engine.cache().lock_for_use().context("locking the cache")?;
    let (rehearsal, places) = Box::pin(Rehearsal::begin(engine, &files)).await.map_err(with_hint)?;
    let mut answers = Vec::new();
    for (file, place) in files.into_iter().zip(places) {
        let answer = examine(&rehearsal, file, &place, &checkout).await?;
        if let Some((out, finding)) = args.out.as_ref().zip(answer.finding.as_ref()) {
            let folder = out.join(finding.published.to_hex());
            keep(rehearsal.cache(), finding, &folder).with_context(|| format!("writing to {}", folder.display()))?;
        }
        answers.push(answer);
    }
    let code = answer::exit_code(&answers);
    let text = match args.format {
        Format::Json => serde_json::to_string_pretty(&output::view(&answers, &checkout))? + "\n",
        Format::Human => quorate_manual::wrap::for_stdout(&output::report(&answers)),
    };
    // A reader that leaves early must not turn a refusal into a success.
    match print(&text) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(ExitCode::from(code)),
    }
}

/// Reads all files before any work. A file that is named twice counts once.
fn read(paths: &[PathBuf]) -> anyhow::Result<Vec<Unpublished>> {
    let mut files: Vec<Unpublished> = Vec::new();
    for path in paths {
        let file = Unpublished::read(path).with_context(|| format!("cannot check `{}`", path.display()))?;
        match files.iter().find(|other| other.package == file.package && other.file == file.file) {
            None => files.push(file),
            Some(other) if other.digest == file.digest => {}
            Some(other) => anyhow::bail!(
                "`{}` and `{}` are different files, and both would be published as {}: name only one",
                other.path.display(),
                file.path.display(),
                file.file
            ),
        }
    }
    Ok(files)
}

async fn examine(rehearsal: &Rehearsal, file: Unpublished, place: &Place, checkout: &Checkout) -> anyhow::Result<Answer> {
    if matches!(place, Place::Taken(digest) if *digest != file.digest) {
        return Ok(Answer::unexamined(file, remedy::version_taken()));
    }
    match rehearsal.examine(&file, &StderrProgress).await {
        Ok(finding) => {
            let of_manifest = npm::advice(&file).with_context(|| format!("reading `{}`", file.path.display()))?;
            let generated = version::generated(&file, checkout);
            let mut answer = Answer::of(file, place, finding, checkout, generated);
            answer.advice.extend(of_manifest);
            Ok(answer)
        }
        Err(error @ (RebuildError::Waiting(_) | RebuildError::Resolve(_))) => Ok(Answer::unexamined(file, remedy::unread(&error))),
        Err(error) => Err(with_hint(error)),
    }
}
