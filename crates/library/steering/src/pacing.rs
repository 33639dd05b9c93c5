//! How often the scheduler works for a candidacy. Work that grows with the number of elections is done less often as
//! their number grows, so that it takes about the same share of a core, and of a voter.

use std::time::Duration;

use quorate_runtime::admission::Load;

/// The notes are read once per ttl, and at least this often. Candidates are notified of operator requests, so this is
/// for those that missed the notification.
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// How many intervals a note about a candidate lasts: two updates may be missed.
pub(crate) const NOTE_TTL_INTERVALS: u32 = 3;
/// How many voter timeouts a new candidate waits for the notes before it asks for the lease. So a pause outlasts the
/// restart of all candidates.
const FIRST_READ_TIMEOUTS: u32 = 4;
/// How many voter timeouts it may take to read the notes if voters are silent: for the present read and the next.
const SLOW_READ_TIMEOUTS: u32 = 3;
/// How long it may take to write the last notes of a process.
pub(crate) const LAST_NOTES_TIMEOUT: Duration = Duration::from_millis(200);
/// An operator request is written to all voters at once. A notified candidate waits this long for the other voters.
/// Events and new elections come in bursts, too.
pub(crate) const DEBOUNCE: Duration = Duration::from_millis(10);
/// Interval of checks that need no voter: whether a candidate is able to lead, and what has expired.
pub(crate) const TICK: Duration = Duration::from_millis(500);
/// A check looks at each election of a set for about a microsecond, which is 2 % of this.
const CHECK_GAP_PER_ELECTION: Duration = Duration::from_micros(50);
/// Reads that are not regular are kept to 5000 a second, a tenth of what a voter can answer.
const READ_GAP_PER_CANDIDACY: Duration = Duration::from_micros(200);
/// How many candidacies for which nothing is about to change are checked at one tick.
const IDLE_CHECKS_PER_TICK: usize = 2500;
/// Regular reads fall on so many instants per interval, so that candidacies that began at different times share requests.
const INSTANTS_PER_INTERVAL: u32 = 10;

/// When the notes of a candidacy have to be read again, counted from the end of the last read.
#[derive(Clone, Copy)]
pub(crate) enum NextRead {
    /// It has something to tell the others.
    News(Duration),
    /// It waits for the voters or for other candidates; but no longer than until its regular read.
    Waiting {
        after: Duration,
        regular: Duration,
    },
    Regular(Duration),
}

impl NextRead {
    /// The instant, if the last read ended at `last` and the scheduler has so many candidacies.
    pub(crate) fn instant(self, last: Duration, candidacies: usize) -> Duration {
        match self {
            Self::News(after) => last + after,
            Self::Waiting { after, regular } => last + after.max(read_gap(candidacies).min(regular)),
            Self::Regular(interval) => {
                let latest = last + interval;
                let surplus = latest.as_nanos() % (interval / INSTANTS_PER_INTERVAL).as_nanos().max(1);
                latest.saturating_sub(Duration::from_nanos(u64::try_from(surplus).unwrap_or_default()))
            }
        }
    }
}

/// The interval between two reads of the notes.
pub(crate) fn interval(ttl: Duration) -> Duration {
    ttl.min(MAX_INTERVAL)
}

/// After this time every running candidate has read the notes, even if it gets no notifications.
pub(crate) fn all_have_read_after(ttl: Duration, voter_timeout: Duration) -> Duration {
    interval(ttl) + voter_timeout * SLOW_READ_TIMEOUTS
}

/// How long a new candidate waits for the notes, from its first request on.
pub(crate) fn first_read_limit(voter_timeout: Duration) -> Duration {
    voter_timeout * FIRST_READ_TIMEOUTS
}

/// The shortest time between two checks of a candidacy with so many elections.
pub(crate) fn check_gap(elections: usize) -> Duration {
    times(CHECK_GAP_PER_ELECTION, elections)
}

/// The shortest time between two decisions about a set that no operator waits for. Late renewals need the time more.
pub(crate) fn decision_gap(load: Load) -> Duration {
    load.renewal_delay.unwrap_or_default() * 3
}

/// The shortest time between two reads for each of so many candidacies.
pub(crate) fn read_gap(candidacies: usize) -> Duration {
    times(READ_GAP_PER_CANDIDACY, candidacies)
}

/// At every how many ticks an idle candidacy is checked.
pub(crate) fn ticks_per_idle_check(candidacies: usize) -> u64 {
    candidacies.div_ceil(IDLE_CHECKS_PER_TICK).max(1) as u64
}

fn times(duration: Duration, count: usize) -> Duration {
    duration.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn regular_reads_of_candidacies_that_began_at_different_times_meet_and_are_never_late() {
        let interval = Duration::from_secs(10);
        let begun = (0..10_000).map(Duration::from_millis);
        let next = |last| NextRead::Regular(interval).instant(last, 10_000);
        assert!(
            begun.clone().all(|last| next(last) <= last + interval && next(last) > last + interval * 9 / 10)
        );
        assert_eq!(begun.map(next).collect::<BTreeSet<_>>().len(), 10);
    }
}
