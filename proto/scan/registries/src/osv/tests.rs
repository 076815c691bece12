//! The client against a loopback server that answers as OSV's documentation of `POST /v1/querybatch` says.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;

const PATIENT: Duration = Duration::from_mins(1);

/// The queries of each request.
type Requests = Arc<Mutex<Vec<Vec<Value>>>>;

/// Starts a server that answers the queries of a request with a status and a body.
async fn serve(answer: impl Fn(&[Value]) -> (u16, Value) + Send + Sync + 'static) -> (Osv, Requests) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(&listener);
    let requests = Requests::default();
    let seen = Arc::clone(&requests);
    tokio::spawn(async move {
        loop {
            let mut connection = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while connection.read_line(&mut head).await.unwrap() > 2 {}
            let (status, body) = if let Some(path) = head.strip_prefix("GET /osv/v1/vulns/") {
                whole_record(path.split(' ').next().unwrap())
            } else {
                assert!(head.starts_with("POST /osv/v1/querybatch "), "{head}");
                let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
                let mut body = vec![0; length.parse().unwrap()];
                connection.read_exact(&mut body).await.unwrap();
                let queries = serde_json::from_slice::<Value>(&body).unwrap()["queries"].as_array().unwrap().clone();
                seen.lock().unwrap().push(queries.clone());
                answer(&queries)
            };
            let body = body.to_string();
            let reply = format!("HTTP/1.1 {status} -\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len());
            connection.write_all(reply.as_bytes()).await.unwrap();
        }
    });
    (client, requests)
}

fn whole_record(id: &str) -> (u16, Value) {
    let mut record = match id {
        "GHSA-weakness" => json!({ "database_specific": { "cwe_ids": ["CWE-79", "CWE-506"] } }),
        "GHSA-withdrawn" => json!({ "database_specific": { "cwe_ids": ["CWE-506"] }, "withdrawn": "2026-01-01T00:00:00Z" }),
        "PYSEC-alias" => json!({ "aliases": ["MAL-2026-2"] }),
        "RUSTSEC-category" => json!({ "affected": [{ "database_specific": { "categories": ["malicious"] } }] }),
        "GHSA-missing" => return (404, json!({})),
        _ => json!({ "database_specific": { "cwe_ids": ["CWE-79"] } }),
    };
    record["id"] = id.into();
    (200, record)
}

fn client_of(listener: &TcpListener) -> Osv {
    Osv::new(Http::new().unwrap(), &format!("http://{}/osv/", listener.local_addr().unwrap()).parse().unwrap())
}

/// The package `worm` has a vulnerability on its first page, nothing on its second, and a malware record on its third.
fn database(queries: &[Value]) -> (u16, Value) {
    let record = |id: &str| json!([{ "id": id, "modified": "2026-01-01T00:00:00Z" }]);
    let result = |query: &Value| match (query["package"]["name"].as_str().unwrap(), query["page_token"].as_str()) {
        ("worm", None) => json!({ "vulns": record("GHSA-0000-0000-0000"), "next_page_token": "second" }),
        ("worm", Some("second")) => json!({ "next_page_token": "third" }),
        ("worm", Some("third")) => json!({ "vulns": record("MAL-2026-1") }),
        ("buggy", None) => json!({ "vulns": record("GHSA-1111-1111-1111") }),
        _ => json!({}),
    };
    if queries.len() > 1000 {
        return (400, json!({ "code": 3, "message": "Too many queries." }));
    }
    (200, json!({ "results": queries.iter().map(result).collect::<Vec<_>>() }))
}

fn releases(names: &[&str]) -> Vec<Purl> {
    names.iter().map(|name| format!("pkg:{name}").parse().unwrap()).collect()
}

fn worm() -> Records {
    Records::from([("pkg:npm/worm@1.0.0".parse().unwrap(), BTreeSet::from(["MAL-2026-1".to_owned()]))])
}

#[tokio::test]
async fn releases_are_named_as_osv_names_them() {
    let (osv, requests) = serve(database).await;
    let asked = releases(&["npm/%40team/ui@1.0.0", "pypi/a@2", "cargo/b@3.0.0", "golang/forge.example/c@v4.0.0", "maven/org.example/d@5"]);
    assert!(osv.malware(&asked, PATIENT).await.error.is_none());
    let query =
        |ecosystem: &str, name: &str, version: &str| json!({ "package": { "ecosystem": ecosystem, "name": name }, "version": version });
    let expected = [
        query("npm", "@team/ui", "1.0.0"),
        query("PyPI", "a", "2"),
        query("crates.io", "b", "3.0.0"),
        query("Go", "forge.example/c", "4.0.0"),
        query("Maven", "org.example:d", "5"),
    ];
    assert_eq!(*requests.lock().unwrap(), [expected]);
}

#[tokio::test]
async fn all_batches_and_pages_are_read_and_only_malware_counts() {
    let (osv, requests) = serve(database).await;
    let mut asked: Vec<Purl> = (0..1000).map(|number| format!("pkg:npm/plain@1.0.{number}").parse().unwrap()).collect();
    asked.extend(releases(&["npm/buggy@1.0.0", "npm/worm@1.0.0"]));
    let answer = osv.malware(&asked, PATIENT).await;
    assert!(answer.error.is_none(), "{answer:?}");
    assert_eq!(answer.records, worm());
    let mut sizes: Vec<_> = requests.lock().unwrap().iter().map(Vec::len).collect();
    sizes.sort_unstable();
    assert_eq!(sizes, [1, 1, 2, 1000]);
}

#[tokio::test]
async fn other_records_count_if_they_are_about_malicious_code() {
    let ids = ["GHSA-weakness", "GHSA-withdrawn", "GHSA-bug", "GHSA-missing", "PYSEC-alias", "RUSTSEC-category"];
    let (osv, _) = serve(move |_| (200, json!({ "results": [{ "vulns": ids.map(|id| json!({ "id": id })) }] }))).await;
    let answer = osv.malware(&releases(&["npm/worm@1.0.0"]), PATIENT).await;
    assert_eq!(answer.records.into_values().flatten().collect::<Vec<_>>(), ["GHSA-weakness", "PYSEC-alias", "RUSTSEC-category"]);
    assert!(answer.error.is_some(), "a record that was not read may be about malware");
}

#[tokio::test]
async fn a_rate_limit_is_waited_out() {
    let is_first = AtomicBool::new(true);
    let (osv, _) = serve(move |queries| if is_first.swap(false, Ordering::Relaxed) { (429, json!({})) } else { database(queries) }).await;
    assert_eq!(osv.malware(&releases(&["npm/worm@1.0.0"]), PATIENT).await.records, worm());
}

#[tokio::test]
async fn an_unusable_answer_is_an_error() {
    for (status, body, expected) in [
        (403, json!({ "results": [{}] }), "HTTP status 403"),
        (200, json!({}), "not a list of results"),
        (200, json!({ "results": [{ "vulns": [{}] }] }), "not a list of results"),
        (200, json!({ "results": [] }), "one result for each query"),
    ] {
        let (osv, _) = serve(move |_| (status, body.clone())).await;
        let error = osv.malware(&releases(&["npm/worm@1.0.0"]), PATIENT).await.error.unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_record_counts_although_the_pages_never_end() {
    let (osv, _) = serve(|_| (200, json!({ "results": [{ "vulns": [{ "id": "MAL-2026-1" }], "next_page_token": "again" }] }))).await;
    let answer = osv.malware(&releases(&["npm/worm@1.0.0"]), PATIENT).await;
    assert_eq!(answer.records, worm());
    assert!(answer.error.unwrap().to_string().contains("too many pages"));
}

#[tokio::test]
async fn a_silent_server_reaches_the_time_limit() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let answer = client_of(&listener).malware(&releases(&["npm/worm@1.0.0"]), Duration::from_millis(100)).await;
    assert!(matches!(answer.error, Some(OsvError::TimedOut(_))), "{answer:?}");
}

#[test]
fn without_direct_access_only_a_named_server_is_asked() {
    assert_eq!(server("", true), Some(PUBLIC_SERVER));
    assert_eq!(server("", false), None);
    assert_eq!(server("OFF", true), None);
    assert_eq!(server("http://127.0.0.1:1", false), Some("http://127.0.0.1:1"));
}
