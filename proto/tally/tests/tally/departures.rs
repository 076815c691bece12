//! Results with track records: how departures are counted, when they alert, and which vouches excuse them.

use std::sync::Arc;

use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::declaration::{Declaration, PackageVouch, VerifiedDeclaration};
use quorate_proto::result::RebuildResult;
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind, Weight};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, SecretKey, Timestamp};
use quorate_tally::cooldown::{CooldownFacts, CooldownIndex};
use quorate_tally::decision::{Question, decide};
use quorate_tally::passage::{FileAge, FileCase, Permission, Tolerance, decide_passage};
use quorate_tally::{Circumstances, Engine, Flag, Policy, Proposal, State, TallyVersion, Verdict, conclusion, tally_as_of};
use quorate_tests::accounts::{account, departing, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, artifact, different, identical};

use crate::fixture::{DAY, at, verified};

type Signed = Arc<VerifiedDeclaration>;

/// A file with the results of three operators, of whom two must agree.
struct Release {
    policy: Policy,
    file: ArtifactId,
    results: Vec<VerifiedStatement>,
}

fn reviewer() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

fn time(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT + seconds)
}

/// One letter for each result. `=` rebuilt and as usual, `-` the same without a track record, `u` not verified and as usual. Notable:
/// `H` rebuilt with a committed hook, `S` rebuilt and unsigned, `s` not verified and unsigned. Downgraded: `T` without a tag, `M` with a
/// new member that a rebuild lacks, `P` with a start-up file and no repository. With a history that was not read, which is
/// notable: `R` rebuilt, `r` not verified. `X` is rebuilt, and has a notable departure of an unknown kind.
fn result(member: &Member, file: &ArtifactId, letter: char) -> RebuildResult {
    let usual = account(Conclusion::NoObjection, &[]);
    let compiled = account(Conclusion::NotRebuilt, &[]);
    let notable = |kind| Departure::new(Weight::Notable, kind);
    let downgraded = |kind| Departure::new(Weight::Downgraded, kind);
    let (outcome, found) = match letter {
        '=' => (identical(file), departing(usual, vec![])),
        '-' => (identical(file), usual),
        'u' => (no_source(), departing(compiled, vec![])),
        'H' => {
            let hook = notable(DepartureKind::InstallScript).about("preinstall").in_commit("4f1c2a0ffee", true);
            (identical(file), departing(usual, vec![hook]))
        }
        'S' => (identical(file), departing(usual, vec![notable(DepartureKind::Unsigned)])),
        's' => (no_source(), departing(compiled, vec![notable(DepartureKind::Unsigned)])),
        'R' => (identical(file), departing(usual, vec![notable(DepartureKind::HistoryNotRead)])),
        'r' => (no_source(), departing(compiled, vec![notable(DepartureKind::HistoryNotRead)])),
        'X' => (identical(file), departing(usual, vec![notable(DepartureKind::Unknown)])),
        'T' => (no_source(), departing(compiled, vec![downgraded(DepartureKind::NoTag)])),
        'M' => {
            let found = account(Conclusion::LikePredecessor, &[(Effect::AddedCode, "click/extra.py")]);
            (
                different("other", "click/extra.py"),
                departing(found, vec![downgraded(DepartureKind::UnexplainedMember).about("click/extra.py")]),
            )
        }
        'P' => {
            let found = Account { repository: None, ..account(Conclusion::NoRepository, &[(Effect::StartupFile, "a.pth")]) };
            (no_source(), departing(found, vec![downgraded(DepartureKind::StartupFile).about("a.pth")]))
        }
        _ => panic!("unknown result: {letter}"),
    };
    member.accounted(file, outcome, found)
}

impl Release {
    fn of(row: &str) -> Self {
        Self::changed("1.2.1", row, |_| {})
    }

    fn changed(version: &str, row: &str, change: impl Fn(&mut RebuildResult)) -> Self {
        let members = [1, 2, 3].map(Member::new);
        let person = format!("[[person]]\nname = \"p\"\nkey = \"{}\"\nmay = [\"vouch\"]\n", reviewer().signer_id());
        let policy = Policy::parse(&format!("{}\n{person}", policy_v5(2, &members))).unwrap();
        let file = artifact("click", version, version.as_bytes());
        let items = row.chars().zip(&members).map(|(letter, member)| {
            let mut result = result(member, &file, letter);
            change(&mut result);
            member.sign(&file, result)
        });
        Self { results: verified(&policy, &items.collect::<Vec<_>>()), policy, file }
    }

    fn under(self, rules: &str) -> Self {
        Self { policy: Policy::parse(&format!("{}\n{rules}", self.policy.text())).unwrap(), ..self }
    }

    /// The verdict some seconds after the results. It must follow again from what it names, in any order.
    fn verdict(&self, declarations: &[Signed], seconds: i64) -> Verdict {
        let verdict =
            tally_as_of(&self.policy, &self.file, &self.results, Circumstances { declarations, as_of: Some(time(seconds)), ..at(0) });
        let named: Vec<_> = declarations.iter().filter(|one| verdict.declarations.contains(&one.digest())).cloned().collect();
        let again = Circumstances { declarations: &named, as_of: verdict.as_of, ..at(0) };
        assert_eq!(
            TallyVersion::named(&verdict.engine).unwrap().tally(&self.policy, &self.file, self.results.iter().rev(), again),
            verdict
        );
        verdict
    }

    fn weight(&self, declarations: &[Signed]) -> Option<Weight> {
        self.verdict(declarations, 0).departure.map(|departure| departure.weight)
    }

    fn conclusion(&self, verdict: &Verdict) -> conclusion::Conclusion {
        conclusion::Conclusion::of(&self.policy, verdict, &self.results)
    }

    fn with_cooldowns(self, tables: &str) -> Self {
        Self { policy: Policy::parse(&self.policy.text().replace("version = 5", "version = 7")).unwrap(), ..self }.under(tables)
    }

    fn cooldowns(&self, verdict: &Verdict) -> CooldownIndex {
        vec![(self.file.clone(), CooldownFacts::of_verdict(&self.policy, verdict, &self.conclusion(verdict), &self.results))].into()
    }

    /// The first day after the upload on which the gate passes the file.
    fn first_day(&self) -> Option<i64> {
        let verdict = self.verdict(&[], 0);
        (0..=30).find(|days| self.at_gate(&verdict, *days) == Permission::Pass)
    }

    /// The gate's answer some days after the upload.
    fn at_gate(&self, verdict: &Verdict, days: i64) -> Permission {
        let question = Question { digest: Some(self.file.digest), ..Question::default() };
        let known = [self.conclusion(verdict)];
        let decision = decide(question, &[], &known);
        let cooldown = self.cooldowns(verdict).of_question(question, &known);
        let case = FileCase::of(&decision, FileAge::Since(time(0))).with_cooldown(cooldown.as_ref());
        decide_passage(case, Tolerance::of_gate(&self.policy.gate(), time(days * DAY)).with_cooldowns_of(&self.policy)).permission
    }

    /// The vouch that `quorate vouch` would sign.
    fn vouch(&self) -> [Signed; 1] {
        let verdict = self.verdict(&[], 0);
        let proposal = Proposal::of(&self.policy, &verdict, &self.results, &[], time(0)).unwrap();
        assert!(proposal.is_advisable(&verdict));
        let (members, repository, digest) = match proposal {
            Proposal::Releases { members, repository } => (members, repository, None),
            Proposal::File { .. } => (Proposal::usual_members(&self.policy, &verdict, &self.results), None, Some(self.file.digest)),
        };
        let (package, id, reason) = (self.file.slot.package.without_version(), "V".to_owned(), "reviewed".to_owned());
        let signer = reviewer().signer_id();
        let vouch = PackageVouch { signer, signed_at: time(0), id, package, members, repository, digest, until: None, reason };
        [Arc::new(Declaration::PackageVouch(vouch).sign(&reviewer()).unwrap())]
    }
}

fn found(result: &mut RebuildResult) -> &mut Account {
    result.account.as_mut().unwrap()
}

#[test]
fn operators_agree_by_weight_and_only_a_quorum_alerts_or_holds_a_verified_file() {
    use Weight::{Downgraded, Notable};
    for (row, state, departure) in [
        ("===", State::Reproduced, None),
        ("H==", State::Reproduced, None),
        ("T==", State::Reproduced, None),
        ("HS=", State::Reproduced, Some((Notable, false))),
        ("HH-", State::Reproduced, Some((Notable, true))),
        ("S=T", State::Reproduced, Some((Notable, false))),
        ("suu", State::Unverified, Some((Notable, false))),
        ("Tsu", State::Unverified, Some((Downgraded, false))),
        ("T", State::Pending, Some((Downgraded, false))),
        ("TMu", State::Unverified, Some((Downgraded, true))),
    ] {
        let verdict = Release::of(row).verdict(&[], 0);
        assert_eq!((verdict.state, verdict.departure.map(|departure| (departure.weight, departure.alert))), (state, departure), "{row}");
    }
}

#[test]
fn the_headline_begins_with_what_is_new() {
    let headline = |row| Release::of(row).verdict(&[], 0).headline().unwrap();
    let hook = "1.2.1 is rebuilt from its tag, but it is the first release with an install script: preinstall, added in 4f1c2a0 by a new committer";
    assert_eq!(headline("HHS"), hook);
    assert_eq!(headline("PP"), "1.2.1 names no repository, and it is the first release with a start-up file: a.pth");
    let release = Release::of("TT");
    let question = Question { digest: Some(release.file.digest), ..Question::default() };
    assert!(!decide(question, &[], &[release.conclusion(&release.verdict(&[], 0))]).reason.contains("no rebuild explains"));

    let accused = Release::changed("1.2.1", "uu", |result| {
        *found(result) = departing(account(Conclusion::NoCommit, &[(Effect::AddedCode, "click/extra.py")]), vec![]);
    });
    assert!(accused.verdict(&[], 0).headline().unwrap().ends_with("New since 1.0.0: click/extra.py"));
    let earlier = Engine::V12.tally(&accused.policy, &accused.file, &accused.results, at(0));
    assert!(earlier.headline().unwrap().ends_with("New since 1.0.0: extra.py"));
}

#[test]
fn a_verdict_names_the_new_rules_only_if_a_track_record_changes_it() {
    for (row, engine) in [("--", Engine::V12), ("==", Engine::V12), ("uu", Engine::V12), ("HH", Engine::V13), ("H==", Engine::V13)] {
        assert_eq!(Release::of(row).verdict(&[], 0).engine, engine.name(), "{row}");
    }
    let mut release = Release::of("HH");
    release.policy = Policy::parse(&release.policy.text().replace("version = 5", "version = 3")).unwrap();
    assert_eq!(release.weight(&[]), Some(Weight::Notable), "under an early policy too");
}

#[test]
fn the_earlier_rules_pass_no_downgraded_file_by_age() {
    for row in ["TTT", "MMM", "PPP"] {
        let release = Release::of(row);
        let earlier = Engine::V12.tally(&release.policy, &release.file, &release.results, at(0));
        assert_eq!((earlier.state, earlier.departure), (State::Unverified, None), "{row}");
        assert_eq!(release.at_gate(&earlier, 400), Permission::Wait, "{row}");
    }
}

#[test]
fn a_lenient_policy_passes_only_files_that_are_as_usual() {
    for (row, young, old) in
        [("uu", Permission::Pass, Permission::Pass), ("su", Permission::Wait, Permission::Pass), ("Tu", Permission::Wait, Permission::Wait)]
    {
        let release = Release::of(row).under("[states]\nunverified = \"warn\"\n[gate]\nunknown = \"warn\"\n");
        let verdict = release.verdict(&[], 0);
        assert_eq!([13, 14].map(|days| release.at_gate(&verdict, days)), [young, old], "{row}");
    }
}

#[test]
fn a_downgraded_file_does_not_hold_the_verified_files_of_its_release() {
    let (honest, added) = (Release::of("=="), Release::of("TT"));
    let mut other = added.conclusion(&added.verdict(&[], 0));
    other.artifact.digest = Digest::of(b"a platform wheel");
    other.artifact.slot.file = "click-1.2.1-cp313-cp313-linux_x86_64.whl".parse().unwrap();
    let question = Question { digest: Some(honest.file.digest), ..Question::default() };
    let decision = decide(question, &[], &[honest.conclusion(&honest.verdict(&[], 0)), other]);
    let passage = decide_passage(FileCase::of(&decision, FileAge::Unknown), Tolerance::of_gate(&honest.policy.gate(), time(0)));
    assert_eq!(passage.permission, Permission::Pass);
}

#[test]
fn without_a_time_of_publication_the_age_counts_from_the_first_result() {
    let release = Release::changed("1.2.1", "SS", |result| result.registry.published_at = None);
    assert_eq!(release.verdict(&[], DAY).departure.unwrap().public_since, time(0));
}

#[test]
fn a_missing_tag_alerts_after_the_grace_time_and_is_held_meanwhile() {
    let fresh = |row| Release::changed("1.2.1", row, |result| result.registry.published_at = Some(time(0)));
    let (during, after) = (fresh("TT").verdict(&[], 899), fresh("TT").verdict(&[], 900));
    assert_eq!((during.is_downgraded(), during.departure_alerts(), during.grace_until), (true, false, Some(time(900))));
    assert_eq!((after.departure_alerts(), after.grace_until), (true, None));
    assert!(fresh("PP").verdict(&[], 0).departure_alerts(), "code that runs unasked gets no grace time");
}

#[test]
fn a_track_record_replaces_the_flag_about_the_branch() {
    for (row, is_flagged) in [("--", true), ("SS", false)] {
        let verdict = Release::changed("1.2.1", row, |result| found(result).off_branch = true).verdict(&[], 0);
        assert_eq!(verdict.flags.contains(&Flag::OffBranch), is_flagged, "{row}");
    }
}

#[test]
fn the_proposed_vouch_clears_both_weights() {
    for row in ["HH=", "ss", "RR", "rr", "TT", "Tuu", "MM", "PP"] {
        let release = Release::of(row);
        let vouched = release.verdict(&release.vouch(), 0);
        assert_eq!((vouched.departure, release.at_gate(&vouched, 0)), (None, Permission::Pass), "{row}");
    }
    let old = Release::of("HH");
    assert_eq!(Proposal::of(&old.policy, &old.verdict(&[], 0), &old.results, &[], time(14 * DAY)), None);
}

#[test]
fn a_vouch_makes_the_same_content_usual_and_clears_no_other_payload() {
    for (row, state) in [("MM", State::Explained), ("PP", State::Unverified)] {
        let vouch = Release::of(row).vouch();
        let same = Release::changed("1.3", row, |_| {});
        let verdict = same.verdict(&vouch, 0);
        assert_eq!((verdict.state, verdict.departure, same.at_gate(&verdict, 14)), (state, None, Permission::Pass), "{row}");

        let other = Release::changed("1.3", row, |result| found(result).changes[0].published = Digest::of(b"payload"));
        assert_eq!(other.weight(&vouch), Some(Weight::Downgraded), "{row}");
        let untagged = Release::changed("1.3", row, |result| {
            found(result).track_record.as_mut().unwrap().departures.push(Departure::new(Weight::Downgraded, DepartureKind::NoTag));
        });
        assert_eq!(untagged.at_gate(&untagged.verdict(&vouch, 0), 400), Permission::Wait, "{row}");
    }
    let hook = Release::of("HH").vouch();
    assert_eq!(Release::changed("1.3", "HH", |_| {}).weight(&hook), Some(Weight::Notable), "no result has the digest of a committed hook");
}

#[test]
fn only_a_policy_of_version_6_lets_verified_files_wait() {
    let text = format!("{}\n[gate]\nverified_wait_hours = 24\n", Release::of("==").policy.text());
    assert!(Policy::parse(&text).unwrap_err().to_string().contains("needs `version = 6`"));
    let release = Release { policy: Policy::parse(&text.replace("version = 5", "version = 6")).unwrap(), ..Release::of("==") };
    let verdict = release.verdict(&[], 0);
    assert_eq!([0, 1].map(|days| release.at_gate(&verdict, days)), [Permission::Wait, Permission::Pass]);
}

#[test]
fn a_verdict_names_version_14_only_if_a_later_kind_changes_it() {
    for version in ["version = 3", "version = 5", "version = 6"] {
        for (row, engine) in [("RR", Engine::V14), ("r", Engine::V14), ("R==", Engine::V13), ("ss", Engine::V13), ("XX", Engine::V13)] {
            let mut release = Release::of(row);
            release.policy = Policy::parse(&release.policy.text().replace("version = 5", version)).unwrap();
            assert_eq!(release.verdict(&[], 0).engine, engine.name(), "{row} under {version}");
        }
    }
}

#[test]
fn a_verdict_names_version_15_for_the_kinds_that_version_14_reads_as_unknown() {
    use DepartureKind::{AmbiguousArchive, CodeInVersionFile, HiddenCode, LateFile, UnknownSetting};
    for kind in [AmbiguousArchive, UnknownSetting, CodeInVersionFile, LateFile, HiddenCode] {
        let release = Release::changed("1.2.1", "RR", |result| found(result).track_record.as_mut().unwrap().departures[0].kind = kind);
        assert_eq!(release.verdict(&[], 0).engine, "quorate-tally/15");
        let earlier = Engine::V14.tally(&release.policy, &release.file, &release.results, at(0));
        assert!(earlier.headline().unwrap().ends_with("in a way that only a newer Quorate knows"), "{kind:?}");
    }
}

#[test]
fn version_14_gives_the_verdicts_of_version_13_for_the_kinds_that_both_know() {
    for row in ["===", "--", "uu", "HS=", "suu", "TMu", "PP", "XX"] {
        let release = Release::of(row);
        let later = Engine::V14.tally(&release.policy, &release.file, &release.results, at(0));
        let earlier = Engine::V13.tally(&release.policy, &release.file, &release.results, at(0));
        assert_eq!(Verdict { engine: earlier.engine.clone(), ..later }, earlier, "{row}");
    }
}

#[test]
fn version_13_reads_an_unread_history_as_an_unknown_kind() {
    let release = Release::changed("1.2.1", "RR", |result| {
        let departures = &mut found(result).track_record.as_mut().unwrap().departures;
        departures.push(Departure::new(Weight::Notable, DepartureKind::Unknown).about("main"));
    });
    let earlier = Engine::V13.tally(&release.policy, &release.file, &release.results, at(0));
    let unknown = "it departs from earlier releases in a way that only a newer Quorate knows: main";
    assert_eq!(earlier.headline().unwrap(), format!("1.2.1 is rebuilt from its tag, but {unknown}"));
    assert_eq!(earlier.departure.unwrap().gist, Digest::of(br#"[["unknown",""],["unknown","main"]]"#));

    let later = release.verdict(&[], 0);
    let not_read = "its repository's history could not be read, so its branch, committers and source changes were not checked";
    assert_eq!(later.headline().unwrap(), format!("1.2.1 is rebuilt from its tag, but {not_read}; {unknown}"));
    assert_eq!(later.departure.unwrap().gist, Digest::of(br#"[["history-not-read",""],["unknown","main"]]"#));
}

#[test]
fn version_13_counts_an_unread_history_and_an_unknown_kind_as_the_same_departure() {
    // If the three departures counted as different, the smallest digest would decide. Each release has other digests.
    for patch in 0..12 {
        let release = Release::changed(&format!("1.2.{patch}"), "RXS", |_| {});
        let earlier = Engine::V13.tally(&release.policy, &release.file, &release.results, at(0));
        assert_eq!(earlier.departure.unwrap().gist, Digest::of(br#"[["unknown",""]]"#), "1.2.{patch}");
    }
}

#[test]
fn the_strongest_signal_of_any_operator_decides_the_cooldown() {
    for (row, days) in [
        ("===", Some(0)),
        ("H==", Some(0)),
        ("SSS", Some(2)),
        ("SSH", Some(14)),
        ("SSX", Some(14)),
        ("uu", Some(2)),
        ("su", Some(2)),
        ("ssr", Some(14)),
        ("u", Some(14)),
        ("ssT", None),
    ] {
        assert_eq!(Release::of(row).with_cooldowns("[cooldown]").first_day(), days, "{row}");
    }
    assert_eq!(["SSS", "uu"].map(|row| Release::of(row).first_day()), [Some(14); 2], "without the tables");
    let one_downgrade = Release::of("SST").with_cooldowns("[signals]\nunsigned = \"warn\"\nno-tag = \"warn\"");
    assert_eq!(one_downgrade.first_day(), Some(14));
}

#[test]
fn a_full_list_of_signals_may_hide_a_strong_one() {
    for (count, days) in [(DEPARTURES_LISTED_MAX - 1, 2), (DEPARTURES_LISTED_MAX, 14)] {
        let release = Release::changed("1.2.1", "SS", |result| {
            let weak = |number| Departure::new(Weight::Notable, DepartureKind::NewlyGenerated).about(&format!("{number}.py"));
            found(result).track_record.as_mut().unwrap().departures = (0..count).map(weak).collect();
        });
        assert_eq!(release.with_cooldowns("[cooldown]").first_day(), Some(days), "{count}");
    }
}

#[test]
fn an_unverified_file_keeps_wait_days_unless_a_quorum_has_checked_it_for_signals() {
    let release = Release::changed("1.2.1", "uu", |result| {
        if result.operator == Member::new(1).operator() {
            found(result).track_record = None;
        }
    });
    let release = release.with_cooldowns("[cooldown]");
    assert_eq!((release.verdict(&[], 0).state, release.first_day()), (State::Unverified, Some(14)));
}

#[test]
fn a_file_without_stored_kinds_is_not_shortened_by_another_file_of_its_release() {
    let weak = Release::of("SS");
    let verdict = weak.verdict(&[], 0);
    let mut known = vec![weak.conclusion(&verdict); 2];
    known[1].artifact.digest = Digest::of(b"another wheel");
    let signals = |digest| weak.cooldowns(&verdict).of_question(Question { digest, ..Question::default() }, &known).unwrap().signals;
    assert_eq!(signals(Some(weak.file.digest)), [DepartureKind::Unsigned].into());
    assert_eq!(signals(None), [DepartureKind::Unsigned, DepartureKind::Unknown].into());
}

#[test]
fn a_vouch_is_proposed_for_as_long_as_the_cooldown_holds_the_file() {
    for (row, days) in [("SS", 2), ("HH", 30)] {
        let release = Release::of(row).with_cooldowns("[cooldown]\nstrong_signal = \"30d\"");
        let verdict = release.verdict(&[], 0);
        let is_proposed = |days: i64| Proposal::of(&release.policy, &verdict, &release.results, &[], time(days * DAY)).is_some();
        assert_eq!([days - 1, days].map(is_proposed), [true, false], "{row}");
    }
}

#[test]
fn a_verdict_names_version_16_for_a_verified_release_without_a_tag() {
    let kind = DepartureKind::IrregularUpload;
    let release = Release::changed("1.2.1", "RR", |result| found(result).track_record.as_mut().unwrap().departures[0].kind = kind);
    assert_eq!(release.verdict(&[], 0).engine, "quorate-tally/16");
    let earlier = quorate_tally::TallyVersion::V15.tally(&release.policy, &release.file, &release.results, at(0));
    assert!(earlier.headline().unwrap().ends_with("in a way that only a newer Quorate knows"));
}
