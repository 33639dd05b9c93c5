#![expect(clippy::unwrap_used, clippy::panic, reason = "a test may fail by panicking")]

//! The driver with real clocks over voters in memory.

mod blocked_log;
mod distance;
mod memory_voter;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_proto::{EndReason, Moment, Now};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use self::memory_voter::{MemoryVoter, set_up, voters};
use super::*;

/// Long enough for a busy machine to renew in, short enough to wait for a lapse.
const TTL: Duration = Duration::from_secs(3);
/// For tests in which something must happen between soft and hard: a busy machine stalls for less.
const WIDE_TTL: Duration = Duration::from_secs(6);
/// For tests that wait for no part of a ttl.
const LONG_TTL: Duration = Duration::from_mins(1);
/// Longer than everything that is waited for here.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

fn margins(ttl: Duration) -> Margins {
    Margins { stop_grace: ttl * 3 / 10, fence_margin: ttl / 20 }
}

fn info(identity: &str, ttl: Duration) -> CandidateInfo {
    CandidateInfo {
        identity: identity.to_owned(),
        margins: margins(ttl),
        ..CandidateInfo::example("orders", ttl)
    }
}

/// What was reported.
#[derive(Default)]
struct Facts(Mutex<Vec<MetricEvent>>);

impl MetricsSink for Facts {
    fn record(&self, event: MetricEvent) {
        self.0.lock().unwrap().push(event);
    }
}

impl Facts {
    fn has(&self, wanted: impl Fn(&MetricEvent) -> bool) -> bool {
        self.0.lock().unwrap().iter().any(wanted)
    }
}

struct Candidate {
    handle: ElectionHandle,
    verifier: Verifier,
    control: CandidateControl,
    resigner: Resigner,
    facts: Arc<Facts>,
    shutdown: CancellationToken,
    task: JoinHandle<Result<(), ElectionError>>,
}

impl Candidate {
    fn start(identity: &str, voters: &[Arc<MemoryVoter>], ttl: Duration) -> Self {
        Self::start_with(identity, voters, NoWork, Timing::from_ttl(ttl))
    }

    fn start_with(identity: &str, voters: &[Arc<MemoryVoter>], work: impl Work, timing: Timing) -> Self {
        let election = ElectionTask::new(ElectionSettings {
            timing,
            drain_timeout: Duration::from_secs(5),
            ..ElectionSettings::example(info(identity, timing.ttl))
        });
        let (sender, notifications) = mpsc::channel(16);
        for voter in voters {
            voter.listeners.lock().unwrap().push(sender.clone());
        }
        let handle = election.handle.clone();
        let verifier = election.verifier.clone();
        let control = election.control.clone();
        let resigner = election.resigner.clone();
        let facts = Arc::new(Facts::default());
        let shutdown = CancellationToken::new();
        let dependencies = Dependencies {
            voters: voters.to_vec(),
            notifications,
            work,
            metrics_sink: Arc::clone(&facts) as Arc<dyn MetricsSink>,
            shutdown: shutdown.clone(),
        };
        let task = tokio::spawn(election.run(dependencies));
        Self { handle, verifier, control, resigner, facts, shutdown, task }
    }

    /// Waits for an event, and returns it with all that came before it.
    async fn logged(&self, kind: ElectionEventKind) -> Vec<ElectionEvent> {
        let (current, mut events) = self.handle.watch(clock::now().at);
        let mut logged = vec![current];
        while logged.last().unwrap().kind != kind {
            logged.push(timeout(WAIT_TIMEOUT, events.recv()).await.unwrap().unwrap());
        }
        logged
    }

    async fn holds_all(&self, voters: &[Arc<MemoryVoter>]) {
        while self.handle.snapshot(clock::now()).voters_held < voters.len() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    async fn end(self) {
        self.shutdown.cancel();
        timeout(WAIT_TIMEOUT, self.task).await.unwrap().unwrap().unwrap();
    }
}

#[tokio::test]
async fn a_leader_renews_and_is_verified_and_hands_over_at_its_end() {
    let voters = voters();
    let first = Candidate::start("first", &voters, LONG_TTL);
    let elected = first.logged(ElectionEventKind::Elected).await;
    let term = elected.last().unwrap().term.unwrap();
    let until = first.handle.until().unwrap();
    let second = Candidate::start("second", &voters, LONG_TTL);
    let (_, mut events) = second.handle.watch(clock::now().at);
    let seen = timeout(WAIT_TIMEOUT, events.recv()).await.unwrap().unwrap();
    assert_eq!(seen.kind, ElectionEventKind::LeaderChanged);
    assert_eq!(seen.leader.unwrap().identity.as_deref(), Some("first"));
    assert_eq!((first.verifier.confirms(term).await, second.verifier.confirms(term).await), (true, false));
    assert!(until.is_before(first.handle.until().unwrap()), "a verification renews");

    first.end().await;
    let elected = second.logged(ElectionEventKind::Elected).await;
    assert!(elected.last().unwrap().term.unwrap() > term);
    let is_handover = |event: &MetricEvent| match event {
        MetricEvent::FailedOver { kind, took } => *kind == ElectionReason::Released && *took < LONG_TTL / 4,
        _ => false,
    };
    assert!(second.facts.has(is_handover));
    second.end().await;
}

#[tokio::test]
async fn work_that_ran_out_of_time_is_a_loss_also_if_its_owner_gives_up_at_once() {
    let give_ups: [fn(&Candidate); 2] = [|it| it.shutdown.cancel(), |it| it.control.stop_campaigning()];
    for give_up in give_ups {
        let leader = Candidate::start("one", &voters(), LONG_TTL);
        let term = leader.logged(ElectionEventKind::Elected).await.last().unwrap().term.unwrap();
        // The election's task does not run between the two.
        leader.resigner.ran_out(term);
        give_up(&leader);
        let facts = Arc::clone(&leader.facts);
        leader.end().await;
        assert!(facts.has(|fact| matches!(fact, MetricEvent::Ended(EndReason::Lapsed))));
    }
}

#[tokio::test]
async fn a_candidate_that_hands_over_releases_a_quorum_first_and_the_rest_before_it_ends() {
    // On a busy machine the voters may seem distant.
    for _ in 0..4 {
        if last_release_waits(&voters()).await {
            return;
        }
    }
    panic!("all voters were released at once in every round");
}

/// Whether a leader that hands over releases the third voter at least 5 ms after the second.
async fn last_release_waits(voters: &[Arc<MemoryVoter>]) -> bool {
    let leader = Candidate::start("one", voters, TTL);
    leader.logged(ElectionEventKind::Elected).await;
    leader.holds_all(voters).await;
    leader.end().await;
    let released = [0, 1, 2].map(|voter: usize| voters[voter].released.lock().unwrap().unwrap());
    released[2].observer_elapsed(released[1]) >= Duration::from_millis(5)
}

/// The last voter is released a little later than a quorum, which has elected the candidate again by then.
#[tokio::test]
async fn a_candidate_that_resigns_and_campaigns_on_is_told_of_its_release_also_while_it_leads_again() {
    let voters = voters();
    let candidate = Candidate::start("x", &voters, TTL);
    let term = candidate.logged(ElectionEventKind::Elected).await.last().unwrap().term.unwrap();
    candidate.holds_all(&voters).await;
    let mut progress = candidate.control.progress();
    candidate.control.end(term);
    candidate.control.campaign();
    timeout(WAIT_TIMEOUT, progress.wait_for(|progress| progress.settled >= term)).await.unwrap().unwrap();
    candidate.end().await;
}

#[tokio::test]
async fn a_standby_ends_at_once() {
    let voters = voters();
    let leader = Candidate::start("leader", &voters, LONG_TTL);
    leader.logged(ElectionEventKind::Elected).await;
    // A standby that waited for a voter would exceed the limit of this test.
    let timing = Timing { voter_timeout: Duration::from_hours(1), ..Timing::from_ttl(LONG_TTL) };
    let standby = Candidate::start_with("standby", &voters, NoWork, timing);
    timeout(WAIT_TIMEOUT, async {
        while !standby.handle.is_able() {
            tokio::task::yield_now().await;
        }
    })
    .await
    .unwrap();
    set_up(&voters, false);
    standby.end().await;
    set_up(&voters, true);
    leader.end().await;
}

#[tokio::test]
async fn without_a_quorum_leadership_ends_in_time_and_comes_back_with_the_voters() {
    let voters = voters();
    let candidate = Candidate::start("x", &voters, WIDE_TTL);
    let term = candidate.logged(ElectionEventKind::Elected).await.last().unwrap().term.unwrap();
    set_up(&voters[1..], false);
    let logged = candidate.logged(ElectionEventKind::Lost).await;
    let kinds: Vec<_> = logged.iter().map(|events| events.kind).collect();
    assert_eq!(kinds, [ElectionEventKind::Elected, ElectionEventKind::Jeopardy, ElectionEventKind::Lost]);
    let left = logged[1].validity_remaining_ms;
    assert!((300..=2_100).contains(&left), "jeopardy was told {left} ms before the end");
    assert!(!candidate.handle.holds(clock::now().at));
    assert!(candidate.handle.is_able(), "voters lost later do not make it unready");
    assert!(candidate.facts.has(|event| *event == MetricEvent::Ended(EndReason::Lapsed)));
    assert!(candidate.facts.has(|event| *event == MetricEvent::RenewalFailed));
    set_up(&voters, true);
    let logged = candidate.logged(ElectionEventKind::Elected).await;
    assert!(logged.last().unwrap().term.unwrap() > term);
    // Its late release is not a handover, and its old ballot is not another leader.
    assert_eq!(logged.last().unwrap().reason, Some("expired"));
    let is_told_of_itself =
        |events: &ElectionEvent| events.kind == ElectionEventKind::LeaderChanged && events.leader.is_some();
    assert!(!logged.iter().any(is_told_of_itself), "{logged:?}");
    candidate.end().await;
}

#[tokio::test]
async fn a_renewal_that_lands_before_hard_makes_safe_what_was_in_jeopardy() {
    let voters = voters();
    let candidate = Candidate::start("x", &voters, WIDE_TTL);
    candidate.logged(ElectionEventKind::Elected).await;
    set_up(&voters[1..], false);
    candidate.logged(ElectionEventKind::Jeopardy).await;
    assert!(!candidate.handle.leads_before_soft(clock::now().at));
    set_up(&voters, true);
    let logged = candidate.logged(ElectionEventKind::Safe).await;
    assert!(
        logged
            .iter()
            .all(|events| matches!(events.kind, ElectionEventKind::Jeopardy | ElectionEventKind::Safe)),
        "{logged:?}"
    );
    assert!(candidate.handle.leads_before_soft(clock::now().at));
    candidate.end().await;
}

/// Work that takes its time to stop.
struct SlowWork {
    takes: Duration,
    stopped_boot_ns: Arc<AtomicU64>,
}

impl Work for SlowWork {
    fn stop(&mut self, _: EndReason) -> BoxFuture<()> {
        let takes = self.takes;
        let stopped = Arc::clone(&self.stopped_boot_ns);
        Box::pin(async move {
            tokio::time::sleep(takes).await;
            stopped.store(clock::now().at.boot_ns(), Ordering::Relaxed);
        })
    }
}

#[tokio::test]
async fn nobody_else_leads_before_the_work_has_stopped() {
    let voters = voters();
    let stopped_boot_ns = Arc::new(AtomicU64::new(0));
    // Longer than a ttl: renewals go on while the work stops.
    let work = SlowWork { takes: TTL * 2, stopped_boot_ns: Arc::clone(&stopped_boot_ns) };
    let first = Candidate::start_with("first", &voters, work, Timing::from_ttl(TTL));
    first.logged(ElectionEventKind::Elected).await;
    let second = Candidate::start("second", &voters, TTL);
    let handle = first.handle.clone();
    let ending = tokio::spawn(first.end());
    let (_, mut events) = handle.watch(clock::now().at);
    assert_eq!(
        timeout(WAIT_TIMEOUT, events.recv()).await.unwrap().unwrap().kind,
        ElectionEventKind::Jeopardy
    );
    let now = clock::now().at;
    assert_eq!(handle.phase(now), Phase::Stopping);
    assert!(handle.holds(now) && !handle.leads_before_soft(now));
    second.logged(ElectionEventKind::Elected).await;
    let since = second.handle.claim().unwrap().since;
    assert!(since.boot_ns() > stopped_boot_ns.load(Ordering::Relaxed));
    assert!(stopped_boot_ns.load(Ordering::Relaxed) > 0);
    assert!(Moment::is_before(now, since));
    ending.await.unwrap();
    second.end().await;
}

#[test]
fn a_candidate_that_seals_a_leadership_first_says_why_it_ends() {
    let now = clock::now();
    let led = || {
        let handle = ElectionHandle::new(info("a", TTL), now);
        handle.elected(now, 7, now.at.plus(TTL), ElectionReason::Vacant);
        handle
    };
    let past_soft = Now { at: now.at.plus(TTL.saturating_sub(margins(TTL).stop_grace)), ..now };
    let handle = led();
    assert_eq!(handle.seal_past_soft(now), StopDecision::Leads);
    assert_eq!(handle.seal_past_soft(past_soft), StopDecision::RanOut);
    assert_eq!(handle.seal_past_soft(past_soft), StopDecision::GivenUp);
    assert!(handle.holds(past_soft.at) && handle.claim().unwrap().sealed);
    let handle = led();
    handle.give_up(now, EndReason::Resigned);
    assert_eq!(
        handle.seal_past_soft(past_soft),
        StopDecision::GivenUp,
        "it was resigned, and did not run out"
    );
    handle.withdraw(now, EndReason::Lost);
    assert_eq!(handle.seal_past_soft(past_soft), StopDecision::GivenUp);
}
