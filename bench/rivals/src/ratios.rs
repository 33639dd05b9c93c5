//! Ratios between the figures of several parts. A ratio is left out if the run lacks one of its figures.

use crate::figure::{
    ETCD_HAND_OVER, Figure, LockFigure, Names, OUR_HAND_OVER, OUR_HAND_OVER_ON_THREE, OUR_THREE_SERVERS,
    OUR_TRIES, WaiterFigure,
};

/// The number of tasks at which rates are compared.
const TASKS: usize = 64;
/// The distance at which a time is counted in round trips: so far that little else takes time.
const FAR_MS: u32 = 30;

pub fn print_ratios(figures: &[Figure], locks: &[LockFigure], waiters: &[WaiterFigure]) {
    let rate = |who: &str, names, tasks| {
        let is_it = |one: &&LockFigure| {
            one.who == who && one.names == names && one.at_once == tasks && one.round_trip_ms == 0
        };
        locks.iter().find(is_it).map(|one| one.per_second)
    };
    for names in [Names::Reused, Names::New] {
        for (ours, theirs) in [
            (OUR_THREE_SERVERS, "etcd"),
            (OUR_TRIES, "etcd"),
            (OUR_THREE_SERVERS, &earlier(OUR_THREE_SERVERS)),
            (OUR_TRIES, &earlier(OUR_TRIES)),
            ("Quorate", "etcd"),
            ("rslock", "Quorate"),
        ] {
            let what = format!("locks/s, 64 tasks, {names}: {ours} ÷ {theirs}");
            print_ratio(&what, rate(ours, names, TASKS), rate(theirs, names, TASKS));
        }
    }
    let ours = |tasks| rate("Quorate", Names::New, tasks);
    print_ratio("locks/s, 64,000 tasks, to 64", ours(64_000), ours(TASKS));

    let p99 = |what: &str| figures.iter().find(|figure| figure.what == what).map(|figure| figure.p99_ms);
    print_ratio("handover p99, to etcd's", p99(OUR_HAND_OVER), p99(ETCD_HAND_OVER));
    print_ratio("… on three servers", p99(OUR_HAND_OVER_ON_THREE), p99(ETCD_HAND_OVER));
    let p50 = |what: &str| figures.iter().find(|figure| figure.what == what).map(|figure| figure.p50_ms);
    print_ratio("… and its p50", p50(OUR_HAND_OVER_ON_THREE), p50(ETCD_HAND_OVER));

    let gap = waiters.iter().find(|one| one.who == "Quorate" && one.round_trip_ms == FAR_MS);
    let gap = gap.map(|one| one.gap_p50_ms);
    print_ratio("round trips from one waiter to the next", gap, Some(FAR_MS.into()));
}

/// What `bench/parts.sh` calls the same figure of an earlier commit.
fn earlier(who: &str) -> String {
    who.replace("Quorate", "earlier")
}

fn print_ratio(what: &str, ours: Option<f64>, theirs: Option<f64>) {
    if let Some((ours, theirs)) = ours.zip(theirs) {
        println!("{what:<92} {:>12.3} times", ours / theirs);
    }
}
