//! Prints a verdict as text: the decision and its reason, then the state, the votes and the details that matter.

use std::fmt::Write as _;

use quorate_proto::ArtifactId;
use quorate_proto::track_record::Weight;
use quorate_report::advice::{self, Decision, Search};
pub(crate) use quorate_report::text::word;
use quorate_report::text::{Paint, Tone, count, plain, sentence, short, visible};
use quorate_tally::conclusion::Details;
use quorate_tally::{Ballot, Consequence, Disposition, Flag, Proposal, State, Vote};
use quorate_verify::assess::{Assessment, PublishedFile, Subject};
use quorate_verify::claim::{LogCheck, Opinion, VerdictCheck};
use quorate_verify::session::Found;
use quorate_verify::trusted_log::Witnessed;

/// Width of the labels below the first line.
const LABEL_WIDTH: usize = 13;

/// A verdict with its artifact, warnings and reservations.
pub(crate) fn verdict(assessment: &Assessment, paint: Paint) -> String {
    if let Some(published) = &assessment.published {
        return not_published(assessment, published, paint);
    }
    let verdict = &assessment.verdict;
    let mut text = head(assessment, paint);
    if let Some(severity) = verdict.severity {
        line(&mut text, "severity", &paint.tone(Tone::Bad, severity.name()));
    }
    for group in &verdict.groups {
        let (k, members) = (group.k, count(group.members, "member"));
        let numbers = format!("{} matched, {} mismatched, {} could not build", group.agree, group.differ, group.failed);
        line(&mut text, "group", &format!("{}: {numbers}, {k} of {members} decide for it", plain(&group.name)));
    }
    // Printed only if it is the reason: enough operators agree, but they are too much alike.
    for spread in verdict.distinct.iter().filter(|spread| spread.agree < spread.needed && verdict.agree >= verdict.threshold) {
        line(
            &mut text,
            "distinct",
            &format!("the operators that agree have {} different values of `{}`, {} needed", spread.agree, spread.over, spread.needed),
        );
    }
    if !verdict.outside.is_empty() {
        let says = verdict.outside.iter().map(|vote| format!("{}: {}", plain(&vote.name), ballot(&vote.ballot)));
        line(&mut text, "outside", &format!("{} (not of this network, counted in groups only)", says.collect::<Vec<_>>().join("; ")));
    }
    for flag in &verdict.flags {
        line(&mut text, "flag", &paint.tone(Tone::Bad, flag.name()));
    }
    for vote in verdict.dissent() {
        line(&mut text, "dissent", &paint.tone(Tone::Unsure, &format!("{}: {}", plain(&vote.name), self::vote(vote))));
    }
    // An unknown file has no verdict of a coordinator, and nothing that could be in a log.
    if assessment.subject.artifact().is_some() {
        for reservation in reservations(assessment) {
            line(&mut text, "but", &paint.tone(Tone::Bad, &reservation));
        }
        if let Some(opinion) = opinion(&assessment.opinion, verdict.state) {
            line(&mut text, "coordinator", &opinion);
        }
        if let Some(history) = history(assessment) {
            line(&mut text, "history", &paint.tone(Tone::Bad, &history));
        }
        if says_drill(&assessment.opinion) {
            line(&mut text, "canary test", "according to the coordinator, which announced this wrong file before anybody voted");
        }
    }
    if let Some(refused) = refused(assessment) {
        line(&mut text, "refused", &refused);
    }
    text
}

/// Joins the entries about files, and adds a hold for the `unknown` packages, which have none. The notes say what is known instead.
pub(crate) fn entries(texts: impl Iterator<Item = String>, found: &Found, paint: Paint) -> String {
    let mut texts: Vec<_> = texts.collect();
    // A release that an advisory names has its own entry, even if nobody has rebuilt it.
    let advised: Vec<_> = found.assessments.iter().filter_map(|one| one.subject.question().package).map(ToString::to_string).collect();
    let unknown: Vec<_> = found.unknown.iter().filter(|package| advised.iter().all(|release| release != package.purl())).collect();
    if texts.is_empty() || !unknown.is_empty() {
        let label = paint.tone(Decision::Hold.tone(), Decision::Hold.label());
        let names: Vec<_> = unknown.iter().map(|package| plain(package.purl())).collect();
        let about = if texts.is_empty() { String::new() } else { format!(" on {}", names.join(", ")) };
        texts.push(format!(
            "{label}  There is no verdict{about}. Wait for the operators, or check it on your own machine with `quorate scan`.\n"
        ));
    }
    texts.join("\n")
}

/// Renders the section "What to do". It is empty if nothing has to be done.
pub(crate) fn what_to_do(assessment: &Assessment, proposal: Option<&Proposal>, paint: Paint) -> String {
    let verdict = &assessment.verdict;
    // The verdict on an unknown file or release is about a placeholder, which no suggested command may name.
    let steps = if assessment.subject.artifact().is_none() && verdict.state == State::Compromised {
        advice::suspected_backdoor(Search::Advisories)
    } else if assessment.published.is_some() {
        advice::suspected_backdoor(Search::File(verdict.artifact.digest))
    } else if assessment.disposition == Disposition::Met && !verdict.state.is_verified() {
        // The user's policy lets this state pass, so the advice against installing the file does not apply.
        Vec::new()
    } else {
        advice::steps_since(verdict, assessment.hold.is_some(), proposal, compared_version(assessment))
    };
    let mut text = if steps.is_empty() { String::new() } else { format!("\n{}\n", paint.tone(Tone::Head, "What to do")) };
    for (index, step) in steps.iter().enumerate() {
        let _ = writeln!(text, "  {}. {}", index + 1, step.text);
        if let Some(command) = &step.command {
            let _ = writeln!(text, "       {}", visible(command));
        }
    }
    text
}

/// Returns the earlier version that the verdict's finding compares the release with.
fn compared_version(assessment: &Assessment) -> Option<&str> {
    let statement = assessment.evidence.statement(&assessment.verdict.finding.as_ref()?.result)?;
    statement.result().account.as_ref()?.track_record.as_ref()?.since.as_deref()
}

/// Renders the line with the decision, the release and the reason. `why` must already be escaped.
fn first_line(assessment: &Assessment, why: &str, paint: Paint) -> String {
    let decision = Decision::from(assessment.disposition);
    let subject = match (&assessment.published, &assessment.subject) {
        (Some(PublishedFile { artifact, .. }), _) | (None, Subject::Artifact(artifact)) => artifact.slot.package.to_string(),
        (None, Subject::Release(release)) => release.to_string(),
        (None, Subject::Bytes(digest)) => short(&digest.to_string()),
    };
    format!("{}  {subject}: {why}\n", paint.tone(decision.tone(), decision.label()))
}

/// Renders the line that begins the entry of a file in a list, with today's decision about that file.
pub(crate) fn artifact_heading(disposition: Disposition, artifact: &ArtifactId, paint: Paint) -> String {
    let decision = Decision::from(disposition);
    format!("{}  {}\n", paint.tone(decision.tone(), decision.label()), artifact_name(artifact))
}

fn artifact_name(artifact: &ArtifactId) -> String {
    format!("{} of {}, {}", artifact.slot.file, artifact.slot.package, artifact.digest)
}

/// Explains the decision. The policy and the transparency log can make it differ from what the state suggests.
fn why(assessment: &Assessment) -> String {
    let verdict = &assessment.verdict;
    let why = sentence(&verdict.why());
    match (assessment.disposition == Disposition::Met, verdict.state.is_verified()) {
        (true, false) => format!("{why}, but your policy lets it pass"),
        (false, true) if assessment.hold.is_none() => {
            let reservation = reservations(assessment).into_iter().next();
            format!("{why}, but {}", reservation.as_deref().unwrap_or("the evidence does not meet your policy"))
        }
        _ => why,
    }
}

/// Names the kinds of source that the verdict rests on. Unlike the JSON member `sources`, this leaves out what only a dissenter claims.
fn headline_source(assessment: &Assessment) -> String {
    let digests = assessment.verdict.votes.iter().flat_map(|vote| &vote.results);
    let results = digests.filter_map(|digest| Some(assessment.evidence.statement(digest)?.result()));
    Details { sources: assessment.verdict.source_kinds(results), ..Details::default() }.source()
}

/// Renders the first lines: the decision, the state, the votes, the advisories and approvals, the file and its source.
fn head(assessment: &Assessment, paint: Paint) -> String {
    let verdict = &assessment.verdict;
    let mut text = first_line(assessment, &why(assessment), paint);
    line(&mut text, "state", verdict.state.name());
    if let Some(headline) = verdict.headline().filter(|headline| *headline != verdict.why()) {
        line(&mut text, if verdict.quorum_headline().is_some() { "finding" } else { "unconfirmed" }, &sentence(&headline));
    }
    if let Some(departure) = departure(assessment) {
        line(&mut text, "review", &departure);
    }
    line(&mut text, "votes", &(plain(&verdict.counted()) + &log_suffix(&assessment.log)));
    for advisory in &assessment.advisories {
        line(&mut text, "advisory", &format!("{}: {}", plain(&advisory.id), plain(&advisory.reason)));
    }
    if !verdict.vouches.is_empty() {
        line(&mut text, "approval", &plain(&verdict.vouches.join(", ")));
    }
    line(&mut text, "artifact", &about(assessment));
    if assessment.voters() > 0 {
        line(&mut text, "source", &headline_source(assessment));
    }
    if let Some(caution) = assessment.conclusion.details.caution().filter(|_| assessment.disposition != Disposition::Violated) {
        line(&mut text, "caveat", caution);
    }
    text
}

/// What a departure means for the file now. `None` if the file is blocked anyway.
fn departure(assessment: &Assessment) -> Option<String> {
    let remark = assessment.hold.as_ref().map_or("it has a risk signal, but its cooldown has ended", |hold| hold.remark.as_str());
    (assessment.conclusion.details.departure.is_some() && assessment.disposition != Disposition::Violated).then(|| remark.to_owned())
}

/// A file with the name of a published one, but with other bytes. The votes on these bytes say nothing more.
fn not_published(assessment: &Assessment, published: &PublishedFile, paint: Paint) -> String {
    let artifact = &published.artifact;
    let mut text = first_line(assessment, &format!("not the published file: that is {}", artifact.digest), paint);
    line(&mut text, "this file", &assessment.verdict.artifact.digest.to_string());
    line(&mut text, "published", &format!("{} of {}", artifact.slot.file, artifact.slot.package));
    line(&mut text, "its verdict", &format!("{}: {}", published.state, plain(&published.reason)));
    text
}

/// Adds a line with a label.
pub(crate) fn line(text: &mut String, label: &str, content: &str) {
    let _ = writeln!(text, "  {label:<LABEL_WIDTH$}{content}");
}

/// An operator's vote in words.
pub(crate) fn vote(vote: &Vote) -> String {
    let said = match (&vote.ballot, vote.conclusion) {
        (Ballot::Different { .. }, Some(conclusion)) if conclusion.accuses() => format!("the release {}", conclusion.meaning()),
        (other, _) => ballot(other),
    };
    let said = match vote.departure {
        Some(Weight::Downgraded) => format!("{said}, with a trust downgrade"),
        Some(_) => format!("{said}, with a risk signal"),
        None => said,
    };
    if vote.cleared { format!("{said}; a signed approval covers that") } else { said }
}

/// A ballot in words.
pub(crate) fn ballot(ballot: &Ballot) -> String {
    match ballot {
        Ballot::Identical => "reported an exact match".to_owned(),
        Ballot::Equivalent { level } => format!("reported a match (level {})", word(level)),
        Ballot::Different { rebuilt } => format!("reported a mismatch, and built {}", short(rebuilt)),
        Ballot::NotBuilt { class } => format!("not built ({})", plain(class)),
        Ballot::Unverified { reason } => format!("not verified ({})", plain(reason)),
        Ballot::NotCounted { reason } => format!("not counted: {}", plain(reason)),
        Ballot::Pending { reason } => format!("pending: {}", plain(reason)),
        Ballot::Split => "its nodes contradict each other".to_owned(),
        Ballot::Equivocated => "signed two contradicting histories".to_owned(),
        Ballot::Absent => "no result".to_owned(),
    }
}

/// The colour of a vote.
pub(crate) const fn ballot_tone(ballot: &Ballot) -> Tone {
    match ballot {
        Ballot::Identical | Ballot::Equivalent { .. } => Tone::Good,
        Ballot::Different { .. } | Ballot::Split | Ballot::Equivocated => Tone::Bad,
        Ballot::NotBuilt { .. } | Ballot::Unverified { .. } | Ballot::NotCounted { .. } | Ballot::Pending { .. } => Tone::Unsure,
        Ballot::Absent => Tone::Faint,
    }
}

/// The colour of a line of a unified diff.
pub(crate) fn diff_tone(line: &str) -> Tone {
    match line.as_bytes().first() {
        Some(b'+') => Tone::Good,
        Some(b'-') => Tone::Bad,
        _ => Tone::Faint,
    }
}

fn about(assessment: &Assessment) -> String {
    match &assessment.subject {
        Subject::Artifact(artifact) => artifact_name(artifact),
        Subject::Bytes(digest) => format!("{digest}, no known artifact has this digest"),
        Subject::Release(release) => format!("every file of {release} that nobody has rebuilt"),
    }
}

fn log_suffix(log: &LogCheck) -> String {
    match log {
        LogCheck::Proven { index, witnessed: Witnessed::By(names), .. } if !names.is_empty() => {
            format!(", log index {index}, cosigned by {}", plain(&names.join(", ")))
        }
        LogCheck::Proven { index, .. } => format!(", log index {index}"),
        LogCheck::NotAsked { claimed: Some(index) } => format!(", log index {index} (unchecked: the policy names no log)"),
        LogCheck::NotAsked { claimed: None } | LogCheck::Missing | LogCheck::Invalid { .. } => String::new(),
    }
}

/// Reasons why the policy may not be met, or is met with a warning only.
fn reservations(assessment: &Assessment) -> Vec<String> {
    let mut reservations = Vec::new();
    if assessment.consequence == Consequence::Warn && assessment.hold.is_none() && assessment.conclusion.details.may_pass_as_unknown() {
        reservations.push(format!("the policy lets `{}` pass with a warning", assessment.verdict.state));
    }
    match &assessment.log {
        LogCheck::Missing => reservations.push("the policy requires a proof that the verdict is in the log, and there is none".to_owned()),
        LogCheck::Invalid { reason } => {
            reservations.push(format!("the proof that the verdict is in the log is not valid: {}", plain(reason)));
        }
        LogCheck::Proven { witnessed: Witnessed::TooFew { have, lacking }, .. } => reservations.push(too_few(have, lacking)),
        LogCheck::Proven { .. } | LogCheck::NotAsked { .. } => {}
    }
    if let Some(logged) = assessment.logged.filter(|logged| *logged != assessment.verdict.state) {
        reservations.push(format!("the results that are proven to be in the log give `{logged}` only"));
    }
    reservations
}

fn too_few(have: &[String], lacking: &[String]) -> String {
    let have = if have.is_empty() { "nobody".to_owned() } else { plain(&have.join(", ")) };
    format!("too few witnesses have cosigned the log's checkpoint: cosigned by {have}, not by {}", plain(&lacking.join(", ")))
}

/// The coordinator's verdict in words. `None` if it agrees with the computed one.
fn opinion(opinion: &Opinion, ours: State) -> Option<String> {
    let (state, policy, check) = match opinion {
        Opinion::Silent => return Some("has no verdict".to_owned()),
        Opinion::Unusable { reason } => return Some(format!("its verdict cannot be used: {}", plain(reason))),
        Opinion::Says { state, policy, check, .. } => (state, policy, check),
    };
    match check {
        // The same result is not worth a line.
        VerdictCheck::Follows | VerdictCheck::OtherPolicy if *state == ours => None,
        VerdictCheck::Follows => Some(format!("says `{state}` under its own policy")),
        VerdictCheck::Older { newer } => {
            Some(format!("says `{state}`, but there {} {}", if *newer == 1 { "is" } else { "are" }, count(*newer, "newer result")))
        }
        VerdictCheck::OtherPolicy => {
            Some(format!("says `{state}` under another policy, which it does not provide ({})", short(&policy.to_string())))
        }
        VerdictCheck::Withheld { count } => {
            Some(format!("DISAGREES: says `{state}`, but does not provide {} that its verdict names", self::count(*count, "result")))
        }
        VerdictCheck::Contradicts { recomputed } => {
            Some(format!("DISAGREES: says `{state}`, but the results that it names give `{recomputed}`"))
        }
    }
}

/// The verdicts on other releases, as the coordinator reports them. Checking this takes the whole log, so it changes
/// neither state nor exit code.
fn history(assessment: &Assessment) -> Option<String> {
    let Opinion::Says { history: Some(history), .. } = &assessment.opinion else { return None };
    // The coordinator's history is applied to the severity that was computed here, not to its own.
    let raised = assessment.verdict.severity.filter(|severity| history.raise(*severity) > *severity);
    let alarm =
        raised.map_or(String::new(), |severity| format!("; this raises the severity from {severity} to {}", history.raise(severity)));
    Some(format!("according to the coordinator: {history}{alarm}"))
}

/// Whether the coordinator says that this is a drill. Checking this takes the whole log, so it changes neither state
/// nor exit code.
fn says_drill(opinion: &Opinion) -> bool {
    matches!(opinion, Opinion::Says { flags, .. } if flags.contains(&Flag::Drill))
}

fn refused(assessment: &Assessment) -> Option<String> {
    let counts: Vec<_> = assessment.evidence.refused().iter().map(|(name, count)| format!("{count} {name}")).collect();
    let other = assessment.evidence.statements().len() - assessment.evidence.in_slot_count(&assessment.verdict.artifact);
    let other = (other > 0).then(|| format!("{other} about something else"));
    let all: Vec<_> = counts.into_iter().chain(other).collect();
    (!all.is_empty()).then(|| all.join(", "))
}
