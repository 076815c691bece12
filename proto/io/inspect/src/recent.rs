//! Keeps recent answers in memory, under the digest of everything that they depend on.
//!
//! The account of a release and its rebuild ask the same questions, and so do the packages of one repository.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::Digest;

/// Answers of one kind. When they would exceed their limit, or the first is too old, all are forgotten.
pub struct Recent<T> {
    bytes_max: usize,
    age_max: Duration,
    kept: Mutex<Kept<T>>,
}

struct Kept<T> {
    answers: BTreeMap<Digest, T>,
    used_bytes: usize,
    /// When the first answer was kept.
    since: Option<Instant>,
}

impl<T> Kept<T> {
    const NOTHING: Self = Self { answers: BTreeMap::new(), used_bytes: 0, since: None };
}

impl<T: Clone> Recent<T> {
    pub const fn new(bytes_max: usize) -> Self {
        Self::brief(bytes_max, Duration::MAX)
    }

    /// For answers that are cheap to get again. Only a burst of work takes them to their limit.
    pub const fn brief(bytes_max: usize, age_max: Duration) -> Self {
        Self { bytes_max, age_max, kept: Mutex::new(Kept::NOTHING) }
    }

    pub fn get(&self, question: Digest) -> Option<T> {
        self.kept().answers.get(&question).cloned()
    }

    /// Keeps an answer that points to `size_bytes` of memory.
    pub fn keep(&self, question: Digest, answer: T, size_bytes: usize) {
        let size_bytes = size_bytes + size_of::<(Digest, T)>();
        let kept = &mut *self.kept();
        if kept.used_bytes + size_bytes > self.bytes_max || kept.since.is_some_and(|since| since.elapsed() >= self.age_max) {
            *kept = Kept::NOTHING;
        }
        if size_bytes <= self.bytes_max && kept.answers.insert(question, answer).is_none() {
            kept.used_bytes += size_bytes;
            kept.since.get_or_insert_with(Instant::now);
        }
    }

    fn kept(&self) -> MutexGuard<'_, Kept<T>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_never_exceed_their_limit() {
        let (recent, [a, b, c, huge]) = (Recent::new(1000), [b"a", b"b", b"c", b"d"].map(|question| Digest::of(question)));
        recent.keep(a, 1, 400);
        recent.keep(b, 2, 400);
        assert_eq!([a, b].map(|question| recent.get(question)), [Some(1), Some(2)]);
        recent.keep(c, 3, 400);
        assert_eq!([a, b, c].map(|question| recent.get(question)), [None, None, Some(3)]);
        recent.keep(huge, 4, 1000);
        assert_eq!(recent.get(huge), None);
    }

    #[test]
    fn old_answers_are_forgotten_before_the_limit_is_reached() {
        let (recent, [a, b]) = (Recent::brief(1000, Duration::ZERO), [b"a", b"b"].map(|question| Digest::of(question)));
        recent.keep(a, 1, 0);
        recent.keep(b, 2, 0);
        assert_eq!([a, b].map(|question| recent.get(question)), [None, Some(2)]);
    }
}
