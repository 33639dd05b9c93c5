//! A yes is a promise: the actions of two workers never overlap, however a leadership ends.

mod fallen_terms;
mod handover;
mod haproxy;
mod limits;
mod modes;
mod responses;
mod worker;

use self::handover::{Ending, Pair};
use self::worker::{Gate, Worker};

/// Ends a leadership while the workers begin an action at every yes.
fn assert_no_overlap(gate: Gate, ending: Ending) {
    let pair = Pair::start(handover::SHORT_TTL, gate == Gate::StatusFile);
    let workers =
        [&pair.first, &pair.second].map(|agent| Worker::gated(gate, agent, &pair.status_file(agent)));
    pair.assert_no_overlap(&workers, ending, &format!("{gate:?}"));
}

#[test]
fn actions_do_not_overlap_after_resign() {
    assert_no_overlap(Gate::Status("/readyz?role=leader"), Ending::Resign);
}

#[test]
#[ignore = "tier 2"]
fn actions_do_not_overlap_however_leadership_ends() {
    for ending in Ending::ALL {
        assert_no_overlap(Gate::Status("/readyz?role=leader"), ending);
    }
}

#[test]
#[ignore = "tier 2"]
fn actions_do_not_overlap_whichever_route_is_asked() {
    for gate in
        [Gate::Status("/leaderz"), Gate::Status("/readyz"), Gate::Status("/?role=leader"), Gate::OwnName]
    {
        assert_no_overlap(gate, Ending::Resign);
    }
}

#[test]
#[ignore = "tier 2"]
fn actions_gated_on_status_file_do_not_overlap() {
    for ending in Ending::ALL {
        assert_no_overlap(Gate::StatusFile, ending);
    }
}
