//! Answers `GET /metrics` in the format that the client understands.

use std::fmt::Write as _;

use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse as _, Response};

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const CLASSIC: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The name under which Prometheus's own client libraries report the memory of a process.
const MEMORY: &str = "process_resident_memory_bytes";

/// Answers a request with figures, and with the memory of this process. `open_metrics` is `OpenMetrics` text without its last line.
///
/// Clients get the older text format of Prometheus unless they ask for `OpenMetrics`, or name no format at all: those have
/// always got `OpenMetrics`.
pub fn metrics(request: &HeaderMap, mut open_metrics: String) -> Response {
    if let Some(memory) = memory_stats::memory_stats() {
        let _ = writeln!(open_metrics, "# HELP {MEMORY} Resident memory of this process.\n# TYPE {MEMORY} gauge");
        let _ = writeln!(open_metrics, "{MEMORY} {}", memory.physical_mem);
    }
    let wants_open_metrics = request
        .get(header::ACCEPT)
        .is_none_or(|accepted| accepted.to_str().is_ok_and(|accepted| accepted.contains("application/openmetrics-text")));
    if wants_open_metrics {
        open_metrics.push_str("# EOF\n");
        ([(header::CONTENT_TYPE, OPEN_METRICS)], open_metrics).into_response()
    } else {
        ([(header::CONTENT_TYPE, CLASSIC)], classic(&open_metrics)).into_response()
    }
}

/// Turns `OpenMetrics` text into the older format. There the description of a counter has the same name as its samples, which end
/// with `_total`, and everything of such a name is a counter.
fn classic(text: &str) -> String {
    let counters: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
    let mut out = String::with_capacity(text.len());
    for line in text.lines() {
        let described = ["# HELP ", "# TYPE "].into_iter().find_map(|kind| Some((kind, line.strip_prefix(kind)?.split_once(' ')?)));
        let _ = match described {
            Some((kind, (name, rest))) if counters.contains(&name) => writeln!(out, "{kind}{name}_total {rest}"),
            Some((kind, (name, "unknown"))) if name.ends_with("_total") => writeln!(out, "{kind}{name} counter"),
            _ => writeln!(out, "{line}"),
        };
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_gets_open_metrics_only_if_it_asks_for_them_or_says_nothing() {
        let prometheus = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        for (accepted, expected) in
            [(None, OPEN_METRICS), (Some("*/*"), CLASSIC), (Some("text/plain"), CLASSIC), (Some(prometheus), OPEN_METRICS)]
        {
            let request = accepted.map(|accepted| (header::ACCEPT, accepted.parse().expect("a header"))).into_iter().collect();
            let answer = metrics(&request, String::new());
            assert_eq!(answer.headers()[header::CONTENT_TYPE], expected, "{accepted:?}");
        }
    }

    #[tokio::test]
    async fn the_reported_memory_grows_with_the_memory_that_the_process_uses() {
        let reported = async || {
            let body = axum::body::to_bytes(metrics(&HeaderMap::new(), String::new()).into_body(), usize::MAX).await.expect("a body");
            let text = String::from_utf8_lossy(&body);
            let value = text.lines().find_map(|line| line.strip_prefix("process_resident_memory_bytes ")?.parse::<usize>().ok());
            value.expect("the figure")
        };
        let before = reported().await;
        let ballast = std::hint::black_box(vec![1_u8; 64 << 20]);
        assert!(reported().await > before + ballast.len() / 2);
    }

    #[test]
    fn only_the_description_of_counters_changes() {
        let open = "# HELP a Of a.\n# TYPE a counter\na_total{b=\"# TYPE c counter\"} 1\n# HELP size Of it.\n# TYPE size gauge\nsize 2\n";
        let expected = "# HELP a_total Of a.\n# TYPE a_total counter\na_total{b=\"# TYPE c counter\"} 1\n# HELP size Of it.\n# TYPE size gauge\nsize 2\n";
        assert_eq!(classic(open), expected);
        assert_eq!(classic("# TYPE b_total unknown\nb_total 1\n"), "# TYPE b_total counter\nb_total 1\n");
    }
}
