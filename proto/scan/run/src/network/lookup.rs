//! The interface through which a scan asks a coordinator. The program that runs the scan implements it, and verifies every answer.

use std::path::PathBuf;
use std::process::Stdio;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_proto::Purl;
use quorate_tally::advisories::Notice;
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::{CooldownIndex, KnownFiles};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt as _;

/// Asks a coordinator, and verifies its evidence under the user's policy.
pub trait NetworkLookup {
    /// Answers a query. A failure is a part of the answer, because what was verified before it still counts.
    fn look_up<'a>(&'a self, query: &'a NetworkQuery) -> LocalBoxFuture<'a, NetworkAnswer>;
}

/// What a scan wants to know.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NetworkQuery {
    /// The file with the user's policy.
    pub policy: PathBuf,
    /// The project's public releases.
    pub releases: Vec<Purl>,
}

/// The verified answer to a [`NetworkQuery`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NetworkAnswer {
    /// The signed advisories in force. `None` if they could not be fetched.
    pub advisories: Option<Vec<Notice>>,
    /// The envelopes of the signed approvals, and of their retractions.
    pub vouches: Vec<String>,
    /// One element for each release of the query, in the same order. Empty after an error.
    pub releases: Vec<KnownRelease>,
    /// The number of attestations that did not verify.
    pub rejected: usize,
    /// The error that has ended the lookup, if any.
    pub error: Option<String>,
}

/// What the policy's operators have attested about one release.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct KnownRelease {
    /// The verdicts from rebuilds.
    pub(super) conclusions: Vec<Conclusion>,
    /// The facts that decide the cooldowns of `conclusions`.
    pub(super) cooldowns: CooldownIndex,
    pub(super) comparisons: Vec<ComparisonVerdict>,
}

/// Asks through the program `quorate`. `quorate scan --rebuild` needs this, because it runs in `quorate-node`, which has no verifier.
#[derive(Clone, Debug)]
pub struct LookupProgram(PathBuf);

impl NetworkAnswer {
    /// Creates the answer of a lookup that has verified nothing.
    pub fn failed(error: String) -> Self {
        Self { error: Some(error), ..Self::default() }
    }
}

impl KnownRelease {
    /// Combines the verdicts from rebuilds with those from source comparisons.
    pub fn new(rebuilt: KnownFiles, comparisons: Vec<ComparisonVerdict>) -> Self {
        Self { conclusions: rebuilt.conclusions, cooldowns: rebuilt.cooldowns, comparisons }
    }
}

impl From<std::ffi::OsString> for LookupProgram {
    fn from(path: std::ffi::OsString) -> Self {
        Self(path.into())
    }
}

impl LookupProgram {
    /// Runs `quorate scan --answer-lookup`, which reads the query and writes the answer as JSON. It takes `QUORATE_SERVER` from this process.
    async fn run(&self, query: &NetworkQuery) -> anyhow::Result<NetworkAnswer> {
        let mut command = tokio::process::Command::new(&self.0);
        let mut child = command.args(["scan", "--answer-lookup"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        child.stdin.take().context("it has no standard input")?.write_all(&serde_json::to_vec(query)?).await?;
        let output = child.wait_with_output().await?;
        anyhow::ensure!(output.status.success(), "it ended with {}", output.status);
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

impl NetworkLookup for LookupProgram {
    fn look_up<'a>(&'a self, query: &'a NetworkQuery) -> LocalBoxFuture<'a, NetworkAnswer> {
        let failed = |error| NetworkAnswer::failed(format!("running `{}`: {error:#}", self.0.display()));
        Box::pin(async move { self.run(query).await.unwrap_or_else(failed) })
    }
}
