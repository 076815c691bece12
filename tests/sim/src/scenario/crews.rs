//! A network with many more operators than its threshold shares out releases. A quarter of the operators are down. Three others, a
//! whole quorum, confirm every hijacked release at once, whether it is their turn or not.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::{Digest, OperatorId};
use quorate_tally::Policy;
use quorate_tally::crew::MARGIN;

use super::Report;
use crate::invariants::{PromiseResult, no_honest_node_is_blamed};
use crate::measurements::{Measurements, Unit};
use crate::network::Conditions;
use crate::node::Power;
use crate::promises;
use crate::roles::RoleCounts;
use crate::task::{BuildFiles, Finding, Kind, Method, Task, terms};
use crate::world::{Files, STEP_IN, Setup, World, WorldEvent};

const TASKS: u32 = 60;
const TASK_EVERY: Duration = Duration::from_secs(20);
/// One release in this many is hijacked.
const HIJACKED: u32 = 10;
const THRESHOLD: usize = 3;

/// What became of a release.
struct Fate {
    number: u32,
    is_hijacked: bool,
    /// The operators in their order.
    order: Vec<OperatorId>,
    /// When each honest operator signed its result, counted from the publication.
    built: BTreeMap<OperatorId, Duration>,
}

/// The operators by what they do.
struct Cast {
    honest: BTreeSet<OperatorId>,
    colluding: BTreeSet<OperatorId>,
}

pub(super) fn play(seed: u64, nodes: usize) -> Report {
    let (role_counts, conditions, terms) = (RoleCounts::default(), Conditions::ordinary(), Some(terms(THRESHOLD)));
    let mut world =
        World::new(Setup { seed, nodes, role_counts, conditions, degree: 8, skew_seconds: 120, files: Files::None, witnesses: 0, terms });
    let policy = quorate_tests::policy(THRESHOLD, world.nodes.iter().map(|node| &node.member));
    world.share(Policy::parse(&policy).expect("the test harness writes valid policies"), Digest::of(&seed.to_be_bytes()));
    let end = TASK_EVERY * TASKS + STEP_IN * (nodes.ilog2() + 1);
    for node in &mut world.nodes[..THRESHOLD] {
        node.method = Method::AlwaysAgree;
    }
    for node in (THRESHOLD..nodes).take(nodes / 4) {
        world.schedule(Duration::from_secs(1), WorldEvent::Stop(node, end * 2));
    }
    for number in 0..TASKS {
        world.schedule(published(number), WorldEvent::PublishRelease(task(number)));
    }
    world.run_until(end);
    let of = |method| world.nodes.iter().filter(move |node| node.power == Power::On && node.method == method);
    let [honest, colluding] = [Method::Build, Method::AlwaysAgree].map(|method| of(method).map(|node| node.member.operator()).collect());
    let (cast, fates) = (Cast { honest, colluding }, (0..TASKS).map(|number| fate(&world, number)).collect::<Vec<_>>());
    let broken = promises![
        no_honest_node_is_blamed(&world),
        a_crew_that_is_at_work_builds_alone(&cast, &fates),
        others_step_in_until_a_quorum_has_answered(&cast, &fates),
        a_dissent_calls_everybody(&cast, &fates),
    ];
    Report { broken, measurements: measure(&cast, &fates) }
}

fn published(number: u32) -> Duration {
    TASK_EVERY * number + Duration::from_secs(2)
}

fn task(number: u32) -> Task {
    let honest_finding = if number.is_multiple_of(HIJACKED) { Finding::Other(number, 1) } else { Finding::Identical(number) };
    Task { number, honest_finding, kind: Kind::Release, build_files: BuildFiles::Common }
}

fn fate(world: &World, number: u32) -> Fate {
    let artifact = task(number).honest_finding.artifact();
    let roster = world.sharing().and_then(|sharing| sharing.roster(&artifact.slot.package));
    let is_result = |item| world.items.verified(item).as_ref().is_ok_and(|entry| entry.result().is_some());
    let results = world.observed.honest_entries.iter().filter(|entry| entry.artifact == artifact && is_result(entry.item));
    let built = results.map(|entry| (world.nodes[entry.author].member.operator(), entry.signed_at.saturating_sub(published(number))));
    let order = roster.expect("the scenario needs at least 10 nodes").order;
    Fate { number, is_hijacked: number.is_multiple_of(HIJACKED), order, built: built.collect() }
}

impl Cast {
    fn answers(&self, operator: &OperatorId) -> bool {
        self.honest.contains(operator) || self.colluding.contains(operator)
    }

    /// Whether a quorum of a release's crew answers.
    fn has_crew(&self, fate: &Fate) -> bool {
        fate.order[..THRESHOLD + MARGIN].iter().filter(|operator| self.answers(operator)).count() >= THRESHOLD
    }

    /// Whether the colluding quorum comes before every honest operator, and none of those is in the crew. Only that hides a hijack.
    fn owns(&self, fate: &Fate) -> bool {
        let before: Vec<_> = fate.order.iter().take_while(|operator| !self.honest.contains(operator)).collect();
        before.len() >= THRESHOLD + MARGIN && self.colluding.iter().all(|operator| before.contains(&operator))
    }
}

fn holds_for_all<'f>(mut fates: impl Iterator<Item = &'f Fate>, holds: impl Fn(&Fate) -> bool) -> PromiseResult {
    fates.find(|fate| !holds(fate)).map_or(Ok(()), |fate| Err(format!("{} operators built release {}", fate.built.len(), fate.number)))
}

fn a_crew_that_is_at_work_builds_alone(cast: &Cast, fates: &[Fate]) -> PromiseResult {
    holds_for_all(fates.iter().filter(|fate| !fate.is_hijacked && cast.has_crew(fate)), |fate| {
        let crew: BTreeSet<_> = fate.order[..THRESHOLD + MARGIN].iter().filter(|operator| cast.honest.contains(operator)).collect();
        fate.built.keys().eq(crew)
    })
}

/// Votes out of turn do not count.
fn others_step_in_until_a_quorum_has_answered(cast: &Cast, fates: &[Fate]) -> PromiseResult {
    holds_for_all(fates.iter(), |fate| {
        let mut first = fate.order.iter().filter(|operator| cast.answers(operator)).take(THRESHOLD);
        first.all(|operator| cast.colluding.contains(operator) || fate.built.contains_key(operator))
    })
}

fn a_dissent_calls_everybody(cast: &Cast, fates: &[Fate]) -> PromiseResult {
    holds_for_all(fates.iter().filter(|fate| fate.is_hijacked && !cast.owns(fate)), |fate| {
        let spread = fate.built.values().max().zip(fate.built.values().min()).map(|(last, first)| last.saturating_sub(*first));
        fate.built.len() == cast.honest.len() && spread < Some(Duration::from_mins(2))
    })
}

fn measure(cast: &Cast, fates: &[Fate]) -> Measurements {
    let mut measurements = Measurements::default();
    for fate in fates {
        let part = (fate.built.len() * 1000 / cast.honest.len()) as u64;
        if fate.is_hijacked {
            measurements.number("running honest operators that build a hijacked release", Unit::PerMille, part);
            measurements.yes_or_no("a hijack stays hidden", fate.built.is_empty());
        } else {
            measurements.number("running honest operators that build an honest release", Unit::PerMille, part);
            measurements.yes_or_no("others step in", !cast.has_crew(fate));
        }
    }
    measurements
}
