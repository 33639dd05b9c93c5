//! Pause, switchover and balance with this version and the last release, in both directions.

use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually, log_lines};
use quorate_testkit::process;

use crate::upgrade::harness::Program::{Current, Last};
use crate::upgrade::harness::{Program, Rollout, TTL};

#[test]
#[ignore = "tier 2"]
fn switchover_and_pause_work_across_versions() {
    /// The shortest TTL that allows the tests' longest voter timeout. A pause may wait for it.
    const TTL: Duration = Duration::from_secs(5);
    for [first, second] in Program::BOTH_ORDERS {
        let Some(mut rollout) = Rollout::new(TTL) else { return };
        rollout.voters.warm_up(TTL);
        rollout.lead(first);
        rollout.start(second);
        for (program, next) in [(Current, 1), (Last, 0), (Last, 1), (Current, 0)] {
            let to = format!("--to={}", rollout.agents[next].identity);
            eventually("it is able", || {
                rollout.command(program, &["switchover", "--dry-run", &to]).0 == Some(0)
            });
            let (code, printed) = rollout.command(program, &["switchover", &to]);
            assert!(code == Some(0) && rollout.agents[next].leads(), "{printed}");
        }
        for [pausing, resuming] in Program::BOTH_ORDERS {
            let (code, printed) = rollout.command(pausing, &["pause", "--for=1h"]);
            assert!(code == Some(0) && !rollout.agents.iter().any(Agent::leads), "{printed}");
            assert_eq!(rollout.command(resuming, &["resume"]).0, Some(0));
            eventually("one leads again", || rollout.agents.iter().any(Agent::leads));
        }
    }
}

fn led(agent: &Agent) -> usize {
    agent.status()["elections"].as_array().unwrap().iter().filter(|one| one["role"] == "leader").count()
}

fn shares_and_pauses_a_set(first: Program, second: Program) {
    /// A command asks only once. The default ttl has room for this much.
    const LONG_VOTER_TIMEOUT: (&str, &str) = ("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    if Last.built().is_none() {
        return;
    }

    let voters = Voters::warmed_up(3, TTL);
    let start = |identity, program: Program| {
        Launch::new(identity, voters.urls(), TTL)
            .election("shard-{0..3}")
            .with_program(program.path())
            .start()
    };
    let one = start("one", first);
    eventually("it leads all", || led(&one) == 4);
    let both = [one, start("two", second)];
    eventually("each leads two", || both.iter().all(|agent| led(agent) == 2));

    let elected = || both.each_ref().map(|agent| log_lines(&agent.log(), "elected").len());
    eventually("both have logged it", || elected()[0] >= 4 && elected()[1] >= 2);
    let before = elected();
    let line = process::quorate(&["pause", "--all", "--for=1h"], voters.urls());
    let mut pause = Command::new(first.path());
    pause.args(line.get_args()).arg("--election=shard-0").envs([LONG_VOTER_TIMEOUT]);
    process::outcome(pause.output().unwrap()).unwrap();
    assert_eq!((both.each_ref().map(led), elected()), ([0, 0], before), "nobody takes over in the pause");
    process::stdout_of(process::quorate(&["resume", "--all"], voters.urls()).envs([LONG_VOTER_TIMEOUT]));
    eventually("all are led", || both.iter().map(led).sum::<usize>() == 4);

    let [one, two] = both;
    one.terminate();
    eventually("the other leads all", || led(&two) == 4);
}

#[test]
#[ignore = "tier 2"]
fn current_version_joins_set_of_last_release() {
    shares_and_pauses_a_set(Last, Current);
}

#[test]
#[ignore = "tier 2"]
fn last_release_joins_set_of_current_version() {
    shares_and_pauses_a_set(Current, Last);
}

#[test]
#[ignore = "tier 2"]
fn slow_stop_is_reported_next_to_the_last_release() {
    const TTL: Duration = Duration::from_secs(10);
    let stop_slowly = |[leading, waiting]: [Program; 2]| {
        let Some(mut rollout) = Last.built().map(|_| Rollout::on(Voters::warmed_up(3, TTL), TTL)) else {
            return;
        };
        let work = ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"];
        let launch =
            Launch::exec("slow", rollout.voters.urls(), TTL, &[], &work).with_program(leading.path());
        let leader = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
        eventually("its work is ready", || leader.status()["work"] == "ready");
        rollout.start(waiting);
        let to = format!("--to={}", rollout.agents[0].identity);
        eventually("it is able", || rollout.command(Current, &["switchover", "--dry-run", &to]).0 == Some(0));

        let (code, printed) = rollout.command(Current, &["switchover", &to, "--ready-timeout=1s"]);
        assert!(code == Some(75) && printed.contains("the request still stands"), "{printed}");
        assert!(printed.contains("was asked to stop its work"), "{printed}");
        let status = rollout.json(Last, "status");
        assert_eq!(status["candidates"].as_array().unwrap().len(), 2, "{status}");
        assert_eq!([&status["work"], &rollout.agents[0].status()["work"]], ["stopping"; 2]);
    };
    std::thread::scope(|scope| {
        for order in Program::BOTH_ORDERS {
            scope.spawn(move || stop_slowly(order));
        }
    });
}
