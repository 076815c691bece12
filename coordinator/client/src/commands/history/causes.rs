//! Asks a coordinator which log entries may have changed the verdict on an artifact: results about its slot, and declarations.
//!
//! Nothing here is verified, because the answer only says where to look.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _};
use quorate_proto::bundle::BUNDLE_BYTES_MAX;
use quorate_proto::declaration::Declaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::result::{RESULT_ENVELOPE_BYTES_MAX, RebuildResult};
use quorate_proto::statement::Statement;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest};
use quorate_verify::server::{QUESTIONS_AT_ONCE, Server, ServerError};
use serde::Deserialize;

use crate::log::declarations::LoggedDeclaration;

#[derive(Default, Deserialize)]
struct ResultList {
    affected: Vec<ResultRow>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ResultRow {
    result: Digest,
    log_index: u64,
}

/// A result about the artifact's slot.
struct SlotResult {
    digest: Digest,
    /// The published file that it is about.
    file: Digest,
    result: RebuildResult,
}

/// The indices of the entries. `declared` are all declarations in the log, oldest first.
pub(super) async fn of(server: &Server, artifact: &ArtifactId, declared: &[LoggedDeclaration]) -> anyhow::Result<BTreeSet<u64>> {
    let Some(answer) = server.results(artifact).await? else { return Ok(BTreeSet::new()) };
    let results: Vec<SlotResult> = answer.results.into_iter().filter_map(|item| SlotResult::read(&FeedItem::from(item).envelope)).collect();
    let indices = futures::stream::iter(&results).map(|one| index_of(server, one)).buffered(QUESTIONS_AT_ONCE);
    let mut causes: BTreeSet<u64> = indices.try_filter_map(async |index| Ok(index)).try_collect().await?;
    let mut concerned = BTreeSet::new();
    for LoggedDeclaration { log_index, declared } in declared {
        // A retraction stands behind what it takes back.
        if concerns(declared.declaration(), artifact, &results, &concerned) {
            causes.insert(*log_index);
            concerned.insert(declared.digest());
        }
    }
    Ok(causes)
}

impl SlotResult {
    fn read(envelope: &[u8]) -> Option<Self> {
        let parsed = Envelope::parse(envelope, RESULT_ENVELOPE_BYTES_MAX).ok()?;
        let Statement { subject, predicate: result, .. } = Statement::<RebuildResult>::parse(parsed.payload()).ok()?;
        Some(Self { digest: Digest::of(envelope), file: subject.first()?.digest.sha256, result })
    }
}

/// The place of a result in the log. File, node and time leave one row, however often others have used the file.
async fn index_of(server: &Server, SlotResult { digest, file, result }: &SlotResult) -> Result<Option<u64>, ServerError> {
    let time = result.finished_at.to_string();
    let mut url = server.url(&["api", "v1", "affected"]);
    let [file, node] = [file.to_string(), result.feed.node.to_string()];
    url.query_pairs_mut().extend_pairs([("digest", &file), ("node", &node), ("since", &time), ("until", &time)]);
    let list: ResultList = server.json(url, BUNDLE_BYTES_MAX).await?.unwrap_or_default();
    Ok(list.affected.into_iter().find(|row| row.result == *digest).map(|row| row.log_index))
}

/// Whether a declaration may change the verdict. `earlier` are the declarations that may, too.
fn concerns(declaration: &Declaration, artifact: &ArtifactId, results: &[SlotResult], earlier: &BTreeSet<Digest>) -> bool {
    match declaration {
        Declaration::Advisory(advisory) => advisory.names(artifact),
        Declaration::Vouch(vouch) => vouch.digest == artifact.digest,
        Declaration::PackageVouch(vouch) => vouch.names(&artifact.slot.package),
        Declaration::Revocation(revocation) => {
            results.iter().any(|SlotResult { result, .. }| revocation.covers(result.operator, result.feed.node, result.feed.sequence))
        }
        Declaration::Retraction(retraction) => {
            earlier.contains(&retraction.statement) || results.iter().any(|one| one.digest == retraction.statement)
        }
    }
}
