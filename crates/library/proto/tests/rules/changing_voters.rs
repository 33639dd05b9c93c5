//! A change of voters (protocol.md, rules C1 to C7). `0,1,2>0` is a configuration with former and present
//! voters.

use std::assert_matches;

use quorate_proto::{
    Action, Bug, CandidateSettings, ChangeObstacle, ChangeStep, Cooldown, Event, Mutation, Timing,
    TrustServers, VoterList, observer_wait,
};

use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};
use super::two_lists::{FORMER_LIST_ALONE, HUGE_TERM, list_of};
use super::{assert_only_with_bug, assert_only_without_bug};

/// Candidate 0 leads on voter 0 and is cut off. Candidate 1 stands by and can take voter 1 at any time.
fn with_leader_of_former_list(planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_joint_list_and_no_leader("0>1", 2, planted);
    sim.elect_with_lists(0, "0");
    sim.start_with_lists(1, "0>1");
    sim.advance(TTL / 10);
    sim.set_links(0, [0], Link::Cut);
    sim
}

#[test]
fn joint_quorum_waits_for_leader_of_former_list() {
    assert_only_with_bug(Bug::PresentMajorityOnly, |planted| {
        let mut sim = with_leader_of_former_list(planted);
        sim.run_until_lease_wait(&mut sim.command("0>1", &[]));
        sim.advance(TTL / 5);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn voter_change_waits_for_former_leases_to_expire() {
    assert_only_with_bug(Bug::NoWaitForFormerLeases, |planted| {
        let mut sim = with_leader_of_former_list(planted);
        sim.run(&mut sim.command("0>1", &[]), TTL / 5);
        sim.advance(TTL / 5);
        sim.leaders() == [0, 1]
    });
}

/// Both candidates have met the middle value. Then candidate 0 and the command reach the present voters
/// alone, and finish. Candidate 1 reaches the retired voter 0 alone.
fn with_candidate_missing_change_end(lists: &'static str, planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_joint_list_leader(lists, 2, planted);
    sim.start_with_lists(1, lists);
    let mut command = sim.command(lists, &[]);
    sim.run_until_lease_wait(&mut command);
    sim.advance(TTL / 5);
    sim.set_links(1, 1..sim.voters.len(), Link::Cut);
    command.reached.remove(0);
    assert!(sim.run(&mut command, 2 * TTL));
    sim.advance(TTL / 5);
    sim
}

#[test]
fn retired_voters_cannot_elect_candidate_with_stale_list() {
    assert_only_with_bug(Bug::FormerMajorityOnly, |planted| {
        let mut sim = with_candidate_missing_change_end("0>1", planted);
        sim.advance(2 * TTL);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn stale_candidate_takes_no_term_floor_from_retired_voters() {
    assert_only_with_bug(Bug::ReseedFromFormerOnly, |planted| {
        let mut sim = with_candidate_missing_change_end("0>1,2,3", planted);
        sim.crash(0);
        sim.store_huge_term(&[1, 2]);
        sim.restart_empty(1);
        sim.set_links(1, [1], Link::Up);
        sim.advance(3 * TTL);
        sim.floors(1).iter().any(|&(_, _, floor)| floor < HUGE_TERM)
    });
}

#[test]
fn grant_under_former_list_is_void_after_voter_change() {
    assert_only_without_bug(Bug::AttemptOutlivesList, |planted| {
        let mut sim = Simulator::with_joint_list_and_no_leader("0,1,2>0", 2, planted);
        sim.store_huge_term(&[1, 2]);
        sim.participants[1].ahead = 2 * TTL;
        sim.set_links(1, [1, 2], Link::OnlyObserve);
        sim.start_with_lists(1, "0,1,2>0");
        sim.advance_until(TTL, |sim| sim.voters[0].held() == 1);
        sim.advance(TTL / 1000);
        // The candidate's clocks stand still during the change: the order of terms must not depend on them.
        let mut command = sim.command("0,1,2>0", &[]);
        sim.run_until_lease_wait(&mut command);
        sim.advance_with_paused(1, observer_wait(TTL));
        sim.participants[1].ahead -= observer_wait(TTL);
        sim.round(&mut command);
        assert_eq!(command.change.step(), ChangeStep::Done);
        sim.send_event(1, Event::ReleaseNotification { voter: 0, released: None });
        sim.advance_until(3 * TTL, |sim| sim.leads(1));
        sim.terms(1)[0] > HUGE_TERM
    });
}

#[test]
fn stale_candidate_cannot_roll_back_voter_list() {
    assert_only_with_bug(Bug::LaterListMovedBack, |planted| {
        let mut sim = Simulator::with_joint_list_leader("0>1", 2, planted);
        sim.change("0>1");
        sim.advance(TTL / 5);
        sim.set_links(0, [0, 1], Link::Cut);
        sim.change("1>0");
        sim.elect_with_lists(1, "1>0");
        sim.set_links(0, [1], Link::Up);
        sim.advance(3 * TTL);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn conflicting_second_voter_change_has_no_effect() {
    assert_only_with_bug(Bug::AnyListMoved, |planted| {
        let mut sim = Simulator::with_joint_list_leader("0,1,2>0", 2, planted);
        sim.change("0,1,2>0");
        sim.advance(TTL / 5);
        let mut rival = sim.command("0,1,2>2", &[]);
        sim.run_until_lease_wait(&mut rival);
        if !sim.run(&mut rival, 2 * TTL) {
            assert!(sim.voters.iter().all(|voter| voter.electorate() == Some("3 0")));
        }
        sim.start_with_lists(1, "0,1,2>2");
        sim.advance(3 * TTL);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn wiped_retired_voter_is_not_reset_while_new_voters_are_unreachable() {
    assert_only_with_bug(Bug::ResetWithoutPresentVoters, |planted| {
        let mut sim = Simulator::with_joint_list_leader("0>1", 3, planted);
        sim.change("0>1");
        sim.advance(TTL / 5);
        sim.restart_empty(0);
        (1..3).for_each(|candidate| sim.set_links(candidate, [1], Link::Cut));
        sim.start_with_lists(1, "0>1");
        sim.participants[2].electorate = Some("0>1");
        sim.start_with(
            2,
            CandidateSettings { voters: list_of("0>1"), planted: FORMER_LIST_ALONE, ..sim.settings() },
        );
        sim.advance(3 * TTL);
        sim.leaders() == [0, 2]
    });
}

#[test]
fn single_data_loss_does_not_revive_former_voter_list() {
    assert_only_with_bug(Bug::MajorityMarked, |planted| {
        let mut sim = Simulator::with_joint_list_and_no_leader("0,1,2>0", 2, planted);
        let mut command = sim.command("0,1,2>0", &[]);
        command.reached.remove(2);
        sim.run(&mut command, 2 * TTL);
        sim.restart_empty(1);
        sim.set_links(0, [1, 2], Link::Cut);
        sim.start_with_lists(0, "0,1,2>0");
        sim.set_links(1, [0], Link::Cut);
        sim.start_with_lists(1, "0,1,2");
        sim.advance(5 * TTL);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn voter_change_is_recorded_even_on_never_used_trusted_server() {
    assert_only_with_bug(Bug::UnusedVoterNotMarked, |planted| {
        let mut sim = Simulator::new(2, 2, planted).trusting(TrustServers::All);
        let mut command = sim.command("0>1", &[]);
        sim.run_until_voters_read(&mut command);
        // The command has not read this ttl, and would not wait for it.
        sim.participants[0].electorate = Some("0");
        let timing = Timing::from_ttl(2 * TTL);
        sim.start_with(0, CandidateSettings { voters: VoterList::of(1), timing, ..sim.settings() });
        sim.advance(TTL / 100);
        sim.set_links(0, [0], Link::Cut);
        assert!(sim.run(&mut command, 2 * TTL));
        sim.elect_with_lists(1, "0>1");
        sim.leaders() == [0, 1]
    });
}

/// Voter 0 alone has stored a large term.
fn with_term_at_former_voter(planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_joint_list_and_no_leader("0>1", 2, planted);
    sim.store_huge_term(&[0]);
    sim
}

#[test]
fn terms_increase_across_voter_change() {
    assert_only_without_bug(Bug::FloorsNotRaised, |planted| {
        let mut sim = with_term_at_former_voter(planted);
        sim.change("0>1");
        sim.elect_with_lists(1, "0>1") > HUGE_TERM
    });
}

#[test]
fn raised_term_floor_overrides_smaller_stored_term() {
    assert_only_without_bug(Bug::RecordHidesFloor, |planted| {
        let mut sim = Simulator::with_joint_list_leader("0>1", 2, planted);
        sim.crash(0);
        sim.store_huge_term(&[0]);
        sim.change("0>1");
        sim.elect_with_lists(1, "0>1") > HUGE_TERM
    });
}

#[test]
fn voter_change_does_not_silently_lose_former_terms() {
    assert_only_with_bug(Bug::MarkedWithoutFloor, |planted| {
        let mut sim = with_term_at_former_voter(planted);
        sim.restart_empty(0);
        sim.run(&mut sim.command("0>1", &[]), 2 * TTL);
        sim.elect_with_lists(1, "0>1") < HUGE_TERM && sim.resets(1).is_empty()
    });
}

#[test]
fn voter_change_rereads_voter_after_data_loss() {
    assert_only_without_bug(Bug::AnyInstanceRaised, |planted| {
        let mut sim = Simulator::with_joint_list_and_no_leader("0>1", 2, planted);
        let mut command = sim.command("0>1", &[]);
        sim.run_until_voters_read(&mut command);
        sim.restart_empty(0);
        sim.elect_with_lists(0, "0");
        sim.crash(0);
        sim.store_huge_term(&[0]);
        assert!(sim.run(&mut command, 2 * TTL));
        sim.elect_with_lists(1, "0>1") > HUGE_TERM
    });
}

#[test]
fn leader_stays_elected_and_visible_during_voter_change() {
    for (lists, voters) in
        [("0>0,1,2", 3), ("0,1,2>0,1,2,3,4", 5), ("0,1,2,3,4>0,1,2", 5), ("0,1,2>3,4,5", 6)]
    {
        let former = lists.split('>').next().unwrap();
        let mut sim = Simulator::new(voters, 3, Mutation::none());
        // Some new voters come later, and get a floor above the leader's term from another name.
        let new = former.split(',').count()..sim.voters.len();
        sim.set_links_for_all(new.clone(), Link::Cut);
        sim.elect_with_lists(2, former);
        sim.resign(2, Cooldown::Indefinite);

        // A bare majority of the new list elects the leader.
        let present = list_of(lists).present();
        let early =
            new.clone().filter(|&voter| present.iter().take(present.len() / 2 + 1).any(|one| one == voter));
        let new = early.clone().next_back().map_or(new.start, |last| last + 1)..new.end;
        sim.set_links_for_all(early, Link::Up);
        let term = sim.elect_with_lists(0, lists);

        sim.participants[2].election = "other";
        sim.start_with_lists(2, former);
        sim.advance_until(TTL, |sim| sim.leads(2));
        sim.crash(2);

        sim.set_links(1, new.clone(), Link::Up);
        sim.start_with_lists(1, lists);
        sim.advance(TTL / 5);
        assert!(
            new.clone().all(|voter| sim.floors(1).iter().any(|given| given.1 == voter && given.2 > term))
        );
        sim.set_links_for_all(new, Link::Up);
        sim.advance(2 * TTL);

        let mut command = sim.command(lists, &[]);
        for _ in 0..40 {
            sim.round(&mut command);
            sim.advance(TTL / 17);
            let standby = sim.participants[1].candidate.as_ref().unwrap();
            assert_eq!(
                standby.observed_leader(sim.moment(1)).map(|(_, term, _)| term),
                Some(term),
                "{lists}"
            );
            assert!(sim.remaining(0) > TTL / 2, "{lists}");
        }

        assert_eq!((command.change.step(), sim.terms(0)), (ChangeStep::Done, vec![term]), "{lists}");
    }
}

#[test]
fn renewal_is_resent_immediately_on_newer_voter_list() {
    let mut sim = Simulator::with_joint_list_leader("0,1,2>3,4,5", 1, Mutation::none());
    sim.run_until_lease_wait(&mut sim.command("0,1,2>3,4,5", &[]));
    sim.send_event(0, Event::Verify { request: 1 });
    sim.advance(TTL / 1000);
    let term = sim.terms(0).pop();
    assert!(sim.participants[0].reported.contains(&Action::Verified { request: 1, term }));
    assert!(sim.remaining(0) > TTL * 49 / 50);
}

#[test]
fn release_is_resent_immediately_on_newer_voter_list() {
    let mut sim = Simulator::with_joint_list_leader("0,1,2>3,4,5", 1, Mutation::none());
    sim.run_until_lease_wait(&mut sim.command("0,1,2>3,4,5", &[]));
    // Like a lock, the process ends soon after its release.
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(4 * ONE_WAY_DELAY);
    sim.crash(0);
    assert!((0..6).all(|voter| sim.voters[voter].held() == 0));
}

#[test]
fn dead_voter_blocks_change_until_declared_gone() {
    const LISTS: &str = "0,1,2>0,1,3";
    let mut sim = Simulator::with_joint_list_leader(LISTS, 1, Mutation::none());
    sim.set_links_for_all([2], Link::Cut);
    let mut command = sim.command(LISTS, &[]);
    command.reached.remove(2);
    assert!(!sim.run(&mut command, 3 * TTL));
    assert_eq!(command.change.obstacles().collect::<Vec<_>>(), [(2, ChangeObstacle::Silent)]);

    assert!(sim.run(&mut sim.command(LISTS, &[2]), 2 * TTL));
    sim.advance(TTL / 5);
    // The new voter counts: the leader can do without another one.
    sim.set_links_for_all([0], Link::Cut);
    sim.advance(3 * TTL);
    assert!(sim.leads(0) && sim.terms(0).len() == 1);
}

/// Voter 2 is dead, and voter 0 has rejoined next to voter 1 alone. Candidate 0 leads with both lists.
fn with_assumed_ttl(planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_joint_list_leader(REPLACING, 2, planted);
    sim.set_links_for_all([2], Link::Cut);
    sim.restart_empty(0);
    sim.advance(5 * TTL);
    assert!(sim.leads(0));
    sim
}

const REPLACING: &str = "0,1,2>0,1,3";

#[test]
fn max_ttl_option_overrides_assumed_ttl_in_voter_change() {
    let mut sim = with_assumed_ttl(Mutation::none());
    let mut command = sim.command(REPLACING, &[2]);
    assert!(!sim.run(&mut command, 10 * TTL));
    assert!(command.change.voters_assuming_max_ttl().contains(0));
    let mut command = sim.command_with_max_ttl(REPLACING, &[2], Some(2 * TTL));
    assert!(!sim.run(&mut command, 2 * TTL), "a lease of the stated ttl may still run");
    assert!(sim.run(&mut command, TTL / 2) && sim.leads(0));
}

#[test]
fn max_ttl_option_does_not_cap_stored_ttl() {
    assert_only_with_bug(Bug::MaxTtlCapsStoredTtl, |planted| {
        let mut sim = Simulator::with_joint_list_and_no_leader("0>1", 2, planted);
        sim.participants[0].electorate = Some("0");
        let timing = Timing::from_ttl(2 * TTL);
        sim.start_with(0, CandidateSettings { voters: VoterList::of(1), timing, ..sim.settings() });
        sim.advance_until(2 * TTL, |sim| sim.leads(0));
        sim.set_links(0, [0], Link::Cut);
        sim.start_with_lists(1, "0>1");
        sim.run(&mut sim.command_with_max_ttl("0>1", &[], Some(TTL)), TTL * 3 / 2);
        sim.advance(TTL / 5);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn change_voters_repairs_voter_restored_from_old_snapshot() {
    const LISTS: &str = "0>0,1,2";
    let mut sim = Simulator::with_joint_list_leader(LISTS, 2, Mutation::none());
    let snapshot = sim.voters[1].clone();
    sim.change(LISTS);
    sim.crash(0);
    sim.voters[1] = snapshot;
    sim.restart_with_data(1);
    sim.elect_with_lists(1, "0,1,2");
    sim.advance(2 * TTL);
    assert_eq!(sim.voters_held_by(1), 2);

    let mut command = sim.command(LISTS, &[]);
    (0..2).for_each(|_| sim.round_without_starting_change(&mut command));
    assert_eq!(command.change.obstacles().next(), None);
    assert!(sim.run(&mut command, TTL));
    sim.advance(TTL / 2);
    assert_eq!(sim.voters_held_by(1), 3);
}

#[test]
fn wiped_new_voters_do_not_store_retired_list() {
    let mut sim = Simulator::with_joint_list_and_no_leader("0>1", 3, Mutation::none());
    sim.change("0>1");
    sim.set_links_for_all([0], Link::Cut);
    sim.restart_empty(1);
    sim.start_with_lists(1, "0>1");
    sim.advance(2 * TTL);
    assert_eq!((sim.leaders(), sim.voters[1].electorate()), (vec![], None));
}

#[test]
fn new_voters_are_ready_only_after_longest_ttl() {
    let mut sim = Simulator::with_joint_list_leader("0>1", 1, Mutation::none());

    let poll = quorate_proto::Operation::observe(None).into();
    let quorate_proto::VoterResponse::Observed(shown) = sim.apply("long", 0, &poll, Some("0>1")).response
    else {
        panic!("it has no memory")
    };
    let instance = shown.memory.instance;
    let zero = std::time::Duration::ZERO;
    let floor = Some(0);
    let ttl = 5 * TTL;
    let join_request =
        quorate_proto::Operation::Join { instance, floor, add: zero, waited: zero, ttl, unused_for: zero };
    sim.apply("long", 0, &join_request.into(), Some("0>1"));

    let mut command = sim.command("0>1", &[]);
    sim.round_without_starting_change(&mut command);
    let obstacles: Vec<_> = command.change.obstacles().collect();
    assert_matches!(obstacles[..], [(1, ChangeObstacle::DataTooRecent(time))] if time > 3 * TTL, "{obstacles:?}");

    sim.advance(6 * TTL);
    sim.round_without_starting_change(&mut command);
    assert_eq!(command.change.obstacles().count(), 0);
}
