//! Rules C2 and C3 next to a candidate that knows the former list by a higher number: it has seen earlier
//! changes, and all voters have lost their data since.

use std::time::Duration;

use quorate_proto::{
    Bug, CandidateSettings, ListStage, ListVersion, Operation, VoterList, VoterRequest, VoterResponse,
};

use super::assert_only_with_bug;
use super::simulator::{ELECTION, Link, Simulator, TTL};
use super::two_lists::FORMER_LIST_ALONE;

const REMEMBERED: ListVersion = ListVersion { number: 5, stage: ListStage::Former };

#[test]
fn higher_list_version_cannot_revert_voter_change() {
    assert_only_with_bug(Bug::VoterGoesBackToFormer, |planted| {
        let mut sim = Simulator::with_joint_list_leader("0>1", 2, planted);
        sim.change("0>1");
        sim.advance(TTL / 5);
        sim.set_links(1, [1], Link::Cut);
        sim.participants[1].electorate = Some("0>1");
        let voters = VoterList::new([0].into_iter().collect(), [1].into_iter().collect()).at(REMEMBERED);
        sim.start_with(1, CandidateSettings { voters, planted: FORMER_LIST_ALONE, ..sim.settings() });
        sim.advance(3 * TTL);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn leader_steps_down_if_voter_list_reverts() {
    const LISTS: &str = "0>1,2,3";
    assert_only_with_bug(Bug::LeaderGoesBackToFormer, |planted| {
        let mut sim = Simulator::with_joint_list_leader(LISTS, 2, planted);
        sim.set_links(1, [0, 1], Link::Cut);
        sim.start_with_lists(1, LISTS);
        sim.set_links(0, [2, 3], Link::Cut);

        let mut command = sim.command(LISTS, &[]);
        sim.run_until_lease_wait(&mut command);

        // The former voter confirms after its mark, and the response is late.
        sim.advance(TTL * 2 / 5);
        sim.set_links(0, [0], Link::ResponsesHeld);
        sim.advance(TTL / 4);
        sim.set_links(0, [0], Link::Cut);

        sim.restart_empty(1);
        give_remembered_list(&mut sim, 1, LISTS);
        sim.force_poll(0, 1);
        sim.deliver_held(0);
        let goes_on = sim.leads(0);

        command.reached.remove(1);
        sim.run(&mut command, TTL * 11 / 20);
        assert_ne!(sim.leaders(), [0, 1], "by rule C1 the former voter alone renews nothing");
        goes_on
    });
}

/// As a candidate does that counts time at an empty voter.
fn give_remembered_list(sim: &mut Simulator, voter: usize, lists: &str) {
    let mut send_request = |operation: Operation| {
        let request = VoterRequest { list: Some(REMEMBERED), ..operation.into() };
        sim.apply(ELECTION, voter, &request, Some(lists)).response
    };
    let VoterResponse::Observed(shown) = send_request(Operation::observe(Some(1))) else {
        panic!("it is not empty")
    };
    let instance = shown.memory.instance;
    let waited = Duration::ZERO;
    let unused_for = Duration::ZERO;
    let join = Operation::Join { instance, floor: None, add: TTL / 10, waited, ttl: TTL, unused_for };
    assert_eq!(send_request(join), VoterResponse::Joined);
}
