//! The same steps, while callers with another name for the voter claim it.

use std::time::Duration;

use quorate_proto::{Operation, PollOptions, TrustServers, VoterRenameRequest, VoterResponse};
use quorate_testkit::Version;

use super::{ServerAndModel, Step, run_random_sequences};

const CASES: u32 = 24;
/// The ttl of claims, and steps of the server's clock in seconds. No sum of steps is close to a wait or the
/// end of a key.
const TTL: Duration = Duration::from_secs(100);
const WALL_STEPS: [i64; 4] = [140, 140, 700, -140];

impl ServerAndModel {
    fn set_voter_name(&mut self, name: &'static str) {
        self.name = name;
        self.scopes = self.scopes.clone().map(|scope| scope.at(name));
        self.other_voters_scope = self.other_voters_scope.at(name);
    }

    /// Lets time pass, and claims the voter for the other name. Later steps use that name if the voter has
    /// taken it.
    async fn claim(&mut self, step: Step) {
        self.wall_clock.step(WALL_STEPS[usize::from(step.choice) % WALL_STEPS.len()] * 1_000_000);
        let before = self.name;
        let stored = self.fixture.field(":voter");
        self.set_voter_name(if stored == "a" { "b" } else { "a" });
        let rename = Some(VoterRenameRequest { ttl: TTL });
        let options = PollOptions { rename, ..PollOptions::default() };
        let proposal = (step.selector != 9).then_some(step.term.into());
        let scope = if step.selector == 8 { self.other_voters_scope.clone() } else { self.scopes[0].clone() };
        let response =
            self.send_request(&scope, Operation::Observe { proposal, options }.into(), false).await;
        if matches!(response, VoterResponse::Observed(_)) && !stored.is_empty() {
            self.covered_responses.insert("a renaming".into());
        } else {
            self.set_voter_name(before);
        }
    }

    async fn run_with_claims(&mut self, steps: Vec<Step>) {
        for step in steps {
            match step.kind {
                // In place of the events at the server, which are compared elsewhere.
                0..=16 | 85.. => self.claim(step).await,
                _ => self.run_step(step).await,
            }
        }
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_during_voter_renaming() {
    let modes = [
        (Version::Redis62, TrustServers::None),
        (Version::Redis70, TrustServers::Data),
        (Version::Valkey81, TrustServers::All),
    ];
    for (version, trust) in modes {
        let covered_responses = run_random_sequences(
            ServerAndModel::new(version, trust),
            CASES,
            &ServerAndModel::run_with_claims,
        );
        assert!(
            covered_responses.contains("a renaming") && covered_responses.contains("Granted"),
            "{trust:?}: {covered_responses:?}"
        );
    }
}
