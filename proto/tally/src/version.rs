//! Versions of the tally's rules.
//!
//! Every verdict names the version that it follows, and is computed again by that version. So a version stays here for as long as
//! logs and bundles hold its verdicts. Implements `docs/spec/tally.md`, section "Versions of these rules".

use std::borrow::Cow;
use std::sync::Arc;

use quorate_proto::ArtifactId;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::attested::Attested;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::track_record::{DepartureKind, TrackRecord};
use quorate_proto::verified::VerifiedStatement;

use crate::assessor::ResultView;
use crate::circumstances::Circumstances;
use crate::policy::Policy;
use crate::verdict::Verdict;

/// A version of the rules.
///
/// New rules add a variant at the end, and extend [`ALL`](Self::ALL), [`NEWEST`](Self::NEWEST) and [`name`](Self::name). They leave
/// [`Engine`](crate::Engine) as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum TallyVersion {
    /// `quorate-tally/6`.
    V6,
    /// `quorate-tally/7`: a revocation or retraction lowers no other operator's grade, and no result is awaited from a revoked node.
    V7,
    /// `quorate-tally/8`: results that name the file as it was [named before](quorate_proto::ArtifactSlot::former) count too.
    V8,
    /// `quorate-tally/9`: with a threshold of 1 the summary does not claim that a file is reproduced, however many operators say so.
    V9,
    /// `quorate-tally/10`: for policies that list [rebuilders outside of this network](crate::outside).
    V10,
    /// `quorate-tally/11`: a build whose way was [ordered](quorate_proto::result::RebuildResult::is_ordered) is evidence, and no vote.
    V11,
    /// `quorate-tally/12`: the [accounts](crate::finding) of results and package vouches count, and policies may have version 5.
    V12,
    /// `quorate-tally/13`: the [track records](crate::departure) of accounts count, and policies may have version 6, with
    /// [joins](crate::policy::Join).
    V13,
    /// `quorate-tally/14`: knows further [kinds of departure](DepartureKind), which earlier versions read as unknown, and policies may
    /// have version 7, with [cooldowns](crate::cooldown).
    V14,
    /// `quorate-tally/15`: knows the kinds of departure for an ambiguous archive, an unknown setting, code in a version file, a late file,
    /// hidden code and a split package.
    V15,
    /// `quorate-tally/16`: knows the kind of departure for a verified release without a tag or provenance.
    V16,
}

impl TallyVersion {
    /// All versions, the earliest first.
    pub const ALL: &[Self] =
        &[Self::V6, Self::V7, Self::V8, Self::V9, Self::V10, Self::V11, Self::V12, Self::V13, Self::V14, Self::V15, Self::V16];

    /// The newest version.
    pub const NEWEST: Self = Self::V16;

    /// The name, as in verdicts.
    pub const fn name(self) -> &'static str {
        match self {
            Self::V6 => "quorate-tally/6",
            Self::V7 => "quorate-tally/7",
            Self::V8 => "quorate-tally/8",
            Self::V9 => "quorate-tally/9",
            Self::V10 => "quorate-tally/10",
            Self::V11 => "quorate-tally/11",
            Self::V12 => "quorate-tally/12",
            Self::V13 => "quorate-tally/13",
            Self::V14 => "quorate-tally/14",
            Self::V15 => "quorate-tally/15",
            Self::V16 => "quorate-tally/16",
        }
    }

    /// Finds a version by its name. `None`: this program does not have these rules.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|engine| engine.name() == name)
    }

    /// The earliest version whose programs can read a policy.
    pub fn earliest_for(policy: &Policy) -> Self {
        match policy.version() {
            7.. => Self::V14,
            6 => Self::V13,
            5 => Self::V12,
            _ if policy.rebuilders().is_empty() => Self::V6,
            _ => Self::V10,
        }
    }

    /// The account of a result, if these rules read accounts.
    pub(crate) fn account(self, result: ResultView<'_>) -> Option<&Account> {
        result.account.filter(|_| self >= Self::V12)
    }

    /// The track record of a result, if these rules read track records.
    pub(crate) fn track_record(self, result: ResultView<'_>) -> Option<&TrackRecord> {
        result.account?.track_record.as_ref().filter(|_| self >= Self::V13)
    }

    /// A kind of departure as the programs of this version read it. A kind that no version knows yet counts as an unknown, strong signal.
    pub(crate) fn read_kind(self, kind: DepartureKind) -> DepartureKind {
        let last_known = match self {
            Self::V16 => DepartureKind::IrregularUpload,
            Self::V15 => DepartureKind::SplitPackage,
            Self::V14 => DepartureKind::DependencyScript,
            _ => DepartureKind::FirstRelease,
        };
        if kind > last_known { DepartureKind::Unknown } else { kind }
    }

    /// A track record as the programs of this version read it. The departures keep the order in which they were signed.
    pub(crate) fn read_record(self, record: &TrackRecord) -> Cow<'_, TrackRecord> {
        if self.knows_all_kinds(record) {
            return Cow::Borrowed(record);
        }
        let mut record = record.clone();
        for departure in &mut record.departures {
            departure.kind = self.read_kind(departure.kind);
        }
        Cow::Owned(record)
    }

    /// An account as the programs of this version read it.
    pub(crate) fn read_account(self, account: &Account) -> Cow<'_, Account> {
        match account.track_record.as_ref().map(|record| self.read_record(record)) {
            Some(Cow::Owned(record)) => Cow::Owned(Account { track_record: Some(record), ..account.clone() }),
            _ => Cow::Borrowed(account),
        }
    }

    fn knows_all_kinds(self, record: &TrackRecord) -> bool {
        record.departures.iter().all(|departure| self.read_kind(departure.kind) == departure.kind)
    }

    /// This version and the earlier ones.
    pub(crate) fn up_to_this(self) -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(move |engine| *engine <= self)
    }

    /// Chooses the version that a new verdict names: the earliest that gives the same verdict as the newest. Programs that know only
    /// earlier versions can then compute the verdict again.
    pub(crate) fn for_verdict(
        policy: &Policy,
        artifact: &ArtifactId,
        statements: &[&VerifiedStatement],
        circumstances: Circumstances<'_>,
    ) -> Self {
        // Earlier programs cannot read the policy anyway. One version for all of its verdicts lets histories compare them.
        let earliest = Self::earliest_for(policy);
        let mut records = statements.iter().filter_map(|result| Self::NEWEST.track_record((*result).into()));
        let is_earliest_enough = match earliest {
            Self::V12 => records.next().is_none(),
            _ => earliest >= Self::V13 && records.all(|record| earliest.knows_all_kinds(record)),
        };
        if is_earliest_enough {
            return earliest;
        }
        // The other versions differ only where one operator is enough, or something is revoked, retracted, renamed or ordered, or an
        // account or a package vouch has something to add.
        let is_one_enough = policy.rules_for(&artifact.slot.package).threshold < 2;
        let is_vouched = circumstances.declarations.iter().any(|one| matches!(one.declaration(), Declaration::PackageVouch(_)));
        let is_usual = !is_vouched && !excludes_anything(policy, circumstances) && !is_renamed(artifact, statements, circumstances);
        if !is_one_enough && is_usual && !statements.iter().any(|result| result.result().is_ordered() || account_matters(result.result())) {
            return earliest;
        }
        let by =
            |engine: Self| Verdict { engine: String::new(), ..engine.tally(policy, artifact, statements.iter().copied(), circumstances) };
        let newest = by(Self::NEWEST);
        let earliest = if newest.votes.iter().any(|vote| vote.conclusion.is_some()) { earliest.max(Self::V12) } else { earliest };
        let earliest = if newest.is_reproduced_for_one() { earliest.max(Self::V9) } else { earliest };
        Self::ALL.iter().copied().find(|engine| *engine >= earliest && by(*engine) == newest).unwrap_or(Self::NEWEST)
    }
}

/// Whether a result has an account that could change a verdict.
fn account_matters(result: &RebuildResult) -> bool {
    let differs = matches!(result.outcome, Outcome::Different { .. });
    let is_flagged = |account: &Account| account.off_branch || account.attested.as_ref().is_some_and(Attested::is_flagged);
    let objects = |account: &Account| account.conclusion != Conclusion::NoObjection || account.departure().is_some();
    result.account.as_ref().is_some_and(|account| differs || is_flagged(account) || objects(account))
}

/// Whether the policy or a declaration revokes or retracts anything.
fn excludes_anything(policy: &Policy, circumstances: Circumstances<'_>) -> bool {
    let excludes = |one: &Arc<VerifiedDeclaration>| matches!(one.declaration(), Declaration::Revocation(_) | Declaration::Retraction(_));
    policy.excludes_anything() || circumstances.declarations.iter().any(excludes)
}

/// Whether entries name the file as it was [named before](quorate_proto::ArtifactSlot::former).
fn is_renamed(artifact: &ArtifactId, statements: &[&VerifiedStatement], circumstances: Circumstances<'_>) -> bool {
    artifact.slot.former().is_some_and(|former| {
        let mut committed = circumstances.commitments.iter().map(|entry| entry.commitment().slot());
        statements.iter().any(|result| result.artifact().slot == former) || committed.any(|slot| slot == former)
    })
}
