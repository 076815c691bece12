//! `quorate trust update --roots`: fetches Sigstore's current trust roots for the policy's `[provenance]`.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use quorate_provenance::{Roots, TufRepository};
use quorate_tally::Policy;

/// The options about trust roots.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(crate) struct Args {
    /// Update Sigstore's trust roots by TUF, instead of the operators
    #[arg(long, conflicts_with = "people")]
    pub(super) roots: bool,
    /// TUF repository to ask [default: Sigstore's and GitHub's]
    #[arg(long, value_name = "URL", requires = "roots")]
    tuf_mirror: Option<url::Url>,
    /// That repository's initial `root.json` [default: Sigstore's]
    #[arg(long, value_name = "FILE", requires = "tuf_mirror")]
    tuf_root: Option<PathBuf>,
}

/// The policy with current roots, and its authorities and logs before and after.
pub(super) struct Refreshed {
    pub(super) policy: Policy,
    pub(super) before: Vec<String>,
    pub(super) after: Vec<String>,
}

pub(super) async fn refresh(args: &Args, own: &Policy) -> anyhow::Result<Refreshed> {
    ensure!(own.version() >= 5, "a policy of version {} cannot have trust roots: set `version = 5`", own.version());
    let mut roots = Roots::of(&own.signers())?;
    let before = roots.parts();
    let read = |path: &PathBuf| std::fs::read(path).with_context(|| format!("reading `{}`", path.display()));
    let repositories = match &args.tuf_mirror {
        Some(address) => {
            ensure!(address.password().is_none(), "--tuf-mirror must be a URL without a password");
            vec![TufRepository::at(address.to_string(), args.tuf_root.as_ref().map(read).transpose()?)]
        }
        None => roots.repositories(),
    };
    ensure!(!repositories.is_empty(), "the policy trusts only private Sigstore instances: pass --tuf-mirror URL and --tuf-root FILE");
    let client = quorate_registries::http::client::client(std::time::Duration::from_mins(1)).context("preparing requests")?;
    for repository in &repositories {
        roots.refresh(repository, &client).await.context("the policy stays as it is")?;
    }
    Ok(Refreshed { policy: own.with_trust_roots(&roots.texts())?, before, after: roots.parts() })
}
