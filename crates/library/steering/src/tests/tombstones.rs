//! What the scheduler sends when candidacies end.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use quorate_proto::balance::MemberId;
use quorate_testkit::mock::{Mock, default_redis_reply};
use tokio::sync::mpsc;
use tokio::task::unconstrained;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::Mode;
use crate::candidacy::{Steering, SteeringSettings};
use crate::pause::check::PauseCheck;
use crate::roster::member_id;
use crate::scheduler::Command;

/// A voter without notes that records the calls of its scripts.
struct RecordingVoter {
    calls: Arc<Mutex<Vec<Vec<String>>>>,
    note_store: NoteStore,
}

impl RecordingVoter {
    /// If it `refuses_first`, it refuses the first call, but responds only when the second one has come.
    fn new(refuses_first: bool) -> Self {
        let calls = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&calls);
        let unsent = Mutex::new(String::new());
        let mock = Mock::new(move |_, words| {
            let mut calls = recorded.lock().unwrap();
            let is_call = words[0] == "EVALSHA";
            calls.extend(is_call.then(|| words.to_vec()));
            let holds_back = refuses_first && calls.len() == 1;
            let response = match (is_call, holds_back) {
                (false, _) => default_redis_reply(words, &[], "")?,
                (true, true) => "-WRONGTYPE Operation against a key of the wrong kind\r\n".to_owned(),
                (true, false) => format!("*{}\r\n{}", words[2], "*0\r\n".repeat(words[2].parse().unwrap())),
            };
            let mut unsent = unsent.lock().unwrap();
            unsent.push_str(&response);
            (!holds_back).then(|| std::mem::take(&mut *unsent))
        });
        Self { calls, note_store: note_store(&node(&[("a", mock.url())]), TEST_TIMEOUT) }
    }

    fn calls(&self) -> usize {
        self.calls.lock().unwrap().len()
    }

    /// The candidate of each note so far, and whether that is a tombstone.
    fn notes(&self) -> Vec<(MemberId, bool)> {
        let note = |words: &[String]| {
            let member = member_id(&words[0]).filter(|_| words[0].len() == 16)?;
            Some((member, words[1].is_empty()))
        };
        self.calls.lock().unwrap().iter().flat_map(|words| words.windows(2)).filter_map(note).collect()
    }

    /// Sends a request, and counts the tombstones that have come before it.
    async fn tombstones_before_a_request(&self) -> usize {
        assert!(RequestStore(&self.note_store).read(&mut OperatorRequests::default()).await);
        self.notes().iter().filter(|(_, is_tombstone)| *is_tombstone).count()
    }

    fn start(&self, member: MemberId) -> Command {
        let election = format!("shard-{member}");
        let directory = Directory::new(CandidateInfo::example(&election, TTL), Mode::One, Arc::new(()));
        let note_store = RosterStore::for_names(&self.note_store, &BTreeSet::from([election]));
        let ended = CancellationToken::new();
        let switchovers = SwitchoverQueue::new(note_store.clone(), ended.clone());
        let settings = SteeringSettings {
            member,
            started_us: 0,
            preference: Preference::default(),
            directory,
            admission: Admission::default(),
        };
        Command::Start(
            member,
            Box::new(Steering::new(settings, 1, note_store, switchovers, ended.drop_guard())),
        )
    }
}

#[tokio::test]
async fn retried_status_batch_omits_candidate_that_stopped_meanwhile() {
    let voter = RecordingVoter::new(true);
    let (commands, queue) = mpsc::unbounded_channel();
    commands.send(voter.start(1)).unwrap();
    commands.send(voter.start(2)).unwrap();
    tokio::spawn(scheduler::run(
        voter.note_store.clone(),
        PauseCheck::new(voter.note_store.clone()),
        Admission::default(),
        queue,
    ));
    eventually("the batch has come", || voter.calls() == 1).await;
    commands.send(Command::End(1, None)).unwrap();
    // After the batch and the tombstone, a call for each list and one for the operator requests.
    eventually("the batch is sent again in parts", || voter.calls() >= 5).await;
    let notes = voter.notes();
    assert_eq!(notes[..4], [(1, false), (2, false), (1, true), (2, false)]);
    assert!(notes[4..].iter().all(|(member, _)| *member == 2), "{notes:?}");
}

#[tokio::test]
async fn voter_request_does_not_wait_for_whole_backlog_of_candidate_removals() {
    let voter = RecordingVoter::new(false);
    assert_eq!(voter.tombstones_before_a_request().await, 0);

    let (commands, queue) = mpsc::unbounded_channel();
    for member in 0..1000 {
        commands.send(voter.start(member)).unwrap();
        commands.send(Command::End(member, None)).unwrap();
    }

    // The scheduler sends all that it can without a response or a timer, for which the runtime would have to
    // run.
    let mut scheduler = pin!(unconstrained(scheduler::run(
        voter.note_store.clone(),
        PauseCheck::new(voter.note_store.clone()),
        Admission::default(),
        queue
    )));
    for _ in 0..20 {
        assert!(scheduler.as_mut().now_or_never().is_none());
    }
    let ahead = voter.tombstones_before_a_request().await;
    assert!((1..=400).contains(&ahead), "{ahead}");

    drop(commands);
    scheduler.await;
    assert_eq!(voter.tombstones_before_a_request().await, 1000);
}
