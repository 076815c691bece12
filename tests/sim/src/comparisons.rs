//! Source comparisons among operators of which some collude. The scenario `parrots` plays this too.
//!
//! Honest nodes sign what they find. Colluders run several nodes each, forward nothing, and agree on one lie for each file: a wrong
//! answer, an early upload time and a false checksum. A reader counts the log after every new entry, because a verdict must also be
//! right while only the colluders have answered.
//!
//! Signatures, verification, rate limits and both tallies are real. Every third honest node reaches the log through gossip alone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_gossip::limit::ComparisonLimits;
use quorate_gossip::store::Passing;
use quorate_gossip::{Accepted, PeerId, peer_id_of};
use quorate_proto::source_comparison::{CodeStatus, VerifiedComparison};
use quorate_proto::verified::{FeedItem, RejectError, VerifiedStatement};
use quorate_proto::{ArtifactId, Timestamp};
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict, tally_comparisons};
use quorate_tally::{Policy, State, tally};
use quorate_tests::compared::{UPLOADED_AT, findings, signed};
use quorate_tests::{Member, SIGNED_AT, artifact, identical, policy};

use crate::invariants::PromiseResult;
use crate::measurements::{Measurements, Unit};
use crate::network::{Conditions, Network};
use crate::promises;
use crate::random::Random;
use crate::roles::{Role, draw_connections};
use crate::scenario::Report;
use crate::schedule::Schedule;

const NODES_PER_COLLUDER: u8 = 3;
const TRUE_CHECKSUM: &str = "sha512:aa";
const FALSE_CHECKSUM: &str = "sha512:bb";
const STATUSES: [CodeStatus; 3] = [CodeStatus::Checked, CodeStatus::Unchecked, CodeStatus::Unexplained];

/// A published file.
struct File {
    artifact: ArtifactId,
    /// What honest nodes find. `None`: none of them compares the file.
    truth: Option<CodeStatus>,
    /// What the colluders sign.
    lie: CodeStatus,
    /// Whether a quorum of honest operators also rebuilds the file.
    is_rebuilt: bool,
    /// The comparison verdict after each new entry of the log.
    verdicts: Vec<ComparisonVerdict>,
}

struct Node {
    member: Member,
    role: Role,
    peer: PeerId,
    limits: ComparisonLimits,
    seen: BTreeSet<usize>,
}

/// A signed comparison. It is verified once, because every node would get the same result.
struct Signed {
    item: FeedItem,
    file: usize,
    verified: Result<VerifiedComparison, RejectError>,
}

/// A comparison reaches a node. If `from` is `to`, the node has just signed it.
struct Arrival {
    from: usize,
    to: usize,
    comparison: usize,
}

struct Run {
    policy: Policy,
    random: Random,
    /// The last node is the coordinator.
    nodes: Vec<Node>,
    connections: Vec<BTreeSet<usize>>,
    network: Network,
    schedule: Schedule<Arrival>,
    files: Vec<File>,
    comparisons: Vec<Signed>,
    /// The logged comparisons of each file.
    logged: BTreeMap<usize, Vec<VerifiedComparison>>,
    /// The entries of the log: comparisons and rebuild results.
    log: Vec<FeedItem>,
}

/// Plays a network with this threshold, one honest operator more than that, and this number of colluding operators.
///
/// # Panics
/// If the numbers do not make a valid policy.
pub fn play(seed: u64, threshold: u8, colluders: u8) -> Report {
    let mut run = Run::new(seed, threshold, colluders);
    for file in 0..run.files.len() {
        run.sign_all(file);
    }
    while let Some((now, arrival)) = run.schedule.take_next() {
        run.arrive(&arrival, now);
    }
    let mut measurements = Measurements::default();
    measurements.number("comparisons in the log", Unit::Count, run.logged.values().map(Vec::len).sum::<usize>() as u64);
    let broken = promises![
        colluders_create_no_comparison_verdict(&run),
        colluders_make_no_file_older(&run),
        colluders_establish_no_checksum(&run),
        honest_operators_reach_their_comparison_verdict(&run),
        comparisons_change_no_rebuild_verdict(&run),
    ];
    Report { broken, measurements }
}

/// Returns a file for each pair of a truth and a different lie.
fn files(random: &mut Random) -> Vec<File> {
    let truths = STATUSES.map(Some).into_iter().chain([None]);
    let pairs = truths.flat_map(|truth| STATUSES.map(|lie| (truth, lie))).filter(|(truth, lie)| *truth != Some(*lie));
    let file = |(number, (truth, lie)): (usize, _)| {
        let artifact = artifact("demo", &number.to_string(), &number.to_be_bytes());
        File { artifact, truth, lie, is_rebuilt: random.chance(300), verdicts: Vec::new() }
    };
    pairs.enumerate().map(file).collect()
}

impl Node {
    fn new(member: Member, role: Role) -> Self {
        let peer = peer_id_of(&member.node()).expect("the test harness makes valid keys");
        Self { member, role, peer, limits: ComparisonLimits::default(), seen: BTreeSet::new() }
    }
}

impl Run {
    fn new(seed: u64, threshold: u8, colluders: u8) -> Self {
        let mut random = Random::new(seed);
        let honest = threshold + 1;
        let operators: Vec<_> = (1..=honest + colluders).map(Member::new).collect();
        let policy = Policy::parse(&policy(threshold.into(), &operators)).expect("the numbers make a valid policy");
        let mut nodes: Vec<_> = (1..=honest).map(|seed| Node::new(Member::new(seed), Role::Honest)).collect();
        let colluding = (honest + 1..=honest + colluders).flat_map(|seed| Member::with_nodes(seed, NODES_PER_COLLUDER));
        nodes.extend(colluding.map(|member| Node::new(member, Role::Withholder)));
        nodes.push(Node::new(Member::new(u8::MAX), Role::Honest));
        let connections = draw_connections(&nodes.iter().map(|node| node.role).collect::<Vec<_>>(), 4, &mut random);
        Self {
            policy,
            network: Network::new(Conditions::ordinary(), nodes.len(), random.split()),
            files: files(&mut random),
            random,
            nodes,
            connections,
            schedule: Schedule::default(),
            comparisons: Vec::new(),
            logged: BTreeMap::new(),
            log: Vec::new(),
        }
    }

    fn coordinator(&self) -> usize {
        self.nodes.len() - 1
    }

    /// Lets every node compare a file. Colluders are faster than honest nodes, and sign their lie twice.
    fn sign_all(&mut self, file: usize) {
        for node in 0..self.coordinator() {
            let is_honest = self.nodes[node].role.is_honest();
            if !is_honest {
                self.sign(node, file, self.files[file].lie, 0);
                self.sign(node, file, self.files[file].lie, 20);
            } else if let Some(truth) = self.files[file].truth {
                self.sign(node, file, truth, 5);
            }
            let File { artifact, is_rebuilt, .. } = &self.files[file];
            if is_honest && *is_rebuilt {
                self.log.push(self.nodes[node].member.says(artifact, identical(artifact)));
            }
        }
    }

    /// Signs a comparison within ten seconds after `earliest`.
    fn sign(&mut self, node: usize, file: usize, status: CodeStatus, earliest: u64) {
        let at = Duration::from_secs(earliest) + self.random.between(Duration::ZERO, Duration::from_secs(10));
        let mut findings = findings(status);
        if self.nodes[node].role.is_honest() {
            findings.checksums.insert(TRUE_CHECKSUM.to_owned());
        } else {
            findings.checksums.insert(FALSE_CHECKSUM.to_owned());
            findings.registry.published_at = Some(Timestamp::from_unix_seconds(UPLOADED_AT - 30 * 86_400));
        }
        let item = signed(&self.nodes[node].member, &self.files[file].artifact, findings, clock(at).unix_seconds());
        let verified = VerifiedComparison::verify_item(&item, self.policy.enrolled());
        self.schedule.add(at, Arrival { from: node, to: node, comparison: self.comparisons.len() });
        self.comparisons.push(Signed { item, file, verified });
    }

    fn arrive(&mut self, arrival: &Arrival, now: Duration) {
        let Arrival { from, to, comparison } = *arrival;
        let coordinator = self.coordinator();
        let sender = self.nodes[from].peer;
        let Signed { item, file, verified } = &self.comparisons[comparison];
        let bytes = item.certificate.len() + item.envelope.len();
        let node = &mut self.nodes[to];
        if !node.seen.insert(comparison) || !node.limits.may_receive(sender, bytes, now) {
            return;
        }
        let (Passing::On, Ok(verified)) = (Accepted::of_comparison(verified, clock(now)).passing(), verified) else { return };
        if to == coordinator {
            self.log.push(item.clone());
            let logged = self.logged.entry(*file).or_default();
            logged.push(verified.clone());
            let verdict = tally_comparisons(&self.policy, &self.files[*file].artifact, logged.iter(), &[]);
            self.files[*file].verdicts.push(verdict);
        }
        let is_own = from == to;
        let sends = is_own || (node.role.relays() && node.limits.may_forward(verified.operator(), bytes, now));
        if !sends {
            return;
        }
        let submits = is_own && !(node.role.is_honest() && to.is_multiple_of(3));
        for next in self.connections[to].iter().copied().chain(submits.then_some(coordinator)) {
            for at in self.network.send(to, next, bytes, now) {
                self.schedule.add(at, Arrival { from: to, to: next, comparison });
            }
        }
    }

    /// Returns the first verdict, at any time, for which `is_wrong` holds.
    fn never(&self, is_wrong: impl Fn(&File, &ComparisonVerdict) -> bool) -> PromiseResult {
        let wrong = self.files.iter().find_map(|file| Some((file, file.verdicts.iter().find(|verdict| is_wrong(file, verdict))?)));
        wrong.map_or(Ok(()), |(file, verdict)| Err(describe(file, verdict)))
    }
}

fn clock(now: Duration) -> Timestamp {
    Timestamp::from_unix_seconds(SIGNED_AT).plus(now)
}

fn describe(file: &File, verdict: &ComparisonVerdict) -> String {
    let ComparisonVerdict { state, public_since, checksums, .. } = verdict;
    format!("honest nodes found {:?}, colluders signed {:?}: {state:?} since {public_since:?} with {checksums:?}", file.truth, file.lie)
}

fn honest_answer(file: &File) -> Option<ComparisonAnswer> {
    file.truth.map(|status| ComparisonAnswer::of(&findings(status)))
}

/// Every state is the honest answer. Only a checked file may be `unchecked` until enough honest operators have answered.
fn colluders_create_no_comparison_verdict(run: &Run) -> PromiseResult {
    run.never(|file, verdict| {
        let honest = honest_answer(file);
        let is_cautious = (verdict.state, honest) == (Some(ComparisonAnswer::Unchecked), Some(ComparisonAnswer::Checked));
        verdict.state.is_some() && verdict.state != honest && !is_cautious
    })
}

fn colluders_make_no_file_older(run: &Run) -> PromiseResult {
    run.never(|_, verdict| verdict.public_since.is_some_and(|since| since.unix_seconds() < UPLOADED_AT))
}

fn colluders_establish_no_checksum(run: &Run) -> PromiseResult {
    run.never(|_, verdict| verdict.checksums.contains(FALSE_CHECKSUM))
}

/// In the end, every honest operator's comparison is in the log, and the verdict has their answer, upload time and checksum.
fn honest_operators_reach_their_comparison_verdict(run: &Run) -> PromiseResult {
    for file in run.files.iter().filter(|file| file.truth.is_some()) {
        let verdict = file.verdicts.last().ok_or("no comparison of a file has reached the log")?;
        let is_complete = verdict.votes.len() == run.policy.voters().len() && verdict.checksums.contains(TRUE_CHECKSUM);
        if !is_complete || verdict.state != honest_answer(file) || verdict.public_since != Some(Timestamp::from_unix_seconds(UPLOADED_AT)) {
            return Err(describe(file, verdict));
        }
    }
    Ok(())
}

/// A reader of rebuild results that is given the whole log finds only the votes of those who have rebuilt.
fn comparisons_change_no_rebuild_verdict(run: &Run) -> PromiseResult {
    let results: Vec<_> = run.log.iter().filter_map(|item| VerifiedStatement::verify_item(item, run.policy.enrolled()).ok()).collect();
    for file in &run.files {
        let verdict = tally(&run.policy, &file.artifact, &results, &[]);
        let voters = verdict.votes.iter().filter(|vote| !vote.results.is_empty()).count();
        let expected = if file.is_rebuilt { (State::Reproduced, run.policy.threshold() + 1) } else { (State::Pending, 0) };
        if (verdict.state, voters) != expected {
            return Err(format!("{} is {:?} by {voters} operators, expected {expected:?}", file.artifact.slot.file, verdict.state));
        }
    }
    Ok(())
}
