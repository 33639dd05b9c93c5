//! The candidates of an election, as each describes itself.

pub(crate) mod cluster_fingerprint;
pub(crate) mod reading;
pub(crate) mod stops;
pub(crate) mod store;
pub(crate) mod work;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::balance::MemberId;
use quorate_proto::{Moment, Term, whole_ms};
use quorate_redis::{MAX_NOTES, Note};
use quorate_runtime::{Leader, WorkState, printable};
use serde::{Deserialize, Serialize};

use self::cluster_fingerprint::ClusterFingerprint;
use self::stops::{SlowStop, StopsNote};
use self::work::{PublishedWorkState, WorkNote};
use crate::churn::pods::PodNote;
use crate::notes::digest::Digest;
use crate::notes::shorten_to_fit;
use crate::pacing::NOTE_TTL_INTERVALS;
use crate::revision::{RevisionNote, RevisionStatus};

/// How much later than planned a running candidate may write its status, because voters are slow.
const WRITE_GRACE: Duration = Duration::from_secs(2);

/// The status that a candidate shares with the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct CandidateStatus {
    /// The candidacy's random ID in hexadecimal, so that identities need not be unique.
    #[serde(skip)]
    pub id: String,
    /// Whether the status is that of the candidate that has read it.
    #[serde(skip)]
    pub is_own: bool,
    /// How old the status was when it was read, if the candidate should have written a newer one by then.
    #[serde(skip)]
    pub silent_ms: Option<u64>,
    /// For how long voters keep the status, from which readers work out its age.
    /// A status that is too long omits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) kept_ms: Option<u64>,
    /// The candidate's configured name, which operators see.
    pub identity: String,
    /// The address of the candidate's HTTP API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The candidate's workload or namespace, unless it shares the election with others on purpose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The fingerprint of the candidate's cluster. `None` if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub cluster: Option<Box<ClusterFingerprint>>,
    /// A candidate with a higher priority leads if it is able to.
    #[serde(default)]
    pub priority: u16,
    /// Why the candidate could not lead now: a message without a full stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unable: Option<String>,
    /// The exit code, if the candidate's command has recently failed while it stood by, as under `--promote`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby_exit_code: Option<u8>,
    /// The candidate is unable to lead only because of a handover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_handing_over: bool,
    /// Whether the candidate held the lease when it wrote this status. `None` with several elections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) leads: Option<bool>,
    /// The candidate's renewals are late, so it could not keep further elections of its set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_overloaded: bool,
    /// The candidate's failback delay has passed, so a leader with a lower priority should hand over to it.
    #[serde(default)]
    pub wants_back: bool,
    /// How often the candidate has written its status. After a crash, the last status stays for a while with
    /// the same count.
    #[serde(default)]
    pub heartbeat: u64,
    /// The candidate is configured with `formerVoters`, so it keeps working during a change of voters.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_former_voters: bool,
    /// The state of the candidate's work. `None`: it has no command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub(crate) work: Option<WorkNote>,
    /// The candidate's revision; `None` if rollout trials are off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub(crate) revision: Option<RevisionNote>,
    /// The revision and start of the candidate's pod. `None` on hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub(crate) pod: Option<PodNote>,
    /// Elections of a set whose command waits for its backoff here. The list may be incomplete. It is
    /// separate from `unable`, which applies to all elections of the set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub(crate) backoffs: Option<Box<[Digest]>>,
    /// The elections whose work does not stop here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub(crate) stops: Option<Box<StopsNote>>,
}

/// What a leader reports about its work.
#[derive(Clone, Debug, Default)]
pub struct LeaderWork {
    /// The state of the work; `None` if the leader has no command, or its command has completed.
    pub state: Option<WorkState>,
    /// Set if the work was asked to stop long ago.
    pub slow_stop: Option<SlowStop>,
}

impl LeaderWork {
    /// What `leader` has published in its status among `candidates`.
    pub fn published<'a>(
        candidates: impl Iterator<Item = &'a CandidateStatus> + Clone,
        election: &str,
        leader: &Leader,
    ) -> Self {
        let status = CandidateStatus::for_leader(candidates.clone(), election, leader);
        Self {
            state: status.and_then(|status| status.work_state(election, leader.term)),
            slow_stop: SlowStop::published(candidates, election, leader.term),
        }
    }
}

impl CandidateStatus {
    /// The status of the candidate's revision; `None` if rollout trials are off.
    #[must_use]
    pub fn revision_status(&self) -> Option<RevisionStatus> {
        self.revision.as_ref().map(|note| note.status(&self.identity))
    }

    /// The state of the candidate's work in this term; `None` if it reports no work state.
    #[must_use]
    pub fn work_state(&self, election: &str, term: Term) -> Option<WorkState> {
        self.work.as_ref()?.state(election, term)
    }

    /// Finds `leader` among `candidates`. Prefers a status that lists the leader's term, because the status
    /// of a crashed process with the same name may still exist.
    pub fn for_leader<'a>(
        candidates: impl Iterator<Item = &'a Self>,
        election: &str,
        leader: &Leader,
    ) -> Option<&'a Self> {
        let is_match = |one: &&Self| match leader.member() {
            Some(number) => member_id(&one.id) == Some(number),
            None => leader.identity.as_ref() == Some(&one.identity),
        };
        let is_silent = |one: &&Self| {
            one.work
                .as_ref()
                .is_none_or(|work| work.listing(election, leader.term) == PublishedWorkState::Missing)
        };
        candidates.filter(is_match).min_by_key(is_silent)
    }

    /// Whether the candidate could lead now, or as soon as its current handover has ended.
    pub(crate) fn can_lead_now_or_after_handover(&self) -> bool {
        self.unable.is_none() || self.is_handing_over
    }

    /// Serializes the status, dropping the least important fields until it fits the voters' size limit.
    pub(crate) fn note(&self, ttl: Duration) -> Note {
        let shorten: [fn(&mut Self); 14] = [
            |status| status.standby_exit_code = None,
            |status| status.kept_ms = None,
            |status| status.backoffs = None,
            |status| status.leads = None,
            |status| status.pod = None,
            |status| status.owner = None,
            |status| status.revision.iter_mut().for_each(|note| note.keep_reports(1)),
            |status| status.address = None,
            |status| status.revision.iter_mut().for_each(RevisionNote::shorten),
            |status| status.revision.iter_mut().for_each(|note| note.keep_reports(0)),
            |status| status.cluster = None,
            |status| status.stops = None,
            |status| status.work = None,
            |status| status.revision = None,
        ];
        Note { name: self.id.clone(), text: shorten_to_fit(self, &shorten), left: ttl }
    }

    /// The empty entry that removes the candidate from the voters' list.
    pub(crate) fn tombstone(&self) -> Note {
        Note { name: self.id.clone(), text: String::new(), left: Duration::ZERO }
    }

    /// The age of a status that voters keep for `left` more.
    fn age(&self, left: Duration) -> Option<Duration> {
        Some(Duration::from_millis(self.kept_ms?).saturating_sub(left))
    }

    /// Whether a status of this `age` is overdue. `newest_leader_age` is the age of the newest status that
    /// says that its candidate leads.
    fn is_overdue(&self, age: Duration, newest_leader_age: Option<Duration>) -> bool {
        // A leader that hands over says so, and one that has lost its lease writes at once, unless it has crashed.
        let is_replaced = self.leads == Some(true)
            && self.unable.is_none()
            && newest_leader_age.is_some_and(|other| other < age);
        let interval = Duration::from_millis(self.kept_ms.unwrap_or_default()) / NOTE_TTL_INTERVALS;
        age > WRITE_GRACE + if is_replaced { Duration::ZERO } else { interval }
    }

    fn read(note: &Note) -> Option<Self> {
        let status: Self = serde_json::from_str(&note.text).ok()?;
        Some(Self {
            id: note.name.clone(),
            identity: printable(&status.identity),
            address: status.address.as_deref().map(printable),
            owner: status.owner.as_deref().map(printable),
            unable: status.unable.as_deref().map(printable),
            ..status
        })
    }
}

/// The candidates from the last read, each with the expiry of its status at the voters. Clones share the
/// memory.
#[derive(Clone, Debug, Default)]
pub struct Roster(Arc<[(CandidateStatus, Moment)]>);

impl Roster {
    /// Replaces the known candidates with the voters' lists. Without any response, known candidates stay
    /// until they expire.
    pub(crate) fn learn(&mut self, now: Moment, responses: &[Vec<Note>]) {
        if responses.is_empty() {
            return;
        }
        let mut notes: Vec<&Note> = responses.iter().flatten().collect();
        notes.sort_by(|a, b| (&a.name, b.left).cmp(&(&b.name, a.left)));
        notes.dedup_by(|later, first| later.name == first.name && later.text == first.text);
        let mut known: Vec<_> = notes
            .into_iter()
            .filter_map(|note| Some((CandidateStatus::read(note)?, now.plus(note.left))))
            .collect();
        // Prefer the highest heartbeat, because an old status that arrived late expires after the newer
        // status.
        known.sort_by(|(a, _), (b, _)| (&a.id, b.heartbeat).cmp(&(&b.id, a.heartbeat)));
        known.dedup_by(|(later, _), (first, _)| later.id == first.id);
        let leaders = known.iter().filter(|(one, _)| one.leads == Some(true));
        let newest_leader_age = leaders.filter_map(|(one, ends)| one.age(ends.observer_elapsed(now))).min();
        for (one, ends) in &mut known {
            let age = one.age(ends.observer_elapsed(now));
            one.silent_ms = age.filter(|age| one.is_overdue(*age, newest_leader_age)).map(whole_ms);
        }
        self.0 = known.into();
    }

    /// Marks the status of the candidate that reads this list.
    pub(crate) fn mark_own(&mut self, id: &str) {
        for (one, _) in Arc::make_mut(&mut self.0) {
            one.is_own = one.id == id;
        }
    }

    /// Adds the candidates that were not known before.
    pub(crate) fn add_newcomers(&mut self, now: &Self) {
        let newcomers = now.0.iter().filter(|(one, _)| self.heartbeat(one).is_none());
        self.0 = self.0.iter().chain(newcomers).cloned().collect();
    }

    /// Whether there are so many candidates that voters may drop some from their list.
    pub(crate) fn is_full(&self) -> bool {
        self.0.len() >= MAX_NOTES
    }

    /// How often the candidate had written its status when this list was read. `None` if it is not listed.
    pub(crate) fn heartbeat(&self, of: &CandidateStatus) -> Option<u64> {
        self.0.iter().find(|(candidate, _)| candidate.id == of.id).map(|(candidate, _)| candidate.heartbeat)
    }

    /// The priority of each candidate that is present.
    pub(crate) fn priorities(&self, now: Moment) -> BTreeMap<MemberId, u16> {
        self.present(now).filter_map(|one| Some((member_id(&one.id)?, one.priority))).collect()
    }

    /// All candidates but `id`, starting with the one whose status expires last: that candidate is least
    /// likely to have crashed.
    pub(crate) fn others(&self, id: &str, now: Moment) -> Vec<&CandidateStatus> {
        let mut others: Vec<_> =
            self.0.iter().filter(|(one, ends)| one.id != id && now.is_before(*ends)).collect();
        others.sort_by_key(|(_, ends)| std::cmp::Reverse(ends.boot_ns()));
        others.into_iter().map(|(one, _)| one).collect()
    }

    /// The state of the work of this leader, as it has published it.
    pub(crate) fn work_state(&self, election: &str, leader: &Leader, now: Moment) -> Option<WorkState> {
        CandidateStatus::for_leader(self.present(now), election, leader)?.work_state(election, leader.term)
    }

    /// The candidates whose status has not expired.
    pub fn present(&self, now: Moment) -> impl Iterator<Item = &CandidateStatus> + Clone {
        self.0.iter().filter(move |(_, ends)| now.is_before(*ends)).map(|(candidate, _)| candidate)
    }
}

/// The name under which voters store a candidate's status and weight.
pub(crate) fn note_name(member: MemberId) -> String {
    format!("{member:016x}")
}

pub(crate) fn member_id(id: &str) -> Option<MemberId> {
    MemberId::from_str_radix(id, 16).ok()
}

/// The candidates in these responses of voters, the highest priority first.
pub(crate) fn candidates_by_priority(responses: &[Vec<Note>]) -> Vec<CandidateStatus> {
    let now = Moment::default();
    let mut roster = Roster::default();
    roster.learn(now, responses);
    // A command may keep thousands of these lists, so each gets no spare capacity.
    let mut candidates = Vec::with_capacity(roster.0.len());
    candidates.extend(roster.present(now).cloned());
    candidates.sort_by(|a, b| (b.priority, &a.identity).cmp(&(a.priority, &b.identity)));
    candidates
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;
    use quorate_redis::MAX_NOTE_BYTES;

    #[test]
    fn roster_keeps_latest_status_per_candidate_until_expiry() {
        let candidate = |id: &str, priority| CandidateStatus {
            id: id.to_owned(),
            identity: id.to_owned(),
            priority,
            ..CandidateStatus::default()
        };
        let seconds = Duration::from_secs;
        let mut roster = Roster::default();
        let now = Moment::default().plus(seconds(10));
        let behind = vec![candidate("a", 1).note(seconds(3)), candidate("b", 1).note(seconds(9))];
        roster.learn(now, &[behind, vec![candidate("a", 2).note(seconds(5))]]);
        let priorities = |roster: &Roster, after: u64| -> Vec<_> {
            roster.present(now.plus(seconds(after))).map(|one| (one.id.clone(), one.priority)).collect()
        };
        assert_eq!(priorities(&roster, 0), [("a".to_owned(), 2), ("b".to_owned(), 1)]);
        roster.learn(now.plus(seconds(1)), &[]);
        assert_eq!(priorities(&roster, 6), [("b".to_owned(), 1)]);
    }

    #[test]
    fn older_leader_status_is_silent_unless_it_announces_a_handover() {
        let status = |id: &str, kept: u64, age: u64, unable: Option<&str>| {
            let (id, unable, kept_ms) = (id.to_owned(), unable.map(str::to_owned), Some(1000 * kept));
            let status =
                CandidateStatus { id, unable, kept_ms, leads: Some(true), ..CandidateStatus::default() };
            status.note(Duration::from_secs(kept - age))
        };
        // The successor's TTL is shorter, so its status expires first.
        let notes = vec![
            status("crashed", 30, 9, None),
            status("draining", 30, 6, Some("it is handing over")),
            status("successor", 15, 3, None),
        ];
        let silent = candidates_by_priority(&[notes]).into_iter().filter(|one| one.silent_ms.is_some());
        assert_eq!(silent.map(|one| one.id).collect::<Vec<_>>(), ["crashed"]);
    }

    #[test]
    fn full_status_drops_backoffs_first() {
        let without =
            CandidateStatus { identity: "a".repeat(800), leads: Some(true), ..CandidateStatus::default() };
        let with = CandidateStatus { backoffs: Some([Digest::of("shard-0"); 16].into()), ..without.clone() };
        assert_eq!(with.note(Duration::ZERO).text, serde_json::to_string(&without).unwrap());
    }

    #[test]
    fn max_length_names_fit_note_size_limit() {
        let candidate = CandidateStatus {
            identity: "\"".repeat(253),
            address: Some("\"".repeat(253)),
            ..CandidateStatus::default()
        };
        let note = candidate.note(Duration::from_secs(1));
        assert!(note.text.len() <= MAX_NOTE_BYTES, "{}", note.text.len());
        assert_eq!(CandidateStatus::read(&note).unwrap().identity, candidate.identity);
    }
}
