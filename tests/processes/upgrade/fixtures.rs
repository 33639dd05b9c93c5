//! This version reads the records of all releases. The test does not need their programs: `fixtures/` has the
//! records that they wrote.
//!
//! The test that runs the last release writes its file, if that is missing.

use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Voters, boot_time, logged_us};
use serde::{Deserialize, Serialize};

use super::dump::{Keys, dump, read_fixtures, restore, write_missing_fixture};
use super::harness::Program::Current;
use super::harness::{MEMORY_KEY, Rollout, TTL};
use super::stored::{FAR_FUTURE_TERM, assert_converted, lead_in_far_future_term};

const FOLDER: &str = "fixtures";

#[derive(Deserialize, Serialize)]
struct Fixture {
    term: u64,
    /// The data of each voter while the leader leads. There is no lease key, so the records alone must keep a
    /// successor waiting.
    held: Vec<Keys>,
    /// The data of each voter after the leader's clean exit.
    released: Vec<Keys>,
}

fn dump_memory(server: &LocalServer) -> Keys {
    dump(server).into_iter().filter(|(key, _)| key == MEMORY_KEY).collect()
}

impl Fixture {
    fn of_last_release() -> Option<Self> {
        let mut rollout = Rollout::new(TTL)?;
        lead_in_far_future_term(&mut rollout);
        let held = rollout.voters.servers.iter().map(dump_memory).collect();
        rollout.end_all();
        let released = rollout.voters.servers.iter().map(dump_memory).collect();
        Some(Self { term: *rollout.terms.last().unwrap(), held, released })
    }

    fn restored(&self, stored: &[Keys]) -> Rollout {
        let mut rollout = Rollout::on(Voters::new(3), TTL);
        rollout.terms.push(self.term);
        for (server, keys) in rollout.voters.servers.iter().zip(stored) {
            restore(server, keys);
        }
        rollout
    }

    fn assert_upgrades(&self) {
        assert!(self.term > FAR_FUTURE_TERM);
        let mut rollout = self.restored(&self.released);
        rollout.lead(Current);
        let [began, elected] =
            ["listening", "elected"].map(|line| logged_us(&rollout.leader().wait_for_log(line)[0]));
        let waited = Duration::from_micros(elected.abs_diff(began));
        assert!(waited < TTL, "a released name was free only after {waited:?}");
        assert_converted(&rollout);
        rollout.end_all();

        let mut rollout = self.restored(&self.held);
        let until = boot_time() + TTL;
        rollout.start(Current);
        rollout.await_successor(until);
        assert_converted(&rollout);
        rollout.end_all();
    }
}

#[test]
fn upgrade_from_stored_fixtures_succeeds() {
    read_fixtures::<Fixture>(FOLDER).for_each(|fixture| fixture.assert_upgrades());
}

#[test]
#[ignore = "tier 2"]
fn upgrade_from_fresh_fixture_succeeds() {
    let Some(fixture) = Fixture::of_last_release() else { return };
    fixture.assert_upgrades();
    write_missing_fixture(FOLDER, &fixture);
}
