//! Checks private packages with `quorate scan`, because a public network can neither read them nor may learn their names.
//!
//! Each scan is a process of its own, so that it reads the company's settings and tokens exactly as a developer's scan does.

mod gradle;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use quorate_proto::{PackageType, Purl, Timestamp};
use quorate_registries::Http;
use quorate_registries::private::covers;
use quorate_tally::policy::GateRules;
use serde::Deserialize;
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::sync::Semaphore;
use url::Url;

use crate::answers::FRESH;
use crate::decide::{Action, Decision, Offer};
use crate::journal::Line;

const SCANS_AT_ONCE: usize = 4;
const SCAN_MAX: Duration = Duration::from_mins(10);

/// The result of a scan, and the time at which it ended. All who ask for the same file wait for it together.
type Scan = Shared<BoxFuture<'static, (Row, Instant)>>;

/// The running and the recent scans.
pub(crate) struct Scans {
    cache_dir: PathBuf,
    /// The policy's waiting time for verified files.
    min_age: Option<Duration>,
    turns: Semaphore,
    by_input: Mutex<HashMap<String, Scan>>,
}

#[derive(Deserialize)]
struct Report {
    packages: [Row; 1],
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    status: String,
    reason: String,
    evidence: Option<String>,
    hold_ends: Option<Timestamp>,
    #[serde(default)]
    signals: Vec<Signal>,
}

#[derive(Clone, Deserialize)]
struct Signal {
    kind: String,
    strength: String,
}

impl Scans {
    pub(crate) fn new(cache_dir: PathBuf, rules: &GateRules) -> Arc<Self> {
        Arc::new(Self { cache_dir, min_age: rules.verified_wait(), turns: Semaphore::new(SCANS_AT_ONCE), by_input: Mutex::default() })
    }

    pub(crate) fn with_rules(&self, rules: &GateRules) -> Arc<Self> {
        Self::new(self.cache_dir.clone(), rules)
    }

    /// Returns what a scan decides about a file, or `None` if the settings skip its package.
    pub(crate) async fn decide(self: &Arc<Self>, offer: &Offer) -> Option<Decision> {
        self.row_of(offer).await.decision()
    }

    /// Returns why a file that only describes a release is refused. The registry has its `content` at `url`.
    pub(crate) async fn refuse_description(self: &Arc<Self>, offer: &Offer, content: &[u8], url: &Url, http: &Http) -> Option<Decision> {
        let row = self.row_of(offer).await;
        let needs_pom = extension_of(offer) == "module" && row.status != "skipped";
        match row.refusal_of_description() {
            None if needs_pom => gradle::refuse_module(&offer.package, content, url, http).await,
            refusal => refusal,
        }
    }

    async fn row_of(self: &Arc<Self>, offer: &Offer) -> Row {
        let scan = {
            let mut scans = self.by_input.lock().unwrap_or_else(PoisonError::into_inner);
            scans.retain(|_, scan| scan.peek().is_none_or(|(_, ended)| ended.elapsed() < FRESH));
            scans.entry(sbom_of(offer)).or_insert_with_key(|sbom| Arc::clone(self).start(sbom.clone())).clone()
        };
        scan.await.0
    }

    fn start(self: Arc<Self>, sbom: String) -> Scan {
        let run = async move {
            let _turn = self.turns.acquire().await;
            let row = scan(&sbom, &self.cache_dir, self.min_age).await.unwrap_or_else(|error| Row {
                status: "error".to_owned(),
                reason: format!("the gate could not scan this private package: {error:#}"),
                ..Row::default()
            });
            (row, Instant::now())
        };
        let scan = run.boxed().shared();
        // The scan continues if a client gives up, so that the client's next attempt gets its result.
        tokio::spawn(scan.clone());
        scan
    }
}

impl Row {
    /// A description waits only for a strong risk signal, because clients read many that they do not use, such as the first release's.
    fn refusal_of_description(self) -> Option<Decision> {
        let is_risky = self.signals.iter().any(|signal| signal.strength == "strong" && signal.kind != "first-release");
        (is_risky || self.hold_ends.is_none()).then(|| self.decision())?.filter(|decision| !decision.passes())
    }

    fn decision(self) -> Option<Decision> {
        let action = match self.status.as_str() {
            "skipped" => return None,
            "pass" if self.evidence.as_deref() == Some("unchecked") => Action::Warn,
            "pass" => Action::Pass,
            "fail" => Action::Block,
            _ => Action::Hold,
        };
        Some(Decision::new(action, self.reason))
    }
}

async fn scan(sbom: &str, cache_dir: &Path, min_age: Option<Duration>) -> anyhow::Result<Row> {
    // On Linux, this link still works after an upgrade has replaced the program.
    let program = if cfg!(target_os = "linux") { PathBuf::from("/proc/self/exe") } else { std::env::current_exe()? };
    let mut command = Command::new(program);
    command.args(["scan", "/dev/stdin", "--all-files", "--no-server", "--format=json", "--cache-dir"]).arg(cache_dir);
    command.args(min_age.map(|age| format!("--min-age={}h", age.as_secs() / 3600)));
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    child.stdin.take().context("it has no input")?.write_all(sbom.as_bytes()).await?;
    let output = tokio::time::timeout(SCAN_MAX, child.wait_with_output()).await.context("it took too long")??;
    let report = serde_json::from_slice(&output.stdout).ok();
    let Report { packages: [row] } = report.with_context(|| String::from_utf8_lossy(&output.stderr).trim().to_owned())?;
    Ok(row)
}

/// Returns the shell command that repeats the scan behind a decision, if that is about a private package.
pub(crate) fn command_for(line: &Line) -> Option<String> {
    let offer = Offer { package: line.package.clone(), file: line.file.parse().ok()?, digest: line.digest, published: None };
    let sbom = sbom_of(&offer).replace('\'', "\\u0027");
    covers(&offer.package).then(|| format!("printf %s '{sbom}' | quorate scan --all-files /dev/stdin"))
}

/// Returns an SBOM that pins the file, so that the scan cannot pass other bytes than those that the gate has.
fn sbom_of(offer: &Offer) -> String {
    // A scan of a Go module covers its `.mod` file. Gradle's module file is compared with the POM.
    let digest = match (offer.package.kind(), extension_of(offer)) {
        (Some(PackageType::Golang), "mod") | (Some(PackageType::Maven), "module") => None,
        _ => offer.digest,
    };
    let hashes = Vec::from_iter(digest.map(|digest| json!({ "alg": "SHA-256", "content": digest.to_hex() })));
    let component = json!({ "type": "library", "name": offer.package.path(), "purl": purl_of(offer), "hashes": hashes });
    json!({ "bomFormat": "CycloneDX", "specVersion": "1.5", "components": [component] }).to_string()
}

/// Returns the package URL of the file. Only Maven needs qualifiers, because the digest selects a file of any other release.
fn purl_of(offer: &Offer) -> Purl {
    let Offer { package, file, .. } = offer;
    if package.kind() != Some(PackageType::Maven) {
        return package.clone();
    }
    let extension = extension_of(offer);
    let stem = format!("{}-{}-", package.name(), package.version().unwrap_or_default());
    let classifier = file.as_str().strip_prefix(&stem).and_then(|rest| rest.strip_suffix(&format!(".{extension}")));
    let purl = package.clone().with_qualifier("type", if extension == "module" { "pom" } else { extension });
    classifier.into_iter().fold(purl, |purl, classifier| purl.with_qualifier("classifier", classifier))
}

fn extension_of(offer: &Offer) -> &str {
    offer.file.as_str().rsplit('.').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_waits_only_for_a_strong_signal_about_a_change() {
        for (kind, strength, waits) in [("new-committer", "strong", true), ("first-release", "strong", false), ("dormant", "weak", false)] {
            let signals = [json!({ "kind": kind, "strength": strength })];
            let row = json!({ "status": "hold", "reason": "", "holdEnds": "2099-01-01T00:00:00Z", "signals": signals });
            assert_eq!(Row::deserialize(row).expect("a row").refusal_of_description().is_some(), waits, "{kind}");
        }
    }
}
