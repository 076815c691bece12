//! Outside results: accepts what rebuilders of the policy have signed, whoever brings it, and lists what the log has.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use quorate_proto::outside::{Agreement, OutsideResult};
use quorate_proto::{Digest, FileName, RebuilderKey};
use quorate_tally::OutsideResults;
use serde::{Deserialize, Serialize};

use super::lists::limited;
use super::logged::{Logged, log, refuse};
use crate::ingest::door::{Refused, TOO_MANY, UNHEARD};
use crate::serve::site::{ApiError, App, Parsed};

/// Number of outside results in an answer: by default, and at most.
const LISTED_DEFAULT: usize = 1_000;
const LISTED_MAX: usize = 10_000;

/// Largest number of outside results of one rebuilder. A rebuilderd of Debian has signed more than 200,000 for one architecture. Each
/// takes about 500 bytes of memory for good.
const OF_A_REBUILDER_MAX: usize = 524_288;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    rebuilder: Option<RebuilderKey>,
    limit: Option<usize>,
    before: Option<u64>,
}

#[derive(Serialize)]
pub(super) struct List {
    results: Vec<Row>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    log_index: u64,
    id: Digest,
    rebuilder: RebuilderKey,
    file: FileName,
    digest: Digest,
    agreement: Agreement,
}

/// Logs an outside result, unless the log has one of this rebuilder about this file. The rebuilder's signature is all that it needs.
pub(super) async fn accept(app: &App, bytes: &[u8]) -> Result<Json<Logged>, ApiError> {
    let refuse = |name, detail| refuse(app, &Refused { name, detail });
    let result = OutsideResult::verify(bytes).map_err(|error| refuse(error.name(), error.to_string()))?;
    let key = result.rebuilder();
    if app.policy.rebuilder(key).is_none() {
        return Err(refuse(UNHEARD, format!("the policy lists no rebuilder with the key {key}")));
    }
    let (known, count) = {
        let known = app.store().outside();
        (known.leaf_of(&result).and_then(|leaf| Some((leaf, known.at(leaf)?.id()))), known.count_of(key))
    };
    match known {
        Some((log_index, digest)) => Ok(Json(Logged { outcome: "duplicate", digest, log_index })),
        None if count >= OF_A_REBUILDER_MAX => {
            Err(refuse(TOO_MANY, format!("the log has {OF_A_REBUILDER_MAX} results of this rebuilder already")))
        }
        None => log(app, result.id(), bytes).await,
    }
}

/// Lists outside results, the newest first.
pub(super) async fn list(State(app): State<App>, query: Parsed<ListQuery>) -> Result<Json<List>, ApiError> {
    let Query(ListQuery { rebuilder, limit, before }) = query?;
    let limit = limited(limit, LISTED_DEFAULT, LISTED_MAX)?;
    let end = before.unwrap_or(u64::MAX).min(app.store().log().published().head.size);
    let answer = app.read(move |store| Ok(List::of(&store.outside(), rebuilder, end, limit)));
    answer.await.map(Json)
}

impl List {
    fn of(known: &OutsideResults, rebuilder: Option<RebuilderKey>, end: u64, limit: usize) -> Self {
        let is_meant = |one: &OutsideResult| rebuilder.is_none_or(|key| *one.rebuilder() == key);
        let mut listed = known.all().rev().filter(|(leaf, one)| *leaf < end && is_meant(one));
        let results: Vec<_> = listed.by_ref().take(limit).map(Row::of).collect();
        let next = listed.next().and(results.last()).map(|row| row.log_index);
        Self { results, next }
    }
}

impl Row {
    fn of((log_index, one): (u64, &Arc<OutsideResult>)) -> Self {
        let (rebuilder, file) = (*one.rebuilder(), one.file().clone());
        Self { log_index, id: one.id(), rebuilder, file, digest: one.digest(), agreement: one.agreement() }
    }
}
