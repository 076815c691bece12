//! Flags: warnings beside the state of a verdict. They need no quorum: the evidence of one operator is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_proto::entry::VerifiedCommitment;
use quorate_proto::result::Source;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest};

use crate::assessor::ResultView;
use crate::ballot::{Ballot, Vote};
use crate::grading::counted;
use crate::in_force::InForce;
use crate::selection::Selection;
use crate::verdict::Flag;
use crate::version::TallyVersion;

/// Computes the flags that follow from the results about `artifact`.
pub(crate) fn flags(engine: TallyVersion, artifact: &ArtifactId, selection: &Selection<'_>, votes: &[Vote]) -> BTreeSet<Flag> {
    let mut flags = BTreeSet::new();
    if votes.iter().any(|vote| vote.ballot == Ballot::Equivocated) {
        flags.insert(Flag::Equivocation);
    }
    if selection.all().any(|statement| statement.artifact().digest != artifact.digest) {
        flags.insert(Flag::RegistrySplit);
    }
    if selection.nodes().any(has_seen_several) {
        flags.insert(Flag::Mutated);
    }
    if is_source_split(selection.all().filter(|statement| statement.artifact().digest == artifact.digest)) {
        flags.insert(Flag::SourceSplit);
    }
    let latest = votes.iter().flat_map(|vote| selection.latest(&vote.operator, artifact.digest));
    for result in latest.map(ResultView::from) {
        let Some(account) = engine.account(result) else { continue };
        flags.extend(is_off_branch(engine, result).then_some(Flag::OffBranch));
        let flagged = account.attested.as_ref().filter(|attested| attested.is_flagged());
        flags.extend(flagged.map(|attested| if attested.contradicted { Flag::ProvenanceContradicted } else { Flag::ProvenanceDropped }));
    }
    flags
}

/// Whether a result raises [`Flag::OffBranch`]. A track record has this as a departure, which takes a quorum and raises no alert.
pub(crate) fn is_off_branch(engine: TallyVersion, result: ResultView<'_>) -> bool {
    engine.account(result).is_some_and(|account| account.off_branch) && engine.track_record(result).is_none()
}

/// Selects the commitments that no result claims to open. Whether such a claim is true is checked elsewhere.
pub(crate) fn open<'c>(
    in_force: &'c InForce<'_>,
    selection: &Selection<'_>,
    commitments: &'c [Arc<VerifiedCommitment>],
) -> impl Iterator<Item = &'c VerifiedCommitment> {
    let reveals = |statement: &VerifiedStatement| Some((statement.node(), statement.result().reveals.as_ref()?.sequence));
    let is_v7 = in_force.engine >= TallyVersion::V7;
    let results = || selection.all().chain(selection.excluded().filter(|_| is_v7));
    let revealed: BTreeSet<_> = if commitments.is_empty() { BTreeSet::new() } else { results().filter_map(reveals).collect() };
    counted(in_force, commitments)
        .filter(move |entry| !revealed.contains(&(entry.node(), entry.position().sequence)))
        // The operator has stopped a revoked node, so it cannot reveal any more.
        .filter(move |entry| !(is_v7 && in_force.is_node_revoked(entry.operator(), entry.node())))
}

/// Whether one node has seen two files in the slot. Then the registry has changed the file, not only shown different files to
/// different operators.
fn has_seen_several<'s>(mut results: impl Iterator<Item = &'s VerifiedStatement>) -> bool {
    let first = results.next().map(|statement| statement.artifact().digest);
    results.any(|statement| Some(statement.artifact().digest) != first)
}

/// Whether one name of a source, such as a tag, gave two contents.
fn is_source_split<'s>(statements: impl Iterator<Item = &'s VerifiedStatement>) -> bool {
    let mut seen: BTreeMap<_, (&Option<String>, Option<Digest>)> = BTreeMap::new();
    statements.filter_map(|statement| statement.result().source.as_ref()).filter(|source| is_named(source)).any(|source| {
        let content = (&source.commit, source.digest);
        *seen.entry((source.kind, &source.uri, &source.reference)).or_insert(content) != content
    })
}

/// Whether a source was found by a name. Without one the node chose a matching commit, and two operators may choose different ones.
fn is_named(source: &Source) -> bool {
    source.reference.is_some() || source.digest.is_some()
}
