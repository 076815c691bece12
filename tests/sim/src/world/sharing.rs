//! Sharing out releases. The real code of `quorate_tally::crew` decides who builds, with the results that each node has received.

use std::time::Duration;

use quorate_proto::Digest;
use quorate_proto::verified::VerifiedStatement;
use quorate_tally::Policy;
use quorate_tally::crew::{Duty, Release, Sharing, Standby};

use super::tasks::{BUILD_MAX, BUILD_MIN};
use super::{World, WorldEvent};
use crate::node::Power;
use crate::task::Task;

/// The default of `watch.step_in_seconds`.
pub const STEP_IN: Duration = Duration::from_mins(20);

impl World {
    /// Lets honest nodes share out the releases that are published from now on.
    pub fn share(&mut self, policy: Policy, beacon: Digest) {
        self.sharing = Some((policy, beacon));
    }

    /// The rules for sharing, if nodes share.
    pub fn sharing(&self) -> Option<Sharing<'_>> {
        self.sharing.as_ref().map(|(policy, beacon)| Sharing { policy, beacon: *beacon, deadline: STEP_IN })
    }

    /// Lets a node decide about a release that it has noticed, or for which it stands by.
    pub(super) fn consider(&mut self, number: usize, task: Task, waited: Option<Standby>) {
        let (slot, node) = (task.honest_finding.artifact().slot, &self.nodes[number]);
        let release = Release::of(&slot.package);
        if node.power == Power::Off || (waited.is_some() && !node.standing_by.contains_key(&release)) {
            return;
        }
        let duty =
            |sharing: Sharing<'_>| sharing.duty(node.member.operator(), (&slot.package, Some(&slot.file)), waited, &node.memory.answers);
        let duty = self.sharing().map_or(Duty::Build, duty);
        self.nodes[number].standing_by.remove(&release);
        match duty {
            Duty::Build => {
                let built = self.random.between(BUILD_MIN, BUILD_MAX);
                self.schedule(self.now + built, WorldEvent::Built(number, task));
            }
            Duty::StandBy(standby, pause) => {
                self.nodes[number].standing_by.insert(release, task);
                self.schedule(self.now + pause, WorldEvent::Consider(number, task, Some(standby)));
            }
            Duty::Done => {}
        }
    }

    /// Records a result. A dissent calls the node.
    pub(super) fn on_answer(&mut self, number: usize, result: &VerifiedStatement) {
        let (node, release) = (&mut self.nodes[number], Release::of(&result.artifact().slot.package));
        node.memory.answers.saw(result.artifact(), result.result());
        if let Some(task) = node.standing_by.get(&release).copied().filter(|_| node.memory.answers.is_disputed(release)) {
            self.consider(number, task, None);
        }
    }
}
