//! True time, as a duration since the start of the run on this thread. It moves in whole milliseconds.

use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;

use fastrand::Rng;
use tokio::time::Instant;

/// The default, which programs use unless the run has another TTL.
pub const TTL: Duration = Duration::from_secs(10);
/// The end of what has not ended.
pub const NEVER: Duration = Duration::from_hours(1000);
/// What a correct wall clock shows at the start.
pub(crate) const UNIX_TIME_AT_START: Duration = Duration::from_hours(500_000);

/// A period of true time.
pub type Span = Range<Duration>;

thread_local! {
    static START: Cell<Option<Instant>> = const { Cell::new(None) };
}

pub(crate) fn start() {
    START.set(Some(Instant::now()));
}

/// The true time.
#[must_use]
pub fn now() -> Duration {
    START.get().unwrap().elapsed()
}

pub(crate) fn instant(time: Duration) -> Instant {
    START.get().unwrap() + time
}

pub(crate) fn overlap(one: &Span, other: &Span) -> bool {
    one.start.max(other.start) < one.end.min(other.end)
}

pub(crate) fn length(span: &Span) -> Duration {
    span.end.saturating_sub(span.start)
}

/// The instants of a span that are so far apart.
pub(crate) fn steps(span: Span, apart: Duration) -> impl Iterator<Item = Duration> {
    std::iter::successors(Some(span.start), move |&at| Some(at + apart)).take_while(move |&at| at < span.end)
}

/// A duration in this range of milliseconds. Each order of magnitude is equally likely.
pub(crate) fn random_duration_ms(rng: &mut Rng, range: Range<u64>) -> Duration {
    let low = 1 << rng.u32(range.start.ilog2()..=(range.end - 1).ilog2());
    Duration::from_millis(rng.u64(range.start.max(low)..range.end.min(2 * low)))
}
