//! Limits how many bytes of comparisons one operator can add to the log, which is never pruned.
//!
//! The limit follows this process's clock, because an operator chooses its own times of signing. A restart refills every allowance.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use quorate_proto::OperatorId;

/// The bytes that an operator can log in a day, and also all at once. 45,000 comparisons of 4 KiB use less than a tenth of this.
const BYTES_PER_DAY: u64 = 2 << 30;

const DAY: Duration = Duration::from_hours(24);

/// For each operator, the time at which its allowance is full again.
#[derive(Debug, Default)]
pub(super) struct Allowances(HashMap<OperatorId, Instant>);

impl Allowances {
    /// Takes `bytes` from an operator's allowance. Returns false, and takes nothing, if fewer are left.
    pub(super) fn spend(&mut self, operator: OperatorId, bytes: usize, now: Instant) -> bool {
        let cost = Duration::from_micros((bytes as u64).saturating_mul(DAY.as_secs() * 1_000_000) / BYTES_PER_DAY);
        let full_at = self.0.entry(operator).or_insert(now);
        let later = now.max(*full_at) + cost;
        let has_room = later <= now + DAY;
        if has_room {
            *full_at = later;
        }
        has_room
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::SecretKey;

    use super::*;

    #[test]
    fn an_operator_can_log_a_backlog_of_eleven_days_and_then_waits_without_stopping_others() {
        let [flooding, other] = [1, 2].map(|seed| SecretKey::from_seed(&[seed; 32]).operator_id());
        let mut allowances = Allowances::default();
        let start = Instant::now();
        let mut logged = |operator, now| (0..1_000_000).take_while(|_| allowances.spend(operator, 4096, now)).count();
        assert_eq!(logged(flooding, start) / 45_000, 11);
        assert_eq!(logged(flooding, start), 0);
        assert_eq!(logged(other, start) / 45_000, 11);
        assert_eq!(logged(flooding, start + Duration::from_hours(1)) / 1_000, 21);
    }
}
