//! Records the responses of the candidates' `/leaderz`, and compares them with what the protocol promises.
//!
//! A candidate computes a response at some instant between the sending of the request and its receipt. So a
//! leadership *certainly* lasted from the receipt of its first response to the sending of its last request.
//! Only such spans are compared, so that a reported violation is real, however busy the machine is.

use std::time::Duration;

use quorate_proto::Term;

use super::cluster::CANDIDATE_NAMES;
use super::http_client::LeaderzResponse;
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
    first_request_sent: Duration,
    /// When the first response with a valid lease arrived. The leadership had begun by then.
    pub(super) begun: Duration,
    /// The latest time at which this leadership certainly still lasted: when the last request that found a
    /// valid lease was sent.
    last_valid_at: Duration,
    /// When the last request with the response "I lead" (200) was sent, and when the response was received.
    pub(super) last_leader_response: (Duration, Duration),
    /// A lower bound on the end of the lease: the maximum of send time plus reported validity over all
    /// samples.
    pub(super) until: Duration,
    /// How many responses said "I lead".
    pub(super) leader_responses: u64,
}

/// One process of a candidate.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProcessLifetime {
    pub(super) candidate: usize,
    pub(super) from: Duration,
    pub(super) to: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct LeadershipLog {
    pub(super) observed_terms: Vec<ObservedTerm>,
    pub(super) process_lifetimes: Vec<ProcessLifetime>,
    pub(super) responses: [u64; CANDIDATE_NAMES.len()],
    latest: [Option<Sample>; CANDIDATE_NAMES.len()],
}

impl LeadershipLog {
    /// Begins the log of a new process of a candidate.
    pub(super) fn open(&mut self, candidate: usize, now: Duration) {
        self.process_lifetimes.push(ProcessLifetime { candidate, from: now, to: now });
    }

    /// Records that the candidate's process no longer responds.
    pub(super) fn close(&mut self, candidate: usize) {
        self.latest[candidate] = None;
    }

    pub(super) fn record(&mut self, candidate: usize, sample: Sample) {
        let Sample { sent, received, response } = sample;
        self.responses[candidate] += 1;
        self.latest[candidate] = Some(sample);
        if let Some(lifetime) =
            self.process_lifetimes.iter_mut().rev().find(|lifetime| lifetime.candidate == candidate)
        {
            lifetime.to = received;
        }

        // The term is the candidate's own only if the validity is above zero. Otherwise the term belongs to
        // another leader.
        if response.validity.is_zero() {
            return;
        }
        let Some(term) = response.term else { return };

        let is_same_term =
            |leadership: &&mut ObservedTerm| leadership.candidate == candidate && leadership.term == term;
        let known = self.observed_terms.iter_mut().find(is_same_term);
        let until = sent + response.validity;
        let (leader_responses, last_leader_response) =
            if response.code == 200 { (1, (sent, received)) } else { (0, (Duration::ZERO, Duration::ZERO)) };

        if let Some(leadership) = known {
            leadership.last_valid_at = sent;
            leadership.leader_responses += leader_responses;
            leadership.last_leader_response = leadership.last_leader_response.max(last_leader_response);
            leadership.until = leadership.until.max(until);
        } else {
            self.observed_terms.push(ObservedTerm {
                candidate,
                term,
                first_request_sent: sent,
                begun: received,
                last_valid_at: sent,
                last_leader_response,
                until,
                leader_responses,
            });
        }
    }

    /// The leadership of the candidate whose latest response said "I lead".
    pub(super) fn leader(&self) -> Option<ObservedTerm> {
        let is_leading = |leadership: &&ObservedTerm| {
            let latest = self.latest[leadership.candidate].map(|sample| sample.response);
            latest.is_some_and(|response| response.code == 200 && response.term == Some(leadership.term))
        };
        self.observed_terms.iter().find(is_leading).copied()
    }

    /// Returns what is now known about the leadership `leadership`, and whether its candidate's latest
    /// response still reported that term as its own.
    pub(super) fn refresh_term(&self, leadership: ObservedTerm) -> (ObservedTerm, bool) {
        let is_same_term =
            |known: &&ObservedTerm| known.candidate == leadership.candidate && known.term == leadership.term;
        let known = self.observed_terms.iter().find(is_same_term).copied().unwrap_or(leadership);
        let latest = self.latest[leadership.candidate].map(|sample| sample.response);
        let still_reports = |response: LeaderzResponse| {
            response.validity > Duration::ZERO && response.term == Some(leadership.term)
        };
        (known, latest.is_some_and(still_reports))
    }

    /// The first violation of two promises: at most one leader at any instant, and terms that grow.
    pub(super) fn violation(&self) -> Option<String> {
        let mut observed_terms: Vec<&ObservedTerm> = self.observed_terms.iter().collect();
        observed_terms.sort_by_key(|leadership| leadership.begun);
        let pairs = observed_terms
            .iter()
            .enumerate()
            .flat_map(|(n, first)| observed_terms[n + 1..].iter().map(move |b| (first, b)));
        for (first, second) in pairs {
            let a = CANDIDATE_NAMES[first.candidate];
            let b = CANDIDATE_NAMES[second.candidate];
            let term = first.term;
            let later = second.term;
            let is_in_order = first.begun <= second.first_request_sent;
            let is_span = second.begun <= second.last_valid_at;
            if second.begun < first.last_valid_at && (is_in_order || is_span) {
                return Some(format!("two leaders at one instant: {a} (term {term}) and {b} (term {later})"));
            }
            if is_in_order && later <= term {
                return Some(format!("terms must grow: {a} led term {term}, and then {b} term {later}"));
            }
        }
        None
    }

    pub(super) fn total_responses(&self) -> u64 {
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
    fn overlapping_leaders_are_detected() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 10, 5, 200);
        lead(&mut leaderships, 1, 20, 6, 200);
        assert_eq!(leaderships.violation(), None);
        lead(&mut leaderships, 0, 30, 5, 503);
        assert!(leaderships.violation().unwrap().contains("two leaders"));
    }

    #[test]
    fn leader_responses_that_need_not_overlap_are_not_reported_as_violation() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 0, 5, 200);
        lead(&mut leaderships, 0, 20, 5, 200);
        lead(&mut leaderships, 1, 19, 6, 200);
        assert_eq!(leaderships.violation(), None);
    }

    #[test]
    fn non_increasing_term_is_detected() {
        let mut leaderships = LeadershipLog::default();
        lead(&mut leaderships, 0, 10, 5, 200);
        lead(&mut leaderships, 1, 20, 5, 200);
        assert!(leaderships.violation().unwrap().contains("terms must grow"));
    }

    #[test]
    fn stopping_leader_is_not_leader_but_still_reports_term() {
        let mut leaderships = LeadershipLog::default();
        assert!(leaderships.leader().is_none());
        lead(&mut leaderships, 2, 10, 5, 200);
        let leadership = leaderships.leader().unwrap();
        assert_eq!((leadership.candidate, leadership.until.as_millis()), (2, 1_010));
        lead(&mut leaderships, 2, 20, 5, 503);
        assert!(leaderships.leader().is_none());
        let (leadership, still_reports) = leaderships.refresh_term(leadership);
        assert!(still_reports);
        assert_eq!(
            (
                leadership.leader_responses,
                leadership.last_leader_response.0.as_millis(),
                leadership.until.as_millis()
            ),
            (1, 10, 1_020)
        );
    }
}
