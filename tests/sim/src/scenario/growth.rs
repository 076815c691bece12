//! Three founders judge files, while other operators join one after the other and some are removed. A third of the files are hijacked.
//! Operators build older files too, some builds fail, and some are repeated.
//!
//! The policies, their changes and the tally are real. Results reach the log at once. A consumer with a number as its threshold updates its
//! policy now and then. The parameter `nodes` is the number of operators that join in all.

use quorate_proto::invitation::enrolment;
use quorate_proto::result::Outcome;
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::{ArtifactId, Timestamp};
use quorate_tally::{Circumstances, Policy, State, Taken, Verdict, tally_as_of};
use quorate_tests::accounts::policy_v5;
use quorate_tests::{Member, SIGNED_AT, artifact, different, failed, identical};

use super::Report;
use crate::invariants::PromiseResult;
use crate::measurements::{Measurements, Unit};
use crate::promises;
use crate::random::Random;

const FOUNDERS: u8 = 3;
const FILES: usize = 12;
const STEPS_PER_OPERATOR: usize = 25;

struct Network {
    random: Random,
    members: Vec<Member>,
    coordinator: Policy,
    /// The index of the coordinator's policy in the log.
    logged_at: u64,
    consumer: Policy,
    /// The first join that the consumer has not taken over. Its outdated policy promises nothing about later results.
    missed_join: Option<u64>,
    size: u64,
    files: Vec<File>,
    /// Verdicts before and after each step that removed nobody.
    changes: Vec<[Verdict; 2]>,
}

struct File {
    artifact: ArtifactId,
    honest_outcome: Outcome,
    results: Vec<VerifiedStatement>,
    is_tallied: bool,
    /// The last verdicts under the policies of the coordinator and of the consumer.
    verdicts: [Option<Verdict>; 2],
}

pub(super) fn play(seed: u64, operators: usize) -> Report {
    let mut network = Network::new(seed);
    for _ in 0..operators * STEPS_PER_OPERATOR {
        let before = [network.coordinator.enrolled().clone(), network.consumer.enrolled().clone()];
        match network.random.index(STEPS_PER_OPERATOR * 3) {
            0..3 => network.join(),
            3 => network.remove(),
            4..6 => network.update(),
            _ => network.build(),
        }
        network.tally([before[0].is_subset(network.coordinator.enrolled()), before[1].is_subset(network.consumer.enrolled())]);
    }
    let mut measurements = Measurements::default();
    let kept = network.changes.iter().filter(|[before, after]| before.decided_before.is_none() && after.decided_before.is_some());
    measurements.number("verdicts that an earlier majority has kept", Unit::Count, kept.count() as u64);
    let broken = promises![
        no_suspect_is_lost(&network),
        no_verified_file_falls_back(&network),
        a_result_after_a_join_completes_only_a_present_quorum(&network),
    ];
    Report { broken, measurements }
}

impl Network {
    fn new(seed: u64) -> Self {
        let members: Vec<_> = (1..=FOUNDERS).map(Member::new).collect();
        let text = policy_v5(2, &members);
        let policy = |text: &str| Policy::parse(text).expect("the test harness writes valid policies");
        let (coordinator, consumer) = (policy(&text.replace("threshold = 2", "threshold = \"majority\"")), policy(&text));
        let file = |number: usize| {
            let artifact = artifact("demo", &number.to_string(), &number.to_be_bytes());
            let honest_outcome = if number.is_multiple_of(3) { different("source", "evil.py") } else { identical(&artifact) };
            File { artifact, honest_outcome, results: Vec::new(), is_tallied: false, verdicts: [None, None] }
        };
        let files = (0..FILES).map(file).collect();
        Self {
            random: Random::new(seed),
            members,
            coordinator,
            logged_at: 0,
            consumer,
            missed_join: None,
            size: 1,
            files,
            changes: Vec::new(),
        }
    }

    fn join(&mut self) {
        let Ok(seed) = u8::try_from(self.members.len() + 1) else { return };
        let new = Member::new(seed);
        let lines = enrolment(&format!("operator-{}", self.members.len()), new.operator());
        self.members.push(new);
        self.missed_join.get_or_insert(self.size);
        self.put_in_force(self.coordinator.with_newcomer(&lines, self.size).expect("the operator is new"));
    }

    fn remove(&mut self) {
        let voters = self.coordinator.voters();
        if voters.len() > usize::from(FOUNDERS) {
            let rest = self.coordinator.without_operator(&voters[self.random.index(voters.len())].name);
            self.put_in_force(rest.expect("a majority fits any members"));
        }
    }

    fn put_in_force(&mut self, policy: Policy) {
        (self.coordinator, self.logged_at) = (policy, self.size);
        self.size += 1;
        self.tally_all_again();
    }

    fn tally_all_again(&mut self) {
        for file in &mut self.files {
            file.is_tallied = false;
        }
    }

    /// The update is refused if fewer operators are left than the consumer's threshold.
    fn update(&mut self) {
        if let Ok(new) = self.consumer.with_members_and_joins_of(&self.coordinator, Taken::Operators, self.logged_at) {
            (self.consumer, self.missed_join) = (new, None);
            self.tally_all_again();
        }
    }

    /// An operator signs a result. One that has built the file before gets the same again.
    fn build(&mut self) {
        let (member, file) = (self.random.index(self.members.len()), self.random.index(FILES));
        let (member, file) = (&mut self.members[member], &mut self.files[file]);
        let earlier = file.results.iter().filter(|result| result.operator() == member.operator());
        let outcome = match earlier.collect::<Vec<_>>()[..] {
            [] if self.random.chance(200) => failed(),
            [] => file.honest_outcome.clone(),
            [once] => once.result().outcome.clone(),
            _ => return,
        };
        // The log refuses removed operators.
        if let Ok(result) = VerifiedStatement::verify_item(&member.says(&file.artifact, outcome), self.coordinator.enrolled()) {
            file.results.push(result.logged_at(self.size));
            file.is_tallied = false;
            self.size += 1;
        }
    }

    /// Tallies the changed files under both policies. `has_all` says of each whether it has kept its operators.
    fn tally(&mut self, has_all: [bool; 2]) {
        let now = Circumstances { as_of: Some(Timestamp::from_unix_seconds(SIGNED_AT)), ..Circumstances::default() };
        let readers = [(&self.coordinator, None, has_all[0]), (&self.consumer, self.missed_join, has_all[1])];
        for file in self.files.iter_mut().filter(|file| !file.is_tallied) {
            file.is_tallied = true;
            for ((policy, end, has_all), last) in readers.into_iter().zip(&mut file.verdicts) {
                let results = file.results.iter().filter(|result| end.is_none() || result.log_index() < end);
                let verdict = tally_as_of(policy, &file.artifact, results, now);
                if let Some(before) = last.replace(verdict.clone()).filter(|before| has_all && *before != verdict) {
                    self.changes.push([before, verdict]);
                }
            }
        }
    }

    fn has_no_change(&self, is_wrong: impl Fn(&Verdict, &Verdict) -> bool) -> PromiseResult {
        let Some([before, after]) = self.changes.iter().find(|[before, after]| is_wrong(before, after)) else { return Ok(()) };
        let package = &before.artifact.slot.package;
        Err(format!("{package} was {} ({}), and is {} ({})", before.state, before.counted(), after.state, after.counted()))
    }
}

fn no_suspect_is_lost(network: &Network) -> PromiseResult {
    network.has_no_change(|before, after| before.state == State::Suspect && after.state != State::Suspect)
}

fn no_verified_file_falls_back(network: &Network) -> PromiseResult {
    network.has_no_change(|before, after| before.state.is_verified() && !after.state.is_verified())
}

fn a_result_after_a_join_completes_only_a_present_quorum(network: &Network) -> PromiseResult {
    network.has_no_change(|before, after| before.policy == after.policy && before.state != after.state && after.decided_before.is_some())
}
