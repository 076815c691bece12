//! Joins: the earlier members still decide, but only with results that were logged before.

use std::sync::Arc;

use quorate_proto::account::{Account, Conclusion, Effect};
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::invitation::enrolment;
use quorate_proto::result::RebuildResult;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::verified::{FeedItem, VerifiedStatement};
use quorate_proto::{Digest, ModuleSum, Timestamp};
use quorate_tally::{Circumstances, Grade, Policy, PolicyError, State, Taken, Verdict, explain, tally_as_of};
use quorate_tests::accounts::{account, departing, no_source, policy_v5};
use quorate_tests::{Member, SIGNED_AT, identical};

use crate::fixture::{at, click, outcome, verified};
use crate::grades::{Round, committed};

/// A network whose log has only results about one file, and policies.
struct Network {
    members: Vec<Member>,
    policy: Policy,
    results: Vec<VerifiedStatement>,
    size: u64,
}

fn majority(members: &[Member], rules: &str) -> Policy {
    Policy::parse(&policy_v5(1, members).replace("threshold = 1", &format!("threshold = \"majority\"\n{rules}"))).unwrap()
}

impl Network {
    /// Three founders, then the steps: `+` is a join, `-0` removes the first operator, and `0i` is an [`outcome`] of it.
    fn after(steps: &str) -> Self {
        let members: Vec<_> = (1..=3).map(Member::new).collect();
        Self { policy: majority(&members, ""), members, results: Vec::new(), size: 1 }.then(steps)
    }

    fn then(mut self, steps: &str) -> Self {
        for step in steps.split_whitespace() {
            match step.as_bytes() {
                b"+" => self.join(),
                [b'-', number] => self.policy = self.policy.without_operator(&format!("operator-{}", char::from(*number))).unwrap(),
                [number, letter] => {
                    let item = self.members[usize::from(number - b'0')].says(&click(), outcome(char::from(*letter)).unwrap());
                    self.log(&item);
                }
                _ => panic!("unknown step: {step}"),
            }
        }
        self
    }

    fn join(&mut self) {
        let new = Member::new(u8::try_from(self.members.len() + 1).unwrap());
        let lines = enrolment(&format!("operator-{}", self.members.len()), new.operator());
        self.policy = self.policy.with_newcomer(&lines, self.size).unwrap();
        self.members.push(new);
        self.size += 1;
    }

    fn log(&mut self, item: &FeedItem) {
        self.results.push(VerifiedStatement::verify_item(item, self.policy.enrolled()).unwrap().logged_at(self.size));
        self.size += 1;
    }

    /// Two founders sign a result each.
    fn with_two(result: impl Fn(&Member) -> RebuildResult) -> Self {
        let mut network = Self::after("");
        for number in 0..2 {
            let result = result(&network.members[number]);
            let item = network.members[number].enters(&click(), result);
            network.log(&item);
        }
        network
    }

    fn verdict(&self) -> Verdict {
        self.under(&self.policy, at(0))
    }

    /// The verdict must follow again from the results that it names, with the indexes that it states.
    fn under(&self, policy: &Policy, circumstances: Circumstances<'_>) -> Verdict {
        let verdict = tally_as_of(policy, &click(), &self.results, circumstances);
        let named = self.results.iter().rev().filter(|result| verdict.rests_on().contains(&result.digest()));
        assert!(named.clone().all(|result| verdict.logged.get(&result.digest()).is_none_or(|index| result.log_index() == Some(*index))));
        assert_eq!(tally_as_of(policy, &click(), named, circumstances).state, verdict.state);
        verdict
    }
}

#[test]
fn earlier_members_decide_with_earlier_results_until_a_present_quorum_overrules_them() {
    for (steps, expected, why) in [
        ("0i 1i + + +", State::Reproduced, "a join takes nothing back"),
        ("0a 1a + + +", State::Suspect, "nor an accusation"),
        ("0f 1f + + +", State::Unbuildable, "nor a failure"),
        ("0i + 1i + +", State::Pending, "a founder cannot backdate"),
        ("0i + 1i 3i + +", State::Reproduced, "each join has its own majority"),
        ("0i 1e + 1i", State::Equivalent, "nor improve an earlier result"),
        ("0a 1a + 0a 1a", State::Suspect, "a repeated word"),
        ("0a 1a + 0b 1b", State::Suspect, "another reason against it"),
        ("0a 1a + 1i", State::Pending, "a later word counts"),
        ("0i 1i 1a + 1i", State::Pending, "a word that was taken back before the join"),
        ("0a 1a + + + 2f 3f 4f 5f", State::Suspect, "failures overrule nothing"),
        ("0a 1a + + + 3b 4c", State::Suspect, "nor do other differences"),
        ("0a 1a + + + 2i 3i 4i 5i", State::Reproduced, "the present quorum wins"),
        ("0i 1i + + + 2a 3a 4a 5a", State::Suspect, "in both directions"),
        ("0i 1i + + + -1", State::Pending, "a removed operator has no vote"),
        ("0i + + + -1 -2", State::Pending, "removals leave no lone founder to decide"),
        ("0a 1a + + + -3", State::Suspect, "a join outlasts its operator"),
    ] {
        assert_eq!(Network::after(steps).verdict().state, expected, "{why}: {steps}");
    }
}

#[test]
fn a_verdict_says_who_has_decided_and_shows_the_dissent_of_newcomers() {
    let before = Network::after("0a 1a");
    let (held, network) = (before.verdict(), before.then("+ + +"));
    assert!(network.verdict().says_the_same_as(&held) && network.policy.has_rules_of(&Network::after("").policy));
    let network = network.then("3i 4b");
    let verdict = network.verdict();
    assert_eq!((verdict.decided_before, verdict.threshold, verdict.enrolled, verdict.dissent().count()), (Some(3), 2, 6, 1));
    assert_eq!((&verdict.other, verdict.severity), (&held.other, held.severity));
    assert!(verdict.counted().ends_with("threshold 2 before the join at log index 3"), "{}", verdict.counted());
    let states = explain(&network.policy, &click(), &network.results, at(0)).states;
    assert_eq!(states.iter().find(|step| step.applies).unwrap().state, State::Suspect);
    assert_eq!(network.then("2a 5a").verdict().decided_before, None);
}

#[test]
fn a_result_that_is_not_proved_early_or_is_taken_back_does_not_count() {
    let network = Network::after("0i 1i + + +");
    let unproved: Vec<_> = (1..=2).map(|seed| Member::new(seed).says(&click(), identical(&click()))).collect();
    assert_eq!(tally_as_of(&network.policy, &click(), &verified(&network.policy, &unproved), at(0)).state, State::Pending);
    let (root, node) = (network.members[0].root_key(), network.members[0].node());
    let revocation = quorate_tests::revocation(root.signer_id(), Some(node), 0);
    let declarations: [Arc<VerifiedDeclaration>; 1] =
        [Arc::new(quorate_proto::declaration::Declaration::Revocation(revocation).sign(root).unwrap())];
    assert_eq!(network.under(&network.policy, Circumstances { declarations: &declarations, ..at(0) }).state, State::Pending);
    for rules in [
        format!("[[retraction]]\nresult = \"{}\"\n", Digest::of(&unproved[0].envelope)),
        "[[package]]\nmatch = \"pkg:pypi/click\"\nthreshold = 3\n".to_owned(),
    ] {
        let policy = Policy::parse(&format!("{}\n{rules}", network.policy.text())).unwrap();
        assert_eq!(network.under(&policy, at(0)).state, State::Pending, "{rules}");
    }
    let stricter = Policy::parse(&network.policy.text().replace("\"majority\"", "3")).unwrap();
    assert_eq!(network.under(&stricter, at(0)).state, State::Pending, "a number holds for all times");
}

#[test]
fn a_join_ends_no_grace_time_and_no_alert_about_a_departure() {
    let uploaded = Timestamp::from_unix_seconds(SIGNED_AT - 60);
    let accused = Network::with_two(|member| {
        let mut result = member.accounted(&click(), no_source(), account(Conclusion::NoCommit, &[(Effect::AddedCode, "click/extra.py")]));
        result.registry.published_at = Some(uploaded);
        result
    });
    let (end, accused) = (accused.verdict().grace_until, accused.then("+ + +"));
    assert!(end.is_some() && accused.verdict().grace_until == end);
    assert_eq!(accused.under(&accused.policy, at(1)).state, State::Suspect);

    let hook = Departure::new(Weight::Notable, DepartureKind::InstallScript).about("preinstall").in_commit("4f1c2a0ffee", true);
    let found = departing(account(Conclusion::NoObjection, &[]), vec![hook]);
    let held = Network::with_two(|member| member.accounted(&click(), identical(&click()), found.clone()));
    let before = held.verdict();
    assert!(before.departure_alerts());
    assert_eq!(held.then("+ + + 2i 3i").verdict().departure, before.departure);
}

#[test]
fn newcomers_need_the_present_threshold_to_state_a_modules_sum() {
    let signed = |member: &Member, byte| {
        let found = Account { sum: Some(ModuleSum(Digest::from_bytes([byte; 32]))), ..Account::default() };
        member.accounted(&click(), identical(&click()), found)
    };
    let sum =
        |network: &Network| quorate_tally::conclusion::Conclusion::of(&network.policy, &network.verdict(), &network.results).details.sum;
    let mut network = Network::with_two(|member| signed(member, 1)).then("+ + + + + + +");
    for number in 3..6 {
        let result = signed(&network.members[number], 2);
        let item = network.members[number].enters(&click(), result);
        network.log(&item);
    }
    assert_eq!(sum(&network), Some(ModuleSum(Digest::from_bytes([1; 32]))));
}

#[test]
fn a_vote_keeps_its_grade() {
    let round = Round::new("iii", |by, seen| by + seen == 1);
    let mut network = Network { policy: majority(&round.members, "grades = [\"blind\"]"), ..Network::after("") };
    let commitments = committed(&network.policy, &round.commitments);
    let graded = |network: &Network| {
        let verdict = network.under(&network.policy, Circumstances { commitments: &commitments, ..at(0) });
        (verdict.state, verdict.votes.iter().filter(|vote| vote.grade == Some(Grade::Blind)).count())
    };
    let mut late = Network { policy: network.policy.clone(), ..Network::after("") };
    for item in &round.results {
        network.log(item);
    }
    assert_eq!(graded(&network), (State::Reproduced, 2));
    assert_eq!(graded(&network.then("+ 3i")), (State::Reproduced, 2));
    late.log(&round.results[0]);
    late.join();
    late.log(&round.results[1]);
    assert_eq!(graded(&late), (State::Pending, 0), "a witness from after the join");
}

#[test]
fn an_updated_policy_keeps_its_own_threshold_for_earlier_results_and_believes_no_later_index() {
    let network = Network::after("0i 1i + + +");
    let update = |own: &str, theirs: &Policy| Policy::parse(own).unwrap().with_members_and_joins_of(theirs, Taken::Operators, 6).unwrap();
    let founders = |threshold| policy_v5(threshold, &network.members[..3]);
    for (own, expected) in [
        (Network::after("").policy.text().to_owned(), State::Reproduced),
        (founders(2), State::Reproduced),
        (founders(3), State::Pending),
        (founders(2).replace("version = 5", "version = 4"), State::Pending),
    ] {
        let new = update(&own, &network.policy);
        assert_eq!((new.threshold(), network.under(&new, at(0)).state), (4, expected), "{}", new.text());
        assert_eq!(update(new.text(), &network.policy).digest(), new.digest());
    }
    let future = Network { size: 1000, ..Network::after("") }.then("+");
    let joins = update(&founders(2), &future.policy).joins().to_vec();
    assert_eq!(joins.iter().map(|join| (join.index, join.threshold)).collect::<Vec<_>>(), [(6, 2)]);
    let understated = Policy::parse(&network.policy.text().replace("members = 3", "members = 1")).unwrap();
    assert_eq!(understated.joins(), network.policy.joins());
    let unproved = Policy::parse(&founders(2)).unwrap().with_members_of(&network.policy, Taken::Operators).unwrap();
    assert!(unproved.joins().is_empty() && unproved.version() == 5);
}

#[test]
fn a_join_raises_the_version_only_where_it_raises_the_threshold() {
    let (members, lines) = ([1, 2, 3].map(Member::new), enrolment("new", Member::new(4).operator()));
    let fixed = policy_v5(2, &members);
    assert_eq!(Policy::parse(&fixed).unwrap().with_newcomer(&lines, 9).unwrap().text(), format!("{fixed}{lines}"));
    let old = majority(&members, "").text().replace("version = 5", "version = 5 # ours");
    let new = Policy::parse(&old).unwrap().with_newcomer(&lines, 9).unwrap();
    assert!(new.text().starts_with(&old.replace("version = 5", "version = 6")), "{}", new.text());
    assert!(matches!(Policy::parse(&new.text().replace("version = 6", "version = 5")), Err(PolicyError::Since { .. })));
    let by_hand = Policy::parse(new.text().split("[[join]]").next().unwrap()).unwrap();
    assert_eq!(by_hand.joins(), new.joins());
}
