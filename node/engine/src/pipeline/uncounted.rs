//! Makes the result of a release whose rebuild does not count. Does no I/O. SPEC source-comparison: When a rebuild counts.

use quorate_proto::result::uncounted::{RECHECK_AT, UNCOUNTED_BUILD};
use quorate_proto::result::{Assist, Outcome};
use quorate_proto::{Digest, Timestamp};

use crate::ecosystem::{UNUSED_LOCK, assist};
use crate::finding::Finding;

/// The maximum number of reasons that a result lists.
const LISTED_MAX: usize = 4;

/// One reason why a rebuild does not count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Doubt {
    /// The input, file or step.
    pub(super) subject: String,
    /// A clause that can follow "the rebuild does not count, because".
    pub(super) reason: String,
    /// When the doubt may have ended. `None` if waiting does not end it.
    pub(super) recheck_at: Option<Timestamp>,
}

impl Doubt {
    /// Returns a doubt if a build has ignored the commit's lock file, because it then had other inputs than the commit names.
    pub(super) fn of_lock_file(built: &Finding) -> Option<Self> {
        let file = &built.assists.iter().find(|assist| assist.name == UNUSED_LOCK)?.value;
        Some(Self { subject: file.clone(), reason: format!("it could not install the versions in the commit's {file}"), recheck_at: None })
    }
}

/// Combines the finding of a source comparison with the record of a build that does not count for the reasons in `doubts`.
///
/// The build's tools and provenance stay, so that an incident about one of its inputs finds the release.
pub(super) fn finding(compared: Finding, built: Finding, mut doubts: Vec<Doubt>) -> Finding {
    // The reason that lasts longest comes first.
    doubts.sort_by_key(|doubt| doubt.recheck_at.map(std::cmp::Reverse));
    let first = doubts.first().expect("a rebuild without doubts counts");
    let lead = if built.outcome.reproduces() { "the rebuild matches but" } else { "the rebuild" };
    let outcome = Outcome::SourceUnavailable { summary: format!("{lead} does not count, because {}", first.reason) };
    let recheck = first.recheck_at.map(|time| assist(RECHECK_AT, &time.whole_seconds().to_string(), "the build may count from then on"));
    let reasons = doubts.iter().take(LISTED_MAX).map(|doubt| assist(UNCOUNTED_BUILD, &doubt.subject, &doubt.reason));
    let assists: Vec<Assist> = reasons.chain(recheck).chain(built.assists).collect();

    let report = compared.account.as_ref().and_then(|account| account.report);
    let is_named = |blob: &Vec<u8>| [Some(built.environment.digest), report].contains(&Some(Digest::of(blob)));
    let mut blobs: Vec<_> = built.blobs.into_iter().chain(compared.blobs).filter(is_named).collect();
    blobs.dedup();
    Finding { outcome, account: compared.account, assists, blobs, anomalies: Vec::new(), intermediates: None, ..built }
}
