//! Asks the user's coordinator about the packages of a scan, and verifies its evidence.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use futures::future::LocalBoxFuture;
use quorate_proto::ArtifactId;
use quorate_proto::result::Outcome;
use quorate_scan::collect::findings::Evidence;
use quorate_scan::collect::network::lookup::{KnownRelease, NetworkAnswer, NetworkLookup, NetworkQuery};
use quorate_tally::word::is_finding;
use quorate_verify::assess::Times;
use quorate_verify::session::Session;
use quorate_verify::{Lookup, LookupAnswer, Server, Trust, Verifier};

use crate::input::settings::keeping_findings;

/// The variable that names the coordinator.
const SERVER_VARIABLE: &str = "QUORATE_SERVER";

/// The options that say which coordinator a scan asks.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct ServerOptions {
    /// Coordinator to ask [default: `QUORATE_SERVER`]
    #[arg(long, value_name = "URL", alias = "coordinator")]
    server: Option<String>,
    /// Ask no coordinator, even if one is configured
    #[arg(long)]
    no_server: bool,
}

/// The coordinator that the user has configured.
pub(super) struct Coordinator {
    url: String,
    cache_dir: Option<PathBuf>,
}

impl ServerOptions {
    /// Returns the coordinator of `--server`, or else that of the environment.
    pub(super) fn coordinator(&self, cache_dir: Option<PathBuf>) -> Option<Coordinator> {
        let url = self.server.clone().or_else(|| std::env::var(SERVER_VARIABLE).ok())?;
        // CI services set variables that have no value to the empty string.
        (!url.is_empty() && !self.no_server).then_some(Coordinator { url, cache_dir })
    }
}

impl Coordinator {
    /// Fills in `answer`. After an error it has the findings that earlier commands have kept.
    async fn fill(&self, answer: &mut NetworkAnswer, query: &NetworkQuery) -> anyhow::Result<()> {
        let server = keeping_findings(Server::at(&self.url)?, self.cache_dir.clone());
        let clock = SystemTime::now().into();
        let session = Session::new(Trust::load(&query.policy)?, server, Times { clock, as_of: clock });
        let verifier = Verifier::from_server(Arc::clone(&session.trust), session.server.clone());
        let questions: Vec<_> = query.releases.iter().cloned().map(Lookup::Release).collect();
        let found = ask(&verifier, answer, &questions).await.inspect_err(|_| {
            answer.kept_advisories = verifier.kept_advisories().signed().cloned().collect();
            answer.releases = questions.iter().map(|question| known(verifier.kept_findings(question))).collect();
        });
        for found in found? {
            answer.rejected += found.rejected;
            let mut release = known(found);
            for file in release.flagged_files() {
                if let Some(evidence) = objection_to(&session, file.clone()).await {
                    release.add_objection(file.digest, evidence);
                }
            }
            answer.releases.push(release);
        }
        Ok(())
    }
}

/// The advisories come first, so that they count even if a later request fails.
async fn ask(verifier: &Verifier, answer: &mut NetworkAnswer, questions: &[Lookup]) -> anyhow::Result<Vec<LookupAnswer>> {
    answer.advisories = Some(verifier.advisories().await?.signed().cloned().collect());
    answer.vouches = verifier.vouches().await?.iter().map(|vouch| String::from_utf8_lossy(vouch.bytes()).into_owned()).collect();
    Ok(verifier.look_up(questions).await?)
}

fn known(found: LookupAnswer) -> KnownRelease {
    KnownRelease::new(found.rebuilt, found.compared.into_iter().map(|file| file.verdict).collect())
}

/// Fetches the evidence files of a finding about a file. Errors are ignored, because the decision does not depend on these files.
async fn objection_to(session: &Session, file: ArtifactId) -> Option<Evidence> {
    let assessment = session.assess(file).await.ok()?;
    let counted = assessment.verdict.votes.iter().flat_map(|vote| &vote.results);
    let results = counted.filter_map(|digest| Some(assessment.evidence.statement(digest)?.result()));
    let blob = async |digest: Option<_>| session.server.blob(&digest?).await.ok()?;
    for result in results.filter(|result| is_finding(result)) {
        let differences = if let Outcome::Different { differences, .. } = &result.outcome { blob(differences.report).await } else { None };
        let report = blob(result.account.as_ref().and_then(|account| account.report)).await;
        if report.is_some() || differences.is_some() {
            return Some(Evidence::of_result(result.clone(), report, differences));
        }
    }
    None
}

impl NetworkLookup for Coordinator {
    fn look_up<'a>(&'a self, query: &'a NetworkQuery) -> LocalBoxFuture<'a, NetworkAnswer> {
        Box::pin(async move {
            let mut answer = NetworkAnswer::default();
            if let Err(error) = self.fill(&mut answer, query).await {
                answer.error = Some(format!("{error:#}"));
            }
            answer
        })
    }
}
