//! Records the responses of the candidates' `/leaderz`, and compares them with what the protocol promises.
//!
//! A candidate computes a response at some instant between the sending of the request and its receipt. So a
//! leadership *certainly* lasted from the receipt of its first response to the sending of its last request.
//! Only such spans are compared, so that a reported violation is real, however busy the machine is.

use std::time::Duration;

use quorate_proto::Term;

use super::ask::LeaderzResponse;
use super::cluster::NAMES;
use super::times::SAMPLE_INTERVAL;

/// One response of one candidate; instants on `CLOCK_MONOTONIC`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) sent: Duration,
    pub(super) received: Duration,
    pub(super) response: LeaderzResponse,
}

/// One leadership, as far as it was seen.
#[derive(Clone, Copy, Debug)]
pub(super) struct ObservedTerm {
    pub(super) candidate: usize,
    pub(super) term: Term,
    /// The send time of the first request whose response showed a valid lease.
    asked: Duration,
    /// When the first response with a valid lease arrived. The leadership had begun by then.
    pub(super) begun: Duration,
    /// The latest time at which this leadership certainly still lasted: when the last request that found a valid
    /// lease was sent.
    claimed: Duration,
    /// When the last request with the response "I lead" (200) was sent, and when the response was received.
    pub(super) last_yes: (Duration, Duration),
    /// A lower bound on the end of the lease: the maximum of send time plus reported validity over all
    /// samples.
    pub(super) until: Duration,
    /// How many responses said "I lead".
    pub(super) yes: u64,
}

/// One process of a candidate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Incarnation {
    pub(super) candidate: usize,
    pub(super) from: Duration,
    pub(super) to: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct LeadershipLog {
    pub(super) reigns: Vec<ObservedTerm>,
    pub(super) incarnations: Vec<Incarnation>,
    pub(super) responses: [u64; NAMES.len()],
    latest: [Option<Sample>; NAMES.len()],
}

impl LeadershipLog {
    /// Begins the log of a new process of a candidate.
    pub(super) fn open(&mut self, candidate: usize, now: Duration) {
        self.incarnations.push(Incarnation { candidate, from: now, to: now });
    }

    /// Records that the candidate's process no longer responds.
    pub(super) fn close(&mut self, candidate: usize) {
        self.latest[candidate] = None;
    }

    pub(super) fn record(&mut self, candidate: usize, sample: Sample) {
        let Sample { sent, received, response } = sample;
        self.responses[candidate] += 1;
        self.latest[candidate] = Some(sample);
        if let Some(incarnation) =
            self.incarnations.iter_mut().rev().find(|incarnation| incarnation.candidate == candidate)
        {
            incarnation.to = received;
        }
        // The term is the candidate's own only if the validity is above zero. Otherwise the term belongs to
        // another leader.
        if response.validity.is_zero() {
            return;
        }
        let Some(term) = response.term else { return };
        let is_it = |reign: &&mut ObservedTerm| reign.candidate == candidate && reign.term == term;
        let known = self.reigns.iter_mut().find(is_it);
        let until = sent + response.validity;
        let (yes, last_yes) =
            if response.code == 200 { (1, (sent, received)) } else { (0, (Duration::ZERO, Duration::ZERO)) };
        if let Some(reign) = known {
            reign.claimed = sent;
            reign.yes += yes;
            reign.last_yes = reign.last_yes.max(last_yes);
            reign.until = reign.until.max(until);
        } else {
            self.reigns.push(ObservedTerm {
                candidate,
                term,
                asked: sent,
                begun: received,
                claimed: sent,
                last_yes,
                until,
                yes,
            });
        }
    }

    /// The leadership of the candidate whose latest response said "I lead".
    pub(super) fn leader(&self) -> Option<ObservedTerm> {
        let is_leading = |reign: &&ObservedTerm| {
            let latest = self.latest[reign.candidate].map(|sample| sample.response);
            latest.is_some_and(|response| response.code == 200 && response.term == Some(reign.term))
        };
        self.reigns.iter().find(is_leading).copied()
    }

    /// Returns what is now known about the leadership `reign`, and whether its candidate's latest response still
    /// claimed that term.
    pub(super) fn again(&self, reign: ObservedTerm) -> (ObservedTerm, bool) {
        let is_it = |known: &&ObservedTerm| known.candidate == reign.candidate && known.term == reign.term;
        let known = self.reigns.iter().find(is_it).copied().unwrap_or(reign);
        let latest = self.latest[reign.candidate].map(|sample| sample.response);
        let still_claims = |response: LeaderzResponse| {
            response.validity > Duration::ZERO && response.term == Some(reign.term)
        };
        (known, latest.is_some_and(still_claims))
    }

    /// The first violation of two promises: at most one leader at any instant, and terms that grow.
    pub(super) fn violation(&self) -> Option<String> {
        let mut reigns: Vec<&ObservedTerm> = self.reigns.iter().collect();
        reigns.sort_by_key(|reign| reign.begun);
        let pairs =
            reigns.iter().enumerate().flat_map(|(n, first)| reigns[n + 1..].iter().map(move |b| (first, b)));
        for (first, second) in pairs {
            let a = NAMES[first.candidate];
            let b = NAMES[second.candidate];
            let term = first.term;
            let later = second.term;
            let is_in_order = first.begun <= second.asked;
            let is_span = second.begun <= second.claimed;
            if second.begun < first.claimed && (is_in_order || is_span) {
                return Some(format!("two leaders at one instant: {a} (term {term}) and {b} (term {later})"));
            }
            if is_in_order && later <= term {
                return Some(format!("terms must grow: {a} led term {term}, and then {b} term {later}"));
            }
        }
        None
    }

    pub(super) fn total(&self) -> u64 {
        self.responses.iter().sum()
    }
}

const _: () =
    assert!(SAMPLE_INTERVAL.as_millis() < 10, "a handover of 10 ms must not pass between two samples");

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    fn lead(leaderships: &mut LeadershipLog, candidate: usize, at_ms: u64, term: Term, code: u16) {
        let sent = Duration::from_millis(at_ms);
        let response = LeaderzResponse { code, term: Some(term), validity: Duration::from_secs(1) };
        leaderships.record(candidate, Sample { sent, received: sent + Duration::from_millis(2), response });
    }

    #[test]
    fn two_who_claim_at_one_instant_are_found() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 10, 5, 200);
        lead(&mut leaderships, 1, 20, 6, 200);
        assert_eq!(leaderships.violation(), None);
        lead(&mut leaderships, 0, 30, 5, 503);
        assert!(leaderships.violation().unwrap().contains("two leaders"));
    }

    #[test]
    fn answers_that_may_have_been_given_one_after_the_other_are_not_a_violation() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 0, 5, 200);
        lead(&mut leaderships, 0, 20, 5, 200);
        lead(&mut leaderships, 1, 19, 6, 200);
        assert_eq!(leaderships.violation(), None);
    }

    #[test]
    fn a_term_that_does_not_grow_is_found() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 10, 5, 200);
        lead(&mut leaderships, 1, 20, 5, 200);
        assert!(leaderships.violation().unwrap().contains("terms must grow"));
    }

    #[test]
    fn the_leader_is_who_said_so_last_and_one_that_gives_up_still_claims() {
        let mut leaderships = LeadershipLog::default();
        assert!(leaderships.leader().is_none());
        lead(&mut leaderships, 2, 10, 5, 200);
        let reign = leaderships.leader().unwrap();
        assert_eq!((reign.candidate, reign.until.as_millis()), (2, 1_010));
        lead(&mut leaderships, 2, 20, 5, 503);
        assert!(leaderships.leader().is_none());
        let (reign, still_claims) = leaderships.again(reign);
        assert!(still_claims);
        assert_eq!((reign.yes, reign.last_yes.0.as_millis(), reign.until.as_millis()), (1, 10, 1_020));
    }
}
