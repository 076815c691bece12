//! How an interactive command copes with a registry that limits requests or fails. The mode is global, so these tests are a program.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate_registries::cache::Currency;
use quorate_registries::{Http, RegistryError, interactive};
use tokio::task::JoinSet;

#[derive(Default)]
struct Counts {
    requests: AtomicUsize,
    running: AtomicUsize,
    most_running: AtomicUsize,
}

/// Starts a registry. `head` returns the status and any further headers for the request with the given number.
fn serve(head: fn(usize) -> &'static str) -> (String, Arc<Counts>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let counts = Arc::new(Counts::default());
    let shared = Arc::clone(&counts);
    std::thread::spawn(move || {
        for mut connection in listener.incoming().flatten() {
            let counts = Arc::clone(&shared);
            std::thread::spawn(move || {
                BufReader::new(&connection).lines().map_while(Result::ok).find(String::is_empty);
                let head = head(counts.requests.fetch_add(1, Ordering::SeqCst) + 1);
                counts.most_running.fetch_max(counts.running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                std::thread::sleep(Duration::from_millis(10));
                counts.running.fetch_sub(1, Ordering::SeqCst);
                connection.write_all(format!("HTTP/1.1 {head}\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{{}}").as_bytes())
            });
        }
    });
    (url, counts)
}

/// Requests `pages` different pages, 32 at a time, and returns the errors.
async fn errors(registry: &str, pages: usize) -> Vec<RegistryError> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    interactive::enable();
    let http = Http::new().unwrap();
    let mut workers = JoinSet::new();
    for first in 0..32 {
        let urls: Vec<url::Url> = (first..pages).step_by(32).map(|page| format!("{registry}/{page}").parse().unwrap()).collect();
        let http = http.clone();
        workers.spawn(async move {
            let mut errors = Vec::new();
            for url in urls {
                errors.extend(http.bytes(&url, "*/*", Currency::Now, 100).await.err());
            }
            errors
        });
    }
    workers.join_all().await.into_iter().flatten().collect()
}

#[tokio::test]
async fn an_occasional_rate_limit_repeats_only_the_refused_request() {
    let without_header = serve(|number| if number.is_multiple_of(20) { "429 -" } else { "200 -" });
    let with_header = serve(|number| if number.is_multiple_of(20) { "429 -\r\nRetry-After: 1" } else { "200 -" });
    for (registry, counts) in [without_header, with_header] {
        let errors = errors(&registry, 200).await;
        assert!(errors.is_empty(), "{errors:?}");
        assert_eq!(counts.requests.load(Ordering::SeqCst), 210);
        assert!(counts.most_running.load(Ordering::SeqCst) <= 16);
    }
}

#[tokio::test]
async fn a_long_limit_or_an_outage_fails_all_pages_after_a_few_requests() {
    let limited = (serve(|_| "429 -\r\nRetry-After: 3600"), "limits requests (HTTP 429)", "Try again in 60 minutes");
    let down = (serve(|_| "503 -"), "fails with HTTP 503", "Try again later");
    for ((registry, counts), problem, remedy) in [limited, down] {
        let errors = errors(&registry, 1000).await;
        assert_eq!(errors.len(), 1000);
        assert!(counts.requests.load(Ordering::SeqCst) < 120);
        for error in errors {
            let found = error.host_problem().unwrap();
            assert!(registry.ends_with(&found.host) && found.problem == problem && found.remedy.starts_with(remedy), "{found:?}");
        }
    }
}
