//! Takes the facts of a release to its conclusion, or to the next thing that the conclusion needs. Does no I/O.
//!
//! This is the only place that chooses a [`Conclusion`]. It implements the tables of `docs/spec/account.md`, The judge, and its test
//! reads them from there.

pub mod case;
pub mod source_status;
pub mod steps;

#[cfg(test)]
mod tests;

use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, Phase};

use case::{Case, Code, End, Extent, FileForm, Heaviest, Lacked, RebuildFacts, Signals, Weighing};
use source_status::{CommitMatch, CommitPresence, RepositoryStatus, SourceStatus};

/// What the judge says about the facts so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// The conclusion depends on more facts.
    Needs(Need),
    /// A setting of this node may hide the commit, so there is no result.
    Waits,
    /// The facts are enough.
    Rules(Ruling),
}

/// The next facts to collect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A rebuild from the release's own source, and from these others unless that one matches.
    Rebuild(Fallback),
    /// The predecessors, because the rebuild differs.
    Predecessors,
    /// The weights of the differences.
    Weights,
    /// A second build that shows which differences the node's own recipe causes.
    Control,
    /// Further builds of the release, which show whether its generated code varies.
    SecondBuild,
    /// The departures from earlier releases.
    TrackRecord {
        /// Whether the rebuild verifies the file.
        is_verified: bool,
    },
}

/// The sources that may stand in for the release's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    None,
    /// An archive that a distribution has signed.
    SignedArchive,
    /// That archive, and then the published source distribution.
    Any,
}

/// The judge's last word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ruling {
    /// The conclusion without the release's departures.
    pub conclusion: Conclusion,
    /// Why the outcome of the rebuild must not be signed, if it must not.
    pub withheld: Option<Withheld>,
    pub is_downgraded: bool,
}

impl Ruling {
    const fn new(conclusion: Conclusion, withheld: Option<Withheld>) -> Self {
        Self { conclusion, withheld, is_downgraded: false }
    }

    /// The outcome that replaces a misleading one, if the ruling withholds it. `reason` explains the ruling to people.
    pub fn withheld_outcome(self, reason: impl FnOnce() -> String) -> Option<Outcome> {
        Some(match self.withheld? {
            Withheld::Downgraded => Outcome::SourceUnavailable { summary: "the rebuild matches, but the release is downgraded".to_owned() },
            Withheld::Unproven | Withheld::Lacked(Lacked::Source) => Outcome::SourceUnavailable { summary: reason() },
            Withheld::Lacked(Lacked::Compiler) => Outcome::BuildFailed { phase: Phase::Build, summary: reason() },
            Withheld::OtherSum => Outcome::ArtifactUnavailable { summary: reason() },
        })
    }

    /// The conclusion for the account. Programs that know no track records must not pass a downgraded file by its age.
    pub const fn signed(self) -> Conclusion {
        if self.is_downgraded { Conclusion::TooDifferent } else { self.conclusion }
    }
}

/// Why the outcome of a rebuild would mislead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withheld {
    /// The match proves nothing, and programs that know no accounts would take it for a pass.
    Unproven,
    /// The files match, but the release is downgraded.
    Downgraded,
    /// The files differ because the build lacked something.
    Lacked(Lacked),
    /// The file is not the one that Go's checksum database has.
    OtherSum,
}

/// Judges a release by the facts so far. It needs nothing twice.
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

/// Holds a file that nothing speaks against to the habits of its package. A departure never softens a vote against a file.
fn by_track_record(case: &Case, ruling: Ruling) -> Result<Ruling, Need> {
    let signed = case.rebuild.filter(|_| ruling.withheld.is_none());
    let is_match = signed.is_some_and(|rebuild| rebuild.end == End::Match);
    let is_against = ruling.conclusion.accuses() || (ruling.conclusion.admits_a_match() && signed.and_then(RebuildFacts::extent).is_some());
    match case.track {
        _ if is_against || case.has_other_sum => Ok(ruling),
        Signals::Unread => Err(Need::TrackRecord { is_verified: is_match && ruling.conclusion == Conclusion::NoObjection }),
        Signals::Kept => Ok(ruling),
        Signals::Downgraded => {
            Ok(Ruling { withheld: ruling.withheld.or(is_match.then_some(Withheld::Downgraded)), is_downgraded: true, ..ruling })
        }
    }
}

/// A node that may not see the commit can still verify a release, or build a signed archive. It can say nothing else.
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

/// The conclusion that no rebuild can change, if there is one.
fn before_rebuild(case: &Case) -> Option<Conclusion> {
    let has_new_code = case.unexplained.code >= Code::New;
    match case.form {
        FileForm::Package => package_before_rebuild(case),
        // The code is in the signed source itself, so a match would not explain it.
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
    // A rebuild that matches the file says nothing about the registry's entry.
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

/// Chooses the sources that can still tell something.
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

/// The conclusion about a package whose differences are not weighed.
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

/// The accusation of a package that has a commit and no match, if there is one.
fn accusation(Case { source_status, unexplained, .. }: &Case, commit_match: CommitMatch, rebuild: RebuildFacts) -> Option<Conclusion> {
    let has_predecessor = source_status.predecessor.is_some();
    match commit_match {
        CommitMatch::Versioned => {
            // Without a predecessor, a build that did not finish might have made anything.
            let is_comparable = source_status.has_manifest && matches!(rebuild.end, End::Difference(_) | End::Refusal);
            let is_accused = unexplained.code >= Code::New && (has_predecessor || is_comparable);
            is_accused.then_some(Conclusion::UnexplainedCode)
        }
        CommitMatch::Nearest => {
            // Generated code needs a commit to generate it from.
            let accusing = if source_status.may_be_unversioned { Code::New } else { Code::Generated };
            (has_predecessor && unexplained.code >= accusing).then(|| without_commit(*source_status))
        }
    }
}

/// Says why a package that has a commit and no match is neither accused nor verified.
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

/// A rebuild can differ by the node's own fault. Where a predecessor can show that, only weighed differences count against a package.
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

/// The conclusion about weighed differences. With `NoObjection`, the outcome `different` counts against the file.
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

/// Corrects a conclusion and an outcome that would mislead.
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

/// Keeps an old commit under a new version from looking like a harmless difference, which a standing vouch could clear.
fn as_far_as_believable(source_status: SourceStatus, conclusion: Conclusion) -> Conclusion {
    use Conclusion::{IncompleteSource, InertData, LikePredecessor, OtherPacking};
    let is_harmless = matches!(conclusion, InertData | LikePredecessor | IncompleteSource | OtherPacking);
    if is_harmless && !source_status.is_believable { Conclusion::NotInRepository } else { conclusion }
}

/// Whether something that the build lacked can explain all differences.
fn may_be_of_a_lack(case: &Case, rebuild: RebuildFacts, conclusion: Conclusion) -> bool {
    match conclusion {
        Conclusion::IncompleteSource | Conclusion::OtherPacking => true,
        Conclusion::NoObjection => {
            case.source_status.predecessor.is_none() && case.unexplained.code < Code::New && rebuild.differs_within(Extent::ReleaseTools)
        }
        _ => false,
    }
}
