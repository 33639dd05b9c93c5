//! Rules C2 and C3 next to a candidate that knows the former list by a higher number: it has seen earlier changes, and
//! all voters have lost their data since.

use std::time::Duration;

use quorate_proto::{
    Bug, CandidateSettings, ListStage, ListVersion, Operation, VoterList, VoterRequest, VoterResponse,
};

use super::lab::{ELECTION, Lab, Link, TTL};
use super::only_with;
use super::two_lists::RELEASED;

const REMEMBERED: ListVersion = ListVersion { number: 5, stage: ListStage::Former };

#[test]
fn a_higher_number_moves_no_voter_back_to_the_former_list() {
    only_with(Bug::VoterGoesBackToFormer, |planted| {
        let mut lab = Lab::prepared("0>1", 2, planted);
        lab.change("0>1");
        lab.pass(TTL / 5);
        lab.cut(1, [1], Link::Cut);
        lab.participants[1].electorate = Some("0>1");
        let voters = VoterList::new([0].into_iter().collect(), [1].into_iter().collect()).at(REMEMBERED);
        lab.start_with(1, CandidateSettings { voters, planted: RELEASED, ..lab.settings() });
        lab.pass(3 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_leader_that_follows_back_to_the_former_list_steps_down() {
    const LISTS: &str = "0>1,2,3";
    only_with(Bug::LeaderGoesBackToFormer, |planted| {
        let mut lab = Lab::prepared(LISTS, 2, planted);
        lab.cut(1, [0, 1], Link::Cut);
        lab.start_with_lists(1, LISTS);
        lab.cut(0, [2, 3], Link::Cut);
        let mut command = lab.command(LISTS, &[]);
        lab.mark(&mut command);
        // The former voter confirms after its mark, and the response is late.
        lab.pass(TTL * 2 / 5);
        lab.cut(0, [0], Link::AnswersHeld);
        lab.pass(TTL / 4);
        lab.cut(0, [0], Link::Cut);
        lab.restart_empty(1);
        give_remembered_list(&mut lab, 1, LISTS);
        lab.look(0, 1);
        lab.deliver_held(0);
        let goes_on = lab.leads(0);
        command.reached.remove(1);
        lab.run(&mut command, TTL * 11 / 20);
        assert_ne!(lab.leaders(), [0, 1], "by rule C1 the former voter alone renews nothing");
        goes_on
    });
}

/// As a candidate does that counts time at an empty voter.
fn give_remembered_list(lab: &mut Lab, voter: usize, lists: &str) {
    let mut send_request = |operation: Operation| {
        let request = VoterRequest { list: Some(REMEMBERED), ..operation.into() };
        lab.apply(ELECTION, voter, &request, Some(lists)).response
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
