//! Finds out from the nodes' reports whether enough operators are at work for a quorum. `docs/spec/reports.md`.

pub(crate) mod reports;
pub(crate) mod roll_call;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::network::WatchList;
use quorate_proto::node_report::NodeState;
use quorate_proto::order::VerifiedOrder;
use quorate_proto::{OperatorId, Timestamp};
use quorate_tally::Policy;
use quorate_tally::policy::Voter;
use serde::Serialize;

use crate::store::{Store, StoreError};
use reports::StoredReport;

/// Publishers and nodes of earlier releases send no reports. They count as active for this long after their last entry in the log.
const LOGGED_WITHIN: Duration = Duration::from_hours(24);

/// The most reasons of one operator that a shortage repeats.
const REASONS_MAX: usize = 2;

/// What is known about one operator who votes.
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) operator: OperatorId,
    /// The newest is first.
    reports: Vec<StoredReport>,
    last_logged: Option<Timestamp>,
}

/// Whether an operator is at work.
pub(crate) enum Presence {
    Working,
    /// It sends no reports, but the log has a recent entry of it.
    Logging,
    /// Its node reports this reason for signing nothing.
    Paused(String),
    /// Nothing has come since this time, or ever.
    Silent(Option<Timestamp>),
}

/// Whether the network can do its work.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attendance {
    /// The number of active operators.
    pub(crate) active: usize,
    pub(crate) shortages: Vec<Shortage>,
}

/// A kind of work for which the active operators are no quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Shortage {
    /// One of [`Self::PARTS`].
    pub(crate) part: &'static str,
    pub(crate) text: String,
}

impl Shortage {
    /// Too few operators are active at all, or too few of them follow a registry or the watch list.
    pub(crate) const PARTS: [&str; 2] = ["quorum", "coverage"];
}

impl Member {
    pub(crate) fn all(store: &Store, policy: &Policy) -> Result<Vec<Self>, StoreError> {
        let state = store.state();
        let member = |voter: &Voter| {
            let reports = reports::of_operator(&state, voter.operator);
            let reports = reports.map_err(|source| StoreError::Io { activity: "reading the reports of nodes", source })?;
            let logged = if reports.is_empty() { store.nodes_last_seen(voter.operator)? } else { Vec::new() };
            let last_logged = logged.iter().filter_map(|node| node.last).max();
            Ok(Self { name: voter.name.clone(), operator: voter.operator, reports, last_logged })
        };
        policy.voters().iter().map(member).collect()
    }

    /// Returns whether one of the operator's nodes works and is `willing`. An operator without reports gets the benefit of the doubt.
    fn works(&self, now: Timestamp, willing: impl Fn(&NodeState) -> bool) -> bool {
        let works = |report: &StoredReport| report.is_working(now) && willing(&report.state);
        self.reports.iter().any(works) || self.last_logged.is_some_and(|time| now <= time.plus(LOGGED_WITHIN))
    }

    /// Returns its name, with what its running node says about the work that it does not do.
    fn name_with_reason(&self, now: Timestamp) -> String {
        let state = self.reports.first().filter(|report| report.is_recent(now)).map(|report| &report.state);
        let reasons: Vec<_> =
            state.iter().flat_map(|state| state.stopped.iter().chain(&state.declined)).take(REASONS_MAX).cloned().collect();
        if reasons.is_empty() { self.name.clone() } else { format!("{} ({})", self.name, reasons.join("; ")) }
    }

    pub(crate) fn presence(&self, now: Timestamp) -> Presence {
        let Some(newest) = self.reports.first() else {
            return if self.works(now, |_| true) { Presence::Logging } else { Presence::Silent(self.last_logged) };
        };
        match &newest.state.stopped {
            _ if self.works(now, |_| true) => Presence::Working,
            Some(reason) if newest.is_recent(now) => Presence::Paused(reason.clone()),
            _ => Presence::Silent(Some(newest.received_at)),
        }
    }

    /// Returns why none of the operator's nodes follows a rebuild request, or `None` if one does.
    pub(crate) fn refusal_of(&self, order: &VerifiedOrder, now: Timestamp) -> Option<String> {
        let refusal = |report: &StoredReport| {
            if report.is_recent(now) {
                report.state.refusal_of(order.order().signer, order.digest())
            } else {
                Some(format!("its node has not reported since {}", report.received_at.to_minute()))
            }
        };
        let refusals: Option<Vec<_>> = self.reports.iter().map(refusal).collect();
        let unknown = || "it has sent no report, so its node has never run, or is of an earlier release that may still follow".to_owned();
        refusals.map(|all| all.into_iter().next().unwrap_or_else(unknown))
    }
}

impl Attendance {
    /// `list` is the network's watch list, if it has one.
    pub(crate) fn of(policy: &Policy, members: &[Member], list: Option<&WatchList>, now: Timestamp) -> Self {
        let active = members.iter().filter(|member| member.works(now, |_| true)).count();
        // A network without a watch list and without reports has no work yet. One that needs outside rebuilders cannot be judged here.
        let has_begun = list.is_some() || members.iter().any(|member| !member.reports.is_empty());
        if !has_begun || !policy.is_quorum(policy.enrolled()) {
            return Self { active, shortages: Vec::new() };
        }
        let missing = |willing: &dyn Fn(&NodeState) -> bool| {
            let (present, absent): (Vec<_>, Vec<_>) = members.iter().partition(|member| member.works(now, willing));
            let present: BTreeSet<_> = present.into_iter().map(|member| member.operator).collect();
            let absent: Vec<_> = absent.into_iter().map(|member| member.name_with_reason(now)).collect();
            let count =
                format!("{} of {}, and {} must agree; missing: {}", present.len(), members.len(), policy.threshold(), absent.join(", "));
            (!policy.is_quorum(&present)).then_some(count)
        };
        if let Some(count) = missing(&|_| true) {
            let text = format!(
                "too few operators are active for a verdict or an alert ({count}): ask them to get their nodes working, or use `quorate-coordinator remove`"
            );
            return Self { active, shortages: vec![Shortage { part: "quorum", text }] };
        }
        let of_list = list.filter(|list| !list.packages.is_empty()).and_then(|_| missing(&|state| state.listed > 0));
        let of_list = of_list
            .map(|count| format!("too few operators follow the watch list ({count}): ask them to check `quorate-node watch status`"));
        let of_registries = list.into_iter().flat_map(|list| &list.registries).filter_map(|kind| {
            let count = missing(&|state| state.registries.contains(kind))?;
            Some(format!("too few operators follow all of {} ({count}): ask them to check `quorate-node watch status`", kind.as_str()))
        });
        Self { active, shortages: of_list.into_iter().chain(of_registries).map(|text| Shortage { part: "coverage", text }).collect() }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::{PackageType, SecretKey};

    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_800_000_000 + seconds)
    }

    /// Returns the shortages of three operators, two of whom must agree. `change` gets the second. The third has never run.
    fn shortages(change: impl Fn(&mut Member)) -> Vec<String> {
        let policy = Policy::parse(&quorate_tests::policy(2, &[1, 2, 3].map(quorate_tests::Member::new))).unwrap();
        let mut state = NodeState::default();
        (state.listed, state.registries) = (1, [PackageType::Npm].into());
        let report = StoredReport { node: SecretKey::from_seed(&[9; 32]).node_id(), signed_at: at(0), received_at: at(0), state };
        let member =
            |voter: &Voter| Member { name: voter.name.clone(), operator: voter.operator, reports: vec![report.clone()], last_logged: None };
        let mut members: Vec<_> = policy.voters().iter().map(member).collect();
        members[2].reports.clear();
        change(&mut members[1]);
        let packages = ["pkg:pypi/a".parse().unwrap()].into();
        let list = WatchList { packages, registries: [PackageType::Npm].into(), ..WatchList::default() };
        let shortages = Attendance::of(&policy, &members, Some(&list), at(180)).shortages;
        shortages.into_iter().map(|shortage| shortage.text.split(" (1 of 3, and 2 must agree; ").next().unwrap().to_owned()).collect()
    }

    #[test]
    fn the_owner_learns_which_work_has_no_quorum() {
        let inactive = ["too few operators are active for a verdict or an alert"];
        assert_eq!(shortages(|_| ()), [""; 0]);
        assert_eq!(shortages(|member| member.reports[0].received_at = at(-1)), inactive);
        assert_eq!(shortages(|member| member.reports[0].state.stopped = Some("its clock is wrong".to_owned())), inactive);
        assert_eq!(shortages(|member| member.reports[0].state.listed = 0), ["too few operators follow the watch list"]);
        assert_eq!(shortages(|member| member.reports[0].state.registries.clear()), ["too few operators follow all of npm"]);
        for (hours, count) in [(23, 0), (25, 1)] {
            let without_reports = |member: &mut Member| (member.reports, member.last_logged) = (Vec::new(), Some(at(-3600 * hours)));
            assert_eq!(shortages(without_reports).len(), count, "{hours}");
        }
    }
}
