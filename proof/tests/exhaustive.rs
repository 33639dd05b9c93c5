//! Every order of events on three voters and on one: where a rule is left out, the search finds how a promise breaks;
//! with all rules it finds nothing. `cargo proof exhaustive` adds the searches with two losses of data.

use quorate_proof::search::{Bounds, Ttl, Variant, change, search};
use quorate_proto::Mutation;

#[test]
fn each_omitted_rule_yields_counterexample() {
    for variant in Variant::BROKEN {
        let found = search(variant, variant.bounds(), |_, _, _| {});
        println!("without a rule ({}): {found}", variant.words());
        assert!(found.counterexample.is_some(), "{variant:?} was not missed");
    }
}

/// So the second ttl and the false notifications are what finds these faults.
#[test]
fn ttl_and_notification_bugs_need_wider_search_bounds() {
    let plain = |bounds| Bounds { ttls: [Ttl::Short; 2], notifications: false, ..bounds };
    let needs_more = |variant: &Variant| variant.bounds() != plain(variant.bounds());
    for variant in Variant::BROKEN.into_iter().filter(needs_more) {
        let found = search(variant, plain(variant.bounds()), |_, _, _| {});
        assert!(found.is_complete, "{variant:?}: {found}");
    }
}

#[test]
fn search_finds_no_violation_with_one_data_loss_or_one_voter() {
    for bounds in Bounds::ALL.into_iter().filter(|bounds| bounds.amnesias <= 1 || bounds.single_voter) {
        let found = search(Variant::Whole, bounds, |_, _, _| {});
        println!("{bounds}: {found}");
        assert!(found.is_complete);
    }
}

#[test]
fn each_omitted_voter_change_rule_yields_counterexample() {
    for (bug, bounds, promise) in change::BROKEN {
        let found = change::search(Mutation::bug(bug), bounds);
        println!("with the bug {bug:?}, {bounds}: {found}");
        let end = found.counterexample.and_then(|mut steps| steps.pop());
        assert_eq!(end, Some(format!("BROKEN: {}", promise.words())), "{bug:?}");
    }
}

#[test]
fn search_finds_no_violation_during_voter_change() {
    for bounds in change::Bounds::QUICK {
        let found = change::search(Mutation::none(), bounds);
        println!("{bounds}: {found}");
        assert!(found.is_complete);
    }
}
