//! `switchover` reports what has happened.

use quorate_admin::switchover::{SwitchoverOptions, switch_over};
use quorate_sim::workloads::config;

use super::*;

#[test]
fn a_failed_attempt_of_the_chosen_candidate_is_not_taken_for_its_leadership() {
    run(async |world| {
        leader_and_standbys(world, 2).await;
        let stalling = async {
            let voter = world.network.next_request(links(1, None), "confirm").await.voter;
            break_links(world, links(1, voter), LinkFault::RequestsHeld, NEVER);
        };
        let switching = result_of(world, OPERATOR, async |process| {
            let options = SwitchoverOptions { to: "host-1", is_dry_run: false, ready_timeout: TTL };
            switch_over(&config(&process), options, |_| {}).await.unwrap()
        });
        let (report, ()) = tokio::join!(switching, stalling);
        let expected = format!("host-1 leads term {},", world.history().tenures[1].term);
        assert!(report.is_done && report.message.starts_with(&expected), "{report:?}");
    });
}
