//! The threshold of a policy: a number, or more than half of its members.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, Unexpected, Visitor};

use super::file::PolicyFile;

/// The key `threshold`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Threshold {
    Fixed(usize),
    Majority,
}

impl PolicyFile {
    /// How many members must agree. A group is one member.
    pub(super) fn needed(&self) -> usize {
        let all = self.operator.len() + self.rebuilder.len() + self.group.len();
        self.threshold.among(all.saturating_sub(self.group.iter().map(|group| group.members.len()).sum()))
    }
}

impl Threshold {
    /// How many of so many members must agree.
    pub(super) fn among(self, members: usize) -> usize {
        match self {
            Self::Fixed(number) => number,
            Self::Majority => members / 2 + 1,
        }
    }
}

impl<'de> Deserialize<'de> for Threshold {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Written)
    }
}

struct Written;

impl Visitor<'_> for Written {
    type Value = Threshold;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number of members, or \"majority\"")
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Threshold, E> {
        usize::try_from(number).map(Threshold::Fixed).map_err(|_| E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Threshold, E> {
        if text == "majority" { Ok(Threshold::Majority) } else { Err(E::invalid_value(Unexpected::Str(text), &self)) }
    }
}
