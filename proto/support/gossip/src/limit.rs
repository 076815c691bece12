//! Token buckets that limit frames and requests per peer, gossiped items per operator, comparisons, and connections per address.
//!
//! Limits per peer apply before any signature is checked, because checking is expensive.

use std::collections::BTreeMap;
use std::time::Duration;

use libp2p::PeerId;
use quorate_proto::OperatorId;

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

/// A node's own comparisons, in KiB. That is 16 ordinary ones per second; a whole registry needs about one.
const OWN_COMPARISONS: Rate = Rate { burst: 128, per_second: 64 };

/// Forwarded comparisons of one operator, in KiB.
const OPERATOR_COMPARISONS: Rate = Rate { burst: 256, per_second: 96 };

/// All forwarded comparisons, in KiB. The burst is small, because a feed entry waits behind it on the same connection.
const FORWARDED_COMPARISONS: Rate = Rate { burst: 512, per_second: 256 };

/// Received comparisons per peer, in KiB. This is twice the rate at which a peer publishes and forwards, so no honest peer exceeds it.
const RECEIVED_COMPARISONS: Rate = Rate { burst: 4096, per_second: 640 };

/// The least that a comparison costs, in KiB, because a small one needs a signature check too.
const COMPARISON_KIB_MIN: u32 = 4;

/// The rate limits of comparison attestations. They count bytes, because a publisher can make a comparison ten times its usual size.
///
/// Each method counts the comparison if it returns `true`. `now` is the time since any fixed moment.
#[derive(Debug)]
#[non_exhaustive]
pub struct ComparisonLimits {
    own: Limiter<()>,
    operators: Limiter<OperatorId>,
    forwarded: Limiter<()>,
    received: Limiter<PeerId>,
}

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
        self.admit_many(key, 1, now)
    }

    fn admit_many(&mut self, key: K, events: u32, now: Duration) -> bool {
        let burst = f64::from(self.rate.burst);
        let bucket = self.buckets.entry(key).or_insert(Bucket { tokens: burst, at: now });
        let gained = now.saturating_sub(bucket.at).as_secs_f64() * f64::from(self.rate.per_second);
        bucket.tokens = (bucket.tokens + gained).min(burst);
        bucket.at = now;
        if bucket.tokens < f64::from(events) {
            return false;
        }
        bucket.tokens -= f64::from(events);
        true
    }

    /// Removes full buckets. Others stay after a disconnect, so that a peer cannot reset its limit by reconnecting.
    pub fn forget_full(&mut self, now: Duration) {
        let refill = f64::from(self.rate.burst) / f64::from(self.rate.per_second);
        self.buckets.retain(|_, bucket| now.saturating_sub(bucket.at).as_secs_f64() < refill);
    }
}

impl Default for ComparisonLimits {
    fn default() -> Self {
        Self {
            own: Limiter::new(OWN_COMPARISONS),
            operators: Limiter::new(OPERATOR_COMPARISONS),
            forwarded: Limiter::new(FORWARDED_COMPARISONS),
            received: Limiter::new(RECEIVED_COMPARISONS),
        }
    }
}

impl ComparisonLimits {
    /// Returns whether the node may publish a comparison of its own.
    pub fn may_publish(&mut self, bytes: usize, now: Duration) -> bool {
        self.own.admit_many((), comparison_cost(bytes), now)
    }

    /// Returns whether a peer is within its rate.
    pub fn may_receive(&mut self, peer: PeerId, bytes: usize, now: Duration) -> bool {
        self.received.admit_many(peer, comparison_cost(bytes), now)
    }

    /// Returns whether a verified comparison may be forwarded. The operator's limit comes first, so that it cannot use up the common one.
    pub fn may_forward(&mut self, operator: OperatorId, bytes: usize, now: Duration) -> bool {
        let cost = comparison_cost(bytes);
        self.operators.admit_many(operator, cost, now) && self.forwarded.admit_many((), cost, now)
    }

    pub(crate) fn forget_full(&mut self, now: Duration) {
        self.operators.forget_full(now);
        self.received.forget_full(now);
    }
}

fn comparison_cost(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(1024)).unwrap_or(u32::MAX).max(COMPARISON_KIB_MIN)
}

#[cfg(test)]
mod tests {
    use quorate_proto::SecretKey;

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

    fn operator(number: u8) -> OperatorId {
        SecretKey::from_seed(&[number; 32]).operator_id()
    }

    #[test]
    fn sixty_nodes_that_each_sign_45_000_comparisons_a_day_are_all_forwarded() {
        let operators: Vec<_> = (1..=60).map(operator).collect();
        let mut limits = ComparisonLimits::default();
        let pause = Duration::from_hours(24) / 45_000;
        for round in 0..1000 {
            assert!(limits.may_publish(8 * 1024, pause * round));
            assert!(operators.iter().all(|operator| limits.may_forward(*operator, 8 * 1024, pause * round)), "round {round}");
        }
    }

    #[test]
    fn one_operator_cannot_use_up_the_forwarding_of_the_others() {
        let flooder = operator(1);
        let honest = operator(2);
        let mut limits = ComparisonLimits::default();
        for now in (0..100).map(Duration::from_secs) {
            assert!((0..1000).filter(|_| limits.may_forward(flooder, 4096, now)).count() <= 64);
            assert!((0..16).all(|_| limits.may_forward(honest, 4096, now)));
        }
    }

    #[test]
    fn a_peer_that_sends_all_it_may_stays_within_the_limit_of_its_receiver() {
        let operators: Vec<_> = (1..=20).map(operator).collect();
        let peer = PeerId::random();
        for bytes in [100, 5000, 64 * 1024] {
            let mut sender = ComparisonLimits::default();
            let mut receiver = ComparisonLimits::default();
            for second in 0..100 {
                let now = Duration::from_secs(second);
                let own = (0..100).filter(|_| sender.may_publish(bytes, now)).count();
                let forwarded = operators.iter().cycle().take(1000).filter(|operator| sender.may_forward(**operator, bytes, now)).count();
                assert!(own > 0 && forwarded > 0);
                // The receiver reads its connection only every ten seconds.
                let read_at = Duration::from_secs(second / 10 * 10);
                assert!((0..own + forwarded).all(|_| receiver.may_receive(peer, bytes, read_at)), "{bytes} bytes at {now:?}");
            }
            assert!(!(0..2000).all(|_| receiver.may_receive(peer, bytes, Duration::from_secs(100))));
        }
    }
}
