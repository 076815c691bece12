//! Asks a gate which packages of a project it would refuse.

use quorate_lockfile::Source;
use quorate_lockfile::project::Item;
use quorate_registries::Http;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use url::Url;

use super::setting::below;
use crate::held::{PATH, Pinned};

/// Releases in one question.
const AT_ONCE: usize = 100;

/// Longest answer.
const ANSWER_BYTES_MAX: u64 = 16 << 20;

/// One line for each package that the gate would refuse. A registry that it does not serve has none.
pub async fn among(gate: &Url, items: &[Item]) -> anyhow::Result<Vec<String>> {
    let (http, mut lines) = (Http::new()?, Vec::new());
    let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
    for (package_type, path) in [("pypi", "pypi"), ("npm", "npm"), ("cargo", "cargo"), ("golang", "go")] {
        let fetched = items.iter().map(|item| &item.entry).filter(|entry| !entry.bundled && !entry.gomod_only);
        let pinned = fetched.filter(|entry| matches!(entry.source, Some(Source::Registry | Source::OtherRegistry))).filter_map(|entry| {
            let package = entry.purl.clone().filter(|purl| purl.package_type() == package_type && purl.version().is_some())?;
            Some(Pinned { package, digests: entry.sha256() })
        });
        let url = below(gate, &format!("{path}{PATH}")).parse()?;
        for question in pinned.collect::<Vec<_>>().chunks(AT_ONCE) {
            let (status, answer) = http.ask(&url, headers.clone(), serde_json::to_vec(question)?.into(), ANSWER_BYTES_MAX).await?;
            if status.is_success() {
                lines.extend(serde_json::from_slice::<Vec<String>>(&answer)?);
            }
        }
    }
    lines.sort();
    lines.dedup();
    Ok(lines)
}
