//! Describes the running node for its monitoring and its reports.

use quorate_proto::node_report::NodeState;
use quorate_schedule::Role;
use tokio::time::Instant;

use super::Daemon;
use super::reporter::as_line;
use super::safety::Danger;
use crate::watch::settings::{Kind, refusal};
use crate::watch::unfollowed::over_limit;

impl Daemon {
    /// Counts the jobs, looks at the watches, and sends a report if one is due.
    pub(super) fn take_stock(&mut self) {
        // The next round reports a database that is away.
        if let Ok(counts) = self.work.counts() {
            self.counts.send_replace(counts);
        }
        // Watches that the node has stopped itself have not failed.
        let (watches, actions) =
            if self.is_watching { (self.watches.health(), self.watches.failing_repositories()) } else { Default::default() };
        self.sight.send_modify(|sight| {
            *sight = sight.after(watches, actions, self.config.watch.every(), Instant::now().into_std());
            sight.unfollowed = self.watches.unfollowed();
            sight.load = self.work.load();
            // For a volunteer, reaching the limit is no problem, because the network misses no vote.
            sight.is_at_limit = self.membership.role() == Role::Voter && self.allowance.has_used_downloads();
            sight.refusal = self.reporter.as_ref().and_then(super::Reporter::refusal);
        });
        let state = self.state();
        if let Some(reporter) = &mut self.reporter {
            reporter.follow(&mut self.work, state);
        }
    }

    /// Reports are public, so no text in them names a host, a path or a package.
    fn state(&self) -> NodeState {
        let (sight, watch) = (self.sight.borrow(), &self.config.watch);
        let mut state = NodeState::default();
        env!("CARGO_PKG_VERSION").clone_into(&mut state.version);
        state.stopped = self.why_stopped().map(str::to_owned);
        state.requests = self.requests.borrow().clone();
        state.backlog.jobs = self.counts.borrow().ready.iter().map(|(_, count)| count).sum();
        state.backlog.comparison_delay_seconds = sight.load.delay.as_secs();
        state.backlog.build_delay_seconds = sight.load.build_delay.as_secs();

        let Some(list) = self.membership.list() else { return state };
        let private = self.watches.private_registries();
        let blind: Vec<_> = Kind::ALL.into_iter().filter(|kind| sight.is_blind_to(*kind)).collect();
        let sees = |kind: &Kind| !private.contains(kind) && !blind.contains(kind);
        state.registries = watch.whole(list).into_iter().filter(sees).collect();
        state.listed = self.membership.followed.iter().filter(|(kind, _)| kind.as_ref().is_none_or(sees)).map(|(_, count)| count).sum();
        let refused = Some(watch.refused(list)).filter(|kinds| !kinds.is_empty()).map(|kinds| refusal(&kinds));
        let failing = blind.iter().map(|kind| format!("the watch of {} keeps failing", kind.as_str()));
        let declined = refused.into_iter().chain(over_limit(list, watch)).chain(sight.unfollowed.iter().cloned()).chain(failing);
        state.declined = declined.map(|reason| as_line(&reason)).collect();
        state
    }

    fn why_stopped(&self) -> Option<&'static str> {
        match self.signing.borrow().danger {
            Some(Danger::ClockAhead { .. } | Danger::ClockBack { .. }) => Some("it signs nothing, because its clock is wrong"),
            Some(Danger::Unconfirmed | Danger::OldCopy) => Some("it signs nothing, because its journal may be an old copy"),
            _ if self.outage.reason().is_some() => Some("the database of its queue does not answer"),
            _ if self.allowance.has_used_downloads() => Some("it has reached its daily limit of downloads, and continues at midnight UTC"),
            Some(Danger::Starting | Danger::Settling { .. }) | None => None,
        }
    }
}
