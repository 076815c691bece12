//! Shares a scarce resource fairly among networks.
//!
//! Every request for a share succeeds at once. If the total exceeds the limit, the network with the largest total loses its
//! oldest share. So an attacker in one network only takes shares from itself.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::convert::Infallible;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

/// A shared resource. Clones refer to the same one.
#[derive(Clone, Debug)]
pub struct Shares(Arc<Mutex<Held>>);

/// A share of the resource. It is returned when this value is dropped.
#[derive(Debug)]
pub struct Share {
    shares: Shares,
    network: IpAddr,
    number: u64,
}

/// Reports that a share was taken away.
#[derive(Debug)]
pub struct Lost(oneshot::Receiver<Infallible>);

#[derive(Debug)]
struct Held {
    weight_max: usize,
    weight: usize,
    next: u64,
    networks: BTreeMap<IpAddr, Network>,
}

#[derive(Debug, Default)]
struct Network {
    weight: usize,
    /// Shares by number. The first is the oldest.
    pieces: BTreeMap<u64, Piece>,
}

#[derive(Debug)]
struct Piece {
    weight: usize,
    /// The channel carries no values. It reports the loss of the share by being dropped.
    _tells: oneshot::Sender<Infallible>,
}

impl Shares {
    /// Creates a resource of this total size.
    pub fn new(weight_max: usize) -> Self {
        Self(Arc::new(Mutex::new(Held { weight_max, weight: 0, next: 0, networks: BTreeMap::new() })))
    }

    /// Takes a share for a client at this address.
    pub fn take(&self, from: IpAddr, weight: usize) -> (Share, Lost) {
        let (tells, told) = oneshot::channel();
        let network = network(from);
        let mut held = self.lock();
        let number = held.next;
        held.next += 1;
        held.networks.entry(network).or_default().pieces.insert(number, Piece { weight: 0, _tells: tells });
        held.grow(network, number, weight);
        (Share { shares: self.clone(), network, number }, Lost(told))
    }

    fn lock(&self) -> MutexGuard<'_, Held> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Share {
    /// Enlarges the share.
    pub fn grow(&self, weight: usize) {
        self.shares.lock().grow(self.network, self.number, weight);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.shares.lock().remove(self.network, self.number);
    }
}

impl Lost {
    /// Waits until the share is taken away.
    pub async fn told(self) {
        // The result is always an error, because the channel carries no values.
        let _ = self.0.await;
    }
}

impl Held {
    fn grow(&mut self, network: IpAddr, number: u64, weight: usize) {
        // The share may have been taken away already.
        let Some(one) = self.networks.get_mut(&network) else { return };
        let Some(piece) = one.pieces.get_mut(&number) else { return };
        piece.weight += weight;
        one.weight += weight;
        self.weight += weight;
        while self.weight > self.weight_max {
            let Some((network, number)) = self.next_to_go() else { return };
            self.remove(network, number);
        }
    }

    /// Returns the share to take away next: the oldest of the network with the largest total. If two networks have the same
    /// total, the older share goes.
    fn next_to_go(&self) -> Option<(IpAddr, u64)> {
        let oldest = |one: &Network| one.pieces.first_key_value().map(|(number, _)| *number);
        let (network, one) = self.networks.iter().max_by_key(|(_, one)| (one.weight, Reverse(oldest(one))))?;
        Some((*network, oldest(one)?))
    }

    fn remove(&mut self, network: IpAddr, number: u64) {
        let Entry::Occupied(mut one) = self.networks.entry(network) else { return };
        let Some(piece) = one.get_mut().pieces.remove(&number) else { return };
        one.get_mut().weight -= piece.weight;
        self.weight -= piece.weight;
        if one.get().pieces.is_empty() {
            one.remove();
        }
    }
}

/// Returns the network of an address: the first 64 bits for IPv6, because a single customer gets at least that many
/// addresses.
fn network(from: IpAddr) -> IpAddr {
    match from.to_canonical() {
        IpAddr::V6(ip) => IpAddr::V6(Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64)),
        ip @ IpAddr::V4(_) => ip,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(last: u8) -> IpAddr {
        IpAddr::from([203, 0, 113, last])
    }

    fn is_lost(share: &mut (Share, Lost)) -> bool {
        share.1.0.try_recv() == Err(oneshot::error::TryRecvError::Closed)
    }

    fn lost(held: &mut [(Share, Lost)]) -> Vec<usize> {
        let told = held.iter_mut().map(is_lost).enumerate();
        told.filter(|(_, is_lost)| *is_lost).map(|(at, _)| at).collect()
    }

    #[test]
    fn the_network_with_the_most_shares_loses_its_oldest() {
        let shares = Shares::new(4);
        let mut held: Vec<_> = [1, 2, 2, 2].map(|last| shares.take(at(last), 1)).into();
        assert_eq!(lost(&mut held), [0; 0]);
        held.push(shares.take(at(3), 1));
        assert_eq!(lost(&mut held), [1]);
        // If several networks have the same total, the oldest share goes.
        held.push(shares.take(at(4), 1));
        assert_eq!(lost(&mut held), [1, 2]);
        held.push(shares.take(at(5), 1));
        assert_eq!(lost(&mut held), [0, 1, 2]);
    }

    #[test]
    fn shares_count_by_weight_and_one_above_the_limit_is_taken_away_itself() {
        let shares = Shares::new(10);
        let mut held: Vec<_> = [1, 1, 1, 2].map(|last| shares.take(at(last), 1)).into();
        held[3].0.grow(5);
        assert_eq!(lost(&mut held), [0; 0]);
        held[0].0.grow(2);
        assert_eq!(lost(&mut held), [3], "six against five");
        held[0].0.grow(100);
        assert_eq!(lost(&mut held), [0, 3]);
        held[0].0.grow(100);
        assert_eq!(lost(&mut held), [0, 3], "a lost share does not grow");
    }

    #[test]
    fn dropped_shares_are_returned() {
        let shares = Shares::new(3);
        for round in 0..3 {
            let held: Vec<_> = (0..9).map(|last| shares.take(at(last), round)).collect();
            drop(held);
            let left = shares.lock();
            assert!(left.weight == 0 && left.networks.is_empty());
        }
    }

    #[test]
    fn addresses_of_one_ipv6_network_count_together() {
        let shares = Shares::new(3);
        let ip = |network, last: u16| IpAddr::from([0x2001, 0xdb8, 0, network, 0, 0, 0, last]);
        let mut held: Vec<_> = [ip(1, 0), ip(2, 0), ip(2, 1), ip(2, 2)].map(|from| shares.take(from, 1)).into();
        assert_eq!(lost(&mut held), [1]);
    }
}
