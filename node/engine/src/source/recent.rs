//! Keeps recent answers in memory, under the digest of everything that they depend on.
//!
//! The account of a release and its rebuild ask the same questions, and so do the packages of one repository.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_proto::Digest;

/// Answers of one kind. When they would exceed their limit, all are forgotten.
pub(crate) struct Recent<T> {
    bytes_max: usize,
    kept: Mutex<(BTreeMap<Digest, T>, usize)>,
}

impl<T: Clone> Recent<T> {
    pub(crate) const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, kept: Mutex::new((BTreeMap::new(), 0)) }
    }

    pub(crate) fn get(&self, question: Digest) -> Option<T> {
        self.kept().0.get(&question).cloned()
    }

    /// Keeps an answer that points to `size_bytes` of memory.
    pub(crate) fn keep(&self, question: Digest, answer: T, size_bytes: usize) {
        let size_bytes = size_bytes + size_of::<(Digest, T)>();
        let (answers, used_bytes) = &mut *self.kept();
        if *used_bytes + size_bytes > self.bytes_max {
            (*answers, *used_bytes) = Default::default();
        }
        if size_bytes <= self.bytes_max && answers.insert(question, answer).is_none() {
            *used_bytes += size_bytes;
        }
    }

    fn kept(&self) -> MutexGuard<'_, (BTreeMap<Digest, T>, usize)> {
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
}
