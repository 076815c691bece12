//! Reviews: lists what a person must vouch for to clear a result, in terms that stay the same from release to release.
//!
//! It does not know which vouches exist. Implements `docs/spec/tally.md`, section "Package approvals".

use std::collections::BTreeSet;

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::comparison::{Difference, DifferenceClass, Side};
use quorate_proto::declaration::VouchedMember;
use quorate_proto::result::{DifferenceList, Outcome, SourceKind};
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind};
use quorate_proto::{ArtifactSlot, Digest, PackageType};
use serde::Serialize;

use crate::assessor::ResultView;
use crate::policy::Rules;
use crate::version::TallyVersion;

/// The end of a name or an address that a node has shortened.
const CUT: char = '…';

/// One thing that stands between a result and a match.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    /// A member that differs, or that nothing explains.
    Member(VouchedMember),
    /// A repository that is not established, in lower case.
    Repository(String),
}

/// The reason why a vouch can hold for one file only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// A list or a name was cut short.
    CutShort,
    /// The release has no source that the policy accepts.
    NoSource,
    /// The release names another repository, and was not held against it.
    NotRebuiltThere,
    /// Some members are in no source, and no rebuild was compared with them.
    NotCompared,
    /// The archive itself differs, or a member that has no content.
    Structure,
    /// Too few operators list the same members.
    Disagreement,
    /// The release departs from earlier ones in a way that no member's content describes.
    Departure,
}

impl Obstacle {
    /// The reason, for people.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::CutShort => "the results do not list all that differs",
            Self::NoSource => "it was not built from a source that the policy accepts",
            Self::NotRebuiltThere => "it was not rebuilt from its new repository",
            Self::NotCompared => "some of its members were compared with no source and no rebuild",
            Self::Structure => "a link, a folder or the archive itself differs",
            Self::Disagreement => "too few operators found the same differences",
            Self::Departure => "it departs from earlier releases, and a later one could do the same with other code",
        }
    }
}

/// Lists everything that keeps a result from being a match. The list is never empty.
pub(crate) fn items(rules: &Rules, result: ResultView<'_>) -> Result<BTreeSet<Item>, Obstacle> {
    let slot = &result.artifact.slot;
    let account = result.account;
    check_source(rules, result)?;
    if has_own_anomaly(result) {
        return Err(Obstacle::Structure);
    }
    // The account of a Debian package is about its source archive, and not about the members of the file.
    let of_file = account.filter(|_| slot.package.kind() != Some(PackageType::Deb));
    let mut items = match (result.outcome, of_file) {
        (Outcome::Different { .. }, None) if account.is_some_and(|account| account.conclusion.accuses()) => return Err(Obstacle::NoSource),
        (Outcome::Different { differences, .. }, _) => differing(slot, differences, of_file)?,
        // That a member is unchanged proves nothing: the predecessor may have brought it in.
        (_, Some(account)) if account.members.unchanged == 0 => BTreeSet::new(),
        _ => return Err(Obstacle::NotCompared),
    };
    if let Some(account) = of_file {
        items.extend(unexplained(slot, account)?);
        items.extend(new_repository(result, account)?);
    }
    if items.is_empty() { Err(Obstacle::NotCompared) } else { Ok(items) }
}

/// Lists the items whose vouches make a result's departures usual. `None` if it has none, or if only a vouch for the file can do that.
///
/// A hook can call any member. So the list has all unexplained members, and not only those that the departures name.
pub(crate) fn departure_items(engine: TallyVersion, result: ResultView<'_>) -> Option<BTreeSet<Item>> {
    use DepartureKind as Kind;
    let slot = &result.artifact.slot;
    let account = result.account?;
    // A full list may have been cut short.
    let departures = Some(&account.track_record.as_ref()?.departures).filter(|all| (1..DEPARTURES_LISTED_MAX).contains(&all.len()))?;
    let mut items = BTreeSet::new();
    for departure in departures {
        match engine.read_kind(departure.kind) {
            Kind::NewRepository => {
                let built_from = result.source.filter(|source| source.kind == SourceKind::Git).map(|source| &source.uri);
                items.insert(repository(built_from.or(account.named_repository.as_ref())?).ok()?);
            }
            Kind::InstallScript
            | Kind::StartupFile
            | Kind::MachineCode
            | Kind::UnexplainedMember
            | Kind::ConstantMember
            | Kind::NewWords
            | Kind::NewlyGenerated
            | Kind::StrayMember
                if names_a_change(slot, account, departure) =>
            {
                items.extend(unexplained(slot, account).ok()?);
            }
            _ => return None,
        }
    }
    Some(items)
}

/// Whether the account has the digest of a departure's subject.
fn names_a_change(slot: &ArtifactSlot, account: &Account, departure: &Departure) -> bool {
    let Some(subject) = &departure.subject else { return false };
    let mut changes = account.changes.iter();
    changes.any(|change| change.field.as_ref() == Some(subject) || change.member == *subject || path(slot, &change.member) == *subject)
}

/// The repository that an accused release names instead of the established one.
pub(crate) fn other_repository(result: ResultView<'_>) -> Option<Item> {
    let account = result.account.filter(|account| account.conclusion == Conclusion::OtherRepository)?;
    repository(account.named_repository.as_deref()?).ok()
}

/// Checks that a match with the result's source would have confirmed the file.
fn check_source(rules: &Rules, result: ResultView<'_>) -> Result<(), Obstacle> {
    let kind = result.source.map_or(SourceKind::Git, |source| source.kind);
    let is_sourced = match result.account.map(|account| account.conclusion) {
        Some(Conclusion::OtherRepository) => return Err(Obstacle::NotRebuiltThere),
        Some(Conclusion::NoCommit | Conclusion::NotInRepository) => false,
        Some(Conclusion::NoRepository) => result.outcome.rebuilt().is_some(),
        Some(_) => kind != SourceKind::SourceDistribution,
        None => true,
    };
    if is_sourced && rules.allows_source(kind) && rules.objection(result).is_none() { Ok(()) } else { Err(Obstacle::NoSource) }
}

/// Whether the published file has a fault that the rebuilt one lacks. Differences list such a fault only if no member differs.
fn has_own_anomaly(result: ResultView<'_>) -> bool {
    let of = |side| result.anomalies.iter().filter(move |one| one.side == side).map(|one| (one.kind, &one.member));
    of(Side::Published).any(|fault| of(Side::Rebuilt).all(|other| other != fault))
}

fn differing(slot: &ArtifactSlot, differences: &DifferenceList, account: Option<&Account>) -> Result<BTreeSet<Item>, Obstacle> {
    if usize::try_from(differences.count) != Ok(differences.members.len()) {
        return Err(Obstacle::CutShort);
    }
    // A wheel's `RECORD` follows from the other members. If it does not, that is an anomaly.
    let is_record = |one: &&Difference| one.class == DifferenceClass::Content && path(slot, &one.member) == "*.dist-info/RECORD";
    let item = |one: &Difference| match (one.class, one.published) {
        (DifferenceClass::OnlyRebuilt, _) => member(slot, &one.member, None, account).map(Item::Member),
        (DifferenceClass::Opaque | DifferenceClass::Anomaly, _) | (_, None) => Err(Obstacle::Structure),
        (class, content) => member(slot, &one.member, content, account)
            .map(|found| Item::Member(VouchedMember { metadata: class == DifferenceClass::Metadata, ..found })),
    };
    let items = differences.members.iter().filter(|one| !is_record(one)).map(item).collect::<Result<BTreeSet<_>, _>>()?;
    if items.is_empty() { Err(Obstacle::Structure) } else { Ok(items) }
}

/// The unexplained members. The digests of a manifest cover all of its fields, also those that the account does not list.
fn unexplained(slot: &ArtifactSlot, account: &Account) -> Result<Vec<Item>, Obstacle> {
    let listed: BTreeSet<_> = account.changes.iter().map(|change| (&change.member, change.published)).collect();
    if listed.len() < usize::try_from(account.members.unexplained).unwrap_or(usize::MAX) {
        return Err(Obstacle::CutShort);
    }
    listed.into_iter().map(|(name, content)| member(slot, name, Some(content), Some(account)).map(Item::Member)).collect()
}

/// The repository that the file was held against, unless that is the established one.
fn new_repository(result: ResultView<'_>, account: &Account) -> Result<Option<Item>, Obstacle> {
    let is_new = account.conclusion == Conclusion::NewRepository || account.repository.is_none();
    match result.source {
        _ if !is_new => Ok(None),
        Some(source) if source.kind != SourceKind::Git => Ok(None),
        Some(source) => repository(&source.uri).map(Some),
        None => repository(account.named_repository.as_deref().ok_or(Obstacle::NoSource)?).map(Some),
    }
}

fn repository(address: &str) -> Result<Item, Obstacle> {
    if address.ends_with(CUT) { Err(Obstacle::CutShort) } else { Ok(Item::Repository(address.to_ascii_lowercase())) }
}

fn member(slot: &ArtifactSlot, name: &str, content: Option<Digest>, account: Option<&Account>) -> Result<VouchedMember, Obstacle> {
    if name.ends_with(CUT) {
        return Err(Obstacle::CutShort);
    }
    let unstamped = content.and_then(|content| account?.unstamped.get(&content).copied());
    Ok(VouchedMember { member: path(slot, name), content, unstamped, metadata: false })
}

/// A member's name without the parts that have the version in them.
pub fn path(slot: &ArtifactSlot, name: &str) -> String {
    let is_wheel = slot.file.as_str().rsplit('.').next() == Some("whl");
    match (slot.package.kind(), name.trim_start_matches("./").split_once('/')) {
        (Some(PackageType::Golang), _) => {
            name.split_once('@').and_then(|(_, rest)| rest.split_once('/')).map_or(name, |(_, rest)| rest).to_owned()
        }
        (None | Some(PackageType::Deb | PackageType::Maven), _) | (_, None | Some(("", _))) => name.to_owned(),
        (_, Some((folder, rest))) if is_wheel => match folder.rsplit_once('.') {
            Some((_, kind @ ("dist-info" | "data"))) => format!("*.{kind}/{rest}"),
            _ => name.to_owned(),
        },
        (_, Some((_, rest))) => rest.to_owned(),
    }
}
