//! What the locks of one process share: the queues of waiters, and the names that were used last.

pub(crate) mod held_names;
pub(crate) mod queues;
