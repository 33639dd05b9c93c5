//! Random faults of containers and voters, while the work of two terms must never overlap.
//! `CHAOS_SEED` chooses the faults.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, boot_time, children, eventually, since};

use super::pod::{self, Pod, RELEASING};
use crate::LONG_TTL;
use crate::harness::{ExecFixture, send_signal};

const DURATION: Duration = Duration::from_mins(1);
/// Long enough for a wrong release and an election, and much shorter than the TTL.
const FAULT_TIME: Duration = Duration::from_millis(1500);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Twin,
    CopiedDirectory,
    TwinOfFrozenElector,
    TwinOfFrozenGuardian,
    KillAfterPromise,
    KillWithSuspendedVoter,
}

const FAULTS: [Fault; 7] = [
    Fault::Kill,
    Fault::Twin,
    Fault::CopiedDirectory,
    Fault::TwinOfFrozenElector,
    Fault::TwinOfFrozenGuardian,
    Fault::KillAfterPromise,
    Fault::KillWithSuspendedVoter,
];

/// The terms for which the work has acted, in order.
fn acts(fixture: &ExecFixture) -> Vec<u64> {
    let text = fixture.read_file("acts");
    text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')?.parse().ok()).collect()
}

/// Runs another container for a while, and stops it cleanly.
fn visit(pod: &Pod<'_>) {
    let visitor = pod.start(&[]);
    sleep(FAULT_TIME);
    pod::stop(visitor);
}

/// Applies the fault to the leader's pod, and returns that pod's container afterwards.
fn inject(fault: Fault, fixture: &ExecFixture, pod: &Pod<'_>, leader: Agent, rng: &mut Rng) -> Agent {
    let guardian = pod::process_one(&leader);
    let elector = children(guardian)[0];
    let restart = |container: Agent| {
        container.crash();
        pod.start(&[])
    };

    match fault {
        Fault::Kill => return restart(leader),
        Fault::Twin => visit(pod),
        Fault::CopiedDirectory => visit(&pod.copy("copy")),
        Fault::TwinOfFrozenElector => {
            send_signal(elector, Signal::SIGSTOP);
            visit(pod);
            send_signal(elector, Signal::SIGCONT);
        }
        Fault::TwinOfFrozenGuardian => {
            send_signal(guardian, Signal::SIGSTOP);
            send_signal(elector, Signal::SIGKILL);
            visit(pod);
            return restart(leader);
        }
        Fault::KillAfterPromise => {
            let (mut term, mut asked, mut promised) = (0, boot_time(), Duration::ZERO);
            eventually("the leader promises time", || {
                term = leader.term().unwrap_or_default();
                asked = boot_time();
                let (_, response) = leader.send_request(&format!("/verify?term={term}&forMs=3000"));
                let validity = response.lines().find_map(|line| line.strip_prefix("quorate-validity-ms: "));
                promised = Duration::from_millis(validity.map_or(0, |ms| ms.parse().unwrap()));
                promised > FAULT_TIME
            });
            let restarted = restart(leader);
            sleep(FAULT_TIME);
            let is_over = acts(fixture).last() > Some(&term);
            assert!(!is_over || since(asked) >= promised, "another term began during a promise");
            return restarted;
        }
        Fault::KillWithSuspendedVoter => {
            let voter = rng.usize(..3);
            fixture.voters.stop(voter..voter + 1);
            let restarted = restart(leader);
            sleep(FAULT_TIME);
            fixture.voters.resume(voter..voter + 1);
            return restarted;
        }
    }
    leader
}

#[test]
#[ignore = "tier 3"]
fn random_faults_cause_no_overlap() {
    let Some(fixture) = pod::fixture(LONG_TTL) else { return };
    let seed = std::env::var("CHAOS_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut rng = Rng::with_seed(seed);
    let pods = ["x", "y"].map(|name| Pod::new(&fixture, name));
    let mut containers = pods.each_ref().map(|pod| Some(pod.start(&[])));

    let begun = boot_time();
    while since(begun) < DURATION {
        let mut faults = FAULTS;
        rng.shuffle(&mut faults);
        for fault in faults {
            let mut leading = None;
            eventually("somebody leads", || {
                leading = containers.iter().flatten().position(|one| one.leads() && one.holds(3));
                leading.is_some()
            });
            let index = leading.unwrap();
            let leader = containers[index].take().unwrap();
            // Without acts of each term, their order would prove nothing.
            eventually("the leader's work acts", || {
                leader.term().is_some_and(|term| acts(&fixture).contains(&term))
            });
            sleep(Duration::from_millis(rng.u64(..500)));

            println!("seed {seed}: {fault:?}");
            let container = inject(fault, &fixture, &pods[index], leader, &mut rng);
            if matches!(fault, Fault::Kill) {
                container.wait_for_log(RELEASING);
            }
            containers[index] = Some(container);
            assert!(acts(&fixture).is_sorted(), "a former term has acted after a later one");
        }
    }
}
