//! Reads everything that the page of one artifact shows.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_normalize::Comparison;
use quorate_proto::account::{Account, Report};
use quorate_proto::result::Outcome;
use quorate_proto::track_record::TrackRecord;
use quorate_proto::{ArtifactId, Digest};
use quorate_tally::Verdict;

use crate::store::{SlotResults, Store, StoreError, VerdictView, provenance_in};
use crate::verdicts::built_with::BuiltWith;

/// The maximum number of votes whose recipes are read.
const RECIPES_MAX: usize = 8;

/// The data of the page of one artifact.
pub(super) struct ArtifactData {
    pub(super) artifact: ArtifactId,
    pub(super) view: Option<VerdictView>,
    pub(super) found: SlotResults,
    /// Stored reports of differences, by digest.
    pub(super) reports: BTreeMap<Digest, Comparison>,
    /// The account behind the verdict, with its report if that is stored.
    pub(super) account: Option<(Account, Option<Report>)>,
    /// The steps of each recipe, with the operators that have followed it.
    pub(super) recipes: BTreeMap<Vec<String>, Vec<String>>,
    /// What was built with the release, if the file is flagged.
    pub(super) builds: Option<BuiltWith>,
    pub(super) checkpoint: String,
}

impl ArtifactData {
    pub(super) fn load(store: &Store, artifact: ArtifactId) -> Result<Self, StoreError> {
        let published = store.log().published();
        let view = store.verdict(&artifact)?;
        let found = store.results(&artifact.slot, published.head.size)?;
        let mut reports = BTreeMap::new();
        for (_, _, statement) in &found.results {
            let Outcome::Different { differences, .. } = &statement.result().outcome else { continue };
            let Some(digest) = differences.report else { continue };
            // The digest comes from a node, so the file may be missing or not a report. The page is complete without it.
            if let Ok(Some(bytes)) = store.blob(&digest)
                && let Ok(report) = serde_json::from_slice(&bytes)
            {
                reports.insert(digest, report);
            }
        }
        let checkpoint = String::from_utf8_lossy(&store.log().shown().note).into_owned();
        let account = view.as_ref().and_then(|view| account(store, &view.verdict, &found));
        let builds = view.as_ref().map_or(Ok(None), |view| BuiltWith::of_verdict(store, &view.verdict))?;
        let recipes = view.as_ref().map_or_default(|view| recipes(store, &view.verdict, &found));
        Ok(Self { artifact, view, found, reports, account, recipes, builds, checkpoint })
    }

    /// The track record of the result that the verdict's headline comes from.
    pub(super) fn track_record(&self) -> Option<&TrackRecord> {
        let finding = self.view.as_ref()?.verdict.finding.as_ref()?;
        let (_, _, statement) = self.found.results.iter().find(|(_, _, one)| one.digest() == finding.result)?;
        statement.result().account.as_ref()?.track_record.as_ref()
    }
}

/// Reads the recipes of the votes. A result names its provenance by digest, so its signature covers the recipe.
fn recipes(store: &Store, verdict: &Verdict, found: &SlotResults) -> BTreeMap<Vec<String>, Vec<String>> {
    let mut operators: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for vote in verdict.votes.iter().take(RECIPES_MAX) {
        let mut results = found.results.iter().filter(|(_, _, one)| vote.results.contains(&one.digest()));
        let provenance = results.find_map(|(_, _, one)| provenance_in(&store.blob(&one.result().provenance?).ok()??));
        if let Some(steps) = provenance.map(|provenance| provenance.build_definition.recipe_steps()).filter(|steps| !steps.is_empty()) {
            operators.entry(steps).or_default().push(vote.name.clone());
        }
    }
    operators
}

/// Finds the account of a verdict's finding. Of the reports with this conclusion it takes the stored one that most votes name, so that
/// one operator can neither hide nor rewrite the lines.
fn account(store: &Store, verdict: &Verdict, found: &SlotResults) -> Option<(Account, Option<Report>)> {
    let of = |result: &Digest| found.results.iter().find(|(_, _, one)| one.digest() == *result)?.2.result().account.as_deref();
    let account = of(&verdict.finding.as_ref()?.result)?;
    let named = verdict.votes.iter().filter_map(|vote| vote.results.iter().filter_map(of).find(|one| one.conclusion == account.conclusion));
    let named: Vec<_> = named.collect();
    let mut ranked = named.clone();
    ranked.sort_by_cached_key(|one| Reverse(named.iter().filter(|other| other.report == one.report).count()));
    let stored =
        ranked.into_iter().find_map(|one| Some((one.clone(), Some(serde_json::from_slice(&store.blob(&one.report?).ok()??).ok()?))));
    stored.or_else(|| Some((account.clone(), None)))
}
