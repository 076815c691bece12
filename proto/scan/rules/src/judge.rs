//! Decides whether a release is flagged, held or has no findings. Does no I/O.
//!
//! The caller puts what it knows about the release into a [`Case`] and asks for a [`Judgement`]. If the answer is a [`Need`], such as a
//! rebuild, the caller collects those facts and asks again, until it gets a [`Ruling`]. The decision has four stages:
//!
//! 1. Before any rebuild, the judge looks for findings that a rebuild could not clear. For example, it flags a release that has unexplained
//!    code and no commit, although the previous release has a commit.
//! 2. After a rebuild, it draws the conclusion from the outcome. If the rebuild differs, the most severe difference may decide: new code
//!    counts against the release, and a changed README does not.
//! 3. It corrects results that would mislead, such as a mismatch that only a missing compiler caused.
//! 4. If there is no finding so far, it checks the risk signals, and marks the ruling if one of them is a trust downgrade.
//!
//! "New code" is [`Code::New`]: code that no source explains, and that the package's build is unlikely to have generated. The module
//! [`origins`](crate::origins) decides that for each file, and the judge sees only the summary.
//!
//! This is the only module that chooses a [`Conclusion`]. It implements "Choosing the conclusion" in `docs/spec/source-comparison.md`,
//! and its tests read the tables from that file.

pub mod case;
pub mod source_status;
pub mod steps;

#[cfg(test)]
mod tests;

use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, Phase};

use case::{Case, Code, End, Extent, FileForm, Heaviest, Lacked, RebuildFacts, Signals, Weighing};
use source_status::{CommitMatch, CommitPresence, RepositoryStatus, SourceStatus};

/// The judge's answer for the facts that have been collected so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// The conclusion depends on more facts.
    Needs(Need),
    /// There is no result yet, because a setting of this node, such as disabled cloning, may hide the release's commit.
    Waits,
    /// The facts are sufficient, and this is the final decision.
    Rules(Ruling),
}

/// The next facts to collect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A rebuild from the release's own source. If that does not match the published package, the sources that [`Fallback`] allows are
    /// built too.
    Rebuild(Fallback),
    /// The previous releases, which are needed because the rebuild differs from the published package.
    Predecessors,
    /// The weight (severity) of each difference between the published package and its rebuild.
    Weights,
    /// A control build: a rebuild of the previous release. It shows which differences come from the node's own way of building.
    Control,
    /// Further builds of the release, which show whether its generated code varies from build to build.
    SecondBuild,
    /// The risk signals, which come from a comparison with earlier releases.
    TrackRecord {
        /// Whether the rebuild has verified the published package.
        is_verified: bool,
    },
}

/// The sources that may be built if the release's own source is missing or does not give a match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    /// No other source may be built.
    None,
    /// A source archive that a distribution, such as Debian, has signed.
    SignedArchive,
    /// A signed source archive, and after that the source distribution that was published with the release.
    Any,
}

/// The judge's final decision about a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ruling {
    /// The conclusion before the release's risk signals are taken into account.
    pub conclusion: Conclusion,
    /// The reason why the node must not sign the rebuild's outcome as it is, or `None` if it may.
    pub withheld: Option<Withheld>,
    /// Whether the release has a trust downgrade. No cooldown ends that hold: the release waits for a reviewer's approval, or for a commit
    /// that explains it.
    pub is_downgraded: bool,
}

impl Ruling {
    const fn new(conclusion: Conclusion, withheld: Option<Withheld>) -> Self {
        Self { conclusion, withheld, is_downgraded: false }
    }

    /// Returns the outcome to sign in place of the rebuild's misleading outcome, or `None` if the rebuild's outcome may be signed.
    ///
    /// `reason` supplies the human-readable summary for the returned outcome.
    pub fn withheld_outcome(self, reason: impl FnOnce() -> String) -> Option<Outcome> {
        Some(match self.withheld? {
            Withheld::Downgraded => Outcome::SourceUnavailable { summary: "the rebuild matches, but the release is downgraded".to_owned() },
            Withheld::Unproven | Withheld::Lacked(Lacked::Source) => Outcome::SourceUnavailable { summary: reason() },
            Withheld::Lacked(Lacked::Compiler) => Outcome::BuildFailed { phase: Phase::Build, summary: reason() },
            Withheld::OtherSum => Outcome::ArtifactUnavailable { summary: reason() },
        })
    }

    /// Returns whether the decision about `case` is a vote against the release.
    pub fn is_against(self, case: &Case) -> bool {
        let differs = case.rebuild.filter(|_| self.withheld.is_none()).and_then(RebuildFacts::extent).is_some();
        self.conclusion.accuses() || (self.conclusion.admits_a_match() && differs)
    }

    /// Returns whether the decision about `case` fails the release, or holds it at any age.
    pub fn is_finding(self, case: &Case) -> bool {
        self.is_against(case) || self.signed() == Conclusion::TooDifferent
    }

    /// Turns an accusation into a hold at any age, because the publisher's build may have generated the unexplained code.
    ///
    /// That is so if a matching rebuild does not count, or if a differing one went without a new part of the release workflow.
    #[must_use]
    pub const fn without_accusation(self) -> Self {
        if self.conclusion.accuses() { Self::new(Conclusion::TooDifferent, None) } else { self }
    }

    /// Returns the conclusion to sign.
    ///
    /// A trust downgrade is signed as `TooDifferent`, because clients that do not read risk signals would otherwise let the release pass
    /// once its cooldown ends.
    pub const fn signed(self) -> Conclusion {
        if self.is_downgraded { Conclusion::TooDifferent } else { self.conclusion }
    }
}

/// The reason why signing the outcome of a rebuild would mislead clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withheld {
    /// The rebuild matches, but that does not verify the release. Clients that read only the outcome would take the match for a pass.
    Unproven,
    /// The rebuild matches, but the release has a trust downgrade.
    Downgraded,
    /// The rebuild differs because the build lacked part of the source or a compiler.
    Lacked(Lacked),
    /// The module's checksum differs from the checksum in Go's checksum database.
    OtherSum,
}

/// Returns the final decision about a release, or the facts to collect next. Never asks for facts that `case` already has.
pub fn judge(case: &Case) -> Judgement {
    if must_wait(case) {
        return Judgement::Waits;
    }
    let concluded = match case.rebuild {
        None => before_rebuild(case).ok_or(Need::Rebuild(fallback(case))),
        Some(rebuild) => after_rebuild(case, rebuild),
    };
    match concluded.and_then(|conclusion| by_track_record(case, ruling(case, conclusion))) {
        Ok(ruling) => Judgement::Rules(ruling),
        Err(need) => Judgement::Needs(need),
    }
}

/// Marks the decision `ruling` if the release has a trust downgrade. Asks for the risk signals if they have not been collected yet.
///
/// A decision that already counts against the release is returned unchanged, because a risk signal must never turn a finding into a mere
/// hold.
fn by_track_record(case: &Case, ruling: Ruling) -> Result<Ruling, Need> {
    let is_match = ruling.withheld.is_none() && case.rebuild.is_some_and(|rebuild| rebuild.end == End::Match);
    match case.track {
        _ if ruling.is_against(case) || case.has_other_sum => Ok(ruling),
        Signals::Unread => Err(Need::TrackRecord { is_verified: is_match && ruling.conclusion == Conclusion::NoObjection }),
        Signals::Kept => Ok(ruling),
        Signals::Downgraded => {
            Ok(Ruling { withheld: ruling.withheld.or(is_match.then_some(Withheld::Downgraded)), is_downgraded: true, ..ruling })
        }
    }
}

/// Returns whether the node must give no result, because one of its settings may hide the release's commit.
///
/// Such a node can still report a matching rebuild that verifies the release, or a build of a source archive that a distribution has
/// signed. Any other result might be wrong only because the node cannot see the commit.
fn must_wait(case: &Case) -> bool {
    case.is_hidden
        && match case.rebuild {
            None => before_rebuild(case).is_some(),
            Some(rebuild) => {
                let is_verified = rebuild.end == End::Match && case.source_status.is_believable;
                !is_verified && !rebuild.is_of_signed_archive
            }
        }
}

/// Returns the conclusion if no rebuild could change it, or `None` if a rebuild is needed.
fn before_rebuild(case: &Case) -> Option<Conclusion> {
    let has_new_code = case.unexplained.code >= Code::New;
    match case.form {
        FileForm::Package => package_before_rebuild(case),
        // The new code is in the signed source archive itself, so a matching rebuild would not explain it.
        FileForm::Debian => has_new_code.then_some(Conclusion::UnexplainedCode),
        FileForm::Copy => match case.source_status.presence {
            CommitPresence::Commit(_) => None,
            CommitPresence::NoRepository => Some(Conclusion::NoRepository),
            CommitPresence::Absent if has_new_code && !case.source_status.may_be_unversioned => Some(without_commit(case.source_status)),
            CommitPresence::Absent | CommitPresence::Unsearched => Some(Conclusion::NotInRepository),
        },
    }
}

fn package_before_rebuild(Case { source_status, unexplained, .. }: &Case) -> Option<Conclusion> {
    // A matching rebuild cannot explain a script or dependency that appears only in the registry's metadata.
    if unexplained.entry >= Code::New {
        match source_status.commit_match() {
            Some(CommitMatch::Versioned) => return Some(Conclusion::UnexplainedCode),
            Some(CommitMatch::Nearest) => return Some(without_commit(*source_status)),
            None => {}
        }
    }
    let predecessor = source_status.predecessor?;
    let is_other_address = source_status.address == RepositoryStatus::Other;
    let is_accused = match source_status.presence {
        CommitPresence::Absent => is_other_address || unexplained.code >= Code::Generated,
        CommitPresence::Commit(CommitMatch::Nearest) if source_status.has_manifest => unexplained.code == Code::Hook,
        CommitPresence::Commit(CommitMatch::Nearest) => {
            unexplained.code >= Code::New || (is_other_address && predecessor == CommitMatch::Versioned)
        }
        CommitPresence::Commit(CommitMatch::Versioned) | CommitPresence::Unsearched | CommitPresence::NoRepository => false,
    };
    is_accused.then(|| without_commit(*source_status))
}

/// Chooses which sources other than the release's commit are worth building, because their build could still give useful evidence.
fn fallback(case: &Case) -> Fallback {
    match case.source_status.presence {
        _ if case.form != FileForm::Package => Fallback::None,
        CommitPresence::Commit(CommitMatch::Versioned) if case.unexplained.code < Code::New => Fallback::SignedArchive,
        CommitPresence::Commit(_) => Fallback::None,
        _ if case.is_hidden => Fallback::SignedArchive,
        CommitPresence::Absent if case.source_status.predecessor.is_some() => Fallback::None,
        CommitPresence::Absent | CommitPresence::Unsearched | CommitPresence::NoRepository => Fallback::Any,
    }
}

fn after_rebuild(case: &Case, rebuild: RebuildFacts) -> Result<Conclusion, Need> {
    match case.form {
        FileForm::Package => package_after_rebuild(case, rebuild),
        FileForm::Debian => Ok(Conclusion::NoObjection),
        FileForm::Copy if case.weighing.is_some() => weighed(case),
        FileForm::Copy if case.source_status.address == RepositoryStatus::New => Ok(Conclusion::NewRepository),
        FileForm::Copy => Ok(match rebuild.end {
            End::Refusal | End::ProgramFailure => Conclusion::NotRebuilt,
            End::Difference(_) if !rebuild.has_anomalies => Conclusion::OtherPacking,
            _ => Conclusion::NoObjection,
        }),
    }
}

fn package_after_rebuild(case: &Case, rebuild: RebuildFacts) -> Result<Conclusion, Need> {
    match rebuild.end {
        End::ProgramFailure => Ok(Conclusion::NotRebuilt),
        End::ProgramDifference => weighed(case),
        End::Difference(_) if !case.has_looked_back => Err(Need::Predecessors),
        End::Difference(_) => {
            let conclusion = by_outcome(case, rebuild);
            let is_undecided = conclusion == Conclusion::NoObjection && case.unexplained.code < Code::New;
            match rebuild.of_other_tools {
                Some(heaviest) if is_undecided => Ok(by_weight(case.source_status, heaviest)),
                _ if must_weigh(case.source_status, conclusion) => weighed(case),
                _ => Ok(conclusion),
            }
        }
        End::Match | End::Refusal | End::NoSource | End::Failure => Ok(by_outcome(case, rebuild)),
    }
}

/// Returns the conclusion that follows from the outcome of a package's rebuild, without rating the severity of each differing file.
fn by_outcome(case: &Case, rebuild: RebuildFacts) -> Conclusion {
    let is_match = rebuild.end == End::Match;
    let matched = if case.unexplained.entry == Code::None { Conclusion::NoObjection } else { Conclusion::IncompleteSource };
    match case.source_status.presence {
        _ if is_match && rebuild.is_of_signed_archive => matched,
        CommitPresence::Commit(_) if is_match && !case.source_status.is_believable => Conclusion::NotInRepository,
        CommitPresence::Commit(_) if is_match && case.source_status.address == RepositoryStatus::New => Conclusion::NewRepository,
        CommitPresence::Commit(_) if is_match => matched,
        CommitPresence::Commit(commit_match) => {
            accusation(case, commit_match, rebuild).unwrap_or_else(|| doubt(case, commit_match, rebuild))
        }
        _ if rebuild.differs_within(Extent::Data) => Conclusion::InertData,
        CommitPresence::NoRepository => Conclusion::NoRepository,
        CommitPresence::Absent | CommitPresence::Unsearched if rebuild.extent().is_some() => Conclusion::NoObjection,
        CommitPresence::Absent | CommitPresence::Unsearched => Conclusion::NotInRepository,
    }
}

/// Decides whether to flag a package that has a commit but no matching rebuild. Returns the conclusion if so, and `None` otherwise.
fn accusation(Case { source_status, unexplained, .. }: &Case, commit_match: CommitMatch, rebuild: RebuildFacts) -> Option<Conclusion> {
    let has_predecessor = source_status.predecessor.is_some();
    match commit_match {
        CommitMatch::Versioned => {
            // Without a previous release to compare with, new code is flagged only if a rebuild finished and differs, or if nodes do not
            // rebuild such packages. A failed build is not enough, because it might have generated any file.
            let is_comparable = source_status.has_manifest && matches!(rebuild.end, End::Difference(_) | End::Refusal);
            let is_accused = unexplained.code >= Code::New && (has_predecessor || is_comparable);
            is_accused.then_some(Conclusion::UnexplainedCode)
        }
        CommitMatch::Nearest => {
            // No commit has this release's version, so even code that looks generated is flagged: it has no known source. The exception is
            // a release for which such a commit is not expected, such as a pre-release.
            let accusing = if source_status.may_be_unversioned { Code::New } else { Code::Generated };
            (has_predecessor && unexplained.code >= accusing).then(|| without_commit(*source_status))
        }
    }
}

/// Returns the conclusion for a package that has a commit but no matching rebuild, and that is not flagged. The conclusion says why the
/// package could not be verified.
fn doubt(Case { source_status, unexplained, .. }: &Case, commit_match: CommitMatch, rebuild: RebuildFacts) -> Conclusion {
    let is_guessed_commit = commit_match == CommitMatch::Nearest && !source_status.has_manifest;
    let has_open_code = unexplained.code != Code::None;
    let has_changed_code = has_open_code && source_status.predecessor.is_some();
    let made_nothing = has_changed_code && !unexplained.has_rebuilt_members;
    match rebuild.end {
        End::Difference(_) if is_guessed_commit && has_changed_code => Conclusion::TooDifferent,
        _ if is_guessed_commit => Conclusion::NotInRepository,
        End::Refusal => Conclusion::NotRebuilt,
        End::NoSource if !source_status.has_manifest => Conclusion::NotRebuilt,
        _ if rebuild.differs_within(Extent::Data) => Conclusion::InertData,
        _ if rebuild.differs_within(Extent::Unmade) && made_nothing => Conclusion::IncompleteSource,
        _ if rebuild.differs_within(Extent::ReleaseTools) && unexplained.is_all_source => Conclusion::IncompleteSource,
        _ if rebuild.differs_within(Extent::Wider) && !source_status.has_manifest && !has_open_code => Conclusion::IncompleteSource,
        _ => Conclusion::NoObjection,
    }
}

/// Returns whether the severity of each difference between the package and its rebuild is needed before `conclusion` is final.
///
/// A rebuild can differ through the node's own fault. A previous release can reveal such a fault, so if there is one, a difference counts
/// against the package only after it has been checked against that release.
fn must_weigh(source_status: SourceStatus, conclusion: Conclusion) -> bool {
    let is_against = matches!(conclusion, Conclusion::UnexplainedCode | Conclusion::NoObjection);
    is_against && source_status.commit_match().is_some() && source_status.predecessor.is_some()
}

fn weighed(case: &Case) -> Result<Conclusion, Need> {
    match case.weighing {
        None => Err(Need::Weights),
        Some(Weighing { lacks_control: true, .. }) => Err(Need::Control),
        Some(Weighing { lacks_second_build: true, .. }) => Err(Need::SecondBuild),
        Some(Weighing { heaviest, .. }) => Ok(by_weight(case.source_status, heaviest)),
    }
}

/// Returns the conclusion that follows from the most severe difference between the published package and what its source yields.
///
/// `NoObjection` is not a pass here: clients then go by the rebuild's outcome, which is `different` and counts against the package.
fn by_weight(source_status: SourceStatus, heaviest: Heaviest) -> Conclusion {
    match heaviest {
        Heaviest::Packing => Conclusion::OtherPacking,
        Heaviest::Data => Conclusion::InertData,
        Heaviest::Known => Conclusion::LikePredecessor,
        Heaviest::Unmade => Conclusion::IncompleteSource,
        Heaviest::Elsewhere => Conclusion::NotInRepository,
        Heaviest::Irreproducible => Conclusion::NotRebuilt,
        Heaviest::Unclear => Conclusion::TooDifferent,
        Heaviest::NewCode if source_status.commit_match() == Some(CommitMatch::Versioned) => Conclusion::UnexplainedCode,
        Heaviest::NewCode | Heaviest::Structure => Conclusion::NoObjection,
    }
}

fn without_commit(source_status: SourceStatus) -> Conclusion {
    if source_status.address == RepositoryStatus::Other { Conclusion::OtherRepository } else { Conclusion::NoCommit }
}

/// Turns a conclusion into the final [`Ruling`], so that nothing that the node signs misleads clients.
///
/// It may correct the conclusion, or record that the node must not sign the rebuild's outcome as it is.
fn ruling(case: &Case, conclusion: Conclusion) -> Ruling {
    if case.has_other_sum && !conclusion.accuses() {
        return Ruling::new(conclusion, Some(Withheld::OtherSum));
    }
    match case.rebuild {
        Some(RebuildFacts { end: End::Match, .. }) if !conclusion.admits_a_match() => Ruling::new(conclusion, Some(Withheld::Unproven)),
        Some(rebuild @ RebuildFacts { end: End::Difference(_), .. }) => {
            let conclusion = as_far_as_believable(case.source_status, conclusion);
            let lacked = rebuild.lacked.filter(|_| may_be_of_a_lack(case, rebuild, conclusion));
            let conclusion = match lacked {
                Some(Lacked::Source) => Conclusion::IncompleteSource,
                Some(Lacked::Compiler) => Conclusion::NotRebuilt,
                None => conclusion,
            };
            Ruling::new(conclusion, lacked.map(Withheld::Lacked))
        }
        _ => Ruling::new(conclusion, None),
    }
}

/// Replaces a conclusion that calls the differences harmless with `NotInRepository`, if even a rebuild that matched exactly would not
/// verify the release.
///
/// Otherwise an old commit that was uploaded under a new version would look like a harmless difference, which an existing signed approval
/// for the package could clear.
fn as_far_as_believable(source_status: SourceStatus, conclusion: Conclusion) -> Conclusion {
    use Conclusion::{IncompleteSource, InertData, LikePredecessor, OtherPacking};
    let is_harmless = matches!(conclusion, InertData | LikePredecessor | IncompleteSource | OtherPacking);
    if is_harmless && !source_status.is_believable { Conclusion::NotInRepository } else { conclusion }
}

/// Returns whether missing source files or a missing compiler could explain all differences of the rebuild.
fn may_be_of_a_lack(case: &Case, rebuild: RebuildFacts, conclusion: Conclusion) -> bool {
    match conclusion {
        Conclusion::IncompleteSource | Conclusion::OtherPacking => true,
        Conclusion::NoObjection => {
            case.source_status.predecessor.is_none() && case.unexplained.code < Code::New && rebuild.differs_within(Extent::ReleaseTools)
        }
        _ => false,
    }
}
