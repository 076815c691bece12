//! Decides what an account says. Does no I/O. SPEC account: Conclusions.

use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
use quorate_proto::result::{Outcome, SourceKind};
use serde::{Deserialize, Serialize};

use super::control::{Weight, Weights};
use super::kinds::is_inert;
use super::ledger::Ledger;

/// How a commit is tied to a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tie {
    /// The repository gives the commit this version: by a tag, or in a manifest.
    Versioned,
    /// The commit is the nearest by content. It is the release's commit only as far as it explains the release.
    Nearest,
}

/// What the package's repository says about a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It has a commit.
    Commit(Tie),
    /// It has none.
    Absent,
    /// It is gone, or could not be searched to the end.
    Unsearched,
    /// Neither this release nor an earlier one names a repository.
    NoRepository,
}

/// The address that a release names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Address {
    /// The established one, or none.
    Established,
    /// Another one than the predecessor's.
    Other,
    /// One that nothing establishes. It has the established one's owner, or no predecessor contradicts it.
    New,
}

/// How a release stands to its repository and its predecessor.
#[derive(Clone, Copy, Debug)]
pub struct Standing {
    /// What the repository says.
    pub presence: Presence,
    /// The address that the release names.
    pub address: Address,
    /// How the predecessor is tied to its commit, if there is a predecessor.
    pub predecessor: Option<Tie>,
    /// Whether the commit's own manifest is that of this package and version.
    pub has_manifest: bool,
    /// Whether the release may come from a new commit without a version: it is a pre-release, or its predecessor did.
    pub may_be_unversioned: bool,
    /// Whether a match with the commit verifies the release. Anybody can upload an old commit under a new version.
    pub is_believable: bool,
}

impl Standing {
    /// The accusation that needs no build, if there is one.
    pub fn before_build(self, ledger: &Ledger) -> Option<Conclusion> {
        // A rebuild that matches the file says nothing about the registry's entry.
        if let Presence::Commit(tie) = self.presence
            && ledger.only_indexed().any(|open| !open.is_generated)
        {
            return Some(if tie == Tie::Versioned { Conclusion::UnexplainedCode } else { self.without_commit() });
        }
        let predecessor = self.predecessor?;
        let has_left = self.address == Address::Other && predecessor == Tie::Versioned;
        let is_accused = match self.presence {
            Presence::Absent => self.address == Address::Other || ledger.has_open_code(),
            Presence::Commit(Tie::Nearest) if self.has_manifest => ledger.new_code().any(Effect::runs_unasked),
            Presence::Commit(Tie::Nearest) => has_left || ledger.has_new_code(),
            Presence::Commit(Tie::Versioned) | Presence::Unsearched | Presence::NoRepository => false,
        };
        is_accused.then(|| self.without_commit())
    }

    /// The conclusion once the outcome is known. `ledger` knows the rebuilt file.
    pub fn after_build(self, ledger: &Ledger, outcome: &Outcome, source: Option<SourceKind>) -> Conclusion {
        let differs = matches!(outcome, Outcome::Different { .. });
        let matched = if ledger.only_indexed().next().is_some() { Conclusion::IncompleteSource } else { Conclusion::NoObjection };
        match self.presence {
            _ if outcome.reproduces() && source == Some(SourceKind::SourceArchive) => matched,
            Presence::Commit(_) if outcome.reproduces() && self.is_believable && self.address == Address::New => Conclusion::NewRepository,
            Presence::Commit(_) if outcome.reproduces() && self.is_believable => matched,
            Presence::Commit(_) if outcome.reproduces() => Conclusion::NotInRepository,
            Presence::Commit(tie) => self.accusation(tie, ledger, outcome).unwrap_or_else(|| self.doubt(tie, ledger, outcome)),
            _ if differs_only(outcome, is_in_inert_data) => Conclusion::InertData,
            Presence::NoRepository => Conclusion::NoRepository,
            Presence::Absent | Presence::Unsearched if differs => Conclusion::NoObjection,
            Presence::Absent | Presence::Unsearched => Conclusion::NotInRepository,
        }
    }

    /// Whether a conclusion after a differing rebuild speaks against a release that can be held against a predecessor.
    pub fn must_weigh(self, conclusion: Conclusion) -> bool {
        let is_against = matches!(conclusion, Conclusion::UnexplainedCode | Conclusion::NoObjection);
        is_against && matches!(self.presence, Presence::Commit(_)) && self.predecessor.is_some()
    }

    /// The conclusion once the differences are weighed.
    pub fn after_weighing(self, weights: &Weights) -> Conclusion {
        let has_new_code = weights.members.values().any(|weight| *weight >= Weight::Suspected);
        match weights.heaviest() {
            Weight::Packing => Conclusion::OtherPacking,
            Weight::Unmade => Conclusion::IncompleteSource,
            Weight::Known => Conclusion::LikePredecessor,
            Weight::Unclear => Conclusion::TooDifferent,
            Weight::Suspected | Weight::New if has_new_code && self.presence == Presence::Commit(Tie::Versioned) => {
                Conclusion::UnexplainedCode
            }
            Weight::Suspected | Weight::New => Conclusion::NoObjection,
        }
    }

    /// Keeps an old commit under a new version from looking like a harmless difference, which a standing vouch could clear.
    pub fn as_far_as_believable(self, conclusion: Conclusion) -> Conclusion {
        use Conclusion::{IncompleteSource, InertData, LikePredecessor, OtherPacking};
        let is_harmless = matches!(conclusion, InertData | LikePredecessor | IncompleteSource | OtherPacking);
        if is_harmless && !self.is_believable { Conclusion::NotInRepository } else { conclusion }
    }

    fn accusation(self, tie: Tie, ledger: &Ledger, outcome: &Outcome) -> Option<Conclusion> {
        // Without a predecessor, a build that did not finish might have made anything.
        let is_comparable = self.has_manifest && matches!(outcome, Outcome::Different { .. } | Outcome::NotAttempted { .. });
        match (tie, self.predecessor) {
            (Tie::Versioned, None) if !is_comparable => None,
            (Tie::Versioned, _) => ledger.has_new_code().then_some(Conclusion::UnexplainedCode),
            (Tie::Nearest, Some(_)) => {
                (ledger.has_new_code() || (ledger.has_open_code() && !self.may_be_unversioned)).then(|| self.without_commit())
            }
            (Tie::Nearest, None) => None,
        }
    }

    fn doubt(self, tie: Tie, ledger: &Ledger, outcome: &Outcome) -> Conclusion {
        let is_not_made = |one: &Difference| one.class == DifferenceClass::OnlyPublished || is_in_inert_data(one);
        let made_nothing = self.predecessor.is_some() && ledger.has_open_code() && ledger.origins.rebuilt == 0;
        let is_all_source =
            ledger.open.iter().all(|open| open.is_added_at_release || !open.change.effect.accuses()) && ledger.origins.unchanged == 0;
        let is_guess = tie == Tie::Nearest && !self.has_manifest;
        match outcome {
            Outcome::Different { .. } if is_guess && self.predecessor.is_some() && ledger.has_open_code() => Conclusion::TooDifferent,
            _ if is_guess => Conclusion::NotInRepository,
            Outcome::NotAttempted { .. } => Conclusion::NotRebuilt,
            Outcome::SourceUnavailable { .. } if !self.has_manifest => Conclusion::NotRebuilt,
            _ if differs_only(outcome, is_in_inert_data) => Conclusion::InertData,
            _ if made_nothing && differs_only(outcome, is_not_made) => Conclusion::IncompleteSource,
            _ if is_all_source && differs_only(outcome, |one| is_not_made(one) || is_of_release_tools(one)) => Conclusion::IncompleteSource,
            Outcome::Different { .. } if !self.has_manifest && !ledger.has_open_code() => Conclusion::IncompleteSource,
            _ => Conclusion::NoObjection,
        }
    }

    fn without_commit(self) -> Conclusion {
        if self.address == Address::Other { Conclusion::OtherRepository } else { Conclusion::NoCommit }
    }
}

/// Whether the rebuild only left members out.
pub fn is_partial(outcome: &Outcome) -> bool {
    differs_only(outcome, |one| one.class == DifferenceClass::OnlyPublished || is_in_inert_data(one) || is_of_release_tools(one))
}

/// Whether the files differ, the outcome lists every difference, and each is of one kind. A wheel's `RECORD` follows the others.
fn differs_only(outcome: &Outcome, is_of_kind: impl Fn(&Difference) -> bool) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    let is_record = |one: &&Difference| one.class == DifferenceClass::Content && one.member.ends_with(".dist-info/RECORD");
    let mut others = differences.members.iter().filter(|one| !is_record(one)).peekable();
    usize::try_from(differences.count) == Ok(differences.members.len()) && others.peek().is_some() && others.all(is_of_kind)
}

/// Whether release tools make such a difference, given that all members and fields are explained: they leave out hidden files, rewrite
/// `package.json`, and set the version that the folder of a wheel's metadata is named after.
fn is_of_release_tools(Difference { class, member, .. }: &Difference) -> bool {
    match class {
        DifferenceClass::OnlyRebuilt => member.contains(".dist-info/") || member.contains("/."),
        DifferenceClass::Content => member == "package/package.json",
        _ => false,
    }
}

fn is_in_inert_data(difference: &Difference) -> bool {
    let is_content = matches!(difference.class, DifferenceClass::OnlyPublished | DifferenceClass::OnlyRebuilt | DifferenceClass::Content);
    is_content && difference.executable == Executable::Data && is_inert(&difference.member, b"")
}
