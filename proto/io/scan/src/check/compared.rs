//! Holds the results of a scan's source comparisons, and provides them to the report through the [`Findings`] trait.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_lockfile::target::Names;
use quorate_proto::{Digest, Purl};
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;

use crate::code::CheckedCode;
use crate::failure::Failure;
use crate::findings::{CheckedFile, Evidence, Findings};
use crate::given::Given;

/// Everything that a scan knows about its packages.
pub(super) struct Compared {
    pub(super) releases: BTreeMap<Purl, ComparedRelease>,
    pub(super) given: Arc<Given>,
    /// The results of earlier rebuilds on this machine.
    pub(super) earlier: Option<Box<dyn Findings>>,
}

/// The results of the source comparisons for one release.
pub(super) struct ComparedRelease {
    pub(super) package: Purl,
    /// The names of the release's files, if the registry was asked to list them.
    pub(super) names: Names,
    pub(super) files: Vec<CheckedFile>,
    /// The error that stopped the comparison before all of the release's files had a result, if there was one.
    pub(super) failure: Option<Failure>,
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
}
