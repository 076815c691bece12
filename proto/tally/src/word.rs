//! Decides whether another result about a file replaces its signer's earlier one, and which results are findings.

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::commitment::answer_digest;
use quorate_proto::result::{Assist, Outcome, RebuildResult, uncounted};
use quorate_proto::track_record::Weight;
use quorate_proto::{ArtifactId, Digest};

/// Results about a file after which no ordered way to build is signed. Only a share of what an operator says about a file counts,
/// and the node must keep room for a change of mind.
const CONFIRMED_MAX: u32 = 4;

/// What a result says, without its texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about one result")]
pub struct Word {
    /// As a commitment binds it.
    pub outcome: Digest,
    is_built: bool,
    /// Whether the rebuild matches the file.
    pub reproduces: bool,
    /// Whether a build has run, and the result [is a finding](is_finding). A source comparison may not be able to see that finding.
    pub rebuild_objects: bool,
    /// Whether a build has given a file, but does not count.
    is_uncounted: bool,
    conclusion: Option<Conclusion>,
    /// The weight of the heaviest departure.
    weight: Option<Weight>,
    /// Whether a commit or tag that is pushed later can change it.
    awaits_commit: bool,
    basis: Basis,
    /// Whether the file was held against something that its uploader did not write.
    is_founded: bool,
    /// What was ordered about the build, as a digest.
    ordered: Option<Digest>,
}

/// What a release was compared with. Texts are kept as digests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Basis {
    commit: Option<Digest>,
    /// The nearest earlier release.
    since: Option<Digest>,
    /// The number of earlier releases with a commit. An account does not state it if the commit explains every member.
    releases: Option<u32>,
}

/// What the own feed says about a file.
#[derive(Clone, Copy, Debug)]
pub struct Said {
    /// The last vote, with what was ordered about the last build.
    pub last: Word,
    /// The number of results.
    pub times: u32,
}

/// Returns whether a result is a vote against its file. A difference that only leaves the file unverified is none.
pub fn objects(outcome: &Outcome, account: Option<&Account>) -> bool {
    let differs = matches!(outcome, Outcome::Different { .. });
    account.map_or(differs, |account| account.conclusion.accuses() || (differs && account.conclusion.admits_a_match()))
}

/// Returns whether a result fails or holds its release. Publishers and readers keep such a result until it is replaced or retracted.
pub fn is_finding(result: &RebuildResult) -> bool {
    fails_or_holds(&result.outcome, result.account.as_deref())
}

fn fails_or_holds(outcome: &Outcome, account: Option<&Account>) -> bool {
    let holds = |account: &Account| account.conclusion == Conclusion::TooDifferent || account.departure() == Some(Weight::Downgraded);
    objects(outcome, account) || account.is_some_and(holds)
}

impl Basis {
    fn of(account: &Account) -> Self {
        let digest = |text: &String| Digest::of(text.as_bytes());
        Self {
            commit: account.commit.as_ref().map(digest),
            since: account.track_record.as_ref().and_then(|record| record.since.as_ref()).map(digest),
            releases: account.predecessor.as_ref().map(|predecessor| predecessor.releases_with_commit),
        }
    }

    /// Whether a better answer on this basis is due to the repository, and not to earlier releases that are gone.
    fn is_as_firm_as(self, last: Self) -> bool {
        let has_history = self.since.is_some() && (self.releases.is_none() || self.releases >= last.releases);
        self.commit.is_some() && has_history && (self.since == last.since || self.commit != last.commit)
    }
}

impl Word {
    /// What an outcome without an account says about a file.
    pub fn of(artifact: &ArtifactId, outcome: &Outcome, assists: &[Assist]) -> Self {
        Self::with_account(artifact, outcome, assists, None)
    }

    /// What an outcome and its account say about a file.
    pub fn with_account(artifact: &ArtifactId, outcome: &Outcome, assists: &[Assist], account: Option<&Account>) -> Self {
        let ordered = assists.iter().filter(|assist| assist.is_ordered());
        let ordered: String = ordered.flat_map(|assist| [&assist.name, "=", &assist.value, "\n"]).collect();
        let conclusion = account.map(|account| account.conclusion);
        let has_commit = account.is_some_and(|account| account.commit.is_some() || account.predecessor.is_some());
        let has_run = outcome.rebuilt().is_some() || matches!(outcome, Outcome::BuildFailed { .. } | Outcome::SandboxViolation { .. });
        Self {
            outcome: answer_digest(artifact.digest, outcome, account),
            is_built: outcome.rebuilt().is_some(),
            reproduces: outcome.reproduces(),
            rebuild_objects: has_run && fails_or_holds(outcome, account),
            is_uncounted: uncounted::because(assists).is_some(),
            conclusion,
            weight: account.and_then(Account::departure),
            awaits_commit: account.is_some_and(Account::awaits_commit),
            basis: account.map_or_default(Basis::of),
            is_founded: has_commit || (outcome.reproduces() && conclusion == Some(Conclusion::NoObjection)),
            ordered: (!ordered.is_empty()).then(|| Digest::of(ordered.as_bytes())),
        }
    }

    /// Whether it would end the downgrade of `last` without good cause. An uploader who deletes earlier releases gets such a word.
    pub fn launders(self, last: Self) -> bool {
        let is_milder = self.weight < last.weight && !self.conclusion.is_some_and(Conclusion::accuses);
        last.weight == Some(Weight::Downgraded) && is_milder && !self.basis.is_as_firm_as(last.basis)
    }

    /// Whether somebody has ordered the way of its build.
    pub fn is_ordered(self) -> bool {
        self.ordered.is_some()
    }

    /// Whether the build's inputs may have put code into the file: the build matches, or does not count. Orders are about such files.
    pub fn rests_on_inputs(self) -> bool {
        self.reproduces || self.is_uncounted
    }

    /// Whether it accuses or downgrades the file, or reports a rebuild that differs from it.
    pub fn is_flagged(self) -> bool {
        self.conclusion.is_some_and(Conclusion::accuses) || self.weight == Some(Weight::Downgraded) || (self.is_built && !self.reproduces)
    }

    /// A digest that is the same for results that say the same about this artifact.
    pub fn digest(self, artifact: &ArtifactId) -> Digest {
        let said = (artifact, self.outcome, self.conclusion, self.weight, self.awaits_commit);
        Digest::of(&serde_json::to_vec(&said).expect("names and digests always serialise"))
    }

    /// Whether it should take the place of `last`, the only earlier result about the file.
    pub fn replaces(self, last: Self) -> bool {
        self.adds_to(Some(Said { last, times: 1 }))
    }

    /// Whether it says more than the feed.
    ///
    /// A build in a way that was ordered is evidence about the last word, whether it matches or differs. It is never the first word and
    /// never a vote, so whoever orders one changes no verdict.
    pub fn adds_to(self, said: Option<Said>) -> bool {
        let Some(Said { last, times }) = said else { return self.ordered.is_none() };
        if self.ordered.is_some() {
            return self.is_built && last.rests_on_inputs() && self.ordered != last.ordered && times < CONFIRMED_MAX;
        }
        if self.launders(last) {
            return false;
        }
        // A build that gave no file does not take back an earlier one that did.
        let got_as_far = self.is_built || !last.is_built;
        let awaited_commit = last.awaits_commit;
        if (self.conclusion, self.weight) == (last.conclusion, last.weight) {
            if awaited_commit && !self.awaits_commit {
                return self.basis.is_as_firm_as(last.basis);
            }
            // The search for a commit is repeated dozens of times, and a build may give other bytes each time.
            return !awaited_commit && self.outcome != last.outcome && got_as_far;
        }
        match [last, self].map(|word| word.conclusion.is_some_and(Conclusion::accuses)) {
            [_, true] => true,
            // An uploader who deletes the earlier releases must not end the accusation.
            [true, false] => self.is_founded && (got_as_far || awaited_commit),
            [false, false] => got_as_far || awaited_commit,
        }
    }

    /// What the feed says once it has this word too.
    pub fn after(self, said: Option<Said>) -> Said {
        match said {
            None => Said { last: self, times: 1 },
            Some(Said { last, times }) if self.ordered.is_some() => Said { last: Self { ordered: self.ordered, ..last }, times: times + 1 },
            Some(Said { times, .. }) => Said { last: self, times: times + 1 },
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::ArtifactSlot;
    use quorate_proto::account::Conclusion::{NewRepository, NoCommit, NoObjection, NoRepository, NotInRepository, UnexplainedCode};
    use quorate_proto::account::Predecessor;
    use quorate_proto::result::{DifferenceList, Phase, RebuiltFile};
    use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord};

    use super::*;

    #[test]
    fn a_changed_conclusion_is_news_and_only_a_source_ends_an_accusation() {
        let slot = ArtifactSlot { package: "pkg:pypi/a@1".parse().unwrap(), file: "a.whl".parse().unwrap() };
        let artifact = ArtifactId { slot, digest: Digest::of(b"a") };
        let file = |bytes: &[u8]| RebuiltFile { digest: Digest::of(bytes), size_bytes: 1, normal: None };
        let [other, third] = [b"b", b"c"].map(|bytes| Outcome::Different {
            rebuilt: file(bytes),
            published_normal: None,
            differences: DifferenceList { count: 1, members: Vec::new(), report: None },
        });
        let (same, missing) = (Outcome::Identical { rebuilt: file(b"a") }, Outcome::SourceUnavailable { summary: String::new() });
        let failed = Outcome::BuildFailed { phase: Phase::Build, summary: String::new() };
        let word = |outcome: &Outcome, conclusion| {
            let commit = matches!(conclusion, NoObjection | UnexplainedCode).then(|| "a".repeat(40));
            Word::with_account(&artifact, outcome, &[], Some(&Account { conclusion, commit, ..Account::default() }))
        };
        for (what, last, next, is_news) in [
            ("still no tag", word(&missing, NoCommit), word(&missing, NoCommit), false),
            ("still no tag, other bytes", word(&other, NotInRepository), word(&third, NotInRepository), false),
            ("a late tag", word(&missing, NoCommit), word(&same, NoObjection), true),
            ("a late tag that does not build", word(&other, NoCommit), word(&failed, NoObjection), true),
            ("earlier releases deleted", word(&missing, NoCommit), word(&missing, NewRepository), false),
            ("only the upload is left", word(&missing, NoCommit), word(&same, NoRepository), false),
            ("a failure after a difference", word(&other, UnexplainedCode), word(&failed, NoObjection), false),
            ("the repository is gone", word(&same, NoObjection), word(&missing, NotInRepository), false),
            ("a pass from before accounts", Word::of(&artifact, &same, &[]), word(&missing, NoCommit), true),
            ("a stronger source", word(&same, NoRepository), word(&same, NoObjection), true),
        ] {
            assert_eq!(next.adds_to(Some(last.after(None))), is_news, "{what}");
        }
    }

    #[test]
    fn every_finding_of_a_build_objects_even_if_it_only_holds_the_release() {
        let slot = ArtifactSlot { package: "pkg:pypi/a@1".parse().unwrap(), file: "a.whl".parse().unwrap() };
        let artifact = ArtifactId { slot, digest: Digest::of(b"a") };
        let differs = Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b"b"), size_bytes: 1, normal: None },
            published_normal: None,
            differences: DifferenceList { count: 1, members: Vec::new(), report: None },
        };
        let failed = Outcome::BuildFailed { phase: Phase::Build, summary: String::new() };
        let missing = Outcome::SourceUnavailable { summary: String::new() };
        for (outcome, conclusion, weight, expected) in [
            (&differs, UnexplainedCode, None, true),
            (&differs, Conclusion::TooDifferent, None, true),
            (&failed, Conclusion::NotRebuilt, Some(Weight::Downgraded), true),
            (&failed, Conclusion::NotRebuilt, Some(Weight::Notable), false),
            (&differs, Conclusion::NotRebuilt, None, false),
            (&missing, NoCommit, None, false),
        ] {
            let track_record = weight.map(|weight| TrackRecord::of(None, vec![Departure::new(weight, DepartureKind::NotRebuilt)]));
            let account = Account { conclusion, track_record, ..Account::default() };
            assert_eq!(Word::with_account(&artifact, outcome, &[], Some(&account)).rebuild_objects, expected, "{conclusion:?} {weight:?}");
        }
    }

    #[test]
    fn a_changed_weight_is_news_but_deleted_releases_end_no_downgrade() {
        use DepartureKind::{ConstantMember, FirstRelease, InstallScript, NoCommit, NoTag, PlatformFile};
        let slot = ArtifactSlot { package: "pkg:pypi/a@4".parse().unwrap(), file: "a.whl".parse().unwrap() };
        let artifact = ArtifactId { slot, digest: Digest::of(b"a") };
        let outcome = Outcome::BuildFailed { phase: Phase::Build, summary: String::new() };
        // The earlier releases are 1 to `releases`.
        let word = |kind: Option<DepartureKind>, releases: u32| {
            let weight = if matches!(kind, Some(FirstRelease | InstallScript)) { Weight::Notable } else { Weight::Downgraded };
            let since = (releases > 0).then(|| releases.to_string());
            let predecessor = since.clone().map(|version| Predecessor {
                version,
                digest: artifact.digest,
                commit: "b".repeat(40),
                releases_with_commit: releases,
                control: None,
            });
            let record = TrackRecord::of(since, kind.map(|kind| Departure::new(weight, kind)).into_iter().collect());
            let conclusion = if record.weight() == Some(Weight::Downgraded) { Conclusion::TooDifferent } else { NoObjection };
            let commit = (kind != Some(NoCommit)).then(|| "a".repeat(40));
            let account = Account { conclusion, commit, predecessor, track_record: Some(record), ..Account::default() };
            Word::with_account(&artifact, &outcome, &[], Some(&account))
        };
        let uncounted = |word: Word| Word { basis: Basis { releases: None, ..word.basis }, ..word };
        for (what, last, next, is_news) in [
            ("a late commit that explains every member", word(Some(NoCommit), 3), uncounted(word(None, 3)), true),
            ("still no tag", word(Some(NoTag), 3), word(Some(NoTag), 3), false),
            ("a late tag", word(Some(NoTag), 3), word(None, 3), true),
            ("a late commit with an install script", word(Some(NoCommit), 3), word(Some(InstallScript), 3), true),
            ("a late commit that explains too little", word(Some(NoCommit), 3), word(Some(PlatformFile), 3), true),
            ("a departure with the same conclusion", word(None, 3), word(Some(InstallScript), 3), true),
            ("all earlier releases deleted", word(Some(NoTag), 3), word(Some(FirstRelease), 0), false),
            ("some earlier releases deleted", word(Some(ConstantMember), 3), word(None, 2), false),
            ("another release to compare with", word(Some(PlatformFile), 3), word(None, 4), false),
        ] {
            assert_eq!(next.adds_to(Some(last.after(None))), is_news, "{what}");
        }
    }
}
