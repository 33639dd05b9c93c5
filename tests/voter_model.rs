//! The Rust model of a voter responds as the script does, which is the truth, on every server version.
//!
//! Random sequences of requests about two elections, with events at servers (flushes, evictions, stray deletions,
//! foreign clients, steps of the wall clock, a demotion and promotion, restarts with and without data), go to a real
//! server and to the model. Some requests use the scripts of the program released as commit 1723ee8. After every step
//! the responses and a full observation must agree; only the time left of a key may differ, by what the test took.
#![expect(clippy::unwrap_used, reason = "a test ends where a value is not what it must be")]

mod common;

use std::collections::BTreeSet;
use std::time::Duration;

use common::wall_clock::WallClock;
use common::{PATIENT, Rig, Version, WHO};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use quorate::core::{
    Ballot, Caller, GrantTerm, HighWater, LeaseKey, Memory as Remembered, Mutation, Observation, Operation,
    RecordVersion, Server, ServerLife, Standing, VoterModel, VoterRequest, VoterResponse, group_of,
};
use quorate::local::{RestartData, ServerOptions};
use quorate::voter::Scope;

/// So long that no key ends during a test.
const TTLS: [Duration; 3] = [Duration::from_secs(200), Duration::from_mins(5), Duration::from_mins(10)];
/// What the test itself may take between setting a key and looking at it.
const SLACK: Duration = Duration::from_secs(30);
/// By how much a wall clock steps, in seconds: so that no sum of some of them is a ttl.
const WALL_STEPS: [i64; 4] = [45, -45, 365, -365];
const CASES: u32 = 192;
const STEPS: usize = 60;
/// What the released program's scripts begin with, and each of them.
const PRELUDE: &str = include_str!("format_1/prelude.lua");
const SCRIPTS: [(&str, &str); 5] = [
    ("observe", include_str!("format_1/observe.lua")),
    ("grant", include_str!("format_1/grant.lua")),
    ("confirm", include_str!("format_1/confirm.lua")),
    ("release", include_str!("format_1/release.lua")),
    ("join", include_str!("format_1/join.lua")),
];

/// One step, as raw choices, so that a failing sequence shrinks well.
#[derive(Clone, Copy, Debug)]
struct Step {
    kind: u8,
    ballot: u8,
    choice: u8,
    term: u16,
    /// Which election, and whether by the released program.
    info: u8,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = (0..100_u8, 0..3_u8, any::<u8>(), 0..1000_u16, 0..10_u8);
    proptest::collection::vec(
        step.prop_map(|(kind, ballot, choice, term, info)| Step { kind, ballot, choice, term, info }),
        1..=STEPS,
    )
}

/// A real voter and the model of it, kept in step.
struct Pair {
    rig: Rig,
    wall_clock: WallClock,
    /// Two elections that share the place of their removed records, and one of other voters.
    scopes: [Scope; 2],
    others: Scope,
    model: VoterModel,
    /// Another one only after a restart, and where it becomes a primary or a replica.
    run: ServerLife,
    primary: bool,
    time_us: u64,
    /// The latest observation of each election, by each program, for questions that compare.
    seen: [[Option<Observation>; 2]; 2],
    /// The kinds of answer that were compared.
    reached: BTreeSet<String>,
}

impl Pair {
    fn new(version: Version) -> Self {
        let wall_clock = WallClock::new();
        let rig = Rig::with(ServerOptions::new(wall_clock.program(&version.binary())));
        let run = run_of(&rig);
        let neighbour =
            (0..100_000).map(|tail| format!("n{tail}")).find(|name| group_of(name) == group_of("orders"));
        let scope = |election: &str| Scope::new("quorate", election, common::NAMES, "a");
        Self {
            rig,
            wall_clock,
            scopes: [scope("orders"), scope(&neighbour.unwrap())],
            others: Scope::new("quorate", "orders", ["a", "x", "y"], "a"),
            model: VoterModel::new(Mutation::none()),
            run,
            primary: true,
            time_us: 0,
            seen: [[None; 2]; 2],
            reached: BTreeSet::new(),
        }
    }

    fn reset(&mut self) {
        if !self.primary {
            self.rig.redis(&["REPLICAOF", "NO", "ONE"]);
        }
        self.rig.redis(&["FLUSHALL"]);
        self.model = VoterModel::new(Mutation::none());
        (self.primary, self.seen, self.run) = (true, [[None; 2]; 2], run_of(&self.rig));
    }

    async fn take(&mut self, step: Step) {
        let (info, by_old) = (usize::from(step.info.is_multiple_of(3)), step.info >= 7);
        let scope = self.scopes[info].clone();
        match step.kind {
            0..=1 if self.primary => {
                self.rig.redis(&["FLUSHALL"]);
                self.model.flush();
            }
            2..=3 if self.primary => {
                self.rig.redis(&["DEL", scope.lease_key()]);
                self.model.drop_key(scope.election());
            }
            4 if self.primary => {
                self.rig.redis(&["UNLINK", scope.memory_key()]);
                self.model.drop_memory();
            }
            98..=99 if self.primary => {
                self.rig.redis(&["UNLINK", scope.record_key()]);
                self.model.drop_old_record(scope.election());
            }
            5 if self.primary => self.evict_everything(),
            6..=9 if self.primary => self.take_foreign(&scope, step.choice.is_multiple_of(2)),
            10..=12 => {
                let words =
                    if self.primary { ["REPLICAOF", "127.0.0.1", "1"] } else { ["REPLICAOF", "NO", "ONE"] };
                self.rig.redis(&words);
                self.primary = !self.primary;
                self.run = run_of(&self.rig);
            }
            13 if self.primary => {
                let memory =
                    if step.choice.is_multiple_of(2) { RestartData::Saved } else { RestartData::Empty };
                self.rig.server.restart(memory).unwrap();
                if memory == RestartData::Empty {
                    self.model.flush();
                }
                self.run = run_of(&self.rig);
                // The first question may be the one that finds the old connection dead.
                self.ask(&scope, Operation::Release { ballot: Ballot(99) }, None, true).await;
            }
            89..=92 if self.primary => self.ask_together(step).await,
            85..=88 if self.primary => {
                let seconds = WALL_STEPS[usize::from(step.choice) % WALL_STEPS.len()];
                self.wall_clock.step(seconds * 1_000_000);
                // A server deletes what has expired when somebody asks for it, or by and by: as the model, now.
                for scope in &self.scopes {
                    self.rig.redis(&["EXISTS", scope.lease_key()]);
                }
            }
            14..=16 => {
                let others = self.others.clone();
                self.ask(&others, Operation::Observe { proposal: Some(step.term.into()) }, None, false).await;
            }
            _ => {
                let seen = self.seen[info][usize::from(by_old)];
                let operation = operation(step, seen);
                let high_water = high_water(step, seen);
                if by_old {
                    self.ask_in_format_1(&scope, operation, high_water);
                } else {
                    self.ask(&scope, operation, high_water, false).await;
                }
            }
        }
        for scope in self.scopes.clone() {
            self.ask(&scope, Operation::Observe { proposal: None }, None, false).await;
        }
    }

    /// The server is full for a moment, and may remove what it likes.
    fn evict_everything(&mut self) {
        let set = |what, to| ["CONFIG", "SET", what, to];
        self.rig.redis(&set("maxmemory-policy", "allkeys-random"));
        self.rig.redis(&set("maxmemory", "1"));
        self.rig.redis(&set("maxmemory", "0"));
        self.rig.redis(&set("maxmemory-policy", "noeviction"));
        self.model.flush();
    }

    fn take_foreign(&mut self, scope: &Scope, is_lasting: bool) {
        let key = scope.lease_key();
        let ttl = TTLS[0].as_millis().to_string();
        let words: &[&str] = if is_lasting {
            &["SET", key, "redlock", "NX"]
        } else {
            &["SET", key, "redlock", "NX", "PX", &ttl]
        };
        self.rig.redis(words);
        self.time_us = time_of(&self.rig);
        let server = self.server();
        self.model.take_foreign(scope.election(), &server, (!is_lasting).then_some(TTLS[0]));
    }

    /// More questions at a time than go alone: those that wait for the first go in one request, in the same order.
    async fn ask_together(&mut self, step: Step) {
        self.time_us = time_of(&self.rig);
        let request = |number: u8| {
            let info = usize::from(number % 2);
            let step =
                Step { kind: 35 + (step.choice.wrapping_add(number * 7)) % 35, ballot: number % 3, ..step };
            let operation = operation(step, self.seen[info][0]);
            (self.scopes[info].clone(), VoterRequest { operation, high_water: None })
        };
        let requests: Vec<_> = (0..12).map(request).collect();
        let voter = &self.rig.voter;
        let asked = requests.iter().map(|(scope, request)| voter.ask(scope, request, WHO, PATIENT));
        let replies = futures_util::future::join_all(asked).await;
        for ((scope, request), reply) in requests.iter().zip(replies) {
            let caller = Caller { electorate: scope.electorate(), voter: "a", election: scope.election() };
            let modelled = self.model.apply(&self.server(), &caller, request).response;
            assert_eq!(reply.response, modelled, "{request:?}, error {:?}", reply.error);
        }
    }

    async fn ask(
        &mut self,
        scope: &Scope,
        operation: Operation,
        high_water: Option<HighWater>,
        may_fail: bool,
    ) {
        self.time_us = time_of(&self.rig);
        let request = VoterRequest { operation, high_water };
        let reply = self.rig.voter.ask(scope, &request, WHO, PATIENT).await;
        if may_fail && reply.response == VoterResponse::Silent {
            return;
        }
        if let VoterResponse::Observed(observation) = reply.response {
            // The time at which the script ran is the one that went into a new instance.
            self.time_us = observation.time_us;
            self.remember(scope, observation, 0);
        }
        self.reached.insert(kind_of(reply.response));
        let caller = Caller { electorate: scope.electorate(), voter: "a", election: scope.election() };
        let modelled = self.model.apply(&self.server(), &caller, &request);
        assert!(
            agree(reply.response, modelled.response),
            "{} {request:?}, error {:?}\nreal  {:?}\nmodel {:?}",
            scope.election(),
            reply.error,
            reply.response,
            modelled.response
        );
    }

    fn remember(&mut self, scope: &Scope, observation: Observation, program: usize) {
        if let Some(info) = self.scopes.iter().position(|other| other == scope) {
            self.seen[info][program] = Some(observation);
        }
    }

    /// The same question by the released program's own script.
    fn ask_in_format_1(&mut self, scope: &Scope, operation: Operation, high_water: Option<HighWater>) {
        let (name, arguments) = in_format_1(scope, operation);
        let script = SCRIPTS.iter().find(|(other, _)| *other == name).unwrap().1;
        let text = format!("{PRELUDE}\n{script}");
        let mark = high_water.map(|mark| [mark.instance.to_string(), mark.version.to_string()]);
        let [instance, version] = mark.unwrap_or_default();
        let mut words = vec!["EVAL", &text, "2", scope.record_key(), scope.lease_key()];
        words.extend([scope.electorate(), "a", &instance, &version]);
        words.extend(arguments.iter().map(String::as_str));
        self.time_us = time_of(&self.rig);
        let real = self.rig.server.command(&words);
        // A read-only replica refuses whatever would write before the script could say so.
        let Ok(real) = real else {
            assert!(!self.primary, "{operation:?}: {real:?}");
            return;
        };
        let fields: Vec<_> = real.split('\n').collect();
        if let ["observed", _, _, _, _, _, _, _, _, _, time_us, ..] = fields.as_slice() {
            self.time_us = time_us.parse().unwrap();
        }
        let caller = Caller { electorate: scope.electorate(), voter: "a", election: scope.election() };
        let request = VoterRequest { operation, high_water };
        let modelled = self.model.apply_format_1(&self.server(), &caller, &request).response;
        if let VoterResponse::Observed(observation) = modelled {
            self.remember(scope, observation, 1);
        }
        self.reached.insert(format!("format 1: {}", kind_of(modelled)));
        let expected = told_in_format_1(modelled);
        let same = fields[0].split(' ').chain(fields[1..].iter().copied()).take(expected.len());
        assert!(same.eq(expected.iter()), "{operation:?}\nreal  {real:?}\nmodel {modelled:?}");
    }

    fn server(&self) -> Server {
        Server { run: self.run, primary: self.primary, time_us: self.time_us }
    }
}

fn operation(step: Step, seen: Option<Observation>) -> Operation {
    let ballot = Ballot(step.ballot.into());
    let ttl = TTLS[usize::from(step.choice) % TTLS.len()];
    let term = step.term.into();
    match (step.kind, seen) {
        (17..=34, Some(Observation { seen, memory, .. })) => {
            let seen = distorted(seen, step.choice);
            let (term, seen) = match step.choice & 0x30 {
                0 | 16 => (GrantTerm::Proposed(term), seen),
                // The released program knows no such thing.
                32 if step.info < 7 => {
                    (GrantTerm::Free(term), RecordVersion { version: memory.removals, ..seen })
                }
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
                distorted(RecordVersion { instance: memory.instance, ..seen }, step.choice).instance;
            let floor = (step.choice & 32 == 0 || step.info >= 7).then_some(term);
            let waited = if step.choice & 64 == 0 { memory.waited } else { Duration::from_secs(7) };
            Operation::Join { instance, floor, add: ttl * u32::from(step.choice % 4), waited, ttl }
        }
        _ => Operation::Observe { proposal: Some(term.into()) },
    }
}

fn high_water(step: Step, seen: Option<Observation>) -> Option<HighWater> {
    let seen = seen.filter(|_| step.term.is_multiple_of(3))?.seen;
    // Seldom above what is there, which is a rollback.
    let version = if step.term.is_multiple_of(33) { seen.version + 5 } else { seen.version };
    Some(HighWater { instance: seen.instance, version })
}

/// The released program's script and its arguments.
fn in_format_1(scope: &Scope, operation: Operation) -> (&'static str, Vec<String>) {
    let ms = |ttl: Duration| ttl.as_millis().to_string();
    let flag = |is_set: bool| if is_set { "1" } else { "0" }.to_owned();
    match operation {
        Operation::Observe { proposal } => {
            ("observe", vec![proposal.map_or(String::new(), |bits| format!("{bits:032x}"))])
        }
        Operation::Grant { ballot, ttl, seen, key_did_not_expire: key_stood_still, term } => {
            let (mode, term) = match term {
                GrantTerm::Proposed(term) | GrantTerm::Free(term) => ("hint", term),
                GrantTerm::Adopt(term) => ("adopt", term),
            };
            let holder = seen.holder.map_or(String::new(), |holder| holder.to_string());
            let words = vec![
                ballot.to_string(),
                ms(ttl),
                mode.to_owned(),
                term.to_string(),
                seen.instance.to_string(),
            ];
            let rest = [
                holder,
                seen.version.to_string(),
                flag(seen.released),
                flag(key_stood_still),
                WHO.to_owned(),
            ];
            ("grant", words.into_iter().chain(rest).collect())
        }
        Operation::Confirm { ballot, term, ttl } => {
            ("confirm", vec![ballot.to_string(), term.to_string(), ms(ttl)])
        }
        Operation::Release { ballot } => {
            ("release", vec![ballot.to_string(), scope.hint_channel().to_owned()])
        }
        Operation::Join { instance, floor, ttl, .. } => {
            ("join", vec![instance.to_string(), floor.unwrap_or_default().to_string(), ms(ttl)])
        }
    }
}

/// The beginning of what the released program's scripts answer, word by word.
fn told_in_format_1(response: VoterResponse) -> Vec<String> {
    let words = match response {
        VoterResponse::Observed(Observation { standing, seen, term, ttl, .. }) => {
            let standing = if standing == Standing::Member { "member" } else { "joining" };
            let holder = seen.holder.map_or(String::new(), |holder| holder.to_string());
            let ttl = ttl.map_or(String::new(), |ttl| ttl.as_millis().to_string());
            return vec![
                "observed".to_owned(),
                standing.to_owned(),
                seen.instance.to_string(),
                holder,
                seen.version.to_string(),
                u8::from(seen.released).to_string(),
                term.to_string(),
                ttl,
            ];
        }
        VoterResponse::Granted { term, version } => format!("granted {term} {version}"),
        VoterResponse::Refused(refusal) => format!("refused {}", format!("{refusal:?}").to_lowercase()),
        VoterResponse::Confirmed { term } => format!("confirmed {term}"),
        VoterResponse::Mismatch { .. } => "mismatch".to_owned(),
        other => format!("{other:?}").to_lowercase(),
    };
    words.split(' ').map(str::to_owned).collect()
}

/// Every answer there is.
const REACHABLE: [&str; 26] = [
    "Amnesia",
    "Confirmed",
    "Granted",
    "Joined",
    "Lost",
    "Mismatch",
    "Observed Format1",
    "Observed Memory",
    "Observed Nowhere",
    "Refused(Changed)",
    "Refused(Foreign)",
    "Refused(Held)",
    "Refused(Joining)",
    "Refused(Released)",
    "Released",
    "Replica",
    "format 1: Amnesia",
    "format 1: Confirmed",
    "format 1: Granted",
    "format 1: Joined",
    "format 1: Lost",
    "format 1: Observed Memory",
    "format 1: Observed Nowhere",
    "format 1: Refused(Changed)",
    "format 1: Refused(Foreign)",
    "format 1: Released",
];

fn kind_of(response: VoterResponse) -> String {
    match response {
        VoterResponse::Observed(observation) => format!("Observed {:?}", observation.location),
        VoterResponse::Refused(_) => format!("{response:?}"),
        _ => format!("{response:?}").split(' ').next().unwrap().to_owned(),
    }
}

/// A version seen that is often right and sometimes not.
fn distorted(mut seen: RecordVersion, choice: u8) -> RecordVersion {
    match choice % 16 {
        0 => seen.version += 1,
        1 | 2 => seen.released = true,
        3 => seen.instance.proposal += 1,
        _ => {}
    }
    seen
}

/// Whether two answers are the same but for the time that the test itself took.
fn agree(real: VoterResponse, model: VoterResponse) -> bool {
    let left = |response| match response {
        VoterResponse::Observed(Observation { key: LeaseKey::Holders { left }, .. }) => Some(left),
        VoterResponse::Observed(Observation { key: LeaseKey::Foreign { left }, .. }) => left,
        _ => None,
    };
    let differ_by = left(real).unwrap_or_default().abs_diff(left(model).unwrap_or_default());
    differ_by <= SLACK && timeless(real) == timeless(model)
}

/// What a new instance says of the time depends on when exactly the script ran.
fn timeless(response: VoterResponse) -> VoterResponse {
    let VoterResponse::Observed(mut observation) = response else { return response };
    observation.time_us = 0;
    observation.seen.instance.time_us = 0;
    observation.memory = Remembered {
        instance: quorate::core::Instance { time_us: 0, ..observation.memory.instance },
        ..observation.memory
    };
    observation.key = match observation.key {
        LeaseKey::Free => LeaseKey::Free,
        LeaseKey::Holders { .. } => LeaseKey::Holders { left: Duration::ZERO },
        LeaseKey::Foreign { left } => LeaseKey::Foreign { left: left.map(|_| Duration::ZERO) },
    };
    VoterResponse::Observed(observation)
}

fn time_of(rig: &Rig) -> u64 {
    let time = rig.redis(&["TIME"]);
    let (seconds, us) = time.split_once('\n').unwrap();
    seconds.parse::<u64>().unwrap() * 1_000_000 + us.parse::<u64>().unwrap()
}

fn run_of(rig: &Rig) -> ServerLife {
    let field = |section, name: &str| {
        let text = rig.redis(&["INFO", section]);
        let rest = text.split(&format!("\n{name}:")).nth(1).unwrap().to_owned();
        rest.split('\r').next().unwrap().to_owned()
    };
    format!("{} {}", field("server", "run_id"), field("replication", "master_replid")).parse().unwrap()
}

fn the_model_answers_as_the_script_does(version: Version) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let pair = std::cell::RefCell::new(Pair::new(version));
    let config = Config { cases: CASES, failure_persistence: None, ..Config::default() };
    // The same sequences each time, so that what they reach does not depend on chance.
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let outcome = TestRunner::new_with_rng(config, random).run(&steps(), |steps| {
        let mut pair = pair.borrow_mut();
        pair.reset();
        for step in steps {
            runtime.block_on(pair.take(step));
        }
        Ok(())
    });
    // Its own text shows the shortest sequence.
    assert!(outcome.is_ok(), "{}", outcome.unwrap_err());
    let reached = &pair.borrow().reached;
    let missing: Vec<_> = REACHABLE.iter().filter(|kind| !reached.contains(**kind)).collect();
    assert!(
        missing.is_empty(),
        "a comparison that reaches too little proves nothing: {missing:?} of {reached:?}"
    );
}

#[test]
fn the_model_answers_as_the_script_does_on_redis_6_2() {
    the_model_answers_as_the_script_does(Version::Redis62);
}

#[test]
fn the_model_answers_as_the_script_does_on_redis_7_0() {
    the_model_answers_as_the_script_does(Version::Redis70);
}

#[test]
fn the_model_answers_as_the_script_does_on_valkey_8_1() {
    the_model_answers_as_the_script_does(Version::Valkey81);
}
