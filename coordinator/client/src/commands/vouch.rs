//! `quorate incident vouch`: shows what keeps a release from passing, and signs that it is harmless in all releases of the package.
//!
//! The tally proposes what to sign, from verified results under the user's policy. So the user types no digest.

mod draft;
mod outlook;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use quorate_audit::Moment;
use quorate_proto::declaration::{Declaration, Retraction, VerifiedDeclaration};
use quorate_proto::{ArtifactId, Purl, SecretKey};
use quorate_report::text::{Paint, count, plain};
use quorate_tally::{Disposition, Proposal};
use quorate_verify::assess::{Assessment, Times};
use quorate_verify::session::{Found, Session};
use quorate_verify::trust::Trust;
use serde::Serialize;

use super::explain;
use crate::input::consent::agreed;
use crate::input::key;
use crate::input::target::{Target, find_all};
use crate::log::declarations::{self, Sent};
use crate::output::answer::Answer;
use crate::output::exit::Exit;
use crate::output::format::Format;
use crate::output::view::json_answer;
use draft::Draft;
use outlook::{Outlook, await_verdicts};

const NOTHING_TO_CLEAR: &str = "this meets your policy, so there is nothing to clear";

/// The arguments of `vouch`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The reviewed release, such as `click==8.1.8`, or one of its files
    #[arg(value_name = "PURL|FILE|DIGEST")]
    target: Target,
    /// Reason to publish, as a single line
    #[arg(long, value_name = "TEXT", default_value = "reviewed")]
    reason: String,
    /// Your secret key file, as made by `quorate incident declare key`
    /// [default: ~/.config/quorate/person.key]
    #[arg(long, value_name = "FILE", env = "QUORATE_KEY")]
    key: Option<PathBuf>,
    /// Identifier [default: the release's name and version]
    #[arg(long)]
    id: Option<String>,
    /// Expiry, such as 2027-01-31, or 90d for 90 days from now [default: none]
    #[arg(long, value_name = "TIME")]
    until: Option<Moment>,
    /// Send the signed approval without asking
    #[arg(short, long)]
    yes: bool,
    /// Print the approval as an entry for your own policy, without signing it
    #[arg(long)]
    entry: bool,
    /// With --entry: read these attestations from `quorate scan --rebuild`, offline
    #[arg(long, value_name = "FILE", requires = "entry")]
    pub(crate) results: Vec<PathBuf>,
    /// Withdraw your approvals of this release, or of a whole package
    #[arg(long, conflicts_with_all = ["id", "until", "entry"])]
    withdraw: bool,
}

/// The JSON answer.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct VouchView<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    draft: Option<&'a Draft>,
    declared: &'a [Sent],
    #[serde(skip_serializing_if = "Option::is_none")]
    gate: Option<&'a Outlook>,
    notes: &'a [String],
}

/// Shows the vouch and sends it, or takes earlier ones back.
pub(crate) async fn run(session: &Session, args: &Args, format: Format, paint: Paint) -> anyhow::Result<Answer> {
    let found = find_all(session, std::slice::from_ref(&args.target), None).await?;
    if args.withdraw {
        return withdraw(session, args, &found.assessments, format).await;
    }
    let proposed = proposals(&session.trust, session.times, &found);
    let draft = match drafted(&session.trust, args, &found, &proposed, session.times)? {
        Some(draft) if !args.entry => draft,
        None if !args.entry => return Ok(needless(session, &found, format).await),
        draft => return unsent(draft.as_ref(), format),
    };
    let mut shown = String::new();
    for (file, _) in &proposed {
        shown += &explain::findings(session, file, paint).await;
        shown.push('\n');
    }
    let files: Vec<_> = proposed.iter().map(|(file, _)| file.verdict.artifact.clone()).collect();
    send(session, args, &draft, &files, shown + &draft.human(), format).await
}

/// Prints the entry for a policy, from files of results.
pub(crate) fn from_results(trust: &Trust, times: Times, args: &Args, format: Format) -> anyhow::Result<Answer> {
    let found = Found::in_results(trust, &args.results, args.target.query()?, times)?;
    ensure!(!found.assessments.is_empty(), "the files have no result about this release that counts. {}", found.notes.join(". "));
    unsent(drafted(trust, args, &found, &proposals(trust, times, &found), times)?.as_ref(), format)
}

fn proposals<'a>(trust: &Trust, times: Times, found: &'a Found) -> Vec<(&'a Assessment, Proposal)> {
    found.assessments.iter().filter_map(|file| Some((file, explain::proposal(trust, times, file)?))).collect()
}

/// The vouch that the release needs. `None` if it meets the policy.
fn drafted(trust: &Trust, args: &Args, found: &Found, proposed: &[(&Assessment, Proposal)], times: Times) -> anyhow::Result<Option<Draft>> {
    let Some(release) = only_release(proposed)? else {
        let state = found.assessments.iter().find(|file| file.disposition != Disposition::Met).map(|file| file.verdict.state);
        ensure!(found.disposition() == Disposition::Met, "{}", hopeless(state));
        return Ok(None);
    };
    let until = args.until.map(|until| until.expiry(times.clock).whole_seconds());
    ensure!(until.is_none_or(|until| until > times.clock), "`--until` lies in the past, so the approval would have no effect");
    Ok(Some(Draft::new(&trust.policy, release, proposed, args.id.clone(), until, &args.reason)))
}

/// The answer about a release that meets the policy. The gate may still hold it.
async fn needless(session: &Session, found: &Found, format: Format) -> Answer {
    let mut notes = vec![NOTHING_TO_CLEAR.to_owned()];
    let files: Vec<_> = found.assessments.iter().filter_map(|file| file.subject.artifact().cloned()).collect();
    let gate = outlook(session, &files, &mut notes).await;
    let text = gate.as_ref().map_or_default(Outlook::human);
    VouchView { gate: gate.as_ref(), notes: &notes, ..VouchView::default() }.answer(text, Exit::Met, format)
}

/// Returns the gate's answer if the files belong to one release. A failure is only a note, because a vouch may already have been sent.
async fn outlook(session: &Session, files: &[ArtifactId], notes: &mut Vec<String>) -> Option<Outlook> {
    let release = &files.first()?.slot.package;
    if files.iter().any(|file| !file.slot.package.is_same_release(release)) {
        notes.push("name one release to see when the gate will open for it".to_owned());
        return None;
    }
    let asked = async { anyhow::Ok((await_verdicts(session, files).await?, Outlook::of(session, release).await?)) };
    match Box::pin(asked).await {
        Ok((is_current, outlook)) => {
            let delay = "the coordinator has not logged a current verdict yet, so the gate's answer may change: see `quorate verify`";
            notes.extend((!is_current).then(|| delay.to_owned()));
            Some(outlook)
        }
        Err(error) => {
            notes.push(format!("it is not known when the gate will open: {error:#}"));
            None
        }
    }
}

/// The answer that sends nothing: the entry for a policy, or that none is needed.
fn unsent(draft: Option<&Draft>, format: Format) -> anyhow::Result<Answer> {
    let (note, text) = match draft {
        Some(draft) => ("read the differences, then add this to a policy of version 5 or later", draft.entry()?),
        None => (NOTHING_TO_CLEAR, String::new()),
    };
    Ok(VouchView { draft, notes: &[note.to_owned()], ..VouchView::default() }.answer(text, Exit::Met, format))
}

async fn send(
    session: &Session,
    args: &Args,
    draft: &Draft,
    files: &[ArtifactId],
    shown: String,
    format: Format,
) -> anyhow::Result<Answer> {
    let (key, policy) = (own_key(args)?, &session.trust.policy);
    let signed = draft.sign(&key, session.times.clock.whole_seconds()).context("signing the approval")?;
    if !args.yes && !agreed(&shown)? {
        let notes = ["nothing was sent, because nobody agreed: `--yes` sends this without asking".to_owned()];
        return Ok(VouchView { draft: Some(draft), notes: &notes, ..VouchView::default() }.answer(String::new(), Exit::Failed, format));
    }
    let sent = declarations::send(&session.server, &signed).await?;
    let unheard = format!("your own policy does not let {} vouch for this package, so your verdicts stay as they are", key.signer_id());
    let mut notes = Vec::from_iter(signed.iter().any(|one| !policy.hears(one.declaration())).then_some(unheard));
    let gate = outlook(session, files, &mut notes).await;
    // Who was asked has seen the draft.
    let text = if args.yes { shown } else { String::new() } + &gate.as_ref().map_or_default(Outlook::human) + &Draft::outcome(&sent);
    Ok(VouchView { draft: Some(draft), declared: &sent, gate: gate.as_ref(), notes: &notes }.answer(text, Exit::Met, format))
}

/// The one release that needs a vouch. With several, a hijacked one could be cleared unseen among the harmless ones.
fn only_release<'a>(proposed: &[(&'a Assessment, Proposal)]) -> anyhow::Result<Option<&'a Purl>> {
    let releases: BTreeSet<_> = proposed.iter().map(|(file, _)| &file.verdict.artifact.slot.package).collect();
    if releases.len() > 1 {
        let listed: Vec<_> = releases.iter().map(ToString::to_string).collect();
        bail!("several releases do not pass. Name the one that you have reviewed: {}", listed.join(", "));
    }
    Ok(releases.first().copied())
}

/// Says why no vouch helps a file in this state.
fn hopeless(state: Option<quorate_tally::State>) -> String {
    match state {
        Some(state) if !state.is_undecided() => {
            format!("no approval can change that the file is `{state}`: see `quorate verify --explain`")
        }
        _ => "too few operators have examined this release, so there is no difference to clear: see `quorate verify --explain`".to_owned(),
    }
}

async fn withdraw(session: &Session, args: &Args, files: &[Assessment], format: Format) -> anyhow::Result<Answer> {
    let key = own_key(args)?;
    let (signer, signed_at) = (key.signer_id(), session.times.clock.whole_seconds());
    let is_whole_package = matches!(&args.target, Target::Packages(named) if named.iter().all(|package| package.version().is_none()));
    let is_meant = |one: &VerifiedDeclaration| {
        files.iter().map(|file| &file.verdict).any(|verdict| match one.declaration() {
            Declaration::PackageVouch(vouch) if is_whole_package => vouch.names(&verdict.artifact.slot.package),
            _ => verdict.declarations.contains(&one.digest()),
        })
    };
    let mut own = declarations::vouches(&session.server, |said| said.signer() == signer).await?;
    own.retain(is_meant);
    ensure!(!own.is_empty(), "this key has signed no approval of that. To withdraw all approvals of a package, name it without a version");
    let retraction = |one: &VerifiedDeclaration| Retraction { signer, signed_at, statement: one.digest(), reason: args.reason.clone() };
    let retractions: Result<Vec<_>, _> = own.iter().map(|one| Declaration::Retraction(retraction(one)).sign(&key)).collect();
    let sent = declarations::send(&session.server, &retractions.context("signing the retractions")?).await?;
    let ids: BTreeSet<_> = own.iter().filter_map(|one| one.declaration().id()).map(plain).collect();
    let text = format!("{} of {} taken back\n", count(sent.len(), "signed statement"), Vec::from_iter(ids).join(", "));
    Ok(VouchView { declared: &sent, ..VouchView::default() }.answer(text, Exit::Met, format))
}

fn own_key(args: &Args) -> anyhow::Result<SecretKey> {
    key::own(args.key.as_deref())?
        .with_context(|| format!("{}. `--entry` prints the approval for your own policy, and needs no key", key::NONE_FOUND))
}

impl VouchView<'_> {
    fn answer(&self, text: String, exit: Exit, format: Format) -> Answer {
        let stdout = match format {
            Format::Human => text,
            Format::Json => json_answer("vouch", exit, self),
        };
        Answer { stdout, notes: self.notes.to_vec(), exit }
    }
}
