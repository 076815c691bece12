//! Makes an account of its grounds and the judge's conclusion. Does no I/O. SPEC account: Format.

use std::collections::BTreeMap;

use quorate_proto::account::{Account, Conclusion, Origins, Predecessor, Report};
use quorate_proto::attested::Attested;
use quorate_proto::module_sum::SumEntry;
use quorate_proto::track_record::{TrackRecord, Weight};
use quorate_proto::{Digest, ModuleSum};

use super::attach;
use crate::judge::Ruling;

/// The evidence of an [`Account`], whose fields these are. Those who collect it cannot state a conclusion.
#[derive(Debug, Default)]
pub struct AccountDraft {
    pub repository: Option<String>,
    pub named_repository: Option<String>,
    pub commit: Option<String>,
    pub off_branch: bool,
    pub predecessor: Option<Predecessor>,
    pub members: Origins,
    pub compiled: u32,
    pub unstamped: BTreeMap<Digest, Digest>,
    pub sum: Option<ModuleSum>,
    pub sum_entry: Option<SumEntry>,
    pub attested: Option<Attested>,
    pub track_record: Option<TrackRecord>,
    /// All changes, with their lines.
    pub report: Report,
}

impl AccountDraft {
    /// Makes the track record agree with the ruling. One that did not downgrade the file, such as an accusation, drops that weight.
    pub fn ruled(mut self, ruling: Ruling) -> Self {
        if let Some(record) = &mut self.track_record {
            record.otherwise = ruling.is_downgraded.then_some(ruling.conclusion);
            record.departures.retain(|departure| ruling.is_downgraded || departure.weight < Weight::Downgraded);
        }
        self
    }

    /// Returns the account, and its report as an evidence file unless that is empty.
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
