//! The interface through which a report reads the results for a project's packages, whether from source comparisons or from rebuilds.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_inspect::Inspection;
use quorate_inspect::inspector::changes::FileStatus;
use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::account::Report;
use quorate_proto::result::{Outcome, RebuildResult, Source};
use quorate_proto::track_record::Departure;
use quorate_proto::{Digest, Purl};
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;

use crate::code::CheckedCode;
use crate::facts::FactCache;

/// The name under which the result of a rebuild says why a bundle's differences are no finding.
const UNVERIFIED_BUNDLE: &str = "unverified-bundle";

/// The results of checking a project's packages.
pub trait Findings: Sync {
    /// Returns the conclusions for a release's files. Files without a conclusion are left out.
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion>;

    /// Returns the evidence about one file, if the file was checked on this machine.
    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence>;

    /// Returns the names of a release's files, or no names if the registry was not asked to list them.
    fn file_names(&self, _package: &Purl) -> Names {
        Names::default()
    }

    /// Returns how much of a package's code was found in its commit, or `None` if the package was rebuilt or never compared.
    fn look(&self, _package: &Purl, _digest: Digest) -> Option<Look> {
        None
    }

    /// Returns which of a published file's contents are checked and what has changed, if that is known already.
    fn code(&self, _package: &Purl, _digest: Digest) -> Option<Arc<CheckedCode>> {
        None
    }

    /// Returns the checksums other than SHA-256 that a published file is already known to match.
    fn checksums(&self, _package: &Purl, _digest: Digest) -> Option<&BTreeSet<String>> {
        None
    }

    /// Returns the stored facts about settled packages, if these findings use them.
    fn fact_cache(&self) -> Option<&FactCache> {
        None
    }
}

/// The evidence about one published file.
#[derive(Clone, Debug)]
pub struct Evidence {
    /// The outcome of the rebuild, or the reason why there was none.
    pub outcome: Outcome,
    /// The source that the file was compared with.
    pub source: Option<Source>,
    /// The result of the source comparison.
    pub account: Option<Account>,
    /// The diffs of the package's files that could not be traced to its source, as JSON.
    pub report: Option<Vec<u8>>,
    /// The differences between the published file and the rebuilt file, as JSON.
    pub differences: Option<Vec<u8>>,
    /// Why the differences between an action's bundle and its rebuild are no finding.
    pub(crate) inconclusive_because: Option<String>,
    /// Whether this is the finding of an earlier rebuild, which the cache has kept.
    pub(crate) is_remembered: bool,
}

/// Everything that is known about one published file.
#[derive(Clone, Debug)]
pub(crate) struct CheckedFile {
    pub(crate) conclusion: Conclusion,
    /// `None` if the conclusion comes from the attestations of others.
    pub(crate) evidence: Option<Evidence>,
    pub(crate) code: Option<Arc<CheckedCode>>,
}

/// Returns why the differences between an action's bundle and its rebuild neither verify nor flag the action, if that is so.
pub fn inconclusive_because(result: &RebuildResult) -> Option<&str> {
    result.assists.iter().find(|assist| assist.name == UNVERIFIED_BUNDLE).map(|assist| assist.reason.as_str())
}

impl Evidence {
    /// Takes the evidence from a source comparison.
    pub(crate) fn of(inspection: &Inspection) -> Self {
        let Inspection { outcome, source, account, report, differences, .. } = inspection.clone();
        Self { outcome, source, account, report, differences, inconclusive_because: None, is_remembered: false }
    }

    /// Takes the evidence from the result of a rebuild and its two evidence files.
    pub fn of_result(result: RebuildResult, report: Option<Vec<u8>>, differences: Option<Vec<u8>>) -> Self {
        let inconclusive_because = inconclusive_because(&result).map(str::to_owned);
        let RebuildResult { outcome, source, account, .. } = result;
        Self { outcome, source, account: account.map(|account| *account), report, differences, inconclusive_because, is_remembered: false }
    }

    /// Returns the changes that no source explains, with diffs of the first ones.
    pub(crate) fn untraced(&self) -> Report {
        self.report.as_deref().and_then(|bytes| serde_json::from_slice(bytes).ok()).unwrap_or_default()
    }

    /// Returns the risk signals that were found, including those that a signed approval has cleared.
    pub(crate) fn signals(&self) -> &[Departure] {
        self.account.as_ref().and_then(|account| account.track_record.as_ref()).map_or(&[], |record| &record.departures)
    }
}

impl CheckedFile {
    pub(crate) fn of(conclusion: Conclusion, findings: &dyn Findings, package: &Purl) -> Self {
        let digest = conclusion.artifact.digest;
        Self { conclusion, evidence: findings.evidence(package, digest), code: findings.code(package, digest) }
    }

    pub(crate) fn is_action(&self) -> bool {
        self.conclusion.artifact.slot.package.is_action()
    }

    pub(crate) fn account(&self) -> Option<&Account> {
        self.evidence.as_ref()?.account.as_ref()
    }

    /// Returns the risk signals that count.
    pub(crate) fn signals(&self) -> &[Departure] {
        self.evidence.as_ref().filter(|_| self.conclusion.details.departure.is_some()).map_or(&[], Evidence::signals)
    }

    pub(crate) fn has_unchecked_code(&self) -> bool {
        !self.conclusion.state.is_verified() && self.code.as_ref().is_none_or(|code| code.worst.status() >= FileStatus::Unchecked)
    }
}
