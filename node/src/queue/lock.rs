//! A job's file whose lock ends when it is dropped.

use std::fs::File;

/// Closing is not enough: a child that another thread is starting shares the lock until it runs its program.
#[derive(Debug)]
pub(super) struct Unlocking(pub(super) File);

impl Drop for Unlocking {
    fn drop(&mut self) {
        // If this fails, the lock ends with the last copy of the file.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let path = tempfile::NamedTempFile::new().unwrap();
        let (held, other) = (Unlocking(File::open(&path).unwrap()), File::open(&path).unwrap());
        held.0.try_lock().unwrap();
        let _of_child = held.0.try_clone().unwrap();
        assert!(other.try_lock().is_err());
        drop(held);
        other.try_lock().unwrap();
    }
}
