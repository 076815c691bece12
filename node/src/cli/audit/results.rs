//! The signed results of all audits of a user: an operator of one node, in a data folder of its own.
//!
//! Both keys are made at the first use. Verdicts follow from a policy in which this operator stands alone, so a colleague who
//! has such a policy gets the same ones.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_engine::ecosystem::MISSING_IMAGE;
use quorate_engine::pipeline::has_blocked_input;
use quorate_node::attest::{Finding, Place};
use quorate_node::blob::BlobStore;
use quorate_node::feed::{self, FeedError, Feeds, Own, Word, record};
use quorate_node::key;
use quorate_proto::account;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::provenance::{BLOB_BYTES_MAX, Provenance};
use quorate_proto::result::{NotAttemptedReason, Outcome, RebuildResult, SourceKind, uncounted};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{ArtifactId, Digest, OperatorId, Purl, SecretKey, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::text::sentence;
use quorate_scan::collect::findings::{CheckedFile, Evidence, inconclusive_because};
use quorate_scan::collect::flagged;
use quorate_scan::settings::advice::Advice;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::{Circumstances, Policy, State, tally_as_of};

use crate::cli::operator::{CERTIFICATE_DAYS_MAX, certificate};

/// Most members that the reason of a difference names.
const MEMBERS_NAMED_MAX: usize = 3;

/// A reader waits this long for another one to leave the folder.
const LOCK_TRIES: u32 = 30;
const LOCK_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Results {
    /// `None` if the results are only read. It holds the folder's lock.
    feeds: Option<Feeds>,
    blobs: BlobStore,
    key: SecretKey,
    operator: OperatorId,
    certificate: Vec<u8>,
    policy: Policy,
    vouches: Vec<Arc<VerifiedDeclaration>>,
    signed: Mutex<Vec<Signed>>,
}

/// A result with the bytes that others need to verify it.
struct Signed {
    item: FeedItem,
    statement: VerifiedStatement,
    /// Whether the file is to be rebuilt again. The result counts until another one replaces it.
    is_due: bool,
}

impl Results {
    /// Opens the folder, and makes the keys if it has none. The vouches of `advice` count in all verdicts.
    pub(super) fn open(dir: &Path, advice: &Advice) -> anyhow::Result<Self> {
        std::fs::create_dir_all(dir)?;
        let root = own_key(&dir.join("operator.key"), |_| Ok(()))?;
        let key = own_key(&dir.join("node.key"), |key| feed::begin(dir, &key.node_id()))?;
        let operator = root.operator_id();
        let own = Own { node: key.node_id(), operator };
        let blobs = BlobStore::open(&dir.join("blobs"))?;
        let feeds = Feeds::open(dir, own, BTreeSet::from([operator]), blobs.clone()).map_err(|error| match error {
            FeedError::Locked { .. } => anyhow::Error::from(error).context("another audit runs: wait for it, or pass another --dir"),
            other => other.into(),
        })?;
        let (certificate, _) = certificate(&root, own.node, CERTIFICATE_DAYS_MAX)?;
        let text = format!("version = 5\nthreshold = 1\n\n[[operator]]\nname = {:?}\nkey = \"{operator}\"\n", name());
        let policy = Policy::parse(&text).context("making the policy of this operator")?;
        let policy = policy.with_vouches_of(&advice.policy);
        let vouches = advice.vouches.clone();
        let items = feeds.own_items(0, usize::MAX)?;
        let signed = items.into_iter().filter_map(|item| Signed::verify(item, operator));
        let has_advisories = !advice.advisories.with_those_of(&advice.policy).is_empty();
        let signed =
            signed.filter(|one| !(has_advisories && is_match_with_blocked_input(one.statement.result(), &blobs, advice))).collect();
        Ok(Self { feeds: Some(feeds), blobs, key, operator, certificate, policy, vouches, signed: Mutex::new(signed) })
    }

    /// Reads the results that audits have stored in a folder, and leaves it unlocked. `None` if it has none, or stays locked.
    pub(super) fn read(dir: &Path, advice: &Advice) -> anyhow::Result<Option<Self>> {
        if !dir.join("node.key").exists() {
            return Ok(None);
        }
        for _ in 0..LOCK_TRIES {
            match Self::open(dir, advice) {
                Err(error) if matches!(error.downcast_ref(), Some(FeedError::Locked { .. })) => std::thread::sleep(LOCK_PAUSE),
                opened => return Ok(Some(Self { feeds: None, ..opened? })),
            }
        }
        eprintln!("note: the results of earlier builds are not used, because another audit runs");
        Ok(None)
    }

    /// Whose provenance verifies.
    pub(super) fn signers(&self) -> quorate_proto::attested::Signers {
        self.policy.signers()
    }

    /// The policy in which this operator stands alone.
    pub(super) const fn policy(&self) -> &Policy {
        &self.policy
    }

    pub(super) const fn operator(&self) -> OperatorId {
        self.operator
    }

    /// The operator's name in policies: that of the user.
    #[expect(clippy::unused_self, reason = "reads as a fact about the results")]
    pub(super) fn name(&self) -> String {
        name()
    }

    /// Signs a result, unless it repeats that the source is missing, or ends a downgrade without cause. It is on disk when this returns.
    pub(super) fn sign(&self, finding: Finding) -> anyhow::Result<()> {
        if self.is_needless(&finding) {
            return Ok(());
        }
        let now = Timestamp::from(SystemTime::now()).whole_seconds();
        let sign = |feed| {
            let signed = finding.sign(&self.key, Place { operator: self.operator, feed, reveals: None, now });
            for evidence in signed.evidence() {
                self.blobs.put(evidence)?;
            }
            Ok::<_, FeedError>(FeedItem { certificate: self.certificate.clone(), envelope: signed.envelope.bytes().to_vec() })
        };
        let feeds = self.feeds.as_ref().context("these results are only read")?;
        let item = tokio::task::block_in_place(|| feeds.sign(sign)).context("signing the result")?;
        self.signed().extend(Signed::verify(item, self.operator));
        Ok(())
    }

    fn is_needless(&self, finding: &Finding) -> bool {
        let is_of_file = |one: &&Signed| {
            let ArtifactId { slot, digest } = one.statement.artifact();
            (&slot.package, &slot.file, *digest) == (&finding.package, &finding.file, finding.published)
        };
        let signed = self.signed();
        let Some(last) = signed.iter().rfind(is_of_file).map(|one| one.statement.result()) else { return false };
        let artifact = finding.artifact();
        let before = Word::with_account(&artifact, &last.outcome, &last.assists, last.account.as_deref());
        let now = Word::with_account(&artifact, &finding.outcome, &finding.assists, finding.account.as_deref());
        now.launders(before) || (awaits_source(last) && last.account == finding.account && last.outcome == finding.outcome)
    }

    /// Lets the files be built again whose results are no reproduction.
    pub(super) fn retry_failures(&self) {
        for one in self.signed().iter_mut() {
            one.is_due |= !one.statement.result().outcome.reproduces();
        }
    }

    /// The files of the release with a lasting result, and those whose result is due to be repeated.
    pub(super) fn digests(&self, package: &Purl) -> [BTreeSet<Digest>; 2] {
        let settled: BTreeSet<_> = self.settled(package).map(|artifact| artifact.digest).collect();
        let due = self.artifacts(package).into_iter().map(|artifact| artifact.digest).filter(|digest| !settled.contains(digest)).collect();
        [settled, due]
    }

    /// The files of the release whose last result is not due to be repeated.
    fn settled(&self, package: &Purl) -> impl Iterator<Item = ArtifactId> {
        let is_settled =
            |artifact: &ArtifactId| self.signed().iter().rfind(|one| one.statement.artifact() == artifact).is_some_and(|last| !last.is_due);
        self.artifacts(package).into_iter().filter(is_settled)
    }

    fn artifacts(&self, package: &Purl) -> BTreeSet<ArtifactId> {
        let signed = self.signed();
        signed.iter().map(|one| one.statement.artifact()).filter(|artifact| artifact.slot.is_of(package)).cloned().collect()
    }

    /// The conclusion about each file of the release that has a result, at this moment.
    pub(super) fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        self.artifacts(package).into_iter().map(|artifact| self.conclusion(&artifact)).collect()
    }

    /// The same with the evidence behind each conclusion.
    pub(super) fn files(&self, package: &Purl) -> Vec<CheckedFile> {
        self.artifacts(package).iter().map(|artifact| self.file(package, artifact)).collect()
    }

    /// The same for the files whose result is not due to be repeated.
    pub(super) fn lasting_files(&self, package: &Purl) -> Vec<CheckedFile> {
        self.settled(package).map(|artifact| self.file(package, &artifact)).collect()
    }

    fn file(&self, package: &Purl, artifact: &ArtifactId) -> CheckedFile {
        CheckedFile::new(self.conclusion(artifact), self.evidence(package, artifact.digest))
    }

    /// The last result about a file of the release.
    fn last(&self, package: &Purl, digest: Digest) -> Option<RebuildResult> {
        let is_it = |one: &&Signed| one.statement.artifact().digest == digest && one.statement.artifact().slot.is_of(package);
        self.signed().iter().rfind(is_it).map(|one| one.statement.result().clone())
    }

    /// The same with its evidence files. One that cannot be read is left out.
    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        let result = self.last(package, digest)?;
        let blob = |digest: Option<Digest>| self.blobs.get(digest?).ok().flatten();
        let differences = if let Outcome::Different { differences, .. } = &result.outcome { blob(differences.report) } else { None };
        let report = blob(result.account.as_ref().and_then(|account| account.report));
        Some(Evidence::of_result(result, report, differences))
    }

    /// Tells the cache which files of these packages their last results flag, and which they no longer flag.
    pub(super) fn record_flags(&self, packages: &BTreeSet<Purl>, cache: &Cache) -> std::io::Result<()> {
        for package in packages {
            for artifact in self.artifacts(package) {
                if let Some((result, evidence)) = self.last(package, artifact.digest).zip(self.evidence(package, artifact.digest)) {
                    flagged::record(cache, &artifact, result, &evidence)?;
                }
            }
        }
        Ok(())
    }

    fn conclusion(&self, artifact: &ArtifactId) -> Conclusion {
        let signed = self.signed();
        let own: Vec<_> = signed.iter().map(|one| &one.statement).filter(|statement| statement.artifact().slot == artifact.slot).collect();
        let now =
            Circumstances { as_of: Some(Timestamp::from(SystemTime::now())), declarations: &self.vouches, ..Circumstances::default() };
        let verdict = tally_as_of(&self.policy, artifact, own.iter().copied(), now);
        let conclusion = Conclusion::of(&self.policy, &verdict, own.iter().copied());
        // With one operator, its finding says more than the numbers.
        let last = own.iter().rfind(|statement| statement.artifact() == artifact).map(|statement| statement.result());
        let unaccused = last.filter(|result| result.account.as_ref().is_none_or(|account| !account.conclusion.accuses()));
        // The signed headline for `not-rebuilt` is wrong about a build that has not verified the file.
        let not_rebuilt = last.and_then(|result| {
            let account = result.account.as_ref().filter(|account| account.plain_conclusion() == account::Conclusion::NotRebuilt)?;
            Some(sentence(&account.headline_about(&artifact.slot.package, &result.outcome, result.source.as_ref())))
        });
        let headline = verdict.headline().map(|signed| not_rebuilt.unwrap_or(signed));
        let cause = unaccused.and_then(inconclusive_because).map(|cause| format!("that is not a failure, because {cause}"));
        let telling = unaccused.filter(|result| headline.is_none() || !matches!(result.outcome, Outcome::NotAttempted { .. }));
        let missing = unaccused.into_iter().flat_map(|result| &result.assists).find(|assist| assist.name == MISSING_IMAGE);
        let remedy = missing.map(|assist| format!("{}, and pass --again", assist.reason));
        let parts: Vec<_> = match last.and_then(|result| uncounted::because(&result.assists)) {
            Some(reason) => vec![format!("its rebuild does not count, because {reason}")],
            None => headline.into_iter().chain(telling.and_then(|result| why(&result.outcome))).chain(cause).chain(remedy).collect(),
        };
        let is_told = parts.is_empty() || verdict.grace_until.is_some() || verdict.state == State::Explained;
        if is_told { conclusion } else { Conclusion { reason: parts.join("; "), ..conclusion } }
    }

    /// The last result about each file of these packages, without its signature.
    pub(super) fn latest(&self, packages: &BTreeSet<Purl>) -> Vec<Statement<RebuildResult>> {
        let signed = self.signed();
        let latest: BTreeMap<_, _> = signed.iter().map(|one| (one.statement.artifact(), one.statement.result())).collect();
        let wanted = latest.into_iter().filter(|(artifact, _)| packages.iter().any(|package| artifact.slot.is_of(package)));
        let subject = |artifact: &ArtifactId| Subject::new(artifact.slot.file.as_str(), artifact.digest);
        wanted.map(|(artifact, result)| Statement::new(vec![subject(artifact)], result.clone())).collect()
    }

    /// Writes the results about these packages as a file, and returns their number.
    pub(super) fn write(&self, path: &Path, packages: &BTreeSet<Purl>) -> anyhow::Result<usize> {
        let signed = self.signed();
        let wanted = |one: &&Signed| packages.iter().any(|package| one.statement.artifact().slot.is_of(package));
        let records: Vec<_> = signed.iter().filter(wanted).map(|one| record::encode(&one.item.encode())).collect();
        let bytes = [record::MAGIC.as_slice(), &records.concat()].concat();
        std::fs::write(path, bytes).with_context(|| format!("writing `{}`", path.display()))?;
        Ok(records.len())
    }

    fn signed(&self) -> MutexGuard<'_, Vec<Signed>> {
        self.signed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Signed {
    /// `None` for an entry that is not a result.
    fn verify(item: FeedItem, operator: OperatorId) -> Option<Self> {
        let entry = VerifiedEntry::verify_item(&item, &BTreeSet::from([operator])).ok()?;
        let statement = entry.result()?.clone();
        Some(Self { is_due: may_change(statement.result(), SystemTime::now().into()), statement, item })
    }
}

/// Whether a result is a match whose build used an input that has an advisory by now. Such a match no longer counts.
fn is_match_with_blocked_input(result: &RebuildResult, blobs: &BlobStore, advice: &Advice) -> bool {
    let read = |digest| {
        let envelope = Envelope::parse(&blobs.get(digest).ok()??, BLOB_BYTES_MAX).ok()?;
        Statement::<Provenance>::parse(envelope.payload()).ok()
    };
    let provenance = result.provenance.filter(|_| result.outcome.reproduces()).and_then(read);
    provenance.is_some_and(|signed| has_blocked_input(&signed.predicate, &result.package, &advice.advisories, &advice.policy))
}

/// Whether another try may give another result: a source may have turned up, or the inputs of its build may have settled.
pub(crate) fn may_change(result: &RebuildResult, now: Timestamp) -> bool {
    awaits_source(result) || uncounted::recheck_at(&result.assists).is_some_and(|time| time <= now)
}

/// Whether a source may turn up that changes the result. For a result without an account, the repository may never have been asked.
fn awaits_source(result: &RebuildResult) -> bool {
    let is_from_upload = result.source.as_ref().is_some_and(|source| source.kind == SourceKind::SourceDistribution);
    match &result.account {
        Some(account) => account.awaits_commit() || account.awaits_tag(),
        None => is_from_upload || matches!(result.outcome, Outcome::SourceUnavailable { .. }),
    }
}

/// Reads a key, or makes it and then calls `begin`.
fn own_key(path: &Path, begin: impl FnOnce(&SecretKey) -> Result<(), FeedError>) -> anyhow::Result<SecretKey> {
    if path.exists() {
        return Ok(key::load(path)?);
    }
    let key = key::generate(path)?;
    // A key without a feed could never be used again.
    begin(&key).inspect_err(|_| drop(std::fs::remove_file(path)))?;
    Ok(key)
}

/// The user's name, as far as policies allow its letters.
fn name() -> String {
    let user = std::env::var("USER").unwrap_or_default();
    let name: String = user.chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c)).take(64).collect();
    if name.is_empty() { "me".to_owned() } else { name }
}

/// Explains in a few words why a file is not the same, or was not built.
fn why(outcome: &Outcome) -> Option<String> {
    let last = |summary: &str| summary.lines().rev().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default().to_owned();
    Some(match outcome {
        Outcome::Identical { .. } | Outcome::Equivalent { .. } => return None,
        Outcome::Different { differences, .. } => {
            let named: Vec<_> = differences.members.iter().take(MEMBERS_NAMED_MAX).map(|difference| difference.member.as_str()).collect();
            let more = (differences.count as usize).saturating_sub(named.len());
            let more = if more > 0 { format!(", and {more} more") } else { String::new() };
            format!("its rebuild differs in {}{more}", named.join(", "))
        }
        Outcome::BuildFailed { phase, summary } => format!("build failed in {phase}: {}", last(summary)),
        // Each kind of source has a line.
        Outcome::SourceUnavailable { summary } => format!("no source: {}", summary.trim().replace('\n', "; ")),
        Outcome::ArtifactUnavailable { summary } => format!("not in the registry: {}", last(summary)),
        // The first line says what the sandbox saw. Most such builds only looked for a tool or a download.
        Outcome::SandboxViolation { phase, summary } => {
            let (seen, log) = summary.split_once('\n').unwrap_or((summary, ""));
            format!("build failed in {phase}, without network and without this machine's files: {} ({seen})", last(log))
        }
        Outcome::NotAttempted { reason } => match reason {
            NotAttemptedReason::UnsupportedKind => "not built: files of this kind are not rebuilt",
            NotAttemptedReason::ForeignPlatform => "not built: it is compiled, and this machine lacks the publisher's build environment",
            NotAttemptedReason::TooLarge => "not built: it is too large",
        }
        .to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use quorate_proto::result::Phase;

    use super::*;

    #[test]
    fn a_build_that_looked_for_a_network_has_failed_and_nothing_else() {
        let outcome =
            Outcome::SandboxViolation { phase: Phase::Build, summary: "2 connections\nlooking for cargo\ncargo not found\n".into() };
        let words = "build failed in build, without network and without this machine's files: cargo not found (2 connections)";
        assert_eq!(why(&outcome).as_deref(), Some(words));
    }
}
