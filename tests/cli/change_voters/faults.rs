//! One server fails at each step of a change from a,b,c to b,c,d. Somebody leads again, and the change can be
//! finished.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, eventually};
use quorate_testkit::forwarder::Forwarder;

use super::harness::{Servers, VoterListsFixture};

const TTL: Duration = Duration::from_secs(2);
const RETIRED: &str = "a";
const STAYING: &str = "b";
const NEW: &str = "d";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Prepared,
    JointQuorumStarted,
    Finished,
    OnlyTheNewList,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Down,
    RestartsEmpty,
    /// The server moves to another address with its files. Candidates that start later have the new address.
    Moves,
}

/// Starts a candidate, and returns it with its term when it leads.
fn elect(lists: &VoterListsFixture, identity: &str) -> (Agent, u64) {
    let candidate = lists.candidate(identity).start();
    let mut term = None;
    eventually(&format!("{identity} leads"), || {
        term = candidate.term();
        term.is_some()
    });
    (candidate, term.unwrap())
}

fn assert_survives_fault(step: Step, fault: Fault, victim: &str) {
    let mut servers = Servers::new("abc", "d", TTL);
    let old_address = Forwarder::to(servers.get(victim).port());
    let former = if step == Step::OnlyTheNewList { "" } else { "abc" };
    let both = servers.lists("abc", "bcd");
    match step {
        Step::Prepared => {}
        Step::JointQuorumStarted => both.start(&[]).kill_after_line("for leases of the old list to end"),
        Step::Finished | Step::OnlyTheNewList => drop(both.change_voters(&[])),
    }
    let lists = servers.lists(former, "bcd");
    let (first, first_term) = elect(&lists.clone().with_url(victim, &old_address.url()), "first");

    match fault {
        Fault::Down => servers.kill_servers(victim),
        Fault::RestartsEmpty => servers.restart(victim, RestartData::Empty),
        Fault::Moves => {
            old_address.cut();
            servers.restart(victim, RestartData::Saved);
        }
    }
    first.crash();
    let (second, second_term) = elect(&lists, "second");
    assert!(second_term > first_term);

    if matches!(step, Step::Prepared | Step::JointQuorumStarted) {
        let is_gone = fault == Fault::Down && victim == RETIRED;
        if fault == Fault::Down && !is_gone {
            servers.restart(victim, RestartData::Empty);
        }
        both.change_voters(if is_gone { &["--gone", RETIRED] } else { &[] });
    }

    drop(second.terminate());
    servers.kill_servers(RETIRED);
    assert!(elect(&servers.lists("", "bcd"), "third").1 > second_term);
}

fn assert_survives_each_fault_at(step: Step) {
    let victims = [RETIRED, STAYING, NEW];
    for fault in [Fault::Down, Fault::RestartsEmpty, Fault::Moves] {
        std::thread::scope(|scope| {
            for victim in victims.into_iter().filter(|&name| name != RETIRED || step != Step::OnlyTheNewList)
            {
                let thread = std::thread::Builder::new().name(format!("{step:?}, {victim} {fault:?}"));
                thread.spawn_scoped(scope, move || assert_survives_fault(step, fault, victim)).unwrap();
            }
        });
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn election_survives_voter_fault_before_change() {
    assert_survives_each_fault_at(Step::Prepared);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn election_survives_voter_fault_during_change() {
    assert_survives_each_fault_at(Step::JointQuorumStarted);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn election_survives_voter_fault_after_change() {
    assert_survives_each_fault_at(Step::Finished);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn election_survives_voter_fault_after_former_list_is_removed() {
    assert_survives_each_fault_at(Step::OnlyTheNewList);
}
