//! The debug log of one candidate: its inputs, each response of a voter, the core's decisions, and each wait.
//!
//! Changes are logged at `debug`. Renewals and polls with an unchanged outcome are logged at `trace`. While
//! `debug` is disabled, nothing is formatted or stored.
//!
//! Each line has a span `candidate` with the election and the term as its parent. The span is never entered,
//! so lines of other levels do not show it. Voters appear by name only: a URL may contain a password.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::{
    Cooldown, Decision, Event, LeaseKey, Observation, Refusal, Standing, Term, VoterIndex, VoterResponse,
    WaitEstimate, WaitReason, whole_ms,
};
use tracing::field::display;
use tracing::{Span, debug, trace};

use super::reporter::{Reporter, milliseconds};
use crate::admission::{Admission, Load};
use crate::report::candidate_span;
use crate::report::metrics_sink::OperationKind;
use crate::voters::send::{CompletedRequest, SentRequest};

/// Logs at `debug` if the first argument is true, else at `trace`.
macro_rules! debug_if {
    ($is_change:expr, $($line:tt)+) => {
        if $is_change { debug!($($line)+) } else { trace!($($line)+) }
    };
}

/// The debug log of one candidate. Allocates nothing until the first line is logged.
#[derive(Default)]
pub(crate) struct DebugLog(Option<Box<LastLogged>>);

/// The most recently logged values, used to distinguish changes from repetitions.
#[derive(Default)]
struct LastLogged {
    /// The highest term that a voter has shown.
    term: Option<Term>,
    /// The last logged outcome for each voter and operation.
    outcomes: BTreeMap<(VoterIndex, &'static str), String>,
    wait_reason: Option<WaitReason>,
    timed_wait: Option<&'static str>,
}

impl DebugLog {
    /// Logs an event that the core is about to handle. Voter responses are left to [`Self::response`].
    pub(crate) fn event(&mut self, event: &Event, reporter: &Reporter) {
        if matches!(event, Event::Wake | Event::Response { .. }) {
            return;
        }

        self.log(reporter, |_, span| match *event {
            Event::Wake | Event::Response { .. } => {}
            Event::ReleaseNotification { voter, .. } => {
                debug!(parent: span, voter = reporter.voters.name(voter), "release notification received");
            }
            Event::Resign { cooldown: Cooldown::Indefinite } => {
                debug!(parent: span, "asked to stop campaigning");
            }
            Event::Resign { cooldown: Cooldown::For(cooldown) } => {
                debug!(parent: span, cooldown_ms = whole_ms(cooldown), "asked to hand over");
            }
            Event::Campaign => debug!(parent: span, "asked to campaign"),
            Event::Defer { by: Duration::MAX } => {
                debug!(parent: span, "asked to defer to others without a limit");
            }
            Event::Defer { by: Duration::ZERO } => debug!(parent: span, "asked to stop deferring to others"),
            Event::Defer { by } => debug!(parent: span, by_ms = whole_ms(by), "asked to defer to others"),
            Event::Queued => debug!(parent: span, "entering the queue for the lock"),
            Event::Turn { has_waited } => {
                debug!(parent: span, has_waited, "no longer waiting in the queue for the lock");
            }
            Event::WorkStopped => debug!(parent: span, "the work has stopped"),
            Event::PredecessorDied { .. } => debug!(parent: span, "asked to release a dead process's lease"),
            Event::Verify { .. } => trace!(parent: span, "asked to verify the leadership"),
        });
    }

    /// Logs a decision of the core. Consecutive decisions to wait for the same reason are logged once.
    pub(crate) fn decision(&mut self, decision: Decision, reporter: &Reporter) {
        self.log(reporter, |last_logged, span| {
            if let Decision::Wait(reason) = decision {
                if last_logged.wait_reason.replace(reason) == Some(reason) {
                    return;
                }
            } else {
                last_logged.wait_reason = None;
                last_logged.timed_wait = None;
            }
            let names = reporter.handle.candidate_info().voters.names();
            debug!(parent: span, "{}", decision.message(names));
        });
    }

    /// Logs why and how long the candidate has to wait. Logs nothing while the holder keeps renewing its
    /// lease, because that wait has no known end.
    pub(crate) fn wait(&mut self, wait_estimate: &WaitEstimate, reporter: &Reporter) {
        self.log(reporter, |last_logged, span| {
            let message = match wait_estimate {
                WaitEstimate { is_held: false, .. } => {
                    Some("waiting for voters to become old enough to vote")
                }
                WaitEstimate { blocked_voter: None, .. } => {
                    Some("waiting for the lock or reservation of another client to expire")
                }
                WaitEstimate { is_overdue: true, .. } => {
                    Some("waiting for a lease to expire: its holder has stopped renewing")
                }
                WaitEstimate { .. } => None,
            };
            if std::mem::replace(&mut last_logged.timed_wait, message) != message
                && let Some(message) = message
            {
                let renewed_ago_ms = wait_estimate.renewed_ago.map(whole_ms);
                debug!(parent: span, renewed_ago_ms, wait_ms = whole_ms(wait_estimate.wait), "{message}");
            }
        });
    }

    /// Logs that the candidate starts waiting for an admission permit. A leader logs at `trace`, because only
    /// its polls are delayed.
    pub(crate) fn permit_wait(&mut self, admission: &Admission, is_leading: bool, reporter: &Reporter) {
        self.log(reporter, |_, span| {
            let Load { queued, window, .. } = admission.load();
            debug_if!(!is_leading, parent: span, queued, window,
                "waiting for admission: too many candidates of this process have open requests");
        });
    }

    pub(crate) fn admitted(&mut self, waited: Duration, is_leading: bool, reporter: &Reporter) {
        self.log(reporter, |_, span| {
            debug_if!(!is_leading, parent: span, waited_ms = milliseconds(waited), "admitted");
        });
    }

    pub(crate) fn request(&mut self, sent: &SentRequest, reporter: &Reporter) {
        self.log(reporter, |_, span| {
            trace!(parent: span, voter = reporter.voters.name(sent.voter), operation = sent.operation.word(),
                "sending request");
        });
    }

    /// Logs the outcome of a request. Grants, releases and the confirms of an attempt always use `debug`.
    /// Other requests use `trace` unless their outcome has changed.
    pub(crate) fn response(&mut self, completed: &CompletedRequest, is_electing: bool, reporter: &Reporter) {
        let CompletedRequest { sent, reply } = completed;
        self.log(reporter, |last_logged, span| {
            let voter = reporter.voters.name(sent.voter);
            let operation = sent.operation.word();
            let took_ms = milliseconds(reply.received.leader_elapsed(sent.at));
            let outcome = match &reply.error {
                Some(error) => error.kind.word().to_owned(),
                None if reply.is_withheld_grant => {
                    "granted, but that does not count: the voter's address has moved".to_owned()
                }
                None => outcome(&reply.response),
            };
            let has_changed = last_logged.outcomes.insert((sent.voter, operation), outcome.clone()).as_ref()
                != Some(&outcome);
            let is_change = match sent.operation {
                OperationKind::Grant | OperationKind::Release => true,
                OperationKind::Confirm => has_changed || is_electing,
                OperationKind::Observe | OperationKind::Join => has_changed,
            };
            last_logged.term = last_logged.term.max(term_of(&reply.response));
            let error = reply.error.as_ref().map(display);
            let message = if error.is_some() { "request failed" } else { "request ended" };
            debug_if!(is_change, parent: span, voter, operation, outcome, took_ms, error, "{message}");
        });
    }

    /// Calls `write` if the debug log is enabled.
    fn log(&mut self, reporter: &Reporter, write: impl FnOnce(&mut LastLogged, &Span)) {
        if !reporter.is_debug_enabled() {
            return;
        }
        let last_logged = self.0.get_or_insert_default();
        let term = reporter.handle.claim().map(|claim| claim.term).or(last_logged.term);
        reporter.log_to_caller(|| write(last_logged, &candidate_span(reporter.election(), term)));
    }
}

fn term_of(response: &VoterResponse) -> Option<Term> {
    match *response {
        VoterResponse::Observed(Observation { term, .. })
        | VoterResponse::Granted { term, .. }
        | VoterResponse::Confirmed { term } => Some(term).filter(|&term| term > 0),
        _ => None,
    }
}

/// Describes a response without times and versions, so that the text changes only if the voter's state
/// changes.
fn outcome(response: &VoterResponse) -> String {
    let text = match *response {
        VoterResponse::Observed(ref observation) => return describe_observation(observation),
        VoterResponse::Granted { term, .. } => return format!("granted term {term}"),
        VoterResponse::Confirmed { term } => return format!("confirmed term {term}"),
        VoterResponse::Refused(Refusal::Joining) => "refused: it may not vote yet",
        VoterResponse::Refused(Refusal::Released) => "refused: this ballot was released already",
        VoterResponse::Refused(Refusal::Changed) => "refused: its data has changed since the last poll",
        VoterResponse::Refused(Refusal::Foreign) => "refused: another client has the lease key",
        VoterResponse::Refused(Refusal::Held) => "refused: the holder's lease has not expired",
        VoterResponse::Unchanged(_) => "unchanged",
        VoterResponse::Lost => "this candidate does not hold it",
        VoterResponse::Released => "released",
        VoterResponse::Joined => "joined",
        VoterResponse::Amnesia => "it lost its data",
        VoterResponse::Mismatch { .. } => "its data belongs to another configuration",
        VoterResponse::LaterList(_) => "it has a later list of voters",
        VoterResponse::Replica => "it is a replica",
        VoterResponse::Silent => "not sent: too many requests wait for this voter",
    };
    text.to_owned()
}

fn describe_observation(Observation { standing, memory, seen, key, term, .. }: &Observation) -> String {
    match (standing, key) {
        (Standing::Joining, _) if !memory.has_floor => "joining: it is new or lost its data".to_owned(),
        (Standing::Joining, _) => "joining: too young to vote".to_owned(),
        (Standing::Member, LeaseKey::Foreign { .. }) => "another client has the lease key".to_owned(),
        (Standing::Member, _) if seen.released || seen.holder.is_none() => "free".to_owned(),
        (Standing::Member, LeaseKey::Holders { .. }) => format!("held with term {term}"),
        (Standing::Member, LeaseKey::Free) => format!("lease of term {term} expired without a release"),
    }
}
