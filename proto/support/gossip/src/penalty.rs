//! Penalty points of peers. Points and time alone decide whether a peer is banned.
//!
//! - Each offence adds points, and points halve every [`HALF_LIFE_S`].
//! - A peer is banned while it has [`BANNED_FROM`] points or more.
//! - Reaching that number doubles it, so a ban lasts at least one half-life. An upper limit of points keeps it below
//!   [`BAN_S_MAX`].
//!
//! `docs/spec/mesh.md`, section "Bans".

/// Half-life of points, in seconds.
pub const HALF_LIFE_S: u64 = 600;

/// Number of points at which a peer is banned.
pub const BANNED_FROM: u32 = 100;

/// The most points that a peer can have.
const POINTS_MAX: u32 = 1600;

/// The longest ban, in seconds.
pub const BAN_S_MAX: u64 = 4 * HALF_LIFE_S;

/// Points are stored in thousandths.
const UNIT: u64 = 1000;

/// An offence of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offence {
    /// A frame above the peer's rate limit. The cost is low, because an honest burst can exceed the limit for a moment.
    OverRate,
    /// A malformed request, or an address record that is not valid.
    Malformed,
    /// An item, notice or answer that no honest peer sends. Two of them within three minutes lead to a ban. The cost is more
    /// than half of [`BANNED_FROM`], because gossipsub ignores the peer from then on, and no third one would be counted.
    Rejected,
    /// For an address instead of a peer: a peer at this address was banned.
    BannedPeer,
}

impl Offence {
    fn cost(self) -> u64 {
        match self {
            Self::OverRate => 50,
            Self::Malformed => 10 * UNIT,
            Self::Rejected => 55 * UNIT,
            Self::BannedPeer => 40 * UNIT,
        }
    }
}

/// The points of one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Penalty {
    thousandths: u64,
    /// Seconds since the Epoch.
    at: u64,
}

impl Penalty {
    /// Restores stored points.
    pub(crate) fn from_parts(thousandths: u64, at: u64) -> Self {
        Self { thousandths: thousandths.min(u64::from(POINTS_MAX) * UNIT), at }
    }

    /// Returns the values to store.
    pub(crate) fn parts(&self) -> (u64, u64) {
        (self.thousandths, self.at)
    }

    /// Returns the remaining thousandths at `now`. They fall linearly between two halvings.
    fn left(&self, now: u64) -> u64 {
        let passed = now.saturating_sub(self.at);
        let halved = self.thousandths.checked_shr(u32::try_from(passed / HALF_LIFE_S).unwrap_or(u32::MAX)).unwrap_or(0);
        halved - halved * (passed % HALF_LIFE_S) / (2 * HALF_LIFE_S)
    }

    /// Returns the points at `now`, rounded down.
    pub fn points(&self, now: u64) -> u32 {
        u32::try_from(self.left(now) / UNIT).unwrap_or(POINTS_MAX)
    }

    /// Returns whether the peer is banned at `now`.
    pub fn is_banned(&self, now: u64) -> bool {
        self.points(now) >= BANNED_FROM
    }

    /// Returns whether no points are left.
    pub(crate) fn is_spent(&self, now: u64) -> bool {
        self.points(now) == 0
    }

    /// Adds an offence. Returns whether the peer is banned because of it.
    pub fn add(&mut self, offence: Offence, now: u64) -> bool {
        let before = self.is_banned(now);
        let mut thousandths = self.left(now) + offence.cost();
        let bans = !before && thousandths >= u64::from(BANNED_FROM) * UNIT;
        if bans {
            thousandths += u64::from(BANNED_FROM) * UNIT;
        }
        // Always store the new time. If the clock was set back, points would otherwise not fall until the old time is reached.
        *self = Self { thousandths: thousandths.min(u64::from(POINTS_MAX) * UNIT), at: now };
        bans
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(offences: usize, offence: Offence) -> Penalty {
        let mut penalty = Penalty::default();
        for _ in 0..offences {
            penalty.add(offence, 1000);
        }
        penalty
    }

    #[test]
    fn two_invalid_frames_lead_to_a_ban_of_ten_minutes() {
        assert!(!after(1, Offence::Rejected).is_banned(1000));
        let banned = after(2, Offence::Rejected);
        assert!(banned.is_banned(1000) && banned.is_banned(1000 + HALF_LIFE_S));
        assert!(!banned.is_banned(1000 + HALF_LIFE_S + 60));
        assert!(after(1, Offence::Rejected).add(Offence::Rejected, 1000 + 180));
    }

    #[test]
    fn a_ban_has_a_maximum_length() {
        let worst = after(10_000, Offence::Rejected);
        assert!(worst.is_banned(1000 + BAN_S_MAX - 1));
        assert!(!worst.is_banned(1000 + BAN_S_MAX + 30));
        assert!(worst.is_spent(1000 + 20 * HALF_LIFE_S) && worst.is_spent(u64::MAX));
    }

    #[test]
    fn a_short_burst_does_not_lead_to_a_ban_and_a_flood_does() {
        let mut burst = after(500, Offence::OverRate);
        assert!(!burst.is_banned(1000));
        assert!(!burst.add(Offence::OverRate, 1000 + HALF_LIFE_S));
        assert!(burst.points(1000 + HALF_LIFE_S) <= 13);
        assert!(after(2000, Offence::OverRate).is_banned(1000));
    }

    #[test]
    fn points_only_fall_without_new_offences() {
        let penalty = after(40, Offence::Rejected);
        let points: Vec<u32> = (0..5000).map(|s| penalty.points(1000 + s)).collect();
        assert!(points.windows(2).all(|two| two[0] >= two[1]));
        assert_eq!(penalty.points(0), penalty.points(1000), "a clock that was set back");
    }
}
