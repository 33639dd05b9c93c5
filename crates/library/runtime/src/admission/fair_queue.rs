//! A round-robin queue over lock names, so that many requests for one name do not delay other names.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

/// An empty queue shrinks its allocations, but keeps room for this many lock names.
const KEPT_NAMES: usize = 256;

/// A round-robin queue. `line` has one item per name. When that item is popped, the name's next item joins
/// the end of the line.
pub(super) struct FairQueue<T> {
    line: VecDeque<(u64, T)>,
    /// The remaining items of each name that has an item in `line`.
    further: HashMap<u64, VecDeque<T>>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { line: VecDeque::new(), further: HashMap::new() }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.line.is_empty()
    }

    /// Appends an item. `name` is the hash of the lock's name.
    pub(super) fn push(&mut self, name: u64, item: T) {
        match self.further.entry(name) {
            Entry::Occupied(further) => further.into_mut().push_back(item),
            Entry::Vacant(further) => {
                further.insert(VecDeque::new());
                self.line.push_back((name, item));
            }
        }
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let (name, item) = self.line.pop_front()?;
        match self.further.get_mut(&name).and_then(VecDeque::pop_front) {
            Some(next) => self.line.push_back((name, next)),
            None => drop(self.further.remove(&name)),
        }
        if self.line.is_empty() {
            self.line.shrink_to(KEPT_NAMES);
            self.further.shrink_to(KEPT_NAMES);
        }
        Some(item)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_take_turns_and_the_items_of_one_keep_their_order() {
        let mut queue = FairQueue::default();
        for (name, item) in [(1, "a1"), (1, "a2"), (1, "a3"), (2, "b1"), (3, "c1"), (2, "b2")] {
            queue.push(name, item);
        }
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, ["a1", "b1", "c1", "a2", "b2", "a3"]);
    }
}
