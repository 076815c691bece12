//! All that the tasks of an audit share, and what it knows about a release.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_lockfile::target::Choice;
use quorate_lockfile::{Entry, Target};
use quorate_proto::account::Account;
use quorate_proto::result::Source;
use quorate_proto::track_record::TrackRecord;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::{Facts, Look};
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::{Disposition, State};

use super::given::Given;
use super::memo::Memo;
use super::results::Results;
use super::review::Evidence;

/// How far an audit examines a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// Its account and its track record.
    Account,
    /// Its rebuild too.
    Build,
}

/// What all tasks of an audit share.
pub(super) struct Audit {
    pub(super) depth: Depth,
    /// Whether a file passes that was examined, is not verified, and has nothing against it.
    pub(super) allows_unverified: bool,
    /// Without builds they are in a temporary folder, because a build could take them back.
    pub(super) results: Results,
    /// The results of earlier audits, if this one builds nothing.
    pub(super) earlier: Option<Results>,
    pub(super) given: Given,
    pub(super) memo: Memo,
    pub(super) cache: Cache,
    /// The npm releases whose checksum has changed since the revision of `--since`.
    pub(super) repinned: BTreeSet<Purl>,
    pub(super) target: Target,
    /// The options that can change an answer, in any form.
    pub(super) settings: String,
    /// The time for both passes over one package.
    pub(super) time_limit: Duration,
}

impl Audit {
    /// Divides the files of a package.
    pub(super) fn choice(&self, entry: &Entry) -> Choice {
        let (known, names) = entry.purl.as_ref().map(|purl| (self.conclusions(purl), self.memo.names(purl))).unwrap_or_default();
        Facts { policy: self.results.policy(), advisories: &Advisories::default(), known: &known }.choice(entry, &self.target, &names)
    }

    /// Whether there is a lasting answer about each pinned file, or about the release if none is pinned.
    pub(super) fn has(&self, package: &Purl, pinned: &BTreeSet<Digest>) -> bool {
        let [own, due] = self.results.digests(package);
        let settled = &own | &self.given.digests(package);
        if pinned.is_empty() { !settled.is_empty() && due.is_subset(&settled) } else { pinned.is_subset(&settled) }
    }

    /// Whether a changed checksum is to be compared with a file that the cache lacks.
    pub(super) fn lacks_bytes(&self, package: &Purl) -> bool {
        self.repinned.contains(package) && self.conclusions(package).iter().any(|file| self.cache.get(file.artifact.digest).is_none())
    }

    /// The conclusion about each file of the release that anybody has examined.
    pub(super) fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        let mut own = self.results.conclusions(package);
        if self.depth == Depth::Account {
            own = own.into_iter().map(|file| self.as_looked_at(package, file)).collect();
        }
        let mut all = self.given.with(package, own);
        for file in all.iter_mut().filter(|file| self.allows_unverified && self.is_unverified_as_usual(package, file)) {
            file.disposition = Disposition::Met;
        }
        all
    }

    /// A notable file is among these. Its wait is decided later.
    fn is_unverified_as_usual(&self, package: &Purl, file: &Conclusion) -> bool {
        let lacks_account = self.results.last(package, file.artifact.digest).is_some_and(|result| result.account.is_none());
        let is_unverified = matches!(file.state, State::Unverified | State::Unbuildable);
        is_unverified && !lacks_account && file.disposition == Disposition::NotEnoughEvidence && file.details.may_pass_as_unknown()
    }

    /// Words a conclusion by the account alone. Not even a Go module, whose comparison needs no build, is called verified.
    fn as_looked_at(&self, package: &Purl, mut file: Conclusion) -> Conclusion {
        file.details.sources.clear();
        let (version, digest) = (package.version().unwrap_or_default(), file.artifact.digest);
        let Some(account) = self.account(package, digest) else { return file };
        // A network waits some minutes for a late commit before it raises an alarm. This answer alarms nobody else.
        if account.conclusion.accuses() && file.state == State::Pending {
            let reason = format!("{}. It is only minutes old, so its commit may still be pushed", account.headline(version));
            return Conclusion { state: State::Suspect, disposition: Disposition::Violated, reason, ..file };
        }
        if account.conclusion.accuses() {
            return file;
        }
        if let Some(now) = file.details.public_since.filter(|_| file.published.is_none()) {
            file.details.public_since = Some(self.first_seen(digest, now));
        }
        if file.state == State::Explained || file.disposition == Disposition::Violated {
            return file;
        }
        let clauses = account.track_record.as_ref().map(TrackRecord::clauses).unwrap_or_default();
        let departures = if clauses.is_empty() { String::new() } else { format!("; {}", clauses.join("; ")) };
        let reason = format!("{version} has {}{departures}", Look::of(&account).meaning());
        Conclusion { state: State::Unverified, reason, ..file }
    }

    /// When this machine first looked at a file whose registry states no time. The wait of a notable file counts from then.
    fn first_seen(&self, digest: Digest, now: Timestamp) -> Timestamp {
        let name = format!("seen-{}", digest.to_hex());
        self.cache.own_derived(&name).and_then(|text| text.parse().ok()).unwrap_or_else(|| {
            // If this fails, the wait only begins again.
            let _ = self.cache.put_own_derived(&name, &[now.to_string().as_bytes()]);
            now
        })
    }

    /// The least that the accounts of these files show. `None` if this audit has made none.
    pub(super) fn look(&self, package: &Purl, files: &BTreeSet<Digest>) -> Option<Look> {
        files.iter().filter_map(|digest| Some(Look::of(&*self.account(package, *digest)?))).max()
    }

    fn account(&self, package: &Purl, digest: Digest) -> Option<Box<Account>> {
        self.results.last(package, digest)?.account
    }

    /// This machine's results about these files.
    pub(super) fn evidence(&self, package: &Purl, files: &BTreeSet<Digest>) -> Vec<Evidence> {
        files.iter().filter_map(|digest| self.stores().find_map(|results| results.evidence(package, *digest))).collect()
    }

    /// The source that this machine has found for a release.
    pub(super) fn source(&self, package: &Purl) -> Option<Source> {
        let found =
            |results: &Results| results.digests(package).into_iter().flatten().find_map(|digest| results.last(package, digest)?.source);
        self.stores().find_map(found)
    }

    fn stores(&self) -> impl Iterator<Item = &Results> {
        std::iter::once(&self.results).chain(&self.earlier)
    }
}
