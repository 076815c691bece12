//! Asks the sources of evidence, and keeps what they have found.

use std::sync::Arc;

use quorate_lockfile::project::Item;
use quorate_manual::say;
use quorate_proto::PackageType;
use quorate_report::{OsvCheck, TrustCheck};

use super::commits;
use super::comparisons;
use super::fact_cache::FactCache;
use super::findings::{CheckedRelease, Findings};
use super::flagged;
use super::known::KnownProject;
use super::malware::Malware;
use super::package::{PackageFacts, Sources};
use super::publishers::Imported;
use super::rebuilds;
use super::{split_packages, upgrades};
use crate::select::project::Packages;
use crate::settings::options::Invocation;
use crate::work::workspace::Workspace;

/// The number of Maven artifacts from which a scan warns that the registry may block it.
const MAVEN_ARTIFACTS_MIN: usize = 25;

/// All evidence that has been collected about a project's packages so far.
pub(crate) struct EvidenceStore<'a> {
    pub(crate) known: &'a Arc<KnownProject>,
    pub(crate) workspace: &'a Workspace,
    pub(crate) findings: Findings,
    malware: Malware,
    imported: Imported,
    /// The stored facts about settled releases. `None` until the packages have been compared.
    fact_cache: Option<Arc<FactCache>>,
    /// The number of files that were inspected, as opposed to taken from stored facts.
    inspections: u64,
}

impl<'a> EvidenceStore<'a> {
    /// Begins with the verdicts that exist already.
    pub(crate) fn new(known: &'a Arc<KnownProject>, workspace: &'a Workspace) -> Self {
        workspace.inspector.accept_moves(known.project.advice.accepted_moves());
        let findings = known.given().clone();
        Self { known, workspace, findings, malware: Malware::default(), imported: Imported::default(), fact_cache: None, inspections: 0 }
    }

    /// Returns the releases that are worth checking. A malware record already blocks a release.
    pub(crate) fn packages_to_check(&self) -> Packages {
        self.known.packages_to_check(&self.findings, |entry| self.malware.records_of(entry).is_empty())
    }

    /// Compares each package with its source. Meanwhile, asks OSV and downloads what the trusted publishers attest.
    pub(crate) async fn compare(&mut self, invocation: Invocation<'_>) -> anyhow::Result<()> {
        let project = &self.known.project;
        let cache = &self.workspace.cache;
        let fact_cache = Arc::new(FactCache::open(cache, project, invocation.sources)?);
        let packages = self.packages_to_check();
        if let artifacts @ MAVEN_ARTIFACTS_MIN.. = packages.keys().filter(|package| package.kind() == Some(PackageType::Maven)).count() {
            say!(
                "note: a first scan of {artifacts} Maven artifacts takes about 20 requests for each. Maven Central may block your address \
                 for that, so use a repository manager as the mirror in Maven's settings.xml, if you have not done so"
            );
        }
        let comparing = comparisons::compare(packages, self.known, &fact_cache, self.workspace, invocation.options);
        let importing = Imported::of(&project.standards.trust, &project.advice, project.packages().into_keys().collect(), cache);
        let (compared, malware, imported) =
            tokio::try_join!(Box::pin(comparing), Box::pin(Malware::of(invocation, project.packages())), Box::pin(importing))?;
        self.inspections = compared.values().map(|release| release.inspections).sum();
        self.replace(compared);
        self.malware = malware;
        self.imported = imported;
        self.fact_cache = Some(fact_cache);
        Ok(())
    }

    /// Adds the results of rebuilds. If the packages have been compared, a rebuild that tells less does not replace a comparison.
    pub(crate) fn add_rebuilds(&mut self, rebuilt: Findings) {
        if self.fact_cache.is_none() {
            return self.replace(rebuilt);
        }
        for (package, release) in rebuilt {
            let release = self.with_given(&package, release);
            rebuilds::combine(self.findings.entry(package).or_default(), release);
        }
    }

    /// Adds the findings of earlier rebuilds, and learns what has changed in the files whose result comes from a rebuild.
    pub(crate) async fn complete(&mut self) {
        flagged::apply(&mut self.findings, &self.known.project.advice, &self.workspace.cache);
        let packages = self.packages_to_check();
        let releases = self.findings.iter_mut().filter(|(package, _)| packages.contains_key(package));
        Box::pin(upgrades::check_rebuilt(releases, self.known, self.workspace)).await;
        split_packages::mark(&mut self.findings);
    }

    /// Returns the facts about one entry of a dependency file.
    pub(crate) fn facts(&self, item: &'a Item) -> PackageFacts<'a> {
        let release = item.entry.purl.as_ref().and_then(|package| self.findings.get(package));
        let Self { known, workspace, malware, imported, .. } = self;
        PackageFacts::of(item, release.cloned().unwrap_or_default(), Sources { known, cache: &workspace.cache, malware, imported })
    }

    /// Adds the commits of each upgrade to its facts.
    pub(crate) async fn add_commits(&self, packages: &mut [PackageFacts<'_>]) {
        Box::pin(commits::add(packages, &self.findings, self.fact_cache.as_deref(), &self.workspace.inspector)).await;
    }

    /// Counts the releases whose commit or tag has a signature that was not verified.
    pub(crate) fn count_unverified_signatures(&self) -> usize {
        self.findings.values().filter(|release| release.has_unverified_signature()).count()
    }

    pub(crate) fn osv_check(&self) -> Option<OsvCheck> {
        self.malware.check.clone()
    }

    pub(crate) fn trust_check(&self) -> Option<TrustCheck> {
        self.imported.check.clone()
    }

    /// Enforces the cache's size limit after a scan's source comparisons.
    pub(crate) fn trim_cache(&self, limit_bytes: u64) {
        if self.fact_cache.is_some()
            && let Err(error) = self.workspace.cache.enforce_limit(limit_bytes, self.inspections)
        {
            say!("note: the cache may exceed its size limit: {error}");
        }
    }

    fn replace(&mut self, own: Findings) {
        for (package, release) in own {
            let release = self.with_given(&package, release);
            self.findings.insert(package, release);
        }
    }

    fn with_given(&self, package: &quorate_proto::Purl, own: CheckedRelease) -> CheckedRelease {
        let mut release = CheckedRelease { files: self.known.with_given(package, own.files), ..own };
        self.known.network.remove_weak_verdicts(&mut release);
        release
    }
}
