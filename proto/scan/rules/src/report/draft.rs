//! Combines the collected evidence and the judge's conclusion into an `Account`, the signed result of a source comparison. Does no I/O.
//!
//! SPEC source-comparison: Format.

use std::collections::BTreeMap;

use quorate_proto::account::{Account, Conclusion, Origins, Predecessor, Report};
use quorate_proto::attested::Attested;
use quorate_proto::module_sum::SumEntry;
use quorate_proto::track_record::{TrackRecord, Weight};
use quorate_proto::{Digest, ModuleSum};

use super::attach;
use crate::judge::Ruling;

/// The evidence for an [`Account`], without a conclusion. The code that collects evidence fills this in, and only the judge concludes.
#[derive(Clone, Debug, Default)]
pub struct AccountDraft {
    /// The URL of the repository that the package's older releases name.
    pub repository: Option<String>,
    /// The URL of the repository that this release names, if it differs from `repository`.
    pub named_repository: Option<String>,
    /// The ID of the release's commit.
    pub commit: Option<String>,
    /// Whether the commit is outside the default branch and all release branches, although the previous release's commit is on one.
    pub off_branch: bool,
    /// The previous release that the package was compared with.
    pub predecessor: Option<Predecessor>,
    /// How many of the package's files come from each origin, such as the commit or a rebuild.
    pub members: Origins,
    /// The number of compiled files that neither the repository nor a rebuild contains.
    pub compiled: u32,
    /// Maps the digest of each reported file to a digest that ignores the release's version. Signed approvals compare the latter.
    pub unstamped: BTreeMap<Digest, Digest>,
    /// The checksum of the published artifact, if it is a Go module.
    pub sum: Option<ModuleSum>,
    /// The entry of Go's checksum database that has this checksum, if the node has verified one.
    pub sum_entry: Option<SumEntry>,
    /// The publisher's provenance. `None` if neither this release nor the previous release has any.
    pub attested: Option<Attested>,
    /// The risk signals of the release. `None` if the release was not checked for them.
    pub track_record: Option<TrackRecord>,
    /// All unexplained changes, with their diffs.
    pub report: Report,
}

impl AccountDraft {
    /// Makes the recorded risk signals consistent with the judge's final decision (`ruling`).
    ///
    /// Signals that are trust downgrades are kept only if the judge decided on a trust downgrade. They are dropped if, for example, it
    /// flagged the release instead.
    #[must_use]
    pub fn ruled(mut self, ruling: Ruling) -> Self {
        if let Some(record) = &mut self.track_record {
            record.otherwise = ruling.is_downgraded.then_some(ruling.conclusion);
            record.departures.retain(|departure| ruling.is_downgraded || departure.weight < Weight::Downgraded);
        }
        self
    }

    /// Returns the `Account` with this conclusion, and the serialized report unless the report is empty.
    pub fn account(self, conclusion: Conclusion) -> (Account, Option<Vec<u8>>) {
        let mut account = Account {
            conclusion,
            repository: self.repository,
            named_repository: self.named_repository,
            commit: self.commit,
            off_branch: self.off_branch,
            predecessor: self.predecessor,
            members: self.members,
            compiled: self.compiled,
            changes: Vec::new(),
            unstamped: self.unstamped,
            report: None,
            sum: self.sum,
            sum_entry: self.sum_entry,
            attested: self.attested,
            track_record: self.track_record,
        };
        let evidence = attach(&mut account, self.report);
        (account, evidence)
    }
}
