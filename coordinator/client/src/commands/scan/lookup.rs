//! Asks the user's coordinator about the packages of a scan, and verifies its evidence.

use futures::future::LocalBoxFuture;
use quorate_scan::collect::network::lookup::{KnownRelease, NetworkAnswer, NetworkLookup, NetworkQuery};
use quorate_verify::{Lookup, Server, Trust, Verifier};

/// The variable that names the coordinator.
const SERVER_VARIABLE: &str = "QUORATE_SERVER";

/// The options that say which coordinator a scan asks.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct ServerOptions {
    /// Ask this coordinator first [default: `QUORATE_SERVER`]
    #[arg(long, value_name = "URL", alias = "coordinator")]
    server: Option<String>,
    /// Ask no coordinator, even if one is configured
    #[arg(long)]
    no_server: bool,
}

/// The coordinator that the user has configured.
pub(super) struct Coordinator {
    url: String,
}

impl ServerOptions {
    /// Returns the coordinator of `--server`, or else that of the environment.
    pub(super) fn coordinator(&self) -> Option<Coordinator> {
        let url = self.server.clone().or_else(|| std::env::var(SERVER_VARIABLE).ok())?;
        // CI services set variables that have no value to the empty string.
        (!url.is_empty() && !self.no_server).then_some(Coordinator { url })
    }
}

impl Coordinator {
    /// Fills in `answer`. The advisories come first, so that they count even if a later request fails.
    async fn fill(&self, answer: &mut NetworkAnswer, query: &NetworkQuery) -> anyhow::Result<()> {
        let verifier = Verifier::from_server(Trust::load(&query.policy)?, Server::at(&self.url)?);
        answer.advisories = Some(verifier.advisories().await?.signed().cloned().collect());
        answer.vouches = verifier.vouches().await?.iter().map(|vouch| String::from_utf8_lossy(vouch.bytes()).into_owned()).collect();
        let questions: Vec<_> = query.releases.iter().cloned().map(Lookup::Release).collect();
        for found in verifier.look_up(&questions).await? {
            answer.rejected += found.rejected;
            answer.releases.push(KnownRelease::new(found.rebuilt, found.compared.into_iter().map(|file| file.verdict).collect()));
        }
        Ok(())
    }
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
