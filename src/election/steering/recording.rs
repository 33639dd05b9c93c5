//! Records the leaderships of this candidate, and reads those of others.

use std::time::Duration;

use tokio::sync::broadcast::error::TryRecvError;
use tokio_util::sync::CancellationToken;

use super::LAST_NOTES;
use super::history::{Tenure, concluded, gathered, has_end, merged};
use super::note_store::NoteStore;
use crate::clock;
use crate::core::Moment;
use crate::election::events::{ElectionEvent, ElectionEventKind, rfc3339};
use crate::election::leadership::ElectionHandle;
use crate::voter::{MOST_NOTES, Note};

/// How long to wait after a change before writing: the voters are busy with an election.
const WRITE_DELAY: Duration = Duration::from_millis(300);
/// The same for candidates that only read: the leaders have written by then.
const READ_DELAY: Duration = Duration::from_secs(1);
/// How many times a candidate reads after a change while leaders have yet to write: one on a busy host is late, and one
/// that has crashed, or is of an earlier version, never writes.
const MOST_REREADS: u32 = 20;
/// Interval of attempts to write while fewer than a quorum of voters respond.
const RETRY: Duration = Duration::from_secs(5);
/// How often a leader checks whether the voters still have the history. A voter that has lost its data gets it again.
const REVIEW: Duration = Duration::from_mins(1);
/// The same for every candidate in a pause, when voters may be restarted one soon after the other.
const REVIEW_IN_PAUSE: Duration = Duration::from_secs(15);

/// The latest leaderships of a key prefix, oldest first; at most a hundred. `None` if no quorum of voters responds.
pub async fn read(note_store: &NoteStore) -> Option<Vec<Tenure>> {
    let responses = note_store.history(&[]).await;
    (responses.len() >= note_store.quorum()).then(|| merged(responses.iter().map(|(_, notes)| notes)))
}

/// The same, once a leader that has just ended has had the time to write down why.
pub async fn read_settled(note_store: &NoteStore) -> Option<Vec<Tenure>> {
    let history = read(note_store).await?;
    let wall_us = clock::now().wall_us;
    if !history.iter().any(|tenure| tenure.is_unsettled(wall_us)) {
        return Some(history);
    }
    tokio::time::sleep(READ_DELAY).await;
    read(note_store).await
}

/// Records leaderships until `closing` is cancelled.
pub(super) async fn keep(note_store: NoteStore, leadership: ElectionHandle, closing: CancellationToken) {
    let (_, mut events) = leadership.watch(clock::now().at);
    let mut record = HistoryRecorder::new(leadership);
    let mut due = Some(clock::now().at.plus(READ_DELAY));
    loop {
        let now = clock::now().at;
        let left = due.map(|due: Moment| due.observer_elapsed(now));
        tokio::select! {
            biased;
            () = closing.cancelled() => break,
            // Events that are missed because the queue was full do no harm: the next leader shows the end.
            told = events.recv() => {
                if let Ok(events) = &told {
                    record.on_event(events);
                }
                let delay = if record.unwritten.is_empty() { READ_DELAY } else { WRITE_DELAY };
                due = Some(clock::now().at.plus(delay));
            }
            next = async {
                tokio::time::sleep(left.unwrap_or_default()).await;
                record.write(&note_store).await
            }, if due.is_some() => {
                due = next.map(|wait| clock::now().at.plus(wait));
            }
        }
    }
    loop {
        match events.try_recv() {
            Ok(events) => record.on_event(&events),
            Err(TryRecvError::Lagged(_)) => {}
            Err(TryRecvError::Empty | TryRecvError::Closed) => break,
        }
    }
    if !record.unwritten.is_empty() {
        let _ = tokio::time::timeout(LAST_NOTES, record.write(&note_store)).await;
    }
}

struct HistoryRecorder {
    leadership: ElectionHandle,
    /// The present leadership of this candidate.
    leads: Option<Tenure>,
    unwritten: Vec<Tenure>,
    /// The notes that voters have had about this election, even if they have lost them.
    known: Vec<Note>,
    /// Reads since the last change.
    reads: u32,
}

impl HistoryRecorder {
    fn new(leadership: ElectionHandle) -> Self {
        Self { leadership, leads: None, unwritten: Vec::new(), known: Vec::new(), reads: 0 }
    }

    fn on_event(&mut self, event: &ElectionEvent) {
        let wall_us = clock::now().wall_us;
        self.reads = 0;
        match (event.kind, event.term) {
            (ElectionEventKind::Elected, Some(term)) => {
                let info = self.leadership.candidate_info();
                let claim = self.leadership.claim().filter(|claim| claim.term == term);
                let began_us = claim.map_or(wall_us, |claim| claim.since_wall_us);
                let gap = self.leadership.gap_before(term);
                self.tell(Tenure {
                    election: info.election.clone(),
                    identity: info.identity.clone(),
                    cluster: info.cluster.clone(),
                    term,
                    from: rfc3339(began_us),
                    nobody_led_ms: gap.map(|gap| (gap.as_secs_f64() * 1e4).round() / 10.0),
                    ..Tenure::default()
                });
            }
            (ElectionEventKind::Released | ElectionEventKind::Lost, Some(term)) => {
                let Some(led) = self.leads.take_if(|led| led.term == term) else { return };
                let (ended, by) = self.leadership.cause_of_end(term, event.reason);
                let ended_us = self.leadership.end_of(term).unwrap_or(wall_us);
                self.tell(Tenure { to: Some(rfc3339(ended_us)), ended: Some(ended.to_owned()), by, ..led });
                self.leads = None;
            }
            _ => {}
        }
    }

    fn tell(&mut self, tenure: Tenure) {
        self.unwritten.retain(|before| before.term != tenure.term);
        // Voters may refuse notes for ever. They keep no more than this anyway.
        if self.unwritten.len() == MOST_NOTES {
            self.unwritten.remove(0);
        }
        self.unwritten.push(tenure.clone());
        self.leads = Some(tenure);
    }

    /// Writes new notes, and reads those of others. Returns how long to wait before doing so again, if at all.
    async fn write(&mut self, note_store: &NoteStore) -> Option<Duration> {
        let notes: Vec<_> = self.unwritten.iter().map(Tenure::note).collect();
        let responses = note_store.history(&notes).await;
        if responses.len() < note_store.quorum() {
            return Some(RETRY);
        }
        let was_elected = std::mem::take(&mut self.unwritten).iter().any(|tenure| tenure.to.is_none());
        let mut history = gathered(responses.iter().map(|(_, notes)| notes).chain([&self.known]));
        history.retain(|tenure| tenure.election == self.leadership.candidate_info().election);
        history.drain(..history.len().saturating_sub(MOST_NOTES));
        self.known = history.iter().map(Tenure::note).collect();
        // The leader gives voters back what they have lost; in a pause, everybody does.
        let is_keeper = self.leads.is_some() || self.leadership.pause().is_some();
        // After an election the leader before may be writing down its end, which must stay. The next call follows soon.
        if is_keeper && !was_elected {
            note_store.spread_history(&responses, |notes| lacking(&self.known, notes)).await;
        }
        let mut history = concluded(history);
        // The leader before may not have written down yet why it ended.
        if was_elected && let [.., before, _] = &mut history[..] {
            before.reopen();
        }
        self.reads += 1;
        let is_late = self.reads <= MOST_REREADS && self.is_behind(&history);
        self.leadership.set_history(history);
        let review = is_keeper.then_some(if self.leads.is_some() { REVIEW } else { REVIEW_IN_PAUSE });
        if was_elected || is_late { Some(READ_DELAY) } else { review }
    }

    /// Whether a leader has yet to write down its beginning, or why it ended.
    fn is_behind(&self, history: &[Tenure]) -> bool {
        let leader = self.leadership.leader(clock::now().at).map(|leader| leader.term);
        let open = history.last().filter(|last| last.to.is_none()).map(|last| last.term);
        open != leader || history.iter().rev().nth(1).is_some_and(Tenure::is_expired)
    }
}

/// The known notes that a voter with these notes lacks, or has without their end. None if it has no room: it may have
/// dropped them itself.
fn lacking(known: &[Note], notes: &[Note]) -> Vec<Note> {
    let present = |note: &Note| notes.iter().find(|present| present.name == note.name);
    let absent = known.iter().filter(|note| present(note).is_none()).count();
    if notes.len() + absent > MOST_NOTES {
        return Vec::new();
    }
    // A candidate that had not read the end yet may have given the voter its note first.
    let is_lacking = |note: &&Note| present(note).is_none_or(|present| has_end(note) && !has_end(present));
    known.iter().filter(is_lacking).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::candidate_info::CandidateInfo;
    use crate::election::metrics_sink::ElectionReason;

    #[test]
    fn while_voters_refuse_notes_no_more_leaderships_are_kept_than_they_would_keep() {
        let info = CandidateInfo::example("orders", RETRY);
        let leadership = ElectionHandle::new(info, clock::now());
        let mut record = HistoryRecorder::new(leadership);
        for term in 1..=150 {
            record.tell(Tenure { term, ..Tenure::default() });
            record.tell(Tenure { term, to: Some(String::new()), ..Tenure::default() });
        }
        assert_eq!((record.unwritten.len(), record.unwritten[0].term), (MOST_NOTES, 51));
    }

    #[test]
    fn the_notes_are_read_again_until_the_present_leader_and_the_one_before_have_written() {
        let begun = clock::now();
        let leadership = ElectionHandle::new(CandidateInfo::example("orders", RETRY), begun);
        leadership.elected(begun, 7, begun.at.plus(REVIEW), ElectionReason::Vacant);
        let record = HistoryRecorder::new(leadership);
        let tenure = |term, ended: Option<&str>| Tenure {
            term,
            to: ended.map(|_| String::new()),
            ended: ended.map(str::to_owned),
            ..Tenure::default()
        };
        let (resigned, expired) = (tenure(5, Some("resigned")), tenure(5, Some("expired")));
        assert!(record.is_behind(&[]) && record.is_behind(std::slice::from_ref(&resigned)));
        assert!(record.is_behind(&[expired, tenure(7, None)]));
        assert!(!record.is_behind(&[resigned, tenure(7, None)]));
    }

    #[test]
    fn a_voter_that_has_lost_the_history_is_given_it_unless_it_has_as_much_as_it_keeps() {
        let notes = |terms: std::ops::Range<u64>| -> Vec<Note> {
            terms.map(|term| Tenure { term, ..Tenure::default() }.note()).collect()
        };
        let known = notes(0..60);
        assert_eq!(lacking(&known, &notes(59..60)), notes(0..59));
        assert!(lacking(&known, &known).is_empty());
        assert!(lacking(&known, &notes(30..130)).is_empty(), "it has dropped them");
    }

    #[test]
    fn an_end_is_given_to_a_voter_that_got_the_leadership_back_from_somebody_who_knew_none() {
        let open = Tenure { term: 7, ..Tenure::default() };
        let ended = [Tenure { to: Some(String::new()), ..open.clone() }.note()];
        assert_eq!(lacking(&ended, &[open.note()]), ended);
        assert!(lacking(&[open.note()], &ended).is_empty() && lacking(&ended, &ended).is_empty());
    }
}
