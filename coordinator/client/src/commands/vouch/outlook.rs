//! Tells a reviewer when the gate will let the files of a release pass.
//!
//! An approval does not end every cooldown, so a release can stay held although it now meets the policy.

use std::time::{Duration, Instant};

use quorate_proto::{ArtifactId, Purl, Timestamp};
use quorate_report::text::plain;
use quorate_tally::Policy;
use quorate_tally::decision::{Question, decide};
use quorate_tally::passage::{GateAnswer, Permission, Tolerance};
use quorate_tally::policy::{GateMode, Unknown};
use quorate_verify::Verifier;
use quorate_verify::assess::Assessment;
use quorate_verify::claim::{LogCheck, Opinion, VerdictCheck};
use quorate_verify::session::Session;
use serde::Serialize;

use crate::output::render::line;

/// How long the coordinator may take to log a verdict that counts a new vouch.
const VERDICT_WAIT_MAX: Duration = Duration::from_secs(10);
const ASK_EVERY: Duration = Duration::from_millis(250);

/// What a gate with the user's policy does with the files of a release.
#[derive(Debug, Serialize)]
pub(super) struct Outlook {
    files: Vec<FileOutlook>,
    /// The settings that the answer depends on, for people.
    assumes: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FileOutlook {
    file: String,
    passes: bool,
    opens_at: Option<Timestamp>,
    /// The reason that the gate gives.
    reason: String,
    #[serde(skip)]
    headline: String,
}

impl Outlook {
    /// Asks the coordinator as the gate does, and decides about every known file of the release.
    pub(super) async fn of(session: &Session, release: &Purl) -> anyhow::Result<Self> {
        let policy = &session.trust.policy;
        let rules = policy.gate();
        let tolerance = Tolerance::of_gate(&rules, session.times.as_of).with_cooldowns_of(policy);
        let verifier = Verifier::from_server(session.trust.clone(), session.server.clone());
        let advisories = verifier.advisories().await?;
        let known = verifier.known_release_with_comparisons(release).await?;
        let files = known.conclusions.iter().map(|conclusion| {
            let ArtifactId { slot, digest } = &conclusion.artifact;
            let question = Question { package: Some(&slot.package), file: Some(&slot.file), digest: Some(*digest) };
            let by_policy = decide(question, &advisories.against(policy, question), &known.conclusions);
            let answer = GateAnswer::of(question, conclusion.published.into(), by_policy, Some(&known), tolerance);
            FileOutlook::of(slot.file.to_string(), &answer, rules.mode)
        });
        Ok(Self { files: files.collect(), assumes: assumptions(policy) })
    }

    /// Renders one entry for each file, and the assumed settings.
    pub(super) fn human(&self) -> String {
        let mut text = String::new();
        for FileOutlook { file, headline, reason, .. } in &self.files {
            line(&mut text, "gate", &format!("{headline} for {}", plain(file)));
            line(&mut text, "", &plain(reason));
        }
        line(&mut text, "assumes", &self.assumes);
        text
    }
}

impl FileOutlook {
    fn of(file: String, answer: &GateAnswer, mode: GateMode) -> Self {
        let is_allowed = answer.passage.permission == Permission::Pass;
        let passes = is_allowed || mode == GateMode::Observe;
        let headline = match answer.opening_minute() {
            _ if is_allowed => "opens now".to_owned(),
            _ if passes => "only warns".to_owned(),
            Some(time) => format!("opens at {time}"),
            None => "stays closed".to_owned(),
        };
        let reason = answer.passage.explain(&answer.decision.reason);
        Self { file, passes, opens_at: answer.opens_at.filter(|_| !passes), reason, headline }
    }
}

/// Names the settings that were used, because the gate may run with another policy than the reviewer's.
fn assumptions(policy: &Policy) -> String {
    let rules = policy.gate();
    let mode = match rules.mode {
        GateMode::Observe => "observe",
        GateMode::Enforce => "enforce",
    };
    let unknown = match rules.unknown {
        Unknown::Warn => "warn",
        Unknown::Hold => "hold",
        Unknown::Rebuild => "rebuild",
    };
    let days = rules.wait_days;
    let hours = rules.verified_wait_hours.unwrap_or_default();
    let tables = if policy.cooldown_tables().is_some() { ", and its [cooldown] and [signals]" } else { "" };
    format!(
        "a gate with your policy: mode={mode}, unknown={unknown}, wait_days={days}, verified_wait_hours={hours}{tables}. Ages count from \
         the times that the rebuilders report. If the registry's index has no upload time, the gate uses Last-Modified or its first \
         request instead, so it may open at another time. A running gate may take a minute to notice an approval."
    )
}

/// Waits until the coordinator's verdicts count everything that it has accepted, because the gate obeys the logged verdict too.
/// Returns false if that takes too long.
pub(super) async fn await_verdicts(session: &Session, files: &[ArtifactId]) -> anyhow::Result<bool> {
    let began = Instant::now();
    for file in files {
        while is_outdated(&session.assess(file.clone()).await?) {
            if began.elapsed() > VERDICT_WAIT_MAX {
                return Ok(false);
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }
    Ok(true)
}

/// Without a log in the policy, the coordinator's verdict does not matter to the gate.
fn is_outdated(file: &Assessment) -> bool {
    let Some(logged) = file.logged else { return file.log == LogCheck::Missing };
    // An approval of a risk signal changes no state. The conclusion keeps the signal until the logged verdict has lost it too.
    let has_stale_signal = file.verdict.departure.is_none() && file.conclusion.details.departure.is_some();
    has_stale_signal || logged != file.verdict.state || matches!(file.opinion, Opinion::Says { check: VerdictCheck::Older { .. }, .. })
}
