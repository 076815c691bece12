//! Asks a coordinator about many releases at once, and verifies and counts the source comparisons in its answers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, PoisonError};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use quorate_proto::certificate::CertificateError;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, Purl, SignerId, Timestamp};
use quorate_tally::cooldown::KnownFiles;
use quorate_tally::file_comparisons::FileComparisons;
use tokio::sync::OnceCell;

use crate::claim::{Claim, LogCheck, check_log};
use crate::kept::{self, KeptFindings, Kind};
use crate::published::named_releases;
use crate::server::lookup::{LookupPage, LookupRow, QUESTIONS_MAX};
use crate::server::{QUESTIONS_AT_ONCE, ServerError};
use crate::session::{Found, Query, Session};
use crate::threads::on_thread;
use crate::trust::Trust;
use crate::trusted_log::Witnessed;

/// One question of [`Verifier::look_up`](crate::Verifier::look_up).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Lookup {
    /// The files of a release. The package URL must have a version, spelt as the registry spells it.
    Release(Purl),
    /// The rebuilt files with these bytes, under whatever names. Source comparisons are found only by their release.
    Digest(Digest),
}

/// What the operators of a policy have signed about the files of a [`Lookup`].
///
/// This is not a decision: advisories are not applied, and a verdict from rebuilds must be preferred to comparisons.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct LookupAnswer {
    /// The conclusions from rebuilds, with the facts that decide their cooldowns.
    pub rebuilt: KnownFiles,
    /// The source comparisons of each file that has any.
    pub compared: Vec<FileComparisons>,
    /// The number of comparisons from a coordinator whose signature, certificate or log proof is invalid. An honest one sends none.
    pub rejected: usize,
}

/// A source's answer to one question.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// The files that the source lists as rebuilt. `None` if they must be asked for separately.
    pub(crate) rebuilt: Option<Vec<ArtifactId>>,
    /// The comparisons of the release's name and version, in any registry.
    pub(crate) compared: Vec<FileComparisons>,
    pub(crate) rejected: usize,
}

/// The operators' revocations and retractions, which are fetched when the first comparison arrives.
type Withdrawals = OnceCell<Arc<[Arc<VerifiedDeclaration>]>>;

/// What the comparisons in one page of answers are verified against.
struct PageCheck<'a> {
    trust: &'a Trust,
    kept: &'a KeptFindings,
    certificates: &'a [String],
    withdrawals: &'a [Arc<VerifiedDeclaration>],
    now: Timestamp,
}

impl Lookup {
    /// Returns whether the question is about this file.
    pub(crate) fn names(&self, file: &ArtifactId) -> bool {
        match self {
            Self::Release(release) => file.slot.is_of(release),
            Self::Digest(digest) => file.digest == *digest,
        }
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Release(release) => release.fmt(f),
            Self::Digest(digest) => digest.fmt(f),
        }
    }
}

impl Session {
    /// Returns one listing for each question, in their order.
    pub(crate) async fn listings(&self, questions: &[Lookup]) -> Result<Vec<Listing>, ServerError> {
        let withdrawals = Withdrawals::new();
        let batches: Vec<_> = questions.chunks(QUESTIONS_MAX).map(|batch| self.listings_of_batch(batch, &withdrawals)).collect();
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        stream::iter(batches).buffered(cores.clamp(QUESTIONS_AT_ONCE, 4 * QUESTIONS_AT_ONCE)).try_concat().await
    }

    async fn listings_of_batch(&self, questions: &[Lookup], withdrawals: &Withdrawals) -> Result<Vec<Listing>, ServerError> {
        let texts: Vec<_> = questions.iter().map(ToString::to_string).collect();
        let mut listings = Vec::new();
        while listings.len() < questions.len() {
            let Some(page) = self.server.look_up(&texts[listings.len()..], self.trust.log.is_some()).await? else { break };
            let LookupPage { certificates, answers } = page;
            let withdrawals = if answers.iter().all(|answer| answer.comparisons.is_empty()) {
                Arc::default()
            } else {
                Arc::clone(withdrawals.get_or_try_init(|| self.withdrawals()).await?)
            };
            let asked = questions[listings.len()..].to_vec();
            let trust = Arc::clone(&self.trust);
            let now = self.times.clock;
            let kept = self.server.kept.clone();
            let verify = move || -> Vec<_> {
                let check = PageCheck { trust: &trust, kept: &kept, certificates: &certificates, withdrawals: &withdrawals, now };
                asked.iter().zip(answers).map(|(question, answer)| check.listing(question, answer)).collect()
            };
            listings.extend(on_thread(verify).await);
        }
        listings.extend(questions[listings.len()..].iter().map(|question| Listing { rebuilt: None, ..self.kept_listing(question) }));
        Ok(listings)
    }

    /// Answers a question from the kept findings alone.
    pub(crate) fn kept_listing(&self, question: &Lookup) -> Listing {
        let check = PageCheck { trust: &self.trust, kept: &self.server.kept, certificates: &[], withdrawals: &[], now: self.times.clock };
        check.listing(question, LookupRow::default())
    }

    async fn withdrawals(&self) -> Result<Arc<[Arc<VerifiedDeclaration>]>, ServerError> {
        let policy = &self.trust.policy;
        let operators: BTreeSet<_> = policy.enrolled().iter().map(|operator| SignerId::from(*operator)).collect();
        let is_withdrawal = |said: &Declaration| {
            matches!(said, Declaration::Revocation(_) | Declaration::Retraction(_)) && operators.contains(&said.signer())
        };
        Ok(self.logged.declarations(&self.server, policy, is_withdrawal).await?.into())
    }

    /// Returns the source comparisons of the files that `query` names. `found` is what [`Self::find`] has found, and tells which
    /// releases a digest belongs to.
    pub async fn comparisons(&self, query: Query<'_>, found: &Found) -> Result<Vec<FileComparisons>, ServerError> {
        let rebuilt = found.assessments.iter().filter_map(|assessment| assessment.subject.artifact());
        let (releases, digest) = match query {
            Query::Packages(purls) => (purls.to_vec(), None),
            Query::File(digest, name) => {
                let known = rebuilt.filter(|file| file.digest == digest).map(|file| file.slot.package.clone());
                (known.chain(name.into_iter().flat_map(named_releases)).collect(), Some(digest))
            }
            Query::Sum(_) => (Vec::new(), None),
        };
        let questions: BTreeSet<_> = releases.into_iter().filter(|purl| purl.version().is_some()).map(Lookup::Release).collect();
        let questions = Vec::from_iter(questions);
        let mut files: Vec<_> = self.listings(&questions).await?.into_iter().flat_map(|listing| listing.compared).collect();
        let meant = digest.map_or(questions, |digest| vec![Lookup::Digest(digest)]);
        files.retain(|file| meant.iter().any(|question| question.names(&file.verdict.artifact)));
        Ok(files)
    }
}

impl PageCheck<'_> {
    fn listing(&self, question: &Lookup, answer: LookupRow) -> Listing {
        let LookupRow { mut rebuilt, comparisons, truncated } = answer;
        let (kept_rebuilds, kept_comparisons) = match question {
            Lookup::Release(release) => (self.kept.of_package(Kind::Rebuild, release), self.kept.of_package(Kind::Comparison, release)),
            Lookup::Digest(digest) => (self.kept.of_bytes(*digest), Vec::new()),
        };
        kept::complete(&mut rebuilt, kept_rebuilds);
        // A server may list other packages, which must not answer for this one.
        rebuilt.retain(|file| question.names(file));
        let is_asked = |file: &ArtifactId| matches!(question, Lookup::Release(release) if file.slot.package.is_same_release(release));
        let mut rejected = 0;
        let claim = |envelope: String, proof: Option<String>, index: Option<u64>| Claim {
            envelope: envelope.into_bytes(),
            proof: proof.map(String::into_bytes),
            index,
        };
        let sent =
            comparisons.into_iter().filter_map(|row| Some((self.certificates.get(row.certificate)?, claim(row.envelope, row.proof, None))));
        let all = sent.chain(kept_comparisons.iter().map(|kept| (&kept.certificate, claim(kept.envelope.clone(), None, kept.logged_by))));
        let verified = all.filter_map(|(certificate, claim)| self.verify(certificate.as_bytes(), claim, truncated, &mut rejected));
        let signed = self.with_first_flags(verified.filter(|(comparison, _)| is_asked(comparison.artifact())).collect());
        let flagged: Vec<_> = signed.iter().filter(|(comparison, _)| comparison.findings().is_flagged()).cloned().collect();
        let compared = FileComparisons::count_as_of(&self.trust.policy, signed, self.withdrawals, Some(self.now));
        let counted: Vec<_> = compared.iter().flat_map(|file| &file.comparisons).collect();
        for (comparison, item) in &flagged {
            self.kept.follow_comparison(comparison, item, &counted, self.withdrawals);
        }
        Listing { rebuilt: Some(rebuilt), compared, rejected }
    }

    /// Dates each flag by its operator's first flag of that file, and no later than the policy's last join.
    ///
    /// So a flag that the reader has kept since before a join stays early, even if it is logged or signed again after that join.
    fn with_first_flags(&self, mut signed: Vec<(VerifiedComparison, FeedItem)>) -> Vec<(VerifiedComparison, FeedItem)> {
        let last_join = self.trust.policy.joins().last().map_or(0, |join| join.index);
        let mut flags: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (flag, _) in signed.iter_mut().filter(|(comparison, _)| comparison.findings().is_flagged()) {
            flags.entry((flag.operator(), flag.artifact().clone())).or_default().push(flag);
        }
        for own in flags.into_values() {
            let first = own.iter().map(|flag| flag.log_index().unwrap_or_default()).fold(last_join, u64::min);
            for flag in own {
                *flag = flag.clone().logged_at(first);
            }
        }
        signed
    }

    /// Returns a comparison if it counts. One that flags its file needs only a valid signature, because it cannot let anything pass.
    /// Any other also needs the log proof that the policy asks for, and an answer that is not truncated. An invalid one is added to `rejected`.
    fn verify(&self, certificate: &[u8], claim: Claim, is_truncated: bool, rejected: &mut usize) -> Option<(VerifiedComparison, FeedItem)> {
        let Trust { policy, log, certificates } = self.trust;
        let verified = certificates.lock().unwrap_or_else(PoisonError::into_inner).verify(certificate, policy.enrolled());
        let verified =
            verified.inspect_err(|error| *rejected += usize::from(!matches!(error, CertificateError::UnknownOperator(_)))).ok()?;
        let comparison = VerifiedComparison::verify(&claim.envelope, &verified).inspect_err(|_| *rejected += 1);
        let comparison = comparison.ok().filter(|one| !one.is_ahead_of(self.now))?;
        let log_check = check_log(Some(&claim), log.as_ref());
        *rejected += usize::from(matches!(log_check, LogCheck::Invalid { .. }));
        let is_logged = match log_check {
            LogCheck::Missing | LogCheck::Invalid { .. } | LogCheck::Proven { witnessed: Witnessed::TooFew { .. }, .. } => false,
            LogCheck::NotAsked { .. } | LogCheck::Proven { .. } => true,
        };
        let comparison = match (log_check, claim.index) {
            (LogCheck::Proven { index, .. }, _) | (_, Some(index)) => comparison.logged_at(index),
            (_, None) => comparison,
        };
        let counts = comparison.findings().is_flagged() || (is_logged && !is_truncated);
        counts.then(|| (comparison, FeedItem { certificate: certificate.to_vec(), envelope: claim.envelope }))
    }
}
