//! A mutex that ignores poisoning.
//!
//! A panic in one election must not make every other user of a shared value panic, too. Unlike the mutex of
//! `parking_lot`, this one has no table for the whole process, which a forked child could inherit locked.

use std::sync::{self, MutexGuard, PoisonError};

/// A [`sync::Mutex`] that can still be locked after a holder has panicked.
#[derive(Debug, Default)]
pub struct Mutex<T>(sync::Mutex<T>);

impl<T> Mutex<T> {
    /// An unlocked mutex.
    pub const fn new(value: T) -> Self {
        Self(sync::Mutex::new(value))
    }

    /// Blocks the thread until it holds the mutex.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives up if another thread holds the mutex, or has panicked while it held it.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::Mutex;

    #[test]
    fn value_survives_panic_of_holder() {
        let mutex = Mutex::new(1);
        let holder = || {
            let _guard = mutex.lock();
            std::panic::resume_unwind(Box::new(()))
        };
        assert!(std::panic::catch_unwind(holder).is_err());
        assert_eq!(*mutex.lock(), 1);
    }
}
