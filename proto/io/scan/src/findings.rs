//! What a report needs to know about the packages that were checked, whether by a comparison or by a rebuild.

use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::result::{Outcome, Source};
use quorate_proto::{Digest, Purl};
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;

/// The results about a project's packages.
pub trait Findings: Sync {
    /// The conclusion about each file of a release that has one.
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion>;

    /// The evidence about one file, if it was checked on this machine.
    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence>;

    /// The names of a release's files, as far as its registry has listed them.
    fn file_names(&self, _package: &Purl) -> Names {
        Names::default()
    }

    /// How much of a file its commit explains. `None` unless the file was compared without a rebuild.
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
    /// The changed lines of the unexplained files, as JSON.
    pub report: Option<Vec<u8>>,
    /// The differences from the rebuilt file, as JSON.
    pub differences: Option<Vec<u8>>,
}
