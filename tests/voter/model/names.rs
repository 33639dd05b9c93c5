//! The same steps, while callers with another name for the voter claim it.

use std::time::Duration;

use quorate_proto::{NameClaim, Operation, PollOptions, TrustServers, VoterResponse};
use quorate_testkit::Version;

use super::{Pair, Step, for_sequences};

const CASES: u32 = 24;
/// The ttl of claims, and steps of the server's clock in seconds. No sum of steps is close to a wait or the end of a key.
const TTL: Duration = Duration::from_secs(100);
const WALL_STEPS: [i64; 4] = [140, 140, 700, -140];

impl Pair {
    fn call_it(&mut self, name: &'static str) {
        self.name = name;
        self.scopes = self.scopes.clone().map(|scope| scope.at(name));
        self.others = self.others.at(name);
    }

    /// Lets time pass, and claims the voter for the other name. Later steps use that name if the voter has taken it.
    async fn claim(&mut self, step: Step) {
        self.wall_clock.step(WALL_STEPS[usize::from(step.choice) % WALL_STEPS.len()] * 1_000_000);
        let before = self.name;
        let stored = self.rig.field(":voter");
        self.call_it(if stored == "a" { "b" } else { "a" });
        let claim = Some(NameClaim { ttl: TTL });
        let options = PollOptions { claim, ..PollOptions::default() };
        let proposal = (step.info != 9).then_some(step.term.into());
        let scope = if step.info == 8 { self.others.clone() } else { self.scopes[0].clone() };
        let response =
            self.send_request(&scope, Operation::Observe { proposal, options }.into(), false).await;
        if matches!(response, VoterResponse::Observed(_)) && !stored.is_empty() {
            self.reached.insert("a renaming".into());
        } else {
            self.call_it(before);
        }
    }

    async fn take_with_claims(&mut self, steps: Vec<Step>) {
        for step in steps {
            match step.kind {
                // In place of the events at the server, which are compared elsewhere.
                0..=16 | 85.. => self.claim(step).await,
                _ => self.take(step).await,
            }
        }
    }
}

#[test]
#[ignore = "needs other versions of the server"]
fn the_model_answers_as_the_script_does_while_another_name_claims_the_voter() {
    let modes = [
        (Version::Redis62, TrustServers::None),
        (Version::Redis70, TrustServers::Data),
        (Version::Valkey81, TrustServers::All),
    ];
    for (version, trust) in modes {
        let reached = for_sequences(Pair::new(version, trust), CASES, &Pair::take_with_claims);
        assert!(reached.contains("a renaming") && reached.contains("Granted"), "{trust:?}: {reached:?}");
    }
}
