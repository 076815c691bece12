//! Shows the source comparisons of a file. They are listed beside the verdict from rebuilds, and never change it or the exit code.

use std::fmt::Write as _;

use quorate_proto::source_comparison::{ComparisonFindings, VerifiedComparison};
use quorate_proto::{Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_report::text::{Paint, Tone, plain, short};
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict};
use quorate_tally::file_comparisons::FileComparisons;
use quorate_verify::session::{Found, Session};
use serde::Serialize;

use crate::input::target::Target;
use crate::output::render::line;

/// The most paths that the text names for one comparison. The JSON has all that were signed.
const PATHS_SHOWN_MAX: usize = 4;

/// The comparisons of one file in the JSON answer.
#[derive(Debug, Serialize)]
pub(super) struct ComparisonsView<'a> {
    #[serde(flatten)]
    verdict: &'a ComparisonVerdict,
    attestations: Vec<AttestationView<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AttestationView<'a> {
    operator: OperatorId,
    node: NodeId,
    envelope: Digest,
    signed_at: Timestamp,
    findings: &'a ComparisonFindings,
}

/// Fetches the comparisons of all targets. They decide nothing here, so a failure only adds a note.
pub(super) async fn fetch(session: &Session, targets: &[Target], found: &mut Found) -> anyhow::Result<Vec<FileComparisons>> {
    let mut files = Vec::new();
    for target in targets {
        match session.comparisons(target.query()?, found).await {
            Ok(own) => files.extend(own),
            Err(error) => found.notes.push(format!("source comparisons are not shown: {error}")),
        }
    }
    files.sort_by(|one, other| one.verdict.artifact.cmp(&other.verdict.artifact));
    files.dedup_by(|one, other| one.verdict.artifact == other.verdict.artifact);
    Ok(files)
}

impl<'a> From<&'a FileComparisons> for ComparisonsView<'a> {
    fn from(file: &'a FileComparisons) -> Self {
        let view = |one: &'a VerifiedComparison| AttestationView {
            operator: one.operator(),
            node: one.node(),
            envelope: one.digest(),
            signed_at: one.signed_at(),
            findings: one.findings(),
        };
        Self { verdict: &file.verdict, attestations: file.comparisons.iter().map(view).collect() }
    }
}

/// Renders the comparisons of one file.
pub(super) fn text(file: &FileComparisons, paint: Paint) -> String {
    let ComparisonVerdict { artifact, state, threshold, votes, .. } = &file.verdict;
    let mut text = format!("source comparisons of {} ({})\n", plain(artifact.slot.file.as_str()), short(&artifact.digest.to_string()));
    let state = state.map_or("no quorum", ComparisonAnswer::name);
    let _ = writeln!(text, "  {state}; {threshold} must agree. A comparison builds nothing, so it does not verify the file.");
    // Operators with the same answer and the same findings share one entry.
    let mut groups: Vec<(ComparisonAnswer, String, Vec<String>)> = Vec::new();
    for vote in votes {
        let mut details = String::new();
        let own = file.comparisons.iter().filter(|one| one.operator() == vote.operator).map(VerifiedComparison::findings);
        if let Some(findings) = own.max_by_key(|findings| ComparisonAnswer::of(findings)) {
            add_findings(&mut details, findings, &artifact.slot.package);
        }
        match groups.iter_mut().find(|(answer, known, _)| *answer == vote.answer && *known == details) {
            Some((_, _, names)) => names.push(plain(&vote.name)),
            None => groups.push((vote.answer, details, vec![plain(&vote.name)])),
        }
    }
    for (answer, details, names) in groups {
        let tone = if answer == ComparisonAnswer::Flagged { Tone::Bad } else { Tone::Unsure };
        let _ = writeln!(text, "  {}", paint.tone(tone, &format!("{}: {}", names.join(", "), answer.name())));
        text.push_str(&details);
    }
    text
}

fn add_findings(text: &mut String, findings: &ComparisonFindings, package: &Purl) {
    let ComparisonFindings { account, files, source, .. } = findings;
    if let Some(commit) = source.as_ref().and_then(|source| source.commit.as_ref()) {
        line(text, "  commit", &plain(commit));
    }
    if account.conclusion.accuses() {
        line(text, "  finding", &plain(&account.headline(package.version().unwrap_or_default())));
    }
    for (status, list) in [("unexplained", &files.unexplained), ("unchecked", &files.unchecked)] {
        let paths: Vec<_> = list.paths.iter().take(PATHS_SHOWN_MAX).map(|path| plain(path)).collect();
        if !list.is_empty() {
            line(text, "  files", &format!("{} {status}, such as {}", list.count, paths.join(", ")));
        }
    }
    for signal in account.track_record.iter().flat_map(|record| record.clauses_about(package)) {
        line(text, "  signal", &plain(&signal));
    }
}
