//! Limits the number of open requests, in total and per lock name.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;

use quorate_host::random::KeyedHasher;
use quorate_host::sync::Mutex;

/// When the last open request ends, the map of counts shrinks, but keeps room for this many lock names.
const MIN_CAPACITY: usize = 256;

/// Limits open requests, in total and per name. Clones share the counts.
#[derive(Clone)]
pub struct RequestLimiter(Arc<Shared>);

struct Shared {
    max: usize,
    max_per_name: usize,
    hasher: KeyedHasher,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    all: usize,
    /// The number of open requests for each name, keyed by the name's hash.
    per_name: HashMap<u64, usize>,
}

/// A reservation in [`RequestLimiter`], which is freed when dropped.
pub struct RequestReservation {
    request_limiter: RequestLimiter,
    name: u64,
    count: usize,
}

/// The limit that a request would exceed, with the limit's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitExceeded {
    /// The total limit across all names.
    All(usize),
    /// The limit for a single name.
    Name(usize),
}

impl RequestLimiter {
    /// Creates a limit of `max` open requests in total, and `max_per_name` per name.
    #[must_use]
    pub fn new(max: usize, max_per_name: usize) -> Self {
        Self(Arc::new(Shared { max, max_per_name, hasher: KeyedHasher::default(), counts: Mutex::default() }))
    }

    /// Reserves `count` places for `name`. `count` is capped at the limit per name.
    ///
    /// # Errors
    ///
    /// If the reservation would exceed the total limit or the limit per name.
    pub fn take(&self, name: &str, count: usize) -> Result<RequestReservation, LimitExceeded> {
        let Shared { max, max_per_name, .. } = *self.0;
        let name = self.0.hasher.hash_one(name);
        let count = count.min(max_per_name);
        let mut counts = self.0.counts.lock();
        let per_name = counts.per_name.get(&name).copied().unwrap_or_default() + count;
        if counts.all + count > max || per_name > max_per_name {
            return Err(if counts.all + count > max {
                LimitExceeded::All(max)
            } else {
                LimitExceeded::Name(max_per_name)
            });
        }
        counts.all += count;
        counts.per_name.insert(name, per_name);
        Ok(RequestReservation { request_limiter: self.clone(), name, count })
    }
}

impl Drop for RequestReservation {
    fn drop(&mut self) {
        let mut counts = self.request_limiter.0.counts.lock();
        counts.all -= self.count;
        let left = counts.per_name.remove(&self.name).unwrap_or(self.count) - self.count;
        if left > 0 {
            counts.per_name.insert(self.name, left);
        } else if counts.all == 0 {
            counts.per_name.shrink_to(MIN_CAPACITY);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limiter_enforces_both_limits_and_frees_on_drop() {
        let request_limiter = RequestLimiter::new(4, 3);
        let taken = [request_limiter.take("a", 2), request_limiter.take("a", 1)];
        assert_eq!(request_limiter.take("a", 1).err(), Some(LimitExceeded::Name(3)));
        let other = request_limiter.take("b", 1);
        assert!(other.is_ok());
        assert_eq!(request_limiter.take("c", 1).err(), Some(LimitExceeded::All(4)));
        drop(taken);
        assert!(
            request_limiter.take("a", 64).is_ok(),
            "a request for more than its name may have takes all of that"
        );
    }
}
