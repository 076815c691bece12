//! `quorate incident what-if`: shows which verdicts would change without some results, or under another policy.
//!
//! The evidence is fetched once and assessed under both policies. A removed operator still counts towards the total, as
//! if it had never published a result.

mod ignored;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, OperatorId};
use quorate_report::advice::Decision;
use quorate_report::text::{Paint, count, plain};
use quorate_tally::{Disposition, State};
use quorate_verify::Trust;
use quorate_verify::assess::{Assessment, Subject, assess};
use quorate_verify::session::Session;
use serde::Serialize;

use crate::input::settings;
use crate::input::target::{Target, find_all};
use crate::input::value::digest;
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::progress::try_map;
use crate::output::render::line;
use crate::output::view::json_answer;
use ignored::{FeedCursor, Ignored};

/// Greatest number of the coordinator's artifacts that are checked.
const ARTIFACTS_MAX: usize = 1_000_000;

/// `what-if`. `--policy` names the alternative, and `--base` the current policy. With `--without…` alone both are the
/// same.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Files, packages or digests [default: all that have a verdict]
    #[arg(value_name = "FILE|PURL|DIGEST")]
    pub(crate) targets: Vec<Target>,
    /// Ignore this operator's attestations. Can be repeated
    #[arg(long, value_name = "KEY|NAME")]
    pub(crate) without: Vec<String>,
    /// Ignore this node's attestations from this journal entry on
    #[arg(long, value_name = "KEY[@SEQUENCE]")]
    pub(crate) without_node: Vec<FeedCursor>,
    /// Ignore builds with this tool, such as `gcc>=12,<13`
    #[arg(long, value_name = "NAME[@VERSION]")]
    pub(crate) without_tool: Vec<String>,
    /// Ignore builds in the environment with this inventory
    #[arg(long, value_name = "sha256:…", value_parser = digest)]
    pub(crate) without_environment: Vec<Digest>,
    /// Your current policy
    /// [default: the usual one, or with --without that of --policy]
    #[arg(long, value_name = "FILE")]
    pub(crate) base: Option<PathBuf>,
}

/// The current policy and the alternative.
#[derive(Debug)]
pub(crate) struct Alternatives {
    today: Trust,
    then: Trust,
    /// The digest of the alternative policy's file.
    then_digest: Digest,
    without: Vec<OperatorId>,
    ignored: Ignored,
}

/// The JSON answer.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct WhatIfView<'a> {
    policy: Digest,
    other_policy: Digest,
    without: &'a [OperatorId],
    /// What else the alternative ignores, such as `tool gcc`.
    ignored: Vec<String>,
    looked_at: usize,
    /// Number of artifacts that could not be checked.
    unchecked: usize,
    changes: Vec<&'a Change>,
    notes: &'a [String],
}

/// An artifact whose verdict would change.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Change {
    artifact: ArtifactId,
    today: PolicyOutcome,
    then: PolicyOutcome,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
struct PolicyOutcome {
    state: State,
    outcome: Disposition,
    reason: String,
}

impl Alternatives {
    /// Loads both policies. `given` is the one from `--policy`, `usual` the one that is used without it.
    pub(crate) fn load(args: &Args, given: Option<&Path>, usual: Option<&Path>) -> anyhow::Result<Self> {
        let mut then = settings::trust(given, usual)?;
        let path = given.or(usual).context("there is no policy")?;
        let text = std::fs::read_to_string(path).with_context(|| format!("reading policy `{}`", path.display()))?;
        let is_less = !(args.without.is_empty()
            && args.without_node.is_empty()
            && args.without_tool.is_empty()
            && args.without_environment.is_empty());
        let today = match &args.base {
            Some(base) => Trust::load(base)?,
            // Here `--policy` names the alternative, so the current policy is the usual one.
            None if !is_less => settings::trust(None, usual)?,
            // Here the ignored results make the only difference.
            None => then.clone(),
        };
        let without = args.without.iter().map(|text| then.operator(text)).collect::<Result<Vec<_>, _>>()?;
        if !is_less && then.policy.digest() == today.policy.digest() {
            bail!("nothing to compare: pass --without OPERATOR, or another policy with --policy FILE");
        }
        let then_digest = then.policy.digest();
        let ignored = Ignored::new(args, text, without.clone());
        then.policy = ignored.policy(&BTreeSet::new())?;
        Ok(Self { today, then, then_digest, without, ignored })
    }

    /// The policy for the requests. If either names a log, the evidence must include its proofs.
    pub(crate) fn asking(&self) -> &Trust {
        if self.then.log.is_some() { &self.then } else { &self.today }
    }
}

/// Fetches the evidence, and assesses it under both policies.
pub(crate) async fn run(session: &Session, args: &Args, both: &Alternatives, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let mut notes = Vec::new();
    let part = both.ignored.find(session, &mut notes).await?;
    let only_ignored = both.ignored.is_some() && both.without.is_empty() && both.then_digest == both.today.policy.digest();
    let (artifacts, are_all) = if args.targets.is_empty() && only_ignored {
        // No other artifact can change.
        (part.results.keys().cloned().collect(), true)
    } else {
        artifacts(session, args, &mut notes).await?
    };
    let outcomes = try_map(artifacts, async |artifact| {
        let gathered = session.gather(&artifact).await?;
        let under = |trust: &Trust| assess(trust, Subject::Artifact(artifact.clone()), &gathered, session.times);
        let today = under(&both.today);
        // Builds from an ordered commit are no votes. They must not become some when the others are ignored.
        let ordered = today.evidence.statements().iter().filter(|statement| statement.result().is_of_ordered_commit());
        let ordered: BTreeSet<_> = ordered.map(VerifiedStatement::digest).collect();
        let less = part.results.get(&artifact).filter(|results| !results.is_empty());
        let less = less.map(|results| anyhow::Ok(Trust::of(both.ignored.policy(&(results | &ordered))?)?)).transpose()?;
        let then = less.map_or_else(|| under(&both.then), |trust| under(&trust));
        anyhow::Ok((PolicyOutcome::of(&today), PolicyOutcome::of(&then), artifact))
    });
    let all: Vec<_> = outcomes.await?;
    let looked_at = all.len();
    // Reasons are not compared: their numbers change more often than the outcome.
    let otherwise = all.into_iter().filter(|(today, then, _)| (today.state, today.outcome) != (then.state, then.outcome));
    let changes: Vec<_> = otherwise.map(|(today, then, artifact)| Change { artifact, today, then }).collect();
    let exit = match changes.len() {
        1.. => Exit::Violated,
        // As with `affected`, only complete evidence can show that nothing would change.
        0 if part.is_incomplete() => Exit::Failed,
        0 if are_all => Exit::Met,
        0 => Exit::NotEnoughEvidence,
    };
    let stdout = match format {
        Format::Human => human(&changes, looked_at, part.unchecked.len(), paint),
        Format::Json => json_answer(
            "what-if",
            exit,
            &WhatIfView {
                policy: both.today.policy.digest(),
                other_policy: both.then_digest,
                without: &both.without,
                ignored: both.ignored.words(),
                looked_at,
                unchecked: part.unchecked.len(),
                changes: changes.iter().collect(),
                notes: &notes,
            },
        ),
    };
    Ok(Answer { stdout, notes, exit })
}

/// The artifacts of the targets. Without targets all that have a verdict, newest first. Also returns whether these are all, and at
/// least one.
async fn artifacts(session: &Session, args: &Args, notes: &mut Vec<String>) -> anyhow::Result<(Vec<ArtifactId>, bool)> {
    if args.targets.is_empty() {
        let (artifacts, has_more) = session.with_verdict(ARTIFACTS_MAX).await?;
        notes.extend(has_more.then(|| format!("only the newest {ARTIFACTS_MAX} artifacts were checked")));
        let are_all = !has_more && !artifacts.is_empty();
        return Ok((artifacts, are_all));
    }
    let found = find_all(session, &args.targets, None).await?;
    notes.extend(found.notes);
    // The targets are assessed here only to find their artifacts. Both policies are applied later.
    let artifacts = found.assessments.iter().filter_map(|assessment| assessment.subject.artifact().cloned()).collect();
    Ok((artifacts, found.unknown.is_empty() && !found.cut))
}

impl PolicyOutcome {
    fn of(assessment: &Assessment) -> Self {
        Self { state: assessment.verdict.state, outcome: assessment.disposition, reason: assessment.verdict.reason() }
    }
}

fn human(changes: &[Change], looked_at: usize, unchecked: usize, paint: Paint) -> String {
    let mut text = String::new();
    for Change { artifact, today, then } in changes {
        let before = Decision::from(today.outcome);
        let after = Decision::from(then.outcome);
        let head = format!("{} -> {}", before.label(), after.label());
        let _ = writeln!(text, "{}  {} of {}", paint.tone(after.tone(), &head), artifact.slot.file, artifact.slot.package);
        line(&mut text, "today", &format!("{}: {}", today.state, plain(&today.reason)));
        line(&mut text, "then", &format!("{}: {}", then.state, plain(&then.reason)));
    }
    let lost = changes.iter().filter(|change| change.today.outcome == Disposition::Met && change.then.outcome != Disposition::Met);
    let won = changes.iter().filter(|change| change.today.outcome != Disposition::Met && change.then.outcome == Disposition::Met);
    let unchecked = if unchecked > 0 { format!("; {} could not be checked", count(unchecked, "artifact")) } else { String::new() };
    let _ = writeln!(
        text,
        "{} of {} would change: {} would no longer meet the policy, {} would newly meet it{unchecked}",
        changes.len(),
        count(looked_at, "artifact"),
        lost.count(),
        won.count(),
    );
    text
}
