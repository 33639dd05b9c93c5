//! The Rust model of a voter responds as the script does, which is the truth, on every server version.
//!
//! Random sequences of requests about two elections, with events at servers (flushes, evictions, stray
//! deletions, foreign clients, steps of the wall clock, a demotion and promotion, restarts with and without
//! data), go to a real server and to the model. Requests come from three hosts, whose clocks run as the test
//! says. After every step the responses and a full observation must agree; only the time left of a key may
//! differ, by what the test took.

mod lists;
mod names;

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use quorate_fakes::{Caller, Server, VoterModel};
use quorate_local_redis::RestartData;
use quorate_proto::{
    Ballot, ClockId, GrantTerm, HostClockReading, LeaseKey, ListVersion, Memory as Remembered, Mutation,
    Observation, Operation, PollOptions, RecordLocation, RecordVersion, ServerRunId, Sighting, TrustServers,
    VersionHighWaterMark, VoterRequest, VoterResponse, hash_bucket_of,
};
use quorate_redis::{Scope, Voter, VoterSettings};
use quorate_testkit::wall_clock::WallClock;
use quorate_testkit::{HOLDER_JSON, TEST_TIMEOUT, Version, VoterFixture};

/// So long that no key ends during a test.
const TTLS: [Duration; 3] = [Duration::from_secs(200), Duration::from_mins(5), Duration::from_mins(10)];
/// What the test itself may take between setting a key and reading it.
const SLACK: Duration = Duration::from_secs(30);
/// By how much a wall clock steps, in seconds: so that no sum of some of them is a ttl.
const WALL_STEPS: [i64; 4] = [45, -45, 365, -365];
const CASES: u32 = 192;
/// The other modes differ in a few rules only, and the simulated server in no rule.
const FEWER_CASES: u32 = 64;
const STEPS: usize = 60;

/// One step, as raw choices, so that a failing sequence shrinks well.
#[derive(Clone, Copy, Debug)]
struct Step {
    kind: u8,
    ballot: u8,
    choice: u8,
    term: u16,
    /// Which election, and from which host.
    selector: u8,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = (0..100_u8, 0..3_u8, any::<u8>(), 0..1000_u16, 0..10_u8);
    proptest::collection::vec(
        step.prop_map(|(kind, ballot, choice, term, selector)| Step { kind, ballot, choice, term, selector }),
        1..=STEPS,
    )
}

/// A real voter and the model of it, kept in step.
struct ServerAndModel {
    fixture: VoterFixture,
    wall_clock: WallClock,
    /// Two elections that share the place of their removed records, and one of other voters.
    scopes: [Scope; 2],
    other_voters_scope: Scope,
    /// What all requests call the voter.
    name: &'static str,
    /// The version of the lists in all requests.
    list: Option<ListVersion>,
    model: VoterModel,
    trust: TrustServers,
    version: Version,
    /// Changes only when the server restarts, or becomes a primary or a replica.
    run: ServerRunId,
    primary: bool,
    time_us: u64,
    /// The latest observation of each election, for requests that compare.
    seen: [Option<Observation>; 2],
    /// What the clocks of all hosts show.
    host_ms: u64,
    /// The kinds of response that were compared.
    covered_responses: BTreeSet<String>,
}

impl ServerAndModel {
    fn new(version: Version, trust: TrustServers) -> Self {
        let wall_clock = WallClock::new();
        let mut fixture =
            VoterFixture::with(quorate_testkit::server_options(wall_clock.program(&version.binary())));
        fixture.voter =
            Voter::new(VoterSettings { trust, ..quorate_testkit::settings(&fixture.server.url()) });
        let run = server_life(&fixture);

        let neighbour = (0..100_000)
            .map(|tail| format!("n{tail}"))
            .find(|name| hash_bucket_of(name) == hash_bucket_of("orders"));
        let scope = |election: &str| Scope::new("quorate", election, ["a", "b", "c"], "a");

        Self {
            fixture,
            wall_clock,
            scopes: [scope("orders"), scope(&neighbour.unwrap())],
            other_voters_scope: Scope::new("quorate", "orders", ["a", "x", "y"], "a"),
            name: "a",
            list: None,
            model: VoterModel::new(Mutation::none()),
            trust,
            version,
            run,
            primary: true,
            time_us: 0,
            seen: [None; 2],
            host_ms: 1_000_000,
            covered_responses: BTreeSet::new(),
        }
    }

    fn reset(&mut self) {
        if !self.primary {
            self.fixture.redis(&["REPLICAOF", "NO", "ONE"]);
        }
        self.fixture.redis(&["FLUSHALL"]);
        self.model = VoterModel::new(Mutation::none()).trusting(self.trust);
        (self.primary, self.seen, self.run) = (true, [None; 2], server_life(&self.fixture));
    }

    async fn run_step(&mut self, step: Step) {
        let selector = usize::from(step.selector.is_multiple_of(3));
        let scope = self.scopes[selector].clone();

        match step.kind {
            // It neither evicts nor replicates.
            5 | 10..=12 if self.version == Version::Simulated => {}
            0..=1 if self.primary => {
                self.fixture.redis(&["FLUSHALL"]);
                self.model.flush();
            }
            2..=3 if self.primary => {
                self.fixture.redis(&["DEL", scope.lease_key()]);
                self.model.drop_key(scope.election());
            }
            4 if self.primary => {
                self.fixture.redis(&["UNLINK", scope.memory_key()]);
                self.model.drop_memory();
            }
            5 if self.primary => self.evict_everything(),
            6..=9 if self.primary => self.set_foreign_key(&scope, step.choice.is_multiple_of(2)),
            10..=12 => {
                let words =
                    if self.primary { ["REPLICAOF", "127.0.0.1", "1"] } else { ["REPLICAOF", "NO", "ONE"] };
                self.fixture.redis(&words);
                self.primary = !self.primary;
                self.run = server_life(&self.fixture);
            }
            13 if self.primary => {
                let memory =
                    if step.choice.is_multiple_of(2) { RestartData::Saved } else { RestartData::Empty };
                self.fixture.server.restart(memory).unwrap();
                if memory == RestartData::Empty {
                    self.model.flush();
                }
                self.run = server_life(&self.fixture);
                // The first request may be the one that finds the old connection dead.
                self.send_request(&scope, Operation::Release { ballot: Ballot(99) }.into(), true).await;
            }
            89..=92 if self.primary => self.send_batch(step).await,
            85..=88 if self.primary => {
                let seconds = WALL_STEPS[usize::from(step.choice) % WALL_STEPS.len()];
                self.wall_clock.step(seconds * 1_000_000);
                self.host_ms += seconds.unsigned_abs() * 1000 / (1 + u64::from(step.ballot));
                // A server deletes what has expired when somebody asks for it, or by and by: as the model,
                // now.
                for scope in &self.scopes {
                    self.fixture.redis(&["EXISTS", scope.lease_key()]);
                }
            }
            14..=16 => {
                let other_voters_scope = self.other_voters_scope.clone();
                self.send_request(
                    &other_voters_scope,
                    Operation::observe(Some(step.term.into())).into(),
                    false,
                )
                .await;
            }
            _ => {
                let seen = self.seen[selector];
                let operation = operation(step, seen);
                let high_water = high_water(step, seen);
                let sent = self.reading(step);
                self.send_request(&scope, VoterRequest { operation, high_water, sent, list: None }, false)
                    .await;
            }
        }

        for scope in self.scopes.clone() {
            self.send_request(&scope, Operation::observe(None).into(), false).await;
        }
        if self.trust == TrustServers::Data && self.primary && step.term.is_multiple_of(3) {
            self.mark_held_record(selector, step).await;
        }
    }

    /// With `data` a record is marked only after its lease key has gone, which random steps seldom reach.
    async fn mark_held_record(&mut self, selector: usize, step: Step) {
        let Some(seen) = self.seen[selector].map(|shown| shown.seen).filter(|seen| !seen.released) else {
            return;
        };
        let scope = self.scopes[selector].clone();
        if step.choice & 4 == 0 {
            self.fixture.redis(&["DEL", scope.lease_key()]);
            self.model.drop_key(scope.election());
        }
        let options = PollOptions { unchanged: Some(TTLS[0]), ..PollOptions::default() };
        let operation = Operation::Observe { proposal: Some(1), options };
        let high_water = Some(VersionHighWaterMark { instance: seen.instance, version: seen.version });
        self.send_request(
            &scope,
            VoterRequest { operation, high_water, sent: self.reading(step), list: None },
            false,
        )
        .await;
    }

    /// Some requests have no clocks, and some were overtaken.
    fn reading(&self, step: Step) -> Option<HostClockReading> {
        let boot_ms = self.host_ms - if step.term.is_multiple_of(7) { 100_000 } else { 0 };
        let reading =
            HostClockReading { clock: ClockId(u64::from(step.selector / 6)), boot_ms, raw_ms: boot_ms - 500 };
        (step.selector != 9).then_some(reading)
    }

    /// The server is full for a moment, and may remove what it likes.
    fn evict_everything(&mut self) {
        let set = |what, to| ["CONFIG", "SET", what, to];
        self.fixture.redis(&set("maxmemory-policy", "allkeys-random"));
        self.fixture.redis(&set("maxmemory", "1"));
        self.fixture.redis(&set("maxmemory", "0"));
        self.fixture.redis(&set("maxmemory-policy", "noeviction"));
        self.model.flush();
    }

    fn set_foreign_key(&mut self, scope: &Scope, is_lasting: bool) {
        let key = scope.lease_key();
        let ttl = TTLS[0].as_millis().to_string();
        let words: &[&str] = if is_lasting {
            &["SET", key, "redlock", "NX"]
        } else {
            &["SET", key, "redlock", "NX", "PX", &ttl]
        };
        self.fixture.redis(words);
        self.time_us = server_time_us(&self.fixture);
        let server = self.server();
        self.model.set_foreign_key(scope.election(), &server, (!is_lasting).then_some(TTLS[0]));
    }

    /// More requests at a time than go alone: those that wait for the first go in one request, in the same
    /// order.
    async fn send_batch(&mut self, step: Step) {
        self.time_us = server_time_us(&self.fixture);
        let request = |number: u8| {
            let selector = usize::from(number % 2);
            let step =
                Step { kind: 35 + (step.choice.wrapping_add(number * 7)) % 35, ballot: number % 3, ..step };
            let operation = operation(step, self.seen[selector]);
            (
                self.scopes[selector].clone(),
                VoterRequest { sent: self.reading(step), list: self.list, ..operation.into() },
            )
        };
        let requests: Vec<_> = (0..12).map(request).collect();
        let voter = &self.fixture.voter;
        let asked = requests
            .iter()
            .map(|(scope, request)| voter.send_request(scope, request, HOLDER_JSON, TEST_TIMEOUT));
        let replies = futures_util::future::join_all(asked).await;
        for ((scope, request), reply) in requests.iter().zip(replies) {
            let caller = Caller { lists: scope.lists().text(), voter: self.name, election: scope.election() };
            let modelled = self.model.apply(&self.server(), &caller, request).response;
            assert_eq!(reply.response, modelled, "{request:?}, error {:?}", reply.error);
        }
    }

    async fn send_request(&mut self, scope: &Scope, request: VoterRequest, may_fail: bool) -> VoterResponse {
        let request =
            VoterRequest { list: self.list.filter(|_| *scope != self.other_voters_scope), ..request };
        self.time_us = server_time_us(&self.fixture);
        // The server reads its clock only now and then, so the sign can change during the request.
        let had_negative_uptime = request.high_water.is_some() && has_negative_uptime(&self.fixture);

        let reply = self.fixture.voter.send_request(scope, &request, HOLDER_JSON, TEST_TIMEOUT).await;
        if may_fail && reply.response == VoterResponse::Silent {
            return reply.response;
        }
        if let VoterResponse::Observed(observation) = reply.response {
            // The time at which the script ran is the one that went into a new instance.
            self.time_us = observation.time_us;
            if let Some(selector) = self.scopes.iter().position(|other| other == scope) {
                self.seen[selector] = Some(observation);
            }
        }
        self.covered_responses.extend(kinds_of(reply.response));

        let caller = Caller { lists: scope.lists().text(), voter: self.name, election: scope.election() };
        let mut modelled = self.model.apply(&self.server(), &caller, &request);
        if let VoterResponse::Observed(Observation { uptime: None, .. }) = reply.response
            && let VoterResponse::Observed(Observation { uptime: uptime @ Some(_), .. }) =
                &mut modelled.response
            && (had_negative_uptime || has_negative_uptime(&self.fixture))
        {
            *uptime = None;
        }
        assert!(
            responses_match(reply.response, modelled.response),
            "{} {request:?}, error {:?}\nreal  {:?}\nmodel {:?}",
            scope.election(),
            reply.error,
            reply.response,
            modelled.response
        );
        reply.response
    }

    fn server(&self) -> Server {
        Server { primary: self.primary, ..Server::primary(self.run, self.time_us) }
    }
}

fn operation(step: Step, seen: Option<Observation>) -> Operation {
    // The third one clears up.
    let ballot = Ballot([0, 1, 31][usize::from(step.ballot)]);
    let ttl = TTLS[usize::from(step.choice) % TTLS.len()];
    let term = step.term.into();

    match (step.kind, seen) {
        (17..=34, Some(Observation { seen, term: shown, .. })) => {
            let seen = maybe_corrupt(seen, step.choice);
            let (term, seen) = match step.choice & 0x30 {
                0 | 16 => (GrantTerm::Proposed(term), seen),
                // Most of these are just above the name's term, or equal to it.
                32 if term % 4 != 0 => {
                    (GrantTerm::Free(shown + term % 4 - 1), RecordVersion { version: 0, ..seen })
                }
                32 => (GrantTerm::Free(term), seen),
                _ => (GrantTerm::Adopt(term), seen),
            };
            Operation::Grant { ballot, ttl, seen, key_did_not_expire: step.choice & 64 != 0, term }
        }
        // An ordinary renewal changes neither term nor ttl.
        (
            35..=44,
            Some(Observation {
                seen: RecordVersion { holder: Some(ballot), .. }, term, ttl: Some(ttl), ..
            }),
        ) => Operation::Confirm { ballot, term, ttl },
        (35..=54, _) => Operation::Confirm { ballot, term, ttl },
        (55..=69, _) => Operation::Release { ballot },
        (70..=84, Some(Observation { seen, memory, .. })) => {
            let instance =
                maybe_corrupt(RecordVersion { instance: memory.instance, ..seen }, step.choice).instance;
            let floor = (step.choice & 32 == 0).then_some(term);
            let waited = if step.choice & 64 == 0 { memory.waited } else { Duration::from_secs(7) };
            Operation::Join {
                instance,
                floor,
                add: ttl * u32::from(step.choice % 4),
                waited,
                ttl,
                unused_for: Duration::ZERO,
            }
        }
        _ => {
            let unchanged = (step.choice & 2 != 0).then_some(ttl * u32::from(step.ballot));
            // The model stores an index and the script a name. They agree for the first voter of all callers.
            let sighting = Sighting { voter: 0, began_us: term };
            let options = PollOptions {
                reads_wait_time: step.choice & 1 != 0,
                unchanged,
                sighting: (step.choice & 4 != 0).then_some(sighting),
                ..PollOptions::default()
            };
            Operation::Observe { proposal: Some(term.into()), options }
        }
    }
}

fn high_water(step: Step, seen: Option<Observation>) -> Option<VersionHighWaterMark> {
    let seen = seen.filter(|_| step.term % 4 != 1)?.seen;
    // Seldom above what is there, which is a rollback.
    let version = if step.term.is_multiple_of(99) { seen.version + 5 } else { seen.version };
    Some(VersionHighWaterMark { instance: seen.instance, version })
}

/// Every kind of response.
const EXPECTED_RESPONSES: [&str; 19] = [
    "Amnesia",
    "Confirmed",
    "Granted",
    "Joined",
    "Lost",
    "Mismatch",
    "Observed a mark of a record",
    "Observed a mark of the memory",
    "Observed a pin",
    "Observed a renewal",
    "Observed Memory",
    "Observed Nowhere",
    "Refused(Changed)",
    "Refused(Foreign)",
    "Refused(Held)",
    "Refused(Joining)",
    "Refused(Released)",
    "Released",
    "Replica",
];

fn kinds_of(response: VoterResponse) -> Vec<String> {
    let VoterResponse::Observed(shown) = response else {
        return vec![format!("{response:?}").replace("(List", " ").split(' ').next().unwrap().to_owned()];
    };
    let is_pin = shown.location == RecordLocation::Memory && shown.seen.holder.is_none();
    let details = [
        (true, format!("{:?}", shown.location)),
        (shown.unchanged > Some(Duration::ZERO), "a mark of a record".to_owned()),
        (shown.memory.age > shown.memory.waited, "a mark of the memory".to_owned()),
        (is_pin, "a pin".to_owned()),
        (shown.renewed_us.is_some(), "a renewal".to_owned()),
    ];
    details.into_iter().filter(|(is_so, _)| *is_so).map(|(_, what)| format!("Observed {what}")).collect()
}

/// A version seen that is often right and sometimes not.
fn maybe_corrupt(mut seen: RecordVersion, choice: u8) -> RecordVersion {
    match choice % 16 {
        0 => seen.version += 1,
        1 | 2 => seen.released = true,
        3 => seen.instance.proposal += 1,
        _ => {}
    }
    seen
}

/// Whether two responses are the same but for the time that the test itself took.
fn responses_match(real: VoterResponse, model: VoterResponse) -> bool {
    let left = |response| match response {
        VoterResponse::Observed(Observation { key: LeaseKey::Holders { left }, .. }) => Some(left),
        VoterResponse::Observed(Observation { key: LeaseKey::Foreign { left }, .. }) => left,
        _ => None,
    };
    // Marks have the server's time, which the model knows only roughly.
    let times = |response| match response {
        VoterResponse::Observed(Observation { memory, unchanged, renewed_us, .. }) => {
            [left(response), Some(memory.age), unchanged, renewed_us.map(Duration::from_micros)]
        }
        _ => [None; 4],
    };
    let is_near = |(real, model): (Option<Duration>, Option<Duration>)| {
        real.is_some() == model.is_some()
            && real.unwrap_or_default().abs_diff(model.unwrap_or_default()) <= SLACK
    };
    times(real).into_iter().zip(times(model)).all(is_near) && without_times(real) == without_times(model)
}

/// What a new instance says of the time depends on when exactly the script ran.
fn without_times(response: VoterResponse) -> VoterResponse {
    let VoterResponse::Observed(mut observation) = response else { return response };
    (observation.time_us, observation.unchanged, observation.renewed_us) = (0, None, None);
    observation.uptime = observation.uptime.map(|_| Duration::ZERO);
    observation.seen.instance.time_us = 0;
    observation.memory = Remembered {
        instance: quorate_proto::Instance { time_us: 0, ..observation.memory.instance },
        age: Duration::ZERO,
        ..observation.memory
    };
    observation.key = match observation.key {
        LeaseKey::Free => LeaseKey::Free,
        LeaseKey::Holders { .. } => LeaseKey::Holders { left: Duration::ZERO },
        LeaseKey::Foreign { left } => LeaseKey::Foreign { left: left.map(|_| Duration::ZERO) },
    };
    VoterResponse::Observed(observation)
}

fn server_time_us(fixture: &VoterFixture) -> u64 {
    let time = fixture.redis(&["TIME"]);
    let (seconds, us) = time.split_once('\n').unwrap();
    seconds.parse::<u64>().unwrap() * 1_000_000 + us.parse::<u64>().unwrap()
}

/// Whether the server's clock was set to before its start. The script then shows no uptime, which rules out
/// the recovery of a lease after a restart. The model shows zero, so the proof covers more recoveries than
/// can happen.
fn has_negative_uptime(fixture: &VoterFixture) -> bool {
    fixture.redis(&["INFO", "server"]).contains("uptime_in_seconds:-")
}

fn server_life(fixture: &VoterFixture) -> ServerRunId {
    let field = |section, name: &str| {
        let text = fixture.redis(&["INFO", section]);
        let rest = text.split(&format!("\n{name}:")).nth(1).unwrap().to_owned();
        rest.split('\r').next().unwrap().to_owned()
    };
    format!("{} {}", field("server", "run_id"), field("replication", "master_replid")).parse().unwrap()
}

/// Runs random sequences of steps, each on an empty voter. Returns the kinds of response that were compared.
fn run_random_sequences(
    pair: ServerAndModel,
    cases: u32,
    run_step: &impl AsyncFn(&mut ServerAndModel, Vec<Step>),
) -> BTreeSet<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let pair = std::cell::RefCell::new(pair);
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    // The same sequences each time, so that what they reach does not depend on chance.
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let outcome = TestRunner::new_with_rng(config, random).run(&steps(), |steps| {
        let mut pair = pair.borrow_mut();
        pair.reset();
        runtime.block_on(run_step(&mut pair, steps));
        Ok(())
    });
    // Its own text shows the shortest sequence.
    assert!(outcome.is_ok(), "{}", outcome.unwrap_err());
    pair.into_inner().covered_responses
}

fn assert_model_matches_script(version: Version, trust: TrustServers) {
    let is_simulated = version == Version::Simulated;
    let cases = if trust == TrustServers::None && !is_simulated { CASES } else { FEWER_CASES };
    let covered_responses =
        run_random_sequences(ServerAndModel::new(version, trust), cases, &async |pair, steps| {
            for step in steps {
                pair.run_step(step).await;
            }
        });

    // With `all` no memory is young, and no mark proves anything.
    let is_of_waiting = |kind: &str| kind.contains("Joining") || kind.contains("a mark");
    let is_expected = |kind: &&&str| match trust {
        TrustServers::None => !is_simulated || !["Replica", "Observed a mark of the memory"].contains(kind),
        // The rule is that of `none`, and too rare for these few cases.
        TrustServers::Data => !kind.contains("a mark of the memory"),
        TrustServers::All => !is_of_waiting(kind),
    };

    let missing: Vec<_> = EXPECTED_RESPONSES
        .iter()
        .filter(is_expected)
        .filter(|kind| !covered_responses.contains(**kind))
        .collect();
    assert!(
        missing.is_empty(),
        "a comparison that reaches too little proves nothing: {missing:?} of {covered_responses:?}"
    );
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_on_redis_6_2() {
    assert_model_matches_script(Version::Redis62, TrustServers::None);
}

#[test]
#[ignore = "tier 3"]
fn model_matches_script_on_redis_7_0() {
    assert_model_matches_script(Version::Redis70, TrustServers::None);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_on_valkey_8_1() {
    assert_model_matches_script(Version::Valkey81, TrustServers::None);
}

#[test]
#[ignore = "tier 3: needs the simulated server"]
fn model_matches_script_on_simulated_server() {
    assert_model_matches_script(Version::Simulated, TrustServers::None);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_in_trust_mode_data() {
    assert_model_matches_script(Version::Redis62, TrustServers::Data);
    assert_model_matches_script(Version::Valkey81, TrustServers::Data);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_in_trust_mode_all() {
    assert_model_matches_script(Version::Redis62, TrustServers::All);
    assert_model_matches_script(Version::Redis70, TrustServers::All);
}
