//! Selects the results of other operators whose build witnesses this node checks.
//!
//! A result is checked if this node has built the same file in the same kind of environment. It is skipped if the node's own
//! result already names the other's commitment: that proves already that the other had not copied.
//!
//! The state follows from the feeds alone: own results show which builds were done, own checks which results were
//! checked. So nothing is stored, and a restart reads the feeds again.
//!
//! In scope: entries, in the order in which the node accepts them. Out of scope: the intermediates of own builds, and signing.
//! The caller takes claims that are [`ready`](Claims::ready), and signs a check or [skips](Claims::forget) the claim.
//! Implements `docs/spec/build-witness.md`, section "Witness check".

use std::collections::{BTreeMap, VecDeque};

use crate::entry::{EntryStatement, VerifiedEntry};
use crate::result::{EnvironmentClass, RebuildResult};
use crate::witness_check::{Claim, WitnessCheck};
use crate::{Digest, NodeId, OperatorId, TaskId};

/// Most results that wait for this node's own result of the task, about 1.5 KiB each. Beyond it the oldest are dropped, and
/// never checked.
const WAITING_MAX: usize = 4096;
/// Most results that are ready to be checked. Beyond it the oldest are dropped until the next start.
const READY_MAX: usize = 4096;
/// Most checks of one operator's results for one task. An operator that publishes very many results cannot keep others busy.
const CHECKS_OF_ONE_MAX: usize = 4;
/// Most commitments of others without a result, 80 bytes each. A result whose commitment was dropped is checked.
const COMMITTED_MAX: usize = 65_536;
/// Most tasks whose own builds are remembered, about 400 bytes each. Results of older tasks are not checked.
const BUILT_MAX: usize = 32_768;

/// The results of others that one node has seen, and their state.
#[derive(Debug)]
pub struct Claims {
    /// This node, and the operator that is responsible for it.
    own: (NodeId, OperatorId),
    /// The newest tasks that this node has built with a build witness.
    built: BTreeMap<TaskId, Built>,
    /// The same, the oldest first.
    built_in_order: VecDeque<TaskId>,
    /// Others' commitments without a result, by node and sequence number.
    committed: BTreeMap<(NodeId, u64), Digest>,
    /// Results of tasks that this node has not built, the oldest first.
    waiting: VecDeque<Other>,
    /// Results that can be checked now, the oldest first.
    ready: VecDeque<Claim>,
}

/// What this node has done for one task.
#[derive(Debug, Default)]
struct Built {
    /// For each kind of environment, the commitments that the latest own result names as seen.
    seen: Vec<(EnvironmentClass, Vec<Digest>)>,
    /// The results that this node has checked, with their operators.
    checked: Vec<(OperatorId, Digest)>,
}

/// Another operator's result, and the commitment that it opens.
#[derive(Debug)]
struct Other {
    claim: Claim,
    opens: Option<Digest>,
}

impl Claims {
    /// Creates the empty state of a node.
    pub fn new(node: NodeId, operator: OperatorId) -> Self {
        Self {
            own: (node, operator),
            built: BTreeMap::new(),
            built_in_order: VecDeque::new(),
            committed: BTreeMap::new(),
            waiting: VecDeque::new(),
            ready: VecDeque::new(),
        }
    }

    /// Reads an entry of a stored feed at start. Call it for the own feed first.
    pub fn load(&mut self, entry: &EntryStatement, digest: Digest) {
        match entry {
            EntryStatement::Result(statement) => self.result(&statement.predicate, Claim::read(statement, digest)),
            EntryStatement::Check(statement) => self.check(&statement.predicate),
            EntryStatement::Commitment(statement) => {
                self.commitment((statement.predicate.feed.node, statement.predicate.feed.sequence), digest);
            }
        }
    }

    /// Records an entry that was stored durably, the node's own or another's.
    pub fn saw(&mut self, entry: &VerifiedEntry) {
        match entry {
            VerifiedEntry::Result(result) => self.result(result.result(), Claim::of(result)),
            VerifiedEntry::Check(check) => self.check(check.check()),
            VerifiedEntry::Commitment(entry) => self.commitment((entry.node(), entry.position().sequence), entry.digest()),
        }
    }

    /// Returns claims to check, the oldest first.
    pub fn ready(&self, count_max: usize) -> Vec<Claim> {
        self.ready.iter().take(count_max).cloned().collect()
    }

    /// Drops a claim that cannot be checked, because the intermediates of the own build are gone.
    pub fn forget(&mut self, claim: &Claim) {
        self.ready.retain(|ready| ready.checked != claim.checked);
    }

    fn commitment(&mut self, place: (NodeId, u64), digest: Digest) {
        if place.0 == self.own.0 {
            return;
        }
        self.committed.insert(place, digest);
        // Whichever is dropped, the only cost is a check that was not necessary.
        if self.committed.len() > COMMITTED_MAX {
            self.committed.pop_first();
        }
    }

    fn result(&mut self, result: &RebuildResult, claim: Option<Claim>) {
        let reveals = result.reveals.as_ref();
        // A commitment is opened only once, so it is not needed any longer.
        let opens = reveals.and_then(|reveals| self.committed.remove(&(result.feed.node, reveals.sequence)));
        match claim {
            Some(own) if own.checked.node == self.own.0 => {
                self.built(&own, reveals.map_or_default(|reveals| reveals.seen.clone()));
            }
            // Results of other nodes of the same operator need no check: they are the same vote.
            Some(claim) if claim.checked.operator != self.own.1 => self.queue(Other { claim, opens }),
            Some(_) | None => {}
        }
    }

    /// Records an own build, and moves the results that waited for it. Of several own results of one build, the latest
    /// decides which commitments were seen.
    fn built(&mut self, own: &Claim, seen: Vec<Digest>) {
        let work = (own.task(), own.environment);
        let built = self.remember(own.task());
        built.seen.retain(|(environment, _)| *environment != own.environment);
        built.seen.push((own.environment, seen));
        let is_of_it = |other: &Other| (other.claim.task(), other.claim.environment) == work;
        let (ready, waiting): (Vec<_>, Vec<_>) = self.waiting.drain(..).partition(is_of_it);
        self.waiting = waiting.into();
        for other in ready {
            self.queue(other);
        }
    }

    /// The place of a task. The oldest task makes room for a new one.
    fn remember(&mut self, task: TaskId) -> &mut Built {
        if !self.built.contains_key(&task) {
            if self.built.len() == BUILT_MAX
                && let Some(oldest) = self.built_in_order.pop_front()
            {
                self.built.remove(&oldest);
            }
            self.built_in_order.push_back(task);
        }
        self.built.entry(task).or_default()
    }

    fn check(&mut self, check: &WitnessCheck) {
        if check.feed.node == self.own.0 {
            self.checked(check);
        }
    }

    fn checked(&mut self, check: &WitnessCheck) {
        if let Some(built) = self.built.get_mut(&check.task()) {
            built.checked.push((check.checked.operator, check.checked.statement));
        }
        self.ready.retain(|claim| claim.checked.statement != check.checked.statement);
    }

    fn queue(&mut self, other: Other) {
        let Other { claim, opens } = &other;
        let built = self.built.get(&claim.task());
        let Some((built, seen)) = built.and_then(|built| Some((built, built.seen_in(claim.environment)?))) else {
            return push(&mut self.waiting, other, WAITING_MAX);
        };
        let (operator, statement) = (claim.checked.operator, claim.checked.statement);
        if opens.is_some_and(|commitment| seen.contains(&commitment)) || built.checked.contains(&(operator, statement)) {
            return;
        }
        // Checks under way count too. Otherwise very many results at once would pass the limit.
        let under_way = self.ready.iter().filter(|ready| ready.checked.operator == operator && ready.slot == claim.slot).count();
        let checked = built.checked.iter().filter(|(of, _)| *of == operator).count();
        if under_way + checked < CHECKS_OF_ONE_MAX {
            push(&mut self.ready, other.claim, READY_MAX);
        }
    }
}

impl Built {
    fn seen_in(&self, environment: EnvironmentClass) -> Option<&[Digest]> {
        self.seen.iter().find(|(kind, _)| *kind == environment).map(|(_, seen)| seen.as_slice())
    }
}

fn push<T>(queue: &mut VecDeque<T>, one: T, count_max: usize) {
    if queue.len() == count_max {
        queue.pop_front();
    }
    queue.push_back(one);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ArtifactSlot;
    use crate::build_witness::{Agreement, BUCKETS, BuildWitness};
    use crate::feed::FeedHead;
    use crate::witness_check::Checked;
    use crate::{SecretKey, Timestamp};

    impl Claims {
        fn receives(&mut self, claim: Claim) {
            self.queue(Other { claim, opens: None });
        }
    }

    fn claims() -> Claims {
        let key = SecretKey::from_seed(&[99; 32]);
        Claims::new(key.node_id(), key.operator_id())
    }

    /// Result `n` of `operator` for `task`.
    fn claim(operator: u8, task: u8, n: u32) -> Claim {
        let package = format!("pkg:pypi/a@{task}").parse().expect("a package URL");
        let slot = ArtifactSlot { package, file: "a.whl".parse().expect("a file name") };
        let key = SecretKey::from_seed(&[operator; 32]);
        let statement = Digest::of(format!("{operator} {n}").as_bytes());
        let checked = Checked { operator: key.operator_id(), node: key.node_id(), statement };
        Claim { slot, environment: EnvironmentClass::Host, checked, witness: BuildWitness { buckets: Box::new([None; BUCKETS]) } }
    }

    fn check(claim: &Claim) -> WitnessCheck {
        let own = SecretKey::from_seed(&[99; 32]);
        let position = FeedHead::default().position(own.node_id());
        let (agreement, now) = (Agreement { matched: 1, compared: 1 }, Timestamp::from_unix_seconds(0));
        claim.clone().into_statement(agreement, own.operator_id(), position, now).predicate
    }

    #[test]
    fn a_result_is_checked_once_and_only_if_this_node_built_the_same() {
        let mut claims = claims();
        claims.receives(claim(1, 1, 0));
        claims.receives(claim(1, 2, 1));
        assert_eq!(claims.ready(9), []);
        claims.built(&claim(99, 1, 0), Vec::new());
        assert_eq!(claims.ready(9), [claim(1, 1, 0)], "a result from before the own build");
        claims.receives(claim(2, 1, 0));
        assert_eq!(claims.ready(9), [claim(1, 1, 0), claim(2, 1, 0)]);
        claims.built(&claim(99, 1, 5), Vec::new());
        assert_eq!(claims.ready(1).len(), 1);
        claims.checked(&check(&claim(1, 1, 0)));
        claims.receives(claim(1, 1, 0));
        assert_eq!(claims.ready(9), [claim(2, 1, 0)]);
        let other_class = Claim { environment: EnvironmentClass::Rootfs, ..claim(3, 1, 0) };
        claims.receives(other_class);
        assert_eq!(claims.ready(9).len(), 1, "another kind of environment is another build");
    }

    #[test]
    fn a_result_is_checked_unless_the_own_result_names_its_commitment() {
        let mut claims = claims();
        let (early, late) = (Digest::of(b"early"), Digest::of(b"late"));
        let opening = |operator, opens| Other { claim: claim(operator, 1, 0), opens };
        claims.queue(opening(1, Some(early)));
        claims.built(&claim(99, 1, 0), vec![early]);
        claims.queue(opening(2, Some(late)));
        claims.queue(opening(3, None));
        assert_eq!(claims.ready(9), [claim(2, 1, 0), claim(3, 1, 0)]);
    }

    #[test]
    fn the_number_of_stored_commitments_is_limited() {
        let (mut claims, node) = (claims(), SecretKey::from_seed(&[1; 32]).node_id());
        (0..=COMMITTED_MAX as u64).for_each(|sequence| claims.commitment((node, sequence), Digest::of(b"some")));
        claims.commitment((claims.own.0, 0), Digest::of(b"own"));
        assert_eq!(claims.committed.len(), COMMITTED_MAX);
    }

    #[test]
    fn a_restart_from_the_feeds_gives_the_same_state() {
        let mut running = claims();
        running.receives(claim(1, 1, 0));
        running.built(&claim(99, 1, 0), Vec::new());
        running.receives(claim(2, 1, 0));
        running.checked(&check(&claim(2, 1, 0)));
        let mut started = claims();
        started.built(&claim(99, 1, 0), Vec::new());
        started.checked(&check(&claim(2, 1, 0)));
        started.receives(claim(1, 1, 0));
        started.receives(claim(2, 1, 0));
        assert_eq!(started.ready(9), running.ready(9));
    }

    #[test]
    fn an_operator_with_very_many_results_for_a_task_is_checked_four_times() {
        let mut claims = claims();
        claims.built(&claim(99, 1, 0), Vec::new());
        for n in 0..100 {
            let mut one = claim(1, 1, n);
            let seed = u8::try_from(n).expect("below a hundred") | 0x80;
            one.checked.node = SecretKey::from_seed(&[seed; 32]).node_id();
            claims.receives(one);
            for ready in claims.ready(usize::from(n % 3 == 0)) {
                claims.checked(&check(&ready));
            }
        }
        claims.receives(claim(2, 1, 0));
        while let Some(ready) = claims.ready(1).pop() {
            claims.checked(&check(&ready));
        }
        let checked = &claims.built[&claim(99, 1, 0).task()].checked;
        assert_eq!(checked.len(), 5, "four results of the first operator, and one of the second");
    }

    #[test]
    fn the_number_of_remembered_builds_is_limited_and_the_latest_are_kept() {
        let (mut claims, mut own) = (claims(), claim(99, 1, 0));
        claims.built(&own, Vec::new());
        for number in 1..BUILT_MAX {
            own.slot.file = format!("{number}.whl").parse().expect("a file name");
            claims.built(&own, Vec::new());
        }
        claims.built(&claim(99, 2, 0), Vec::new());
        assert_eq!([claims.built.len(), claims.built_in_order.len()], [BUILT_MAX; 2]);
        claims.receives(claim(1, 1, 0));
        claims.receives(claim(1, 2, 0));
        assert_eq!(claims.ready(9), [claim(1, 2, 0)]);
    }

    #[test]
    fn the_number_of_waiting_results_is_limited_and_the_latest_are_kept() {
        let mut claims = claims();
        let last = u32::try_from(WAITING_MAX).expect("a small number") + 9;
        (0..=last).for_each(|n| claims.receives(claim(1, 2, n)));
        assert_eq!(claims.waiting.len(), WAITING_MAX);
        assert_eq!(claims.waiting.back().map(|other| &other.claim), Some(&claim(1, 2, last)));
        claims.built(&claim(99, 2, 0), Vec::new());
        assert!(claims.waiting.is_empty() && claims.ready.len() == 4);
    }
}
