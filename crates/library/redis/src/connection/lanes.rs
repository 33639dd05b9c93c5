//! Groups the requests to one voter into *lanes* by their timeouts, so that the limits of one lane do not
//! affect another.
//!
//! Timeouts of one lane are less than a factor of two apart. All requests of an election are in the same
//! lane, except at a slow voter.

use std::time::Duration;

/// The number of timeout classes (lanes). There is one for each power of two of milliseconds, up to the
/// longest possible timeout of 150 s (a quarter of the longest TTL).
const LANES: usize = 18;

/// A class of requests whose timeouts differ by less than a factor of two. Each lane has its own queue and
/// connection attempt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Lane(usize);

impl Lane {
    /// The class of requests to which a request with this timeout belongs.
    #[must_use]
    pub fn of(timeout: Duration) -> Self {
        Self((timeout.as_millis().max(1).ilog2() as usize).min(LANES - 1))
    }
}

/// One value for each class of request timeouts.
#[derive(Default)]
pub(crate) struct PerLane<T>([T; LANES]);

impl<T> PerLane<T> {
    pub(crate) fn get(&self, lane: Lane) -> &T {
        &self.0[lane.0]
    }

    pub(crate) fn get_mut(&mut self, lane: Lane) -> &mut T {
        &mut self.0[lane.0]
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut()
    }
}
