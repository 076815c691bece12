//! Holds the results of a scan's source comparisons, and provides them to the report through the [`Findings`] trait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_lockfile::target::Names;
use quorate_proto::{Digest, Purl};
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;

use crate::code::CheckedCode;
use crate::facts::{FactCache, FileFacts};
use crate::failure::Failure;
use crate::findings::{CheckedFile, Evidence, Findings};
use crate::given::Given;

/// Everything that a scan knows about its packages.
pub(super) struct Compared {
    pub(super) releases: BTreeMap<Purl, ComparedRelease>,
    pub(super) given: Arc<Given>,
    pub(super) facts: Arc<FactCache>,
    /// The results of earlier rebuilds on this machine.
    pub(super) earlier: Option<Box<dyn Findings>>,
}

/// The results of the source comparisons for one release.
pub(super) struct ComparedRelease {
    pub(super) package: Purl,
    /// The names of the release's files, if the registry was asked to list them.
    pub(super) names: Names,
    pub(super) files: Vec<CheckedFile>,
    /// For each file, the checksums other than SHA-256 that it matches.
    checksums: BTreeMap<Digest, BTreeSet<String>>,
    /// The number of files whose inspection has begun. The other files have their result from stored facts.
    pub(super) inspections: u64,
    /// The error that stopped the comparison before all of the release's files had a result, if there was one.
    pub(super) failure: Option<Failure>,
}

impl ComparedRelease {
    /// Creates the results of a release of which no file has been compared yet.
    pub(super) fn new(package: Purl) -> Self {
        Self { package, names: Names::default(), files: Vec::new(), checksums: BTreeMap::new(), inspections: 0, failure: None }
    }

    /// Adds the result for a file, which follows from `facts`.
    pub(super) fn add(&mut self, file: CheckedFile, facts: &FileFacts) {
        self.files.push(file);
        self.checksums.insert(facts.artifact.digest, facts.checksums.clone());
    }
}

impl Compared {
    pub(super) fn own_file(&self, package: &Purl, digest: Digest) -> Option<&CheckedFile> {
        self.releases.get(package)?.files.iter().find(|file| file.conclusion.artifact.digest == digest)
    }
}

impl Findings for Compared {
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        let own = self.releases.get(package).into_iter().flat_map(|release| &release.files);
        self.given.with(package, own.map(|file| file.conclusion.clone()).collect())
    }

    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        self.own_file(package, digest).and_then(|file| file.evidence.clone()).or_else(|| self.earlier.as_ref()?.evidence(package, digest))
    }

    fn file_names(&self, package: &Purl) -> Names {
        self.releases.get(package).map(|release| release.names.clone()).unwrap_or_default()
    }

    fn look(&self, package: &Purl, digest: Digest) -> Option<Look> {
        let file = self.own_file(package, digest)?;
        // The signed comparison does not list the files that were only tolerated.
        file.account().map(Look::of).map(|look| if look == Look::Source && file.has_unchecked_code() { Look::Generated } else { look })
    }

    fn code(&self, package: &Purl, digest: Digest) -> Option<Arc<CheckedCode>> {
        self.own_file(package, digest)?.code.clone()
    }

    fn checksums(&self, package: &Purl, digest: Digest) -> Option<&BTreeSet<String>> {
        self.releases.get(package)?.checksums.get(&digest)
    }

    fn fact_cache(&self) -> Option<&FactCache> {
        Some(&self.facts)
    }
}
