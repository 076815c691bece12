//! `quorate log history`: how the verdicts on a package or file changed, read from the log.
//!
//! [`causes`] asks the coordinator which entries may have changed a verdict. [`proven`] reads the log around them, and proves
//! what it reads. A verdict that is listed was therefore shown to everybody. With `--all` the whole log is read, and none can be
//! missing.

mod causes;
mod proven;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use anyhow::ensure;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_report::text::{Paint, Tone, count, plain};
use quorate_tally::{Consequence, Flag, Severity, State, VerdictSummary};
use quorate_verify::assess::Assessment;
use quorate_verify::claim::LogCheck;
use quorate_verify::session::Session;
use quorate_verify::trusted_log::Witnessed;
use serde::Serialize;

use crate::input::target::{Target, find_all};
use crate::log::declarations;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::progress::progress;
use crate::output::render;
use crate::output::view::json_answer;
use proven::ProvenLog;

/// The arguments of `history`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[arg(value_name = "FILE|PURL|DIGEST", required = true, help = crate::input::target::TARGETS)]
    targets: Vec<Target>,
    /// Read the whole transparency log, so that no verdict can be missing
    #[arg(long)]
    all: bool,
}

/// Logged verdicts by their index in the log.
type Verdicts = BTreeMap<u64, VerdictSummary>;

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct HistoryView<'a> {
    origin: &'a str,
    size: u64,
    /// Whether the whole log was read.
    complete: bool,
    artifacts: Vec<ArtifactView<'a>>,
    notes: &'a [String],
}

#[derive(Serialize)]
struct ArtifactView<'a> {
    #[serde(flatten)]
    artifact: &'a ArtifactId,
    verdicts: Vec<VerdictView<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VerdictView<'a> {
    log_index: u64,
    time: Timestamp,
    state: State,
    flags: &'a BTreeSet<Flag>,
    severity: Option<Severity>,
    reason: String,
    /// What the user's policy says about this state.
    consequence: Consequence,
    /// The policy of the coordinator at that time.
    policy: Digest,
}

/// Finds the logged verdicts on everything that the targets name.
pub(crate) async fn run(session: &Session, args: &Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let trusted = session.trust.named_log()?;
    let found = find_all(session, &args.targets, None).await?;
    // After the evidence, so that the log has every verdict that was found.
    let mut log = ProvenLog::open(&session.server, trusted).await?;
    let (mut notes, mut exit) = (found.notes, Exit::Met);
    let known = found.assessments.iter().filter_map(|assessment| Some((assessment.subject.artifact()?.clone(), assessment)));
    let known: BTreeMap<ArtifactId, &Assessment> = known.collect();
    let mut histories: BTreeMap<&ArtifactId, Verdicts> = known.keys().map(|artifact| (artifact, Verdicts::new())).collect();
    if args.all {
        log.all(&mut histories).await?;
    } else {
        let (bar, declared) = (progress(known.len()), declarations::all(&session.server).await?);
        for (artifact, verdicts) in &mut histories {
            let in_force = if let LogCheck::Proven { index, .. } = &known[*artifact].log { Some(*index) } else { None };
            let causes = causes::of(&session.server, artifact, &declared).await?;
            *verdicts = around(&mut log, artifact, in_force, &causes).await?;
            bar.inc(1);
        }
        bar.finish_and_clear();
    }
    if let Witnessed::TooFew { lacking, .. } = log.witnessed() {
        notes.push(format!("too few witnesses have cosigned the log: missing are {}", lacking.join(", ")));
        exit = Exit::NotEnoughEvidence;
    }
    for (artifact, assessment) in &known {
        if let LogCheck::Invalid { reason } = &assessment.log {
            notes.push(format!("the verdict that the coordinator shows for {} is not in the log: {reason}", artifact.slot.file));
            exit = Exit::Violated;
        }
    }
    if histories.values().all(BTreeMap::is_empty) {
        exit = exit.max(Exit::NotEnoughEvidence);
    }
    let stdout = match format {
        Format::Human => human(session, &known, &histories, paint),
        Format::Json => json_answer(
            "history",
            exit,
            &HistoryView {
                origin: log.origin(),
                size: log.size(),
                complete: args.all,
                artifacts: histories.iter().map(|(artifact, verdicts)| ArtifactView::of(session, artifact, verdicts)).collect(),
                notes: &notes,
            },
        ),
    };
    Ok(Answer { stdout, notes, exit })
}

/// Greatest number of entry bundles that are read after a cause. A busy coordinator logs a verdict some hundred entries later.
const BUNDLES_AFTER_MAX: u64 = 16;

/// Finds the verdicts on an artifact around the entries that may have caused them.
async fn around(log: &mut ProvenLog, artifact: &ArtifactId, in_force: Option<u64>, causes: &BTreeSet<u64>) -> anyhow::Result<Verdicts> {
    let mut found = Verdicts::new();
    if let Some(index) = in_force {
        found.extend(log.verdicts(proven::bundle_of(index), artifact).await?);
        ensure!(found.contains_key(&index), "the coordinator's newest verdict is not in the log that it serves");
    }
    // Size of the log that the last verdict after a cause has considered.
    let (mut considered, size) = (0, log.size());
    for cause in causes.iter().copied().filter(|cause| *cause < size) {
        let first = proven::bundle_of(cause);
        let last = proven::bundle_of(size - 1).min(first + BUNDLES_AFTER_MAX - 1);
        for bundle in first..=last {
            if considered > cause {
                break;
            }
            let verdicts = log.verdicts(bundle, artifact).await?;
            considered = verdicts.values().map(|verdict| verdict.log_size).fold(considered, u64::max);
            found.extend(verdicts);
        }
    }
    Ok(found)
}

impl<'a> ArtifactView<'a> {
    fn of(session: &Session, artifact: &'a ArtifactId, verdicts: &'a Verdicts) -> Self {
        let view = |(log_index, summary): (&u64, &'a VerdictSummary)| {
            let VerdictSummary { time_verified, verdict, .. } = summary;
            VerdictView {
                log_index: *log_index,
                time: *time_verified,
                state: verdict.state,
                flags: &verdict.flags,
                severity: verdict.severity,
                reason: verdict.reason(),
                consequence: session.trust.policy.consequence(verdict),
                policy: verdict.policy,
            }
        };
        Self { artifact, verdicts: verdicts.iter().map(view).collect() }
    }
}

fn human(
    session: &Session,
    known: &BTreeMap<ArtifactId, &Assessment>,
    histories: &BTreeMap<&ArtifactId, Verdicts>,
    paint: Paint,
) -> String {
    let mut text = String::new();
    for (artifact, verdicts) in histories {
        text += &render::artifact_heading(known[*artifact].disposition, artifact, paint);
        for (index, VerdictSummary { time_verified, verdict, .. }) in verdicts {
            let tone = match session.trust.policy.consequence(verdict) {
                Consequence::Allow => Tone::Good,
                Consequence::Warn => Tone::Unsure,
                Consequence::Block => Tone::Bad,
            };
            let names: Vec<_> = std::iter::once(verdict.state.name()).chain(verdict.flags.iter().map(|flag| flag.name())).collect();
            let state = paint.tone(tone, &names.join(", "));
            let _ = writeln!(text, "  {}  {state}: {}, log index {index}", time_verified.to_minute(), plain(&verdict.reason()));
        }
        let _ = writeln!(text, "  {}", count(verdicts.len(), "logged verdict"));
    }
    text
}
