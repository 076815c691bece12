//! An in-memory cache for recently computed values. Each key is a digest of all inputs that the value depends on.
//!
//! The cache helps because a release's source comparison and its rebuild need the same values, and so do packages that share a repository.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::Digest;

/// A size-limited cache for values of one type.
///
/// Entries are not evicted one by one. An insertion clears the whole cache if it would exceed the size limit, or if the oldest entry has
/// reached the maximum age.
pub struct Recent<T> {
    bytes_max: usize,
    age_max: Duration,
    kept: Mutex<Kept<T>>,
}

struct Kept<T> {
    answers: BTreeMap<Digest, T>,
    used_bytes: usize,
    /// When the oldest entry was inserted.
    since: Option<Instant>,
}

impl<T> Kept<T> {
    const NOTHING: Self = Self { answers: BTreeMap::new(), used_bytes: 0, since: None };
}

impl<T: Clone> Recent<T> {
    /// Creates an empty cache that holds up to `bytes_max` bytes and has no maximum age.
    pub const fn new(bytes_max: usize) -> Self {
        Self::brief(bytes_max, Duration::MAX)
    }

    /// Creates an empty cache that is also cleared by the first insertion after its oldest entry has reached `age_max`.
    ///
    /// Use this for values that are cheap to compute again. The cache then reaches its size limit only during a burst of work.
    pub const fn brief(bytes_max: usize, age_max: Duration) -> Self {
        Self { bytes_max, age_max, kept: Mutex::new(Kept::NOTHING) }
    }

    /// Returns a clone of the value that is cached under the key `question`, if there is one.
    pub fn get(&self, question: Digest) -> Option<T> {
        self.kept().answers.get(&question).cloned()
    }

    /// Caches `answer` under the key `question`. `size_bytes` is the heap memory that the value uses.
    ///
    /// A value that is larger than the whole cache is not stored.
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
