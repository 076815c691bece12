//! `quorate incident`: keeps an incident in one folder, which can be read, printed and checked without a server.
//!
//! [`record`] is the memory: the question, its answers over time, the advisory and the orders. [`standing`] decides which affected
//! artifacts are cleared or condemned by builds without what the question is about. [`folder`] writes everything.

mod advice;
mod folder;
mod page;
mod paths;
mod record;
mod standing;
mod taint;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_proto::Digest;
use quorate_report::text::{Paint, Tone, count, plain};
use quorate_tally::Policy;
use quorate_verify::session::Session;
use serde::Serialize;

use crate::commands::affected::list::List;
use crate::commands::affected::proof::Prover;
use crate::commands::affected::question::Question;
use crate::commands::affected::search;
use crate::commands::explain::diff_line;
use crate::input::criteria::Commit;
use crate::log::declarations::{self, LoggedDeclaration};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::progress::try_map;
use crate::output::render::line;
use crate::output::view::json_answer;
use record::{Count, Record};
use standing::{Decision, Standing};
use taint::Tainted;

/// The maximum number of tainted artifacts whose lines the terminal shows. The page and the JSON have all.
const TAINTED_SHOWN_MAX: usize = 10;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Run a search as `affected` does, and save a report and proofs in a new directory
    New(Box<New>),
    /// Repeat the search of an incident, and update its report
    Update(Update),
}

/// `incident new`.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(mut_arg("advisory", |arg| arg.help("Advisory of the incident. Alone, it also says what is affected")))]
#[command(override_usage = "quorate incident new [OPTIONS] <NAME> <CRITERIA>...")]
pub(crate) struct New {
    /// Directory to create, which also names the incident
    #[arg(value_name = "NAME")]
    folder: PathBuf,
    #[command(flatten)]
    question: Question,
}

/// `incident update`.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(crate) struct Update {
    /// Directory of the incident
    #[arg(value_name = "NAME")]
    folder: PathBuf,
    /// Identifier of the advisory, as in `quorate incident advise --id`
    #[arg(long, value_name = "ID")]
    advisory: Option<String>,
    /// Track this rebuild request too. Can be repeated
    #[arg(long, value_name = "sha256:…", value_parser = crate::input::value::digest)]
    order: Vec<Digest>,
    /// Count requested rebuilds from this known-good commit
    #[arg(long, value_name = "COMMIT")]
    good_commit: Vec<Commit>,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct IncidentView<'a> {
    folder: String,
    report: String,
    question: &'a str,
    #[serde(flatten)]
    count: &'a Count,
    tainted_files: Vec<&'a Tainted>,
    advisory: Option<&'a str>,
    orders: &'a [Digest],
    notes: &'a [String],
}

/// Everything that the report says.
struct Report<'a> {
    record: &'a Record,
    list: &'a List,
    /// One for each artifact in the list.
    decisions: Vec<Decision>,
    /// Declarations under the incident's identifier, oldest first.
    said: Vec<LoggedDeclaration>,
    /// Digests of statements that their signers have taken back.
    taken_back: BTreeSet<Digest>,
    policy: &'a Policy,
}

/// Creates or updates a folder.
pub(crate) async fn run(session: &Session, command: &Command, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let (folder, mut record) = match command {
        Command::New(new) => {
            let New { folder, question } = &**new;
            folder::refuse_used(folder)?;
            // Beside criteria, an advisory is only a name, and may not be signed yet.
            let others: Vec<_> = question.typed.iter().filter(|option| !option.starts_with("--advisory=")).cloned().collect();
            let typed = if others.iter().all(|option| option == "--direct") { &question.typed } else { &others };
            (folder, Record::new(folder, typed, question.args.advisory.clone())?)
        }
        Command::Update(Update { folder, advisory, order, good_commit }) => {
            let mut record = Record::read(folder)?;
            record.add(advisory.clone(), order, good_commit.clone());
            (folder, record)
        }
    };
    let began = record.answers.first().map_or(session.times.clock, |answer| answer.asked_at);
    let question = Question::parse(&record.question).and_then(|question| question.as_of(began));
    let question = question.context("reading the question of the incident")?;
    record.question.clone_from(&question.typed);
    let mut list = search::ask(session, &question.args).await?;
    let decisions = decide(session, &list, &record.good_commits).await?;
    let undecided: usize = decisions.iter().map(|decision| decision.undecided).sum();
    if undecided > 0 {
        list.notes.push(format!("{} not counted: no evidence shows a build without it", count(undecided, "signed result")));
    }
    let doubtful: BTreeSet<_> = decisions.iter().flat_map(|decision| &decision.doubtful).map(|commit| commit.0.as_str()).collect();
    list.notes.extend(doubtful.into_iter().map(|commit| {
        format!("ordered builds from commit {commit} not counted: if its source is good, `--good-commit {commit}` counts them")
    }));
    let harmless = decisions.iter().filter(|decision| decision.differs_harmlessly && decision.standing == Standing::Open).count();
    if harmless > 0 {
        let files = count(harmless, "open file");
        list.notes.push(format!("builds without it differ from {files}, but not in code: that neither taints nor clears a file"));
    }
    record.answers.push(Count::of(list.asked_at, &decisions));
    let all = declarations::all(&session.server).await?;
    let taken_back = declarations::taken_back(all.iter().map(|said| &said.declared));
    list.notes.extend(advice::on_cleared(&list, &decisions, &all, &session.trust.policy));
    let is_meant = |said: &LoggedDeclaration| said.declared.declaration().id().is_some_and(|id| record.advisory.as_deref() == Some(id));
    let said = all.into_iter().filter(is_meant).collect();
    let report = Report { record: &record, list: &list, decisions, said, taken_back, policy: &session.trust.policy };
    folder::write(session, folder, &report).await?;
    Ok(report.answer(folder, format, paint))
}

/// Decides about each artifact. When one is cleared, those that were built with it are decided again.
async fn decide(session: &Session, list: &List, good: &BTreeSet<Commit>) -> anyhow::Result<Vec<Decision>> {
    let mut cleared = BTreeSet::new();
    let prover = Prover::of(session, list, &cleared);
    let mut decisions = try_map(&list.artifacts, async |affected| Decision::about(session, &prover, affected, good).await).await?;
    loop {
        let files = |is_cleared: bool| -> BTreeSet<Digest> {
            let all = list.artifacts.iter().zip(&decisions).filter(|(_, it)| (it.standing == Standing::Cleared) == is_cleared);
            all.map(|(affected, _)| affected.artifact.digest).collect()
        };
        let now = &files(true) - &files(false);
        if now.is_subset(&cleared) {
            return Ok(decisions);
        }
        cleared.extend(now);
        let prover = Prover::of(session, list, &cleared);
        let open =
            list.artifacts.iter().zip(&mut decisions).filter(|(affected, it)| it.standing == Standing::Open && !affected.path.is_empty());
        try_map(open.collect::<Vec<_>>(), async |(affected, decision)| {
            *decision = Decision::about(session, &prover, affected, good).await?;
            Ok(())
        })
        .await?;
    }
}

impl Report<'_> {
    fn count(&self) -> &Count {
        self.record.answers.last().expect("an answer was added")
    }

    fn tainted(&self) -> impl Iterator<Item = &Tainted> {
        self.decisions.iter().filter_map(|decision| decision.tainted.as_ref())
    }

    /// Only a complete list can show that nothing is left.
    fn exit(&self) -> Exit {
        let (Count { open, condemned, .. }, gaps) = (self.count(), &self.list.gaps);
        if *open + *condemned > 0 {
            Exit::Violated
        } else if gaps.are_any() {
            Exit::Failed
        } else {
            Exit::Met
        }
    }

    fn answer(&self, folder: &Path, format: Format, paint: Paint) -> Answer {
        let (notes, exit, page) = (self.list.notes(), self.exit(), folder.join(folder::PAGE).display().to_string());
        let stdout = match format {
            Format::Human => self.human(&page, paint),
            Format::Json => json_answer(
                "incident",
                exit,
                &IncidentView {
                    folder: folder.display().to_string(),
                    report: page,
                    question: &self.list.question,
                    count: self.count(),
                    tainted_files: self.tainted().collect(),
                    advisory: self.record.advisory.as_deref(),
                    orders: &self.record.orders,
                    notes: &notes,
                },
            ),
        };
        Answer { stdout, notes, exit }
    }

    fn human(&self, page: &str, paint: Paint) -> String {
        let Count { open, cleared, condemned, .. } = self.count();
        let mut text = format!("{}  {}\n", paint.tone(Tone::Head, &plain(&self.record.name)), plain(&self.list.question));
        for (standing, number) in [(Standing::Open, open), (Standing::Condemned, condemned), (Standing::Cleared, cleared)] {
            line(&mut text, standing.word(), &format!("{number:<6} {}", standing.meaning()));
        }
        line(&mut text, "report", page);
        for Tainted { package, file, differences, command, .. } in self.tainted().take(TAINTED_SHOWN_MAX) {
            let _ = writeln!(text, "\n{}  {} of {}", paint.tone(Tone::Bad, "tainted"), plain(file.as_str()), plain(&package.to_string()));
            for changed in differences {
                let _ = writeln!(text, "  {}", plain(&changed.member));
                changed.lines.iter().for_each(|line| diff_line(&mut text, line, paint));
            }
            if let Some(command) = command {
                let _ = writeln!(text, "  Only an advisory blocks it:\n    {command}");
            }
        }
        text
    }
}
