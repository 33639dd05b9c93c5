//! Real candidates and real servers on hosts of their own, with faults of all kinds: one leader at a time,
//! growing terms, no leader inside another's validity, steady readiness, and a leader while a majority is
//! healthy.
//!
//! All hosts are on this machine, so they share `CLOCK_BOOTTIME`. `make chaos` runs for `CHAOS_SECONDS` from
//! `CHAOS_SEED`; without them the test is short. The same seed gives the same faults in the same order; how
//! real processes react to them differs.

mod change;
mod faults;
mod fixture;
mod liveness;
mod network;
mod observer;
mod planted;
mod readiness;
mod resource;
mod stalls;
mod validity;

use std::sync::Arc;
use std::time::Duration;

use change::VoterChange;
use faults::{FaultCounts, Rng};
use fixture::{CANDIDATES, ChaosFixture};
use observer::Observer;
use quorate_testkit::candidate::{boot_time, eventually, since};
use quorate_testkit::leader_sampler::{LeaderEndpoint, LeaderSample, assert_single_leader};
use quorate_testkit::lockers::LockHistory;
use resource::Resource;
use stalls::Stalls;

const DEFAULT_SECONDS: u64 = 11;
const STORM_DURATION: Duration = Duration::from_secs(9);
/// The number of storms between deliberate resets of all voters.
const RESET_AFTER: usize = 3;
/// One storm in this many hits a change of the voters, unless the test is short.
const CHANGE_EVERY: usize = 2;
/// The minimum number of storms, even in a short run on a slow machine.
const MIN_STORMS: usize = 2;

fn env_number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable}: {text:?}")))
}

fn seed() -> u64 {
    env_number("CHAOS_SEED").unwrap_or(1)
}

struct Run {
    fixture: ChaosFixture,
    rng: Rng,
    stalls: Stalls,
    /// Shared by all rounds, because terms must also grow across resets.
    resource: Arc<Resource>,
    holds: LockHistory,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    faults: FaultCounts,
    responses: usize,
    events: usize,
    validities: usize,
    quiet: Duration,
    slowest_recovery: Duration,
    slowest_failover: Duration,
}

impl Run {
    fn new(seed: u64) -> Self {
        let run = Self {
            fixture: ChaosFixture::new(),
            rng: Rng::of_seed(seed),
            stalls: Stalls::measure(),
            resource: Arc::default(),
            holds: LockHistory::default(),
            totals: Totals::default(),
        };
        run.recover();
        run
    }

    /// Waits until all is healthy. Returns how long there was no leader.
    fn recover(&self) -> Duration {
        let took = liveness::leader(&self.fixture, &self.stalls).took;
        self.fixture.wait_for_stable_members();
        for agent in self.fixture.agents() {
            eventually("every candidate is ready", || agent.code("/readyz?role=any") == 200);
        }
        took
    }

    /// Observes a storm, a quiet period and an outage. The last two give each check a case with any seed.
    fn round(&mut self, storm: impl FnOnce(&mut Self)) {
        let observer = Observer::at(&self.fixture.addresses(), &self.resource);
        self.fixture.has_changed_voters = false;
        storm(self);
        let quiet = readiness::QuietPeriod::wait(&self.fixture);
        self.outage();
        observer.wait_for_leader();
        let (seen, losses) = observer.finish();
        self.totals.validities += validity::check(&seen, &self.fixture.terms_released_early());
        readiness::check(&losses, &quiet, &self.fixture, &self.stalls);
        let events = seen.iter().filter(|sample| sample.endpoint == LeaderEndpoint::Watch).count();
        assert!(0 < events && events < seen.len(), "nobody was seen to lead");
        self.totals.events += events;
        self.totals.responses += seen.len() - events;
        self.totals.quiet += self.stalls.time_without_stalls(&quiet.period);
    }

    fn storm(&mut self, changes_voters: bool, resets: bool) {
        let Self { fixture, rng, holds, totals, .. } = self;
        let change = changes_voters.then(|| VoterChange::begin(fixture, holds, rng, &mut totals.faults));
        faults::storm(fixture, rng, STORM_DURATION, &mut totals.faults);
        self.totals.slowest_recovery = self.totals.slowest_recovery.max(self.recover());
        if let Some(change) = change {
            change.finish(&mut self.fixture, &self.holds);
            self.recover();
        }
        if resets {
            *self.totals.faults.entry(reset(&mut self.fixture)).or_default() += 1;
            self.recover();
        }
    }

    /// The faults last until another candidate leads.
    fn outage(&mut self) {
        let leader = liveness::leader(&self.fixture, &self.stalls).candidate;
        let faults = faults::outage(&mut self.rng, leader, self.fixture.present);
        for fault in &faults {
            fault.begin(&mut self.fixture, &mut self.totals.faults);
        }
        let took = liveness::successor(&self.fixture, &self.stalls, leader).took;
        self.totals.slowest_failover = self.totals.slowest_failover.max(took);
        for fault in faults {
            fault.end(&mut self.fixture);
        }
        self.recover();
    }
}

/// As the manual has it: all candidates are stopped, the voters' data is removed, the candidates are started
/// again. Returns what happened, for people. A clock that a storm has set ahead makes terms that a reset must
/// not take back.
fn reset(fixture: &mut ChaosFixture) -> &'static str {
    (0..CANDIDATES).for_each(|candidate| fixture.stop_candidate(candidate, true));
    // One that died behind a cut has left connections, which a server would close after its tcp-keepalive of
    // minutes.
    fixture.voters.iter().for_each(|voter| voter.address.reset());
    fixture.begin_reset(0);
    let reset = fixture.end_reset().unwrap();
    let is_behind = String::from_utf8_lossy(&reset.stderr).contains("is ahead of the voters' clocks");
    assert_ne!(
        reset.status.success(),
        is_behind,
        "nothing else keeps it from removing everything: {reset:?}"
    );
    (0..CANDIDATES).for_each(|candidate| fixture.start(candidate));
    if is_behind { "resets refused, because terms are ahead of the clocks" } else { "resets of everything" }
}

fn run_chaos_for(whole: Duration, seed: u64) {
    let mut run = Run::new(seed);
    let begun = boot_time();
    let mut storms = 0;

    while storms < MIN_STORMS || since(begun) < whole {
        let changes_voters = whole.as_secs() > DEFAULT_SECONDS && storms % CHANGE_EVERY == 0;
        storms += 1;
        run.round(|run| run.storm(changes_voters, storms % RESET_AFTER == 0));
    }

    let Totals { faults, responses, events, validities, quiet, slowest_recovery, slowest_failover } =
        run.totals;
    let injected = faults.values().sum::<usize>();
    let took = since(begun).as_secs();
    let (accepted, refused) = run.resource.counts();

    println!(
        "{injected} faults in {storms} storms survived in {took} s, never two leaders by {responses} answers,"
    );
    println!("{events} events and {accepted} acts; {refused} late acts refused;");
    println!("a lock held {} times while the voters changed, never by two;", run.holds.count());
    println!("{validities} successors waited for the reported validity;");
    println!("steady readiness in {quiet:.1?} without faults or stalls;");
    println!(
        "a leader at most {slowest_recovery:.1?} after a storm, and {slowest_failover:.1?} into an outage"
    );
    for (kind, times) in faults {
        println!("{times:>6}  {kind}");
    }
}

#[test]
#[ignore = "tier 3: needs network namespaces"]
fn single_leader_under_process_clock_and_network_faults() {
    let seconds = env_number("CHAOS_SECONDS").unwrap_or(DEFAULT_SECONDS);
    let replay = format!("replay with: make chaos CHAOS_SEED={} CHAOS_SECONDS={seconds}", seed());
    let test = "chaos::single_leader_under_process_clock_and_network_faults";
    let has_passed = network::in_namespace(test, &[], || {
        println!("{replay}");
        run_chaos_for(Duration::from_secs(seconds), seed());
    });
    assert!(has_passed, "{replay}");
}

/// Whether the observer accepts these samples: identity, term, and the times of request and response in
/// milliseconds.
fn is_accepted(seen: &[(&str, u64, u64, u64)]) -> bool {
    let sample = |&(identity, term, sent, received): &(&str, u64, u64, u64)| LeaderSample {
        identity: identity.to_owned(),
        endpoint: LeaderEndpoint::Leaderz,
        term: Some(term),
        sent: Duration::from_millis(sent),
        received: Duration::from_millis(received),
        validity: Duration::ZERO,
    };
    let seen: Vec<_> = seen.iter().map(sample).collect();
    std::panic::catch_unwind(|| assert_single_leader(&seen)).is_ok()
}

#[test]
fn checker_detects_overlapping_leaders_and_non_increasing_terms() {
    assert!(is_accepted(&[("a", 1, 0, 2), ("a", 1, 4, 9), ("b", 2, 8, 10), ("b", 2, 12, 14)]));
    assert!(!is_accepted(&[("a", 1, 0, 2), ("b", 2, 4, 6), ("a", 1, 8, 10)]), "two at once");
    assert!(!is_accepted(&[("a", 1, 0, 2), ("b", 1, 4, 6)]), "a term that repeats");
    assert!(!is_accepted(&[("a", 2, 0, 2), ("b", 1, 4, 6)]), "a term that falls");
}
