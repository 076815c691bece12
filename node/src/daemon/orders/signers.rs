//! Decides whose rebuild requests the node accepts: the signers in its own policy, and those in its network's if its owner allows that.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::order::{Order, VerifiedOrder};
use quorate_proto::{Digest, SignerId};
use quorate_tally::Policy;
use tokio::sync::watch;

use crate::network::Known;
use crate::watch::settings::Kind;
use crate::watch::source::{Places, follows_network};

pub(in crate::daemon) struct Signers {
    own: Policy,
    /// `None` unless the node follows the requests of its network.
    network: Option<watch::Receiver<Known>>,
    places: Places,
    /// Whether each registry that was looked up has only public packages.
    is_public: BTreeMap<Kind, bool>,
}

impl Signers {
    pub(in crate::daemon) fn new(own: Policy, network: Option<watch::Receiver<Known>>, places: Places) -> Self {
        Self { own, network, places, is_public: BTreeMap::new() }
    }

    pub(super) fn may_have_any(&self) -> bool {
        self.network.is_some() || self.own.who_may_order().next().is_some()
    }

    pub(super) fn all(&self) -> BTreeSet<SignerId> {
        let of_network = self.of_network(|policy| policy.who_may_order().collect::<Vec<_>>());
        self.own.who_may_order().chain(of_network).collect()
    }

    /// Waits until the network has news.
    pub(super) async fn changed(&mut self) {
        if let Some(network) = &mut self.network
            && network.changed().await.is_ok()
        {
            return;
        }
        std::future::pending::<()>().await;
    }

    /// Returns the requests that the node follows, and the reason for each one of its signers that it declines.
    pub(super) async fn sort(&mut self, orders: Vec<VerifiedOrder>) -> (Vec<VerifiedOrder>, BTreeMap<Digest, String>) {
        let (signers, mut followed, mut declined) = (self.all(), Vec::new(), BTreeMap::new());
        for order in orders.into_iter().filter(|order| signers.contains(&order.order().signer)) {
            match self.refusal_of(order.order()).await {
                Some(reason) => drop(declined.insert(order.digest(), reason.to_owned())),
                None => followed.push(order),
            }
        }
        (followed, declined)
    }

    async fn refusal_of(&mut self, order: &Order) -> Option<&'static str> {
        if self.own.takes_order(order) {
            return None;
        }
        if !self.of_network(|policy| policy.takes_order(order)) {
            return Some("its policy limits this signer to other packages");
        }
        // The network may ask for no more in a request than in its watch list.
        let kinds: BTreeSet<_> = order.packages.iter().filter_map(Kind::of).collect();
        for kind in &kinds {
            if !self.is_public.contains_key(kind)
                && let Ok(is_public) = follows_network(*kind, &self.places).await
            {
                self.is_public.insert(*kind, is_public);
            }
        }
        let is_public = kinds.iter().all(|kind| self.is_public.get(kind) == Some(&true));
        let has_private_name = order.packages.iter().any(|package| self.places.watch.keeps_from_network(package));
        (!is_public || has_private_name).then_some("a requested package may be private on this node, or its registry is not known")
    }

    fn of_network<T: Default>(&self, read: impl FnOnce(&Policy) -> T) -> T {
        self.network.as_ref().and_then(|network| network.borrow().members().map(read)).unwrap_or_default()
    }
}
