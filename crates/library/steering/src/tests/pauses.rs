//! Nobody begins to lead in a pause, and a leader stays until the others know of it.

use std::sync::Arc;

use quorate_proto::Now;
use quorate_redis::Note;
use quorate_runtime::{DriverHandle, ElectionReason, ElectionSettings, NoWork, Pause};
use quorate_testkit::candidate::record;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::JoinedElection;
use crate::operator_requests::known::KnownRequests;
use crate::placement::change_log::ChangeLog;
use crate::placement::propagation::MIN_PROPAGATION;
use crate::placement::{DecisionInputs, SteeringEntries};

fn pause(now: Now) -> Note {
    let pause = Pause::new("ann".to_owned(), None, now.wall_us, TTL);
    OperatorRequests::default().pause_note(
        now,
        Some("orders"),
        &crate::PauseRequest::new(pause, now.at.plus(TTL)),
    )
}

async fn publish_pause(node: &Node) {
    assert!(RequestStore(&note_store(node, TEST_TIMEOUT)).publish(&pause(clock::now())).await.is_empty());
}

fn join(node: &Node) -> JoinedElection {
    let info = CandidateInfo { voters: Arc::clone(node.lists()), ..CandidateInfo::example("orders", TTL) };
    node.join(ElectionSettings::example(info), Preference::default(), Arc::new(())).unwrap()
}

/// Gives the list of candidates another type, so that each voter refuses any request that reads it.
fn corrupt_roster(servers: &Servers) {
    for server in &servers.servers {
        server.command(&["HSET", "other", "field", "value"]).unwrap();
        server.command(&["RENAME", "other", "quorate:{orders}:notes:candidates"]).unwrap();
    }
}

fn script_call_count(servers: &Servers) -> u64 {
    let statistics = servers.servers[0].command(&["INFO", "commandstats"]).unwrap();
    let (_, rest) = statistics.split_once("cmdstat_evalsha:calls=").unwrap();
    rest.split(',').next().unwrap().parse().unwrap()
}

#[test]
fn new_candidate_obeys_pause_despite_unreadable_roster() {
    let servers = Servers::warmed_up(3, TTL);
    corrupt_roster(&servers);
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let node = node(&servers.urls());
        publish_pause(&node).await;
        let joined = join(&node);
        let handle = joined.task.steering_handle();
        tokio::spawn(joined.run(NoWork, CancellationToken::new()));
        eventually("it has decided", || handle.view().steering.is_paused() || handle.claim().is_some()).await;
        assert!(handle.claim().is_none(), "it leads in a pause");
        assert!(servers.servers.iter().all(|server| record(server).is_none()));
    });
}

#[tokio::test]
async fn unreadable_roster_does_not_shorten_pause_propagation() {
    let servers = Servers::new(3);
    let node = node(&servers.urls());
    let joined = join(&node);
    let handle = joined.task.steering_handle();
    let now = clock::now();
    joined.task.driver_handle().elected(now, TERM, now.at.plus(TTL), ElectionReason::Vacant);
    let is_listed = || !joined.directory().unwrap().candidates(clock::now().at).is_empty();
    eventually("it has read its list", is_listed).await;

    // Its roster shows no other candidate, but one may have joined since.
    corrupt_roster(&servers);
    publish_pause(&node).await;
    eventually("it knows of the pause", || handle.view().steering.is_paused()).await;
    // A read takes two scripts. The shortest propagation is over after two reads, and the full one after a
    // hundred.
    let enough = script_call_count(&servers) + 16;
    eventually("it reads on", || {
        script_call_count(&servers) >= enough || joined.task.control.cause_of(TERM).is_some()
    })
    .await;
    assert_eq!(joined.task.control.cause_of(TERM), None);
}

/// A leader and other candidates, without voters. Times count from the election, in shortest propagations.
struct LeaderFixture {
    elected: Now,
    handle: SteeringHandle,
    control: CandidateControl,
    entries: SteeringEntries,
    requests: KnownRequests,
    is_roster_current: bool,
    has_unlisted_members: bool,
    others: usize,
}

impl LeaderFixture {
    const MAX_PROPAGATION: u32 = 50;

    fn new() -> Self {
        let elected = clock::now();
        let handle = DriverHandle::new(CandidateInfo::example("orders", TTL), elected);
        handle.elected(elected, TERM, elected.at.plus(TTL), ElectionReason::Vacant);
        let handle = handle.for_steering();
        let mut entries = SteeringEntries::default();
        let id = EntryId { election: "orders".to_owned(), number: 0 };
        let control = CandidateControl::detached(TERM);
        entries.add(id, handle.clone(), control.clone(), false);
        Self {
            elected,
            handle,
            control,
            entries,
            requests: KnownRequests::default(),
            is_roster_current: true,
            has_unlisted_members: false,
            others: 1,
        }
    }

    fn learn(&mut self, request: Note) {
        self.requests.learn(self.elected.at, [&[request][..]].into_iter());
    }

    /// Decides at this time, when the other candidate has written so many notes.
    fn hands_over(&mut self, time: u32, heartbeat: u64) -> bool {
        let now = self.elected.at.plus(MIN_PROPAGATION * time);
        let other = |number| CandidateStatus {
            id: format!("other-{number}"),
            heartbeat,
            ..CandidateStatus::default()
        };
        let mut roster = Roster::default();
        roster.learn(now, &[(0..self.others).map(|number| other(number).note(TTL)).collect()]);

        let inputs = DecisionInputs {
            is_election_set: false,
            now,
            me: &CandidateStatus::default(),
            requests: &self.requests,
            roster: &roster,
            is_roster_current: self.is_roster_current,
            awaits_roster: false,
            assumes_all_pauses_known: true,
            min_defer: Duration::ZERO,
            has_unlisted_members: self.has_unlisted_members,
            max_propagation: MIN_PROPAGATION * Self::MAX_PROPAGATION,
            yields_to_proven_revision: false,
            keeps_trial_leadership: false,
        };

        self.entries.decide(&inputs, &mut ChangeLog::default());
        self.control.cause_of(TERM).is_some()
    }
}

#[test]
fn status_written_before_pause_is_not_acknowledgement() {
    let mut leader = LeaderFixture { others: quorate_redis::MAX_NOTES, ..LeaderFixture::new() };
    let to = "other-0".to_owned();
    let switchover = Switchover { identity: to.clone(), to, term: TERM, by: "bob".to_owned(), cause: None };
    leader.learn(OperatorRequests::default().switchover_note(leader.elected, "orders", &switchover, TTL));
    assert!(!leader.hands_over(0, 1));
    leader.learn(pause(leader.elected));
    assert!(!leader.hands_over(0, 2));
    assert!(!leader.hands_over(2, 2), "the other candidate has written no note since the pause");
    assert!(leader.hands_over(3, 3));
}

#[test]
fn leader_with_stale_roster_awaits_full_pause_propagation() {
    let mut leader = LeaderFixture { is_roster_current: false, ..LeaderFixture::new() };
    leader.learn(pause(leader.elected));
    assert!(!leader.hands_over(0, 1));
    assert!(!leader.hands_over(LeaderFixture::MAX_PROPAGATION - 1, 2));
    assert!(leader.hands_over(LeaderFixture::MAX_PROPAGATION + 1, 2));
}

#[test]
fn resume_fails_if_newer_pause_exists() {
    let servers = Servers::warmed_up(3, TTL);
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let node = node(&servers.urls());
        let note_store = note_store(&node, TEST_TIMEOUT);
        let end = || OperatorRequests::default().resume_note(clock::now(), Some("orders"));
        let overtaken = end();
        publish_pause(&node).await;
        assert_eq!(RequestStore(&note_store).publish(&overtaken).await.len(), 3);
        assert!(RequestStore(&note_store).publish(&end()).await.is_empty());
    });
}

#[test]
fn pause_waits_for_unresponsive_candidate_only_if_list_may_be_incomplete() {
    for (case, mut leader, waits) in [
        ("complete list", LeaderFixture::new(), false),
        ("unlisted member", LeaderFixture { has_unlisted_members: true, ..LeaderFixture::new() }, true),
        ("unread roster", LeaderFixture { is_roster_current: false, ..LeaderFixture::new() }, true),
        ("full roster", LeaderFixture { others: quorate_redis::MAX_NOTES, ..LeaderFixture::new() }, true),
    ] {
        leader.learn(pause(leader.elected));
        assert!(!leader.hands_over(0, 1), "{case}");
        assert_eq!(leader.hands_over(2, 1), !waits, "{case}");
    }
}

#[test]
fn leader_keeps_working_if_pause_is_nearly_over() {
    let mut leader = LeaderFixture::new();
    leader.learn(pause(leader.elected));
    let length = u32::try_from(TTL.as_millis() / MIN_PROPAGATION.as_millis()).unwrap();
    assert!(!leader.hands_over(0, 1));
    assert!(!leader.hands_over(length - 1, 2) && leader.handle.view().steering.is_paused());
}
