//! Real candidates and real servers on hosts of their own, with faults of all kinds: one leader at a time, growing
//! terms, and a leader again soon after the faults end.
//!
//! All hosts are on this machine, so they share `CLOCK_BOOTTIME`. `make chaos` runs for `CHAOS_SECONDS` from
//! `CHAOS_SEED`; without them the test is short. The same seed gives the same faults in the same order; how real
//! processes react to them differs.

mod change;
mod faults;
mod network;
mod observer;
mod resource;
mod world;

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use change::Change;
use faults::{Count, Dice, storm};
use observer::Observer;
use quorate_proto::observer_wait;
use quorate_testkit::PATIENT;
use quorate_testkit::candidate::{boot, since};
use quorate_testkit::lockers::Holds;
use quorate_testkit::onlookers::{Asked, Yes, never_two_leaders};
use resource::Resource;
use world::{CANDIDATES, TTL, World};

const SHORT: u64 = 11;
const STORM: Duration = Duration::from_secs(9);
/// After so many storms everything is forgotten on purpose.
const RESET_AFTER: usize = 3;
/// Every so many storms hit a change of the voters, unless the test is short.
const CHANGE_EVERY: usize = 2;
/// Says that this process is in a network namespace of its own.
const INSIDE: &str = "CHAOS_INSIDE";

fn asked(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable}: {text:?}")))
}

/// The longest way after a storm: a voter that forgot is waited for, and so is the ballot of a leader that died.
fn calm_bound() -> Duration {
    3 * observer_wait(TTL) + 2 * PATIENT
}

fn is_calm_again(world: &World) -> Duration {
    let begun = boot();
    while world.leader().is_none() {
        assert!(since(begun) < calm_bound(), "no leader {:?} after the storm", since(begun));
        std::thread::sleep(Duration::from_millis(10));
    }
    let took = since(begun);
    world.wait_until_all_remember();
    took
}

/// As the manual has it: all candidates are stopped, the voters' data is removed, the candidates are started again. Returns what
/// happened, for people. A clock that a storm has set ahead makes terms that a reset must not take back.
fn reset(world: &mut World) -> &'static str {
    (0..CANDIDATES).for_each(|candidate| world.end(candidate, true));
    // One that died behind a cut has left connections, which a server would close after its tcp-keepalive of minutes.
    world.voters.iter().for_each(|voter| voter.address.reset());
    world.begin_reset(0);
    let reset = world.end_reset().unwrap();
    let is_behind = String::from_utf8_lossy(&reset.stderr).contains("is beyond the voters' clocks");
    assert_ne!(
        reset.status.success(),
        is_behind,
        "nothing else keeps it from removing everything: {reset:?}"
    );
    (0..CANDIDATES).for_each(|candidate| world.start(candidate));
    is_calm_again(world);
    if is_behind { "resets refused, because terms are ahead of the clocks" } else { "resets of everything" }
}

fn go_on_for(whole: Duration, seed: u64) {
    network::build_bridges();
    let mut world = World::new();
    let (mut dice, mut count) = (Dice::of_seed(seed), Count::new());
    // One for all storms: terms grow through resets, too.
    let (resource, holds) = (Arc::new(Resource::default()), Holds::default());
    is_calm_again(&world);
    let begun = boot();
    let (mut storms, mut slowest, mut yeses) = (0, Duration::ZERO, [0, 0]);
    while since(begun) < whole {
        let observer = Observer::at(&world.addresses(), &resource);
        let changes = whole.as_secs() > SHORT && storms % CHANGE_EVERY == 0;
        let change = changes.then(|| Change::begin(&mut world, &holds, &mut dice, &mut count));
        storm(&mut world, &mut dice, STORM, &mut count);
        slowest = slowest.max(is_calm_again(&world));
        if let Some(change) = change {
            change.finish(&mut world, &holds);
            is_calm_again(&world);
        }
        storms += 1;
        if storms % RESET_AFTER == 0 {
            *count.entry(reset(&mut world)).or_default() += 1;
        }
        let told = observer.finish();
        assert!(told.iter().all(|times| *times > 0), "nobody was seen to lead: {told:?}");
        yeses = [yeses[0] + told[0], yeses[1] + told[1]];
    }
    let (struck, took) = (count.values().sum::<usize>(), since(begun).as_secs());
    assert!(struck > 0, "nothing befell anybody");
    let ([responses, events], (acts, refused)) = (yeses, resource.counts());
    println!(
        "{struck} faults in {storms} storms survived in {took} s, never two leaders by {responses} answers,"
    );
    println!("{events} events and {acts} acts; {refused} late acts refused;");
    println!("a lock held {} times while the voters changed, never by two;", holds.count());
    println!("a leader at most {slowest:?} after a storm");
    for (kind, times) in count {
        println!("{times:>6}  {kind}");
    }
}

#[test]
fn one_leader_at_a_time_whatever_befalls_processes_clocks_and_network() {
    let seed = asked("CHAOS_SEED").unwrap_or(1);
    if std::env::var_os(INSIDE).is_some() {
        go_on_for(Duration::from_secs(asked("CHAOS_SECONDS").unwrap_or(SHORT)), seed);
        return;
    }
    println!("seed {seed}");
    // Whoever is not root is so in a namespace of users, where the system lets everybody make one.
    let may_already = Command::new("unshare").args(["--net", "true"]).stderr(Stdio::null()).status().unwrap();
    let as_root: &[&str] = if may_already.success() { &[] } else { &["--user", "--map-root-user"] };
    let inside = Command::new("unshare")
        .args(as_root)
        .args(["--net", "--"])
        .arg(std::env::current_exe().unwrap())
        .args([
            "--nocapture",
            "--exact",
            "chaos::one_leader_at_a_time_whatever_befalls_processes_clocks_and_network",
        ])
        .env(INSIDE, "1")
        .status()
        .unwrap();
    assert!(inside.success(), "again: make chaos CHAOS_SEED={seed}");
}

/// What the observer would make of these: who, in which term, asked and answered when, in milliseconds.
fn is_accepted(seen: &[(&str, u64, u64, u64)]) -> bool {
    let yes = |&(identity, term, sent, received): &(&str, u64, u64, u64)| Yes {
        identity: identity.to_owned(),
        asked: Asked::Leaderz,
        term: Some(term),
        sent: Duration::from_millis(sent),
        received: Duration::from_millis(received),
        validity: Duration::ZERO,
    };
    let seen: Vec<_> = seen.iter().map(yes).collect();
    std::panic::catch_unwind(|| never_two_leaders(&seen)).is_ok()
}

#[test]
fn the_observer_sees_two_leaders_and_terms_that_repeat_or_fall() {
    assert!(is_accepted(&[("a", 1, 0, 2), ("a", 1, 4, 9), ("b", 2, 8, 10), ("b", 2, 12, 14)]));
    assert!(!is_accepted(&[("a", 1, 0, 2), ("b", 2, 4, 6), ("a", 1, 8, 10)]), "two at once");
    assert!(!is_accepted(&[("a", 1, 0, 2), ("b", 1, 4, 6)]), "a term that repeats");
    assert!(!is_accepted(&[("a", 2, 0, 2), ("b", 1, 4, 6)]), "a term that falls");
}
