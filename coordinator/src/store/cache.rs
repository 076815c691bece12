//! A bounded cache in two generations. When the young one is full it becomes the old one, and the old one is dropped.
//!
//! This needs no list in order of use, and holds at most twice the capacity.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Keeps the values that were used lately. Values should be cheap to clone.
#[derive(Debug)]
pub struct Bounded<K, V> {
    capacity: usize,
    /// The age at which the young generation counts as full.
    age_max: Duration,
    generations: Mutex<Generations<K, V>>,
}

#[derive(Debug)]
struct Generations<K, V> {
    young: HashMap<K, V>,
    old: HashMap<K, V>,
    /// When the young generation began.
    began: Instant,
    /// Counts removals. A value that was read before a removal may be out of date after it.
    epoch: u64,
}

impl<K: Eq + Hash + Clone, V: Clone> Bounded<K, V> {
    /// Makes a cache for at least `capacity` and at most twice as many values.
    pub fn new(capacity: usize) -> Self {
        Self::brief(capacity, Duration::MAX)
    }

    /// Makes a cache that also drops values when they have not been used for `age_max` or longer. Only a burst fills it.
    pub fn brief(capacity: usize, age_max: Duration) -> Self {
        Self { capacity: capacity.max(1), age_max, generations: Mutex::new(Generations::empty(0)) }
    }

    /// Returns the value, if the cache has it.
    pub fn get(&self, key: &K) -> Option<V> {
        let mut held = self.lock();
        if let Some(value) = held.young.get(key) {
            return Some(value.clone());
        }
        let value = held.old.get(key)?.clone();
        self.put_into(&mut held, key.clone(), value.clone());
        Some(value)
    }

    /// Caches a value.
    pub fn put(&self, key: K, value: V) {
        self.put_into(&mut self.lock(), key, value);
    }

    /// Returns the number to give to [`Self::put_since`]. Call it before the value is read from its source.
    pub fn epoch(&self) -> u64 {
        self.lock().epoch
    }

    /// Caches a value, unless something was removed since `epoch`. The value may be out of date then.
    pub fn put_since(&self, epoch: u64, key: K, value: V) {
        let mut held = self.lock();
        if held.epoch == epoch {
            self.put_into(&mut held, key, value);
        }
    }

    /// Removes values that are out of date.
    pub fn remove<'k>(&self, keys: impl IntoIterator<Item = &'k K>)
    where
        K: 'k,
    {
        let mut held = self.lock();
        held.epoch += 1;
        for key in keys {
            held.young.remove(key);
            held.old.remove(key);
        }
    }

    /// Removes all values.
    pub fn clear(&self) {
        let mut held = self.lock();
        *held = Generations::empty(held.epoch + 1);
    }

    fn put_into(&self, held: &mut Generations<K, V>, key: K, value: V) {
        if held.young.len() >= self.capacity || held.began.elapsed() >= self.age_max {
            held.old = std::mem::take(&mut held.young);
            held.began = Instant::now();
        }
        held.young.insert(key, value);
    }

    fn lock(&self) -> MutexGuard<'_, Generations<K, V>> {
        // A poisoned lock is safe to use: no code here panics in the middle of a change.
        self.generations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K, V> Generations<K, V> {
    fn empty(epoch: u64) -> Self {
        Self { young: HashMap::new(), old: HashMap::new(), began: Instant::now(), epoch }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_holds_at_most_twice_its_capacity_and_keeps_used_values() {
        let cache = Bounded::new(8);
        for n in 0..100_u32 {
            cache.put(n, n);
            assert_eq!(cache.get(&0), Some(0));
        }
        assert!((0..100).filter(|n| cache.get(n).is_some()).count() <= 17);
        assert_eq!(cache.get(&1), None);
    }

    #[test]
    fn a_brief_cache_drops_old_values_before_it_is_full() {
        for (age_max, oldest) in [(Duration::ZERO, None), (Duration::MAX, Some(0))] {
            let cache = Bounded::brief(8, age_max);
            (0..3_u32).for_each(|n| cache.put(n, n));
            assert_eq!([cache.get(&2), cache.get(&0)], [Some(2), oldest]);
        }
    }

    #[test]
    fn a_value_that_was_read_before_a_removal_is_not_cached_after_it() {
        let cache = Bounded::new(8);
        let epoch = cache.epoch();
        cache.remove([&1]);
        cache.put_since(epoch, 1, "stale");
        assert_eq!(cache.get(&1), None);
        cache.put_since(cache.epoch(), 1, "fresh");
        assert_eq!(cache.get(&1), Some("fresh"));
    }
}
