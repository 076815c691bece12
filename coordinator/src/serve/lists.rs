//! Routes with lists: the latest verdicts, the artifacts that an incident affects, and the names that such questions may use.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::{Query, State};
use quorate_proto::result::is_commit;
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Purl, Timestamp};
use quorate_tally::Policy;
use serde::{Deserialize, Serialize};

use super::json::VerdictList;
use crate::serve::site::{ApiError, App, Parsed};
use crate::store::rows::{flag_named, state_named};
use crate::store::{Affected, AffectedQuery, AffectedResult, Budget, Reach, Span, Store, VerdictFilter};
use crate::verdicts::advisories::behind;
use crate::verdicts::row::ArtifactRow;

const VERDICTS_DEFAULT: usize = 50;
const VERDICTS_MAX: usize = 500;
const AFFECTED_DEFAULT: usize = 200;
const AFFECTED_MAX: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct VerdictsQuery {
    state: Option<String>,
    flag: Option<String>,
    #[serde(default)]
    attention: bool,
    limit: Option<usize>,
    before: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct AffectedParameters {
    digest: Option<String>,
    purl: Option<String>,
    commit: Option<String>,
    tool: Option<String>,
    registry: Option<String>,
    difference: Option<String>,
    operator: Option<String>,
    node: Option<String>,
    since: Option<String>,
    until: Option<String>,
    published_since: Option<String>,
    published_until: Option<String>,
    #[serde(default)]
    builds: bool,
    limit: Option<usize>,
    before: Option<u64>,
}

#[derive(Serialize)]
pub(super) struct AffectedAnswer {
    truncated: bool,
    affected: Vec<AffectedRow>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AffectedRow {
    artifact: ArtifactId,
    class: &'static str,
    result: Digest,
    provenance: Option<Digest>,
    provenance_held: bool,
    log_index: u64,
    operator: OperatorId,
    operator_name: String,
    node: NodeId,
    finished_at: Timestamp,
    /// The affected file that the build used. Absent if the result matches the query itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    built_with: Option<Digest>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KnownParameters {
    tool: Option<String>,
    purl: Option<String>,
    registry: Option<String>,
    digest: Option<String>,
}

#[derive(Serialize)]
pub(super) struct KnownAnswer {
    known: bool,
    versions: BTreeSet<String>,
    nearest: Vec<String>,
    truncated: bool,
}

pub(super) async fn verdicts(State(app): State<App>, query: Parsed<VerdictsQuery>) -> Result<Json<VerdictList>, ApiError> {
    let Query(query) = query?;
    let filter = query.filter()?;
    let page = app.read(move |store| store.verdicts(&filter)).await?;
    let known = app.store().declarations();
    let verdicts = page.verdicts.iter().map(|view| ArtifactRow::of(view, behind(&view.verdict, &app.policy, &known))).collect();
    Ok(Json(VerdictList { verdicts, truncated: page.truncated, next: page.next }))
}

impl VerdictsQuery {
    fn filter(&self) -> Result<VerdictFilter, ApiError> {
        let unknown = |what: &str, name: &str| ApiError::query(format!("there is no {what} `{name}`"));
        let state = self.state.as_deref().map(|name| state_named(name).ok_or_else(|| unknown("state", name))).transpose()?;
        let flag = self.flag.as_deref().map(|name| flag_named(name).ok_or_else(|| unknown("flag", name))).transpose()?;
        let limit = limited(self.limit, VERDICTS_DEFAULT, VERDICTS_MAX)?;
        Ok(VerdictFilter { state, flag, attention: self.attention, before: self.before, limit })
    }
}

pub(super) async fn affected(State(app): State<App>, query: Parsed<AffectedParameters>) -> Result<Json<AffectedAnswer>, ApiError> {
    let Query(parameters) = query?;
    let query = parameters.query(&app.policy)?;
    query.check().map_err(|error| ApiError::query(error.to_string()))?;
    let policy = std::sync::Arc::clone(&app.policy);
    let answer = app.read_long(move |store| Ok(AffectedAnswer::of(store, &policy, &store.affected(&query)?)));
    answer.await.map(Json)
}

/// Answers whether the index knows a tool, package or registry, and in which versions.
pub(super) async fn known(State(app): State<App>, query: Parsed<KnownParameters>) -> Result<Json<KnownAnswer>, ApiError> {
    let Query(parameters) = query?;
    let package = parsed::<Purl>("purl", parameters.purl.as_deref())?;
    let digits = parameters.digest.map(|digits| digits.to_ascii_lowercase());
    if digits.as_ref().is_some_and(|digits| !(8..=64).contains(&digits.len()) || !digits.bytes().all(|byte| byte.is_ascii_hexdigit())) {
        return Err(ApiError::query("`digest` takes the first 8 to 64 hex digits of a SHA-256"));
    }
    let answer = app.read(move |store| match (&parameters.tool, &package, &parameters.registry, &digits) {
        (None, None, None, Some(digits)) => store.known_digest(digits).map(Some),
        (Some(tool), None, None, None) => store.known_tool(tool, &Budget::default()).map(Some),
        (None, Some(package), None, None) => store.known_package(package, &Budget::default()).map(Some),
        (None, None, Some(registry), None) => store.known_registry(registry, &Budget::default()).map(Some),
        _ => Ok(None),
    });
    let known = answer.await?.ok_or_else(|| ApiError::query("give either `tool`, `purl`, `registry` or `digest`"))?;
    let (known, versions, nearest, truncated) = (known.found, known.versions, known.nearest, known.truncated);
    Ok(Json(KnownAnswer { known, versions, nearest, truncated }))
}

impl AffectedParameters {
    fn query(&self, policy: &Policy) -> Result<AffectedQuery, ApiError> {
        Ok(AffectedQuery {
            digest: parsed("digest", self.digest.as_deref())?,
            purl: parsed("purl", self.purl.as_deref())?,
            commit: self.commit.as_deref().map(commit).transpose()?,
            tool: self.tool.clone(),
            registry: self.registry.clone(),
            difference: self.difference.clone(),
            operator: self.operator.as_deref().map(|text| operator(text, policy)).transpose()?,
            node: parsed("node", self.node.as_deref())?,
            finished: Span { since: parsed("since", self.since.as_deref())?, until: parsed("until", self.until.as_deref())? },
            published: Span {
                since: parsed("publishedSince", self.published_since.as_deref())?,
                until: parsed("publishedUntil", self.published_until.as_deref())?,
            },
            reach: if self.builds { Reach::Builds } else { Reach::Direct },
            before: self.before,
            limit: limited(self.limit, AFFECTED_DEFAULT, AFFECTED_MAX)?,
        })
    }
}

impl AffectedAnswer {
    fn of(store: &Store, policy: &Policy, found: &Affected) -> Self {
        let affected = found.results.iter().map(|result| AffectedRow::of(store, policy, result)).collect();
        Self { truncated: found.truncated, affected, next: found.next }
    }
}

impl AffectedRow {
    fn of(store: &Store, policy: &Policy, found: &AffectedResult) -> Self {
        let result = &found.statement.predicate;
        Self {
            artifact: found.statement.artifact(),
            class: result.outcome.class(),
            result: found.digest,
            provenance: result.provenance,
            provenance_held: result.provenance.is_some_and(|provenance| store.holds_blob(&provenance)),
            log_index: found.leaf,
            operator: result.operator,
            operator_name: policy.name_of(&result.operator),
            node: result.feed.node,
            finished_at: result.finished_at,
            built_with: found.built_with,
        }
    }
}

fn parsed<T: std::str::FromStr<Err: std::fmt::Display>>(name: &str, text: Option<&str>) -> Result<Option<T>, ApiError> {
    text.map(|text| text.parse().map_err(|error| ApiError::query(format!("{name}: {error}")))).transpose()
}

fn commit(text: &str) -> Result<String, ApiError> {
    let text = text.to_ascii_lowercase();
    if is_commit(&text) { Ok(text) } else { Err(ApiError::query("`commit` must have 40 or 64 hex digits")) }
}

fn operator(text: &str, policy: &Policy) -> Result<OperatorId, ApiError> {
    let named = policy.enrolled().iter().find(|operator| policy.name_of(operator) == text).copied();
    let unknown = || ApiError::query("`operator` must be `ed25519:` and 64 hex digits, or a name from the policy");
    named.map_or_else(|| text.parse().map_err(|_| unknown()), Ok)
}

pub(super) fn limited(given: Option<usize>, default: usize, max: usize) -> Result<usize, ApiError> {
    match given.unwrap_or(default) {
        limit if (1..=max).contains(&limit) => Ok(limit),
        limit => Err(ApiError::query(format!("`limit` must be between 1 and {max}, not {limit}"))),
    }
}
