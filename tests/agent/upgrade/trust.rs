//! Version 0.1.0-pre2 knows no `trustServers`, and stays out of the data of the two weaker modes.

use quorate_testkit::candidate::{Launch, eventually, memory_field, throughout};

use crate::upgrade::harness::{Program, Rollout, TTL};

#[test]
#[ignore = "needs a released program"]
fn trust_servers_data_or_all_makes_v0_1_0_pre2_inert() {
    for trust in ["data", "all"] {
        let Some(Rollout { voters, .. }) = Rollout::new(TTL) else { return };
        let launch = |identity| Launch::new(identity, voters.urls(), TTL / 2);
        let leader = launch("present").flag("--trust-servers", trust).start();
        eventually("it holds all voters", || leader.holds(3));
        let stored =
            || voters.servers.iter().map(|server| memory_field(server, ":instance")).collect::<Vec<_>>();
        let before = stored();
        let released = launch("released").with_program(Program::PreRelease2.path()).start();
        eventually("it is inert", || released.log().contains(&format!("2-{trust}")));
        assert_eq!(leader.terminate().0, Some(0));
        throughout(TTL / 4, || assert!(!released.leads()));
        assert_eq!(stored(), before);
    }
}
