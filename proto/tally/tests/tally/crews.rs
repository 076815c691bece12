//! Who builds which release in a large network.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, SourceKind};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Digest, OperatorId, Purl};
use quorate_tally::Policy;
use quorate_tally::crew::{Answers, DISSENT_WITHIN, Duty, Release, Sharing, Standby};
use quorate_tests::accounts::{account, policy_v5};
use quorate_tests::{Member, artifact, different, equivalent, failed, identical, policy};

const DEADLINE: Duration = Duration::from_mins(20);

fn members(count: u8) -> Vec<Member> {
    (1..=count).map(Member::new).collect()
}

fn sharing(policy: &Policy, day: u8) -> Sharing<'_> {
    Sharing { policy, beacon: Digest::of(&[day]), deadline: DEADLINE }
}

fn purl(text: &str) -> Purl {
    format!("pkg:pypi/{text}").parse().unwrap()
}

fn answers(said: &[(OperatorId, &ArtifactId, Outcome)]) -> Answers {
    let (mut answers, anybody) = (Answers::default(), Member::new(1));
    for (operator, artifact, outcome) in said {
        let mut result = anybody.result(artifact, outcome.clone(), anybody.position());
        result.operator = *operator;
        answers.saw(artifact, &result);
    }
    answers
}

#[test]
fn only_a_network_of_two_crews_shares() {
    for (threshold, count, crew) in [(1, 5, None), (1, 6, Some(3)), (3, 9, None), (3, 10, Some(5)), (11, 20, None)] {
        let policy = Policy::parse(&policy(threshold, &members(count))).unwrap();
        assert_eq!(sharing(&policy, 0).roster(&purl("a@1")).map(|roster| roster.crew), crew, "{threshold} of {count}");
    }
}

#[test]
fn shares_are_even_and_a_publisher_cannot_choose_the_crew() {
    let all = members(21);
    let [before, after] = [&all[..20], &all].map(|members| Policy::parse(&policy(2, members)).unwrap());
    let order = |policy, day, package: &str| sharing(policy, day).roster(&purl(package)).unwrap().order;
    assert_eq!(order(&before, 0, "a@1"), order(&before, 0, "A@2.post7?repository_url=https://registry.example"));
    assert_ne!(order(&before, 0, "a@1"), order(&before, 1, "a@1"));
    let mut joined = order(&after, 0, "a@1");
    joined.retain(|operator| *operator != all[20].operator());
    assert_eq!(joined, order(&before, 0, "a@1"), "a join moves nobody else");
    let mut loads = BTreeMap::new();
    for operator in (0..1000).flat_map(|n| order(&before, 0, &format!("p{n}@1")).into_iter().take(4)) {
        *loads.entry(operator).or_insert(0) += 1;
    }
    assert!(loads.len() == 20 && loads.values().all(|load| (150..250).contains(load)), "{loads:?}");
}

#[test]
fn a_crew_can_meet_the_groups_of_the_policy() {
    let all = members(40);
    let group = |name: &str, from: usize| {
        let names: Vec<_> = (from..from + 20).map(|n| format!("operator-{n}")).collect();
        format!("[[group]]\nname = \"{name}\"\nk = 1\nmembers = {names:?}\n")
    };
    let policy = Policy::parse(&(policy(2, &all).replace("version = 1", "version = 5") + &group("east", 0) + &group("west", 20))).unwrap();
    for roster in (0..30).map(|n| sharing(&policy, 0).roster(&purl(&format!("p{n}@1"))).unwrap()) {
        let has = |group: &[Member]| group.iter().any(|member| roster.order[..roster.crew - 2].contains(&member.operator()));
        assert!(has(&all[..20]) && has(&all[20..]));
    }
}

#[test]
fn waves_step_in_and_only_earlier_operators_are_believed() {
    let (policy, file) = (Policy::parse(&policy(2, &members(20))).unwrap(), artifact("a", "1", b"a"));
    let sharing = sharing(&policy, 0);
    let order = sharing.roster(&file.slot.package).unwrap().order;
    let duty =
        |place: usize, waited, answers: &Answers| sharing.duty(order[place], (&file.slot.package, Some(&file.slot.file)), waited, answers);
    let (nothing, wave) = (Answers::default(), |n| Duty::StandBy(Standby::Turn, DEADLINE * n));
    assert_eq!([3, 4, 7, 8, 15, 16].map(|place| duty(place, None, &nothing)), [Duty::Build, wave(1), wave(1), wave(2), wave(2), wave(3)]);
    assert_eq!(duty(4, Some(Standby::Turn), &nothing), Duty::Build);

    let agreed = |places: [usize; 2]| answers(&places.map(|place| (order[place], &file, identical(&file))));
    let settled = Duty::StandBy(Standby::Dissent, DISSENT_WITHIN);
    assert_eq!([3, 4].map(|place| duty(place, None, &agreed([0, 1]))), [Duty::Build, settled]);
    assert_eq!([4, 6].map(|place| duty(place, Some(Standby::Turn), &agreed([0, 5]))), [Duty::Build, settled]);
    assert_eq!(duty(4, Some(Standby::Turn), &agreed([0, 0])), Duty::Build, "one operator twice");
    assert_eq!(duty(4, Some(Standby::Dissent), &nothing), Duty::Done);
    assert_eq!(sharing.duty(order[4], (&file.slot.package, None), None, &agreed([0, 1])), settled);
    assert_eq!(sharing.duty(order[4], (&file.slot.package, Some(&"a.tar.gz".parse().unwrap())), None, &agreed([0, 1])), wave(1));
    assert_eq!(sharing.duty(Member::new(99).operator(), (&file.slot.package, None), None, &agreed([0, 1])), Duty::Build);

    let (replaced, next) = (artifact("a", "1", b"b"), artifact("a", "2", b"a"));
    for (what, artifact, outcome, expected) in [
        ("another file", &file, different("x", "setup.py"), Duty::Build),
        ("a failure among matches", &file, failed(), Duty::Build),
        ("other published bytes", &replaced, identical(&replaced), Duty::Build),
        ("another level", &file, equivalent(), Duty::Done),
        ("another release", &next, different("x", "setup.py"), Duty::Done),
    ] {
        let said = answers(&[(order[0], &file, identical(&file)), (order[1], &file, identical(&file)), (order[19], artifact, outcome)]);
        assert_eq!(duty(10, Some(Standby::Dissent), &said), expected, "{what}");
    }
    let failures = |count: usize| answers(&order[..count].iter().map(|operator| (*operator, &file, failed())).collect::<Vec<_>>());
    assert_eq!([2, 3, 4].map(|count| duty(4, Some(Standby::Turn), &failures(count))), [Duty::Build, Duty::Build, settled]);
}

#[test]
fn others_stand_by_only_for_results_that_the_policy_counts() {
    let (members, file) = (members(20), artifact("a", "1", b"a"));
    let plain = Policy::parse(&policy_v5(2, &members)).unwrap();
    let order = sharing(&plain, 0).roster(&file.slot.package).unwrap().order;
    let is_settled = |rules: &str, count: usize, outcome: Outcome, kind: SourceKind| {
        let policy = Policy::parse(&format!("{}\n{rules}", plain.text())).unwrap();
        let said = members.iter().filter(|member| order[..count].contains(&member.operator())).map(|member| {
            let mut result = member.result(&file, outcome.clone(), member.position());
            result.source.as_mut().unwrap().kind = kind;
            VerifiedStatement::verify_item(&member.sign(&file, result), policy.enrolled()).unwrap()
        });
        let (said, mut answers): (Vec<_>, _) = (said.collect(), Answers::default());
        for one in &said {
            answers.saw(&file, one.result());
        }
        let counted =
            answers.counted(&policy, Release::of(&file.slot.package), None, |node, _| said.iter().find(|one| one.node() == node).cloned());
        sharing(&policy, 0).duty(order[4], (&file.slot.package, None), Some(Standby::Turn), &counted) != Duty::Build
    };
    assert!(is_settled("", 2, equivalent(), SourceKind::Git));
    assert!(!is_settled("[allow]\nlevels = []", 4, equivalent(), SourceKind::Git));
    assert!(!is_settled("[allow]\nsources = [\"git\"]", 4, identical(&file), SourceKind::SourceArchive));
    let revoked = format!("[[revocation]]\noperator = \"{}\"\nreason = \"stolen\"", plain.name_of(&order[0]));
    assert_eq!([2, 3].map(|count| is_settled(&revoked, count, identical(&file), SourceKind::Git)), [false, true]);
    // A match with the publisher's own upload verifies nothing, so it takes a whole crew, as failures do.
    assert_eq!([2, 4].map(|count| is_settled("", count, identical(&file), SourceKind::SourceDistribution)), [false, true]);
}

#[test]
fn a_difference_calls_everybody_only_if_it_is_a_vote_against_the_file() {
    let file = artifact("a", "1", b"a");
    for (conclusion, is_dissent) in [(Conclusion::TooDifferent, false), (Conclusion::UnexplainedCode, true)] {
        let mut answers = Answers::default();
        answers.saw(&file, &Member::new(1).accounted(&file, different("other", "a.py"), account(conclusion, &[])));
        assert_eq!(answers.is_disputed(Release::of(&file.slot.package)), is_dissent);
    }
}

#[test]
fn a_match_is_no_dissent_from_a_build_that_did_not_count_yet() {
    let (file, member) = (artifact("click", "1.0", b"click"), Member::new(1));
    let unverified = member.result(&file, quorate_tests::accounts::no_source(), member.position());
    let doubt = quorate_proto::result::Assist { name: "uncounted-build".to_owned(), value: String::new(), reason: String::new() };
    for (assists, disputes) in [(vec![doubt], 0), (Vec::new(), 1)] {
        let mut answers = Answers::default();
        answers.saw(&file, &quorate_proto::result::RebuildResult { assists, ..unverified.clone() });
        answers.saw(&file, &member.result(&file, identical(&file), member.position()));
        assert_eq!(answers.disputed().count(), disputes);
    }
}
