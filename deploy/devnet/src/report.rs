//! Prints the progress, the verdicts as a table or JSON, and the commands to try.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use indicatif::{ProgressBar, ProgressStyle};
use quorate_proto::account::Conclusion;
use quorate_proto::dsse::Envelope;
use quorate_proto::result::{Outcome, RESULT_ENVELOPE_BYTES_MAX, RebuildResult, SourceKind};
use quorate_proto::statement::Statement;
use quorate_proto::track_record::{DepartureKind, Weight};
use serde_json::{Value, json};

use crate::cases::{Case, Expected};
use crate::network::{Network, path};
use crate::story::NAME;
use crate::workspace::shell_word;
use quorate_devnet::process;

/// Pause between two requests to the coordinator.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// Longest wait for verdicts. Builds on two busy cores take some minutes, and a run that hangs must end.
const VERDICTS_WITHIN: Duration = Duration::from_mins(15);

/// Failed attempts of every node after which a case that should get a verdict is given up.
const FAILURES_MAX: u64 = 3;

/// Longest wait until witnesses have cosigned a new log entry.
const COSIGNED_WITHIN: Duration = Duration::from_secs(30);

/// An artifact with its verdict.
#[derive(Debug)]
pub(crate) struct Row {
    case: Case,
    verdict: Value,
    liar: Option<String>,
    results: Vec<RebuildResult>,
    /// Why nodes wait, if every honest operator has either voted or waits.
    waits_for: Option<String>,
    /// The state that `quorate verify --bundle` computes from the evidence.
    recomputed: Option<String>,
    /// The exit code of that command.
    exit_code: Option<i32>,
}

/// Creates the folder to work in.
pub(crate) fn new_folder(dir: Option<PathBuf>) -> anyhow::Result<PathBuf> {
    let dir = dir.unwrap_or_else(|| std::env::temp_dir().join(format!("quorate-devnet-{}", std::process::id())));
    if dir.exists() {
        bail!("`{}` exists already: name a new directory with --dir", dir.display());
    }
    std::fs::create_dir_all(&dir).with_context(|| format!("creating `{}`", dir.display()))?;
    let dir = dir.canonicalize()?;
    dir.to_str().map(PathBuf::from).with_context(|| format!("the path `{}` is not UTF-8: name another directory with --dir", dir.display()))
}

/// Waits until every operator has voted on every case, or says why it cannot.
pub(crate) async fn until_all_have_answered(network: &Network, cases: &[Case]) -> anyhow::Result<Vec<Row>> {
    let (started, client) = (Instant::now(), client()?);
    let bar = ProgressBar::new((cases.len() * network.operators.len()) as u64);
    bar.set_style(ProgressStyle::with_template("{elapsed_precise} {bar:30} {pos}/{len} votes  {msg}")?);
    loop {
        let mut rows = Vec::new();
        for case in cases {
            rows.push(Row::look(&client, network, case).await?);
        }
        bar.set_position(rows.iter().map(|row| row.voted() as u64).sum());
        bar.set_message(rows.iter().map(Row::short).collect::<Vec<_>>().join("  "));
        if rows.iter().all(|row| row.voted() == network.operators.len() || row.waits_for.is_some()) {
            bar.finish_and_clear();
            for row in rows.iter_mut().filter(|row| row.voted() > 0) {
                row.recompute(network).await?;
            }
            return Ok(rows);
        }
        if started.elapsed() > VERDICTS_WITHIN {
            bar.finish_and_clear();
            print_table(&rows);
            bail!("not every operator has voted after {} s: the log files in the demo's directory show why", VERDICTS_WITHIN.as_secs());
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Waits until the coordinator lists the case among its alerts.
pub(crate) async fn until_alert(network: &Network, case: &Case) -> anyhow::Result<()> {
    let client = client()?;
    let is_listed = async || {
        let alerts = get(&client, &format!("{}/api/v1/verdicts?attention=true", network.address)).await?.unwrap_or_default();
        Ok(alerts["verdicts"].as_array().into_iter().flatten().any(|alert| alert["digest"] == json!(case.digest)))
    };
    until(&format!("no alert about {}", case.file), is_listed).await
}

/// Waits until a condition holds. `failure` says what is wrong if it never does.
pub(crate) async fn until(failure: &str, holds: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let started = Instant::now();
    while !holds().await? {
        if started.elapsed() > VERDICTS_WITHIN {
            bail!("{failure} after {} s: the log files in the demo's directory show why", VERDICTS_WITHIN.as_secs());
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    Ok(())
}

/// Opens the drill, and waits until `quorate log monitor` names the operators that agreed with it. The monitor reads only the log.
/// Returns whether it names exactly the operator that lies.
pub(crate) async fn until_drill_names_the_liar(network: &Network) -> anyhow::Result<bool> {
    let Some(drill) = &network.drill else { return Ok(true) };
    let opened = network.open(drill).await?;
    let policy = network.policy.to_str().context("the policy's path is not UTF-8")?;
    let monitor = ["log", "monitor", "--once", "--format", "json", "--server", &network.address, "--policy", policy];
    let started = Instant::now();
    let named = loop {
        let (code, printed) = process::ask("quorate", &monitor).await?;
        let said: Value = serde_json::from_str(&printed).context("reading the output of `monitor`")?;
        let drills = said["marks"].as_array().into_iter().flatten().filter(|mark| mark["kind"] == "drill");
        let named: Vec<_> = drills.filter_map(|mark| mark["name"].as_str().map(str::to_owned)).collect();
        // The log can have the opening before enough witnesses have cosigned it. The monitor does not see it until then.
        if code == Some(0) && !named.is_empty() || started.elapsed() > COSIGNED_WITHIN {
            break named;
        }
        tokio::time::sleep(ASK_EVERY).await;
    };
    let status = opened["status"].as_str().unwrap_or_default();
    eprintln!(
        "canary test {status}: the transparency log shows that these operators reported a match for the backdoor: {}",
        named.join(", ")
    );
    Ok(named.iter().eq(&network.liar))
}

/// Prints the decisions and verdicts as a table.
pub(crate) fn print_table(rows: &[Row]) {
    let mut out = std::io::stdout().lock();
    let _ = writeln!(out, "\n{:<5} {:<37} {:<12} {:>5} {:>8}  NOTE", "", "FILE", "STATE", "MATCH", "MISMATCH");
    for row in rows {
        let number = |field: &str| row.verdict[field].as_u64().unwrap_or(0);
        let warning = if row.is_as_expected() { String::new() } else { format!("UNEXPECTED, should be {}: ", row.case.expected.state()) };
        let _ = writeln!(
            out,
            "{:<5} {:<37} {:<12} {:>5} {:>8}  {warning}{}",
            row.decision(),
            row.case.file,
            row.state(),
            number("agree"),
            number("differ"),
            row.note()
        );
    }
    let _ = writeln!(out);
}

/// Prints the dashboard's address, and commands to try. `settings` is the file that the reader sources.
pub(crate) fn print_what_to_try(network: &Network, settings: &Path) {
    eprintln!("The dashboard is at {}/", network.address);
    eprintln!("Press Ctrl-C to stop the network. Until then, try these commands in another terminal (docs/demo.md has more):");
    eprintln!("  source {}", shell_word(path(settings)));
    eprintln!("  cd {}", shell_word(path(&settings.with_file_name("shop"))));
    eprintln!("  git switch hijacked && quorate scan --since main");
    eprintln!("  quorate verify --explain {NAME}==1.0.1");
    if let Some(witness) = network.witnesses.first() {
        eprintln!("  quorate log monitor --once --witness {}", witness.url);
    }
}

impl Row {
    async fn look(client: &reqwest::Client, network: &Network, case: &Case) -> anyhow::Result<Self> {
        let base = format!("{}/api/v1/artifacts/{}", network.address, case.digest);
        let verdict = get(client, &format!("{base}/verdict")).await?.map_or(Value::Null, |answer| answer["verdict"].clone());
        let results = get(client, &format!("{base}/results")).await?.unwrap_or(Value::Null);
        let results = results["results"].as_array().into_iter().flatten().filter_map(result_of).collect();
        let liar = network.liar.clone().filter(|_| matches!(case.expected, Expected::Backdoor { .. }));
        let row = Self { case: case.clone(), verdict, liar, results, waits_for: None, recomputed: None, exit_code: None };
        Ok(Self { waits_for: row.obstacle(network).await?, ..row })
    }

    /// Returns the reason of the honest operators that have not voted, if all of them wait.
    async fn obstacle(&self, network: &Network) -> anyhow::Result<Option<String>> {
        let failures = if self.case.expected == Expected::Any { 1 } else { FAILURES_MAX };
        let is_stuck = |job: &Value| job["package"] == json!(self.case.package) && job["failures"].as_u64() >= Some(failures);
        let has_voted = |name: &str| self.votes().any(|(voter, says)| voter == name && says != "absent");
        let mut reason = None;
        for operator in network.operators.iter().filter(|operator| !has_voted(&operator.name) && self.liar.as_ref() != Some(&operator.name))
        {
            let Some(job) = operator.waiting().await?.into_iter().find(is_stuck) else { return Ok(None) };
            reason = job["reason"].as_str().map(|reason| reason.replace(char::is_control, " "));
        }
        Ok(reason)
    }

    /// Lets the client verify the evidence and compute the verdict: first from the server, which also writes a bundle, then from the
    /// bundle alone.
    async fn recompute(&mut self, network: &Network) -> anyhow::Result<()> {
        let (digest, package) = (self.case.digest.to_string(), self.case.package.to_string());
        let bundle = network.policy.with_file_name(format!("{}.quorate", self.case.digest.to_hex()));
        let bundle = bundle.to_str().context("the bundle's path is not UTF-8")?;
        let policy = network.policy.to_str().context("the policy's path is not UTF-8")?;
        let online = ["bundle", &digest, "--package", &package, "--server", &network.address, "--policy", policy, "-o", bundle];
        let offline = ["verify", "--bundle", bundle, "--policy", policy];
        let mut states = Vec::new();
        let started = Instant::now();
        for args in [&online[..], &offline[..]] {
            let (code, state, expected) = loop {
                let (code, printed) = process::ask("quorate", &[args, &["--format", "json"]].concat()).await?;
                let report: Value = serde_json::from_str(&printed).context("reading the output of `quorate`")?;
                // `bundle` reports one artifact, and `verify` reports a list.
                let artifact = report.get("artifact").unwrap_or(&report["artifacts"][0]);
                let state = artifact["state"].as_str().unwrap_or_default().to_owned();
                let expected = match state.as_str() {
                    "reproduced" if self.case.expected == Expected::Held => 3,
                    "reproduced" | "equivalent" => 0,
                    "pending" | "unbuildable" | "unverified" => 3,
                    _ => 1,
                };
                // The log can have the verdict before enough witnesses have cosigned it. The client accepts it only after that.
                if code != Some(3) || expected == 3 || started.elapsed() > COSIGNED_WITHIN {
                    break (code, state, expected);
                }
                tokio::time::sleep(ASK_EVERY).await;
            };
            if code != Some(expected) {
                bail!("`quorate {}` ended with {code:?} for the state `{state}`, but {expected} is right", args.join(" "));
            }
            states.push(state);
            self.exit_code = code;
        }
        self.recomputed = states.pop().filter(|state| states.iter().all(|other| other == state));
        Ok(())
    }

    /// Names the decision of `quorate verify`. A file that nobody has voted on has too little evidence, which is a hold.
    fn decision(&self) -> &'static str {
        match self.exit_code {
            Some(0) => "PASS",
            Some(1) => "FAIL",
            _ => "HOLD",
        }
    }

    fn state(&self) -> &str {
        self.verdict["state"].as_str().unwrap_or(if self.waits_for.is_some() { "waiting" } else { "none yet" })
    }

    fn votes(&self) -> impl Iterator<Item = (&str, &str)> {
        let votes = self.verdict["votes"].as_array().into_iter().flatten();
        votes.map(|vote| (vote["name"].as_str().unwrap_or_default(), vote["ballot"]["says"].as_str().unwrap_or_default()))
    }

    fn voted(&self) -> usize {
        self.votes().filter(|(_, says)| *says != "absent").count()
    }

    fn short(&self) -> String {
        format!("{} {}", self.case.package.name(), self.state())
    }

    /// Whether all nodes wait for something that they cannot download.
    fn is_skipped(&self) -> bool {
        self.voted() == 0 && self.waits_for.is_some()
    }

    /// Whether the verdict is the expected one, and the client computes the same.
    pub(crate) fn is_as_expected(&self) -> bool {
        let is_from_tag = |result: &RebuildResult| {
            result.source.as_ref().is_some_and(|source| {
                source.kind == SourceKind::Git && source.reference.as_deref().is_some_and(|name| name.starts_with("refs/tags/"))
            })
        };
        let misses_commit =
            |result: &RebuildResult| result.account.as_ref().is_some_and(|account| account.conclusion == Conclusion::NoCommit);
        let has_install_script = |result: &RebuildResult| {
            let record = result.account.as_ref().and_then(|account| account.track_record.as_ref());
            let mut departures = record.into_iter().flat_map(|record| &record.departures);
            departures.any(|departure| (departure.weight, departure.kind) == (Weight::Notable, DepartureKind::InstallScript))
        };
        match &self.case.expected {
            _ if self.voted() > 0 && self.recomputed.as_deref() != Some(self.state()) => false,
            Expected::Any => true,
            // This machine cannot get the source of an honest package. The backdoor has no such excuse.
            Expected::State(_) if self.is_skipped() => true,
            expected if self.state() != expected.state() => false,
            Expected::State(_) => true,
            Expected::FromTag => self.results.iter().all(is_from_tag),
            Expected::Held => self.results.iter().all(|result| is_from_tag(result) && has_install_script(result)),
            Expected::Hijacked => self.results.iter().all(misses_commit),
            Expected::Generated { member } => self.names(member) && self.verdict["agree"] == 0 && self.results.iter().all(is_from_tag),
            Expected::Backdoor { member } => self.names(member) && self.dissenter() == self.liar,
        }
    }

    /// Whether every operator that disagrees with the published file reports the added one.
    fn names(&self, member: &str) -> bool {
        self.results.iter().all(|result| match &result.outcome {
            Outcome::Identical { .. } => true,
            Outcome::Different { differences, .. } => differences.members.iter().any(|difference| difference.member == member),
            _ => false,
        })
    }

    /// Returns the only operator that says `identical`, if there is exactly one.
    fn dissenter(&self) -> Option<String> {
        let mut identical = self.votes().filter(|(_, says)| *says == "identical").map(|(name, _)| name.to_owned());
        identical.next().filter(|_| identical.next().is_none())
    }

    fn note(&self) -> String {
        match (&self.case.expected, self.dissenter()) {
            (Expected::Backdoor { member }, Some(liar)) if self.names(member) => {
                format!("{member} is not in the source; {liar} disagrees with the quorum")
            }
            _ if self.is_skipped() && self.is_as_expected() => format!("SKIPPED: {}", self.waits_for.as_deref().unwrap_or_default()),
            (Expected::FromTag, _) if self.is_as_expected() => "rebuilt from its git tag".to_owned(),
            (Expected::Generated { member }, _) if self.is_as_expected() => format!("{member} is not what its git tag generates"),
            (Expected::Held, _) if self.is_as_expected() => {
                "matches its git tag, but is the first release with an install script".to_owned()
            }
            _ => self
                .waits_for
                .as_deref()
                .or(self.verdict["finding"]["headline"].as_str())
                .unwrap_or_default()
                .replace(char::is_control, " "),
        }
    }

    /// Prints one line of JSON.
    pub(crate) fn print_json(&self) -> anyhow::Result<()> {
        let line = json!({
            "schemaVersion": 1,
            "package": self.case.package,
            "artifact": self.case.file,
            "digest": self.case.digest,
            "state": self.state(),
            "operators": self.verdict["enrolled"],
            "agree": self.verdict["agree"],
            "differ": self.verdict["differ"],
            "expected": self.case.expected.state(),
            "recomputed": self.recomputed,
            "asExpected": self.is_as_expected(),
            "skipped": self.is_skipped(),
            "note": self.note(),
        });
        writeln!(std::io::stdout(), "{line}").context("printing")
    }
}

/// Reads a signed result.
fn result_of(item: &Value) -> Option<RebuildResult> {
    let envelope = Envelope::parse(item["envelope"].as_str()?.as_bytes(), RESULT_ENVELOPE_BYTES_MAX).ok()?;
    Some(Statement::<RebuildResult>::parse(envelope.payload()).ok()?.predicate)
}

pub(crate) fn client() -> reqwest::Result<reqwest::Client> {
    reqwest::Client::builder().timeout(Duration::from_secs(10)).build()
}

/// Reads a JSON answer. Returns `None` for status 404.
pub(crate) async fn get(client: &reqwest::Client, url: &str) -> anyhow::Result<Option<Value>> {
    let answer = client.get(url).send().await.with_context(|| format!("requesting {url}"))?;
    if answer.status() == reqwest::StatusCode::NOT_FOUND {
        return Ok(None);
    }
    Ok(Some(answer.error_for_status()?.json().await?))
}
