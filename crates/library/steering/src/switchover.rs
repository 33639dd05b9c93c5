//! Begins a switchover: checks that the chosen candidate is able to lead, and notifies the others.

pub(crate) mod outcome;
pub(crate) mod queue;
pub(crate) mod refusal;
pub(crate) mod standing;
mod target;
pub(crate) mod work_wait;

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, Leader};

use self::refusal::SwitchoverError;
use self::work_wait::WorkOutcome;
use crate::history::format_gap;
use crate::notes::store::NoteStore;
use crate::operator_requests::store::RequestStore;
use crate::operator_requests::{OperatorRequests, Switchover, TOMBSTONE_TTL};
use crate::roster::stops::SlowStop;
use crate::roster::store::RosterStore;
use crate::roster::{CandidateStatus, Roster};

/// How long a switchover request lasts: the longest `timing.drainTimeout` plus the longest TTL. The next
/// leader withdraws it.
pub(crate) const REQUEST_TTL: Duration = Duration::from_mins(70);
const _: () = assert!(
    REQUEST_TTL.as_secs() <= TOMBSTONE_TTL.as_secs(),
    "or a voter that was away could bring one back"
);
/// How long the first read waits for the voters beyond a quorum.
const LATE_VOTER_GRACE: Duration = Duration::from_millis(200);

/// The request for a switchover.
#[derive(Clone, Debug)]
pub struct SwitchoverRequest {
    /// The name of the candidate that is to lead next.
    pub to: String,
    /// Who requests the switchover.
    pub by: String,
    /// Whether to only report what would happen.
    pub is_dry_run: bool,
}

/// The current leader and the target of a validated switchover.
#[derive(Clone, Debug)]
pub struct SwitchoverPlan {
    /// Who leads now.
    pub from: Leader,
    /// Who is to lead next.
    pub to: CandidateStatus,
    /// Set if the leader was asked to stop its work long ago.
    pub slow_stop: Option<SlowStop>,
}

impl SwitchoverPlan {
    /// Describes the planned switchover, for the output of a dry run.
    #[must_use]
    pub fn message(&self) -> String {
        let Self { from, to, slow_stop } = self;
        let identity = from.identity.as_deref().unwrap_or("unknown");
        let delay = slow_stop.as_ref().map_or_default(|stop| format!("; but {stop}"));
        format!(
            "{} is able to lead, and would take over from {identity}, term {}{delay}",
            to.identity, from.term
        )
    }
}

/// The leaders and the work state that were observed after a switchover.
struct Succession<'a> {
    /// The name of the election.
    election: &'a str,
    /// The first leader after the one that handed over.
    next: &'a Leader,
    /// Who leads now; `None` only if it is certain that nobody does.
    present: Option<&'a Leader>,
    /// The leaderships of the election.
    history: &'a [HistoryEntry],
    /// The outcome of the chosen candidate's work, if that candidate took over.
    work: WorkOutcome,
}

/// How a switchover ended.
pub struct SwitchoverOutcome {
    /// Whether the chosen candidate leads, and its work is ready.
    pub is_done: bool,
    /// The outcome as a sentence for operators.
    pub message: String,
    /// For how many milliseconds nobody led, if that is known.
    pub nobody_led_ms: Option<f64>,
    /// Who leads now.
    pub leader: Option<Leader>,
    /// The outcome of the chosen candidate's work, if that candidate took over.
    pub work: WorkOutcome,
}

impl Succession<'_> {
    /// How many terms a switchover follows at most. Each may turn out to be a
    /// [failed attempt](Self::was_failed_attempt).
    const MAX_TERMS: usize = 4;

    /// Whether `next` vanished without leading, so that the outcome depends on a later term. At the voters
    /// the grants of an attempt look like a lease, but only a leader writes to the history.
    fn was_failed_attempt(&self) -> bool {
        let term = self.next.term;
        let is_gone =
            self.work == WorkOutcome::Ended || self.present.is_none_or(|leader| leader.term != term);
        is_gone && !self.history.iter().any(|one| one.election == self.election && one.term == term)
    }

    /// Compares the observed succession with `plan`.
    fn outcome(&self, plan: &SwitchoverPlan) -> SwitchoverOutcome {
        let SwitchoverPlan { from, to, .. } = plan;
        let name = |leader: &Leader| leader.identity.clone().unwrap_or_else(|| "unknown".to_owned());
        let nobody_led_ms = leaderless_time_before(self.history, self.election, self.next.term);
        let gap = nobody_led_ms.map_or_else(String::new, |ms| format!("; nobody led for {}", format_gap(ms)));
        let leads = |leader: &Leader| format!("{} leads term {}", name(leader), leader.term);
        let took_over = format!("{}, after {} with term {}{gap}", leads(self.next), name(from), from.term);

        let is_switchover_target = |leader: &Leader| leader.identity.as_ref() == Some(&to.identity);
        let brief = self.history.iter().find(|one| {
            one.election == self.election
                && one.identity == to.identity
                && one.term > from.term
                && one.ended.is_some()
        });
        let is_current = |leader: &&Leader| self.work != WorkOutcome::Ended || leader.term != self.next.term;
        let present = self.present.filter(is_current);

        let (is_done, message) = if present.is_some_and(is_switchover_target)
            && self.work != WorkOutcome::Ended
        {
            (self.work == WorkOutcome::Ready, self.work.append_work_problem(&took_over))
        } else if is_switchover_target(self.next) || brief.is_some() {
            let why = brief.and_then(|one| one.ended.as_ref());
            let why = why.map_or_else(String::new, |why| format!(" ({why})"));
            let now = present.map_or_else(|| "nobody leads now".to_owned(), leads);
            (false, format!("{} took over, but its leadership has ended already{why}: {now}", to.identity))
        } else {
            (false, format!("{} did not take over in time: {took_over}", to.identity))
        };

        SwitchoverOutcome { is_done, message, nobody_led_ms, leader: self.present.cloned(), work: self.work }
    }
}

/// Checks that the candidate is able to lead. Unless it is a dry run, tells the leader to hand over, and the
/// others to let that candidate go first. `leader`: who leads now. `read_leader` is awaited after the check,
/// which can take seconds.
///
/// # Errors
///
/// If the switchover is not possible. The request was then never written, or has been withdrawn.
pub async fn begin(
    note_store: &NoteStore,
    election: &str,
    ttl: Duration,
    leader: Option<Leader>,
    read_leader: impl Future<Output = Option<Leader>>,
    request: &SwitchoverRequest,
) -> Result<SwitchoverPlan, SwitchoverError> {
    let roster_store = &RosterStore::for_leader(note_store, leader.as_ref()).await;
    let (plan, requests) = prepare(roster_store, election, ttl, leader, read_leader, request).await?;
    publish(roster_store, election, plan, &requests, request).await
}

/// Checks that the candidate is able to lead, and reads the operator requests. Writes none.
pub(crate) async fn prepare(
    roster_store: &RosterStore,
    election: &str,
    ttl: Duration,
    leader: Option<Leader>,
    read_leader: impl Future<Output = Option<Leader>>,
    request: &SwitchoverRequest,
) -> Result<(SwitchoverPlan, OperatorRequests), SwitchoverError> {
    let mut requests = OperatorRequests::default();
    let mut roster = Roster::default();

    let mut reading = roster_store.announce(None, None);
    reading.quorum().await;
    // Wait briefly for the remaining voters, because a voter of the quorum may have lost its data. A silent
    // voter must not cost a full timeout.
    let _ = tokio::time::timeout(LATE_VOTER_GRACE, reading.all()).await;
    let read = reading.notes();
    if !roster_store.notes.is_quorum(&read.requests) {
        return Err(SwitchoverError::NoQuorum);
    }

    let now = clock::now().at;
    requests.learn(now, read.requests.notes());
    roster.learn(now, read.candidates(0));
    if let Some((pause, _)) = requests.pause(election, now) {
        return Err(SwitchoverError::Paused(pause.sentence()));
    }
    if !requests.has_room_for_switchover(now) {
        return Err(SwitchoverError::TooMany);
    }

    let candidates: Vec<_> = roster.present(now).collect();
    let from = leader.ok_or(SwitchoverError::NoLeader)?;
    target::check_names(&candidates, &from, &request.to)?;
    let matching = target::probe_candidates(roster_store, roster.clone(), &request.to, ttl).await;
    let to = matching.choose(&from, &request.to)?;
    target::check_can_take(&to, election)?;

    // A leader hands over only if the request names its term. A new leader must pass the same check as the
    // first: a lock, for instance, would neither hand over nor withdraw the request.
    let is_new_rival = |now: &Leader| {
        now.term > from.term
            && now.identity.as_ref() != Some(&to.identity)
            && target::check_names(&candidates, now, &request.to).is_ok()
    };
    let from = read_leader.await.filter(is_new_rival).unwrap_or(from);
    let slow_stop = SlowStop::published(roster.present(now), election, from.term);
    Ok((SwitchoverPlan { from, to, slow_stop }, requests))
}

/// Writes the request to the voters, unless it is a dry run.
pub(crate) async fn publish(
    roster_store: &RosterStore,
    election: &str,
    plan: SwitchoverPlan,
    requests: &OperatorRequests,
    switchover_request: &SwitchoverRequest,
) -> Result<SwitchoverPlan, SwitchoverError> {
    if !switchover_request.is_dry_run {
        let SwitchoverPlan { from, to, .. } = &plan;
        let identity = to.identity.clone();
        let to = to.id.clone();
        let by = switchover_request.by.clone();
        let switchover = Switchover { to, identity, term: from.term, by, cause: None };
        let request = requests.switchover_note(clock::now(), election, &switchover, REQUEST_TTL);
        let unwritten = RequestStore(&roster_store.notes).publish(&request).await;
        if !roster_store.notes.is_written(&unwritten) {
            RequestStore(&roster_store.notes).publish(&OperatorRequests::undo_note(&request)).await;
            let why = unwritten.first().map(|(name, error)| format!("{name}: {error}"));
            return Err(SwitchoverError::Withdrawn(why.unwrap_or_default()));
        }
    }
    Ok(plan)
}

/// How long nobody had led before this term, as `quorate history` shows it. `history` may be in any order.
pub(crate) fn leaderless_time_before(history: &[HistoryEntry], election: &str, term: Term) -> Option<f64> {
    let mut own: Vec<HistoryEntry> = history.iter().filter(|one| one.election == election).cloned().collect();
    own.sort_by_key(|one| one.term);
    crate::history::reconcile_gaps(&mut own);
    own.iter().find(|one| one.term == term)?.nobody_led_ms
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn candidate(identity: &str, unable: Option<&str>) -> CandidateStatus {
        let identity = identity.to_owned();
        CandidateStatus {
            id: identity.clone(),
            identity,
            unable: unable.map(str::to_owned),
            ..CandidateStatus::default()
        }
    }

    pub(super) fn leader(identity: &str) -> Leader {
        let identity = Some(identity.to_owned());
        quorate_runtime::HolderInfo { identity, ..Default::default() }.leading(7)
    }

    #[test]
    fn switchover_fails_if_target_leads_only_briefly() {
        let plan = SwitchoverPlan { from: leader("a"), to: candidate("b", None), slow_stop: None };
        let of_term = |identity, term| {
            let mut one = leader(identity);
            one.term = term;
            one
        };
        let b = of_term("b", 8);
        let c = of_term("c", 9);

        let tenure = |identity: &str, term, ended, gap| HistoryEntry {
            election: "orders".to_owned(),
            identity: identity.to_owned(),
            term,
            ended,
            nobody_led_ms: gap,
            ..HistoryEntry::default()
        };
        let history = [tenure("b", 8, Some("failed".to_owned()), Some(2.5)), tenure("c", 9, None, None)];

        let shown = |next, present, history| {
            let outcome = Succession { election: "orders", next, present, history, work: WorkOutcome::Ready }
                .outcome(&plan);
            (outcome.is_done, outcome.message)
        };

        let stays = [tenure("b", 8, None, Some(2.5))];
        let leads = "b leads term 8, after a with term 7; nobody led for 2.5 ms";
        assert_eq!(shown(&b, Some(&b), &stays), (true, leads.to_owned()));

        let brief = "b took over, but its leadership has ended already (failed): c leads term 9";
        assert_eq!(shown(&b, Some(&c), &history), (false, brief.to_owned()));
        assert_eq!(shown(&c, Some(&c), &history), (false, brief.to_owned()));
        assert!(shown(&b, None, &[]).1.ends_with("already: nobody leads now"));
        assert!(shown(&c, Some(&c), &history[1..]).1.starts_with("b did not take over in time: c leads"));
    }
}
