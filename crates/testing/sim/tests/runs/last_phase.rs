//! Each demand of the last phase catches a planted bug.

use quorate_sim::scenario::last_phase::{self, Demand};

use super::*;

/// The demand that newcomers do not meet, if the voters' scripts have this replacement.
fn unmet_demand(bug: Option<(&'static str, &'static str)>) -> Option<Demand> {
    let mut unmet = None;
    World::run(0, 3, async |world| {
        world.network.set_one_way_ms(1);
        if let Some((text, replacement)) = bug {
            world.plant_bug(text, replacement);
        }
        unmet = last_phase::check_newcomers(world, Duration::ZERO).await.err();
    });
    println!("{unmet:?}");
    unmet.map(|unmet| unmet.demand)
}

#[track_caller]
fn assert_unmet(demand: Demand, text: &'static str, replacement: &'static str) {
    assert_eq!(unmet_demand(Some((text, replacement))), Some(demand));
}

#[test]
fn sound_product_meets_all_demands() {
    assert_eq!(unmet_demand(None), None);
}

#[test]
fn last_phase_detects_name_without_holder() {
    assert_unmet(Demand::OneHolder, "elseif key == 'foreign' or", "elseif true or");
}

#[test]
fn last_phase_detects_handover_that_waits_for_poll() {
    assert_unmet(Demand::QuickHandover, "'PUBLISH', channel, ballot", "'PUBLISH', 'nowhere', ballot");
}

#[test]
fn last_phase_detects_winner_with_lower_priority() {
    let refusal = "elseif string.find(who, 'host%-1') or";
    assert_unmet(Demand::Priorities, "elseif key == 'foreign' or", refusal);
}

#[test]
fn last_phase_detects_failed_switchover() {
    let refusal = "elseif string.find(who, 'host%-2') or";
    assert_unmet(Demand::Commands, "elseif key == 'foreign' or", refusal);
}

#[test]
fn last_phase_detects_member_without_share() {
    let refusal = r#"elseif string.find(who, 'host%-1') and string.find(who, '"member"') or"#;
    assert_unmet(Demand::Shares, "elseif key == 'foreign' or", refusal);
}

#[test]
fn last_phase_detects_waiter_without_turn() {
    assert_unmet(Demand::Turns, "tickets = tickets .. TICKET", "tickets = tickets");
}

#[test]
fn last_phase_detects_queue_that_stays() {
    assert_unmet(Demand::NothingLeft, "redis.call('DEL', QUEUE)", "redis.call('SET', QUEUE, '0')");
}
