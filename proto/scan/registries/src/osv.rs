//! Asks the batch API of OSV, the Open Source Vulnerabilities database, for malware records.
//!
//! Answers are never cached, because a record often appears hours after a release. See "Known malware" in `docs/reference/scan.md`.

mod record;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Purl;
use reqwest::StatusCode;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use url::Url;

use crate::address::{self, with_parts};
use crate::{Http, RegistryError};

/// The environment variable that names another OSV server, or `off`.
const VARIABLE: &str = "QUORATE_OSV";
const PUBLIC_SERVER: &str = "https://api.osv.dev";
/// The time limit for all requests about one project, or about the inputs of one build.
pub const TIME_LIMIT: Duration = Duration::from_secs(15);
/// The most queries that OSV accepts in one request.
const QUERIES_MAX: usize = 1000;
const REQUESTS_AT_ONCE: usize = 4;
/// The most pages that are read for one query. A page has about 1,000 records.
const PAGES_MAX: usize = 20;
const ANSWER_BYTES_MAX: u64 = 16 << 20;
/// The pauses before the second and the third attempt, after a rate limit or a server error.
const PAUSES: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(2)];
/// A record whose ID starts with this prefix is about malware. Any other record must be read to tell.
const MALWARE_PREFIX: &str = "MAL-";

/// The IDs of the malware records of each release that has any.
pub type Records = BTreeMap<Purl, BTreeSet<String>>;

/// The result of asking OSV.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Answer {
    /// The records that were found. They count even if another request failed.
    pub records: Records,
    /// The whole malware records of the packages that were asked about without a version. The caller compares their ranges.
    pub of_packages: Vec<(Purl, String, serde_json::Value)>,
    /// Why some releases were not checked. `None` if all were.
    pub error: Option<OsvError>,
}

/// Why OSV gave no usable answer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OsvError {
    /// A request failed.
    #[error(transparent)]
    Request(#[from] RegistryError),
    /// The time limit was reached.
    #[error("no answer within {} seconds", .0.as_secs())]
    TimedOut(Duration),
    /// The answer does not follow the API's documentation.
    #[error("the answer is not usable: {0}")]
    Unusable(&'static str),
}

/// The environment names an OSV server that is no URL.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("{VARIABLE} must be an http or https URL, or `off`")]
#[non_exhaustive]
pub struct InvalidServer;

/// Returns the server that this machine asks, if any. Without direct access to git hosts, it asks only one that the user has named.
pub fn configured_server(reaches_public_hosts: bool) -> Result<Option<Url>, InvalidServer> {
    let setting = std::env::var_os(VARIABLE).unwrap_or_default().to_string_lossy().into_owned();
    server(&setting, reaches_public_hosts).map(|server| address::parse(server, VARIABLE).map_err(|_| InvalidServer)).transpose()
}

fn server(setting: &str, reaches_public_hosts: bool) -> Option<&str> {
    match setting.trim() {
        "" => reaches_public_hosts.then_some(PUBLIC_SERVER),
        named => Some(named).filter(|named| !named.eq_ignore_ascii_case("off")),
    }
}

/// A client for one OSV server.
#[derive(Clone, Debug)]
pub struct Osv {
    http: Http,
    base: Url,
}

#[derive(Serialize)]
struct Request<'a> {
    queries: &'a [Query],
}

#[derive(Clone, Serialize)]
struct Query {
    #[serde(skip)]
    release: Purl,
    package: Package,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    page_token: String,
}

#[derive(Clone, Serialize)]
struct Package {
    ecosystem: &'static str,
    name: String,
}

#[derive(Deserialize)]
struct Response {
    results: Vec<Page>,
}

/// The answer to one query. OSV leaves out empty members.
#[derive(Deserialize)]
struct Page {
    vulns: Option<Vec<Record>>,
    next_page_token: Option<String>,
}

#[derive(Deserialize)]
struct Record {
    id: String,
}

impl Osv {
    /// Creates a client for the server at `base`, which is its URL without `/v1/querybatch`.
    pub fn new(http: Http, base: &Url) -> Self {
        Self { http, base: base.clone() }
    }

    /// Returns whether OSV has a name for the release.
    pub fn can_name(release: &Purl) -> bool {
        Query::of(release).is_some_and(|query| query.version.is_some())
    }

    /// Sends the ecosystem, name and version of each release to the server, and returns their malware records.
    pub async fn malware(&self, releases: &[Purl], time_limit: Duration) -> Answer {
        let deadline = Instant::now() + time_limit;
        let Answer { records: listed, error, .. } = self.all_records(releases, deadline, time_limit).await;
        let is_settled = |release: &Purl, id: &str| release.version().is_some() && id.starts_with(MALWARE_PREFIX);
        let unsettled = listed.iter().flat_map(|(release, ids)| ids.iter().filter(|id| !is_settled(release, id))).cloned().collect();
        let malicious = self.malicious_among(unsettled, deadline, || OsvError::TimedOut(time_limit)).await;
        let mut answer = Answer { error: error.or(malicious.error), ..Answer::default() };
        for (release, id) in listed.iter().flat_map(|(release, ids)| ids.iter().map(move |id| (release, id))) {
            let record = malicious.records.get(id);
            if release.version().is_none() {
                answer.of_packages.extend(record.map(|record| (release.clone(), id.clone(), record.clone())));
            } else if record.is_some() || is_settled(release, id) {
                answer.records.entry(release.clone()).or_default().insert(id.clone());
            }
        }
        answer
    }

    /// Returns the IDs of all records about each release, including vulnerabilities.
    async fn all_records(&self, releases: &[Purl], deadline: Instant, time_limit: Duration) -> Answer {
        let queries: Vec<_> = releases.iter().filter_map(Query::of).collect();
        let permits = Arc::new(Semaphore::new(REQUESTS_AT_ONCE));
        let mut batches = JoinSet::new();
        for batch in queries.chunks(QUERIES_MAX).map(<[Query]>::to_vec) {
            let client = self.clone();
            let permits = Arc::clone(&permits);
            batches.spawn(async move {
                let _permit = permits.acquire().await;
                let mut records = Records::new();
                let ended = timeout_at(deadline, client.read_pages(batch, &mut records)).await;
                Answer { records, error: ended.unwrap_or(Err(OsvError::TimedOut(time_limit))).err(), ..Answer::default() }
            });
        }
        let mut all = Answer::default();
        for Answer { records, error, .. } in batches.join_all().await {
            all.records.extend(records);
            all.error = all.error.or(error);
        }
        all
    }

    /// Asks for all pages of `queries`. Each further request repeats only the queries that have another page.
    async fn read_pages(&self, mut queries: Vec<Query>, records: &mut Records) -> Result<(), OsvError> {
        for _ in 0..PAGES_MAX {
            let pages = self.send(&queries).await?;
            // Results are matched with queries by their position alone.
            if pages.len() != queries.len() {
                return Err(OsvError::Unusable("it does not have one result for each query"));
            }
            let mut unfinished = Vec::new();
            for (query, page) in queries.into_iter().zip(pages) {
                for record in page.vulns.into_iter().flatten() {
                    records.entry(query.release.clone()).or_default().insert(record.id);
                }
                let token = page.next_page_token.filter(|token| !token.is_empty());
                unfinished.extend(token.map(|page_token| Query { page_token, ..query }));
            }
            if unfinished.is_empty() {
                return Ok(());
            }
            queries = unfinished;
        }
        Err(OsvError::Unusable("it has too many pages"))
    }

    async fn send(&self, queries: &[Query]) -> Result<Vec<Page>, OsvError> {
        let body = bytes::Bytes::from(serde_json::to_vec(&Request { queries }).expect("a query has only strings"));
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        let endpoint = with_parts(&self.base, &["v1", "querybatch"]);
        let mut pauses = PAUSES.into_iter();
        loop {
            let (status, answer) = self.http.ask(&endpoint, headers.clone(), body.clone(), ANSWER_BYTES_MAX).await?;
            if status == StatusCode::OK {
                let response = serde_json::from_slice::<Response>(&answer).ok();
                return response.map(|response| response.results).ok_or(OsvError::Unusable("it is not a list of results"));
            }
            match pauses.next().filter(|_| status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error()) {
                Some(pause) => sleep(pause).await,
                None => return Err(RegistryError::Status { url: Box::new(endpoint), status: status.as_u16() }.into()),
            }
        }
    }
}

impl Query {
    fn of(release: &Purl) -> Option<Self> {
        let (ecosystem, name) = release.to_osv()?;
        let version = release.osv_version().map(str::to_owned);
        Some(Self { release: release.clone(), package: Package { ecosystem, name }, version, page_token: String::new() })
    }
}
