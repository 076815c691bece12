//! Token buckets that limit frames and requests per peer, gossiped items per operator, and connections per address.
//!
//! Limits per peer apply before any signature is checked, because checking is expensive.

use std::collections::BTreeMap;
use std::time::Duration;

/// A rate limit.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// Most events at once.
    pub burst: u32,
    /// Events per second in the long run.
    pub per_second: u32,
}

/// Gossip frames per peer. A busy network produces about ten results per second. Frames above the limit are dropped, and
/// feed sync fetches their items.
pub const FRAMES: Rate = Rate { burst: 512, per_second: 128 };

/// Sync requests per peer. A new peer sends one request per 4 MiB of entries, and one per file.
pub const REQUESTS: Rate = Rate { burst: 1024, per_second: 256 };

/// Gossiped items per operator. Further items are stored but not passed on, so that an operator with many results does
/// not displace the gossip of others. Peers fetch them by feed sync.
pub const OPERATOR_ITEMS: Rate = Rate { burst: 4096, per_second: 64 };

/// Incoming connections per address. The burst is enough for many nodes behind one address that all restart.
pub const ARRIVALS: Rate = Rate { burst: 64, per_second: 1 };

/// The buckets of one limit, by peer, operator or address.
#[derive(Debug)]
pub struct Limiter<K> {
    rate: Rate,
    buckets: BTreeMap<K, Bucket>,
}

#[derive(Debug)]
struct Bucket {
    tokens: f64,
    at: Duration,
}

impl<K: Ord> Limiter<K> {
    /// Creates a limiter without any use recorded.
    pub fn new(rate: Rate) -> Self {
        Self { rate, buckets: BTreeMap::new() }
    }

    /// Returns whether `key` may cause another event at `now`, and counts it if so. `now` is the time since any fixed moment.
    pub fn admit(&mut self, key: K, now: Duration) -> bool {
        let burst = f64::from(self.rate.burst);
        let bucket = self.buckets.entry(key).or_insert(Bucket { tokens: burst, at: now });
        let gained = now.saturating_sub(bucket.at).as_secs_f64() * f64::from(self.rate.per_second);
        bucket.tokens = (bucket.tokens + gained).min(burst);
        bucket.at = now;
        if bucket.tokens < 1.0 {
            return false;
        }
        bucket.tokens -= 1.0;
        true
    }

    /// Removes full buckets. Others stay after a disconnect, so that a peer cannot reset its limit by reconnecting.
    pub fn forget_full(&mut self, now: Duration) {
        let refill = f64::from(self.rate.burst) / f64::from(self.rate.per_second);
        self.buckets.retain(|_, bucket| now.saturating_sub(bucket.at).as_secs_f64() < refill);
    }
}

#[cfg(test)]
mod tests {
    use libp2p::PeerId;

    use super::*;

    #[test]
    fn a_peer_that_reconnects_does_not_exceed_its_rate() {
        let mut limiter = Limiter::new(Rate { burst: 3, per_second: 1 });
        let (peer, other) = (PeerId::random(), PeerId::random());
        let at = Duration::from_secs;
        assert_eq!((0..5).filter(|_| limiter.admit(peer, at(0))).count(), 3);
        assert!(limiter.admit(other, at(0)));
        limiter.forget_full(at(1));
        assert_eq!((0..5).filter(|_| limiter.admit(peer, at(1))).count(), 1);
        limiter.forget_full(at(10));
        assert_eq!((0..5).filter(|_| limiter.admit(peer, at(10))).count(), 3);
    }
}
