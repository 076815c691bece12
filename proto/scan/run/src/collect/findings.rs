//! What is known about the published files of each release. Every source of evidence returns these types.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_inspect::Inspection;
use quorate_lockfile::target::Names;
use quorate_proto::account::{Account, Report};
use quorate_proto::result::{Outcome, RebuildResult, SignatureState, Source, uncounted};
use quorate_proto::track_record::Departure;
use quorate_proto::{Digest, Purl};
use quorate_tally::conclusion::Conclusion;
use serde::{Deserialize, Serialize};

use super::code::CheckedCode;
use super::proof::{self, Proof};
use crate::work::failure::Failure;

/// The name under which the result of a rebuild says why a bundle's differences are no finding.
const UNVERIFIED_BUNDLE: &str = "unverified-bundle";

/// What a source of evidence has found about each release.
pub type Findings = BTreeMap<Purl, CheckedRelease>;

/// What is known about one release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CheckedRelease {
    /// The names of the release's files, if the registry was asked to list them.
    pub names: Names,
    /// Those of them that count on every machine, because they arrived late or had no counterpart in the previous release.
    #[serde(skip)]
    pub(crate) unusual: BTreeSet<Digest>,
    /// The files that have a result.
    pub files: Vec<CheckedFile>,
    /// The error that stopped the latest check before all files had a result.
    pub failure: Option<Failure>,
    /// The number of files whose inspection has begun. The other files have their result from stored facts.
    #[serde(skip)]
    pub(crate) inspections: u64,
}

/// What is known about one published file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CheckedFile {
    pub(crate) conclusion: Conclusion,
    /// `None` if the conclusion comes from the attestations of others.
    pub(crate) evidence: Option<Evidence>,
    /// Which of the file's contents are checked and what has changed, if that is known already.
    #[serde(skip)]
    pub(crate) code: Option<Arc<CheckedCode>>,
    /// The checksums other than SHA-256 that the file matches. `None` if this machine has not compared the file.
    #[serde(skip)]
    pub(crate) checksums: Option<BTreeSet<String>>,
}

/// The evidence that this machine has about one published file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Evidence {
    /// The outcome of the rebuild, or the reason why there was none.
    pub(crate) outcome: Outcome,
    /// The source that the file was compared with.
    pub(crate) source: Option<Source>,
    /// The result of the source comparison.
    pub(crate) account: Option<Account>,
    /// The diffs of the package's files that could not be traced to its source, as JSON.
    pub(crate) report: Option<String>,
    /// The differences between the published file and the rebuilt file, as JSON.
    pub(crate) differences: Option<String>,
    /// Why the differences between an action's bundle and its rebuild are no finding.
    pub(crate) inconclusive_because: Option<String>,
    /// Why a rebuild has neither verified nor cleared the file, although it gave a package.
    #[serde(default)]
    pub(crate) uncounted_because: Option<String>,
    /// Says which new part of the release workflow a differing rebuild went without.
    #[serde(default)]
    pub(crate) left_out_part: Option<String>,
    pub(crate) method: Method,
}

/// How evidence was obtained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Method {
    Comparison,
    Rebuild,
    /// An earlier rebuild has flagged the file, and the cache has kept that finding.
    RememberedRebuild,
}

impl CheckedRelease {
    /// Describes a release with the results of rebuilds.
    pub const fn new(names: Names, files: Vec<CheckedFile>, failure: Option<Failure>) -> Self {
        Self { names, unusual: BTreeSet::new(), files, failure, inspections: 0 }
    }

    /// Returns the source that this machine has found for the release, if any.
    pub(crate) fn source(&self) -> Option<&Source> {
        self.files.iter().find_map(|file| file.evidence.as_ref()?.source.as_ref())
    }

    /// Returns whether the release's commit or tag has a signature that was not verified. An attacker can sign a commit too.
    pub(crate) fn has_unverified_signature(&self) -> bool {
        self.source().and_then(|source| source.signature.as_ref()).is_some_and(|signature| signature.state != SignatureState::Verified)
    }
}

impl CheckedFile {
    /// Describes a file with the evidence behind its conclusion.
    pub const fn new(conclusion: Conclusion, evidence: Option<Evidence>) -> Self {
        Self { conclusion, evidence, code: None, checksums: None }
    }

    /// Describes a file whose conclusion comes from the attestations of others.
    pub(crate) const fn of_others(conclusion: Conclusion) -> Self {
        Self::new(conclusion, None)
    }

    pub(crate) const fn digest(&self) -> Digest {
        self.conclusion.artifact.digest
    }

    pub(crate) fn is_action(&self) -> bool {
        self.conclusion.artifact.slot.package.is_action()
    }

    pub(crate) fn account(&self) -> Option<&Account> {
        self.evidence.as_ref()?.account.as_ref()
    }

    pub(crate) fn uncounted_because(&self) -> Option<&str> {
        self.evidence.as_ref()?.uncounted_because.as_deref()
    }

    /// Returns the risk signals that count.
    pub(crate) fn signals(&self) -> &[Departure] {
        self.evidence.as_ref().filter(|_| self.conclusion.details.departure.is_some()).map_or(&[], Evidence::signals)
    }

    pub(crate) fn proof(&self) -> Proof {
        proof::of_file(self.conclusion.state, self.code.as_ref().map(|code| code.worst), self.signals())
    }

    pub(crate) fn has_unchecked_code(&self) -> bool {
        self.proof().is_err()
    }

    /// Returns whether the conclusion is a quorum's, and only says that their rebuilds have neither verified nor flagged the file.
    pub(crate) fn is_undecided_by_others(&self) -> bool {
        self.evidence.is_none() && !self.conclusion.state.is_verified() && !self.conclusion.is_against()
    }
}

impl Evidence {
    /// Takes the evidence from a source comparison.
    pub(crate) fn of(inspection: &Inspection) -> Self {
        let Inspection { outcome, source, account, report, differences, .. } = inspection.clone();
        Self {
            outcome,
            source,
            account,
            report: text(report),
            differences: text(differences),
            inconclusive_because: None,
            uncounted_because: None,
            left_out_part: None,
            method: Method::Comparison,
        }
    }

    /// Takes the evidence from the result of a rebuild and its two evidence files.
    pub fn of_result(result: RebuildResult, report: Option<Vec<u8>>, differences: Option<Vec<u8>>) -> Self {
        Self {
            inconclusive_because: inconclusive_because(&result).map(str::to_owned),
            uncounted_because: uncounted::because(&result.assists).map(str::to_owned),
            left_out_part: result.assists.iter().find(|assist| assist.name == uncounted::LEFT_OUT_PART).map(|assist| assist.reason.clone()),
            outcome: result.outcome,
            source: result.source,
            account: result.account.map(|account| *account),
            report: text(report),
            differences: text(differences),
            method: Method::Rebuild,
        }
    }

    /// Returns the changes that no source explains, with diffs of the first ones.
    pub(crate) fn untraced(&self) -> Report {
        self.report.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Returns the risk signals that were found, including those that a signed approval has cleared.
    pub(crate) fn signals(&self) -> &[Departure] {
        self.account.as_ref().and_then(|account| account.track_record.as_ref()).map_or(&[], |record| &record.departures)
    }
}

/// Returns why the differences between an action's bundle and its rebuild neither verify nor flag the action, if that is so.
pub fn inconclusive_because(result: &RebuildResult) -> Option<&str> {
    result.assists.iter().find(|assist| assist.name == UNVERIFIED_BUNDLE).map(|assist| assist.reason.as_str())
}

pub(crate) fn conclusions(files: &[CheckedFile]) -> Vec<Conclusion> {
    files.iter().map(|file| file.conclusion.clone()).collect()
}

/// Merges two lists into one result for each file. The conclusion in `given` is preferred, unless only the one in `own` flags the file, or
/// the given one is undecided and no graver.
pub(crate) fn merged(mut given: Vec<CheckedFile>, own: Vec<CheckedFile>) -> Vec<CheckedFile> {
    let gravity = |file: &CheckedFile| (file.conclusion.details.caveat, file.conclusion.details.departure);
    for own in own {
        match given.iter_mut().find(|given| given.conclusion.artifact == own.conclusion.artifact) {
            Some(given) if own.conclusion.is_against() && !given.conclusion.is_against() => *given = own,
            Some(given) if given.is_undecided_by_others() && gravity(&own) >= gravity(given) => *given = own,
            Some(given) => *given = CheckedFile { conclusion: given.conclusion.clone(), ..own },
            None => given.push(own),
        }
    }
    given
}

fn text(json: Option<Vec<u8>>) -> Option<String> {
    json.map(|json| String::from_utf8_lossy(&json).into_owned())
}
