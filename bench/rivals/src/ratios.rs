//! Ratios between contenders that took turns, and between the figures of several parts.
//!
//! A ratio is left out if the run lacks one of its figures.

use crate::figure::{
    ETCD_HAND_OVER, Figure, LockFigure, Names, OUR_HAND_OVER, OUR_HAND_OVER_ON_THREE, Ratio, WaiterFigure,
};

/// The number of tasks with which a burst is compared.
const TASKS: usize = 64;
/// What an interval should reach. That takes at least six turns.
const CONFIDENCE: f64 = 0.95;
/// The distance at which a time is counted in round trips: so far that little else takes time.
const FAR_MS: u32 = 30;

/// Compares each set-up of Quorate with each alternative, and with the same set-up of an earlier commit.
pub fn between_turns(of_each: &[Vec<LockFigure>]) -> Vec<Ratio> {
    let mut ratios = Vec::new();
    for ours in of_each.iter().filter(|turns| turns[0].who.starts_with("Quorate")) {
        let is_compared = |who: &str| {
            who == earlier(&ours[0].who) || !(who.starts_with("Quorate") || who.starts_with("earlier"))
        };
        let others = of_each.iter().filter(|turns| is_compared(&turns[0].who));
        ratios.extend(others.filter_map(|theirs| ratio(ours, theirs)));
    }
    ratios
}

fn ratio(ours: &[LockFigure], theirs: &[LockFigure]) -> Option<Ratio> {
    let pairs = ours.iter().zip(theirs).filter(|(_, theirs)| theirs.per_second > 0.0);
    let mut ratios: Vec<_> = pairs.map(|(ours, theirs)| ours.per_second / theirs.per_second).collect();
    ratios.sort_by(f64::total_cmp);
    let turns = ratios.len();
    let last = turns.checked_sub(1)?;
    let (outside, confidence) = interval_of_median(u32::try_from(turns).ok()?);
    Some(Ratio {
        ours: ours[0].who.clone(),
        theirs: theirs[0].who.clone(),
        round_trip_ms: ours[0].round_trip_ms,
        names: ours[0].names,
        at_once: ours[0].at_once,
        turns,
        median: f64::midpoint(ratios[last / 2], ratios[turns / 2]),
        interval: (ratios[outside], ratios[last - outside]),
        confidence,
    })
}

/// How many sorted values at each end lie outside of the median's interval, and the interval's confidence.
///
/// The number of values below the true median is binomial, whatever their distribution: this is the sign test.
fn interval_of_median(values: u32) -> (usize, f64) {
    // A logarithm, because the probability itself is too small for more than 1,074 values.
    let mut log_probability = -f64::from(values);
    let mut found = (0, 1.0 - 2.0 * log_probability.exp2());
    for below in 1..values / 2 {
        log_probability += (f64::from(values - below + 1) / f64::from(below)).log2();
        let confidence = found.1 - 2.0 * log_probability.exp2();
        if confidence < CONFIDENCE {
            break;
        }
        found = (found.0 + 1, confidence);
    }
    found
}

pub fn print_ratios(figures: &[Figure], locks: &[LockFigure], waiters: &[WaiterFigure]) {
    let ours = |tasks| {
        let is_it = |one: &&LockFigure| {
            one.who == "Quorate" && one.names == Names::New && one.at_once == tasks && one.round_trip_ms == 0
        };
        locks.iter().find(is_it).map(|one| one.per_second)
    };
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
