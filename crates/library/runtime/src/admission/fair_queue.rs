//! A round-robin queue over lock names, so that many requests for one name do not delay other names.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

/// An empty queue shrinks its allocations, but keeps room for this many lock names.
const MIN_CAPACITY: usize = 256;

/// A round-robin queue. `heads` has one item per name. When that item is popped, the name's next item is
/// appended.
pub(super) struct FairQueue<T> {
    heads: VecDeque<(u64, T)>,
    /// The remaining items of each name that has an item in `heads`.
    tails: HashMap<u64, VecDeque<T>>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { heads: VecDeque::new(), tails: HashMap::new() }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.heads.is_empty()
    }

    /// Appends an item. `name` is the hash of the lock's name.
    pub(super) fn push(&mut self, name: u64, item: T) {
        match self.tails.entry(name) {
            Entry::Occupied(tails) => tails.into_mut().push_back(item),
            Entry::Vacant(tails) => {
                tails.insert(VecDeque::new());
                self.heads.push_back((name, item));
            }
        }
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let (name, item) = self.heads.pop_front()?;
        match self.tails.get_mut(&name).and_then(VecDeque::pop_front) {
            Some(next) => self.heads.push_back((name, next)),
            None => drop(self.tails.remove(&name)),
        }
        if self.heads.is_empty() {
            self.heads.shrink_to(MIN_CAPACITY);
            self.tails.shrink_to(MIN_CAPACITY);
        }
        Some(item)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_is_round_robin_across_names_and_fifo_per_name() {
        let mut queue = FairQueue::default();
        for (name, item) in [(1, "a1"), (1, "a2"), (1, "a3"), (2, "b1"), (3, "c1"), (2, "b2")] {
            queue.push(name, item);
        }
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, ["a1", "b1", "c1", "a2", "b2", "a3"]);
    }
}
