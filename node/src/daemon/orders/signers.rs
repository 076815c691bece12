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

/// The requests of the node's signers.
#[derive(Default)]
pub(super) struct Sorted {
    pub(super) followed: Vec<VerifiedOrder>,
    /// The releases of followed requests that may be private, each as its request and its place in that.
    pub(super) left_out: BTreeSet<(Digest, usize)>,
    /// The requests that the node does not follow completely, each with the reason.
    pub(super) declined: BTreeMap<Digest, String>,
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

    /// Decides which requests of its signers the node follows, and which of their releases it leaves out.
    pub(super) async fn sort(&mut self, orders: Vec<VerifiedOrder>) -> Sorted {
        let (signers, mut sorted) = (self.all(), Sorted::default());
        for order in orders.into_iter().filter(|order| signers.contains(&order.order().signer)) {
            match self.private_places(order.order()).await {
                Ok(places) => {
                    if !places.is_empty() {
                        let reason = format!("it builds all but {} of the releases, which may be private on this node", places.len());
                        sorted.declined.insert(order.digest(), reason);
                    }
                    sorted.left_out.extend(places.into_iter().map(|place| (order.digest(), place)));
                    sorted.followed.push(order);
                }
                Err(reason) => drop(sorted.declined.insert(order.digest(), reason.to_owned())),
            }
        }
        sorted
    }

    /// Returns the places of the releases that may be private on this node, or the reason for declining the whole request.
    async fn private_places(&mut self, order: &Order) -> Result<Vec<usize>, &'static str> {
        if self.own.takes_order(order) {
            return Ok(Vec::new());
        }
        if !self.of_network(|policy| policy.takes_order(order)) {
            return Err("its policy limits this signer to other packages");
        }
        // The network may ask for no more in a request than in its watch list.
        for kind in order.packages.iter().filter_map(Kind::of).collect::<BTreeSet<_>>() {
            if !self.is_public.contains_key(&kind) {
                let is_public = follows_network(kind, &self.places).await.map_err(|_| "it cannot find a requested package's registry")?;
                self.is_public.insert(kind, is_public);
            }
        }
        let is_private =
            |package| Kind::of(package).is_some_and(|kind| !self.is_public[&kind]) || self.places.watch.keeps_from_network(package);
        let places: Vec<_> = (0..order.packages.len()).filter(|place| is_private(&order.packages[*place])).collect();
        if places.len() == order.packages.len() { Err("every requested package may be private on this node") } else { Ok(places) }
    }

    fn of_network<T: Default>(&self, read: impl FnOnce(&Policy) -> T) -> T {
        self.network.as_ref().and_then(|network| network.borrow().members().map(read)).unwrap_or_default()
    }
}
