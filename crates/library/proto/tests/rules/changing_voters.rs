//! A change of voters (protocol.md, rules C1 to C7). `0,1,2>0` is a configuration with former and present voters.

use quorate_proto::{
    Action, Bug, CandidateSettings, ChangeObstacle, ChangeStep, Cooldown, Event, Mutation, Timing,
    TrustServers, VoterList, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::two_lists::{FAR_AHEAD, RELEASED, list_of};
use super::{only_with, only_without};

/// Candidate 0 leads on voter 0 and is cut off. Candidate 1 stands by and can take voter 1 at any time.
fn with_leader_of_former_list(planted: Mutation) -> Lab {
    let mut lab = Lab::prepared_and_free("0>1", 2, planted);
    lab.next_term(0, "0");
    lab.start_with_lists(1, "0>1");
    lab.pass(TTL / 10);
    lab.cut(0, [0], Link::Cut);
    lab
}

#[test]
fn while_both_lists_decide_a_leader_of_the_former_one_is_waited_for() {
    only_with(Bug::PresentMajorityOnly, |planted| {
        let mut lab = with_leader_of_former_list(planted);
        lab.mark(&mut lab.command("0>1", &[]));
        lab.pass(TTL / 5);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn the_present_list_decides_only_when_the_leases_of_the_former_one_are_over() {
    only_with(Bug::NoWaitForFormerLeases, |planted| {
        let mut lab = with_leader_of_former_list(planted);
        lab.run(&mut lab.command("0>1", &[]), TTL / 5);
        lab.pass(TTL / 5);
        lab.leaders() == [0, 1]
    });
}

/// Both candidates have met the middle value. Then candidate 0 and the command reach the present voters alone, and
/// finish. Candidate 1 reaches the retired voter 0 alone.
fn with_one_left_behind(lists: &'static str, planted: Mutation) -> Lab {
    let mut lab = Lab::prepared(lists, 2, planted);
    lab.start_with_lists(1, lists);
    let mut command = lab.command(lists, &[]);
    lab.mark(&mut command);
    lab.pass(TTL / 5);
    lab.cut(1, 1..lab.voters.len(), Link::Cut);
    command.reached.remove(0);
    assert!(lab.run(&mut command, 2 * TTL));
    lab.pass(TTL / 5);
    lab
}

#[test]
fn a_candidate_that_missed_the_end_of_a_change_is_not_elected_by_retired_voters() {
    only_with(Bug::FormerMajorityOnly, |planted| {
        let mut lab = with_one_left_behind("0>1", planted);
        lab.pass(2 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_candidate_that_missed_the_end_of_a_change_takes_no_floor_from_retired_voters() {
    only_with(Bug::ReseedFromFormerOnly, |planted| {
        let mut lab = with_one_left_behind("0>1,2,3", planted);
        lab.crash(0);
        lab.store_far_term(&[1, 2]);
        lab.restart_empty(1);
        lab.cut(1, [1], Link::Up);
        lab.pass(3 * TTL);
        lab.floors(1).iter().any(|&(_, _, floor)| floor < FAR_AHEAD)
    });
}

#[test]
fn a_grant_of_the_former_list_does_not_count_for_the_present_one() {
    only_without(Bug::AttemptOutlivesList, |planted| {
        let mut lab = Lab::prepared_and_free("0,1,2>0", 2, planted);
        lab.store_far_term(&[1, 2]);
        lab.participants[1].ahead = 2 * TTL;
        lab.cut(1, [1, 2], Link::OnlyObserve);
        lab.start_with_lists(1, "0,1,2>0");
        lab.pass_until(TTL, |lab| lab.voters[0].held() == 1);
        lab.pass(TTL / 1000);
        // The candidate's clocks stand still during the change: the order of terms must not depend on them.
        let mut command = lab.command("0,1,2>0", &[]);
        lab.mark(&mut command);
        lab.pass_without(1, observer_wait(TTL));
        lab.participants[1].ahead -= observer_wait(TTL);
        lab.round(&mut command);
        assert_eq!(command.change.step(), ChangeStep::Done);
        lab.send_event(1, Event::ReleaseNotification { voter: 0, released: None });
        lab.pass_until(3 * TTL, |lab| lab.leads(1));
        lab.terms(1)[0] > FAR_AHEAD
    });
}

#[test]
fn a_candidate_of_an_earlier_change_moves_no_voter_back() {
    only_with(Bug::LaterListMovedBack, |planted| {
        let mut lab = Lab::prepared("0>1", 2, planted);
        lab.change("0>1");
        lab.pass(TTL / 5);
        lab.cut(0, [0, 1], Link::Cut);
        lab.change("1>0");
        lab.next_term(1, "1>0");
        lab.cut(0, [1], Link::Up);
        lab.pass(3 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn of_two_different_changes_the_second_changes_nothing() {
    only_with(Bug::AnyListMoved, |planted| {
        let mut lab = Lab::prepared("0,1,2>0", 2, planted);
        lab.change("0,1,2>0");
        lab.pass(TTL / 5);
        let mut rival = lab.command("0,1,2>2", &[]);
        lab.mark(&mut rival);
        if !lab.run(&mut rival, 2 * TTL) {
            assert!(lab.voters.iter().all(|voter| voter.electorate() == Some("3 0")));
        }
        lab.start_with_lists(1, "0,1,2>2");
        lab.pass(3 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_retired_voter_without_data_is_not_reset_while_the_present_ones_are_silent() {
    only_with(Bug::ResetWithoutPresentVoters, |planted| {
        let mut lab = Lab::prepared("0>1", 3, planted);
        lab.change("0>1");
        lab.pass(TTL / 5);
        lab.restart_empty(0);
        (1..3).for_each(|candidate| lab.cut(candidate, [1], Link::Cut));
        lab.start_with_lists(1, "0>1");
        lab.participants[2].electorate = Some("0>1");
        lab.start_with(2, CandidateSettings { voters: list_of("0>1"), planted: RELEASED, ..lab.settings() });
        lab.pass(3 * TTL);
        lab.leaders() == [0, 2]
    });
}

#[test]
fn one_loss_of_data_after_a_change_does_not_bring_the_former_list_back() {
    only_with(Bug::MajorityMarked, |planted| {
        let mut lab = Lab::prepared_and_free("0,1,2>0", 2, planted);
        let mut command = lab.command("0,1,2>0", &[]);
        command.reached.remove(2);
        lab.run(&mut command, 2 * TTL);
        lab.restart_empty(1);
        lab.cut(0, [1, 2], Link::Cut);
        lab.start_with_lists(0, "0,1,2>0");
        lab.cut(1, [0], Link::Cut);
        lab.start_with_lists(1, "0,1,2");
        lab.pass(5 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_trusted_voter_that_has_never_granted_is_marked_all_the_same() {
    only_with(Bug::UnusedVoterNotMarked, |planted| {
        let mut lab = Lab::new(2, 2, planted).trusting(TrustServers::All);
        let mut command = lab.command("0>1", &[]);
        lab.read(&mut command);
        // The command has not read this ttl, and would not wait for it.
        lab.participants[0].electorate = Some("0");
        let timing = Timing::from_ttl(2 * TTL);
        lab.start_with(0, CandidateSettings { voters: VoterList::of(1), timing, ..lab.settings() });
        lab.pass(TTL / 100);
        lab.cut(0, [0], Link::Cut);
        assert!(lab.run(&mut command, 2 * TTL));
        lab.next_term(1, "0>1");
        lab.leaders() == [0, 1]
    });
}

/// Voter 0 alone has stored a large term.
fn with_term_at_former_voter(planted: Mutation) -> Lab {
    let mut lab = Lab::prepared_and_free("0>1", 2, planted);
    lab.store_far_term(&[0]);
    lab
}

#[test]
fn the_terms_of_the_present_list_exceed_those_of_the_former_one() {
    only_without(Bug::FloorsNotRaised, |planted| {
        let mut lab = with_term_at_former_voter(planted);
        lab.change("0>1");
        lab.next_term(1, "0>1") > FAR_AHEAD
    });
}

#[test]
fn a_record_with_a_small_term_does_not_hide_a_raised_floor() {
    only_without(Bug::RecordHidesFloor, |planted| {
        let mut lab = Lab::prepared("0>1", 2, planted);
        lab.crash(0);
        lab.store_far_term(&[0]);
        lab.change("0>1");
        lab.next_term(1, "0>1") > FAR_AHEAD
    });
}

#[test]
fn a_change_does_not_lose_the_terms_of_a_former_voter_in_silence() {
    only_with(Bug::MarkedWithoutFloor, |planted| {
        let mut lab = with_term_at_former_voter(planted);
        lab.restart_empty(0);
        lab.run(&mut lab.command("0>1", &[]), 2 * TTL);
        lab.next_term(1, "0>1") < FAR_AHEAD && lab.resets(1).is_empty()
    });
}

#[test]
fn a_voter_that_lost_its_data_after_it_was_read_is_read_again() {
    only_without(Bug::AnyInstanceRaised, |planted| {
        let mut lab = Lab::prepared_and_free("0>1", 2, planted);
        let mut command = lab.command("0>1", &[]);
        lab.read(&mut command);
        lab.restart_empty(0);
        lab.next_term(0, "0");
        lab.crash(0);
        lab.store_far_term(&[0]);
        assert!(lab.run(&mut command, 2 * TTL));
        lab.next_term(1, "0>1") > FAR_AHEAD
    });
}

#[test]
fn a_leader_keeps_its_term_and_standbys_show_it_all_the_time() {
    for (lists, voters) in
        [("0>0,1,2", 3), ("0,1,2>0,1,2,3,4", 5), ("0,1,2,3,4>0,1,2", 5), ("0,1,2>3,4,5", 6)]
    {
        let former = lists.split('>').next().unwrap();
        let mut lab = Lab::new(voters, 3, Mutation::none());
        // Some new voters come later, and get a floor above the leader's term from another name.
        let new = former.split(',').count()..lab.voters.len();
        lab.cut_for_all(new.clone(), Link::Cut);
        lab.next_term(2, former);
        lab.resign(2, Cooldown::ForGood);
        // A bare majority of the new list elects the leader.
        let present = list_of(lists).present();
        let early =
            new.clone().filter(|&voter| present.iter().take(present.len() / 2 + 1).any(|one| one == voter));
        let new = early.clone().next_back().map_or(new.start, |last| last + 1)..new.end;
        lab.cut_for_all(early, Link::Up);
        let term = lab.next_term(0, lists);
        lab.participants[2].election = "other";
        lab.start_with_lists(2, former);
        lab.pass_until(TTL, |lab| lab.leads(2));
        lab.crash(2);
        lab.cut(1, new.clone(), Link::Up);
        lab.start_with_lists(1, lists);
        lab.pass(TTL / 5);
        assert!(
            new.clone().all(|voter| lab.floors(1).iter().any(|given| given.1 == voter && given.2 > term))
        );
        lab.cut_for_all(new, Link::Up);
        lab.pass(2 * TTL);

        let mut command = lab.command(lists, &[]);
        for _ in 0..40 {
            lab.round(&mut command);
            lab.pass(TTL / 17);
            let standby = lab.participants[1].candidate.as_ref().unwrap();
            assert_eq!(
                standby.observed_leader(lab.moment(1)).map(|(_, term, _)| term),
                Some(term),
                "{lists}"
            );
            assert!(lab.remaining(0) > TTL / 2, "{lists}");
        }
        assert_eq!((command.change.step(), lab.terms(0)), (ChangeStep::Done, vec![term]), "{lists}");
    }
}

#[test]
fn a_renewal_that_meets_a_later_list_is_sent_again_at_once() {
    let mut lab = Lab::prepared("0,1,2>3,4,5", 1, Mutation::none());
    lab.mark(&mut lab.command("0,1,2>3,4,5", &[]));
    lab.send_event(0, Event::Verify { request: 1 });
    lab.pass(TTL / 1000);
    let term = lab.terms(0).pop();
    assert!(lab.participants[0].reported.contains(&Action::Verified { request: 1, term }));
    assert!(lab.remaining(0) > TTL * 49 / 50);
}

#[test]
fn a_release_that_meets_a_later_list_is_sent_again_at_once() {
    let mut lab = Lab::prepared("0,1,2>3,4,5", 1, Mutation::none());
    lab.mark(&mut lab.command("0,1,2>3,4,5", &[]));
    // Like a lock, the process ends soon after its release.
    lab.resign(0, Cooldown::ForGood);
    lab.pass(4 * ONE_WAY);
    lab.crash(0);
    assert!((0..6).all(|voter| lab.voters[voter].held() == 0));
}

#[test]
fn a_dead_voter_holds_a_change_up_until_it_is_called_gone() {
    const LISTS: &str = "0,1,2>0,1,3";
    let mut lab = Lab::prepared(LISTS, 1, Mutation::none());
    lab.cut_for_all([2], Link::Cut);
    let mut command = lab.command(LISTS, &[]);
    command.reached.remove(2);
    assert!(!lab.run(&mut command, 3 * TTL));
    assert_eq!(command.change.obstacles().collect::<Vec<_>>(), [(2, ChangeObstacle::Silent)]);

    assert!(lab.run(&mut lab.command(LISTS, &[2]), 2 * TTL));
    lab.pass(TTL / 5);
    // The new voter counts: the leader can do without another one.
    lab.cut_for_all([0], Link::Cut);
    lab.pass(3 * TTL);
    assert!(lab.leads(0) && lab.terms(0).len() == 1);
}

/// Voter 2 is dead, and voter 0 has rejoined next to voter 1 alone. Candidate 0 leads with both lists.
fn with_assumed_ttl(planted: Mutation) -> Lab {
    let mut lab = Lab::prepared(REPLACING, 2, planted);
    lab.cut_for_all([2], Link::Cut);
    lab.restart_empty(0);
    lab.pass(5 * TTL);
    assert!(lab.leads(0));
    lab
}

const REPLACING: &str = "0,1,2>0,1,3";

#[test]
fn an_assumed_ttl_holds_a_change_up_unless_the_operator_states_the_longest_one() {
    let mut lab = with_assumed_ttl(Mutation::none());
    let mut command = lab.command(REPLACING, &[2]);
    assert!(!lab.run(&mut command, 10 * TTL));
    assert!(command.change.assuming_voters().contains(0));
    let mut command = lab.command_with_max_ttl(REPLACING, &[2], Some(2 * TTL));
    assert!(!lab.run(&mut command, 2 * TTL), "a lease of the stated ttl may still run");
    assert!(lab.run(&mut command, TTL / 2) && lab.leads(0));
}

#[test]
fn a_stated_ttl_does_not_shorten_the_wait_for_one_that_a_voter_has_stored() {
    only_with(Bug::MaxTtlCapsStoredTtl, |planted| {
        let mut lab = Lab::prepared_and_free("0>1", 2, planted);
        lab.participants[0].electorate = Some("0");
        let timing = Timing::from_ttl(2 * TTL);
        lab.start_with(0, CandidateSettings { voters: VoterList::of(1), timing, ..lab.settings() });
        lab.pass_until(2 * TTL, |lab| lab.leads(0));
        lab.cut(0, [0], Link::Cut);
        lab.start_with_lists(1, "0>1");
        lab.run(&mut lab.command_with_max_ttl("0>1", &[], Some(TTL)), TTL * 3 / 2);
        lab.pass(TTL / 5);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn the_command_repairs_a_voter_that_is_back_with_data_from_before_the_change() {
    const LISTS: &str = "0>0,1,2";
    let mut lab = Lab::prepared(LISTS, 2, Mutation::none());
    let snapshot = lab.voters[1].clone();
    lab.change(LISTS);
    lab.crash(0);
    lab.voters[1] = snapshot;
    lab.restart_with_data(1);
    lab.next_term(1, "0,1,2");
    lab.pass(2 * TTL);
    assert_eq!(lab.held_by(1), 2);

    let mut command = lab.command(LISTS, &[]);
    (0..2).for_each(|_| lab.round_without_beginning(&mut command));
    assert_eq!(command.change.obstacles().next(), None);
    assert!(lab.run(&mut command, TTL));
    lab.pass(TTL / 2);
    assert_eq!(lab.held_by(1), 3);
}

#[test]
fn new_voters_that_all_lost_their_data_do_not_get_the_retired_list() {
    let mut lab = Lab::prepared_and_free("0>1", 3, Mutation::none());
    lab.change("0>1");
    lab.cut_for_all([0], Link::Cut);
    lab.restart_empty(1);
    lab.start_with_lists(1, "0>1");
    lab.pass(2 * TTL);
    assert_eq!((lab.leaders(), lab.voters[1].electorate()), (vec![], None));
}

#[test]
fn new_voters_are_ready_only_when_they_can_grant_the_longest_ttl_in_use() {
    let mut lab = Lab::prepared("0>1", 1, Mutation::none());
    let look = quorate_proto::Operation::observe(None).into();
    let quorate_proto::VoterResponse::Observed(shown) = lab.apply("long", 0, &look, Some("0>1")).response
    else {
        panic!("it has no memory")
    };
    let instance = shown.memory.instance;
    let zero = std::time::Duration::ZERO;
    let floor = Some(0);
    let ttl = 5 * TTL;
    let telling =
        quorate_proto::Operation::Join { instance, floor, add: zero, waited: zero, ttl, unused_for: zero };
    lab.apply("long", 0, &telling.into(), Some("0>1"));
    let mut command = lab.command("0>1", &[]);
    lab.round_without_beginning(&mut command);
    let obstacles: Vec<_> = command.change.obstacles().collect();
    assert!(matches!(obstacles[..], [(1, ChangeObstacle::Young(time))] if time > 3 * TTL), "{obstacles:?}");
    lab.pass(6 * TTL);
    lab.round_without_beginning(&mut command);
    assert_eq!(command.change.obstacles().count(), 0);
}
