//! `quorate log watch`: prints new verdicts as they come.
//!
//! The coordinator only says that there is a new verdict on a file. What is printed is computed here, from the evidence and under the
//! user's policy, as `verify` does it.

mod events;
mod wanted;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use quorate_proto::pattern::PurlPattern;
use quorate_proto::track_record::Weight;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_report::text::{Paint, Tone, json_line, plain, visible};
use quorate_tally::{Disposition, Flag, History, Severity, State, Verdict};
use quorate_verify::assess::{Assessment, Times};
use quorate_verify::claim::{LogCheck, Opinion};
use quorate_verify::server::ServerError;
use quorate_verify::session::Session;
use serde::Serialize;
use url::Url;

use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::{ArtifactView, SCHEMA_VERSION};
use events::{Event, Events};
use wanted::Wanted;

/// Pauses before a verdict is fetched again that is not in the witnessed log yet.
const WITNESS_PAUSES: [Duration; 4] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4), Duration::from_secs(8)];

/// Files that are remembered. The next verdict on another one is printed although it may say the same.
const SHOWN_MAX: usize = 20_000;

/// The arguments of `watch`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Lock files, workflows or SBOMs: watch their packages, in all versions
    /// [default: every package]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Watch this package too, such as `pkg:npm/*`. Can be repeated
    #[arg(long, value_name = "PACKAGE", value_parser = crate::input::value::pattern)]
    package: Vec<PurlPattern>,
    /// Minimum severity of the alerts to print: low, medium, high or critical
    #[arg(long, value_name = "LEVEL", value_parser = wanted::severity)]
    severity: Option<Severity>,
    /// Mark files in their grace period, and print them despite --severity
    #[arg(long)]
    early: bool,
    /// Start after this transparency log entry, such as your last `logIndex`
    /// [default: now]
    #[arg(long, value_name = "INDEX")]
    after: Option<u64>,
    /// Print the URLs of the Atom feeds for these packages, and exit
    #[arg(long)]
    feeds: bool,
}

/// A line of JSON.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Line<'a> {
    schema_version: u32,
    command: &'static str,
    log_index: u64,
    /// The severity, raised by the history that the coordinator reports.
    alarm: Option<Severity>,
    /// Whether a lock file has this very release.
    locked: bool,
    /// Only with `--early`.
    #[serde(skip_serializing_if = "Option::is_none")]
    early_warning: Option<Warning>,
    #[serde(flatten)]
    artifact: ArtifactView<'a>,
}

/// What a line has to do with an early warning.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Warning {
    Published,
    Cleared,
}

pub(crate) async fn run(session: &Session, args: &Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let (wanted, notes) = Wanted::read(&args.files, &args.package)?;
    if args.feeds {
        let feeds: Vec<_> = wanted.feeds(&session.server, args).iter().map(Url::to_string).collect();
        let stdout = feeds.join("\n") + "\n";
        return Ok(Answer { stdout, notes, exit: Exit::Met });
    }
    for note in notes {
        eprintln!("note: {}", visible(&note));
    }
    let mut events = Events::open(&session.server, args.after).await?;
    let mut shown = Shown::default();
    loop {
        let Event { artifact, log_index } = events.next().await?;
        if !wanted.includes(&artifact) {
            continue;
        }
        let assessment = match assess(session, &artifact).await {
            Ok(assessment) => assessment,
            Err(error) if is_outage(&error) => {
                events.again_from(log_index, &error).await?;
                continue;
            }
            Err(error) => {
                eprintln!(
                    "note: {}",
                    visible(&format!("there is a new verdict on {}, and it cannot be checked: {error:#}", artifact.digest))
                );
                continue;
            }
        };
        let (alarm, locked) = (alarm(&assessment), wanted.has_locked(&artifact));
        let early_warning = shown.warning(&assessment.verdict, args);
        if !shown.is_news(&assessment.verdict, alarm, args) {
            continue;
        }
        let line = match format {
            Format::Json => {
                let (command, artifact) = ("watch", ArtifactView::from(&assessment));
                json_line(&Line { schema_version: SCHEMA_VERSION, command, log_index, alarm, locked, early_warning, artifact })
            }
            Format::Human => human(&assessment, alarm, locked, early_warning, paint),
        };
        let mut stdout = std::io::stdout().lock();
        // A reader such as `head` closes the pipe when it has enough.
        if stdout.write_all(line.as_bytes()).and_then(|()| stdout.flush()).is_err() {
            return Ok(Answer { stdout: String::new(), notes: Vec::new(), exit: Exit::Met });
        }
    }
}

/// Files as they were printed last, at most [`SHOWN_MAX`].
#[derive(Default)]
struct Shown(BTreeMap<ArtifactId, Gist>);

/// The part of a verdict that people react to.
#[derive(PartialEq, Eq)]
struct Gist {
    state: State,
    alarm: Option<Severity>,
    flags: BTreeSet<Flag>,
    departure: Option<Weight>,
    /// Whether an early warning about the file is open.
    is_warned: bool,
}

impl Args {
    /// Whether a verdict is wanted as an early warning. An accusation has no severity yet, and a departure never has one.
    fn warns_early(&self, verdict: &Verdict) -> bool {
        self.early && verdict.is_in_grace() && (verdict.accused || self.severity.is_none())
    }
}

impl Shown {
    fn was_warned(&self, verdict: &Verdict) -> bool {
        self.0.get(&verdict.artifact).is_some_and(|gist| gist.is_warned)
    }

    /// What a verdict that is not printed yet has to do with an early warning.
    fn warning(&self, verdict: &Verdict, args: &Args) -> Option<Warning> {
        if args.warns_early(verdict) {
            return Some(Warning::Published);
        }
        let is_fine = verdict.state.is_verified() || (verdict.state.is_undecided() && !verdict.has_open_objection());
        (self.was_warned(verdict) && is_fine && !verdict.departure_alerts()).then_some(Warning::Cleared)
    }

    /// Whether a verdict is printed. One more vote is no news. Whoever saw an alarm or an early warning also wants to see what becomes
    /// of it.
    fn is_news(&mut self, verdict: &Verdict, alarm: Option<Severity>, args: &Args) -> bool {
        // Some operators have withdrawn their objection, and others have not.
        let is_interim = verdict.state.is_undecided() && verdict.has_open_objection() && !verdict.departure_alerts();
        let is_warned = args.warns_early(verdict) || (self.was_warned(verdict) && is_interim);
        let is_wanted = is_warned || args.severity.is_none_or(|least| alarm >= Some(least));
        let departure = verdict.departure.map(|departure| departure.weight);
        let gist = Gist { state: verdict.state, alarm, flags: verdict.flags.clone(), departure, is_warned };
        let before = self.0.remove(&verdict.artifact);
        let is_news = if is_wanted { before.as_ref() != Some(&gist) } else { before.is_some() };
        if is_wanted {
            self.0.insert(verdict.artifact.clone(), gist);
        }
        if self.0.len() > SHOWN_MAX {
            self.0.pop_first();
        }
        is_news
    }
}

/// Assesses a file as of now. A verdict is published a moment before witnesses have cosigned it, so it may take several attempts.
async fn assess(session: &Session, artifact: &ArtifactId) -> anyhow::Result<Assessment> {
    let mut pauses = WITNESS_PAUSES.into_iter();
    loop {
        let now = Timestamp::from(SystemTime::now());
        let session = session.at(Times { clock: now, as_of: now });
        let assessment = session.assess(artifact.clone()).await?;
        match pauses.next().filter(|_| matches!(assessment.log, LogCheck::Missing)) {
            Some(pause) => tokio::time::sleep(pause).await,
            None => return Ok(assessment),
        }
    }
}

/// Whether the same question may be answered later.
fn is_outage(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(ServerError::Unreachable { .. } | ServerError::Status { status: 408 | 429 | 502..=504, .. }))
}

/// How loud the verdict is. The severity was computed here, the history is the coordinator's.
fn alarm(assessment: &Assessment) -> Option<Severity> {
    let history = if let Opinion::Says { history, .. } = &assessment.opinion { history.unwrap_or_default() } else { History::default() };
    match assessment.verdict.state {
        State::Compromised => Some(Severity::Critical),
        _ => assessment.verdict.severity.map(|severity| history.raise(severity)),
    }
}

fn human(assessment: &Assessment, alarm: Option<Severity>, locked: bool, warning: Option<Warning>, paint: Paint) -> String {
    let verdict = &assessment.verdict;
    let tone = match assessment.disposition {
        Disposition::Met => Tone::Good,
        Disposition::NotEnoughEvidence => Tone::Unsure,
        Disposition::Violated => Tone::Bad,
    };
    let state = paint.tone(tone, verdict.state.name());
    let alarm = alarm.map_or_default(|alarm| paint.tone(Tone::Bad, &format!(" ({alarm} alarm)")));
    let warning = match warning {
        Some(Warning::Published) => paint.tone(Tone::Bad, " (early warning)"),
        Some(Warning::Cleared) => " (early warning cleared)".to_owned(),
        None => String::new(),
    };
    let locked = if locked { ", in your lock file" } else { "" };
    let slot = &verdict.artifact.slot;
    format!("{state}{alarm}{warning}  {}  {}{locked}: {}\n", slot.package, plain(slot.file.as_str()), plain(&verdict.reason()))
}
