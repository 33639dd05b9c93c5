//! Limits the number of open requests, in total and per lock name.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_host::random::KeyedHasher;

/// When the last open request ends, the map of counts shrinks, but keeps room for this many lock names.
const KEPT_NAMES: usize = 256;

/// Limits open requests, in total and per name. A place is one unit of the limit. Clones share the counts.
#[derive(Clone)]
pub struct Places(Arc<Shared>);

struct Shared {
    max: usize,
    max_per_name: usize,
    hasher: KeyedHasher,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    all: usize,
    /// The number of places taken for each name, keyed by the name's hash.
    of_name: HashMap<u64, usize>,
}

/// A reservation in [`Places`], which is freed when dropped.
pub struct Place {
    places: Places,
    name: u64,
    count: usize,
}

/// The limit that a request would exceed, with the limit's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Full {
    /// The total limit across all names.
    All(usize),
    /// The limit for a single name.
    Name(usize),
}

impl Places {
    /// Creates a limit of `max` places in total, and `max_per_name` places per name.
    #[must_use]
    pub fn new(max: usize, max_per_name: usize) -> Self {
        Self(Arc::new(Shared { max, max_per_name, hasher: KeyedHasher::default(), counts: Mutex::default() }))
    }

    /// Reserves `count` places for `name`. `count` is capped at the limit per name.
    ///
    /// # Errors
    ///
    /// If the reservation would exceed the total limit or the limit per name.
    pub fn take(&self, name: &str, count: usize) -> Result<Place, Full> {
        let Shared { max, max_per_name, .. } = *self.0;
        let name = self.0.hasher.hash_one(name);
        let count = count.min(max_per_name);
        let mut counts = self.counts();
        let of_name = counts.of_name.get(&name).copied().unwrap_or_default() + count;
        if counts.all + count > max || of_name > max_per_name {
            return Err(if counts.all + count > max { Full::All(max) } else { Full::Name(max_per_name) });
        }
        counts.all += count;
        counts.of_name.insert(name, of_name);
        Ok(Place { places: self.clone(), name, count })
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut counts = self.places.counts();
        counts.all -= self.count;
        let left = counts.of_name.remove(&self.name).unwrap_or(self.count) - self.count;
        if left > 0 {
            counts.of_name.insert(self.name, left);
        } else if counts.all == 0 {
            counts.of_name.shrink_to(KEPT_NAMES);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_name_leaves_places_to_others_and_each_place_comes_back() {
        let places = Places::new(4, 3);
        let taken = [places.take("a", 2), places.take("a", 1)];
        assert_eq!(places.take("a", 1).err(), Some(Full::Name(3)));
        let other = places.take("b", 1);
        assert!(other.is_ok());
        assert_eq!(places.take("c", 1).err(), Some(Full::All(4)));
        drop(taken);
        assert!(places.take("a", 64).is_ok(), "a request for more than its name may have takes all of that");
    }
}
