//! What a leader publishes about work that does not stop. Every kind of candidate does, with or without a command.

use std::cmp::Reverse;
use std::fmt;
use std::time::Duration;

use quorate_proto::{Moment, Term};
use quorate_runtime::ElectionView;
use serde::{Deserialize, Serialize};

use super::CandidateStatus;
use crate::notes::digest::Digest;

/// How many slow stops a candidate's status lists. The status has 1,000 bytes in all, and an entry takes about 36.
const MAX_LISTED_STOPS: usize = 8;

/// A leader's work was asked to stop at least [`SlowStop::THRESHOLD`] ago, and the lease is kept for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowStop {
    pub(crate) leader: String,
    /// A lower bound, because a leader publishes its status only every few seconds.
    pub(crate) seconds: u64,
    /// Whether the leader supervises a command, which it can kill.
    pub(crate) has_command: bool,
    /// In how many of the leader's elections the work does not stop, if its status cannot list them all.
    pub(crate) total: Option<usize>,
}

/// The slow stops of one candidate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StopsNote {
    /// Election, term and seconds since the work was asked to stop, the longest stop first.
    listed: Vec<(Digest, Term, u64)>,
    total: usize,
}

impl SlowStop {
    /// How long a stop may take before operators are told: the default `timing.drainTimeout`.
    pub const THRESHOLD: Duration = Duration::from_secs(30);

    /// The slow stop of this process's own work.
    pub(crate) fn own(view: &ElectionView, now: Moment) -> Option<Self> {
        let lasted = view.stopping_for(now).filter(|lasted| *lasted >= Self::THRESHOLD)?;
        Some(Self {
            leader: view.info.identity.clone(),
            seconds: lasted.as_secs(),
            has_command: view.work_state(now).is_some(),
            total: None,
        })
    }

    /// The slow stop that one of the `candidates` has published for this term.
    pub(crate) fn published<'a>(
        mut candidates: impl Iterator<Item = &'a CandidateStatus>,
        election: &str,
        term: Term,
    ) -> Option<Self> {
        candidates.find_map(|candidate| {
            let StopsNote { listed, total } = candidate.stops.as_deref()?;
            let election = Digest::of(election);
            let (.., seconds) = listed.iter().find(|(name, led, _)| *name == election && *led == term)?;
            Some(Self {
                leader: candidate.identity.clone(),
                seconds: *seconds,
                has_command: candidate.work.is_some(),
                total: (*total > listed.len()).then_some(*total),
            })
        })
    }

    /// Who was asked to stop, and when. Has no full stop.
    pub(crate) fn fact(&self) -> String {
        let Self { leader, seconds, .. } = self;
        let total =
            self.total.map_or_default(|total| format!("; its work does not stop in {total} elections"));
        format!(
            "{leader} was asked to stop its work at least {seconds} s ago, and keeps the lease until the work has stopped{total}"
        )
    }

    /// What an operator can do. Has no final full stop.
    pub(crate) fn advice(&self) -> &'static str {
        if self.has_command {
            "The command is killed when timing.drainTimeout is over. To hand over sooner, kill the command"
        } else {
            "If the work hangs, kill its process with SIGKILL, and the lease is free within one TTL. In Rust and \
             Python, heartbeat_timeout ends such a leadership by itself"
        }
    }
}

impl fmt::Display for SlowStop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.fact(), self.advice())
    }
}

impl StopsNote {
    /// `stops` has the election, the term and the duration of each stop. `None` unless one of them is slow.
    pub(crate) fn new<'a>(stops: impl Iterator<Item = (&'a str, Term, Duration)>) -> Option<Self> {
        let mut slow: Vec<_> = stops.filter(|(.., lasted)| *lasted >= SlowStop::THRESHOLD).collect();
        slow.sort_by_key(|(.., lasted)| Reverse(*lasted));
        let listed = slow.iter().take(MAX_LISTED_STOPS);
        let listed = listed.map(|(election, term, lasted)| (Digest::of(election), *term, lasted.as_secs()));
        (!slow.is_empty()).then(|| Self { listed: listed.collect(), total: slow.len() })
    }

    pub(crate) fn total(&self) -> usize {
        self.total
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn status_lists_the_longest_slow_stops_and_counts_the_others() {
        let names: Vec<_> = (0..40).map(|number| format!("shard-{number}")).collect();
        let stops =
            || names.iter().zip(0..).map(|(name, number)| (name.as_str(), 7, Duration::from_secs(number)));
        assert_eq!(StopsNote::new(stops().take(30)), None);

        let stops = StopsNote::new(stops()).map(Box::new);
        let status = CandidateStatus { identity: "a".to_owned(), stops, ..CandidateStatus::default() };
        let read = CandidateStatus::read(&status.note(Duration::ZERO)).unwrap();
        let find = |election, term| SlowStop::published([&read].into_iter(), election, term);
        let fact = find("shard-39", 7).unwrap().fact();
        assert!(fact.contains("at least 39 s ago") && fact.ends_with("in 10 elections"), "{fact}");
        assert_eq!([find("shard-39", 8), find("shard-30", 7)], [None, None]);
    }
}
