//! Applies what the node learns about its network: whose results it accepts and waits for, and what it watches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::pipeline::Job;
use quorate_proto::OperatorId;
use quorate_proto::network::{DebianAddresses, WatchList};
use quorate_schedule::Role;
use quorate_tally::Policy;
use tokio::sync::watch;

use super::DaemonError;
use super::actions::ActionWatches;
use super::health::Problem;
use super::share::Share;
use crate::config::{Config, Participation};
use crate::feed::{FeedError, Feeds};
use crate::network::{self, Known, Vetted};
use crate::queue::{self, Queue};
use crate::watch::settings::Kind;
use crate::watch::{IsSigned, Watches};

/// The node's view of its network.
pub(super) struct Membership {
    operator: OperatorId,
    is_pinned: bool,
    is_volunteer: bool,
    coordinator: Option<String>,
    news: watch::Receiver<Known>,
    /// The policy whose operators count: the network's, else the node's own.
    pub(super) members: Policy,
    /// The watch list, without the addresses that this node refuses.
    list: Option<WatchList>,
    /// How many entries of that list the node follows in each registry. Actions have none.
    pub(super) followed: BTreeMap<Option<Kind>, usize>,
    /// Whether the network's policy lacks this node's operator, who is no volunteer either.
    pub(super) is_removed: bool,
    sender: Option<watch::Sender<Known>>,
}

/// What has changed.
pub(super) struct News {
    pub(super) members: bool,
    pub(super) list: bool,
}

impl Membership {
    /// Begins with what the last run knew.
    pub(super) fn load(config: &Config, participation: Participation, own: &Policy, operator: OperatorId) -> Result<Self, DaemonError> {
        let known = if config.coordinator.submit.is_some() { Known::load(&config.data_dir, own) } else { Ok(Known::default()) };
        let (sender, news) = watch::channel(known.map_err(FeedError::from)?);
        let mut membership = Self {
            operator,
            is_pinned: config.node.pin_policy,
            is_volunteer: participation.is_volunteer,
            coordinator: config.coordinator.submit.clone(),
            news,
            members: own.clone(),
            list: None,
            followed: BTreeMap::new(),
            is_removed: false,
            sender: Some(sender),
        };
        membership.catch_up();
        if !membership.is_removed && !membership.is_volunteer && !membership.members.enrolled().contains(&operator) {
            tracing::warn!(%operator, "the policy does not enrol this node's operator, so its results do not count there");
        }
        Ok(membership)
    }

    /// Begins to ask the coordinator. Only the process that has locked the data folder may call this.
    pub(super) fn follow(&mut self, config: &Config, own: &Policy) {
        if let (Some(sender), Some(coordinator), Some(log)) = (self.sender.take(), &config.coordinator.submit, own.log()) {
            tokio::spawn(network::follow(sender, coordinator.clone(), log.clone(), network::path(&config.data_dir)));
        }
    }

    /// Waits for a change. A node that follows no network waits for ever.
    pub(super) async fn changed(&mut self) -> News {
        if self.news.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.catch_up()
    }

    fn catch_up(&mut self) -> News {
        let known = self.news.borrow_and_update().clone();
        let is_removed = !self.is_volunteer && known.members().is_some_and(|policy| !policy.enrolled().contains(&self.operator));
        if is_removed && !self.is_removed {
            tracing::error!("{}", Problem::Removed);
        }
        if self.is_pinned && known.members().is_some_and(|policy| policy.enrolled() != self.members.enrolled()) {
            tracing::warn!("the network has other operators than the pinned policy: `quorate trust update` shows the difference");
        }
        let members = known.members().filter(|policy| !self.is_pinned && policy.digest() != self.members.digest());
        let news =
            News { members: members.is_some(), list: known.list().map(|list| list.serial) != self.list.as_ref().map(|list| list.serial) };
        if let Some(policy) = members {
            let names: Vec<_> = policy.voters().iter().map(|voter| voter.name.as_str()).collect();
            tracing::info!(operators = names.join(", "), threshold = policy.threshold(), "following the network's operators");
            self.members = policy.clone();
        }
        if let Some(list) = known.list().filter(|_| news.list) {
            let Vetted { list, refusals } = Vetted::of(list, self.coordinator.as_deref());
            for refusal in refusals {
                tracing::warn!("{refusal}");
            }
            self.list = Some(list);
        }
        self.is_removed = is_removed;
        news
    }

    pub(super) fn role(&self) -> Role {
        if self.is_volunteer && !self.members.enrolled().contains(&self.operator) { Role::Volunteer } else { Role::Voter }
    }

    pub(super) fn news(&self) -> watch::Receiver<Known> {
        self.news.clone()
    }

    pub(super) const fn list(&self) -> Option<&WatchList> {
        self.list.as_ref()
    }

    /// The addresses of Debian's services that the network hands out.
    pub(super) fn debian(&self) -> DebianAddresses {
        self.list.as_ref().map_or_default(|list| list.debian.clone())
    }

    /// The operators whose entries are accepted. The own ones always are.
    pub(super) fn enrolled(&self) -> BTreeSet<OperatorId> {
        self.members.enrolled().iter().copied().chain([self.operator]).collect()
    }

    /// The node's share of the work. `None` if it builds everything.
    pub(super) fn share(&self, config: &Config) -> Option<Share> {
        let beacon = self.news.borrow().beacon().filter(|_| config.watch.share && !self.is_pinned && self.role() == Role::Voter)?.value;
        Some(Share::new(self.operator, self.members.clone(), beacon, &config.watch, self.list.as_ref()))
    }

    /// Starts to watch the node's own packages and the network's.
    pub(super) fn watch(&mut self, config: &Config, queue: &Queue, feeds: &Feeds) -> Result<Watches, DaemonError> {
        let (places, signed) = (config.watch_places_with(&self.debian())?, feeds.signed());
        match places.watch.work(self.list.as_ref()) {
            Ok(work) => tracing::info!("the node watches {work}"),
            Err(idle) => tracing::warn!("{idle}"),
        }
        let mut list = self.list.as_ref().map_or_default(|list| places.watch.share_of(list));
        self.followed.clear();
        for package in &list.packages {
            *self.followed.entry(Kind::of(package)).or_default() += 1;
        }
        feeds.set_listed(config.watch.packages.iter().chain(&list.packages).cloned());
        list.packages.retain(|package| package.version().is_none() || !queue::is_done(&Job::of(package.clone()), signed.keys()));
        let feeds = feeds.clone();
        let is_signed: IsSigned = Arc::new(move |artifact| feeds.has_signed(artifact));
        let mut watches = Watches::start_with(&list, &config.data_dir, &places, queue, &is_signed)?;
        watches.left_out = crate::watch::unfollowed::by_settings(self.list.as_ref(), &places.watch);
        ActionWatches { config, queue, is_signed: &is_signed }.add_to(&mut watches, &list)?;
        Ok(watches)
    }
}
