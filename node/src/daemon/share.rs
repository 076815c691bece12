//! Decides which jobs the node leaves to other operators. The rules are those of [`quorate_tally::crew`].

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::network::WatchList;
use quorate_proto::{Digest, OperatorId, Purl};
use quorate_tally::Policy;
use quorate_tally::crew::{Answers, DISSENT_WITHIN, Duty, Release, Sharing, Standby};

use crate::feed::Feeds;
use crate::queue::{Lane, Pending};
use crate::watch::settings::WatchConfig;

/// The node's part in a network that shares out its work.
pub(super) struct Share {
    operator: OperatorId,
    policy: Policy,
    beacon: Digest,
    deadline: Duration,
    /// The packages of the node's own list, by [`name_of`]. Others may not know them.
    own: BTreeSet<String>,
    listed: BTreeSet<Purl>,
}

impl Share {
    pub(super) fn new(operator: OperatorId, policy: Policy, beacon: Digest, watch: &WatchConfig, list: Option<&WatchList>) -> Self {
        let (own, listed) = (watch.packages.iter().map(name_of).collect(), list.map_or_default(|list| list.packages.clone()));
        Self { operator, policy, beacon, deadline: Duration::from_secs(watch.step_in_seconds), own, listed }
    }

    /// What others have said about a job, as far as the network's policy counts it.
    pub(super) fn answers(&self, pending: &Pending, feeds: &Feeds) -> Answers {
        feeds.counted_answers(&self.policy, Release::of(&pending.job.package), pending.job.file.as_ref())
    }

    pub(super) fn duty(&self, pending: &Pending, answers: &Answers) -> Duty {
        let (package, is_begun) = (&pending.job.package, pending.retry.is_some() && pending.standby().is_none());
        if is_begun || pending.lane == Lane::Asked || self.own.contains(&name_of(package)) {
            return Duty::Build;
        }
        let sharing = Sharing { policy: &self.policy, beacon: self.beacon, deadline: self.deadline };
        match sharing.duty(self.operator, (package, pending.job.file.as_ref()), pending.standby(), answers) {
            // A pinned release would be queued again at the next start, and be built by that day's crew.
            Duty::Done if self.listed.contains(package) => Duty::StandBy(Standby::Dissent, DISSENT_WITHIN),
            duty => duty,
        }
    }
}

/// A package without its version and qualifiers.
pub(super) fn name_of(package: &Purl) -> String {
    [package.package_type(), &package.namespace(), package.name()].join("/")
}
