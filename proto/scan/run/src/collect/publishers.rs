//! Imports the attestations of the publishers that a project trusts.
//!
//! [`download`] gets each publisher's whole file, so no publisher learns a package's name. [`count`] tallies the attestations, and
//! [`effect`] combines the answer with the scan's own. The rules are in `docs/spec/decision.md`, section "Trusted publishers".

mod count;
mod download;
mod earlier;
mod effect;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Context as _;
use quorate_proto::account::Account;
use quorate_proto::{ArtifactId, Purl};
use quorate_registries::cache::Cache;
use quorate_report::TrustCheck;

use crate::settings::advice::Advice;
use crate::settings::trust::TrustSettings;
use count::{Attestation, Counter};
pub(crate) use count::{AttestedFile, Objection};
pub(crate) use effect::ImportEffect;

/// What the trusted publishers attest about a project's packages.
#[derive(Default)]
pub(crate) struct Imported {
    releases: BTreeMap<Purl, Vec<Counts>>,
    /// What the report says about the publishers. `None` if the project trusts none.
    pub(crate) check: Option<TrustCheck>,
}

/// The counts of the attestations about one published file.
struct Counts {
    all: Arc<AttestedFile>,
    /// The counts that apply once this machine has found the commit or tag that some results lacked. `None` if none lacked one.
    since_the_push: Option<SinceThePush>,
}

struct SinceThePush {
    /// The count without the results that lacked the commit or tag.
    without: Arc<AttestedFile>,
    /// The count in which those results can hold the package, but cannot fail it.
    holding: Arc<AttestedFile>,
}

impl Imported {
    /// Downloads the files of all publishers concurrently, and counts their attestations about `packages`.
    ///
    /// A publisher whose file cannot be used is reported, and does not fail the scan.
    pub(crate) async fn of(trust: &TrustSettings, advice: &Advice, packages: Vec<Purl>, cache: &Cache) -> anyhow::Result<Self> {
        if trust.publishers().is_empty() {
            return Ok(Self::default());
        }
        let tasks = trust.publishers().iter().map(|publisher| tokio::spawn(download::of(publisher.clone(), cache.clone())));
        let downloads = futures::future::try_join_all(tasks).await.context("reading the publishers' files")?;

        // Releases are selected by name, because a lock file and a registry can spell one version differently.
        let names: BTreeSet<_> = packages.iter().map(Purl::name).collect();
        let mut by_file: BTreeMap<&ArtifactId, Vec<Attestation<'_>>> = BTreeMap::new();
        for download in &downloads {
            let statements = download.publication.iter().flat_map(quorate_publishers::Publication::results);
            // A result that may not replace a lost finding must not outvote it either.
            let is_open = |file: &ArtifactId| download.lost_findings.iter().any(|lost| lost.artifact() == file);
            let statements = statements.filter(|one| quorate_publishers::is_finding(one.result()) || !is_open(one.artifact()));
            let current = statements.map(|statement| Attestation { statement, is_current: download.check.problem.is_none() });
            let lost = download.lost_findings.iter().map(|statement| Attestation { statement, is_current: false });
            for attestation in current.chain(lost).filter(|one| names.contains(&one.statement.artifact().slot.package.name())) {
                by_file.entry(attestation.statement.artifact()).or_default().push(attestation);
            }
        }
        let mut check = trust.check();
        let policy = trust.policy().context("making the policy of the trusted publishers")?.with_vouches_of(&advice.policy);
        let counter = Counter { policy: &policy, vouches: &advice.vouches, can_reach_quorum: check.shortfall().is_none() };
        let mut releases: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (artifact, mut attestations) in by_file {
            let all = Arc::new(counter.count(artifact, &attestations));
            let lacks_commit = |one: &Attestation<'_>| one.statement.result().account.as_deref().is_some_and(Account::awaits_commit);
            let since_the_push = attestations.iter().any(lacks_commit).then(|| {
                let holding = Arc::new(Counter { can_reach_quorum: false, ..counter }.count(artifact, &attestations));
                attestations.retain(|one| !lacks_commit(one));
                SinceThePush { without: Arc::new(counter.count(artifact, &attestations)), holding }
            });
            releases.entry(artifact.slot.package.clone()).or_default().push(Counts { all, since_the_push });
        }
        check.publishers = downloads.into_iter().map(|download| download.check).collect();
        Ok(Self { releases, check: Some(check) })
    }
}
