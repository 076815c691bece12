//! The interface through which a report reads the results for a project's packages, whether from source comparisons or from rebuilds.

use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::result::{Outcome, Source};
use quorate_proto::{Digest, Purl};
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;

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
}
