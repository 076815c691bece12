//! Reads OSV's whole records, because the batch API returns only their IDs.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::{ANSWER_BYTES_MAX, MALWARE_PREFIX, Osv, OsvError};
use crate::address::with_parts;
use crate::cache::Currency;

const RECORDS_AT_ONCE: usize = 16;
/// The weakness "Embedded Malicious Code", with which GitHub's advisories mark malware.
const MALICIOUS_CODE: &str = "CWE-506";
/// The category with which Rust's advisories mark malware.
const MALICIOUS_CATEGORY: &str = "malicious";

/// The records that are about malicious code, by their IDs.
#[derive(Default)]
pub(super) struct Malicious {
    pub(super) records: BTreeMap<String, Value>,
    /// Why some records were not read.
    pub(super) error: Option<OsvError>,
}

impl Osv {
    /// Reads the records with these IDs, and keeps those about malicious code. `late` makes the error for a missed `deadline`.
    pub(super) async fn malicious_among(&self, ids: BTreeSet<String>, deadline: Instant, late: impl Fn() -> OsvError) -> Malicious {
        let read = |id: String| async move { (timeout_at(deadline, self.record(&id)).await, id) };
        let mut answers = stream::iter(ids).map(read).buffer_unordered(RECORDS_AT_ONCE);
        let mut found = Malicious::default();
        while let Some((answer, id)) = answers.next().await {
            match answer.unwrap_or_else(|_| Err(late())) {
                Ok(record) => found.records.extend(is_malicious(&record).then_some((id, record))),
                Err(error) => found.error = found.error.or(Some(error)),
            }
        }
        found
    }

    async fn record(&self, id: &str) -> Result<Value, OsvError> {
        let body =
            self.http.bytes(&with_parts(&self.base, &["v1", "vulns", id]), "application/json", Currency::Now, ANSWER_BYTES_MAX).await?;
        serde_json::from_slice(&body.bytes)
            .ok()
            .filter(|record: &Value| record["id"].is_string())
            .ok_or(OsvError::Unusable("it is not a record"))
    }
}

fn is_malicious(record: &Value) -> bool {
    let has = |list: &Value, wanted: &str| texts(list).any(|text| text == wanted);
    let affected = record["affected"].as_array().into_iter().flatten();
    let is_marked = texts(&record["aliases"]).chain(record["id"].as_str()).any(|id| id.starts_with(MALWARE_PREFIX))
        || has(&record["database_specific"]["cwe_ids"], MALICIOUS_CODE)
        || affected.chain([record]).any(|part| has(&part["database_specific"]["categories"], MALICIOUS_CATEGORY));
    is_marked && record["withdrawn"].is_null()
}

fn texts(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}
