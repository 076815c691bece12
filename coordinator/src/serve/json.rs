//! JSON shapes of the API. The HTTP and gRPC handlers use them.

use bytes::Bytes;
use quorate_proto::bundle::{BUNDLE_BYTES_MAX, BUNDLE_FORMAT, Bundle, BundledItem};
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{ArtifactId, Digest, Purl, Timestamp};
use quorate_tally::Verdict;
use serde::Serialize;

use crate::serve::site::ApiError;
use crate::store::{SlotResults, Store, StoreError, VerdictView};
use crate::verdicts::row::ArtifactRow;

#[derive(Serialize)]
pub(super) struct Artifacts {
    pub artifacts: Vec<ArtifactRow>,
}

#[derive(Serialize)]
pub(super) struct Package {
    pub purl: Purl,
    pub truncated: bool,
    pub artifacts: Vec<ArtifactRow>,
}

#[derive(Serialize)]
pub(super) struct VerdictList {
    pub verdicts: Vec<ArtifactRow>,
    pub truncated: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OneVerdict<'a> {
    pub artifact: &'a ArtifactId,
    pub state: &'static str,
    pub flags: Vec<&'static str>,
    pub reason: String,
    pub log_index: u64,
    pub log_size: u64,
    pub time_verified: Timestamp,
    pub verdict: &'a Verdict,
    pub envelope: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SlotAnswer {
    pub artifact: ArtifactId,
    pub log_size: u64,
    pub results: Vec<BundledItem>,
    pub commitments: Vec<BundledItem>,
    pub checks: Vec<BundledItem>,
    pub declarations: Vec<String>,
    pub equivocations: Vec<[BundledItem; 2]>,
}

/// Renders the body of `…/verdict`.
pub(super) fn render_verdict(view: &VerdictView) -> Vec<u8> {
    let verdict = &view.verdict;
    let body = OneVerdict {
        artifact: &verdict.artifact,
        state: verdict.state.name(),
        flags: verdict.flags.iter().map(|flag| flag.name()).collect(),
        reason: verdict.reason(),
        log_index: view.log_index,
        log_size: view.log_size,
        time_verified: view.time,
        verdict,
        envelope: std::str::from_utf8(&view.envelope).expect("a canonical envelope is JSON text"),
    };
    serde_json::to_vec(&body).expect("verdicts hold nothing that JSON cannot say")
}

/// Writes a verified item as JSON text. Only canonical envelopes pass verification, and those are text.
pub(super) fn as_text(item: &FeedItem) -> BundledItem {
    BundledItem::try_from(item).expect("a canonical envelope is JSON text")
}

/// Returns a verified envelope as text, byte for byte.
pub(super) fn envelope_text(envelope: &[u8]) -> String {
    String::from_utf8(envelope.to_vec()).expect("a canonical envelope is JSON text")
}

impl SlotAnswer {
    pub(super) fn of(artifact: ArtifactId, found: &SlotResults) -> Self {
        Self {
            artifact,
            log_size: found.log_size,
            results: found.results.iter().map(|(_, item, _)| as_text(item)).collect(),
            commitments: found.commitments.iter().map(as_text).collect(),
            checks: found.checks.iter().map(as_text).collect(),
            declarations: found.declared().map(envelope_text).collect(),
            equivocations: found.equivocations.iter().map(|proof| proof.items().each_ref().map(as_text)).collect(),
        }
    }
}

/// Renders the body of `…/results`: all evidence about an artifact's slot.
pub(super) fn results(store: &Store, artifact: &ArtifactId) -> Result<Vec<u8>, StoreError> {
    let found = store.results(&artifact.slot, store.log().published().head.size)?;
    let named = || Ok(store.verdict(artifact)?.map_or_default(|view| view.verdict.rests_on()));
    fitted(SlotAnswer::of(artifact.clone(), &found), |all| [&mut all.commitments, &mut all.checks], named, BUNDLE_BYTES_MAX)
}

/// Renders the bundle of an artifact, if it has a verdict.
pub(super) fn bundle(store: &Store, artifact: &ArtifactId) -> Result<Option<Vec<u8>>, StoreError> {
    let Some(view) = store.verdict(artifact)? else { return Ok(None) };
    let found = store.results(&artifact.slot, view.log_size)?;
    let SlotAnswer { artifact, results, commitments, checks, declarations, equivocations, .. } = SlotAnswer::of(artifact.clone(), &found);
    // Until enough witnesses have cosigned the entry there is no proof, and the bundle has an empty one.
    let proof =
        store.proof_with(view.log_index, &before_a_join(store, &view, &found)?)?.map_or_else(String::new, |proof| proof.to_string());
    let verdict = String::from_utf8(view.envelope).expect("a canonical envelope is JSON text");
    let format = BUNDLE_FORMAT.to_owned();
    let bundle = Bundle { format, artifact, verdict, proof, results, commitments, checks, declarations, equivocations };
    fitted(bundle, |all| [&mut all.commitments, &mut all.checks], || Ok(view.verdict.rests_on()), BUNDLE_BYTES_MAX).map(Some)
}

/// The leaves of the results that a reader's policy may place before a join. Those that the verdict names are first.
fn before_a_join(store: &Store, view: &VerdictView, found: &SlotResults) -> Result<Vec<u64>, StoreError> {
    let (last_policy, named) = (store.last_policy_leaf()?, view.verdict.rests_on());
    let is_early = |leaf: u64, result: &VerifiedStatement| leaf < last_policy && result.artifact().digest == view.verdict.artifact.digest;
    let mut early: Vec<_> = found.results.iter().filter(|(leaf, _, result)| is_early(*leaf, result)).collect();
    early.sort_by_key(|(_, _, result)| !named.contains(&result.digest()));
    Ok(early.into_iter().map(|(leaf, ..)| *leaf).collect())
}

/// Renders an answer within `limit` bytes, if that is possible. A longer one loses the commitments and checks that the verdict
/// does not name, because no grade depends on them. The rest may still exceed the limit.
fn fitted<A: Serialize>(
    mut all: A,
    graded_by: impl FnOnce(&mut A) -> [&mut Vec<BundledItem>; 2],
    named: impl FnOnce() -> Result<Vec<Digest>, StoreError>,
    limit: usize,
) -> Result<Vec<u8>, StoreError> {
    let bytes = |all: &A| serde_json::to_vec(all).expect("an answer holds nothing that JSON cannot say");
    let whole = bytes(&all);
    if whole.len() <= limit {
        return Ok(whole);
    }
    let named = named()?;
    for items in graded_by(&mut all) {
        items.retain(|item| named.contains(&Digest::of(item.envelope.as_bytes())));
    }
    Ok(bytes(&all))
}

/// Refuses an answer that is larger than clients accept.
pub(super) fn readable(json: Vec<u8>) -> Result<Bytes, ApiError> {
    if json.len() <= BUNDLE_BYTES_MAX { Ok(json.into()) } else { Err(ApiError::too_large()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_answer_keeps_only_the_checks_and_commitments_that_the_verdict_names() {
        let item = |n: usize| BundledItem { certificate: "c".to_owned(), envelope: format!("{n}") };
        let answer = || SlotAnswer {
            artifact: quorate_tests::artifact("click", "8.1.8", b"click"),
            log_size: 9,
            results: (0..3).map(item).collect(),
            commitments: (10..20).map(item).collect(),
            checks: (20..40).map(item).collect(),
            declarations: Vec::new(),
            equivocations: Vec::new(),
        };
        let named = [13, 21, 22].map(|n| Digest::of(format!("{n}").as_bytes())).to_vec();
        let within = |limit| {
            let json = fitted(answer(), |all| [&mut all.commitments, &mut all.checks], || Ok(named.clone()), limit).expect("no store");
            let json: serde_json::Value = serde_json::from_slice(&json).expect("JSON");
            ["results", "commitments", "checks"].map(|kind| json[kind].as_array().map_or(0, Vec::len))
        };
        assert_eq!(within(BUNDLE_BYTES_MAX), [3, 10, 20]);
        assert_eq!(within(1_000), [3, 1, 2]);
        assert!(readable(vec![b' '; BUNDLE_BYTES_MAX]).is_ok());
        assert_eq!(readable(vec![b' '; BUNDLE_BYTES_MAX + 1]).err(), Some(ApiError::too_large()));
    }
}
